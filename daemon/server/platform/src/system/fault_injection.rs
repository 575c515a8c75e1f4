//! Fault injection for tests: a crash, a panic or a hang at a named step, and a skewed wall clock.
//! Only builds with debug assertions contain it. In release builds every function here is empty and
//! the names are absent (checked by `e2e/tests/processes/faults/kill_at_each_step.rs`).
//!
//! `KAPACITOR_FAULT_POINT=FILE`: once the file contains `STEP` or `STEP@N`, the process sends
//! itself SIGKILL the N-th time it reaches that step (by default the first time). With `panic STEP`
//! it panics each time. With `hang STEP` it blocks there until the file changes; `hang write`
//! blocks all steps that begin with `write:`. Steps:
//!
//! - `raise`: a task's event is about to be passed to the member.
//! - `write:RECORD`, `written:RECORD`: before and after the journal's commit of such a record
//!   (`event`, `done`, `state`), or of a `row`.
//! - `write:attempts`: before the file of the deliveries in progress is written.
//! - `send:CALL`, `sent:CALL`: before a call to a peer is sent, and after its response arrives
//!   (`frame`, `join`, `sync`, …).
//! - `recv:CALL`: a peer's call has arrived but has not been handled.
//! - `send:MESSAGE`, `sent:MESSAGE`, `recv:MESSAGE`: the same for each message in a frame (`offer`,
//!   `progress`).
//! - `attempt`, `attempted`: before a delivery attempt, and after it but before its result is
//!   recorded.
//! - `render`: in a delivery attempt, before its request is built.
//! - `task`: on the worker of a task that has raised an event.
//! - `request`: a request to the HTTP API has arrived.
//! - `observe`: before each check for problems.
//!
//! `KAPACITOR_FAULT_CLOCK=FILE`: the file contains a number of seconds to add to the wall clock. It
//! is read every 50 ms. A missing file means no skew.
//!
//! `KAPACITOR_FAULT_LATER_RELEASE=DIR`: see `process/later_release.rs`.

#[cfg(debug_assertions)]
pub use armed::{answered, calling, commit, point, received, skew};
#[cfg(not(debug_assertions))]
pub use disarmed::{answered, calling, commit, point, received, skew};

#[cfg(not(debug_assertions))]
mod disarmed {
    pub struct Commit;

    impl Commit {
        pub fn durable(self) {}
    }

    pub fn point(_: &'static str) {}

    pub fn calling(_: &rpc::Request) {}

    pub fn answered(_: &rpc::Request) {}

    pub fn received(_: &rpc::Request) {}

    pub fn commit(_: &[(member::WriteNumber, member::Write)]) -> Commit {
        Commit
    }

    pub fn skew() -> i64 {
        0
    }
}

#[cfg(debug_assertions)]
mod armed {
    use std::path::PathBuf;
    use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
    use std::sync::{Mutex, OnceLock, PoisonError};
    use std::time::{Duration, Instant};

    use rpc::Request;
    use rustix::process::{Signal, getpid, kill_process};

    /// How often the clock file is read, and the fault file during a hang.
    const POLL_INTERVAL: Duration = Duration::from_millis(50);

    /// The file's last content, and how many more times the step must be reached.
    struct Armed {
        order: String,
        left: u64,
    }

    /// The file named by `KAPACITOR_FAULT_POINT`, if set.
    fn orders() -> Option<&'static PathBuf> {
        static FILE: OnceLock<Option<PathBuf>> = OnceLock::new();
        FILE.get_or_init(|| std::env::var_os("KAPACITOR_FAULT_POINT").map(PathBuf::from)).as_ref()
    }

    /// Carries out the fault if this step is armed and has been reached often enough.
    fn reached(kind: &str, name: &str) {
        static ARMED: Mutex<Armed> = Mutex::new(Armed { order: String::new(), left: 0 });
        let read = || orders().and_then(|file| std::fs::read_to_string(file).ok());
        let Some(order) = read() else { return };
        let here = if name.is_empty() { kind.to_owned() } else { format!("{kind}:{name}") };
        assert!(order.strip_prefix("panic ") != Some(&here), "injected at {here}");
        if order.strip_prefix("hang ").is_some_and(|steps| here.starts_with(steps)) {
            while read().as_ref() == Some(&order) {
                std::thread::sleep(POLL_INTERVAL);
            }
        }
        let (step, times) = order.split_once('@').unwrap_or((&order, "1"));
        if step != here {
            return;
        }
        let mut armed = ARMED.lock().unwrap_or_else(PoisonError::into_inner);
        if armed.order != order {
            let left = times.parse().expect("STEP@N has a number");
            *armed = Armed { order: order.clone(), left };
        }
        armed.left = armed.left.saturating_sub(1);
        if armed.left == 0 {
            let _ = kill_process(getpid(), Signal::KILL);
            loop {
                std::thread::park();
            }
        }
    }

    pub fn point(step: &'static str) {
        reached(step, "");
    }

    /// A call to a peer is about to be sent.
    pub fn calling(request: &Request) {
        each("send", request);
    }

    /// A call to a peer has completed or failed.
    pub fn answered(request: &Request) {
        each("sent", request);
    }

    /// A call from a peer has arrived.
    pub fn received(request: &Request) {
        each("recv", request);
    }

    fn each(kind: &str, request: &Request) {
        if orders().is_none() {
            return;
        }
        reached(kind, request.call().name());
        if let Request::Frame(frame) = request {
            frame.messages.iter().for_each(|message| reached(kind, message.name()));
        }
    }

    /// The names of the records in a commit.
    pub struct Commit(Vec<&'static str>);

    impl Commit {
        /// The commit is durable but has not been reported yet.
        pub fn durable(self) {
            self.0.iter().for_each(|name| reached("written", name));
        }
    }

    /// A batch is about to be written.
    pub fn commit(batch: &[(member::WriteNumber, member::Write)]) -> Commit {
        if orders().is_none() {
            return Commit(Vec::new());
        }
        let names: Vec<&'static str> = batch.iter().map(|(_, write)| write.name()).collect();
        for name in &names {
            reached("write", name);
        }
        Commit(names)
    }

    /// The skew of the wall clock, in nanoseconds.
    pub fn skew() -> i64 {
        static FILE: OnceLock<Option<PathBuf>> = OnceLock::new();
        static ORIGIN: OnceLock<Instant> = OnceLock::new();
        static NEXT_LOOK: AtomicU64 = AtomicU64::new(0);
        static SKEW: AtomicI64 = AtomicI64::new(0);
        let file =
            FILE.get_or_init(|| std::env::var_os("KAPACITOR_FAULT_CLOCK").map(PathBuf::from));
        let Some(file) = file else { return 0 };
        let passed = ORIGIN.get_or_init(Instant::now).elapsed();
        if passed.as_millis() as u64 >= NEXT_LOOK.load(Ordering::Relaxed) {
            NEXT_LOOK.store((passed + POLL_INTERVAL).as_millis() as u64, Ordering::Relaxed);
            let seconds = std::fs::read_to_string(file).ok();
            let seconds = seconds.and_then(|text| text.trim().parse::<i64>().ok()).unwrap_or(0);
            SKEW.store(seconds.saturating_mul(1_000_000_000), Ordering::Relaxed);
        }
        SKEW.load(Ordering::Relaxed)
    }
}
