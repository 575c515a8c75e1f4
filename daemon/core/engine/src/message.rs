//! Messages that pass between nodes, and a common view of stream points and batch points.

use std::sync::Arc;

use alert::json::Document;
use model::{Batch, BatchPoint, Fields, Group, Hashes, Point, Str, Tags, Time};

use crate::size::{self, Allowance, TooLarge};

/// A point on a stream edge, with its group under the dimensions of that edge.
#[derive(Clone, Debug)]
pub(crate) struct GroupedPoint {
    pub(crate) point: Arc<Point>,
    pub(crate) group: Group,
}

impl GroupedPoint {
    pub(crate) fn view(&self) -> PointView<'_> {
        let Point { name, tags, fields, time, .. } = &*self.point;
        PointView { name, group: &self.group, tags, fields, time: *time }
    }

    /// Replaces fields, tags and time. Does not allocate if they are unchanged.
    pub(crate) fn with(&self, BatchPoint { fields, tags, time }: BatchPoint) -> Self {
        let old = &*self.point;
        if fields.is_same(&old.fields) && tags.is_same(&old.tags) && time == old.time {
            return self.clone();
        }
        let database = old.database.clone();
        let retention_policy = old.retention_policy.clone();
        let point = Point {
            database,
            retention_policy,
            name: old.name.clone(),
            tags,
            fields,
            time,
            hashes: Hashes::default(),
        };
        Self { point: point.into(), group: self.group.clone() }
    }
}

/// A borrowed point of a stream or of a batch, so that one function can handle both.
#[derive(Clone, Copy)]
pub(crate) struct PointView<'a> {
    pub(crate) name: &'a Str,
    pub(crate) group: &'a Group,
    pub(crate) tags: &'a Tags,
    pub(crate) fields: &'a Fields,
    pub(crate) time: Time,
}

impl PointView<'_> {
    pub(crate) fn to_batch_point(self) -> BatchPoint {
        self.with_fields(self.fields.clone())
    }

    pub(crate) fn with_fields(self, fields: Fields) -> BatchPoint {
        BatchPoint { fields, tags: self.tags.clone(), time: self.time }
    }
}

pub(crate) fn views(batch: &Batch) -> impl Iterator<Item = PointView<'_>> {
    let Batch { name, group, points, .. } = batch;
    points.iter().map(|point| PointView {
        name,
        group,
        tags: &point.tags,
        fields: &point.fields,
        time: point.time,
    })
}

pub(crate) fn map_points(batch: &Batch, f: impl FnMut(PointView<'_>) -> BatchPoint) -> Batch {
    Batch { points: views(batch).map(f).collect(), ..batch.clone() }
}

/// Like [`map_points`], for a function that can make points much larger.
pub(crate) fn extend_points(
    batch: &Batch,
    mut allowance: Allowance,
    f: impl FnMut(PointView<'_>) -> BatchPoint,
) -> Result<Batch, TooLarge> {
    let mut points = Vec::with_capacity(batch.points.len());
    for point in views(batch).map(f) {
        allowance.spend_on(&point)?;
        points.push(point);
    }
    Ok(Batch { points: points.into(), ..batch.clone() })
}

/// Adds the given tags, replacing those with the same key.
pub(crate) fn with_tags(tags: &Tags, added: &[(Str, Str)]) -> Tags {
    added.iter().fold(tags.clone(), |tags, (key, value)| tags.with(key.clone(), value.clone()))
}

/// A message that is stored, in an inbox or by a node.
#[derive(Clone)]
pub(crate) enum Message {
    Point(GroupedPoint),
    Batch(Batch),
    /// No data of the group older than this time will follow.
    Barrier(Group, Time),
    DeleteGroup(Group),
}

/// A [`Message`] in transit. Borrowing it saves reference counting on every edge.
#[derive(Clone, Copy)]
pub(crate) enum MessageRef<'a> {
    Point(&'a GroupedPoint),
    Batch(&'a Batch),
    Barrier(&'a Group, Time),
    DeleteGroup(&'a Group),
}

impl Message {
    pub(crate) fn borrowed(&self) -> MessageRef<'_> {
        match self {
            Self::Point(point) => MessageRef::Point(point),
            Self::Batch(batch) => MessageRef::Batch(batch),
            Self::Barrier(group, time) => MessageRef::Barrier(group, *time),
            Self::DeleteGroup(group) => MessageRef::DeleteGroup(group),
        }
    }

    /// The approximate length of [`Self::to_json`].
    pub(crate) fn text_bytes(&self) -> usize {
        match self {
            Self::Point(grouped) => size::text_bytes(&grouped.point.tags, &grouped.point.fields),
            Self::Batch(batch) => size::batch_text_bytes(batch),
            Self::Barrier(..) | Self::DeleteGroup(_) => 0,
        }
    }

    /// Renders a point or batch as one series of a JSON result.
    pub(crate) fn to_json(&self) -> String {
        let mut text = String::new();
        match self {
            Self::Point(point) => point.point.write_json(&mut text),
            Self::Batch(batch) => batch.write_json(&mut text),
            Self::Barrier(..) | Self::DeleteGroup(_) => {}
        }
        text
    }
}

impl MessageRef<'_> {
    pub(crate) fn owned(self) -> Message {
        match self {
            Self::Point(point) => Message::Point(point.clone()),
            Self::Batch(batch) => Message::Batch(batch.clone()),
            Self::Barrier(group, time) => Message::Barrier(group.clone(), time),
            Self::DeleteGroup(group) => Message::DeleteGroup(group.clone()),
        }
    }
}
