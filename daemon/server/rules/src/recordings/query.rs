//! Saves query results from InfluxDB: those of a batch task over a time range, or of a user's
//! query. These functions block, and run on the thread of a recording or replay.

use std::path::Path;

use dataplane::definition::{TaskDefinition, TaskError, TaskKind, TaskResult};
use dataplane::influxdb::query::{query, query_in_parts};
use engine::{PastQueries, Query, Series, UserQuery};
use model::{BatchPoint, Dimensions, Hashes, Point, Time};

use super::Recordings;
use super::batch_file::BatchWriter;
use super::runs::{RunControl, RunResult};
use super::sort::Sorter;

impl Recordings {
    /// Returns the queries that a batch task would have made in a time range.
    pub(crate) fn past_queries(
        &self,
        task: &TaskDefinition,
        range: (Time, Time),
    ) -> TaskResult<Vec<PastQueries>> {
        let runner = &self.tasks.runner;
        let (from, to) = range;
        runner
            .plan(task)?
            .past_queries(&runner.settings(task), from, to)
            .map_err(TaskError::Invalid)
    }

    pub(crate) fn save_past(
        &self,
        path: &Path,
        past: Vec<PastQueries>,
        (from, to): (Time, Time),
        control: &RunControl,
    ) -> RunResult {
        let influxdbs = self.tasks.runner.influxdbs();
        let mut file = BatchWriter::create(path)?;
        let seconds = |time: Time| u64::try_from(time.since(from).0 / 1_000_000_000).unwrap_or(0);
        let all = past.len() as u64 * seconds(to);
        for (n, mut past) in past.into_iter().enumerate() {
            file.begin_query(n)?;
            while let Some((at, next)) = past.next_query() {
                control.check()?;
                let (series, _memory) = self.runtime.block_on(query(influxdbs, next))?;
                past.batches(at, series).into_iter().try_for_each(|batch| file.write(&batch))?;
                control.set_progress(n as u64 * seconds(to) + seconds(at), all);
            }
        }
        Ok(file.finish()?)
    }

    /// Saves the result of one query: a batch for each series, or all points in order of time.
    pub(crate) fn save_query(
        &self,
        path: &Path,
        kind: TaskKind,
        given: Query,
        control: &RunControl,
    ) -> RunResult {
        let influxdbs = self.tasks.runner.influxdbs();
        let UserQuery { statement, database, retention_policy } =
            UserQuery::parse(&given.statement)?;
        let checked = Query { statement, ..given };
        if kind == TaskKind::Batch {
            let mut file = BatchWriter::create(path)?;
            file.begin_query(0)?;
            let (all, _memory) = self.runtime.block_on(query(influxdbs, checked))?;
            for series in all {
                let Some(last) = series.points.last().map(|point| point.time) else { continue };
                let tags = series.tags.iter().map(|(key, _)| key.clone()).collect();
                file.write(&series.into_batch(&Dimensions { by_name: false, tags }, last))?;
            }
            return Ok(file.finish()?);
        }
        let mut sorter = Sorter::new(path);
        let add = |series: Series| -> RunResult {
            control.check()?;
            for BatchPoint { tags, fields, time } in series.points {
                let database = database.clone();
                let retention_policy = retention_policy.clone();
                let point = Point {
                    database,
                    retention_policy,
                    name: series.name.clone(),
                    tags,
                    fields,
                    time,
                    hashes: Hashes::default(),
                };
                sorter.add(point)?;
            }
            Ok(())
        };
        self.runtime.block_on(query_in_parts(influxdbs, checked, add))?;
        Ok(sorter.finish()?)
    }
}
