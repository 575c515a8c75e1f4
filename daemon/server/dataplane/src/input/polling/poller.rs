//! Polls one database, passes its points to the tasks, and ends when all of them are pushed.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use engine::{Outage, SeriesKey};
use influx::stored_points::{Extent, IntegerFields, Measurements};
use influx::{Client, Error, Refusal};
use model::{Duration, Point, Str, Time};
use platform::system::clock;
use replica::{Dbrp, MAX_WAIT, PollReport, Polled};
use tokio::time::{sleep, timeout};

use super::cursor::{Cursor, Found, INTERVAL, Store};
use crate::input::catch_up::Reader;
use crate::input::ingest::Ingest;
use crate::input::ingest::polls::{PollError, Polls, Push};

/// Polls begin this long after a multiple of [`INTERVAL`]. So all members find the same points at
/// the same time, and not just when Telegraf collects them.
const OFFSET: Duration = Duration::from_secs(5);
/// Time limit for listing the fields of all measurements.
const LIST_LIMIT: Duration = Duration::from_secs(20);
/// Polling cannot keep up if this many polls in a row take longer than [`INTERVAL`].
const SLOW_POLLS: u32 = 3;
/// A series counts as pushed for this long after its last push, and as depending on polls for this
/// long after its next point was due.
const GRACE: Duration = Duration::from_secs(60);
/// A writer that has not stopped pushes at least this often.
const PUSH_INTERVAL: Duration = Duration::from_secs(20);
/// Polling ends when no series has depended on it for this long.
const HANDOVER: Duration = Duration::from_secs(300);

pub(super) struct Poller {
    reader: Arc<Reader>,
    ingest: Arc<Ingest>,
    dbrp: Dbrp,
    cursor: Cursor,
    /// When the previous poll began. The clocks of tasks stand there.
    last_poll: Time,
    /// Some series depends on polls until this time.
    needed_until: Time,
    slow_polls: u32,
    /// True once a poll has found the database.
    has_existed: bool,
}

impl Poller {
    pub(super) fn new(reader: Arc<Reader>, dbrp: Dbrp, cursor: Cursor) -> Self {
        let ingest = reader.sources.ingest.clone();
        let now = clock::both();
        Self {
            reader,
            ingest,
            dbrp,
            cursor,
            last_poll: now.wall,
            needed_until: now.wall.plus(GRACE),
            slow_polls: 0,
            has_existed: false,
        }
    }

    pub(super) async fn run(mut self) {
        self.log("polling InfluxDB for new points");
        loop {
            let began = clock::both();
            let result = self.poll(began.wall).await;
            let has_failed = result.is_err();
            self.report(began.wall, result);
            self.update_need(began.wall, has_failed);
            let is_needed = began.wall < self.needed_until;
            let report = PollReport { began: began.into(), has_failed, is_needed };
            self.ingest.write_log.write().end_poll(clock::instant(), &self.dbrp, report);
            self.last_poll = began.wall;

            let next = began.wall.minus(OFFSET).truncate(INTERVAL).plus(INTERVAL).plus(OFFSET);
            sleep(next.since(clock::now()).clamp(Duration(0), INTERVAL).to_std()).await;
            let is_pushed = self.reader.sources.is_pushed(&self.dbrp);
            if is_pushed && self.needed_until.plus(HANDOVER) <= next {
                break;
            }
        }
        self.ingest.write_log.write().stop_polling(&self.dbrp);
        self.log("all series are pushed, so polling has ended");
    }

    fn log(&self, text: &str) {
        let (database, policy) = &self.dbrp;
        tracing::info!(service = "influxdb", %database, retention_policy = %policy, "{text}");
    }

    /// Passes on all new points whose times are before `now`.
    async fn poll(&mut self, now: Time) -> Result<(), PollError> {
        // Without an InfluxDB, this poller is about to be stopped.
        let Some(client) = self.reader.clients(&self.dbrp).into_iter().next() else {
            return Ok(());
        };
        let integers = self.list_fields(&client).await?;
        let polls = self.ingest.polls.clone();
        let store = Database { client, dbrp: self.dbrp.clone(), integers, polls };
        self.cursor.begin_poll(&store, self.ingest.wanted_measurements(&self.dbrp), now).await?;

        // After a long pause, nobody knows when the points of a slow clock were stored.
        if now.since(self.last_poll).to_std() > MAX_WAIT {
            self.begin_outage(&PollError::TooSlow);
        }
        while let Some(found) = self.cursor.next_part(&store).await? {
            self.end_outage();
            self.pass_on(found, now).await;
        }
        Ok(())
    }

    /// Lists the fields of all measurements. That one query saves those for the measurements that
    /// do not exist, as most of the library's do at any one site.
    async fn list_fields(&mut self, client: &Client) -> Result<IntegerFields, PollError> {
        self.ingest.polls.queries.fetch_add(1, Relaxed);
        let all = Measurements { dbrp: self.dbrp.clone(), name: None };
        let late = |_| PollError::Query(format!("InfluxDB did not respond within {LIST_LIMIT}"));
        // If the only source of points disappears, its hosts are not to blame.
        let must_exist = self.has_existed && !self.reader.sources.is_pushed(&self.dbrp);
        match timeout(LIST_LIMIT.to_std(), all.field_keys(client)).await.map_err(late)? {
            Ok(fields) => {
                self.has_existed = true;
                Ok(fields)
            }
            Err(Error::Refused {
                reason: Refusal::DatabaseNotFound | Refusal::RetentionPolicyNotFound,
                ..
            }) if !must_exist => Ok(IntegerFields::default()),
            Err(error) => Err(PollError::Query(error.to_string())),
        }
    }

    async fn pass_on(&self, Found { earlier, mut current, new }: Found, now: Time) {
        // A task skips the pushed points that are older than a polled one. So a series that is not
        // in order, such as an access log, is left to its writer for as long as that pushes it.
        {
            let pushes = &self.ingest.polls.status(&self.dbrp).pushes;
            let is_left =
                |push: &Push| push.is_unordered && now.since(push.arrived) < PUSH_INTERVAL;
            current.retain(|point| !pushes.get(&SeriesKey::from_point(point)).is_some_and(is_left));
        }

        for (measurement, (count, newest)) in &new {
            self.ingest.count_polled(&self.dbrp, measurement, *count, *newest);
        }
        self.ingest.take_polled(&self.dbrp, Polled::Earlier, &earlier).await;
        self.ingest.take_polled(&self.dbrp, Polled::Current, &current).await;
    }

    /// Publishes the outcome of the poll that `began` then.
    fn report(&mut self, began: Time, result: Result<(), PollError>) {
        let is_slow = clock::now().since(began) > INTERVAL;
        self.slow_polls = if is_slow { self.slow_polls + 1 } else { 0 };
        if let Err(error) = &result {
            self.begin_outage(error);
        }

        let trouble =
            result.err().or((self.slow_polls >= SLOW_POLLS).then_some(PollError::TooSlow));
        let mut status = self.ingest.polls.status(&self.dbrp);
        if status.trouble.is_none()
            && let Some(error) = &trouble
        {
            let (database, policy) = &self.dbrp;
            tracing::warn!(service = "influxdb", %database, retention_policy = %policy, %error, "polling fails");
        }
        status.trouble = trouble;
        status.has_polled = true;
    }

    fn begin_outage(&self, why: &PollError) {
        let outage = &mut self.ingest.polls.status(&self.dbrp).outage;
        if outage.as_ref().is_none_or(|outage| outage.end.is_some()) {
            let since = self.last_poll;
            let why = why.to_string().into();
            *outage = Some(Outage { since, reached_elsewhere: since, end: None, why });
        }
    }

    fn end_outage(&self) {
        if let Some(outage) = &mut self.ingest.polls.status(&self.dbrp).outage {
            outage.end.get_or_insert(clock::now());
        }
    }

    /// Updates [`Poller::needed_until`].
    fn update_need(&mut self, now: Time, has_failed: bool) {
        {
            let pushes = &mut self.ingest.polls.status(&self.dbrp).pushes;
            self.cursor.note_pushes(pushes);
            pushes.retain(|_, push| now.since(push.arrived) < GRACE);
        }

        let due = if has_failed {
            // The series that are not pushed only seem to have ended.
            Some(now)
        } else {
            self.cursor
                .unpushed_due(|name, tags| self.ingest.is_series_wanted(&self.dbrp, name, tags))
        };
        if let Some(due) = due {
            self.needed_until = self.needed_until.max(due.plus(GRACE));
        }
    }
}

impl Drop for Poller {
    fn drop(&mut self) {
        self.ingest.polls.remove(&self.dbrp);
    }
}

/// The database in InfluxDB, for one poll.
struct Database {
    client: Arc<Client>,
    dbrp: Dbrp,
    integers: IntegerFields,
    polls: Arc<Polls>,
}

impl Store for Database {
    async fn read(
        &self,
        measurement: Option<&Str>,
        extent: Extent<'_>,
        limit: usize,
    ) -> Result<Vec<Arc<Point>>, PollError> {
        let mut points = Vec::new();
        if measurement.is_some_and(|name| !self.integers.has_measurement(name)) {
            return Ok(points);
        }
        let source = Measurements { dbrp: self.dbrp.clone(), name: measurement.cloned() };
        self.polls.queries.fetch_add(1, Relaxed);
        let read = source.read(&self.client, extent, &self.integers, limit, &mut points);
        read.await.map_err(PollError::Query)?;
        self.polls.points_read.fetch_add(points.len() as u64, Relaxed);
        Ok(points)
    }
}
