//! One field of a window's points, held as numbers.
//!
//! A point with ten fields takes 450 bytes, and a window that slides visits it many times. An aggregate needs 16 of
//! these bytes. So a window that only aggregates read holds a [`Column`] for each, and they read it in place.

use std::ops::Range;
use std::sync::Arc;

use model::{Fields, Group, Str, Tags, Time, Value, ValueKind};
use smallvec::SmallVec;

use crate::message::PointView;
use crate::selector::Selector;
use crate::snapshot::codec::{Codec, Decoded, Decoder, Encoder, codec};

/// What an aggregate reads of each point, apart from its time and tags.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Reading {
    pub(crate) field: Str,
    pub(crate) selects: Selects,
}

/// The point whose other fields an aggregate passes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Selects {
    Nothing,
    Best(Selector),
    Any,
}

/// A batch of a window, with a column for each reading.
pub(crate) struct ColumnBatch<'a> {
    pub(crate) name: &'a Str,
    pub(crate) group: &'a Group,
    pub(crate) tmax: Time,
    pub(crate) readings: &'a [Reading],
    pub(crate) columns: &'a [Column],
}

impl ColumnBatch<'_> {
    pub(crate) fn column(&self, reading: &Reading) -> &Column {
        let at = self.readings.iter().position(|it| it == reading);
        &self.columns[at.expect("a window has the readings of all its children")]
    }
}

/// The points of a group in order of arrival, as far as one [`Reading`] needs them.
#[derive(Clone, Default)]
pub(crate) struct Column {
    cells: Cells,
    /// Together, they cover all cells.
    runs: SmallVec<[Run; 1]>,
    /// The points that may yet be selected, and those whose value does not fit a cell.
    kept: Vec<KeptPoint>,
}

codec!(Column { cells, runs, kept });

/// The time of each point, and the bits of its value.
#[derive(Clone, Default)]
struct Cells(Vec<(Time, u64)>);

/// Consecutive points with the same tags and type. The type is `Nil` if they lack the field.
#[derive(Clone)]
struct Run {
    length: u32,
    kind: ValueKind,
    tags: Tags,
}

codec!(Run { length, kind, tags });

#[derive(Clone)]
struct KeptPoint {
    index: usize,
    kind: ValueKind,
    fields: PackedFields,
}

codec!(KeptPoint { index, kind, fields });

/// A point of a [`Column`].
pub(crate) struct Entry<'a> {
    pub(crate) index: usize,
    pub(crate) time: Time,
    pub(crate) tags: &'a Tags,
    /// `None` if it must be looked for in [`Column::fields`].
    pub(crate) value: Option<Value>,
}

impl Column {
    pub(crate) fn len(&self) -> usize {
        self.cells.0.len()
    }

    pub(crate) fn times(&self) -> impl Iterator<Item = Time> {
        self.cells.0.iter().map(|(time, _)| *time)
    }

    pub(crate) fn time(&self, index: usize) -> Time {
        self.cells.0[index].0
    }

    pub(crate) fn push(&mut self, point: PointView<'_>, reading: &Reading) {
        let value = point.fields.get(&reading.field).unwrap_or(&Value::Nil);
        let kind = value.kind();
        let bits = to_bits(value);
        if bits.is_none() || reading.selects != Selects::Nothing {
            let previous = self.kept.last().filter(|_| bits.is_some());
            let fields = PackedFields::new(point.fields, previous.map(|it| &it.fields));
            if let Selects::Best(selector) = reading.selects {
                self.forget_beaten(selector, value, point.time);
            }
            let index = self.len();
            push_tightly(&mut self.kept, KeptPoint { index, kind, fields });
        }
        push_tightly(&mut self.cells.0, (point.time, bits.unwrap_or_default()));
        match self.runs.last_mut() {
            Some(run) if run.kind == kind && run.tags.is_equal(point.tags) => run.length += 1,
            _ => self.runs.push(Run { length: 1, kind, tags: point.tags.clone() }),
        }
    }

    /// A point that a later one beats is never selected, because it leaves the window first.
    fn forget_beaten(&mut self, selector: Selector, value: &Value, time: Time) {
        let is_beaten = |kept: &mut KeptPoint| {
            let (old_time, bits) = self.cells.0[kept.index];
            let old = from_bits(kept.kind, bits).filter(|_| kept.kind == value.kind());
            old.is_some_and(|old| selector.prefers((value, time), (&old, old_time)))
        };
        while self.kept.pop_if(is_beaten).is_some() {}
    }

    pub(crate) fn drop_oldest(&mut self, count: usize) {
        let ended = self.ranges().take_while(|(range, _)| range.end <= count).count();
        let dropped: usize = self.runs.drain(..ended).map(|run| run.length as usize).sum();
        if let Some(run) = self.runs.first_mut() {
            run.length -= (count - dropped) as u32;
        }
        self.cells.0.drain(..count);
        self.kept.drain(..self.kept.partition_point(|it| it.index < count));
        self.kept.iter_mut().for_each(|it| it.index -= count);
    }

    /// Each run with the indexes of its points.
    fn ranges(&self) -> impl Iterator<Item = (Range<usize>, &Run)> {
        self.runs.iter().scan(0, |end, run| {
            let start = *end;
            *end += run.length as usize;
            Some((start..*end, run))
        })
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        self.ranges().flat_map(|(range, Run { kind, tags, .. })| {
            range.clone().zip(&self.cells.0[range]).map(move |(index, &(time, bits))| Entry {
                index,
                time,
                tags,
                value: from_bits(*kind, bits),
            })
        })
    }

    /// The entries at some indexes, which are sorted.
    pub(crate) fn entries_at<'a>(
        &'a self,
        indexes: &'a [usize],
    ) -> impl Iterator<Item = Entry<'a>> {
        let mut ranges = self.ranges().peekable();
        indexes.iter().filter_map(move |&index| {
            while ranges.next_if(|(range, _)| range.end <= index).is_some() {}
            let Run { kind, tags, .. } = ranges.peek()?.1;
            let (time, bits) = self.cells.0[index];
            Some(Entry { index, time, tags, value: from_bits(*kind, bits) })
        })
    }

    /// The values, if all are floats.
    pub(crate) fn floats(&self) -> Option<impl ExactSizeIterator<Item = f64>> {
        let floats = self.cells.0.iter().map(|(_, bits)| f64::from_bits(*bits));
        self.runs.iter().all(|run| run.kind == ValueKind::Float).then_some(floats)
    }

    /// Integers that compare like the values. `None` unless all are integers, or all are floats other than NaN and -0.
    pub(crate) fn sort_keys(&self) -> Option<Vec<i64>> {
        let all_are = |kind| self.runs.iter().all(|run| run.kind == kind);
        let bits = || self.cells.0.iter().map(|(_, bits)| *bits);
        if all_are(ValueKind::Int) {
            return Some(bits().map(u64::cast_signed).collect());
        }
        let is_ordered = |bits| !f64::from_bits(bits).is_nan() && bits != (-0.0_f64).to_bits();
        // The bits of a negative float grow with its magnitude.
        let key = |bits: i64| if bits < 0 { bits ^ i64::MAX } else { bits };
        (all_are(ValueKind::Float) && bits().all(is_ordered))
            .then(|| bits().map(u64::cast_signed).map(key).collect())
    }

    /// The indexes of the only points that a [`Selects::Best`] may select. `None` unless all values are ordered numbers.
    pub(crate) fn unbeaten(&self) -> Option<Vec<usize>> {
        let all_are = |kind| self.runs.iter().all(|run| run.kind == kind);
        let is_nan = |(_, bits): &(Time, u64)| f64::from_bits(*bits).is_nan();
        let is_ordered = all_are(ValueKind::Int)
            || (all_are(ValueKind::Float) && !self.cells.0.iter().any(is_nan));
        is_ordered.then(|| self.kept.iter().map(|it| it.index).collect())
    }

    /// All fields of a point that has no [`Entry::value`], or that the reading selects.
    pub(crate) fn fields(&self, index: usize) -> Fields {
        let at = self.kept.binary_search_by_key(&index, |it| it.index);
        self.kept[at.expect("only points that cannot be selected are forgotten")].fields.unpack()
    }

    pub(crate) fn tags(&self, index: usize) -> &Tags {
        let run = self.ranges().find(|(range, _)| range.contains(&index));
        &run.expect("the runs cover all points").1.tags
    }

    /// The tags that all points have, or `None` if there are none beyond those of `group`.
    pub(crate) fn shared_tags(&self, group: &Group) -> Option<Tags> {
        let (first, others) = self.runs.split_first()?;
        if others.is_empty() {
            return Some(first.tags.clone());
        }
        let is_shared = |(key, value): &&(Str, Str)| {
            group.tags().get(key).is_none()
                && others.iter().all(|run| run.tags.get(key) == Some(value))
        };
        let shared: Vec<_> = first.tags.iter().filter(is_shared).cloned().collect();
        (!shared.is_empty()).then(|| Tags::from_unsorted(shared))
    }
}

/// Grows the list by an eighth when it is full. Doubling it would waste a third of a window's memory.
fn push_tightly<T>(list: &mut Vec<T>, item: T) {
    if list.len() == list.capacity() {
        list.reserve_exact(list.len().clamp(1, 4).max(list.len() / 8));
    }
    list.push(item);
}

fn to_bits(value: &Value) -> Option<u64> {
    match value {
        Value::Float(number) => Some(number.to_bits()),
        Value::Int(number) => Some(number.cast_unsigned()),
        Value::Bool(is_true) => Some(u64::from(*is_true)),
        Value::Str(_) | Value::Nil | Value::Duration(_) => None,
    }
}

fn from_bits(kind: ValueKind, bits: u64) -> Option<Value> {
    match kind {
        ValueKind::Float => Some(Value::Float(f64::from_bits(bits))),
        ValueKind::Int => Some(Value::Int(bits.cast_signed())),
        ValueKind::Bool => Some(Value::Bool(bits != 0)),
        ValueKind::Str | ValueKind::Nil | ValueKind::Duration => None,
    }
}

/// Fields that take 8 bytes each if an earlier point has the same names and types.
#[derive(Clone)]
struct PackedFields {
    /// The fields of that earlier point, or the fields themselves if there are no `values`.
    pattern: Fields,
    values: Vec<u64>,
}

codec!(PackedFields { pattern, values });

impl PackedFields {
    fn new(fields: &Fields, previous: Option<&Self>) -> Self {
        let packed = previous.and_then(|previous| Self::pack(fields, &previous.pattern));
        packed.unwrap_or_else(|| Self { pattern: fields.clone(), values: Vec::new() })
    }

    fn pack(fields: &Fields, pattern: &Fields) -> Option<Self> {
        if fields.len() != pattern.len() {
            return None;
        }
        let mut values = Vec::with_capacity(fields.len());
        for ((name, value), (expected, example)) in fields.iter().zip(pattern) {
            let is_named = Arc::ptr_eq(name, expected) || name == expected;
            let fits = is_named && value.kind() == example.kind();
            values.push(to_bits(value).filter(|_| fits)?);
        }
        Some(Self { pattern: pattern.clone(), values })
    }

    fn unpack(&self) -> Fields {
        if self.values.is_empty() {
            return self.pattern.clone();
        }
        let entries = self.pattern.iter().zip(&self.values);
        entries
            .filter_map(|((name, it), bits)| Some((name.clone(), from_bits(it.kind(), *bits)?)))
            .collect()
    }
}

/// Each time is written as the distance from the one before, which takes half the bytes.
impl Codec for Cells {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.plain(&self.0.len());
        let mut previous = 0;
        for (Time(time), bits) in &self.0 {
            to.plain(&(time.wrapping_sub(previous), bits));
            previous = *time;
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        let mut cells = from.list::<(Time, u64)>()?;
        let mut previous = 0;
        for (Time(time), _) in &mut cells {
            *time = time.wrapping_add(previous);
            previous = *time;
        }
        Ok(Self(cells))
    }

    fn heap_bytes(&self) -> usize {
        self.0.capacity() * size_of::<(Time, u64)>()
    }
}
