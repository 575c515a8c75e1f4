//! `window`: turns a stream into batches, by time or by count.
//!
//! A window by time is driven by event time. A point at or after the next emission time triggers the
//! emission and belongs to the next window. One point triggers at most one emission, so gaps produce no
//! empty windows. If `every` is 0, every point triggers one. In a cluster, windows are aligned even
//! without `align`, so that all members emit at the same times.
//!
//! A window is *filling* until it has emitted a batch whose whole period it has seen.

use std::collections::VecDeque;
use std::ops::Range;

use model::{Batch, BatchPoint, Duration, Group, Str, Time};
use smallvec::SmallVec;
use tick::Signature;

use super::{
    COUNTS, Edge, NodeDefinition, NodeKind, Property, Provides, RunningNode, StartContext, ensure,
};
use crate::graph::Out;
use crate::group::Groups;
use crate::message::{GroupedPoint, PointView};
use crate::plan::Lookback;
use crate::snapshot::codec::codec;
use crate::snapshot::{Resumption, SnapshotOrigin, saves};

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
    fn validate(&self) -> Result<(), String> {
        if self.period_count == 0 {
            return Ok(());
        }
        ensure(self.period.0 == 0, "cannot specify both period and periodCount")?;
        ensure(!self.align, "can only align windows based off time, not count")?;
        ensure(self.every_count > 0, "everyCount must be greater than zero")
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let has_run = start.settings.has_run;
        if self.period.0 != 0 {
            let window = Self { align: self.align || start.settings.align_windows, ..*self };
            return Ok(Box::new(TimeWindow { window, has_run, ..TimeWindow::default() }));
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
        Ok(Box::new(CountWindow {
            window: *self,
            groups: Groups::default(),
            is_full: false,
            has_run,
        }))
    }

    fn lookback(&self) -> Lookback {
        match self.period_count {
            // Its last batch was emitted up to `every` ago, the point that triggers one may come as late again,
            // and the newest points may not have reached InfluxDB yet.
            0 => Lookback::Time(Duration(
                [self.period, self.every, self.every, Duration::from_secs(60)]
                    .iter()
                    .fold(0, |sum, it| it.0.saturating_add(sum)),
            )),
            count => Lookback::Points(count),
        }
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
    /// The next emission time after a message at `time`.
    fn next_emission(&self, time: Time) -> Time {
        let next = time.plus(self.every);
        if self.align { next.truncate(self.every) } else { next }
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
struct TimeWindow {
    window: Window,
    groups: Groups<Buffer>,
    /// Event time of the first point that did not come from a filling window.
    origin: Option<Time>,
    /// A full batch has been emitted.
    is_full: bool,
    /// [`crate::Settings::has_run`] when it began to fill.
    has_run: bool,
    /// The time between the last snapshot and the restart after a crash. A window that ended then may have
    /// been emitted with more points than the snapshot has, so it is not emitted again.
    lost: Range<Time>,
}

#[derive(Clone)]
struct Buffer {
    name: Str,
    /// The next emission time.
    next: Time,
    /// Inline, because tasks with very many groups mostly have few points in each.
    points: SmallVec<[BatchPoint; 1]>,
}

codec!(Buffer { name, next, points });

/// Shares the tags of the previous point if they are equal. With more series than the parser caches, each point
/// brings its own copy, which would take most of the memory of a window and most of the time of a snapshot.
fn buffered(point: PointView<'_>, previous: Option<&BatchPoint>) -> BatchPoint {
    let shared =
        previous.map(|it| &it.tags).filter(|it| !it.is_same(point.tags) && *it == point.tags);
    let tags = shared.unwrap_or(point.tags).clone();
    BatchPoint { fields: point.fields.clone(), tags, time: point.time }
}

impl Buffer {
    fn push(&mut self, point: Option<PointView<'_>>) {
        if let Some(point) = point {
            self.points.push(buffered(point, self.points.last()));
        }
    }

    /// Number of old points at the front.
    fn count_old(&self, is_old: impl Fn(Time) -> bool) -> usize {
        self.points.iter().take_while(|point| is_old(point.time)).count()
    }

    /// Returns the points as a batch. They are moved rather than copied if all are older than
    /// `next_start`, where the next window begins.
    fn batch(&mut self, group: &Group, tmax: Time, next_start: Time) -> Batch {
        let points = if self.count_old(|time| time < next_start) == self.points.len() {
            self.points.drain(..).collect()
        } else {
            self.points.iter().cloned().collect()
        };
        Batch { name: self.name.clone(), group: group.clone(), tmax, points }
    }
}

impl TimeWindow {
    /// Handles a point, or a barrier if `point` is `None`.
    fn advance(
        &mut self,
        group: &Group,
        time: Time,
        point: Option<PointView<'_>>,
        out: &mut Out<'_>,
    ) {
        if self.origin.is_none() && !out.is_partial() && point.is_some() {
            self.origin = Some(time);
        }
        let window = &self.window;
        let empty = || Buffer {
            name: point.map(|point| point.name.clone()).unwrap_or_default(),
            next: window.first_emission(time),
            points: SmallVec::new(),
        };
        let buffer = self.groups.entry(group, empty);
        if point.is_some() && out.is_ahead(buffer.next.minus(window.period).minus(window.every)) {
            // The clock was ahead, and has been set back.
            *buffer = empty();
        }
        if time < buffer.next {
            return buffer.push(point);
        }
        let tmax = if window.every.0 > 0 { buffer.next } else { time };
        let start = tmax.minus(window.period);
        let is_full = self.is_full || self.origin.is_some_and(|origin| origin <= start);
        if !is_full && window.every.0 > 0 && out.skips_partial_windows() {
            buffer.next = window.next_emission(time);
            return buffer.push(point);
        }
        let batch = if window.every.0 > 0 {
            buffer.points.drain(..buffer.count_old(|time| time < start));
            buffer.next = window.next_emission(time);
            let batch = buffer.batch(group, tmax, buffer.next.minus(window.period));
            buffer.push(point);
            batch
        } else {
            buffer.push(point);
            buffer.points.drain(..buffer.count_old(|time| time <= start));
            buffer.next = time;
            buffer.batch(group, tmax, start)
        };
        if window.every.0 > 0 && self.lost.contains(&tmax) {
            return;
        }
        self.is_full = is_full;
        out.window(&batch, !self.is_full, self.has_run);
    }
}

impl RunningNode for TimeWindow {
    saves!(groups, origin, is_full, has_run);

    fn resume(&mut self, resumption: &Resumption<'_>) {
        if resumption.origin == SnapshotOrigin::Crash {
            self.lost = resumption.taken..resumption.now;
        }
        if resumption.downtime() >= self.window.period {
            self.origin = None;
            self.is_full = false;
            self.has_run = true;
        }
    }

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let point = point.view();
        if out.is_ahead(point.time) {
            return out.report_ahead(point.name, point.tags, point.time);
        }
        self.advance(point.group, point.time, Some(point), out);
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        self.advance(group, time, None, out);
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

struct CountWindow {
    window: Window,
    groups: Groups<Ring>,
    /// A full batch has been emitted.
    is_full: bool,
    /// [`crate::Settings::has_run`] when it began to fill.
    has_run: bool,
}

#[derive(Clone)]
struct Ring {
    name: Str,
    /// Points until the next emission.
    remaining: i64,
    /// The group began while the window was filling in a task that had run before.
    has_run: bool,
    points: VecDeque<BatchPoint>,
}

codec!(Ring { name, remaining, has_run, points });

impl RunningNode for CountWindow {
    saves!(groups, is_full, has_run);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let Window { period_count, every_count, fill, .. } = self.window;
        let point = point.view();
        let ring = self.groups.entry(point.group, || Ring {
            name: point.name.clone(),
            remaining: if fill { period_count } else { every_count },
            has_run: self.has_run && !self.is_full,
            points: VecDeque::new(),
        });
        if ring.points.len() == period_count as usize {
            ring.points.pop_front();
        }
        ring.points.push_back(buffered(point, ring.points.back()));
        ring.remaining -= 1;
        if ring.remaining == 0 {
            ring.remaining = every_count;
            let partial = ring.points.len() < period_count as usize;
            self.is_full |= !partial && !out.is_partial();
            let name = ring.name.clone();
            let group = point.group.clone();
            let points = ring.points.iter().cloned().collect();
            out.window(&Batch { name, group, tmax: point.time, points }, partial, ring.has_run);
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
