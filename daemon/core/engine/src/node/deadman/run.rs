//! The running `deadman`: an alert node whose points are counts.
//!
//! It differs from a plain alert node in three ways:
//!
//! - It ignores the counts that an InfluxDB outage has distorted, and reports the outage instead.
//! - A count doesn't show that its group has data, so it doesn't restart the timer of `.expire()`.
//! - Members may count differently, so it is more careful about correcting its topics.

use std::sync::Arc;

use alert::TopicLevels;
use model::{Duration, Group, Str, Time};

use super::Deadman;
use super::influxdb_outage::{OUTAGE_ID_PREFIX, OutageWatch};
use crate::graph::Out;
use crate::message::GroupedPoint;
use crate::node::alert::{Alert, AlertNode};
use crate::node::{RunningNode, StartContext};
use crate::size::Measurement;
use crate::snapshot::codec::{Decoded, Decoder};
use crate::snapshot::{Resumption, SavedFields};
use crate::task::StateVisitor;
use crate::{Agreement, ClockStep, Failure};

pub(crate) struct DeadmanNode {
    /// Judges the counts, and raises the alerts about silent groups.
    alert: AlertNode,
    outage: OutageWatch,
    /// True if the script sets no `id`.
    has_default_id: bool,
    /// Until a `deadman` gets its first point, its counts have no tags and raise an alert without
    /// tags. True if the next count with tags must end that alert, in case it is still firing.
    checks_no_data: bool,
}

impl DeadmanNode {
    /// Starts `alert`, with the templates of `[deadman]` unless the script has set its own.
    pub(in crate::node) fn start(
        deadman: &Deadman,
        mut alert: Alert,
        start: &StartContext<'_>,
    ) -> Result<Self, String> {
        let defaults = &start.settings.deadman;
        let has_default_id = alert.id.is_none();
        alert.id.get_or_insert_with(|| deadman.fill_in(&defaults.id));
        alert.message.get_or_insert_with(|| deadman.fill_in(&defaults.message));
        let alert = Arc::new(alert);
        Ok(Self {
            alert: AlertNode::start(Arc::clone(&alert), start)?,
            outage: OutageWatch::start(deadman, &alert, start)?,
            has_default_id,
            checks_no_data: true,
        })
    }

    /// See [`crate::Task::report_outage`].
    pub(crate) fn report_outage(&mut self, out: &mut Out<'_>) {
        self.outage.report_ongoing(out);
    }

    /// See [`crate::Task::set_sending`].
    pub(crate) fn sending_changed(&mut self, out: &mut Out<'_>) {
        self.outage.alert.sending_changed(out);
        self.alert.sending_changed(out);
    }

    /// See [`crate::Task::compare_levels`].
    pub(crate) fn compare_levels(
        &mut self,
        levels: &TopicLevels,
        agreement: Agreement,
        out: &mut Out<'_>,
    ) {
        // Members may count the same write in different intervals.
        let agreement = match agreement {
            Agreement::Always | Agreement::AfterData => Agreement::AfterData,
            Agreement::FedLocally => Agreement::FedLocally,
        };
        self.outage.alert.keep_firing_ids(levels, |id| id.starts_with(OUTAGE_ID_PREFIX));
        if self.has_default_id {
            self.alert.keep_firing_ids(levels, |id| !id.starts_with(OUTAGE_ID_PREFIX));
        }
        self.outage.alert.compare_levels(levels, agreement, out);
        self.alert.compare_levels(levels, agreement, out);
        if agreement == Agreement::FedLocally {
            // A host that is silent here may be writing to another member.
            self.alert.correct_only_to_ok();
        }
        self.checks_no_data = true;
    }
}

impl RunningNode for DeadmanNode {
    fn point(&mut self, count: &GroupedPoint, out: &mut Out<'_>) {
        if self.outage.is_stretched(count) {
            return;
        }
        if !self.outage.admits(count, &self.alert, out) {
            // Another member may have evaluated this count.
            self.alert.forget_level(&count.group);
            return;
        }
        if self.checks_no_data && !count.point.tags.is_empty() {
            self.checks_no_data = false;
            self.alert.end_untagged_alert(count.view(), out);
        }
        self.alert.evaluate(count, out);

        // A gap counts late points at their own times, so it can lack a silence that was reported
        // before a crash. The first count after that event must still end it.
        if out.sending().is_gap() && self.alert.has_event_since(count.view(), count.point.time, out)
        {
            self.alert.defer_to_topics(&count.group);
        }
    }

    fn clock_stepped(&mut self, step: ClockStep) {
        self.alert.clock_stepped(step);
        self.outage.clock_stepped(step);
    }

    fn save(&self) -> SavedFields {
        let mut fields = self.outage.alert.save();
        fields.extend(self.alert.save());
        fields
    }

    fn restore(&mut self, from: &mut Decoder<'_>) -> Decoded<()> {
        self.outage.alert.restore(from)?;
        self.alert.restore(from)
    }

    fn measure(&self, measurement: &mut Measurement) {
        self.outage.alert.measure(measurement);
        self.alert.measure(measurement);
    }

    fn resume(&mut self, resumption: &Resumption<'_>) {
        self.outage.alert.resume(resumption);
        self.alert.resume(resumption);
    }

    fn as_alert(&self) -> Option<&AlertNode> {
        Some(&self.alert)
    }

    fn as_alert_mut(&mut self) -> Option<&mut AlertNode> {
        Some(&mut self.alert)
    }

    fn as_deadman_mut(&mut self) -> Option<&mut Self> {
        Some(self)
    }

    // The remaining methods only forward to the alert node. `batch` is not among them, because
    // counts are always points.

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        self.alert.barrier(group, time, out);
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.alert.delete_group(group, out);
    }

    fn wakes_at(&self) -> Option<Time> {
        self.alert.wakes_at()
    }

    fn wake(&mut self, out: &mut Out<'_>) {
        self.alert.wake(out);
    }

    fn rewind(&mut self, group: &Group, by: Duration) {
        self.alert.rewind(group, by);
    }

    fn reserved(&self) -> usize {
        self.alert.reserved()
    }

    fn needs_group(&self, group: &Group) -> bool {
        self.alert.needs_group(group)
    }

    fn drop_caches(&mut self) {
        self.alert.drop_caches();
    }

    fn forget_group(&mut self, id: &str, out: &mut Out<'_>) -> Option<Time> {
        self.alert.forget_group(id, out)
    }

    fn cardinality(&self) -> usize {
        self.alert.cardinality()
    }

    fn counters(&self) -> Vec<(&'static str, i64)> {
        self.alert.counters()
    }

    fn failure(&self, node: &Str) -> Option<Failure> {
        self.alert.failure(node)
    }

    fn visit_states(&self, now: Time, visit: StateVisitor<'_>) {
        self.alert.visit_states(now, visit);
    }
}
