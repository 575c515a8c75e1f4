//! Points that come in parts.
//!
//! Telegraf sends `system` as three points in a row that have the same tags and time, and different
//! fields. The parts in one write are [merged](merge), as InfluxDB merges them.
//!
//! A flush can separate them, and a part without a field must then cause no error. So a task learns
//! from its input which fields belong to which part. It does so for each measurement, not for each
//! series, and before any node gets the points. No result depends on it.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Duration, Point, Str, Time, Value};
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::Plan;
use crate::message::PointView;
use crate::size::Measurement;
use crate::snapshot::codec::{Codec as _, codec};

/// A field that has not come for this long is missing again.
const REMEMBERED: Duration = Duration::from_secs(3600);

/// The most measurements, and the most fields of each, whose parts a task knows.
const MAX_MEASUREMENTS: usize = 100;
const MAX_FIELDS: usize = 1_000;

/// The part that has each field, by measurement and field.
pub(crate) type Parts = BTreeMap<Str, BTreeMap<Str, Part>>;

#[derive(Clone)]
pub(crate) struct Part {
    /// The name of the part's first field, which identifies the part.
    id: Str,
    /// The wall-clock time at which the part last came.
    seen: Time,
}

codec!(Part { id, seen });

/// What a task knows about the parts of its points.
#[derive(Default)]
pub(crate) struct SplitPoints {
    parts: Parts,
    /// The last point of the previous input. Its other parts may come in the next one.
    previous: Option<Arc<Point>>,
    /// For each node: the names that the nodes before it need. It is empty while `parts` is.
    needed_before: Box<[Vec<Str>]>,
}

impl SplitPoints {
    pub(crate) fn new(parts: Parts, plan: &Plan) -> Self {
        let mut split = Self { parts, ..Self::default() };
        split.read_plan(plan);
        split
    }

    pub(crate) fn parts(&self) -> Parts {
        self.parts.clone()
    }

    pub(crate) fn measure(&self, measurement: &mut Measurement) {
        self.parts.measure(measurement);
    }

    /// Looks for parts among the next points of the task.
    pub(crate) fn learn(&mut self, points: &[Arc<Point>], plan: &Plan, now: Time) {
        let Some(last) = points.last() else { return };
        let earlier = self.previous.replace(last.clone());
        let mut previous = earlier.as_ref().unwrap_or(&points[0]);
        for point in points {
            if are_parts(previous, point) {
                self.add(previous, now);
                self.add(point, now);
                self.read_plan(plan);
            }
            previous = point;
        }
    }

    fn add(&mut self, point: &Point, now: Time) {
        let Some(id) = first_field(point) else { return };
        if self.parts.len() >= MAX_MEASUREMENTS && !self.parts.contains_key(&point.name) {
            return;
        }
        let parts = self.parts.entry(point.name.clone()).or_default();
        for (field, _) in &point.fields {
            if let Some(part) = parts.get_mut(field).filter(|part| part.id == *id) {
                part.seen = now.max(part.seen);
            } else if parts.len() < MAX_FIELDS {
                parts.insert(field.clone(), Part { id: id.clone(), seen: now });
            }
        }
    }

    fn read_plan(&mut self, plan: &Plan) {
        if self.needed_before.is_empty() && !self.parts.is_empty() {
            let needed_before = |node| {
                plan.chain_before(node).flat_map(|node| node.definition.needed_names()).collect()
            };
            self.needed_before = plan.nodes.iter().map(needed_before).collect();
        }
    }

    /// True if the point is one part, and another one has all that it lacks of `names`.
    ///
    /// False if this node or one before it needs a field of this part, too. Then no part gets a
    /// result, which the user has to know.
    pub(crate) fn is_other_part(
        &self,
        point: PointView<'_>,
        names: &[Str],
        node: usize,
        now: Time,
    ) -> bool {
        let Some(parts) = self.parts.get(point.name) else { return false };
        let part_of = |field: &Str| {
            parts.get(field).filter(|part| now.since(part.seen) <= REMEMBERED).map(|part| &part.id)
        };
        let is_missing = |name: &&Str| {
            &***name != "time" && point.fields.get(name).is_none() && point.tags.get(name).is_none()
        };
        let mut missing = names.iter().filter(is_missing).map(part_of);
        let Some(wanted) = missing.next().flatten() else { return false };
        let mut needed = names.iter().chain(&self.needed_before[node]).filter_map(part_of);
        missing.all(|part| part.is_some())
            && needed.all(|part| part == wanted)
            && point
                .fields
                .iter()
                .filter_map(|(field, _)| part_of(field))
                .any(|part| part != wanted)
    }
}

/// Puts the fields of each part into the first one. Returns `None` if there are no parts. Lines
/// that repeat a field stay separate, because they are events in a log.
pub(crate) fn merge(points: &[Arc<Point>]) -> Option<Vec<Arc<Point>>> {
    // Parts begin with different fields, which rules out most writes.
    let address = |point: &Point| first_field(point).map(|name| name.as_ptr());
    let first = address(points.first()?);
    if points.iter().all(|point| address(point) == first) {
        return None;
    }

    // Each point, with the fields of its later parts.
    let mut merged: Vec<(&Arc<Point>, BTreeMap<&Str, &Value>)> = Vec::with_capacity(points.len());
    let mut latest = FxHashMap::with_capacity_and_hasher(points.len(), FxBuildHasher);
    for point in points {
        let at = latest.entry((point.series_hash(), point.time)).or_insert(merged.len());
        if let Some((first, more)) = merged.get_mut(*at)
            && are_parts(point, first)
            && point.fields.iter().all(|(name, _)| !more.contains_key(name))
        {
            more.extend(point.fields.iter().map(|(name, value)| (name, value)));
        } else {
            *at = merged.len();
            merged.push((point, BTreeMap::new()));
        }
    }

    let whole = |(first, more): (&Arc<Point>, BTreeMap<&Str, &Value>)| {
        if more.is_empty() {
            return Arc::clone(first);
        }
        let more = more.into_iter().map(|(name, value)| (name.clone(), value.clone()));
        let fields = first.fields.iter().cloned().chain(more).collect();
        Arc::new(Point { fields, ..Point::clone(first) })
    };
    (merged.len() < points.len()).then(|| merged.into_iter().map(whole).collect())
}

fn first_field(point: &Point) -> Option<&Str> {
    point.fields.iter().next().map(|(name, _)| name)
}

/// True if both are parts of one point. The parser shares names, so one comparison of addresses
/// rules out most pairs.
#[inline]
fn are_parts(a: &Point, b: &Point) -> bool {
    a.time == b.time
        && first_field(a).map(|name| name.as_ptr()) != first_field(b).map(|name| name.as_ptr())
        && a.name == b.name
        && a.tags.is_equal(&b.tags)
        && a.fields.iter().all(|(name, _)| b.fields.get(name).is_none())
}
