//! Decides which measurements share a query.
//!
//! InfluxDB gives each field name one type for the whole query. It returns null for the values of
//! other types, or rounds them, and leaves out the rows that have nothing else. InfluxDB 3
//! also renames a field if another measurement in the query has a tag of that name. Listing the tags
//! would cost every poll a query, so such a query is [`split`] once its result shows that.

use std::collections::BTreeMap;

use super::keys::{FieldType, FieldTypes};
use super::{IntegerFields, Measurements};
use crate::Series;

/// Each series of a result lists the tags of all measurements in the query.
const MAX_MEASUREMENTS: usize = 100;
/// Each row has the fields of all measurements in the query. At most this many are not its own.
const MAX_FOREIGN_FIELDS: usize = 32;

#[derive(Default)]
struct Query<'a> {
    measurements: Vec<Measurements>,
    fields: BTreeMap<&'a str, FieldType>,
    /// The number of fields of the measurement that has the fewest.
    fewest_fields: usize,
}

/// Returns the measurements of each query, all with names. An entry without a name stands for those
/// in `known`. A measurement that is not in `known` gets a query of its own.
pub(super) fn plan(all: &[Measurements], known: &IntegerFields) -> Vec<Vec<Measurements>> {
    let named = match all.iter().find(|source| source.name.is_none()) {
        Some(Measurements { dbrp, .. }) => known.each(dbrp).collect(),
        None => all.to_vec(),
    };

    let mut queries: Vec<Query<'_>> = Vec::new();
    let mut alone = Vec::new();
    for measurement in named {
        let Some(fields) = measurement.name.as_ref().and_then(|name| known.0.get(&**name)) else {
            alone.push(vec![measurement]);
            continue;
        };
        let at = queries.iter().position(|query| query.accepts(fields)).unwrap_or_else(|| {
            queries.push(Query { fewest_fields: fields.len(), ..Query::default() });
            queries.len() - 1
        });
        queries[at].add(measurement, fields);
    }
    queries.into_iter().map(|query| query.measurements).chain(alone).collect()
}

/// Divides the measurements of a query, if a series of its result has a tag instead of a field that
/// some of them have. Neither part is empty.
pub(super) fn split(
    from: &[Measurements],
    known: &IntegerFields,
    series: &Series,
) -> Option<[Vec<Measurements>; 2]> {
    let is_own = |source: &&Measurements| source.name.as_deref() == Some(&*series.name);
    let own = from.iter().find(is_own)?;
    let is_renamed =
        |name: &&String| known.has_field_in(own, name) && !series.columns.contains(name);
    let field = series.tags.keys().find(is_renamed)?;
    let (with, without): (Vec<_>, Vec<_>) =
        from.iter().cloned().partition(|source| known.has_field_in(source, field));
    (!without.is_empty()).then_some([with, without])
}

impl<'a> Query<'a> {
    fn accepts(&self, fields: &FieldTypes) -> bool {
        let max_columns = self.fewest_fields.min(fields.len()) + MAX_FOREIGN_FIELDS;
        let mut columns = self.fields.len();
        self.measurements.len() < MAX_MEASUREMENTS
            && fields.iter().all(|(name, kind)| {
                let other = self.fields.get(name.as_str());
                columns += usize::from(other.is_none());
                columns <= max_columns && other.is_none_or(|other| kind.agrees_with(*other))
            })
    }

    fn add(&mut self, measurement: Measurements, fields: &'a FieldTypes) {
        self.measurements.push(measurement);
        self.fields.extend(fields.iter().map(|(name, kind)| (name.as_str(), *kind)));
        self.fewest_fields = self.fewest_fields.min(fields.len());
    }
}

#[cfg(test)]
mod tests {
    use model::Dbrp;

    use super::FieldType::{Boolean, Float, Integer, Mixed, Text};
    use super::*;

    fn source(name: Option<&str>) -> Measurements {
        Measurements { dbrp: Dbrp::new("d", "r"), name: name.map(Into::into) }
    }

    /// The queries for measurements with these fields, which are named by their positions.
    fn queries(all: impl IntoIterator<Item = FieldTypes>) -> Vec<Vec<usize>> {
        let named = all.into_iter().enumerate().map(|(n, fields)| (format!("{n:03}"), fields));
        let position = |source: Measurements| source.name.unwrap().parse().unwrap();
        let queries = plan(&[source(None)], &IntegerFields(named.collect()));
        queries.into_iter().map(|query| query.into_iter().map(position).collect()).collect()
    }

    #[test]
    fn measurements_share_a_query_only_if_their_types_agree() {
        for (fields, expected) in [
            (&[("v", Float), ("v", Float), ("w", Text)][..], vec![vec![0, 1, 2]]),
            (&[("v", Float), ("v", Boolean), ("v", Float)], vec![vec![0, 2], vec![1]]),
            (&[("v", Float), ("v", Integer)], vec![vec![0], vec![1]]),
            (&[("v", Mixed), ("v", Mixed), ("w", Float)], vec![vec![0, 2], vec![1]]),
        ] {
            let all = fields.iter().map(|(name, kind)| [((*name).to_owned(), *kind)].into());
            assert_eq!(queries(all), expected, "{fields:?}");
        }
    }

    #[test]
    fn a_shared_query_stays_narrow() {
        let fields = |prefix: usize, count: usize| -> FieldTypes {
            (0..count).map(|n| (format!("{prefix}_{n}"), Float)).collect()
        };
        assert_eq!(queries((0..500).map(|_| fields(0, 50))).len(), 5);
        assert_eq!(queries((0..66).map(|n| fields(n, 1))).len(), 2);
        assert_eq!(queries([fields(0, 50), fields(0, 1)]).len(), 2);
    }

    #[test]
    fn a_measurement_of_unknown_types_is_read_alone() {
        let all = [source(Some("a")), source(Some("b"))];
        assert_eq!(plan(&all, &IntegerFields::default()).len(), 2);
    }
}
