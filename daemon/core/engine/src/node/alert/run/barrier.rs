//! Lets the time of `.for()` and `.keepFor()` pass without a point: at a barrier, or when a group
//! is [silent](super::silence).

use model::{BatchPoint, Time};

use super::life_cycle::Input;
use super::{Evaluator, Subject};
use crate::graph::Out;
use crate::message::GroupedPoint;
use crate::node::alert::conditions::Judgement;
use crate::node::alert::states::StateSlot;

/// Keeps the point for which an alert is pending, or waits to leave its level.
pub(super) fn remember(slot: &mut StateSlot, point: &GroupedPoint, judgement: Judgement) {
    if let Some(kept) = slot.as_mut().and_then(|state| state.kept.as_mut()) {
        kept.point = Some(point.clone());
    }
    let pending = slot.as_mut().and_then(|state| state.pending.as_mut());
    if let Some(pending) = pending.filter(|pending| pending.level() <= judgement.level) {
        pending.point = Some(point.clone());
    }
}

impl Evaluator {
    /// Enters the levels that are due by `until`. Each event has the time at which it was due, so
    /// it is the same on all members.
    pub(super) fn pass_time(&mut self, slot: &mut StateSlot, until: Time, out: &mut Out<'_>) {
        let mut previous = None;
        while let Some((point, judgement)) = self.next_due(slot)
            && point.point.time <= until
            && previous < Some(point.point.time)
        {
            previous = Some(point.point.time);
            let subject = Subject::from_point(point.view());
            if let Some(event) = self.advance(slot, Input::Judged(judgement), subject, out) {
                self.forward(&point, &event, out);
            }
        }
    }

    /// The last point of a waiting alert, moved to the time at which the next level is due.
    pub(super) fn next_due(&self, slot: &StateSlot) -> Option<(GroupedPoint, Judgement)> {
        let state = slot.as_ref()?;
        let (last, time, level) = if let Some(kept) = &state.kept {
            let last = kept.point.as_ref()?;
            (last, self.keeping_for(&last.group)?.due(kept)?, kept.judged())
        } else {
            let pending = state.pending.as_ref()?;
            let (since, _) = pending.next()?;
            let last = pending.point.as_ref()?;
            (last, since.plus(self.delay_for(&last.group)?.duration), pending.level())
        };
        let point = last.with(BatchPoint { time, ..last.view().to_batch_point() });
        Some((point, Judgement { level, ..Judgement::default() }))
    }
}
