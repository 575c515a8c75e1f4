//! A `SELECT` over a range of time, which is read in slices if InfluxDB refuses it as a whole.
//!
//! InfluxDB 3 Core reads at most 432 files for a query. That is usually three days, but late writes
//! and its settings change it. A refusal costs little, so a range is halved until it is accepted.

use std::ops::Range;

use connect::response::MemoryReservation;
use model::{Dbrp, Duration, Time};

use super::rows::Layout;
use super::{Measurements, Server};
use crate::{Error, Parts, Refusal, Series, ident};

/// A slice of this length is not halved, because a file of InfluxDB 3 spans at least as much.
const MIN_SLICE: Duration = Duration::from_secs(60);

type Chunk = (Vec<Series>, MemoryReservation);

pub(super) struct Select {
    /// The statement up to `WHERE`.
    head: String,
    /// A further condition in InfluxQL.
    pub(super) condition: Option<String>,
    /// True if the condition only saves work, and is left out if InfluxDB refuses it.
    pub(super) is_condition_optional: bool,
    pub(super) layout: Layout,
    /// Asks each slice only for its newest rows, and begins with the newest slice.
    pub(super) only_latest: bool,
    /// The number of those rows in each series.
    pub(super) latest_rows: usize,
    /// The slices that are still to be queried, the next one last.
    slices: Vec<Range<Time>>,
    is_sliced: bool,
    /// The rest of the response for the current slice.
    response: Option<Parts>,
}

impl Select {
    pub(super) fn new(fields: &str, from: &[Measurements], times: &Range<Time>) -> Self {
        let full_name = |source: &Measurements| {
            let Dbrp { db: database, rp: policy } = &source.dbrp;
            format!("{}.{}.{}", ident(database), ident(policy), source.quoted_name())
        };
        let from = from.iter().map(full_name).collect::<Vec<_>>().join(", ");
        Self {
            head: format!("SELECT {fields} FROM {from}"),
            condition: None,
            is_condition_optional: false,
            layout: Layout::ByTime,
            only_latest: false,
            latest_rows: 1,
            slices: vec![times.clone()],
            is_sliced: false,
            response: None,
        }
    }

    /// True once InfluxDB has refused the whole range.
    pub(super) fn is_sliced(&self) -> bool {
        self.is_sliced
    }

    /// Reads a result that is known to be small.
    pub(super) async fn collect(mut self, server: &impl Server) -> Result<Vec<Series>, Error> {
        let mut all = Vec::new();
        while let Some((chunk, _memory)) = self.next(server).await? {
            all.extend(chunk);
        }
        Ok(all)
    }

    /// Returns the next chunk, or `None` after the last slice.
    pub(super) async fn next(&mut self, server: &impl Server) -> Result<Option<Chunk>, Error> {
        if let Some(response) = &mut self.response
            && let Some(chunk) = response.next().await?
        {
            return Ok(Some(chunk));
        }
        self.response = None;

        // A slice is halved only before its first chunk, so no row is returned twice.
        while let Some(slice) = self.slices.pop() {
            match self.start(server, &slice).await {
                Ok(None) => {}
                Err(Error::Refused { reason: Refusal::TooMuchData, text, .. }) => {
                    if slice.end.since(slice.start) <= MIN_SLICE {
                        return Err(Error::TooDense { time: slice.start, text });
                    }
                    self.halve(slice);
                }
                Err(error @ Error::Refused { reason: Refusal::Syntax | Refusal::Other, .. })
                    if self.is_condition_optional
                        && self.condition.is_some()
                        && !error.is_transient() =>
                {
                    self.condition = None;
                    self.slices.push(slice);
                }
                first_chunk => return first_chunk,
            }
        }
        Ok(None)
    }

    /// Queries a slice, and returns its first chunk. InfluxDB 3 sends none if it has no rows.
    async fn start(
        &mut self,
        server: &impl Server,
        slice: &Range<Time>,
    ) -> Result<Option<Chunk>, Error> {
        let mut response = server.start(&self.statement(slice)).await?;
        let chunk = response.next().await?;
        self.response = chunk.is_some().then_some(response);
        Ok(chunk)
    }

    fn statement(&self, slice: &Range<Time>) -> String {
        let Range { start: Time(start), end: Time(end) } = slice;
        let mut statement = format!("{} WHERE time >= {start} AND time < {end}", self.head);
        if let Some(condition) = &self.condition {
            statement.extend([" AND (", condition, ")"]);
        }
        if self.layout == Layout::BySeries {
            statement.push_str(" GROUP BY *");
        }
        if self.only_latest {
            statement.extend([" ORDER BY time DESC LIMIT ", &self.latest_rows.to_string()]);
        }
        statement
    }

    fn halve(&mut self, Range { start, end }: Range<Time>) {
        let middle = Time(start.0.midpoint(end.0));
        let older = start..middle;
        let newer = middle..end;
        self.slices.extend(if self.only_latest { [older, newer] } else { [newer, older] });
        self.is_sliced = true;
    }
}
