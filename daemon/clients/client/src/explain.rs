//! `/explain`: why a task has or has not sent an alert for a series.

use model::Time;
use serde::{Deserialize, Serialize};

/// The response of `/explain`. Times within its texts are in UTC: see [`split_times`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Explanation {
    pub task: String,
    /// The verdict on the task. If there are series, it is the verdict on the first of them.
    #[serde(flatten)]
    pub verdict: Verdict,
    /// The series that has come furthest towards a receiver comes first.
    pub series: Vec<SeriesExplanation>,
    pub notes: Vec<String>,
    /// What a request with a longer `wait` would wait for, such as `the next point`.
    pub waits_for: Option<String>,
}

/// The way of one series to one alert node, and from there to the handlers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SeriesExplanation {
    /// `cpu=cpu-total, host=db1`
    pub tags: String,
    pub steps: Vec<Step>,
    #[serde(flatten)]
    pub verdict: Verdict,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Step {
    /// `point`, `line 17` or `handler`
    pub place: String,
    /// `crit "usage_idle" < 10`
    pub subject: String,
    /// `true for usage_idle=6.2`
    pub result: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Verdict {
    pub cause: Cause,
    /// The cause, in one or two sentences.
    pub answer: String,
    /// Further findings and advice.
    #[serde(default)]
    pub details: Vec<String>,
    /// True once the answer has its second sentence.
    #[serde(skip)]
    is_full: bool,
}

/// From the least to the most noteworthy. `docs/explain.md` describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    Disabled,
    NotRunning,
    NoAlertNode,
    Filtered,
    NoData,
    WithinLimit,
    NotJudged,
    WindowNotFull,
    Dropped,
    Error,
    Pending,
    Flapping,
    Kept,
    NoHandler,
    Waiting,
    OutsideHours,
    Inhibited,
    Silenced,
    Sent,
    Acknowledged,
    NotDelivered,
    /// A cause that a later release has added.
    #[serde(other)]
    Unknown,
}

impl Cause {
    /// `answer` is one sentence.
    pub fn because(self, answer: impl Into<String>) -> Verdict {
        let answer = answer.into().replace('\n', " ");
        Verdict { cause: self, answer, details: Vec::new(), is_full: false }
    }
}

impl Verdict {
    /// Adds a sentence to the answer, or to the details if the answer already has two.
    pub fn add(&mut self, sentence: &str) {
        let sentence = sentence.replace('\n', " ");
        if std::mem::replace(&mut self.is_full, true) {
            self.details.push(sentence);
        } else {
            self.answer = format!("{} {sentence}", self.answer);
        }
    }

    #[must_use]
    pub fn with_detail(mut self, detail: impl Into<String>) -> Self {
        self.details.push(detail.into());
        self
    }
}

impl Step {
    pub fn new(
        place: impl Into<String>,
        subject: impl Into<String>,
        result: impl Into<String>,
    ) -> Self {
        Self { place: place.into(), subject: subject.into(), result: result.into() }
    }
}

/// Splits a text into pieces, each with the time that follows it, so that times can be shown in
/// the reader's zone.
pub fn split_times(text: &str) -> Vec<(&str, Option<Time>)> {
    let mut pieces = Vec::new();
    let mut start = 0;
    for (space, _) in text.match_indices(' ') {
        let word = text[space + 1..].split(' ').next().unwrap_or_default();
        let word = word.trim_end_matches(['.', ',', ';', ':', ')']);
        if word.ends_with('Z')
            && let Ok(time) = word.parse()
        {
            pieces.push((&text[start..=space], Some(time)));
            start = space + 1 + word.len();
        }
    }
    pieces.push((&text[start..], None));
    pieces
}
