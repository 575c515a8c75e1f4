//! Reads the points that tasks lack from InfluxDB. [`replica::Replica`] decides which those are.
//!
//! Requests that come close together are served in one [`round`], which reads each measurement once. [`probe`] finds
//! the gaps of running tasks.

pub(crate) mod probe;
mod round;

use std::sync::Arc;
use std::time::Duration;

use engine::Filter;
use influx::Client;
use parking_lot::Mutex;
use replica::{Dbrp, Read, Slice, TaskSpec};
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use self::round::Round;
use crate::influxdb::InfluxDbs;
use crate::subscribe::Subscriptions;

/// A round begins when no request has come for the first of these times, or else after the second.
const GATHERING: (Duration, Duration) = (Duration::from_millis(300), Duration::from_secs(10));
/// Each round makes one query at a time.
const PARALLEL_ROUNDS: usize = 3;

pub(crate) struct Reader {
    influxdbs: Arc<InfluxDbs>,
    subscriptions: Arc<Subscriptions>,
    /// At most one for each task.
    waiting: Mutex<Vec<Request>>,
    requested: Notify,
}

struct Request {
    read: Read,
    dbrps: Vec<Dbrp>,
    wanted: Vec<Filter>,
    slices: mpsc::Sender<Slice>,
}

/// A read of one task. Dropping it ends the read.
pub(crate) struct Reading {
    read: Read,
    slices: mpsc::Receiver<Slice>,
}

impl Reader {
    pub(crate) fn new(influxdbs: Arc<InfluxDbs>, subscriptions: Arc<Subscriptions>) -> Self {
        Self { influxdbs, subscriptions, waiting: Mutex::default(), requested: Notify::new() }
    }

    /// The InfluxDBs whose subscriptions bring the points of this database.
    fn sources(&self, dbrp: &Dbrp) -> Vec<Arc<Client>> {
        let (clients, names) = (self.influxdbs.now(), self.subscriptions.sources(dbrp));
        names.iter().filter_map(|name| Some(clients.get(name)?.1.clone())).collect()
    }

    /// Returns the next slice of a read. `open` keeps the task's place between calls.
    pub(crate) async fn next(
        &self,
        spec: &TaskSpec,
        read: Read,
        open: &mut Option<Reading>,
    ) -> Slice {
        let mut reading = open.take().filter(|it| it.read == read).unwrap_or_else(|| {
            let (sender, slices) = mpsc::channel(1);
            let (dbrps, wanted) = (spec.settings.dbrps.clone(), spec.plan.wanted());
            self.waiting.lock().push(Request { read, dbrps, wanted, slices: sender });
            self.requested.notify_one();
            Reading { read, slices }
        });
        let slice = reading.slices.recv().await;
        if matches!(slice, Some(Slice::Points(_))) {
            *open = Some(reading);
        }
        slice.unwrap_or_else(|| Slice::Failed("the task took too long to handle them".to_owned()))
    }

    /// Serves requests until it is aborted.
    pub(crate) async fn run(self: Arc<Self>) {
        let (permits, mut rounds) = (Arc::new(Semaphore::new(PARALLEL_ROUNDS)), JoinSet::new());
        loop {
            self.requested.notified().await;
            let (began, mut count) = (Instant::now(), 0);
            while count < self.waiting.lock().len() && began.elapsed() < GATHERING.1 {
                count = self.waiting.lock().len();
                sleep(GATHERING.0).await;
            }
            let permit = permits.clone().acquire_owned().await;
            let round = Round::new(self.clone(), std::mem::take(&mut *self.waiting.lock()));
            while rounds.try_join_next().is_some() {}
            rounds.spawn(async move {
                round.run().await;
                drop(permit);
            });
        }
    }
}
