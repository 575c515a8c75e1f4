//! One field of a window's points, held as numbers.
//!
//! A point with ten fields takes 450 bytes, and a window that slides visits it many times. An
//! aggregate needs 16 of these bytes. So if all children of a window are aggregates, the window
//! holds a [`Column`] for each of them, which they read in place.

mod kept_points;

use std::collections::VecDeque;
use std::ops::Range;

use model::{BatchPoint, Duration, Fields, Group, Str, Tags, Time, Value, ValueKind};
use smallvec::SmallVec;

use self::kept_points::KeptPoints;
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
        let at = self.readings.iter().position(|known| known == reading);
        &self.columns[at.expect("a window has the readings of all its children")]
    }
}

/// The points of a group in order of arrival, as far as one [`Reading`] needs them.
#[derive(Clone, Default)]
pub(crate) struct Column {
    cells: Cells,
    /// The tags and types of the points. Together, the runs cover all cells.
    runs: SmallVec<Run, 1>,
    /// The points that may yet be selected, and those whose value does not fit a cell.
    kept: Option<Box<KeptPoints>>,
}

codec!(Column { cells, runs, kept });

/// The time of each point, and the bits of its value.
#[derive(Clone, Default)]
pub(crate) struct Cells(pub(crate) VecDeque<(Time, u64)>);

/// Consecutive points with the same tags and type. The type is `Nil` if their values do not fit a
/// cell.
#[derive(Clone)]
struct Run {
    length: u32,
    kind: ValueKind,
    tags: Tags,
}

codec!(Run { length, kind, tags });

/// A point of a [`Column`].
pub(crate) struct Entry<'a> {
    pub(crate) index: usize,
    pub(crate) time: Time,
    pub(crate) tags: &'a Tags,
    /// `None` if the value is missing or does not fit a cell: see [`Column::fields`].
    pub(crate) value: Option<Value>,
}

impl Column {
    pub(crate) fn len(&self) -> usize {
        self.cells.0.len()
    }

    pub(crate) fn times(&self) -> impl Iterator<Item = Time> {
        self.cells.0.iter().map(|(time, _)| *time)
    }

    /// Appends a point. `pattern` is explained in [`kept_points`]. All columns of a window share
    /// one, which therefore stays in the CPU's cache.
    pub(crate) fn push(&mut self, point: PointView<'_>, reading: &Reading, pattern: &mut Fields) {
        let value = point.fields.get(&reading.field).filter(|value| fits_cell(value));
        let kind = value.map_or(ValueKind::Nil, Value::kind);
        if value.is_none() || reading.selects != Selects::Nothing {
            let cells = &self.cells.0;
            let kept = self.kept.get_or_insert_default();
            let pattern = value.and_then(|_| kept.pattern_for(point.fields, pattern));
            if let (Selects::Best(selector), Some(value)) = (reading.selects, value) {
                // A point that a later one beats is never selected, because it leaves the window
                // first.
                kept.drop_newest_while(|index, old_kind| {
                    let (time, bits) = cells[index];
                    let old = if old_kind == kind { from_bits(old_kind, bits) } else { None };
                    old.is_some_and(|old| selector.prefers((value, point.time), (&old, time)))
                });
            }
            kept.push(cells.len(), kind, point.fields, pattern);
        }
        reserve_tightly(&mut self.cells.0, 1);
        self.cells.0.push_back((point.time, value.and_then(to_bits).unwrap_or_default()));
        match self.runs.last_mut() {
            Some(run) if run.kind == kind && run.tags.is_equal(point.tags) => run.length += 1,
            _ => self.runs.push(Run { length: 1, kind, tags: point.tags.clone() }),
        }
    }

    /// The points of the column, each with the fields that the reading still needs.
    pub(crate) fn points(&self, reading: &Reading) -> impl Iterator<Item = BatchPoint> {
        self.entries().map(|Entry { index, time, tags, value }| {
            let only_value =
                || value.map(|value| (reading.field.clone(), value)).into_iter().collect();
            let kept = self.kept.as_ref().and_then(|kept| kept.fields(index));
            BatchPoint { fields: kept.unwrap_or_else(only_value), tags: tags.clone(), time }
        })
    }

    pub(crate) fn rewind(&mut self, by: Duration) {
        self.cells.0.iter_mut().for_each(|(time, _)| *time = time.minus(by));
    }

    pub(crate) fn drop_oldest(&mut self, count: usize) {
        let ended = self.ranges().take_while(|(range, _)| range.end <= count).count();
        let dropped: usize = self.runs.drain(..ended).map(|run| run.length as usize).sum();
        if let Some(run) = self.runs.first_mut() {
            run.length -= (count - dropped) as u32;
        }
        self.cells.0.drain(..count);
        if let Some(kept) = &mut self.kept {
            kept.drop_oldest(count);
        }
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
            range.clone().zip(self.cells.0.range(range)).map(move |(index, &(time, bits))| Entry {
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
            let (_, Run { kind, tags, .. }) = *ranges.peek()?;
            let (time, bits) = self.cells.0[index];
            Some(Entry { index, time, tags, value: from_bits(*kind, bits) })
        })
    }

    /// The type of the values, if all have the same one and fit their cells.
    fn kind(&self) -> Option<ValueKind> {
        let kind = self.runs.first()?.kind;
        (kind != ValueKind::Nil && self.runs.iter().all(|run| run.kind == kind)).then_some(kind)
    }

    /// The values, if all are floats other than NaN.
    pub(crate) fn floats(&self) -> Option<impl ExactSizeIterator<Item = f64>> {
        let floats = self.cells.0.iter().map(|(_, bits)| f64::from_bits(*bits));
        (self.kind()? == ValueKind::Float).then_some(floats)
    }

    /// Integers that compare like the values. `None` unless all are integers, or all are floats
    /// other than NaN and -0.
    pub(crate) fn sort_keys(&self) -> Option<Vec<i64>> {
        let bits = self.cells.0.iter().map(|(_, bits)| bits.cast_signed());
        // The bits of a negative float grow with its magnitude.
        let key = |bits: i64| if bits < 0 { bits ^ i64::MAX } else { bits };
        match self.kind()? {
            ValueKind::Int => Some(bits.collect()),
            ValueKind::Float => {
                let keys: Vec<i64> = bits.map(key).collect();
                let negative_zero = key((-0.0_f64).to_bits().cast_signed());
                (!keys.contains(&negative_zero)).then_some(keys)
            }
            _ => None,
        }
    }

    /// The index of the point that a [`Selects::Best`] selects: the oldest one that no later one
    /// has beaten. `None` unless all values are numbers of one type.
    pub(crate) fn best(&self) -> Option<usize> {
        let are_numbers = matches!(self.kind()?, ValueKind::Int | ValueKind::Float);
        if are_numbers { self.kept.as_ref()?.oldest() } else { None }
    }

    /// All fields of a point that has no [`Entry::value`], or that the reading selects.
    pub(crate) fn fields(&self, index: usize) -> Fields {
        let fields = self.kept.as_ref().and_then(|kept| kept.fields(index));
        fields.expect("only points that cannot be selected are forgotten")
    }

    pub(crate) fn tags(&self, index: usize) -> &Tags {
        let run = self.ranges().find(|(range, _)| range.contains(&index));
        let (_, run) = run.expect("the runs cover all points");
        &run.tags
    }
}

/// Grows the list by an eighth when it is full. Doubling it would waste a third of a window's
/// memory.
fn reserve_tightly<T>(list: &mut VecDeque<T>, count: usize) {
    if list.len() + count > list.capacity() {
        list.reserve_exact(list.len().clamp(count, 4 * count).max(list.len() / 8));
    }
}

/// True for numbers and booleans. NaN is excluded, so that any two cells of one type can be
/// compared.
fn fits_cell(value: &Value) -> bool {
    match value {
        Value::Float(number) => !number.is_nan(),
        other => to_bits(other).is_some(),
    }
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

/// Each cell is written as the change of the step between times, and the bits in which its value
/// differs from the one before. Both are small for a series that reports at regular intervals.
impl Codec for Cells {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.add_version::<Self>();
        let mut previous = self.0.front().map_or((Time(0), 0), |(time, _)| (*time, 0));
        let mut previous_step = 0;
        previous.0.encode(to);
        to.plain(&self.0.len());
        for &(time, bits) in &self.0 {
            let (previous_time, previous_bits) = std::mem::replace(&mut previous, (time, bits));
            let step = time.0.wrapping_sub(previous_time.0);
            to.plain(&(step.wrapping_sub(previous_step), bits ^ previous_bits));
            previous_step = step;
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        if let Some(read_earlier) = from.earlier_reader::<Self>() {
            return read_earlier(from);
        }
        let mut previous = (from.read::<Time>()?, 0);
        let mut cells = from.list::<(Time, u64)>()?;
        let mut step = 0_i64;
        for cell in &mut cells {
            let (Time(change), changed_bits) = *cell;
            let (Time(previous_time), previous_bits) = previous;
            step = step.wrapping_add(change);
            *cell = (Time(previous_time.wrapping_add(step)), previous_bits ^ changed_bits);
            previous = *cell;
        }
        Ok(Self(cells.into()))
    }

    fn heap_bytes(&self) -> usize {
        self.0.capacity() * size_of::<(Time, u64)>()
    }
}
