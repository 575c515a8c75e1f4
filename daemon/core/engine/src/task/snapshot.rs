//! Takes a snapshot of a task, and continues from one.

use model::{Str, Time};

use super::{ClockStep, Task};
use crate::node::alert::AlertNode;
use crate::snapshot::{
    self, InputState, Resumption, Snapshot, SnapshotError, SnapshotOrigin, SnapshotTimes,
};
use crate::source::KnownSources;
use crate::split_points::SplitPoints;

impl Task {
    /// Copies the state of all nodes. Statistics, and messages that are queued behind an open
    /// request, are left out.
    pub fn snapshot(&self, times: SnapshotTimes) -> Snapshot {
        let nodes = self.graph.slots.iter().map(|slot| (slot.info.name.clone(), slot.save()));
        let empty = self.graph.slots.iter().enumerate().filter(|(_, slot)| slot.info.is_empty);
        let lacks_past_points = self.lookback().0 > 0;
        let input = InputState {
            seen: self.seen.clone(),
            outage: self.graph.context.frontier.outage.clone(),
            parts: self.graph.context.split.parts(),
            input_since: self.input_since.clone(),
            empty_nodes: empty.filter(|_| lacks_past_points).map(|(id, _)| id).collect(),
            sources: self.known_sources(),
        };
        Snapshot { times, input, nodes: nodes.collect(), _sharing: self.account.sharing() }
    }

    /// Continues a task that has just started from an encoded snapshot of the same script.
    ///
    /// # Errors
    /// [`SnapshotError::OtherNodes`] if the snapshot is of another script, or another variant if it
    /// cannot be decoded. The task is consumed, because it may be half restored.
    pub fn restore(
        mut self,
        bytes: &[u8],
        origin: SnapshotOrigin,
        now: Time,
    ) -> Result<Self, SnapshotError> {
        let (times, mut from) = snapshot::open(bytes)?;
        if from.read::<usize>()? != self.graph.slots.len() {
            return Err(SnapshotError::OtherNodes);
        }
        let InputState { seen, outage, parts, input_since, empty_nodes, sources } = from.read()?;
        self.restore_sources(sources);
        self.seen.restore(seen);
        self.graph.context.frontier.outage = outage;
        self.graph.context.split = SplitPoints::new(parts, &self.plan);
        self.input_since = input_since;
        for (id, slot) in self.graph.slots.iter_mut().enumerate() {
            if from.read::<Str>()? != slot.info.name {
                return Err(SnapshotError::OtherNodes);
            }
            slot.restore(&mut from)?;
            slot.info.is_empty = empty_nodes.contains(&id);
            slot.info.lacks_last_values &= slot.info.is_empty;
        }
        let resumption = Resumption { origin, taken: times.taken, now, groups: &from.groups };
        self.resume(&resumption);
        self.forget_again(times.saved, now);
        // The clock that took the snapshot was ahead of this one.
        if let Some(step) = ClockStep::between(times.taken, now).filter(|step| step.is_back()) {
            self.handle_clock_step(step);
        }
        Ok(self)
    }

    /// Adapts the state to a gap from `taken` until `now`, which is not going to be filled.
    pub fn skip(&mut self, origin: SnapshotOrigin, taken: Time, now: Time) {
        self.resume(&Resumption { origin, taken, now, groups: &[] });
    }

    pub(super) fn resume(&mut self, resumption: &Resumption<'_>) {
        self.graph.slots.iter_mut().for_each(|slot| slot.resume(resumption));
        if resumption.downtime().0 > 0 {
            self.graph.context.frontier.resume(resumption.now);
        }
        self.graph.reset_timers(resumption.now);
        let is_watching = self.graph.alerts().any(AlertNode::watches_rejections);
        self.graph.context.watches_rejections = is_watching;
    }

    pub(super) fn known_sources(&self) -> KnownSources {
        self.graph.context.sources.as_ref().map_or_default(|sources| sources.known.clone())
    }

    pub(super) fn restore_sources(&mut self, known: KnownSources) {
        if let Some(sources) = &mut self.graph.context.sources {
            sources.known = known;
        }
    }
}
