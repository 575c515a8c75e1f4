//! Makes the member's writes durable, in order and in batches. One thread takes all pending writes,
//! stores the rows and journal records, waits for the disk and reports the commit.
//!
//! A failed write is retried forever. While writes fail or hang, the member and `/ready` report
//! that, and the member accepts events only until [`MAX_PENDING`] is reached.
//!
//! There is one exception to the order. The journal has space reserved, and the database doesn't,
//! so journal records are written even while earlier rows fail. Otherwise, one change on a full
//! disk would keep all later alerts off the disk. Such records are not reported as committed until
//! the rows are.

mod compaction;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use member::{Input, Write, WriteNumber};
use platform::store::disk_health::{DISK_WAIT, DiskHealth};
use platform::store::journal::RECORD_LIMIT;
use platform::store::{Change, Store};
use platform::system::{clock, fault_injection};
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use self::compaction::Compaction;
use super::MemberHandle;

/// The kind of the member's records in the journal.
pub const RECORD_KIND: u8 = 1;

/// The member stops accepting events while this many bytes of writes are pending.
const MAX_PENDING: usize = 8 << 20;

/// Maximum bytes per journal append. After a full disk, far more than this may be pending.
const MAX_APPEND: usize = 16 << 20;

/// Delay before retrying a failed write.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// How often the thread checks that the store's files are still in place.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The writes of one round of the member, and the time at which the round ended.
type Round = (Vec<(WriteNumber, Write)>, Duration);

/// The member thread's handle on the disk thread.
pub struct Disk {
    waiting: Vec<(WriteNumber, Write)>,
    batches: Sender<Round>,
    member: MemberHandle,
    /// The end of the last round that had writes.
    sent_until: Duration,
    /// The end of the last round whose writes survive a crash of the process.
    written_until: watch::Receiver<Duration>,
}

impl Disk {
    pub fn start(store: Arc<Store>, member: MemberHandle, health: Arc<DiskHealth>) -> Self {
        let (disk, writer, inbox) = Self::new(store, member, health);
        thread::Builder::new()
            .name("disk".to_owned())
            .spawn(move || writer.run(&inbox))
            .expect("a thread can be started at start-up");
        disk
    }

    fn new(
        store: Arc<Store>,
        member: MemberHandle,
        health: Arc<DiskHealth>,
    ) -> (Self, Writer, Receiver<Round>) {
        let (batches, inbox) = channel();
        let (written, written_until) = watch::channel(Duration::ZERO);
        let writer = Writer {
            store,
            member: member.clone(),
            health,
            written,
            rows: UnsavedRows::default(),
            received: WriteNumber::default(),
            committed: WriteNumber::default(),
            compaction: Compaction::default(),
            rewriting: None,
        };
        let sent_until = Duration::ZERO;
        (Self { waiting: Vec::new(), batches, member, sent_until, written_until }, writer, inbox)
    }

    /// Logs when writes begin to fail or hang and when they recover, and tells the member. Runs
    /// forever.
    pub async fn report_trouble(health: Arc<DiskHealth>, member: MemberHandle) {
        let report = |trouble: Option<String>| {
            if let Some(error) = &trouble {
                tracing::error!(service = "storage", %error, "failed to write to disk, retrying");
            } else {
                tracing::info!(service = "storage", "disk writes are succeeding again");
            }
            member.tell(Input::Disk(trouble));
        };
        health.watch(report).await;
    }

    /// Adds a write to the current round.
    pub fn write(&mut self, number: WriteNumber, write: Write) {
        self.member.load.writes.fetch_add(size_in_memory(&write), Ordering::Relaxed);
        self.waiting.push((number, write));
    }

    /// Sends the current round's writes to the thread.
    pub fn flush(&mut self) {
        if !self.waiting.is_empty() {
            self.sent_until = clock::elapsed();
            let _ = self.batches.send((std::mem::take(&mut self.waiting), self.sent_until));
        }
    }

    /// Waits until the writes that the member had made at `time` survive a crash of the process,
    /// but no longer than [`DISK_WAIT`] after that time. Call it after [`Self::flush`].
    pub fn written(&self, time: Duration) -> impl Future<Output = ()> + use<> {
        let needed = time.min(self.sent_until);
        let mut written_until = self.written_until.clone();
        async move {
            let left = (needed + DISK_WAIT).saturating_sub(clock::elapsed());
            let _ = timeout(left, written_until.wait_for(|until| *until >= needed)).await;
        }
    }

    /// True while the disk keeps up.
    pub fn has_room(&self) -> bool {
        self.member.load.writes.load(Ordering::Relaxed) < MAX_PENDING
    }
}

fn size_in_memory(write: &Write) -> usize {
    64 + match write {
        Write::Put(row, value) => row.key.len() + value.len(),
        Write::Delete(row) => row.key.len(),
        Write::Journal(record) => record.len(),
    }
}

/// The rows that are not durable yet. Between batches, there are only some after an error.
#[derive(Default)]
struct UnsavedRows {
    changes: Vec<Change>,
    /// Their share of the pending bytes.
    bytes: usize,
    /// Why the last attempt failed. New rows then wait for the next attempt.
    error: Option<String>,
    /// The time of the next attempt. Without rows, it only checks the store's files.
    next_attempt: Duration,
}

struct Writer {
    store: Arc<Store>,
    member: MemberHandle,
    health: Arc<DiskHealth>,
    /// See [`Disk::written_until`].
    written: watch::Sender<Duration>,
    rows: UnsavedRows,
    /// The latest write that has reached this thread.
    received: WriteNumber,
    /// All writes up to this one are durable.
    committed: WriteNumber,
    compaction: Compaction,
    /// The segment whose live records the member is rewriting.
    rewriting: Option<(platform::store::journal::SegmentId, oneshot::Receiver<bool>)>,
}

impl Writer {
    fn run(mut self, inbox: &Receiver<Round>) {
        let health = self.health.clone();
        health.time(|| self.store.journal().prepare());
        loop {
            match inbox.recv_timeout(self.rows.next_attempt.saturating_sub(clock::elapsed())) {
                Ok(round) => self.write_rounds(round, inbox),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }

            if clock::elapsed() >= self.rows.next_attempt {
                self.attempt_rows();
                if self.committed < self.received {
                    self.report_commit();
                }
            }
        }
    }

    /// Writes a round, and all others that are waiting, as one batch.
    fn write_rounds(&mut self, (mut batch, mut until): Round, inbox: &Receiver<Round>) {
        for (writes, end) in inbox.try_iter() {
            batch.extend(writes);
            until = end;
        }
        self.received = batch.last().map_or(self.received, |(number, _)| *number);

        let health = self.health.clone();
        let commit = health.time(|| fault_injection::commit(&batch));
        let written = self.written.clone();
        self.persist(batch, &|| {
            written.send_replace(until);
        });
        commit.durable();
        self.report_commit();

        health.time(|| self.store.journal().prepare());
        // A rewrite can't complete while rows fail, and repeating it would fill the journal.
        if self.rows.error.is_none() {
            health.time(|| self.compact());
        }
    }

    /// Tells the member which writes are durable. Even if there are no new ones, that makes it
    /// notice the room for more events.
    fn report_commit(&mut self) {
        if self.rows.changes.is_empty() {
            self.committed = self.received;
        }
        self.member.tell(Input::Committed(self.committed));
    }

    /// Writes a batch in order, and returns when all of it is durable, except for rows that fail.
    /// Calls `written` as soon as that much survives a crash of the process.
    fn persist(&mut self, batch: Vec<(WriteNumber, Write)>, written: &dyn Fn()) {
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut released = 0;
        for (_, write) in batch {
            let size = size_in_memory(&write);
            let change = match write {
                Write::Put(row, value) => Change::Put { table: row.table, key: row.key, value },
                Write::Delete(row) => Change::Delete { table: row.table, key: row.key },
                Write::Journal(record) if record.len() > RECORD_LIMIT => {
                    self.refuse(&record);
                    released += size;
                    continue;
                }
                Write::Journal(record) => {
                    self.put();
                    if bytes + record.len() > MAX_APPEND {
                        self.append(&mut records, &|| {});
                        bytes = 0;
                    }
                    bytes += record.len();
                    records.push(record);
                    released += size;
                    continue;
                }
            };
            self.append(&mut records, &|| {});
            self.rows.changes.push(change);
            self.rows.bytes += size;
        }
        if records.is_empty() {
            self.put();
            written();
        } else {
            self.append(&mut records, written);
        }
        self.member.load.writes.fetch_sub(released, Ordering::Relaxed);
    }

    /// Counts and logs a record that is too large for the journal. Retrying it would block all
    /// later writes.
    fn refuse(&self, record: &[u8]) {
        if let Err(error) = self.store.journal().append([(RECORD_KIND, record)]) {
            tracing::error!(service = "storage", %error, "a record was not saved and will be lost at the next restart");
        }
    }

    /// Retries until the records are durable, and records failure and recovery.
    fn append(&self, records: &mut Vec<Vec<u8>>, written: &dyn Fn()) {
        while !records.is_empty() {
            let all = records.iter().map(|r| (RECORD_KIND, r.as_slice()));
            match self.health.time(|| self.store.journal().append_and_notify(all, written)) {
                Ok(_) => {
                    records.clear();
                    self.health.set_error(self.rows.error.clone());
                }
                Err(error) => {
                    let missing = self.health.time(|| self.store.check_files()).err();
                    let why = missing.map_or_else(|| error.to_string(), |file| file.to_string());
                    self.health.set_error(Some(why));
                    thread::sleep(RETRY_DELAY);
                }
            }
        }
    }

    /// Stores the new rows, unless they have to wait for the retry of earlier ones.
    fn put(&mut self) {
        if !self.rows.changes.is_empty() && self.rows.error.is_none() {
            self.attempt_rows();
        }
    }

    /// Checks the store's files and stores the unsaved rows, once. Records failure and recovery.
    fn attempt_rows(&mut self) {
        let result = self.health.time(|| {
            self.store.check_files().map_err(|file| file.to_string())?;
            if self.rows.changes.is_empty() {
                return Ok(());
            }
            self.store.write(&self.rows.changes).map_err(|error| error.to_string())
        });
        match result {
            Ok(()) => {
                self.member.load.writes.fetch_sub(self.rows.bytes, Ordering::Relaxed);
                let next_attempt = clock::elapsed() + CHECK_INTERVAL;
                self.rows = UnsavedRows { next_attempt, ..UnsavedRows::default() };
            }
            Err(error) => {
                self.rows.error = Some(error);
                self.rows.next_attempt = clock::elapsed() + RETRY_DELAY;
            }
        }
        self.health.set_error(self.rows.error.clone());
    }

    /// Has the member rewrite the live records of the oldest segment, then deletes the segment.
    fn compact(&mut self) {
        if let Some((segment, done)) = &mut self.rewriting {
            match done.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => return,
                Ok(true) => {
                    if let Err(error) = self.store.journal().drop_through(*segment) {
                        tracing::warn!(service = "storage", %error, "failed to delete a segment");
                    }
                }
                Ok(false) | Err(oneshot::error::TryRecvError::Closed) => {}
            }
            self.rewriting = None;
        }
        if !self.compaction.is_due(&self.store.journal().sealed()) {
            return;
        }
        match self.store.journal().oldest() {
            Ok(Some((segment, records))) => {
                let records = records.into_iter().map(|(_, record)| record).collect();
                self.rewriting = Some((segment, self.member.rewrite(records)));
            }
            Ok(None) => {}
            Err(error) => tracing::warn!(service = "storage", %error, "failed to read a segment"),
        }
    }
}

#[cfg(test)]
mod tests;
