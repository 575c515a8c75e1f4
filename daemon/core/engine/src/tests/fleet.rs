//! Hosts write as Telegraf does, and every node with state gives the result of the sorted points.

use std::collections::BTreeMap;
use std::ops::Range;

use model::Time;
use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::Value as Json;

use super::{Bench, ordered_settings, settings};
use crate::SnapshotOrigin;

/// Times are in milliseconds. Hosts collect once in each interval.
const INTERVAL: i64 = 10_000;
const INTERVALS: usize = 36;

/// The order of the first three points is not exact, so they come in order.
const ORDERLY: usize = 3;

/// The points of these intervals stay in the buffers, if there is an outage.
const OUTAGE: Range<usize> = 14..26;

/// The most intervals in one write.
const BATCH: usize = 3;

/// The nodes after `m`, which has the points of each host in a group.
const BY_HOST: &[&str] = &[
    r#"|alert().crit(lambda: "v" > 4).stateChangesOnly().levelField('l')"#,
    r#"|alert().warn(lambda: "v" > 2).crit(lambda: "v" > 4).for(20s).levelField('l')"#,
    r#"|alert().crit(lambda: "v" > 4).flapping(0.3, 0.6).history(5).durationField('d')"#,
    r#"|stateDuration(lambda: "v" > 2)"#,
    r#"|stateCount(lambda: "v" > 2)"#,
    r#"|eval(lambda: rate("total"), lambda: rate("total", 30s)).as('a', 'b')"#,
    r#"|eval(lambda: sigma("v"), lambda: spread("v")).as('a', 'b')"#,
    "|where(lambda: count() % 3 == 0)",
    "|derivative('total')",
    "|difference('v')",
    "|elapsed('v', 1s)",
    "|movingAverage('v', 3)",
    "|cumulativeSum('v')",
    "|changeDetect('v')",
    "|sample(3)",
    "|httpOut('last')",
    "|httpPost('x/first')|derivative('total')",
    "|window().period(30s).every(20s)",
    "|window().period(30s)|mean('v')",
    "|window().periodCount(4).everyCount(3)|max('v')",
    "|barrier().idle(1h)|window().period(1m).every(1m).align()|sum('v')",
    "|difference('total')|window().period(30s).every(30s)|sum('difference')",
    "|shift(1h)|window().period(30s).every(30s)|sum('v')",
    "|join(n).as('m', 'n').fill(0.0)",
    "|join(n|shift(10s)).as('m', 'n')|derivative('m.total')",
    "|union(n)|window().period(30s).every(30s)|sum('v')",
];

const ACROSS_HOSTS: &[&str] = &[
    "|groupBy()|window().period(30s).every(30s).align()|sum('v')",
    "|groupBy()|window().period(1m).every(20s)|last('v')",
    "|groupBy()|window().period(20s).every(20s)",
    "|groupBy()|window().periodCount(7).everyCount(5)|mean('v')",
    "|groupBy('dc')|mean('v')",
    "|groupBy()|top(2, 'v')",
    "|groupBy()|flatten().on('host')",
    r#"|groupBy()|combine(lambda: "host" == 'h0', lambda: TRUE).as('a', 'b')"#,
    r#"|groupBy()|eval(lambda: rate("total")).as('r')"#,
    r#"|groupBy()|alert().id('{{ .Tags.host }}').crit(lambda: "v" > 3).for(10s).levelField('l')"#,
    r#"|eval(lambda: rate("total")).as('r')|groupBy()|sum('r')"#,
    "|cumulativeSum('v')|delete().tag('host')|groupBy()|sum('cumulativeSum')",
    "|window().period(20s).every(10s)|mean('v')|groupBy()|max('mean')",
    "|window().period(20s).every(10s)|groupBy('dc')|sum('v')",
    "|groupBy('dc')|sum('v')|groupBy()|max('sum')",
    "|groupBy()|join(n|groupBy()).as('m', 'n')",
    "|groupBy()|sum('v')|join(n|groupBy()|sum('v')).as('m', 'n')",
    "|join(n|groupBy('dc')|sum('v')).as('m', 'n').on('dc')",
    "|union(n).rename('all')|groupBy()|sum('v')",
];

/// What a host measures in one interval, and how its flush after that goes.
#[derive(Clone, Debug)]
struct Interval {
    value: u8,
    /// How long the write that begins with this interval is under way.
    transit: i64,
    /// The write arrives, but times out, so its points are sent again with the next ones.
    times_out: bool,
    /// The write arrives once more, this much later.
    echo: Option<i64>,
}

#[derive(Clone, Debug)]
struct Host {
    /// The time from a collection to the flush.
    phase: i64,
    intervals: Vec<Interval>,
}

#[derive(Clone, Debug)]
struct Fleet {
    hosts: Vec<Host>,
    has_outage: bool,
    /// The task moves to another member after each so many writes.
    moves_every: usize,
}

fn fleets() -> impl Strategy<Value = Fleet> {
    let echo = prop::option::weighted(0.1, 0..100_000_i64);
    let interval = (0..9_u8, 0..9_900_i64, prop::bool::weighted(0.2), echo)
        .prop_map(|(value, transit, times_out, echo)| Interval { value, transit, times_out, echo });
    let host = (0..15_000_i64, vec(interval, INTERVALS))
        .prop_map(|(phase, intervals)| Host { phase, intervals });
    (vec(host, 4..7), any::<bool>(), 3..50_usize)
        .prop_map(|(hosts, has_outage, moves_every)| Fleet { hosts, has_outage, moves_every })
}

fn collected(interval: usize) -> i64 {
    1_800_000_000_000 + interval as i64 * INTERVAL
}

/// The time of its arrival, and its lines.
type Write = (i64, Vec<String>);

impl Fleet {
    /// With `has_result_tag`, a host has two series that take turns.
    fn lines(&self, host: usize, interval: usize, has_result_tag: bool) -> [String; 2] {
        let so_far = &self.hosts[host].intervals[..=interval];
        let total: u32 = so_far.iter().map(|interval| u32::from(interval.value)).sum();
        let value = so_far[interval].value;
        let result = if has_result_tag && value > 4 { "failed" } else { "ok" };
        let tags = format!("dc=d{},host=h{host},result={result}", usize::from(host > 1));
        let time = collected(interval) * 1_000_000;
        [format!("m,{tags} v={value},total={total} {time}"), format!("n,{tags} v={host} {time}")]
    }

    fn sorted(&self, intervals: usize, has_result_tag: bool) -> Vec<Write> {
        let write = |interval| {
            let hosts = 0..self.hosts.len();
            let lines = hosts.flat_map(|host| self.lines(host, interval, has_result_tag));
            (collected(interval), lines.collect())
        };
        (0..intervals).map(write).collect()
    }

    fn as_written(&self, has_result_tag: bool) -> Vec<Write> {
        let mut writes = self.sorted(ORDERLY, has_result_tag);
        for (number, host) in self.hosts.iter().enumerate() {
            let mut buffer = Vec::new();
            for now in ORDERLY..INTERVALS {
                buffer.push(now);
                if self.has_outage && OUTAGE.contains(&now) {
                    continue;
                }
                for batch in buffer.chunks(BATCH) {
                    let Interval { transit, echo, .. } = host.intervals[batch[0]];
                    let lines = batch.iter().flat_map(|at| self.lines(number, *at, has_result_tag));
                    let lines: Vec<String> = lines.collect();
                    let arrival = collected(now) + host.phase + transit;
                    writes.extend(echo.map(|echo| (arrival + echo, lines.clone())));
                    writes.push((arrival, lines));
                }
                if !host.intervals[now].times_out {
                    buffer.clear();
                }
            }
        }
        writes.sort_by_key(|(arrival, _)| *arrival);
        writes
    }
}

/// The results for each host or data center, in order.
type Results = BTreeMap<String, Vec<Json>>;

/// Without `moves_every`, the task has no lateness either.
fn play(nodes: &str, writes: &[Write], moves_every: Option<usize>) -> Results {
    let source = |name| format!("var {name} = stream|from('{name}').groupBy('dc', 'host')\n");
    let script = format!("{}{}m{nodes}|httpPost('x/o')", source('m'), source('n'));
    let settings = if moves_every.is_some() { ordered_settings() } else { settings() };
    let mut bench = Bench::start(&script, &settings).expect(nodes);
    for (number, (arrival, lines)) in writes.iter().enumerate() {
        bench.write_at(Time(arrival * 1_000_000), lines);
        if moves_every.is_some_and(|every| number % every == 0) {
            bench.restore(&bench.snapshot(), SnapshotOrigin::Peer);
        }
    }
    bench.pass_until(Time(collected(2 * INTERVALS) * 1_000_000));
    let mut results = Results::new();
    for (_, body) in bench.posts.iter().filter(|(name, _)| name == "o") {
        let row = serde_json::from_str::<Json>(body).expect("JSON")["series"][0].take();
        let key = format!("{} {}", row["tags"]["dc"], row["tags"]["host"]);
        results.entry(key).or_default().push(row);
    }
    results
}

fn assert_equal(fleet: &Fleet, scripts: &[&str], has_result_tag: bool) {
    let sorted = fleet.sorted(INTERVALS, has_result_tag);
    let written = fleet.as_written(has_result_tag);
    for nodes in scripts {
        let expected = play(nodes, &sorted, None);
        let got = play(nodes, &written, Some(fleet.moves_every));
        assert!(!expected.is_empty(), "{nodes} has no result");
        assert!(got.keys().eq(expected.keys()), "{nodes}: {:?}", got.keys());
        for (got, expected) in got.values().zip(expected.values()) {
            for at in 0..got.len().max(expected.len()) {
                assert_eq!(got.get(at), expected.get(at), "{nodes}");
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 8,
        max_shrink_iters: 0,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn rules_for_each_host_get_the_result_of_the_sorted_points(fleet in fleets()) {
        assert_equal(&fleet, BY_HOST, false);
    }

    #[test]
    fn so_they_do_if_a_tag_changes_with_the_value(fleet in fleets()) {
        assert_equal(&fleet, BY_HOST, true);
    }

    #[test]
    fn rules_across_hosts_get_the_result_of_the_sorted_points(fleet in fleets()) {
        assert_equal(&fleet, ACROSS_HOSTS, false);
    }

    #[test]
    fn a_sum_over_hosts_is_the_sum_of_their_values(fleet in fleets(), has_result_tag: bool) {
        let results = play(ACROSS_HOSTS[0], &fleet.as_written(has_result_tag), Some(fleet.moves_every));
        let got: Vec<_> = results.values().flatten().map(|row| row["values"][0][1].as_u64()).collect();
        let sum = |first: usize| {
            let intervals = fleet.hosts.iter().flat_map(|host| &host.intervals[first..first + 3]);
            Some(intervals.map(|interval| u64::from(interval.value)).sum::<u64>())
        };
        prop_assert_eq!(got, (0..INTERVALS - 3).step_by(3).map(sum).collect::<Vec<_>>());
    }

    /// Any point, of any series of the host, with any delay.
    #[test]
    fn an_old_point_never_lowers_a_level(
        old in vec((prop_oneof![1..60_i64, 60..3_000_000_i64], 0..3_u8), INTERVALS),
    ) {
        let line = |result: u8, value: u8, time: i64| {
            vec![format!("m,host=a,result={result} v={value} {}", time * 1_000_000)]
        };
        let mut writes = Vec::new();
        for (interval, (age, result)) in old.into_iter().enumerate() {
            let now = collected(interval);
            writes.push((now, line(0, 9, now)));
            writes.push((now + 5_000, line(result, 0, now - age * 1_000)));
        }
        for nodes in [
            r#"|alert().crit(lambda: "v" > 4)"#,
            r#"|alert().crit(lambda: "v" > 4).for(30s)"#,
            r#"|stateDuration(lambda: "v" > 4)|alert().crit(lambda: "state_duration" > 20)"#,
            r#"|changeDetect('v')|alert().crit(lambda: "v" > 4)"#,
            r#"|window().period(30s).every(10s)|max('v')|alert().crit(lambda: "max" > 4)"#,
            r#"|httpPost('x/first')|alert().crit(lambda: "v" > 4)"#,
            r#"|union(m)|alert().crit(lambda: "v" > 4)"#,
        ] {
            let events = play(&format!("{nodes}.stateChangesOnly()"), &writes, Some(7));
            prop_assert_eq!(events.values().flatten().count(), 1, "{}", nodes);
        }
    }
}
