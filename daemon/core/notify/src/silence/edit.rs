//! Extends and edits a silence.
//!
//! What a silence has held back decides what is sent when it ends. So an edit never rewrites its
//! past: as in Alertmanager, one that changes what it covers ends it, and begins a new one.

use model::Time;
use serde::{Deserialize, Serialize};

use super::{InvalidSilence, Silence};
use crate::Selector;

/// The parts of a silence that are to change.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SilenceEdit {
    /// Replaces the whole selector, unless it is empty.
    #[serde(flatten)]
    pub selector: Selector,
    #[serde(with = "optional_time", skip_serializing_if = "Option::is_none")]
    pub begin: Option<Time>,
    #[serde(with = "optional_time", skip_serializing_if = "Option::is_none")]
    pub end: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub during: Option<Vec<String>>,
    /// Who edits the silence, and becomes its author.
    pub author: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EditedSilence {
    pub silence: Silence,
    /// The old silence, ended, if the edited one has another id.
    pub replaced: Option<Silence>,
}

impl Silence {
    /// The silence as it is when someone ends it at `now`.
    #[must_use]
    pub fn ended(&self, now: Time) -> Self {
        Self { begin: self.begin.min(now), end: self.end.min(now), ..self.clone() }
    }

    /// Applies an edit. If that takes a new silence, it gets the [`Self::successor_id`] for
    /// `new_id`.
    ///
    /// # Errors
    /// [`InvalidSilence::Ended`] if the silence is over, and [`InvalidSilence::EndInPast`] if it
    /// would be. Otherwise those of [`Self::validate`], for the result.
    pub fn edit(
        &self,
        edit: SilenceEdit,
        new_id: String,
        now: Time,
    ) -> Result<EditedSilence, InvalidSilence> {
        if self.end <= now {
            return Err(InvalidSilence::Ended);
        }
        let mut silence = Self {
            id: self.id.clone(),
            selector: if edit.selector.is_empty() { self.selector.clone() } else { edit.selector },
            begin: edit.begin.unwrap_or(self.begin),
            end: edit.end.unwrap_or(self.end),
            during: edit.during.unwrap_or_else(|| self.during.clone()),
            author: edit.author,
            comment: edit.comment.unwrap_or_else(|| self.comment.clone()),
            planned_seconds: None,
        };
        if silence.end <= now {
            return Err(InvalidSilence::EndInPast);
        }

        let covers_the_same = silence.selector == self.selector
            && silence.begin == self.begin
            && silence.during == self.during;
        let mut replaced = None;
        if !covers_the_same {
            silence.begin = silence.begin.max(now);
            if self.begin <= now {
                silence.id = self.successor_id(new_id);
                replaced = Some(self.ended(now));
            }
        }
        silence.validate()?;
        Ok(EditedSilence { silence, replaced })
    }
}

/// Like [`super::time`], for a time that may be absent.
mod optional_time {
    use model::Time;
    use serde::{Deserializer, Serialize as _, Serializer};

    #[expect(clippy::ref_option, reason = "serde gives a reference")]
    pub(super) fn serialize<S: Serializer>(time: &Option<Time>, to: S) -> Result<S::Ok, S::Error> {
        time.map(|time| time.to_string()).serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Time>, D::Error> {
        crate::silence::time::deserialize(from).map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(hour: i64) -> Time {
        Time(hour * 3_600_000_000_000)
    }

    fn describe(silence: &Silence) -> String {
        let hours = [silence.begin, silence.end].map(|time| time.0 / at(1).0);
        format!("{} {silence} {hours:?} {} {}", silence.id, silence.author, silence.comment)
    }

    #[test]
    fn an_edit_never_changes_what_a_silence_has_covered() {
        let silence = Silence {
            id: "old".to_owned(),
            selector: Selector::parse([("match", "host=a")]).expect("valid"),
            begin: at(2),
            end: at(5),
            author: "ann".to_owned(),
            comment: "disks".to_owned(),
            ..Silence::default()
        };
        for (hour, fields, expect) in [
            (3, r#""end": "1970-01-01T09:00:00Z""#, "old host=a [2, 9] bob disks"),
            (3, r#""match": ["host=a"], "comment": "fans""#, "old host=a [2, 5] bob fans"),
            (1, r#""match": ["host=b"]"#, "old host=b [2, 5] bob disks"),
            (1, r#""begin": "1970-01-01T00:00:00Z""#, "old host=a [1, 5] bob disks"),
            (3, r#""task": "b""#, "new task=b [3, 5] bob disks, old host=a [2, 3] ann disks"),
            (
                3,
                r#""begin": "1970-01-01T04:00:00Z""#,
                "new host=a [4, 5] bob disks, old host=a [2, 3] ann disks",
            ),
            (4, r#""end": "1970-01-01T03:00:00Z""#, "the silence would end in the past"),
            (5, r#""end": "1970-01-01T09:00:00Z""#, "the silence has ended: create a new one"),
            (1, r#""end": "1970-01-01T02:00:00Z""#, "a silence must end after it starts"),
        ] {
            let edit = serde_json::from_str(&format!(r#"{{"author": "bob", {fields}}}"#));
            let said = match silence.edit(edit.expect(fields), "new".to_owned(), at(hour)) {
                Ok(EditedSilence { silence, replaced }) => {
                    let all = [Some(silence), replaced];
                    all.iter().flatten().map(describe).collect::<Vec<_>>().join(", ")
                }
                Err(error) => error.to_string(),
            };
            assert_eq!(said, expect, "{fields} at {hour}");
        }
    }
}
