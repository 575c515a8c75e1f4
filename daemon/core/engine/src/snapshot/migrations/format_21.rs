//! The earlier versions of parts in snapshots that list their versions.

use crate::node::alert::SharedRepeats;
use crate::snapshot::codec::{Decoded, Decoder};

/// The alerts of a node had one doubt in common, which their repeats raised.
pub(super) fn read_shared_repeats(from: &mut Decoder<'_>) -> Decoded<SharedRepeats> {
    let doubt: u8 = from.read()?;
    Ok(SharedRepeats { logs: doubt.into(), sensors: 0, has_repeats: doubt > 0 })
}
