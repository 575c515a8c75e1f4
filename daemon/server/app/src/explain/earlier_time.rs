//! Explains an earlier time. A replay of the data in InfluxDB shows what the rule makes of it, and
//! the history shows what was really sent: today's handlers and silences cannot tell that.

use std::collections::BTreeMap;
use std::slice;

use alert::{AnonymousTopic, HandlerMatch, HandlerName, Level};
use client::explain::{Cause, Explanation, Step};
use dataplane::definition::TaskKind;
use engine::{AlertPath, tags_agree};
use futures::future::try_join_all;
use member::Member;
use model::{Duration, Time};
use notify::{
    AlertRecord, DeliveryRecord, DeliveryState, Field, HistoryQuery, Incident, Matcher, Mismatch,
    Selector, WaitReason,
};
use rules::inspect::series_state::SeriesState;
use tokio::task::block_in_place;
use tokio::time::timeout;

use super::handlers::{self, CLOCK_MARGIN, NOT_KNOWN, Outcome};
use super::rule::{self, Sources, Story};
use super::sample::{Run, Samples};
use super::task_copy::{PastData, REPLAYS, TaskCopy, Trace};
use super::words::{TOO_SLOW, time};
use super::{ExplainError, ExplainResult};
use super::{Inquiry, incident, only, points, queries, ranking};
use crate::App;
use crate::status::history;

/// The least time that a replay may take.
pub(super) const MIN_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(20);

/// How far back the last change of an alert is looked for, and among how many.
const HISTORY: Duration = Duration::from_secs(7 * 24 * 3_600);
const MAX_CHANGES: usize = 1_000;

/// How long a query is assumed to take at most.
const QUERY_TIME: Duration = Duration::from_secs(5);

struct Replay {
    samples: Samples,
    /// One for each of the samples.
    results: Vec<(Trace, SeriesState)>,
    /// The time of the first data.
    start: Time,
}

pub(super) async fn explain(
    inquiry: &Inquiry<'_>,
    paths: &[AlertPath],
    at: Time,
) -> ExplainResult<Explanation> {
    let replayed = timeout(inquiry.time_limit(), replay(inquiry, paths, at)).await;
    let Replay { samples, results, start } =
        replayed.unwrap_or_else(|_| Err(TOO_SLOW.to_owned())).map_err(ExplainError::Replay)?;
    let outline = inquiry.plan.outline();
    let sources = Sources {
        outline: &outline,
        published: &[],
        rows: &samples.rows,
        lateness: inquiry.settings.lateness,
        raised: None,
        now: at,
    };
    let own_paths: Vec<_> = samples.all.iter().map(|one| inquiry.paths_for(&one.tags)).collect();
    let mut stories = Vec::new();
    for ((sample, paths), (trace, state)) in samples.all.iter().zip(&own_paths).zip(&results) {
        let reached = paths.iter().filter(|path| sample.reaches(path));
        stories.extend(reached.map(|path| rule::tell(sample, path, trace, state, sources)));
    }
    let (stories, mut notes) = ranking::choose(stories, inquiry);
    let stories = stories.into_iter().map(|story| with_history(inquiry, story, &samples.runs, at));
    let series = inquiry.conclude(try_join_all(stories).await?, &samples).await?;

    let verdict = match series.first() {
        Some(first) => first.verdict.clone(),
        None => inquiry.without_series(&samples, &SeriesState::default()).await,
    };
    notes.extend(samples.notes);
    notes.push(if series.is_empty() {
        format!("Showing the state at {}.", time(at))
    } else {
        format!("Showing the state at {}, replayed from {}.", time(at), time(start))
    });
    if inquiry.task.modified > at {
        let modified = time(inquiry.task.modified);
        notes.push(format!("The replay uses a later version of the task, saved at {modified}."));
    }
    Ok(Explanation { series, notes, ..only(&inquiry.task.id, verdict) })
}

async fn replay(inquiry: &Inquiry<'_>, paths: &[AlertPath], at: Time) -> Result<Replay, String> {
    let _turn = REPLAYS.acquire().await;
    let copy = block_in_place(|| TaskCopy::for_replay(inquiry, inquiry.time_limit()))?;
    let keep = paths.iter().filter_map(|path| path.options.keep).max().unwrap_or_default();
    let lookback = Duration(copy.lookback().0.saturating_add(keep.min(HISTORY).0));
    let mut samples = match inquiry.task.kind {
        TaskKind::Stream => points::earlier(inquiry).await?,
        TaskKind::Batch => queries::earlier(inquiry, lookback, at).await?,
    };
    samples.is_stored = true;
    let mut start = samples.rows.first().map_or(at, |rows| rows.run.at);
    let mut results = Vec::new();
    for sample in &samples.all {
        let points = match sample.point() {
            Some(point) => points::before(inquiry, point, lookback, at).await?,
            None => Vec::new(),
        };
        start = points.first().map_or(start, |first| start.min(first.time));
        let data = PastData { points: &points, results: &samples.results, shift: None };
        results.push(block_in_place(|| copy.replay(sample, data, at))?);
    }
    Ok(Replay { samples, results, start })
}

/// Adds what really happened. If that differs from the replay, the answer has both.
async fn with_history<'a>(
    inquiry: &Inquiry<'_>,
    story: Story<'a>,
    runs: &[Run],
    at: Time,
) -> ExplainResult<Story<'a>> {
    let change = last_change(inquiry, &story, runs, at).await?;
    let Story { active, mut steps, mut verdict, .. } = story;
    if let Some(AlertRecord { id, level, raised, .. }) = &change {
        steps.push(Step::new("history", &**id, format!("{level} since {}", time(*raised))));
    }
    let level = active.map_or(Level::Ok, |active| active.alert.level);
    let is_firing = verdict.cause == Cause::Waiting;
    let change = change.filter(|change| change.level > Level::Ok);
    let firing = change.as_ref().map(|change| change.id.clone());
    match change {
        Some(change) => {
            let sent = deliveries(inquiry.app, &change, at, &mut steps).await?;
            let real = format!("{} since {}; {}", change.level, time(change.raised), sent.clause);
            if is_firing && change.level == level {
                verdict = sent.cause.because(format!("Firing: {real}."));
            } else {
                verdict.add(&format!("The history shows {} as {real}.", change.id));
                if is_firing {
                    verdict.cause = sent.cause;
                }
            }
            verdict.details.extend(sent.caveat);
        }
        None if is_firing => {
            verdict = Cause::NotJudged.because(format!(
                "The replay reaches {level}, but the alert isn't in the history. Either the task \
                 was different, wasn't running or missed this data, or the history doesn't go \
                 back that far."
            ));
        }
        None => {}
    }
    Ok(Story { firing, steps, verdict, ..story })
}

/// The last change of level that data from before `at` has caused.
async fn last_change(
    inquiry: &Inquiry<'_>,
    story: &Story<'_>,
    runs: &[Run],
    at: Time,
) -> ExplainResult<Option<AlertRecord>> {
    let mut selector = Selector { task: inquiry.task.id.clone(), ..Selector::default() };
    if let Some(active) = story.active {
        selector.alert = active.alert.id.to_string();
    } else {
        let tags = story.group.iter().filter(|(_, value)| !value.is_empty());
        let exact = tags.map(|(name, value)| Matcher::exact(Field::Tag(name.to_string()), value));
        selector.matchers.extend(exact);
    }
    let since = at.minus(HISTORY);
    let until = at.plus(CLOCK_MARGIN);
    let query = HistoryQuery { since, until, selector, changes_only: true, limit: MAX_CHANGES };
    let is_of_series = |record: &AlertRecord| {
        story.active.is_some()
            || tags_agree(&record.tags.clone().into_iter().collect(), &story.sample.tags)
    };
    // The event of a later query may have the time at which its range starts, which is before `at`.
    let latest_run = at.plus(inquiry.settings.lateness).plus(QUERY_TIME);
    let is_of_later_query = |record: &AlertRecord| {
        record.raised > latest_run && runs.iter().any(|run| record.time > run.range.start)
    };
    let mut changes = history::read(inquiry.app, query).await?.history;
    changes.retain(|record| record.time <= at && !is_of_later_query(record));
    Ok(changes.into_iter().rfind(is_of_series))
}

/// What the handlers did with a change of level, in summary.
pub(super) struct Sent {
    pub(super) cause: Cause,
    pub(super) clause: String,
    /// A sentence, if the history may be incomplete.
    pub(super) caveat: Option<String>,
}

/// Adds a step for each handler.
pub(super) async fn deliveries(
    app: &App,
    change: &AlertRecord,
    at: Time,
    steps: &mut Vec<Step>,
) -> ExplainResult<Sent> {
    let found = incident::read_records(app, &change.task, &change.id, Some(change.time)).await?;
    let incidents = Incident::split(found.history);
    let events = incident::events_of_level(&incidents, change).unwrap_or(slice::from_ref(change));
    let earlier = events.iter().filter(|event| event.raised <= at.max(events[0].raised));
    let recorded = handlers::latest_outcomes(earlier.rev().cloned());

    // Only the alert's current level can still be waiting.
    let is_current = incidents.last().map(Incident::last) == events.last();
    let names: Vec<_> = if is_current { recorded.keys().cloned().collect() } else { Vec::new() };
    let change = change.clone();
    let look = move |member: &Member| {
        let key = change.key_in_topic();
        let waits = |name| member.wait_reason(&name, &key).map(|reason| (name, reason));
        let waits: BTreeMap<_, _> = names.into_iter().filter_map(waits).collect();
        (waits, mismatches(member, &change))
    };
    let (waits, mismatches) = app.member.look(look).await?;

    let mut outcomes = Vec::new();
    for (name, record) in recorded {
        let queued = handlers::queued(app, &name, Some(&record), waits.get(&name));
        let queued = queued.filter(|_| is_current);
        let (cause, result) = match mismatches.get(&name) {
            _ if let Some(why) = &queued => (Cause::NotDelivered, why.clone()),
            Some(mismatch) if record.state == DeliveryState::Filtered => {
                (Cause::NoHandler, handlers::no_match(Some(mismatch)))
            }
            _ => outcome(&record, waits.get(&name)),
        };
        let (place, subject) = match &*name.handler {
            "" => ("topic", name.topic.to_string()),
            handler if AnonymousTopic::is(&name.topic) => ("handler", handler.to_owned()),
            _ => ("handler", name.to_string()),
        };
        steps.push(Step::new(place, &subject, result));
        if cause != Cause::NoHandler {
            let failure = queued.or_else(|| handlers::failed(&subject, &record));
            let is_held = waits.contains_key(&name);
            outcomes.push(Outcome { cause, is_held, handler: subject, failure });
        }
    }

    let (cause, clause) = match outcomes.into_iter().max() {
        Some(outcome) => (outcome.cause, outcome.clause()),
        None => (Cause::NoHandler, "no handler matched it".to_owned()),
    };
    let caveat = (!found.unanswered.is_empty()).then(|| {
        let members = found.unanswered.join(", ");
        format!("No response from {members}: some deliveries may be missing.")
    });
    Ok(Sent { cause, clause, caveat })
}

/// The matchers of today's handlers that reject a recorded alert. Lambdas are left out, because
/// they can test more than the history has.
fn mismatches(member: &Member, record: &AlertRecord) -> BTreeMap<HandlerName, Mismatch> {
    let mut found = BTreeMap::new();
    for event in handlers::recorded_events(record) {
        for handler in member.handlers_of(&event.topic) {
            if matches!(handler.spec().matching, HandlerMatch::Matchers(_)) {
                found.extend(handler.mismatch(&event).map(|mismatch| (handler.name(), mismatch)));
            }
        }
    }
    found
}

/// `waits` is set if the handler is holding the event back right now.
fn outcome(record: &DeliveryRecord, waits: Option<&WaitReason>) -> (Cause, String) {
    if let Some(attempt) = handlers::attempt(record) {
        return attempt;
    }
    let (cause, result) = match record.state {
        DeliveryState::Unhandled => (Cause::NoHandler, "no handler"),
        DeliveryState::Published => (Cause::NoHandler, "forwarded"),
        DeliveryState::Filtered => (Cause::NoHandler, "not matched"),
        DeliveryState::Silenced => (Cause::Silenced, "silenced"),
        DeliveryState::Inhibited => (Cause::Inhibited, "inhibited"),
        DeliveryState::Unchanged => (Cause::Waiting, "nothing new to send"),
        _ => {
            let held = waits.map(|reason| format!("on hold ({reason})"));
            let is_inhibited = matches!(waits, Some(WaitReason::Inhibited(_)));
            let cause = if is_inhibited { Cause::Inhibited } else { Cause::Waiting };
            return (cause, held.unwrap_or_else(|| NOT_KNOWN.to_owned()));
        }
    };
    match &*record.reason {
        "" => (cause, result.to_owned()),
        reason => (cause, format!("{result} ({reason})")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_of_waiting_is_believed_only_while_the_handler_waits() {
        let waiting = DeliveryRecord::new(&"t".into(), "h".into(), DeliveryState::Waiting, Time(0));
        let record = DeliveryRecord { reason: "an old reason".to_owned(), ..waiting };
        let reason = WaitReason::Recovering;
        assert_eq!(outcome(&record, Some(&reason)).1, format!("on hold ({reason})"));
        assert_eq!(outcome(&record, None).1, NOT_KNOWN);
    }
}
