//! Notices when the process is near its CPU limit, or a worker thread is nearly always busy.

use std::fmt;
use std::time::Duration;

use dataplane::runner::workers::{Load, Worker};
use futures::future::join_all;
use model::Str;
use platform::system::{clock, cpu};

use super::observer::Observation;
use super::symptom::{Symptom, symptom};

/// A shortage begins at this part of a limit.
const SHORT_FROM: f64 = 0.8;

/// A shortage ends below this part, so that it does not come and go with each flush of the writers.
const SHORT_UNTIL: f64 = 0.6;

/// The time constant of the averages.
const AVERAGED_OVER: Duration = Duration::from_secs(10);

/// A task that takes less than this part of what it could get is no cause of a shortage, and is not
/// named.
const NOTABLE_TASK: f64 = 0.05;

/// A busy thread is put down to one task if that takes this part of a core, and to the host if the
/// whole process gets less.
const MOST_OF_A_CORE: f64 = 0.5;

#[derive(Clone, Copy)]
enum Limit {
    /// The cores that the process may use.
    Process(f64),
    /// The time of one worker.
    Thread,
}

pub(super) struct Shortage {
    limit: Limit,
    /// The part of the limit that is used.
    used: f64,
    /// The cores that the whole process uses.
    process_cores: f64,
    /// See [`Load::heaviest`]; `None` if no task is [notable](NOTABLE_TASK).
    heaviest: Option<(Str, f64)>,
}

impl Shortage {
    pub(super) fn remedy(&self) -> &'static str {
        match (self.limit, &self.heaviest) {
            (Limit::Thread, Some((_, cores))) if *cores >= MOST_OF_A_CORE => {
                "simplify or split the task, because a task can't use more than one core"
            }
            (Limit::Thread, _) if self.process_cores < MOST_OF_A_CORE => {
                "the thread spends most of its time waiting for a core: check the host's load, \
                 swap usage and CPU limits"
            }
            (_, Some(_)) => {
                "give the member more CPU, or simplify the tasks that use the most (see kapacitor \
                 list tasks)"
            }
            (_, None) => "give the member more CPU, or distribute the tasks with task-members",
        }
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let used = 100.0 * self.used.min(1.0);
        match self.limit {
            Limit::Process(cores) => {
                write!(
                    f,
                    "high CPU usage: this member is using {used:.0}% of its {cores:.2} cores"
                )?;
            }
            Limit::Thread => write!(f, "high CPU usage: a thread is busy {used:.0}% of the time")?,
        }
        let Some((task, cores)) = &self.heaviest else { return Ok(()) };
        write!(f, ", and task {task} uses the most ({:.1}% of a core)", 100.0 * cores)
    }
}

/// The readings at one moment.
struct Sample {
    at: Duration,
    used: Duration,
    allowed_cores: f64,
    workers: Vec<Load>,
}

#[derive(Default)]
pub(super) struct CpuWatch {
    last: Option<Sample>,
    process: Average,
    workers: Vec<Average>,
}

impl CpuWatch {
    pub(super) async fn check(&mut self, workers: &[Worker]) -> Option<Shortage> {
        self.add(Sample {
            workers: join_all(workers.iter().map(Worker::load)).await,
            at: clock::elapsed(),
            used: cpu::process_time(),
            allowed_cores: cpu::allowed_cores(),
        })
    }

    fn add(&mut self, sample: Sample) -> Option<Shortage> {
        let before = self.last.take();
        let now = self.last.insert(sample);
        let before = before.filter(|before| before.at < now.at)?;
        let passed = now.at.saturating_sub(before.at);
        let cores = now.used.saturating_sub(before.used).div_duration_f64(passed);
        self.process.add(passed, cores / now.allowed_cores.max(before.allowed_cores));
        self.workers.resize_with(now.workers.len(), Average::default);
        for (index, average) in self.workers.iter_mut().enumerate() {
            let idle = now.workers[index].idle.saturating_sub(before.workers[index].idle);
            average.add(passed, 1.0 - idle.div_duration_f64(passed));
        }

        let process_cores = self.process.used * now.allowed_cores;
        // A task can get one core, or less in a container with a low limit.
        let notable = NOTABLE_TASK * now.allowed_cores.min(1.0);
        let heaviest = |load: &Load| load.heaviest.clone().filter(|(_, cores)| *cores >= notable);
        if self.process.is_short {
            return Some(Shortage {
                limit: Limit::Process(now.allowed_cores),
                used: self.process.used,
                process_cores,
                heaviest: now
                    .workers
                    .iter()
                    .filter_map(heaviest)
                    .max_by(|a, b| a.1.total_cmp(&b.1)),
            });
        }
        let mut workers = self.workers.iter().zip(&now.workers);
        let (average, load) = workers.find(|(average, _)| average.is_short)?;
        Some(Shortage {
            limit: Limit::Thread,
            used: average.used,
            process_cores,
            heaviest: heaviest(load),
        })
    }
}

/// The part of a limit that was recently used.
#[derive(Default)]
struct Average {
    used: f64,
    is_short: bool,
}

impl Average {
    fn add(&mut self, passed: Duration, used: f64) {
        // One long interval does not decide alone, because the process may have been paused.
        let weight = 1.0 - (-passed.div_duration_f64(AVERAGED_OVER).min(1.0)).exp();
        self.used += weight * (used - self.used);
        self.is_short = self.used >= if self.is_short { SHORT_UNTIL } else { SHORT_FROM };
    }
}

pub(super) fn find(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.cpu.iter();
    found.map(|shortage| symptom("CPU", shortage.to_string(), shortage.remedy())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A phase has a number of samples, the seconds between them, the cores that the process uses
    /// of its two, and how busy the first worker is. Returns the text at the end.
    fn after(phases: &[(usize, u64, f64, f64)]) -> Option<String> {
        with_tasks(2.0, [0.3, 0.5], phases).map(|shortage| shortage.to_string())
    }

    /// `tasks` are the cores that the heaviest task of each worker takes.
    fn with_tasks(
        allowed_cores: f64,
        tasks: [f64; 2],
        phases: &[(usize, u64, f64, f64)],
    ) -> Option<Shortage> {
        let mut watch = CpuWatch::default();
        let mut at = Duration::ZERO;
        let mut used = Duration::ZERO;
        let mut idle = Duration::ZERO;
        let mut shortage = None;
        for &(samples, seconds, cores, busy) in phases {
            for passed in std::iter::repeat_n(Duration::from_secs(seconds), samples) {
                at += passed;
                used += passed.mul_f64(cores);
                idle += passed.mul_f64(1.0 - busy);
                let first = Load { idle, heaviest: Some(("a".into(), tasks[0])) };
                let second = Load { idle: at / 2, heaviest: Some(("b".into(), tasks[1])) };
                let workers = vec![first, second];
                shortage = watch.add(Sample { at, used, allowed_cores, workers });
            }
        }
        shortage
    }

    #[test]
    fn only_a_task_that_takes_much_is_blamed() {
        for (task, process, remedy) in [
            (0.9, 1.0, "simplify or split the task"),
            (0.002, 0.05, "check the host's load"),
            (0.2, 1.0, "simplify the tasks that use the most"),
            (0.002, 1.0, "distribute the tasks"),
            (0.002, 1.9, "distribute the tasks"),
        ] {
            let shortage = with_tasks(2.0, [task, 0.0], &[(90, 1, process, 1.0)]);
            let shortage = shortage.expect("a shortage");
            assert!(shortage.remedy().contains(remedy), "{task} {process}: {}", shortage.remedy());
            assert_eq!(shortage.to_string().contains("task a"), task > 0.1, "{shortage}");
        }
    }

    #[test]
    fn a_task_is_measured_against_what_it_can_get() {
        for (allowed, task, is_named) in
            [(0.05, 0.03, true), (0.05, 0.002, false), (16.0, 0.2, true), (16.0, 0.03, false)]
        {
            let shortage = with_tasks(allowed, [task, 0.0], &[(90, 1, allowed, 1.0)]);
            let text = shortage.expect("a shortage").to_string();
            assert_eq!(text.contains("task a"), is_named, "{task} of {allowed}: {text}");
        }
    }

    #[test]
    fn a_shortage_names_the_limit_and_the_task() {
        assert_eq!(
            after(&[(90, 1, 1.7, 0.9)]).expect("a shortage"),
            "high CPU usage: this member is using 85% of its 2.00 cores, and task b uses the most \
             (50.0% of a core)"
        );
        assert_eq!(
            after(&[(90, 1, 1.5, 0.9)]).expect("a shortage"),
            "high CPU usage: a thread is busy 90% of the time, and task a uses the most (30.0% of \
             a core)"
        );
    }

    #[test]
    fn only_a_lasting_load_is_a_shortage() {
        let calm = (30, 1, 0.1, 0.1);
        let high = (90, 1, 1.5, 0.75);
        let peak = (10, 1, 2.0, 1.0);
        let pause = (1, 600, 0.0, 1.0);
        let cases: [(&[_], bool); 6] = [
            (&[high], false),
            (&[calm, peak], false),
            (&[calm, pause], false),
            (&[calm, peak, peak], true),
            (&[peak, peak, high], true),
            (&[peak, peak, calm], false),
        ];
        for (phases, is_short) in cases {
            assert_eq!(after(phases).is_some(), is_short, "{phases:?}");
        }
    }
}
