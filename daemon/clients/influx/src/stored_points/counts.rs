//! Counts the stored values of each field.

use std::collections::BTreeMap;
use std::slice;

use model::{Extent, Str, Tags};

use super::rows::Layout;
use super::select::Select;
use super::{CHUNK_LIMIT, Measurements, condition, within};
use crate::{Client, ident};

/// InfluxDB puts this before the names of the fields in `count(*)`.
const PREFIX: &str = "count_";

/// The number of values of each field. A field without values is left out.
pub type FieldCounts = BTreeMap<Str, u64>;

impl Measurements {
    /// Counts the values of one measurement, summed over its series. Without `fields`, it counts
    /// all. The sums include further series if InfluxDB can't select those of `extent`.
    ///
    /// # Errors
    /// If a query fails or takes too long. The text is only to be shown.
    pub async fn count_values(
        &self,
        client: &Client,
        extent: Extent<'_>,
        fields: &[Str],
    ) -> Result<FieldCounts, String> {
        let select = self.select_counts(extent, fields, Layout::ByTime);
        let sums = collect(select, client, 1).await?.pop();
        Ok(sums.map_or_default(|(_, counts)| counts))
    }

    /// Like [`Self::count_values`], for each series. Stops early once there are more than `limit`.
    ///
    /// # Errors
    /// If a query fails or takes too long. The text is only to be shown.
    pub async fn count_values_by_series(
        &self,
        client: &Client,
        extent: Extent<'_>,
        fields: &[Str],
        limit: usize,
    ) -> Result<Vec<(Tags, FieldCounts)>, String> {
        collect(self.select_counts(extent, fields, Layout::BySeries), client, limit).await
    }

    fn select_counts(&self, extent: Extent<'_>, fields: &[Str], layout: Layout) -> Select {
        let count =
            |name: &Str| format!("count({}) AS {}", ident(name), ident(&format!("{PREFIX}{name}")));
        let columns: Vec<_> = fields.iter().map(count).collect();
        let columns = if columns.is_empty() { "count(*)".to_owned() } else { columns.join(", ") };
        let mut select = Select::new(&columns, slice::from_ref(self), extent.times);
        select.condition = condition(extent.series);
        select.is_condition_optional = true;
        select.layout = layout;
        select
    }
}

/// Adds up the rows of each series, which has one for each slice of the range.
async fn collect(
    mut select: Select,
    client: &Client,
    limit: usize,
) -> Result<Vec<(Tags, FieldCounts)>, String> {
    let mut all = BTreeMap::<Vec<(Str, Str)>, FieldCounts>::new();
    while all.len() <= limit
        && let Some((chunk, _memory)) = within(CHUNK_LIMIT, select.next(client)).await?
    {
        for series in chunk {
            // InfluxDB lists the tags of all series of the measurement.
            let tags = series.tags.into_iter().filter(|(_, value)| !value.is_empty());
            let tags = tags.map(|(name, value)| (name.into(), value.into())).collect();
            let counts = all.entry(tags).or_default();
            for row in &series.values {
                for (column, cell) in series.columns.iter().zip(row) {
                    if let Some(field) = column.strip_prefix(PREFIX)
                        && let Some(count @ 1..) = cell.as_u64()
                    {
                        *counts.entry(field.into()).or_default() += count;
                    }
                }
            }
        }
    }
    Ok(all.into_iter().map(|(tags, counts)| (Tags::from_unsorted(tags), counts)).collect())
}
