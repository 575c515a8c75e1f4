//! Points wait for the holes of a regular series, and not for the pauses of a log.
//!
//! Times are in microseconds.

use model::Time;
use xxhash_rust::xxh3::xxh3_64;

use super::{Bench, ordered_settings};

const MILLISECOND: i64 = 1_000;
const SECOND: i64 = 1_000_000;
const START: i64 = 1_800_000_000 * SECOND;
const SEEDS: u64 = 3;

/// Each point raises an alert, unless it is repeated or out of order.
const ALERT: &str = "stream|from().groupBy('host')|alert().crit(lambda: TRUE).topic('t')";

struct Random(u64);

impl Random {
    /// A number between 0 and 1.
    fn share(&mut self) -> f64 {
        self.0 = xxh3_64(&self.0.to_le_bytes());
        (self.0 >> 11) as f64 / (1_u64 << 53) as f64
    }

    fn below(&mut self, limit: i64) -> i64 {
        (self.share() * limit as f64) as i64
    }

    /// The time between two independent events.
    fn pause(&mut self, mean: i64) -> i64 {
        (-self.share().ln() * mean as f64) as i64
    }
}

/// The time of its arrival, and its lines.
type Write = (i64, Vec<String>);

fn at(time: i64) -> Time {
    Time((START + time) * 1_000)
}

fn line(series: i64, value: i64, time: i64) -> String {
    format!("m,host=a,series={series} v={value} {}", at(time).0)
}

struct Raised {
    /// The time of the point.
    time: i64,
    /// The time of the clock.
    at: i64,
}

fn play(script: &str, mut writes: Vec<Write>) -> Vec<Raised> {
    let mut bench = Bench::start(script, &ordered_settings()).expect(script);
    let mut raised = Vec::new();
    let mut collect = |bench: &mut Bench| {
        let since_start = |time: Time| time.0 / 1_000 - START;
        let at = since_start(bench.clock);
        let bodies = bench.topics.raised.drain(..);
        raised.extend(bodies.map(|(_, body)| Raised { time: since_start(body.time), at }));
    };
    writes.sort_by_key(|(arrival, _)| *arrival);
    writes.push((writes.last().expect("a write").0 + 60 * SECOND, Vec::new()));
    for (arrival, lines) in writes {
        while let Some(due) = bench.task.poll_timeout().filter(|due| *due <= at(arrival)) {
            bench.pass_until(due);
            collect(&mut bench);
        }
        bench.write_at(at(arrival), &lines);
        collect(&mut bench);
    }
    raised
}

#[derive(Clone, Copy, Debug)]
struct Log {
    /// The number of series that share the lines.
    series: i64,
    /// Timestamps are cut to a multiple of this.
    precision: i64,
    /// The group has had a line of another series.
    has_idle_series: bool,
}

const LOG: Log = Log { series: 1, precision: 1, has_idle_series: false };

impl Log {
    /// Asserts that 19 of 20 lines raise their alerts at once, apart from the first ones.
    fn assert_prompt(self, case: &str, pause: impl Fn(&mut Random, i64) -> i64) {
        for seed in 0..SEEDS {
            let case = format!("{case}, {self:?}, seed {seed}");
            let mut random = Random(seed);
            let mut writes = Vec::new();
            if self.has_idle_series {
                writes.push((-SECOND, vec![line(self.series, 0, -SECOND)]));
            }
            let mut now = 0;
            for number in 0..600 {
                now += 1 + pause(&mut random, number);
                let time = now - now % self.precision;
                writes.push((now, vec![line(random.below(self.series), number, time)]));
            }
            let raised = play(ALERT, writes.clone());
            assert_eq!(raised.len(), writes.len(), "{case}");

            let has_waited = |alert: &&Raised| {
                let is_arrival = writes.binary_search_by_key(&alert.at, |write| write.0).is_ok();
                !is_arrival || alert.at - alert.time >= self.precision
            };
            let judged = &writes[50 + 50 * self.series as usize..];
            let late =
                raised.iter().filter(|alert| alert.time >= judged[0].0).filter(has_waited).count();
            assert!(late <= judged.len() / 20, "{case}: {late} alerts have waited");
        }
    }
}

#[test]
fn the_alerts_of_a_log_come_at_once() {
    for log in [
        LOG,
        Log { series: 3, ..LOG },
        Log { precision: MILLISECOND, ..LOG },
        Log { precision: SECOND, ..LOG },
        Log { precision: SECOND, series: 3, ..LOG },
        Log { precision: SECOND, has_idle_series: true, ..LOG },
    ] {
        let means = [1, 100, 300, 1_000, 3_000, 60_000].map(|mean| mean * MILLISECOND);
        for mean in means.into_iter().filter(|mean| 10 * mean >= log.precision) {
            log.assert_prompt(&format!("a line in {mean}"), |random, _| random.pause(mean));
        }
    }
}

#[test]
fn so_do_those_of_a_log_with_bursts_of_evenly_spaced_lines() {
    for lines in [3, 5, 10] {
        LOG.assert_prompt(&format!("bursts of {lines}"), |random, number| {
            if number % lines == 0 { random.pause(5 * SECOND) } else { MILLISECOND }
        });
    }
}

#[test]
fn a_short_hole_holds_a_series_only_briefly() {
    let step = 10 * MILLISECOND;
    for (batch, missing) in [(1, &[150][..]), (1, &[150, 158, 210]), (100, &[110, 190, 290])] {
        let write = |first: i64| {
            let numbers = (first..first + batch).filter(|number| !missing.contains(number));
            ((first + batch - 1) * step, numbers.map(|number| line(0, 1, number * step)).collect())
        };
        let raised = play(ALERT, (0..300 / batch).map(|n| write(n * batch)).collect());
        let arrival = |time: i64| (time / step / batch * batch + batch - 1) * step;
        let longest = raised.iter().map(|alert| alert.at - arrival(alert.time)).max();
        assert_eq!(longest, Some(100 * MILLISECOND), "{missing:?}");
    }
}

/// A series with a fixed interval.
#[derive(Clone, Copy, Debug)]
struct Sensor {
    interval: i64,
    /// The most by which a sample is taken late.
    jitter: i64,
    /// The samples in a write.
    batch: usize,
    /// The lines of a sample. Telegraf writes `system` in three.
    parts: i64,
    /// The numbers of the samples that are never taken.
    missed: &'static [i64],
}

const HOST: Sensor = Sensor { interval: 10 * SECOND, jitter: 0, batch: 1, parts: 1, missed: &[] };

impl Sensor {
    /// The writes of 300 samples, in order.
    fn writes(self, random: &mut Random) -> Vec<Write> {
        let numbers = (0..300).filter(|number| !self.missed.contains(number));
        let times: Vec<i64> =
            numbers.map(|number| number * self.interval + random.below(self.jitter)).collect();
        let write = |batch: &[i64]| {
            let parts = |&time| (0..self.parts).map(move |part| line(0, part, time));
            (batch[batch.len() - 1], batch.iter().flat_map(parts).collect())
        };
        times.chunks(self.batch).map(write).collect()
    }
}

fn times(writes: Vec<Write>) -> Vec<i64> {
    play(ALERT, writes).iter().map(|alert| alert.time).collect()
}

#[test]
fn swapped_writes_of_a_regular_series_are_sorted() {
    let fast = Sensor { interval: 10 * MILLISECOND, ..HOST };
    // Each sensor comes with its first write that is overtaken. So is every fifth after that.
    for (sensor, first) in [
        (HOST, 3),
        (Sensor { jitter: SECOND, ..HOST }, 3),
        (Sensor { batch: 3, ..HOST }, 1),
        (Sensor { parts: 3, ..HOST }, 3),
        (Sensor { missed: &[1], ..HOST }, 4),
        (Sensor { missed: &[2, 3, 4, 5, 6], ..HOST }, 5),
        (Sensor { missed: &[5, 11, 17, 23, 29, 35, 41, 47], ..HOST }, 3),
        (Sensor { interval: SECOND, parts: 3, ..HOST }, 3),
        (fast, 3),
        (Sensor { batch: 10, jitter: MILLISECOND, ..fast }, 1),
        (Sensor { batch: 50, missed: &[70, 170], ..fast }, 1),
    ] {
        for seed in 0..SEEDS {
            let mut random = Random(seed);
            let in_order = sensor.writes(&mut random);
            let mut swapped = in_order.clone();
            let longest = (2 * sensor.interval * sensor.batch as i64).min(9 * SECOND);
            for number in (first..swapped.len() - 1).step_by(5) {
                swapped[number].0 = swapped[number + 1].0 + 1 + random.below(longest);
            }
            assert_eq!(times(swapped), times(in_order), "{sensor:?}, seed {seed}");
        }
    }
}

#[test]
fn writes_that_are_sent_again_neither_wait_nor_end_the_sorting() {
    for (interval, seed) in [SECOND, 2 * SECOND, 10 * SECOND].into_iter().zip(0..) {
        let mut random = Random(seed);
        let in_order = Sensor { interval, ..HOST }.writes(&mut random);
        let mut retried = in_order.clone();
        for number in 1..290 {
            if random.share() < 0.5 {
                let unanswered = retried[number - 1].1.clone();
                retried[number].1.splice(..0, unanswered);
            }
        }
        retried[292].0 = retried[293].0 + 1;

        let raised = play(ALERT, retried);
        assert_eq!(raised.iter().map(|alert| alert.time).collect::<Vec<_>>(), times(in_order));
        assert_eq!(raised.iter().filter(|alert| alert.at > alert.time).count(), 2, "{interval}");
    }
}

#[test]
fn a_host_whose_samples_vary_in_their_number_of_lines_is_sorted() {
    let mut random = Random(0);
    let mut in_order = Sensor { parts: 5, ..HOST }.writes(&mut random);
    for (_, lines) in &mut in_order {
        lines.truncate(1 + random.below(5) as usize);
    }
    let mut swapped = in_order.clone();
    swapped[200].0 = swapped[201].0 + SECOND;
    assert_eq!(times(swapped), times(in_order));
}

#[test]
fn a_series_that_has_become_regular_is_sorted() {
    let mut random = Random(0);
    let mut in_order = HOST.writes(&mut random);
    let events = (0..500).map(|_| -random.below(3_600 * SECOND));
    in_order.extend(events.map(|time| (time, vec![line(0, 1, time)])));
    let mut swapped = in_order.clone();
    swapped[70].0 = swapped[71].0 + SECOND;
    assert_eq!(times(swapped), times(in_order));
}

/// The writer sleeps for 10 ms after each response, and some responses are slow.
#[test]
fn a_writer_in_a_loop_lets_another_group_expire_in_time() {
    let script = r#"stream|from().groupBy('host')
        |alert().crit(lambda: "v" > 9).expire(1s).stateChangesOnly().topic('t')"#;
    for seed in 0..40 {
        let mut random = Random(seed);
        let mut writes = vec![(0, vec![line(0, 10, 0)])];
        let mut now = 0;
        while now < 3 * SECOND {
            let response = if random.share() < 0.1 { 50 * MILLISECOND } else { 2 * MILLISECOND };
            now += 10 * MILLISECOND + random.below(response);
            writes.push((now, vec![format!("m,host=b v=0 {}", at(now).0)]));
        }
        let ended = play(script, writes).get(1).map(|alert| alert.at);
        assert!(ended.is_some_and(|at| at < 2 * SECOND), "seed {seed}: {ended:?}");
    }
}
