//! `stats`: emits, at each interval of the wall clock, how many points a node has emitted per
//! group.
//!
//! It is a separate root that watches the node it is called on. Until that node emits something, it
//! reports a single count of zero without tags. When data arrives, that count is reported once more
//! with the total, so that an alert on it can recover. A history has no such count: it may reach
//! back to before the first point of a source that is working.
//!
//! Points count when they arrive, except for those of an import, which would revive a dead host.

mod count;

use model::{Batch, BatchPoint, Duration, Group, Time, Value};
use tick::{ArgType, Signature};

use self::count::Count;
use super::{
    Edge, NodeDefinition, NodeKind, Placement, Property, Provides, RunningNode, StartContext,
    ensure,
};
use crate::ClockStep;
use crate::graph::{Out, Sending};
use crate::group::Groups;
use crate::message::GroupedPoint;
use crate::order::Lag;
use crate::plan::Lookback;
use crate::snapshot::{Resumption, saves};
use crate::task::{DropReason, GroupState, StateVisitor};

/// A point that is this much older than the newest of its group is part of an import. A buffer or a
/// wrong time zone accounts for less.
pub(crate) const IMPORT_AGE: Duration = Duration::from_secs(24 * 3_600);

/// A group with no more points than this has reported only once, perhaps in parts.
const FIRST_SAMPLE_POINTS: i64 = 3;

/// The memory of a firing alert.
pub(super) const ALERT_BYTES: usize = 2 << 10;

pub(super) static KIND: NodeKind = NodeKind {
    placement: Placement::Watching,
    provides: Provides::Always(Edge::Stream),
    properties: &PROPERTIES,
    define: |args| Ok(Box::new(Stats { interval: args.duration(0), ..Stats::default() })),
    ..NodeKind::new(Signature::method("stats", &[ArgType::Duration]), "StatsNode")
};

const PROPERTIES: &[Property<Stats>] = &[Property::Flag("align", |node| &mut node.align)];

#[derive(Clone, Copy, Default)]
pub(super) struct Stats {
    pub(super) interval: Duration,
    /// Report at multiples of the interval.
    pub(super) align: bool,
}

impl NodeDefinition for Stats {
    fn unaligned(&self) -> Option<Duration> {
        (!self.align).then_some(self.interval)
    }

    fn lookback(&self) -> Lookback {
        Lookback::Time(Duration(self.interval.0.saturating_mul(2)))
    }

    fn interval(&self) -> Option<Duration> {
        Some(self.interval)
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        ensure(self.interval.0 > 0, "stats node must have positive interval")?;
        let definition = Self { align: self.align || start.settings.align_windows, ..*self };
        Ok(Box::new(StatsNode {
            definition,
            interval: self.interval,
            lateness: start.lateness(),
            ..StatsNode::default()
        }))
    }
}

#[derive(Default)]
struct StatsNode {
    definition: Stats,
    lateness: Duration,
    groups: Groups<Count>,
    /// The groups whose last point was skipped as part of an import. If such points keep pace with
    /// the clock, the writer's clock was set back, and they count again.
    imports: Groups<Option<Lag>>,
    /// Time of the next report; `None` until the node has seen the clock.
    next: Option<Time>,
    /// The interval that `next` was set with.
    interval: Duration,
    /// The last report was the single count of zero.
    reported_nothing: bool,
    /// The points of all groups since the last report, and in the interval before that.
    counted: u64,
    counted_before: Option<u64>,
    /// The number of groups that had points in the last interval, and none since.
    awaited: usize,
}

fn report(group: &Group, emitted: i64, time: Time, out: &mut Out<'_>) {
    let fields = [("emitted".into(), Value::Int(emitted))].into_iter().collect();
    let count = BatchPoint { fields, tags: group.tags().clone(), time };
    out.point(&out.new_point(&"stats".into(), group, count));
}

impl RunningNode for StatsNode {
    saves!(groups, imports, next, interval, reported_nothing);

    fn resume(&mut self, resumption: &Resumption<'_>) {
        let Stats { interval, align } = self.definition;
        if let Some(start) = self.next.map(|next| next.minus(self.interval)) {
            self.groups.iter_mut().for_each(|(_, count)| count.resume(start, self.interval));
        }
        if resumption.distorts(interval) {
            self.next = None;
        }
        if let Some(next) = &mut self.next
            && self.interval != interval
        {
            // After an edit, the next count covers at least one new interval.
            let earliest = next.minus(self.interval).plus(interval).max(resumption.now);
            *next = if align {
                earliest.minus(Duration(1)).truncate(interval).plus(interval)
            } else {
                earliest
            };
        }
        self.interval = interval;
    }

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        if out.is_copy() {
            self.groups.get_mut(&point.group).into_iter().for_each(Count::note_copy);
            return;
        }

        let time = out.plausible(point.point.time);
        if self.groups.get(&point.group).is_none() && out.is_forgotten(&point.group, time) {
            return;
        }
        let count = self.groups.entry(&point.group, || Count::new(time));
        if self.lateness.0 > 0 && out.plausible(count.newest).since(time) > IMPORT_AGE {
            let run = self.imports.entry(&point.group, || None);
            let lasting = Lag::extend(run, out.now(), time, self.lateness, Duration(0));
            if lasting.is_none() {
                out.count_dropped(DropReason::Stale, point.view());
                return;
            }
            count.newest = time;
        }
        self.imports.remove(&point.group);
        count.newest = out.plausible(count.newest).max(time);
        let uncertain = out.arrival().zip(self.next.map(|next| next.minus(self.interval)..next));
        if uncertain.is_none_or(|(arrival, interval)| count.admits(arrival, &interval)) {
            self.awaited = self.awaited.saturating_sub(count.is_awaited().into());
            count.add(1);
            self.counted += 1;
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        if self.groups.get(&batch.group).is_none() && out.is_forgotten(&batch.group, batch.tmax) {
            return;
        }
        let count = self.groups.entry(&batch.group, || Count::new(batch.tmax));
        if !batch.points.is_empty() {
            self.awaited = self.awaited.saturating_sub(count.is_awaited().into());
        }
        count.add(batch.points.len() as i64);
        self.counted += batch.points.len() as u64;
    }

    fn barrier(&mut self, _: &Group, _: Time, _: &mut Out<'_>) {}

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.imports.remove(group);
        self.groups.delete(group, out);
    }

    fn forget_group(&mut self, id: &str, out: &mut Out<'_>) -> Option<Time> {
        let (group, count) = self.groups.iter().find(|(group, _)| group.id() == id)?;
        let newest = count.newest;
        self.delete_group(&group.clone(), out);
        Some(newest)
    }

    fn watched_groups(&self) -> Vec<Group> {
        self.groups.iter().map(|(group, _)| group.clone()).collect()
    }

    fn needs_group(&self, group: &Group) -> bool {
        self.groups.get(group).is_some()
    }

    /// Reserves an alert for each group that has reported only once. The series of a burst never
    /// report again, and a `deadman` then raises an alert for each.
    fn reserved(&self) -> usize {
        let unproven = self.groups.iter().filter(|(_, count)| count.points <= FIRST_SAMPLE_POINTS);
        unproven.count() * ALERT_BYTES
    }

    fn wakes_at(&self) -> Option<Time> {
        Some(self.next.unwrap_or(Time(0)))
    }

    fn wake(&mut self, out: &mut Out<'_>) {
        let Stats { interval, align } = self.definition;
        let time = if align { out.now().truncate(interval) } else { out.now() };
        let is_first_wake = self.next.is_none();
        self.next = Some(time.plus(interval));
        if is_first_wake {
            return;
        }
        self.counted_before = Some(std::mem::take(&mut self.counted));
        let ungrouped = Group::none();
        let is_empty = self.groups.len() == 0;
        if is_empty && out.sending() == Sending::Nothing {
            return;
        }
        let was_empty = std::mem::replace(&mut self.reported_nothing, is_empty);
        if is_empty {
            report(&ungrouped, 0, time, out);
        } else if was_empty && self.groups.get_mut(&ungrouped).is_none() {
            report(&ungrouped, self.groups.iter().map(|(_, count)| count.points).sum(), time, out);
            out.delete_group(&ungrouped);
        }
        self.groups.iter_mut().for_each(|(group, count)| report(group, count.close(), time, out));
        self.awaited = self.groups.iter().filter(|(_, count)| count.is_awaited()).count();
    }

    fn suspects_silence(&self) -> bool {
        let has_fewer = self.counted_before.is_none_or(|before| self.counted < before);
        self.next.is_some() && (has_fewer || self.awaited > 0)
    }

    fn judges_arrivals(&self) -> bool {
        self.next.is_some()
    }

    fn clock_stepped(&mut self, step: ClockStep) {
        let Stats { interval, align } = self.definition;
        // Rounds up, because a count over less than the interval can look like silence.
        let aligned = |time: Time| time.minus(Duration(1)).truncate(interval);
        let next = self.next.map(|next| step.moved(next, interval));
        self.next = next.map(|next| if align { aligned(next).plus(interval) } else { next });
    }

    fn visit_states(&self, _: Time, visit: StateVisitor<'_>) {
        for (group, count) in self.groups.iter() {
            visit(group.tags(), GroupState::Counted { newest: count.newest, next: self.next });
        }
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }
}
