//! The schedule of a batch query: a fixed interval or a cron expression.

use std::cmp::Ordering;

use croner::errors::CronError;
use croner::parser::CronParser;
use croner::{CivilDateTime, Cron, CronDateTime, Resolution, Weekday};
use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, TimeZone};
use jiff::{SignedDuration, Timestamp, ZonedDateTime};
use model::{Duration, Time};

#[derive(Clone, Debug)]
pub(super) enum Schedule {
    Every {
        every: Duration,
        /// Run at multiples of `every`, rather than counting from the second in which the task
        /// started.
        aligned: bool,
    },
    Cron(Box<Cron>, TimeZone),
}

/// The maximum number of missed cron times to walk. After more, the schedule resumes from now.
const MAX_MISSED: usize = 1_000;

/// How late a run may be before it gives way to a later one. A member that skipped runs whenever it
/// was briefly busy would have other results than the rest.
const MAX_DELAY: Duration = Duration::from_secs(60);

impl Schedule {
    /// Parses the original's cron syntax: five fields, optionally followed by a year. With seven
    /// fields, the first is seconds.
    pub(super) fn parse_cron(text: &str, zone: &TimeZone) -> Result<Self, String> {
        let fields = text.split_whitespace().count();
        let text = match fields {
            5 => format!("0 {text} *"),
            6 => format!("0 {text}"),
            _ => text.to_owned(),
        };
        let parsed = CronParser::new().parse(&text);
        let cron = parsed.map_err(|e| format!("invalid cron expression {text:?}: {e}"))?;
        Ok(Self::Cron(Box::new(cron), zone.clone()))
    }

    /// Returns the first time for a task that starts at `now`, or `None` for never. Tasks run at
    /// whole seconds, so that one wake-up serves many of them.
    pub(super) fn first(&self, now: Time) -> Option<Time> {
        match self {
            Self::Every { every, aligned } => {
                let unit = if *aligned { *every } else { Duration::from_secs(1) };
                Some(now.truncate(unit).plus(*every))
            }
            Self::Cron(..) => self.after(now),
        }
    }

    /// Returns `tick`, or the latest run that is due if `tick` is more than [`MAX_DELAY`] ago. So the
    /// results stay recent while InfluxDB is slow.
    pub(super) fn unless_too_late(&self, tick: Time, now: Time) -> Time {
        let later = (now.since(tick) > MAX_DELAY).then(|| self.next(tick, now)).flatten();
        later.filter(|later| *later <= now).unwrap_or(tick)
    }

    /// Returns the time of the run after `last`, or of the latest one if several are due.
    pub(super) fn next(&self, last: Time, now: Time) -> Option<Time> {
        let mut next = self.after(last)?;
        if let Self::Every { every, .. } = self {
            let missed = now.since(next).0.max(0) / every.0;
            return Some(next.plus(Duration(missed.saturating_mul(every.0))));
        }
        for _ in 0..MAX_MISSED {
            match self.after(next) {
                Some(later) if later <= now => next = later,
                _ => return Some(next),
            }
        }
        self.after(now)
    }

    pub(super) fn after(&self, time: Time) -> Option<Time> {
        match self {
            Self::Every { every, .. } => Some(time.plus(*every)),
            Self::Cron(cron, zone) => {
                let time = Timestamp::from_nanosecond(i128::from(time.0)).ok()?;
                let local = Local(time.to_zoned_datetime(zone.clone()));
                let next = cron.find_next_occurrence(&local, false).ok()?;
                i64::try_from(next.0.timestamp().as_nanosecond()).ok().map(Time)
            }
        }
    }
}

/// Adapts `jiff` 0.2 to `croner`, which itself supports only `jiff` 1.
#[derive(Clone)]
struct Local(ZonedDateTime);

impl CronDateTime for Local {
    fn to_civil(&self) -> CivilDateTime {
        let at = self.0.datetime();
        let part = |n: i8| u32::from(n.unsigned_abs());
        let year = i32::from(at.year());
        let month = part(at.month());
        let day = part(at.day());
        let hour = part(at.hour());
        let minute = part(at.minute());
        let second = part(at.second());
        CivilDateTime::from_ymd_hms_opt(year, month, day, hour, minute, second)
            .expect("both have the same calendar")
    }

    fn civil_weekday(&self) -> Weekday {
        let days = self.0.weekday().to_sunday_zero_offset();
        Weekday::from_days_from_sunday(u32::from(days.unsigned_abs()))
    }

    fn resolve_civil(&self, civil: CivilDateTime) -> Result<Resolution<Self>, CronError> {
        let part = |n: u32| i8::try_from(n).map_err(|_| CronError::InvalidDate);
        let year = i16::try_from(civil.year()).map_err(|_| CronError::InvalidDate)?;
        let month = part(civil.month())?;
        let day = part(civil.day())?;
        let hour = part(civil.hour())?;
        let minute = part(civil.minute())?;
        let second = part(civil.second())?;
        let at = DateTime::new(year, month, day, hour, minute, second, 0)
            .map_err(|_| CronError::InvalidDate)?;
        let zoned = self.0.time_zone().to_ambiguous_zoned_datetime(at);
        let invalid = |_| CronError::InvalidTime;
        Ok(match zoned.offset() {
            AmbiguousOffset::Unambiguous { .. } => {
                Resolution::Single(Self(zoned.unambiguous().map_err(invalid)?))
            }
            AmbiguousOffset::Fold { .. } => {
                let earlier = zoned.clone().earlier().map_err(invalid)?;
                Resolution::Ambiguous(Self(earlier), Self(zoned.later().map_err(invalid)?))
            }
            AmbiguousOffset::Gap { .. } => Resolution::Gap,
        })
    }

    fn checked_add_seconds(&self, seconds: i64) -> Option<Self> {
        self.0.checked_add(SignedDuration::from_secs(seconds)).ok().map(Self)
    }

    fn cmp_instant(&self, other: &Self) -> Ordering {
        self.0.timestamp().cmp(&other.0.timestamp())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time(text: &str) -> Time {
        text.parse().expect("a time")
    }

    #[test]
    fn cron_expressions_have_five_to_seven_fields() {
        for (expression, expect) in [
            ("*/5 * * * *", ["01:50:00", "01:55:00"]),
            ("48,50 * * * * *", ["01:48:00", "01:50:00"]),
            ("15,45 * * * * * *", ["01:47:15", "01:47:45"]),
            ("@hourly", ["02:00:00", "03:00:00"]),
            ("30 4 * * MON-FRI", ["04:30:00", "04:30:00"]),
        ] {
            let schedule = Schedule::parse_cron(expression, &TimeZone::UTC).expect(expression);
            let first = schedule.first(time("2001-09-10T01:47:00Z")).expect("it comes");
            let second = schedule.next(first, first).expect("it comes again");
            let shown = [first, second].map(|t| t.to_string()[11..19].to_owned());
            assert_eq!(shown, expect, "{expression}");
        }
        let error = Schedule::parse_cron("every day", &TimeZone::UTC).expect_err("not cron");
        assert!(error.starts_with("invalid cron expression \"every day\""), "{error}");
    }

    #[test]
    fn cron_goes_by_the_wall_clock_of_the_zone() {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").expect("a zone");
        let schedule = Schedule::parse_cron("30 12 * * *", &zone).expect("cron");
        let mut at = time("2026-03-27T18:00:00Z");
        for expect in ["2026-03-28T11:30:00Z", "2026-03-29T10:30:00Z"] {
            at = schedule.next(at, at).expect("it comes");
            assert_eq!(at, time(expect));
        }
    }

    #[test]
    fn of_times_that_were_missed_only_the_newest_is_made_up_for() {
        let minute = Duration::from_secs(60);
        let every = |aligned| Schedule::Every { every: minute, aligned };
        let start = time("2001-09-09T01:46:20.7Z");
        assert_eq!(every(true).first(start), Some(time("2001-09-09T01:47:00Z")));
        assert_eq!(every(false).first(start), Some(time("2001-09-09T01:47:20Z")));
        let cron = Schedule::parse_cron("* * * * *", &TimeZone::UTC).expect("cron");
        for schedule in [every(true), cron] {
            for (now, expect) in
                [("01:47:01", "01:48:00"), ("01:48:30", "01:48:00"), ("01:59:30", "01:59:00")]
            {
                let last = time("2001-09-09T01:47:00Z");
                let now = time(&format!("2001-09-09T{now}Z"));
                assert_eq!(schedule.next(last, now), Some(time(&format!("2001-09-09T{expect}Z"))));
            }
        }
    }
}
