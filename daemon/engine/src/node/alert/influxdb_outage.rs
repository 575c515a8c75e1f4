//! `deadman` during an InfluxDB outage: one event reports the outage, and silent groups are not
//! reported.
//!
//! A count is ignored if InfluxDB did not respond during its interval or the previous one, whose
//! data a batch query may have requested. In a stream task, outages shorter than a tenth of the
//! interval are ignored, and so are those that only this member has, because the task copies the
//! counts of another one then. If points keep arriving without InfluxDB, counts are evaluated as
//! usual, so a dead host cannot go unreported forever.

use model::{Duration, Group, Point, Str, Tags, Time, Value};

use super::Alert;
use super::run::AlertNode;
use crate::graph::Out;
use crate::message::GroupedPoint;
use crate::node::{RunningNode as _, StartContext};
use crate::{Outage, TaskInput};

/// The field with the reason for the outage; empty if there is none.
const REASON: &str = "influxdb";

const MESSAGE: &str = "{{ if eq .Level \"OK\" }}Deadman alerts have resumed\
    {{ else }}InfluxDB is unavailable. Deadman alerts are on hold until it is back: {{ .Fields.influxdb }}{{ end }}";

/// Decides which point counts of a `deadman` are evaluated.
pub(super) struct OutageWatch {
    interval: Duration,
    input: TaskInput,
    /// Raises the events about InfluxDB, with the same handlers.
    pub(super) alert: AlertNode,
    /// The time of the last count passed to `alert`.
    reported: Option<Time>,
    /// When points first arrived although InfluxDB had been down for a whole interval.
    flowed: Option<Time>,
}

impl OutageWatch {
    /// Returns `None` unless `deadman` is the alert of a `deadman` call.
    pub(super) fn start(deadman: &Alert, start: &StartContext<'_>) -> Result<Option<Self>, String> {
        let Some((node, interval)) = deadman.watched.clone() else { return Ok(None) };
        let is_down =
            tick::parse_lambda(&format!("\"{REASON}\" != ''")).map_err(|e| e.to_string())?;
        let alert = Alert {
            conditions: [None, None, Some(is_down)],
            id: Some(format!("InfluxDB:{node} for task '{}'", start.settings.task_id).into()),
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
        Ok(Some(Self { interval, input, alert, reported: None, flowed: None }))
    }

    /// True if the count should be evaluated.
    pub(super) fn admits(&mut self, count: &GroupedPoint, out: &mut Out<'_>) -> bool {
        let Point { time, fields, .. } = &*count.point;
        let is_silent = fields.get("emitted").and_then(Value::as_float) == Some(0.0);
        let began = time.minus(self.interval);
        // In a batch task, a single failed query makes all counts 0.
        let matters = |outage: &Outage| {
            let length = outage.end.unwrap_or(*time).since(outage.reached_elsewhere);
            matches!(self.input, TaskInput::Queries(_)) || length >= Duration(self.interval.0 / 10)
        };
        let outage = out.outage(&self.input, began.minus(self.interval)).filter(matters);
        let reason = outage
            .and_then(|outage| self.reason_to_ignore(outage, *time, is_silent))
            .unwrap_or_default();
        let admitted = reason.is_empty();
        if (admitted || is_silent) && self.reported != Some(*time) {
            self.reported = Some(*time);
            let fields = fields.with(REASON.into(), Value::Str(reason));
            let point = Point { tags: Tags::empty(), fields, ..(*count.point).clone() };
            self.alert.point(&GroupedPoint { point: point.into(), group: Group::none() }, out);
        }
        admitted
    }

    /// The reason for ignoring the count at `time`, or `None` if points keep arriving in spite of
    /// the outage. Updates `flowed`.
    fn reason_to_ignore(&mut self, outage: Outage, time: Time, is_silent: bool) -> Option<Str> {
        let lasts = outage.end.is_none() && outage.since <= time.minus(self.interval);
        // Points from the last interval of an outage may only show that InfluxDB was back.
        let is_before_end = |at: Time| outage.end.is_some_and(|end| at.plus(self.interval) < end);
        self.flowed = self.flowed.filter(|at| *at > outage.since && (lasts || is_before_end(*at)));
        let flows = self.flowed.is_some_and(|at| at < time);
        if lasts && !is_silent {
            self.flowed.get_or_insert(time);
        }
        (!flows).then_some(outage.why)
    }
}
