//! The problems that this member has found and that the others have sent, and how they are merged.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{MemberId, Str, Time};
use serde::{Deserialize, Serialize};

use super::clocks::{Comparison, Zone};
use super::kinds::{KINDS, POLL_RETRY, RECEIVER};
use super::symptom::Symptom;
use super::{ClusterProblem, Idle, Problem, REMEMBERED};

/// Maximum number of problems of one kind that a member lists. It counts the rest.
pub(super) const MAX_PER_KIND: usize = 30;

/// Maximum characters of a text. Together with [`MAX_PER_KIND`], this keeps a summary well below
/// the size limit of a call.
const MAX_TEXT: usize = 500;

/// Maximum number of halted tasks in a summary.
const MAX_HALTED: usize = 1000;

#[derive(Debug, Default)]
pub(super) struct ProblemList {
    pub(super) now: Time,
    /// The members that are up, with the addresses of their APIs.
    pub(super) members: BTreeMap<MemberId, Str>,
    pub(super) me: Option<MemberId>,
    /// This member's problems, by index in `KINDS` and subject. Includes those that are too young
    /// to be reported.
    pub(super) own: BTreeMap<(usize, String), Problem>,
    /// The keys of the problems in `own` that are reported without a delay.
    pub(super) finals: BTreeSet<(usize, String)>,
    pub(super) delivered: BTreeMap<String, Time>,
    /// The enabled tasks that are halted on this member, why, and since when.
    pub(super) halted: BTreeMap<Str, (Halt, Time)>,
    /// True if one of this member's running tasks has had data.
    pub(super) has_data: bool,
    /// True if this member has accepted alerts from a sender such as Prometheus since it started.
    pub(super) has_received: bool,
    /// See [`ProblemSummary::sideloads`].
    pub(super) sideloads: BTreeMap<u64, u64>,
    pub(super) others: BTreeMap<MemberId, ProblemSummary>,
    /// The time of another member's last delivery for each handler that failed here.
    pub(super) delivered_by_others: BTreeMap<String, Time>,
    pub(super) zone: Zone,
    pub(super) clocks: BTreeMap<MemberId, Comparison>,
}

/// A member's message to the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ProblemSummary {
    pub(super) problems: Vec<Problem>,
    /// The time of this member's last delivery for each handler that fails on other members.
    pub(super) delivered: BTreeMap<String, Time>,
    /// The enabled tasks that have been halted on this member for their [`Halt::delay`].
    pub(super) halted: Vec<Str>,
    /// True if one of this member's running tasks has had data, or if it has received alerts.
    #[serde(default)]
    pub(super) has_data: bool,
    /// The hash of each `sideload` source that this member uses, by the hash of its name.
    #[serde(default)]
    pub(super) sideloads: BTreeMap<u64, u64>,
}

/// Why an enabled task cannot raise alerts on this member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Halt {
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

impl ProblemList {
    /// Replaces this member's problems. Those that persist keep their start time.
    pub(super) fn update(&mut self, now: Time, found: impl Iterator<Item = (usize, Symptom)>) {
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
    pub(super) fn lasting(&self) -> impl Iterator<Item = (usize, &Problem)> {
        let is_lasting = |(key, problem): &(&(usize, String), &Problem)| {
            self.finals.contains(key)
                || self.now.since(problem.since).to_std() >= KINDS[key.0].delay
        };
        self.own.iter().filter(is_lasting).map(|((kind, _), problem)| (*kind, problem))
    }

    /// Lists the first problems of each kind.
    pub(super) fn summary(&self) -> ProblemSummary {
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

    pub(super) fn set_halted(&mut self, tasks: impl Iterator<Item = (Str, Halt)>) {
        let before = std::mem::take(&mut self.halted);
        for (task, halt) in tasks {
            let since = before.get(&task).map_or(self.now, |(_, since)| self.now.min(*since));
            self.halted.insert(task, (halt, since));
        }
    }

    /// For each task, the addresses of the members that are up and report it as halted.
    pub(super) fn halted_on(&self) -> BTreeMap<Str, BTreeSet<Str>> {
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

    pub(super) fn all(&self) -> Vec<ClusterProblem> {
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

    pub(super) fn idle(&self, has_tasks: bool) -> Option<Idle> {
        // A member that has just restarted has no summaries yet, and the others may well have data.
        let may_have_data = |id| self.others.get(id).is_none_or(|summary| summary.has_data);
        let mut others = self.members.keys().filter(|id| self.me != Some(**id));
        if self.has_data || self.has_received || others.any(may_have_data) {
            return None;
        }
        Some(if has_tasks { Idle::NoData } else { Idle::NoTasks })
    }

    pub(super) fn receive(&mut self, from: MemberId, summary: ProblemSummary) {
        for (subject, at) in &summary.delivered {
            let last = self.delivered_by_others.entry(subject.clone()).or_default();
            *last = (*last).max(*at);
        }
        self.others.insert(from, summary);
    }

    pub(super) fn set_members(
        &mut self,
        me: MemberId,
        up: BTreeMap<MemberId, Str>,
        all: &[MemberId],
    ) {
        self.me = Some(me);
        self.members = up;
        // Keep the summaries of unreachable members: they resend them only after a restart.
        self.others.retain(|id, _| all.contains(id));
    }

    /// The subjects of the handlers that fail on other members.
    pub(super) fn failing_elsewhere(&self) -> BTreeSet<String> {
        let problems = self.others.values().flat_map(|summary| &summary.problems);
        let handlers = problems.filter(|problem| problem.kind == RECEIVER);
        handlers.map(|problem| problem.subject.clone()).collect()
    }

    /// True if no member has delivered with this handler since it `failed` here.
    pub(super) fn still_fails(&self, handler: &str, failed: Time, now: Time) -> bool {
        let delivered = self.delivered_by_others.get(handler);
        delivered.is_none_or(|delivered| *delivered < failed)
            && now.since(failed).to_std() < REMEMBERED
    }
}
