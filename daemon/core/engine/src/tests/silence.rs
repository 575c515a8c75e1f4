//! The output of `stats` and `deadman`, second by second of the wall clock.

use std::fmt::Write as _;
use std::ops::Range;

use model::{Duration, Str, Time};
use tick::TaskType;

use super::{Bench, Nowhere, settings};
use crate::{Definition, Functions, Outage, Plan, Sending, Settings, World};

/// Writes these lines in each second and lists the output at its end. Returns the task.
fn play(script: &str, settings: &Settings, seconds: &[&[&str]]) -> (String, Bench) {
    play_through(script, settings, seconds, 0..0)
}

/// What is known at `now` about an outage of InfluxDB, whose times are in milliseconds.
fn away(times: &Range<i64>, now: Time) -> Option<Outage> {
    let [since, end] = [times.start, times.end].map(|time| Time(time * 1_000_000));
    let outage = Outage { end: (end <= now).then_some(end), ..Outage::begin(since, "off".into()) };
    (since < now && since < end).then_some(outage)
}

/// Settings with which writers are expected back within half a second of an outage.
fn quick_writers() -> Settings {
    Settings { lateness: Duration(500_000_000), ..settings() }
}

/// The same with InfluxDB outages.
fn play_through(
    script: &str,
    settings: &Settings,
    seconds: &[&[&str]],
    outage: Range<i64>,
) -> (String, Bench) {
    let mut bench = Bench::start(script, settings).expect("starts");
    let mut said = String::new();
    for (second, lines) in (0..).zip(seconds) {
        bench.write(lines);
        let now = Time(second * 1_000_000_000 + 5);
        bench.task.handle_outage(now, away(&outage, now).as_ref(), false);
        bench.task.handle_timeout(now, &bench.topics);
        bench.drain();
        for line in bench.text().lines() {
            let _ = writeln!(said, "{second} {line}");
        }
        bench.topics.stored = bench.topics.raised.len();
        bench.posts.clear();
        bench.log.clear();
    }
    (said, bench)
}

const A: &str = "m,k=a v=1 1";
const B: &str = "m,k=b v=1 1";

#[test]
fn stats_tells_for_each_group_how_many_points_a_node_has_emitted() {
    let said = |chain: &str, seconds: &[&[&str]]| {
        let script = format!("stream|from().groupBy('k')|{chain}.align()|httpPost('http://c/o')");
        let said = play(&script, &settings(), seconds).0;
        let short = said
            .replace("\"name\":\"stats\",", "")
            .replace("\"columns\":[\"time\",\"emitted\"],", "");
        short.replace("1970-01-01T00:00:", "")
    };
    let first = "1 o {\"values\":[[\"01Z\",0]]}\n";
    let wanted = "2 o {\"values\":[[\"02Z\",3]]}\n\
                  2 o {\"tags\":{\"k\":\"a\"},\"values\":[[\"02Z\",2]]}\n\
                  2 o {\"tags\":{\"k\":\"b\"},\"values\":[[\"02Z\",1]]}\n";
    let once = &[&[][..], &[], &[A, B, A]];
    assert_eq!(said("stats(1s)", once), format!("{first}{wanted}"));
    let windows = "window().periodCount(2).everyCount(2)|stats(1s)";
    assert_eq!(
        said(windows, &[&[], &[A, A, A, A, A]]),
        "1 o {\"tags\":{\"k\":\"a\"},\"values\":[[\"01Z\",4]]}\n"
    );
}

#[test]
fn a_deadman_raises_what_falls_silent_and_what_comes_back() {
    let script = "stream|from().groupBy('k')|deadman(0.0, 1s).stateChangesOnly().topic('x')";
    let seconds: &[&[&str]] = &[&[], &[A, B], &[A], &[A], &[A, B], &[A]];
    assert_eq!(
        play(script, &settings(), seconds).0,
        "2 raise x k=b:from1 CRITICAL\n4 raise x k=b:from1 OK\n5 raise x k=b:from1 CRITICAL\n"
    );
    // No data arrives at first.
    let seconds: &[&[&str]] = &[&[], &[], &[], &[A], &[A]];
    assert_eq!(
        play(script, &settings(), seconds).0,
        "2 raise x nil:from1 CRITICAL\n3 raise x nil:from1 OK\n"
    );
}

#[test]
fn past_points_that_begin_before_the_first_point_raise_no_deadman() {
    let second = |n: i64| Time(n * 1_000_000_000);
    for (groups, expected) in [("", "nil"), (".groupBy('k')", "k=a")] {
        let script =
            format!("stream|from(){groups}|deadman(0.0, 10s).stateChangesOnly().topic('x')");
        let mut bench = Bench::start(&script, &settings()).expect("starts");
        bench.task.set_sending(Sending::Nothing, second(0), &Nowhere);
        bench.write_at(second(25), &[A.to_owned()]);
        bench.task.set_sending(Sending::All, second(26), &Nowhere);
        bench.write_at(second(35), &[A.to_owned()]);
        bench.pass_until(second(45));
        assert_eq!(bench.text(), "", "{groups}");
        bench.pass_until(second(50));
        assert_eq!(bench.text(), format!("raise x {expected}:from1 CRITICAL\n"));
    }
}

#[test]
fn an_alert_whose_id_would_be_empty_is_named_after_its_task_and_group() {
    let script = r#"stream|from().groupBy('k')
        |deadman(0.0, 1s).id('{{ index .Tags "k" }}').stateChangesOnly().topic('x')"#;
    let seconds: &[&[&str]] = &[&[], &[], &[], &[A], &[A]];
    assert_eq!(
        play(script, &settings(), seconds).0,
        "2 raise x t:nil CRITICAL\n3 raise x t:nil OK\n"
    );
}

#[test]
fn while_influxdb_is_away_a_deadman_says_so_and_not_who_is_silent() {
    let both: &[&str] = &[A, B];
    let script = "stream|from().groupBy('k')|deadman(0.0, 1s).stateChangesOnly().topic('x')";
    for (away, seconds, wanted) in [
        // All hosts come back with InfluxDB.
        (
            2_500..5_700,
            &[&[], both, both, &[], &[], &[], both, both, both][..],
            "4 InfluxDB CRITICAL\n6 InfluxDB OK\n",
        ),
        // One has died meanwhile.
        (
            2_500..5_700,
            &[&[], both, both, &[A], &[], &[], &[A], &[A], &[A]],
            "4 InfluxDB CRITICAL\n6 InfluxDB OK\n7 k=b CRITICAL\n",
        ),
        // InfluxDB is back early in an interval, or too late for all writers to return.
        (2_100..2_400, &[&[], both, both, &[A], &[A]], "3 k=b CRITICAL\n"),
        (2_100..2_900, &[&[], both, both, &[A], both], ""),
        // InfluxDB stays down, but points still arrive.
        (
            2_500..99_000,
            &[&[], both, both, both, both, &[A], &[A], &[A], both],
            "5 k=b CRITICAL\n8 k=b OK\n",
        ),
        // InfluxDB restarts quickly.
        (2_950..2_990, &[&[], both, both, &[A], &[A]], "3 k=b CRITICAL\n"),
        // InfluxDB was down before the task started.
        (
            -1_000..3_700,
            &[&[], &[], &[], &[], both, both, both],
            "2 InfluxDB CRITICAL\n4 InfluxDB OK\n",
        ),
    ] {
        let said = play_through(script, &quick_writers(), seconds, away.clone()).0;
        let said = said.replace("raise x ", "").replace(":from1", "").replace(" for task 't'", "");
        assert_eq!(said, wanted, "{away:?}");
    }
}

/// The events of a `deadman` whose only host is silent from the second second on.
fn silence_in(world: &dyn World, outage: impl Fn(Time) -> Option<Outage>) -> String {
    let script = "stream|from().groupBy('k')|deadman(0.0, 1s).stateChangesOnly().topic('x')";
    let mut bench = Bench::start(script, &quick_writers()).expect("starts");
    for second in 0..9 {
        let now = Time(second * 1_000_000_000 + 5);
        bench.write(if second == 1 { &[A] } else { &[] });
        bench.task.handle_outage(now, outage(now).as_ref(), false);
        bench.task.handle_timeout(now, world);
        bench.drain();
    }
    bench.text().trim().replace(":from1", "").replace(" for task 't'", "")
}

#[test]
fn short_outages_that_keep_a_deadman_on_hold_are_reported() {
    let each_second = |now: Time| away(&(now.0 / 1_000_000 - 400..now.0 / 1_000_000 - 100), now);
    assert_eq!(silence_in(&Nowhere, each_second), "raise x InfluxDB CRITICAL");
}

#[test]
fn an_outage_that_another_alert_reports_is_not_reported_again() {
    struct Reported;
    impl World for Reported {
        fn claim_outage_alert(&self, _: &Str, _: &Str) -> bool {
            false
        }
    }
    assert_eq!(silence_in(&Reported, |now| away(&(1_500..99_000), now)), "");
}

#[test]
fn an_outage_that_only_this_member_has_is_not_reported() {
    let only_here =
        |now| Some(Outage { reached_elsewhere: now, ..Outage::begin(Time(0), "off".into()) });
    assert_eq!(silence_in(&Nowhere, only_here), "raise x k=a CRITICAL");
}

#[test]
fn a_backlog_ends_only_an_alert_from_before_the_outage() {
    /// The host was reported as down at this time.
    struct Reported(Time);
    impl World for Reported {
        fn topic_state(
            &self,
            _: &str,
            id: &str,
            _: Option<&alert::DefaultId>,
        ) -> Option<alert::EventState> {
            let body =
                alert::Body { level: alert::Level::Critical, ..alert::Body::sample(id, self.0) };
            id.starts_with("k=a").then(|| body.state())
        }

        fn last_position(
            &self,
            _: &str,
            id: &str,
            _: Option<&alert::DefaultId>,
        ) -> Option<alert::Position> {
            id.starts_with("k=a").then(|| alert::Position::at(self.0))
        }
    }
    let at = |second: i64| Time(second * 1_000_000_000);
    for (reported, recovers) in [(1, true), (4, false)] {
        let script = "stream|from().groupBy('k')|deadman(0.0, 1s).stateChangesOnly().topic('x')";
        let mut bench = Bench::start(script, &quick_writers()).expect("starts");
        let outage = Outage::begin(at(1), "off".into());
        let synced = Reported(at(reported));
        for second in 0..8 {
            let now = Time(at(second).0 + 5);
            bench.write(if matches!(second, 0 | 7) { &[A] } else { &[] });
            bench.task.handle_outage(now, (second > 0).then_some(&outage), false);
            bench.task.handle_timeout(now, if second == 7 { &synced } else { &Nowhere });
            bench.drain();
        }
        let text = bench.text();
        assert_eq!(text.contains("k=a:from1 OK"), recovers, "{text}");
    }
}

#[test]
fn points_end_the_hold_of_a_deadman_unless_only_some_measurements_are_unreadable() {
    for is_partial in [false, true] {
        let script = "stream|from().groupBy('k')|deadman(0.0, 1s).stateChangesOnly().topic('x')";
        let mut bench = Bench::start(script, &quick_writers()).expect("starts");
        let outage = Outage { is_partial, ..Outage::begin(Time(1_500_000_000), "off".into()) };
        for second in 0..9 {
            let now = Time(second * 1_000_000_000 + 5);
            bench.write(if second == 1 { &[A, B] } else { &[B] });
            bench.task.handle_outage(now, (second > 1).then_some(&outage), false);
            bench.task.handle_timeout(now, &Nowhere);
            bench.drain();
        }
        assert_eq!(bench.text().contains("k=a:from1 CRITICAL"), !is_partial, "{}", bench.text());
    }
}

#[test]
fn only_a_deadman_that_fires_on_silence_alone_recovers_in_an_outage() {
    // The host is silent, returns just before the outage, and then flushes a backlog.
    let seconds: &[&[&str]] = &[&[], &[A, A], &[], &[A, A], &[], &[A, A, A, A], &[A, A], &[A, A]];
    for (deadman, recovery) in [
        ("deadman(0.0, 1s)", 3),
        ("deadman(1.0, 1s)", 6),
        ("deadman(0.0, 1s).warn(lambda: \"emitted\" < 2)", 6),
    ] {
        let script = format!("stream|from().groupBy('k')|{deadman}.stateChangesOnly().topic('x')");
        let said = play_through(&script, &quick_writers(), seconds, 2_700..4_300).0;
        let hosts: Vec<_> = said.lines().filter(|line| line.contains("k=a")).collect();
        let recovered = format!("{recovery} raise x k=a:from1 OK");
        assert_eq!(hosts, ["2 raise x k=a:from1 CRITICAL", &recovered], "{deadman}");
    }
}

#[test]
fn properties_behind_a_deadman_are_those_of_its_alert_and_further_conditions_narrow_it() {
    let seconds: &[&[&str]] = &[&[], &[A], &[]];
    for (switch, wanted) in [
        (".id('{{ index .Tags \"k\" }}').topic('x')", "2 raise x a CRITICAL\n"),
        (", lambda: \"k\" == 'a', lambda: \"k\" == 'b').topic('x')", ""),
    ] {
        let (end, switch) = if switch.starts_with(',') { ("", switch) } else { (")", switch) };
        let script = format!("stream|from().groupBy('k')|deadman(0.0, 1s{end}{switch}");
        assert_eq!(play(&script, &settings(), seconds).0, wanted, "{script}");
    }
}

#[test]
fn a_global_deadman_watches_the_source_of_every_task() {
    let deadman = Some((0.0, Duration::from_secs(1)));
    let vars = std::collections::BTreeMap::new();
    let functions = Functions::new();
    let definition = Definition {
        task_type: TaskType::Stream,
        vars: &vars,
        template: false,
        functions: &functions,
        deadman,
    };
    let plan = Plan::build("stream|from().groupBy('k')|log()", definition).expect("valid");
    let wanted = "digraph t {\nstream0 -> from1;\nfrom1 -> log2;\nstats3 -> derivative4;\n\
                  derivative4 -> alert5;\n}";
    assert_eq!(plan.dot("t"), wanted);
}
