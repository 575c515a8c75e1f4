//! Decides which events a member that is short of CPU leaves to the others.
//!
//! Such a member hears late what they have sent. So each event goes to the first member in its
//! order that is not slow, or to the very first if all are. For an event, a member is slow if it
//! has been slow at any time since the event was raised: a turn that began with its recovery could
//! coincide with that of another member.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::MemberId;

use super::delivery_order::DATA_LAG;
use crate::input::Slowness;

/// A slow member begins its wait for an event this much later.
const EXTRA_DELAY: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub(crate) struct SlowMembers {
    me: MemberId,
    /// See [`Slowness::heard_late`].
    heard_late: BTreeSet<MemberId>,
    /// For each member that is or was slow, the end of that time. The member counts as slow for the
    /// events that were raised here before then.
    until: BTreeMap<MemberId, Duration>,
}

impl SlowMembers {
    pub(super) fn new(me: MemberId) -> Self {
        Self { me, heard_late: BTreeSet::new(), until: BTreeMap::new() }
    }

    pub(super) fn set(&mut self, now: Duration, slowness: Slowness) {
        self.until.retain(|member, until| {
            // A peer may have raised an event before its recovery that is raised here after it.
            let end = if *member == self.me { now } else { now + DATA_LAG };
            *until = end.min(*until);
            now < *until + EXTRA_DELAY
        });
        self.heard_late = slowness.heard_late;
        let me = (!self.heard_late.is_empty()).then_some(self.me);
        for member in slowness.slow_peers.into_iter().chain(me) {
            self.until.insert(member, Duration::MAX);
        }
    }

    /// True if this member is slow, and that peer answers it.
    pub(crate) fn hears_late(&self, peer: MemberId) -> bool {
        self.heard_late.contains(&peer)
    }

    /// True if this member is slow, and only one peer answers it.
    pub(super) fn has_one_peer(&self) -> bool {
        self.heard_late.len() == 1
    }

    /// True if a member is slow for an event that was raised here at this time.
    pub(super) fn is_slow(&self, member: MemberId, raised: Duration) -> bool {
        self.until.get(&member).is_some_and(|until| raised < *until)
    }

    /// True if this member is slow, and a faster one can take over its retries.
    pub(super) fn gives_up_turn(&self) -> bool {
        let is_faster = |peer| self.until.get(peer) != Some(&Duration::MAX);
        !self.has_one_peer() && self.heard_late.iter().any(is_faster)
    }

    /// The earliest start of this member's wait for an event.
    pub(super) fn deferred_until(
        &self,
        raised: Duration,
        order: &[MemberId],
        is_ready: impl Fn(MemberId) -> bool,
    ) -> Duration {
        let is_slow = |member| self.is_slow(member, raised);
        let faster = order.iter().find(|member| !is_slow(**member) && is_ready(**member));
        // In a cluster of two, the slow member keeps its turn. Its peer gets so few answers that it
        // often counts as cut off, and would be no faster.
        let sender = if order.len() > 2 { faster.or(order.first()) } else { order.first() };
        let defers = is_slow(self.me) && sender != Some(&self.me);
        if defers { raised + EXTRA_DELAY } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::world::member_id;

    /// Each step lasts 10 s, and lists the members that are slow.
    type Steps = &'static [&'static [usize]];

    /// The view of member `me`.
    fn after(me: usize, order: &[MemberId], steps: Steps) -> SlowMembers {
        let mut members = SlowMembers::new(order[me]);
        for (step, slow) in (0..).zip(steps) {
            let peers = (0..order.len()).filter(|n| *n != me);
            let slow_peers = peers.clone().filter(|n| slow.contains(n)).map(member_id).collect();
            let heard_late =
                if slow.contains(&me) { peers.map(member_id).collect() } else { BTreeSet::new() };
            members.set(Duration::from_secs(10 * step), Slowness { heard_late, slow_peers });
        }
        members
    }

    #[test]
    fn an_event_is_left_to_the_members_that_have_not_been_slow_or_else_to_the_first() {
        let order = [0, 1, 2].map(member_id);
        // Who is slow, when the event is raised, and when the wait of each member may begin.
        let cases: &[(Steps, u64, [u64; 3])] = &[
            (&[&[0]], 5, [65, 0, 0]),
            (&[&[1]], 5, [0, 65, 0]),
            (&[&[0, 1, 2]], 5, [0, 65, 65]),
            (&[&[0, 1], &[]], 5, [65, 65, 0]),
            (&[&[0, 1], &[]], 15, [0, 0, 0]),
            (&[&[0, 1], &[2]], 5, [0, 65, 65]),
            (&[&[0, 1, 2], &[0]], 5, [0, 65, 65]),
            (&[&[0, 1, 2], &[0]], 15, [0, 0, 0]),
            (&[&[0, 1, 2], &[0]], 25, [85, 0, 0]),
        ];
        for (steps, raised, expect) in cases {
            let raised = Duration::from_secs(*raised);
            let due = |me| after(me, &order, steps).deferred_until(raised, &order, |_| true);
            assert_eq!([0, 1, 2].map(|me| due(me).as_secs()), *expect, "{steps:?}, {raised:?}");
        }
    }

    #[test]
    fn the_first_member_keeps_its_turn_if_it_has_one_peer_or_none_is_ready() {
        for (members, is_ready, expect) in [(3, true, 60), (3, false, 0), (2, true, 0)] {
            let order: Vec<_> = (0..members).map(member_id).collect();
            let due =
                after(0, &order, &[&[0]]).deferred_until(Duration::ZERO, &order, |_| is_ready);
            assert_eq!(due.as_secs(), expect, "{members} members, ready: {is_ready}");
        }
    }
}
