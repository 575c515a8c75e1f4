//! Limits a log message to once a minute, so that outsiders cannot flood the log.

use std::collections::BTreeMap;
use std::time::Duration;

const PERIOD: Duration = Duration::from_mins(1);

/// Keeps one entry per kind of message, so kinds must never come from a peer's input.
#[derive(Clone, Debug)]
pub struct LogRateLimit<K> {
    /// The time at which each kind may be logged again, and its count since it was last logged.
    kinds: BTreeMap<K, (Duration, u64)>,
}

impl<K: Ord> LogRateLimit<K> {
    pub const fn new() -> Self {
        Self { kinds: BTreeMap::new() }
    }

    /// Counts an occurrence. If it should be logged now, returns the number of occurrences since
    /// the last log line, including this one.
    pub fn note(&mut self, now: Duration, kind: K) -> Option<u64> {
        let (next, count) = self.kinds.entry(kind).or_default();
        *count += 1;
        if now < *next {
            return None;
        }
        *next = now + PERIOD;
        Some(std::mem::take(count))
    }
}

impl<K: Ord> Default for LogRateLimit<K> {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_is_logged_at_once_and_then_once_a_minute_with_its_count() {
        let mut log_rate_limit = LogRateLimit::new();
        let mut logged = Vec::new();
        for second in 0..=120 {
            for kind in ["key", "replay"] {
                if kind == "key" || second % 50 == 0 {
                    let count = log_rate_limit.note(Duration::from_secs(second), kind);
                    logged.extend(count.map(|count| (second, kind, count)));
                }
            }
        }
        assert_eq!(
            logged,
            [
                (0, "key", 1),
                (0, "replay", 1),
                (60, "key", 60),
                (100, "replay", 2),
                (120, "key", 60)
            ]
        );
    }
}
