//! Members read from a real InfluxDB what they lack: the history of a new task, and the points of a
//! gap.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use std::time::{Duration, Instant, SystemTime};

use e2e::cluster::holds_nothing;
use e2e::{Influxd, Member, Receiver, until};
use serde_json::json;

use crate::problems::{NO_PAST_POINTS, follow, problems, put, reported};

/// The longest wait of live points for an InfluxDB that does not respond, with some slack.
const DELAYED: Duration = Duration::from_secs(20);

const CPU: &str = "stream|from().measurement('cpu').groupBy('host')";

/// When each host was busy, in seconds ago.
const BUSY: [(&str, Range<u64>); 4] =
    [("firing", 0..2400), ("due", 0..601), ("brief", 180..540), ("over", 2400..3720)];

// Rules that go between `CPU` and `EVENT`.
const HOUR: &str = r#"|window().period(1h).every(10s).align()|mean('v')
    |alert().crit(lambda: "mean" > 50.0)"#;
/// `%` fails unless `n` is an integer.
const MINUTES: &str = r#"|stateDuration(lambda: "v" > 90.0 AND "n" % 2 == 1).unit(1m)
    |alert().warn(lambda: "state_duration" >= 2).crit(lambda: "state_duration" >= 10)"#;
const LEVELS: &str =
    r#"|alert().info(lambda: "v" == 1.0).warn(lambda: "v" == 2.0).crit(lambda: "v" >= 3.0)"#;

const EVENT: &str =
    r#".id('{{ .TaskName }} {{ index .Tags "host" }}').stateChangesOnly().topic('pages')"#;

#[test]
fn a_new_task_is_right_at_once_and_sends_only_the_firing_alerts() {
    let site = Site::start(&[]);
    site.influxd.query("CREATE DATABASE sums");
    let sum = "|window().period(1h).every(10s).align()|sum('n')\
               |influxDBOut().database('sums').measurement('sums').flushInterval(100ms)";
    site.member.define("sum", &format!("{CPU}{sum}"));
    site.define("hour", HOUR);
    site.define("minutes", MINUTES);
    let firing = [("hour firing", "CRITICAL"), ("minutes firing", "CRITICAL")];
    site.sends(&[&firing[..], &[("minutes due", "WARNING")]].concat());

    site.influxd.write("telegraf", &past_points(site.end, 0..1));
    site.sends(&[&firing[..], &[("minutes due", "WARNING CRITICAL")]].concat());
    let ask = |query: &str| site.influxd.query(query)["results"][0]["series"][0]["values"].clone();
    let sums = until("the first live point of each host has caused a sum", || {
        let sums = ask("SELECT sum FROM sums.autogen.sums");
        let rows = sums.as_array().cloned().unwrap_or_default();
        if rows.len() >= BUSY.len() { Ok(rows) } else { Err(sums) }
    });
    assert_eq!(sums.iter().map(|row| &row[1]).collect::<Vec<_>>(), [330; BUSY.len()]);
    assert_eq!(ask("SHOW FIELD KEYS ON sums"), json!([["sum", "integer"]]));
}

#[test]
fn new_tasks_share_their_reads() {
    let site = Site::start(&[]);
    let ids = (0..50).map(|n| format!("hour{n}"));
    ids.clone().for_each(|id| site.define(&id, HOUR));
    site.sends(&ids.map(|id| (format!("{id} firing"), "CRITICAL")).collect::<Vec<_>>());
    let reads = site.influxd.reads();
    assert!((1..=15).contains(&reads), "50 tasks have caused {reads} reads");
}

#[test]
fn a_long_lookback_is_read_unless_it_has_too_many_points() {
    let mut site = Site::start(&[]);
    site.member.stop();
    for (name, step) in [("sparse", 60), ("dense", 1)] {
        let line = |ago| format!("{name},host=a v=1 {}000000000\n", site.end - ago);
        let lines: String = (0..31 * 3600).step_by(step).map(line).collect();
        site.influxd.write("telegraf", &lines);
    }
    // With so little memory, a history may have 75 000 points.
    site.member.set("[task]", "memory-limit", "40").run();
    gets_points(&site.member, &site.influxd);
    let rule = r#".groupBy('host')|alert().crit(lambda: "v" > 0).for(30h)"#;
    for (id, is_cut) in [("sparse", false), ("dense", true)] {
        let file = put(&site.member, "rule.tick", &format!("stream|from('{id}'){rule}{EVENT}"));
        let file = file.to_str().expect("UTF-8");
        site.member.cli(&["define", id, "-tick", file, "-dbrp", "telegraf.autogen"]);
        let said = format!("{:?}", site.member.cli(&["enable", id]));
        assert_eq!(said.contains("cannot alert until"), is_cut, "{said}");
    }
    reported(std::slice::from_ref(&site.member), &NO_PAST_POINTS, || ());
    site.sends(&[("sparse a", "CRITICAL")]);
}

#[test]
fn nothing_is_read_if_catch_up_is_zero() {
    let mut site = Site::start(&[("[task]", "catch-up", "0s")]);
    site.define("minutes", MINUTES);
    site.define("levels", LEVELS);
    site.member.stop();
    site.influxd.write("telegraf", "cpu,host=missed v=3,n=1i");
    site.member.run();
    site.influxd.write("telegraf", "cpu,host=live v=1,n=1i");
    site.sends(&[("levels live", "INFO")]);
    assert_eq!(site.influxd.reads(), 0);
}

#[test]
fn an_incident_while_the_member_is_stopped_is_sent_late() {
    an_incident_is_sent_late(|member| assert!(member.stop().success()));
}

#[test]
fn an_incident_after_the_member_is_killed_is_sent_late() {
    an_incident_is_sent_late(Member::kill);
}

/// The member misses a whole incident, and a point that reaches InfluxDB half a minute late.
fn an_incident_is_sent_late(end: fn(&mut Member)) {
    let mut site = Site::start(&[("[task]", "snapshot-interval", "1s")]);
    let stream = "stream|from().measurement('pump').groupBy('host')";
    let batch = "batch|query('SELECT max(v) AS v FROM telegraf.autogen.pump')\
                 .period(1s).every(1s).align().groupBy('host')";
    site.member.define("stream", &format!("{stream}{LEVELS}{EVENT}"));
    site.member.define_of("batch", "batch", &format!("{batch}{LEVELS}{EVENT}"));
    site.member.define("count", &format!("{stream}|stateCount(lambda: TRUE)|httpOut('count')"));
    let began = now();
    site.pump(&[2, 0]);
    site.sends(&[("stream a", "WARNING OK"), ("batch a", "WARNING OK")]);
    // A member that is killed before it has stored a delivery repeats it. This waits for the disk.
    site.member.events("pages").expect("served");

    end(&mut site.member);
    site.influxd.write("telegraf", &format!("pump,host=late v=3 {}000000000", began - 30));
    site.pump(&[3, 2, 0]);
    site.member.run();
    site.pump(&[1]);
    let levels = "WARNING OK CRITICAL WARNING OK INFO";
    site.sends(&[("stream a", levels), ("batch a", levels), ("stream late", "CRITICAL")]);
    until("each point is counted once", || {
        let shown = site.member.json("/tasks/count/count")?;
        let series = shown["series"].as_array().into_iter().flatten();
        let counts =
            series.map(|series| (series["tags"]["host"].as_str(), series["values"][0][1].as_u64()));
        let expected = [(Some("a"), Some(6)), (Some("late"), Some(1))];
        let is_right = counts.collect::<BTreeMap<_, _>>() == expected.into();
        if is_right { Ok(()) } else { Err(shown.to_string()) }
    });
}

#[test]
fn a_point_from_the_future_does_not_hide_a_dropped_subscription() {
    // A subscription that came back at once could deliver the point that is to be missed.
    let site = Site::start(&[("[[influxdb]]", "subscriptions-sync-interval", "1h")]);
    site.define("levels", LEVELS);
    site.influxd.write("telegraf", &format!("cpu,host=ahead v=1,n=1i {}000000000", now() + 120));
    site.sends(&[("levels ahead", "INFO")]);
    let shown = site.influxd.query("SHOW SUBSCRIPTIONS");
    let name = &shown["results"][0]["series"][0]["values"][0][1];
    let dropped = site.influxd.query(&format!("DROP SUBSCRIPTION {name} ON telegraf.autogen"));
    assert_eq!(dropped["results"][0].get("error"), None);
    // InfluxDB stops sending a moment after it has responded.
    let received = || {
        site.member
            .metric("kapacitor_points_received_total{database=\"telegraf\",measurement=\"probe\"")
    };
    until("the subscription delivers no points", || {
        let before = received();
        site.influxd.write("telegraf", "probe v=1");
        if received() == before { Ok(()) } else { Err("one more") }
    });
    site.influxd.write("telegraf", "cpu,host=missed v=3,n=1i");
    // Hosts that were busy in the minute before the task are found, too. The incident of `brief`
    // was over by then.
    let found = ["levels missed", "levels firing", "levels due"].map(|id| (id, "CRITICAL"));
    site.sends(&[&found[..], &[("levels ahead", "INFO")]].concat());
}

#[test]
fn an_influxdb_that_hangs_delays_no_task_for_long() {
    the_gap_is_a_problem(Influxd::hang);
}

#[test]
fn an_influxdb_that_is_away_delays_no_task_for_long() {
    the_gap_is_a_problem(Influxd::kill);
}

/// InfluxDB fails while the member is stopped. One task has a gap, and a new one lacks its history.
fn the_gap_is_a_problem(fail: fn(&mut Influxd)) {
    let mut site = Site::start(&[]);
    site.define("old", LEVELS);
    site.influxd.write("telegraf", "cpu,host=live v=1,n=1i");
    site.sends(&[("old live", "INFO")]);
    site.member.stop();
    fail(&mut site.influxd);
    site.member.run();

    let began = Instant::now();
    let second = now() + 1;
    site.define("new", MINUTES);
    let point = |host, time| format!("cpu,host={host} v=95,n=1i {time}000000000\n");
    let points = [point("busy", second - 660), point("busy", second), point("live", second)];
    site.member.write(&points.concat()).expect("accepted");
    site.sends(&[
        ("old live", "INFO CRITICAL"),
        ("old busy", "CRITICAL"),
        ("new busy", "WARNING CRITICAL"),
    ]);
    assert!(began.elapsed() < DELAYED, "the points have waited for {:?}", began.elapsed());

    let gap = until("the gap is a problem", || {
        let all = problems(&site.member)?;
        all.iter()
            .find(|problem| problem["kind"] == "gap")
            .cloned()
            .ok_or_else(|| json!(all).to_string())
    });
    let is_time =
        |word: &&str| word.split(':').skip(1).any(|part| part.starts_with(char::is_numeric));
    let times = gap["text"].as_str().expect("a text").split(' ').filter(is_time);
    assert!(times.count() >= 2, "it has a beginning and an end: {gap}");
}

/// An InfluxDB with 70 minutes of history, a member that has subscribed since, and its receiver.
struct Site {
    member: Member,
    influxd: Influxd,
    receiver: Receiver,
    /// The time of the first point after the history, in seconds.
    end: u64,
}

impl Site {
    /// `options` are sections, keys and texts.
    fn start(options: &[(&str, &str, &str)]) -> Self {
        let influxd = Influxd::start();
        let mut member = Member::prepare();
        influxd.query("CREATE DATABASE telegraf");
        let end = now() / 10 * 10;
        influxd.write("telegraf", &past_points(end, 10..4200));
        follow(&mut member, &influxd);
        for (section, key, value) in options {
            member.set(section, key, &format!("{value:?}"));
        }
        member.run();
        gets_points(&member, &influxd);
        let receiver = Receiver::start();
        member.define_post_handler("pages", "pager", &receiver.url("/")).expect("defined");
        Self { member, influxd, receiver, end }
    }

    fn define(&self, id: &str, rule: &str) {
        self.member.define(id, &format!("{CPU}{rule}{EVENT}"));
    }

    fn sends(&self, expected: &[(impl AsRef<str>, &str)]) {
        sends(&self.member, &self.receiver, expected);
    }

    /// Writes a value for each of the next seconds, and waits until these have passed: batch tasks
    /// follow the clock.
    fn pump(&self, values: &[u8]) {
        let first = now() + 2;
        let line = |(value, time)| format!("pump,host=a v={value} {time}000000000\n");
        let lines: String = values.iter().zip(first..).map(line).collect();
        self.influxd.write("telegraf", &lines);
        until("the time of the points has passed", || {
            (now() >= first + values.len() as u64).then_some(()).ok_or("not yet")
        });
    }
}

/// The points of [`BUSY`] for these seconds before `end`, one every ten seconds. `n` adds up to 330
/// in any window of about an hour that ends there.
fn past_points(end: u64, ago: Range<u64>) -> String {
    let mut lines = String::new();
    for ago in ago.rev().filter(|ago| ago.is_multiple_of(10)) {
        let n = match ago {
            ..=3300 => 1,
            3301..=3720 => 0,
            _ => 1000,
        };
        for (host, busy) in BUSY {
            let value = if busy.contains(&ago) { 95 } else { 0 };
            let _ = writeln!(lines, "cpu,host={host} v={value},n={n}i {}000000000", end - ago);
        }
    }
    lines
}

fn now() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs()
}

/// Waits until the member's subscription to `telegraf` delivers points.
pub(crate) fn gets_points(member: &Member, influxd: &Influxd) {
    until("the subscription delivers points", || {
        influxd.write("telegraf", "probe v=1");
        member.metric("kapacitor_points_received_total{database=\"telegraf\"")
    });
}

/// Waits until the receiver has exactly these levels for each alert id, and the member holds no
/// more. Ids that end with a space have no host, and are ignored: a `deadman` raises one until its
/// first point.
pub(crate) fn sends(member: &Member, receiver: &Receiver, expected: &[(impl AsRef<str>, &str)]) {
    let expected: BTreeMap<_, _> = expected.iter().map(|(id, all)| (id.as_ref(), *all)).collect();
    let compare = || {
        let alerts = receiver.alerts();
        let mut sent = BTreeMap::<&str, Vec<&str>>::new();
        sent.extend(expected.keys().map(|id| (*id, Vec::new())));
        for alert in alerts.iter().filter(|alert| !alert.id.ends_with(' ')) {
            sent.entry(&alert.id).or_default().push(&alert.level);
        }
        let mut wrong = String::new();
        for (id, levels) in sent {
            let wanted = expected.get(id).copied().unwrap_or("");
            let levels = levels.join(" ");
            if levels != wanted {
                let _ = write!(wrong, "\n{id}: expected {wanted:?}; got {levels:?}");
            }
        }
        if wrong.is_empty() { Ok(()) } else { Err(wrong) }
    };
    until("the right alerts are sent", compare);
    holds_nothing(member);
    assert_eq!(compare(), Ok(()));
}
