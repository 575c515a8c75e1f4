//! The command line of `simulate`, and the summary of a chaos campaign.

use std::collections::BTreeMap;
use std::fmt::{Display, Write as _};
use std::num::NonZero;
use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use clap::builder::RangedU64ValueParser;
use clap::{Parser, ValueEnum};
use serde::{Serialize, Serializer};

use crate::beliefs::{BeliefOptions, Run};
use crate::chaos::{ChaosPlan, ChaosRun, FaultKind};
use crate::check::INVARIANTS;
use crate::counts::Counts;
use crate::measure::{self, Measurement, percentile};
use crate::prometheus::{PrometheusOptions, PrometheusRun};
use crate::restarts::{Case, RestartOptions};
use crate::scenario;

/// With this many seeds and all faults, every fault must happen and every invariant be checked.
const CAMPAIGN_SEEDS: u64 = 100;
/// Irregularities in data, packets, requests and the receiver that must also happen in a campaign.
const SIDE_EFFECTS: [&str; 14] = [
    "data-late",
    "data-missing",
    "data-twice",
    "packet-cut",
    "packet-lost",
    "packet-too-long",
    "packet-twice",
    "receiver-failing",
    "receiver-hanging",
    "receiver-refusing",
    "receiver-slow",
    "request-abandoned",
    "request-forwarded",
    "request-lost",
];

/// Runs the production state machines of a cluster in a simulated world.
#[derive(Debug, Parser)]
#[command(name = "simulate")]
pub enum SimulateCommand {
    /// Run random faults and check the invariants. Exits with 1 if a seed violates one, or if 100
    /// or more seeds with all faults leave a fault or an invariant unused.
    Chaos(ChaosOptions),
    /// Restart InfluxDB and the members in every way, and compare the alerts with the stored
    /// points. Exits with 1 if any alert is false, lost or late.
    Restarts(RestartOptions),
    /// Edit rules and handlers while receivers and members fail. Exits with 1 if a receiver ends up
    /// with other alerts than those that are firing for it, or is told of a false end.
    Beliefs(BeliefOptions),
    /// Post alerts from a pair of Prometheus replicas while replicas and members fail. Exits with 1
    /// if a notification is false, late or a duplicate.
    Prometheus(PrometheusOptions),
    /// Measure clusters without chaos. Exits with 1 if a target is missed.
    Measure {
        /// Cluster sizes, separated by commas.
        #[arg(long, value_delimiter = ',', default_value = "3,10,32,100")]
        #[arg(value_parser = RangedU64ValueParser::<usize>::from(2..=1000))]
        members: Vec<usize>,
        /// Seeds per measurement. More seeds give finer percentiles.
        #[arg(long, default_value = "10")]
        seeds: NonZero<u64>,
        /// Print the results as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Play a scenario and compare the result with its transcript. UPDATE=1 rewrites the file.
    Play { file: PathBuf },
}

#[derive(Debug, clap::Args)]
pub struct ChaosOptions {
    #[command(flatten)]
    plan: ChaosPlan,
    /// One seed, or a range A..B that excludes B.
    #[arg(long, default_value = "0..20", value_parser = parse_seeds)]
    seeds: Range<u64>,
    /// Faults, separated by commas, or `none`. Default: all.
    #[arg(long, value_delimiter = ',')]
    faults: Vec<String>,
    /// Print the summary as JSON.
    #[arg(long)]
    json: bool,
    /// Stop at the first seed that fails.
    #[arg(long)]
    first: bool,
    /// Run each seed twice and compare the traces.
    #[arg(long)]
    twice: bool,
}

impl SimulateCommand {
    /// Returns the text for standard output, and true if all checks passed.
    ///
    /// # Errors
    /// If a fault has an unknown name, or a scenario file cannot be read or updated. A check that
    /// fails is no error.
    pub fn run(self) -> Result<(String, bool), String> {
        match self {
            Self::Chaos(options) => options.run(),
            Self::Restarts(options) => Ok(run_cases(&options.cases(), Case::run)),
            Self::Beliefs(options) => Ok(run_cases(&options.runs(), Run::run)),
            Self::Prometheus(options) => Ok(run_cases(&options.runs(), PrometheusRun::run)),
            Self::Measure { members, seeds, json } => {
                let rows = measure::measure(&members, seeds.get());
                let text = if json { to_json(&rows) } else { measure::table(&rows) };
                Ok((text, rows.iter().all(Measurement::holds)))
            }
            Self::Play { file } => Ok(match scenario::check(&file)? {
                Some(difference) => (difference, false),
                None => (format!("{} holds\n", file.display()), true),
            }),
        }
    }
}

/// Runs a job for each item, on all cores.
fn on_all_cores<T>(items: impl Iterator<Item = T> + Send, job: impl Fn(T) + Sync) {
    let items = Mutex::new(items);
    let next = || items.lock().ok()?.next();
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| std::iter::from_fn(next).for_each(&job));
        }
    });
}

/// `run` returns the story of a case, and all that went wrong.
fn run_cases<T: Copy + Sync + Display>(
    cases: &[T],
    run: fn(T) -> (String, Vec<String>),
) -> (String, bool) {
    let results = Mutex::new(BTreeMap::new());
    on_all_cores(cases.iter().enumerate(), |(index, case)| {
        let result = run(*case);
        results.lock().expect("no run panics with the lock").insert(index, result);
    });

    let mut text = String::new();
    let mut failed = 0;
    for (index, (story, faults)) in results.into_inner().expect("all runs have ended") {
        text += &story;
        if !faults.is_empty() {
            failed += 1;
            let _ = writeln!(text, "{}\n  {}", cases[index], faults.join("\n  "));
        }
    }
    let _ = writeln!(text, "{} cases: {failed} failed", cases.len());
    (text, failed == 0)
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).expect("all map keys are strings") + "\n"
}

/// The word for a value on the command line.
pub(crate) fn value_name(value: &impl ValueEnum) -> String {
    value.to_possible_value().expect("no variant is skipped").get_name().to_owned()
}

pub(crate) fn parse_seeds(text: &str) -> Result<Range<u64>, std::num::ParseIntError> {
    match text.split_once("..") {
        Some((from, to)) => Ok(from.parse()?..to.parse()?),
        None => text.parse().map(|seed| seed..seed + 1),
    }
}

fn parse_fault(name: &str) -> Result<FaultKind, String> {
    FaultKind::from_str(name, false).map_err(|_| {
        let known: Vec<_> = FaultKind::value_variants().iter().map(ToString::to_string).collect();
        format!("invalid fault {name:?}: expected one of {}", known.join(", "))
    })
}

impl ChaosOptions {
    fn run(mut self) -> Result<(String, bool), String> {
        self.plan.kinds = match self.faults.as_slice() {
            [] => FaultKind::value_variants().to_vec(),
            [none] if none == "none" => Vec::new(),
            names => names.iter().map(|name| parse_fault(name)).collect::<Result<_, _>>()?,
        };
        if self.plan.story {
            let world = ChaosRun::run(self.seeds.start, &self.plan).world;
            let violations = &world.checks.violations;
            let found = violations.iter().map(|found| format!("{found}\n"));
            return Ok((world.story_text() + &found.collect::<String>(), violations.is_empty()));
        }
        let mut summary = self.run_seeds();
        if self.faults.is_empty() && self.plan.members > 1 && summary.seeds >= CAMPAIGN_SEEDS {
            summary.find_unused(&self.plan);
        }
        let text = if self.json { to_json(&summary) } else { summary.text(&self) };
        Ok((text, summary.passed()))
    }

    /// Runs the seeds on all cores.
    fn run_seeds(&self) -> Summary {
        let summary = Mutex::new(Summary::default());
        let lock = || summary.lock().expect("panics are caught outside the lock");
        let seeds = self.seeds.clone().take_while(|_| !self.first || lock().failures.is_empty());
        on_all_cores(seeds, |seed| {
            let failure = self.run_seed(seed, |run| lock().add(seed, run));
            let mut summary = lock();
            summary.seeds += 1;
            summary.failures.extend(failure.map(|text| (seed, text)));
        });
        std::mem::take(&mut lock())
    }

    /// Runs one seed. If it fails, returns the reason and the command that repeats it.
    fn run_seed(&self, seed: u64, record: impl FnOnce(&ChaosRun)) -> Option<String> {
        let run = || std::panic::catch_unwind(AssertUnwindSafe(|| ChaosRun::run(seed, &self.plan)));
        let (reason, flag) = match run().inspect(record) {
            Err(_) => ("panicked, see standard error".to_owned(), "--story"),
            Ok(first) => match first.world.checks.violations.first() {
                Some(violation) => (violation.to_string(), "--story"),
                None if !self.twice => return None,
                None if run().is_ok_and(|run| run.world.trace == first.world.trace) => return None,
                None => ("the same seed gave a different trace".to_owned(), "--twice"),
            },
        };
        let ChaosPlan { members, minutes, every, delay, task_members, zones, .. } = self.plan;
        let faults: String = self.faults.iter().map(|name| format!(" --faults {name}")).collect();
        let machine = self.plan.machine.map_or_default(|n| format!(" --host {n}"));
        Some(format!(
            "{reason}\n  simulate chaos --members {members} --seeds {seed} --minutes {minutes} \
             --every {every} --redundancy {} --delay {delay} --task-members {task_members} \
             --zones {zones} --campaign {} --destination {}{faults}{machine} {flag}",
            self.plan.redundancy(seed),
            value_name(&self.plan.campaign),
            value_name(&self.plan.destination(seed))
        ))
    }
}

/// The totals of all seeds.
#[derive(Default, Serialize)]
struct Summary {
    seeds: u64,
    failures: BTreeMap<u64, String>,
    traces: BTreeMap<u64, String>,
    events: u64,
    arrivals: usize,
    deviations: Counts,
    excused: Counts,
    /// Time from the first raise of each event to its first arrival.
    #[serde(serialize_with = "serialize_percentiles")]
    lateness: Vec<Duration>,
    /// Bytes sent over the network.
    bytes: u64,
    faults: Counts,
    decisions: Counts,
    checked: Counts,
    /// Faults, decisions and invariants that a campaign never reached.
    unused: Vec<String>,
}

/// Returns the median, the 99th percentile and the maximum, in seconds.
fn percentiles(times: &[Duration]) -> [f64; 3] {
    [0.5, 0.99, 1.0].map(|share| percentile(times.iter().copied(), share))
}

fn serialize_percentiles<S: Serializer>(times: &[Duration], to: S) -> Result<S::Ok, S::Error> {
    to.collect_map(["p50", "p99", "max"].into_iter().zip(percentiles(times)))
}

impl Summary {
    fn add(&mut self, seed: u64, run: &ChaosRun) {
        let world = &run.world;
        for event in world.observed.events.values().filter(|event| event.raised.is_some()) {
            let arrivals = || event.arrivals.values().flatten().map(|(at, _)| *at);
            self.events += 1;
            self.arrivals += arrivals().count();
            let times = event.raised.zip(arrivals().min());
            self.lateness.extend(times.map(|((raised, _), first)| first.saturating_sub(raised)));
        }
        self.traces.insert(seed, format!("{:016x}", world.trace));
        self.bytes += world.bytes;
        self.deviations.merge(&world.checks.deviations);
        self.excused.merge(&world.checks.excused);
        self.checked.merge(&world.checks.checked);
        self.decisions.merge(&world.decisions());
        self.faults.merge(&run.counts);
        self.faults.merge(&world.network.counts);
    }

    fn find_unused(&mut self, plan: &ChaosPlan) {
        // Two members always stay, so a cluster of two loses none.
        let possible = FaultKind::value_variants().iter().filter(|kind| {
            plan.members > 2 || !matches!(kind, FaultKind::LostDisk | FaultKind::Remove)
        });
        let faults = possible.map(ToString::to_string).chain(SIDE_EFFECTS.map(String::from));
        self.unused.extend(faults.filter(|name| self.faults.get(name) == 0));
        let decisions = self.decisions.0.keys().filter(|name| self.decisions.get(name) == 0);
        self.unused.extend(decisions.cloned());
        let invariants = INVARIANTS
            .into_iter()
            .filter(|name| plan.campaign.requires(name) && self.checked.get(name) == 0);
        self.unused.extend(invariants.map(String::from));
    }

    fn passed(&self) -> bool {
        self.failures.is_empty() && self.unused.is_empty()
    }

    fn text(&self, options: &ChaosOptions) -> String {
        let Self { events, arrivals, deviations, excused, faults, decisions, checked, .. } = self;
        let ChaosOptions { plan: ChaosPlan { members, minutes, .. }, seeds, .. } = options;
        let [p50, p99, max] = percentiles(&self.lateness);
        let failed = self.failures.len();
        let bytes = self.bytes / self.seeds.max(1);
        let mut text: String =
            self.failures.iter().map(|(seed, text)| format!("seed {seed}: {text}\n")).collect();
        let _ = writeln!(
            text,
            "{members} members, seeds {seeds:?}, {minutes} minutes: {failed} failed\n\
             events {events}, arrivals {arrivals}\n\
             deviations: {deviations}\nexcused: {excused}\n\
             lateness p50 {p50:.3}s p99 {p99:.3}s max {max:.3}s; {} bytes per member\n\
             faults: {faults}\ndecisions: {decisions}\nchecked: {checked}",
            bytes / *members as u64
        );
        if !self.unused.is_empty() {
            let _ = writeln!(text, "never happened or never checked: {}", self.unused.join(", "));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `make test-all` runs more seeds and larger clusters.
    #[test]
    fn the_first_seeds_violate_no_invariant() {
        for cluster in ["--members 2 --twice", "--members 3", "--members 5 --task-members 2"] {
            for faults in ["--campaign single --minutes 10", "--campaign several --minutes 4"] {
                let command = format!("simulate chaos --seeds 0..2 {cluster} {faults}");
                let (text, passed) = SimulateCommand::parse_from(command.split(' ')).run().unwrap();
                assert!(passed, "{command}\n{text}");
            }
        }
    }

    /// `make test-all` runs all cases. This sample has each failure, destination, size and length.
    #[test]
    fn restarts_cause_no_false_or_lost_alert() {
        let words = ["simulate", "restarts", "--sample", "14"];
        let (text, passed) = SimulateCommand::parse_from(words).run().unwrap();
        assert!(passed, "{text}");
    }

    mod slow {
        use super::*;

        /// `make soak` runs more seeds.
        #[test]
        fn a_prometheus_pair_causes_no_false_late_or_repeated_notification() {
            let words = ["simulate", "prometheus", "--seeds", "0..7"];
            let (text, passed) = SimulateCommand::parse_from(words).run().unwrap();
            assert!(passed, "{text}");
        }

        #[test]
        fn a_campaign_that_leaves_faults_and_checks_unused_fails() {
            let chaos = |seeds| {
                let words = ["simulate", "chaos", "--minutes", "0", "--seeds", seeds];
                SimulateCommand::parse_from(words).run().unwrap()
            };
            assert!(chaos("0..20").1, "too few seeds to expect every fault");
            let (text, passed) = chaos("0..100");
            assert!(!passed);
            assert!(text.contains("never checked: kill, power"), "{text}");
        }
    }
}
