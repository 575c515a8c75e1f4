//! The sentences of a timeline. They consist of phrases, so that the web UI can show times, levels
//! and links in its own way, and still say the same as the API.

use std::fmt;

use alert::Level;
use model::{Str, Time};
use notify::{DeliveryRecord, DeliveryState};

/// Its `Display` is the plain text.
#[derive(Clone, Debug, Default)]
pub struct Sentence(pub Vec<Phrase>);

#[derive(Clone, Debug)]
pub enum Phrase {
    Text(String),
    /// A handler, a topic or a person.
    Name(String),
    /// A detail that is of less interest.
    Aside(String),
    Level(Level),
    Moment(Time),
    /// A time whose date is clear from its context.
    TimeOfDay(Time),
    /// The message that a group has sent at this time.
    GroupMessage {
        topic: Str,
        group: Str,
        at: Time,
    },
}

/// What became of an event at one handler.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub tone: Tone,
    pub sentence: Sentence,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    Neutral,
    /// As good or as bad as this level.
    Like(Level),
}

impl Sentence {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Self::default().text(text)
    }

    pub(super) fn about(name: &str) -> Self {
        Self::default().name(name)
    }

    pub(super) fn with(mut self, phrase: Phrase) -> Self {
        self.0.push(phrase);
        self
    }

    pub(super) fn text(self, text: impl Into<String>) -> Self {
        self.with(Phrase::Text(text.into()))
    }

    fn name(self, name: &str) -> Self {
        self.with(Phrase::Name(name.to_owned()))
    }

    /// Adds ` by ann: a comment`, or the parts of that which are known.
    pub(super) fn by(self, author: &str, comment: &str) -> Self {
        let sentence = if author.is_empty() { self } else { self.text(" by ").name(author) };
        sentence.because(comment)
    }

    fn because(self, reason: &str) -> Self {
        if reason.is_empty() { self } else { self.text(": ").text(reason) }
    }

    pub(super) fn after_attempts(self, attempts: u32) -> Self {
        if attempts > 1 { self.text(format!(", after {attempts} attempts")) } else { self }
    }
}

impl fmt::Display for Sentence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|phrase| match phrase {
            Phrase::Text(text) | Phrase::Name(text) | Phrase::Aside(text) => f.write_str(text),
            Phrase::Level(level) => f.write_str(level.name()),
            Phrase::Moment(time) | Phrase::TimeOfDay(time) => f.write_str(&in_seconds(*time)),
            Phrase::GroupMessage { group, .. } => write!(f, "the notification for group {group}"),
        })
    }
}

/// RFC 3339, without fractions of a second.
pub fn in_seconds(time: Time) -> String {
    format!("{:.0}", time.to_timestamp())
}

impl Outcome {
    pub fn from_delivery(record: &DeliveryRecord) -> Self {
        use DeliveryState as State;
        let DeliveryRecord { topic, handler, state, at, member, attempts, reason, .. } = record;
        let subject = if handler.is_empty() {
            Sentence::new("Topic ").name(topic)
        } else {
            Sentence::about(handler)
        };
        let plain = |text: &str| subject.clone().text(" ").text(text);
        let timed = |text: &str| plain(text).text(" ").with(Phrase::TimeOfDay(*at));
        let [good, doubtful, bad] = [Level::Ok, Level::Warning, Level::Critical].map(Tone::Like);
        let neutral = Tone::Neutral;

        let (tone, sentence) = match state {
            State::Sent => (good, timed("sent at").text(format!(" by {member}"))),
            State::Done => {
                (neutral, timed("handled at").text(" by another member, result unknown"))
            }
            State::Waiting if !reason.is_empty() => (neutral, plain("waiting")),
            State::Waiting => (doubtful, plain("waiting to be sent")),
            State::Failing => (bad, timed("failing since").text(", still retrying")),
            State::Refused => (bad, timed("rejected by the receiver at")),
            State::GivenUp => (bad, timed("gave up at")),
            State::Silenced => (neutral, plain("not sent: silenced")),
            State::Filtered if record.is_withdrawn => (neutral, plain("not sent")),
            State::Filtered => (neutral, plain("not sent: the alert didn't match")),
            State::Inhibited => (neutral, plain("not sent: inhibited by another alert")),
            State::Published => (neutral, plain("published to topic")),
            State::Unchanged if !reason.is_empty() => (neutral, plain("not sent")),
            State::Unchanged => (neutral, plain("not sent: nothing has changed")),
            State::Unhandled => (doubtful, plain("not sent: the topic has no handler")),
            State::Unknown => (neutral, timed("recorded at").text(" by a newer version")),
        };
        let reason = if *state == State::Silenced { "" } else { reason };
        Self { tone, sentence: sentence.after_attempts(*attempts).because(reason) }
    }
}
