//! Records for the checks which events follow from the writes, and when some member had all points.

use std::time::Duration;

use super::{Happening, World};
use crate::observed::AUDIT_INTERVAL;
use crate::rules::{DEADMAN_INTERVAL, MEMORY};
use crate::write::{SPREAD, Write};

impl World {
    /// Notes a write that all members should get.
    pub(super) fn note_accepted(&mut self, write: &Write) {
        let Write { sent, ref batch, .. } = *write;
        self.data_mut().truths.values_mut().for_each(|truth| truth.handle_batch(sent, batch));
        self.take_expected();
        for node in &mut self.nodes {
            node.awaited.push((batch.fingerprint, sent));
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
        let node = &mut self.nodes[n];
        let is_missed = |(_, sent): &mut (u64, Duration)| *sent + SPREAD < self.now;
        let missed = node.awaited.extract_if(.., is_missed).count();
        let is_reachable = node.is_up() && !self.network.offline.contains(&n);
        for (id, task) in &mut node.runner.tasks {
            if missed > 0 || !is_reachable || node.skew != 0 {
                task.provenance.complete_from = self.now + MEMORY;
            }
            if task.provenance.complete_from <= self.now && can_send {
                self.observed.complete.entry(id.clone()).or_default().insert(self.now);
            }
        }
    }
}
