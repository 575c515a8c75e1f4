//! The cost of rolling aggregates and overrides. Run each measurement as [`crate::tests::pace`]
//! describes: the difference between its two sizes is the cost of 40,000 points.

use super::*;
use crate::tests::overrides::plan_with;

/// Ten periods of up to an hour, in minutes.
fn periods() -> impl Iterator<Item = i64> {
    (1..=10).map(|tenth| 6 * tenth)
}

fn ten_sums() -> Plan {
    let sums: Vec<_> = periods().map(|period| format!(r#"sumOver("v", {period}m) < 0"#)).collect();
    let script = format!("stream|from().groupBy('k')|alert().crit(lambda: {})", sums.join(" OR "));
    plan_with(&script, &[]).expect("valid")
}

/// They have a result only once a minute, which favours them.
fn ten_windows() -> Plan {
    let alert = r#"|sum('v')|alert().crit(lambda: "sum" < 0)"#;
    let window = |period| format!("input|window().period({period}m).every(1m){alert}");
    let windows: Vec<_> = periods().map(window).collect();
    let script = format!("var input = stream|from().groupBy('k')\n{}", windows.join("\n"));
    plan_with(&script, &[]).expect("valid")
}

/// Each override has its own threshold.
fn threshold(overrides: usize) -> Plan {
    let script = r#"var crit = 1000
        stream|from().groupBy('k')|alert().crit(lambda: "v" > crit).for(5m).topic('t')"#;
    let all: Vec<_> =
        (0..overrides).map(|host| format!("k={host}*: crit={}", 2_000 + host)).collect();
    let all: Vec<_> = all.iter().rev().map(String::as_str).collect();
    plan_with(script, &all).expect("valid")
}

/// The writes of some hosts that report at this interval.
fn writes(hosts: usize, interval: usize, count: usize) -> Vec<Vec<Arc<Point>>> {
    let series: Vec<_> = (0..hosts).map(|host| point(&format!("m,k={host} v=0 0"))).collect();
    let write = |second: i64| {
        let fields = &point(&format!("m v={} 0", (second as f64).sqrt())).fields;
        let at_time = |first: &Arc<Point>| Point {
            time: at(second),
            fields: fields.clone(),
            ..Point::clone(first)
        };
        series.iter().map(at_time).map(Arc::new).collect()
    };
    (0..).step_by(interval).take(count).map(write).collect()
}

fn play(plan: &Plan, writes: &[Vec<Arc<Point>>]) -> Bench {
    let mut bench = Bench::from_plan(plan, &ordered_settings()).expect("it starts");
    bench.clock = at(0);
    for points in writes {
        bench.pass_until(points[0].time);
        bench.task.handle_points(bench.clock, points, &Nowhere);
        bench.drain();
    }
    assert_eq!((bench.errors(), bench.text()), (BTreeMap::new(), String::new()));
    bench
}

/// The bytes that a task holds for each host after an hour of points at this interval.
fn bytes_per_host(plan: &Plan, interval: usize) -> i64 {
    let writes = writes(20, interval, 3_700 / interval);
    let mut kept = None;
    allocation_counter::measure(|| kept = Some(play(plan, &writes))).bytes_current / 20
}

#[test]
fn ten_sums_take_less_memory_than_ten_windows_whatever_the_rate() {
    let sums = [10, 2].map(|interval| bytes_per_host(&ten_sums(), interval));
    let windows = bytes_per_host(&ten_windows(), 10);
    assert!(sums[0] < windows / 2 && sums[1] < sums[0] * 5 / 4, "{sums:?} {windows}");
}

/// Always creates the same points, and runs one or two halves of them.
fn pace(plan: &Plan, hosts: usize, halves: usize) {
    let half = 40_000 / hosts;
    play(plan, &writes(hosts, 10, 2 * half)[..halves * half]);
}

macro_rules! measurements {
    ($($name:ident: $plan:expr, $hosts:literal, $halves:literal;)+) => {$(
        #[test]
        #[ignore = "a measurement"]
        fn $name() {
            pace(&$plan, $hosts, $halves);
        }
    )+};
}

measurements! {
    sums_40k: ten_sums(), 100, 1;
    sums_80k: ten_sums(), 100, 2;
    windows_40k: ten_windows(), 100, 1;
    windows_80k: ten_windows(), 100, 2;
    plain_40k: threshold(0), 1_000, 1;
    plain_80k: threshold(0), 1_000, 2;
    overrides_40k: threshold(1_000), 1_000, 1;
    overrides_80k: threshold(1_000), 1_000, 2;
}
