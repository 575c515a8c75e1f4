//! What a kind of problem finds in one observation.

use model::Str;

/// Something that is wrong at this moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Symptom {
    /// The affected object. It becomes part of an alert ID, so it never contains an error message.
    pub(super) subject: String,
    /// With a task, it also appears in the `Problem:` line of `kapacitor show ID`.
    pub(super) task: Option<Str>,
    /// See [`Problem::topic`](super::Problem::topic).
    pub(super) topic: Option<Str>,
    pub(super) count: u64,
    pub(super) text: String,
    pub(super) remedy: String,
    /// True if waiting cannot undo it. It is then reported without the delay of its kind.
    pub(super) is_final: bool,
}

pub(super) fn symptom(
    subject: impl Into<String>,
    text: impl Into<String>,
    remedy: &str,
) -> Symptom {
    let remedy = remedy.to_owned();
    Symptom {
        subject: subject.into(),
        task: None,
        topic: None,
        count: 1,
        text: text.into(),
        remedy,
        is_final: false,
    }
}

pub(super) fn task_symptom(id: &str, text: String, remedy: &str) -> Symptom {
    Symptom { task: Some(id.into()), ..symptom(format!("task {id}"), text, remedy) }
}
