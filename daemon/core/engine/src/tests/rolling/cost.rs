//! The memory of rolling aggregates.

use super::*;

/// The bytes that a task holds after ten hosts have reported for an hour, at this interval.
fn bytes_after_an_hour(script: &str, interval: usize) -> i64 {
    let mut kept = None;
    let counted = allocation_counter::measure(|| {
        let mut bench = Bench::start(script, &ordered_settings()).expect(script);
        bench.clock = at(0);
        let hosts: Vec<_> = (0..10).map(|host| format!("k={host}")).collect();
        for second in (0..3_700).step_by(interval) {
            let value = (second as f64).sqrt();
            let points: Vec<_> = hosts.iter().map(|host| format!("{host} v={value}")).collect();
            write(&mut bench, second, &points.iter().map(String::as_str).collect::<Vec<_>>());
        }
        kept = Some(bench);
    });
    counted.bytes_current
}

#[test]
fn ten_sums_take_less_memory_than_ten_windows_whatever_the_rate() {
    let periods = || (1..=10).map(|tenth| 6 * tenth);
    let sums: Vec<_> = periods().map(|period| format!(r#"sumOver("v", {period}m) < 0"#)).collect();
    let sums = format!("stream|from().groupBy('k')|alert().crit(lambda: {})", sums.join(" OR "));
    let window = |period| {
        format!(
            "\ninput|window().period({period}m).every(1m)|sum('v')|alert().crit(lambda: \"sum\" < 0)"
        )
    };
    let windows = format!(
        "var input = stream|from().groupBy('k'){}",
        periods().map(window).collect::<Vec<_>>().concat()
    );

    let usual = bytes_after_an_hour(&sums, 10);
    assert!(usual < bytes_after_an_hour(&windows, 10));
    assert!(bytes_after_an_hour(&sums, 2) < usual * 5 / 4);
}
