//! Reads the points that tasks lack from InfluxDB. [`replica::Replica`] decides which those are.
//!
//! Requests for the same measurements that come close together are served in one `round`. So a
//! measurement that cannot be read fails only the requests that need it.

mod budget;
pub mod crash_guard;
mod cutoff;
mod round;
mod source;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::Filter;
use influx::Client;
use model::{Dbrp, Str, Time};
use parking_lot::Mutex;
use platform::system::clock;
use replica::{CompiledTask, Read, Slice};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep};

pub(crate) use self::budget::measurements;
use self::crash_guard::Attempts;
use self::round::Round;
use self::source::Hanging;
use crate::influxdb::InfluxDbs;

/// A round begins when no further request has come for this long.
const QUIET_TIME: Duration = Duration::from_millis(300);
/// If requests keep coming, a round begins after this long.
const MAX_GATHERING_TIME: Duration = Duration::from_secs(10);
/// Reads up to this length have rounds of their own, so that a gap does not wait for the history of
/// a new task.
const MAX_SHORT_READ: model::Duration = model::Duration::from_secs(900);

/// A slice has one point for this many bytes of `[task] memory-limit`, within the bounds below. A
/// point takes about 600 bytes.
const BYTES_PER_SLICE_POINT: usize = 10_000;
const MIN_SLICE_POINTS: usize = 5_000;
const MAX_SLICE_POINTS: usize = 150_000;

pub struct Reader {
    influxdbs: Arc<InfluxDbs>,
    /// Slices grow or shrink to about this many points.
    slice_points: usize,
    attempts: Attempts,
    short: Lane,
    long: Lane,
    /// For [`Request::only_last`], so that a new threshold waits for no history.
    last: Lane,
}

/// The requests for the next round, at most one for each task. A lane runs one round, and so one
/// query, at a time.
#[derive(Default)]
struct Lane {
    waiting: Mutex<Vec<Request>>,
    requested: Notify,
}

struct Request {
    read: Read,
    /// Only the last few points of each series are needed.
    only_last: bool,
    /// The points from this time on are read regardless of their number.
    usual_from: Time,
    dbrps: Arc<[Dbrp]>,
    wanted: Vec<Filter>,
    slices: mpsc::Sender<Slice>,
}

/// A read of one task. Dropping it ends the read.
pub(crate) struct Reading {
    read: Read,
    slices: mpsc::Receiver<Slice>,
}

impl Reader {
    pub fn new(influxdbs: Arc<InfluxDbs>, memory_limit: usize, attempts: Attempts) -> Self {
        let slice_points =
            (memory_limit / BYTES_PER_SLICE_POINT).clamp(MIN_SLICE_POINTS, MAX_SLICE_POINTS);
        Self {
            influxdbs,
            slice_points,
            attempts,
            short: Lane::default(),
            long: Lane::default(),
            last: Lane::default(),
        }
    }

    /// The names of the InfluxDBs that have the points of this database.
    pub fn servers_of(&self, dbrp: &Dbrp) -> Vec<Str> {
        self.influxdbs.sources.read().servers_of(dbrp)
    }

    /// The clients of those InfluxDBs.
    pub(crate) fn clients(&self, dbrp: &Dbrp) -> Vec<Arc<Client>> {
        let clients = self.influxdbs.now();
        let names = self.servers_of(dbrp);
        names.iter().filter_map(|name| Some(clients.get(name)?.1.clone())).collect()
    }

    /// Returns the next slice of a read. `open` keeps the task's place between calls.
    pub(crate) async fn next(
        &self,
        compiled: &CompiledTask,
        read: Read,
        only_last: bool,
        open: &mut Option<Reading>,
    ) -> Slice {
        if self.attempts.is_suspect(read.from, clock::now()) {
            return Slice::Failed("the member crashed while reading the missed points".to_owned());
        }
        let mut reading = open.take().filter(|open| open.read == read).unwrap_or_else(|| {
            let (sender, slices) = mpsc::channel(1);
            let dbrps = compiled.settings.dbrps.clone();
            let wanted = compiled.plan.wanted();
            let lane = if only_last {
                &self.last
            } else if read.until.since(read.from) <= MAX_SHORT_READ {
                &self.short
            } else {
                &self.long
            };
            let usual_from = read.until.min(clock::now()).minus(compiled.usual_lookback());
            lane.waiting.lock().push(Request {
                read,
                only_last,
                usual_from,
                dbrps,
                wanted,
                slices: sender,
            });
            lane.requested.notify_one();
            Reading { read, slices }
        });
        let slice = reading.slices.recv().await;
        if matches!(slice, Some(Slice::Begins(_) | Slice::Points(_))) {
            *open = Some(reading);
        }
        slice.unwrap_or_else(|| {
            Slice::Failed("the task took too long to process the missed points".to_owned())
        })
    }

    /// Serves requests until it is aborted.
    pub async fn run(self: Arc<Self>) {
        tokio::join!(self.serve(&self.short), self.serve(&self.long), self.serve(&self.last));
    }

    async fn serve(&self, lane: &Lane) {
        loop {
            lane.requested.notified().await;
            let began = Instant::now();
            let mut count = 0;
            while count < lane.waiting.lock().len() && began.elapsed() < MAX_GATHERING_TIME {
                count = lane.waiting.lock().len();
                sleep(QUIET_TIME).await;
            }
            let mut requests = std::mem::take(&mut *lane.waiting.lock());
            self.shorten(&mut requests).await;
            let mut hanging = Hanging::default();
            for requests in into_rounds(requests) {
                let only_last = requests.iter().all(|request| request.only_last);
                let round = Round::new(self, requests, &mut hanging);
                if only_last { round.run_for_last_points().await } else { round.run().await }
            }
        }
    }
}

/// Groups requests by their measurements, earliest first. Tasks with few series read furthest
/// back, so they do not wait for large ones.
fn into_rounds(requests: Vec<Request>) -> Vec<Vec<Request>> {
    let mut groups = BTreeMap::<_, Vec<Request>>::new();
    for request in requests {
        groups.entry(measurements(&request.dbrps, &request.wanted)).or_default().push(request);
    }
    let mut rounds: Vec<_> = groups.into_values().collect();
    rounds.sort_by_key(|round| round.iter().map(|request| request.read.from).min());
    rounds
}
