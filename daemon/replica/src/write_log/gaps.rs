//! Finds gaps: times in which no member gets the writes that InfluxDB has.
//!
//! While a database is silent, each member *probes* InfluxDB for newer points. A gap is logged as a write that all
//! members have missed. So their tasks fall behind, one of them reads the points, and the others copy its state.

use rpc::WriteKind;

use crate::Instant;
use crate::timing::{GRACE, PROBE_AFTER, TRUSTED, UNWATCHED};

/// The outcome of a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// InfluxDB has no points that this member lacks, or would not say.
    Nothing,
    Unreachable,
    /// It has points that have not arrived.
    Gap,
}

/// What is known about the subscription to a database that tasks read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Watch {
    /// The last write to any member, or the last probe.
    checked: Instant,
    /// The last write to this member, and to any other one.
    heard: Instant,
    heard_elsewhere: Instant,
    /// Until then, nothing is missing that was not logged as a gap.
    complete: Instant,
    /// Writes may be getting lost. The next one that arrives ends a gap.
    pub(super) is_broken: bool,
    /// When the last gap began.
    pub(super) gap_began: Option<Instant>,
}

impl Watch {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            checked: now,
            heard: now,
            heard_elsewhere: now,
            complete: now,
            is_broken: false,
            gap_began: None,
        }
    }

    /// Returns true if the database should be probed now.
    pub(super) fn poll_probe(&mut self, now: Instant, has_contact: bool) -> bool {
        if has_contact && self.heard + GRACE < self.heard_elsewhere {
            // This member would take the writes that only it has missed for a gap.
            self.checked = now;
            self.complete = now;
        }
        self.checked + PROBE_AFTER <= now
    }

    pub(super) fn handle_probe(&mut self, now: Instant, probe: Probe) {
        self.checked = now;
        match probe {
            Probe::Nothing if self.is_broken => {}
            Probe::Nothing => self.complete = now,
            Probe::Unreachable => self.is_broken = true,
            Probe::Gap => self.note_gap(now),
        }
    }

    /// Notes a write of the subscription here. Returns true if it ends a gap.
    pub(super) fn handle_write(&mut self, now: Instant) -> bool {
        let ends_gap = self.is_broken || self.checked + UNWATCHED < now;
        if ends_gap {
            self.note_gap(now);
        }
        self.checked = now;
        self.heard = now;
        self.complete = now;
        self.is_broken = false;
        ends_gap
    }

    /// Notes an entry in the log of another member.
    pub(super) fn handle_other(&mut self, at: Instant, kind: WriteKind) {
        match kind {
            WriteKind::Local | WriteKind::Cluster => return,
            WriteKind::Subscription => self.heard_elsewhere = self.heard_elsewhere.max(at),
            // A write here has already ended that gap.
            WriteKind::Gap if at < self.heard => return,
            WriteKind::Gap => self.note_gap(at),
        }
        self.checked = self.checked.max(at);
    }

    fn note_gap(&mut self, end: Instant) {
        self.is_broken = true;
        self.gap_began = Some(self.complete);
        self.complete = end;
    }

    /// Timers may run until this time. A `deadman` would otherwise take a gap for silence.
    pub(super) fn trusted_until(&self) -> Instant {
        self.checked + TRUSTED
    }
}
