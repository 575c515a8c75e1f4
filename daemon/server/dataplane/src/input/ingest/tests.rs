//! Writes while tasks come and go, and the memory that their names take.

use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use engine::TaskKey;
use replica::Points;

use super::*;

impl Inbox for Sender<TaskKey> {
    fn take(&self, key: TaskKey, _: Points) {
        self.send(key).expect("the test listens");
    }

    fn note_dropped(&self, _: TaskKey) {}
}

#[test]
fn a_task_that_is_connected_while_writes_are_held_gets_them() {
    let ingest = Ingest::new("", Arc::default());
    let (inbox, taken) = channel::<TaskKey>();
    let target = Target { inbox: Arc::new(inbox), queue: Arc::default() };
    let (finish, finished) = channel();
    std::thread::scope(|scope| {
        let _held = ingest.hold_writes();
        scope.spawn(|| {
            let precision = Precision::default();
            ingest.route(WriteKind::Cluster, "d", "r", precision, Time(0), "m v=1 1");
            finish.send(()).expect("the test listens");
        });
        assert!(finished.recv_timeout(Duration::from_millis(100)).is_err(), "the write waits");
        let wanted = [engine::Filter::default()];
        ingest.connect(TaskKey(1), &[Dbrp::new("d", "r")], &wanted, target);
    });
    assert_eq!(taken.try_iter().count(), 1);
}

#[test]
fn writes_are_still_logged_when_their_last_task_has_moved_away() {
    let ingest = Ingest::new("", Arc::default());
    let logged_after = |line: &str| {
        ingest.route(WriteKind::Subscription, "d", "r", Precision::default(), Time(0), line);
        ingest.distributed().number
    };
    assert_eq!(logged_after("m v=1 1"), 0, "no task has read this database");
    let (inbox, _taken) = channel::<TaskKey>();
    let target = Target { inbox: Arc::new(inbox), queue: Arc::default() };
    let wanted = [engine::Filter::default()];
    ingest.connect(TaskKey(1), &[Dbrp::new("d", "r")], &wanted, target);
    assert_eq!(logged_after("m v=2 2"), 1);
    ingest.disconnect(TaskKey(1));
    assert_eq!(logged_after("m v=3 3"), 2, "a task that returns needs a state with this write");
}

#[test]
fn names_that_writers_choose_take_bounded_memory() {
    let ingest = Ingest::new("", Arc::default());
    let dbrps = [Dbrp::new("read", "r")];
    ingest.routes.write().index.insert(TaskKey(1), &dbrps, &[engine::Filter::default()]);
    let write = |database: &str, name: &str| {
        let line = format!("{name} v=1 0");
        ingest.route(WriteKind::Subscription, database, "r", Precision::Nanos, Time(0), line);
        ingest.sources.read().newest().get(&Dbrp::new(database, "r"), Some(&name.into())).is_some()
    };
    assert!(!write("d", &"m".repeat(60_000)));
    let remembered = (0..20_000).filter(|n| write(&format!("d{n}"), "m")).count();
    assert!((5_000..10_000).contains(&remembered), "{remembered}");
    write("read", "memory");
    let received = ingest.received();
    assert_eq!(received.len(), remembered + 2);
    assert_eq!(received.values().sum::<u64>(), 20_002);
    assert_eq!(received[&("read".into(), "r".into(), "".into())], 1);
}
