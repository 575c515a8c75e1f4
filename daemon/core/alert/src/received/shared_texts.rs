//! Lets received alerts share equal texts. The alerts of one rule have the same label names, and
//! most of the same values and annotations.

use model::{Str, same_text};
use xxhash_rust::xxh3::xxh3_64;

use super::ReceivedAlert;

/// The number of texts that are remembered.
const SLOTS: usize = 4_096;

/// Recent texts, by their hash. A text replaces the one in its slot.
#[derive(Debug, Default)]
pub struct SharedTexts(Vec<Option<Str>>);

impl SharedTexts {
    /// Returns an equal alert that takes less memory.
    pub fn share(&mut self, alert: &ReceivedAlert) -> ReceivedAlert {
        let message = self.text(&alert.message);
        let mut pair = |(name, value): &(Str, Str)| (self.text(name), self.text(value));
        ReceivedAlert {
            id: alert.id.clone(),
            level: alert.level,
            labels: alert.labels.iter().map(&mut pair).collect(),
            message,
            annotations: alert.annotations.all().iter().map(&mut pair).collect(),
        }
    }

    fn text(&mut self, text: &Str) -> Str {
        self.0.resize(SLOTS, None);
        match &mut self.0[xxh3_64(text.as_bytes()) as usize % SLOTS] {
            Some(known) if same_text(known, text) => known.clone(),
            slot => slot.insert(text.clone()).clone(),
        }
    }
}
