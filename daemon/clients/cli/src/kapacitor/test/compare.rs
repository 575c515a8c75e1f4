//! Compares the output of a script with the expectations of a test, as a timeline.

use std::sync::Arc;

use model::line_protocol::{Interner, Precision, render};
use model::{Dbrp, Duration, Hashes, Point, Str, Tags, Time, Value};
use replay::SentAlert;
use serde_json::Value as Json;

use super::point_line::Line;
use super::results;
use super::suite::{Alert, Due};

/// Maximum number of unexpected points shown.
const MAX_SHOWN: usize = 10;

/// One entry of the timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TimelineRow {
    pub(super) at: Duration,
    /// Empty if nothing was expected.
    pub(super) expected: Vec<String>,
    /// Empty if there was no output.
    pub(super) got: Vec<String>,
    pub(super) is_match: bool,
}

impl TimelineRow {
    fn unexpected(at: Duration, got: Vec<String>) -> Self {
        Self { at, expected: Vec::new(), got, is_match: false }
    }
}

/// Compares alerts. Every actual alert must be expected.
pub(super) fn alerts(expected: &[Alert], got: &[SentAlert]) -> Vec<TimelineRow> {
    let mut left: Vec<&SentAlert> = got.iter().collect();
    let mut moments = Vec::new();
    let mut deadlines = Vec::new();
    for alert in expected {
        match alert.due {
            Due::At(when) => moments.extend(when.times().map(|at| (at, alert))),
            Due::By(deadline) => deadlines.push((deadline, alert)),
        }
    }

    let mut wrong = Vec::new();
    let mut rows = Vec::new();
    for (at, alert) in moments {
        match left.iter().position(|got| got.at == at && fits(alert, got)) {
            Some(found) => rows.push(alert_row(at, alert, Some(left.remove(found)), true)),
            None => wrong.push((at, alert)),
        }
    }

    // The expectations with fewer alerts to choose from choose first: exact times, then those with
    // an id, then earlier deadlines.
    deadlines.sort_by_key(|(deadline, alert)| (alert.id.is_none(), *deadline));
    let mut missed = Vec::new();
    for (deadline, alert) in deadlines {
        match left.iter().position(|got| got.at <= deadline && fits(alert, got)) {
            Some(found) => {
                let sent = left.remove(found);
                rows.push(alert_row(sent.at, alert, Some(sent), true));
            }
            None => missed.push((deadline, alert)),
        }
    }

    // Pair the remaining alerts by time, preferring those with the same id.
    for by_id in [true, false] {
        wrong.retain(|(at, alert)| {
            let is_like = |got: &&SentAlert| got.at == *at && (!by_id || has_id(alert, got));
            let found = left.iter().position(is_like);
            rows.extend(found.map(|found| alert_row(*at, alert, Some(left.remove(found)), false)));
            found.is_none()
        });
    }
    rows.extend(wrong.into_iter().map(|(at, alert)| alert_row(at, alert, None, false)));
    for (deadline, alert) in missed {
        rows.push(missed_deadline(deadline, alert, &mut left));
    }

    rows.extend(left.into_iter().map(|got| {
        let body = &got.event.body;
        let first = format!("{} {}", body.level, body.id);
        TimelineRow::unexpected(got.at, vec![first, format!("message: {}", body.message), to(got)])
    }));
    rows
}

fn alert_row(at: Duration, alert: &Alert, got: Option<&SentAlert>, is_match: bool) -> TimelineRow {
    let got = got.map_or_default(|got| got_lines(alert, got));
    TimelineRow { at, expected: expected_lines(alert), got, is_match }
}

/// Pairs an expectation with an alert of its level and id, which came too late or differs in
/// another property. Removes that alert from `left`.
fn missed_deadline(deadline: Duration, alert: &Alert, left: &mut Vec<&SentAlert>) -> TimelineRow {
    let found =
        left.iter().position(|got| got.event.body.level == alert.level && has_id(alert, got));
    let Some(found) = found else { return alert_row(deadline, alert, None, false) };

    let sent = left.remove(found);
    let mut row = alert_row(sent.at, alert, Some(sent), false);
    if sent.at > deadline {
        row.got.push(format!("{} too late", results::time(Duration(sent.at.0 - deadline.0))));
    }
    row
}

fn to(got: &SentAlert) -> String {
    let to: Vec<_> = got.to.iter().map(ToString::to_string).collect();
    format!("to: {}", to.join(", "))
}

fn has_id(alert: &Alert, got: &SentAlert) -> bool {
    alert.id.as_ref().is_none_or(|id| **id == *got.event.body.id)
}

/// True if the alert has all properties that the test specifies.
fn fits(alert: &Alert, got: &SentAlert) -> bool {
    let body = &got.event.body;
    let has_receivers = |names: &Vec<String>| {
        names.iter().all(|name| got.to.iter().any(|receiver| receiver.is_called(name)))
            && got.to.iter().all(|receiver| names.iter().any(|name| receiver.is_called(name)))
    };
    alert.level == body.level
        && has_id(alert, got)
        && alert.message.as_ref().is_none_or(|text| **text == *body.message)
        && alert.details.as_ref().is_none_or(|text| **text == *body.details())
        && alert.to.as_ref().is_none_or(has_receivers)
}

fn expected_lines(alert: &Alert) -> Vec<String> {
    let id = alert.id.as_ref().map_or_default(|id| format!(" {id}"));
    let by = match alert.due {
        Due::At(_) => String::new(),
        Due::By(deadline) => format!(" by {}", results::time(deadline)),
    };
    let mut lines = vec![format!("{}{id}{by}", alert.level)];
    lines.extend(alert.message.iter().map(|text| format!("message: {text}")));
    lines.extend(alert.details.iter().map(|text| format!("details: {text}")));
    lines.extend(alert.to.iter().map(|to| format!("to: {}", to.join(", "))));
    lines
}

/// Describes an actual alert, with only the properties that the test specifies.
fn got_lines(alert: &Alert, got: &SentAlert) -> Vec<String> {
    let body = &got.event.body;
    let mut lines = vec![format!("{} {}", body.level, body.id)];
    lines.extend(alert.message.as_ref().map(|_| format!("message: {}", body.message)));
    lines.extend(alert.details.as_ref().map(|_| format!("details: {}", body.details())));
    lines.extend(alert.to.as_ref().map(|_| to(got)));
    lines
}

/// Compares written points. All expected points must be present. If none are expected, there must
/// be none.
pub(super) fn points(
    expected: &[Line],
    place: Option<&Dbrp>,
    got: &[Arc<Point>],
    start: Time,
) -> Result<Vec<TimelineRow>, String> {
    let is_there = |point: &&Arc<Point>| {
        place.is_none_or(|Dbrp { db, rp }| point.database == *db && point.retention_policy == *rp)
    };
    let got: Vec<&Arc<Point>> = got.iter().filter(is_there).collect();
    if expected.is_empty() {
        let row = |point: &&Arc<Point>| {
            let line = format!("written: {}", line_of(point));
            TimelineRow::unexpected(point.time.since(start), vec![line])
        };
        return Ok(got.iter().take(MAX_SHOWN).map(row).collect());
    }
    let nowhere = Dbrp::default();
    let mut rows = Vec::new();
    for line in expected {
        for point in line.points(start, &mut Interner::default(), &nowhere)? {
            let then = got.iter().copied().filter(|got| got.time == point.time);
            rows.push(row(point.time.since(start), "written", &point, then));
        }
    }
    Ok(rows)
}

/// Compares the content of an `httpOut` node, by the same rules as [`points`].
pub(super) fn served(
    at: Duration,
    name: &str,
    expected: &[Arc<Point>],
    got: &str,
) -> Vec<TimelineRow> {
    let got = rows_of(got);
    if expected.is_empty() {
        let row = |got: &Arc<Point>| {
            TimelineRow::unexpected(at, vec![format!("{name}: {}", line_of(got))])
        };
        return got.iter().take(MAX_SHOWN).map(row).collect();
    }
    expected.iter().map(|point| row(at, name, point, got.iter())).collect()
}

/// Pairs an expected point with its match, or else with a point of the same series. `what` is the
/// prefix of both.
fn row<'a>(
    at: Duration,
    what: &str,
    expected: &Point,
    got: impl Iterator<Item = &'a Arc<Point>> + Clone,
) -> TimelineRow {
    let is_series =
        |got: &&Arc<Point>| got.name == expected.name && has_tags(&got.tags, &expected.tags);
    let mut same = got.filter(is_series);
    let right = same.clone().find(|got| {
        expected
            .fields
            .iter()
            .all(|(name, value)| got.fields.get(name).is_some_and(|got| is_like(got, value)))
    });
    let is_match = right.is_some();
    let line = |point: &Point| format!("{what}: {}", line_of(point));
    // Fields and tags that the test does not mention are ignored.
    let got = if is_match { Some(line(expected)) } else { same.next().map(|got| line(got)) };
    TimelineRow { at, expected: vec![line(expected)], got: got.into_iter().collect(), is_match }
}

fn has_tags(tags: &Tags, expected: &Tags) -> bool {
    expected.iter().all(|(key, value)| tags.get(key) == Some(value))
}

/// Numbers match if they differ only by rounding. `5` matches `5i`.
fn is_like(got: &Value, expected: &Value) -> bool {
    let number = |value: &Value| match value {
        Value::Int(n) => Some(*n as f64),
        Value::Float(f) => Some(*f),
        _ => None,
    };
    match (number(got), number(expected)) {
        (Some(a), Some(b)) => a == b || (a - b).abs() <= 1e-9 * a.abs().max(b.abs()),
        _ => got == expected,
    }
}

/// A point as line protocol, without its time.
fn line_of(point: &Point) -> String {
    let mut line = String::new();
    render(point, Precision::Nanos, &mut line);
    line.trim_end().rsplit_once(' ').map_or_default(|(line, _)| line.to_owned())
}

/// The rows of `{"series":[…]}` as points.
fn rows_of(served: &str) -> Vec<Arc<Point>> {
    let served: Json = serde_json::from_str(served).unwrap_or_default();
    let list = |json: &Json| json.as_array().cloned().unwrap_or_default();
    let text = |json: &Json| Str::from(json.as_str().unwrap_or_default());
    let mut points = Vec::new();
    for series in list(&served["series"]) {
        let tags = series["tags"].as_object().into_iter().flatten();
        let tags: Tags = tags.map(|(key, value)| (key.as_str().into(), text(value))).collect();
        let columns: Vec<Str> = list(&series["columns"]).iter().map(text).collect();
        for row in list(&series["values"]) {
            let cells = columns.iter().zip(list(&row)).filter(|(column, _)| ***column != *"time");
            let fields =
                cells.filter_map(|(column, cell)| Some((column.clone(), value_of(&cell)?)));
            points.push(Arc::new(Point {
                database: "".into(),
                retention_policy: "".into(),
                name: text(&series["name"]),
                tags: tags.clone(),
                fields: fields.collect(),
                time: Time(0),
                hashes: Hashes::default(),
            }));
        }
    }
    points
}

fn value_of(cell: &Json) -> Option<Value> {
    match cell {
        Json::Bool(b) => Some(Value::Bool(*b)),
        Json::Number(n) => n.as_f64().map(Value::Float),
        Json::String(text) => Some(Value::Str(text.as_str().into())),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}
