//! Closes the windows of a group whose next point doesn't come.
//!
//! The open window is emitted as usual. The windows after it only feed alerts, and go on until one is
//! empty and the alerts have had the time to react. They leave the group's points and its next
//! emission time alone, so they make no later point late. Then the group sleeps. Before a join, those
//! that still have points are emitted as usual, too.
//!
//! If points for the open window come after all, it is emitted again with them, so nothing is lost.
//!
//! A sampled series that stops has a host that is down, so its windows stay open. They close only if
//! it goes on reporting, and a filter rejects its points. When the host is back, the low totals of the
//! windows that it has partly missed change no level.

use std::ops::Range;

use model::{Duration, Group, Str, Time};

use super::TimeWindow;
use super::buffer::{Emission, Held};
use crate::graph::{Filling, Out};
use crate::group::Groups;
use crate::last_seen::SeriesKey;
use crate::message::GroupedPoint;
use crate::node::silent_results;
use crate::snapshot::codec::codec;
use crate::timers::Timer;

/// The groups whose windows the frontier may close, or has closed.
#[derive(Clone, Default)]
pub(crate) struct Watches {
    groups: Groups<Watch>,
}

codec!(
    #[versioned]
    Watches { groups }
);

#[derive(Clone, Copy)]
pub(super) struct Watch {
    /// The series of the point that has opened the last window.
    series: SeriesKey,
    /// The end of the last window that the frontier has closed since.
    closed: Option<Time>,
    /// The end of the first one of them that was empty.
    emptied: Option<Time>,
}

codec!(Watch { series, closed, emptied });

impl Watches {
    /// True if the group's open window has already been emitted.
    #[inline]
    pub(super) fn is_closed(&self, group: &Group) -> bool {
        self.groups.len() > 0 && self.groups.get(group).is_some_and(|watch| watch.closed.is_some())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Group, &Watch)> {
        self.groups.iter()
    }

    pub(super) fn rewind(&mut self, group: &Group, by: Duration) {
        if let Some(Watch { closed, emptied, .. }) = self.groups.get_mut(group) {
            closed.iter_mut().chain(emptied).for_each(|time| *time = time.minus(by));
        }
    }
}

/// True if a window lacks some `points` because the host of the `next` one was down. A window without
/// groups has the points of other hosts, too.
pub(super) fn was_down(
    next: &GroupedPoint,
    points: &impl Held,
    window: Range<Time>,
    out: &Out<'_>,
) -> bool {
    let GroupedPoint { point, group } = next;
    let sources = out.sources().filter(|_| out.acts_on_silence() && !group.tags().is_empty());
    let source =
        sources.and_then(|all| all.describe(SeriesKey::from_point(point), &point.name, group));
    source.is_some_and(|source| {
        // The points may have been overtaken, or be older than the description of their series.
        let absence = source.whole.last_absence();
        source.was_down_within(window.start, window.end)
            && points.count_old(|time| time <= absence.start)
                == points.count_old(|time| time < absence.end)
    })
}

/// True if a window has no `points` from an InfluxDB outage within it, so that the writer of the
/// `series` seems not to have buffered them.
pub(super) fn lacks_outage(
    points: &impl Held,
    window: Range<Time>,
    (series, name, group): (Option<SeriesKey>, &Str, &Group),
    out: &Out<'_>,
) -> bool {
    out.dark_time_within(window).is_some_and(|dark| {
        let source = series.and_then(|series| out.sources()?.describe(series, name, group));
        source.is_some_and(|source| source.may_report_within(&dark))
            && points.count_old(|time| time < dark.start)
                == points.count_old(|time| time < dark.end)
    })
}

impl<H: Held> TimeWindow<H> {
    /// Call this when a point of this series has opened a window.
    pub(super) fn watch(&mut self, group: &Group, series: SeriesKey, out: &mut Out<'_>) {
        let watch = Watch { series, closed: None, emptied: None };
        let Some(timer) = self.timer(group, &watch, out) else { return self.unwatch(group, out) };
        *self.watches.groups.entry(group, || watch) = watch;
        out.set_timer(group, Some(timer));
    }

    pub(super) fn unwatch(&mut self, group: &Group, out: &mut Out<'_>) {
        if self.watches.groups.len() > 0 && self.watches.groups.remove(group).is_some() {
            out.set_timer(group, None);
        }
    }

    /// The number of a group's `points`, without those that its closed windows have left behind.
    pub(super) fn count_current(&self, group: &Group, points: &H) -> usize {
        let closed = self.watches.groups.get(group).and_then(|watch| watch.closed);
        let start = closed.map(|end| end.minus(self.window.period));
        points.count() - points.count_old(|time| Some(time) < start)
    }

    /// The end of the next window to close, given that of the `open` one. `None` if the group sleeps.
    fn next_end(&self, open: Time, watch: &Watch) -> Option<Time> {
        let Some(closed) = watch.closed else { return Some(open) };
        let silence =
            self.silence.filter(|silence| silence.is_joined || silence.readers.is_some())?;
        let wait = silence.readers.map_or_default(|readers| readers.wait);
        if watch.emptied.is_some_and(|emptied| closed.since(emptied) >= wait) {
            return None;
        }
        // The largest time has no window after it.
        Some(closed.plus(self.window.every)).filter(|end| *end > closed)
    }

    /// Call this before a point is added. Closes the windows that the point skips, because it has come
    /// before their timers. So the alerts are the same however soon the points arrive.
    #[inline]
    pub(super) fn close_before(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        while self.watches.groups.len() > 0
            && let Some(open) = self.groups.get(group).map(|buffer| buffer.next)
            && open.plus(self.window.every) <= time
            && let Some(mut watch) = self.watches.groups.get(group).copied()
            && let Some(end) = self.next_end(open, &watch)
            && end <= time
            && self.was_up_before(end, group, &watch, out)
        {
            self.emit_silent(group, &mut watch, out);
            *self.watches.groups.entry(group, || watch) = watch;
        }
    }

    /// False if the window with this end may lack points because their host was down.
    fn was_up_before(&self, end: Time, group: &Group, watch: &Watch, out: &Out<'_>) -> bool {
        let check = || {
            let silence = self.silence.filter(|_| out.acts_on_silence())?;
            let source =
                out.sources()?.describe(watch.series, &self.groups.get(group)?.name, group)?;
            let trusts_group = silent_results::trusts_group(silence, source);
            let resumed = if trusts_group { source.whole.resumed() } else { source.own.resumed() };
            Some(!source.is_sampled || (silence.counts_matches && resumed < end))
        };
        check().unwrap_or(false)
    }

    /// The timer for the next window of a group. `None` if the group waits for a point.
    pub(super) fn timer(&self, group: &Group, watch: &Watch, out: &Out<'_>) -> Option<Timer> {
        let silence = self.silence?;
        let buffer = self.groups.get(group)?;
        let source = out.sources()?.describe(watch.series, &buffer.name, group)?;
        silent_results::timer(silence, source, self.next_end(buffer.next, watch)?, out)
    }

    /// Closes the next window of a group, if that was due with the timer that has fired.
    pub(super) fn close_next(&mut self, group: &Group, due: Time, out: &mut Out<'_>) {
        let Some(mut watch) = self.watches.groups.get(group).copied() else { return };
        let mut timer = self.timer(group, &watch, out);
        if timer.is_some_and(|timer| timer.due <= due) {
            self.emit_silent(group, &mut watch, out);
            *self.watches.groups.entry(group, || watch) = watch;
            timer = self.timer(group, &watch, out);
        }
        if timer.is_none() && watch.closed.is_none() {
            self.unwatch(group, out);
        }
        out.set_timer(group, timer);
    }

    fn emit_silent(&mut self, group: &Group, watch: &mut Watch, out: &mut Out<'_>) {
        let Self { window, readings, .. } = self;
        let Some(buffer) = self.groups.get_mut(group) else { return };
        if let Some(late) = self.late.remove(group) {
            buffer.points.add_late(&late, group, readings);
        }
        let is_open = watch.closed.is_none();
        let tmax = watch.closed.map_or(buffer.next, |closed| closed.plus(window.every));
        let start = tmax.minus(window.period);
        let mut points = buffer.points.clone();
        points.drop_oldest(points.count_old(|time| time < start));
        let is_empty = points.count() == 0;
        watch.closed = Some(tmax);

        let own_filling = self.clocks.filling(group, start);
        let is_full = self.is_full
            || (own_filling.is_none() && self.origin.is_some_and(|origin| origin <= start));
        let is_short = self.first_period.cuts_short(group, start)
            || (self.has_low_totals
                && lacks_outage(
                    &points,
                    start..tmax,
                    (Some(watch.series), &buffer.name, group),
                    out,
                ));
        if is_empty && !is_short {
            watch.emptied.get_or_insert(tmax);
        }
        let filling = own_filling.unwrap_or(Filling {
            is_partial: !is_full,
            is_short,
            has_run: self.has_run,
        });
        let is_skipped = filling.is_partial && out.skips_partial_windows();
        if is_skipped || (is_open && self.lost.contains(&tmax)) {
            return;
        }
        self.is_full = is_full;
        let emission = Emission { name: &buffer.name, group, tmax, filling, is_last: true };
        if !is_empty && (is_open || self.silence.is_some_and(|silence| silence.is_joined)) {
            points.emit(emission, readings, out);
        } else {
            let source =
                out.sources().and_then(|all| all.describe(watch.series, &buffer.name, group));
            let has_others = source.is_some_and(|source| {
                !source.whole.is_silent_between(tmax.minus(window.every), tmax)
                    && source.whole.cadence().newest >= tmax
                    && !source.was_down_within(start, tmax)
            });
            out.silence_with(has_others, |out| points.emit(emission, readings, out));
        }
    }
}
