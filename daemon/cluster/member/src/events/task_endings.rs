//! The alerts that were ended by an edit or a deletion of their task, and not because they're over.
//!
//! The next version of the task may raise such an alert again from the same data: a query such as
//! `last()` returns the same time again. That event must not count as older than the ending. The
//! topics can't tell, because an anonymous one drops its recoveries when its task stops.

use std::collections::BTreeMap;

use alert::Position;
use model::Str;
use rpc::RowKey;

use super::state_index::row_key;
use crate::input::Ending;

/// Begins the reason of every such ending, also on members of earlier releases.
const REASON_PREFIX: &str = "the task ";

/// Maximum number of endings that are remembered.
const MAX_ENDINGS: usize = 200_000;

impl Ending {
    /// The reason for a change of a task, which `what` describes, as in `was deleted`.
    pub fn task_change(task: &str, what: &str) -> String {
        format!("{REASON_PREFIX}{task} {what}")
    }
}

/// The position of each ending that is still the last event of its alert.
#[derive(Default)]
pub(super) struct TaskEndings(BTreeMap<RowKey, Position>);

impl TaskEndings {
    /// Call this for each new state.
    pub(super) fn observe(
        &mut self,
        topic: &str,
        id: &str,
        position: Position,
        why_ended: Option<&Str>,
    ) {
        if why_ended.is_some_and(|why| why.starts_with(REASON_PREFIX)) {
            if self.0.len() >= MAX_ENDINGS {
                self.0.pop_first();
            }
            self.0.insert(row_key(topic, id), position);
        } else if self.position(topic, id).is_some_and(|ended| ended < position) {
            self.0.remove(&row_key(topic, id));
        }
    }

    pub(super) fn position(&self, topic: &str, id: &str) -> Option<Position> {
        if self.0.is_empty() {
            return None;
        }
        self.0.get(&row_key(topic, id)).copied()
    }
}
