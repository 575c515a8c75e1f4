//! `window`: turns a stream into batches, by time or by count.
//!
//! A window by time is driven by event time. A point at or after the next emission time triggers
//! the emission and belongs to the next window. One point triggers at most one emission, so a time
//! without points produces no empty windows. If `every` is 0, every point triggers one. In a
//! cluster, windows are aligned even without `align`, so that all members emit at the same times.
//!
//! If a group's next point doesn't come, the frontier may close its window: see [`silence`].
//! If its host's clock is far ahead, its window follows that clock: see [`clocks`].
//!
//! A point that comes too late for a batch counts only in the later batches that cover its time.
//!
//! A window is *filling* until it has emitted a batch whose whole period it has seen.

mod buffer;
mod clocks;
mod first_period;
mod silence;

use std::ops::Range;

use model::{BatchPoint, Duration, Fields, Group, Str, Time};
use tick::Signature;

use self::buffer::{Columns, Emission, Held, WholePoints};
pub(crate) use self::first_period::FirstPeriod;
pub(crate) use self::silence::Watches;
use super::clocks::Clocks;
use super::{
    COUNTS, Edge, NodeDefinition, NodeKind, Property, Provides, RunningNode, StartContext, ensure,
};
use crate::ClockStep;
use crate::column::Reading;
use crate::graph::{Distortion, Filling, Out};
use crate::group::Groups;
use crate::last_seen::SeriesKey;
use crate::message::{GroupedPoint, PointView};
use crate::order::Timing;
use crate::plan::{Lookback, Ordering, WindowSilence};
use crate::snapshot::codec::codec;
use crate::snapshot::{Resumption, SnapshotOrigin, saves};
use crate::task::{DropReason, GroupState, StateVisitor};

/// A point that is older than this is part of an import, whose times say nothing about the clock.
const MAX_LIVE_AGE: Duration = Duration::from_secs(300);

/// The maximum `periodCount`.
const MAX_PERIOD_COUNT: i64 = 10_000_000;

pub(super) static KIND: NodeKind = NodeKind {
    wants: Some(Edge::Stream),
    provides: Provides::Always(Edge::Batch),
    properties: &PROPERTIES,
    define: |_| Ok(Box::new(Window::default())),
    ..NodeKind::new(Signature::method("window", &[]), "WindowNode")
};

const PROPERTIES: &[Property<Window>] = &[
    Property::Duration("period", |node| &mut node.period),
    Property::Duration("every", |node| &mut node.every),
    Property::Int("periodCount", |node| &mut node.period_count),
    Property::Int("everyCount", |node| &mut node.every_count),
    Property::Flag("align", |node| &mut node.align),
    Property::Flag("fillPeriod", |node| &mut node.fill),
];

#[derive(Clone, Copy, Default)]
struct Window {
    period: Duration,
    every: Duration,
    period_count: i64,
    every_count: i64,
    align: bool,
    fill: bool,
}

impl NodeDefinition for Window {
    fn ordering(&self) -> Ordering {
        Ordering::Combines
    }

    fn validate(&self) -> Result<(), String> {
        if self.period_count == 0 {
            return Ok(());
        }
        ensure(self.period.0 == 0, "cannot specify both period and periodCount")?;
        ensure(!self.align, "can only align windows based off time, not count")?;
        ensure(self.every_count > 0, "everyCount must be greater than zero")
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        match start.readings {
            [] => self.start_holding::<WholePoints>(start),
            _ => self.start_holding::<Columns>(start),
        }
    }

    fn lookback(&self) -> Lookback {
        match self.period_count {
            // Its last batch was emitted up to `every` ago, the point that triggers one may come as
            // late again, and the newest points may not have reached InfluxDB yet.
            0 => Lookback::Time(Duration(
                [self.period, self.every, self.every, Duration::from_secs(60)]
                    .iter()
                    .fold(0, |sum, part| part.0.saturating_add(sum)),
            )),
            count => Lookback::Points(count),
        }
    }

    fn period(&self) -> Option<Duration> {
        Some(self.period)
    }

    fn interval(&self) -> Option<Duration> {
        Some(self.every)
    }

    fn unaligned(&self) -> Option<Duration> {
        (self.period.0 != 0 && self.every.0 > 0 && !self.align).then_some(self.every)
    }

    fn disagrees(&self) -> Option<&'static str> {
        // A window that emits for every point does so on all members.
        (self.period_count != 0 && self.every_count > 1).then_some(COUNTS)
    }
}

impl Window {
    fn start_holding<H: Held>(
        &self,
        start: &StartContext<'_>,
    ) -> Result<Box<dyn RunningNode>, String> {
        let has_run = start.settings.has_run;
        let readings = start.readings.to_vec();
        if self.period.0 != 0 {
            let has_lateness = start.lateness().0 > 0;
            // The windows of a join's inputs would otherwise end at different times, and never match.
            let is_joined = has_lateness && start.plan.is_joined(start.name);
            let align = self.align || start.settings.align_windows || is_joined;
            let window = Self { align, ..*self };
            return Ok(Box::new(TimeWindow::<H> {
                window,
                readings,
                has_run,
                silence: start.plan.window_silence(start.name).filter(|_| has_lateness),
                follows_clocks: has_lateness && !start.plan.regroups_after(start.name),
                has_low_totals: has_lateness && start.plan.judges_low_totals(start.name),
                ..TimeWindow::default()
            }));
        }
        let count = self.period_count;
        ensure(
            count <= MAX_PERIOD_COUNT,
            format!("periodCount must be at most {MAX_PERIOD_COUNT}"),
        )?;
        ensure(count >= 0, "periodCount must not be negative")?;
        ensure(
            count > 0,
            "window node must have either a non zero period or non zero period count",
        )?;
        Ok(Box::new(CountWindow::<H> {
            window: *self,
            readings,
            has_run,
            has_low_totals: start.lateness().0 > 0 && start.plan.judges_low_totals(start.name),
            ..CountWindow::default()
        }))
    }

    /// The next emission time after a message at `time`.
    fn next_emission(&self, time: Time) -> Time {
        let next = time.plus(self.every);
        if self.align { next.truncate(self.every) } else { next }
    }

    /// True if all batches that cover `time` come before the one at `next`.
    fn has_passed(&self, time: Time, next: Time, timing: Timing) -> bool {
        // With `fillPeriod`, or a period shorter than `every`, some points belong to no batch.
        let unused = if self.fill && timing == Timing::InOrder { self.every } else { Duration(0) };
        time < next.minus(self.period.max(self.every)).minus(unused)
    }

    /// The first emission time of a group whose first message came at `time`.
    fn first_emission(&self, time: Time) -> Time {
        let full = time.plus(self.period);
        match (self.every.0 > 0, self.fill) {
            (false, false) => time,
            (true, false) => self.next_emission(time),
            (true, true) if self.align => full.truncate(self.every).plus(self.every),
            (_, true) => full,
        }
    }
}

#[derive(Default)]
struct TimeWindow<H> {
    window: Window,
    readings: Vec<Reading>,
    /// See [`crate::column::Column::push`].
    pattern: Fields,
    groups: Groups<Buffer<H>>,
    /// Points that came out of order. They move to their buffer before its next emission.
    late: Groups<Vec<BatchPoint>>,
    /// The event time from which the window has all points. Points that derive from an earlier
    /// window that is still filling do not count.
    origin: Option<Time>,
    /// A full batch has been emitted.
    is_full: bool,
    /// The value of [`crate::Settings::has_run`] when the window began to fill.
    has_run: bool,
    /// The time between the last snapshot and the restart after a crash. A window that ended then
    /// may have been emitted with more points than the snapshot has, so it is not emitted again.
    lost: Range<Time>,
    /// `None` if only points and barriers close windows.
    silence: Option<WindowSilence>,
    watches: Watches,
    /// False if all points from the far future are dropped. They would upset a later node that
    /// combines groups.
    follows_clocks: bool,
    clocks: Clocks,
    /// An alert needs to know the [`FirstPeriod`].
    has_low_totals: bool,
    first_period: FirstPeriod,
}

#[derive(Clone)]
struct Buffer<H> {
    name: Str,
    /// The next emission time.
    next: Time,
    points: H,
}

codec!(Buffer<H> { name, next, points });

impl<H: Held> TimeWindow<H> {
    /// A shortcut for nearly all points: adds one that is in order, and comes after the last batch of
    /// its group and before the next. If it returns false, call [`Self::advance`].
    #[inline]
    fn add_to_open(&mut self, point: PointView<'_>, out: &Out<'_>) -> bool {
        let is_usual = self.origin.is_some() && out.timing() == Timing::InOrder;
        if is_usual
            && !self.watches.is_closed(point.group)
            && let Some(Buffer { next, points, .. }) = self.groups.get_mut(point.group)
            && (next.minus(self.window.every)..*next).contains(&point.time)
        {
            points.add(point, &self.readings, &mut self.pattern);
            return true;
        }
        false
    }

    /// Handles a point, or a barrier if `grouped` is `None`. Returns true if that opens a window.
    fn advance(
        &mut self,
        group: &Group,
        time: Time,
        grouped: Option<&GroupedPoint>,
        out: &mut Out<'_>,
    ) -> bool {
        let point = grouped.map(GroupedPoint::view);
        if self.origin.is_none() && !out.is_partial() && point.is_some() && !out.is_ahead(time) {
            // Other writers may have sent newer points than this one before the task began.
            let is_live = out.is_ordered() && out.now().since(time) <= MAX_LIVE_AGE;
            self.origin = Some(if self.has_run && is_live { time.max(out.now()) } else { time });
        }

        let window = &self.window;
        let readings = &self.readings;
        let mut is_new = false;
        let mut empty = || {
            is_new = true;
            Buffer {
                name: point.map_or_default(|point| point.name.clone()),
                next: window.first_emission(time),
                points: H::default(),
            }
        };
        let buffer = self.groups.entry(group, &mut empty);
        if let Some(point) = point
            && out.is_ahead(buffer.next.minus(window.period).minus(window.every))
            && !out.is_ahead(time)
        {
            // The member's or the host's clock was ahead, and has been set back.
            if !self.clocks.correct(group, time, out) {
                out.count_dropped(DropReason::Repeated, point);
                return false;
            }
            self.late.remove(group);
            *buffer = empty();
        }
        if is_new && self.has_low_totals {
            self.first_period.add(group, time);
        }
        let Buffer { name, next, points } = buffer;
        let mut add = |points: &mut H| {
            if let Some(point) = point {
                points.add(point, readings, &mut self.pattern);
            }
        };

        let is_closed = !is_new && self.watches.is_closed(group);
        if time < *next {
            let is_ordered = out.is_ordered();
            match point {
                Some(point) if is_ordered && window.has_passed(time, *next, out.timing()) => {
                    out.report_late(point);
                    return is_new;
                }
                Some(point) if is_ordered && out.timing() != Timing::InOrder => {
                    // The point has missed a window that was emitted, but still counts in the open
                    // ones that overlap it.
                    if window.every.0 > 0 && time < next.minus(window.every) {
                        out.report_late(point);
                    }
                    self.late.entry(group, Vec::new).push(point.to_batch_point());
                }
                _ => add(points),
            }
            return is_new || is_closed;
        }

        if let Some(late) = self.late.remove(group) {
            points.add_late(&late, group, readings);
        }
        if points.count() > 0 {
            self.clocks.confirm(group);
        }
        let has_interval = window.every.0 > 0;
        let tmax = if has_interval { *next } else { time };
        let start = tmax.minus(window.period);
        let own_filling = self.clocks.filling(group, start);
        let is_full = self.is_full
            || (own_filling.is_none() && self.origin.is_some_and(|origin| origin <= start));
        let series = || grouped.map(|next| SeriesKey::from_point(&next.point));
        let is_short = self.first_period.cuts_short(group, start)
            || (self.has_low_totals
                && silence::lacks_outage(points, start..tmax, (series(), name, group), out));
        let filling = own_filling.unwrap_or(Filling {
            is_partial: !is_full,
            is_short,
            has_run: self.has_run,
        });
        *next = if has_interval { window.next_emission(time) } else { time };
        let next_start = next.minus(window.period);
        let mut emit = |points: &mut H, out: &mut Out<'_>| {
            self.is_full = is_full;
            let is_last = points.count_old(|time| time < next_start) == points.count();
            let has_readers = self.silence.is_some_and(|silence| silence.readers.is_some());
            let may_be_low = has_readers
                && grouped.is_some_and(|next| silence::was_down(next, points, start..tmax, out));
            // What the alerts hand back is never confirmed, so their levels stay.
            out.unconfirmed(may_be_low.then_some(Distortion::Low), |out| {
                points.emit(Emission { name, group, tmax, filling, is_last }, readings, out);
            });
        };

        // Without `every`, each point ends a window and is part of it. With `every`, the point lies
        // beyond the window that it closes, so it is added afterwards.
        if !has_interval {
            add(points);
            points.drop_oldest(points.count_old(|time| time <= start));
            emit(points, out);
            return true;
        }
        if !filling.is_partial || !out.skips_partial_windows() {
            points.drop_oldest(points.count_old(|time| time < start));
            // Before a crash, this window may already have been emitted, with more points.
            if !self.lost.contains(&tmax) && !is_closed {
                emit(points, out);
            }
        }
        add(points);
        true
    }
}

impl<H: Held> RunningNode for TimeWindow<H> {
    saves!(groups, late, origin, is_full, has_run, watches, clocks, first_period);

    fn note_whole_history(&mut self) {
        self.has_run = false;
    }

    fn resume(&mut self, resumption: &Resumption<'_>) {
        if resumption.origin == SnapshotOrigin::Crash {
            self.lost = resumption.taken..resumption.now;
        }
        if resumption.origin == SnapshotOrigin::Stall {
            return;
        }
        if resumption.distorts(self.window.period) {
            self.clocks.miss_points_until(resumption.now);
        }
        if resumption.downtime() >= self.window.period {
            self.origin = None;
            self.is_full = false;
            self.has_run = true;
        }
    }

    fn visit_states(&self, now: Time, visit: StateVisitor<'_>) {
        let full_at = (!self.is_full).then(|| self.origin.unwrap_or(now).plus(self.window.period));
        let is_doubtful = self.has_run && !self.is_full;
        for (group, buffer) in self.groups.iter() {
            let points = self.count_current(group, &buffer.points);
            let own_start = self.first_period.start_of(group);
            let full_at = own_start.map(|start| start.plus(self.window.period)).or(full_at);
            let is_doubtful = is_doubtful || own_start.is_some();
            let state = GroupState::TimeWindow { points, next: buffer.next, full_at, is_doubtful };
            visit(group.tags(), state);
        }
    }

    fn clock_stepped(&mut self, step: ClockStep) {
        self.lost.end = self.lost.end.min(step.now);
    }

    fn point(&mut self, grouped: &GroupedPoint, out: &mut Out<'_>) {
        let point = grouped.view();
        if out.is_ahead(point.time) && !self.follow_clock(point.group, point.time, out) {
            out.report_ahead(point.name, point.tags, point.time);
            return;
        }
        if self.add_to_open(point, out) {
            return;
        }
        self.close_before(point.group, point.time, out);
        let has_opened = self.advance(point.group, point.time, Some(grouped), out);
        if has_opened && self.silence.is_some() {
            self.watch(point.group, SeriesKey::from_point(&grouped.point), out);
        }
    }

    fn pass_silence(&mut self, group: &Group, due: Time, out: &mut Out<'_>) {
        self.close_next(group, due, out);
    }

    fn set_timers(&mut self, out: &mut Out<'_>) {
        for (group, watch) in self.watches.iter() {
            out.set_timer(group, self.timer(group, watch, out));
        }
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        self.advance(group, time, None, out);
    }

    fn rewind(&mut self, group: &Group, by: Duration) {
        self.late.remove(group);
        self.watches.rewind(group, by);
        self.first_period.rewind(group, by);
        self.clocks.remove(group);
        if let Some(Buffer { next, points, .. }) = self.groups.get_mut(group) {
            points.rewind(by);
            *next = next.minus(by);
            if self.window.align && next.truncate(self.window.every) != *next {
                *next = self.window.next_emission(*next);
            }
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.late.remove(group);
        self.unwatch(group, out);
        self.first_period.remove(group);
        self.clocks.remove(group);
        self.groups.delete(group, out);
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }

    fn is_filling(&self) -> bool {
        !self.is_full
    }
}

#[derive(Default)]
struct CountWindow<H> {
    window: Window,
    readings: Vec<Reading>,
    /// See [`crate::column::Column::push`].
    pattern: Fields,
    groups: Groups<Ring<H>>,
    /// A full batch has been emitted.
    is_full: bool,
    /// The value of [`crate::Settings::has_run`] when the window began to fill.
    has_run: bool,
    /// An alert holds a level until the window of its group is full.
    has_low_totals: bool,
}

#[derive(Clone)]
struct Ring<H> {
    name: Str,
    /// Points until the next emission.
    remaining: i64,
    /// The group began while the window was filling in a task that had run before.
    has_run: bool,
    /// Up to an eighth more points than the period has, because dropping them one by one would be
    /// slow.
    points: H,
}

codec!(Ring<H> { name, remaining, has_run, points });

impl<H: Held> RunningNode for CountWindow<H> {
    saves!(groups, is_full, has_run);

    fn visit_states(&self, _: Time, visit: StateVisitor<'_>) {
        let period = self.window.period_count as usize;
        for (group, ring) in self.groups.iter() {
            let points = ring.points.count().min(period);
            let is_doubtful = (ring.has_run || self.has_low_totals) && points < period;
            let remaining = ring.remaining;
            visit(group.tags(), GroupState::CountWindow { points, period, remaining, is_doubtful });
        }
    }

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let Window { period_count, every_count, fill, .. } = self.window;
        let point = point.view();
        let ring = self.groups.entry(point.group, || Ring {
            name: point.name.clone(),
            remaining: if fill { period_count } else { every_count },
            has_run: self.has_run && !self.is_full,
            points: H::default(),
        });
        let Ring { name, remaining, has_run, points } = ring;
        let period = period_count as usize;
        points.add(point, &self.readings, &mut self.pattern);
        *remaining -= 1;
        let excess = points.count().saturating_sub(period);
        if *remaining == 0 || excess > period / 8 {
            points.drop_oldest(excess);
        }
        if *remaining == 0 {
            *remaining = every_count;
            let is_partial = points.count() < period;
            let filling = Filling { is_partial, is_short: is_partial, has_run: *has_run };
            self.is_full |= !is_partial && !out.is_partial();
            let group = point.group;
            let tmax = point.time;
            let emission = Emission { name, group, tmax, filling, is_last: false };
            points.emit(emission, &self.readings, out);
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.groups.delete(group, out);
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }

    fn is_filling(&self) -> bool {
        !self.is_full
    }
}
