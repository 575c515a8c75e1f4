//! Parses durations, and formats times as the original does.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use model::{Duration, Time};

use crate::command::Failure;

/// Parses a positive duration in the syntax of InfluxQL or Go, such as `10m`.
pub(crate) fn duration(text: &str) -> Result<Duration, Failure> {
    let duration = Duration::parse_influx(text).or_else(|| Duration::parse_go(text));
    let invalid = || format!("invalid duration {text:?}: expected a value such as 90s, 10m or 1h");
    duration.filter(|duration| duration.0 > 0).ok_or_else(|| Failure::Usage(invalid()))
}

/// Parses a time from now such as `2h`, a time in RFC 3339, or a date and a time of day in `zone`.
pub(crate) fn later(text: &str, zone: &TimeZone) -> Result<Time, Failure> {
    let time = duration(text).map(|delay| now().plus(delay)).ok().or_else(|| absolute(text, zone));
    let invalid = || {
        format!("invalid time {text:?}: expected 2h, '2026-01-31 22:00' or 2026-01-31T22:00:00Z")
    };
    time.ok_or_else(|| Failure::Usage(invalid()))
}

/// Like [`later`], but `2h` is before `now`, and a time of day alone is the last such time.
pub(crate) fn earlier(text: &str, now: Time, zone: &TimeZone) -> Result<Time, Failure> {
    let today = now.to_timestamp().to_zoned_datetime(zone.clone()).date();
    let days = [Some(today), today.yesterday().ok()].into_iter().flatten();
    let mut on_days = days.filter_map(|day| absolute(&format!("{day} {text:0>5}"), zone));
    let time = duration(text).map(|age| now.minus(age)).ok().or_else(|| absolute(text, zone));
    time.or_else(|| on_days.find(|time| *time <= now)).ok_or_else(|| {
        Failure::Usage(format!(
            "invalid time {text:?}: expected 2h, 22:00, '2026-01-31 22:00' or 2026-01-31T22:00:00Z"
        ))
    })
}

fn absolute(text: &str, zone: &TimeZone) -> Option<Time> {
    text.parse().ok().or_else(|| {
        let time =
            text.parse::<jiff::civil::DateTime>().ok()?.to_zoned_datetime(zone.clone()).ok()?;
        i64::try_from(time.timestamp().as_nanosecond()).ok().map(Time)
    })
}

pub(crate) fn now() -> Time {
    Time(i64::try_from(Timestamp::now().as_nanosecond()).unwrap_or(i64::MAX))
}

/// True for an RFC 3339 time that has passed.
pub(crate) fn is_past(text: &str) -> bool {
    text.parse::<Time>().is_ok_and(|time| time < now())
}

/// Converts an RFC 3339 time to Go's RFC 822 layout: `14 Jul 17 02:40 UTC`.
pub(crate) fn rfc822(text: &str, zone: &TimeZone) -> String {
    reformat(text, "%d %b %y %H:%M %Z", zone)
}

/// Converts an RFC 3339 time to a `strftime` format. Returns any other text unchanged.
pub(crate) fn reformat(text: &str, format: &str, zone: &TimeZone) -> String {
    let Ok(time) = text.parse::<Timestamp>() else { return text.to_owned() };
    time.to_zoned_datetime(zone.clone()).strftime(format).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_earlier_time_is_an_age_a_time_of_day_or_a_date() {
        let now = "2026-01-31T08:00:00Z".parse().expect("a time");
        for (text, expected) in [
            ("3h", Some("2026-01-31T05:00:00Z")),
            ("3:10", Some("2026-01-31T01:10:00Z")),
            ("23:00:05", Some("2026-01-30T21:00:05Z")),
            ("2026-01-02 03:00", Some("2026-01-02T01:00:00Z")),
            ("2026-01-02T03:00:00Z", Some("2026-01-02T03:00:00Z")),
            ("3", None),
            ("yesterday", None),
        ] {
            let time = earlier(text, now, &TimeZone::fixed(jiff::tz::offset(2))).ok();
            assert_eq!(time.map(|time| time.to_string()).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn times_have_gos_layout() {
        for (text, expect) in [
            ("2017-07-14T02:40:10.123456789Z", "14 Jul 17 02:40 UTC"),
            ("0001-01-01T00:00:00Z", "01 Jan 01 00:00 UTC"),
            ("1970-01-01T00:00:01Z", "01 Jan 70 00:00 UTC"),
            ("soon", "soon"),
        ] {
            assert_eq!(rfc822(text, &TimeZone::UTC), expect);
        }
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").expect("valid");
        assert_eq!(rfc822("2017-07-14T02:40:10Z", &zone), "14 Jul 17 04:40 CEST");
    }
}
