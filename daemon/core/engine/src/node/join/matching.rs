//! `join.on`: pairs data grouped by more tags (*specific*) with data grouped by exactly the `on`
//! tags (*matched*).
//!
//! Specific data waits until matched data with the same time arrives, or until all inputs have
//! moved past that time (the *low mark*). Matched data serves all specific data of its time,
//! including late groups: it is kept until specific data arrives after the low mark has passed it.
//! If one input sends several for the same time, the first is used. Pairs then go through the
//! normal join of the specific group.

use std::collections::{BTreeMap, BTreeSet};

use model::{Duration, Group, Str, Time};

use super::barriers::Barriers;
use super::stalled::{StalledInput, first_after};
use super::waiting::{Specific, Waiting};
use super::{Arrival, MAX_HELD};
use crate::group::{Grouper, Grouping, Groups};
use crate::size::Measurement;
use crate::snapshot::codec::{Codec as _, codec};

pub(super) struct Matching {
    grouper: Grouper,
    /// Number of distinct `on` tags.
    tags: usize,
    inputs: usize,
    /// Matched data is kept this much longer, for groups that flush later than the others.
    lateness: Duration,
    pub(super) state: MatchingState,
}

#[derive(Clone, Default)]
pub(super) struct MatchingState {
    groups: Groups<OnGroup>,
    held: usize,
}

codec!(MatchingState { groups, held });

/// The data waiting in one group of the `on` tags.
#[derive(Clone, Default)]
struct OnGroup {
    /// By input: the time of its last message. It can move backwards.
    marks: Vec<Option<Time>>,
    specific: Specific,
    /// The matched data of each time: at most one message for each input.
    matched: BTreeMap<Time, Vec<Arrival>>,
    /// With more than two inputs: how many messages each has sent for a specific group.
    received: BTreeMap<Time, Groups<Vec<usize>>>,
}

codec!(OnGroup { marks, specific, matched, received });

impl OnGroup {
    fn new(inputs: usize) -> Self {
        Self { marks: vec![None; inputs], ..Self::default() }
    }

    /// True if specific data begins a set in the join of its group. Otherwise it belongs to a set
    /// that another input began, and which already has its matched data.
    fn begins_set(&mut self, data: &Arrival) -> bool {
        let inputs = self.marks.len();
        let groups = self.received.entry(data.time).or_default();
        let received = groups.entry(&data.group, || vec![0; inputs]);
        let sets = received.iter().copied().max();
        received[data.input] += 1;
        Some(received[data.input]) > sets
    }

    /// Removes specific data older than `mark`, and adds the unmatched part of it to `out`. Returns
    /// the number of messages removed.
    fn pass(&mut self, mark: Time, out: &mut Vec<Arrival>) -> usize {
        self.received = self.received.split_off(&mark);
        self.specific
            .pass(mark, |waiting| out.extend((!waiting.is_sent).then_some(waiting.arrival)))
    }

    /// Removes matched data older than `mark`. Returns the number of messages removed.
    fn pass_matched(&mut self, mark: Time) -> usize {
        let later = self.matched.split_off(&mark);
        std::mem::replace(&mut self.matched, later).values().map(Vec::len).sum()
    }
}

/// Copies matched data into a specific group. The merged result takes its group from the join, so
/// the message itself needs no change.
fn moved(arrival: &Arrival, group: &Group) -> Arrival {
    Arrival { group: group.clone(), ..arrival.clone() }
}

impl Matching {
    pub(super) fn measure(&self, measurement: &mut Measurement) {
        self.grouper.measure(measurement);
        self.state.measure(measurement);
    }

    pub(super) fn new(on: &[Str], inputs: usize, lateness: Duration) -> Self {
        let tags = on.iter().collect::<BTreeSet<_>>().len();
        let grouper = Grouper::new(Grouping::tags(on.to_vec()));
        Self { grouper, tags, inputs, lateness, state: MatchingState::default() }
    }

    /// `names` are those of the inputs.
    pub(super) fn stalled_inputs(&self, names: &[Str]) -> impl Iterator<Item = StalledInput> {
        self.state.groups.iter().filter_map(|(group, OnGroup { marks, specific, matched, .. })| {
            let waiting = |last| specific.first_after(last).or(first_after(matched, last));
            StalledInput::find(group, names, marks, waiting)
        })
    }

    fn is_specific(&self, group: &Group) -> bool {
        group.dimensions().tags.len() > self.tags
    }

    /// The time of each input's last data, in a group of the `on` tags.
    pub(super) fn marks(&self, on: &Group) -> &[Option<Time>] {
        self.state.groups.get(on).map_or(&[][..], |state| &state.marks[..])
    }

    /// The group of the `on` tags that a group belongs to.
    pub(super) fn on(&mut self, group: &Group) -> Group {
        self.grouper.group_of(false, &Str::default(), group.tags())
    }

    /// Returns the messages to pass to the joins of their groups, in order. Call
    /// [`Self::advance`] first.
    pub(super) fn receive(&mut self, arrival: Arrival) -> Vec<Arrival> {
        let Arrival { time, input, ref group, .. } = arrival;
        let mut out = Vec::new();
        let is_specific = self.is_specific(group);
        let on = self.on(group);
        let inputs = self.inputs;
        let state = self.state.groups.entry(&on, || OnGroup::new(inputs));
        if is_specific && inputs > 2 && !state.begins_set(&arrival) {
            out.push(arrival);
            return out;
        }
        let matched = state.matched.get(&time).map_or(&[][..], Vec::as_slice);
        if is_specific {
            let is_sent = !matched.is_empty();
            out.extend(is_sent.then(|| arrival.clone()));
            out.extend(matched.iter().map(|matched| moved(matched, group)));
            if !is_sent || inputs > 2 {
                state.specific.push(arrival, is_sent);
                self.state.held += 1;
            }
        } else if !matched.iter().any(|known| known.input == input) {
            for waiting in state.specific.at(time) {
                if !waiting.is_sent {
                    waiting.is_sent = true;
                    out.push(waiting.arrival.clone());
                }
                out.push(moved(&arrival, &waiting.arrival.group));
            }
            if inputs == 2 {
                self.state.held -= state.specific.remove(time);
            }
            state.matched.entry(time).or_default().push(arrival);
            self.state.held += 1;
        }
        out
    }

    /// Moves an input of a group to `time`. Returns the messages that no longer need to wait.
    pub(super) fn advance(
        &mut self,
        group: &Group,
        input: usize,
        time: Time,
        barriers: &Barriers,
    ) -> Vec<Arrival> {
        let on = self.on(group);
        let is_specific = self.is_specific(group);
        let full = self.state.held > MAX_HELD;
        let state = self.state.groups.entry(&on, || OnGroup::new(self.inputs));
        state.marks[input] = Some(time);
        let low_mark = barriers.low_mark(&state.marks);
        let mut out = Vec::new();
        if let Some(mark) = if full { Some(Time(i64::MAX)) } else { low_mark } {
            self.state.held -= state.pass(mark, &mut out);
            if is_specific || full {
                self.state.held -= state.pass_matched(mark.minus(self.lateness));
            }
        }
        out
    }

    /// The time of the oldest specific data in a group of the `on` tags.
    pub(super) fn oldest(&self, on: &Group) -> Option<Time> {
        self.state.groups.get(on)?.specific.first_after(None)
    }

    /// Removes the specific data of the [oldest](Self::oldest) time, and returns it.
    pub(super) fn give_up(&mut self, on: &Group, time: Time) -> Vec<Waiting> {
        let Some(state) = self.state.groups.get_mut(on) else { return Vec::new() };
        let waiting = state.specific.at(time).map(|waiting| waiting.clone()).collect();
        state.received.remove(&time);
        self.state.held -= state.specific.remove(time);
        waiting
    }

    /// Deletes a group. `all` also resets the marks of all other groups.
    pub(super) fn delete(&mut self, group: &Group, all: bool) {
        let on = self.on(group);
        if on == *group {
            if let Some(mut state) = self.state.groups.remove(&on) {
                self.state.held -= state.pass(Time(i64::MAX), &mut Vec::new());
                self.state.held -= state.pass_matched(Time(i64::MAX));
            }
        } else if let Some(state) = self.state.groups.get_mut(&on) {
            self.state.held -= state.specific.delete(group);
            for groups in state.received.values_mut() {
                groups.remove(group);
            }
        }
        if all {
            self.state.groups.iter_mut().for_each(|(_, state)| state.marks.fill(None));
        }
    }

    /// Returns all unmatched data.
    pub(super) fn finish(&mut self) -> Vec<Arrival> {
        let mut out = Vec::new();
        for (_, mut state) in self.state.groups.take() {
            state.pass(Time(i64::MAX), &mut out);
        }
        self.state.held = 0;
        out
    }
}
