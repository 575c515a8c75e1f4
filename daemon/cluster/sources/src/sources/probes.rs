//! Whether a silent database has a gap.
//!
//! [`WriteLog`] decides when to probe, because it knows the writes of all members. The points that
//! a probe finds get some time to arrive. If they don't, there is a gap, or, if they should have
//! been pushed, the member starts polling.

use std::time::Duration;

use engine::READ_OVERLAP;
use member::{Instant, Now};
use model::{Dbrp, Str, Time};
use replica::WriteLog;
use rpc::WriteKind;

use super::polls::IN_BUFFER;
use super::{Notice, Output, Sources};
use crate::probe::Known;
use crate::{Findings, Probe};

/// A point that InfluxDB has stored reaches a healthy subscription within this time.
const IN_TRANSIT: Duration = Duration::from_millis(900);
/// How often to look whether the points that a probe has found have arrived.
const CHECK_INTERVAL: Duration = Duration::from_millis(300);
/// The pause after a probe is this many times as long as its queries took, which spares a large
/// InfluxDB.
const PAUSE_FACTOR: u32 = 10;

pub(super) enum Probing {
    /// No probe begins before this time.
    Resting(Instant),
    Querying {
        began: Instant,
        way: WriteKind,
    },
    Confirming(Confirmation),
}

impl Default for Probing {
    fn default() -> Self {
        Self::Resting(Instant::START)
    }
}

/// The wait for the points that a probe has found.
pub(super) struct Confirmation {
    missing: Vec<(Option<Str>, Time)>,
    next_check: Instant,
    deadline: Instant,
    /// The pause before the next probe.
    pause: Duration,
}

impl Probing {
    pub(super) fn next_check(&self) -> Option<Instant> {
        match self {
            Self::Confirming(confirmation) => Some(confirmation.next_check),
            Self::Resting(_) | Self::Querying { .. } => None,
        }
    }
}

impl Sources {
    pub(super) fn update_probes(&mut self, now: Now, log: &mut WriteLog) {
        let instant = Instant::from(now);
        let dbrps: Vec<_> = self.databases.keys().cloned().collect();
        for dbrp in &dbrps {
            self.confirm(instant, dbrp, log);
        }

        let with_way = |dbrp: Dbrp| self.way(&dbrp).map(|way| (dbrp, way));
        let ways: Vec<_> = dbrps.into_iter().filter_map(with_way).collect();
        // An idle task has to learn that InfluxDB has its last write, or it would not read a gap.
        if self.ways != ways {
            self.ways.clone_from(&ways);
            self.outputs.push_back(Output::CheckTasks);
        }

        let due = log.watch(instant, &ways);
        for (dbrp, way) in ways.into_iter().filter(|(dbrp, _)| due.contains(dbrp)) {
            if matches!(self.databases[&dbrp].probing, Probing::Resting(until) if until <= instant)
            {
                self.set_probing(&dbrp, Probing::Querying { began: instant, way });
                self.outputs.push_back(Output::Probe(self.plan_probe(now.wall, dbrp)));
            }
        }
    }

    fn set_probing(&mut self, dbrp: &Dbrp, probing: Probing) {
        self.databases.get_mut(dbrp).expect("only wanted databases are probed").probing = probing;
    }

    fn plan_probe(&self, now: Time, dbrp: Dbrp) -> Probe {
        let database = &self.databases[&dbrp];
        let mut probe = Probe {
            servers: self.servers_of(&dbrp),
            dbrp: dbrp.clone(),
            times: now..now,
            known: [].into(),
        };
        let mut longest_lag = model::Duration(0);
        let reads_all = database.measurements.contains(&None);
        for name in database.measurements.iter().filter(|name| name.is_none() || !reads_all) {
            let lag = self.newest.lag(&dbrp, name.as_ref(), now);
            let since = database.wanted_since.minus(lag);
            let until = self.newest.get(&dbrp, name.as_ref()).map_or(since, |time| time.max(since));
            let early = self.newest.early(&dbrp, name.as_ref());
            probe.known.insert(name.clone(), Known { until, early });
            probe.times.start = probe.times.start.min(until);
            longest_lag = longest_lag.max(lag);
        }
        probe.times.start = probe.times.start.max(now.minus(READ_OVERLAP).minus(longest_lag));
        probe
    }

    /// Handles the result of an [`Output::Probe`]. `findings` is `None` if it has failed.
    pub fn handle_probe(
        &mut self,
        now: Instant,
        dbrp: &Dbrp,
        findings: Option<Findings>,
        log: &mut WriteLog,
    ) {
        let probing = self.databases.get(dbrp).map(|database| &database.probing);
        let Some(&Probing::Querying { began, way }) = probing else { return };
        let pause = Probe::TIME_LIMIT.min(now.since(began) * PAUSE_FACTOR);

        let Some(Findings { missing, early }) = findings else {
            let is_outage = !self.unreachable().is_empty();
            let result =
                if is_outage { replica::Probe::Unreachable } else { replica::Probe::Nothing };
            self.end_probe(now, dbrp, result, pause, log);
            return;
        };
        for (name, time) in early {
            self.newest.advance(dbrp, name.as_ref(), time);
        }
        if missing.is_empty() {
            self.end_probe(now, dbrp, replica::Probe::Nothing, pause, log);
            return;
        }

        let deadline = now + if way == WriteKind::Subscription { IN_TRANSIT } else { IN_BUFFER };
        let confirmation =
            Confirmation { missing, next_check: now + CHECK_INTERVAL, deadline, pause };
        self.set_probing(dbrp, Probing::Confirming(confirmation));
    }

    /// Ends a [`Confirmation`] if its points have arrived, or if they are overdue.
    fn confirm(&mut self, now: Instant, dbrp: &Dbrp, log: &mut WriteLog) {
        let probing = self.databases.get_mut(dbrp).map(|database| &mut database.probing);
        let Some(Probing::Confirming(confirmation)) = probing else { return };
        if now < confirmation.next_check {
            return;
        }
        confirmation.next_check = now + CHECK_INTERVAL;
        let pause = confirmation.pause;

        let has_arrived = |(name, time): &(Option<Str>, Time)| {
            self.newest.get(dbrp, name.as_ref()) >= Some(*time)
        };
        if confirmation.missing.iter().all(has_arrived) {
            self.end_probe(now, dbrp, replica::Probe::Nothing, pause, log);
            return;
        }
        let is_known_gap = log.is_broken(dbrp);
        if now < confirmation.deadline && !is_known_gap {
            return;
        }

        // The next probe looks for points after these.
        for (name, time) in &confirmation.missing {
            self.newest.advance(dbrp, name.as_ref(), *time);
        }
        if !is_known_gap {
            self.notify(Notice::Gap(dbrp.clone()));
        }
        self.end_probe(now, dbrp, replica::Probe::Gap, pause, log);
    }

    fn end_probe(
        &mut self,
        now: Instant,
        dbrp: &Dbrp,
        result: replica::Probe,
        pause: Duration,
        log: &mut WriteLog,
    ) {
        self.set_probing(dbrp, Probing::Resting(now + pause));
        // A probe that began before this member was isolated must not prolong its polls.
        if result == replica::Probe::Gap && !self.has_subscription(dbrp) && !log.is_polled(dbrp) {
            log.start_polling(dbrp);
        } else {
            log.handle_probe(now, dbrp, result);
        }
    }
}
