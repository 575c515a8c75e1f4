//! Overrides, which give some groups other vars.

use model::Duration;
use tick::VarType;

use super::*;
use crate::{Feature, Override, TagMatcher};

const SCRIPT: &str = r#"
var crit = 90
var hold = 0s
var keep = 0s
var period = 2s
var note = 'usual'
var topic = 't'
var least = 0
var condition = lambda: "v" > crit
stream
    |from()
        .where(lambda: "v" >= least)
        .groupBy('host', 'path')
    |alert()
        .id('{{ .Tags.host }}')
        .message(note)
        .crit(lambda: condition OR meanOver("w", period) > 5)
        .critReset(lambda: "v" <= crit)
        .for(hold)
        .keepFor(keep)
        .topic(topic)
"#;

/// Reads `host=a path=/b*: crit=95 hold=2s`.
fn parse(text: &str) -> Override {
    let (label, vars) = text.split_once(':').expect(text);
    let matcher = |pair: &str| {
        let (tag, value) = pair.split_once('=').expect(pair);
        let prefix = value.strip_suffix('*').map(str::to_owned);
        let exact = Str::from(value);
        TagMatcher {
            tag: tag.into(),
            only_value: prefix.is_none().then(|| exact.clone()),
            accepts: Arc::new(move |value| {
                prefix.as_ref().map_or(*value == *exact, |prefix| value.starts_with(prefix))
            }),
        }
    };
    let var = |pair: &str| {
        let (name, text) = pair.split_once('=').expect(pair);
        let value = match (text.parse(), Duration::parse_go(text)) {
            (Ok(number), _) => tick::Value::Int(number),
            (_, Some(duration)) => tick::Value::Duration(duration),
            _ => tick::Value::String(text.into()),
        };
        let kind: VarType = value.var_type().expect(text);
        (name.to_owned(), Var { kind, value: Some(value), description: String::new() })
    };
    Override {
        label: label.into(),
        matchers: label.split_whitespace().map(matcher).collect(),
        vars: vars.split_whitespace().map(var).collect(),
    }
}

pub(super) fn plan_with(script: &str, overrides: &[&str]) -> Result<Plan, String> {
    let program = tick::parse(script).expect(script);
    let definition = Definition {
        task_type: program.task_type().expect(script),
        vars: &BTreeMap::new(),
        template: false,
        functions: &Functions::new(),
        deadman: None,
    };
    let overrides: Vec<_> = overrides.iter().map(|text| parse(text)).collect();
    Plan::with_overrides(&program, definition, &overrides).map_err(|error| error.to_string())
}

fn started(overrides: &[&str]) -> Bench {
    Bench::from_plan(&plan_with(SCRIPT, overrides).expect("valid"), &settings()).expect("it starts")
}

/// Writes the same fields for each host once a second. Returns the events: `C a 3 usual`.
fn play(bench: &mut Bench, hosts: &str, seconds: std::ops::Range<i64>, fields: &str) -> String {
    for second in seconds {
        let time = Time(second * 1_000_000_000);
        let line = |host| format!("m,host={host},path=/ {fields} {}", time.0);
        bench.write_at(time, &hosts.split(' ').map(line).collect::<Vec<_>>());
    }
    let event = |(_, body): (Str, Arc<alert::Body>)| {
        let second = body.time.0 / 1_000_000_000;
        format!("{} {} {second} {}", &body.level.name()[..1], body.id, body.message)
    };
    bench.topics.raised.drain(..).map(event).collect::<Vec<_>>().join(", ")
}

#[test]
fn the_first_matching_override_sets_thresholds_timers_and_messages() {
    let mut bench = started(&[
        "host=db1 path=/data: crit=1",
        "host=db2:",
        "host=db*: crit=95 hold=2s keep=3s note=database",
        "host=db3: crit=1",
    ]);
    let hosts = "web db1 db2 db3";
    assert_eq!(play(&mut bench, hosts, 1..4, "v=92,w=0"), "C web 1 usual, C db2 1 usual");
    assert_eq!(play(&mut bench, hosts, 4..8, "v=96,w=0"), "C db1 6 database, C db3 6 database");
    assert_eq!(
        play(&mut bench, hosts, 8..13, "v=1,w=0"),
        "O web 8 usual, O db2 8 usual, O db1 11 database, O db3 11 database"
    );
    assert_eq!(bench.plan.features(), [Feature::RollingAggregates, Feature::Overrides]);
}

#[test]
fn an_override_can_change_the_period_of_an_aggregate() {
    let mut bench = started(&["host=slow: period=5s"]);
    assert_eq!(play(&mut bench, "fast slow", 1..9, "v=1,w=9"), "C fast 3 usual, C slow 6 usual");
}

#[test]
fn a_series_that_moves_keeps_its_alert_unless_its_new_threshold_says_otherwise() {
    let mut old = started(&["host=c: hold=10s", "host=d: crit=99"]);
    assert_eq!(play(&mut old, "a b c d", 1..5, "v=96,w=0"), "C a 1 usual, C b 1 usual");

    let mut new = started(&["host=a: crit=95", "host=b: crit=97", "host=c: hold=6s"]);
    new.task.inherit(&old.task, old.clock);
    assert_eq!(
        play(&mut new, "a b c d", 5..9, "v=96,w=0"),
        "O b 5 usual, C d 5 usual, C c 7 usual"
    );
}

#[test]
fn a_path_has_the_options_of_the_override_that_matches() {
    let plan = plan_with(SCRIPT, &["host=db*: crit=95 hold=2s"]).expect("valid").with_prefix("p.");
    for (host, label, threshold, seconds) in
        [("db1", Some("host=db*"), 95.0, 2), ("web", None, 90.0, 0)]
    {
        let tags = &point(&format!("m,host={host} v=1 0")).tags;
        let options = plan.alert_paths_for(tags).next().expect("an alert").options;
        assert_eq!(options.overridden_by.as_deref(), label);
        assert_eq!(options.conditions[0].1.thresholds("v"), [threshold]);
        assert_eq!(options.delay, Some(Duration::from_secs(seconds)));
        assert_eq!(options.topic.as_deref(), Some("p.t"));
    }
}

#[test]
fn any_other_override_is_refused_with_the_reason() {
    let batch = "var crit = 1\nbatch|query('SELECT v FROM d.r.m').groupBy('host')\
        |alert().crit(lambda: \"v\" > crit)";
    let windowed = "var period = 1m\nstream|from().groupBy('host')|window().period(period)\
        |alert().for(period)";
    let deadman = "var interval = 1m\nstream|from().groupBy('host')|deadman(0.0, interval)";
    for (script, text, expected) in [
        (SCRIPT, ": crit=1", "it has no matchers"),
        (SCRIPT, "team=db: crit=1", "the alert on line 14 isn't grouped by \"team\""),
        (SCRIPT, "team=db:", "no alert of the task is grouped by \"team\""),
        (SCRIPT, "host=a: crt=1", "the script has no var crt: did you mean crit?"),
        (SCRIPT, "host=a: crit=high", "invalid type supplied for crit"),
        (SCRIPT, "host=a: hold=-1s", "var hold: the duration of for must not be negative"),
        (SCRIPT, "host=a: note={{", "var note: template"),
        (
            SCRIPT,
            "host=a: crit=1 topic=u",
            "var topic: it changes .topic() of the alert on line 14",
        ),
        (SCRIPT, "host=a: least=1", "var least: it changes .where() of the from on line 11"),
        (windowed, "host=a: period=2m", "it changes .period() of the window"),
        (deadman, "host=a: interval=2m", "it changes deadman() on line 2"),
        (&batch.replace("> crit", "> 1"), "host=a: crit=2", "var crit: the script declares it"),
        (batch, "path=a: crit=2", "isn't grouped by \"path\""),
    ] {
        let error = plan_with(script, &["host=z:", text]).expect_err(text);
        assert!(error.starts_with("override 2 (") && error.contains(expected), "{text}: {error}");
    }
}
