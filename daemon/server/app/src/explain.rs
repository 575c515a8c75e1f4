//! Explains why a task has or has not sent an alert for a series.
//!
//! 1. `subject` finds the task and the `selection` of series, also from the id of an alert.
//! 2. `points` or `queries` finds the selected series, with their latest data.
//! 3. A `task_copy` of the task computes the values from that data. Its effects are discarded.
//! 4. `rule` puts them beside the state of the running task, which alone decides the level.
//! 5. `ranking` picks the series to show, and `handlers` follows their alerts further.
//! 6. `stopped_host` says if their alerts stay as they are because a host has stopped reporting.
//! 7. `look_back` adds the `reasons` that lie in the past, for the most noteworthy series.
//!
//! For an earlier time, `earlier_time` puts a replay in the place of the running task. An
//! alert that has ended, or was firing at an earlier time, is a `past_incident`. A caller who may
//! not read the rule gets only that, from `without_rule`. A `received` alert has no rule here.

mod course;
mod earlier_time;
mod handlers;
mod incident;
mod look_back;
mod near_silence;
mod never_fired;
mod past_incident;
mod points;
mod queries;
mod ranking;
mod reasons;
mod received;
mod rule;
mod sample;
mod selection;
mod stopped_host;
mod subject;
mod task_copy;
mod without_rule;
mod words;

use std::cmp::Reverse;
use std::slice;
use std::time::Duration;

use client::explain::{Cause, Explanation, SeriesExplanation, Verdict};
use dataplane::cluster::member_handle::Gone;
use dataplane::definition::{TaskDefinition, TaskError, TaskKind, TaskStatus};
use engine::{ActiveAlert, AlertPath, GroupState, Plan, SeriesKey, Settings};
use futures::future::{join_all, try_join_all};
use model::{Str, Tags, Time};
use notify::{InvalidMatcher, Matchers};
use platform::system::{audit, clock};
use rules::inspect;
use rules::inspect::findings::{Finding, FindingKind};
use rules::inspect::overview::InspectionRequest;
use rules::inspect::series_state::{SeriesRequest, SeriesState};
use tokio::task::block_in_place;
use tokio::time::timeout;

use self::incident::IncidentAt;
use self::look_back::Past;
pub use self::rule::closed_filter;
use self::rule::{Raised, Sources, Story};
use self::sample::Samples;
use self::selection::SeriesSelection;
use self::subject::Subject;
use self::task_copy::{PastData, TaskCopy};
use crate::App;
use crate::status::alerts::AlertSnapshot;

/// The least time that each of the two rounds of reading has: the latest data, and the past.
const MIN_TIMEOUT: Duration = Duration::from_millis(900);

/// The reason why there is no explanation.
#[derive(Debug, thiserror::Error)]
pub enum ExplainError {
    #[error("no task or alert named {id:?}: {advice}")]
    UnknownTask { id: String, advice: String },
    #[error("no current or past alert named {0:?}: see `kapacitor history`")]
    UnknownAlert(String),
    /// The question fits several alerts or tasks, or selects no alert and names no task.
    #[error("{0}")]
    Ambiguous(String),
    #[error(transparent)]
    Matcher(#[from] InvalidMatcher),
    /// The caller has only [`Access::Alerts`], and the question isn't about an existing alert.
    #[error("only an alert that exists can be explained without reading its rule")]
    NeedsRules,
    /// The task cannot be run on the data of the time that was asked for.
    #[error("cannot replay that time: {0}")]
    Replay(String),
    /// The member that runs the task could not be asked.
    #[error(transparent)]
    Task(#[from] TaskError),
    #[error(transparent)]
    Gone(#[from] Gone),
}

pub type ExplainResult<T> = Result<T, ExplainError>;

/// What someone wants to have explained.
pub struct Question {
    /// The id of a task, or else of an alert, or else more matchers. May be empty if `alert` or
    /// `matchers` is not.
    pub task: String,
    /// The id of an alert. Unless it is empty, it selects the series in place of `matchers`.
    pub alert: String,
    pub matchers: Matchers,
    /// How long to wait for the next point.
    pub wait: Duration,
    /// Set if the question is about an earlier time.
    pub at: Option<Time>,
    pub access: Access,
}

/// What the caller may see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Alerts and their notifications, as with the permission `read`.
    Alerts,
    /// Also scripts, vars and data, as with the permission `api`.
    Rules,
}

/// One request, with the task that it is about.
struct Inquiry<'a> {
    app: &'a App,
    task: TaskDefinition,
    plan: Plan,
    settings: Settings,
    /// Set if the request names an alert, whose tags are then the selected ones.
    alert: Option<Str>,
    selection: SeriesSelection,
    /// How long to wait for the next point.
    wait: Duration,
    /// Set if the request is about an earlier time.
    at: Option<Time>,
}

/// Explains an alert, or the selected series of a task.
///
/// # Errors
/// [`ExplainError::UnknownTask`] or [`ExplainError::UnknownAlert`] if the subject does not exist.
/// See the other variants, too. A task that is disabled or invalid is an explanation, not an error.
pub async fn explain(app: &App, question: Question) -> ExplainResult<Explanation> {
    let subject = Box::pin(subject::find(app, &question)).await?;
    if received::is_about(&subject) {
        return received::explain(app, subject).await;
    }
    if question.access == Access::Alerts {
        return without_rule::explain(app, subject).await;
    }

    let mut explanation = Box::pin(inquire(app, question, subject)).await?;
    if let Some((task, _)) = app.tasks.task(&explanation.task) {
        let defects = block_in_place(|| inspect::findings::defects(&app.tasks, &task));
        let Explanation { verdict, notes, .. } = &mut explanation;
        let told = [&verdict.answer].into_iter().chain(&verdict.details);
        let is_news = |text: &String| !told.clone().any(|told| told.contains(text));
        let texts = defects.iter().map(ToString::to_string).filter(is_news);
        notes.extend(texts.map(|text| words::sentence(&text)));
    }
    Ok(explanation)
}

async fn inquire(app: &App, question: Question, subject: Subject) -> ExplainResult<Explanation> {
    let Subject { task: id, alert, selection, incident, .. } = subject;
    let Question { wait, at, .. } = question;
    let Some((task, _)) = app.tasks.task(&id) else {
        let incident = incident.ok_or_else(|| subject::unknown_task(app, &id))?;
        let past = Past::unknown("the task no longer exists");
        return past_incident::explain(app, None, &selection.tags, &incident, &past).await;
    };
    // An explanation quotes the script.
    audit::record_read([rpc::RegisterKey::task(&id)]);

    if task.status == TaskStatus::Disabled && at.is_none() && incident.is_none() {
        let answer = format!("The task is disabled: run `kapacitor enable {id}`.");
        return Ok(only(&id, Cause::Disabled.because(answer)));
    }
    let plan = match (block_in_place(|| app.runner.plan(&task)), &incident) {
        (Ok(plan), _) => plan,
        (Err(error), None) => return Ok(not_running(&id, &error.to_string())),
        (Err(_), Some(incident)) => {
            let past = Past::unknown("the task's script is no longer valid");
            return past_incident::explain(app, Some(&task), &selection.tags, incident, &past)
                .await;
        }
    };
    let settings = app.runner.settings(&task);
    Box::pin(Inquiry { app, task, plan, settings, alert, selection, wait, at }.run(incident)).await
}

/// An explanation that has a verdict, but no series.
fn only(task: &str, verdict: Verdict) -> Explanation {
    Explanation {
        task: task.to_owned(),
        verdict,
        series: Vec::new(),
        notes: Vec::new(),
        waits_for: None,
    }
}

fn not_running(task: &str, why: &str) -> Explanation {
    only(
        task,
        Cause::NotRunning.because(words::sentence(&format!("The task is not running: {why}"))),
    )
}

impl Inquiry<'_> {
    async fn run(mut self, incident: Option<IncidentAt>) -> ExplainResult<Explanation> {
        let paths = self.selected(self.plan.alert_paths());
        let sets_tags = paths.iter().flat_map(|path| &path.before).any(|node| node.sets_tags);
        if self.alert.is_some() && sets_tags && self.task.kind == TaskKind::Stream {
            self.selection.tags = points::stored_tags(&self).await;
        }

        if let Some(incident) = incident {
            let Self { app, task, selection: SeriesSelection { tags: selected, .. }, .. } = &self;
            let paths = self.paths_for(selected);
            let past = look_back::around(&self, &paths, selected, &incident).await;
            return past_incident::explain(app, Some(task), selected, &incident, &past).await;
        }
        if paths.is_empty() {
            let answer = "The task can't fire: its script has no alert() or deadman().";
            return Ok(only(&self.task.id, Cause::NoAlertNode.because(answer)));
        }
        match self.at {
            Some(at) => earlier_time::explain(&self, &paths, at).await,
            None => self.present(&paths).await,
        }
    }

    fn selected(&self, paths: impl Iterator<Item = AlertPath>) -> Vec<AlertPath> {
        let nodes = &self.selection.nodes;
        paths.filter(|path| nodes.is_empty() || nodes.contains(&path.alert.id)).collect()
    }

    /// The selected paths, with the vars of the override that matches a series.
    fn paths_for(&self, series: &Tags) -> Vec<AlertPath> {
        self.selected(self.plan.alert_paths_for(series))
    }

    async fn present(&self, paths: &[AlertPath]) -> ExplainResult<Explanation> {
        let id = &self.task.id;
        let (samples, findings) = tokio::join!(self.samples(), self.findings());
        let mut samples = samples?;
        let state =
            inspect::series_state::read(&self.app.tasks, self.state_request(&samples)).await?;
        let with_copy = |state| Ok((state, block_in_place(|| TaskCopy::new(self))?));
        let (mut state, copy) = match state.and_then(with_copy) {
            Ok(both) => both,
            Err(why) => return Ok(not_running(id, &why)),
        };

        let alerts = AlertSnapshot::take(self.app).await?;
        self.add_alerts_of_topics(&mut state, &alerts, paths);
        samples.add_groups(&state, &self.selection);
        if samples.all.is_empty() && samples.awaited.is_some() {
            samples.absence = self.closed_filter(paths).await.or(samples.absence);
        }

        let published = alerts.matching(|alert| *alert.origin.task == **id);
        let published: Vec<_> = published.iter().map(|listed| listed.alert).collect();
        let outline = self.plan.outline();
        let sources = Sources {
            outline: &outline,
            published: &published,
            rows: &samples.rows,
            lateness: self.settings.lateness,
            raised: None,
            now: clock::now(),
        };
        let own_paths: Vec<_> = samples.all.iter().map(|one| self.paths_for(&one.tags)).collect();
        let (stories, mut notes) = block_in_place(|| {
            let mut stories = Vec::new();
            for (sample, paths) in samples.all.iter().zip(&own_paths) {
                let trace = copy.trace_latest(sample, &samples);
                let reached = paths.iter().filter(|path| sample.reaches(path));
                stories
                    .extend(reached.map(|path| rule::tell(sample, path, &trace, &state, sources)));
            }
            ranking::choose(stories, self)
        });

        let is_active = stories.iter().any(|story| story.active.is_some());
        let complete = |story| self.complete(story, &samples, &copy, &state, sources, &alerts);
        let (stories, missing): (Vec<_>, Vec<_>) =
            try_join_all(stories.into_iter().map(complete)).await?.into_iter().unzip();
        let awaited = if is_active { None } else { samples.awaited };
        let mut waits_for = awaited.or(missing.into_iter().flatten().next());
        let mut series = self.conclude(stories, &samples).await?;

        let mistake = findings.iter().find(|finding| is_about_data(finding));
        let mistake = mistake.map(|finding| words::no_data(&finding.to_string()));
        let verdict = match (series.first_mut(), mistake) {
            (Some(first), mistake) => {
                // A wrong field shows only when a window emits.
                let is_early =
                    matches!(first.verdict.cause, Cause::WindowNotFull | Cause::NotJudged);
                if is_early && let Some(mistake) = mistake {
                    first.verdict = mistake;
                }
                first.verdict.clone()
            }
            (None, Some(mistake)) => {
                waits_for = None;
                mistake
            }
            (None, None) => self.without_series(&samples, &state).await,
        };
        waits_for = waits_for.filter(|_| state.outage.is_none());

        notes.extend(samples.notes.iter().cloned());
        notes.extend(notes_on_task(&findings, &state, verdict.cause));
        notes.retain(|note| !verdict.answer.contains(note));
        let waits_for = waits_for.map(str::to_owned);
        Ok(Explanation { series, notes, waits_for, ..only(id, verdict) })
    }

    /// The verdict if there is no series to tell about.
    async fn without_series(&self, samples: &Samples, state: &SeriesState) -> Verdict {
        match (&state.outage, samples.absence.clone()) {
            (Some(outage), Some(failed)) if failed.cause == Cause::Error => {
                Cause::Error.because(words::sentence(&format!("The query can't run: {outage}")))
            }
            (Some(outage), _) => words::no_data(outage),
            (None, Some(absence)) if samples.is_stored => {
                stopped_host::without_rows(self, &samples.runs).await.unwrap_or(absence)
            }
            (None, Some(absence)) => absence,
            (None, None) => match self.selection.describe() {
                Some(selection) if self.selection.has_patterns() => {
                    words::no_data(&format!("none of the task's series matches {selection}"))
                }
                _ => words::no_data("these series don't reach any of the task's alert nodes"),
            },
        }
    }

    /// Sorts the stories, and looks back on the first one, whose verdict is the answer.
    async fn conclude(
        &self,
        mut stories: Vec<Story<'_>>,
        samples: &Samples,
    ) -> ExplainResult<Vec<SeriesExplanation>> {
        if samples.is_stored {
            let extend = |story| stopped_host::extend(self, story, samples);
            join_all(stories.iter_mut().map(extend)).await;
        }
        stories.sort_by_key(|story| Reverse(story.verdict.cause));
        if let Some(first) = stories.first_mut() {
            Box::pin(look_back::extend(self, first, samples.is_stored)).await?;
        }
        Ok(stories.into_iter().map(Story::into_explanation).collect())
    }

    /// The time limit for a round of reading.
    fn time_limit(&self) -> Duration {
        self.wait.max(if self.at.is_some() { earlier_time::MIN_TIMEOUT } else { MIN_TIMEOUT })
    }

    /// Without any data, the counts of the running task may show that a filter lets nothing pass.
    async fn closed_filter(&self, paths: &[AlertPath]) -> Option<Verdict> {
        let request = InspectionRequest { task: self.task.id.clone(), ..<_>::default() };
        let inspection =
            timeout(MIN_TIMEOUT, inspect::overview::read(&self.app.tasks, request)).await.ok()?;
        closed_filter(paths, &inspection)
    }

    async fn samples(&self) -> ExplainResult<Samples> {
        match self.task.kind {
            TaskKind::Stream => Ok(points::latest(self).await),
            TaskKind::Batch => queries::latest(self).await,
        }
    }

    async fn findings(&self) -> Vec<Finding> {
        let inventory =
            inspect::findings::inventory_for(&self.app.tasks, slice::from_ref(&self.task));
        let inventory = timeout(self.time_limit(), inventory).await.ok().flatten();
        block_in_place(|| {
            inspect::findings::examine(&self.app.tasks, &self.task, inventory.as_ref())
        })
    }

    fn state_request(&self, samples: &Samples) -> SeriesRequest {
        SeriesRequest {
            task: self.task.id.clone(),
            selected: self.selection.tags.clone(),
            series: samples.all.iter().map(|sample| sample.tags.clone()).collect(),
            keys: samples
                .all
                .iter()
                .filter_map(|sample| sample.point())
                .map(SeriesKey::from_point)
                .collect(),
            drains_queue: !self.wait.is_zero(),
        }
    }

    /// Adds the alerts that the topics have, but the task does not know. A task that has lost its
    /// state learns the level of an alert only with its next data.
    fn add_alerts_of_topics(
        &self,
        state: &mut SeriesState,
        alerts: &AlertSnapshot,
        paths: &[AlertPath],
    ) {
        let task_alerts = alerts.matching(|alert| {
            *alert.origin.task == *self.task.id
                && engine::tags_agree(&alert.origin.tags, &self.selection.tags)
                && self.selection.fits_patterns(&alert.origin.tags)
        });
        for alert in task_alerts.iter().map(|listed| listed.alert).take(sample::MAX_SERIES) {
            let mut nodes = paths.iter().map(|path| &path.alert);
            let Some(node) = nodes.find(|node| *node.name == *alert.origin.source.node()) else {
                continue;
            };
            let tags = &alert.origin.tags;
            // The alert of a `deadman` about InfluxDB has no tags, and stands for all groups.
            let mut known = state.groups_of(node.id).iter();
            if !known.any(|(group, _)| engine::tags_agree(group, tags)) {
                let active = ActiveAlert {
                    alert: alert.clone(),
                    name: alert.origin.name.clone(),
                    pending: None,
                    has_timer: false,
                    kept_until: None,
                    is_published: true,
                    is_inhibited: false,
                    is_of_whole_group: false,
                    no_data_since: None,
                    fires_at: None,
                };
                state.add(node.id, tags.clone(), GroupState::Active(Box::new(active)));
            }
        }
    }

    /// Adds the values that depend on earlier points, and the handlers. Also returns what has not
    /// responded in time.
    async fn complete<'a>(
        &self,
        mut story: Story<'a>,
        samples: &Samples,
        copy: &TaskCopy,
        state: &'a SeriesState,
        sources: Sources<'a>,
        alerts: &AlertSnapshot,
    ) -> ExplainResult<(Story<'a>, Option<&'static str>)> {
        let Story { sample, path, .. } = story;
        let remembers = path.before.iter().chain([&path.alert]).any(|node| node.remembers);
        let needs_past = remembers && samples.is_stored && path.options.deadman.is_none();
        let past = async {
            if !needs_past {
                return None;
            }
            let point = sample.point()?;
            // Timers and other inputs go on after the last point, until its effect has ended.
            let lookback = copy.lookback();
            let end = sources.now.clamp(point.time, point.time.plus(lookback).plus(lookback));
            Some((points::before(self, point, lookback, end).await.ok()?, end))
        };
        let deliveries = handlers::deliveries(self, story.active);
        let (past, deliveries, raised) = tokio::join!(past, deliveries, self.raised(&story));
        let tell = |trace| rule::tell(sample, path, &trace, state, Sources { raised, ..sources });
        if let Some((points, end)) = past {
            let replayed = |shift| {
                let data = PastData { points: &points, results: &[], shift };
                block_in_place(|| copy.trace_past(sample, data, end)).map(tell)
            };
            story = replayed(None).unwrap_or(story);
            // The windows of the copy may be out of step with those of the running task.
            if !story.follows_result()
                && let Some(shift) = story.window_end.and_then(|end| copy.shift_for(path, end))
            {
                story = replayed(Some(shift)).filter(Story::follows_result).unwrap_or(story);
            }
        } else if raised.is_some() {
            story = tell(block_in_place(|| copy.trace_latest(sample, samples)));
        }
        let missing = deliveries.is_none().then_some("the alert history");
        handlers::follow(self, &mut story, copy, alerts, deliveries.unwrap_or_default()).await?;
        Ok((story, missing))
    }

    /// See [`Sources::raised`].
    async fn raised(&self, story: &Story<'_>) -> Option<Raised> {
        let id = story.firing.as_ref().filter(|_| self.task.kind == TaskKind::Batch)?;
        let level = story.active?.alert.level;
        let read = incident::read(self.app, &self.task.id, id, None);
        let incidents = timeout(self.time_limit(), read).await.ok()?.ok()?;
        let incident = IncidentAt::ongoing(&incidents, level)?;
        let last = incident.changes.last().filter(|last| last.level == level)?;
        Some(Raised { first: incident.first().raised, level: last.raised })
    }
}

/// What is wrong with the task as a whole.
fn notes_on_task(findings: &[Finding], state: &SeriesState, cause: Cause) -> Vec<String> {
    let mut notes: Vec<_> =
        findings.iter().map(|finding| words::sentence(&finding.to_string())).collect();
    notes.extend(state.is_catching_up.then(|| words::CATCHING_UP.to_owned()));
    let is_news = findings.is_empty() && cause != Cause::Error;
    if is_news {
        let problem = state.problem.as_deref().or(state.unseen_name.as_deref());
        notes.extend(problem.map(words::sentence));
    }
    notes
}

fn is_about_data(finding: &Finding) -> bool {
    matches!(
        finding.kind,
        FindingKind::ExcludedData | FindingKind::MissingData | FindingKind::NoDataYet
    )
}
