//! Drains the queue of one database: combines its items into requests, retries them, and records
//! the results.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use platform::system::clock;
use tokio::time::sleep;

use super::request::{Failure, Request};
use super::{Database, Item, Queues, Writer};

/// Size limit for a request that combines several writes to catch up after a failure.
const MAX_REQUEST: usize = 1 << 20;

/// Bounds of the delay between retries.
const MIN_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(15);

impl Writer {
    pub(super) async fn work(self: Arc<Self>, database: Database) {
        self.drain(&database).await;

        // After a crash, points that stayed in the file could overwrite newer values.
        let is_saved = self.state().queues.get(&database).is_some_and(|queue| queue.is_saved);
        if is_saved {
            self.save().await;
        }
    }

    /// Drains a queue until it is empty, or until a write fails during shutdown.
    async fn drain(&self, database: &Database) {
        let mut stopping = self.stopping.subscribe();
        let mut backoff = MIN_BACKOFF;
        while let Some(request) = self.next(database) {
            let result = self.attempt(&database.influxdb, request).await;
            let will_retry = self.settle(database, result);
            if !will_retry {
                backoff = MIN_BACKOFF;
                continue;
            }
            if *stopping.borrow() {
                return;
            }
            tokio::select! {
                () = sleep(backoff) => backoff = MAX_BACKOFF.min(backoff * 2),
                _ = stopping.changed() => {}
            }
        }
    }

    /// Moves the items for the next request to `sending`.
    fn next(&self, database: &Database) -> Option<Request> {
        let mut state = self.state();
        let queue = state.queues.get_mut(database)?;
        let Some(first) = queue.waiting.pop_front() else {
            queue.task = None;
            return None;
        };
        let to = Arc::clone(first.destination());
        let Item::Lines { write, .. } = &first else {
            queue.sending.push(first);
            return Some(Request::Create(to));
        };

        let mut lines = write.lines.clone();
        queue.sending.push(first);
        while queue.status.trouble.is_some()
            && let Some(Item::Lines { write, .. }) = queue.waiting.front()
            && write.to == to
            && lines.len() + write.lines.len() <= MAX_REQUEST
        {
            lines.push_str(&write.lines);
            queue.sending.extend(queue.waiting.pop_front());
        }
        Some(Request::Write(to, lines))
    }

    /// Records the result of a request. Returns true if its points were queued for a retry.
    fn settle(&self, database: &Database, result: Result<(), Failure>) -> bool {
        let mut state = self.state();
        let Queues { queues, bytes } = &mut *state;
        let Some(queue) = queues.get_mut(database) else { return false };
        let Database { influxdb, name } = database;
        let items = std::mem::take(&mut queue.sending);

        if let Err(failure) = &result
            && failure.is_transient()
        {
            let why = failure.to_string();
            if queue.status.trouble.as_ref() != Some(&why) {
                tracing::warn!(
                    service = "influxdb", cluster = %influxdb, database = %name, error = %why,
                    "failed to write points, retrying"
                );
            }
            queue.status.trouble = Some(why);

            // The items return to the front in their order. Each counts as one error, however often
            // it is retried.
            for mut item in items.into_iter().rev() {
                if let Item::Lines { write, has_failed, .. } = &mut item
                    && !*has_failed
                {
                    *has_failed = true;
                    write.counters.errors.fetch_add(1, Ordering::Relaxed);
                }
                queue.waiting.push_front(item);
            }
            return true;
        }

        if queue.status.trouble.take().is_some() {
            tracing::info!(
                service = "influxdb", cluster = %influxdb, database = %name,
                "writes are succeeding again"
            );
        }

        // InfluxDB does not say which points it dropped, so attribute them to the first tasks in
        // the request.
        let mut dropped = match &result {
            Ok(()) => 0,
            Err(failure) => failure.dropped().unwrap_or(u64::MAX),
        };
        for item in items {
            *bytes -= item.bytes();
            if let Item::Lines { write, .. } = &item {
                match &result {
                    Err(failure) if dropped >= write.points => {
                        write.counters.note_refused(&failure.to_string(), clock::now());
                    }
                    _ => write.counters.note_accepted(),
                }
            }
            match &result {
                Err(failure) if dropped > 0 => {
                    dropped -= queue.lose(database, &item, dropped, &failure.to_string());
                }
                _ => queue.note_written(&item),
            }
        }
        false
    }
}
