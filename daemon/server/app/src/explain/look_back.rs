//! Gathers the evidence that [`super::reasons`] decides on: the history, silences,
//! acknowledgements, and a replay of the hour before.

use std::collections::BTreeMap;
use std::ops::Range;
use std::slice;

use client::explain::Cause;
use dataplane::definition::{TaskDefinition, TaskKind};
use engine::{AlertPath, TimerReset, tags_agree};
use member::Member;
use model::{Duration, Str, Tags, Time};
use notify::{Activity, ActivityQuery, AlertRecord, EditVerb, HistoryQuery, RuleEdit};
use platform::system::clock;
use tokio::task::block_in_place;
use tokio::time::timeout;

use super::course::{Course, Recorder};
use super::incident::{self, IncidentAt};
use super::reasons::{self, Edit, EditKind, Evidence, OLD, RECENT_EDIT, Reason};
use super::rule::{Story, too_short};
use super::sample::shared_tags;
use super::task_copy::{PastData, REPLAYS, TaskCopy};
use super::{ExplainResult, Inquiry, handlers, near_silence, points, queries, stopped_host, words};
use crate::App;
use crate::status::incidents;

/// How far back a course goes, unless `.for()` is long.
pub(super) const SPAN: Duration = Duration::from_secs(3_600);

/// A course covers at least this many times the length of `.for()`.
const DELAYS_PER_SPAN: i64 = 4;

/// How far a course goes beyond the rise of a level that has lasted.
const AFTER_RISE: Duration = Duration::from_secs(900);

/// The least time that a look back may take.
pub(super) const MIN_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

/// The course of a series around an incident, or why it is not known.
pub(super) struct Past<'a> {
    /// The alert node, if it is known.
    path: Option<&'a AlertPath>,
    course: Result<Course, String>,
    /// The last reset of `.for()` in the course, unless the alert has fired since.
    reset: Option<TimerReset>,
    /// The replay has moved its windows: see [`TaskCopy::shift_for`].
    is_shifted: bool,
    /// The caller may not see the rule, so only what people have done counts as a reason.
    is_withheld: bool,
}

/// Why an incident has reached someone, in sentences.
pub(super) struct Why {
    /// Empty if the past is withheld, and no one has done anything.
    pub(super) reason: String,
    pub(super) details: Vec<String>,
}

impl Past<'_> {
    pub(super) fn unknown(why: &str) -> Self {
        Self {
            path: None,
            course: Err(why.to_owned()),
            reset: None,
            is_shifted: false,
            is_withheld: false,
        }
    }

    pub(super) fn withheld() -> Self {
        Self { is_withheld: true, ..Self::unknown("") }
    }

    /// The recorded values that the conditions read, or else the first ones.
    pub(super) fn values(&self, record: &AlertRecord) -> String {
        words::recorded_fields(record.fields.iter().filter(|(name, _)| self.is_read(name)))
    }

    fn is_read(&self, field: &Str) -> bool {
        self.path.is_none_or(|path| words::is_read(path, field))
    }
}

/// Adds what the past says to the verdict on a series. `is_stored` is false if InfluxDB has just
/// failed to deliver its latest data, and is not worth another try.
pub(super) async fn extend(
    inquiry: &Inquiry<'_>,
    story: &mut Story<'_>,
    is_stored: bool,
) -> ExplainResult<()> {
    let Some(id) = &story.firing else {
        if is_stored && story.path.options.deadman.is_none() {
            why_not_firing(inquiry, story).await;
        }
        return Ok(());
    };

    let incidents = incident::read(inquiry.app, &inquiry.task.id, id, inquiry.at).await?;
    let incident = match (inquiry.at, story.active) {
        (None, Some(active)) => IncidentAt::ongoing(&incidents, active.alert.level),
        (at, _) => IncidentAt::find(&incidents, at),
    };
    let why = if let Some(incident) = incident {
        let past = if is_stored {
            around(inquiry, slice::from_ref(story.path), &story.sample.tags, &incident).await
        } else {
            let why = match inquiry.task.kind {
                TaskKind::Stream => "the task's points are not available in InfluxDB",
                TaskKind::Batch => "InfluxDB hasn't answered the task's query",
            };
            Past { path: Some(story.path), ..Past::unknown(why) }
        };
        why_paged(inquiry.app, Some(&inquiry.task), &incident, &past).await?
    } else {
        let reason =
            Reason::Unknown("", "the start of the incident isn't in the history".to_owned());
        Why { reason: reason.to_string(), details: Vec::new() }
    };
    story.verdict.add(&why.reason);
    story.verdict.details.extend(why.details);
    Ok(())
}

/// Replays a series around the rise of an incident. `paths` are those that may have raised it.
pub(super) async fn around<'a>(
    inquiry: &Inquiry<'_>,
    paths: &'a [AlertPath],
    series: &'a Tags,
    incident: &IncidentAt,
) -> Past<'a> {
    // The rows of a query may be much older than the query.
    let time_of = |change: &AlertRecord| match inquiry.task.kind {
        TaskKind::Stream => change.time,
        TaskKind::Batch => change.raised,
    };
    let rise = time_of(incident.rise());
    let next = incident.next_change().map(time_of).filter(|next| next.since(rise) <= SPAN);
    // The result of a window comes with the first point after it, or after the lateness.
    let end = next.map_or(rise.plus(AFTER_RISE), |next| next.plus(Duration::from_secs(60)));
    let times = rise.minus(span(paths))..end.min(clock::now()).max(rise);

    // The result of a window has the time of its end. But an alert may also have that of a point
    // within the window, which says nothing about where the running task's windows end.
    let AlertRecord { id, level, time, .. } = incident.rise();
    let past = replay(inquiry, paths, series, Some(id), times.clone(), Some(*time)).await;
    let is_unexplained = past.course.as_ref().is_ok_and(|own| own.streak(*level, *time).is_none());
    if past.is_shifted && is_unexplained {
        return replay(inquiry, paths, series, Some(id), times, None).await;
    }
    past
}

pub(super) async fn why_paged(
    app: &App,
    task: Option<&TaskDefinition>,
    incident: &IncidentAt,
    past: &Past<'_>,
) -> ExplainResult<Why> {
    let rise = incident.rise();
    let id = rise.id.clone();
    let look = move |member: &Member| {
        let acknowledgements = Vec::from_iter(member.acknowledgements().get(&id).cloned());
        (member.silences().cloned().collect::<Vec<_>>(), acknowledgements)
    };
    let (mut silences, mut acknowledgements) = app.member.look(look).await?;

    let events = handlers::recorded_events(rise);
    let is_open = incident.recovery().is_none();
    let mut times = [rise.raised].into_iter().chain(is_open.then(clock::now));
    let near_miss = times.find_map(|at| near_silence::describe(&silences, &events, at));

    // The history has what the member has deleted since.
    let first = incident.first();
    let span = first.time.min(first.raised).minus(RECENT_EDIT)..=Time(i64::MAX);
    let query = ActivityQuery {
        task: rise.task.clone(),
        id: rise.id.clone(),
        messages: Vec::new(),
        events: span.clone(),
        span,
    };
    let (activities, _) = incidents::read_details(app, query).await;
    let mut edits = Vec::new();
    for activity in activities {
        match activity {
            Activity::Acknowledgement { acknowledgement, .. } => {
                acknowledgements.push(acknowledgement);
            }
            Activity::Silence(silence) => silences.push(silence),
            Activity::Edit(edit) => edits.push(edit),
            Activity::Reminder { .. } => {}
        }
    }
    silences.retain(|silence| {
        HistoryQuery { selector: silence.selector.clone(), ..HistoryQuery::default() }.matches(rise)
    });

    let evidence = Evidence {
        incident,
        values: &past.values(rise),
        silences: &silences,
        acknowledgements: &acknowledgements,
        edits: &known_edits(task, edits),
        course: past.course.as_ref().map_err(String::as_str),
        now: clock::now(),
    };
    let reasons = if past.is_withheld {
        reasons::by_people(&evidence)
    } else {
        reasons::why_paged(&evidence)
    };
    let mut sentences = reasons.into_iter().flat_map(Reason::sentences);
    let reason = sentences.next().unwrap_or_default();
    Ok(Why { reason, details: near_miss.into_iter().chain(sentences).collect() })
}

/// The recorded edits, and what the task itself says about its beginning and its last change.
fn known_edits(task: Option<&TaskDefinition>, recorded: Vec<RuleEdit>) -> Vec<Edit> {
    let task_edits = task.into_iter().flat_map(|task| {
        let edit = |kind, at: Time| {
            let author = if at == task.modified { task.modified_by.clone() } else { String::new() };
            Edit { kind, at, author, changes: Vec::new() }
        };
        let is_unrecorded = recorded.is_empty() && task.modified > task.created;
        let saved = is_unrecorded.then(|| edit(EditKind::Saved, task.modified));
        saved.into_iter().chain([edit(EditKind::Created, task.created)])
    });
    let mut edits: Vec<_> = task_edits.collect();

    for RuleEdit { at, author, verb, changes, .. } in recorded {
        let kind = match verb {
            EditVerb::Disabled if changes.is_empty() => continue,
            EditVerb::Enabled if changes.is_empty() => EditKind::Enabled,
            _ => EditKind::Changed,
        };
        edits.push(Edit { kind, at, author: author.to_string(), changes });
    }
    edits.sort_by_key(|edit| edit.at);
    edits
}

/// Looks for a series that has stopped, and for resets of the timer of `.for()`.
async fn why_not_firing(inquiry: &Inquiry<'_>, story: &mut Story<'_>) {
    use Cause::{NotJudged, Pending, WindowNotFull, WithinLimit};
    let Story { sample, path, .. } = *story;
    let cause = story.verdict.cause;
    let now = inquiry.at.unwrap_or_else(clock::now);
    let paths = slice::from_ref(path);

    if let Some(point) = sample.point()
        && now.since(point.time) > OLD
        && matches!(cause, WithinLimit | NotJudged | WindowNotFull | Pending)
        && let Some(verdict) = reasons::stopped(&stopped_host::times(inquiry, point).await, now)
    {
        story.verdict = verdict;
        return;
    }

    // Repeating an hour of queries is too costly for a series that looks healthy.
    let is_suspect = cause == Pending || (cause == WithinLimit && sample.point().is_some());
    if path.options.delay.is_none() || !is_suspect {
        return;
    }
    let past = replay(inquiry, paths, &sample.tags, None, now.minus(span(paths))..now, None).await;
    // The running task doesn't know of a reset from before it started.
    if let Some(reset) = past.reset.as_ref().filter(|_| cause == WithinLimit && !story.was_reset) {
        story.verdict = too_short(path, reset);
    }
    match &past.course {
        Ok(course) => {
            for sentence in
                reasons::keeps_resetting(course, now).into_iter().flat_map(Reason::sentences)
            {
                story.verdict.add(&sentence);
            }
        }
        Err(why) => {
            let detail = format!("Can't tell whether .for() was reset earlier: {why}.");
            story.verdict.details.push(detail);
        }
    }
}

/// How far back the past of these alerts matters.
pub(super) fn span(paths: &[AlertPath]) -> Duration {
    let delay = paths.iter().filter_map(|path| path.options.delay).max().unwrap_or_default();
    SPAN.max(Duration(delay.0.saturating_mul(DELAYS_PER_SPAN)))
}

/// `window_end` is a time at which a window of the running task has ended, if one is known.
async fn replay<'a>(
    inquiry: &Inquiry<'_>,
    paths: &'a [AlertPath],
    series: &'a Tags,
    alert: Option<&Str>,
    times: Range<Time>,
    window_end: Option<Time>,
) -> Past<'a> {
    let time_limit = MIN_TIMEOUT.max(inquiry.wait);
    let recorder = Recorder::new(paths, series, inquiry.task.kind);
    let mut shift = None;
    let played = async {
        let _turn = REPLAYS.acquire().await;
        let copy = block_in_place(|| TaskCopy::for_replay(inquiry, time_limit))?;
        shift = window_end.and_then(|end| paths.iter().find_map(|path| copy.shift_for(path, end)));
        let start = times.start.minus(copy.lookback());
        let mut points = Vec::new();
        let mut results = Vec::new();
        match inquiry.task.kind {
            TaskKind::Stream => {
                let tags = shared_tags(&inquiry.plan, series);
                points = points::between(inquiry, &tags, start, times.end).await?;
            }
            TaskKind::Batch => {
                let lookback = times.end.since(queries::in_step(inquiry, start).await);
                results = queries::earlier(inquiry, lookback, times.end).await?.results;
            }
        }
        let data = PastData { points: &points, results: &results, shift };
        let task = block_in_place(|| copy.watch(series, data, times.end, &recorder))?;
        // An earlier timer may have started before the data that was read.
        let resets = task.timer_resets().filter(|(_, reset)| reset.at >= times.start);
        let resets = resets.filter(|(_, reset)| tags_agree(&reset.tags, series));
        Ok(resets.map(|(node, reset)| (node, reset.clone())).collect::<BTreeMap<_, _>>())
    };
    let too_slow = |_| Err(format!("the earlier data could not be read within {time_limit:?}"));
    let played = timeout(time_limit, played).await.unwrap_or_else(too_slow);

    match (played, recorder.path_of(alert)) {
        (Ok(mut resets), Some(path)) => Past {
            path: Some(path),
            course: Ok(recorder.into_course(path, &times, shift.unwrap_or_default())),
            is_shifted: shift.is_some(),
            reset: resets.remove(&path.alert.id),
            is_withheld: false,
        },
        (Ok(_), None) => Past::unknown("the task no longer raises this alert for that data"),
        (Err(why), path) => Past { path, ..Past::unknown(&why) },
    }
}
