//! The snapshots of commit 1e35d81a, which have no list of versions.

pub(super) const FORMAT: u8 = 20;

pub(super) const VERSIONS: &[(&str, usize)] =
    &[("times", 2), ("input", 2), ("seen", 2), ("lag", 2), ("next-query", 2)];
