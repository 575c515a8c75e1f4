//! `/incident`: one incident with its timeline, as data and as Markdown for a postmortem.

use std::fmt::Write as _;

use model::Str;
use serde::{Deserialize, Serialize};

use crate::{Client, Error, Level};

/// Times are in RFC 3339.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IncidentReport {
    /// The ID of the alert.
    pub id: Str,
    pub task: Str,
    pub topic: Str,
    /// The highest level that the incident has reached.
    pub level: Level,
    /// The message of the first event at that level.
    pub message: Str,
    pub start: String,
    /// `None` while the incident lasts.
    pub end: Option<String>,
    /// Oldest first.
    pub timeline: Vec<TimelineEntry>,
    /// The members that did not respond. Their notifications may be missing.
    pub unanswered: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TimelineEntry {
    pub time: String,
    pub kind: EntryKind,
    pub text: String,
    /// For a change of level: the handlers that have not sent it, and why.
    pub notes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EntryKind {
    Level,
    Notification,
    Reminder,
    Acknowledgement,
    Silence,
    Edit,
    /// A kind of a later release.
    #[serde(other)]
    Unknown,
}

impl IncidentReport {
    pub fn to_markdown(&self) -> String {
        let title = if self.message.trim().is_empty() { &self.id } else { &self.message };
        let mut text = format!("# {}\n\n", escape(title));
        let facts = [
            ("Alert", &*self.id),
            ("Task", &self.task),
            ("Highest level", self.level.name()),
            ("Started", &self.start),
            ("Ended", self.end.as_deref().unwrap_or("not yet")),
        ];
        for (name, value) in facts.into_iter().filter(|(_, value)| !value.is_empty()) {
            let _ = writeln!(text, "- **{name}:** {}", escape(value));
        }

        text += "\n## Timeline\n\n| Time | Event |\n|---|---|\n";
        for entry in &self.timeline {
            let _ = writeln!(text, "| {} | {} |", escape(&entry.time), escape(&entry.line()));
        }
        if let Some(warning) = self.warning() {
            let _ = writeln!(text, "\n{}", escape(&warning));
        }
        text
    }

    /// Says that the timeline may be incomplete.
    pub fn warning(&self) -> Option<String> {
        let members = self.unanswered.join(", ");
        (!members.is_empty())
            .then(|| format!("No response from {members}: some deliveries may be missing."))
    }
}

impl TimelineEntry {
    /// The text, followed by the notes.
    pub fn line(&self) -> String {
        if self.notes.is_empty() {
            return self.text.clone();
        }
        format!("{} ({})", self.text, self.notes.join("; "))
    }
}

/// Keeps a text from becoming markup, or from leaving its line or its cell.
fn escape(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        if r"\`*_[]<>|#&~$".contains(character) {
            escaped.push('\\');
        }
        escaped.push(if character.is_control() { ' ' } else { character });
    }
    escaped
}

impl Client {
    /// `query` has the parameter `alert`, and perhaps `task`, `topic` and `at`.
    ///
    /// # Errors
    /// Status 404 if there is no such incident, besides the [errors of any request](Self#errors).
    pub async fn incident(&self, query: &[(&str, &str)]) -> Result<IncidentReport, Error> {
        self.get(&["incident"], query).await
    }
}
