//! Event time: nanoseconds since the Unix epoch.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::Duration;

/// A point in time, nanoseconds since 1970-01-01T00:00:00Z; about 1677 to 2262.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Time(pub i64);

/// Nanoseconds from 0001-01-01T00:00:00Z to the Unix epoch. Truncation and rounding count from the
/// former, as Go's `time` package does, so weeks start on Monday.
const ZERO_TO_EPOCH: i128 = 62_135_596_800 * 1_000_000_000;

/// The result of a sum or difference that overflows. A branch for that is faster than the saturating
/// operations, which compute it every time.
#[inline]
fn limit_beside(first_operand: i64) -> i64 {
    std::hint::cold_path();
    if first_operand < 0 { i64::MIN } else { i64::MAX }
}

impl Time {
    /// Rounds down to a multiple of `unit` counted from year 1; a zero or negative unit has no
    /// effect.
    pub fn truncate(self, unit: Duration) -> Self {
        if unit.0 <= 0 {
            return self;
        }
        let past = (i128::from(self.0) + ZERO_TO_EPOCH).rem_euclid(i128::from(unit.0));
        Self(self.0.saturating_sub(past as i64))
    }

    /// Rounds half up to a multiple of `unit` counted from year 1.
    pub fn round(self, unit: Duration) -> Self {
        if unit.0 <= 0 {
            return self;
        }
        let down = self.truncate(unit);
        let past = self.0 - down.0;
        if i128::from(past) * 2 < i128::from(unit.0) {
            down
        } else {
            Self(down.0.saturating_add(unit.0))
        }
    }

    /// Saturating addition.
    #[inline]
    pub fn plus(self, d: Duration) -> Self {
        Self(self.0.checked_add(d.0).unwrap_or_else(|| limit_beside(self.0)))
    }

    /// Saturating subtraction.
    #[inline]
    pub fn minus(self, d: Duration) -> Self {
        Self(self.0.checked_sub(d.0).unwrap_or_else(|| limit_beside(self.0)))
    }

    /// The time elapsed since `earlier`; negative if `earlier` is later.
    #[inline]
    pub fn since(self, earlier: Self) -> Duration {
        Duration(self.minus(Duration(earlier.0)).0)
    }

    pub fn to_timestamp(self) -> jiff::Timestamp {
        jiff::Timestamp::from_nanosecond(self.0.into()).expect("a timestamp covers all of i64")
    }

    /// The date and the time of day in UTC.
    pub fn civil(self) -> jiff::civil::DateTime {
        jiff::tz::Offset::UTC.to_datetime(self.to_timestamp())
    }
}

/// RFC 3339 in UTC, with nanoseconds but without trailing zeros: `2017-07-14T02:40:10.5Z`.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.to_timestamp())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid RFC 3339 time {0:?}")]
pub struct InvalidTime(String);

impl FromStr for Time {
    type Err = InvalidTime;

    fn from_str(text: &str) -> Result<Self, InvalidTime> {
        let time = text.parse::<jiff::Timestamp>().ok();
        time.and_then(|time| i64::try_from(time.as_nanosecond()).ok())
            .map(Self)
            .ok_or_else(|| InvalidTime(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_and_differences_saturate() {
        let edges = [i64::MIN, i64::MIN + 1, -2, -1, 0, 1, 2, i64::MAX - 1, i64::MAX];
        for (a, b) in edges.into_iter().flat_map(|a| edges.map(|b| (a, b))) {
            assert_eq!(Time(a).plus(Duration(b)).0, a.saturating_add(b), "{a} + {b}");
            assert_eq!(Time(a).since(Time(b)).0, a.saturating_sub(b), "{a} - {b}");
        }
    }

    #[test]
    fn times_print_and_parse_as_rfc3339() {
        for (ns, text) in [
            (0, "1970-01-01T00:00:00Z"),
            (1_500_000_010_500_000_000, "2017-07-14T02:40:10.5Z"),
            (-1, "1969-12-31T23:59:59.999999999Z"),
            (i64::MIN, "1677-09-21T00:12:43.145224192Z"),
            (951_782_400_000_000_000, "2000-02-29T00:00:00Z"),
        ] {
            assert_eq!(Time(ns).to_string(), text);
            assert_eq!(text.parse(), Ok(Time(ns)));
        }
        assert_eq!("2017-07-14T04:40:10+02:00".parse(), Ok(Time(1_500_000_010_000_000_000)));
        assert!("2017-07-14".parse::<Time>().is_err());
        assert!("2017-13-14T04:40:10Z".parse::<Time>().is_err());
    }

    #[test]
    fn truncation_counts_from_year_one() {
        let week = Duration(7 * 86_400_000_000_000);
        assert_eq!(Time(0).truncate(week).to_string(), "1969-12-29T00:00:00Z");
        let t: Time = "2017-07-14T02:40:15Z".parse().expect("valid");
        assert_eq!(t.truncate(Duration::from_secs(10)).to_string(), "2017-07-14T02:40:10Z");
        assert_eq!(t.round(Duration::from_secs(10)).to_string(), "2017-07-14T02:40:20Z");
        assert_eq!(t.round(Duration(0)), t);
    }
}
