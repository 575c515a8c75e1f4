//! Finds gaps: times in which no member gets the writes that InfluxDB has.
//!
//! When a database is silent for longer than usual, each member *probes* InfluxDB for newer points.
//! If it finds any, it logs a write that all members have missed. So their tasks fall behind, one
//! of them reads the points, and the others copy its state.

use std::ops::Range;
use std::time::Duration;

use rpc::WriteKind;

use crate::Instant;
use crate::timing::{
    COMPARE_INTERVAL, GRACE, MAX_PROBE_INTERVAL, MAX_WAIT, MIN_PROBE_INTERVAL, NEXT_READ,
};

/// The outcome of a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// InfluxDB has no points that this member lacks, or would not say.
    Nothing,
    Unreachable,
    /// InfluxDB has points that have not arrived.
    Gap,
}

/// What is known about the writes to a database that tasks read.
#[derive(Debug)]
pub(super) struct Watch {
    /// The way by which this member gets the writes that InfluxDB stores.
    pub(super) way: WriteKind,
    rhythm: Rhythm,
    /// The last write to any member, or the last probe that found something wrong.
    silent_since: Instant,
    /// True if a task waits for a probe, which then comes as soon as it can be conclusive.
    pub(super) is_urgent: bool,
    /// The last write to any member, or the last probe. It follows the clock while other members
    /// have had later writes than this one, because those members then do the probing.
    checked: Instant,
    /// The last write to this member.
    heard: Instant,
    /// The last write to any other member.
    heard_elsewhere: Instant,
    /// All writes before this time have reached some member, or belong to a gap that was logged.
    complete: Instant,
    /// Writes may be getting lost. The next one that arrives ends a gap.
    pub(super) is_broken: bool,
    /// When any member last found a gap, unless a write has come here since.
    gap_found: Option<Instant>,
    /// When the last gap began.
    pub(super) gap_began: Option<Instant>,
}

impl Watch {
    pub(super) fn new(now: Instant, way: WriteKind) -> Self {
        Self {
            way,
            rhythm: Rhythm::default(),
            silent_since: now,
            is_urgent: false,
            checked: now,
            heard: now,
            heard_elsewhere: now,
            complete: now,
            is_broken: false,
            gap_found: None,
            gap_began: None,
        }
    }

    /// Returns true if the database should be probed now.
    pub(super) fn poll_probe(&mut self, now: Instant, has_contact: bool) -> bool {
        if has_contact && self.heard + GRACE < self.heard_elsewhere {
            // Other members have had later writes. A probe from here would mistake those, which
            // only this member has missed, for a gap.
            self.checked = now;
            self.complete = now;
        }
        self.next_probe() <= now
    }

    fn next_probe(&self) -> Instant {
        let regular = self.next_regular_probe();
        if !self.is_urgent {
            return regular;
        }
        regular.min(self.conclusive_from().max(self.checked + MIN_PROBE_INTERVAL))
    }

    /// Probes begin when a silence is half as long again as usual, and get rarer while they find
    /// nothing wrong.
    fn next_regular_probe(&self) -> Instant {
        let unusual = self.silent_since + self.rhythm.usual * 3 / 2;
        let interval = unusual.since(self.checked).max(self.checked.since(self.silent_since) / 2);
        self.checked + interval.clamp(MIN_PROBE_INTERVAL, MAX_PROBE_INTERVAL)
    }

    /// When points were last seen: in a write to any member, or by a probe.
    fn last_points(&self) -> Instant {
        self.heard.max(self.heard_elsewhere).max(self.gap_found.unwrap_or_default())
    }

    /// From this time on, a probe that finds no points shows that there is no gap. An earlier one
    /// does not: it sees only newer times, and so misses a host that flushes points with the same
    /// times as the hosts before it.
    fn conclusive_from(&self) -> Instant {
        self.last_points() + NEXT_READ
    }

    pub(super) fn handle_probe(&mut self, now: Instant, probe: Probe) {
        self.checked = now;
        self.is_urgent &= now < self.conclusive_from();
        match probe {
            Probe::Nothing if self.is_broken => {}
            Probe::Nothing => self.complete = now,
            // Only a subscription loses writes then. Direct writers try again, and may even reach
            // the members without InfluxDB.
            Probe::Unreachable if self.way != WriteKind::Subscription => {}
            Probe::Unreachable => self.note_broken(now),
            Probe::Gap => self.note_gap(now),
        }
    }

    /// Notes a write here that InfluxDB has. Returns true if it ends a gap.
    pub(super) fn handle_write(&mut self, now: Instant) -> bool {
        // If a probe is long overdue, the process did not run, and InfluxDB may have given up.
        let ends_gap = self.is_broken || self.next_regular_probe() + MAX_WAIT / 2 < now;
        if ends_gap {
            self.note_gap(now);
        } else {
            self.rhythm.add(self.heard..now);
        }

        self.silent_since = now;
        self.is_urgent = false;
        self.checked = now;
        self.heard = now;
        self.complete = now;
        self.is_broken = false;
        self.gap_found = None;
        ends_gap
    }

    /// Notes an entry in the log of another member.
    pub(super) fn handle_other(&mut self, at: Instant, kind: WriteKind) {
        match kind {
            // A write here has already ended that gap.
            WriteKind::Gap if at < self.heard => return,
            WriteKind::Gap => self.note_gap(at),
            _ if kind == self.way => self.heard_elsewhere = self.heard_elsewhere.max(at),
            _ => return,
        }
        self.checked = self.checked.max(at);
        self.silent_since = self.silent_since.max(at);
    }

    fn note_broken(&mut self, at: Instant) {
        self.is_broken = true;
        self.silent_since = self.silent_since.max(at);
        self.rhythm = Rhythm::default();
    }

    fn note_gap(&mut self, end: Instant) {
        self.note_broken(end);
        self.gap_began = Some(self.complete);
        self.gap_found = Some(end);
        self.complete = end;
    }

    /// The times up to which timers may fire.
    pub(super) fn trust(&self) -> Trust {
        // With this margin, a probe that is answered at once holds up no timer.
        let margin = 2 * COMPARE_INTERVAL;
        let timers = self.next_probe() + margin;
        if self.checked >= self.conclusive_from() {
            return Trust { timers, deadman: self.checked + MIN_PROBE_INTERVAL + margin };
        }

        // A gap may have begun after the last points, so a `deadman` waits for the next ones. While
        // a gap is known to go on, all timers do.
        let last_points = self.last_points();
        let timers = if self.gap_found.is_some() { last_points } else { timers };
        Trust { timers, deadman: last_points }
    }
}

/// The times after which timers wait for a write or a probe, so that they do not take a gap for
/// silence.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trust {
    pub(crate) timers: Instant,
    /// The earlier time that applies to a `deadman` that may be about to fire.
    pub(crate) deadman: Instant,
}

impl Trust {
    pub(crate) const FULL: Self = Self { timers: Instant::NEVER, deadman: Instant::NEVER };

    pub(super) fn min(self, other: Self) -> Self {
        Self { timers: self.timers.min(other.timers), deadman: self.deadman.min(other.deadman) }
    }
}

/// Learns how long the silences between the writes to a database are.
#[derive(Debug, Default)]
struct Rhythm {
    /// The longest recent silences, longest first. Each is kept for eight times its length.
    silences: Vec<Range<Instant>>,
    /// The length of the second longest silence. The longest may have been a fault.
    usual: Duration,
}

impl Rhythm {
    const MAX_SILENCES: usize = 8;

    fn add(&mut self, silence: Range<Instant>) {
        let now = silence.end;
        let length = |silence: &Range<Instant>| silence.end.since(silence.start);
        self.silences.retain(|silence| now < silence.end + 8 * length(silence));
        if length(&silence) > GRACE {
            let place = self.silences.partition_point(|other| length(other) > length(&silence));
            self.silences.insert(place, silence);
            self.silences.truncate(Self::MAX_SILENCES);
        }
        self.usual = self.silences.get(1).map_or_default(length);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds in which a database is probed that gets writes in the given seconds.
    fn probes(is_written: impl Fn(u64) -> bool, seconds: Range<u64>) -> Vec<u64> {
        let mut watch = Watch::new(Instant::START, WriteKind::Subscription);
        let mut probes = Vec::new();
        for second in 0..seconds.end {
            let now = Instant::START + Duration::from_secs(second);
            if is_written(second) {
                assert!(!watch.handle_write(now), "there is no gap");
            } else if watch.poll_probe(now, false) {
                watch.handle_probe(now, Probe::Nothing);
                probes.push(second);
            }
        }
        probes.retain(|second| seconds.contains(second));
        probes
    }

    #[test]
    fn writes_at_their_usual_pace_cause_at_most_one_probe_a_minute() {
        let cases: [(u64, &[u64]); 6] = [
            (1, &[0]),
            (10, &[0]),
            (10, &[0, 2, 5]),
            (10, &[0, 3, 5, 7, 9]),
            (60, &[0, 20]),
            (300, &[0]),
        ];
        for (interval, offsets) in cases {
            let probes =
                probes(|second| offsets.contains(&(second % interval)), 3 * interval..3600);
            assert!(
                probes.windows(2).all(|pair| pair[1] - pair[0] >= 60),
                "{interval}: {probes:?}"
            );
        }
    }

    #[test]
    fn an_unusual_silence_is_probed_at_once_and_then_less_often() {
        assert_eq!(probes(|second| second <= 100, 0..110), [102, 104, 106, 109]);
        let every_ten = |second: u64| second <= 100 && second.is_multiple_of(10);
        assert_eq!(probes(every_ten, 30..350), [115, 123, 135, 153, 180, 220, 280, 340]);
        let after_outage = |second| second <= 100 && !(50..90).contains(&second);
        assert_eq!(probes(after_outage, 90..103), [102]);
    }
}
