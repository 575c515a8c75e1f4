//! `deadman` during an InfluxDB outage: silent groups are not reported, and one event reports an
//! outage that has lasted for a whole interval.
//!
//! Until writers have had the time to return, no group starts firing. With a threshold of zero, a
//! group that has points recovers. With a higher one, each group keeps its level until an interval
//! is undisturbed, because the outage lowers one count and the backlog inflates the next.
//!
//! In a stream task, outages that take up less than a tenth of the interval do not matter, and nor
//! do those that only this member has, because the task copies the counts of another one then. If
//! points keep arriving without InfluxDB, counts are evaluated as usual, so a dead host cannot go
//! unreported forever. That doesn't apply while only some measurements are unreadable.

use model::{BatchPoint, Duration, Fields, Group, Point, Str, Tags, Time, Value};
use tick::TaskType;

use super::Deadman;
use crate::graph::Out;
use crate::message::GroupedPoint;
use crate::node::alert::{Alert, AlertNode};
use crate::node::{RunningNode as _, StartContext};
use crate::{ClockStep, Outage, TaskInput, USUAL_AGE};

/// The field with the reason for the outage; empty if there is none.
const REASON: &str = "influxdb";

/// Tells the events about InfluxDB from those about silent groups.
pub(super) const OUTAGE_ID_PREFIX: &str = "InfluxDB:";

/// The reason for an [`Isolation`](super::Isolation).
const ISOLATED: &str = "isolated";

const MESSAGE: &str = "{{ if eq .Level \"OK\" }}InfluxDB is back, or points are arriving without it\
    {{ else if eq .Fields.influxdb \"isolated\" }}No points have arrived since members lost contact \
    with each other. Deadman alerts are on hold until points arrive again\
    {{ else }}InfluxDB is unavailable. Deadman alerts are on hold until it is back: {{ .Fields.influxdb }}{{ end }}";

/// Decides which point counts of a `deadman` are evaluated.
pub(super) struct OutageWatch {
    interval: Duration,
    /// A count is evaluated when InfluxDB has been back for this long.
    grace: Duration,
    /// See [`crate::Plan::writer_delay`].
    writer_delay: Duration,
    /// See [`Deadman::fires_only_on_silence`].
    fires_only_on_silence: bool,
    is_batch: bool,
    input: TaskInput,
    /// The id of the events about InfluxDB.
    id: Str,
    /// Who gets them: the topic, or the `id` if the script has handlers of its own.
    audience: Str,
    /// Raises the events about InfluxDB, with the same handlers.
    pub(super) alert: AlertNode,
    /// The time of the last count passed to `alert`.
    reported: Option<Time>,
    /// When points first arrived although InfluxDB had been down for a whole interval.
    flowed: Option<Time>,
    /// The end of the last count that may span a step of the clock.
    stepped_until: Option<Time>,
    /// The time of the first count after the last step.
    first_after_step: Option<Time>,
    /// The time to which the clock was set back, if that was its last step.
    set_back_to: Option<Time>,
    /// The last count that an [`Isolation`](super::Isolation) has distorted.
    isolated_at: Option<Time>,
    /// The first count of zero that was ignored since one was evaluated.
    ignored_since: Option<Time>,
    /// The first counts above zero since the outage began. They include its whole backlog.
    backlog_at: Option<Time>,
}

impl OutageWatch {
    /// `alert` is the definition of the deadman's own alert.
    pub(super) fn start(
        deadman: &Deadman,
        alert: &Alert,
        start: &StartContext<'_>,
    ) -> Result<Self, String> {
        let Deadman { watched, interval, .. } = deadman.clone();
        let is_down =
            tick::parse_lambda(&format!("\"{REASON}\" != ''")).map_err(|e| e.to_string())?;
        let id =
            Str::from(format!("{OUTAGE_ID_PREFIX}{watched} for task '{}'", start.settings.task_id));
        let audience = if alert.handlers.is_empty() { alert.topic.clone() } else { id.clone() };
        let about_influxdb = alert.with_same_receivers(is_down, id.clone(), MESSAGE.into());
        let fires_only_on_silence = deadman.fires_only_on_silence(alert);
        Ok(Self {
            interval,
            grace: grace(interval, fires_only_on_silence, start),
            writer_delay: start.plan.writer_delay(start.settings),
            fires_only_on_silence,
            is_batch: start.plan.task_type() == TaskType::Batch,
            input: start.plan.input(start.settings),
            id,
            audience,
            alert: AlertNode::start(about_influxdb.into(), start)?,
            reported: None,
            flowed: None,
            stepped_until: None,
            first_after_step: None,
            set_back_to: None,
            isolated_at: None,
            ignored_since: None,
            backlog_at: None,
        })
    }

    /// True if the deadman's own `alert` should evaluate the count.
    pub(super) fn admits(
        &mut self,
        count: &GroupedPoint,
        alert: &AlertNode,
        out: &mut Out<'_>,
    ) -> bool {
        let Point { time, fields, .. } = &*count.point;
        if self.may_lack_polled_points(*time) {
            return false;
        }

        let is_silent = is_zero(count);
        if (is_silent || !self.fires_only_on_silence) && self.lacks_refused_points(count, out) {
            return false;
        }

        let is_isolated =
            out.isolation().is_some_and(|isolation| isolation.distorts(*time, self.interval));
        if is_isolated {
            self.isolated_at = Some(*time);
            if is_silent {
                self.report(*time, fields, ISOLATED.into(), out);
            }
        }
        // In the interval after that, the input may have returned only just before the end.
        if self.isolated_at.is_some_and(|at| (at..=at.plus(self.interval)).contains(time)) {
            return self.fires_only_on_silence && !is_silent;
        }

        let outage =
            out.outage(time.minus(self.grace)).filter(|outage| self.matters(outage, *time));
        let Some(outage) = outage.filter(|outage| !self.is_bypassed(outage, *time, is_silent))
        else {
            self.ignored_since = None;
            self.backlog_at = None;
            self.report(*time, fields, Str::default(), out);
            return true;
        };

        // While a task reads a gap, its counts can be older than the outage.
        let has_begun = outage.since <= *time;
        if is_silent && has_begun {
            self.ignored_since.get_or_insert(*time);
        }
        // The backlog can be older than a silence that another member has reported meanwhile.
        let is_outdated = !is_silent
            && has_begun
            && *self.backlog_at.get_or_insert(*time) == *time
            && alert.has_event_since(count.view(), outage.since.plus(Duration(1)), out);
        // One short outage after another keeps a `deadman` on hold, too.
        let keeps_failing = self
            .ignored_since
            .is_some_and(|since| since.plus(self.interval).plus(self.grace) < outage.since);
        if is_silent && (keeps_failing || self.is_long(&outage, *time)) {
            self.report(*time, fields, outage.why, out);
        } else if !outage.lasts_beyond(*time) && !keeps_failing {
            self.report(*time, fields, Str::default(), out);
        }
        self.fires_only_on_silence && !is_silent && !is_outdated
    }

    pub(super) fn clock_stepped(&mut self, step: ClockStep) {
        self.stepped_until = Some(step.now.plus(self.interval).plus(self.interval));
        self.first_after_step = None;
        self.set_back_to = step.is_back().then_some(step.now);
    }

    /// True for a count that a step of the clock has made longer than the interval, if it would end
    /// an alert. Its points may all be from before a silence.
    pub(super) fn is_stretched(&mut self, count: &GroupedPoint) -> bool {
        let time = count.point.time;
        let spans_step =
            Some(time) <= self.stepped_until && *self.first_after_step.get_or_insert(time) == time;
        spans_step && self.fires_only_on_silence && !is_zero(count)
    }

    /// True if the group's host is up, but isn't allowed to write. The second interval covers the
    /// time that other members take to report their refusals.
    fn lacks_refused_points(&self, count: &GroupedPoint, out: &Out<'_>) -> bool {
        let since = count.point.time.minus(self.interval).minus(self.interval);
        out.has_refused_points(&self.input, &count.point.tags, since)
    }

    /// True for a count just after the clock was set back. While the clock was ahead, polled points
    /// looked late, so they were counted one poll early.
    fn may_lack_polled_points(&self, time: Time) -> bool {
        let reach = self.interval.min(USUAL_AGE);
        self.set_back_to.is_some_and(|step| step.minus(reach) < time && time < step.plus(reach))
    }

    /// True if an outage can have distorted the count at this time.
    fn matters(&self, outage: &Outage, time: Time) -> bool {
        let mut disturbed = outage.length(time);
        // The time that writers take to return lowers a count, but cannot bring it down to zero.
        if !self.fires_only_on_silence && outage.has_stopped_writers(time) {
            disturbed.0 += self.writer_delay.0;
        }
        // In a batch task, a single failed query makes all counts 0.
        self.is_batch || disturbed.0 >= self.interval.0 / 10
    }

    /// Reports an outage that has lasted for a whole interval, although there are no counts.
    pub(super) fn report_ongoing(&mut self, out: &mut Out<'_>) {
        let time = out.now().truncate(self.interval);
        let is_due = |outage: &Outage| self.is_long(outage, time) && self.matters(outage, time);
        if let Some(outage) = out.outage(time).filter(is_due) {
            let fields = [("emitted".into(), Value::Float(0.0))].into_iter().collect();
            self.report(time, &fields, outage.why, out);
        }
    }

    /// Reports once for each interval why InfluxDB is unavailable. An empty reason ends the alert.
    /// `time` and `fields` are those of a count.
    fn report(&mut self, time: Time, fields: &Fields, reason: Str, out: &mut Out<'_>) {
        if self.reported.replace(time) == Some(time) {
            return;
        }
        let is_about_influxdb = !reason.is_empty() && &*reason != ISOLATED;
        if is_about_influxdb && !out.claim_outage_alert(&self.audience, &self.id) {
            // Other members may have chosen this node, so restore the level from the topics later.
            self.alert.forget_level(&Group::none());
            return;
        }
        let fields = fields.with(REASON.into(), Value::Str(reason));
        let row = BatchPoint { fields, tags: Tags::empty(), time };
        let point = out.new_point(&"stats".into(), &Group::none(), row);
        self.alert.point(&point, out);
    }

    /// True if the outage goes on, and has lasted for the whole interval that ends at `time`.
    fn is_long(&self, outage: &Outage, time: Time) -> bool {
        outage.end.is_none() && outage.since <= time.minus(self.interval)
    }

    /// True if points keep arriving in spite of the outage. Updates `flowed`.
    fn is_bypassed(&mut self, outage: &Outage, time: Time, is_silent: bool) -> bool {
        if outage.is_partial {
            return false;
        }
        let lasts = self.is_long(outage, time);
        // Points from the last interval of an outage may only show that InfluxDB was back.
        let is_before_end = |at: Time| outage.end.is_some_and(|end| at.plus(self.interval) < end);
        self.flowed = self.flowed.filter(|at| *at > outage.since && (lasts || is_before_end(*at)));
        let flows = self.flowed.is_some_and(|at| at < time);
        // A count that spans a step of the clock can include points from before the outage.
        if lasts && !is_silent && self.stepped_until < Some(time) {
            self.flowed.get_or_insert(time);
        }
        flows
    }
}

fn is_zero(count: &GroupedPoint) -> bool {
    count.point.fields.get("emitted").and_then(Value::as_float) == Some(0.0)
}

/// The value of [`OutageWatch::grace`].
fn grace(interval: Duration, fires_only_on_silence: bool, start: &StartContext<'_>) -> Duration {
    let writers = start.plan.writer_delay(start.settings).0;
    let two_intervals = interval.0.saturating_mul(2);
    if start.plan.task_type() == TaskType::Batch {
        // Queries wait for the writers, and may then ask for the data of the previous interval.
        return Duration(two_intervals.saturating_add(writers));
    }

    // Both the interval and the lateness are meant to span two flushes of a writer.
    let flush = interval.max(start.lateness()).0 / 2;
    let held = if start.plan.combines_series() { start.lateness().0 } else { 0 };
    let returned = flush.saturating_add(held).min(two_intervals).max(writers);
    let undisturbed = interval.0.saturating_add(writers);
    Duration(if fires_only_on_silence { returned } else { returned.max(undisturbed) })
}
