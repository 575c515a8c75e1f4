//! The one list of problems: all that keeps alerts from being raised or delivered, on any member.
//!
//! Each member finds its own problems ([`kinds`]) in what it knows of itself ([`observed`]), and sends its list to the others
//! when it has changed, or when one of them has started. So each has all lists, and shows them without asking anybody.

mod kinds;
mod losses;
mod observed;
mod share;
mod traffic;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use model::{MemberId, Str, Time};
use serde::{Deserialize, Serialize};

use crate::app::App;
use kinds::{Finding, KINDS};
use observed::Observer;
pub(crate) use share::PROBLEMS;

/// Problems of one kind that a member shows; it says how many more there are.
const SHOWN: usize = 30;

/// Characters of a text. With [`SHOWN`] it keeps the list far below what a call may carry.
const MAX_TEXT: usize = 500;

/// How long a member remembers what happened once, such as an alert that was refused.
const REMEMBERED: Duration = Duration::from_hours(24);

/// Something that keeps alerts from being raised or delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Problem {
    /// One of [`KINDS`].
    pub(crate) kind: String,
    /// What it is about: `task cpu`.
    pub(crate) subject: String,
    pub(crate) since: Time,
    /// How often it happened, if that can be counted; else 1.
    pub(crate) count: u64,
    /// What is wrong.
    pub(crate) text: String,
    /// What to do.
    pub(crate) remedy: String,
}

/// A problem, and the members that have it, by the addresses of their APIs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClusterProblem {
    pub(crate) problem: Problem,
    pub(crate) members: Vec<Str>,
}

impl fmt::Display for ClusterProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Problem { text, remedy, .. } = &self.problem;
        write!(f, "{text}; {remedy} (on {})", self.members.join(", "))
    }
}

/// What a member tells the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Report {
    problems: Vec<Problem>,
    /// When this member last delivered an alert to receivers that fail for others, by subject.
    delivered: BTreeMap<String, Time>,
}

/// The problems of all members, as far as this one knows.
#[derive(Debug, Default)]
pub(crate) struct Problems(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    now: Time,
    /// The members that are up, with the addresses of their APIs.
    members: BTreeMap<MemberId, Str>,
    me: Option<MemberId>,
    /// By kind, as a number in [`KINDS`], and subject. Those that may pass by themselves are among them.
    own: BTreeMap<(usize, String), Problem>,
    delivered: BTreeMap<String, Time>,
    others: BTreeMap<MemberId, Report>,
    /// When another member last delivered to receivers that have failed here.
    delivered_by_others: BTreeMap<String, Time>,
}

/// Looks for problems once. What it gives goes on with that, and tells the others, until the member ends.
pub(crate) async fn watch(app: Arc<App>, problems: Arc<Problems>) -> impl Future<Output = ()> {
    let mut observer = Observer::new(app.clone(), problems.clone());
    // It fails only when the member ends already.
    let _ = observer.look().await;
    async {
        tokio::join!(observer.run(), share::share(app, problems));
    }
}

impl Problems {
    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Those of all members; the same one on several members is one.
    pub(crate) fn all(&self) -> Vec<ClusterProblem> {
        self.lock().all()
    }

    /// How many this member has, by kind; kinds without any among them.
    pub(crate) fn counts(&self) -> BTreeMap<&'static str, usize> {
        let known = self.lock();
        let mut counts: BTreeMap<_, _> = KINDS.iter().map(|kind| (kind.name, 0)).collect();
        known.lasting().for_each(|(kind, _)| *counts.entry(KINDS[kind].name).or_default() += 1);
        counts
    }

    /// What is wrong with tasks, by id: here, or else on another member.
    pub(crate) fn of_tasks(&self) -> BTreeMap<String, String> {
        let known = self.lock();
        let mut found = BTreeMap::new();
        let mut add = |problem: &Problem, place: &str| {
            if let Some(id) = problem.subject.strip_prefix("task ") {
                let text = || format!("{}; {}{place}", problem.text, problem.remedy);
                found.entry(id.to_owned()).or_insert_with(text);
            }
        };
        known.lasting().for_each(|(_, problem)| add(problem, ""));
        for (id, name) in &known.members {
            let report = known.others.get(id).into_iter();
            let place = format!(" (on {name})");
            report.flat_map(|report| &report.problems).for_each(|problem| add(problem, &place));
        }
        found
    }
}

impl Known {
    /// Takes what is wrong here now. What was found before keeps its time.
    fn find(&mut self, now: Time, found: impl Iterator<Item = (usize, Finding)>) {
        self.now = now;
        self.delivered_by_others.retain(|_, at| now.since(*at).to_std() < REMEMBERED);
        let before = std::mem::take(&mut self.own);
        for (kind, Finding { subject, count, text, remedy }) in found {
            let key = (kind, subject);
            let since = before.get(&key).map_or(now, |problem| problem.since);
            let text = text.chars().take(MAX_TEXT).collect();
            let (kind, subject) = (KINDS[kind].name.to_owned(), key.1.clone());
            let problem = Problem { kind, subject, since, count, text, remedy };
            self.own.entry(key).or_insert(problem);
        }
    }

    /// Its own ones, without those that may still pass by themselves.
    fn lasting(&self) -> impl Iterator<Item = (usize, &Problem)> {
        let is_lasting = |((kind, _), problem): &(&(usize, String), &Problem)| {
            self.now.since(problem.since).to_std() >= KINDS[*kind].patience
        };
        self.own.iter().filter(is_lasting).map(|((kind, _), problem)| (*kind, problem))
    }

    /// What it tells the others: the first ones of each kind.
    fn report(&self) -> Report {
        let mut problems = Vec::new();
        let all: Vec<(usize, &Problem)> = self.lasting().collect();
        for some in all.chunk_by(|a, b| a.0 == b.0) {
            problems.extend(some.iter().take(SHOWN).map(|(_, problem)| (*problem).clone()));
            if let Some((_, next)) = some.get(SHOWN) {
                let more = some.len() - SHOWN;
                problems.push(Problem {
                    subject: String::new(),
                    count: more as u64,
                    text: format!("{more} more problems of the kind {}", next.kind),
                    remedy: "solve those that are shown first".to_owned(),
                    ..(*next).clone()
                });
            }
        }
        Report { problems, delivered: self.delivered.clone() }
    }

    fn all(&self) -> Vec<ClusterProblem> {
        let own = self.report();
        let report =
            |id: &MemberId| if self.me == Some(*id) { Some(&own) } else { self.others.get(id) };
        let mut all: BTreeMap<(usize, &str), ClusterProblem> = BTreeMap::new();
        for (id, name) in &self.members {
            for problem in report(id).into_iter().flat_map(|report| &report.problems) {
                let kind = KINDS.iter().position(|kind| kind.name == problem.kind);
                let key = (kind.unwrap_or(KINDS.len()), &*problem.subject);
                let known = all.entry(key).or_insert_with(|| {
                    let problem = Problem { count: 0, ..problem.clone() };
                    ClusterProblem { problem, members: Vec::new() }
                });
                known.members.push(name.clone());
                known.problem.count += problem.count;
                known.problem.since = known.problem.since.min(problem.since);
            }
        }
        all.into_values().collect()
    }

    /// Takes the list of another member.
    fn hear(&mut self, from: MemberId, report: Report) {
        for (subject, at) in &report.delivered {
            let known = self.delivered_by_others.entry(subject.clone()).or_default();
            *known = (*known).max(*at);
        }
        self.others.insert(from, report);
    }

    /// Takes who is up, of all members of the cluster.
    fn follow(&mut self, me: MemberId, up: BTreeMap<MemberId, Str>, all: &[MemberId]) {
        (self.me, self.members) = (Some(me), up);
        // One that is away and comes back without a restart does not tell again what it has told.
        self.others.retain(|id, _| all.contains(id));
    }
}

#[cfg(test)]
mod tests;
