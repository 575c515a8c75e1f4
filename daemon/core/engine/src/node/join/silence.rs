//! Decides when an outer join stops waiting for an input whose next point doesn't come.
//!
//! It fills a set once the frontier has passed the set's time by the delay of the slowest input. A
//! sampled input must also be overdue while another input goes on. Otherwise the last, incomplete
//! flush of a host that is switched off would be filled.
//!
//! A join of queries needs no timer, because each query reports when it has been answered.

use model::{Duration, Group, Time};

use super::Join;
use crate::graph::Out;
use crate::group::Groups;
use crate::node::StartContext;
use crate::order::Timing;
use crate::plan::JoinInput;
use crate::snapshot::codec::codec;
use crate::source::Source;
use crate::timers::{Basis, Timer};

/// How far the inputs of each group have come. With `on`, the groups of those tags are here too.
#[derive(Clone, Default)]
pub(crate) struct Progress {
    pub(super) groups: Groups<GroupProgress>,
}

codec!(
    #[versioned]
    Progress { groups }
);

#[derive(Clone)]
pub(super) struct GroupProgress {
    /// By input: its data as it reaches the join.
    sources: Vec<Option<Source>>,
    /// The time of the last sets that a timer has filled.
    filled: Option<Time>,
}

codec!(GroupProgress { sources, filled });

pub(super) struct Silence {
    inputs: Box<[JoinInput]>,
    tolerance: Duration,
    /// How much later than its set a point may have been written.
    precision: Duration,
    lateness: Duration,
    /// By input: the earliest time that the next result of its query can have. It isn't saved,
    /// because each result sets it anew.
    next_results: Box<[Option<Time>]>,
    pub(super) progress: Progress,
}

impl Silence {
    /// Returns `None` if only points and barriers move the join on.
    pub(super) fn new(join: &Join, start: &StartContext<'_>) -> Option<Self> {
        let inputs = start.plan.join_inputs(start.name);
        let joins_queries = inputs.iter().all(|input| *input == JoinInput::Query);
        let lateness = if joins_queries { start.settings.lateness } else { start.lateness() };
        let precision = start.plan.time_precision(start.name).0;
        (join.is_outer() && lateness.0 > 0).then(|| Self {
            next_results: vec![None; inputs.len()].into(),
            inputs,
            tolerance: join.tolerance,
            precision: Duration(precision.saturating_add(join.tolerance.0.max(0) / 2)),
            lateness,
            progress: Progress::default(),
        })
    }

    /// True if the join has already emitted the set for this data. Call it before [`Self::add`].
    pub(super) fn is_late(&self, group: &Group, time: Time, out: &Out<'_>) -> bool {
        let Some(GroupProgress { sources, filled }) = self.progress.groups.get(group) else {
            return false;
        };
        let newest = sources[out.input()].map(|source| source.newest());
        let is_correction = self.inputs[out.input()] == JoinInput::Windows && newest == Some(time);
        // Data that goes back in time is out of order, or its clock has been set back.
        let is_filled = newest <= Some(time) && Some(time.round(self.tolerance)) <= *filled;
        (is_correction || is_filled) && out.acts_on_silence() && out.timing() != Timing::Backfill
    }

    /// Records data on the current input, even if it is late.
    pub(super) fn add(&mut self, group: &Group, time: Time, out: &Out<'_>) {
        let empty = || GroupProgress { sources: vec![None; self.inputs.len()], filled: None };
        match &mut self.progress.groups.entry(group, empty).sources[out.input()] {
            Some(source) => source.add(time, out.now(), self.lateness),
            none => *none = Some(Source::new(time, out.now())),
        }
    }

    pub(super) fn note_filled(&mut self, group: &Group, time: Time) {
        if let Some(progress) = self.progress.groups.get_mut(group) {
            progress.filled = Some(time);
        }
    }

    pub(super) fn note_answer(&mut self, input: usize, next: Time) {
        self.next_results[input] = Some(next.round(self.tolerance));
    }

    /// True if all inputs are queries, and the sets of this time can be filled.
    pub(super) fn is_answered(&self, group: &Group, time: Time) -> bool {
        self.next_results.iter().all(|next| *next > Some(time))
            && self.silent_until(group, time).is_some()
    }

    /// The timer that fills the sets of this time. `None` if they wait for a point or a query.
    pub(super) fn timer(&self, group: &Group, time: Time, out: &Out<'_>) -> Option<Timer> {
        if self.inputs.iter().any(|input| matches!(input, JoinInput::Query | JoinInput::Other)) {
            return None;
        }
        let end = self.silent_until(group, time)?;
        let sources = self.progress.groups.get(group)?.sources.iter().flatten();
        let delay = sources.map(|source| source.delay).max()?;
        let mut due = out.frontier_at(end.plus(delay));
        if self.inputs.contains(&JoinInput::Windows) {
            // A window's own timer must come first, even if its delay isn't known yet.
            due = due.plus(self.lateness);
        }
        Some(Timer { due, basis: Basis::Silence })
    }

    /// The time until which an input must be silent for the sets of `time` to be filled. `None` if
    /// the group's host may have stopped reporting.
    fn silent_until(&self, group: &Group, time: Time) -> Option<Time> {
        let all = &self.progress.groups.get(group)?.sources;
        let overdue_at = |(source, input): (&Option<Source>, &JoinInput)| {
            let cadence = source.as_ref()?.cadence;
            let is_awaited = cadence.is_sampled() && cadence.newest.round(self.tolerance) < time;
            // The results of a busy log are regular too, so they only have to miss this one.
            let is_windowed = *input != JoinInput::Points;
            is_awaited
                .then(|| if is_windowed { time.plus(self.precision) } else { cadence.overdue_at() })
        };
        let overdue = all.iter().zip(&self.inputs).filter_map(overdue_at).max();
        let goes_on = all.iter().flatten().map(Source::newest).max() > overdue;
        goes_on.then(|| time.plus(self.precision).max(overdue.unwrap_or(time)))
    }

    /// Moves the arrivals with the wall clock.
    pub(super) fn clock_stepped(&mut self, by: Duration) {
        self.next_results.fill(None);
        for (_, progress) in self.progress.groups.iter_mut() {
            progress.sources.iter_mut().flatten().for_each(|source| source.clock_stepped(by));
        }
    }
}
