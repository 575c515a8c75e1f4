//! Measurements of clusters without chaos: the speed of broadcasts and of failure detection, idle
//! traffic, the time to heal a partition, and the distribution of topics over members.
//!
//! The results depend only on the production code and the seeds, so they are the same on every
//! machine.

mod broadcast;
mod liveness;
mod owners;

use std::num::NonZero;
use std::thread;
use std::time::Duration;

#[derive(Clone, Debug, serde::Serialize)]
pub(crate) struct Measurement {
    measure: &'static str,
    members: usize,
    value: f64,
    unit: &'static str,
    /// Upper limit of the value.
    target: Option<f64>,
}

impl Measurement {
    fn new(measure: &'static str, members: usize, value: f64, unit: &'static str) -> Self {
        Self { measure, members, value, unit, target: None }
    }

    fn at_most(self, target: f64) -> Self {
        Self { target: Some(target), ..self }
    }

    /// Sets the target from pairs of cluster size and limit. Other sizes have no target.
    fn by_size(self, targets: &[(usize, f64)]) -> Self {
        let target = targets.iter().find(|(members, _)| *members == self.members);
        Self { target: target.map(|(_, limit)| *limit), ..self }
    }

    pub(crate) fn holds(&self) -> bool {
        self.target.is_none_or(|target| self.value <= target)
    }
}

/// Takes all measurements for clusters of these sizes.
pub(crate) fn measure(sizes: &[usize], seeds: u64) -> Vec<Measurement> {
    let mut rows = Vec::new();
    for members in sizes {
        rows.extend(broadcast::measure(*members, seeds));
        rows.extend(liveness::measure(*members, seeds));
    }
    rows.extend(
        [2, 3, 4, 5, 7, 10, 16, 24, 32].map(|members| liveness::measure_heal(members, seeds)),
    );
    rows.extend(owners::measure());
    rows
}

/// Runs the seeds from 0 to `count` on all cores, and returns their results in order.
fn for_seeds<T: Send>(count: u64, run: impl Fn(u64) -> T + Sync) -> Vec<T> {
    let seeds: Vec<u64> = (0..count).collect();
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let run_all = |seeds: &[u64]| seeds.iter().map(|seed| run(*seed)).collect::<Vec<T>>();
    thread::scope(|scope| {
        let parts = seeds.chunks(seeds.len().div_ceil(cores));
        let threads: Vec<_> = parts.map(|part| scope.spawn(|| run_all(part))).collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().expect("a simulation panicked"))
            .collect()
    })
}

/// Formats measurements as a Markdown table.
pub(crate) fn table(rows: &[Measurement]) -> String {
    let line = |row: &Measurement| {
        let Measurement { measure, members, value, unit, target } = row;
        let verdict = if row.holds() { "holds" } else { "MISSED" };
        let target = target.map_or("– | ".into(), |max| format!("≤ {max:.3} {unit} | {verdict}"));
        format!("| {measure} | {members} | {value:.3} {unit} | {target} |\n")
    };
    let lines: String = rows.iter().map(line).collect();
    format!("| measure | members | value | target | |\n|---|---|---|---|---|\n{lines}")
}

/// Returns the time in seconds below which `share` of the times lie, or 0 if there are none.
pub(crate) fn percentile(times: impl IntoIterator<Item = Duration>, share: f64) -> f64 {
    let mut times: Vec<_> = times.into_iter().collect();
    times.sort_unstable();
    let at = (times.len().saturating_sub(1) as f64 * share).round() as usize;
    times.get(at).map_or(0.0, Duration::as_secs_f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_above_its_target_is_marked_as_missed() {
        let row = Measurement::new("idle", 3, 300.0, "B/s").at_most(250.0);
        assert!(!row.holds() && table(&[row]).contains("MISSED"));
    }

    mod slow {
        use super::*;

        /// `simulate measure` uses more seeds and larger clusters.
        #[test]
        fn broadcasts_are_fast_and_no_running_member_is_declared_down() {
            let rows = measure(&[3, 10], 2);
            let held = ["broadcast", "false alarms", "owners", "topics moved"];
            let (held, others): (Vec<&Measurement>, Vec<&Measurement>) =
                rows.iter().partition(|row| held.iter().any(|name| row.measure.starts_with(name)));
            assert!(held.iter().all(|row| row.holds()), "{}", table(&rows));
            assert!(held.iter().filter(|row| row.target.is_some()).count() > 4, "{}", table(&rows));
            assert!(others.len() > 10, "{}", table(&rows));
        }

        #[test]
        fn equal_seeds_give_equal_figures() {
            let figures = || measure(&[3], 1).iter().map(|row| row.value).collect::<Vec<_>>();
            assert_eq!(figures(), figures());
        }
    }
}
