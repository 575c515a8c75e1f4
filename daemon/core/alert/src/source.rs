//! What raised an event. The names are those of the original, and only this file knows their form.

use std::fmt;
use std::sync::LazyLock;

use model::Str;
use serde::{Deserialize, Serialize};

use crate::HandlerName;

const NODE_PREFIX: &str = "main:";
const AGGREGATE_PREFIX: &str = "aggregate:";

static RECEIVED: LazyLock<Str> = LazyLock::new(|| "received".into());

/// What raised an event. It is stored and sent as its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "Str", into = "Str")]
pub enum Source {
    /// An alert node, named after its anonymous topic.
    Node(AnonymousTopic),
    /// An `aggregate` handler: `aggregate:TOPIC:HANDLER`.
    Aggregate(Str),
    /// A [received](crate::received) alert, a service test, or unknown (empty) for a state that
    /// was imported.
    Other(Str),
}

/// The topic of an alert node's inline handlers: `main:TASK:NODE`, or `main:REPLAY/TASK:NODE` in a
/// replay. It is open while its task runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AnonymousTopic(Str);

impl Source {
    /// `replay` is `None` for a live task.
    pub fn for_node(replay: Option<&str>, task: &str, node: &str) -> Self {
        let name = match replay {
            Some(replay) => format!("{NODE_PREFIX}{replay}/{task}:{node}"),
            None => format!("{NODE_PREFIX}{task}:{node}"),
        };
        Self::Node(AnonymousTopic(name.into()))
    }

    pub fn for_aggregate(HandlerName { topic, handler }: &HandlerName) -> Self {
        Self::Aggregate(format!("{AGGREGATE_PREFIX}{topic}:{handler}").into())
    }

    pub fn received() -> Self {
        Self::Other(RECEIVED.clone())
    }

    /// True for an alert that was posted to `/api/v2/alerts`.
    pub fn is_received(&self) -> bool {
        matches!(self, Self::Other(name) if *name == *RECEIVED)
    }

    /// For an alert node, this is its anonymous topic.
    pub fn name(&self) -> &Str {
        match self {
            Self::Node(AnonymousTopic(name)) | Self::Aggregate(name) | Self::Other(name) => name,
        }
    }

    /// True for a task in a replay, which runs on one member only.
    pub fn is_replay(&self) -> bool {
        matches!(self, Self::Node(AnonymousTopic(name)) if name.contains('/'))
    }

    /// The name of the alert node, or the id of the `aggregate` handler.
    pub fn node(&self) -> &str {
        self.name().rsplit(':').next().unwrap_or_default()
    }
}

impl AnonymousTopic {
    /// True if a topic is anonymous.
    pub fn is(topic: &str) -> bool {
        topic.starts_with(NODE_PREFIX)
    }

    /// The task that a topic belongs to, if it is anonymous. In a replay, that is `REPLAY/TASK`.
    pub fn task_of(topic: &str) -> Option<&str> {
        topic.strip_prefix(NODE_PREFIX)?.rsplit_once(':').map(|(task, _)| task)
    }
}

impl Default for Source {
    fn default() -> Self {
        Self::Other(Str::default())
    }
}

impl From<Str> for Source {
    fn from(name: Str) -> Self {
        if AnonymousTopic::is(&name) {
            Self::Node(AnonymousTopic(name))
        } else if name.starts_with(AGGREGATE_PREFIX) {
            Self::Aggregate(name)
        } else {
            Self::Other(name)
        }
    }
}

impl From<Source> for Str {
    fn from(source: Source) -> Self {
        source.name().clone()
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_is_read_back_from_its_name() {
        let handler = HandlerName { topic: "a:b".into(), handler: "sum".into() };
        for (source, name, task, is_replay) in [
            (Source::for_node(None, "cpu", "alert2"), "main:cpu:alert2", Some("cpu"), false),
            (
                Source::for_node(Some("r"), "cpu", "alert2"),
                "main:r/cpu:alert2",
                Some("r/cpu"),
                true,
            ),
            (Source::for_aggregate(&handler), "aggregate:a:b:sum", None, false),
            (Source::default(), "", None, false),
        ] {
            assert_eq!(&**source.name(), name);
            assert_eq!(Source::from(Str::from(name)), source);
            assert_eq!(AnonymousTopic::task_of(name), task, "{name}");
            assert_eq!(source.is_replay(), is_replay, "{name}");
        }
    }
}
