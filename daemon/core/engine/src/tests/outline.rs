//! The outline of a task, and the values behind an alert.

use alert::Level;
use model::Time;

use super::{Bench, settings};

#[test]
fn the_outline_has_edges_counts_and_the_last_error() {
    let script = r#"stream|from()|where(lambda: "v" > 1)|alert().crit(lambda: "w" > 1)"#;
    let mut bench = Bench::start(script, &settings()).expect("starts");
    bench.write(&["m v=1 1", "m v=2,w=2 2", "m v=3 3"]);
    let nodes = bench.task.outline();
    let edges: Vec<_> = nodes.iter().map(|node| node.children.clone()).collect();
    assert_eq!(edges, [vec![1], vec![2], vec![3], vec![]]);
    let [filter, alert] = [2, 3].map(|id| nodes[id].activity.clone().expect("running"));
    assert_eq!((filter.received, filter.emitted, filter.last_error), (3, 2, None));
    assert_eq!((alert.received, alert.alerts, alert.errors), (2, Some(1), 1));
    assert!(alert.last_error.is_some_and(|(_, error)| error.text.contains("\"w\"")));
}

#[test]
fn the_last_values_are_kept_while_an_alert_fires() {
    // The second id is not determined by the group. With `flapping`, the state outlives a recovery.
    for (grouping, flapping) in [(".groupBy('k')", ""), ("", ".flapping(0.9, 1.0)")] {
        let script = format!(
            r#"var limit = 20
            stream|from(){grouping}|alert().id('{{{{ index .Tags "k" }}}}').stateChangesOnly(){flapping}
                .warn(lambda: "v" > 10 AND "k" != '').crit(lambda: "v" > limit)"#
        );
        let mut bench = Bench::start(&script, &settings()).expect("starts");
        for n in 1..=100 {
            bench.write(&[&format!("m,k=a v={n},other=1 {n}"), &format!("m,k=b v=1 {n}")]);
        }
        assert_eq!(bench.task.judged_values("alert2", "b"), None);
        let judged = bench.task.judged_values("alert2", "a").expect("firing");
        assert_eq!(judged.conditions[0], (Level::Critical, "\"v\" > 20".to_owned()));
        let [field] = &judged.fields[..] else { panic!("{judged:?}") };
        assert_eq!(field.values, (41..=100).map(|n| (Time(n), n as f64)).collect::<Vec<_>>());
        assert_eq!(field.thresholds, [(Level::Critical, 20.0), (Level::Warning, 10.0)]);
        bench.write(&["m,k=a v=0 101"]);
        assert_eq!(bench.task.judged_values("alert2", "a"), None);
    }
}

#[test]
fn conditions_are_shown_without_the_traces_of_their_vars() {
    for (filter, condition, expected) in [
        ("TRUE", r#""v" > 1 AND filter"#, r#""v" > 1"#),
        ("TRUE", r#"filter AND ("v" > 1 OR "v" < 0)"#, r#""v" > 1 OR "v" < 0"#),
        (r#""v" > 1 OR FALSE"#, r#""v" > 0 AND filter"#, r#""v" > 0 AND ("v" > 1 OR FALSE)"#),
        (r#""v" < 1"#, "!filter", r#"!("v" < 1)"#),
    ] {
        let script = format!(
            "var filter = lambda: {filter}\nstream|from()|alert().id('a').crit(lambda: {condition})"
        );
        let mut bench = Bench::start(&script, &settings()).expect("starts");
        bench.write(&["m v=2 1"]);
        let judged = bench.task.judged_values("alert2", "a").expect("firing");
        assert_eq!(judged.conditions[0].1, expected);
    }
}
