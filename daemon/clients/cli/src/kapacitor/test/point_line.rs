//! A line of points in a test file: `cpu,host=a usage=95 every 10s for 5m`. A ramp such as
//! `usage=20..95` changes linearly over that time.

use std::fmt::{self, Write as _};
use std::sync::Arc;

use model::line_protocol::{Interner, Precision, parse};
use model::{Dbrp, Duration, Point, Str, Time};
use serde::{Deserialize, Deserializer, de};

use super::timing::{self, When};

/// Input points, or expected points.
#[derive(Clone, Debug)]
pub(super) struct Line {
    pieces: Vec<Piece>,
    pub(super) when: When,
    /// How long after its time each point arrives.
    pub(super) delay: Duration,
}

#[derive(Clone, Debug, PartialEq)]
enum Piece {
    Text(String),
    /// A value that changes linearly over the line's range. `suffix` is `i` for an integer.
    Ramp {
        from: f64,
        to: f64,
        suffix: &'static str,
    },
}

impl Line {
    /// Parses a line, and validates it by building its first point.
    pub(super) fn read(sentence: &str) -> Result<Self, String> {
        let (sentence, delay) = timing::read_delay(sentence);
        let (text, when) = timing::read(sentence)?;
        if let Some(("delayed" | "late" | "delay", time)) = timing::unknown_word(text) {
            return Err(format!("for late points, end the line with `delayed {time}`"));
        }
        let pieces = pieces(text);
        if pieces.len() > 1 && when.range.is_none() {
            return Err("a changing value needs a time range: add `every 10s for 5m`".to_owned());
        }
        let line = Self { pieces, when, delay };
        let first = line.render(Time(0), 0.0);
        let nowhere = "".into();
        match parse_lines(&first, &mut Interner::default(), &nowhere, &nowhere) {
            Ok(points) if points.len() == 1 => Ok(line),
            Ok(_) => Err("invalid point: write `MEASUREMENT,TAG=VALUE FIELD=VALUE`".to_owned()),
            Err(_) if !text.contains(' ') => Err(format!(
                "invalid point {text:?}: it has no fields. Write `cpu,host=a usage_idle=5`, and \
                 quote it if it is inside [ ]"
            )),
            Err(_) if let Some((word, time)) = timing::unknown_word(text) => {
                Err(format!("unknown word `{word}`: write `at {time}`, or `every 10s for {time}`"))
            }
            Err(reason) => Err(format!(
                "invalid point {text:?}: {reason}. Write `cpu,host=a usage_idle=5`, optionally followed by `at 5m` \
                 or `every 10s for 5m`"
            )),
        }
    }

    /// Its points, in order of time.
    pub(super) fn points(
        &self,
        start: Time,
        interner: &mut Interner,
        Dbrp { db: database, rp: retention_policy }: &Dbrp,
    ) -> Result<Vec<Arc<Point>>, String> {
        let length = self.when.range.map_or(1, |(_, length)| length.0) as f64;
        let first = self.when.at.unwrap_or_default().0;
        let lines =
            self.when.times().map(|at| self.render(start.plus(at), (at.0 - first) as f64 / length));
        parse_lines(&lines.collect::<String>(), interner, database, retention_policy)
    }

    /// Renders one point as line protocol. `part` is the fraction of the range that has passed.
    fn render(&self, time: Time, part: f64) -> String {
        let mut line = String::new();
        for piece in &self.pieces {
            let _ = match piece {
                Piece::Text(text) => write!(line, "{text}"),
                Piece::Ramp { from, to, suffix } => {
                    let value = from + (to - from) * part;
                    let value = if suffix.is_empty() { value } else { value.round() };
                    write!(line, "{value}{suffix}")
                }
            };
        }
        let _ = writeln!(line, " {}", time.0);
        line
    }
}

/// Parses line protocol. The error describes the first invalid line.
pub(super) fn parse_lines(
    text: &str,
    interner: &mut Interner,
    database: &Str,
    retention_policy: &Str,
) -> Result<Vec<Arc<Point>>, String> {
    let parsed =
        parse(text.as_bytes(), Time(0), Precision::Nanos, interner, database, retention_policy);
    parsed.map_err(|errors| errors.lines.into_iter().next().map_or_default(|e| e.reason))
}

/// Splits a line at its ramps.
fn pieces(text: &str) -> Vec<Piece> {
    let mut pieces = Vec::new();
    let mut done = 0;
    for (from, to) in values(text) {
        if let Some(ramp) = ramp(&text[from..to]) {
            pieces.extend([Piece::Text(text[done..from].to_owned()), ramp]);
            done = to;
        }
    }
    pieces.push(Piece::Text(text[done..].to_owned()));
    pieces
}

/// The byte ranges of the field values.
fn values(text: &str) -> Vec<(usize, usize)> {
    let mut in_fields = false;
    let mut is_quoted = false;
    let mut is_escaped = false;
    let mut values = Vec::new();
    let mut start = None;
    for (at, c) in text.char_indices().chain([(text.len(), ' ')]) {
        match c {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' if in_fields => is_quoted = !is_quoted,
            _ if is_quoted => {}
            '=' if in_fields => start = Some(at + 1),
            ',' | ' ' => {
                values.extend(start.take().map(|start| (start, at)));
                in_fields |= c == ' ';
            }
            _ => {}
        }
    }
    values
}

/// `20..95`, `0i..300i`
fn ramp(value: &str) -> Option<Piece> {
    let (from, to) = value.split_once("..")?;
    let is_whole = from.ends_with('i') && to.ends_with('i');
    let number = |text: &str| {
        let text = if is_whole { text.trim_end_matches('i') } else { text };
        text.parse::<f64>().ok().filter(|n| n.is_finite())
    };
    let suffix = if is_whole { "i" } else { "" };
    Some(Piece::Ramp { from: number(from)?, to: number(to)?, suffix })
}

impl<'de> Deserialize<'de> for Line {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(Sentence)
    }
}

/// Parses inside a visitor, so that YAML errors have the right line number.
struct Sentence;

impl de::Visitor<'_> for Sentence {
    type Value = Line;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a point such as `cpu,host=a usage_idle=5 at 5m`")
    }

    fn visit_str<E: de::Error>(self, sentence: &str) -> Result<Line, E> {
        Line::read(sentence).map_err(E::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(sentence: &str) -> Vec<String> {
        let line = Line::read(sentence).expect(sentence);
        let place = Dbrp::new("d", "r");
        let points = line.points(Time(0), &mut Interner::default(), &place).expect(sentence);
        let show = |point: &Arc<Point>| {
            let mut text = String::new();
            model::line_protocol::render(point, Precision::Seconds, &mut text);
            text.trim_end().to_owned()
        };
        points.iter().map(show).collect()
    }

    #[test]
    fn a_line_stands_for_one_point_or_many() {
        for (sentence, expect) in [
            ("cpu,host=a usage=95", &["cpu,host=a usage=95 0"][..]),
            ("m s=\"x 0..9\",v=1i at 1m", &["m s=\"x 0..9\",v=1i 60"]),
            (
                "m,v=1..2 v=0..30 at 1m every 20s for 1m",
                &["m,v=1..2 v=0 60", "m,v=1..2 v=10 80", "m,v=1..2 v=20 100"],
            ),
            ("m f=1,n=9i..0i every 1s for 3s", &["m f=1,n=9i 0", "m f=1,n=6i 1", "m f=1,n=3i 2"]),
        ] {
            assert_eq!(shown(sentence), expect, "{sentence}");
        }
    }

    #[test]
    fn errors_show_the_correct_syntax() {
        for (sentence, expect) in [
            ("cpu", "invalid point \"cpu\": "),
            ("cpu usage=95 at soon", "invalid point \"cpu usage=95 at soon\": "),
            ("cpu v=1 after 5m", "unknown word `after`: write `at 5m`, or `every 10s for 5m`"),
            ("cpu v=1 every 10s during 5m", "unknown word `during`: write `at 5m`, or `every"),
            ("cpu v=1 delayed 5s at 1m", "for late points, end the line with `delayed"),
            ("", "invalid point \"\": "),
            ("# cpu", "invalid point: write"),
            ("cpu usage=0..5", "a changing value needs a time range: add `every 10s for 5m`"),
        ] {
            let error = Line::read(sentence).expect_err(sentence);
            assert!(error.starts_with(expect), "{sentence}: {error}");
        }
    }
}
