//! Finds gaps: times in which no member gets the writes that InfluxDB has.
//!
//! While a database is silent, each member *probes* InfluxDB for newer points. A gap is logged as a write that all
//! members have missed. So their tasks fall behind, one of them reads the points, and the others copy its state.

use std::collections::BTreeSet;
use std::time::Duration;

use rpc::WriteKind;

use super::{Dbrp, GRACE, Logged, WriteLog, fingerprint};

/// A database is probed when it has been silent for this long. Writes every second cause no probes.
const PROBE_AFTER: Duration = Duration::from_millis(1500);
/// The timers of tasks run for this long after the last write or probe. Then they wait for the next one.
const TRUSTED: Duration = Duration::from_secs(2);
/// A longer time without a write or a probe means that the process did not run.
const UNWATCHED: Duration = Duration::from_secs(15);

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
    checked: Duration,
    /// The last write to this member, and to any other one.
    heard: Duration,
    heard_elsewhere: Duration,
    /// Until then, nothing is missing that was not logged as a gap.
    complete: Duration,
    /// Writes may be getting lost. The next one that arrives ends a gap.
    is_broken: bool,
    /// When the last gap began.
    gap_began: Option<Duration>,
}

impl Watch {
    fn new(now: Duration) -> Self {
        let (is_broken, gap_began) = Default::default();
        Self { checked: now, heard: now, heard_elsewhere: now, complete: now, is_broken, gap_began }
    }

    fn note_gap(&mut self, end: Duration) {
        self.gap_began = Some(std::mem::replace(&mut self.complete, end));
    }
}

impl WriteLog {
    /// Sets the databases that tasks read from subscriptions. Returns those to probe now, for
    /// [`WriteLog::handle_probe`].
    pub fn watch(&mut self, now: Duration, dbrps: &[Dbrp]) -> Vec<Dbrp> {
        let indexes: BTreeSet<usize> = dbrps.iter().map(|dbrp| self.index_of(dbrp)).collect();
        let has_contact = self.contact.has_peers() && !self.contact.is_cut_off();
        let mut due = Vec::new();
        for (index, writes) in self.writes.iter_mut().enumerate() {
            if !indexes.contains(&index) {
                writes.watch = None;
                continue;
            }
            let watch = writes.watch.get_or_insert(Watch::new(now));
            if has_contact && watch.heard + GRACE < watch.heard_elsewhere {
                // This member would take the writes that only it has missed for a gap. The others probe.
                watch.checked = now;
                watch.complete = now;
            } else if watch.checked + PROBE_AFTER <= now {
                due.push(writes.dbrp.clone());
            }
        }
        due
    }

    pub fn handle_probe(&mut self, now: Duration, dbrp: &Dbrp, probe: Probe) {
        let index = self.index_of(dbrp);
        let Some(watch) = &mut self.writes[index].watch else { return };
        watch.checked = now;
        match probe {
            Probe::Nothing if watch.is_broken => {}
            Probe::Nothing => watch.complete = now,
            Probe::Unreachable => watch.is_broken = true,
            Probe::Gap => {
                watch.is_broken = true;
                let fingerprint = self.add_gap(now, index);
                self.last.number += 1;
                let number = self.last.number;
                self.writes[index].last_shared = number;
                let logged = Logged { number, fingerprint, arrived: now, kind: WriteKind::Gap };
                self.own.push_back((logged, index));
                self.contact.note_write(now);
            }
        }
    }

    /// True from the probe that finds a gap, or no InfluxDB, until the next write.
    pub fn is_broken(&self, dbrp: &Dbrp) -> bool {
        self.watches(std::slice::from_ref(dbrp)).any(|watch| watch.is_broken)
    }

    /// Notes a write of a subscription here. If it ends a gap, tasks get the points of the gap first.
    pub(super) fn note_heard(&mut self, now: Duration, index: usize) {
        let Some(watch) = self.writes[index].watch else { return };
        if watch.is_broken || watch.checked + UNWATCHED < now {
            // Each member notices this by itself. If only this one has lost writes, the others must not be disturbed.
            self.add_gap(now, index);
        }
        if let Some(watch) = &mut self.writes[index].watch {
            watch.checked = now;
            watch.heard = now;
            watch.complete = now;
            watch.is_broken = false;
        }
    }

    /// Notes an entry in the log of another member.
    pub(super) fn note_heard_elsewhere(&mut self, at: Duration, index: usize, kind: WriteKind) {
        let Some(watch) = &mut self.writes[index].watch else { return };
        match kind {
            WriteKind::Local | WriteKind::Cluster => return,
            WriteKind::Subscription => watch.heard_elsewhere = watch.heard_elsewhere.max(at),
            // A write here has already ended that gap.
            WriteKind::Gap if at < watch.heard => return,
            WriteKind::Gap => {
                watch.is_broken = true;
                watch.note_gap(at);
            }
        }
        watch.checked = watch.checked.max(at);
    }

    /// Notes that this member lacks the writes of a gap. Returns the fingerprint that stands for them.
    fn add_gap(&mut self, now: Duration, index: usize) -> u64 {
        let writes = &mut self.writes[index];
        let fingerprint = fingerprint(&writes.dbrp, self.last.log ^ now.as_nanos() as u64, &[]);
        writes.is_shared = true;
        writes.watch.iter_mut().for_each(|watch| watch.note_gap(now));
        self.remember(now, index, fingerprint).is_gap = true;
        self.set_overdue(now, fingerprint, now);
        fingerprint
    }

    /// True if this stands for the writes of a gap.
    pub(crate) fn is_gap(&self, fingerprint: u64) -> bool {
        self.known.get(&fingerprint).is_some_and(|known| known.is_gap)
    }

    fn watches<'a>(&'a self, dbrps: &'a [Dbrp]) -> impl Iterator<Item = &'a Watch> {
        self.writes_to(dbrps).filter_map(|writes| writes.watch.as_ref())
    }

    /// When the last gap in these databases began.
    pub(crate) fn gap_began(&self, dbrps: &[Dbrp]) -> Option<Duration> {
        self.watches(dbrps).filter_map(|watch| watch.gap_began).max()
    }

    /// Timers may run until this time. A `deadman` would otherwise take a gap for silence.
    pub(crate) fn trusted_until(&self, dbrps: &[Dbrp]) -> Duration {
        self.watches(dbrps).map(|watch| watch.checked + TRUSTED).min().unwrap_or(Duration::MAX)
    }

    /// True if some timers wait for a probe.
    pub(super) fn awaits_probe(&self, now: Duration) -> bool {
        let mut watches = self.writes.iter().filter_map(|writes| writes.watch.as_ref());
        watches.any(|watch| watch.checked + TRUSTED <= now)
    }
}
