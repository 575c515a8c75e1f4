//! The member's [`WriteLog`], which writers, workers, deliveries and the comparison with other members share.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use replica::{COMPARE_INTERVAL, WriteLog};
use tokio::sync::watch;

use crate::clock;

/// Hold its locks only briefly: every write needs them.
pub(crate) struct SharedLog {
    log: RwLock<WriteLog>,
    /// The last time at which this member was known to be cut off. It is signalled after each comparison.
    cut_off_at: watch::Sender<Option<Duration>>,
}

impl Default for SharedLog {
    fn default() -> Self {
        let id = getrandom::u64().expect("the system provides random bytes");
        Self { log: RwLock::new(WriteLog::new(id)), cut_off_at: watch::Sender::new(None) }
    }
}

impl SharedLog {
    /// Creates a log, with a thread that tells a stall of the process from a busy async runtime.
    pub(crate) fn start() -> Arc<Self> {
        let log = Arc::<Self>::default();
        let weak = Arc::downgrade(&log);
        let watch = move || {
            while weak.upgrade().map(|log| log.write().note_running(clock::elapsed())).is_some() {
                thread::sleep(COMPARE_INTERVAL);
            }
        };
        thread::Builder::new()
            .name("stalls".to_owned())
            .spawn(watch)
            .expect("a thread can be started at start-up");
        log
    }

    pub(crate) fn read(&self) -> RwLockReadGuard<'_, WriteLog> {
        self.log.read()
    }

    pub(crate) fn write(&self) -> RwLockWriteGuard<'_, WriteLog> {
        self.log.write()
    }

    /// Call this after each comparison.
    pub(crate) fn compared(&self) {
        let now = self.read().is_cut_off().then(clock::elapsed);
        self.cut_off_at.send_modify(|at| *at = now.or(*at));
    }

    /// Decides if a delivery that began at this time may go on, now that the receiver may be reachable. If this member
    /// was cut off meanwhile, its network may just have returned, and the alert may be outdated or false. So the
    /// delivery goes on only if the other members still do not answer.
    pub(crate) async fn allow_delivery(&self, began: Duration) -> Result<(), &'static str> {
        let (mut cut_off_at, now) = (self.cut_off_at.subscribe(), clock::elapsed());
        if *cut_off_at.borrow() < Some(began) && !self.read().is_cut_off() {
            return Ok(());
        }
        while self.read().is_cut_off() {
            if self.read().was_cut_off_after(now) || cut_off_at.changed().await.is_err() {
                return Ok(());
            }
        }
        Err("this member was cut off from the others, and syncs with them first")
    }
}
