//! The encoding of points, groups and messages. A shared value is either its number, or 0 and its
//! content.

use std::sync::Arc;

use model::{
    Batch, BatchPoint, Dimensions, Duration, Fields, Group, Hashes, Point, SortedMap, Str, Tags,
    Time, Value, ValueKind,
};
use rustc_hash::FxHashMap;

use super::SnapshotError;
use super::codec::{Codec, Decoded, Decoder, Encoder, codec, plain_codec};
use crate::lambda::FunctionState;
use crate::message::{GroupedPoint, Message};
use crate::size;

/// Marks a shared value that follows in full.
const NEW: usize = 0;

plain_codec!(Time, Duration, ValueKind);
plain_codec!(FunctionState => FunctionState::heap_bytes);
codec!(Dimensions { by_name, tags });
codec!(BatchPoint { fields, tags, time });
codec!(Batch { name, group, tmax, points });
codec!(Point { database, retention_policy, name, tags, fields, time, hashes });
codec!(GroupedPoint { point, group });

fn known<T: Clone>(all: &[T], number: usize) -> Decoded<T> {
    all.get(number - 1).cloned().ok_or(SnapshotError::Damaged)
}

/// Numbers the shared values of one type by their address. All values of a snapshot existed at the
/// same time, so no two have the same address.
#[derive(Default)]
pub(super) struct Addresses {
    numbers: FxHashMap<usize, usize>,
    count: usize,
}

impl Addresses {
    /// Returns the number of a value that has been written before, or [`NEW`].
    fn number(&mut self, address: usize, owners: usize) -> usize {
        if let Some(number) = self.numbers.get(&address) {
            return *number;
        }
        self.count += 1;
        if owners > 1 {
            self.numbers.insert(address, self.count);
        }
        NEW
    }

    fn number_of<T: ?Sized>(&mut self, value: &Arc<T>) -> usize {
        self.number(Arc::as_ptr(value).addr(), Arc::strong_count(value))
    }
}

/// Writes the number of a shared value, and then its `content` if the value is new.
fn write_shared(number: usize, to: &mut Encoder<'_>, content: impl FnOnce(&mut Encoder<'_>)) {
    to.plain(&number);
    if number == NEW {
        content(to);
    }
}

/// Reads a shared value. `all` selects the values of its type that have been read.
fn read_shared<'a, T: Clone>(
    from: &mut Decoder<'a>,
    all: impl for<'d> Fn(&'d mut Decoder<'a>) -> &'d mut Vec<T>,
    content: impl FnOnce(&mut Decoder<'a>) -> Decoded<T>,
) -> Decoded<T> {
    match from.plain()? {
        NEW => {
            let value = content(from)?;
            all(from).push(value.clone());
            Ok(value)
        }
        number => known(all(from), number),
    }
}

/// A cache is not saved.
impl Codec for Hashes {
    fn encode(&self, _: &mut Encoder<'_>) {}

    fn decode(_: &mut Decoder<'_>) -> Decoded<Self> {
        Ok(Self::default())
    }

    fn heap_bytes(&self) -> usize {
        0
    }
}

impl Codec for Value {
    fn encode(&self, to: &mut Encoder<'_>) {
        let Self::Str(text) = self else {
            to.plain(self);
            return;
        };
        to.plain(&Self::Str(Str::default()));
        let number = to.texts.number_of(text);
        write_shared(number, to, |to| to.plain(text));
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        match from.plain()? {
            Self::Str(_) => {
                read_shared(from, |from| &mut from.texts, Decoder::plain).map(Self::Str)
            }
            other => Ok(other),
        }
    }

    fn heap_bytes(&self) -> usize {
        if let Self::Str(text) = self { text.heap_bytes() } else { 0 }
    }
}

impl Codec for Arc<Point> {
    fn encode(&self, to: &mut Encoder<'_>) {
        let number = to.points.number_of(self);
        write_shared(number, to, |to| Point::encode(self, to));
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        read_shared(from, |from| &mut from.points, |from| from.read().map(Self::new))
    }

    fn heap_bytes(&self) -> usize {
        size::share(size_of::<Point>() + Point::heap_bytes(self), Self::strong_count(self))
    }
}

impl Codec for Arc<[BatchPoint]> {
    fn encode(&self, to: &mut Encoder<'_>) {
        let number = to.batches.number_of(self);
        write_shared(number, to, |to| to.list(self.iter()));
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        read_shared(from, |from| &mut from.batches, |from| from.list().map(Self::from))
    }

    fn heap_bytes(&self) -> usize {
        size::share(size::list(self.len(), self.iter()), Self::strong_count(self))
    }
}

/// One owner's part of a map's memory. All entries are measured, because one may be much larger
/// than the others.
fn map_bytes<V: Codec + Clone>(map: &SortedMap<V>) -> usize {
    let entries: usize = map.iter().map(|entry| size_of_val(entry) + entry.heap_bytes()).sum();
    size::share(entries, map.owners())
}

impl Codec for Str {
    fn encode(&self, to: &mut Encoder<'_>) {
        if let Some(number) = to.strings.get(self).copied() {
            to.plain(&number);
            return;
        }
        to.plain(&NEW);
        to.plain(self);
        to.strings.insert(self.clone(), to.strings.len() + 1);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        read_shared(from, |from| &mut from.strings, Decoder::plain)
    }

    fn heap_bytes(&self) -> usize {
        size::share(self.len(), Self::strong_count(self))
    }
}

impl Codec for Tags {
    fn encode(&self, to: &mut Encoder<'_>) {
        if let Some(&(_, number)) = to.last_tags.as_ref().filter(|(last, _)| last.is_same(self)) {
            to.plain(&number);
            return;
        }
        let next = to.tags.len() + 1;
        let number = *to.tags.entry(self.clone()).or_insert(next);
        to.last_tags = Some((self.clone(), number));
        if number == next {
            to.plain(&NEW);
            to.list(self.iter());
        } else {
            to.plain(&number);
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        read_shared(from, |from| &mut from.tags, |from| from.list().map(Self::from_unsorted))
    }

    fn heap_bytes(&self) -> usize {
        map_bytes(self)
    }
}

impl Codec for Fields {
    fn encode(&self, to: &mut Encoder<'_>) {
        let number = to.fields.number(self.address(), self.owners());
        write_shared(number, to, |to| to.list(self.iter()));
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        read_shared(from, |from| &mut from.fields, |from| from.list().map(Self::from_unsorted))
    }

    fn heap_bytes(&self) -> usize {
        map_bytes(self)
    }
}

impl Codec for Group {
    fn encode(&self, to: &mut Encoder<'_>) {
        // Equality ignores a kept id, so such a group is never shared.
        let is_shared = self.kept_id().is_none();
        if is_shared && let Some(number) = to.groups.get(self).copied() {
            to.plain(&number);
            return;
        }
        to.plain(&NEW);
        to.plain(&self.kept_id());
        self.dimensions().encode(to);
        self.name().cloned().encode(to);
        self.tags().encode(to);
        to.group_count += 1;
        if is_shared {
            to.groups.insert(self.clone(), to.group_count);
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        let number = from.plain()?;
        if number != NEW {
            return known(&from.groups, number);
        }
        let id: Option<String> = from.plain()?;
        let dimensions: Dimensions = from.read()?;
        let name: Option<Str> = from.read()?;
        let tags: Tags = from.read()?;
        let is_alike = |last: &&Self| {
            *last.dimensions() == dimensions
                && last.name() == name.as_ref()
                && last.kept_id().is_none()
                && id.is_none()
        };
        let group = match from.groups.last().filter(is_alike) {
            Some(last) => last.beside(&tags),
            None => Self::from_parts(dimensions, name, id, tags),
        };
        from.groups.push(group.clone());
        Ok(group)
    }

    fn heap_bytes(&self) -> usize {
        size::share(self.key_bytes() + self.tags().heap_bytes(), self.owners())
    }
}

impl Codec for Message {
    fn encode(&self, to: &mut Encoder<'_>) {
        match self {
            Self::Point(point) => {
                0_usize.encode(to);
                point.encode(to);
            }
            Self::Batch(batch) => {
                1_usize.encode(to);
                batch.encode(to);
            }
            Self::Barrier(group, time) => {
                2_usize.encode(to);
                group.encode(to);
                time.encode(to);
            }
            Self::DeleteGroup(group) => {
                3_usize.encode(to);
                group.encode(to);
            }
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        Ok(match from.read::<usize>()? {
            0 => Self::Point(from.read()?),
            1 => Self::Batch(from.read()?),
            2 => Self::Barrier(from.read()?, from.read()?),
            3 => Self::DeleteGroup(from.read()?),
            _ => return Err(SnapshotError::Damaged),
        })
    }

    fn heap_bytes(&self) -> usize {
        match self {
            Self::Point(point) => point.heap_bytes(),
            Self::Batch(batch) => batch.heap_bytes(),
            Self::Barrier(group, _) | Self::DeleteGroup(group) => group.heap_bytes(),
        }
    }
}
