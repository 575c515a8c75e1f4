//! `query`: queries InfluxDB for a time range on a schedule, and emits a batch for each series.
//!
//! A query runs at its scheduled time, or when the frontier reaches the end of its range, whichever
//! is later. A count that finds fewer rows or none may lack a host: see [`empty_groups`].
//!
//! A failed query counts as an error, and the next one runs on schedule, unless InfluxDB has an
//! outage: see [`missed_queries`]. Only this node waits while a query is running. In a replay, the
//! node has no schedule, and receives past results or recorded batches instead.

mod empty_groups;
mod last_reports;
mod missed_queries;
mod past_queries;
mod read_only;
mod schedule;
mod select;
mod statement;
mod summary;

use model::{Batch, Duration, Str, Tags, Time};
use tick::{ArgType, Signature, Value};

use self::empty_groups::EmptyGroups;
pub(crate) use self::empty_groups::{CountedGroups, Stop, Undecided};
pub use self::last_reports::Absence;
use self::missed_queries::Recovery;
pub use self::past_queries::{PastQueries, PastResult, UserQuery};
use self::schedule::Schedule;
use self::statement::Statement;
use super::{
    NodeDefinition, NodeKind, Placement, Property, RunningNode, SourceActivity, StartContext,
};
use crate::ClockStep;
use crate::effect::{Answer, NodeRequest};
use crate::graph::Out;
use crate::message::GroupedPoint;
use crate::plan::Link;
use crate::query_result::Series;
use crate::size::Measurement;
use crate::snapshot::codec::{Codec as _, Decoded, Decoder, codec};
use crate::snapshot::{Resumption, SavedFields, SnapshotOrigin};
use crate::task::{GroupState, LastData, Outage, Settings, StateVisitor};

const NO_INFLUXDB: &str = "InfluxDB not configured, cannot query InfluxDB for batch query";

pub(super) static KIND: NodeKind = NodeKind {
    placement: Placement::On(&["BatchNode"]),
    properties: &PROPERTIES,
    define: |args| {
        Ok(Box::new(QueryDefinition { text: args.str(0), ..QueryDefinition::default() }))
    },
    ..NodeKind::new(Signature::method("query", &[ArgType::String]), "QueryNode")
};

const PROPERTIES: &[Property<QueryDefinition>] = &[
    Property::Duration("period", |node| &mut node.period),
    Property::Duration("every", |node| &mut node.every),
    Property::Text("cron", |node| &mut node.cron),
    Property::Duration("offset", |node| &mut node.offset),
    Property::Any("fill", |node| &mut node.fill),
    Property::Text("cluster", |node| &mut node.cluster),
    Property::Flag("align", |node| &mut node.align),
    Property::Flag("alignGroup", |node| &mut node.align_group),
    Property::Values("groupBy", |node| &mut node.by),
    Property::Flag("groupByMeasurement", |node| &mut node.by_name),
];

#[derive(Clone, Debug, Default)]
pub(crate) struct QueryDefinition {
    pub(crate) text: Str,
    period: Duration,
    every: Duration,
    cron: Str,
    pub(crate) offset: Duration,
    fill: Option<Value>,
    /// Empty for the default InfluxDB.
    pub(crate) cluster: Str,
    align: bool,
    align_group: bool,
    by: Vec<Value>,
    by_name: bool,
}

impl QueryDefinition {
    /// The first word after `FROM`.
    pub(crate) fn measurements(&self) -> Option<&str> {
        self.text.split_whitespace().skip_while(|word| !word.eq_ignore_ascii_case("FROM")).nth(1)
    }

    /// The tags that the query is grouped by; `None` for `*`, or if its text has a `GROUP BY`.
    pub(crate) fn tag_names(&self) -> Option<impl Iterator<Item = Str>> {
        let has_clause =
            self.text.split_whitespace().any(|word| word.eq_ignore_ascii_case("GROUP"));
        let has_star = self.by.iter().any(|dimension| matches!(dimension, Value::Star));
        let names = self.by.iter().filter_map(|dimension| match dimension {
            Value::String(name) => Some(name.clone()),
            _ => None,
        });
        (!has_clause && !has_star).then_some(names)
    }

    /// The period, if the query is known to aggregate all of it into one row per series. That row
    /// has the time at which the period starts, whereas a selector such as `last` keeps its point's.
    pub(crate) fn aggregated_period(&self) -> Option<Duration> {
        let text = self.text.to_lowercase();
        let functions = ["count(", "mean(", "median(", "spread(", "stddev(", "sum("];
        let mut words = text.split_whitespace().skip(1);
        let aggregates =
            words.next().is_some_and(|first| functions.iter().any(|name| first.starts_with(name)));
        let has_intervals = words.any(|word| word == "group")
            || self.by.iter().any(|by| matches!(by, Value::Time { .. } | Value::Duration(_)));
        (aggregates && !has_intervals).then_some(self.period)
    }

    fn schedule(&self, settings: &Settings) -> Result<Schedule, String> {
        let aligned = self.align || settings.align_windows;
        match (self.every.0, self.cron.is_empty()) {
            (0, true) => Err("must define one of 'every' or 'cron'".to_owned()),
            (0, false) => Schedule::parse_cron(&self.cron, &settings.zone),
            (_, false) => Err("must not set both 'every' and 'cron' properties".to_owned()),
            (..0, true) => Err("'every' duration must not be negative".to_owned()),
            (_, true) => Ok(Schedule::Every { every: self.every, aligned }),
        }
    }

    /// How long the frontier takes to reach the end of a query's range, from its scheduled time.
    fn delay(&self, start: &StartContext<'_>) -> Duration {
        let lateness =
            if start.settings.queries_past { 0 } else { start.settings.lateness.0.max(0) };
        let delay = lateness.saturating_sub(self.offset.0).clamp(0, lateness);
        // Results pause for that long when an upgrade ends, which a `deadman` must not report.
        let counts = start.plan.nodes.iter().filter(|node| node.kind.label == "stats");
        let intervals = counts.filter_map(|node| node.definition.interval());
        let longest_pauses = intervals.map(|interval| interval.0.saturating_sub(self.every.0));
        Duration(longest_pauses.fold(delay, i64::min).max(0))
    }

    fn compile(&self, settings: &Settings) -> Result<(Statement, Schedule), String> {
        let statement = Statement::new(self, settings)?;
        let schedule = self.schedule(settings)?;
        statement.check_sources(&settings.dbrps)?;
        Ok((statement, schedule))
    }
}

impl NodeDefinition for QueryDefinition {
    fn needs_configuration(&self) -> bool {
        true
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let (statement, schedule) = self.compile(start.settings)?;
        let mut next = Next::Never;
        if start.settings.replay.is_none() {
            start.settings.check_influxdb(&self.cluster, NO_INFLUXDB)?;
            next = Next::Start;
        }
        let readers = start.plan.silence_readers(start.name);
        let readers = readers.filter(|_| start.settings.lateness.0 > 0 && statement.reads_points());
        let summary = statement.summary(start.plan.aggregates_after(start.name));
        Ok(Box::new(QueryNode {
            empty: EmptyGroups::new(&statement, summary, readers),
            joins: start.plan.joins_after(start.name),
            statement,
            schedule,
            next,
            recovery: Recovery::new(self.delay(start), start),
            expiring: start.plan.expiring_after(start.name),
            last: None,
            last_result: None,
            last_error: None,
            batches: 0,
            points: 0,
        }))
    }

    fn lead(&self) -> Duration {
        // A query can ask for any time range.
        Duration(i64::MAX)
    }

    fn period(&self) -> Option<Duration> {
        Some(self.period)
    }

    fn interval(&self) -> Option<Duration> {
        Some(self.every)
    }

    fn unaligned(&self) -> Option<Duration> {
        (self.every.0 > 0 && self.cron.is_empty() && !self.align).then_some(self.every)
    }
}

/// What a snapshot keeps of [`Next`].
pub(crate) struct NextQuery {
    pub(crate) tick: Option<Time>,
    /// See [`QueryNode::is_held_back`].
    pub(crate) is_held_back: bool,
}

codec!(
    #[versioned]
    NextQuery { tick, is_held_back }
);

/// The event that the node waits for.
#[derive(Clone, Copy)]
enum Next {
    /// The first look at the clock.
    Start,
    /// The time of the next query.
    At(Time),
    /// The response to the query scheduled for `tick` and sent at `sent`.
    Answer {
        tick: Time,
        sent: Time,
    },
    /// The end of the outage that holds back the query for `tick`.
    Influxdb {
        tick: Time,
        check_at: Time,
    },
    /// The task is suspended. The query for this time is left to the next start.
    Suspended {
        tick: Time,
        /// See [`QueryNode::is_held_back`].
        is_held_back: bool,
    },
    Never,
}

impl Next {
    /// The time of the first query whose result has not been emitted.
    fn tick(self) -> Option<Time> {
        match self {
            Self::At(tick)
            | Self::Answer { tick, .. }
            | Self::Influxdb { tick, .. }
            | Self::Suspended { tick, .. } => Some(tick),
            Self::Start | Self::Never => None,
        }
    }
}

struct QueryNode {
    statement: Statement,
    schedule: Schedule,
    next: Next,
    recovery: Recovery,
    empty: EmptyGroups,
    /// See [`crate::Plan::joins_after`].
    joins: Box<[(Link, Duration)]>,
    /// See [`crate::Plan::expiring_after`].
    expiring: Box<[usize]>,
    /// The time of the last query that was answered since the task started.
    last: Option<Time>,
    /// The wall-clock time of the last result that wasn't empty.
    last_result: Option<Time>,
    /// Set if the last query failed.
    last_error: Option<String>,
    batches: i64,
    points: i64,
}

impl QueryNode {
    fn emit(&mut self, batch: &Batch, out: &mut Out<'_>) {
        self.last_result = Some(out.now());
        self.batches += 1;
        self.points += batch.points.len() as i64;
        out.report_activity(&self.expiring, SourceActivity::Data);
        out.batch(batch);
    }

    /// Emits the rows of the query for `tick`, and what follows for the groups that it lacks.
    fn emit_result(&mut self, tick: Time, series: Vec<Series>, out: &mut Out<'_>) {
        let found = series.len();
        if found == 0 {
            out.report_activity(&self.expiring, SourceActivity::EmptyAnswer);
        }
        let (batches, filled) = self.statement.batches(tick, series);
        out.ok(filled);
        out.set_scheduled(tick);
        for batch in &batches[..found] {
            let distortion = self.empty.distortion(&batch.group, tick, &self.statement, out);
            let deferred = out.unconfirmed(distortion, |out| self.emit(batch, out));
            self.empty.add_found(tick, batch, deferred, out);
        }
        let distortion = self.empty.distortion_of_fill(tick, &self.statement, out);
        for batch in &batches[found..] {
            let deferred = out.unconfirmed(distortion, |out| out.filled(batch));
            self.empty.add_found(tick, batch, deferred, out);
        }
        self.notify_joins(tick, out);
        self.empty.handle_result(tick, &self.statement, out);
    }

    /// Lets outer joins fill the groups that the result for `tick` lacks.
    fn notify_joins(&self, tick: Time, out: &mut Out<'_>) {
        let shift = self.statement.shift;
        let next = self.schedule.after(tick.minus(shift)).map(|next| next.plus(shift));
        let Some(next) = next.filter(|_| out.acts_on_silence()) else { return };
        for (join, shift) in &*self.joins {
            out.report_answered(*join, self.statement.earliest_time(next).plus(*shift));
        }
    }

    /// True if an outage has held back queries that the node has yet to make up.
    fn is_held_back(&self) -> bool {
        match self.next {
            Next::Influxdb { .. } => true,
            Next::Suspended { is_held_back, .. } => is_held_back,
            _ => self.recovery.is_making_up(),
        }
    }
}

impl RunningNode for QueryNode {
    fn point(&mut self, _: &GroupedPoint, _: &mut Out<'_>) {}

    /// Emits a recorded batch.
    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        out.set_scheduled(self.statement.scheduled_time(batch));
        self.emit(batch, out);
    }

    fn wakes_at(&self) -> Option<Time> {
        match self.next {
            _ if self.empty.is_asking() => None,
            _ if self.empty.unasked().is_some() => Some(Time(i64::MIN)),
            Next::Start => Some(Time(i64::MIN)),
            Next::At(tick) => Some(tick.plus(self.recovery.delay())),
            Next::Influxdb { check_at, .. } => Some(check_at),
            Next::Answer { .. } | Next::Suspended { .. } | Next::Never => None,
        }
    }

    fn wake(&mut self, out: &mut Out<'_>) {
        if let Some(tick) = self.empty.unasked() {
            return self.empty.ask_about(tick, &self.statement, out);
        }
        match self.next {
            Next::Start => {
                // An earlier version of the task may have left queries that were still waiting.
                let now = self.recovery.last_due(out.now());
                self.next = self.schedule.first(now).map_or(Next::Never, Next::At);
            }
            Next::At(tick) => {
                if let Some(check_at) = self.recovery.wait(out) {
                    self.next = Next::Influxdb { tick, check_at };
                    return;
                }
                self.next = Next::Answer { tick, sent: out.now() };
                out.request(NodeRequest::Query(Box::new(self.statement.query(tick))));
            }
            Next::Influxdb { tick, .. } => {
                self.next = self.recovery.check(&self.schedule, tick, out);
            }
            Next::Answer { .. } | Next::Suspended { .. } | Next::Never => {}
        }
    }

    /// Starts the schedule over if runs would be skipped. An open query is for a wrong time then.
    fn clock_stepped(&mut self, step: ClockStep) {
        if let Next::Influxdb { check_at, .. } = &mut self.next {
            *check_at = step.now;
        }
        let (Next::At(tick) | Next::Answer { tick, .. } | Next::Influxdb { tick, .. }) = self.next
        else {
            return;
        };
        let second = self.schedule.first(step.now).and_then(|first| self.schedule.after(first));
        if second.is_some_and(|second| second < tick) {
            self.next = Next::Start;
        }
    }

    fn answer(&mut self, answer: Answer, out: &mut Out<'_>) {
        if self.empty.is_asking() {
            self.empty.handle_answer(answer, &self.statement, out);
            return;
        }
        let Next::Answer { tick, sent } = self.next else { return };
        self.last = Some(tick);
        self.last_error = None;
        out.record_time(out.now().since(sent).to_std());
        let series = match answer {
            Answer::Series(series) => series,
            Answer::Failed(why) => {
                self.next = self.recovery.after_failure(&self.schedule, tick, sent, out);
                out.error(&why);
                self.last_error = Some(why);
                return;
            }
            Answer::Http { .. } | Answer::Replicas(_) => Vec::new(),
        };
        let in_gap = self.recovery.sending_if_missed(tick, out);
        self.next = self.recovery.after_success(&self.schedule, tick, out);
        match in_gap {
            Some(sending) => out.with_sending(sending, |out| self.emit_result(tick, series, out)),
            None => self.emit_result(tick, series, out),
        }
    }

    fn past_result(&mut self, at: Time, series: Vec<Series>, out: &mut Out<'_>) {
        let tick = at.plus(self.statement.shift);
        self.last = Some(tick);
        self.emit_result(tick, self.statement.shifted(series), out);
    }

    fn is_source(&self) -> bool {
        true
    }

    fn last_data(&self) -> Option<LastData> {
        let interval = self.next.tick().zip(self.last).map(|(next, last)| next.since(last));
        Some(LastData { at: self.last_result?, interval: interval.unwrap_or_default() })
    }

    fn query_failure(&self, outage: Option<&Outage>) -> Option<String> {
        match (self.next, outage) {
            (Next::Influxdb { .. }, Some(Outage { why, .. })) => {
                Some(format!("the task can't run its queries while InfluxDB is unavailable: {why}"))
            }
            _ => Some(format!("the task's last query failed: {}", self.last_error.as_ref()?)),
        }
    }

    fn finish(&mut self, out: &mut Out<'_>) {
        self.empty.give_up(out);
        self.next = Next::Never;
    }

    fn suspend(&mut self, out: &mut Out<'_>) {
        self.empty.give_up(out);
        let is_held_back = self.is_held_back();
        self.next =
            self.next.tick().map_or(Next::Never, |tick| Next::Suspended { tick, is_held_back });
    }

    fn measure(&self, measurement: &mut Measurement) {
        self.statement.filled.measure(measurement);
        self.empty.counted.measure(measurement);
    }

    fn save(&self) -> SavedFields {
        let next = NextQuery { tick: self.next.tick(), is_held_back: self.is_held_back() };
        vec![
            Box::new(next),
            Box::new(self.statement.filled.clone()),
            Box::new(self.empty.counted.clone()),
            Box::new(self.empty.undecided()),
        ]
    }

    fn restore(&mut self, from: &mut Decoder<'_>) -> Decoded<()> {
        let NextQuery { tick, is_held_back } = from.read()?;
        self.next = match (tick, is_held_back) {
            (Some(tick), true) => Next::Influxdb { tick, check_at: tick },
            (Some(tick), false) => Next::At(tick),
            (None, _) => self.next,
        };
        self.statement.filled = from.read()?;
        self.empty.counted = from.read()?;
        self.empty.restore(from.read()?);
        Ok(())
    }

    /// Makes up the queries that were missed. After a crash, they may already have run.
    fn resume(&mut self, &Resumption { origin, now, .. }: &Resumption<'_>) {
        let Next::At(tick) = self.next else { return };
        let now = self.recovery.last_due(now);
        self.next = if origin == SnapshotOrigin::Crash && tick <= now {
            self.schedule.first(now).map_or(Next::Never, Next::At)
        } else {
            Next::At(self.schedule.unless_too_late(tick, now))
        };
    }

    fn visit_states(&self, _: Time, visit: StateVisitor<'_>) {
        visit(&Tags::empty(), GroupState::Query { last: self.last, next: self.next.tick() });
    }

    fn counters(&self) -> Vec<(&'static str, i64)> {
        vec![("batches_queried", self.batches), ("points_queried", self.points)]
    }
}
