//! Logs a write and passes its points to the inboxes of tasks, in the order of the log.

use std::sync::Arc;

use engine::TaskKey;
use model::{Dbrp, Point};
use platform::system::clock;
use replica::{Instant, Logged, Points, WriteLog};
use rpc::LogPosition;
use tokio::time::timeout;

use super::Ingest;
use crate::input::loopback::POINT_BYTES;
use crate::input::task_queue::{Admission, TaskQueue, WRITE_TIMEOUT};

/// Takes the points of tasks: a worker, or a recording. Its methods must not block.
pub trait Inbox: Send + Sync {
    /// Takes points that the queue of the task has admitted.
    fn take(&self, key: TaskKey, points: Points);
    /// Takes the points of one write for several tasks, so that a thread need only be woken once.
    fn take_all(&self, shares: Vec<(TaskKey, Points)>) {
        for (key, points) in shares {
            self.take(key, points);
        }
    }
    /// Notes that the queue of the task has dropped points.
    fn note_dropped(&self, key: TaskKey);
}

/// Where the points of a running task go.
#[derive(Clone)]
pub struct Target {
    pub inbox: Arc<dyn Inbox>,
    pub queue: Arc<TaskQueue>,
}

/// The points of one write for the tasks that share an inbox.
struct Parcel<'a> {
    inbox: &'a Arc<dyn Inbox>,
    shares: Vec<(TaskKey, Points)>,
}

impl Ingest {
    /// Logs a write and passes its points to the tasks that want them. `bytes` is their
    /// approximate size as line protocol, which is used to estimate their size in memory. Returns
    /// the queues that are full.
    pub(super) fn distribute(
        &self,
        dbrp: &Dbrp,
        points: Vec<Arc<Point>>,
        bytes: usize,
        add_to_log: impl FnOnce(&mut WriteLog, Instant) -> Logged,
    ) -> Vec<Arc<TaskQueue>> {
        let each = POINT_BYTES.max(bytes / points.len().max(1));
        let routes = self.routes.read();
        let matches = routes.index.matches(&dbrp.db, &dbrp.rp);
        let shares = matches.map_or_default(|matches| matches.share(points));
        let _order = self.order.lock();
        let now = clock::elapsed();
        let write = add_to_log(&mut self.write_log.write(), clock::instant());
        let mut full = Vec::new();
        let mut parcels: Vec<Parcel<'_>> = Vec::new();
        for (key, points) in shares {
            let Some(Target { inbox, queue }) = routes.targets.get(&key) else { continue };
            let bytes = points.len() * each;
            match queue.admit(bytes, points.len(), now) {
                Admission::Queued => {}
                Admission::Full => full.push(queue.clone()),
                Admission::Dropped => {
                    inbox.note_dropped(key);
                    continue;
                }
            }
            let share = (key, Points { write, points, bytes });
            match parcels.iter_mut().find(|parcel| Arc::ptr_eq(parcel.inbox, inbox)) {
                Some(parcel) => parcel.shares.push(share),
                None => parcels.push(Parcel { inbox, shares: vec![share] }),
            }
        }
        for Parcel { inbox, shares } in parcels {
            inbox.take_all(shares);
        }
        self.write_log.note_distributed();
        full
    }

    /// The end of the log. All writes up to there have been passed to the workers.
    pub(crate) fn distributed(&self) -> LogPosition {
        let _order = self.order.lock();
        self.write_log.read().last()
    }
}

/// Slows a writer down while tasks have too many points waiting.
pub(super) async fn wait_for_room(full: Vec<Arc<TaskQueue>>) {
    if !full.is_empty() {
        let rooms = futures::future::join_all(full.iter().map(|queue| queue.room()));
        let _ = timeout(WRITE_TIMEOUT, rooms).await;
    }
}
