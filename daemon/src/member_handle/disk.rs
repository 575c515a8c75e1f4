//! Makes the member's writes durable, in order and in batches. One thread takes all pending writes, stores
//! the rows and journal records, waits for the disk and reports the commit.
//!
//! A failed write is retried forever. Meanwhile the member and `/ready` report the error, and the member
//! accepts no more events.

mod compaction;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Duration;

use member::{Input, Write, WriteNumber};
use tokio::sync::oneshot;

use self::compaction::Compaction;
use super::MemberHandle;
use crate::fault;
use crate::health::DiskHealth;
use crate::store::journal::RECORD_LIMIT;
use crate::store::{Change, Store};

/// The kind of the member's records in the journal.
pub(crate) const RECORD_KIND: u8 = 1;

/// The member stops accepting events while this many bytes of writes are pending.
const MAX_PENDING: usize = 8 << 20;

/// Maximum bytes per journal append. After a full disk, the backlog can be much larger.
const MAX_APPEND: usize = 16 << 20;

/// Delay before retrying a failed write.
const RETRY: Duration = Duration::from_millis(200);

/// The member thread's handle on the disk thread.
pub(crate) struct Disk {
    waiting: Vec<(WriteNumber, Write)>,
    batches: Sender<Vec<(WriteNumber, Write)>>,
    member: MemberHandle,
}

impl Disk {
    pub(crate) fn start(store: Arc<Store>, member: MemberHandle, health: Arc<DiskHealth>) -> Self {
        let (batches, inbox) = channel();
        let compaction = Compaction::default();
        let writer = Writer { store, member: member.clone(), health, compaction, rewriting: None };
        thread::Builder::new()
            .name("disk".to_owned())
            .spawn(move || writer.run(&inbox))
            .expect("a thread can be started at start-up");
        Self { waiting: Vec::new(), batches, member }
    }

    /// Adds a write to the current round.
    pub(crate) fn write(&mut self, number: WriteNumber, write: Write) {
        self.member.load.writes.fetch_add(weight(&write), Ordering::Relaxed);
        self.waiting.push((number, write));
    }

    /// Sends the current round's writes to the thread.
    pub(crate) fn flush(&mut self) {
        if !self.waiting.is_empty() {
            let _ = self.batches.send(std::mem::take(&mut self.waiting));
        }
    }

    /// True while the disk keeps up.
    pub(crate) fn has_room(&self) -> bool {
        self.member.load.writes.load(Ordering::Relaxed) < MAX_PENDING
    }
}

fn weight(write: &Write) -> usize {
    64 + match write {
        Write::Put(row, value) => row.key.len() + value.len(),
        Write::Delete(row) => row.key.len(),
        Write::Journal(record) => record.len(),
    }
}

struct Writer {
    store: Arc<Store>,
    member: MemberHandle,
    health: Arc<DiskHealth>,
    compaction: Compaction,
    /// The segment whose live records the member is rewriting.
    rewriting: Option<(crate::store::journal::SegmentId, oneshot::Receiver<bool>)>,
}

impl Writer {
    fn run(mut self, inbox: &Receiver<Vec<(WriteNumber, Write)>>) {
        self.store.journal().prepare();
        while let Ok(mut batch) = inbox.recv() {
            batch.extend(inbox.try_iter().flatten());
            let bytes = batch.iter().map(|(_, write)| weight(write)).sum();
            let highest = batch.last().map(|(number, _)| *number).unwrap_or_default();
            let commit = fault::commit(&batch);
            self.persist(batch);
            commit.durable();
            self.member.load.writes.fetch_sub(bytes, Ordering::Relaxed);
            self.member.tell(Input::Committed(highest));
            self.store.journal().prepare();
            self.compact();
        }
    }

    /// Writes a batch in order and returns when all of it is durable.
    fn persist(&self, batch: Vec<(WriteNumber, Write)>) {
        let (mut changes, mut records, mut bytes) = (Vec::new(), Vec::new(), 0);
        for (_, write) in batch {
            match write {
                Write::Put(row, value) => {
                    self.append(&mut records);
                    changes.push(Change::Put { table: row.table, key: row.key, value });
                }
                Write::Delete(row) => {
                    self.append(&mut records);
                    changes.push(Change::Delete { table: row.table, key: row.key });
                }
                Write::Journal(record) if record.len() > RECORD_LIMIT => self.refuse(&record),
                Write::Journal(record) => {
                    self.put(&mut changes);
                    if bytes + record.len() > MAX_APPEND {
                        self.append(&mut records);
                        bytes = 0;
                    }
                    bytes += record.len();
                    records.push(record);
                }
            }
        }
        self.append(&mut records);
        self.put(&mut changes);
    }

    /// Counts and logs a record that is too large for the journal. Retrying it would block all later writes.
    fn refuse(&self, record: &[u8]) {
        if let Err(error) = self.store.journal().append([(RECORD_KIND, record)]) {
            tracing::error!(service = "storage", %error, "a record was not saved and will be lost at the next restart");
        }
    }

    fn append(&self, records: &mut Vec<Vec<u8>>) {
        if records.is_empty() {
            return;
        }
        self.until_done(|| {
            let all = records.iter().map(|r| (RECORD_KIND, r.as_slice()));
            self.store.journal().append(all).map_err(|e| e.to_string())
        });
        records.clear();
    }

    fn put(&self, changes: &mut Vec<Change>) {
        if changes.is_empty() {
            return;
        }
        self.until_done(|| self.store.write(changes).map_err(|e| e.to_string()));
        changes.clear();
    }

    /// Retries until the write succeeds, and reports failure and recovery.
    fn until_done<T>(&self, mut attempt: impl FnMut() -> Result<T, String>) -> T {
        loop {
            match attempt() {
                Ok(value) => {
                    if self.health.set(None) {
                        tracing::info!(service = "storage", "disk writes are succeeding again");
                        self.member.tell(Input::Disk(None));
                    }
                    return value;
                }
                Err(reason) => {
                    if self.health.set(Some(reason.clone())) {
                        tracing::error!(service = "storage", error = %reason, "failed to write to the disk, retrying");
                        self.member.tell(Input::Disk(Some(reason)));
                    }
                    thread::sleep(RETRY);
                }
            }
        }
    }

    /// Has the member rewrite the live records of the oldest segment, then deletes the segment.
    fn compact(&mut self) {
        if let Some((segment, done)) = &mut self.rewriting {
            match done.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => return,
                Ok(true) => {
                    if let Err(error) = self.store.journal().drop_through(*segment) {
                        tracing::warn!(service = "storage", %error, "failed to drop a segment");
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
