//! Finds out whether an alert stays as it is because its host has stopped reporting. A task holds
//! such an alert on purpose, so neither its condition nor late data is to blame.

use alert::Level;
use client::explain::{Cause, Verdict};
use dataplane::definition::TaskKind;
use dataplane::influxdb::query::query;
use engine::Absence;
use model::{Duration, Point, Tags, Time};
use platform::system::clock;
use tokio::time::timeout;

use super::look_back::{MIN_TIMEOUT, SPAN};
use super::rule::Story;
use super::sample::{Run, Samples};
use super::words::{self, ONLY_DEADMAN, time};
use super::{Inquiry, points, reasons};

/// Adds the absence of its host to the verdict on a series, if that is why the level stays.
pub(super) async fn extend(inquiry: &Inquiry<'_>, story: &mut Story<'_>, samples: &Samples) {
    if story.path.options.deadman.is_some() || story.verdict.cause == Cause::Kept {
        return;
    }
    let absence = match inquiry.task.kind {
        TaskKind::Stream => absence_from_stream(inquiry, story).await,
        TaskKind::Batch => absence_from_queries(inquiry, story, &samples.runs).await,
    };
    let Some(absence) = absence else { return };

    let host = describe(absence);
    let has_stopped = absence != Absence::Returned;
    if story.firing.is_some() {
        story.verdict.add(&format!("The host {host}, so the alert keeps its level."));
        let advice = "To end an alert whose data has stopped, use .expire().";
        story.verdict.details.extend(has_stopped.then(|| advice.to_owned()));
    } else {
        story.verdict = Cause::NoData.because(format!(
            "Not firing: the host {host}, so the query's result is incomplete and changes no alert."
        ));
        story.verdict.details.extend(has_stopped.then(|| ONLY_DEADMAN.to_owned()));
    }
}

/// The verdict if the selected tags have no rows and no alert, because their host has stopped.
pub(super) async fn without_rows(inquiry: &Inquiry<'_>, runs: &[Run]) -> Option<Verdict> {
    let selected = &inquiry.selection.tags;
    let run = runs.first().filter(|_| !selected.is_empty())?;
    let absence = ask(inquiry, run, selected, run.at).await.filter(is_overdue)?;
    Some(words::no_data(&format!("the host {}", describe(absence))).with_detail(ONLY_DEADMAN))
}

/// The times of the points of a series, in the hour up to this one.
pub(super) async fn times(inquiry: &Inquiry<'_>, point: &Point) -> Vec<Time> {
    let read = points::between(inquiry, &point.tags, point.time.minus(SPAN), point.time);
    let points = timeout(MIN_TIMEOUT, read).await.ok().and_then(Result::ok).unwrap_or_default();
    let own = points.iter().filter(|other| other.name == point.name && other.tags == point.tags);
    own.map(|other| other.time).collect()
}

/// Only looks at firing alerts. The others need no new data to be right, until it's long overdue.
async fn absence_from_stream(inquiry: &Inquiry<'_>, story: &Story<'_>) -> Option<Absence> {
    let active = story.active.filter(|_| story.firing.is_some())?;
    let now = inquiry.at.unwrap_or_else(clock::now);
    let complete = now.minus(inquiry.plan.lateness(&inquiry.settings));
    let point = story.sample.point().filter(|point| point.time < complete)?;
    reasons::overdue_step(&times(inquiry, point).await, complete)?;

    // A health check with its result in a tag goes on in another series.
    let tags = if active.is_of_whole_group { story.group } else { &point.tags };
    let later = points::between(inquiry, tags, point.time.plus(Duration(1)), now);
    let later = timeout(MIN_TIMEOUT, later).await.ok()?.ok()?;
    let has_stopped = later.iter().all(|other| other.name != point.name);
    has_stopped.then_some(Absence::Stopped { last: point.time, is_overdue: true })
}

async fn absence_from_queries(
    inquiry: &Inquiry<'_>,
    story: &Story<'_>,
    runs: &[Run],
) -> Option<Absence> {
    use Cause::{NotJudged, Pending, WithinLimit};
    let level = story.active.map_or(Level::Ok, |active| active.alert.level);
    let is_quiet =
        level == Level::Ok && matches!(story.verdict.cause, NotJudged | Pending | WithinLimit);
    if story.follows_result() || !(is_quiet || story.firing.is_some()) {
        return None;
    }

    for run in runs.iter().filter(|run| story.path.before.iter().any(|node| node.id == run.node)) {
        let found = story.active.map_or(run.at, |active| active.alert.since.min(run.at));
        let absence = ask(inquiry, run, story.group, found).await;
        // Unless a result is known to have been held back, a few missing points may just be late.
        if let Some(absence) = absence.filter(|found| story.met.is_some() || is_overdue(found)) {
            return Some(absence);
        }
    }
    None
}

/// Asks InfluxDB about a group that has had rows at `found`, as the running task does.
async fn ask(inquiry: &Inquiry<'_>, run: &Run, group: &Tags, found: Time) -> Option<Absence> {
    let all = inquiry.plan.past_queries(&inquiry.settings, run.at, run.at).ok()?;
    let past = all.get(run.query)?;
    let answer = query(&inquiry.app.influxdbs, past.last_points(group, found, run.at)?);
    let (series, _memory) = timeout(MIN_TIMEOUT, answer).await.ok()?.ok()?;
    past.absence(group, run.at, &series)
}

fn is_overdue(absence: &Absence) -> bool {
    matches!(absence, Absence::Stopped { is_overdue: true, .. })
}

/// Continues "the host".
fn describe(absence: Absence) -> String {
    match absence {
        Absence::Stopped { last, .. } => {
            format!("has stopped reporting (last point at {})", time(last))
        }
        Absence::Returned => "didn't report for a part of the query's range".to_owned(),
    }
}
