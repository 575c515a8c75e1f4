//! An edit ends the alerts that its filters or its measurement exclude, and no others.

use super::levels::compare;
use super::*;
use crate::Agreement;

const SECOND: i64 = 1_000_000_000;

fn start(script: &str) -> Bench {
    Bench::start(script, &settings()).expect(script)
}

/// Replaces the task by another version, which sees the events so far in its topics.
fn edit(bench: &mut Bench, script: &str) {
    let new = Bench::start(script, &Settings { has_run: true, ..settings() }).expect(script);
    let old = std::mem::replace(&mut bench.task, new.task);
    bench.task.inherit(&old, bench.clock);
    bench.task.take_past_points(None);
    bench.plan = new.plan;
    bench.topics.stored = bench.topics.raised.len();
}

/// Writes the lines of each second, without their times.
fn run(bench: &mut Bench, seconds: std::ops::Range<i64>, lines: impl Fn(i64) -> Vec<&'static str>) {
    for second in seconds {
        let timed = |line| format!("{line} {}", second * SECOND);
        let lines: Vec<_> = lines(second).into_iter().map(timed).collect();
        bench.write_at(Time(second * SECOND), &lines);
    }
}

fn raised(bench: &Bench) -> Vec<String> {
    let describe = |body: &alert::Body| format!("{} {}", body.id, body.level);
    bench.topics.raised.iter().map(|(_, body)| describe(body)).collect()
}

#[test]
fn an_alert_ends_if_its_points_keep_arriving_and_a_new_filter_rejects_them_all() {
    const PAUSED: &str = "queue,name=mail depth=500,paused=true";
    const RUNNING: &str = "queue,name=mail depth=500,paused=false";
    const OTHER: &str = "queue,name=other depth=1,paused=true";
    type Lines = fn(i64) -> Vec<&'static str>;
    let cases: [(&str, Lines, bool); 7] = [
        (r#"|where(lambda: !"paused")"#, |_| vec![PAUSED], true),
        (r#".where(lambda: !"paused")"#, |_| vec![PAUSED], true),
        (
            r#"|where(lambda: !"paused")"#,
            |at| vec![if at % 20 == 0 { RUNNING } else { PAUSED }],
            false,
        ),
        (r#"|where(lambda: !"paused")"#, |at| Vec::from_iter((at == 100).then_some(PAUSED)), false),
        (r#"|where(lambda: !"paused")"#, |_| vec![OTHER], false),
        (r#"|where(lambda: !"misspelt")"#, |_| vec![PAUSED], false),
        ("|log()", |_| vec!["queue,name=mail depth=0,paused=true"], false),
    ];
    for window in ["", "|window().period(5s).every(5s)|max('depth').as('depth')"] {
        let script = |filter: &str| {
            format!(
                r#"stream|from('queue').groupBy('name').where(lambda: "depth" > 0){filter}{window}
                    |alert().id('{{{{ .Tags.name }}}}').crit(lambda: "depth" > 100)
                    .stateChangesOnly().topic('t')"#
            )
        };
        for (filter, lines, ends) in cases {
            let mut bench = start(&script(""));
            run(&mut bench, 1..20, |_| vec![PAUSED]);
            edit(&mut bench, &script(filter));
            run(&mut bench, 20..30, lines);
            // Another edit doesn't make the task forget the first one.
            edit(&mut bench, &format!("{}.message('new')", script(filter)));
            // Nor does a restart.
            run(&mut bench, 30..40, lines);
            bench.restart(model::Duration(0));
            run(&mut bench, 40..300, lines);
            let expect = &["mail CRITICAL", "mail OK"][..=usize::from(ends)];
            assert_eq!(raised(&bench), expect, "{filter}{window}");

            if ends {
                let [(_, first), (_, end)] = &bench.topics.raised[..] else { unreachable!() };
                assert!(end.why_ended.is_some() && end.position > first.position.next(first.time));
                run(&mut bench, 300..320, |_| vec![RUNNING]);
                assert_eq!(raised(&bench)[2..], ["mail CRITICAL"], "{filter}{window}");
            }
        }
    }
}

#[test]
fn an_edit_ends_a_shared_id_only_if_it_excludes_all_its_firing_groups() {
    const HOT: &str = "cpu,rack=r,host=hot v=99";
    const WARM: &str = "cpu,rack=r,host=warm v=85";
    let script = |filter: &str| {
        format!(
            r#"stream|from('cpu').groupBy('rack', 'host'){filter}|alert().id('{{{{ .Tags.rack }}}}')
                .warn(lambda: "v" > 80).crit(lambda: "v" > 90).stateChangesOnly().topic('t')"#
        )
    };
    let without_hot = script(r#".where(lambda: "host" != 'hot')"#);
    for (before, after, expect) in [
        (vec![HOT, WARM], vec![HOT, WARM], ["r CRITICAL", "r WARNING"]),
        // The excluded host need not report any more.
        (vec![HOT], vec![], ["r CRITICAL", "r OK"]),
    ] {
        let mut bench = start(&script(""));
        run(&mut bench, 1..20, |_| before.clone());
        edit(&mut bench, &without_hot);
        run(&mut bench, 20..25, |_| after.clone());
        assert_eq!(raised(&bench), expect);
    }

    let plan = |script: &str| plan_of(TaskType::Stream, script, &BTreeMap::new()).expect("valid");
    let tags: Tags = [("host", "hot"), ("rack", "r")]
        .into_iter()
        .map(|(name, value)| (name.into(), value.into()))
        .collect();
    for (new, is_out) in [(without_hot, false), (script(r#".where(lambda: "rack" != 'r')"#), true)]
    {
        assert_eq!(plan(&new).out_of_reach(&plan(&script("")))("alert2", &tags), is_out, "{new}");
    }
}

#[test]
fn another_measurement_excludes_an_alert_unless_it_is_about_silence() {
    let alert = "|alert().id('x').crit(lambda: TRUE)";
    let query =
        |from: &str| format!("batch|query('SELECT v FROM d.r.{from}').period(1m).every(1m){alert}");
    for (old, new, is_out) in [
        (format!("stream|from('m'){alert}"), format!("stream|from('other'){alert}"), true),
        (format!("stream|from('m'){alert}"), format!("stream|from(){alert}"), false),
        (format!("stream|from(){alert}"), format!("stream|from('m'){alert}"), false),
        (query("m"), query("other"), true),
        (query("m"), query("m").replace("1m", "2m"), false),
        (
            "stream|from('m')|deadman(0.0, 1m)".into(),
            "stream|from('n')|deadman(0.0, 1m)".into(),
            false,
        ),
    ] {
        let kind = if old.starts_with("batch") { TaskType::Batch } else { TaskType::Stream };
        let plan = |script: &str| plan_of(kind, script, &BTreeMap::new()).expect("valid");
        let old_plan = plan(&old);
        let node = &old_plan.alert_paths().next().expect("an alert").alert.name;
        assert_eq!(plan(&new).out_of_reach(&old_plan)(node, &Tags::empty()), is_out, "{new}");
    }
}

#[test]
fn a_deadman_keeps_the_default_id_of_a_host_that_is_down() {
    let script = |filter: &str| {
        format!(
            "stream|from('m').groupBy('host'){filter}|deadman(0.0, 10s).stateChangesOnly().topic('t')"
        )
    };
    let both = |_| vec!["m,host=db v=1", "m,host=web v=1"];
    let only_web = |_| vec!["m,host=web v=1"];
    for loses_state in [false, true] {
        let mut bench = start(&script(""));
        run(&mut bench, 1..30, both);
        run(&mut bench, 30..60, only_web);
        assert_eq!(raised(&bench), ["host=db:from1 CRITICAL"]);

        let old_plan = bench.plan.clone();
        edit(&mut bench, &script(r#"|where(lambda: "host" !~ /^build/)"#));
        // The member carries the alert over to the renumbered node.
        let (_, successor) = bench.plan.alert_successors(&old_plan).remove(0);
        let source = alert::Source::for_node(None, "t", &successor.expect("it goes on").node);
        Arc::make_mut(&mut bench.topics.raised[0].1).source = source;
        if loses_state {
            bench.task = Task::start(&bench.plan, &settings()).expect("it started before");
            compare(&mut bench, Agreement::Always);
        }
        run(&mut bench, 60..120, only_web);
        assert_eq!(raised(&bench).len(), 1, "{:?}", raised(&bench));
        run(&mut bench, 120..160, both);
        assert_eq!(raised(&bench)[1..], ["host=db:from1 OK"], "{loses_state}");

        compare(&mut bench, Agreement::Always);
        run(&mut bench, 160..200, only_web);
        assert_eq!(raised(&bench)[2..], ["host=db:where2 CRITICAL"]);
    }
}
