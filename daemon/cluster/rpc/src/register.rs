//! The wire format of registers: handlers, shared tasks and templates, silences, settings and topic
//! deletions.
//!
//! `member::registers` has the rules for merging them, and `docs/formats.md` those for adding a
//! kind or a field.

use std::fmt;
use std::sync::Arc;

use model::{MemberId, Str};
use serde::{Deserialize, Serialize};

/// Orders writes without a wall clock: by version, then by member id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Stamp {
    /// The highest version that the writer had seen for any key, plus one.
    pub version: u64,
    pub member: MemberId,
}

/// The kind and the name of a register. Both are sent as text, so a member can keep a kind that it
/// does not know.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "KindAndName", into = "KindAndName")]
pub enum RegisterKey {
    /// A topic handler. Its id is unique within the topic.
    Handler { topic: Str, id: Str },
    /// The latest deletion of a topic. It invalidates all earlier event states.
    Deletion { topic: Str },
    /// A shared template.
    Template { id: Str },
    /// A shared task.
    Task { id: Str },
    /// A silence.
    Silence { id: Str },
    /// Receiver settings that were changed through the API. The path is section and element:
    /// `slack/ops`.
    Override { path: Str },
    /// The acknowledgement of an alert id.
    Acknowledgement { alert: Str },
    /// A user that was created through the API.
    User { name: Str },
    /// A generated token that can only write points. The id is no secret.
    WriteToken { id: Str },
    /// An inhibition rule.
    Inhibition { id: Str },
    /// A kind of a later release. The member stores it and passes it on, but does not use it.
    Unknown { kind: Str, name: Arc<[Str]> },
}

/// The wire form of a [`RegisterKey`]. A name can have several parts.
type KindAndName = (Str, Arc<[Str]>);

impl From<RegisterKey> for KindAndName {
    fn from(key: RegisterKey) -> Self {
        match key {
            RegisterKey::Handler { topic, id } => ("handler".into(), [topic, id].into()),
            RegisterKey::Deletion { topic } => ("topic-deletion".into(), [topic].into()),
            RegisterKey::Template { id } => ("template".into(), [id].into()),
            RegisterKey::Task { id } => ("task".into(), [id].into()),
            RegisterKey::Silence { id } => ("silence".into(), [id].into()),
            RegisterKey::Override { path } => ("settings".into(), [path].into()),
            RegisterKey::Acknowledgement { alert } => ("acknowledgement".into(), [alert].into()),
            RegisterKey::User { name } => ("user".into(), [name].into()),
            RegisterKey::WriteToken { id } => ("write-token".into(), [id].into()),
            RegisterKey::Inhibition { id } => ("inhibition".into(), [id].into()),
            RegisterKey::Unknown { kind, name } => (kind, name),
        }
    }
}

impl From<KindAndName> for RegisterKey {
    fn from((kind, name): KindAndName) -> Self {
        match (&*kind, &*name) {
            ("handler", [topic, id]) => Self::handler(topic, id),
            ("topic-deletion", [topic]) => Self::Deletion { topic: topic.clone() },
            ("template", [id]) => Self::template(id),
            ("task", [id]) => Self::task(id),
            ("silence", [id]) => Self::Silence { id: id.clone() },
            ("settings", [path]) => Self::Override { path: path.clone() },
            ("acknowledgement", [alert]) => Self::Acknowledgement { alert: alert.clone() },
            ("user", [user]) => Self::User { name: user.clone() },
            ("write-token", [id]) => Self::WriteToken { id: id.clone() },
            ("inhibition", [id]) => Self::inhibition(id),
            _ => Self::Unknown { kind, name },
        }
    }
}

impl RegisterKey {
    pub fn handler(topic: &str, id: &str) -> Self {
        Self::Handler { topic: topic.into(), id: id.into() }
    }

    pub fn template(id: &str) -> Self {
        Self::Template { id: id.into() }
    }

    pub fn task(id: &str) -> Self {
        Self::Task { id: id.into() }
    }

    pub fn inhibition(id: &str) -> Self {
        Self::Inhibition { id: id.into() }
    }

    pub fn template_id(&self) -> Option<&Str> {
        if let Self::Template { id } = self { Some(id) } else { None }
    }

    pub fn task_id(&self) -> Option<&Str> {
        if let Self::Task { id } = self { Some(id) } else { None }
    }

    /// True for tasks and templates, which the member stores for the daemon without interpreting
    /// them.
    pub fn is_definition(&self) -> bool {
        matches!(self, Self::Template { .. } | Self::Task { .. })
    }

    /// True for users and write tokens.
    pub fn is_login(&self) -> bool {
        matches!(self, Self::User { .. } | Self::WriteToken { .. })
    }
}

impl fmt::Display for RegisterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Handler { topic, id } => write!(f, "handler {topic}/{id}"),
            Self::Deletion { topic } => write!(f, "deletion of topic {topic}"),
            Self::Template { id } => write!(f, "template {id}"),
            Self::Task { id } => write!(f, "task {id}"),
            Self::Silence { id } => write!(f, "silence {id}"),
            Self::Override { path } => write!(f, "settings of {path}"),
            Self::Acknowledgement { alert } => write!(f, "acknowledgement of {alert}"),
            Self::User { name } => write!(f, "user {name}"),
            Self::WriteToken { id } => write!(f, "write token {id}"),
            Self::Inhibition { id } => write!(f, "inhibition {id}"),
            Self::Unknown { kind, name } => write!(f, "{kind} {}", name.join("/")),
        }
    }
}

/// One of the latest writes of a key. They reveal concurrent edits, and keep an old file
/// from overwriting a later edit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PastWrite {
    pub stamp: Stamp,
    /// Hash of the file that the value was loaded from, if any.
    pub file: Option<u64>,
    /// Hash of the value; 0 for a deletion.
    pub value: u64,
}

/// The current write of a key, and its past writes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterState {
    pub stamp: Stamp,
    /// JSON; `None` is a tombstone. Always `None` for a [`RegisterKey::Deletion`].
    pub value: Option<Str>,
    /// Wall time of the write, in nanoseconds since 1970. It never decides which write wins.
    pub written: i64,
    /// The latest writes, including the current one, newest first.
    pub past_writes: Vec<PastWrite>,
    /// The latest concurrent write that lost to the current one.
    pub lost: Option<Stamp>,
}
