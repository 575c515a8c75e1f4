//! A disk: the definitions store, the journal and snapshots, plus writes that are not durable yet.

use std::collections::{BTreeMap, VecDeque};

use member::{StoreKey, Stored, Write, WriteNumber};
use model::Str;
use rand::rngs::StdRng;
use rand::{Rng, RngExt};

#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    rows: BTreeMap<StoreKey, Vec<u8>>,
    pub(crate) journal: Vec<Vec<u8>>,
    /// The snapshot of each task, and the version of the task.
    pub(crate) snapshots: BTreeMap<Str, (Vec<u8>, u64)>,
    /// The snapshots are from a clean shutdown.
    pub(crate) is_stopped: bool,
    tail: VecDeque<(WriteNumber, Write)>,
    /// A full disk makes no write durable.
    pub(crate) full: bool,
}

impl Disk {
    pub(crate) fn write(&mut self, number: WriteNumber, write: Write) {
        self.tail.push_back((number, write));
    }

    /// Makes the writes up to `number` durable.
    pub(crate) fn sync(&mut self, number: WriteNumber) {
        while let Some((_, write)) = self.tail.pop_front_if(|(at, _)| *at <= number) {
            match write {
                Write::Put(row, value) => {
                    self.rows.insert(row, value);
                }
                Write::Delete(row) => {
                    self.rows.remove(&row);
                }
                Write::Journal(record) => self.journal.push(record),
            }
        }
    }

    /// Makes all writes durable, as a clean shutdown does.
    pub(crate) fn flush(&mut self) {
        self.sync(WriteNumber(u64::MAX));
    }

    /// Copies the durable part.
    pub(crate) fn copy(&self) -> Self {
        Self { tail: VecDeque::new(), full: false, ..self.clone() }
    }

    /// Keeps a random prefix of the writes that were not durable. Torn records need no
    /// simulation, because the real journal detects them by their checksum.
    pub(crate) fn crash(&mut self, rng: &mut StdRng) {
        let kept = (rng.next_u64() % (self.tail.len() as u64 + 1)) as usize;
        self.tail.truncate(if rng.random() { kept } else { 0 });
        self.flush();
    }

    /// Returns the data that a starting process reads.
    pub(crate) fn stored(&self) -> Stored {
        Stored { rows: self.rows.clone().into_iter().collect(), journal: self.journal.clone() }
    }
}
