//! The encoding of snapshots: plain values as postcard, and shared values once.
//!
//! Millions of points share a few names, tags and groups, and several nodes may hold the same
//! point. With serde alone, each would be saved as a copy, and would take many times the memory
//! after a restart. So the first occurrence is written in full, and later ones as its number.

use std::collections::{BTreeMap, VecDeque};
use std::hash::Hash;
use std::sync::Arc;

use model::{BatchPoint, Fields, Group, Point, Str, Tags};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::Serialize;
use serde::de::DeserializeOwned;
use smallvec::SmallVec;

use super::SnapshotError;
use super::values::Addresses;
use super::versions::{Reader, Versioned, Versions};
use crate::size::{self, Measurement};

/// The encoder passes its output on when it has this many bytes.
const PART_BYTES: usize = 64 << 10;

pub(crate) type Decoded<T> = Result<T, SnapshotError>;

/// A value that can be part of a snapshot.
pub(crate) trait Codec: Send + Sync + 'static {
    fn encode(&self, to: &mut Encoder<'_>);

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self>
    where
        Self: Sized;

    /// The memory that the value owns beyond its own `size_of`. See [`crate::size`].
    fn heap_bytes(&self) -> usize;

    fn measure(&self, measurement: &mut Measurement) {
        measurement.add_once(|| self.heap_bytes());
    }

    /// Calls `visit` with each group for which the value holds state.
    fn visit_groups(&self, _visit: &mut dyn FnMut(&Group)) {}
}

pub(crate) struct Encoder<'a> {
    bytes: Vec<u8>,
    write: &'a mut dyn FnMut(&[u8]),
    versions: Versions,
    /// The shared values so far, numbered from 1.
    pub(super) strings: FxHashMap<Str, usize>,
    pub(super) tags: FxHashMap<Tags, usize>,
    pub(super) groups: FxHashMap<Group, usize>,
    /// All groups written in full, including those that `groups` cannot tell apart.
    pub(super) group_count: usize,
    /// The tags of the previous point, which the next one usually has, too.
    pub(super) last_tags: Option<(Tags, usize)>,
    /// Values that are rarely equal unless they are shared.
    pub(super) texts: Addresses,
    pub(super) fields: Addresses,
    pub(super) points: Addresses,
    pub(super) batches: Addresses,
}

impl<'w> Encoder<'w> {
    pub(super) fn new(write: &'w mut dyn FnMut(&[u8])) -> Self {
        Self {
            bytes: Vec::new(),
            write,
            versions: Versions::default(),
            strings: FxHashMap::default(),
            tags: FxHashMap::default(),
            groups: FxHashMap::default(),
            group_count: 0,
            last_tags: None,
            texts: Addresses::default(),
            fields: Addresses::default(),
            points: Addresses::default(),
            batches: Addresses::default(),
        }
    }

    /// Writes the versions of the parts, which end the content.
    pub(super) fn finish(mut self) {
        self.bytes.extend(self.versions.to_bytes());
        self.flush();
    }

    /// Records that the snapshot has the current version of `T`.
    pub(crate) fn add_version<T: Versioned>(&mut self) {
        self.versions.add::<T>();
    }

    fn flush(&mut self) {
        (self.write)(&self.bytes);
        self.bytes.clear();
    }

    pub(crate) fn plain(&mut self, value: &(impl Serialize + ?Sized)) {
        postcard::to_extend(value, &mut self.bytes).expect("state is plain data of known length");
        if self.bytes.len() >= PART_BYTES {
            self.flush();
        }
    }

    pub(crate) fn list<'a, T: Codec>(&mut self, items: impl ExactSizeIterator<Item = &'a T>) {
        self.plain(&items.len());
        items.for_each(|item| item.encode(self));
    }

    pub(crate) fn pairs<'a, K: Codec, V: Codec>(
        &mut self,
        length: usize,
        pairs: impl IntoIterator<Item = (&'a K, &'a V)>,
    ) {
        self.plain(&length);
        for (key, value) in pairs {
            key.encode(self);
            value.encode(self);
        }
    }
}

pub(crate) struct Decoder<'a> {
    rest: &'a [u8],
    versions: Versions,
    pub(super) strings: Vec<Str>,
    pub(super) tags: Vec<Tags>,
    pub(crate) groups: Vec<Group>,
    pub(super) texts: Vec<Str>,
    pub(super) fields: Vec<Fields>,
    pub(super) points: Vec<Arc<Point>>,
    pub(super) batches: Vec<Arc<[BatchPoint]>>,
}

impl<'a> Decoder<'a> {
    pub(super) fn new(rest: &'a [u8], versions: Versions) -> Self {
        Self {
            rest,
            versions,
            strings: Vec::new(),
            tags: Vec::new(),
            groups: Vec::new(),
            texts: Vec::new(),
            fields: Vec::new(),
            points: Vec::new(),
            batches: Vec::new(),
        }
    }

    /// Returns `None` if the snapshot has the current version of `T`.
    pub(crate) fn earlier_reader<T: Versioned>(&self) -> Option<Reader<T>> {
        self.versions.earlier_reader()
    }

    pub(crate) fn read<T: Codec>(&mut self) -> Decoded<T> {
        T::decode(self)
    }

    pub(crate) fn plain<T: DeserializeOwned>(&mut self) -> Decoded<T> {
        let (value, rest) =
            postcard::take_from_bytes(self.rest).map_err(|_| SnapshotError::Damaged)?;
        self.rest = rest;
        Ok(value)
    }

    pub(crate) fn list<T: Codec>(&mut self) -> Decoded<Vec<T>> {
        let length: usize = self.plain()?;
        if length > self.rest.len() {
            return Err(SnapshotError::Damaged);
        }
        let mut items = Vec::with_capacity(length);
        for _ in 0..length {
            items.push(self.read()?);
        }
        Ok(items)
    }
}

/// Implements [`Codec`] for a struct. The compiler checks that all fields are listed.
/// Fields that are not saved come from the value after `; ..`. A struct whose fields have changed
/// since a release is marked `#[versioned]`: see [`Versioned`].
macro_rules! codec {
    (#[versioned] $name:ident { $($field:ident),+ $(; ..$rest:expr)? }) => {
        $crate::snapshot::codec::codec!(@impl [] [$name] $name { $($field),+ $(; ..$rest)? });
    };
    ($name:ident { $($field:ident),+ $(; ..$rest:expr)? }) => {
        $crate::snapshot::codec::codec!(@impl [] [] $name { $($field),+ $(; ..$rest)? });
    };
    ($name:ident<$part:ident> { $($field:ident),+ }) => {
        $crate::snapshot::codec::codec!(@impl [$part] [] $name<$part> { $($field),+ });
    };
    (
        @impl [$($part:ident)?] [$($versioned:ident)?]
        $name:ty { $($field:ident),+ $(; ..$rest:expr)? }
    ) => {
        impl$(<$part: $crate::snapshot::codec::Codec>)? $crate::snapshot::codec::Codec for $name {
            fn encode(&self, to: &mut $crate::snapshot::codec::Encoder<'_>) {
                $(to.add_version::<$versioned>();)?
                $($crate::snapshot::codec::Codec::encode(&self.$field, to);)+
            }

            fn decode(
                from: &mut $crate::snapshot::codec::Decoder<'_>,
            ) -> $crate::snapshot::codec::Decoded<Self> {
                $(if let Some(read_earlier) = from.earlier_reader::<$versioned>() {
                    return read_earlier(from);
                })?
                Ok(Self { $($field: from.read()?,)+ $(..$rest)? })
            }

            fn heap_bytes(&self) -> usize {
                0 $(+ $crate::snapshot::codec::Codec::heap_bytes(&self.$field))+
            }

            fn measure(&self, measurement: &mut $crate::size::Measurement) {
                $($crate::snapshot::codec::Codec::measure(&self.$field, measurement);)+
            }

            fn visit_groups(&self, visit: &mut dyn FnMut(&model::Group)) {
                $($crate::snapshot::codec::Codec::visit_groups(&self.$field, visit);)+
            }
        }
    };
}
pub(crate) use codec;

/// Implements [`Codec`] through serde, for types without shared values. A type that owns memory is
/// followed by `=>` and a function that returns its bytes.
macro_rules! plain_codec {
    ($($name:ty),+) => {$(
        $crate::snapshot::codec::plain_codec!($name => |_| 0);
    )+};
    ($name:ty => $heap_bytes:expr) => {
        impl $crate::snapshot::codec::Codec for $name {
            fn encode(&self, to: &mut $crate::snapshot::codec::Encoder<'_>) {
                to.plain(self);
            }

            fn decode(
                from: &mut $crate::snapshot::codec::Decoder<'_>,
            ) -> $crate::snapshot::codec::Decoded<Self> {
                from.plain()
            }

            fn heap_bytes(&self) -> usize {
                let heap_bytes: fn(&Self) -> usize = $heap_bytes;
                heap_bytes(self)
            }
        }
    };
}
pub(crate) use plain_codec;

plain_codec!((), bool, usize, u8, i8, u32, u64, i64, f32, f64);
plain_codec!(String => String::capacity);

impl<T: Codec> Codec for Option<T> {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.list(self.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.read::<bool>()?.then(|| from.read()).transpose()
    }

    fn heap_bytes(&self) -> usize {
        self.as_ref().map_or(0, T::heap_bytes)
    }

    fn measure(&self, measurement: &mut Measurement) {
        if let Some(value) = self {
            value.measure(measurement);
        }
    }

    fn visit_groups(&self, visit: &mut dyn FnMut(&Group)) {
        if let Some(value) = self {
            value.visit_groups(visit);
        }
    }
}

impl<A: Codec, B: Codec> Codec for (A, B) {
    fn encode(&self, to: &mut Encoder<'_>) {
        self.0.encode(to);
        self.1.encode(to);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        Ok((from.read()?, from.read()?))
    }

    fn heap_bytes(&self) -> usize {
        self.0.heap_bytes() + self.1.heap_bytes()
    }

    fn visit_groups(&self, visit: &mut dyn FnMut(&Group)) {
        self.0.visit_groups(visit);
        self.1.visit_groups(visit);
    }
}

impl<T: Codec, const N: usize> Codec for [T; N] {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.list(self.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list()?.try_into().map_err(|_| SnapshotError::Damaged)
    }

    fn heap_bytes(&self) -> usize {
        size::list(0, self.iter())
    }
}

impl<T: Codec> Codec for Box<T> {
    fn encode(&self, to: &mut Encoder<'_>) {
        T::encode(self, to);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.read().map(Self::new)
    }

    fn heap_bytes(&self) -> usize {
        size_of::<T>() + T::heap_bytes(self)
    }

    fn measure(&self, measurement: &mut Measurement) {
        T::measure(self, measurement);
    }

    fn visit_groups(&self, visit: &mut dyn FnMut(&Group)) {
        T::visit_groups(self, visit);
    }
}

/// Implements [`Codec`] for a list, given a function that returns its capacity on the heap.
macro_rules! list_codec {
    ($name:ty, $capacity:expr) => {
        impl<T: Codec> Codec for $name {
            fn encode(&self, to: &mut Encoder<'_>) {
                to.list(self.iter());
            }

            fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
                from.list::<T>().map(Self::from)
            }

            fn heap_bytes(&self) -> usize {
                size::list($capacity(self), self.iter())
            }
        }
    };
}
list_codec!(Vec<T>, Vec::capacity);
list_codec!(VecDeque<T>, VecDeque::capacity);
list_codec!(SmallVec<T, 1>, spilled_capacity);
list_codec!(SmallVec<T, 2>, spilled_capacity);

fn spilled_capacity<T, const N: usize>(list: &SmallVec<T, N>) -> usize {
    if list.spilled() { list.capacity() } else { 0 }
}

impl<K: Codec + Ord, V: Codec> Codec for BTreeMap<K, V> {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.pairs(self.len(), self);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list().map(Self::from_iter)
    }

    fn heap_bytes(&self) -> usize {
        // A node of the tree has room for 11 entries and holds about 6. The root stays when the map
        // is emptied.
        let capacity = (self.len() / 6).max(1) * 11;
        capacity * size_of::<(K, V)>()
            + size::sum(self.iter(), |(key, value)| key.heap_bytes() + value.heap_bytes())
    }
}

impl<K: Codec + Eq + Hash, V: Codec> Codec for FxHashMap<K, V> {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.pairs(self.len(), self);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list().map(Self::from_iter)
    }

    fn heap_bytes(&self) -> usize {
        self.capacity() * size_of::<(K, V)>()
            + size::sum(self.iter(), |(key, value)| key.heap_bytes() + value.heap_bytes())
    }
}

impl<T: Codec + Eq + Hash> Codec for FxHashSet<T> {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.list(self.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list().map(Self::from_iter)
    }

    fn heap_bytes(&self) -> usize {
        size::list(self.capacity(), self.iter())
    }
}
