//! Counts the tasks that started with the member and do not have their state yet. The member is not ready before they do.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

#[derive(Default)]
pub(super) struct BootingTasks(Arc<AtomicUsize>);

/// Counts as one of the [`BootingTasks`] until it is dropped.
pub(super) struct Booting(Arc<AtomicUsize>);

impl BootingTasks {
    pub(super) fn add(&self) -> Booting {
        self.0.fetch_add(1, Ordering::SeqCst);
        Booting(Arc::clone(&self.0))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.load(Ordering::SeqCst) == 0
    }
}

impl Drop for Booting {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}
