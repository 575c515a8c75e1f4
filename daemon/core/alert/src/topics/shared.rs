//! Topics that one thread changes and other threads read, so that a task need not ask the member
//! for a state.

use std::ops::{Deref, DerefMut};
use std::sync::{Arc, PoisonError, RwLock};

use super::{EventState, Topics};
use crate::{DefaultId, Participant, Source};

/// The owner of the topics, which alone can change them. No write can be waiting while the owner
/// reads, so even a long read never blocks a [`TopicReader`].
#[derive(Debug)]
pub struct SharedTopics(Arc<RwLock<Topics>>);

/// Reads single states from another thread. It waits for at most one change.
#[derive(Clone, Debug)]
pub struct TopicReader(Arc<RwLock<Topics>>);

impl SharedTopics {
    pub fn new(topics: Topics) -> Self {
        Self(Arc::new(RwLock::new(topics)))
    }

    pub fn read(&self) -> impl Deref<Target = Topics> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes `&mut self`, so that the owner cannot deadlock with its own read.
    pub fn write(&mut self) -> impl DerefMut<Target = Topics> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn reader(&self) -> TopicReader {
        TopicReader(Arc::clone(&self.0))
    }
}

impl TopicReader {
    /// See [`Topics::state_of_rule`].
    pub fn state_of_rule(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&DefaultId>,
    ) -> Option<EventState> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).state_of_rule(topic, id, rule)
    }

    /// True if an alert in a topic inhibits this one, and its source `counts`.
    pub fn is_inhibited(&self, symptom: Participant<'_>, counts: impl Fn(&Source) -> bool) -> bool {
        let topics = self.0.read().unwrap_or_else(PoisonError::into_inner);
        topics.inhibiting_sources(symptom).any(counts)
    }
}
