//! Reads the last few points of each series.

use std::ops::Range;
use std::slice;
use std::sync::Arc;

use model::{Point, Time};

use super::rows::{Converter, Layout};
use super::select::Select;
use super::{IntegerFields, Measurements, QUICK_LIMIT, within};
use crate::Client;

impl Measurements {
    /// Appends the newest `count` points of each series of one measurement, newest first. Stops early
    /// once there are more than `limit`.
    ///
    /// # Errors
    /// If the query fails, or a chunk takes too long. The text is only to be shown.
    pub async fn read_last(
        &self,
        client: &Client,
        times: &Range<Time>,
        count: usize,
        integers: &IntegerFields,
        limit: usize,
        points: &mut Vec<Arc<Point>>,
    ) -> Result<(), String> {
        let mut select = Select::new("*", slice::from_ref(self), times);
        select.layout = Layout::BySeries;
        select.only_latest = true;
        select.latest_rows = count;

        let mut converter = Converter::new(self.dbrp.clone(), select.layout);
        while points.len() <= limit
            && let Some((chunk, _memory)) = within(QUICK_LIMIT, select.next(client)).await?
        {
            for series in chunk {
                converter.append(series, integers, points);
            }
        }
        Ok(())
    }
}
