//! The phrases that the parts of an explanation share.

use std::collections::{BTreeMap, BTreeSet};

use alert::head;
use client::explain::{Cause, Verdict};
use engine::{AlertPath, Condition};
use model::{Duration, Fields, Str, Tags, Time, Value};
use rules::inspect::findings::suggest;
use serde_json::Value as Json;

/// Maximum number of fields in a list.
const MAX_FIELDS: usize = 4;

/// Maximum size of a string value, in bytes.
const MAX_VALUE: usize = 200;

pub(super) const TOO_SLOW: &str = "the replay timed out; specify more tags, or use -wait 90s";

pub(super) const CATCHING_UP: &str =
    "The task is catching up on earlier points, and will evaluate new ones afterwards.";

pub(super) const ONLY_DEADMAN: &str =
    "A series that has stopped reporting can only trigger a deadman alert.";

const NO_DATA: &str = "No data: ";

/// The values of each tag among some series.
pub(super) type TagValues = BTreeMap<String, BTreeSet<String>>;

/// Adds a full stop, unless the text has an end.
pub(super) fn sentence(text: &str) -> String {
    format!("{text}{}", if text.ends_with(['.', '?', '…']) { "" } else { "." })
}

pub(super) fn no_data(why: &str) -> Verdict {
    Cause::NoData.because(sentence(&format!("{NO_DATA}{why}")))
}

/// The reason why there is no data, as a note beside what the running task knows.
pub(super) fn no_values(absence: &Verdict) -> String {
    absence.answer.replacen(NO_DATA, "Values are unavailable: ", 1)
}

pub(super) fn time(time: Time) -> Time {
    time.truncate(Duration::from_secs(1))
}

/// `45s`, `9m50s`, `3h12m`, `4d`
pub(super) fn length(duration: Duration) -> String {
    match duration.0.max(0) / 1_000_000_000 {
        seconds @ ..60 => format!("{seconds}s"),
        seconds @ ..3_600 => format!("{}m{}s", seconds / 60, seconds % 60),
        seconds @ ..172_800 => format!("{}h{}m", seconds / 3_600, seconds / 60 % 60),
        seconds => format!("{}d", seconds / 86_400),
    }
}

pub(super) fn age(time: Time, now: Time) -> String {
    if time > now.plus(Duration::from_secs(1)) {
        format!("{} in the future", length(time.since(now)))
    } else {
        format!("{} ago", length(now.since(time)))
    }
}

/// `1 point`, `2 points`
pub(super) fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

pub(super) fn tags(tags: &Tags) -> String {
    let pairs: Vec<_> = tags.iter().map(|(name, value)| format!("{name}={value}")).collect();
    if pairs.is_empty() { "data without tags".to_owned() } else { pairs.join(", ") }
}

pub(super) fn fields(fields: &Fields) -> String {
    first_few(fields.iter().map(|(name, value)| field(name, value)))
}

/// Like [`fields`], for those of a record in the history.
pub(super) fn recorded_fields<'a>(fields: impl Iterator<Item = (&'a Str, &'a Json)>) -> String {
    first_few(fields.map(|(name, value)| match value {
        Json::String(text) => field(name, &Value::Str(text.as_str().into())),
        Json::Number(number) if number.is_f64() => {
            field(name, &Value::Float(number.as_f64().unwrap_or_default()))
        }
        other => format!("{name}={other}"),
    }))
}

fn first_few(mut all: impl Iterator<Item = String>) -> String {
    let mut shown: Vec<_> = all.by_ref().take(MAX_FIELDS).collect();
    shown.extend(all.next().map(|_| "…".to_owned()));
    shown.join(", ")
}

/// True if a condition of the alert refers to this field.
pub(super) fn is_read(path: &AlertPath, field: &Str) -> bool {
    let mut conditions = path.options.conditions.iter();
    conditions.any(|(_, condition)| condition.references().any(|name| name == field))
}

/// A condition in one line.
pub(super) fn condition(condition: &Condition) -> String {
    condition.text.lines().map(str::trim).collect::<Vec<_>>().join(" ")
}

/// ` by ann ("new disks")`, without the parts that are empty.
pub(super) fn signature(author: &str, comment: &str) -> String {
    let by = (!author.is_empty()).then(|| format!(" by {}", head(&author.into(), MAX_VALUE)));
    let why = (!comment.is_empty()).then(|| format!(" ({:?})", head(&comment.into(), MAX_VALUE)));
    by.into_iter().chain(why).collect()
}

/// Numbers are not rounded, because their last digit may decide a comparison.
pub(super) fn field(name: &Str, value: &Value) -> String {
    match value {
        Value::Float(number) => format!("{name}={number}"),
        Value::Int(number) => format!("{name}={number}"),
        Value::Str(text) => format!("{name}={:?}", head(text, MAX_VALUE)),
        Value::Bool(flag) => format!("{name}={flag}"),
        Value::Duration(duration) => format!("{name}={duration}"),
        Value::Nil => format!("{name}=null"),
    }
}

/// Names the first selected tag that `source` lacks, and what it has instead.
pub(super) fn unknown_tag(source: &str, selected: &Tags, known: &TagValues) -> Option<String> {
    selected.iter().find_map(|(name, value)| match known.get(&**name) {
        None => Some(format!("{source} has no tag {name:?}: {}", suggest(name, known.keys()))),
        Some(values) if values.contains(&**value) => None,
        Some(values) => {
            Some(format!("{source} has no series with {name}={value}: {}", suggest(value, values)))
        }
    })
}

pub(super) fn add_tag_values(known: &mut TagValues, tags: &Tags) {
    for (name, value) in tags {
        known.entry(name.to_string()).or_default().insert(value.to_string());
    }
}
