//! Adds tags and fields about an event to the data that an alert node forwards.

use alert::Body;
use model::{Batch, BatchPoint, Dimensions, Group, Str, Tags, Value};

use crate::message::{PointView, map_points};

/// The names of the added tags and fields. Those with an empty name are not added.
#[derive(Clone, Default)]
pub(super) struct Additions {
    pub(super) level_tag: Str,
    pub(super) id_tag: Str,
    pub(super) level_field: Str,
    pub(super) message_field: Str,
    pub(super) id_field: Str,
    pub(super) duration_field: Str,
}

impl Additions {
    pub(super) fn is_empty(&self) -> bool {
        let Self { level_tag, id_tag, level_field, message_field, id_field, duration_field } = self;
        let names = [level_tag, id_tag, level_field, message_field, id_field, duration_field];
        names.iter().all(|name| name.is_empty())
    }

    fn tags(&self, tags: &Tags, event: &Body) -> Tags {
        let added = [(&self.level_tag, event.level.name()), (&self.id_tag, &*event.id)];
        let added = added.into_iter().filter(|(name, _)| !name.is_empty());
        added.fold(tags.clone(), |tags, (name, value)| tags.with(name.clone(), value.into()))
    }

    pub(super) fn to_point(&self, point: PointView<'_>, event: &Body) -> BatchPoint {
        let added: [(_, Value); 4] = [
            (&self.level_field, event.level.name().into()),
            (&self.message_field, event.message.clone().into()),
            (&self.id_field, event.id.clone().into()),
            (&self.duration_field, event.duration.0.into()),
        ];
        let added = added.into_iter().filter(|(name, _)| !name.is_empty());
        let fields =
            added.fold(point.fields.clone(), |all, (name, value)| all.with(name.clone(), value));
        BatchPoint { fields, tags: self.tags(point.tags, event), time: point.time }
    }

    /// Adds to all points. Added tags also become dimensions of the group.
    pub(super) fn to_batch(&self, batch: &Batch, event: &Body) -> Batch {
        let tags = self.tags(batch.group.tags(), event);
        let names = tags.iter().map(|(key, _)| key.clone()).collect();
        let dimensions = Dimensions { by_name: batch.group.dimensions().by_name, tags: names };
        let group = Group::new(&dimensions, &batch.name, &tags);
        Batch { group, ..map_points(batch, |point| self.to_point(point, event)) }
    }
}
