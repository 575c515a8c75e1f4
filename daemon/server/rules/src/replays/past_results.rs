//! Repeats the queries of a batch task over a time range, in the order of their scheduled times.

use std::collections::BTreeMap;
use std::sync::Arc;

use dataplane::influxdb::query::query;
use engine::{PastQueries, PastResult, Query};
use model::Time;

use crate::recordings::Recordings;
use crate::recordings::runs::{RunControl, RunResult};

pub(super) struct PastResults {
    recordings: Arc<Recordings>,
    queries: Vec<PastQueries>,
    /// The next query of each node, by its scheduled time and the index of the node.
    next: BTreeMap<(Time, usize), Query>,
    range: (Time, Time),
    has_had_rows: bool,
}

impl PastResults {
    pub(super) fn new(
        recordings: Arc<Recordings>,
        mut queries: Vec<PastQueries>,
        range: (Time, Time),
    ) -> Self {
        let first = queries.iter_mut().enumerate().filter_map(|(index, past)| {
            past.next_query().map(|(at, statement)| ((at, index), statement))
        });
        let next = first.collect();
        Self { recordings, queries, next, range, has_had_rows: false }
    }

    /// Blocks until it has the next result. Like a recording, the results begin with the first
    /// rows.
    pub(super) fn read(&mut self, control: &RunControl) -> RunResult<Option<PastResult>> {
        let (from, to) = self.range;
        let seconds = |time: Time| time.since(from).to_std().as_secs();
        let influxdbs = self.recordings.tasks.runner.influxdbs();
        while let Some(((at, index), statement)) = self.next.pop_first() {
            control.check()?;
            control.set_progress(seconds(at), seconds(to));
            if let Some((later, statement)) = self.queries[index].next_query() {
                self.next.insert((later, index), statement);
            }

            let (series, _memory) =
                self.recordings.runtime.block_on(query(influxdbs, statement))?;
            self.has_had_rows |= !series.is_empty();
            if self.has_had_rows {
                return Ok(Some(PastResult { query: index, at, series }));
            }
        }
        Ok(None)
    }
}
