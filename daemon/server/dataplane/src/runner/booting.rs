//! Counts the tasks that keep a starting member from being ready.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Counts the tasks that started with the member and do not have their state yet.
#[derive(Default)]
pub struct BootingTasks(Arc<AtomicUsize>);

/// Counts as one of the [`BootingTasks`] until it is dropped.
pub struct Booting(Arc<AtomicUsize>);

impl BootingTasks {
    pub fn add(&self) -> Booting {
        self.0.fetch_add(1, Ordering::SeqCst);
        Booting(Arc::clone(&self.0))
    }

    pub fn is_empty(&self) -> bool {
        self.0.load(Ordering::SeqCst) == 0
    }
}

impl Drop for Booting {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}
