//! Acknowledged data survives kill -9; a damaged or full disk gives a clear error.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use e2e::{Member, Receiver, until};
use serde_json::{Value as Json, json};

use crate::single_member::EVERY;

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

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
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

fn ids(list: &Json, key: &str) -> BTreeSet<String> {
    let all = list[key].as_array().into_iter().flatten();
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
    let mut member = Member::prepare();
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
            until("the moment has come", || {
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
    until("every visible event is delivered at least once", || {
        let delivered: BTreeSet<String> = receiver.alerts().into_iter().map(|a| a.id).collect();
        let missing = lock(&told.events).keys().filter(|id| !delivered.contains(*id)).count();
        if missing == 0 { Ok(()) } else { Err(format!("{missing} of {events} are missing")) }
    });
    let log = member.log();
    assert!(!log.contains("panicked"), "{log}");
}

#[test]
fn an_alert_that_kills_the_member_that_sends_it_is_set_aside() {
    let mut member = Member::start();
    let receiver = Receiver::start();
    let alert = "|alert().crit(lambda: TRUE)";
    let deadly =
        format!("stream|from().measurement('deadly'){alert}.exec('sh', '-c', 'kill -9 $PPID')");
    member.define("deadly", &deadly);
    let post = format!(".post('{}')", receiver.url("/"));
    member.define("good", &format!("stream|from().measurement('good'){alert}{post}"));
    let _ = member.write("deadly value=1");
    member.process().wait();
    // It is retried once. Other alerts are sent in the meantime.
    member.run();
    member.write("good value=1").expect("written");
    receiver.wait_for(1);
    // The retry waits five seconds, and then for its backoff.
    member.process().wait();
    member.run();
    until("it is set aside", || {
        match member.metric("kapacitor_alert_deliveries_set_aside_total")? {
            1.0 => Ok(()),
            other => Err(format!("{other}")),
        }
    });
    member.wait_for_log("crashed twice while delivering the event");
    member.write("good value=2").expect("written");
    receiver.wait_for(2);
}

/// Starts a member on damaged data: it must exit without a panic, and explain how to recover.
fn refuses(member: &mut Member, what: &str) {
    let (status, log) = member.run_to_its_end();
    let last = log.lines().rev().take(10).collect::<Vec<_>>().join("\n");
    assert!(!status.success(), "{what}: {last}");
    assert!(!log.contains("panicked"), "{what}: {log}");
    assert!(last.contains("backup") && last.contains("aside"), "{what}: no remedy in: {last}");
}

fn damage(file: &Path, how: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(file).expect("readable");
    how(&mut bytes);
    fs::write(file, bytes).expect("writable");
}

#[test]
fn a_damaged_database_prevents_the_start_and_suggests_a_fix() {
    let mut member = Member::start();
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
    let mut member = Member::start();
    member.define("every", EVERY);
    // At least two commits: the first event is on disk before the others arrive.
    for hosts in [0..1, 1..50] {
        let expect = hosts.end;
        for n in hosts {
            member.write(&format!("cpu,host=h{n} value=99")).expect("accepted");
        }
        until("all events are there", || {
            let n = member.events("cpu")?.len();
            if n == expect { Ok(()) } else { Err(n.to_string()) }
        });
    }
    member.kill();
    let journal = member.data_dir().join("journal");
    let segments = fs::read_dir(&journal).expect("exists").map(|e| e.expect("readable").path());
    let segments = segments.filter(|path| path.extension().is_some_and(|end| end == "segment"));
    let file = segments.max().expect("a segment");
    let whole = fs::read(&file).expect("readable");
    let end = whole.iter().rposition(|b| *b != 0).expect("not empty");
    // The last record, of one or more events, as a crash leaves it.
    damage(&file, |bytes| bytes[end - 3..=end].fill(0));
    member.run();
    assert!(!member.events("cpu").expect("served").is_empty(), "only the end is lost");
    crate::problems::reported(std::slice::from_ref(&member), &crate::problems::DAMAGED, || ());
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
fn a_deleted_file_is_mentioned_in_the_log() {
    for (file, warning) in [
        ("kapacitor.redb", "the database is missing"),
        ("journal", "the journal is missing"),
        ("journal/0000000000000001.segment", "a journal segment is missing"),
        ("journal/0000000000000002.segment", "a journal segment is missing"),
    ] {
        let mut member = Member::start();
        member.define("every", EVERY);
        // Each start begins a segment.
        for host in ["a", "b"] {
            member.kill();
            member.run();
            member.write(&format!("cpu,host={host} value=99")).expect("accepted");
            until("the event is saved", || {
                let events = member.events("cpu")?;
                if events.contains_key(&format!("cpu:host={host}")) {
                    Ok(())
                } else {
                    Err(format!("{events:?}"))
                }
            });
        }
        member.kill();
        assert!(!member.log().contains("is missing"), "{}", member.log());
        fs::rename(member.data_dir().join(file), member.directory().join("away")).expect(file);
        member.run();
        member.wait_for_log(warning);
    }
}
