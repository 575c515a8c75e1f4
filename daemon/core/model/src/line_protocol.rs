//! InfluxDB's line protocol: parses the body of a write into points, and renders points as lines.
//!
//! [`select`] keeps the valid lines of a body and lists the others with their reasons; [`parse`]
//! accepts only a body without invalid lines. Plain lines of known series take a fast path, and the
//! full parser handles everything else. A test checks that they agree.

mod fast_path;
mod intern;
mod number;
mod parser;
mod render;
mod selection;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;

pub use intern::Interner;
pub use render::{LineParts, render, render_row};
pub use selection::{Measurement, Selection, Wanted};

use serde::{Deserialize, Serialize};

use crate::{Duration, Point, Str, Time};

/// InfluxDB's limit for a series key (measurement and tags) plus a field name, in bytes.
const MAX_KEY_BYTES: usize = 65_535;

/// Invalid lines are listed up to this many bytes; the rest are only counted.
const MAX_ERROR_BYTES: usize = 1 << 20;

/// InfluxDB's range of timestamps, in nanoseconds since the epoch.
const TIME_RANGE: (i64, i64) = (i64::MIN + 2, i64::MAX - 1);

/// The unit of the timestamps in a body. Each discriminant is the unit in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[repr(i64)]
pub enum Precision {
    #[default]
    Nanos = 1,
    Micros = 1_000,
    Millis = 1_000_000,
    Seconds = 1_000_000_000,
    Minutes = 60_000_000_000,
    Hours = 3_600_000_000_000,
    /// The default of InfluxDB 3: the coarsest unit with which a timestamp lies before the
    /// year 2128.
    Auto = 0,
}

impl Precision {
    /// Parses the `precision` parameter of a request. An unknown value means nanoseconds.
    pub fn from_param(text: &str) -> Self {
        match text {
            "u" => Self::Micros,
            "ms" => Self::Millis,
            "s" => Self::Seconds,
            "m" => Self::Minutes,
            "h" => Self::Hours,
            _ => Self::Nanos,
        }
    }

    /// Nanoseconds per unit. [`Self::Auto`] can express any time, so it has 1.
    pub const fn nanos(self) -> i64 {
        if matches!(self, Self::Auto) { 1 } else { self as i64 }
    }

    /// The time `count` units after the epoch; `None` if it is outside InfluxDB's range.
    pub fn time(self, count: i64) -> Option<Time> {
        let unit = if self == Self::Auto { Self::guess(count) } else { self };
        let nanos = count.checked_mul(unit as i64)?;
        (TIME_RANGE.0..=TIME_RANGE.1).contains(&nanos).then_some(Time(nanos))
    }

    fn guess(count: i64) -> Self {
        match count.unsigned_abs() / 5_000_000_000 {
            0 => Self::Seconds,
            1..1_000 => Self::Millis,
            1_000..1_000_000 => Self::Micros,
            _ => Self::Nanos,
        }
    }
}

/// An invalid line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineError {
    /// The line without its line break. Invalid UTF-8 is replaced.
    pub line: String,
    /// InfluxDB's error message.
    pub reason: String,
}

/// The invalid lines of a body, in order. Prints like InfluxDB:
/// `unable to parse 'LINE': REASON`, one per line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LineErrors {
    /// The first invalid lines, up to about 1 MiB.
    pub lines: Vec<LineError>,
    /// The number of invalid lines that are not listed.
    pub more: usize,
}

impl LineErrors {
    /// The number of invalid lines.
    pub fn count(&self) -> usize {
        self.lines.len() + self.more
    }
}

impl fmt::Display for LineErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, bad) in self.lines.iter().enumerate() {
            let separator = if i > 0 { "\n" } else { "" };
            write!(f, "{separator}unable to parse '{}': {}", bad.line, bad.reason)?;
        }
        if self.more > 0 {
            write!(f, "\nand {} more lines", self.more)?;
        }
        Ok(())
    }
}

impl std::error::Error for LineErrors {}

/// The inputs for parsing that do not come from the body.
struct Context<'a> {
    default_time: Time,
    /// Later times are in the future.
    present: Time,
    uses_default_time: Cell<bool>,
    precision: Precision,
    database: &'a Str,
    retention_policy: &'a Str,
    /// Of the database and the retention policy.
    dbrp_hash: u64,
    wanted: &'a dyn Wanted,
    version: u64,
}

impl Context<'_> {
    /// The time of a line that has none.
    fn default_time(&self) -> Time {
        self.uses_default_time.set(true);
        self.default_time
    }
}

/// An upper bound for the number of lines: quoted values may also contain line feeds.
pub fn most_lines(body: &[u8]) -> usize {
    memchr::memchr_iter(b'\n', body).count() + 1
}

/// For a text that ends with a line feed: true if that ends a line, false if it is inside a quoted
/// value.
pub fn is_whole(text: &[u8]) -> bool {
    let mut at = 0;
    while at < text.len() {
        let end = parser::line_end(text, at);
        if end == text.len() {
            return false;
        }
        at = end + 1;
    }
    true
}

/// Parses a body of line protocol.
///
/// A line without a time gets `default_time` truncated to the precision. Lines end with `\n` or
/// `\r\n`; blank lines and lines that start with `#` are skipped; a quoted string may contain line
/// breaks. If a field is repeated, the last value wins. Names and series are shared through
/// `interner`, which is bounded and may serve any number of bodies.
///
/// # Errors
/// The invalid lines, if there are any. The valid ones are then dropped; [`select`] returns both.
pub fn parse(
    body: &[u8],
    default_time: Time,
    precision: Precision,
    interner: &mut Interner,
    database: &Str,
    retention_policy: &Str,
) -> Result<Vec<Arc<Point>>, LineErrors> {
    let all = |_: &Str| true;
    let Selection { points, errors, .. } =
        select(body, default_time, precision, interner, database, retention_policy, &all);
    if errors.count() == 0 { Ok(points) } else { Err(errors) }
}

/// Like [`parse`], but lines that are not `wanted` are only checked and counted, and an invalid
/// line does not affect the others.
pub fn select(
    body: &[u8],
    default_time: Time,
    precision: Precision,
    interner: &mut Interner,
    database: &Str,
    retention_policy: &Str,
    wanted: &dyn Wanted,
) -> Selection {
    let present = default_time.plus(Duration::from_secs(2));
    let default_time = default_time.truncate(Duration(precision.nanos()));
    let version = wanted.version();
    let uses_default_time = Cell::new(false);
    let context = Context {
        default_time,
        present,
        uses_default_time,
        precision,
        database,
        retention_policy,
        dbrp_hash: crate::hashes::hash_dbrp(database, retention_policy),
        wanted,
        version,
    };

    let mut selection = Selection::with_room();
    let mut recent = None;
    let mut errors = LineErrors::default();
    let mut error_bytes = 0;
    let body = crate::without_byte_order_mark(body);
    let mut at = 0;
    while at < body.len() {
        if let Some(rest) =
            fast_path::read(&body[at..], &context, &mut recent, interner, &mut selection)
        {
            at = body.len() - rest.len();
            continue;
        }

        // The fast path takes only plain lines of known series. The full parser gets the others,
        // and words the errors.
        let end = parser::line_end(body, at);
        let line = parser::trim(&body[at..end]);
        at = end + 1;
        if line.is_empty() || line[0] == b'#' {
            continue;
        }
        match parser::read(line, &context, interner) {
            Ok(point) => selection.add(point, &context),
            Err(_) if error_bytes > MAX_ERROR_BYTES => errors.more += 1,
            Err(reason) => {
                error_bytes += line.len() + reason.len();
                errors.lines.push(LineError { line: String::from_utf8_lossy(line).into(), reason });
            }
        }
    }

    selection.uses_default_time = context.uses_default_time.get();
    selection.errors = errors;
    selection
}
