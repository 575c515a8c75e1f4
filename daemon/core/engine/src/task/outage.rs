//! The latest outage of a task's input. It is part of the task's state, so it survives a restart
//! and is copied between members, and it determines the task's [watermark](Task::watermark).

use std::ops::Range;

use model::{Duration, Str, Time};

use super::{Task, World};
use crate::Isolation;
use crate::graph::Slot;
use crate::snapshot::codec::codec;
use crate::source::MISSING_DIVISOR;

/// An outage has not stopped any writer if some member could reach InfluxDB all but this long.
const BLIP: Duration = Duration::from_secs(1);

/// A period in which a task could not get its data from InfluxDB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// When the outage was first noticed. For failed polls, the time of the last good one.
    pub since: Time,
    /// The time until which another member could still reach InfluxDB. The same as `since` if none
    /// could.
    pub reached_elsewhere: Time,
    /// When writes arrived again, if that was before `end`.
    pub resumed: Option<Time>,
    /// When InfluxDB responded again; `None` while the outage lasts.
    pub end: Option<Time>,
    /// True if only some measurements can't be read. The points of the others don't show that the
    /// task has another source.
    pub is_partial: bool,
    /// The reason; never empty.
    pub why: Str,
}

codec!(Outage { since, reached_elsewhere, resumed, end, is_partial, why });

impl Outage {
    /// An outage that began at this time, and is still going on.
    pub fn begin(since: Time, why: Str) -> Self {
        Self { since, reached_elsewhere: since, resumed: None, end: None, is_partial: false, why }
    }

    /// True if the outage was still going on after this time.
    pub fn lasts_beyond(&self, time: Time) -> bool {
        self.end.is_none_or(|end| time < end)
    }

    /// For how long no member could reach InfluxDB, as of `now`.
    pub(crate) fn length(&self, now: Time) -> Duration {
        self.end.unwrap_or(now).since(self.reached_elsewhere)
    }

    /// True if the outage may have made writers buffer their points.
    pub(crate) fn has_stopped_writers(&self, now: Time) -> bool {
        self.length(now) >= BLIP
    }

    /// A time that has points only if their writers have buffered them. It's the first half of the
    /// outage, as far as the caller has `known` points, because writes may resume before the member
    /// notices. Returns `None` if the outage is too small a part of the `range` to matter.
    pub(crate) fn dark_time(
        &self,
        range: Range<Time>,
        known: Range<Time>,
        now: Time,
    ) -> Option<Range<Time>> {
        let back = self.writers_back(now);
        let within = |range: &Range<Time>| {
            let start = range.start.max(self.reached_elsewhere);
            (start, range.end.min(back).since(start).0)
        };
        let matters = within(&range).1 > range.end.since(range.start).0 / MISSING_DIVISOR;
        let (start, length) = within(&known);
        (matters && self.has_stopped_writers(back)).then(|| start..start.plus(Duration(length / 2)))
    }

    /// When writers could deliver again, or `now` if they still can't.
    fn writers_back(&self, now: Time) -> Time {
        self.resumed.or(self.end).unwrap_or(now)
    }

    /// Combines a task's record with what its member has observed. A record that overlaps the
    /// member's may come from before a restart, or from another member, and then begins earlier.
    fn merge(self, observed: &Self) -> Self {
        if observed.end.is_some_and(|end| end < self.since) {
            return self;
        }
        if self.end.is_some_and(|end| end < observed.since) {
            return observed.clone();
        }
        let was_reached_elsewhere = observed.since < observed.reached_elsewhere;
        let reached_elsewhere = if was_reached_elsewhere {
            observed.reached_elsewhere
        } else {
            self.reached_elsewhere.min(observed.since)
        };
        Self {
            since: self.since.min(observed.since),
            reached_elsewhere,
            end: observed.end.map(|end| self.end.map_or(end, |own| own.max(end))),
            ..observed.clone()
        }
    }
}

impl Task {
    /// The latest outage of the task's input.
    pub fn outage(&self) -> Option<&Outage> {
        self.graph.context.frontier.outage.as_deref()
    }

    /// Updates [`Task::outage`] with the latest outage that this member has `observed`. Call it
    /// before any timeout or answer.
    ///
    /// The record may show an outage that was in progress when the state was saved or copied. It
    /// ends `now` if this member `can_read` the input.
    pub fn handle_outage(&mut self, now: Time, observed: Option<&Outage>, can_read: bool) {
        self.graph.context.frontier.note_clock(now);
        let record = &mut self.graph.context.frontier.outage;
        if let Some(observed) = observed {
            match record {
                Some(record) => **record = record.clone().merge(observed),
                None => *record = Some(Box::new(observed.clone())),
            }
        }
        let Some(record) = record else { return };
        if can_read {
            record.end.get_or_insert(now);
        }

        // Times in the future are from a clock that was ahead, and must not prolong the outage.
        let optional = record.resumed.iter_mut().chain(&mut record.end);
        for time in optional.chain([&mut record.since, &mut record.reached_elsewhere]) {
            *time = now.min(*time);
        }
    }

    /// Call this before any timeout.
    pub fn set_isolation(&mut self, isolation: Option<Isolation>) {
        self.graph.context.isolation = isolation;
    }

    /// Makes the latest outage begin at this time, if it began later.
    pub fn extend_outage(&mut self, since: Time) {
        if let Some(outage) = &mut self.graph.context.frontier.outage
            && since < outage.since
        {
            outage.since = since;
            outage.reached_elsewhere = since;
        }
    }

    /// The time up to which a task whose clock shows `clock` has received everything that InfluxDB
    /// has stored. It stays at the start of an outage until writers have had `writer_delay` to
    /// deliver their buffers.
    pub fn watermark(&self, clock: Time, writer_delay: Duration) -> Time {
        let is_incomplete =
            |outage: &&Outage| clock < outage.writers_back(clock).plus(writer_delay);
        self.outage().filter(is_incomplete).map_or(clock, |outage| outage.since.min(clock))
    }

    /// Makes the points that wait for other series wait until `lateness` after an outage. Otherwise
    /// a sum over hosts would lack those that had not flushed when it began. Returns the time at
    /// which writers could deliver again, if there has been an outage.
    pub fn wait_for_writers(&mut self, now: Time, lateness: Duration) -> Option<Time> {
        let outage = self.outage().filter(|outage| outage.has_stopped_writers(now))?;
        let back = outage.writers_back(now);
        let until = back.plus(lateness);
        let stages = self.graph.slots.iter_mut().flat_map(Slot::stages_mut);
        for stage in stages.filter(|stage| stage.policy.role.combines) {
            stage.hold_until(until);
        }
        Some(back)
    }

    /// Lets each `deadman` report an ongoing outage, for a task whose timers are not running.
    pub fn report_outage(&mut self, now: Time, world: &dyn World) {
        self.graph.begin_call(now);
        for id in 0..self.graph.slots.len() {
            let (node, mut out) = self.graph.node(id, world);
            if let Some(deadman) = node.as_deadman_mut() {
                deadman.report_outage(&mut out);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The start, the time until which others reached InfluxDB, and the end, in seconds.
    type Times = (i64, i64, Option<i64>);

    fn outage((since, reached_elsewhere, end): Times) -> Outage {
        let at = |second| Time(0).plus(Duration::from_secs(second));
        let begun = Outage::begin(at(since), "refused".into());
        Outage { reached_elsewhere: at(reached_elsewhere), end: end.map(at), ..begun }
    }

    #[test]
    fn a_record_is_merged_with_what_the_member_has_observed() {
        let cases: [(&str, Times, Times, Times); 6] = [
            ("it ends", (10, 10, None), (10, 10, Some(50)), (10, 10, Some(50))),
            ("it began before a restart", (10, 10, None), (40, 40, None), (10, 10, None)),
            ("another member has contact", (10, 10, None), (10, 30, None), (10, 30, None)),
            ("the next one begins", (10, 10, Some(20)), (40, 40, None), (40, 40, None)),
            ("the member's is older", (40, 40, None), (10, 10, Some(20)), (40, 40, None)),
            ("a copy ended later", (10, 10, Some(50)), (20, 20, Some(45)), (10, 10, Some(50))),
        ];
        for (case, record, observed, merged) in cases {
            assert_eq!(outage(record).merge(&outage(observed)), outage(merged), "{case}");
        }
    }
}
