//! Writes `docs/metrics.md` from the code that declares the metrics of a member, and checks the
//! committed page. It reads the code because `/metrics` leaves out families that have no series
//! yet.

use std::collections::BTreeMap;

use e2e::program::root;

const SOURCES: [&str; 2] = [
    "daemon/server/web/src/api/metrics.rs",
    "daemon/server/dataplane/src/output/deliver/latency.rs",
];

/// The call that declares a metric, and its type.
const DECLARATIONS: [(&str, &str); 3] =
    [(".counter(", "counter"), (".gauge(", "gauge"), ("HistogramOpts::new(", "histogram")];

const HEAD: &str = "# Member metrics

<!-- Generated from daemon/server/web/src/api/metrics.rs; `make generated` rewrites it. -->

Each member exposes these Prometheus metrics at `/metrics` on port 9092. A metric with labels may be absent until it has something to count. To find out which ones to watch, see [Monitor a cluster](alerts.md).

| Metric | Type | Labels | Description |
|---|---|---|---|
";

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

#[test]
fn generated_list_of_metrics_is_fresh() {
    let rows: String = declared().into_values().collect();
    let page = format!("{HEAD}{rows}");
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(root().join("docs/metrics.md"), &page).expect("written");
    }
    assert!(
        read("docs/metrics.md") == page,
        "docs/metrics.md is out of date: run `make generated`"
    );
}

#[test]
fn the_metrics_to_watch_exist() {
    let declared = declared();
    let page = read("docs/alerts.md");
    let rows = page.lines().filter(|line| line.starts_with("| `"));
    let words = rows.flat_map(|row| row.split(['`', '{']));
    let names: Vec<&str> = words.filter(|word| word.starts_with("kapacitor_")).collect();
    assert!(names.len() > 20, "the table was found");
    for name in names {
        assert!(declared.contains_key(name), "docs/alerts.md: there is no metric {name}");
    }
}

/// The row of each metric, by its name.
fn declared() -> BTreeMap<String, String> {
    let code = SOURCES.map(read).concat();
    let mut rows = BTreeMap::new();
    for (at, _) in code.match_indices("\"kapacitor_") {
        let (before, rest) = code.split_at(at);
        let mut texts = literals(rest);
        let name = texts.next().expect("a name");
        let help = texts.next().expect("a help text");
        let (_, kind) = DECLARATIONS
            .into_iter()
            .find(|(call, _)| before.trim_end().ends_with(*call))
            .unwrap_or_else(|| panic!("declare {name} with one of {DECLARATIONS:?}"));
        let labels = labels(rest).join(", ");
        rows.insert(name.to_owned(), format!("| `{name}` | {kind} | {labels} | {help} |\n"));
    }
    rows
}

/// The labels in the first call that gives a family its series.
fn labels(code: &str) -> Vec<&str> {
    let calls = [".value(", ".by(", ".series(", "HistogramVec::new("];
    let found = calls.into_iter().filter_map(|call| Some((code.find(call)?, call)));
    let (at, call) = found.min().expect("a family gets series");
    let arguments = &code[at..];
    match call {
        ".value(" => Vec::new(),
        ".by(" => literals(arguments).take(1).collect(),
        _ => literals(arguments.split_once(']').expect("a list of labels").0).collect(),
    }
}

fn literals(code: &str) -> impl Iterator<Item = &str> {
    code.split('"').skip(1).step_by(2)
}
