//! Alert behaviour beyond the recorded cases: topics, restoring, inhibition, batches and inline
//! handlers.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use alert::{Event, EventState, Insertions};
use model::{Duration, Time};

use super::{Bench, plan, point, run, settings};
use crate::{Effect, Settings, Task, World};

/// Starts each script as a task and passes the points to all of them in turn. Lists the raised
/// events as `TOPIC ID LEVEL duration [cold]`.
fn raised(scripts: &[&str], settings: &Settings, world: &dyn World, lines: &[&str]) -> String {
    let start = |(i, script): (usize, &&str)| {
        let settings = Settings { task_id: format!("t{i}").into(), ..settings.clone() };
        let plan = plan(script, &BTreeMap::new()).expect("a valid script");
        Task::start(&plan, &settings).expect("starts")
    };
    let mut tasks: Vec<Task> = scripts.iter().enumerate().map(start).collect();
    let mut out = String::new();
    for line in lines {
        for task in &mut tasks {
            task.handle_points(Time(0), &[point(line)], world);
            while let Some(effect) = task.poll_effect() {
                show(&effect, &mut out);
            }
        }
    }
    out
}

fn show(effect: &Effect, out: &mut String) {
    let _ = match effect {
        Effect::Raise { topic, body } => {
            let quiet = if body.quiet { " quiet" } else { "" };
            let duration = body.duration.to_go_string();
            writeln!(out, "{topic} {} {} {duration}{quiet}", body.id, body.level)
        }
        Effect::Restore { topic, id, state } => {
            writeln!(out, "restore {topic} {id} {}", state.level)
        }
        Effect::Log { entry, .. } => writeln!(out, "log {entry}"),
        _ => Ok(()),
    };
}

fn one(script: &str, lines: &[&str]) -> String {
    raised(&[script], &settings(), &super::Nowhere, lines)
}

const SECOND: &[&str] = &["m,k=a v=30 1000000000", "m,k=a v=25 2000000000", "m,k=a v=1 3000000000"];

#[test]
fn an_event_goes_to_the_anonymous_topic_and_then_to_the_named_one() {
    for (properties, wanted) in [
        (".topic('x')", "x m:k=a CRITICAL 0s\nx m:k=a CRITICAL 1s\nx m:k=a OK 2s\n"),
        (
            ".log('/x').stateChangesOnly()",
            "main:t0:alert2 m:k=a CRITICAL 0s\nmain:t0:alert2 m:k=a OK 2s\n",
        ),
        (
            ".log('/x').topic('x').noRecoveries().stateChangesOnly()",
            "main:t0:alert2 m:k=a CRITICAL 0s\nx m:k=a CRITICAL 0s\n\
             main:t0:alert2 m:k=a OK 2s quiet\nx m:k=a OK 2s quiet\n",
        ),
        ("", ""),
    ] {
        let script =
            format!("stream|from().groupBy('k')|alert().crit(lambda: \"v\" > 20.0){properties}");
        assert_eq!(one(&script, SECOND), wanted, "{properties}");
    }
}

#[test]
fn functions_with_a_state_count_for_each_group() {
    let script = "stream|from().groupBy('k')|alert().crit(lambda: count() > 1).topic('x')";
    let lines = ["m,k=a v=1 1000000000", "m,k=b v=1 1000000000", "m,k=a v=1 2000000000"];
    assert_eq!(one(script, &lines), "x m:k=a CRITICAL 0s\n");
}

#[test]
fn the_group_id_of_ungrouped_data_is_nil_and_a_replay_has_its_own_topic() {
    let settings = Settings { replay: Some("r1".into()), ..settings() };
    let script = "stream|from()|alert().crit(lambda: \"v\" > 20.0).tcp('h:1')";
    let out = raised(&[script], &settings, &super::Nowhere, &SECOND[..1]);
    assert_eq!(out, "main:r1/t0:alert2 m:nil CRITICAL 0s\n");
}

#[test]
fn annotations_are_rendered_and_an_empty_or_failing_one_is_left_out() {
    let script = "stream|from()|alert().crit(lambda: TRUE).topic('x')\
                  .annotation('runbook', 'https://w/{{ index .Tags \"k\" }}').annotation('owner', 'db')\
                  .annotation('empty', '{{ index .Tags \"none\" }}').annotation('broken', '{{ index .Level 99 }}')";
    let mut bench = Bench::start(script, &settings()).expect("starts");
    bench.task.handle_points(Time(0), &[point("m,k=a v=30 1000000000")], &super::Nowhere);
    let mut effects = std::iter::from_fn(|| bench.task.poll_effect());
    let event = effects.find_map(|effect| match effect {
        Effect::Raise { topic, body } => Some(Event::new(topic, body)),
        _ => None,
    });
    let data = event.expect("an event").alert_data();
    assert!(data.contains(r#""annotations":{"owner":"db","runbook":"https://w/a"}"#), "{data}");
}

#[test]
fn an_event_carries_data_source_and_position() {
    let script = "stream|from().groupBy('k')|alert().crit(lambda: \"v\" > 20.0).topic('x')\
                  .category('c').noRecoveries()";
    let mut bench = Bench::start(script, &settings()).expect("starts");
    let mut events = Vec::new();
    for line in ["m,k=a,z=q v=30 1000000000"; 2] {
        bench.task.handle_points(Time(0), &[point(line)], &super::Nowhere);
        while let Some(Effect::Raise { topic, body, .. }) = bench.task.poll_effect() {
            events.push(Event::new(topic, body));
        }
    }
    let body = &events[0].body;
    assert_eq!(&**body.source.name(), "main:t:alert2");
    assert_eq!((&*body.data.category, &*body.data.task), ("c", "t"));
    assert_eq!(body.data.tags.len(), 2);
    assert!(!body.data.recoverable);
    assert_eq!((body.position.number, events[1].body.position.number), (0, 1));
    let data = events[0].alert_data();
    assert!(
        data.contains("\"data\":{\"series\":[{\"name\":\"m\",\"tags\":{\"k\":\"a\",\"z\":\"q\"}"),
        "{data}"
    );
    assert!(body.details().starts_with("{&#34;Name&#34;:&#34;m&#34;"));
}

/// States by topic and id.
#[derive(Default)]
struct Known(BTreeMap<(String, String), EventState>);

impl Known {
    fn with(mut self, topic: &str, level: alert::Level, at: i64) -> Self {
        let state = EventState {
            level_since: None,
            reading: None,
            why_ended: None,
            insertions: Insertions::default(),
            message: "".into(),
            details: "".into(),
            time: Time(at),
            duration: Duration(0),
            level,
            origin: alert::EventOrigin { task: "t0".into(), ..<_>::default() },
        };
        self.0.insert((topic.to_owned(), "m:k=a".to_owned()), state);
        self
    }
}

impl World for Known {
    fn topic_state(
        &self,
        topic: &str,
        id: &str,
        _: Option<&alert::DefaultId>,
    ) -> Option<EventState> {
        self.0.get(&(topic.to_owned(), id.to_owned())).cloned()
    }
}

#[test]
fn a_group_goes_on_with_the_level_its_topics_had() {
    use alert::Level::{Critical, Info, Ok};
    let script = "stream|from().groupBy('k')|alert().crit(lambda: \"v\" > 20.0).topic('x')\
                  .stateChangesOnly().log('/x')";
    let anonymous = "main:t0:alert2";
    let named = "x";
    for (known, wanted) in [
        (Known::default(), "main:t0:alert2 m:k=a CRITICAL 0s\nx m:k=a CRITICAL 0s\n"),
        (Known::default().with(anonymous, Critical, 1).with(named, Critical, 1), ""),
        (Known::default().with(anonymous, Critical, 1), ""),
        (Known::default().with(named, Critical, 1), "restore main:t0:alert2 m:k=a CRITICAL\n"),
        (
            Known::default().with(anonymous, Critical, 1).with(named, Info, 1),
            "restore x m:k=a CRITICAL\n",
        ),
        (
            Known::default().with(anonymous, Ok, 1),
            "main:t0:alert2 m:k=a CRITICAL 0s\nx m:k=a CRITICAL 0s\n",
        ),
    ] {
        let out = raised(&[script], &settings(), &known, &["m,k=a v=30 1000000001"]);
        assert_eq!(out, wanted);
    }
    let known = Known::default().with(anonymous, Critical, 1_000_000_000);
    let out = raised(&[script], &settings(), &known, &["m,k=a v=1 30000000000"]);
    assert_eq!(out, "main:t0:alert2 m:k=a OK 29s\nx m:k=a OK 29s\n");
}

#[test]
fn a_node_claims_an_imported_alert() {
    let script =
        "stream|from().groupBy('k')|alert().crit(lambda: \"v\" > 20).topic('x').stateChangesOnly()";
    let mut known = Known::default().with("x", alert::Level::Critical, 1);
    known.0.values_mut().for_each(|state| state.origin = alert::EventOrigin::default());
    let out = raised(&[script], &settings(), &known, &["m,k=a v=30 2", "m,k=a v=30 3"]);
    assert_eq!(out, "restore x m:k=a CRITICAL\n");
}

#[test]
fn a_group_that_shares_its_id_goes_on_with_what_another_has_just_raised() {
    let script =
        "stream|from().groupBy('k')|alert().id('same').crit(lambda: \"v\" > 20).topic('x')";
    let mut task =
        Task::start(&plan(script, &BTreeMap::new()).expect("valid"), &settings()).expect("starts");
    // No effects are polled between the two points.
    let points = [point("m,k=a v=30 1000000000"), point("m,k=b v=1 1000000000")];
    task.handle_points(Time(0), &points, &super::Nowhere);
    let mut out = String::new();
    while let Some(effect) = task.poll_effect() {
        show(&effect, &mut out);
    }
    assert_eq!(out, "x same CRITICAL 0s\nx same OK 0s\n");
}

#[test]
fn each_id_has_a_level_also_where_the_group_does_not_tell_them_apart() {
    let alert = "|alert().crit(lambda: \"v\" > 90).stateChangesOnly().topic('x')";
    let host = ".id('{{ index .Tags \"host\" }}')";
    let hosts = [
        "m,dc=1,host=a v=95 1000000000",
        "m,dc=1,host=c v=97 2000000000",
        "m,dc=1,host=a v=95 3000000000",
        "m,dc=1,host=b v=20 4000000000",
        "m,dc=1,host=a v=20 5000000000",
        "m,dc=1,host=c v=20 6000000000",
    ];
    let each = "x a CRITICAL 0s\nx c CRITICAL 0s\nx a OK 4s\nx c OK 4s\n";
    let names = ["m v=95 1000000000", "n v=95 2000000000", "m v=5 3000000000", "n v=5 4000000000"];
    for (from, id, lines, wanted) in [
        ("", host, &hosts[..], each),
        (".groupBy('dc')", host, &hosts, each),
        (".groupBy('host')", host, &hosts, each),
        ("", ".id('{{ range .Tags }}{{ . }}{{ end }}')", &hosts, &each.replace("x ", "x 1")),
        ("", ".id('all')", &hosts, "x all CRITICAL 0s\nx all OK 3s\n"),
        (
            "",
            "",
            &names,
            "x m:nil CRITICAL 0s\nx n:nil CRITICAL 0s\nx m:nil OK 2s\nx n:nil OK 2s\n",
        ),
    ] {
        let script = format!("stream|from(){from}{alert}{id}");
        assert_eq!(one(&script, lines), wanted, "{from}{id}");
    }
    // After a restart, each continues with the level from its topic.
    let known = Known::default().with("x", alert::Level::Critical, 1);
    let script = format!("stream|from(){alert}.id('m:k={{{{ index .Tags \"k\" }}}}')");
    let lines = ["m,k=b v=95 2000000000", "m,k=a v=95 3000000000", "m,k=a v=5 4000000001"];
    let out = raised(&[&script], &settings(), &known, &lines);
    assert_eq!(out, "x m:k=b CRITICAL 0s\nx m:k=a OK 4s\n");
}

#[test]
fn so_many_ids_of_a_group_are_told_apart_before_their_topics_must_tell() {
    let script = "stream|from()|alert().id('m:k={{ index .Tags \"k\" }}').crit(lambda: \"v\" > 90)\
                  .stateChangesOnly().topic('x')";
    let plan = plan(script, &BTreeMap::new()).expect("valid");
    let mut task = Task::start(&plan, &settings()).expect("starts");
    let known = Known::default().with("x", alert::Level::Critical, 1);
    let ids = (0..100_005).map(|n| point(&format!("m,k={n} v=1 2")));
    let a = || point("m,k=a v=95 2");
    for point in std::iter::once(a()).chain(ids).chain([a()]) {
        task.handle_points(Time(0), &[point], &known);
    }
    while let Some(effect) = task.poll_effect() {
        assert!(matches!(effect, Effect::Refresh { .. }), "a goes on with its level");
    }
    assert!(task.stats(Time(0)).nodes.iter().all(|node| node.working_cardinality <= 100_000));
}

#[test]
fn inhibition_works_across_tasks_by_category_and_tags_and_ends_with_the_task() {
    let settings = settings();
    let big = "stream|from().measurement('host').groupBy('k')|alert().crit(lambda: \"v\" > 20.0)\
               .inhibit('small', 'k').noRecoveries()";
    let small = "stream|from().measurement('cpu').groupBy('k','c')|alert().crit(lambda: \"v\" > 20.0)\
                 .category('small').topic('x').stateChangesOnly()";
    let lines = [
        "host,k=a v=30 1000000000",
        "cpu,k=a,c=1 v=30 2000000000",
        "cpu,k=b,c=1 v=30 2000000000",
        "host,k=a v=1 3000000000",
        "cpu,k=a,c=1 v=1 4000000000",
    ];
    let out = raised(&[big, small], &settings, &super::Nowhere, &lines);
    assert_eq!(out, "x cpu:c=1,k=b CRITICAL 0s\nx cpu:c=1,k=a OK 2s\n");
    // The inhibiting task is dropped after a run, and so are its inhibitors.
    let out = raised(&[big], &settings, &super::Nowhere, &lines[..1]);
    assert_eq!(out, "");
    let out = raised(&[small], &settings, &super::Nowhere, &lines[1..2]);
    assert_eq!(out, "x cpu:c=1,k=a CRITICAL 0s\n");
}

#[test]
fn restored_alert_inhibits_though_it_does_not_fire_again() {
    let big = "stream|from().measurement('m').groupBy('k')|alert().crit(lambda: \"v\" > 20.0)\
               .inhibit('small', 'k').topic('big').stateChangesOnly()";
    let small = "stream|from().measurement('cpu').groupBy('k')|alert().crit(lambda: \"v\" > 20.0)\
                 .category('small').topic('x')";
    let known = Known::default().with("big", alert::Level::Critical, 1);
    let lines = ["m,k=a v=30 2000000000", "cpu,k=a v=30 2000000000", "cpu,k=b v=30 2000000000"];
    let out = raised(&[big, small], &settings(), &known, &lines);
    assert_eq!(out, "x cpu:k=b CRITICAL 0s\n");
}

#[test]
fn a_batch_has_the_level_of_its_worst_point_or_with_all_of_its_best() {
    let lines = [
        "m,k=a v=25 0",
        "m,k=a v=12 1000000000",
        "m,k=a v=26 2000000000",
        "m,k=a v=1 3000000000",
        "m,k=a v=1 6000000000",
    ];
    let script = |more: &str| {
        format!(
            "stream|from().groupBy('k')|window().period(3s).every(3s)\
             |alert().warn(lambda: \"v\" > 10.0).crit(lambda: \"v\" > 20.0).topic('x'){more}"
        )
    };
    assert_eq!(one(&script(""), &lines), "x m:k=a CRITICAL 0s\nx m:k=a OK 6s\n");
    assert_eq!(one(&script(".all()"), &lines), "x m:k=a WARNING 0s\nx m:k=a OK 3s\n");
}

#[test]
fn what_is_forwarded_has_the_added_tags_and_fields() {
    let script = "stream|from().groupBy('k')|alert().crit(lambda: \"v\" > 20.0)\
                  .levelTag('lt').idTag('it').levelField('l').durationField('d')|httpPost('http://x/o')";
    assert_eq!(
        run(script, &SECOND[..1]),
        "o {\"name\":\"m\",\"tags\":{\"it\":\"m:k=a\",\"k\":\"a\",\"lt\":\"CRITICAL\"},\
         \"columns\":[\"time\",\"d\",\"l\",\"v\"],\"values\":[[\"1970-01-01T00:00:01Z\",0,\"CRITICAL\",30]]}\n"
    );
}

#[test]
fn handlers_of_the_script_become_specs_of_the_anonymous_topic() {
    let script = "stream|from()|alert().crit(lambda: TRUE).log('/a').mode(0644).post('http://x')\
                  .header('a','b').timeout(5s).captureResponse().id('x').exec('p','1','2').log('/b')\
                  .tcp('h:1').mqtt('broker').topic('line/1')";
    let mut settings = settings();
    settings.disabled_handlers = std::sync::Arc::new(["tcp".into()].into());
    let bench = Bench::start(script, &settings).expect("starts");
    let handlers = bench.task.handlers();
    let (topic, specs) = &handlers[0];
    assert_eq!(&**topic, "main:t:alert2");
    let shown: Vec<String> = specs
        .iter()
        .map(|s| format!("{} {}", s.id, serde_json::Value::from(s.options.clone())))
        .collect();
    assert_eq!(
        shown,
        [
            "log0 {\"path\":\"/a\",\"mode\":420}",
            "post0 {\"url\":\"http://x\",\"headers\":{\"a\":\"b\"},\"timeout\":5000000000,\
             \"capture-response\":true}",
            "exec0 {\"prog\":\"p\",\"args\":[\"1\",\"2\"]}",
            "log1 {\"path\":\"/b\"}",
            "mqtt0 {\"topic\":\"line/1\"}",
        ]
    );
    assert!(
        specs.iter().all(|spec| spec.topic == **topic
            && receiver::Action::parse(&spec.kind, &spec.options).is_ok())
    );
}

#[test]
fn texts_are_rendered_over_the_event() {
    let script = "stream|from().groupBy('k')|alert().crit(lambda: \"v\" > 20.0).topic('x')\
                  .id('{{ index .Tags \"k\" }}{{ index .Tags \"no\" }}/{{ .TaskName }}')\
                  .message('{{ .ID }} {{ .Level }} {{ .Fields.v }} {{ .Time.Unix }} {{ .Duration }}')\
                  .details('<b>{{ .Message }}</b> {{ index .Tags \"k\" }} {{ .ServerInfo.Hostname }}')";
    let mut bench = Bench::start(script, &settings()).expect("starts");
    bench.task.handle_points(Time(0), &[point("m,k=<a> v=30 5000000000")], &super::Nowhere);
    let Some(Effect::Raise { body, .. }) = bench.task.poll_effect() else { panic!("raised") };
    assert_eq!(&*body.id, "<a>/t");
    assert_eq!(&*body.message, "<a>/t CRITICAL 30 5 0s");
    assert_eq!(&*body.details(), "<b>&lt;a&gt;/t CRITICAL 30 5 0s</b> &lt;a&gt; ");
}

#[test]
fn only_a_change_in_a_count_by_the_clock_carries_its_interval() {
    let second = |n: i64| Time(n * 1_000_000_000);
    for (nodes, expect) in [
        ("|alert().crit(lambda: TRUE)", None),
        ("|stats(2s)|alert().crit(lambda: TRUE)", Some(Duration::from_secs(2))),
        ("|deadman(5.0, 2s)", Some(Duration::from_secs(2))),
    ] {
        let script = format!("stream|from(){nodes}.topic('x')");
        let mut bench = Bench::start(&script, &settings()).expect("starts");
        let mut intervals = Vec::new();
        for now in (0..10).map(second) {
            bench.task.handle_points(now, &[point(&format!("m v=1 {}", now.0))], &super::Nowhere);
            bench.task.handle_timeout(now, &super::Nowhere);
            while let Some(effect) = bench.task.poll_effect() {
                if let Effect::Raise { body, .. } = effect {
                    intervals.push(body.count_interval);
                }
            }
        }
        assert_eq!(intervals[..2], [expect, None], "{nodes}");
    }
}

#[test]
fn the_default_details_are_what_their_template_gives() {
    let alert = "stream|from().groupBy('k')|alert().crit(lambda: TRUE).topic('x')";
    let details = |more: &str| {
        let mut bench = Bench::start(&format!("{alert}{more}"), &settings()).expect("starts");
        let line = "m,k=a*b,z=<\u{e9}> v=30,w=1e-7,s=\"q & 'x'\",i=5i,t=true 5000000001";
        bench.task.handle_points(Time(0), &[point(line)], &super::Nowhere);
        let Some(Effect::Raise { body, .. }) = bench.task.poll_effect() else { panic!("raised") };
        body.details().to_string()
    };
    // A space in the action keeps the second from being recognised as the default.
    assert_eq!(details(""), details(".details('{{ json  . }}')"));
}

#[test]
fn alerts_with_mistakes_are_refused() {
    for (properties, error) in [
        (
            ".crit(lambda: TRUE).flapping(2.0, 0.1)",
            "alert flap thresholds are percentages and should be between 0 and 1",
        ),
        (".id('{{ .Name')", "template: id:1: unclosed action"),
        (
            ".topic('disk alerts')",
            "topic ID must contain only letters, numbers, '-', '.', ':' and '_'. \"disk alerts\"",
        ),
        (".post()", "Either URL or endpoint must be non-empty"),
        (
            ".post().endpoint('ghost')",
            "failed to create HTTPPostService.Handler: An appropriately formatted url must be \
             specified if an endpoint is not specified",
        ),
        (
            ".log('x')",
            "failed to create log alert handler: log path must be absolute: x is not absolute",
        ),
        (
            ".slack().chanel('#x')",
            "line 1 char 31: no method or property \"chanel\" on SlackHandler (did you mean channel?)",
        ),
    ] {
        let script = format!("stream|from()|alert(){properties}");
        assert_eq!(run(&script, &[]), format!("error: {error}\n"), "{properties}");
    }
}

#[test]
fn counters_tell_levels_and_inhibited_events() {
    let script = "stream|from().groupBy('k')|alert().info(lambda: \"v\" > 20.0).topic('x')";
    let mut bench = Bench::start(script, &settings()).expect("starts");
    bench.write(SECOND);
    let stats = bench.task.stats(Time(0));
    let node = stats.nodes.iter().find(|n| &*n.name == "alert2").expect("there");
    let counters: BTreeMap<&str, i64> = node.extra.iter().map(|(n, v)| (*n, *v)).collect();
    for (name, value) in [
        ("alerts_triggered", 3),
        ("infos_triggered", 2),
        ("oks_triggered", 1),
        ("crits_triggered", 0),
        ("alerts_inhibited", 0),
    ] {
        assert_eq!(counters[name], value, "{name}");
    }
}

/// Measures the cost of an event; see `pace.rs`.
fn pace(number: i64) {
    let script = "stream|from().measurement('m').groupBy('host')|alert().crit(lambda: \"v\" > 0.0)\
                  .topic('x')";
    let mut bench = Bench::start(script, &settings()).expect("starts");
    let mut topics = alert::Topics::new(true);
    let mut bytes = 0;
    let points: Vec<_> = (0..40_000)
        .map(|i| point(&format!("m,host=server{:02} v={},w={i}i {i}", i % 100, i + 1)))
        .collect();
    for part in points[..number as usize].chunks(500) {
        bench.task.handle_points(Time(0), part, &super::Nowhere);
        while let Some(Effect::Raise { topic, body, .. }) = bench.task.poll_effect() {
            let event = topics.collect(Event::new(topic, body)).event;
            bytes += event.alert_data().len();
        }
    }
    assert!(bytes > 1_000_000);
}

#[test]
#[ignore = "a measurement"]
fn every_20k() {
    pace(20_000);
}

#[test]
#[ignore = "a measurement"]
fn every_40k() {
    pace(40_000);
}

#[test]
fn what_is_held_back_is_sent_when_the_reason_is_gone_and_a_recovery_at_once() {
    let big =
        "stream|from().measurement('host')|alert().crit(lambda: \"v\" > 20.0).inhibit('small')";
    let small = "stream|from().measurement('cpu')|alert().crit(lambda: \"v\" > 20.0)\
                 .category('small').topic('x').stateChangesOnly()";
    let play = |levels: &[&str]| {
        let line = |(at, line): (usize, &&str)| format!("{line} {at}000000000");
        let lines: Vec<String> = levels.iter().enumerate().map(line).collect();
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        raised(&[big, small], &settings(), &super::Nowhere, &lines).replace("x cpu:nil ", "")
    };
    let on = "host v=30";
    let off = "host v=1";
    let bad = "cpu v=30";
    let good = "cpu v=1";
    for (levels, wanted) in [
        (&[on, bad, bad, off, bad, bad][..], "CRITICAL 3s\n"),
        (&[bad, on, good, good, off, good, good], "CRITICAL 0s\nOK 2s\n"),
        (&[bad, on, good, bad, off, bad, good], "CRITICAL 0s\nOK 2s\nCRITICAL 2s\nOK 3s\n"),
        (&[on, bad, good, off, good], ""),
    ] {
        assert_eq!(play(levels), wanted, "{levels:?}");
    }
}

#[test]
fn an_inhibited_alert_is_told_to_the_history() {
    let settings = settings();
    let big = "stream|from().measurement('host')|alert().crit(lambda: TRUE).inhibit('small')";
    let small = "stream|from().measurement('cpu')|alert().crit(lambda: TRUE).category('small')\
                 .topic('x')";
    let start = |script| {
        Task::start(&plan(script, &BTreeMap::new()).expect("valid"), &settings).expect("starts")
    };
    let [mut big, mut small] = [big, small].map(start);
    big.handle_points(Time(0), &[point("host v=1 1")], &super::Nowhere);
    small.handle_points(Time(0), &[point("cpu v=1 2")], &super::Nowhere);
    let Some(Effect::Inhibited { topic, body }) = small.poll_effect() else { panic!("inhibited") };
    assert_eq!((&*topic, &*body.id, body.level), ("x", "cpu:nil", alert::Level::Critical));
    assert!(small.poll_effect().is_none(), "no topic gets it");
}

#[test]
fn an_end_while_flapping_is_known_to_the_topic_and_sent_when_it_is_calm_again() {
    let script = "stream|from()|alert().crit(lambda: \"v\" > 20.0).topic('x').stateChangesOnly()\
                  .history(5).flapping(0.2, 0.5)";
    let lines = "9 9 9 9 9 0 9 0 0 0 0 0 0".split(' ').enumerate();
    let lines: Vec<String> = lines.map(|(at, v)| format!("m v={v}0 {at}000000000")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let said = one(script, &lines).replace("x m:nil ", "");
    assert_eq!(said, "CRITICAL 0s\nOK 5s\nCRITICAL 0s\nOK 1s quiet\nOK 5s\n");
}

#[test]
fn an_alert_whose_template_fails_says_so_and_is_sent() {
    let compare = "{{ if gt (index .Fields \"v\") 2.0 }}much{{ else }}some{{ end }}";
    let mistake = "error calling gt: incompatible types for comparison";
    for part in ["id", "message", "details"] {
        // An id is made before the fields are known.
        let text = if part == "id" { "{{ .Nothing }}" } else { compare };
        let script =
            format!("stream|from()|alert().crit(lambda: TRUE).topic('x').{part}('{text}')");
        let mut bench = Bench::start(&script, &settings()).expect("starts");
        bench.task.handle_points(Time(0), &[point("m v=5i 1000000000")], &super::Nowhere);
        let mut bodies = Vec::new();
        while let Some(effect) = bench.task.poll_effect() {
            if let Effect::Raise { body, .. } = effect {
                bodies.push(body);
            }
        }
        let [body] = &bodies[..] else { panic!("{part}: {bodies:?}") };
        assert_eq!(&*body.id, "m:nil", "{part}");
        let text = if part == "details" { body.details() } else { body.message.clone() };
        let mistake = if part == "id" { "can't evaluate field Nothing" } else { mistake };
        let mistake =
            if part == "details" { mistake.replace('\'', "&#39;") } else { mistake.into() };
        assert!(text.contains(&mistake), "{part}: {text}");
        assert_eq!(bench.errors().values().copied().collect::<Vec<_>>(), [1], "{part}");
    }
}

#[test]
fn a_level_that_cannot_be_judged_stays_as_it_is() {
    for (conditions, lines, wanted) in [
        (
            ".crit(lambda: \"uptime\" < 300)",
            &["sys uptime=10i 0", "sys load=0.5 1", "sys uptime=20i 2", "sys uptime=900i 3"][..],
            "CRITICAL OK",
        ),
        // The condition and the reset use different fields.
        (
            ".warn(lambda: \"b\" > 5).crit(lambda: \"a\" > 5)",
            &["m a=9i 0", "m b=9i 1", "m a=1i 2", "m b=9i 3", "m a=1i 4", "m b=1i 5"],
            "CRITICAL OK WARNING OK",
        ),
        (
            ".crit(lambda: \"a\" > 5).critReset(lambda: \"b\" < 5)",
            &["m a=9i 0", "m a=1i 1", "m a=1i,b=1i 2"],
            "CRITICAL OK",
        ),
    ] {
        let script = format!("stream|from()|alert(){conditions}.topic('x').stateChangesOnly()");
        let said = one(&script, lines);
        let levels = said.lines().filter(|line| !line.starts_with("log"));
        let levels: Vec<&str> = levels.filter_map(|line| line.split(' ').nth(2)).collect();
        assert_eq!(levels.join(" "), wanted, "{conditions}: {said}");
    }
}
