//! A monitored host, and what Telegraf collects on it.

use std::fmt::Write as _;
use std::time::Duration;

use model::Time;
use rand::RngExt as _;
use rand::rngs::StdRng;

/// Each host has a writer of its own.
pub(crate) const HOSTS: usize = 20;
pub(crate) const RACKS: usize = 4;
/// Telegraf's `interval`. All hosts collect at its multiples.
pub(crate) const COLLECT_INTERVAL: Duration = Duration::from_secs(5);
/// The number of things that can change in a sample: the four troubles of a host, and its errors.
pub(crate) const CHANGES: usize = 5;

pub(crate) fn rack_of(host: usize) -> usize {
    host % RACKS
}

/// Each trouble lasts until it is toggled again.
#[derive(Clone, Copy, Default)]
pub(crate) struct Host {
    /// A busy processor, a disk that fills, few requests, and no heartbeat.
    troubles: [bool; 4],
    written: u64,
}

/// The values of a host at one time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    pub(crate) cpu: u64,
    pub(crate) written: u64,
    pub(crate) requests: u64,
    pub(crate) watts: u64,
    pub(crate) has_beat: bool,
    /// Each error is a point of its own, with the same series and time.
    pub(crate) errors: u32,
}

impl Host {
    /// Takes the next sample. Each of the [`CHANGES`] happens with this chance.
    pub(crate) fn sample(&mut self, chance: f64, rng: &mut StdRng) -> Sample {
        for trouble in &mut self.troubles {
            *trouble ^= rng.random_bool(chance);
        }
        let [is_busy, is_filling, is_idle, is_silent] = self.troubles;
        self.written += if is_filling { 20 } else { 10 };
        // An error is an alert, and its end is another.
        let errors = if rng.random_bool(chance / 2.0) { rng.random_range(1..=2) } else { 0 };
        Sample {
            cpu: if is_busy { 99 } else { 10 },
            written: self.written,
            requests: if is_idle { 5 } else { 10 },
            watts: if errors > 0 { 101 } else { 100 },
            has_beat: !is_silent,
            errors,
        }
    }
}

impl Sample {
    /// Its points in line protocol. The tag `task` keeps the series of different tasks apart.
    pub(crate) fn lines(self, task: &str, host: usize, time: Time) -> String {
        let Self { cpu, written, requests, watts, has_beat, errors } = self;
        let tags = format!("host=h{host},rack=r{},task={task}", rack_of(host));
        let time = time.0;
        let mut lines = format!(
            "load,{tags} cpu={cpu}i,written={written}i,requests={requests}i,watts={watts}i {time}\n"
        );
        if has_beat {
            let _ = writeln!(lines, "beat,{tags} up=true {time}");
        }
        for occurrence in 0..errors {
            let _ = writeln!(lines, "errors,{tags} count=1i,occurrence={occurrence}i {time}");
        }
        if errors == 0 {
            let _ = writeln!(lines, "errors,{tags} count=0i,occurrence=0i {time}");
        }
        lines
    }
}
