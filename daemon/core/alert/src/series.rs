//! The row form of points and batches in JSON: `name`, `tags`, `columns`, `values`.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Batch, Fields, Point, Str, Tags, Time, Value};
use serde::{Deserialize, Serialize};

use crate::event::{pair_weight, text_of};
use crate::json;

/// The data of an event, as handlers receive it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Series {
    /// For a stream point: one row, built from the event's name, tags, fields and time.
    Point,
    /// One row for a batch, or several for an aggregate's summary.
    Rows(Arc<[SeriesRow]>),
}

/// A table: points that share name and tags.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SeriesRow {
    /// The measurement. Omitted from JSON if empty.
    pub name: Str,
    /// All tags of a point, or the group tags of a batch. Omitted from JSON if empty.
    pub tags: Tags,
    /// Column names after `time`, sorted bytewise.
    pub columns: Arc<[Str]>,
    /// One entry per point, in order of arrival. If empty, the JSON has neither columns nor values.
    pub values: Vec<RowValues>,
}

/// One line of a [`SeriesRow`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RowValues {
    /// The point's time, the first column.
    pub time: Time,
    /// One per column; [`Value::Nil`] if the point lacks the column.
    pub cells: Vec<Value>,
}

impl SeriesRow {
    /// The row of a stream point, with all its tags and fields.
    pub fn from_point(point: &Point) -> Self {
        Self::from_parts(&point.name, &point.tags, &point.fields, point.time)
    }

    pub fn from_parts(name: &Str, tags: &Tags, fields: &Fields, time: Time) -> Self {
        Self {
            name: name.clone(),
            tags: tags.clone(),
            columns: fields.iter().map(|(n, _)| n.clone()).collect(),
            values: vec![RowValues {
                time,
                cells: fields.iter().map(|(_, v)| v.clone()).collect(),
            }],
        }
    }

    /// The row of a batch. The columns are the fields and non-group tags of its *first* point.
    /// Later points have null for missing columns, and lose additional ones.
    pub fn from_batch(batch: &Batch) -> Self {
        let tags = batch.group.tags();
        let Some(first) = batch.points.first() else {
            let name = batch.name.clone();
            let tags = tags.clone();
            return Self { name, tags, columns: Arc::new([]), values: Vec::new() };
        };
        let columns: BTreeSet<Str> = first
            .fields
            .iter()
            .map(|(name, _)| name)
            .chain(first.tags.iter().map(|(key, _)| key).filter(|key| tags.get(key).is_none()))
            .cloned()
            .collect();
        let columns: Arc<[Str]> = columns.into_iter().collect();
        let cell = |point: &model::BatchPoint, column: &Str| -> Value {
            match point.fields.get(column) {
                Some(value) => value.clone(),
                None => point.tags.get(column).map_or(Value::Nil, |tag| Value::Str(tag.clone())),
            }
        };
        let values = batch
            .points
            .iter()
            .map(|point| RowValues {
                time: point.time,
                cells: columns.iter().map(|column| cell(point, column)).collect(),
            })
            .collect();
        Self { name: batch.name.clone(), tags: tags.clone(), columns, values }
    }

    /// Appends the row as a JSON object.
    pub fn write_json(&self, out: &mut String) {
        out.push('{');
        let start = out.len();
        if !self.name.is_empty() {
            out.push_str("\"name\":");
            json::write_string(out, &self.name);
        }
        if !self.tags.is_empty() {
            out.push_str(if out.len() > start { ",\"tags\":" } else { "\"tags\":" });
            json::write_tags(out, &self.tags);
        }
        if !self.values.is_empty() {
            if out.len() > start {
                out.push(',');
            }
            out.push_str("\"columns\":[\"time\"");
            for column in self.columns.iter() {
                out.push(',');
                json::write_string(out, column);
            }
            out.push_str("],\"values\":[");
            for (i, line) in self.values.iter().enumerate() {
                out.push_str(if i > 0 { ",[" } else { "[" });
                json::write_time(out, line.time);
                for cell in &line.cells {
                    out.push(',');
                    json::write_value(out, cell);
                }
                out.push(']');
            }
            out.push(']');
        }
        out.push('}');
    }

    /// Approximate size in memory, for limits.
    pub(crate) fn weight(&self) -> usize {
        self.head_weight() + self.values.iter().map(Self::line_weight).sum::<usize>()
    }

    /// The size without the lines.
    pub(crate) fn head_weight(&self) -> usize {
        let columns: usize = self.columns.iter().map(|column| 16 + column.len()).sum();
        let tags: usize = self.tags.iter().map(|(key, value)| pair_weight(key, value)).sum();
        64 + self.name.len() + columns + tags
    }

    pub(crate) fn line_weight(line: &RowValues) -> usize {
        32 + line.cells.iter().map(|cell| 24 + text_of(cell).len()).sum::<usize>()
    }
}

impl json::Document for Point {
    fn write_json(&self, out: &mut String) {
        SeriesRow::from_point(self).write_json(out);
    }
}

impl json::Document for Batch {
    fn write_json(&self, out: &mut String) {
        SeriesRow::from_batch(self).write_json(out);
    }
}

#[cfg(test)]
mod tests {
    use model::{BatchPoint, Dimensions, Group};

    use super::*;
    use crate::json::Document as _;

    fn fields(list: &[(&str, Value)]) -> Fields {
        list.iter().map(|(n, v)| (Str::from(*n), v.clone())).collect()
    }

    fn tags(list: &[(&str, &str)]) -> Tags {
        list.iter().map(|(k, v)| (Str::from(*k), Str::from(*v))).collect()
    }

    #[test]
    fn a_point_is_one_row_with_all_its_tags() {
        let point = Point {
            database: "d".into(),
            retention_policy: "r".into(),
            name: "kiln".into(),
            tags: tags(&[("bay", "a"), ("x", "<")]),
            fields: fields(&[("t", 35.0.into()), ("b", true.into())]),
            time: Time(1_500_000_000),
            hashes: model::Hashes::default(),
        };
        let text = r#"{"name":"kiln","tags":{"bay":"a","x":"\u003c"},"columns":["time","b","t"],"values":[["1970-01-01T00:00:01.5Z",true,35]]}"#;
        let mut out = String::new();
        point.write_json(&mut out);
        assert_eq!(out, text);
    }

    #[test]
    fn a_batch_has_the_columns_of_its_first_point() {
        let all = tags(&[("bay", "a"), ("line", "1")]);
        let dimensions = Dimensions { by_name: false, tags: vec!["bay".into()] };
        let group = Group::new(&dimensions, &"kiln".into(), &all);
        let point = |list: &[(&str, Value)], at| BatchPoint {
            fields: fields(list),
            tags: if at == 1 { all.clone() } else { tags(&[("bay", "a")]) },
            time: Time(at),
        };
        let mut batch = Batch {
            name: "kiln".into(),
            group,
            tmax: Time(9),
            points: Arc::new([
                point(&[("t", 1i64.into()), ("z", "q".into())], 1),
                point(&[("t", 2i64.into()), ("new", 3i64.into())], 2),
            ]),
        };
        let mut out = String::new();
        batch.write_json(&mut out);
        assert_eq!(
            out,
            r#"{"name":"kiln","tags":{"bay":"a"},"columns":["time","line","t","z"],"values":[["1970-01-01T00:00:00.000000001Z","1",1,"q"],["1970-01-01T00:00:00.000000002Z",null,2,null]]}"#
        );
        batch.points = Arc::new([]);
        out.clear();
        batch.write_json(&mut out);
        assert_eq!(out, r#"{"name":"kiln","tags":{"bay":"a"}}"#);
    }
}
