//! The encoding of points, groups and messages. A shared value is either its number, or 0 and its content.

use model::{
    Batch, BatchPoint, Dimensions, Duration, Fields, Group, Point, Str, Tags, Time, Value,
    ValueKind,
};

use super::SnapshotError;
use super::codec::{Codec, Decoded, Decoder, Encoder, codec, plain_codec};
use crate::lambda::FunctionState;
use crate::message::{GroupedPoint, Message};

/// Marks a shared value that follows in full.
const NEW: usize = 0;

plain_codec!(Time, Duration, Value, ValueKind, FunctionState);
codec!(Dimensions { by_name, tags });
codec!(BatchPoint { fields, tags, time });
codec!(Batch { name, group, tmax, points });
codec!(Point { database, retention_policy, name, tags, fields, time });
codec!(GroupedPoint { point, group });

fn known<T: Clone>(all: &[T], number: usize) -> Decoded<T> {
    all.get(number - 1).cloned().ok_or(SnapshotError::Damaged)
}

impl Codec for Str {
    fn encode(&self, to: &mut Encoder) {
        if let Some(number) = to.strings.get(self).copied() {
            return to.plain(&number);
        }
        to.plain(&(NEW, self));
        to.strings.insert(self.clone(), to.strings.len() + 1);
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        match from.plain()? {
            NEW => from.plain().inspect(|text: &Self| from.strings.push(text.clone())),
            number => known(&from.strings, number),
        }
    }
}

impl Codec for Tags {
    fn encode(&self, to: &mut Encoder) {
        if let Some((_, number)) = to.last_tags.as_ref().filter(|(last, _)| last.is_same(self)) {
            return to.plain(&{ *number });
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
        match from.plain()? {
            NEW => from.list().map(Self::from_unsorted).inspect(|it| from.tags.push(it.clone())),
            number => known(&from.tags, number),
        }
    }
}

impl Codec for Fields {
    fn encode(&self, to: &mut Encoder) {
        to.list(self.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list().map(Self::from_unsorted)
    }
}

impl Codec for Group {
    fn encode(&self, to: &mut Encoder) {
        // Equality ignores a kept id, so such a group is never shared.
        let is_shared = self.kept_id().is_none();
        if let Some(number) = to.groups.get(self).copied().filter(|_| is_shared) {
            return to.plain(&number);
        }
        to.plain(&(NEW, self.kept_id()));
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
        let (id, dimensions): (Option<String>, Dimensions) = (from.plain()?, from.read()?);
        let (name, tags): (Option<Str>, Tags) = from.read()?;
        let is_alike = |last: &&Self| {
            (last.dimensions(), last.name(), last.kept_id(), &id)
                == (&dimensions, name.as_ref(), None, &None)
        };
        let group = match from.groups.last().filter(is_alike) {
            Some(last) => last.beside(&tags),
            None => Self::from_parts(dimensions, name, id, tags),
        };
        from.groups.push(group.clone());
        Ok(group)
    }
}

impl Codec for Message {
    fn encode(&self, to: &mut Encoder) {
        match self {
            Self::Point(point) => (0_usize, point.clone()).encode(to),
            Self::Batch(batch) => (1_usize, batch.clone()).encode(to),
            Self::Barrier(group, time) => (2_usize, (group.clone(), *time)).encode(to),
            Self::DeleteGroup(group) => (3_usize, group.clone()).encode(to),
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
}
