//! Polls a file for changes.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;

/// Polling interval. A change counts once two polls in a row see the same content, so that a partly
/// written file is not used.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A file, its content at the last poll, and the content that was last reported.
pub struct Watched {
    path: Option<PathBuf>,
    reported: Option<Seen>,
    last: Option<Seen>,
}

type Seen = Result<Vec<u8>, ErrorKind>;

impl Watched {
    /// The initial content counts as a change, because the file may have changed since the
    /// configuration was loaded.
    pub fn new(path: Option<&PathBuf>) -> Self {
        Self { path: path.cloned(), reported: None, last: None }
    }

    /// Returns the path if the content has changed and is stable. A file that has become unreadable
    /// also counts as changed, so that the caller reports the error.
    pub fn changed(&mut self) -> Option<PathBuf> {
        let path = self.path.as_ref()?;
        let seen = Some(std::fs::read(path).map_err(|error| error.kind()));
        let stable = seen == self.last;
        self.last.clone_from(&seen);
        if !stable || seen == self.reported {
            return None;
        }
        self.reported = seen;
        Some(path.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_reported_once_the_file_is_stable() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("keys");
        std::fs::write(&path, "a").expect("written");
        let mut watched = Watched::new(Some(&path));
        assert_eq!(watched.changed(), None, "seen once");
        std::fs::write(&path, "").expect("written");
        assert_eq!(watched.changed(), None, "seen once");
        std::fs::write(&path, "b").expect("written");
        assert_eq!(watched.changed(), None, "it goes on changing");
        assert_eq!(watched.changed(), Some(path.clone()));
        assert_eq!(watched.changed(), None, "taken");
        std::fs::remove_file(&path).expect("removed");
        assert_eq!((watched.changed(), watched.changed()), (None, Some(path)), "it is gone");
        assert_eq!(watched.changed(), None, "already reported");
    }
}
