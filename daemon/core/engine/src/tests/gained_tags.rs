//! An alert has the same tags, whatever the shape of its rule.

use std::ops::Range;

use super::*;

const FROM: &str = "stream|from().groupBy('host')";
const MEAN: &str = "|window().period(10s).every(10s)|mean('v').as('v')";
const ALERT: &str = r#"|alert().crit(lambda: "v" > 5).stateChangesOnly().topic('t')"#;

fn start(script: &str) -> Bench {
    Bench::start(script, &ordered_settings()).expect(script)
}

/// Writes the lines every ten seconds for some minutes. The task is copied before each write.
fn write(bench: &mut Bench, minutes: Range<i64>, lines: &[&str]) {
    for time in (6 * minutes.start..6 * minutes.end).map(|step| step * 10_000_000_000) {
        bench.restore(&bench.snapshot(), SnapshotOrigin::Peer);
        let lines: Vec<_> = lines.iter().map(|line| format!("m,{line} {time}")).collect();
        bench.write_at(Time(time), &lines);
    }
}

/// The level and the tags of each event, without `alertname`.
fn sent(bench: &Bench) -> Vec<String> {
    let show = |(_, body): &(Str, Arc<alert::Body>)| {
        let tags = body.data.alert_tags().to_tags().without(alert::ALERT_NAME);
        tags.iter()
            .fold(body.level.to_string(), |text, (name, value)| format!("{text} {name}={value}"))
    };
    bench.topics.raised.iter().map(show).collect()
}

#[test]
fn the_tags_pass_through_every_shape_and_are_fixed_while_the_level_stays() {
    let join =
        |nodes| format!(r#"{nodes}|join({FROM}{nodes}).as('a', 'b')|eval(lambda: "a.v").as('v')"#);
    for nodes in [
        "",
        MEAN,
        "|window().period(10s).every(10s)",
        "|window().periodCount(2).everyCount(2)|max('v').as('v')",
        "|sum('v').as('v')",
        "|movingAverage('v', 2).as('v')",
        &join(""),
        &join(MEAN),
        &format!("|groupBy('host', 'cpu'){MEAN}|groupBy('host')|sum('v').as('v')"),
    ] {
        let mut bench = start(&format!("{FROM}{nodes}{ALERT}"));
        write(&mut bench, 0..3, &["host=a,team=db v=9"]);
        write(&mut bench, 3..6, &["host=a,team=web v=9"]);
        write(&mut bench, 6..9, &["host=a,team=web v=0"]);
        write(&mut bench, 9..12, &["host=a,team=web v=9"]);
        let expected = ["CRITICAL host=a team=db", "OK host=a team=db", "CRITICAL host=a team=web"];
        assert_eq!(sent(&bench), expected, "{nodes}");
    }
}

#[test]
fn a_rise_takes_the_current_tags_and_keeps_those_that_are_missing() {
    let levels = format!(r#"{ALERT}.warn(lambda: "v" > 2).for(20s)"#);
    for nodes in ["", MEAN] {
        let mut bench = start(&format!("{FROM}{nodes}{levels}"));
        write(&mut bench, 0..3, &["host=a,dc=x,team=db v=3"]);
        write(&mut bench, 3..6, &["host=a,team=web v=3"]);
        write(&mut bench, 6..9, &["host=a,team=web v=9"]);
        write(&mut bench, 9..12, &["host=a,team=ops v=9"]);
        write(&mut bench, 12..15, &["host=a,team=ops v=3"]);
        write(&mut bench, 15..18, &["host=a,team=ops v=0"]);
        let expected = [
            "WARNING dc=x host=a team=db",
            "CRITICAL dc=x host=a team=web",
            "WARNING dc=x host=a team=web",
            "OK dc=x host=a team=web",
        ];
        assert_eq!(sent(&bench), expected, "{nodes}");
    }
}

#[test]
fn an_alert_gains_only_what_the_points_behind_it_share() {
    for (nodes, expected) in [
        (MEAN.to_owned(), "host=a team=db"),
        (format!(r#"|where(lambda: "cpu" == '1'){MEAN}"#), "cpu=1 host=a team=db"),
        (format!("|delete().tag('team')|default().tag('dc', 'x'){MEAN}"), "dc=x host=a"),
        (format!("{MEAN}|default().tag('team', 'x')"), "host=a team=x"),
    ] {
        let mut bench = start(&format!("{FROM}{nodes}{ALERT}"));
        write(&mut bench, 0..3, &["host=a,team=db,cpu=0 v=9", "host=a,team=db,cpu=1 v=9"]);
        assert_eq!(sent(&bench), [format!("CRITICAL {expected}")], "{nodes}");
    }
}

#[test]
fn an_event_for_each_point_has_the_tags_of_that_point() {
    let mut bench = start("stream|from()|alert().crit(lambda: TRUE).topic('t')");
    bench.write(&["m,host=a v=1 0", "m,host=b v=1 0"]);
    assert_eq!(sent(&bench), ["CRITICAL host=a", "CRITICAL host=b"]);
}

#[test]
fn a_dead_host_keeps_its_tags_even_if_the_task_loses_its_state() {
    let mut bench = start(&format!("{FROM}|deadman(0.0, 1m).stateChangesOnly().topic('t')"));
    let empty = bench.snapshot();
    write(&mut bench, 0..3, &["host=a,team=db v=1"]);
    write(&mut bench, 3..9, &[]);
    bench.restore(&empty, SnapshotOrigin::Crash);
    write(&mut bench, 9..14, &["host=a,team=web v=1"]);
    assert_eq!(sent(&bench), ["CRITICAL host=a team=db", "OK host=a team=db"]);
    assert_eq!(bench.topics.raised[0].1.data.tags.len(), 1, "templates see only the group");
}

#[test]
fn inhibition_compares_the_gained_tags() {
    let cause = r#"|alert().crit(lambda: "v" == 1).inhibit('c', 'team')"#;
    let mut bench = start(&format!("{FROM}{MEAN}{cause}\n{FROM}{MEAN}{ALERT}.category('c')"));
    write(&mut bench, 0..1, &["host=a,team=db v=1", "host=b,team=db v=9", "host=c,team=web v=9"]);
    assert_eq!(sent(&bench), ["CRITICAL host=c team=web"]);
}

#[test]
fn a_condition_that_fails_for_one_group_is_a_failure_of_the_task() {
    let mut bench = start(&format!(r#"{FROM}|deadman(0.0, 1m, lambda: "team" == 'db')"#));
    let hosts = ["host=a,team=db v=1", "host=b,team=db v=1"];
    for second in (0..600).step_by(10) {
        let time = second * 1_000_000_000;
        let alive = &hosts[usize::from((180..400).contains(&second))..];
        let lines: Vec<_> = alive.iter().map(|host| format!("m,{host} {time}")).collect();
        bench.write_at(Time(time), &lines);
        let names_it = bench.task.failure().map(|failure| failure.error.text.contains("host=a"));
        assert_eq!(names_it, (240..420).contains(&second).then_some(true), "{second}");
    }
}

#[test]
fn a_query_has_only_the_tags_that_it_is_grouped_by() {
    for (nodes, expected) in [
        (".groupBy(time(1m), 'host', 'dc')|mean('v')", Some("dc host")),
        (r#"|eval(lambda: "v").as('v')"#, Some("")),
        (".groupBy(*)", None),
        ("|default().tag('team', 'db')", None),
        ("|eval(lambda: 'db').as('team').tags('team')", None),
    ] {
        let script = format!("batch|query('SELECT v FROM d.r.m'){nodes}{ALERT}");
        let plan = plan_of(TaskType::Batch, &script, &BTreeMap::new()).expect(nodes);
        let names = plan.possible_tags("t").map(|names| Vec::from_iter(names).join(" "));
        assert_eq!(names.as_deref(), expected, "{nodes}");
        assert_eq!(plan.possible_tags("other"), None);
    }
    assert_eq!(start(&format!("{FROM}{MEAN}{ALERT}")).plan.possible_tags("t"), None);
}

#[test]
fn an_edit_drops_the_alerts_that_its_filters_exclude() {
    for (filter, is_out) in [
        (r#""host" !~ /^db/"#, true),
        (r#""v" > 0 AND "team" == 'web'"#, true),
        (r#""host" == 'x' OR !isPresent("team")"#, true),
        (r#""host" == 'x' OR "v" > 0"#, false),
        (r#""team" == 'db'"#, false),
        (r#"isPresent("v") AND count() > 1 AND hour("time") > 3"#, false),
    ] {
        for nodes in ["", MEAN] {
            let mut old = start(&format!("{FROM}{nodes}{ALERT}"));
            write(&mut old, 0..1, &["host=db1,team=db v=9"]);
            let mut new = start(&format!("{FROM}.where(lambda: {filter}){nodes}{ALERT}"));
            let (_, event) = &old.topics.raised[0];
            let node = event.source.node();
            let tags = event.data.alert_tags().to_tags();
            assert_eq!(new.plan.out_of_reach(&old.plan)(node, &tags), is_out, "{filter}");
            new.task.inherit(&old.task, old.clock);
            assert_eq!(new.task.judged_values(node, &event.id).is_none(), is_out, "{filter}");
        }
    }
}

#[test]
fn only_later_points_can_tell_if_another_measurement_or_an_unknown_name_excludes_an_alert() {
    let plan = |from: &str| start(&format!("stream|{from}.groupBy('host'){ALERT}.id('a')")).plan;
    let old = plan(r#"from('m').where(lambda: "v" > 0)"#);
    let tags = [("host".into(), "db1".into())].into_iter().collect();
    for (from, is_in_doubt) in [
        ("from('m')", false),
        (r#"from('m').where(lambda: "v" > 0 AND "host" != 'x')"#, false),
        (r#"from('m').where(lambda: "env" == 'prod')"#, true),
        ("from('other')", true),
    ] {
        assert_eq!(plan(from).may_be_out_of_reach(&old)("alert2", &tags), is_in_doubt, "{from}");
    }
}

/// The `alertname` of each event.
fn names(bench: &Bench) -> Vec<String> {
    let bodies = bench.topics.raised.iter().map(|(_, body)| body);
    let names = bodies.filter_map(|body| body.data.alert_tags().get(alert::ALERT_NAME));
    names.map(ToString::to_string).collect()
}

#[test]
fn a_tag_named_alertname_names_the_alert() {
    let each_point = ALERT.replace(".stateChangesOnly()", "");
    for script in [
        format!("{FROM}{ALERT}"),
        format!("{FROM}{each_point}"),
        format!("{FROM}{MEAN}{ALERT}"),
        format!("stream|from().groupBy('alertname'){MEAN}{ALERT}"),
    ] {
        let mut bench = start(&script);
        write(&mut bench, 0..3, &["alertname=DiskFull,host=a v=9"]);
        let mut names = names(&bench);
        names.dedup();
        assert_eq!(names, ["DiskFull"], "{script}");
    }
}

#[test]
fn an_alert_that_begins_among_older_members_is_named_after_its_task_until_it_ends() {
    let settings = ordered_settings();
    settings.rollout.set_complete(false);
    let script = format!(r#"stream|from().groupBy('alertname'){ALERT}.warn(lambda: "v" > 1)"#);
    let mut bench = Bench::start(&script, &settings).expect("valid");
    write(&mut bench, 0..2, &["alertname=DiskFull v=2"]);
    settings.rollout.set_complete(true);
    write(&mut bench, 2..4, &["alertname=DiskFull v=9"]);
    write(&mut bench, 4..6, &["alertname=DiskFull v=0"]);
    write(&mut bench, 6..8, &["alertname=DiskFull v=9"]);
    assert_eq!(names(&bench), ["t", "t", "t", "DiskFull"]);
}
