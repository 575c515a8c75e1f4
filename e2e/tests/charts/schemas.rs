//! The JSON Schemas of `schemas/`, as Python's `jsonschema` applies them.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value as Json;

use super::checkers::checker;
use super::tool::{output, root};

/// The folders whose YAML files are all definitions or tests.
const FOLDERS: [&str; 10] = [
    "examples/alertmanager/handlers",
    "examples/alertmanager/inhibitions",
    "examples/alertmanager/tests",
    "examples/company/handlers",
    "examples/company/tasks",
    "examples/company/tests",
    "examples/recipes/tests",
    "examples/rules",
    "library/tasks",
    "library/tests",
];

/// The errors of each YAML text. They are empty for a valid one.
fn errors(schema: &Path, texts: &[String]) -> Vec<String> {
    let documents: Vec<Json> =
        texts.iter().map(|text| serde_yaml::from_str(text).expect(text)).collect();
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, Json::Array(documents).to_string()).expect("written");

    let script = root().join("e2e/tests/charts/schema_errors.py");
    let said = output(checker("python").arg(script).arg(schema).arg(file.path()));
    serde_json::from_str(&said.unwrap_or_else(|error| panic!("{error}"))).expect("JSON")
}

fn schema_path(name: &str) -> PathBuf {
    root().join("schemas").join(name).canonicalize().expect(name)
}

/// The schema that the first line of a file names.
fn named_schema(file: &Path) -> PathBuf {
    let text = fs::read_to_string(file).expect("readable");
    let line = text.lines().next().unwrap_or_default();
    let Some(relative) = line.strip_prefix("# yaml-language-server: $schema=") else {
        panic!("{}: name its schema in the first line, as its neighbours do", file.display());
    };
    let schema = file.with_file_name(relative).canonicalize();
    schema.unwrap_or_else(|error| panic!("{}: {relative}: {error}", file.display()))
}

#[test]
fn each_example_names_a_schema_that_accepts_it() {
    let entries = FOLDERS.iter().flat_map(|name| fs::read_dir(root().join(name)).expect(name));
    let mut examples: Vec<PathBuf> = entries.map(|entry| entry.expect("readable").path()).collect();
    examples.retain(|file| file.extension().is_some_and(|extension| extension == "yaml"));

    let mut checked = 0;
    for schema in ["task.json", "handler.json", "inhibition.json", "test.json"].map(schema_path) {
        let files: Vec<_> = examples.iter().filter(|file| named_schema(file) == schema).collect();
        let texts: Vec<_> =
            files.iter().map(|file| fs::read_to_string(file).expect("readable")).collect();
        for (file, error) in files.iter().zip(errors(&schema, &texts)) {
            assert_eq!(error, "", "{}", file.display());
            checked += 1;
        }
    }
    assert_eq!(checked, examples.len(), "an example names an unknown schema");
}

/// Each case replaces `…` in the frame. It has a part of its error, or `None` if it is valid.
fn check(schema: &str, frame: &str, cases: &[(&str, Option<&str>)]) {
    let texts: Vec<String> = cases.iter().map(|(case, _)| frame.replace('…', case)).collect();
    for ((case, expected), error) in cases.iter().zip(errors(&schema_path(schema), &texts)) {
        match expected {
            Some(part) => assert!(error.contains(*part), "{case}: expected {part}, got {error:?}"),
            None => assert_eq!(error, "", "{case}"),
        }
    }
}

#[test]
fn tasks_may_use_every_form_but_mistakes_are_refused() {
    let cases = [
        (r#"dbrps: [a.b, '"a"."b"', {db: a, rp: b}, {db: a}]"#, None),
        ("vars: {a: 1, b: 5m, c: [host, '*'], d: {type: float, value: 1}, e: {type: star}}", None),
        ("vars: null, status: null, modified: yesterday", None),
        ("overrides: [{match: [host=db*], vars: {crit: 98}}]", None),
        ("overrides: [{vars: {crit: 98}}]", Some("'match' is a required property")),
        ("dbrp: [a.b]", Some("'dbrp'")),
        ("dbrps: a.b", Some("$.dbrps:")),
        ("dbrps: [telegraf]", Some("$.dbrps[0]:")),
        ("status: paused", Some("$.status:")),
        ("vars: {a: {type: text, value: b}}", Some("$.vars.a.type:")),
    ];
    check("task.json", "{template-id: t, …}", &cases);
}

#[test]
fn silences_need_a_schedule_or_an_end() {
    let cases = [
        ("during: Sun 02:00-04:00 UTC", None),
        ("during: [Sat UTC], end: '2030-01-31T22:00:00Z'", None),
        ("comment: backups", Some("$:")),
        ("during: Sun UTC, for: 2h", Some("'for'")),
    ];
    check("silence.json", "{match: [host=a], …}", &cases);
}

#[test]
fn handlers_may_use_every_form_but_mistakes_are_refused() {
    let cases = [
        ("kind: post, options: {url: '${URL}', timeout: '${TIMEOUT}', headers: {a: b}}", None),
        ("kind: post, options: {URL: 'http://a', timeout: 1000000000, endpoint: null}", None),
        ("kind: mqtt, options: {topic: t, qos: 1}", None),
        ("kind: mqtt, options: {topic: t, qos: exactly-once}", None),
        ("kind: smtp, options: {to-field: [a]}, match: 'level() > OK'", None),
        ("kind: slack, options: null, notify: {group-by: host, wait: 0, repeat: 1.5h}", None),
        ("kind: telegram, options: {chat-id: -1001234567890, disable-notification: yes}", None),
        ("kind: log, options: {path: /a.log, mode: 0640}, notify: {fallback: on}", None),
        ("kind: telegram, options: {disable-notification: maybe}", Some("disable-notification")),
        ("options: {}", Some("'kind' is a required property")),
        ("kind: email", Some("$.kind:")),
        ("kind: slack, options: {chanel: db}", Some("'chanel'")),
        ("kind: slack, options: {routing-key: k}", Some("'routing-key'")),
        ("kind: smtp, options: {to: a@example.com}", Some("$.options.to:")),
        ("kind: mqtt, options: {qos: twice}", Some("$.options.qos:")),
        ("kind: slack, notify: {group_by: [host]}", Some("'group_by'")),
        ("kind: slack, notify: {wait: 30}", Some("$.notify.wait:")),
        ("kind: slack, notify: null", Some("$.notify:")),
    ];
    check("handler.json", "{id: h, topic: t, …}", &cases);
}

#[test]
fn tests_may_use_every_form_but_mistakes_are_refused() {
    let cases = [
        ("points: [m v=1, {file: a.lp, at: 0}], written: []", None),
        ("points: {a.b: [m v=1]}, httpOut: {top: [m v=1 at 5m]}", None),
        ("alerts: [OK at 0, CRITICAL a by 5m, {alert: INFO at 1m, message: 5, to: slack}]", None),
        ("alerts: [{alert: CRITICAL a, by: 5m}]", None),
        ("silences: [{tags: {port: 80}, level: warning, for: 1h}]", None),
        ("alert: [OK at 0]", Some("'alert'")),
        ("alerts: [CRIT a at 5m]", Some("$.tests[0].alerts[0]:")),
        ("alerts: [{alert: OK at 0, mesage: a}]", Some("'mesage'")),
        ("points: m v=1", Some("$.tests[0].points:")),
        ("until: 5 minutes", Some("$.tests[0].until:")),
        ("silences: [{match: [host=a]}]", Some("'for' is a required property")),
    ];
    check("test.json", "{script: a.tick, tests: [{name: a, …}]}", &cases);
}
