//! `deadman` during an InfluxDB outage: silent groups are not reported, and one event reports an
//! outage that has lasted for a whole interval.
//!
//! Counts are ignored until writers have had the time to return. In a stream task, outages shorter
//! than a tenth of the interval do not matter, and nor do those that only this member has, because
//! the task copies the counts of another one then. If points keep arriving without InfluxDB, counts
//! are evaluated as usual, so a dead host cannot go unreported forever.

use model::{Duration, Group, Point, Str, Tags, Time, Value};

use super::Alert;
use super::run::AlertNode;
use crate::graph::Out;
use crate::message::GroupedPoint;
use crate::node::{RunningNode as _, StartContext};
use crate::{Outage, TaskInput};

/// The field with the reason for the outage; empty if there is none.
const REASON: &str = "influxdb";

const MESSAGE: &str = "{{ if eq .Level \"OK\" }}InfluxDB is back, or points arrive without it\
    {{ else }}InfluxDB is unavailable. Deadman alerts are on hold until it is back: {{ .Fields.influxdb }}{{ end }}";

/// Decides which point counts of a `deadman` are evaluated.
pub(super) struct OutageWatch {
    interval: Duration,
    /// A group can be reported as silent when InfluxDB has been back for this long.
    grace: Duration,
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
    /// The first count of zero that was ignored since one was evaluated.
    ignored_since: Option<Time>,
}

impl OutageWatch {
    /// Returns `None` unless `deadman` is the alert of a `deadman` call.
    pub(super) fn start(deadman: &Alert, start: &StartContext<'_>) -> Result<Option<Self>, String> {
        let Some((node, interval)) = deadman.watched.clone() else { return Ok(None) };
        let is_down =
            tick::parse_lambda(&format!("\"{REASON}\" != ''")).map_err(|e| e.to_string())?;
        let id = Str::from(format!("InfluxDB:{node} for task '{}'", start.settings.task_id));
        let audience = if deadman.handlers.is_empty() { deadman.topic.clone() } else { id.clone() };
        let alert = Alert {
            conditions: [None, None, Some(is_down)],
            id: Some(id.clone()),
            message: Some(MESSAGE.into()),
            state_changes_only: true,
            topic: deadman.topic.clone(),
            handlers: deadman.handlers.clone(),
            no_recoveries: deadman.no_recoveries,
            additions: deadman.additions.clone(),
            ..Alert::new()
        };
        let alert = AlertNode::start(alert.into(), start)?;
        let input = start.plan.input(start.settings);
        Ok(Some(Self {
            interval,
            grace: grace(interval, &input, start),
            input,
            id,
            audience,
            alert,
            reported: None,
            flowed: None,
            ignored_since: None,
        }))
    }

    /// True if the count should be evaluated.
    pub(super) fn admits(&mut self, count: &GroupedPoint, out: &mut Out<'_>) -> bool {
        let Point { time, fields, .. } = &*count.point;
        let is_silent = fields.get("emitted").and_then(Value::as_float) == Some(0.0);
        // In a batch task, a single failed query makes all counts 0.
        let matters = |outage: &Outage| {
            let length = outage.end.unwrap_or(*time).since(outage.reached_elsewhere);
            matches!(self.input, TaskInput::Queries(_)) || length >= Duration(self.interval.0 / 10)
        };
        // A count that is merely low may lack the points of any part of its interval.
        let reach = if is_silent { self.grace } else { self.grace.max(self.interval) };
        let outage = out.outage(&self.input, time.minus(reach)).filter(matters);
        let Some(outage) = outage.filter(|outage| !self.is_bypassed(outage, *time, is_silent))
        else {
            self.ignored_since = None;
            self.report(count, Str::default(), out);
            return true;
        };

        if is_silent {
            self.ignored_since.get_or_insert(*time);
        }
        // One short outage after another keeps a `deadman` on hold, too.
        let keeps_failing = self
            .ignored_since
            .is_some_and(|since| since.plus(self.interval).plus(self.grace) < outage.since);
        if is_silent && (keeps_failing || self.is_long(&outage, *time)) {
            self.report(count, outage.why, out);
        } else if outage.end.is_some() && !keeps_failing {
            self.report(count, Str::default(), out);
        }
        false
    }

    /// Reports once for each interval why InfluxDB is unavailable. An empty reason ends the alert.
    fn report(&mut self, count: &GroupedPoint, reason: Str, out: &mut Out<'_>) {
        let Point { time, fields, .. } = &*count.point;
        if self.reported.replace(*time) == Some(*time) {
            return;
        }
        if !reason.is_empty() && !out.claim_outage_report(&self.audience, &self.id) {
            // Other members may have chosen this node, so restore the level from the topics later.
            self.alert.forget_level(&Group::none());
            return;
        }
        let fields = fields.with(REASON.into(), Value::Str(reason));
        let point = Point { tags: Tags::empty(), fields, ..(*count.point).clone() };
        self.alert.point(&GroupedPoint { point: point.into(), group: Group::none() }, out);
    }

    /// True if the outage goes on, and has lasted for the whole interval that ends at `time`.
    fn is_long(&self, outage: &Outage, time: Time) -> bool {
        outage.end.is_none() && outage.since <= time.minus(self.interval)
    }

    /// True if points keep arriving in spite of the outage. Updates `flowed`.
    fn is_bypassed(&mut self, outage: &Outage, time: Time, is_silent: bool) -> bool {
        let lasts = self.is_long(outage, time);
        // Points from the last interval of an outage may only show that InfluxDB was back.
        let is_before_end = |at: Time| outage.end.is_some_and(|end| at.plus(self.interval) < end);
        self.flowed = self.flowed.filter(|at| *at > outage.since && (lasts || is_before_end(*at)));
        let flows = self.flowed.is_some_and(|at| at < time);
        if lasts && !is_silent {
            self.flowed.get_or_insert(time);
        }
        flows
    }
}

/// The value of [`OutageWatch::grace`].
fn grace(interval: Duration, input: &TaskInput, start: &StartContext<'_>) -> Duration {
    let longest = Duration(interval.0.saturating_mul(2));
    if matches!(input, TaskInput::Queries(_)) {
        // A query may ask for the data of the previous interval.
        return longest;
    }
    // Both the interval and the lateness are meant to span two flushes of a writer.
    let flush = interval.max(start.lateness()).0 / 2;
    let combines = start.plan.stages().iter().flatten().flatten().any(|role| role.combines);
    let wait = if combines { start.lateness().0 } else { 0 };
    Duration(flush + wait).min(longest)
}
