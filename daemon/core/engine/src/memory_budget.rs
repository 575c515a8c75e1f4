//! The memory that the tasks of a member share for their state.
//!
//! Half of the limit is divided evenly, and a task within that *share* is never restricted. For the
//! others, the [`Pressure`] rises with the memory that all tasks take together.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

/// What a task has to do about its memory. Each level includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pressure {
    #[default]
    None,
    /// The task notes when each group last had data.
    Track,
    /// The task forgets idle groups.
    Forget,
    /// The task refuses new groups. The rest of the limit lets the known ones grow.
    Refuse,
}

/// The percentage of the limit at which each level begins, the highest first.
const LEVELS: [(usize, Pressure); 3] =
    [(85, Pressure::Refuse), (70, Pressure::Forget), (50, Pressure::Track)];

/// A limit for the state of several tasks, and what they have taken of it.
#[derive(Debug)]
pub struct Budget {
    limit: usize,
    /// The sum of all accounts.
    used: AtomicUsize,
    accounts: AtomicUsize,
    is_process_full: AtomicBool,
}

impl Budget {
    /// `limit` is in bytes.
    pub fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, used: 0.into(), accounts: 0.into(), is_process_full: false.into() })
    }

    pub fn limit(&self) -> usize {
        self.limit
    }

    /// The bytes that the tasks took when they were measured, and an estimate of their growth.
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// While the process as a whole is short of memory, tasks act as if the budget were spent.
    pub fn set_process_full(&self, is_full: bool) {
        self.is_process_full.store(is_full, Relaxed);
    }

    /// The bytes that each task may take in any case.
    pub fn share(&self) -> usize {
        self.limit / 2 / self.accounts.load(Relaxed).max(1)
    }

    /// True if the tasks that are over their share have to act.
    pub fn is_short(&self) -> bool {
        self.pressure() > Pressure::None
    }

    fn pressure(&self) -> Pressure {
        if self.is_process_full.load(Relaxed) {
            return Pressure::Refuse;
        }
        let used = self.used();
        let reached = LEVELS.iter().find(|(percent, _)| used >= self.limit / 100 * percent);
        reached.map_or(Pressure::None, |(_, pressure)| *pressure)
    }
}

/// The part of a budget that one task has taken. Dropping the account frees that part.
///
/// Measuring visits every group. In between, the account follows a rough size that is cheap to get.
pub(crate) struct Account {
    pub(crate) budget: Arc<Budget>,
    bytes: Cell<usize>,
    /// The result of the last measurement, and the rough size at that time.
    measured: Cell<usize>,
    rough_when_measured: Cell<usize>,
    sharing: Sharing,
}

/// A token that each snapshot holds. A snapshot shares values with its task, so measurements of the
/// task are too low while a token is out.
#[derive(Clone, Default)]
pub(crate) struct Sharing(Arc<()>);

impl Account {
    pub(crate) fn open(budget: Arc<Budget>) -> Self {
        budget.accounts.fetch_add(1, Relaxed);
        Self {
            budget,
            bytes: Cell::new(0),
            measured: Cell::new(0),
            rough_when_measured: Cell::new(0),
            sharing: Sharing::default(),
        }
    }

    pub(crate) fn sharing(&self) -> Sharing {
        self.sharing.clone()
    }

    pub(crate) fn pressure(&self) -> Pressure {
        match self.budget.pressure() {
            Pressure::None => Pressure::None,
            _ if self.bytes.get() <= self.budget.share() => Pressure::None,
            pressure => pressure,
        }
    }

    /// Charges the growth since the last measurement. Returns true if the task should be measured
    /// again, because that growth is a large part of the free memory.
    pub(crate) fn estimate(&self, rough: usize) -> bool {
        let growth = rough.saturating_sub(self.rough_when_measured.get());
        self.set(self.measured.get() + growth);
        let limit = self.budget.limit;
        growth > (limit.saturating_sub(self.budget.used()) / 8).max(limit / 64)
    }

    /// Replaces the estimate with a measurement.
    pub(crate) fn settle(&self, measured: usize, rough: usize) {
        let is_shared = Arc::strong_count(&self.sharing.0) > 1;
        self.set(if is_shared { measured.max(self.bytes.get()) } else { measured });
        self.measured.set(self.bytes.get());
        self.rough_when_measured.set(rough);
    }

    fn set(&self, bytes: usize) {
        let before = self.bytes.replace(bytes);
        if bytes > before {
            self.budget.used.fetch_add(bytes - before, Relaxed);
        } else if bytes < before {
            self.budget.used.fetch_sub(before - bytes, Relaxed);
        }
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        self.set(0);
        self.budget.accounts.fetch_sub(1, Relaxed);
    }
}
