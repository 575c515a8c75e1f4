//! Compares the clock and the time zone of this member with those of the others. A member sends
//! both in its response to a report of problems, so equal clocks cause no traffic.

use std::time::Duration;

use jiff::civil::date;
use jiff::tz::TimeZone;
use model::{Str, Time};
use serde::{Deserialize, Serialize};

use super::list::ProblemList;
use super::observer::Observation;
use super::symptom::{Symptom, symptom};

/// The largest acceptable difference between clocks, and the longest call that can show that they
/// agree.
const MAX_SKEW: Duration = Duration::from_secs(1);

/// A look at a member's clock.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Reading {
    pub(super) time: Time,
    pub(super) zone: Zone,
}

/// A time zone. Different names may mean the same zone, so the offsets are compared.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Zone {
    pub(super) name: String,
    /// Seconds east of UTC in January and in July.
    offsets: [i32; 2],
}

impl Zone {
    pub(super) fn new(zone: &TimeZone, now: Time) -> Self {
        let year = TimeZone::UTC.to_datetime(now.to_timestamp()).year();
        let offsets = [1, 7].map(|month| {
            let day = TimeZone::UTC.to_timestamp(date(year, month, 15).into());
            zone.to_offset(day.expect("the years of `Time` are in range"))
        });
        let name = zone.iana_name().map_or_else(|| format!("UTC{}", offsets[0]), str::to_owned);
        Self { name, offsets: offsets.map(jiff::tz::Offset::seconds) }
    }

    pub(super) fn differs_from(&self, other: &Self) -> bool {
        self.offsets != other.offsets
    }
}

/// Two members whose clocks differ, by the addresses of their APIs.
pub(super) struct Skew {
    pub(super) fast: Str,
    pub(super) slow: Str,
    pub(super) seconds: u64,
}

/// What is known of another member's clock.
#[derive(Clone, Debug)]
pub(super) struct Comparison {
    pub(super) zone: Zone,
    /// Whole seconds by which it is ahead of this member's, or behind if negative. `None` if no
    /// difference was found.
    pub(super) ahead: Option<i64>,
    /// True if the clocks are known to agree.
    pub(super) agrees: bool,
}

impl Comparison {
    /// `asked` and `answered` are the times of this member's clock around the reading.
    pub(super) fn new(theirs: Reading, asked: Time, answered: Time) -> Self {
        let from = asked.min(answered);
        let to = asked.max(answered);
        let least_difference = theirs.time.since(theirs.time.clamp(from, to)).as_secs_f64();
        let ahead = (least_difference.abs() > MAX_SKEW.as_secs_f64())
            .then_some(least_difference.round() as i64);
        let agrees = ahead.is_none() && to.since(from).to_std() <= MAX_SKEW;
        Self { zone: theirs.zone, ahead, agrees }
    }
}

impl ProblemList {
    /// The pairs of this member and another one whose clocks differ.
    pub(super) fn skews(&self) -> Vec<Skew> {
        let skews = self.compared().filter_map(|(me, other, clock)| {
            let ahead = clock.ahead?;
            let (fast, slow) = if ahead > 0 { (other, me) } else { (me, other) };
            Some(Skew { fast: fast.clone(), slow: slow.clone(), seconds: ahead.unsigned_abs() })
        });
        skews.collect()
    }

    /// The pairs of this member and another one whose time zones differ: the member and the zone of
    /// each, sorted.
    pub(super) fn zones(&self) -> Vec<[(Str, String); 2]> {
        let differing = self.compared().filter(|(.., clock)| clock.zone.differs_from(&self.zone));
        let pairs = differing.map(|(me, other, Comparison { zone, .. })| {
            let mut pair =
                [(me.clone(), self.zone.name.clone()), (other.clone(), zone.name.clone())];
            pair.sort();
            pair
        });
        pairs.collect()
    }

    /// The address of this member, that of another one, and the comparison of their clocks.
    fn compared(&self) -> impl Iterator<Item = (&Str, &Str, &Comparison)> {
        let clocks = self.clocks.iter();
        clocks.filter_map(|(id, clock)| {
            Some((self.members.get(&self.me?)?, self.members.get(id)?, clock))
        })
    }
}

pub(super) fn clocks(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "synchronise the clocks with NTP: deadman, barrier, queries and now() depend on them";
    let found = seen.skews.iter().map(|Skew { fast, slow, seconds }| {
        let text = format!("the clock on {fast} is {seconds}s ahead of the clock on {slow}");
        symptom(format!("members {fast} and {slow}"), text, remedy)
    });
    found.collect()
}

pub(super) fn time_zones(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "set TZ to the same value on all members and restart them: hour() and cron depend on it";
    let found = seen.zones.iter().map(|[(a, zone_a), (b, zone_b)]| {
        let text = format!(
            "members are in different time zones: {a} uses {zone_a}, and {b} uses {zone_b}"
        );
        symptom(format!("members {a} and {b}"), text, remedy)
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_counts_only_if_the_call_cannot_explain_it() {
        let at = |ms: i64| Time(ms * 1_000_000);
        for (asked, theirs, answered, expect) in [
            (0, 5, 10, (None, true)),
            (0, 1_010, 10, (None, true)),
            (0, 1_100, 10, (Some(1), false)),
            (0, -3_599_995, 10, (Some(-3_600), false)),
            (0, 20_000, 20_010, (None, false)),
            // This member's clock was set back during the call.
            (60_000, 5, 10, (None, false)),
        ] {
            let reading = Reading { time: at(theirs), zone: Zone::default() };
            let found = Comparison::new(reading, at(asked), at(answered));
            assert_eq!((found.ahead, found.agrees), expect, "{theirs}");
        }
    }

    #[test]
    fn zones_differ_if_their_hours_do_in_summer_or_in_winter() {
        let now = "2026-01-01T00:00:00Z".parse().expect("a time");
        let zone = |name| Zone::new(&TimeZone::get(name).expect("a zone"), now);
        for (a, b, differ) in [
            ("UTC", "Etc/UTC", false),
            ("Europe/Berlin", "Europe/Paris", false),
            ("UTC", "Europe/London", true),
            ("UTC", "Asia/Tokyo", true),
        ] {
            assert_eq!(zone(a).differs_from(&zone(b)), differ, "{a} {b}");
        }
    }
}
