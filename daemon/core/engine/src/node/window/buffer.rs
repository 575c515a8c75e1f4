//! The two ways in which a window holds the points of a group: whole, or in columns.

use model::{Batch, BatchPoint, Duration, Fields, Group, Str, Time};
use smallvec::SmallVec;

use crate::column::{Column, ColumnBatch, Reading};
use crate::graph::{Filling, Out};
use crate::message::PointView;
use crate::snapshot::codec::Codec;

/// The points of a group with all their fields. One fits inline, because tasks with very many
/// groups mostly have few points in each.
pub(super) type WholePoints = SmallVec<BatchPoint, 1>;

/// One column for each reading. It is empty until the group's first point or batch.
pub(super) type Columns = SmallVec<Column, 1>;

/// A batch that is due.
#[derive(Clone, Copy)]
pub(super) struct Emission<'a> {
    pub(super) name: &'a Str,
    pub(super) group: &'a Group,
    pub(super) tmax: Time,
    pub(super) filling: Filling,
    /// None of its points is part of the next batch, so they are dropped.
    pub(super) is_last: bool,
}

/// Points in the order in which they were added.
pub(super) trait Held: Codec + Clone + Default {
    fn add(&mut self, point: PointView<'_>, readings: &[Reading], pattern: &mut Fields);

    /// Inserts late points at their times. It takes as long as adding all points again.
    fn add_late(&mut self, late: &[BatchPoint], group: &Group, readings: &[Reading]);

    fn rewind(&mut self, by: Duration);

    fn count(&self) -> usize;

    /// The number of old points at the front.
    fn count_old(&self, is_old: impl Fn(Time) -> bool) -> usize;

    fn drop_oldest(&mut self, count: usize);

    fn emit(&mut self, emission: Emission<'_>, readings: &[Reading], out: &mut Out<'_>);
}

impl Held for WholePoints {
    /// Shares the tags of the previous point if they are equal. With more series than the parser
    /// caches, each point brings its own copy, which would take most of the memory of a window and
    /// most of the time of a snapshot.
    fn add(&mut self, point: PointView<'_>, _: &[Reading], _: &mut Fields) {
        let previous = self.last().map(|last| &last.tags);
        let shared = previous.filter(|tags| tags.is_equal(point.tags));
        let tags = shared.unwrap_or(point.tags).clone();
        self.push(BatchPoint { fields: point.fields.clone(), tags, time: point.time });
    }

    fn add_late(&mut self, late: &[BatchPoint], _: &Group, _: &[Reading]) {
        self.extend(late.iter().cloned());
        self.sort_by_key(|point| point.time);
    }

    fn rewind(&mut self, by: Duration) {
        self.iter_mut().for_each(|point| point.time = point.time.minus(by));
    }

    fn count(&self) -> usize {
        self.len()
    }

    fn count_old(&self, is_old: impl Fn(Time) -> bool) -> usize {
        self.iter().take_while(|point| is_old(point.time)).count()
    }

    fn drop_oldest(&mut self, count: usize) {
        self.drain(..count);
    }

    fn emit(&mut self, emission: Emission<'_>, _: &[Reading], out: &mut Out<'_>) {
        let Emission { name, group, tmax, filling, is_last } = emission;
        let points =
            if is_last { self.drain(..).collect() } else { self.iter().cloned().collect() };
        out.window(&Batch { name: name.clone(), group: group.clone(), tmax, points }, filling);
    }
}

impl Held for Columns {
    fn add(&mut self, point: PointView<'_>, readings: &[Reading], pattern: &mut Fields) {
        if self.is_empty() {
            self.resize_with(readings.len(), Column::default);
        }
        for (column, reading) in self.iter_mut().zip(readings) {
            column.push(point, reading, pattern);
        }
    }

    fn add_late(&mut self, late: &[BatchPoint], group: &Group, readings: &[Reading]) {
        self.resize_with(readings.len(), Column::default);
        let name = &Str::default();
        let mut pattern = Fields::empty();
        for (column, reading) in self.iter_mut().zip(readings) {
            let mut points: Vec<_> = column.points(reading).chain(late.iter().cloned()).collect();
            points.sort_by_key(|point| point.time);
            *column = Column::default();
            for BatchPoint { fields, tags, time } in &points {
                let point = PointView { name, group, tags, fields, time: *time };
                column.push(point, reading, &mut pattern);
            }
        }
    }

    fn rewind(&mut self, by: Duration) {
        self.iter_mut().for_each(|column| column.rewind(by));
    }

    fn count(&self) -> usize {
        self.first().map_or(0, Column::len)
    }

    fn count_old(&self, is_old: impl Fn(Time) -> bool) -> usize {
        self.first().map_or(0, |column| column.times().take_while(|time| is_old(*time)).count())
    }

    fn drop_oldest(&mut self, count: usize) {
        self.iter_mut().for_each(|column| column.drop_oldest(count));
    }

    fn emit(&mut self, emission: Emission<'_>, readings: &[Reading], out: &mut Out<'_>) {
        let Emission { name, group, tmax, filling, is_last } = emission;
        // A barrier can come before the first point.
        self.resize_with(readings.len(), Column::default);
        out.columns(&ColumnBatch { name, group, tmax, readings, columns: self }, filling);
        if is_last {
            self.drop_oldest(self.count());
        }
    }
}
