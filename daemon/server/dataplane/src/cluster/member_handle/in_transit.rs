//! The changes to event states that were sent to the member, and that it has not handled yet.
//!
//! Tasks read states directly, without the member thread. A task must still see its own earlier
//! changes, so a read that one of them could affect goes through the mailbox, behind it.

use std::collections::hash_map::Entry;

use alert::Event;
use member::Input;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Counts the messages in transit, by the states that they may change.
#[derive(Debug, Default)]
pub(super) struct InTransit(Mutex<FxHashMap<Affected, usize>>);

/// The states that a message may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Affected {
    /// The hash of a topic and an id.
    One(u64),
    All,
}

impl Affected {
    pub(super) fn by_event(event: &Event) -> Self {
        Self::one(&event.topic, &event.body.id)
    }

    /// Returns `None` for an input that does not come from a task, or changes no state.
    pub(super) fn by_input(input: &Input) -> Option<Self> {
        match input {
            Input::Raise(event) => Some(Self::by_event(event)),
            Input::RestoreState { topic, id, .. } => Some(Self::one(topic, id)),
            Input::Offers(..)
            | Input::TaskStarted(_)
            | Input::TaskEdited(_)
            | Input::EndAlerts(_)
            | Input::TaskConfirmed(..)
            | Input::TaskStopped { .. } => Some(Self::All),
            _ => None,
        }
    }

    fn one(topic: &str, id: &str) -> Self {
        Self::One(xxh3_64_with_seed(id.as_bytes(), xxh3_64(topic.as_bytes())))
    }
}

impl InTransit {
    /// Call this before the messages are sent.
    pub(super) fn add(&self, messages: impl IntoIterator<Item = Affected>) {
        let mut counts = self.0.lock();
        for affected in messages {
            *counts.entry(affected).or_default() += 1;
        }
    }

    /// Call this after the member has handled the message.
    pub(super) fn remove(&self, affected: Affected) {
        if let Entry::Occupied(mut count) = self.0.lock().entry(affected) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }

    pub(super) fn may_change(&self, topic: &str, id: &str) -> bool {
        let counts = self.0.lock();
        counts.contains_key(&Affected::All) || counts.contains_key(&Affected::one(topic, id))
    }
}
