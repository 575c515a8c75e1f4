//! Tasks on the same worker must not block each other.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};

use engine::{Settings, Task};
use model::{Fields, Tags, Time, Value};

use super::*;
use crate::member_handle::MemberHandle;
use crate::tasks::script;

/// A member that accepts no events, and servers that never respond.
struct StalledHost {
    member: MemberHandle,
    raised: AtomicUsize,
}

impl World for StalledHost {}

impl Host for StalledHost {
    fn request(&self, _: RequestId, _: NodeRequest, _: Sender<Job>) {}

    fn has_room(&self, task: &RunningTask) -> bool {
        task.backlog.has_room()
    }

    fn raise(&self, task: &RunningTask, events: Vec<Event>) {
        self.raised.fetch_add(events.len(), Ordering::Relaxed);
        self.member.raise(events, task.backlog.clone());
    }

    fn inhibited(&self, _: &Str, _: Arc<alert::Body>) {}

    fn loopback(&self, _: &RunningTask, _: LoopbackPoints) {}

    fn write(&self, _: &RunningTask, _: Write) {}

    fn create_database(&self, _: &Arc<Destination>) {}

    fn restore(&self, _: Str, _: Str, _: alert::EventState) {}

    fn progressed(&self, _: &Str, _: TaskProgress) {}
}

fn running(key: u64, id: &str, script: &str) -> (TaskKey, Arc<Feed>, RunningTask) {
    let (wants, provides, options) = (engine::Edge::Stream, engine::Edge::Stream, BTreeMap::new());
    let function = engine::Function { wants, provides, options };
    let functions = engine::Functions::from([("f".into(), Ok(function))]);
    let plan = script::check(script, &serde_json::Map::new(), &functions).expect("a script").plan;
    let settings = Settings {
        task_id: id.into(),
        dbrps: Vec::new(),
        server: Arc::default(),
        align_windows: false,
        sections: Arc::default(),
        influxdbs: BTreeSet::new(),
        deadman: engine::DeadmanTexts { id: "".into(), message: "".into() },
        sideloads: Arc::new(engine::NoSideloads),
        inhibitors: alert::Inhibitors::default(),
        replay: None,
        disabled_handlers: BTreeSet::new(),
        zone: jiff::tz::TimeZone::UTC,
        seed: 1,
        max_result_bytes: usize::MAX,
    };
    let (key, feed) = (TaskKey(key), Arc::<Feed>::default());
    let task = Task::start(&plan, &settings).expect("it starts");
    (key, feed.clone(), RunningTask::new(key, id.into(), task, feed))
}

fn points(n: i64) -> Arc<[Arc<Point>]> {
    let point = |at| Point {
        database: "d".into(),
        retention_policy: "r".into(),
        name: "m".into(),
        tags: Tags::empty(),
        fields: Fields::from_unsorted(vec![("v".into(), Value::Int(at))]),
        time: Time(at),
    };
    (1..=n).map(|at| Arc::new(point(at))).collect()
}

#[tokio::test]
async fn a_task_with_a_full_backlog_keeps_its_points_and_others_go_on() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let around = Arc::new(StalledHost { member, raised: AtomicUsize::new(0) });
    let worker = Worker::start(0, around.clone());
    let alerts = "stream|from()|alert().crit(lambda: TRUE).topic('t')";
    let (alerting, feed, start) = running(1, "alerting", alerts);
    worker.give(Job::Start(Box::new(start)));
    let (other, of_other, start) = running(2, "other", "stream|from()|httpOut('o')");
    worker.give(Job::Start(Box::new(start)));
    let bytes = 1000;
    for (key, feed) in [(alerting, &feed), (other, &of_other)] {
        assert!(feed.admit(bytes, 1, tokio::time::Instant::now()).await);
        worker.give(Job::Points { key, points: points(5000), bytes });
    }
    let taken = |running: &RunningTask| running.task.stats(Time(0)).nodes[1].collected;
    assert_eq!(worker.look(other, taken).await, Some(5000));
    assert_eq!(worker.look(alerting, taken).await, Some(SLICE as u64));
    assert_eq!(around.raised.load(Ordering::Relaxed), SLICE);
    assert_eq!((feed.waiting(), of_other.waiting()), (bytes, 0));
    worker.give(Job::End);
}

#[tokio::test]
async fn looking_at_many_tasks_waits_for_none_of_their_points() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let worker = Worker::start(0, Arc::new(StalledHost { member, raised: AtomicUsize::new(0) }));
    let (key, feed, start) = running(1, "t", "stream|from()|httpOut('o')");
    worker.give(Job::Start(Box::new(start)));
    // Keep the worker busy until both the points and the read are queued.
    let (ends, end) = channel::<()>();
    let busy = worker.look_at(vec![key], move |_| end.recv().is_ok());
    assert!(feed.admit(1000, 5000, tokio::time::Instant::now()).await);
    worker.give(Job::Points { key, points: points(5000), bytes: 1000 });
    let taken = |running: &RunningTask| running.task.stats(Time(0)).nodes[1].collected;
    let seen = worker.look_at(vec![key, TaskKey(9)], move |r| (taken(r), r.feed.waiting()));
    ends.send(()).expect("the worker listens");
    assert_eq!(busy.await, Ok(vec![("t".into(), true)]));
    assert_eq!(seen.await, Ok(vec![("t".into(), (0, 1000))]));
    assert_eq!(worker.look(key, taken).await, Some(5000));
    worker.give(Job::End);
}

#[tokio::test]
async fn a_task_whose_agent_is_full_keeps_its_points() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let around = Arc::new(StalledHost { member, raised: AtomicUsize::new(0) });
    let worker = Worker::start(0, around);
    let (key, feed, mut start) = running(1, "t", "stream|from()@f()|httpOut('o')");
    // Nothing listens on this socket.
    let dir = tempfile::tempdir().expect("a directory");
    let agent = crate::config::Agent::Socket(dir.path().join("none"));
    let function = crate::config::Function { timeout: Duration::from_secs(1), agent };
    let store = crate::store::Store::open(dir.path(), &dir.path().join("k"), &mut |_, _, _| {});
    let configured = BTreeMap::from([("f".to_owned(), function)]);
    let store = Arc::new(store.expect("a store"));
    let functions = crate::udf::Functions::open(&configured, true, Duration::ZERO, store);
    let (node, function) = ("f2".into(), "f".into());
    let spec = engine::AgentSpec { node, function, options: Vec::new() };
    let wake: crate::udf::Wake = Arc::new(|| {});
    start.agents = functions.start(&"t".into(), vec![spec], &wake);
    worker.give(Job::Start(Box::new(start)));
    assert!(feed.admit(1, 20_000, tokio::time::Instant::now()).await);
    worker.give(Job::Points { key, points: points(20_000), bytes: 1 });
    let taken = |running: &RunningTask| running.task.stats(Time(0)).nodes[2].collected;
    assert_eq!(worker.look(key, taken).await, Some(10 * SLICE as u64), "5 000 and what is begun");
    worker.give(Job::End);
}

#[tokio::test]
async fn a_task_that_takes_over_skips_the_writes_that_the_copied_state_includes() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let worker = Worker::start(0, Arc::new(StalledHost { member, raised: AtomicUsize::new(0) }));
    let script = "stream|from()|stateCount(lambda: TRUE)|httpOut('o')";
    let ((source, _, first), (key, _, mut second)) =
        (running(1, "t", script), running(2, "t", script));
    second.hold = Hold::UntilState;
    let write = |key, n| worker.give(Job::Points { key, points: points(n), bytes: 0 });
    worker.give(Job::Start(Box::new(first)));
    worker.give(Job::Start(Box::new(second)));
    // The source gets the write of 3 points before the copy, and the other task only afterwards.
    for (key, n) in [(source, 1), (source, 2), (key, 2), (source, 3), (key, 4)] {
        write(key, n);
    }
    let copy = |it: &RunningTask| (it.snapshot(), it.recent.fingerprints(clock::elapsed()));
    let (snapshot, writes) = worker.look(source, copy).await.expect("it runs");
    let bytes = snapshot.expect("it has a state").encode();
    let task =
        running(3, "t", script).2.task.restore(&bytes, engine::SnapshotOrigin::Peer, Time(0));
    let recent = RecentWrites::copied(&writes, clock::elapsed());
    let state = RestoredTask {
        task: task.expect("it fits"),
        agents: Vec::new(),
        recent,
        gap: (Time(0), Time(0)),
    };
    worker.give(Job::Resume { key, start: 0, state: Some(Box::new(state)), hold: Hold::None });
    write(key, 3);
    let count = worker.look(key, |it| it.task.http_out("o")).await.flatten().expect("it runs");
    assert!(count.ends_with(",10,4]]}]}"), "1 + 2 + 3 + 4 points: {count}");
    worker.give(Job::End);
}
