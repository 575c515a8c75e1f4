//! Bounds a table whose keys are names that writers choose.

/// The memory of one table. It has room for about 7 000 ordinary names.
const MAX_BYTES: usize = 1 << 20;

/// The memory of an entry without its names.
const ENTRY_BYTES: usize = 128;

/// The bytes that the entries of a table take. They are never removed.
#[derive(Default)]
pub(crate) struct NameQuota(usize);

impl NameQuota {
    /// Charges a new entry with these names. Returns false if it does not fit.
    pub(crate) fn admit(&mut self, names: [&str; 3]) -> bool {
        let bytes = ENTRY_BYTES + names.iter().map(|name| name.len()).sum::<usize>();
        // Long names must leave room for ordinary ones.
        let fits = bytes <= (MAX_BYTES - self.0) / 64;
        if fits {
            self.0 += bytes;
        }
        fits
    }
}
