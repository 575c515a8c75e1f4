//! Detects recent losses from monotonic counters.

use std::collections::BTreeMap;
use std::time::Duration;

use model::Time;

use super::observer::Observation;
use super::symptom::{Symptom, symptom};

/// How long a loss is shown.
const SHOWN: Duration = Duration::from_hours(1);

/// Things of one kind, some of which were lost recently.
pub(super) struct Loss {
    /// Their name in the plural, such as `points of task cpu`.
    pub(super) what: String,
    /// The total that were lost.
    pub(super) lost: u64,
    pub(super) why: String,
}

/// The last value of each counter, and when it last rose.
#[derive(Debug, Default)]
pub(super) struct Losses(BTreeMap<String, (u64, Time)>);

impl Losses {
    /// True if the counter, now at `total`, has risen recently.
    pub(super) fn is_recent(&mut self, what: &str, total: u64, now: Time) -> bool {
        if total == 0 {
            return false;
        }
        let (known, at) = self.0.entry(what.to_owned()).or_default();
        if total > *known {
            *at = now;
        }
        *known = total;
        now.since(*at).to_std() < SHOWN
    }
}

pub(super) fn find(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "see docs/alerts.md for the metric that counts them";
    let found = seen.losses.iter().map(|Loss { what, lost, why }| {
        let text = format!("{lost} {what} were lost, most recently within the last hour: {why}");
        Symptom { count: *lost, ..symptom(what, text, remedy) }
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_is_shown_for_an_hour() {
        let mut losses = Losses::default();
        for (minute, total, is_shown) in [
            (0, 0, false),
            (1, 5, true),
            (60, 5, true),
            (61, 5, false),
            (70, 6, true),
            (130, 6, false),
        ] {
            let now = Time((1_000 + minute) * 60_000_000_000);
            assert_eq!(losses.is_recent("points", total, now), is_shown, "minute {minute}");
        }
    }
}
