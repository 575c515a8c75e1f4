//! Alert history: each update becomes log lines and a record in `data_dir/history`.
//!
//! A thread writes the records in batches, without fsync. A full or slow disk loses records, never
//! alerts.

pub mod chronograf;
mod files;
pub mod incidents;
mod lines;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use files::Files;
use incidents::{KeptValues, RecoveryCount};
use lines::DamageLog;
use notify::{
    Activity, AlertRecord, AlertUpdate, DeliveryRecord, DeliveryState, History, HistoryQuery,
};
use platform::config::Alert;
use platform::store::damage::DamagedFile;
use platform::system::{clock, panics};
use serde::Serialize;
use tokio::sync::{Mutex, oneshot};

/// Maximum number of queued updates. Further ones are dropped and counted.
const MAX_QUEUED_UPDATES: usize = 10_000;

/// How long updates are collected for one write.
const BATCH_TIME: Duration = Duration::from_millis(100);

/// How long a reader waits for queued updates.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Records and queries the history.
pub struct Recorder {
    jobs: SyncSender<Job>,
    lost: Arc<AtomicU64>,
    dir: PathBuf,
    /// `history-size` in bytes, and `history-time`.
    limits: (u64, Duration),
    recoveries: parking_lot::Mutex<RecoveryCount>,
    /// Allows one query at a time, since each can keep a core busy.
    reading: Arc<Mutex<()>>,
    damage: Arc<DamageLog>,
}

enum Job {
    Record(AlertUpdate),
    Activity(Box<Activity>),
    Values(Box<KeptValues>),
    /// Dropped once all earlier jobs are written.
    Flush(oneshot::Sender<()>),
}

impl Recorder {
    /// Starts the thread, which ends with the recorder.
    pub fn start(data_dir: &Path, config: &Alert) -> Self {
        let dir = data_dir.join("history");
        let lost = Arc::<AtomicU64>::default();
        let (jobs, inbox) = sync_channel(MAX_QUEUED_UPDATES);
        let files = Files::new(dir.clone(), config.history_size, config.history_time);
        let writer = Writer {
            files,
            activities: incidents::activity_files(&dir, config),
            values: incidents::value_files(&dir, config),
            lost: lost.clone(),
            is_failing: false,
        };
        thread::Builder::new()
            .name("history".to_owned())
            .spawn(move || writer.run(&inbox))
            .expect("a thread can be started at start-up");
        let limits = (config.history_size, config.history_time);
        let recoveries = parking_lot::Mutex::new(RecoveryCount::new());
        Self {
            jobs,
            lost,
            dir,
            limits,
            recoveries,
            reading: Arc::default(),
            damage: Arc::default(),
        }
    }

    /// Queues an update, or drops it if the queue is full.
    pub fn record(&self, update: AlertUpdate) {
        self.queue(Job::Record(update));
    }

    fn queue(&self, job: Job) {
        if self.jobs.try_send(job).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// The number of updates that were not written.
    pub fn lost(&self) -> u64 {
        self.lost.load(Ordering::Relaxed)
    }

    /// The files in which queries have found damaged lines.
    pub fn damage(&self) -> Vec<DamagedFile> {
        self.damage.files()
    }

    /// Returns when everything that was recorded before is written, or the disk takes too long.
    pub async fn flush(&self) {
        let (written, is_written) = oneshot::channel();
        if self.jobs.try_send(Job::Flush(written)).is_ok() {
            let _ = tokio::time::timeout(FLUSH_TIMEOUT, is_written).await;
        }
    }

    /// Queries the records of this member, whose id is `me`.
    pub async fn read(&self, query: HistoryQuery, me: &str) -> History {
        let mut history =
            self.read_files(move |dir, damage| files::read(dir, &query, damage)).await;
        name_member(&mut history, me);
        history
    }

    async fn read_files<Found: Default + Send + 'static>(
        &self,
        read: impl FnOnce(&Path, &DamageLog) -> Found + Send + 'static,
    ) -> Found {
        self.flush().await;
        // The guard moves into the read, which continues even if the caller goes away.
        let turn = self.reading.clone().lock_owned().await;
        let dir = self.dir.clone();
        let damage = self.damage.clone();
        let read = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            panics::catch(|| read(&dir, &damage)).unwrap_or_default()
        });
        read.await.unwrap_or_default()
    }
}

/// Fills in the member that has written the records.
fn name_member(history: &mut History, me: &str) {
    for delivery in history.history.iter_mut().flat_map(|alert| &mut alert.deliveries) {
        if delivery.member.is_empty() && delivery.state != DeliveryState::Done {
            delivery.member = me.into();
        }
    }
}

struct Writer {
    files: Files,
    activities: Files,
    values: Files,
    lost: Arc<AtomicU64>,
    is_failing: bool,
}

impl Writer {
    fn run(mut self, inbox: &Receiver<Job>) {
        while let Ok(first) = inbox.recv() {
            if !matches!(first, Job::Flush(_)) {
                // Sleeping, unlike a timed receive, spares senders the cost of waking this thread.
                thread::sleep(BATCH_TIME);
            }
            let mut updates = Vec::new();
            let mut flushed = Vec::new();
            for job in std::iter::once(first).chain(inbox.try_iter().take(MAX_QUEUED_UPDATES)) {
                match job {
                    Job::Record(update) => updates.push(update),
                    Job::Activity(activity) => append(&mut self.activities, &activity, &self.lost),
                    Job::Values(values) => append(&mut self.values, &values, &self.lost),
                    Job::Flush(written) => flushed.push(written),
                }
            }
            updates.iter().for_each(log);
            let mut lines = Vec::new();
            let mut count = 0;
            for record in records(&updates) {
                record.write_line(&mut lines);
                count += 1;
                if lines.len() >= self.files.batch() {
                    self.write(&lines, count);
                    lines = Vec::new();
                    count = 0;
                }
            }
            self.write(&lines, count);
        }
    }

    fn write(&mut self, lines: &[u8], count: u64) {
        if count == 0 {
            return;
        }
        let written = self.files.write(lines, clock::now());
        if let Err(error) = &written {
            self.lost.fetch_add(count, Ordering::Relaxed);
            if !self.is_failing {
                tracing::warn!(
                    service = "history", %error,
                    "failed to record alert history; alerts are still being sent"
                );
            }
        }
        self.is_failing = written.is_err();
    }
}

/// Writes one line of JSON, or counts it as lost.
fn append(files: &mut Files, value: &impl Serialize, lost: &AtomicU64) {
    let mut line = serde_json::to_vec(value).expect("plain data");
    line.push(b'\n');
    if files.write(&line, clock::now()).is_err() {
        lost.fetch_add(1, Ordering::Relaxed);
    }
}

/// Builds one record per alert. Most alerts are raised and sent within one batch, so this halves
/// the work and the space.
fn records(updates: &[AlertUpdate]) -> Vec<AlertRecord> {
    let mut records = Vec::<AlertRecord>::new();
    let mut index = BTreeMap::new();
    for update @ AlertUpdate { body, deliveries, .. } in updates {
        let at = *index.entry(Arc::as_ptr(body)).or_insert(records.len());
        match records.get_mut(at) {
            Some(record) => record.update(deliveries.clone()),
            None => records.push(update.record()),
        }
    }
    records
}

/// Logs a new alert with the same fields as the original Kapacitor, and each delivery that has an
/// outcome.
fn log(update: &AlertUpdate) {
    let body = &*update.body;
    let task = &body.data.task;
    let node = body.source.node();
    let id = &body.id;
    let level = body.level;
    if update.is_raised {
        tracing::debug!(
            service = "kapacitor", task_master = "main", %task, node, %level, %id,
            event_message = %body.message, "alert triggered"
        );
    }
    for delivery in update.deliveries.iter().filter(|delivery| !delivery.is_second_hand()) {
        let DeliveryRecord { topic, handler, attempts, reason, .. } = delivery;
        macro_rules! line {
            ($severity:ident, $text:literal) => {
                tracing::$severity!(
                    service = "kapacitor", task_master = "main", %task, node, %level, %id, %topic, %handler,
                    attempts, reason, $text
                )
            };
        }
        match delivery.state {
            DeliveryState::Sent => line!(debug, "alert sent"),
            DeliveryState::Refused => line!(error, "alert rejected by the receiver"),
            DeliveryState::GivenUp => line!(error, "gave up sending alert"),
            DeliveryState::Filtered => line!(debug, "alert filtered"),
            DeliveryState::Silenced => line!(debug, "alert silenced"),
            DeliveryState::Inhibited => line!(debug, "alert inhibited"),
            DeliveryState::Unhandled
            | DeliveryState::Published
            | DeliveryState::Unchanged
            | DeliveryState::Waiting
            | DeliveryState::Failing
            | DeliveryState::Done
            | DeliveryState::Unknown => {}
        }
    }
}
