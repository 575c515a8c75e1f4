//! Whether one alert id inhibits others.

use std::sync::{Arc, OnceLock};

use crate::inhibit::Inhibitor;
use crate::snapshot::codec::{Codec, Decoded, Decoder, Encoder};

#[derive(Clone, Default)]
pub(super) struct Inhibition {
    pub(super) is_firing: bool,
    /// Empty until the alert first inhibits. A snapshot shares it, because a copy of its own would
    /// prolong the inhibition.
    pub(super) inhibitor: Arc<OnceLock<Inhibitor>>,
}

impl Codec for Inhibition {
    fn encode(&self, to: &mut Encoder<'_>) {
        self.is_firing.encode(to);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        Ok(Self { is_firing: from.read()?, ..Self::default() })
    }

    fn heap_bytes(&self) -> usize {
        0
    }
}
