//! Counts the lines of a body by measurement, and collects the points that are wanted.

use std::collections::HashMap;
use std::sync::Arc;

use rustc_hash::FxBuildHasher;

use super::{Context, LineErrors};
use crate::{Point, Str, Tags, Time};

/// Selects the lines that become points. Also implemented for predicates on the measurement.
pub trait Wanted {
    /// True if the lines of this measurement are wanted; `None` if that depends on their tags.
    fn measurement(&self, name: &Str) -> Option<bool>;

    /// True if the lines of this series are wanted. Called only if that depends on the tags.
    fn series(&self, name: &Str, tags: &Tags) -> bool;

    /// Starts at 1, and must change when the results change: an [`super::Interner`] caches them by
    /// version.
    fn version(&self) -> u64;
}

/// A cached result of [`Wanted::series`].
#[derive(Clone, Copy, Default)]
pub(super) struct Decision {
    /// The [`Wanted::version`] for which it holds.
    version: u64,
    is_wanted: bool,
}

impl<F: Fn(&Str) -> bool> Wanted for F {
    fn measurement(&self, name: &Str) -> Option<bool> {
        Some(self(name))
    }

    fn series(&self, name: &Str, _: &Tags) -> bool {
        self(name)
    }

    fn version(&self) -> u64 {
        0
    }
}

/// The result of parsing a body.
#[derive(Default)]
pub struct Selection {
    /// The wanted points, in order.
    pub points: Vec<Arc<Point>>,
    /// All measurements; one may be listed more than once.
    pub measurements: Vec<Measurement>,
    /// True if a line has no timestamp.
    pub uses_default_time: bool,
    /// The invalid lines, wanted or not.
    pub errors: LineErrors,
    /// Indexes into `measurements`, by the address of the name.
    indexes: HashMap<usize, usize, FxBuildHasher>,
    /// The index of the previous line's measurement.
    last: usize,
}

/// A measurement of a body.
pub struct Measurement {
    pub name: Str,
    /// The number of lines, wanted or not.
    pub lines: usize,
    /// The newest time of these lines, except for those in `ahead`.
    pub newest: Option<Time>,
    /// The times that are over two seconds after the default time.
    pub ahead: Vec<Time>,
    is_wanted: Option<bool>,
}

impl Measurement {
    pub(super) fn count(&mut self, time: Time, context: &Context<'_>) {
        self.lines += 1;
        if time <= context.present {
            self.newest = self.newest.max(Some(time));
        } else if self.ahead.last() != Some(&time) {
            self.ahead.push(time);
        }
    }

    /// True if a line with these tags becomes a point.
    pub(super) fn wants(&self, tags: &Tags, known: &mut Decision, context: &Context<'_>) -> bool {
        self.is_wanted.unwrap_or_else(|| {
            if known.version != context.version {
                known.version = context.version;
                known.is_wanted = context.wanted.series(&self.name, tags);
            }
            known.is_wanted
        })
    }
}

impl Selection {
    /// An empty selection that need not grow for the flush of one Telegraf.
    pub(super) fn with_room() -> Self {
        const MEASUREMENTS: usize = 14;
        const POINTS: usize = 32;
        Self {
            points: Vec::with_capacity(POINTS),
            measurements: Vec::with_capacity(MEASUREMENTS),
            indexes: HashMap::with_capacity_and_hasher(MEASUREMENTS, FxBuildHasher),
            ..Self::default()
        }
    }

    /// Returns the index of this name in `measurements`, and adds it if it is new.
    pub(super) fn index_of(&mut self, name: &Str, wanted: &dyn Wanted) -> usize {
        let last = self.measurements.get(self.last);
        if !last.is_some_and(|last| Arc::ptr_eq(&last.name, name)) {
            let measurements = &mut self.measurements;
            // `measurements` keeps the name alive, so its address cannot be reused.
            self.last = *self.indexes.entry(Arc::as_ptr(name).addr()).or_insert_with(|| {
                measurements.push(Measurement {
                    name: name.clone(),
                    lines: 0,
                    newest: None,
                    ahead: Vec::new(),
                    is_wanted: wanted.measurement(name),
                });
                measurements.len() - 1
            });
        }
        self.last
    }

    pub(super) fn add(&mut self, point: Point, context: &Context<'_>) {
        let index = self.index_of(&point.name, context.wanted);
        let measurement = &mut self.measurements[index];
        measurement.count(point.time, context);
        if measurement.wants(&point.tags, &mut Decision::default(), context) {
            self.points.push(Arc::new(point));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;
    use crate::Value;
    use crate::line_protocol::{Interner, Precision, select};

    const DEFAULT: Time = Time(7);

    /// A line and its point. There are few series; their fields come and go, are repeated and
    /// change places.
    fn lines() -> impl Strategy<Value = (String, Point)> {
        let name = prop::sample::select(vec!["m", "cpu", "measurement"]);
        let host = prop::sample::select(vec!["a", "b"]);
        let field = prop::sample::select(vec!["v", "w", "idle", "usage_idle", "usage_user"]);
        let fields = prop::collection::vec((field, any::<i64>()), 1..70);
        let time =
            prop::option::of(prop::sample::select(vec![-1, 1, 12, 1_600_000_000_000_000_000]));
        (name, host, fields, time).prop_map(|(name, host, fields, time)| {
            let texts: Vec<String> =
                fields.iter().map(|(name, n)| format!("{name}={n}i")).collect();
            let text = time.map_or_default(|time| format!(" {time}"));
            let point = Point {
                database: "plant".into(),
                retention_policy: "raw".into(),
                name: name.into(),
                tags: [("host".into(), host.into())].into_iter().collect(),
                fields: fields.iter().map(|(name, n)| (Str::from(*name), Value::Int(*n))).collect(),
                time: time.map_or(DEFAULT, Time),
                hashes: crate::Hashes::default(),
            };
            (format!("{name},host={host} {}{text}\n", texts.join(",")), point)
        })
    }

    proptest! {
        #[test]
        fn all_lines_are_counted_and_those_of_wanted_measurements_become_points(
            lines in prop::collection::vec(lines(), 0..12),
            wanted in prop::sample::subsequence(vec!["m", "cpu", "measurement"], 0..=3),
        ) {
            let body: String = lines.iter().map(|(text, _)| text.as_str()).collect();
            let is_wanted = |name: &Str| wanted.contains(&&**name);
            let mut counts = BTreeMap::new();
            for (_, point) in &lines {
                *counts.entry(&point.name).or_default() += 1;
            }
            let expected: Vec<&Point> =
                lines.iter().map(|(_, point)| point).filter(|point| is_wanted(&point.name)).collect();
            let mut interner = Interner::new();
            for _ in 0..2 {
                let body = body.as_bytes();
                let precision = Precision::Nanos;
                let database = "plant".into();
                let policy = "raw".into();
                let found = select(body, DEFAULT, precision, &mut interner, &database, &policy, &is_wanted);
                prop_assert_eq!(found.errors.count(), 0);
                prop_assert_eq!(found.points.iter().map(|point| &**point).collect::<Vec<_>>(), expected.clone());
                let found: BTreeMap<_, _> = found.measurements.iter().map(|m| (&m.name, m.lines)).collect();
                prop_assert_eq!(&found, &counts);
            }
        }
    }

    #[test]
    fn an_invalid_line_of_an_unwanted_measurement_is_reported() {
        for bad in ["v=1.5i", "v=\"\u{7f}", "v=t 99999999999999999999", "v=1e999", "v"] {
            let body = format!("m v=1,w=\"x\" 1\nm {bad}");
            let database = "d".into();
            let mut interner = Interner::new();
            let precision = Precision::Nanos;
            let none = |_: &Str| false;
            let read = select(
                body.as_bytes(),
                DEFAULT,
                precision,
                &mut interner,
                &database,
                &database,
                &none,
            );
            assert_eq!(read.errors.lines[0].line, format!("m {bad}"));
            assert_eq!(read.measurements[0].lines, 1, "{bad}");
        }
    }
}
