//! Tells an alert node whether an alert of any task inhibits one of its own.
//!
//! [`alert::Inhibitions`] has the rule. Causes are known from two places. The topics have them even
//! if their task is reloaded or disabled. The running nodes know of each change before the topics
//! do, and also have the causes that go to no topic.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use alert::{Inhibitions, Participant, Source, TopicReader};

/// All causes of a member. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Inhibitors(Arc<Registry>);

#[derive(Debug, Default)]
struct Registry {
    /// `None` for a task that runs by itself, as in a test or a preview.
    topics: Option<TopicReader>,
    next_number: AtomicU64,
    running: RwLock<RunningCauses>,
}

#[derive(Debug, Default)]
struct RunningCauses {
    firing: Inhibitions<Key>,
    /// The causes that have just recovered. Their topics may not know that yet.
    recovered: Inhibitions<Key>,
}

/// The node of an [`Inhibitor`], and a number that is unique.
type Key = (Source, u64);

/// One alert of a node with `.inhibit()`. Once it is dropped, only its topics count.
#[derive(Debug)]
pub(crate) struct Inhibitor {
    registry: Arc<Registry>,
    key: Key,
}

impl Inhibitors {
    pub fn with_topics(topics: TopicReader) -> Self {
        Self(Arc::new(Registry { topics: Some(topics), ..Registry::default() }))
    }

    pub(crate) fn register(&self, source: &Source) -> Inhibitor {
        let number = self.0.next_number.fetch_add(1, Ordering::Relaxed);
        Inhibitor { registry: Arc::clone(&self.0), key: (source.clone(), number) }
    }

    pub(crate) fn is_inhibited(&self, symptom: Participant<'_>) -> bool {
        let running = self.0.running.read().unwrap_or_else(PoisonError::into_inner);
        let is_current = |source: &Source| {
            running.recovered.causes_of(symptom).all(|(recovered, _)| recovered != source)
        };
        running.firing.causes_of(symptom).next().is_some()
            || self.0.topics.as_ref().is_some_and(|topics| topics.is_inhibited(symptom, is_current))
    }
}

impl Inhibitor {
    pub(crate) fn set(&self, cause: Participant<'_>, is_firing: bool) {
        self.update(is_firing.then_some(cause), (!is_firing).then_some(cause));
    }

    fn update(&self, firing: Option<Participant<'_>>, recovered: Option<Participant<'_>>) {
        let mut running = self.registry.running.write().unwrap_or_else(PoisonError::into_inner);
        running.firing.set(&self.key, firing);
        running.recovered.set(&self.key, recovered);
    }
}

impl Drop for Inhibitor {
    fn drop(&mut self) {
        self.update(None, None);
    }
}
