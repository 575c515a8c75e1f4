//! Records for the checks which events follow from the writes, and when some member had all points.

use std::sync::Arc;

use super::{Happening, World};
use crate::observed::AUDIT_INTERVAL;
use crate::rules::{DEADMAN_INTERVAL, MEMORY};
use crate::write::{Inflow, SPREAD, Write};

/// The engine neither orders points that are further ahead of its clock, nor drops their repeats.
const MAX_AHEAD: model::Duration = model::Duration::from_secs(600);

impl World {
    /// Notes a write that all members should get.
    pub(super) fn note_accepted(&mut self, write: &Write) {
        let Write { sent, ref batch, .. } = *write;
        self.data_mut().truths.values_mut().for_each(|truth| truth.handle_batch(sent, batch));
        self.take_expected();
        for node in &mut self.nodes {
            node.awaited.push(write.clone());
        }
    }

    /// Notes what a write that arrives at a host means for the states of its tasks.
    pub(super) fn note_arrived(&mut self, n: usize, write: &Write) {
        let now = self.now;
        let node = &mut self.nodes[n];
        node.awaited.retain(|awaited| !Arc::ptr_eq(&awaited.batch, &write.batch));
        let of_host = node.awaited.iter().filter(|awaited| awaited.batch.host == write.batch.host);
        let oldest = of_host.map(|awaited| awaited.batch.time()).min();
        let overtaken = oldest.filter(|time| *time < write.batch.time());
        let is_late = now > write.sent + SPREAD;
        for task in node.runner.tasks.values_mut() {
            if is_late {
                task.late_write = Some(task.late_write.unwrap_or(write.sent).min(write.sent));
                task.check_late_write(&mut self.number);
            }
            let provenance = &mut task.provenance;
            let is_unordered = overtaken.is_some_and(|time| time < provenance.regular_from);
            if is_unordered {
                provenance.ordered_from = now + MEMORY;
            }
            if is_unordered || node.skew < -MAX_AHEAD.0 {
                provenance.begin_generation(&mut self.number);
            }
            if is_unordered || is_late || node.inflow == Inflow::Dropped {
                provenance.note_missed(now);
            }
        }
    }

    /// Runs at each multiple of [`AUDIT_INTERVAL`].
    pub(super) fn audit(&mut self) {
        let now = self.now;
        self.schedule(AUDIT_INTERVAL, Happening::Audit);
        if now.as_nanos().is_multiple_of(DEADMAN_INTERVAL.as_nanos()) {
            self.data_mut().truths.values_mut().for_each(|truth| truth.count_beats(now));
            self.take_expected();
        }
        (0..self.nodes.len()).for_each(|n| self.note_complete(n));
    }

    fn take_expected(&mut self) {
        let truths = self.data_mut().truths.values_mut();
        let events: Vec<_> = truths.flat_map(|truth| truth.events.drain(..)).collect();
        for (name, expected) in events {
            self.say(|| format!("the data gives {name}"));
            self.check_watched(&expected.task);
            self.observed.expected.insert(name, expected);
        }
    }

    fn note_complete(&mut self, n: usize) {
        // A member needs its disk and the handlers of the cluster to send anything.
        let can_send = self.has_cluster(n) && !self.nodes[n].disk.full;
        let start = self.data_mut().fleet.start;
        let node = &mut self.nodes[n];
        let is_missed = |write: &mut Write| write.sent + SPREAD < self.now;
        let missed = node.awaited.extract_if(.., is_missed).count();
        let is_reachable = node.is_up() && !self.network.offline.contains(&n);
        for (id, task) in &mut node.runner.tasks {
            if missed > 0 || !is_reachable || node.skew != 0 {
                task.provenance.note_missed(self.now);
            }
            // A member drops the events of a task that is filling its windows anew.
            let is_warm = task.replica.progress().is_warm || task.provenance.complete_from < start;
            if task.provenance.complete_from <= self.now && is_warm && can_send {
                let complete = self.observed.complete.entry(id.clone()).or_default();
                let since = complete.entry(self.now).or_insert(self.now);
                *since = task.provenance.complete_from.min(*since);
            }
        }
    }
}
