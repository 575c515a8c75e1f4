//! The status page, for people: what is wrong now, the members, the tasks. It changes nothing, and needs no more than
//! this member: no other address, no login but that of the API.
//!
//! [`overview`] and [`task`] collect what is shown, `html.rs` writes it.

mod cause;
mod html;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Event, FiringEntry, FiringEvent, Handler, HandlerName, Level, Silence};
use axum::extract::{Path, State};
use axum::http::{HeaderName, HeaderValue, Uri, header};
use axum::response::Response;
use engine::TaskStats;
use member::ClusterView;
use model::{Str, Time};
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use super::request::Params;
use super::response::{ApiError, ApiResult, text};
use crate::app::App;
use crate::clock;
use crate::problems::ClusterProblem;
use crate::problems::Problems;
use crate::tasks::definition::{Dbrp, TaskStatus};
use crate::tasks::view::ViewOptions;
use axum::Extension;

/// Alerts and tasks that a page shows; it says how many more there are.
const SHOWN: usize = 200;

/// What a page may do in a browser: nothing but show what comes from this member.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; \
                      base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

/// What the first page shows.
struct Overview {
    now: Time,
    /// What the lists are to contain.
    query: String,
    /// How many alerts there are of each level, from INFO to CRITICAL, without the silenced ones.
    levels: [usize; 3],
    /// How many are silenced.
    silenced: usize,
    /// How many of them are asked for, and the first of those.
    found: usize,
    alerts: Vec<Alert>,
    /// What is wrong with the cluster.
    problems: Vec<ClusterProblem>,
    /// Those that hold now.
    silences: Vec<Silence>,
    cluster: ClusterView,
    tasks: Vec<Task>,
    tasks_found: usize,
    tasks_total: usize,
    tasks_failing: usize,
}

/// An event id that is not OK.
struct Alert {
    event: FiringEvent,
    /// Until when no handler gets it.
    silenced: Option<Time>,
    handlers: Vec<Told>,
}

/// A handler, and whether it has been told.
struct Told {
    handler: String,
    kind: String,
    /// Why perhaps not.
    but: Option<String>,
}

/// A task, as the API shows it.
#[derive(Deserialize)]
struct Task {
    id: String,
    #[serde(rename = "type")]
    kind: String,
    dbrps: Vec<Dbrp>,
    status: TaskStatus,
    executing: bool,
    error: String,
    #[serde(default)]
    script: String,
    #[serde(default)]
    vars: Map<String, Json>,
    /// None if it does not run.
    #[serde(skip)]
    stats: Option<TaskStats>,
}

/// Whether a path is one of those below, which people open in a browser.
pub(super) fn is_at(path: &str) -> bool {
    path == "/" || path.starts_with("/ui/")
}

/// `GET /`
pub(super) async fn overview(
    State(app): State<Arc<App>>,
    Extension(problems): Extension<Arc<Problems>>,
    uri: Uri,
) -> ApiResult {
    let query = Params::of(&uri).0.into_iter().find(|(name, _)| name == "q");
    let query = query.map_or_else(String::new, |(_, text)| text.trim().to_owned());
    let wanted = query.clone();
    let seen = app.member.look(move |member| Seen::of(member, &wanted)).await?;
    let found = app.tasks.find(SHOWN, |texts| has_words(&query, |word| contains(texts, word)));
    let overview = Overview {
        now: seen.cluster.now,
        levels: seen.firing.levels,
        silenced: seen.firing.silenced,
        found: seen.firing.found,
        alerts: seen.alerts(),
        problems: problems.all(),
        silences: seen.silences,
        cluster: seen.cluster,
        tasks: tasks(&app, &found.ids, &[]).await?,
        tasks_found: found.matching,
        tasks_total: found.total,
        tasks_failing: found.failing,
        query,
    };
    Ok(page(html::overview(&overview).into_string()))
}

/// `GET /ui/tasks/ID`
pub(super) async fn task(State(app): State<Arc<App>>, Path(id): Path<String>) -> ApiResult {
    let found = tasks(&app, &[id], &["script", "vars"]).await?.pop();
    let task = found.ok_or_else(|| ApiError::missing("no task exists"))?;
    Ok(page(html::task(&task, clock::now()).into_string()))
}

/// `GET /ui/page.css`
pub(super) async fn style() -> Response {
    text("text/css; charset=utf-8", include_str!("page/page.css"))
}

/// `GET /ui/page.js`
pub(super) async fn script() -> Response {
    text("text/javascript; charset=utf-8", include_str!("page/page.js"))
}

fn page(html: String) -> Response {
    let mut response = text("text/html; charset=utf-8", html);
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] as [(HeaderName, &'static str); 4]
    {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

/// Whether all words of a query are found.
fn has_words(query: &str, is_found: impl Fn(&str) -> bool) -> bool {
    query.split_whitespace().all(is_found)
}

/// Whether one of the texts has a word, in upper or lower case.
fn contains(texts: &[&str], word: &str) -> bool {
    let word = word.as_bytes();
    let has_word =
        |text: &&str| text.as_bytes().windows(word.len()).any(|at| at.eq_ignore_ascii_case(word));
    texts.iter().any(has_word)
}

/// Whether the row of an alert shows a word.
fn shows(entry: FiringEntry<'_>, word: &str) -> bool {
    let FiringEntry { topic, id, level, message, event } = entry;
    let has_tag = |event: &Event| {
        let data = &event.body.data;
        let mut tags = data.tags.iter().map(|(name, value)| format!("{name}={value}"));
        contains(&[&data.task], word) || tags.any(|tag| contains(&[&tag], word))
    };
    contains(&[topic, id, level.name(), message], word) || event.is_some_and(has_tag)
}

/// These tasks with their statistics.
async fn tasks(app: &App, ids: &[String], more: &[&str]) -> Result<Vec<Task>, ApiError> {
    let fields = ["id", "type", "dbrps", "status", "executing", "error"];
    let shown = app.tasks.list(ids, ViewOptions::default(), &[&fields, more].concat()).await;
    let stats = |running: &crate::workers::RunningTask| running.task.stats(clock::now());
    let mut stats = app.tasks.runner.look_at(ids, stats).await;
    let read = |task| {
        let task: Task = serde_json::from_value(task)
            .map_err(|error| ApiError::failed(format!("failed to show a task: {error}")))?;
        Ok(Task { stats: stats.remove(task.id.as_str()), ..task })
    };
    shown.into_iter().map(read).collect()
}

/// What the member knows.
struct Seen {
    cluster: ClusterView,
    firing: alert::Firing,
    /// Those of the topics in question.
    handlers: BTreeMap<Str, Vec<Arc<Handler>>>,
    silences: Vec<Silence>,
    /// The ends of silences, by topic and event id.
    silenced: BTreeMap<(Str, Str), Time>,
    /// Events that are not sent yet: topic, event id and handler.
    waiting: BTreeSet<(Str, Str, Str)>,
    /// Handlers that fail, with the last error.
    failing: BTreeMap<HandlerName, String>,
}

impl Seen {
    fn of(member: &member::Member, query: &str) -> Self {
        let is_wanted = |entry: FiringEntry<'_>| has_words(query, |word| shows(entry, word));
        let is_silenced = |event: &Event| member.silenced_until(event).is_some();
        let firing = member.topics().firing(SHOWN, is_silenced, is_wanted);
        let topics: BTreeSet<&Str> = firing.shown.iter().map(|shown| &shown.topic).collect();
        let handlers = topics
            .into_iter()
            .map(|topic| (topic.clone(), member.handlers_of(topic).cloned().collect()))
            .collect();
        let ids: BTreeSet<_> = firing.shown.iter().map(|shown| (&shown.topic, &shown.id)).collect();
        let waiting = member
            .pending()
            .filter(|waits| ids.contains(&(&waits.event.topic, &waits.event.body.id)))
            .map(|waits| {
                (waits.event.topic.clone(), waits.event.body.id.clone(), waits.handler.clone())
            })
            .collect();
        let silenced = firing.shown.iter().filter_map(|shown| {
            let end = member.silenced_until(shown.event.as_ref()?)?;
            Some(((shown.topic.clone(), shown.id.clone()), end))
        });
        let silenced = silenced.collect();
        let failing = member
            .deliveries()
            // Those that wait for another attempt.
            .filter(|(_, counters)| counters.pending > counters.running)
            .filter_map(|(name, counters)| Some((name.clone(), counters.last_error?)))
            .collect();
        let cluster = member.cluster_view();
        let now = cluster.now;
        let silences = member.silences().filter(|s| s.begin <= now && now < s.end).cloned();
        let silences = silences.collect();
        Self { cluster, firing, handlers, silences, silenced, waiting, failing }
    }

    fn alerts(&self) -> Vec<Alert> {
        let alert = |event: &FiringEvent| {
            let handlers = self.handlers.get(&event.topic).into_iter().flatten();
            let handlers = handlers.map(|handler| self.told(event, handler)).collect();
            let silenced = self.silenced.get(&(event.topic.clone(), event.id.clone())).copied();
            Alert { event: event.clone(), silenced, handlers }
        };
        self.firing.shown.iter().map(alert).collect()
    }

    fn told(&self, of: &FiringEvent, handler: &Handler) -> Told {
        let spec = handler.spec();
        let id = Str::from(spec.id.as_str());
        let wants = of.event.as_ref().map(|event| handler.wants(event).unwrap_or(false));
        let but = if self.waiting.contains(&(of.topic.clone(), of.id.clone(), id.clone())) {
            let name = HandlerName { topic: of.topic.clone(), handler: id };
            let error = self.failing.get(&name).map(|error| format!(": {error}"));
            Some(format!("not sent yet{}", error.unwrap_or_default()))
        } else {
            match wants {
                Some(false) => Some(format!("not told, as it wants only {}", spec.matching)),
                None if !spec.matching.is_empty() => Some(format!("wants only {}", spec.matching)),
                _ => None,
            }
        };
        Told { handler: spec.id.clone(), kind: spec.kind.clone(), but }
    }
}

#[cfg(test)]
mod tests;
