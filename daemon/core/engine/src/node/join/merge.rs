//! Merges a set of a join into one point or one batch.

use model::{Batch, BatchPoint, Duration, Fields, Group, Hashes, Point, Str, Time, Value};
use rustc_hash::FxHashMap;

use super::{Join, Set};
use crate::graph::Out;
use crate::message::{GroupedPoint, Message};

/// Prefixed field names cached per input. A full cache is cleared.
const MAX_NAMES: usize = 10_000;

pub(super) struct Merger {
    /// By input: the prefix, and the cache of prefixed field names.
    inputs: Vec<(String, FxHashMap<Str, Str>)>,
    /// The value for fields of a missing input. `None` drops incomplete sets.
    fill: Option<Value>,
    stream_name: Str,
    /// The measurement of a set that lacks the first input. With that of another input, an alert
    /// would get another ID, and never recover.
    first_name: Option<Str>,
    tolerance: Duration,
}

impl Merger {
    pub(super) fn new(join: &Join, first_name: Option<Str>) -> Result<Self, String> {
        let fill = match &join.fill {
            Some(tick::Value::String(word)) => match &**word {
                "none" => None,
                "null" => Some(Value::Nil),
                other => return Err(format!("unexpected fill option {other}")),
            },
            Some(tick::Value::Int(number)) => Some(Value::Int(*number)),
            Some(tick::Value::Float(number)) => Some(Value::Float(*number)),
            _ => None,
        };
        let input = |name| (format!("{name}{}", join.delimiter), FxHashMap::default());
        let inputs = join.names.iter().map(input).collect();
        let stream_name = join.stream_name.clone();
        Ok(Self { inputs, fill, stream_name, first_name, tolerance: join.tolerance })
    }

    pub(super) fn emit(&mut self, set: &Set, time: Time, group: &Group, out: &mut Out<'_>) {
        let merged = match set.slots.iter().flatten().next() {
            Some(Message::Point(first)) => {
                let name = self.name(set, &first.point.name, out);
                self.point(set, &first.point, name, time, group)
            }
            Some(Message::Batch(first)) => {
                let name = self.name(set, &first.name, out);
                let points = self.points(set, group).into();
                Some(Message::Batch(Batch { name, group: group.clone(), tmax: time, points }))
            }
            _ => None,
        };
        if let Some(merged) = merged {
            out.held(&merged);
        }
    }

    /// `present` is the measurement of the first input that the set has.
    fn name(&self, set: &Set, present: &Str, out: &Out<'_>) -> Str {
        match &self.first_name {
            _ if !self.stream_name.is_empty() => self.stream_name.clone(),
            Some(first) if set.slots[0].is_none() && out.acts_on_silence() => first.clone(),
            _ => present.clone(),
        }
    }

    /// Merges the fields of all inputs. A missing input gets the field names of `like` with the
    /// fill value; without a fill value, the result is `None`.
    fn fields<'a>(
        &mut self,
        all: impl Iterator<Item = Option<&'a Fields>>,
        like: &'a Fields,
    ) -> Option<Fields> {
        let mut merged = Vec::new();
        for ((prefix, names), fields) in self.inputs.iter_mut().zip(all) {
            let fill = if fields.is_none() { Some(self.fill.as_ref()?) } else { None };
            for (name, value) in fields.unwrap_or(like) {
                merged.push((prefixed(prefix, name, names), fill.unwrap_or(value).clone()));
            }
        }
        Some(Fields::from_unsorted(merged))
    }

    fn point(
        &mut self,
        set: &Set,
        first: &Point,
        name: Str,
        time: Time,
        group: &Group,
    ) -> Option<Message> {
        let fields = set.slots.iter().map(|slot| match slot {
            Some(Message::Point(point)) => Some(&point.point.fields),
            _ => None,
        });
        let point = Point {
            database: first.database.clone(),
            retention_policy: first.retention_policy.clone(),
            name,
            tags: group.tags().clone(),
            fields: self.fields(fields, &first.fields)?,
            time,
            hashes: Hashes::default(),
        };
        Some(Message::Point(GroupedPoint { point: point.into(), group: group.clone() }))
    }

    /// Walks all batches in order of (rounded) time and merges the points with equal times.
    fn points(&mut self, set: &Set, group: &Group) -> Vec<BatchPoint> {
        let inputs = set.slots.iter().map(|slot| match slot {
            Some(Message::Batch(batch)) => batch.points.iter().peekable(),
            _ => [].iter().peekable(),
        });
        let mut inputs = inputs.collect::<Vec<_>>();
        let mut points = Vec::new();
        let Some(like) = inputs.iter_mut().find_map(|input| input.peek().copied()) else {
            return points;
        };
        let tolerance = self.tolerance;
        let rounded = |point: &&BatchPoint| point.time.round(tolerance);
        while let Some(time) = inputs.iter_mut().filter_map(|input| input.peek().map(rounded)).min()
        {
            let next = inputs.iter_mut().map(|input| input.next_if(|point| rounded(point) == time));
            let next: Vec<_> = next.map(|point| point.map(|point| &point.fields)).collect();
            let fields = self.fields(next.into_iter(), &like.fields);
            points.extend(fields.map(|fields| BatchPoint {
                fields,
                tags: group.tags().clone(),
                time,
            }));
        }
        points
    }
}

fn prefixed(prefix: &str, name: &Str, cache: &mut FxHashMap<Str, Str>) -> Str {
    if let Some(known) = cache.get(name) {
        return known.clone();
    }
    if cache.len() >= MAX_NAMES {
        cache.clear();
    }
    cache.entry(name.clone()).or_insert(format!("{prefix}{name}").into()).clone()
}
