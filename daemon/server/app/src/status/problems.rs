//! The cluster's list of problems: everything that keeps alerts from being raised or delivered.
//!
//! Each member observes itself (`observer`), finds its problems (`kinds`) and sends them to the
//! others (`share`). So every member can show the whole list without waiting for another one. One
//! member turns the list into `alerts`, and sends the `heartbeat`.

pub(super) mod alerts;
mod clocks;
mod configuration;
mod cpu;
mod crashes;
mod heartbeat;
mod idle;
mod influxdb;
mod invalid_lines;
mod kinds;
mod list;
mod logins;
mod losses;
mod member_facts;
mod members;
mod memory;
mod observer;
mod partitions;
mod refused_writes;
mod routing;
mod share;
mod sideloads;
mod silent_databases;
mod storage;
mod symptom;
mod tasks;
mod watchdog;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use alert::HandlerName;
use clocks::Zone;
pub use idle::Idle;
pub use kinds::{CONFIRM, RECEIVER, SECTION, TASK_FAILS, UNCONFIRMED};
use kinds::{FATAL_TO_TASKS, KINDS};
use list::ProblemList;
use model::{Str, Time};
use observer::Observer;
use platform::system::clock;
use rules::tasks::errors::TaskProblem;
use serde::{Deserialize, Serialize};
pub use share::PROBLEMS;
pub use sideloads::SIDELOAD_FILES;

use crate::App;

/// How long a member remembers a one-off event, such as an alert that was refused.
const REMEMBERED: Duration = Duration::from_hours(24);

/// Something that keeps alerts from being raised or delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// One of `KINDS`.
    pub kind: String,
    /// The affected object, such as `task cpu`.
    pub subject: String,
    /// The task that is the subject, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) task: Option<Str>,
    /// The topic that is the subject, or that of the handler that cannot deliver.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) topic: Option<Str>,
    pub since: Time,
    /// Number of occurrences, or 1 if they cannot be counted.
    pub(crate) count: u64,
    pub text: String,
    pub remedy: String,
}

/// A problem and the API addresses of the members that have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterProblem {
    pub problem: Problem,
    pub members: Vec<Str>,
}

impl fmt::Display for ClusterProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Problem { text, remedy, .. } = &self.problem;
        write!(f, "{text}; {remedy} (on {})", self.members.join(", "))
    }
}

/// The problems of all members, as far as this one knows.
#[derive(Debug, Default)]
pub struct Problems(Mutex<ProblemList>);

/// Checks for problems once. The returned future keeps checking, and sharing the results, until the
/// member stops.
pub async fn watch(app: Arc<App>, problems: Arc<Problems>) -> impl Future<Output = ()> {
    problems.lock().zone = Zone::new(app.runner.zone(), clock::now());
    let mut observer = Observer::new(app.clone(), problems.clone());
    // Fails only if the member is already stopping.
    let _ = observer.check().await;
    async {
        tokio::join!(observer.run(), share::share(app, problems));
    }
}

fn handler_subject(HandlerName { topic, handler }: &HandlerName) -> String {
    format!("handler {handler} of topic {topic}")
}

impl Problems {
    fn lock(&self) -> MutexGuard<'_, ProblemList> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The problems of all members, with equal ones merged.
    pub fn all(&self) -> Vec<ClusterProblem> {
        self.lock().all()
    }

    /// The text of the problem of a handler whose deliveries keep failing on any member.
    pub(crate) fn of_receiver(&self, handler: &HandlerName) -> Option<String> {
        let subject = handler_subject(handler);
        let mut all = self.all().into_iter().map(|found| found.problem);
        Some(all.find(|problem| problem.kind == RECEIVER && problem.subject == subject)?.text)
    }

    /// A cluster that receives alerts isn't [idle](Self::idle), even without tasks.
    pub fn note_received_alerts(&self) {
        self.lock().has_received = true;
    }

    /// The reason why the cluster watches nothing, if that is so.
    pub fn idle(&self, app: &App) -> Option<Idle> {
        let has_tasks = app.tasks.enabled().next().is_some();
        self.lock().idle(has_tasks)
    }

    /// All problems of this member, the worst first.
    pub fn own(&self) -> Vec<Problem> {
        self.lock().lasting().map(|(_, problem)| problem.clone()).collect()
    }

    /// The number of this member's problems for every kind.
    pub fn counts(&self) -> BTreeMap<&'static str, usize> {
        let list = self.lock();
        let mut counts: BTreeMap<_, _> = KINDS.iter().map(|kind| (kind.name, 0)).collect();
        list.lasting().for_each(|(kind, _)| *counts.entry(KINDS[kind].name).or_default() += 1);
        counts
    }

    /// One problem for each affected task, by id. Fatal problems come first, then this member's.
    pub(crate) fn by_task(&self) -> BTreeMap<String, TaskProblem> {
        let list = self.lock();
        let mut found = BTreeMap::<String, TaskProblem>::new();
        let mut add = |problem: &Problem, place: &str| {
            let Some(id) = &problem.task else { return };
            let is_fatal = FATAL_TO_TASKS.contains(&&*problem.kind);
            if found.get(&**id).is_none_or(|known| is_fatal && !known.is_fatal) {
                let text = format!("{}; {}{place}", problem.text, problem.remedy);
                found.insert(id.to_string(), TaskProblem { text, is_fatal });
            }
        };
        list.lasting().for_each(|(_, problem)| add(problem, ""));
        for (id, name) in &list.members {
            let summary = list.others.get(id).into_iter();
            let place = format!(" (on {name})");
            summary.flat_map(|summary| &summary.problems).for_each(|problem| add(problem, &place));
        }
        found
    }
}

#[cfg(test)]
mod tests;
