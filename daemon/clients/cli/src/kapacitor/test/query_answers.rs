//! Stands in for InfluxDB in tests of batch tasks. A query returns the lines of the test that are
//! in its time range, grouped as it requests. Functions are not evaluated: the lines already are
//! the results.

use std::sync::Arc;

use engine::Series;
use model::{BatchPoint, Fields, Point, Str, Tags, Time, Value};

use crate::kapacitor::dbrp;

/// Lists of lines, each with the text that a statement must contain. A list without a text applies
/// to statements that name its measurement.
#[derive(Debug, Default)]
pub(super) struct Answers(pub(super) Vec<(Option<String>, Vec<Arc<Point>>)>);

impl Answers {
    /// The result of a statement that the engine built.
    pub(super) fn to(&self, statement: &str) -> Vec<Series> {
        let Some(QueryShape { from, to, by }) = QueryShape::read(statement) else {
            return Vec::new();
        };
        let mut answer: Vec<Series> = Vec::new();
        for (part, points) in &self.0 {
            if part.as_ref().is_some_and(|part| !statement.contains(part.as_str())) {
                continue;
            }
            let is_meant = |point: &&Arc<Point>| {
                (from..to).contains(&point.time)
                    && (part.is_some() || names(statement, &point.name))
            };
            for point in points.iter().filter(is_meant) {
                let tags = by.group_tags(&point.tags);
                let row = BatchPoint {
                    fields: point.fields.iter().map(as_json).collect::<Fields>(),
                    tags: tags.clone(),
                    time: point.time,
                };
                match answer
                    .iter_mut()
                    .find(|series| series.name == point.name && series.tags == tags)
                {
                    Some(series) => series.points.push(row),
                    None => {
                        answer.push(Series { name: point.name.clone(), tags, points: vec![row] });
                    }
                }
            }
        }
        answer
    }
}

/// InfluxDB responds in JSON, where every number is a float.
fn as_json((name, value): &(Str, Value)) -> (Str, Value) {
    let value = match value {
        Value::Int(n) => Value::Float(*n as f64),
        other => other.clone(),
    };
    (name.clone(), value)
}

/// True if the statement contains the measurement as a whole word.
fn names(statement: &str, measurement: &str) -> bool {
    let is_part = |c: char| c.is_alphanumeric() || c == '_';
    statement.match_indices(measurement).any(|(at, _)| {
        !statement[..at].ends_with(is_part)
            && !statement[at + measurement.len()..].starts_with(is_part)
    })
}

/// The time range and grouping that the engine appended to the script's statement.
struct QueryShape {
    from: Time,
    to: Time,
    by: GroupBy,
}

/// The tags of `GROUP BY`.
enum GroupBy {
    All,
    Tags(Vec<String>),
}

impl QueryShape {
    fn read(statement: &str) -> Option<Self> {
        let (_, range) = statement.rsplit_once("time >= '")?;
        let (from, rest) = range.split_once('\'')?;
        let (to, rest) = rest.strip_prefix(" AND time < '")?.split_once('\'')?;
        let by = GroupBy::read(rest.strip_prefix(" GROUP BY ").unwrap_or_default());
        Some(Self { from: from.parse().ok()?, to: to.parse().ok()?, by })
    }
}

impl GroupBy {
    /// Parses `time(1m), "host", *`, and ignores the rest of the statement.
    fn read(mut rest: &str) -> Self {
        let mut tags = Vec::new();
        loop {
            if rest.starts_with('*') {
                return Self::All;
            }
            if rest.starts_with('"') {
                let (name, after) = dbrp::split_name(rest).unwrap_or_default();
                tags.push(name);
                rest = after;
            } else if rest.starts_with("time(") {
                rest = rest.split_once(')').map_or("", |(_, rest)| rest);
            }
            match rest.strip_prefix(", ") {
                Some(next) => rest = next,
                None => return Self::Tags(tags),
            }
        }
    }

    fn group_tags(&self, tags: &Tags) -> Tags {
        match self {
            Self::All => tags.clone(),
            Self::Tags(names) => {
                let tag = |name: &String| {
                    (Str::from(&**name), tags.get(name).cloned().unwrap_or_else(|| "".into()))
                };
                names.iter().map(tag).collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use model::line_protocol::Interner;

    use super::super::point_line::parse_lines;
    use super::*;

    #[test]
    fn a_query_gets_the_lines_of_its_range_and_groups() {
        let lines = "disk,host=a,dc=x used=1i 10\ndisk,host=b,dc=x used=2 10\ndisk,host=a,dc=y used=3 19\n\
                     disk,host=a used=4 20\ndiskio,host=a used=5 10\n";
        let nowhere = "".into();
        let points = parse_lines(lines, &mut Interner::default(), &nowhere, &nowhere);
        let points = points.expect("valid");
        let ask = |part: Option<&str>, statement: &str| {
            let answers = Answers(vec![(part.map(str::to_owned), points.clone())]);
            let range = "WHERE time >= '1970-01-01T00:00:00.00000001Z' AND time < '1970-01-01T00:00:00.00000002Z'";
            let series = answers.to(&statement.replace("RANGE", range));
            let show = |series: &Series| {
                let tags: Vec<_> = series.tags.iter().map(|(k, v)| format!("{k}={v}")).collect();
                let used = series.points.iter().map(|p| p.fields.get("used").cloned());
                let used: Vec<_> = used.map(|v| v.and_then(|v| v.as_float())).collect();
                format!("{}[{}]{used:?}", series.name, tags.join(","))
            };
            series.iter().map(show).collect::<Vec<_>>().join(" ")
        };
        for (part, statement, expect) in [
            (None, "SELECT used FROM d.r.disk RANGE", "disk[][Some(1.0), Some(2.0), Some(3.0)]"),
            (
                None,
                "SELECT used FROM d.r.\"disk\" RANGE GROUP BY time(1m, 3s), \"host\" fill(0) LIMIT 1",
                "disk[host=a][Some(1.0), Some(3.0)] disk[host=b][Some(2.0)]",
            ),
            (Some("max("), "SELECT used FROM d.r.disk RANGE", ""),
            (
                Some("/disk/"),
                "SELECT used FROM d.r./disk/ RANGE GROUP BY \"dc\"",
                "disk[dc=x][Some(1.0), Some(2.0)] disk[dc=y][Some(3.0)] diskio[dc=][Some(5.0)]",
            ),
            (
                None,
                "SELECT used FROM d.r.disk RANGE GROUP BY *",
                "disk[dc=x,host=a][Some(1.0)] disk[dc=x,host=b][Some(2.0)] disk[dc=y,host=a][Some(3.0)]",
            ),
        ] {
            assert_eq!(ask(part, statement), expect, "{statement}");
        }
    }
}
