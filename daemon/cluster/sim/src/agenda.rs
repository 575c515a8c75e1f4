//! A queue of future events, ordered by time. Events of the same time keep their order.

use std::collections::BTreeMap;
use std::time::Duration;

pub(crate) struct Agenda<T> {
    /// Items are boxed because the map moves them often.
    items: BTreeMap<(Duration, u64), Box<T>>,
    added: u64,
}

impl<T> Agenda<T> {
    pub(crate) fn new() -> Self {
        Self { items: BTreeMap::new(), added: 0 }
    }

    pub(crate) fn add(&mut self, at: Duration, item: T) {
        self.added += 1;
        self.items.insert((at, self.added), Box::new(item));
    }

    /// Removes the first item if it is due by `until`.
    pub(crate) fn pop(&mut self, until: Duration) -> Option<(Duration, T)> {
        let first = self.items.first_entry()?;
        let (at, _) = *first.key();
        if until < at {
            return None;
        }
        Some((at, *first.remove()))
    }
}
