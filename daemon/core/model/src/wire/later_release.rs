//! Makes a process write as a later release would, for tests of mixed clusters. Only builds with
//! debug assertions contain it.

use std::sync::atomic::{AtomicBool, Ordering};

/// The encoding of a string field.
const FIELD: &[u8] = b"\x05later";

static IS_ON: AtomicBool = AtomicBool::new(false);

/// From now on, every struct and every enum variant that this process encodes has one more field.
pub fn imitate_later_release() {
    IS_ON.store(true, Ordering::Relaxed);
}

/// The bytes to put at the end of each struct and variant.
pub(super) fn extra_field() -> &'static [u8] {
    if IS_ON.load(Ordering::Relaxed) { FIELD } else { &[] }
}
