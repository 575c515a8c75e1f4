//! NaN, infinities, and counters that wrap around.

use super::*;

/// Writes one point of these fields each minute. Returns for each the first letter of the level that
/// was sent, or `.`.
fn levels(nodes: &str, fields: impl IntoIterator<Item = String>) -> (String, Bench) {
    let script = format!("stream|from(){nodes}.stateChangesOnly().topic('t')");
    let mut bench = Bench::start(&script, &settings()).expect("a valid script");
    let mut sent = String::new();
    for (minute, fields) in (1..).zip(fields) {
        bench.clock = Time(minute * 60_000_000_000);
        bench.write(&[&format!("m {fields} {}", bench.clock.0)]);
        let raised = bench.topics.raised.pop();
        sent.push(raised.map_or('.', |(_, body)| body.level.to_string().remove(0)));
    }
    (sent, bench)
}

/// `n` is 0/0, `i` is 1/0, and a digit is itself divided by 1.
fn ratios(values: &str) -> impl Iterator<Item = String> {
    values.chars().map(|value| match value {
        'n' => "a=0,b=0".to_owned(),
        'i' => "a=1,b=0".to_owned(),
        digit => format!("a={digit},b=1"),
    })
}

const RATIO: &str = r#"|eval(lambda: "a" / "b").as('v').keep()"#;

#[test]
fn nan_changes_no_level_unless_the_rest_of_the_condition_decides() {
    for (condition, values, expected) in [
        (r#""v" > 5"#, "9n9n0n", "C...O."),
        (r#""a" / "b" > 5.0"#, "9n0", "C.O"),
        (r#""v" != 0"#, "0n9", "..C"),
        (r#"!("v" < 5)"#, "0n9", "..C"),
        (r#""v" > 5"#, "0i0", ".CO"),
        (r#""v" > 5 AND "b" > 0"#, "9n", "CO"),
        (r#""v" > 5 OR "b" == 0"#, "0n", ".C"),
        (r#""v" > 5 OR "b" > 7"#, "9n", "C."),
        (r#""v" != "v""#, "0n0", ".CO"),
        (r#"if("v" > 5, 1, 0) == 1"#, "9n", "CO"),
    ] {
        let (sent, _) =
            levels(&format!("{RATIO}|alert().crit(lambda: {condition})"), ratios(values));
        assert_eq!(sent, expected, "{condition}");
    }
}

#[test]
fn a_number_that_is_not_finite_leaves_no_trace_in_a_state() {
    for nodes in [
        r#"|movingAverage('v', 3).as('v')|alert().crit(lambda: "v" > 5)"#,
        r#"|cumulativeSum('v').as('v')|alert().crit(lambda: "v" > 20)"#,
        r#"|difference('v').as('v')|alert().crit(lambda: "v" > 5)"#,
        r#"|derivative('v').unit(1m)|alert().crit(lambda: "v" > 3)"#,
        r#"|alert().crit(lambda: sigma("v") > 2)"#,
        r#"|alert().crit(lambda: spread("v") > 5)"#,
        r#"|alert().crit(lambda: rate("v", 2m) > 0.04)"#,
    ] {
        let nodes = format!("{RATIO}{nodes}");
        let (without, _) = levels(&nodes, ratios("0101010199"));
        assert!(without.contains('C'), "{nodes}");
        for values in ["01010101n99", "01010101i99"] {
            let (mut sent, bench) = levels(&nodes, ratios(values));
            assert_eq!(sent.remove(8), '.', "{nodes}");
            assert_eq!(sent.find('C'), without.find('C'), "{nodes} {values}");
            assert_eq!(bench.errors().values().sum::<u64>(), 1, "{nodes} counts it");
            assert!(!bench.log.contains("Error"), "{}", bench.log);
        }
    }
}

#[test]
fn an_average_leaves_nan_out() {
    let alert = r#".as('v')|alert().crit(lambda: "v" > 5)"#;
    for function in ["mean", "median"] {
        let nodes = format!("{RATIO}|window().periodCount(2).everyCount(1)|{function}('v'){alert}");
        assert_eq!(levels(&nodes, ratios("n9nn0")).0, ".C..O", "{function}");
    }
}

#[test]
fn a_wraparound_keeps_the_rate_and_a_reset_causes_no_spike() {
    const PER_MINUTE: i64 = 60 * 11_250_000;
    for rate in [r#"rate("n")"#, r#"rate("n", 5m)"#] {
        let wrapping = (0..120).map(|minute| format!("n={}i", minute * PER_MINUTE % (1 << 32)));
        let alert = format!("|alert().crit(lambda: abs({rate} - 11250000.0) < 1.0)");
        assert_eq!(levels(&alert, wrapping).0.replace('.', ""), "C", "{rate}");

        // The counter restarts from far below its limit, from just below it, and from above it.
        for before in [1_000_000, 4_294_000_000_i64, 5_000_000_000] {
            let values = (0..8).map(|minute| before + minute * 600).chain([5, 605]);
            let alert = format!("|alert().crit(lambda: {rate} > 10.0 OR {rate} < 0.0)");
            let (sent, _) = levels(&alert, values.map(|value| format!("n={value}i")));
            assert_eq!(sent.replace('.', ""), "", "{rate} from {before}");
        }
    }
}
