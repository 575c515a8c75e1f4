//! Tasks on the same worker must not block each other.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::channel;

use engine::Settings;
use model::{Dbrp, Fields, Hashes, Point, Tags, Time, Value};
use parking_lot::Mutex;
use replica::{CompiledTask, Replica, WriteLog};
use rpc::WriteKind;

use super::account::MAX_SLICE;
use super::job_queue::WORTH_WAKING_BYTES;
use super::*;
use crate::DEADLINE;
use crate::cluster::member_handle::MemberHandle;
use crate::definition::script;

/// A time that a passing test never waits for, and one that it does.
const LONG: Duration = DEADLINE.saturating_mul(2);
const SHORT: Duration = Duration::from_millis(20);

/// A member that accepts no events, and servers that never respond.
struct StalledBackend {
    member: MemberHandle,
    raised: AtomicUsize,
    log: SharedLog,
    sources: SharedSources,
}

impl StalledBackend {
    fn new(member: MemberHandle) -> Arc<Self> {
        Arc::new(Self {
            member,
            raised: AtomicUsize::new(0),
            log: SharedLog::default(),
            sources: SharedSources::default(),
        })
    }
}

impl World for StalledBackend {}

impl Backend for StalledBackend {
    fn request(&self, _: RequestId, _: NodeRequest, _: Worker) {}

    fn has_room(&self, task: &RunningTask) -> bool {
        task.queued_events.has_room()
    }

    fn raise(&self, task: &RunningTask, events: Vec<Event>) {
        self.raised.fetch_add(events.len(), Ordering::Relaxed);
        self.member.raise(events, task.queued_events.clone());
    }

    fn inhibited(&self, _: &Str, _: Arc<alert::Body>) {}

    fn loopback(&self, _: &RunningTask, _: LoopbackPoints) {}

    fn write(&self, _: &RunningTask, _: Write) {}

    fn create_database(&self, _: &Arc<Destination>) {}

    fn restore(&self, _: Str, _: Str, _: alert::EventState) {}

    fn tell(&self, _: Input) {}

    fn copied(&self, _: &RunningTask) {}

    fn caught_up(&self, _: &RunningTask) {}

    fn crashed(&self, _: CrashedTask) {}

    fn sources(&self) -> &SharedSources {
        &self.sources
    }

    fn log(&self) -> &SharedLog {
        &self.log
    }
}

fn running(key: u64, id: &str, script: &str) -> (TaskKey, Arc<TaskQueue>, RunningTask) {
    let wants = engine::Edge::Stream;
    let provides = engine::Edge::Stream;
    let options = BTreeMap::new();
    let function = engine::Function { wants, provides, options };
    let functions = engine::Functions::from([("f".into(), Ok(function))]);
    let plan =
        script::check(script, &serde_json::Map::new(), &[], &functions).expect("a script").plan;
    let settings = Settings::new(id.into(), Vec::new());
    let key = TaskKey(key);
    let queue = Arc::<TaskQueue>::default();
    let member = MemberId::from_uuid(uuid::Uuid::nil());
    let compiled = Arc::new(CompiledTask::new(plan, settings, member));
    let replica = Replica::running(
        compiled.clone(),
        compiled.start().expect("it starts"),
        None,
        clock::both(),
    );
    let supplier = Box::new(|_| tokio::task::JoinSet::new());
    (key, queue.clone(), RunningTask::new(key, replica, queue, supplier))
}

/// Admits `n` points to a queue.
fn points(n: i64, bytes: usize, queue: &TaskQueue) -> Points {
    static LOG: LazyLock<Mutex<WriteLog>> = LazyLock::new(|| Mutex::new(WriteLog::new(0)));
    queue.admit(bytes, 1, clock::elapsed());
    let point = |at| Point {
        database: "d".into(),
        retention_policy: "r".into(),
        name: "m".into(),
        tags: Tags::empty(),
        fields: Fields::from_unsorted(vec![("v".into(), Value::Int(at))]),
        time: Time(at),
        hashes: Hashes::default(),
    };
    let fingerprint = getrandom::u64().expect("random bytes");
    let dbrp = Dbrp::new("d", "r");
    Points {
        write: LOG.lock().add(clock::instant(), &dbrp, WriteKind::Local, fingerprint),
        points: (1..=n).map(|at| Arc::new(point(at))).collect(),
        bytes,
    }
}

/// The number of points that a node has got when its task has done what it can.
async fn collected(worker: &Worker, key: TaskKey, node: usize) -> usize {
    worker.wait_for_points(key).await;
    let look = move |running: &RunningTask| running.task().stats(Time(0)).nodes[node].collected;
    worker.look(key, look).await.expect("it runs") as usize
}

#[tokio::test]
async fn a_slow_task_holds_up_no_other_while_it_is_awaited_saved_and_stopped() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let worker = Worker::start(0, StalledBackend::new(member));
    let (slow, queue, start) =
        running(1, "slow", "stream|from()|window().periodCount(50000).everyCount(1)|median('v')");
    worker.give(Job::Start(Box::new(start)));
    let (cheap, cheap_queue, start) = running(2, "cheap", "stream|from()|httpOut('o')");
    worker.give(Job::Start(Box::new(start)));
    // These take minutes.
    worker.jobs.take(slow, points(100_000, 1, &queue));
    let others = async {
        let snapshot = worker.look(slow, |running| running.replica.snapshot(clock::now()));
        assert!(snapshot.await.flatten().is_some());
        for _ in 0..100 {
            worker.jobs.take(cheap, points(1, 1, &cheap_queue));
        }
        assert_eq!(collected(&worker, cheap, 1).await, 100);
        let (done, stopped) = oneshot::channel();
        worker.give(Job::Stop { key: slow, how: Stop::Restart, done });
        assert!(matches!(stopped.await, Ok(Remains::State(_))));
    };
    tokio::join!(worker.wait_for_points(slow), others);
    assert_eq!(queue.waiting(), 1, "its points are held for the next start");
    worker.give(Job::End);
}

#[tokio::test]
async fn a_task_with_too_many_queued_events_keeps_its_points_and_others_go_on() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let around = StalledBackend::new(member);
    let worker = Worker::start(0, around.clone());
    let alerts = "stream|from()|alert().crit(lambda: TRUE).topic('t')";
    let (alerting, queue, start) = running(1, "alerting", alerts);
    worker.give(Job::Start(Box::new(start)));
    let (other, other_queue, start) = running(2, "other", "stream|from()|httpOut('o')");
    worker.give(Job::Start(Box::new(start)));
    let bytes = 1000;
    for (key, queue) in [(alerting, &queue), (other, &other_queue)] {
        worker.jobs.take(key, points(5000, bytes, queue));
    }
    assert_eq!(collected(&worker, other, 1).await, 5000);
    assert_eq!(collected(&worker, alerting, 1).await, MAX_SLICE);
    assert_eq!(around.raised.load(Ordering::Relaxed), MAX_SLICE);
    assert_eq!((queue.waiting(), other_queue.waiting()), (bytes, 0));
    worker.give(Job::End);
}

#[tokio::test]
async fn looking_at_many_tasks_waits_for_none_of_their_points() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let worker = Worker::start(0, StalledBackend::new(member));
    let (key, queue, start) = running(1, "t", "stream|from()|httpOut('o')");
    worker.give(Job::Start(Box::new(start)));
    // Keep the worker busy until both the points and the read are queued.
    let (ends, end) = channel::<()>();
    let busy = worker.look_at(vec![key], move |_| end.recv().is_ok());
    worker.jobs.take(key, points(5000, 1000, &queue));
    let taken = |running: &RunningTask| running.task().stats(Time(0)).nodes[1].collected;
    let seen = worker.look_at(vec![key, TaskKey(9)], move |r| (taken(r), r.queue.waiting()));
    ends.send(()).expect("the worker listens");
    assert_eq!(busy.await, Ok(vec![("t".into(), true)]));
    assert_eq!(seen.await, Ok(vec![("t".into(), (0, 1000))]));
    assert_eq!(collected(&worker, key, 1).await, 5000);
    worker.give(Job::End);
}

#[tokio::test]
async fn a_panic_while_a_task_is_read_removes_only_that_task_and_frees_its_queue() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let worker = Worker::start(0, StalledBackend::new(member));
    let [(a, feed_a), (b, feed_b), (c, feed_c)] =
        [(1, "a"), (2, "b"), (3, "c")].map(|(key, id)| {
            let (key, queue, mut start) = running(key, id, "stream|from()|httpOut('o')");
            // A task that is starting holds its points.
            let compiled = start.replica.compiled().clone();
            let log = WriteLog::new(0);
            let task = compiled.start().expect("it starts");
            start.replica = Replica::starting(compiled, task, clock::both(), &log);
            worker.give(Job::Start(Box::new(start)));
            worker.jobs.take(key, points(1, 1000, &queue));
            (key, queue)
        });
    assert_eq!(worker.look(a, |_| panic!("a bug")).await, None::<()>);
    let seen = worker.look_at(vec![a, b, c], |running| assert_ne!(&**running.id(), "b"));
    assert_eq!(seen.await, Ok(vec![("c".into(), ())]));
    assert_eq!(worker.look_at(vec![a, b, c], |_| ()).await, Ok(vec![("c".into(), ())]));
    assert_eq!([feed_a, feed_b, feed_c].map(|queue| queue.waiting()), [0, 0, 1000]);
    worker.give(Job::End);
}

#[tokio::test]
async fn a_task_whose_agent_is_full_keeps_its_points() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let around = StalledBackend::new(member);
    let worker = Worker::start(0, around);
    let (key, queue, mut start) = running(1, "t", "stream|from()@f()|httpOut('o')");
    // Nothing listens on this socket.
    let dir = tempfile::tempdir().expect("a directory");
    let agent = platform::config::Agent::Socket(dir.path().join("none"));
    let function = platform::config::Function { timeout: Duration::from_secs(1), agent };
    let store = platform::store::Store::open(dir.path(), &dir.path().join("k"), &mut |_, _, _| {});
    let configured = BTreeMap::from([("f".to_owned(), function)]);
    let store = Arc::new(store.expect("a store"));
    let functions = crate::runner::udf::Functions::open(&configured, true, Duration::ZERO, store);
    let node = "f2".into();
    let function = "f".into();
    let setup = engine::AgentSetup { node, function, options: Vec::new() };
    let wake: crate::runner::udf::Wake = Arc::new(|| {});
    start.agents = functions.start(&"t".into(), vec![setup], &wake).into();
    worker.give(Job::Start(Box::new(start)));
    worker.jobs.take(key, points(20_000, 1, &queue));
    let taken = collected(&worker, key, 2).await;
    assert!((5000..=5000 + MAX_SLICE).contains(&taken), "5 000 and what is begun: {taken}");
    worker.give(Job::End);
}

#[test]
fn only_a_few_points_wait_for_the_end_of_a_rest() {
    let queue = TaskQueue::default();
    let write = |bytes| Job::Points(vec![(TaskKey(1), points(1, bytes, &queue))]);
    let half = WORTH_WAKING_BYTES / 2;
    for (case, rest, previous, jobs, wakes) in [
        ("the first write", LONG, Job::Wake, vec![write(1)], true),
        ("a small write", LONG, write(half), vec![write(half)], false),
        ("the end of the rest", SHORT, write(1), vec![write(1)], true),
        ("many points", LONG, write(1), vec![write(half), write(half)], true),
        ("another job", LONG, write(1), vec![write(1), Job::Check], true),
    ] {
        let waiting = JobQueue::new(rest);
        waiting.push(previous);
        waiting.pop();
        let deadline = clock::elapsed() + if wakes { DEADLINE } else { SHORT };
        thread::scope(|scope| {
            scope.spawn(|| {
                for job in jobs {
                    waiting.push(job);
                }
            });
            waiting.wait_until(deadline);
        });
        assert_eq!(clock::elapsed() < deadline, wakes, "{case}");
    }
}

#[tokio::test]
async fn no_one_waits_for_a_worker_that_has_ended() {
    let (member, _mailbox) = MemberHandle::mailbox();
    let worker = Worker::start(0, StalledBackend::new(member));
    worker.give(Job::End);
    while Arc::strong_count(&worker.jobs) > 1 {
        tokio::task::yield_now().await;
    }
    let answer = tokio::time::timeout(DEADLINE, worker.look(TaskKey(1), |_| ()));
    assert_eq!(answer.await, Ok(None));
}

#[test]
fn a_point_that_may_inhibit_other_alerts_ends_a_rest() {
    for (nodes, wakes) in [
        ("|alert().crit(lambda: TRUE).inhibit('host')", true),
        ("|alert().crit(lambda: TRUE).category('host')", false),
        ("|deadman(0.0, 1m).inhibit('host')", false),
    ] {
        let (key, queue, task) = running(1, "t", &format!("stream|from(){nodes}"));
        let worker = Worker { jobs: Arc::new(JobQueue::new(LONG)) };
        worker.jobs.take(key, points(1, 1, &queue));
        worker.jobs.pop();
        worker.inbox(&task.replica.compiled().plan).take(key, points(1, 1, &queue));
        let deadline = clock::elapsed() + if wakes { DEADLINE } else { SHORT };
        worker.jobs.wait_until(deadline);
        assert_eq!(clock::elapsed() < deadline, wakes, "{nodes}");
    }
}
