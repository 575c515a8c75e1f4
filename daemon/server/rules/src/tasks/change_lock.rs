//! Lets changes to tasks and templates happen one at a time, and none once the member stops.

use tokio::sync::{Semaphore, SemaphorePermit};

pub(super) struct ChangeLock(Semaphore);

/// No other change happens while this is held.
pub(crate) type Changing<'a> = SemaphorePermit<'a>;

impl Default for ChangeLock {
    fn default() -> Self {
        Self(Semaphore::new(1))
    }
}

impl ChangeLock {
    /// Never returns once the lock is closed.
    pub(super) async fn lock(&self) -> Changing<'_> {
        match self.0.acquire().await {
            Ok(changing) => changing,
            Err(_closed) => std::future::pending().await,
        }
    }

    /// Waits for the changes that came earlier, and prevents all later ones.
    pub(super) async fn close(&self) {
        let _changing = self.lock().await;
        self.0.close();
    }
}
