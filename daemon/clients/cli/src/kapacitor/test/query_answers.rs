//! Stands in for InfluxDB in tests of batch tasks. A query returns the lines of the test that are
//! in its time range, grouped as it requests. Functions are not evaluated: the lines already are
//! the results.

use std::sync::Arc;

use engine::{Series, tags_agree};
use model::{BatchPoint, Fields, Point, Str, Tags, Time, Value};

use crate::kapacitor::dbrp;

/// A part of the statement with which a task asks for the last points of each series.
const LAST_POINTS: &str = " GROUP BY * ORDER BY time DESC LIMIT ";

#[derive(Debug, Default)]
pub(super) struct Answers(Vec<Lines>);

#[derive(Debug)]
struct Lines {
    /// The text that a statement must contain. Without it, the lines apply to statements that name
    /// their measurement.
    key: Option<String>,
    points: Vec<Arc<Point>>,
    /// `None` until one of the script's queries has read them.
    meaning: Option<Meaning>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Meaning {
    StoredPoints,
    /// The results of functions. Their times say nothing about those of the stored points.
    Results,
}

impl Answers {
    pub(super) fn add(&mut self, key: Option<String>, points: Vec<Arc<Point>>) {
        self.0.push(Lines { key, points, meaning: None });
    }

    /// The result of a statement that the engine built.
    pub(super) fn to(&mut self, statement: &str) -> Vec<Series> {
        let Some(shape) = QueryShape::read(statement) else { return Vec::new() };
        if statement.starts_with("SELECT * ") && statement.contains(LAST_POINTS) {
            return self.last_points(statement, &shape);
        }

        let uppercase = statement.to_uppercase();
        let has_function = uppercase.split("FROM").next().is_some_and(|head| head.contains('('));
        let mut answer = Vec::new();
        for lines in self.0.iter_mut().filter(|lines| lines.has_key_of(statement)) {
            let mut points = lines.within(statement, &shape).peekable();
            let is_read = points.peek().is_some();
            points.for_each(|point| shape.by.add(point, &mut answer));
            if is_read {
                let meaning = if has_function { Meaning::Results } else { Meaning::StoredPoints };
                lines.meaning = Some(meaning);
            }
        }
        answer
    }

    /// Answers the query with which a task tells a silent log from a host that has stopped. A group
    /// for which the test has only results gets a single point, so it counts as a log.
    fn last_points(&self, statement: &str, shape: &QueryShape) -> Vec<Series> {
        let mut stored = Vec::new();
        let mut results = Vec::new();
        for lines in &self.0 {
            let all = match lines.meaning {
                Some(Meaning::Results) => &mut results,
                None if !lines.has_key_of(statement) => continue,
                Some(Meaning::StoredPoints) | None => &mut stored,
            };
            lines.within(statement, shape).for_each(|point| shape.by.add(point, all));
        }

        results.retain(|result: &Series| {
            let is_own =
                |own: &Series| own.name == result.name && tags_agree(&own.tags, &result.tags);
            !stored.iter().any(is_own)
        });
        for result in &mut results {
            result.points =
                result.points.drain(..).max_by_key(|row| row.time).into_iter().collect();
        }
        stored.extend(results);
        stored
    }
}

impl Lines {
    fn has_key_of(&self, statement: &str) -> bool {
        self.key.as_ref().is_none_or(|key| statement.contains(key.as_str()))
    }

    fn within(&self, statement: &str, shape: &QueryShape) -> impl Iterator<Item = &Arc<Point>> {
        self.points.iter().filter(move |point| {
            (shape.from..shape.to).contains(&point.time)
                && (self.key.is_some() || names(statement, &point.name))
        })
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

    /// Adds a line to the series of its group.
    fn add(&self, point: &Point, answer: &mut Vec<Series>) {
        let tags = self.group_tags(&point.tags);
        let fields: Fields = point.fields.iter().map(as_json).collect();
        let row = BatchPoint { fields, tags: tags.clone(), time: point.time };
        match answer.iter_mut().find(|series| series.name == point.name && series.tags == tags) {
            Some(series) => series.points.push(row),
            None => answer.push(Series { name: point.name.clone(), tags, points: vec![row] }),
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
            let mut answers = Answers::default();
            answers.add(part.map(str::to_owned), points.clone());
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
