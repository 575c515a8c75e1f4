//! What the rest of the member knows about the databases that it polls, and what it tells their
//! pollers: which series are pushed as well.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use engine::{Outage, SeriesKey};
use model::{Point, Time};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use platform::system::clock;
use replica::Dbrp;
use rustc_hash::FxHashMap;

use crate::influxdb::outage::lasts;

#[derive(Default)]
pub struct Polls {
    databases: Mutex<BTreeMap<Dbrp, PollStatus>>,
    /// The number of queries of all polls.
    pub queries: AtomicU64,
    /// The number of points that those have returned, new or not.
    pub points_read: AtomicU64,
}

#[derive(Default)]
pub(crate) struct PollStatus {
    /// True once the first poll has ended.
    pub(crate) has_polled: bool,
    pub(crate) trouble: Option<PollError>,
    /// The latest time in which polls failed or were overdue, and a `deadman` could not count.
    pub(crate) outage: Option<Outage>,
    /// The series that were pushed recently. Each poll removes old entries.
    pub(crate) pushes: Pushes,
}

pub(crate) type Pushes = FxHashMap<SeriesKey, Push>;

/// The pushed points of one series.
#[derive(Clone, Copy)]
pub(crate) struct Push {
    pub(crate) newest: Time,
    /// When the last one came.
    pub(crate) arrived: Time,
    /// True if one of them was older than an earlier one.
    pub(crate) is_unordered: bool,
}

/// The reason why the points of a polled database do not reach tasks in time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PollError {
    #[error("{0}")]
    Query(String),
    #[error("a poll has more points or series than fit into the memory")]
    TooLarge,
    #[error("polls take over 10s, and deadman alerts are on hold while they take over 30s")]
    TooSlow,
}

impl Polls {
    /// The number of databases whose first poll has ended.
    pub fn count(&self) -> usize {
        self.databases.lock().values().filter(|status| status.has_polled).count()
    }

    /// The databases whose polls fail or cannot keep up.
    pub fn troubles(&self) -> BTreeMap<Dbrp, PollError> {
        let all = self.databases.lock();
        all.iter()
            .filter_map(|(dbrp, status)| Some((dbrp.clone(), status.trouble.clone()?)))
            .collect()
    }

    /// The outage of a database that was still going on after `after`.
    pub(crate) fn outage(&self, dbrp: &Dbrp, after: Time) -> Option<Outage> {
        self.databases.lock().get(dbrp)?.outage.clone().filter(|outage| lasts(outage, after))
    }

    /// Locks the status of a database, which exists from then on until [`Polls::remove`].
    pub(crate) fn status(&self, dbrp: &Dbrp) -> MappedMutexGuard<'_, PollStatus> {
        MutexGuard::map(self.databases.lock(), |all| all.entry(dbrp.clone()).or_default())
    }

    pub(crate) fn remove(&self, dbrp: &Dbrp) {
        self.databases.lock().remove(dbrp);
    }

    /// Notes the points of a write, if its database is polled.
    pub(super) fn note_pushed(&self, dbrp: &Dbrp, points: &[Arc<Point>]) {
        let mut all = self.databases.lock();
        let Some(status) = all.get_mut(dbrp) else { return };
        let arrived = clock::now();
        for point in points {
            let first = Push { newest: point.time, arrived, is_unordered: false };
            let push = status.pushes.entry(SeriesKey::from_point(point)).or_insert(first);
            push.is_unordered |= point.time < push.newest;
            push.newest = push.newest.max(point.time);
            push.arrived = arrived;
        }
    }
}
