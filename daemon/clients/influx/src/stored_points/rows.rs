//! Converts the rows of a response to points.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Dbrp, Fields, Hashes, Point, Str, Tags, Time, Value};
use serde_json::Value as Json;

use super::IntegerFields;
use super::keys::FieldType;
use crate::Series;
use crate::statistics::hide_tokens;

/// The order of the rows, which also decides where their tags are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// Each series has its own rows, and names its tags once.
    BySeries,
    /// All series are mixed, and their tags are columns.
    ByTime,
}

/// The meaning of a column other than the time.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Column {
    Tag,
    IntegerField,
    OtherField,
}

pub(super) struct Converter {
    dbrp: Dbrp,
    layout: Layout,
    /// The strings in the heads of all series so far, which their points share.
    names: BTreeSet<Str>,
}

impl Converter {
    pub(super) fn new(dbrp: Dbrp, layout: Layout) -> Self {
        Self { dbrp, layout, names: BTreeSet::new() }
    }

    /// Appends a point for each row that has a field.
    pub(super) fn append(
        &mut self,
        series: Series,
        integers: &IntegerFields,
        points: &mut Vec<Arc<Point>>,
    ) {
        let first = points.len();
        let name = self.intern(&series.name);
        let columns = self.columns(&series, integers);
        // InfluxDB lists the tags of all series of the measurement.
        let shared = series.tags.iter().filter(|(_, value)| !value.is_empty());
        let shared: Tags =
            shared.map(|(key, value)| (self.intern(key), self.intern(value))).collect();

        let mut fields = Vec::new();
        for row in series.values {
            let Some(time) = row.first().and_then(Json::as_i64) else { continue };
            let mut tags = Vec::new();
            for ((key, column), cell) in columns.iter().zip(&row[1..]) {
                match value(cell, *column) {
                    Some(Value::Str(text)) if *column == Column::Tag => {
                        tags.push((key.clone(), text));
                    }
                    Some(value) => fields.push((key.clone(), value)),
                    None => {}
                }
            }
            if fields.is_empty() {
                continue;
            }

            points.push(Arc::new(Point {
                database: self.dbrp.db.clone(),
                retention_policy: self.dbrp.rp.clone(),
                name: name.clone(),
                tags: if tags.is_empty() { shared.clone() } else { Tags::from_unsorted(tags) },
                fields: Fields::drain_from(&mut fields),
                time: Time(time),
                hashes: Hashes::default(),
            }));
        }
        hide_tokens(&mut points[first..]);
    }

    fn columns(&mut self, series: &Series, integers: &IntegerFields) -> Vec<(Str, Column)> {
        let fields = integers.0.get(&series.name);
        let describe = |name: &String| {
            let column = match fields.and_then(|fields| fields.get(name)) {
                Some(FieldType::Integer | FieldType::Unsigned) => Column::IntegerField,
                None if self.layout == Layout::ByTime => Column::Tag,
                Some(_) | None => Column::OtherField,
            };
            (self.intern(name), column)
        };
        series.columns.iter().skip(1).map(describe).collect()
    }

    fn intern(&mut self, name: &str) -> Str {
        self.names.get(name).cloned().unwrap_or_else(|| {
            let name = Str::from(name);
            self.names.insert(name.clone());
            name
        })
    }
}

/// `None` if the point lacks the field or tag.
fn value(cell: &Json, column: Column) -> Option<Value> {
    match cell {
        Json::Number(number) if column == Column::IntegerField && number.is_i64() => {
            number.as_i64().map(Value::Int)
        }
        Json::Number(number) => number.as_f64().map(Value::Float),
        Json::String(text) if column == Column::Tag && text.is_empty() => None,
        Json::String(text) => Some(Value::Str(text.as_str().into())),
        Json::Bool(flag) => Some(Value::Bool(*flag)),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}
