//! Causes each kind of problem in a real cluster, and finds it on every member. Ordinary operation
//! reports none.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use e2e::cluster::{join, prepare};
use e2e::program::need;
use e2e::{Behaviour, Influxd, Member, Receiver, holds, until, within};
use serde_json::{Value as Json, json};

use crate::gaps::gets_points;

/// The time in which every member reports a problem.
const REPORTED: Duration = Duration::from_mins(2);

pub(crate) const CPU: &str = "stream|from().measurement('cpu').groupBy('host')";

// The kinds that each test causes.
const BEFORE_TASKS: [&str; 1] = ["old-database"];
const MISTAKES: [&str; 13] = [
    "receiver",
    "section",
    "task-fails",
    "task-definition",
    "task-stopped",
    "disagreement",
    "options",
    "subscription",
    "lost",
    "invalid-lines",
    "file",
    "point-time",
    "time-zone",
];
const OUTAGE: [&str; 3] = ["influxdb", "waiting-points", "users"];
const DOWNTIME: [&str; 1] = ["gap"];
pub(crate) const NO_PAST_POINTS: [&str; 1] = ["no-history"];
pub(crate) const NEVER_BEGUN: [&str; 1] = ["no-source"];
pub(crate) const POLLING: [&str; 1] = ["polling"];
pub(crate) const MEMORY: [&str; 1] = ["memory"];
const ABSENCE: [&str; 3] = ["member-away", "task-missing", "shared-node"];
const SOURCES: [&str; 1] = ["two-sources"];
const SIDELOADS: [&str; 1] = ["sideload"];
/// Only a member of an earlier release causes it.
const OLD_MEMBERS: [&str; 1] = ["older-member"];
const MISSED_WRITES: [&str; 1] = ["behind"];
const SLOW_TASK: [&str; 1] = ["cpu"];
const JOINING: [&str; 1] = ["member-not-ready"];
const CLONES: [&str; 1] = ["duplicate-id"];
const CRASHES: [&str; 2] = ["member-crashed", "task-crashed"];
pub(crate) const ROUTES: [&str; 2] = ["no-handler", "shared-id"];
/// This release refuses what causes it, so only a unit test covers it.
const OLD_DEFINITIONS: [&str; 1] = ["matchers"];
pub(crate) const RESTORED: [&str; 1] = ["restored"];
pub(crate) const DAMAGED: [&str; 1] = ["damaged"];
pub(crate) const MUTED: [&str; 1] = ["muted"];
pub(crate) const LOGINS: [&str; 1] = ["logins"];
pub(crate) const REFUSED_WRITES: [&str; 1] = ["refused-writes"];
pub(crate) const WATCHDOG: [&str; 1] = ["watchdog"];
pub(crate) const HOST: [&str; 4] = ["crash", "no-points", "clock", "disk"];

pub(crate) fn problems(member: &Member) -> Result<Vec<Json>, String> {
    Ok(member.json("/problems")?["problems"].as_array().cloned().expect("a list"))
}

/// Waits until every member reports all `kinds`, each with its time, place, text and remedy. Calls
/// `meanwhile` in between.
pub(crate) fn reported(members: &[Member], kinds: &[&str], mut meanwhile: impl FnMut()) {
    let all_report = || {
        meanwhile();
        for member in members {
            let all = problems(member)?;
            for kind in kinds {
                let problem = all.iter().find(|problem| problem["kind"] == *kind);
                let problem = problem.ok_or_else(|| format!("no {kind} in {}", json!(all)))?;
                for text in ["/since", "/members/0", "/text", "/remedy"] {
                    let text = problem.pointer(text).and_then(Json::as_str);
                    assert!(text.is_some_and(|text| !text.is_empty()), "{problem}");
                }
            }
        }
        Ok::<_, String>(())
    };
    within(REPORTED, || until(&format!("every member reports {kinds:?}"), all_report));
}

pub(crate) fn follow(member: &mut Member, influxd: &Influxd) {
    member.set("[[influxdb]]", "enabled", "true");
    member.set("[[influxdb]]", "urls", &format!("[{:?}]", influxd.url()));
}

/// Writes a file below the member's directory.
pub(crate) fn put(member: &Member, name: &str, content: &str) -> PathBuf {
    let path = member.directory().join(name);
    fs::create_dir_all(path.parent().expect("a folder")).expect("created");
    // Renamed, so that the member never reads half of it.
    let new = member.directory().join("new");
    fs::write(&new, content).and_then(|()| fs::rename(&new, &path)).expect("written");
    path
}

fn quoted(path: &Path) -> String {
    format!("{:?}", path.display().to_string())
}

pub(crate) fn set_load_directory(member: &mut Member) {
    let directory = quoted(&member.directory().join("load"));
    member.set("[load]", "enabled", "true").set("[load]", "dir", &directory);
}

#[test]
fn these_tests_cause_every_kind() {
    let member = Member::start();
    let metrics = member.get("/metrics").expect("served").text();
    let series = metrics.lines().filter_map(|line| line.strip_prefix("kapacitor_problems{kind=\""));
    let kinds: BTreeSet<&str> = series.filter_map(|rest| rest.split('"').next()).collect();
    let caused = [
        &BEFORE_TASKS[..],
        &MISTAKES,
        &OUTAGE,
        &LOGINS,
        &REFUSED_WRITES,
        &WATCHDOG,
        &DOWNTIME,
        &NO_PAST_POINTS,
        &NEVER_BEGUN,
        &POLLING,
        &MEMORY,
        &ABSENCE,
        &SOURCES,
        &SIDELOADS,
        &OLD_MEMBERS,
        &SLOW_TASK,
        &JOINING,
        &CLONES,
        &MISSED_WRITES,
        &CRASHES,
        &RESTORED,
        &ROUTES,
        &OLD_DEFINITIONS,
        &MUTED,
        &DAMAGED,
        &HOST,
    ]
    .concat();
    assert_eq!(kinds, caused.into_iter().collect());
}

#[test]
fn mistakes_and_an_outage_of_influxdb_are_reported_by_every_member() {
    let mut influxd = Influxd::start();
    let mut members = prepare(3);
    influxd.query("CREATE DATABASE telegraf");
    influxd.query("CREATE DATABASE results");
    influxd.write("results", "cpu value=\"a text\"");
    for member in &mut members {
        follow(member, &influxd);
        // Members notice the outage when they check their subscriptions.
        member.set("[[influxdb]]", "subscriptions-sync-interval", "\"1s\"");
    }
    let old = quoted(&put(&members[0], "kapacitor.db", "the database of the original"));
    members[0].set("[storage]", "boltdb", &old);
    members[0].set("[[influxdb]]", "name", "\"only-here\"");
    let users = quoted(&put(&members[1], "users.yaml", "- {name: ann, password: sesame}"));
    members[1].set("[http]", "auth-enabled", "true").set("[auth]", "enabled", "true");
    members[1].set("[auth]", "users-file", &users);
    members[2].set("[[influxdb]]", "subscription-protocol", "\"https\"");
    put(&members[2], "load/tasks/broken.tick", "stream|from(");
    set_load_directory(&mut members[2]);
    members[1].set_variable("TZ", "UTC");
    members[2].set_variable("TZ", "Asia/Tokyo");
    join(&mut members);
    reported(&members, &BEFORE_TASKS, || ());

    let out = "|influxDBOut().database('results').flushInterval(100ms)";
    let refusing = Receiver::start();
    refusing.behave(Behaviour::Answer(400, Duration::ZERO));
    for (id, script) in [
        ("receiver", format!("{CPU}|alert().crit(lambda: TRUE).post('{}')", refusing.url("/"))),
        ("section", format!("{CPU}|alert().crit(lambda: FALSE).email()")),
        ("fails", format!("{CPU}|alert().crit(lambda: \"valeu\" > 1.0).topic('cpu')")),
        ("definition", "stream|from().database('elsewhere')|log()".to_owned()),
        ("stopped", format!("{CPU}{out}.cluster('only-here')")),
        ("disagreement", format!("{CPU}|window().periodCount(3).everyCount(3)|count('value')")),
        ("lost", format!("{CPU}{out}")),
        ("ahead", "stream|from().groupBy('host')|window().period(1s).every(1s).align()".to_owned()),
    ] {
        members[0].define(id, &script);
    }
    members[0].write("nonsense").expect_err("invalid");
    // A wrong clock runs, too. Points with the same time would be repeats.
    let mut wrong_time = 7_258_118_400_000_000_000_i64;
    reported(&members, &MISTAKES, || {
        wrong_time += 1_000_000;
        let points = format!("cpu,host=a value=99\nmemory,host=ahead value=1 {wrong_time}");
        influxd.write("telegraf", &points);
    });
    let doctor = members[0].ctl(&["doctor"]);
    assert_eq!(doctor.code, Some(1), "{doctor:?}");
    for named in ["task ahead keeps dropping points", "memory,host=ahead (", "uses Asia/Tokyo"] {
        assert!(doctor.out.contains(named), "{named}: {doctor:?}");
    }

    influxd.kill();
    put(&members[1], "users.yaml", "- {password: sesame}");
    reported(&members, &OUTAGE, || drop(members[0].write("cpu,host=a value=99")));
}

#[test]
fn a_gap_that_cannot_be_filled_is_reported_by_every_member() {
    let mut influxd = Influxd::start();
    let mut members = prepare(2);
    influxd.query("CREATE DATABASE telegraf");
    for member in &mut members {
        follow(member, &influxd);
    }
    join(&mut members);
    members[0].define("cpu", &format!("{CPU}|alert().crit(lambda: FALSE).topic('cpu')"));
    for member in &members {
        gets_points(member, &influxd);
    }
    for member in &mut members {
        member.stop();
    }
    influxd.kill();
    members.iter_mut().for_each(Member::run);
    // Tasks wait for InfluxDB to return, unless points arrive without it.
    reported(&members, &DOWNTIME, || {
        for member in &members {
            drop(member.write("cpu,host=a value=99"));
        }
    });
}

#[test]
fn absent_members_and_tasks_are_reported_by_every_member() {
    let mut members = prepare(3);
    let mut joining = Member::prepare();
    put(
        &members[0],
        "load/tasks/here.tick",
        &format!("dbrp \"telegraf\".\"autogen\"\n{CPU}|log()"),
    );
    set_load_directory(&mut members[0]);
    // This problem has the same long delay, so it shares the test.
    for (member, node) in members.iter_mut().zip(["a", "a", "b"]) {
        member.set("[cluster]", "node", &format!("{node:?}"));
    }
    joining.set_shared_key().set("[cluster]", "seeds", "[\"127.0.0.1:9\"]").run();
    join(&mut members);
    members[2].kill();
    // Any change of a task makes a member compare the tasks now instead of within a minute.
    members[0].define("other", &format!("{CPU}|log()"));
    reported(&members[..2], &ABSENCE, || ());
    let doctor = members[0].ctl(&["doctor"]).out;
    let findings: Vec<_> = doctor.split("\n✗ ").skip(1).collect();
    let [dead, task, node] = findings[..] else { panic!("one finding for each cause: {doctor}") };
    assert!(node.starts_with("2 of 3 members run on node a"), "{node}");
    assert!(dead.starts_with(&format!("member {} (failed", members[2].http())), "{dead}");
    assert!(task.starts_with("task here is not running"), "{task}");
    reported(&[joining], &JOINING, || ());
}

/// Prepares a member with a copy of the data directory of a stopped one.
fn clone_of(original: &Member) -> Member {
    let mut clone = Member::prepare();
    let directory = clone.directory().join("copy");
    let copied = Command::new("cp").arg("-a").arg(original.data_dir()).arg(&directory).status();
    assert!(copied.expect("cp runs").success());
    clone.set_data_dir(&directory);
    clone
}

#[test]
fn a_clone_refuses_to_start_beside_its_original_and_is_reported_if_it_starts_first() {
    let mut members = prepare(2);
    join(&mut members);
    members[1].stop();
    let mut clone = clone_of(&members[1]);
    members[1].run();
    let (status, log) = clone.run_to_its_end();
    let refusal = format!("member {} is already running at {}", members[1].id(), members[1].rpc());
    assert!(!status.success() && log.contains(&refusal), "{log}");

    members[1].stop();
    clone.run();
    members[1].run();
    reported(&members[..1], &CLONES, || ());
    for twin in [&members[1], &clone] {
        twin.wait_for_log("another process has the same member ID");
        until("it names itself and the ID", || {
            let all = json!(problems(twin)?).to_string();
            let is_named = all.contains(&twin.http().to_string()) && all.contains(&twin.id());
            if is_named { Ok(()) } else { Err(all) }
        });
    }
}

#[test]
fn hosts_from_one_image_are_refused_by_their_seed_and_by_member_add() {
    let mut seed = Member::prepare();
    seed.set_shared_key().run();
    seed.stop();
    let mut clone = clone_of(&seed);
    seed.run();
    clone.set_shared_key().set("[cluster]", "seeds", &format!("[\"{}\"]", seed.rpc())).run();

    let said = seed.ctl(&["member", "add", &clone.rpc().to_string()]);
    let refusal = format!("has the same ID as the running member {}", seed.rpc());
    assert!(said.code == Some(1) && said.err.contains(&refusal), "{said:?}");
    reported(&[clone], &CLONES, || ());
}

#[test]
fn a_task_with_a_file_and_a_shared_definition_is_reported_until_the_file_is_removed() {
    let mut members = prepare(2);
    let script = format!("dbrp \"telegraf\".\"autogen\"\n{CPU}|httpOut('file')");
    let file = put(&members[1], "load/tasks/oven.tick", &script);
    set_load_directory(&mut members[1]);
    members[1].set("[load]", "watch", "true");
    join(&mut members);
    let shared =
        json!({"id": "oven", "script": script.replace("'file'", "'shared'"), "status": "enabled"});
    members[0].send("POST", "/tasks", &shared).expect("defined");
    // Any change of a task makes a member examine its definitions now instead of within a minute.
    members[0].define("other", &format!("{CPU}|log()"));
    reported(&members, &SOURCES, || ());
    let doctor = members[0].ctl(&["doctor"]);
    assert!(doctor.out.contains("task oven is defined both in a load directory"), "{doctor:?}");
    put(&members[1], "load/.keep", "");
    fs::remove_file(file).expect("removed");
    until("the shared task runs, and the problem is gone", || {
        members[1].get("/kapacitor/v1/tasks/oven/shared")?;
        let all = problems(&members[0])?;
        if all.is_empty() { Ok(()) } else { Err(json!(all).to_string()) }
    });
}

#[test]
fn a_sideload_file_that_differs_is_reported_until_it_is_copied() {
    let mut members = prepare(2);
    put(&members[0], "limits/db1.yml", "limit: 97");
    put(&members[1], "limits/db1.yml", "limit: 90");
    for member in &mut members {
        member.work_in_directory();
    }
    join(&mut members);
    let sideload = "sideload().source('file://limits').order('{{.host}}.yml').field('limit', 1.0)";
    members[0].define("mem", &format!("{CPU}|{sideload}|httpOut('out')"));
    reported(&members, &SIDELOADS, || ());
    let doctor = members[0].ctl(&["doctor"]);
    assert!(doctor.out.contains("db1.yml (one version on "), "{doctor:?}");
    put(&members[1], "limits/db1.yml", "# The layout doesn't count.\n{limit: 97}");
    until("the problem is gone", || {
        let all = problems(&members[0])?;
        if all.is_empty() { Ok(()) } else { Err(json!(all).to_string()) }
    });
}

#[test]
fn crashed_members_and_tasks_are_reported_by_every_member() {
    let mut members = prepare(2);
    let first = members[0].set_faulty();
    first.run();
    first.kill();
    join(&mut members);
    members[0].define("t", &format!("{CPU}|alert().crit(lambda: TRUE).topic('cpu')"));
    members[0].arm("panic task");
    reported(&members, &CRASHES, || drop(members[0].write("cpu,host=a value=1")));
}

#[test]
fn a_task_that_takes_all_of_its_thread_is_named_and_its_usage_is_shown() {
    let member = Member::start();
    let medians = "all|median('value')\n".repeat(200);
    member.define("slow", &format!("var all = {CPU}|window().period(1h)\n{medians}"));
    member.define("cheap", &format!("{CPU}|httpOut('last')"));
    let lines: Vec<_> = (1..=10_000).map(|n| format!("cpu,host=a value={} {n}", n % 97)).collect();
    member.write(&lines.join("\n")).expect("written");
    reported(std::slice::from_ref(&member), &SLOW_TASK, || ());
    let all = json!(problems(&member).expect("served")).to_string();
    assert!(all.contains("task slow uses the most") && !all.contains("were lost"), "{all}");

    let list = member.json("/tasks?usage=true&fields=id").expect("served");
    for field in ["cpu-cores", "delay-seconds"] {
        let [cheap, slow] = [0, 1].map(|n| list["tasks"][n]["usage"][field].as_f64());
        assert!(cheap.is_some() && cheap < slow, "{list}");
    }
    let table = member.cli(&["list", "tasks"]).out;
    let lines: Vec<Vec<_>> = table.lines().map(|line| line.split_whitespace().collect()).collect();
    assert!(lines[0].ends_with(&["CPU", "Memory", "Delay", "Health"]), "{table}");
    assert!(lines[1][5].ends_with('%') && lines[1][lines[1].len() - 2] == "0.0s", "{table}");
    for (path, expected) in [
        ("/metrics", "kapacitor_task_cpu_seconds_total{task=\"slow\"}"),
        ("/metrics", "kapacitor_task_delay_seconds{task=\"cheap\"} 0\n"),
        ("/ui/task?id=cheap", "<dt>Queue delay</dt><dd>0.0s</dd>"),
    ] {
        let text = member.get(path).expect("served").text();
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

/// Runs for `MINUTES` (60). `UPGRADE_FROM` names the `kapacitord` to begin with; members are
/// upgraded halfway.
#[test]
#[ignore = "takes an hour"]
fn ordinary_operation_with_restarts_and_an_upgrade_reports_no_problem() {
    let influxd = Influxd::start();
    let mut members = prepare(3);
    let minutes = std::env::var("MINUTES").map_or(60, |text| text.parse().expect("a number"));
    let new = need("kapacitord");
    let old = std::env::var_os("UPGRADE_FROM").map_or(new.clone(), PathBuf::from);
    influxd.query("CREATE DATABASE telegraf");
    influxd.write("telegraf", "cpu,host=a value=1");
    for member in &mut members {
        follow(member, &influxd);
        member.set("[logging]", "level", "\"INFO\"").set_program(&old);
    }
    join(&mut members);
    let receiver = Receiver::start();
    let alert = "|alert().crit(lambda: \"value\" > 90.0).stateChangesOnly().topic('cpu')";
    let mean = "|window().period(10s).every(10s)|mean('value').as('value')";
    let query = "batch|query('SELECT max(value) AS value FROM telegraf.autogen.cpu').period(10s).every(10s)";
    members[0].define_post_handler("cpu", "pager", &receiver.url("/")).expect("defined");
    members[0].define("threshold", &format!("{CPU}{alert}"));
    members[0].define("deadman", &format!("{CPU}|deadman(0.0, 1m).topic('cpu')"));
    members[0].define("means", &format!("{CPU}{mean}|influxDBOut().create().database('means')"));
    members[0].define_of("batch", "batch", &format!("{query}.align(){alert}"));

    // Only members that were killed may be reported as crashed.
    let killed = RefCell::new(BTreeSet::new());
    let is_expected = |problem: &Json| {
        let is_about = |name: &String| problem["subject"] == **name;
        problem["kind"] == "member-crashed" && killed.borrow().iter().any(is_about)
    };
    let mut written = 0;
    let mut operate = |members: &[&Member], seconds| {
        holds(Duration::from_secs(seconds), "there is no problem", || {
            let second = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
            if std::mem::replace(&mut written, second) == second {
                return Ok(());
            }
            let value = if (second / 20).is_multiple_of(2) { 10 } else { 99 };
            influxd.write("telegraf", &format!("cpu,host=a value={value}\ncpu,host=b value=5"));
            let all: Result<Vec<_>, _> = members.iter().map(|member| problems(member)).collect();
            let mut all = all?.concat();
            all.retain(|problem| !is_expected(problem));
            if all.is_empty() { Ok(()) } else { Err(json!(all).to_string()) }
        });
    };
    let began = Instant::now();
    let duration = Duration::from_mins(minutes);
    for round in (0..).take_while(|_| began.elapsed() < duration) {
        members.rotate_left(1);
        let (member, others) = members.split_first_mut().expect("three");
        if round % 4 == 3 {
            member.kill();
            killed.borrow_mut().insert(format!("member {}", member.http()));
        } else {
            member.stop();
        }
        operate(&others.iter().collect::<Vec<_>>(), 15);
        member.set_program(if began.elapsed() < duration / 2 { &old } else { &new }).run();
        operate(&members.iter().collect::<Vec<_>>(), 105);
    }
    assert!(receiver.count() as u64 >= minutes * 2, "{} alerts arrived", receiver.count());
}

#[test]
fn a_member_that_keeps_missing_writes_is_reported_with_the_database() {
    let mut members = prepare(2);
    join(&mut members);
    members[0].define("cpu", &format!("{CPU}|httpOut('last')"));
    members[1].write_as_subscription("cpu value=0 0").expect("accepted");
    let mut times = 1..;
    reported(&members, &MISSED_WRITES, || {
        let line = format!("cpu value=1 {}", times.next().expect("endless"));
        members[0].write_as_subscription(&line).expect("accepted");
    });
    let all = problems(&members[0]).expect("listed");
    let problem = all.iter().find(|problem| problem["kind"] == "behind").expect("reported");
    assert_eq!(problem["subject"], "database telegraf");
    assert_eq!(problem["members"], json!([members[1].http().to_string()]));
}
