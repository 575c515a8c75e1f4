//! Lets the aggregates of a group run down when its next point doesn't come.
//!
//! The rules are those of a [window](crate::node::window): the results only feed alerts, and go on
//! until all aggregates are empty and the alerts have had the time to react. A sampled series that
//! stops has a host that is down, so its aggregates stay as they are, unless it goes on reporting
//! and a filter rejects its points.

use model::{BatchPoint, Duration, Group, Time};

use super::buckets;
use super::group_state::GroupState;
use super::run::Calculator;
use crate::graph::Out;
use crate::last_seen::SeriesKey;
use crate::message::GroupedPoint;
use crate::node::silent_results;
use crate::snapshot::codec::codec;
use crate::source::Description;
use crate::timers::Timer;

/// The least and the most time between two results without points.
const MIN_STEP: Duration = Duration::from_secs(1);
const MAX_STEP: Duration = Duration::from_secs(60);

/// A group that may get results without points.
#[derive(Clone)]
pub(super) struct Watch {
    /// Its last point.
    point: GroupedPoint,
    /// The time of its next result.
    next: Time,
    /// The time of the first result for which all aggregates were empty.
    emptied: Option<Time>,
}

codec!(Watch { point, next, emptied });

impl Calculator {
    /// Returns `None` if the node's input isn't that of the task.
    #[inline]
    pub(super) fn describe<'a>(
        &self,
        point: &GroupedPoint,
        out: &'a Out<'_>,
    ) -> Option<Description<'a>> {
        self.silence?;
        let series = SeriesKey::from_point(&point.point);
        out.sources()?.describe(series, &point.point.name, &point.group)
    }

    /// Call this before a group moves on to a later time.
    #[inline]
    pub(super) fn note_return(&self, state: &mut GroupState, time: Time, out: &Out<'_>) {
        if self.total_period.is_some()
            && out.outage_began().is_some_and(|began| state.newest() < began)
        {
            state.after_outage.time = time;
        }
    }

    /// True if the totals for this time have no point from an InfluxDB outage, so that the writer
    /// seems not to have buffered them.
    #[inline]
    pub(super) fn lacks_outage(
        &self,
        state: &GroupState,
        point: &GroupedPoint,
        time: Time,
        out: &Out<'_>,
    ) -> bool {
        let dark = self.total_period.and_then(|period| out.dark_time(time.minus(period)..time));
        dark.is_some_and(|dark| {
            (state.newest() < dark.start || state.after_outage.time >= dark.end)
                && self.describe(point, out).is_some_and(|source| source.may_report_within(&dark))
        })
    }

    /// Call this when the newest point of a group has been passed on.
    #[inline]
    pub(super) fn watch(&self, state: &mut GroupState, point: &GroupedPoint, out: &mut Out<'_>) {
        let Some(silence) = self.silence.filter(|silence| silence.readers.is_some()) else {
            return;
        };
        let previous = state.watch.as_ref().map(|watch| watch.next);
        let source = self.describe(point, out).filter(|source| {
            !source.is_sampled || silence.counts_matches || !source.whole.cadence().is_established()
        });
        let Some(source) = source else {
            if state.watch.take().is_some() {
                out.set_timer(&point.group, None);
            }
            return;
        };

        // Just before a sample is due, a total lacks it, but has already lost the oldest one.
        let periods = self.sets[state.set].iter().map(|formula| formula.aggregate.period.0 / 2);
        let margin = periods.fold(state.step.0.saturating_mul(2), i64::min);
        let start = state.newest().plus(Duration(if source.is_sampled { margin } else { 0 }));
        let watch =
            Watch { point: point.clone(), next: self.time_after(state, start), emptied: None };
        if previous != Some(watch.next) {
            out.set_timer(&point.group, self.timer(&watch, out));
        }
        match &mut state.watch {
            Some(old) => **old = watch,
            None => state.watch = Some(Box::new(watch)),
        }
    }

    /// The time of the result that follows one of this time.
    fn time_after(&self, state: &GroupState, time: Time) -> Time {
        let periods = self.sets[state.set].iter().map(|formula| formula.aggregate.period);
        let running = periods.filter(|period| time.since(state.newest()) < *period).min();
        let step = buckets::length(running.unwrap_or(self.wait())).clamp(MIN_STEP, MAX_STEP);
        time.truncate(step).plus(step)
    }

    /// How long the alerts may take to react.
    fn wait(&self) -> Duration {
        self.silence.and_then(|silence| silence.readers).map_or_default(|readers| readers.wait)
    }

    /// Call this before a point is added. Emits the results that it has come before the timers of.
    /// So the alerts are the same however soon the points arrive.
    #[inline]
    pub(super) fn run_down_before(
        &mut self,
        state: &mut GroupState,
        time: Time,
        out: &mut Out<'_>,
    ) {
        while state.watch.as_ref().is_some_and(|watch| watch.next < time && self.was_up(watch, out))
        {
            self.emit_silent(state, out);
        }
    }

    /// False if the next result may lack points because their host was down.
    fn was_up(&self, watch: &Watch, out: &Out<'_>) -> bool {
        let known = self.silence.zip(self.describe(&watch.point, out));
        known.filter(|_| out.acts_on_silence()).is_some_and(|(silence, source)| {
            let trusts_group = silent_results::trusts_group(silence, source);
            let resumed = if trusts_group { source.whole.resumed() } else { source.own.resumed() };
            // A series that has stopped stays behind the other series of its group.
            let reported = if trusts_group { source.whole.reported } else { source.own.reported };
            !source.is_sampled
                || (silence.counts_matches && resumed < watch.next && watch.next <= reported)
        })
    }

    /// The timer for the next result of a group. `None` if the group waits for a point.
    pub(super) fn timer(&self, watch: &Watch, out: &Out<'_>) -> Option<Timer> {
        silent_results::timer(self.silence?, self.describe(&watch.point, out)?, watch.next, out)
    }

    /// Emits the next result of a group, if that was due with the timer that has fired.
    pub(super) fn run_down(
        &mut self,
        state: &mut GroupState,
        group: &Group,
        due: Time,
        out: &mut Out<'_>,
    ) {
        let timer =
            |node: &Self, state: &GroupState, out: &Out<'_>| node.timer(state.watch.as_ref()?, out);
        if timer(self, state, out).is_some_and(|timer| timer.due <= due) {
            self.emit_silent(state, out);
        }
        out.set_timer(group, timer(self, state, out));
    }

    fn emit_silent(&mut self, state: &mut GroupState, out: &mut Out<'_>) {
        let Some(mut watch) = state.watch.take() else { return };
        let time = watch.next;
        let point = BatchPoint { time, ..self.with_results(state, watch.point.view(), time) };
        state.run_down_to = time;
        let has_others = self.describe(&watch.point, out).is_some_and(|source| {
            source.is_sampled && source.whole.resumed() < time && time <= source.whole.reported
        });
        let is_short = self.lacks_outage(state, &watch.point, time, out);
        let point = watch.point.with(point);
        out.silence_with(has_others, |out| super::run::emit(&point, is_short, out));

        let mut all = state.trackers.iter().zip(&self.sets[state.set]);
        if all.all(|(tracker, formula)| tracker.buckets.is_empty_at(time, formula.aggregate.period))
            && !is_short
        {
            watch.emptied.get_or_insert(time);
        }
        watch.next = self.time_after(state, time);
        let is_over = watch.emptied.is_some_and(|emptied| time.since(emptied) >= self.wait());
        // The largest time has none after it.
        state.watch = (!is_over && watch.next > time).then_some(watch);
    }
}
