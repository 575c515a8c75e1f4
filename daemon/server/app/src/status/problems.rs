//! The cluster's list of problems: everything that keeps alerts from being raised or delivered.
//!
//! Each member observes itself (`observer`), finds its problems (`kinds`) and sends them to the
//! others (`share`). So every member can show the whole list without waiting for another one. One
//! member turns the list into `alerts`, and sends the `heartbeat`.

pub(super) mod alerts;
mod clocks;
mod cpu;
mod heartbeat;
mod idle;
mod kinds;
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
mod watchdog;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use alert::HandlerName;
use clocks::{Comparison, Zone};
pub use idle::Idle;
pub use kinds::{CONFIRM, RECEIVER, SECTION, TASK_FAILS, UNCONFIRMED};
use kinds::{FATAL_TO_TASKS, KINDS, POLL_RETRY, Symptom};
use model::{MemberId, Str, Time};
use observer::Observer;
use platform::system::clock;
use rules::tasks::errors::TaskProblem;
use serde::{Deserialize, Serialize};
pub use share::PROBLEMS;
pub use sideloads::SIDELOAD_FILES;

use crate::App;

/// Maximum number of problems of one kind that a member lists. It counts the rest.
const MAX_PER_KIND: usize = 30;

/// Maximum characters of a text. Together with [`MAX_PER_KIND`], this keeps a summary well below
/// the size limit of a call.
const MAX_TEXT: usize = 500;

/// How long a member remembers a one-off event, such as an alert that was refused.
const REMEMBERED: Duration = Duration::from_hours(24);

/// Maximum number of halted tasks in a summary.
const MAX_HALTED: usize = 1000;

/// Why an enabled task cannot raise alerts on this member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Halt {
    /// The task is stopped, starting, behind or catching up.
    NotLive,
    /// The last poll of one of its databases failed.
    PollsFail,
}

impl Halt {
    /// A halt is reported only after it has lasted this long.
    fn delay(self) -> Duration {
        match self {
            Self::NotLive => Duration::from_mins(1),
            Self::PollsFail => POLL_RETRY,
        }
    }
}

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

/// A member's message to the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct ProblemSummary {
    problems: Vec<Problem>,
    /// The time of this member's last delivery for each handler that fails on other members.
    delivered: BTreeMap<String, Time>,
    /// The enabled tasks that have been halted on this member for their [`Halt::delay`].
    halted: Vec<Str>,
    /// True if one of this member's running tasks has had data, or if it has received alerts.
    #[serde(default)]
    has_data: bool,
    /// The hash of each `sideload` source that this member uses, by the hash of its name.
    #[serde(default)]
    sideloads: BTreeMap<u64, u64>,
}

/// The problems of all members, as far as this one knows.
#[derive(Debug, Default)]
pub struct Problems(Mutex<ProblemList>);

#[derive(Debug, Default)]
struct ProblemList {
    now: Time,
    /// The members that are up, with the addresses of their APIs.
    members: BTreeMap<MemberId, Str>,
    me: Option<MemberId>,
    /// This member's problems, by index in `KINDS` and subject. Includes those that are too young
    /// to be reported.
    own: BTreeMap<(usize, String), Problem>,
    /// The keys of the problems in `own` that are reported without a delay.
    finals: BTreeSet<(usize, String)>,
    delivered: BTreeMap<String, Time>,
    /// The enabled tasks that are halted on this member, why, and since when.
    halted: BTreeMap<Str, (Halt, Time)>,
    /// True if one of this member's running tasks has had data.
    has_data: bool,
    /// True if this member has accepted alerts from a sender such as Prometheus since it started.
    has_received: bool,
    /// See [`ProblemSummary::sideloads`].
    sideloads: BTreeMap<u64, u64>,
    others: BTreeMap<MemberId, ProblemSummary>,
    /// The time of another member's last delivery for each handler that failed here.
    delivered_by_others: BTreeMap<String, Time>,
    zone: Zone,
    clocks: BTreeMap<MemberId, Comparison>,
}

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

impl ProblemList {
    /// Replaces this member's problems. Those that persist keep their start time.
    fn update(&mut self, now: Time, found: impl Iterator<Item = (usize, Symptom)>) {
        self.now = now;
        self.delivered_by_others.retain(|_, at| now.since(*at).to_std() < REMEMBERED);
        let before = std::mem::take(&mut self.own);
        self.finals.clear();
        for (kind, Symptom { subject, task, topic, count, text, remedy, is_final }) in found {
            let key = (kind, subject.clone());
            if is_final {
                self.finals.insert(key.clone());
            }
            let since = before.get(&key).map_or(now, |problem| problem.since.min(now));
            let text = text.chars().take(MAX_TEXT).collect();
            let kind = KINDS[kind].name.to_owned();
            let problem = Problem { kind, subject, task, topic, since, count, text, remedy };
            self.own.entry(key).or_insert(problem);
        }
    }

    /// This member's problems that have lasted long enough to be reported.
    fn lasting(&self) -> impl Iterator<Item = (usize, &Problem)> {
        let is_lasting = |(key, problem): &(&(usize, String), &Problem)| {
            self.finals.contains(key)
                || self.now.since(problem.since).to_std() >= KINDS[key.0].delay
        };
        self.own.iter().filter(is_lasting).map(|((kind, _), problem)| (*kind, problem))
    }

    /// Lists the first problems of each kind.
    fn summary(&self) -> ProblemSummary {
        let mut problems = Vec::new();
        let all: Vec<(usize, &Problem)> = self.lasting().collect();
        for same_kind in all.chunk_by(|a, b| a.0 == b.0) {
            problems
                .extend(same_kind.iter().take(MAX_PER_KIND).map(|(_, problem)| (*problem).clone()));
            if let Some((_, next)) = same_kind.get(MAX_PER_KIND) {
                let more = same_kind.len() - MAX_PER_KIND;
                problems.push(Problem {
                    subject: String::new(),
                    task: None,
                    topic: None,
                    count: more as u64,
                    text: format!("{more} more problems of kind {}", next.kind),
                    remedy: "fix the listed problems first".to_owned(),
                    ..(*next).clone()
                });
            }
        }
        let halted = self
            .halted
            .iter()
            .filter(|(_, (halt, since))| self.now.since(*since).to_std() >= halt.delay());
        let halted = halted.map(|(task, _)| task.clone()).take(MAX_HALTED).collect();
        ProblemSummary {
            problems,
            delivered: self.delivered.clone(),
            halted,
            has_data: self.has_data || self.has_received,
            sideloads: self.sideloads.clone(),
        }
    }

    fn set_halted(&mut self, tasks: impl Iterator<Item = (Str, Halt)>) {
        let before = std::mem::take(&mut self.halted);
        for (task, halt) in tasks {
            let since = before.get(&task).map_or(self.now, |(_, since)| self.now.min(*since));
            self.halted.insert(task, (halt, since));
        }
    }

    /// For each task, the addresses of the members that are up and report it as halted.
    fn halted_on(&self) -> BTreeMap<Str, BTreeSet<Str>> {
        let own = self.summary();
        let mut all = BTreeMap::<Str, BTreeSet<Str>>::new();
        for (id, name) in &self.members {
            let summary = if self.me == Some(*id) { Some(&own) } else { self.others.get(id) };
            for task in summary.into_iter().flat_map(|summary| &summary.halted) {
                all.entry(task.clone()).or_default().insert(name.clone());
            }
        }
        all
    }

    fn all(&self) -> Vec<ClusterProblem> {
        let own = self.summary();
        let summary =
            |id: &MemberId| if self.me == Some(*id) { Some(&own) } else { self.others.get(id) };
        let mut all: BTreeMap<(usize, &str), ClusterProblem> = BTreeMap::new();
        for (id, name) in &self.members {
            for problem in summary(id).into_iter().flat_map(|summary| &summary.problems) {
                let kind = KINDS.iter().position(|kind| kind.name == problem.kind);
                let key = (kind.unwrap_or(KINDS.len()), &*problem.subject);
                let merged = all.entry(key).or_insert_with(|| {
                    let problem = Problem { count: 0, ..problem.clone() };
                    ClusterProblem { problem, members: Vec::new() }
                });
                merged.members.push(name.clone());
                merged.problem.count += problem.count;
                merged.problem.since = merged.problem.since.min(problem.since);
            }
        }
        all.into_values().collect()
    }

    fn idle(&self, has_tasks: bool) -> Option<Idle> {
        // A member that has just restarted has no summaries yet, and the others may well have data.
        let may_have_data = |id| self.others.get(id).is_none_or(|summary| summary.has_data);
        let mut others = self.members.keys().filter(|id| self.me != Some(**id));
        if self.has_data || self.has_received || others.any(may_have_data) {
            return None;
        }
        Some(if has_tasks { Idle::NoData } else { Idle::NoTasks })
    }

    fn receive(&mut self, from: MemberId, summary: ProblemSummary) {
        for (subject, at) in &summary.delivered {
            let last = self.delivered_by_others.entry(subject.clone()).or_default();
            *last = (*last).max(*at);
        }
        self.others.insert(from, summary);
    }

    fn set_members(&mut self, me: MemberId, up: BTreeMap<MemberId, Str>, all: &[MemberId]) {
        self.me = Some(me);
        self.members = up;
        // Keep the summaries of unreachable members: they resend them only after a restart.
        self.others.retain(|id, _| all.contains(id));
    }

    /// The pairs of this member and another one whose clocks differ.
    fn skews(&self) -> Vec<clocks::Skew> {
        let skews = self.compared().filter_map(|(me, other, clock)| {
            let ahead = clock.ahead?;
            let (fast, slow) = if ahead > 0 { (other, me) } else { (me, other) };
            Some(clocks::Skew {
                fast: fast.clone(),
                slow: slow.clone(),
                seconds: ahead.unsigned_abs(),
            })
        });
        skews.collect()
    }

    /// The pairs of this member and another one whose time zones differ: the member and the zone of
    /// each, sorted.
    fn zones(&self) -> Vec<[(Str, String); 2]> {
        let differing = self.compared().filter(|(.., clock)| clock.zone.differs_from(&self.zone));
        let pairs = differing.map(|(me, other, Comparison { zone, .. })| {
            let mut pair =
                [(me.clone(), self.zone.name.clone()), (other.clone(), zone.name.clone())];
            pair.sort();
            pair
        });
        pairs.collect()
    }

    /// The address of this member, that of another one, and the comparison of their clocks.
    fn compared(&self) -> impl Iterator<Item = (&Str, &Str, &Comparison)> {
        let clocks = self.clocks.iter();
        clocks.filter_map(|(id, clock)| {
            Some((self.members.get(&self.me?)?, self.members.get(id)?, clock))
        })
    }

    /// The subjects of the handlers that fail on other members.
    fn failing_elsewhere(&self) -> BTreeSet<String> {
        let problems = self.others.values().flat_map(|summary| &summary.problems);
        let handlers = problems.filter(|problem| problem.kind == RECEIVER);
        handlers.map(|problem| problem.subject.clone()).collect()
    }

    /// True if no member has delivered with this handler since it `failed` here.
    fn still_fails(&self, handler: &str, failed: Time, now: Time) -> bool {
        let delivered = self.delivered_by_others.get(handler);
        delivered.is_none_or(|delivered| *delivered < failed)
            && now.since(failed).to_std() < REMEMBERED
    }
}

#[cfg(test)]
mod tests;
