//! The data that only a running task has. If the task runs on other members, it comes from one of
//! those.

use std::collections::{BTreeMap, BTreeSet};

use client::task::{EventTime, Usage};
use member::{Callee, Member};
use model::Str;
use notify::Selector;
use rpc::{Call, Question};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::inspect::InspectionRequest;
use super::series_state::SeriesRequest;
use super::workers::RunningTask;
use super::{TaskError, TaskResult, Tasks, view};
use crate::cluster::ask::ask;
use crate::system::clock;

/// The value of [`Question::about`] for a [`LiveQuestion`].
pub(crate) const LIVE: &str = "task";

/// Tasks in one question, which keeps the response within its limit.
pub(super) const TASKS_PER_QUESTION: usize = 200;

#[derive(Serialize, Deserialize)]
pub(crate) enum LiveQuestion {
    /// The response is a map of [`LiveFields`].
    Fields(Vec<String>, WantedFields),
    /// A task and the name of an `httpOut`. The response is an optional string.
    HttpOut(String, String),
    Inspect(InspectionRequest),
    /// The response is a [`super::live_alerts::LiveAlerts`].
    Alerts(Vec<String>, Selector),
    Series(SeriesRequest),
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct WantedFields {
    pub(super) stats: bool,
    pub(super) dot: bool,
    /// `dot-view=labels`
    pub(super) labels: bool,
    pub(super) memory: bool,
    pub(super) usage: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct LiveFields {
    pub(super) stats: Option<Json>,
    pub(super) dot: Option<String>,
    /// The conditions by which the index finds the task.
    pub(super) index: BTreeSet<String>,
    /// The bytes that its state takes.
    pub(super) memory: Option<usize>,
    pub(super) usage: Option<Usage>,
    pub(super) event_time: Option<EventTime>,
}

impl Tasks {
    /// Returns the fields of those tasks that are running. A task whose members do not respond is
    /// left out.
    pub(super) async fn live_fields(
        &self,
        ids: &[String],
        wanted: WantedFields,
    ) -> BTreeMap<Str, LiveFields> {
        let mut all = self.local_fields(ids, wanted).await;
        for (other, ids) in self.members_to_ask(ids).await {
            for ids in ids.chunks(TASKS_PER_QUESTION) {
                let question = LiveQuestion::Fields(ids.to_vec(), wanted);
                let Ok(mut fields) = self.ask(&other, &question).await else { break };
                all.append(&mut fields);
            }
        }
        all
    }

    /// Assigns each of the tasks that run elsewhere to one member that runs it.
    pub(super) async fn members_to_ask(&self, ids: &[String]) -> Vec<(Callee, Vec<String>)> {
        let elsewhere: Vec<String> =
            ids.iter().filter(|id| self.is_elsewhere(id)).cloned().collect();
        let look = |member: &Member| {
            let mut by_member: BTreeMap<_, (Callee, Vec<String>)> = BTreeMap::new();
            for id in elsewhere {
                if let Some(other) = member.others_running(&id).into_iter().next() {
                    by_member.entry(other.member).or_insert((other, Vec::new())).1.push(id);
                }
            }
            by_member
        };
        self.runner.member.look(look).await.unwrap_or_default().into_values().collect()
    }

    async fn local_fields(
        &self,
        ids: &[String],
        wanted: WantedFields,
    ) -> BTreeMap<Str, LiveFields> {
        let look = move |running: &RunningTask| {
            let id = running.id();
            let task = running.task();
            let now = clock::now();
            let WantedFields { stats, dot, labels, .. } = wanted;
            let fields = LiveFields {
                dot: dot.then(|| task.dot_running(id, labels, now)),
                event_time: view::event_time(task),
                ..LiveFields::default()
            };
            (stats.then(|| task.stats(now)), fields)
        };
        let seen = match ids {
            // The numbers of a single task include all points that have been written.
            [id] if wanted.stats || wanted.dot => self
                .runner
                .look(id, look)
                .await
                .map(|it| (id.as_str().into(), it))
                .into_iter()
                .collect(),
            ids => self.runner.look_at(ids, look).await,
        };
        let sizes = self.measure(if wanted.memory { ids } else { &[] }).await;
        let usages = self.usage(if wanted.usage { ids } else { &[] }).await;
        let fields = |(id, (stats, fields)): (Str, (Option<_>, _))| {
            let index = self.runner.conditions(&id);
            let memory = sizes.get(&id).copied();
            let usage = usages.get(&id).copied();
            let stats = stats.as_ref().map(view::stats);
            (id, LiveFields { stats, index, memory, usage, ..fields })
        };
        seen.into_iter().map(fields).collect()
    }

    /// Returns the data of an `httpOut` node, or `None` if no such node is running.
    pub(crate) async fn http_out(&self, id: &str, name: &str) -> TaskResult<Option<String>> {
        if self.is_elsewhere(id) {
            return self.ask_about(id, &LiveQuestion::HttpOut(id.into(), name.into())).await;
        }
        Ok(self.runner.http_out(id, name).await)
    }

    /// Serves the question of another member.
    pub(crate) async fn answer(&self, question: LiveQuestion) -> Json {
        match question {
            LiveQuestion::Fields(ids, wanted) => json!(self.local_fields(&ids, wanted).await),
            LiveQuestion::Inspect(request) => json!(self.inspect_here(request).await),
            LiveQuestion::Alerts(ids, selector) => {
                json!(self.live_alerts_here(&ids, selector).await)
            }
            LiveQuestion::Series(request) => json!(self.series_state_here(request).await),
            LiveQuestion::HttpOut(id, name) => json!(self.runner.http_out(&id, &name).await),
        }
    }

    /// True if the task is enabled, and other members run it instead of this one.
    pub(crate) fn is_elsewhere(&self, id: &str) -> bool {
        self.definitions.lock().tasks.get(id).is_some_and(|(_, state)| state.is_elsewhere)
    }

    /// The other members that run a task.
    pub(crate) async fn others_running(&self, id: &str) -> Vec<Callee> {
        let id = id.to_owned();
        self.runner.member.look(move |member| member.others_running(&id)).await.unwrap_or_default()
    }

    /// Asks the members that run a task, until one responds.
    pub(super) async fn ask_about<T: DeserializeOwned>(
        &self,
        id: &str,
        question: &LiveQuestion,
    ) -> TaskResult<T> {
        let mut error = format!("task {id} is not running on any member; try again soon");
        for other in self.others_running(id).await {
            match self.ask(&other, question).await {
                Ok(answer) => return Ok(answer),
                Err(why) => {
                    error = format!("failed to ask {} about task {id}: {why}", other.address);
                }
            }
        }
        Err(TaskError::Failed(error))
    }

    pub(super) async fn ask<T: DeserializeOwned>(
        &self,
        other: &Callee,
        question: &LiveQuestion,
    ) -> Result<T, String> {
        let question = Question { about: LIVE.into(), json: json!(question).to_string().into() };
        let json = ask(&self.runner.caller, other, question, Call::Ask.deadline()).await?;
        serde_json::from_str(&json).map_err(|error| error.to_string())
    }
}
