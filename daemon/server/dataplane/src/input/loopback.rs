//! Points that tasks write back into the member.

pub(crate) mod quota;

use std::sync::Arc;

use model::{Point, Str, Value};

/// Rough size of a usual point in memory, for limits.
pub(crate) const POINT_BYTES: usize = 384;

/// Points from a `kapacitorLoopback` node, and their destination.
pub struct LoopbackPoints {
    pub database: Str,
    pub retention_policy: Str,
    pub points: Vec<Arc<Point>>,
}

impl LoopbackPoints {
    /// Rough size in memory.
    pub(crate) fn bytes(&self) -> usize {
        let text = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
        let texts = |point: &Arc<Point>| point.fields.iter().map(|(_, v)| text(v)).sum::<usize>();
        self.points.iter().map(|point| POINT_BYTES + texts(point)).sum()
    }

    /// Appends to `all`, merging with the last entry if the destination is the same.
    pub(crate) fn add_to(mut self, all: &mut Vec<Self>) {
        match all.last_mut() {
            Some(last)
                if last.database == self.database
                    && last.retention_policy == self.retention_policy =>
            {
                last.points.append(&mut self.points);
            }
            _ => all.push(self),
        }
    }
}
