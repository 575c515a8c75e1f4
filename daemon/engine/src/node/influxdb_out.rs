//! `influxDBOut`: writes data to an InfluxDB.
//!
//! The node gathers lines for each place they go to and hands them to the host when there are `buffer`
//! points, when the oldest is `flushInterval` old, and when the task stops. The host writes them, and
//! keeps them while InfluxDB is away.

use std::sync::Arc;

use model::line::{Precision, Row, render_row};
use model::{Batch, BatchPoint, Duration, Point, Str, Tags, Time};
use tick::{ArgType, Signature};

use super::{Args, Define, Gives, Kind, Place, QUIET, Returned, Run, Start};
use crate::effect::{Destination, Effect, Write, WriteCounters};
use crate::graph::{Grouped, Out};

/// `|influxDBOut()`
pub(crate) static KIND: Kind = Kind {
    signature: Signature::method("influxDBOut", &[]),
    label: "influxdb_out",
    go_type: "InfluxDBOutNode",
    place: Place::Anywhere,
    wants: None,
    gives: Gives::Nothing,
    properties: &[
        &[
            Signature::field("cluster", ArgType::String),
            Signature::field("database", ArgType::String),
            Signature::field("retentionPolicy", ArgType::String),
            Signature::field("measurement", ArgType::String),
            Signature::field("writeConsistency", ArgType::String),
            Signature::field("precision", ArgType::String),
            Signature::field("buffer", ArgType::Int),
            Signature::field("flushInterval", ArgType::Duration),
            Signature::method("create", &[]),
            Signature::method("tag", &[ArgType::String, ArgType::String]),
        ],
        QUIET,
    ],
    define: |_, _| Ok(Box::new(Rule::default())),
};

/// Bytes of lines after which they leave whatever `buffer` says: InfluxDB refuses requests that are
/// much longer.
const MAX_REQUEST_BYTES: usize = 4 << 20;

const PRECISIONS: [&str; 8] = ["", "n", "ns", "u", "ms", "s", "m", "h"];
const CONSISTENCIES: [&str; 5] = ["", "any", "one", "quorum", "all"];

#[derive(Clone, Debug)]
struct Rule {
    /// Empty: the default InfluxDB.
    cluster: Str,
    /// Empty: where the point was written to.
    database: Str,
    retention_policy: Str,
    /// Empty: the name of the data.
    measurement: Str,
    consistency: Str,
    precision: Str,
    buffer: i64,
    flush_interval: Duration,
    create: bool,
    /// Set on every point.
    tags: Vec<(Str, Str)>,
}

impl Default for Rule {
    fn default() -> Self {
        let nothing = Str::from("");
        Self {
            cluster: nothing.clone(),
            database: nothing.clone(),
            retention_policy: nothing.clone(),
            measurement: nothing.clone(),
            consistency: nothing.clone(),
            precision: nothing,
            buffer: 1_000,
            flush_interval: Duration(10_000_000_000),
            create: false,
            tags: Vec::new(),
        }
    }
}

impl Define for Rule {
    fn set(&mut self, _: Option<usize>, name: &str, args: &Args<'_>) -> Result<Returned, String> {
        match name {
            "cluster" => self.cluster = args.str(0),
            "database" => self.database = args.str(0),
            "retentionPolicy" => self.retention_policy = args.str(0),
            "measurement" => self.measurement = args.str(0),
            "writeConsistency" => self.consistency = args.str(0),
            "precision" => self.precision = args.str(0),
            "buffer" => self.buffer = args.int(0),
            "flushInterval" => self.flush_interval = args.duration(0),
            "create" => self.create = true,
            _ => self.tags.push((args.str(0), args.str(1))),
        }
        Ok(Returned::Same)
    }

    fn database(&self) -> Option<&str> {
        Some(&self.database)
    }

    fn validate(&self) -> Result<(), String> {
        let (precision, consistency) = (&self.precision, &self.consistency);
        if !PRECISIONS.contains(&&**precision) {
            return Err(format!(
                "unknown precision {precision:?}: use 'n', 'u', 'ms', 's', 'm' or 'h'"
            ));
        }
        if !CONSISTENCIES.contains(&&**consistency) {
            return Err(format!(
                "unknown writeConsistency {consistency:?}: use 'any', 'one', 'quorum' or 'all'"
            ));
        }
        Ok(())
    }

    fn start(&self, start: &Start<'_>) -> Result<Box<dyn Run>, String> {
        if start.settings.influxdbs.is_empty() {
            return Err("no InfluxDB cluster configured cannot use the InfluxDBOutNode".to_owned());
        }
        if !start.settings.influxdbs.contains(&self.cluster) {
            let cluster = &self.cluster;
            return Err(format!(
                "failed to get InfluxDB client: no such InfluxDB config {cluster}"
            ));
        }
        Ok(Box::new(InfluxDbOutNode {
            rule: self.clone(),
            node: start.name.clone(),
            creates: self.create && !self.database.is_empty(),
            places: Vec::new(),
            flush_at: None,
            counters: Arc::default(),
        }))
    }
}

struct InfluxDbOutNode {
    rule: Rule,
    node: Str,
    /// The database is still to be created.
    creates: bool,
    /// Few: one for each database and retention policy that the task is given points of.
    places: Vec<Waiting>,
    /// When the oldest line is to leave.
    flush_at: Option<Time>,
    counters: Arc<WriteCounters>,
}

/// Points that go to one place.
struct Waiting {
    to: Arc<Destination>,
    lines: String,
    points: u64,
}

/// What the script says, else what the point brings.
fn or<'a>(own: &'a Str, other: &'a Str) -> &'a Str {
    if own.is_empty() { other } else { own }
}

impl InfluxDbOutNode {
    fn destination(&self, database: &Str, retention_policy: &Str) -> Destination {
        Destination {
            influxdb: self.rule.cluster.clone(),
            database: or(&self.rule.database, database).clone(),
            retention_policy: or(&self.rule.retention_policy, retention_policy).clone(),
            consistency: self.rule.consistency.clone(),
            precision: or(&self.rule.precision, &"ns".into()).clone(),
        }
    }

    /// The number of the place for points of this database.
    fn place(&mut self, database: &Str, policy: &Str, out: &mut Out<'_, '_>) -> Option<usize> {
        let own = &self.rule;
        let (to, policy_to) = (or(&own.database, database), or(&own.retention_policy, policy));
        if to.is_empty() {
            // What a window or a query made came from no database, and goes nowhere by itself.
            out.error(
                "these points came from no database: say where they go with .database('NAME')",
            );
            return None;
        }
        let is_it = |it: &Waiting| it.to.database == *to && it.to.retention_policy == *policy_to;
        let known = self.places.iter().position(is_it);
        known.or_else(|| {
            let to = Arc::new(self.destination(database, policy));
            self.places.push(Waiting { to, lines: String::new(), points: 0 });
            Some(self.places.len() - 1)
        })
    }

    fn add(&mut self, place: usize, row: &Row<'_>, out: &mut Out<'_, '_>) {
        let Self { rule, places, .. } = self;
        let Waiting { lines, points, .. } = &mut places[place];
        let all;
        let mut tags = row.tags;
        if !rule.tags.is_empty() {
            let set = |tags: Tags, (key, text): &(Str, Str)| tags.with(key.clone(), text.clone());
            all = rule.tags.iter().fold(tags.clone(), set);
            tags = &all;
        }
        let row = Row { name: or(&rule.measurement, row.name), tags, ..*row };
        if !render_row(&row, Precision::from_param(&rule.precision), lines) {
            return out.error("a point without any field that InfluxDB can hold is not written");
        }
        *points += 1;
        let is_full = i64::try_from(*points).is_ok_and(|n| n >= rule.buffer)
            || lines.len() >= MAX_REQUEST_BYTES;
        if is_full {
            self.write(place, out);
        }
        if self.places.iter().all(|place| place.points == 0) {
            self.flush_at = None;
        } else if self.flush_at.is_none() {
            self.flush_at = Some(Time(out.now().0.saturating_add(self.rule.flush_interval.0)));
        }
    }

    fn write(&mut self, place: usize, out: &mut Out<'_, '_>) {
        let Waiting { to, lines, points } = &mut self.places[place];
        out.effect(Effect::Write(Write {
            node: self.node.clone(),
            to: Arc::clone(to),
            lines: std::mem::take(lines),
            points: std::mem::take(points),
            counters: Arc::clone(&self.counters),
        }));
    }

    fn flush(&mut self, out: &mut Out<'_, '_>) {
        self.flush_at = None;
        for place in 0..self.places.len() {
            if self.places[place].points > 0 {
                self.write(place, out);
            }
        }
    }

    fn create(&mut self, out: &mut Out<'_, '_>) {
        if std::mem::take(&mut self.creates) {
            let nothing = "".into();
            out.effect(Effect::CreateDatabase(Arc::new(self.destination(&nothing, &nothing))));
        }
    }
}

impl Run for InfluxDbOutNode {
    fn point(&mut self, point: &Grouped, out: &mut Out<'_, '_>) {
        self.create(out);
        let Point { database, retention_policy, name, tags, fields, time } = &*point.point;
        if let Some(place) = self.place(database, retention_policy, out) {
            self.add(place, &Row { name, tags, fields, time: *time }, out);
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_, '_>) {
        self.create(out);
        let nothing = "".into();
        let Some(place) = self.place(&nothing, &nothing, out) else { return };
        for BatchPoint { tags, fields, time } in &*batch.points {
            self.add(place, &Row { name: &batch.name, tags, fields, time: *time }, out);
        }
    }

    fn wakes_at(&self) -> Option<Time> {
        // The database is there before the first point is, for whoever looks at it.
        if self.creates { Some(Time(i64::MIN)) } else { self.flush_at }
    }

    fn wake(&mut self, out: &mut Out<'_, '_>) {
        self.create(out);
        if self.flush_at.is_some_and(|at| at <= out.now()) {
            self.flush(out);
        }
    }

    fn finish(&mut self, out: &mut Out<'_, '_>) {
        self.flush(out);
    }

    fn counters(&self) -> Vec<(&'static str, i64)> {
        self.counters.named()
    }
}
