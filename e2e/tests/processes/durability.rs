//! Acknowledged data survives kill -9; a damaged or full disk gives a clear error.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use e2e::program::skip;
use e2e::{Member, Receiver, until};
use serde_json::{Value as Json, json};

use crate::single_member::{EVERY, SHUTDOWN};

const SOON: Duration = Duration::from_secs(10);

/// Number of times the member is killed under load; `KILLS` overrides it (`make soak`: 200).
const KILLS: u64 = 20;

/// Everything that a member acknowledged before it was killed.
#[derive(Default)]
struct Told {
    tasks: Mutex<BTreeSet<String>>,
    handlers: Mutex<BTreeSet<String>>,
    /// Event id to level.
    events: Mutex<BTreeMap<String, String>>,
}

fn lock<T>(of: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Puts three kinds of load on the member until it dies.
fn load(member: &Member, round: u64, told: &Told, stop: &AtomicBool) {
    let until_gone = |step: &(dyn Fn(u64) -> Result<(), String> + Sync)| {
        for n in 0.. {
            if stop.load(Ordering::Relaxed) || step(n).is_err() {
                return;
            }
        }
    };
    let define = |n| {
        let id = format!("t{round}_{n}");
        let dbrps = json!([{"db": "d", "rp": "r"}]);
        let task =
            json!({"id": id, "type": "stream", "script": "stream|from()|log()", "dbrps": dbrps});
        member.send("POST", "/tasks", &task)?;
        lock(&told.tasks).insert(id);
        Ok(())
    };
    let handle = |n| {
        let id = format!("h{round}_{n}");
        let handler = json!({"id": id, "kind": "log", "options": {"path": "/dev/null"}});
        member.send("POST", "/alerts/topics/other/handlers", &handler)?;
        lock(&told.handlers).insert(id);
        Ok(())
    };
    let alert = |n| {
        let lines: Vec<String> =
            (0..10).map(|i| format!("cpu,host=e{round}_{n}_{i} value=99")).collect();
        member.write(&lines.join("\n"))?;
        let seen = member.events("cpu").or_else(|why| {
            // Before the first event there is no topic.
            if why.contains("unknown topic") { Ok(BTreeMap::new()) } else { Err(why) }
        })?;
        lock(&told.events).extend(seen);
        Ok(())
    };
    std::thread::scope(|scope| {
        scope.spawn(|| until_gone(&define));
        scope.spawn(|| until_gone(&handle));
        scope.spawn(|| until_gone(&alert));
    });
}

fn ids(list: &Json, of: &str) -> BTreeSet<String> {
    let all = list[of].as_array().into_iter().flatten();
    all.map(|one| one["id"].as_str().unwrap_or("?").to_owned()).collect()
}

fn lost<T: Ord + Clone>(told: &BTreeSet<T>, there: &BTreeSet<T>) -> Vec<T> {
    told.difference(there).cloned().collect()
}

fn check(member: &Member, told: &Told) {
    let tasks = member.json("/tasks?fields=status&limit=1000000").expect("listed");
    let gone = lost(&lock(&told.tasks), &ids(&tasks, "tasks"));
    assert!(gone.is_empty(), "defined, acknowledged, and lost: {gone:?}");
    let handlers = member.json("/alerts/topics/other/handlers").expect("listed");
    let gone = lost(&lock(&told.handlers), &ids(&handlers, "handlers"));
    assert!(gone.is_empty(), "handlers defined, acknowledged, and lost: {gone:?}");
    if lock(&told.events).is_empty() {
        return;
    }
    let events = member.events("cpu").expect("listed");
    for (id, level) in &*lock(&told.events) {
        assert_eq!(events.get(id), Some(level), "event {id} was visible and is not any more");
    }
}

#[test]
fn nothing_that_was_acknowledged_is_lost_by_kill_9() {
    let Some(mut member) = Member::prepare() else { return };
    let kills = std::env::var("KILLS").ok().and_then(|k| k.parse().ok()).unwrap_or(KILLS);
    let receiver = Receiver::start();
    let told = Told::default();
    member.set("[logging]", "level", "\"WARN\"").set("[http]", "log-enabled", "false").run();
    member.define_post_handler("cpu", "post", &receiver.url("/alerts")).expect("defined");
    member.define("every", EVERY);
    // Spreads the kills over 5 to 105 ms, so that they eventually hit every stage of a commit.
    let mut random = 7_u64;
    for round in 0..kills {
        random = random.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        let after = Duration::from_millis(5 + (random >> 33) % 100);
        let stop = AtomicBool::new(false);
        let pid = member.process().pid();
        std::thread::scope(|scope| {
            scope.spawn(|| load(&member, round, &told, &stop));
            let start = Instant::now();
            until(SOON, "the moment has come", || {
                if start.elapsed() > after { Ok(()) } else { Err("too early") }
            });
            let kill = Command::new("kill").args(["-9", &pid.to_string()]).status();
            assert!(kill.expect("kill runs").success());
            stop.store(true, Ordering::Relaxed);
        });
        member.kill();
        member.run();
        check(&member, &told);
    }
    let events = lock(&told.events).len();
    let tasks = lock(&told.tasks).len();
    let handlers = lock(&told.handlers).len();
    assert!(
        kills < 100 || events > 100 && tasks > 100 && handlers > 100,
        "too little load: {events} events, {tasks} tasks, {handlers} handlers"
    );
    until(SOON * 3, "every visible event is delivered at least once", || {
        let delivered: BTreeSet<String> = receiver.alerts().into_iter().map(|a| a.id).collect();
        let missing = lock(&told.events).keys().filter(|id| !delivered.contains(*id)).count();
        if missing == 0 { Ok(()) } else { Err(format!("{missing} of {events} are missing")) }
    });
    let log = member.log();
    assert!(!log.contains("panicked"), "{log}");
}

#[test]
fn an_alert_that_kills_the_member_that_sends_it_is_set_aside() {
    let Some(mut member) = Member::start() else { return };
    let receiver = Receiver::start();
    let alert = "|alert().crit(lambda: TRUE)";
    let deadly =
        format!("stream|from().measurement('deadly'){alert}.exec('sh', '-c', 'kill -9 $PPID')");
    member.define("deadly", &deadly);
    let post = format!(".post('{}')", receiver.url("/"));
    member.define("good", &format!("stream|from().measurement('good'){alert}{post}"));
    let _ = member.write("deadly value=1");
    member.process().wait(SOON);
    // It is retried once. Other alerts are sent in the meantime.
    member.run();
    member.write("good value=1").expect("written");
    receiver.wait_for(1, SOON);
    // The retry waits five seconds, and then for its backoff.
    member.process().wait(SOON * 2);
    member.run();
    until(SOON, "it is set aside", || {
        match member.metric("kapacitor_alert_deliveries_set_aside_total")? {
            1.0 => Ok(()),
            other => Err(format!("{other}")),
        }
    });
    member.wait_for_log("crashed twice while delivering the event");
    member.write("good value=2").expect("written");
    receiver.wait_for(2, SOON);
}

/// Starts a member on damaged data: it must exit without a panic, and explain how to recover.
fn refuses(member: &mut Member, what: &str) {
    let (status, log) = member.run_to_its_end();
    let last = log.lines().rev().take(10).collect::<Vec<_>>().join("\n");
    assert!(!status.success(), "{what}: {last}");
    assert!(!log.contains("panicked"), "{what}: {log}");
    assert!(last.contains("backup") && last.contains("away"), "{what}: no remedy in: {last}");
}

fn damage(file: &Path, how: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(file).expect("readable");
    how(&mut bytes);
    fs::write(file, bytes).expect("writable");
}

#[test]
fn a_damaged_database_prevents_the_start_and_suggests_a_fix() {
    let Some(mut member) = Member::start() else { return };
    for n in 0..50 {
        member.define(&format!("t{n}"), "stream|from()|log()");
    }
    member.kill();
    let file = member.data_dir().join("kapacitor.redb");
    let whole = fs::read(&file).expect("the database is there");
    let half = whole.len() / 2;
    damage(&file, |bytes| bytes.truncate(half));
    refuses(&mut member, "cut in half");
    damage(&file, |bytes| bytes.truncate(1000));
    refuses(&mut member, "cut to 1000 bytes");
    fs::write(&file, b"").expect("writable");
    refuses(&mut member, "emptied");
    fs::write(&file, [b"no database ".as_slice(); 1000].concat()).expect("writable");
    refuses(&mut member, "something else");
    fs::write(&file, &whole).expect("writable");
    damage(&file, |bytes| bytes[..512].fill(0));
    refuses(&mut member, "header zeroed");
    fs::write(&file, &whole).expect("writable");
    member.run();
    assert!(member.json("/tasks/t49").is_ok(), "the restored backup is complete");
}

#[test]
fn a_damaged_journal_prevents_the_start_or_loses_only_its_torn_end() {
    let Some(mut member) = Member::start() else { return };
    member.define("every", EVERY);
    // At least two commits: the first event is on disk before the others arrive.
    for hosts in [0..1, 1..50] {
        let expect = hosts.end;
        for n in hosts {
            member.write(&format!("cpu,host=h{n} value=99")).expect("accepted");
        }
        until(SOON, "all events are there", || {
            let n = member.events("cpu")?.len();
            if n == expect { Ok(()) } else { Err(n.to_string()) }
        });
    }
    member.kill();
    let journal = member.data_dir().join("journal");
    let segments = fs::read_dir(&journal).expect("exists").map(|e| e.expect("readable").path());
    let file = segments.max().expect("a segment");
    let whole = fs::read(&file).expect("readable");
    let end = whole.iter().rposition(|b| *b != 0).expect("not empty");
    // The last record, of one or more events, as a crash leaves it.
    damage(&file, |bytes| bytes[end - 3..=end].fill(0));
    member.run();
    assert!(!member.events("cpu").expect("served").is_empty(), "only the end is lost");
    member.kill();
    fs::write(&file, &whole).expect("writable");
    // Damages the first record, after the segment and frame headers.
    damage(&file, |bytes| bytes[80] ^= 0x55);
    refuses(&mut member, "a flipped bit amid the journal");
    fs::write(&file, &whole[..end - 3]).expect("writable");
    refuses(&mut member, "a file that ends amid a record");
    let last = whole.windows(4).rposition(|four| four == b"KJF1").expect("a frame");
    fs::write(&file, &whole[..last]).expect("writable");
    refuses(&mut member, "a file that ends between two records");
}

#[test]
fn a_full_disk_is_an_error_to_the_client_and_a_metric() {
    let Some(mut member) = Member::prepare() else { return };
    let Some(disk) = SmallDisk::mount(member.directory()) else { return };
    // Shared tasks are written like handlers, so the first one would hit the full disk.
    member.set("[cluster]", "share-definitions", "false");
    member.set_data_dir(&disk.0.join("data")).run();
    member.define("before", "stream|from()|log()");
    member.define("every", EVERY);
    let filler = disk.fill();
    let define = |n: u32| {
        let script = format!("stream|from()|log() // {}", "x".repeat(20_000));
        let dbrps = json!([{"db": "d", "rp": "r"}]);
        let id = format!("t{n}");
        member.send(
            "POST",
            "/tasks",
            &json!({"id": id, "type": "stream", "script": script, "dbrps": dbrps}),
        )
    };
    let mut n = 0;
    let refused = until(SOON * 3, "a definition is refused", || {
        n += 1;
        match define(n) {
            Err(refused) => Ok(refused),
            Ok(_) => Err("it was taken"),
        }
    });
    assert!(refused.starts_with("status 5"), "{refused}");
    assert!(refused.contains("space"), "the reason is given: {refused}");
    assert_eq!(member.metric("kapacitor_disk_failing"), Ok(1.0));
    until(SOON, "/ready reports it", || {
        let ready = member.ask("GET", "/kapacitor/v1/ready", b"").expect("a response").text();
        if ready.contains("disk") { Ok(()) } else { Err(ready) }
    });
    assert!(member.json("/tasks/before").is_ok(), "existing tasks are served");
    let handler = define_while_full(&member);
    let shown = member.json("/alerts/topics/cpu/events").expect_err("not on disk");
    assert!(shown.starts_with("status 503") && shown.contains("space"), "{shown}");
    fs::remove_file(&filler).expect("removed");
    until(SOON, "definitions are accepted again", || {
        n += 1;
        define(n)
    });
    until(SOON, "the disk recovers", || match member.metric("kapacitor_disk_failing")? {
        0.0 => Ok(()),
        other => Err(format!("kapacitor_disk_failing is {other}")),
    });
    let seen = until(SOON, "events are shown again", || member.events("cpu"));
    assert!(!seen.is_empty());
    member.kill();
    member.run();
    assert!(member.json(&format!("/tasks/t{n}")).is_ok());
    assert!(member.events("cpu").expect("served").len() >= seen.len(), "no event is lost");
    assert!(member.handlers("cpu").expect("served").contains(&handler));
}

#[test]
fn sigterm_ends_within_the_shutdown_timeout_even_on_a_full_disk() {
    let Some(mut member) = Member::prepare() else { return };
    let Some(disk) = SmallDisk::mount(member.directory()) else { return };
    member.set("[http]", "shutdown-timeout", &format!("\"{SHUTDOWN:?}\""));
    member.set_data_dir(&disk.0.join("data")).run();
    member.define("every", EVERY);
    let filler = disk.fill();
    define_while_full(&member);
    let start = Instant::now();
    assert!(member.stop(SOON).success());
    let took = start.elapsed();
    assert!(took < 2 * SHUTDOWN, "shutdown-timeout is {SHUTDOWN:?}, it took {took:?}");
    assert!(member.log().contains("the last writes did not reach the disk"), "{}", member.log());
    fs::remove_file(&filler).expect("removed");
    member.run();
    assert!(member.json("/tasks/every").is_ok());
}

/// Defines handlers until the disk refuses one, and raises an event. Returns the handler that could
/// not be saved.
fn define_while_full(member: &Member) -> String {
    let mut n = 0;
    let refused = until(SOON * 3, "a handler that is being saved is refused", || {
        n += 1;
        let id = format!("h{n}");
        let options = json!({"path": "/tmp/x".repeat(1000)});
        let spec = json!({"id": id, "kind": "log", "options": options});
        match member.send("POST", "/alerts/topics/cpu/handlers", &spec) {
            Err(text) if text.contains("not saved yet") => Ok(id),
            other => Err(format!("{other:?}")),
        }
    });
    member.write("cpu,host=a value=99").expect("accepted");
    refused
}

/// A file system of 48 MB in memory; unmounted when dropped.
pub(crate) struct SmallDisk(pub(crate) PathBuf);

impl SmallDisk {
    pub(crate) fn mount(below: &Path) -> Option<Self> {
        let at = below.join("disk");
        fs::create_dir(&at).expect("created");
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", "size=48m", "tmpfs"]).arg(&at);
        if mount.output().is_ok_and(|o| o.status.success()) {
            return Some(Self(at));
        }
        skip("only root can mount the small file system of this test: run it by e2e/rootless.sh");
        None
    }

    /// Fills the free space with a file. Remove the file to free the space again.
    pub(crate) fn fill(&self) -> PathBuf {
        let filler = self.0.join("filler");
        let mut dd = Command::new("dd");
        dd.args(["if=/dev/zero", "bs=4k", "oflag=append", "conv=notrunc"]);
        let filled = dd.arg(format!("of={}", filler.display())).output().expect("dd is there");
        assert!(!filled.status.success(), "it ends when the disk is full");
        filler
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The member may still be running: a lazy unmount completes when the last file is closed.
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}
