//! Polls the databases that have neither a subscription nor a writer.
//!
//! [`replica::WriteLog`] has the list of polled databases, because tasks wait for their polls.
//! This file runs a `poller` for each. `cursor` decides what a poll reads.

mod cursor;
mod poller;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::{READ_OVERLAP, USUAL_AGE};
use model::Time;
use platform::config::Config;
use platform::system::clock;
use platform::system::memory::Share;
use replica::Dbrp;
use tokio::task::{AbortHandle, JoinSet};

use self::cursor::{Cursor, Limits};
use self::poller::Poller;
use super::catch_up::Reader;

/// Without a subscription, a stored point is pushed within this time. Each output of Telegraf
/// flushes at its own moment, by default every 10 s.
pub(crate) const IN_BUFFER: Duration = Duration::from_secs(12);

/// The first poll makes up for at most this time. A task that is younger than the others gets those
/// points, too, and should not alert on the past.
const MAX_LATE_START: model::Duration = model::Duration::from_secs(600);

/// A poll may hold one point for this many bytes of the memory for tasks, but at most
/// [`MAX_POINTS`]. A point takes about 600 bytes.
const BYTES_PER_POINT: usize = 1_500;
const MAX_POINTS: usize = 1_000_000;

/// The pollers of a member. They end when this is dropped.
pub struct Pollers {
    reader: Arc<Reader>,
    limits: Limits,
    tasks: JoinSet<()>,
    running: BTreeMap<Dbrp, AbortHandle>,
}

impl Pollers {
    pub fn new(reader: Arc<Reader>, config: &Config) -> Self {
        let limits = Limits {
            overlap: model::Duration(config.lateness.as_nanos() as i64).max(USUAL_AGE),
            catch_up: model::Duration(config.catch_up.as_nanos() as i64).max(READ_OVERLAP),
            points: MAX_POINTS.min(Share::State.bytes() / BYTES_PER_POINT),
        };
        Self { reader, limits, tasks: JoinSet::new(), running: BTreeMap::new() }
    }

    /// Starts and stops pollers. Call it several times a second, with the time since which tasks
    /// have read each database.
    pub(crate) fn update(&mut self, wanted_since: &BTreeMap<Dbrp, Time>) {
        let sources = &self.reader.sources;
        let ingest = &sources.ingest;
        while self.tasks.try_join_next().is_some() {}
        self.running.retain(|_, task| !task.is_finished());

        // A member that has just started cannot know yet if there are writers.
        if clock::elapsed() >= IN_BUFFER {
            for dbrp in wanted_since.keys().filter(|dbrp| sources.needs_polling(dbrp)) {
                ingest.write_log.write().start_polling(dbrp);
            }
        }

        let polled: Vec<_> = ingest.write_log.read().polled().cloned().collect();
        for dbrp in polled {
            let (database, policy) = &dbrp;
            // A task that resumes polling asks for all its databases, whatever their source.
            let is_useless = !ingest.is_wanted(database, policy)
                || sources.influxdbs.is_subscribed(&dbrp)
                || self.reader.clients(&dbrp).is_empty();
            if is_useless {
                ingest.write_log.write().stop_polling(&dbrp);
                self.running.get(&dbrp).inspect(|task| task.abort());
            } else if !self.running.contains_key(&dbrp) {
                // Tasks lack the points since they started, or since the pushes stopped.
                let now = clock::both();
                let last_push = ingest.last_push(&dbrp).map(|at| at.with_wall(now).wall);
                let since = last_push.max(wanted_since.get(&dbrp).copied()).unwrap_or(now.wall);
                let cursor = Cursor::new(since.max(now.wall.minus(MAX_LATE_START)), self.limits);
                let poller = Poller::new(self.reader.clone(), dbrp.clone(), cursor);
                self.running.insert(dbrp, self.tasks.spawn(poller.run()));
            }
        }
    }
}
