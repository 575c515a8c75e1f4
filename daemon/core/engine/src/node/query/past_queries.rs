//! Queries for recordings and replays: those that a node would have made in a past time range, and
//! those that a user writes.

use std::ops::Range;

use model::{Batch, Str, Tags, Time};

use super::last_reports::{self, Absence};
use super::schedule::Schedule;
use super::select::Select;
use super::statement::Statement;
use super::{NO_INFLUXDB, QueryDefinition, read_only};
use crate::effect::Query;
use crate::node::ensure;
use crate::query_result::Series;
use crate::task::Settings;

/// The queries that a `query` node would have made in a time range, in order.
#[derive(Debug)]
pub struct PastQueries {
    statement: Statement,
    schedule: Schedule,
    next: Option<Time>,
    to: Time,
}

/// The result of one of the [`PastQueries`], with the times that it has in InfluxDB.
#[derive(Clone, Debug)]
pub struct PastResult {
    /// The index of its node in [`crate::Plan::past_queries`].
    pub query: usize,
    /// The scheduled time of the query.
    pub at: Time,
    pub series: Vec<Series>,
}

impl QueryDefinition {
    pub(crate) fn past(
        &self,
        settings: &Settings,
        from: Time,
        to: Time,
    ) -> Result<PastQueries, String> {
        let (statement, schedule) = self.compile(settings)?;
        settings.check_influxdb(&self.cluster, NO_INFLUXDB)?;
        Ok(PastQueries { statement, next: schedule.first(from), schedule, to })
    }
}

impl PastQueries {
    /// Returns the next query and its time, or `None` at the end of the range.
    pub fn next_query(&mut self) -> Option<(Time, Query)> {
        let at = self.next.filter(|at| *at <= self.to)?;
        // The schedule stops advancing at the largest representable time.
        self.next = self.schedule.after(at).filter(|next| *next > at);
        Some((at, self.statement.query(at)))
    }

    /// The query for any time, whatever the range and the schedule.
    pub fn query_at(&self, at: Time) -> Query {
        self.statement.query(at)
    }

    /// The time range of the query at `at`.
    pub fn range(&self, at: Time) -> Range<Time> {
        let (start, end) = self.statement.range(at);
        start..end
    }

    /// The query that shows whether the host of a group was down in the range for `at`. The group
    /// has had rows at `found`. Returns `None` if the node's query has a subquery.
    pub fn last_points(&self, group: &Tags, found: Time, at: Time) -> Option<Query> {
        let query = || last_reports::last_points(&self.statement, [group].into_iter(), found, at);
        self.statement.reads_points().then(query)
    }

    /// Judges the result of [`Self::last_points`] as a running task does.
    pub fn absence(&self, group: &Tags, at: Time, last_points: &[Series]) -> Option<Absence> {
        last_reports::absence(last_points, group, self.statement.range(at))
    }

    /// Converts the result of the query at `at`. Results must be passed in order. As in a running
    /// task, groups are not filled if their rows would take too much memory.
    pub fn batches(&mut self, at: Time, series: Vec<Series>) -> Vec<Batch> {
        let (batches, _) = self.statement.batches(at, series);
        batches
    }
}

/// A user's query for a recording: one `SELECT` from one database and retention policy.
#[derive(Debug)]
pub struct UserQuery {
    /// The statement to send to InfluxDB.
    pub statement: String,
    pub database: Str,
    pub retention_policy: Str,
}

impl UserQuery {
    /// # Errors
    /// Unless the text is a `SELECT` that only reads, and names exactly one database and retention
    /// policy.
    pub fn parse(text: &str) -> Result<Self, String> {
        let Select { text, mut sources, .. } = Select::parse(text)?;
        read_only::check(&text)?;
        sources.dedup();
        let error =
            "the query reads from several databases or retention policies: use one query for each";
        ensure(sources.len() <= 1, error)?;
        let (database, policy) = sources.pop().unwrap_or_default();
        let error =
            "could not determine database and retention policy. Is the query fully qualified?";
        ensure(!database.is_empty() && !policy.is_empty(), error)?;
        Ok(Self { statement: text, database: database.into(), retention_policy: policy.into() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_names_its_database_and_retention_policy() {
        for (statement, expect) in [
            ("SELECT t FROM plant.raw.kiln LIMIT 3", Some(("plant", "raw"))),
            ("SELECT t FROM \"a b\".\"c\".m, \"a b\".c.n", Some(("a b", "c"))),
            ("SELECT t FROM \"a b\".\"c\".m, x.y.z", None),
            ("SELECT t FROM (SELECT t FROM d.r.m)", Some(("d", "r"))),
            ("SELECT t FROM plant..kiln", None),
            ("SELECT t FROM kiln", None),
            ("DROP MEASUREMENT kiln", None),
            ("SELECT t INTO d.r.n FROM d.r.m", None),
        ] {
            let found = UserQuery::parse(statement).ok();
            let found = found.as_ref().map(|query| (&*query.database, &*query.retention_policy));
            assert_eq!(found, expect, "{statement}");
        }
    }
}
