//! The encoding of snapshots: plain values as postcard, and shared values once.
//!
//! Millions of points share a few names, tags and groups. With serde alone, each point would be saved with
//! copies of them, and would take several times the memory after a restart. So the first occurrence is
//! written in full, and later ones as its number.

use std::collections::{BTreeMap, VecDeque};
use std::hash::Hash;
use std::sync::Arc;

use model::{Group, Str, Tags};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::Serialize;
use serde::de::DeserializeOwned;
use smallvec::SmallVec;

use super::SnapshotError;

pub(crate) type Decoded<T> = Result<T, SnapshotError>;

/// A value that can be part of a snapshot.
pub(crate) trait Codec: Send + Sync + 'static {
    fn encode(&self, to: &mut Encoder);

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self>
    where
        Self: Sized;
}

#[derive(Default)]
pub(crate) struct Encoder {
    pub(super) bytes: Vec<u8>,
    /// The shared values so far, numbered from 1.
    pub(super) strings: FxHashMap<Str, usize>,
    pub(super) tags: FxHashMap<Tags, usize>,
    pub(super) groups: FxHashMap<Group, usize>,
    /// All groups written in full, including those that `groups` cannot tell apart.
    pub(super) group_count: usize,
    /// The tags of the previous point, which the next one usually has, too.
    pub(super) last_tags: Option<(Tags, usize)>,
}

impl Encoder {
    pub(crate) fn plain(&mut self, value: &(impl Serialize + ?Sized)) {
        let bytes = postcard::to_extend(value, std::mem::take(&mut self.bytes));
        self.bytes = bytes.expect("state is plain data of known length");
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
    pub(super) strings: Vec<Str>,
    pub(super) tags: Vec<Tags>,
    pub(crate) groups: Vec<Group>,
}

impl<'a> Decoder<'a> {
    pub(super) fn new(rest: &'a [u8]) -> Self {
        Self { rest, strings: Vec::new(), tags: Vec::new(), groups: Vec::new() }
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
macro_rules! codec {
    ($name:ty { $($field:ident),+ }) => {
        impl $crate::snapshot::codec::Codec for $name {
            fn encode(&self, to: &mut $crate::snapshot::codec::Encoder) {
                $($crate::snapshot::codec::Codec::encode(&self.$field, to);)+
            }

            fn decode(
                from: &mut $crate::snapshot::codec::Decoder<'_>,
            ) -> $crate::snapshot::codec::Decoded<Self> {
                Ok(Self { $($field: from.read()?),+ })
            }
        }
    };
}
pub(crate) use codec;

/// Implements [`Codec`] through serde, for types without shared values.
macro_rules! plain_codec {
    ($($name:ty),+) => {$(
        impl $crate::snapshot::codec::Codec for $name {
            fn encode(&self, to: &mut $crate::snapshot::codec::Encoder) {
                to.plain(self);
            }

            fn decode(
                from: &mut $crate::snapshot::codec::Decoder<'_>,
            ) -> $crate::snapshot::codec::Decoded<Self> {
                from.plain()
            }
        }
    )+};
}
pub(crate) use plain_codec;

plain_codec!((), bool, usize, u64, i64, f64, String);

impl<T: Codec> Codec for Option<T> {
    fn encode(&self, to: &mut Encoder) {
        to.list(self.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.read::<bool>()?.then(|| from.read()).transpose()
    }
}

impl<A: Codec, B: Codec> Codec for (A, B) {
    fn encode(&self, to: &mut Encoder) {
        self.0.encode(to);
        self.1.encode(to);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        Ok((from.read()?, from.read()?))
    }
}

impl<T: Codec, const N: usize> Codec for [T; N] {
    fn encode(&self, to: &mut Encoder) {
        to.list(self.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list()?.try_into().map_err(|_| SnapshotError::Damaged)
    }
}

macro_rules! pointer_codec {
    ($($name:ident),+) => {$(
        impl<T: Codec> Codec for $name<T> {
            fn encode(&self, to: &mut Encoder) {
                T::encode(self, to);
            }

            fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
                from.read().map(Self::new)
            }
        }
    )+};
}
pointer_codec!(Box, Arc);

macro_rules! list_codec {
    ($($name:ty),+) => {$(
        impl<T: Codec> Codec for $name {
            fn encode(&self, to: &mut Encoder) {
                to.list(self.iter());
            }

            fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
                from.list::<T>().map(Self::from)
            }
        }
    )+};
}
list_codec!(Vec<T>, VecDeque<T>, Arc<[T]>, SmallVec<[T; 1]>, SmallVec<[T; 2]>);

impl<K: Codec + Ord, V: Codec> Codec for BTreeMap<K, V> {
    fn encode(&self, to: &mut Encoder) {
        to.pairs(self.len(), self);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list().map(Self::from_iter)
    }
}

impl<K: Codec + Eq + Hash, V: Codec> Codec for FxHashMap<K, V> {
    fn encode(&self, to: &mut Encoder) {
        to.pairs(self.len(), self);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list().map(Self::from_iter)
    }
}

impl<T: Codec + Eq + Hash> Codec for FxHashSet<T> {
    fn encode(&self, to: &mut Encoder) {
        to.list(self.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list().map(Self::from_iter)
    }
}
