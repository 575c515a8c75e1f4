//! `for` and `keepFor` mean the same as `for` and `keep_firing_for` in Prometheus.

use std::process::Command;

use e2e::program::{need, run};
use serde_json::json;

const HOSTS: usize = 24;
/// `kapacitor test` lists at most 30 events of a test.
const MINUTES: usize = 40;

/// Runs of 0 and 1 with random lengths, one value for each minute.
fn random_series(seed: usize) -> Vec<u64> {
    let mut state = seed as u64;
    let mut value = 0;
    let next = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(0x9e37_79b9_7f4a_7c15);
        value ^= u64::from((state >> 40).is_multiple_of(4));
        value
    };
    std::iter::repeat_with(next).take(MINUTES).collect()
}

/// The minutes at which `kapacitor test` says that the alert of a host changes its level.
fn changes(output: &str, host: usize) -> Vec<usize> {
    let id = format!(" host={host}; minute ");
    let minutes = output.split(&id).skip(1).filter_map(|rest| rest.split_whitespace().next());
    minutes.map(|minute| minute.parse().expect("a number")).collect()
}

#[test]
fn alerts_fire_in_the_same_minutes_as_with_promtool() {
    let promtool = need("promtool");
    let folder = tempfile::tempdir().expect("a folder");
    let write = |name: &str, text: String| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).expect("written");
        path.to_string_lossy().into_owned()
    };
    for (case, (hold, keep)) in
        [(0, 60), (0, 300), (120, 180), (240, 90), (90, 0)].iter().enumerate()
    {
        let hold = format!("{hold}s");
        let keep = format!("{keep}s");
        let series: Vec<_> = (0..HOSTS).map(|host| random_series(case * HOSTS + host)).collect();

        let script = format!(
            "stream|from('m').groupBy('host')|alert().crit(lambda: \"v\" > 0).topic('t')\
             .message('{{{{ .Group }}}}; minute {{{{ .Fields.n }}}}').for({hold}).keepFor({keep})"
        );
        let script = write("rule.tick", script);
        let host_changes = |(host, values): (usize, &Vec<u64>)| {
            let line = |(n, value)| format!("m,host={host} v={value},n={n}i at {n}m");
            let points: Vec<_> = values.iter().enumerate().map(line).collect();
            // This test expects no alerts, so its output lists them all.
            let test = json!({"script": script, "tests": [{"name": "random", "points": points}]});
            let said = run("kapacitor", &["test", &write("rule.test.yaml", test.to_string())]);
            changes(&said.out, host)
        };
        let changes: Vec<_> = series.iter().enumerate().map(host_changes).collect();
        assert!(changes.concat().len() > HOSTS, "{changes:?}");

        let input = series.iter().enumerate().map(|(host, values)| {
            let values: Vec<_> = values.iter().map(u64::to_string).collect();
            json!({"series": format!("m{{host='{host}'}}"), "values": values.join(" ")})
        });
        let expected = (0..MINUTES).map(|minute| {
            let is_firing =
                |host: &usize| changes[*host].partition_point(|at| *at <= minute) % 2 == 1;
            let alert = |host: usize| json!({"exp_labels": {"host": host.to_string()}});
            let alerts: Vec<_> = (0..HOSTS).filter(is_firing).map(alert).collect();
            json!({"eval_time": format!("{minute}m"), "alertname": "a", "exp_alerts": alerts})
        });
        let rule = json!({"alert": "a", "expr": "m > 0", "for": hold, "keep_firing_for": keep});
        let rules = json!({"groups": [{"name": "g", "rules": [rule]}]});
        let test = json!({
            "rule_files": [write("rules.yaml", rules.to_string())],
            "tests": [{
                "interval": "1m",
                "input_series": input.collect::<Vec<_>>(),
                "alert_rule_test": expected.collect::<Vec<_>>(),
            }],
        });
        let file = write("test.yaml", test.to_string());
        let output = Command::new(&promtool).args(["test", "rules", &file]).output().expect("runs");
        assert!(output.status.success(), "for {hold}, keep for {keep}: {output:?}");
    }
}
