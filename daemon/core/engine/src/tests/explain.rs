//! What a task can tell about alerts that it doesn't raise.

use std::collections::BTreeMap;

use model::{Duration, Tags, Time};

use super::{Bench, plan, settings};

fn second(second: i64) -> Time {
    Time(0).plus(Duration::from_secs(second))
}

fn text(tags: &Tags) -> String {
    tags.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
}

/// Writes each line, which lacks its time, at its second.
fn run(script: &str, lines: impl IntoIterator<Item = (i64, String)>) -> Bench {
    let mut bench = Bench::start(script, &settings()).expect(script);
    for (at, line) in lines {
        bench.write_at(second(at), &[format!("{line} {}", second(at).0)]);
    }
    bench
}

#[test]
fn the_last_reset_of_a_timer_is_remembered_until_the_alert_fires() {
    let script = r#"stream|from().groupBy('host')|alert().crit(lambda: "v" > 0).for(30s)"#;
    // One value every ten seconds.
    for (values, expected) in [
        ("0110", Some((10, 30))),
        ("01101", Some((10, 30))),
        ("011010", Some((40, 50))),
        ("011", None),
        ("011011110", None),
    ] {
        let lines = values.chars().map(|value| format!("m,host=a,cpu=0 v={value}"));
        let bench = run(script, (0..).step_by(10).zip(lines));
        let resets = bench.task.timer_resets();
        let found: Vec<_> =
            resets.map(|(_, reset)| (text(&reset.tags), reset.since, reset.at)).collect();
        let expected = expected.map(|(since, at)| ("host=a".to_owned(), second(since), second(at)));
        assert_eq!(found, Vec::from_iter(expected), "{values}");
    }
}

#[test]
fn an_input_of_a_join_is_stalled_once_the_others_have_gone_on_without_it() {
    for (grouping, on) in [("'host'", ""), ("'host', 'cpu'", ".on('host')")] {
        let script = format!(
            "var b = stream|from('b').groupBy('host')
            stream|from('a').groupBy({grouping})|join(b).as('a', 'b'){on}|log()"
        );
        // The second of each input's last point.
        for (a, b, expected) in [
            (100, 100, None),
            (100, 80, None),
            (100, 50, Some(("b", Some(50)))),
            (50, 100, Some(("a", Some(50)))),
            (100, -1, Some(("b", None))),
        ] {
            let lines = (0..=100).step_by(10).flat_map(|at| {
                let flowing = [("a", a), ("b", b)].into_iter().filter(move |(_, last)| at <= *last);
                flowing.map(move |(name, _)| (at, format!("{name},host=h,cpu=0 v=1")))
            });
            let bench = run(&script, lines);
            let found: Vec<_> =
                bench.task.stalled_inputs().map(|(_, input)| (input.name, input.last)).collect();
            let expected = expected.map(|(name, last)| (name.into(), last.map(second)));
            assert_eq!(found, Vec::from_iter(expected), "{on} {a} {b}");
        }
    }
}

#[test]
fn a_name_is_unseen_until_one_point_has_it() {
    let alert = r#"|alert().crit(lambda: "v" > 90 AND "env" == 'prod')"#;
    let after_mean = format!("|window().periodCount(1).everyCount(1)|mean('v').as('v'){alert}");
    for (nodes, series, is_unseen) in [
        (alert, &["m"][..], true),
        (alert, &[], false),
        (alert, &["m", "m,env=test", "m"], false),
        (&after_mean, &["m", "m"], true),
        (r#"|where(lambda: "v" < 90 OR "env" == 'prod')|log()"#, &["m"], true),
        (r#"|alert().crit(lambda: isPresent("env") AND "env" == 'prod')"#, &["m"], false),
        (&format!("|default().tag('env', 'prod'){alert}"), &["m"], false),
        (&format!("{alert}.quiet()"), &["m"], false),
    ] {
        let lines = series.iter().map(|series| format!("{series} v=1"));
        let bench = run(&format!("stream|from(){nodes}"), (1..).zip(lines));
        let found = bench.task.unseen_name();
        assert_eq!(found.is_some(), is_unseen, "{nodes} {series:?}");
        assert!(found.is_none_or(|error| error.text.contains(r#"reads "env""#)), "{nodes}");
    }
}

#[test]
fn the_tags_of_a_series_are_read_from_the_id_of_its_alert() {
    let optional =
        "|alert().id('{{ .TaskName }}/{{ with .Tags.dc }}{{ . }}/{{ end }}{{ .Tags.host }}')";
    for (nodes, id, expected) in [
        ("|alert()", "cpu:host=db1,path=/a,b", &["host=db1 path=/a,b"][..]),
        ("|alert()", "mem:host=db1,path=/", &[]),
        ("|alert()", "cpu:host=db1", &[]),
        ("|groupBy()|alert()", "cpu:nil", &[""]),
        ("|deadman(0.0, 1m)", "host=db1,path=:from1", &["host=db1"]),
        (
            "|alert().id('{{ .Tags.host }}-{{ .Tags.path }}')",
            "a-é-c",
            &["host=a path=é-c", "host=a-é path=c"],
        ),
        (optional, "t/db1", &["host=db1"]),
        (optional, "t/fra/db1", &["dc=fra host=db1", "host=fra/db1"]),
        (optional, "u/db1", &[]),
    ] {
        let script = format!("stream|from('cpu').groupBy('host', 'path'){nodes}");
        let found = plan(&script, &BTreeMap::new()).expect(nodes).series_of_id(&settings(), id);
        let found: Vec<_> = found.iter().map(|series| text(&series.tags)).collect();
        assert_eq!(found, expected, "{nodes} {id}");
    }
}
