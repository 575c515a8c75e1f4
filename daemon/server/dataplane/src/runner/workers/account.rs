//! The CPU time that each task has used, and how much it may use next.
//!
//! A worker goes round its busy tasks, and each gets one [`TURN`] in a round. A task that takes
//! longer sits out as many rounds. Time that a task does not use is not saved up.

use std::time::Duration;

use platform::system::cpu;

/// The CPU time of a task in one round, and the most that a slice should take.
const TURN: Duration = Duration::from_millis(5);

/// The most points in one slice.
pub(super) const MAX_SLICE: usize = 512;

/// The time constant of [`Account::cores`]. It spans several flushes of Telegraf.
const AVERAGED_OVER: Duration = Duration::from_secs(30);

/// The error of a [`Stopwatch`]. A smaller one would take more system calls.
const PRECISION: Duration = Duration::from_micros(500);

/// A round of a worker, identified by the sum of the turns before it.
#[derive(Clone, Copy, Default)]
pub(super) struct Round(Duration);

impl Round {
    pub(super) fn next(self) -> Self {
        Self(self.0 + TURN)
    }
}

/// The CPU time of one task.
pub struct Account {
    /// All that the task has used since it started.
    pub total: Duration,
    /// The number of points for its next slice.
    pub(super) slice: usize,
    /// The task has used or lost its turns up to here, on the scale of [`Round`].
    spent: Duration,
    /// The value of [`Account::cores`] at the time `charged`.
    cores: f64,
    charged: Duration,
}

impl Account {
    pub(super) const NEW: Self = Self {
        total: Duration::ZERO,
        slice: MAX_SLICE,
        spent: Duration::ZERO,
        cores: 0.0,
        charged: Duration::ZERO,
    };

    /// The part of a core that the task has recently used.
    pub fn cores(&self, now: Duration) -> f64 {
        self.cores * (-now.saturating_sub(self.charged).div_duration_f64(AVERAGED_OVER)).exp()
    }

    pub(super) fn has_time(&self, round: Round) -> bool {
        self.spent < round.next().0
    }

    /// Records the cost of a slice.
    pub(super) fn charge(&mut self, now: Duration, round: Round, cost: Duration) {
        self.total += cost;
        self.spent = self.spent.max(round.0) + cost;
        self.cores = self.cores(now) + cost.div_duration_f64(AVERAGED_OVER);
        self.charged = now;
    }

    /// Sizes the next slice by the cost of one that has done some work. It grows only by steps,
    /// because that one may have had few points.
    pub(super) fn adapt_slice(&mut self, cost: Duration) {
        let factor = TURN.div_duration_f64(cost).min(2.0);
        self.slice = ((self.slice as f64 * factor) as usize).clamp(1, MAX_SLICE);
    }
}

/// Measures the CPU time of slices. A short one is taken to have had the CPU throughout.
#[derive(Default)]
pub(super) struct Stopwatch {
    started: Duration,
    /// The CPU time of the thread at the time `read`, which is shortly before `started`.
    cpu: Duration,
    read: Duration,
}

impl Stopwatch {
    pub(super) fn start(&mut self, now: Duration) {
        self.started = now;
        if self.read + PRECISION < now {
            self.cpu = cpu::thread_time();
            self.read = now;
        }
    }

    /// The CPU time since the start.
    pub(super) fn cost(&self, now: Duration) -> Duration {
        let passed = now.saturating_sub(self.started);
        if passed < PRECISION {
            return passed;
        }
        passed.min(cpu::thread_time().saturating_sub(self.cpu))
    }
}

#[cfg(test)]
mod tests {
    use platform::system::clock;

    use super::*;

    #[test]
    fn busy_tasks_get_the_same_time_whatever_a_point_costs() {
        for (micros, slice) in [(1, MAX_SLICE), (90, 55), (4_000, 1), (20_000, 1)] {
            let mut account = Account::NEW;
            // The rounds in which it was idle give it no more.
            let mut round = Round(TURN * 1_000);
            for _ in 0..4_000 {
                while account.has_time(round) {
                    let cost = Duration::from_micros(micros) * account.slice as u32;
                    account.charge(Duration::ZERO, round, cost);
                    account.adapt_slice(cost);
                }
                round = round.next();
            }
            assert_eq!((account.total.as_secs(), account.slice), (20, slice), "{micros} µs");
        }
    }

    #[test]
    fn the_recent_use_follows_the_load() {
        let mut account = Account::NEW;
        for second in 0..300 {
            account.charge(Duration::from_secs(second), Round::default(), TURN * 50);
        }
        let percent = |second| (100.0 * account.cores(Duration::from_secs(second))).round() as u8;
        assert_eq!([300, 330, 420].map(percent), [25, 9, 0]);
    }

    #[test]
    fn time_without_the_cpu_costs_nothing() {
        let mut stopwatch = Stopwatch::default();
        let now = clock::elapsed();
        stopwatch.start(now);
        assert!(stopwatch.cost(now + Duration::from_hours(1)) <= cpu::thread_time());
    }
}
