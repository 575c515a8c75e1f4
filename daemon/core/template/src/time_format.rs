//! Formats times with Go's layouts.

use jiff::ZonedDateTime;
use jiff::tz::TimeZone;

/// Elements of Go's layouts with their `strftime` equivalents. An element precedes its prefixes.
const PARTS: [(&str, &str); 29] = [
    ("January", "%B"),
    ("Jan", "%b"),
    ("Monday", "%A"),
    ("Mon", "%a"),
    ("MST", "%Z"),
    ("002", "%j"),
    ("01", "%m"),
    ("02", "%d"),
    ("03", "%I"),
    ("04", "%M"),
    ("05", "%S"),
    ("06", "%y"),
    ("15", "%H"),
    ("1", "%-m"),
    ("2006", "%Y"),
    ("2", "%-d"),
    ("_2006", "_%Y"),
    ("_2", "%e"),
    ("3", "%-I"),
    ("4", "%-M"),
    ("5", "%-S"),
    ("PM", "%p"),
    ("pm", "%P"),
    ("-07:00", "%:z"),
    ("-0700", "%z"),
    ("-07", "%:::z"),
    ("Z07:00", "%:z"),
    ("Z0700", "%z"),
    ("Z07", "%:::z"),
];

/// Converts nanoseconds since the Unix epoch to a time in `zone`, or in UTC.
pub(crate) fn zoned(at: i64, zone: Option<&TimeZone>) -> ZonedDateTime {
    model::Time(at).to_timestamp().to_zoned_datetime(zone.cloned().unwrap_or(TimeZone::UTC))
}

/// Go's `String`: `2017-07-14 02:40:10.25 +0000 UTC`.
pub(crate) fn text(at: i64, zone: Option<&TimeZone>) -> String {
    format(&zoned(at, zone), "2006-01-02 15:04:05.999999999 -0700 MST")
}

/// Go's `Format`. The layout shows how to write the time Mon Jan 2 15:04:05 MST 2006.
pub(crate) fn format(moment: &ZonedDateTime, layout: &str) -> String {
    let mut out = String::with_capacity(layout.len() + 8);
    let mut rest = layout;
    while let Some(c) = rest.chars().next() {
        let length = if let Some((digits, trims)) = fraction_part(rest) {
            let shown = moment.strftime(&format!("%.{digits}f")).to_string();
            out.push_str(if trims { shown.trim_end_matches(['0', '.']) } else { &shown });
            1 + digits
        } else if let Some((part, pattern)) = named_part(rest) {
            if part.starts_with('Z') && moment.offset().is_zero() {
                out.push('Z');
            } else {
                out.push_str(&moment.strftime(pattern).to_string());
            }
            part.len()
        } else {
            out.push(c);
            c.len_utf8()
        };
        rest = &rest[length..];
    }
    out
}

/// Reads `.000` or `.999`. Returns the number of digits (at most 9), and true to trim trailing
/// zeros.
fn fraction_part(rest: &str) -> Option<(usize, bool)> {
    let digits = rest.strip_prefix('.')?;
    let first = digits.chars().next().filter(|c| matches!(c, '0' | '9'))?;
    let after = digits.trim_start_matches(first);
    let is_part = !after.starts_with(|c: char| c.is_ascii_digit());
    is_part.then_some(((digits.len() - after.len()).min(9), first == '9'))
}

fn named_part(rest: &str) -> Option<(&'static str, &'static str)> {
    let (part, pattern) = PARTS.into_iter().find(|(part, _)| rest.starts_with(part))?;
    // `Month` and `Janet` are literal text.
    let continues = rest[part.len()..].starts_with(|c: char| c.is_ascii_lowercase());
    (!(matches!(part, "Jan" | "Mon") && continues)).then_some((part, pattern))
}
