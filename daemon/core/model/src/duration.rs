//! Durations, in InfluxDB's and Go's formats.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A length of time in nanoseconds; may be negative.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Duration(pub i64);

const UNITS: [(&str, i64); 8] = [
    ("w", 604_800_000_000_000),
    ("d", 86_400_000_000_000),
    ("h", 3_600_000_000_000),
    ("m", 60_000_000_000),
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("u", 1_000),
    ("ns", 1),
];

impl Duration {
    pub const fn from_secs(s: i64) -> Self {
        Self(s.saturating_mul(1_000_000_000))
    }

    pub const fn from_millis(ms: i64) -> Self {
        Self(ms.saturating_mul(1_000_000))
    }

    pub fn as_secs_f64(self) -> f64 {
        self.0 as f64 / 1e9
    }

    /// A negative duration becomes zero.
    pub fn to_std(self) -> std::time::Duration {
        std::time::Duration::from_nanos(u64::try_from(self.0).unwrap_or(0))
    }

    /// Go's format: `1m1s`, `25h1m0s`, `1.5s`, `0s`, `250ms`, `-90s` as `-1m30s`.
    pub fn to_go_string(self) -> String {
        let ns = self.0.unsigned_abs();
        let sign = if self.0 < 0 { "-" } else { "" };
        // Exact, because the values have at most 11 digits.
        let fraction = |value: u64, scale: u64| value as f64 / scale as f64;
        match ns {
            0 => "0s".to_owned(),
            1..1_000 => format!("{sign}{ns}ns"),
            1_000..1_000_000 => format!("{sign}{}µs", fraction(ns, 1_000)),
            1_000_000..1_000_000_000 => format!("{sign}{}ms", fraction(ns, 1_000_000)),
            _ => {
                let minutes = ns / 60_000_000_000;
                let seconds = fraction(ns % 60_000_000_000, 1_000_000_000);
                match (minutes / 60, minutes % 60) {
                    (0, 0) => format!("{sign}{seconds}s"),
                    (0, m) => format!("{sign}{m}m{seconds}s"),
                    (h, m) => format!("{sign}{h}h{m}m{seconds}s"),
                }
            }
        }
    }

    /// Parses InfluxQL's format: one or more integers with units (`ns u µ ms s m h d w`), as in
    /// `1h30m`.
    pub fn parse_influx(text: &str) -> Option<Self> {
        Self::parse_terms(text, |number, unit| {
            let unit = if matches!(unit, "µ" | "μ") { "u" } else { unit };
            number.parse::<i64>().ok()?.checked_mul(unit_nanos(unit)?)
        })
    }

    /// Parses Go's format: a sign, then one or more decimal numbers with units
    /// (`ns us µs ms s m h`).
    pub fn parse_go(text: &str) -> Option<Self> {
        if matches!(text, "0" | "+0" | "-0") {
            return Some(Self(0));
        }
        let text = text.strip_prefix('+').filter(|rest| !rest.starts_with('-')).unwrap_or(text);
        Self::parse_terms(text, |number, unit| {
            let nanos = match unit {
                "us" | "µs" | "μs" => 1_000,
                "u" | "d" | "w" => return None,
                _ => unit_nanos(unit)?,
            };
            match number.parse::<i64>() {
                Ok(whole) => whole.checked_mul(nanos),
                Err(_) => Some((number.parse::<f64>().ok()? * nanos as f64).round() as i64),
            }
        })
    }

    /// Sums the terms after an optional `-`. `term` converts a number and its unit to nanoseconds.
    fn parse_terms(text: &str, term: impl Fn(&str, &str) -> Option<i64>) -> Option<Self> {
        let (sign, mut rest) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
        let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
        let mut total = 0i64;
        loop {
            let (number, after) = rest.split_at(rest.find(|c| !is_numeric(c))?);
            let (unit, next) = after.split_at(after.find(is_numeric).unwrap_or(after.len()));
            rest = next;
            total = total.checked_add(term(number, unit)?)?;
            if rest.is_empty() {
                return Some(Self(sign * total));
            }
        }
    }
}

fn unit_nanos(unit: &str) -> Option<i64> {
    UNITS.into_iter().find(|(known, _)| *known == unit).map(|(_, nanos)| nanos)
}

/// TICKscript's format, with the largest unit that divides exactly: `90s`, `1m`, `1d`, `6u`, `0s`.
impl fmt::Display for Duration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match UNITS.into_iter().find(|(_, nanos)| self.0 % nanos == 0) {
            Some((unit, nanos)) if self.0 != 0 => write!(f, "{}{unit}", self.0 / nanos),
            _ => f.write_str("0s"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_print_in_both_spellings() {
        for (ns, influx, go) in [
            (0, "0s", "0s"),
            (90_000_000_000, "90s", "1m30s"),
            (60_000_000_000, "1m", "1m0s"),
            (86_400_000_000_000, "1d", "24h0m0s"),
            (1_209_600_000_000_000, "2w", "336h0m0s"),
            (1_500_000_000, "1500ms", "1.5s"),
            (6_000, "6u", "6µs"),
            (-90_000_000_000, "-90s", "-1m30s"),
        ] {
            assert_eq!(Duration(ns).to_string(), influx);
            assert_eq!(Duration(ns).to_go_string(), go);
            assert_eq!(Duration::parse_influx(influx), Some(Duration(ns)));
            assert_eq!(Duration::parse_go(go), Some(Duration(ns)));
        }
        assert_eq!(Duration::parse_influx("1h30m"), Some(Duration(5_400_000_000_000)));
        assert_eq!(Duration::parse_influx("5y"), None);
        assert_eq!(Duration::parse_go("+1.5h1us"), Some(Duration(5_400_000_001_000)));
        assert_eq!(Duration(59_999_999_999).to_go_string(), "59.999999999s");
        assert_eq!(Duration(60_000_000_001).to_go_string(), "1m0.000000001s");
        for text in ["", "-", "10", "s", "1d", "+-1s", "1s-1s"] {
            assert_eq!(Duration::parse_go(text), None, "{text}");
        }
    }
}
