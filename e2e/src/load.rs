//! Writes events at a steady rate to any number of members, as InfluxDB's subscriptions do. Tracks
//! which events were accepted, which arrived at the receiver, and how often.
//!
//! Each event has a number, which is the `n` of its point and, by [`Load::script`], its alert's
//! message.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::http;
use crate::member::{Member, ask_as_admin};
use crate::receiver::Receiver;
use crate::wait::until;

/// Time between two writes to a member.
const PERIOD: Duration = Duration::from_millis(50);

/// Most writes that may wait for a slow member. It misses further ones, as with InfluxDB, unless
/// all are that slow.
const MAX_QUEUED_WRITES: usize = 100;

/// The events that a test has written, and the numbers of those that at least one member has
/// accepted.
#[derive(Clone, Debug, Default)]
pub struct Events {
    taken: Arc<Mutex<BTreeSet<u64>>>,
    next: Arc<AtomicU64>,
    /// The data directories of the members that are written to as by a subscription.
    subscribed: Arc<Mutex<BTreeMap<SocketAddr, PathBuf>>>,
    /// The `Authorization` header of all other writes.
    login: Option<Arc<str>>,
}

/// A running load; it ends with [`Load::stop`] or when it is dropped.
#[derive(Debug)]
pub struct Load {
    stop: Arc<AtomicBool>,
    targets: Targets,
    clock: Option<JoinHandle<()>>,
}

/// The members to write to, each with its queue of writes.
type Targets = Arc<Mutex<BTreeMap<SocketAddr, SyncSender<Batch>>>>;

/// Points of one write, and their numbers.
type Batch = (Arc<str>, Range<u64>);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Events {
    /// Events for members on other hosts, which accept writes only with their write token.
    pub fn with_write_token(token: &str) -> Self {
        Self { login: Some(format!("Token {token}").into()), ..Self::default() }
    }

    /// Writes to these members on the path of subscriptions, so that they compare the events.
    pub fn subscribe(&self, members: &[Member]) {
        let directories = members.iter().map(|member| (member.http(), member.data_dir()));
        lock(&self.subscribed).extend(directories);
    }

    /// Writes `count` events of measurements `m0`, `m1`, … to all of `members`, in one request
    /// each. Returns their numbers.
    pub fn write(&self, members: &[SocketAddr], count: u64, topics: u64) -> Range<u64> {
        let (lines, numbers) = self.batch(count, topics);
        for member in members {
            self.deliver(*member, &lines, numbers.clone());
        }
        numbers
    }

    fn batch(&self, count: u64, topics: u64) -> (String, Range<u64>) {
        let first = self.next.fetch_add(count, Ordering::Relaxed);
        let numbers = first..first + count;
        // One millisecond apart, so that each is a separate point.
        let line = |n: u64| {
            let time = 1_700_000_000_000_000_000 + n * 1_000_000;
            format!("m{},host=h{} value=99,n={n}i {time}", n % topics, n % 97)
        };
        (numbers.clone().map(line).collect::<Vec<_>>().join("\n"), numbers)
    }

    /// Sends one write. Returns true if it was accepted.
    fn deliver(&self, member: SocketAddr, lines: &str, numbers: Range<u64>) -> bool {
        let path = |prefix| format!("{prefix}/write?db=telegraf&rp=autogen");
        let body = lines.as_bytes();
        let data_dir = lock(&self.subscribed).get(&member).cloned();
        let login = self.login.as_deref().map(|login| ("Authorization", login));
        let answer = match data_dir {
            Some(data_dir) => ask_as_admin(member, &data_dir, "POST", &path("/subscription"), body),
            None => http::request(member, "POST", &path("/kapacitor/v1"), login.as_slice(), body),
        };
        let taken = answer.is_ok_and(|answer| answer.status == 204);
        if taken {
            lock(&self.taken).extend(numbers);
        }
        taken
    }

    /// Number of the next event. All earlier events have lower numbers.
    pub fn next(&self) -> u64 {
        self.next.load(Ordering::Relaxed)
    }

    /// How many events were accepted.
    pub fn taken(&self) -> usize {
        lock(&self.taken).len()
    }

    /// The numbers of all accepted events.
    pub fn numbers(&self) -> BTreeSet<u64> {
        lock(&self.taken).clone()
    }

    /// Numbers of accepted events that have not reached the receiver.
    pub fn missing(&self, receiver: &Receiver) -> Vec<u64> {
        let copies = copies(receiver);
        lock(&self.taken).iter().filter(|n| !copies.contains_key(n)).copied().collect()
    }

    /// Waits until each event has been accepted by some member.
    pub fn all_taken(&self) {
        until("every event is accepted by some member", || {
            let taken = self.taken() as u64;
            let made = self.next();
            if taken == made { Ok(()) } else { Err(format!("{taken} of {made}")) }
        });
    }

    /// Waits until the receiver has every accepted event.
    pub fn all_received(&self, receiver: &Receiver) {
        // Finding the missing events parses every alert, so repeat it only when more have come.
        let mut checked_at_count = None;
        let mut missing = Vec::new();
        until("every event is received", || {
            let count = receiver.count();
            if count < self.taken() || checked_at_count != Some(count) {
                checked_at_count = Some(count);
                missing = self.missing(receiver);
            }
            if missing.is_empty() {
                return Ok(());
            }
            let some = &missing[..missing.len().min(20)];
            Err(format!("{} of {} are missing: {some:?}", missing.len(), self.taken()))
        });
    }
}

/// How often the receiver got each event.
pub fn copies(receiver: &Receiver) -> BTreeMap<u64, usize> {
    let mut copies = BTreeMap::new();
    receiver.each(|data| {
        let number = data["message"].as_str().and_then(|m| m.parse().ok());
        *copies.entry(number.unwrap_or(u64::MAX)).or_default() += 1;
    });
    copies
}

/// Events that arrived more than once, with their counts.
pub fn repeated(receiver: &Receiver) -> BTreeMap<u64, usize> {
    copies(receiver).into_iter().filter(|(_, n)| *n > 1).collect()
}

impl Load {
    /// The script of a task that raises an alert on topic `tK` for each point of `mK`.
    pub fn script(topic: u64) -> String {
        format!(
            "stream|from().measurement('m{topic}').groupBy('host')\
             |alert().crit(lambda: \"value\" > 90.0)\
             .message('{{{{ index .Fields \"n\" }}}}').topic('t{topic}')"
        )
    }

    /// Starts writing `rate` events per second, spread over this many topics, to the members of
    /// [`Load::set`].
    pub fn start(events: &Events, rate: u64, topics: u64) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let targets = Targets::default();
        let stopped = stop.clone();
        let to = targets.clone();
        let events = events.clone();
        let clock = thread::spawn(move || {
            let start = Instant::now();
            let mut written = 0;
            // A write that no member has had room for yet. The next one makes up for the wait.
            let mut unsent: Option<Batch> = None;
            for tick in 1.. {
                let due = (start + PERIOD * tick).saturating_duration_since(Instant::now());
                thread::sleep(due);
                let queues = lock(&to);
                if stopped.load(Ordering::Relaxed) && (unsent.is_none() || queues.is_empty()) {
                    return;
                }
                if unsent.is_none() {
                    let until_now = rate * start.elapsed().as_millis() as u64 / 1000;
                    if until_now > written && !queues.is_empty() {
                        let (points, numbers) = events.batch(until_now - written, topics);
                        unsent = Some((points.into(), numbers));
                    }
                    written = until_now;
                }
                let mut is_queued = false;
                if let Some(batch) = &unsent {
                    for queue in queues.values() {
                        is_queued |= queue.try_send(batch.clone()).is_ok();
                    }
                }
                if is_queued {
                    unsent = None;
                }
            }
        });
        Self { stop, targets, clock: Some(clock) }
    }

    /// Writes to these members from now on.
    pub fn set(&self, events: &Events, members: &[SocketAddr]) {
        let mut targets = lock(&self.targets);
        targets.retain(|member, _| members.contains(member));
        for member in members {
            targets.entry(*member).or_insert_with(|| {
                let (queue, batches) = sync_channel::<Batch>(MAX_QUEUED_WRITES);
                let member = *member;
                let events = events.clone();
                thread::spawn(move || {
                    for (lines, numbers) in batches {
                        events.deliver(member, &lines, numbers);
                    }
                });
                queue
            });
        }
    }

    /// Stops the load. Writes that are queued for slow members are still sent.
    pub fn stop(mut self) {
        self.end();
    }

    fn end(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(clock) = self.clock.take() {
            let _ = clock.join();
        }
        lock(&self.targets).clear();
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.end();
    }
}
