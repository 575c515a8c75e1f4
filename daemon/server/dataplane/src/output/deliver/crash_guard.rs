//! Guards against deliveries that crash the member.
//!
//! Each delivery is recorded in a small file while it is in progress. After a crash, the recorded
//! deliveries are retried one at a time. A delivery that was in progress during two crashes is set
//! aside. A planned stop does not count.
//!
//! A thread writes the file, so a delivery waits for it for at most [`DISK_WAIT`].

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, OpenOptions};
use std::io::Read as _;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use model::Time;
use notify::Outcome;
use parking_lot::Mutex;
use platform::store::FileError;
use platform::store::disk_health::DISK_WAIT;
use platform::system::{clock, fault_injection};
use tokio::sync::watch;
use tokio::time::timeout;

/// The file in the data directory. It is never synced, because a delivery cannot crash the host.
const FILE: &str = "attempts";

/// Maximum number of bytes to read at startup.
const MAX_BYTES: u64 = 1 << 20;

/// The number of crashes after which a delivery is set aside.
const MAX_CRASHES: u8 = 2;

/// A delivery that has run this long is not blamed for a crash. Interrupted deliveries are also not
/// retried until the member has run this long, so that they are not blamed if it is repeatedly
/// killed from outside.
const GRACE_PERIOD: Duration = Duration::from_secs(5);

pub struct CrashGuard {
    began: Instant,
    slots: Arc<Mutex<Slots>>,
    /// Wakes the thread, which ends when this is dropped.
    wake: SyncSender<()>,
    /// The [`Slots::version`] that is in the file.
    written: watch::Receiver<u64>,
    /// Held while a delivery is retried after a crash.
    retry_lock: tokio::sync::Mutex<()>,
    set_aside: AtomicU64,
    /// Descriptions of the deliveries that were set aside, with the time of the last occurrence.
    reported: Mutex<BTreeMap<String, Time>>,
}

/// The id of a delivery (16 bytes), its number of crashes, and 1 while it is in progress.
type Slot = [u8; 18];

/// The content of the file. A slot of zeros is free.
#[derive(Default)]
struct Slots {
    all: Vec<Slot>,
    /// The indexes of the slots that the thread has yet to write.
    changed: BTreeSet<usize>,
    /// The number of changes so far.
    version: u64,
    /// The start of the write in progress.
    writing_since: Option<Instant>,
    /// While the member is stopping, no delivery is recorded as in progress.
    is_stopping: bool,
}

impl CrashGuard {
    /// Loads the deliveries that a crash interrupted. `began` is the start time of the member.
    ///
    /// # Errors
    /// If the file cannot be opened or read, or the thread cannot start. A full disk is no error,
    /// once the file exists.
    pub fn open(directory: &Path, began: Instant) -> Result<Self, FileError> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        let path = directory.join(FILE);
        let failed = FileError::wrap("open", &path);
        let file = options.open(&path).map_err(&failed)?;
        let mut left = Vec::new();
        (&file).take(MAX_BYTES).read_to_end(&mut left).map_err(&failed)?;
        let mut all: Vec<Slot> = left.as_chunks().0.to_vec();
        for [.., crashes, is_running] in &mut all {
            *crashes = crashes.saturating_add(*is_running);
            *is_running = 0;
        }
        all.retain(|[.., crashes, _]| *crashes > 0);
        // A full disk must not prevent the start.
        let _ = file.set_len(0).and_then(|()| file.write_all_at(all.as_flattened(), 0));
        let slots = Arc::new(Mutex::new(Slots { all, ..Slots::default() }));
        let (wake, wakes) = sync_channel(1);
        let (done, written) = watch::channel(0);
        let writer_slots = slots.clone();
        let write = move || write_changes(&file, &writer_slots, &wakes, &done);
        thread::Builder::new().name(FILE.to_owned()).spawn(write).map_err(failed)?;
        Ok(Self {
            began,
            slots,
            wake,
            written,
            retry_lock: tokio::sync::Mutex::default(),
            set_aside: AtomicU64::new(0),
            reported: Mutex::default(),
        })
    }

    /// Wakes the thread, and waits until it has written all changes, or until its current write has
    /// taken longer than `limit`.
    async fn flush(&self, limit: Duration) {
        let (version, since) = {
            let slots = self.slots.lock();
            (slots.version, slots.writing_since)
        };
        let _ = self.wake.try_send(());
        let left = limit.saturating_sub(since.map_or(Duration::ZERO, |since| since.elapsed()));
        let _ = timeout(left, self.written.clone().wait_for(|written| *written >= version)).await;
    }

    /// Runs an attempt. `delivery` must be stable across restarts. Returns `None` if it is set
    /// aside.
    pub(crate) async fn watch(
        &self,
        delivery: u128,
        attempt: impl Future<Output = Outcome>,
    ) -> Option<Outcome> {
        let name = delivery.to_le_bytes();
        let known = self.slots.lock().all.iter().find(|slot| slot[..16] == name).copied();
        let [.., crashes, _] = known.unwrap_or_default();
        let retry_lock = match crashes {
            0 => None,
            MAX_CRASHES.. => {
                self.set_aside.fetch_add(1, Ordering::Relaxed);
                return None;
            }
            _ => match GRACE_PERIOD.checked_sub(self.began.elapsed()) {
                Some(after) => {
                    let text = "the delivery was in progress when the member crashed".to_owned();
                    return Some(Outcome::Busy { after, text });
                }
                None => Some(self.retry_lock.lock().await),
            },
        };
        let index = self.slots.lock().begin(name, crashes);
        self.flush(DISK_WAIT).await;
        let mut attempt = pin!(attempt);
        let within_grace_period = timeout(GRACE_PERIOD, &mut attempt).await;
        self.slots.lock().put(index, Slot::default());
        let _ = self.wake.try_send(());
        drop(retry_lock);
        Some(match within_grace_period {
            Ok(outcome) => outcome,
            Err(_) => attempt.await,
        })
    }

    /// Marks a planned stop, which does not count against the deliveries in progress.
    pub async fn stop(&self, within: Duration) {
        self.slots.lock().stop();
        self.flush(within).await;
    }

    /// Records a delivery that was set aside, for the list of problems.
    pub(crate) fn report(&self, delivery: String) {
        self.reported.lock().insert(delivery, clock::now());
    }

    /// The deliveries that were reported within this time.
    pub fn reported(&self, now: Time, within: Duration) -> Vec<String> {
        let mut reported = self.reported.lock();
        reported.retain(|_, at| now.since(*at).to_std() < within);
        reported.keys().cloned().collect()
    }

    /// The number of attempts that were skipped because the delivery was set aside.
    pub fn set_aside(&self) -> u64 {
        self.set_aside.load(Ordering::Relaxed)
    }
}

impl Slots {
    /// Records a delivery as in progress, and returns the index of its slot.
    fn begin(&mut self, name: [u8; 16], crashes: u8) -> usize {
        let own = self.all.iter().position(|slot| slot[..16] == name);
        let free = || self.all.iter().position(|slot| *slot == Slot::default());
        let index = own.or_else(free).unwrap_or(self.all.len());
        let mut slot = Slot::default();
        slot[..16].copy_from_slice(&name);
        slot[16..].copy_from_slice(&[crashes, u8::from(!self.is_stopping)]);
        self.put(index, slot);
        index
    }

    fn put(&mut self, index: usize, slot: Slot) {
        self.all.resize(self.all.len().max(index + 1), slot);
        self.all[index] = slot;
        self.changed.insert(index);
        self.version += 1;
    }

    fn stop(&mut self) {
        self.is_stopping = true;
        self.all.iter_mut().for_each(|[.., is_running]| *is_running = 0);
        self.changed.extend(0..self.all.len());
        self.version += 1;
    }

    /// Returns the current version, and the slots that have changed since the last call.
    fn begin_write(&mut self) -> (u64, Vec<(usize, Slot)>) {
        self.writing_since = Some(Instant::now());
        let changed = std::mem::take(&mut self.changed).into_iter();
        (self.version, changed.map(|index| (index, self.all[index])).collect())
    }
}

/// The thread that writes changed slots to the file. It ignores errors, which must not prevent
/// alerts from being sent.
fn write_changes(
    file: &File,
    slots: &Mutex<Slots>,
    wakes: &Receiver<()>,
    done: &watch::Sender<u64>,
) {
    for () in wakes {
        let (version, changed) = slots.lock().begin_write();
        fault_injection::point("write:attempts");
        for (index, slot) in changed {
            let _ = file.write_all_at(&slot, (index * slot.len()) as u64);
        }
        slots.lock().writing_since = None;
        done.send_replace(version);
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};
    use std::task::{Context, Poll, Waker};

    use super::*;
    use crate::DEADLINE;

    /// Starts deliveries that do not end before the crash, and returns the state of each.
    async fn begin<const N: usize>(guard: &CrashGuard, deliveries: [u128; N]) -> [&'static str; N] {
        let begin = |delivery| {
            let mut watched = Box::pin(guard.watch(delivery, pending()));
            let begun = watched.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            // Simulates a crash: the delivery stays in the file.
            std::mem::forget(watched);
            match begun {
                Poll::Pending => "begun or waiting",
                Poll::Ready(Some(_)) => "later",
                Poll::Ready(None) => "never",
            }
        };
        let states = deliveries.map(begin);
        guard.flush(DEADLINE).await;
        states
    }

    #[tokio::test]
    async fn a_delivery_in_progress_during_two_crashes_is_set_aside() {
        let directory = tempfile::tempdir().expect("a directory");
        let start = |began| CrashGuard::open(directory.path(), began).expect("opened");
        // Its grace period does not end during the test.
        let now = Instant::now() + DEADLINE;
        let long_ago = Instant::now().checked_sub(GRACE_PERIOD).expect("the host runs for longer");
        let guard = start(now);
        assert_eq!(guard.watch(1, ready(Outcome::Delivered)).await, Some(Outcome::Delivered));
        assert_eq!(begin(&guard, [2, 3]).await, ["begun or waiting"; 2]);
        // From here on, each start follows a crash. A crash soon after the start does not count.
        assert_eq!(begin(&start(now), [2, 3]).await, ["later"; 2]);
        // Only the first is attempted; the other waits for it.
        assert_eq!(begin(&start(long_ago), [1, 2, 3]).await, ["begun or waiting"; 3]);
        let guard = start(long_ago);
        assert_eq!(begin(&guard, [2, 3]).await, ["never", "begun or waiting"]);
        guard.stop(DEADLINE).await;
        assert_eq!(begin(&start(long_ago), [2, 3]).await, ["never", "begun or waiting"]);
        assert_eq!(guard.set_aside(), 1);
    }
}
