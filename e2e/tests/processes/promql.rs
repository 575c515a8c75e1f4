//! The alerts of `docs/coming-from-prometheus.md` fire on the same data in both languages.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use e2e::program::{need, root, run};
use serde_json::{Value as Json, json};

#[test]
fn both_forms_of_each_alert_fire_once_and_on_time() {
    let page = fs::read_to_string(root().join("docs/coming-from-prometheus.md")).expect("the page");
    let cases =
        fs::read_to_string(root().join("e2e/tests/processes/promql.yaml")).expect("the data");
    let cases: Json = serde_yaml::from_str(&cases).expect("YAML");
    let sections: Vec<&str> = page.split("\n## ").skip(1).collect();
    assert_eq!(sections.len(), 15);
    let mut failures = Vec::new();
    for section in sections {
        let title = section.lines().next().expect("a heading");
        let block =
            |kind| section.split("```").find_map(|text| text.strip_prefix(kind)).expect(title);
        let folder = tempfile::tempdir().expect("a folder");
        let results = [
            prometheus(folder.path(), block("yaml\n"), &cases[title]),
            kapacitor(folder.path(), block("js\n"), &cases[title]),
        ];
        failures.extend(
            results.into_iter().filter_map(|result| Some(format!("{title}: {}", result.err()?))),
        );
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// The measurement with its tags, the field and the values of each series.
fn series(case: &Json) -> impl Iterator<Item = (&str, &str, &str)> {
    case["series"].as_object().expect("promql.yaml has the heading").iter().map(|(name, values)| {
        let (key, field) = name.split_once(' ').expect("a field");
        (key, field, values.as_str().expect("values"))
    })
}

fn prometheus(folder: &Path, rule: &str, case: &Json) -> Result<(), String> {
    let mut rule: Json = serde_yaml::from_str(rule).expect("YAML");
    rule["alert"] = "Alert".into();
    let input = series(case).map(|(key, field, values)| {
        let (measurement, tags) = key.split_once(',').expect("tags");
        let labels = tags.replace('=', "=\"").replace(',', "\",");
        json!({"series": format!("{measurement}_{field}{{{labels}\"}}"), "values": values.replace("+-", "-")})
    });
    // Only one alert has fired until then, and only in that minute.
    let check = json!({
        "expr": "sum(count_over_time(ALERTS{alertstate='firing'}[1d]))",
        "eval_time": format!("{}m", case["prometheus"]),
        "exp_samples": [{"labels": "{}", "value": 1}],
    });
    let test = json!({"interval": "1m", "input_series": input.collect::<Json>(), "promql_expr_test": [check]});
    let rules = json!({"groups": [{"name": "all", "rules": [rule]}]});
    let tests = json!({"rule_files": ["rules.yaml"], "tests": [test]});
    fs::write(folder.join("rules.yaml"), rules.to_string()).expect("written");
    fs::write(folder.join("tests.yaml"), tests.to_string()).expect("written");
    let output = Command::new(need("promtool"))
        .args(["test", "rules"])
        .arg(folder.join("tests.yaml"))
        .output();
    let output = output.expect("promtool runs");
    if output.status.success() { Ok(()) } else { Err(format!("{output:?}")) }
}

fn kapacitor(folder: &Path, script: &str, case: &Json) -> Result<(), String> {
    let mut points: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for (key, field, values) in series(case) {
        for (minute, value) in values.split(' ').flat_map(expand).enumerate() {
            points.entry((minute, key)).or_default().push(format!("{field}={value}i"));
        }
    }
    let points = points
        .iter()
        .map(|((minute, key), fields)| format!("{key} {} at {minute}m", fields.join(",")));
    let alert = format!("CRITICAL at {}", case["kapacitor"].as_str().expect("a time"));
    let test = json!({"name": "it fires", "points": points.collect::<Json>(), "alerts": [alert]});
    let tests = json!({"script": "rule.tick", "tests": [test]});
    fs::write(folder.join("rule.tick"), script).expect("written");
    fs::write(folder.join("rule.test.yaml"), tests.to_string()).expect("written");
    let said = run("kapacitor", &["test", &folder.to_string_lossy()]);
    if said.code == Some(0) { Ok(()) } else { Err(said.out + &said.err) }
}

/// `5+2x3` is 5, 7, 9 and 11.
fn expand(values: &str) -> Vec<i64> {
    let numbers: Vec<i64> =
        values.split(['+', 'x']).map(|text| text.parse().expect(values)).collect();
    let [first, step, count] = numbers[..] else { panic!("{values} is not FIRST+STEPxCOUNT") };
    (0..=count).map(|index| first + step * index).collect()
}
