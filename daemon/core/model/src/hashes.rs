//! The hashes that identify a point. Each is computed once, however many tasks get the point.
//!
//! Snapshots contain them, so they must be the same on all members.

use std::fmt;
use std::hash::Hasher as _;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use rustc_hash::FxHasher;

use crate::{Duration, Fields, Point, Tags, Value};

/// A cache, in which zero stands for a hash that is not known yet. A clone is empty, because
/// points are cloned in order to change them.
#[derive(Default)]
pub struct Hashes {
    series: AtomicU64,
    fields: AtomicU64,
}

impl Hashes {
    /// Starts with the series hash, for a parser that already has the results of [`hash_dbrp`] and
    /// [`hash_series_key`].
    pub(crate) fn for_known_series(dbrp: u64, key: u64) -> Self {
        Self { series: AtomicU64::new(dbrp ^ key), fields: AtomicU64::new(0) }
    }
}

impl Clone for Hashes {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl PartialEq for Hashes {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl fmt::Debug for Hashes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

impl Point {
    /// A hash of the point's database, retention policy, measurement and tags.
    #[inline]
    pub fn series_hash(&self) -> u64 {
        cached(&self.hashes.series, || {
            hash_dbrp(&self.database, &self.retention_policy)
                ^ hash_series_key(&self.name, &self.tags)
        })
    }

    /// A hash of the whole point: its series, time and fields.
    #[inline]
    pub fn fingerprint(&self) -> u64 {
        let fields = cached(&self.hashes.fields, || hash_fields(&self.fields));
        mix(self.series_hash() ^ self.time.0.cast_unsigned()) ^ fields
    }
}

#[inline]
fn cached(cell: &AtomicU64, compute: impl FnOnce() -> u64) -> u64 {
    let mut hash = cell.load(Relaxed);
    if hash == 0 {
        hash = compute();
        cell.store(hash, Relaxed);
    }
    hash
}

pub(crate) fn hash_dbrp(database: &str, retention_policy: &str) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(database.as_bytes());
    hasher.write(retention_policy.as_bytes());
    hasher.finish()
}

pub(crate) fn hash_series_key(name: &str, tags: &Tags) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(name.as_bytes());
    for (key, value) in tags {
        hasher.write(key.as_bytes());
        hasher.write(value.as_bytes());
    }
    hasher.finish()
}

fn hash_fields(fields: &Fields) -> u64 {
    let mut hasher = FxHasher::default();
    for (name, value) in fields {
        hasher.write(name.as_bytes());
        match value {
            Value::Float(number) => hasher.write_u64(mix(number.to_bits())),
            Value::Int(number) | Value::Duration(Duration(number)) => {
                hasher.write_u64(mix(number.cast_unsigned()));
            }
            Value::Str(text) => hasher.write(text.as_bytes()),
            Value::Bool(flag) => hasher.write_u8(u8::from(*flag)),
            Value::Nil => {}
        }
    }
    hasher.finish()
}

/// Spreads a difference over all bits. Round floats differ only in the highest ones.
#[inline]
fn mix(bits: u64) -> u64 {
    let product = u128::from(bits) * 0x9e37_79b9_7f4a_7c15;
    (product >> 64) as u64 ^ product as u64
}

#[cfg(test)]
mod tests {
    use crate::Time;
    use crate::line_protocol::{Interner, Precision, parse};

    #[test]
    fn points_have_equal_hashes_only_if_they_are_equal() {
        let interner = &mut Interner::new();
        let mut hashes = |database: &str, line: &str| {
            let database = &database.into();
            let parsed =
                parse(line.as_bytes(), Time(0), Precision::Nanos, interner, database, &"r".into());
            let point = parsed.expect(line).remove(0);
            (point.series_hash(), point.fingerprint())
        };
        let (series, fingerprint) = hashes("d", "m,a=1,b=2 x=1,y=2 5");
        for (database, line, is_same_series, is_same) in [
            ("d", "m,a=1,b=2 x=1,y=2 5", true, true),
            ("d", "m,b=2,a=1 y=2,x=1.0 5", true, true),
            ("d", "m,a=1,b=2 x=2,y=1 5", true, false),
            ("d", "m,a=1,b=2 x=1,z=2 5", true, false),
            ("d", "m,a=1,b=2 x=1,y=2 6", true, false),
            ("d", "m,a=2,b=1 x=1,y=2 5", false, false),
            ("d", "n,a=1,b=2 x=1,y=2 5", false, false),
            ("e", "m,a=1,b=2 x=1,y=2 5", false, false),
        ] {
            let got = hashes(database, line);
            assert_eq!(
                (got.0 == series, got.1 == fingerprint),
                (is_same_series, is_same),
                "{line}"
            );
        }
    }
}
