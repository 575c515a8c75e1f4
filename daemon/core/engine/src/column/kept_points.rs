//! The points of a column of which all fields are needed.
//!
//! A point is *packed* if an earlier point, its *pattern*, has numbers with the same names and
//! types. It then takes 8 bytes for each field, and no allocation.

use std::collections::VecDeque;
use std::sync::Arc;

use model::{Fields, ValueKind};

use super::{from_bits, reserve_tightly, to_bits};
use crate::snapshot::codec::codec;

/// Points in order of arrival. Each is known by its index in the column.
#[derive(Clone, Default)]
pub(super) struct KeptPoints {
    points: VecDeque<KeptPoint>,
    /// The values of the packed points, one after the other.
    values: VecDeque<u64>,
    /// The numbers of cells and values that have been dropped from the front. Positions include
    /// them, so that the position of a point never changes.
    dropped_cells: usize,
    dropped_values: usize,
}

codec!(KeptPoints { points, values, dropped_cells, dropped_values });

#[derive(Clone)]
struct KeptPoint {
    /// The position of its cell in the column.
    cell: usize,
    /// The type of that cell.
    kind: ValueKind,
    /// The position at which its values begin.
    start: usize,
    is_packed: bool,
    /// Its pattern if it is packed, or else its own fields.
    fields: Fields,
}

codec!(KeptPoint { cell, kind, start, is_packed, fields });

impl KeptPoints {
    /// Finds the pattern for a new point: that of the previous point, or else the `shared` one of
    /// the window. If neither fits, the point becomes the shared pattern.
    pub(super) fn pattern_for(&self, fields: &Fields, shared: &mut Fields) -> Option<Fields> {
        let previous = self.points.back().map(|point| &point.fields);
        let pattern =
            previous.into_iter().chain([&*shared]).find(|pattern| fits(fields, pattern)).cloned();
        if pattern.is_none() {
            shared.clone_from(fields);
        }
        pattern
    }

    pub(super) fn push(
        &mut self,
        index: usize,
        kind: ValueKind,
        fields: &Fields,
        pattern: Option<Fields>,
    ) {
        let cell = self.dropped_cells + index;
        let start = self.dropped_values + self.values.len();
        let is_packed = pattern.is_some();
        if is_packed {
            reserve_tightly(&mut self.values, fields.len());
            self.values.extend(fields.iter().map(|(_, value)| to_bits(value).unwrap_or_default()));
        }
        let fields = pattern.unwrap_or_else(|| fields.clone());
        reserve_tightly(&mut self.points, 1);
        self.points.push_back(KeptPoint { cell, kind, start, is_packed, fields });
    }

    /// Drops the newest point as long as its index and type meet a condition.
    pub(super) fn drop_newest_while(&mut self, condition: impl Fn(usize, ValueKind) -> bool) {
        let matches =
            |point: &mut KeptPoint| condition(point.cell - self.dropped_cells, point.kind);
        while let Some(point) = self.points.pop_back_if(matches) {
            self.values.truncate(point.start - self.dropped_values);
        }
    }

    /// Drops the points among the first `count` of the column.
    pub(super) fn drop_oldest(&mut self, count: usize) {
        self.dropped_cells += count;
        while self.points.pop_front_if(|point| point.cell < self.dropped_cells).is_some() {}
        let oldest = self.points.front();
        let unused = oldest.map_or(self.values.len(), |point| point.start - self.dropped_values);
        self.values.drain(..unused);
        self.dropped_values += unused;
    }

    /// The index of the oldest point.
    pub(super) fn oldest(&self) -> Option<usize> {
        self.points.front().map(|point| point.cell - self.dropped_cells)
    }

    pub(super) fn fields(&self, index: usize) -> Option<Fields> {
        let cell = self.dropped_cells + index;
        // No search is needed if all points before it are kept.
        let point = match self.points.get(index) {
            Some(point) if point.cell == cell => point,
            _ => &self.points[self.points.binary_search_by_key(&cell, |point| point.cell).ok()?],
        };
        if !point.is_packed {
            return Some(point.fields.clone());
        }
        let mut values = self.values.range(point.start - self.dropped_values..);
        Some(point.fields.map_values(|example| {
            let value = values.next().and_then(|bits| from_bits(example.kind(), *bits));
            value.expect("a packed point has a number for each field of its pattern")
        }))
    }
}

fn fits(fields: &Fields, pattern: &Fields) -> bool {
    fields.len() == pattern.len()
        && fields.iter().zip(pattern).all(|((name, value), (expected, example))| {
            let is_named = Arc::ptr_eq(name, expected) || name == expected;
            is_named && value.kind() == example.kind() && to_bits(value).is_some()
        })
}
