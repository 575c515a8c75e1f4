//! Damage that costs some data, but lets the member run. It is logged, and listed as a problem.

use std::fmt;
use std::path::PathBuf;

use model::Time;

use super::journal::LOST;
use crate::system::clock;

/// A file or directory that has lost data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedFile {
    pub path: PathBuf,
    pub lost: Lost,
    pub noticed: Time,
}

/// What was lost, and how many of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lost {
    /// The whole database, which was missing when the member started.
    Database,
    /// The whole journal, likewise.
    Journal,
    /// The newest commits of the database.
    Commits(u64),
    /// The newest records of the journal.
    JournalRecords(u64),
    /// Lines of a history file. There may be more, because a query reads only what it needs.
    HistoryLines(u64),
}

impl DamagedFile {
    /// Logs damage that was just found.
    pub fn report(path: PathBuf, lost: Lost) -> Self {
        let damaged = Self { path, lost, noticed: clock::now() };
        let service = match lost {
            Lost::Database | Lost::Journal | Lost::Commits(_) | Lost::JournalRecords(_) => {
                "storage"
            }
            Lost::HistoryLines(_) => "history",
        };
        tracing::warn!(service, "{damaged}; {}", damaged.remedy());
        damaged
    }

    pub fn remedy(&self) -> &'static str {
        match self.lost {
            Lost::Database => {
                "in a cluster, the other members restore shared definitions automatically; \
                 otherwise, restore a backup (see docs/backups.md)"
            }
            Lost::Commits(_) => {
                "check the disk, and repeat the last change that was made before the restart if \
                 it's missing; other members restore shared definitions automatically"
            }
            Lost::Journal | Lost::JournalRecords(_) => {
                "check the disk, and compare your open incidents with `kapacitor list alerts`; \
                 other members restore alert levels automatically"
            }
            Lost::HistoryLines(_) => "check the disk; the lost records can't be restored",
        }
    }
}

impl fmt::Display for DamagedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counted = |count: u64, noun: &str| match count {
            1 => format!("1 {noun}"),
            _ => format!("{count} {noun}s"),
        };
        let path = self.path.display();
        match self.lost {
            Lost::Database => write!(
                f,
                "the database is missing from {path}, so this member has started without its \
                 definitions, silences and users"
            ),
            Lost::Journal => write!(f, "the journal is missing from {path}: {LOST}"),
            Lost::Commits(count) => write!(
                f,
                "{path} is damaged: it has lost {} at its end, so the latest confirmed change may \
                 have been undone",
                counted(count, "commit")
            ),
            Lost::JournalRecords(count) => write!(
                f,
                "{path} is damaged: it has lost {} at its end, so the latest alerts may be \
                 repeated or never recover",
                counted(count, "record")
            ),
            Lost::HistoryLines(count) => write!(
                f,
                "{path} is damaged: at least {} can't be read, so the alert history may be \
                 incomplete",
                counted(count, "line")
            ),
        }
    }
}
