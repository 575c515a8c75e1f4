//! The InfluxDB that sends writes to all members, with the points that `rules.rs` reads.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use model::line_protocol::{self, Interner, Precision};
use model::{Point, Str, Time};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::rules::DBRP;

pub(crate) const WRITE_INTERVAL: Duration = Duration::from_millis(500);
/// A write normally reaches all members within this time. Writes are made on the half second, so all members count it
/// in the same interval of a `deadman`.
pub(crate) const SPREAD: Duration = Duration::from_millis(400);
/// The monitored hosts of each task.
const HOSTS: [&str; 2] = ["a", "b"];

#[derive(Debug)]
pub(crate) struct Write {
    /// Writes are numbered from 1.
    pub(crate) number: u64,
    pub(crate) sent: Duration,
    pub(crate) fingerprint: u64,
    /// By task.
    pub(crate) points: BTreeMap<Str, Arc<[Arc<Point>]>>,
}

/// The way in which writes reach one member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Inflow {
    #[default]
    Well,
    /// This share of them is lost, in percent.
    Lost(u32),
    /// Half of them arrive again some seconds later.
    Repeated,
    /// They arrive in order, but late by this time.
    Late(Duration),
    /// They arrive within a second, in any order.
    Reordered,
    /// They arrive, but the queues of the tasks are full.
    Dropped,
}

/// A monitored host. Each trouble lasts until it is toggled again.
#[derive(Clone, Copy, Default)]
struct Host {
    /// A busy processor, a disk that fills, few requests, and no heartbeat.
    troubles: [bool; 4],
    written: u64,
}

pub(crate) struct Source {
    /// The mean time between two changes of any host. `None` keeps all levels as they are.
    pub(crate) every: Option<Duration>,
    hosts: BTreeMap<Str, [Host; HOSTS.len()]>,
    pub(crate) writes: u64,
    interner: Interner,
    rng: StdRng,
}

impl Source {
    pub(crate) fn new(seed: u64, tasks: &[Str]) -> Self {
        let hosts = tasks.iter().map(|task| (task.clone(), Default::default())).collect();
        let interner = Interner::new();
        let rng = StdRng::seed_from_u64(seed);
        Self { every: None, hosts, writes: 0, interner, rng }
    }

    pub(crate) fn write(&mut self, now: Duration, time: Time) -> Write {
        // Four troubles and the errors can change.
        let changes = (5 * HOSTS.len() * self.hosts.len()) as f64;
        let chance = self.every.map_or(0.0, |every| WRITE_INTERVAL.div_duration_f64(every));
        let chance = (chance / changes).min(1.0);
        let mut points = BTreeMap::new();
        for (task, hosts) in &mut self.hosts {
            let mut body = String::new();
            for (host, name) in hosts.iter_mut().zip(HOSTS) {
                host.report(name, chance, &mut self.rng, &mut body);
            }
            let precision = Precision::default();
            let interner = &mut self.interner;
            let parsed =
                line_protocol::parse(body.as_bytes(), time, precision, interner, &DBRP.0, &DBRP.1);
            points.insert(task.clone(), parsed.expect("the lines are valid").into());
        }
        self.writes += 1;
        let fingerprint = replica::fingerprint(&DBRP, self.writes, &[]);
        Write { number: self.writes, sent: now, fingerprint, points }
    }
}

impl Host {
    fn report(&mut self, name: &str, chance: f64, rng: &mut StdRng, body: &mut String) {
        for trouble in &mut self.troubles {
            *trouble ^= rng.random_bool(chance);
        }
        let [is_busy, is_filling, is_idle, is_silent] = self.troubles;
        self.written += if is_filling { 20 } else { 10 };
        let cpu = if is_busy { 99 } else { 10 };
        let requests = if is_idle { 5 } else { 10 };
        let written = self.written;
        let _ =
            writeln!(body, "load,host={name} cpu={cpu}i,written={written}i,requests={requests}i");
        if !is_silent {
            let _ = writeln!(body, "beat,host={name} up=true");
        }
        // An error is an alert, and its end is another. Two errors at once are the same alert twice.
        let errors = if rng.random_bool(chance / 2.0) { rng.random_range(1..=2) } else { 0 };
        for occurrence in 0..errors {
            let _ = writeln!(body, "errors,host={name} count=1i,occurrence={occurrence}i");
        }
        if errors == 0 {
            let _ = writeln!(body, "errors,host={name} count=0i,occurrence=0i");
        }
    }
}
