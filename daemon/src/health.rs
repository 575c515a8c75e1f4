//! Tracks failures to write to the disk.

use parking_lot::Mutex;

/// The result of the last write, shown in `/ready` and in metrics.
#[derive(Debug, Default)]
pub(crate) struct DiskHealth(Mutex<Option<String>>);

impl DiskHealth {
    /// The error, while writes fail.
    pub(crate) fn trouble(&self) -> Option<String> {
        self.0.lock().clone()
    }

    /// Records a result. Returns true if writes have just started or stopped failing.
    pub(crate) fn set(&self, trouble: Option<String>) -> bool {
        let mut known = self.0.lock();
        let news = known.is_some() != trouble.is_some();
        *known = trouble;
        news
    }
}
