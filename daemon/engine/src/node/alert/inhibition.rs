//! The `.inhibit()` calls of an alert node, for one alert id.

use std::sync::{Arc, Mutex, PoisonError};

use alert::Inhibit;
use model::{Str, Tags};

use super::Alert;
use crate::snapshot::codec::{Codec, Decoded, Decoder, Encoder};
use crate::{Inhibitor, Inhibitors};

#[derive(Clone)]
pub(super) struct Inhibition {
    /// The tags of the alert's data.
    tags: Tags,
    pub(super) is_on: bool,
    /// The inhibitors that are on. A snapshot shares this list, because a copy of its own would
    /// prolong the inhibition.
    active: Arc<Mutex<Vec<Inhibitor>>>,
}

impl Inhibition {
    pub(super) fn new(tags: Tags) -> Self {
        Self { tags, is_on: false, active: Arc::default() }
    }

    pub(super) fn set(&mut self, on: bool, alert: &Alert, inhibitors: &Inhibitors) {
        self.is_on = on;
        let mut active = self.active.lock().unwrap_or_else(PoisonError::into_inner);
        if !on {
            active.clear();
        } else if active.is_empty() {
            let tag = |name: &Str| (name.clone(), self.tags.get(name).cloned().unwrap_or_default());
            for Inhibit { category, tags: names } in &*alert.inhibits {
                let tags = names.iter().map(tag).collect();
                let is_mutual = *category == alert.category;
                let mut inhibitor = inhibitors.register(category.clone(), tags, is_mutual);
                inhibitor.set(true);
                active.push(inhibitor);
            }
        }
    }
}

impl Codec for Inhibition {
    fn encode(&self, to: &mut Encoder<'_>) {
        self.tags.encode(to);
        self.is_on.encode(to);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        let tags = from.read()?;
        let is_on = from.read()?;
        Ok(Self { is_on, ..Self::new(tags) })
    }

    fn heap_bytes(&self) -> usize {
        self.tags.heap_bytes()
    }
}
