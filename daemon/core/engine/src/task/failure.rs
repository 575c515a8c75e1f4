//! Detects nodes that fail on every message, such as one with a misspelt field name.

use std::fmt;
use std::time::Duration;

use model::{Str, Time};
use serde::{Deserialize, Serialize};

use super::Task;

/// A node that has worked before is reported only after failing for this long, because points need
/// not all have the same fields.
const LASTING: Duration = Duration::from_mins(10);

/// An error of a running node. Displays as `line 6: TEXT`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeError {
    /// The line of the script, counted from 1; 0 if it is unknown.
    pub line: u32,
    pub text: String,
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&self.text),
            line => write!(f, "line {line}: {}", self.text),
        }
    }
}

/// A node that fails on every message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub node: Str,
    /// The number of consecutive messages that failed.
    pub messages: u64,
    /// The last error.
    pub error: NodeError,
    /// The wall-clock time of the last error.
    pub at: Time,
}

/// The latest run of consecutive failed messages in a node. Messages are numbered from 1.
#[derive(Debug, Default)]
pub(crate) struct FailedMessages {
    first: u64,
    last: u64,
    since: Time,
    until: Time,
    /// The last error that was logged.
    pub(crate) error: NodeError,
}

impl FailedMessages {
    pub(crate) fn add(&mut self, number: u64, now: Time) {
        if self.last == 0 || number > self.last + 1 {
            self.first = number;
            self.since = now;
        }
        self.last = number;
        self.until = now;
    }

    /// The last logged error, if the message with this number was the last to fail.
    pub(crate) fn error_of(&self, number: u64) -> Option<&NodeError> {
        (self.last == number).then_some(&self.error)
    }

    pub(super) fn last_error(&self) -> Option<(Time, NodeError)> {
        (!self.error.text.is_empty()).then(|| (self.until, self.error.clone()))
    }

    /// Returns the length of the run if the node fails on every message. `done` is the number of
    /// its last message.
    fn count(&self, done: u64) -> Option<u64> {
        let is_lasting = self.first == 1 || self.until.since(self.since).to_std() >= LASTING;
        (done > 0 && self.last == done && is_lasting).then(|| self.last - self.first + 1)
    }

    pub(crate) fn failure(&self, node: &Str, done: u64) -> Option<Failure> {
        let messages = self.count(done)?;
        Some(Failure { node: node.clone(), messages, error: self.error.clone(), at: self.until })
    }
}

impl Task {
    /// Returns the first node that fails on every message, ignoring those with `.quiet()`.
    pub fn failure(&self) -> Option<Failure> {
        self.graph.slots.iter().find_map(|slot| {
            let info = &slot.info;
            let failure =
                info.failed.as_ref().and_then(|failed| failed.failure(&info.name, info.done()));
            failure.or_else(|| slot.node.failure(&info.name))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_fails_on_every_message_since_its_start_or_for_long() {
        let minute = |minute: i64| Time(minute * 60_000_000_000);
        // The failed messages, one minute apart, and the total number of messages.
        for (failed, done, expect) in [
            (vec![], 0, None),
            (vec![], 5, None),
            (vec![1], 1, Some(1)),
            (vec![1, 1, 2, 3], 3, Some(3)),
            (vec![1, 2, 3], 4, None),
            (vec![1, 3], 3, None),
            ((2..=11).collect(), 11, None),
            ((2..=12).collect(), 12, Some(11)),
            ((2..=12).collect(), 13, None),
        ] {
            let mut all = FailedMessages::default();
            for number in &failed {
                all.add(*number, minute(*number as i64));
            }
            assert_eq!(all.count(done), expect, "{failed:?} of {done}");
        }
    }
}
