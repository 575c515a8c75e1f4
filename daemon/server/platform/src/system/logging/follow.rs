//! Clients that follow the log over HTTP, each with its own filter.

use std::sync::atomic::{AtomicBool, Ordering};

use model::Time;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;
use tracing::Level;

use super::Format;
use super::line::{Line, level_name};

/// Lines buffered per follower. Further lines are dropped.
const MAX_BUFFERED_LINES: usize = 1_000;

/// Matches lines that have all of these fields.
#[derive(Debug)]
pub struct Filter(Vec<(String, String)>);

impl Filter {
    /// Takes field names and values. `msg` is the message. A `lvl` that ends with `+` also matches
    /// higher levels.
    pub fn new(fields: Vec<(String, String)>) -> Self {
        Self(fields)
    }

    fn passes(&self, line: &Line) -> bool {
        self.0.iter().all(|(name, wanted)| match name.as_str() {
            "lvl" => has_level(line.level(), wanted),
            name => line.get(name) == Some(wanted),
        })
    }
}

fn has_level(level: Level, wanted: &str) -> bool {
    let Some(least) = wanted.strip_suffix('+') else { return level_name(level) == wanted };
    // More serious levels are smaller.
    let all = [Level::ERROR, Level::WARN, Level::INFO, Level::DEBUG];
    all.into_iter().find(|l| level_name(*l) == least).is_some_and(|least| level <= least)
}

struct Follower {
    format: Format,
    filter: Filter,
    lines: mpsc::Sender<String>,
}

#[derive(Default)]
pub(super) struct Followers {
    all: Mutex<Vec<Follower>>,
    is_active: AtomicBool,
}

impl Followers {
    pub(super) fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Relaxed)
    }

    pub(super) fn add(&self, format: Format, filter: Filter) -> mpsc::Receiver<String> {
        let (lines, receiver) = mpsc::channel(MAX_BUFFERED_LINES);
        let mut all = self.all.lock();
        all.push(Follower { format, filter, lines });
        self.is_active.store(true, Ordering::Relaxed);
        receiver
    }

    /// Sends a line to the matching followers. Returns false if no followers are left.
    pub(super) fn give(&self, line: &Line, now: Time) -> bool {
        let mut all = self.all.lock();
        all.retain(|follower| {
            if !follower.filter.passes(line) {
                return !follower.lines.is_closed();
            }
            let sent = follower.lines.try_send(line.render(follower.format, now));
            !matches!(sent, Err(TrySendError::Closed(_)))
        });
        self.is_active.store(!all.is_empty(), Ordering::Relaxed);
        !all.is_empty()
    }

    pub(super) fn clear(&self) {
        self.all.lock().clear();
    }
}
