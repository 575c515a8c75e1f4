//! One Prometheus with two alerting rules that differ only in their threshold and their severity.
//!
//! It sends what `rules/alerting.go` in Prometheus sends with the default flags.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::Level;
use alert::received::{PostedAlert, ReceivedAlert};
use model::Time;
use rand::RngExt as _;
use rand::rngs::StdRng;

use super::conditions::{Conditions, HOSTS};
use crate::machine::true_time;
use crate::network::random_below;

/// The rules' `for`.
pub(super) const HOLD: Duration = Duration::from_mins(3);
/// `--rules.alert.resend-delay`.
const RESEND_DELAY: Duration = Duration::from_mins(1);
/// A resolved alert is resent for this long.
const RESOLVED_RETENTION: Duration = Duration::from_mins(15);
const LAG: Duration = Duration::from_secs(90);

pub(super) struct Replica {
    name: &'static str,
    /// `evaluation_interval`.
    interval: Duration,
    pub(super) next_evaluation: Duration,
    pub(super) lags_until: Duration,
    /// By rule and host.
    active: BTreeMap<(Level, usize), Active>,
}

#[derive(Default)]
struct Active {
    since: Duration,
    fired: Option<Duration>,
    resolved: Option<Duration>,
    sent: Option<Duration>,
}

impl Replica {
    /// Replicas with the same rule files evaluate them at the same moments.
    pub(super) fn pair(rng: &mut StdRng, now: Duration) -> [Self; 2] {
        let interval = Duration::from_secs(if rng.random() { 15 } else { 60 });
        let offset = if rng.random() { Duration::ZERO } else { random_below(rng, interval) };
        [("a", now), ("b", now + offset)].map(|(name, next_evaluation)| Self {
            name,
            interval,
            next_evaluation,
            lags_until: Duration::ZERO,
            active: BTreeMap::new(),
        })
    }

    /// It's down until then, and forgets its alerts.
    pub(super) fn restart(&mut self, until: Duration) {
        self.active.clear();
        while self.next_evaluation < until {
            self.next_evaluation += self.interval;
        }
    }

    /// Returns when its requests leave, and one request for each rule that has something to send.
    pub(super) fn evaluate(
        &mut self,
        now: Duration,
        conditions: &Conditions,
    ) -> (Duration, Vec<Vec<PostedAlert>>) {
        self.next_evaluation += self.interval;
        let mut requests = Vec::new();
        for rule in [Level::Warning, Level::Critical] {
            let mut alerts = Vec::new();
            for host in 0..HOSTS {
                self.update((rule, host), now, conditions.at(host, now).0 >= rule);
                alerts.extend(self.send((rule, host), now));
            }
            requests.extend((!alerts.is_empty()).then_some(alerts));
        }
        (now.max((now + LAG).min(self.lags_until)), requests)
    }

    fn update(&mut self, key: (Level, usize), now: Duration, is_true: bool) {
        if is_true {
            self.active.retain(|known, active| *known != key || active.resolved.is_none());
            let active =
                self.active.entry(key).or_insert(Active { since: now, ..Active::default() });
            if active.since + HOLD <= now {
                active.fired.get_or_insert(now);
            }
        } else if let Some(active) = self.active.get_mut(&key) {
            let resolved = *active.resolved.get_or_insert(now);
            if active.fired.is_none() || resolved + RESOLVED_RETENTION < now {
                self.active.remove(&key);
            }
        }
    }

    fn send(&mut self, (rule, host): (Level, usize), now: Duration) -> Option<PostedAlert> {
        let active = self.active.get_mut(&(rule, host))?;
        let fired = active.fired?;
        if active.resolved <= active.sent && active.sent.is_some_and(|at| now <= at + RESEND_DELAY)
        {
            return None;
        }
        active.sent = Some(now);

        let labels = [
            ("alertname", "Load".to_owned()),
            ("host", host.to_string()),
            ("severity", rule.name().to_lowercase()),
            ("prometheus_replica", self.name.to_owned()),
        ];
        let labels = labels.map(|(name, value)| (name.into(), value.into()));
        let summary = ("summary".into(), format!("the load at {now:?}").into());
        let alert = ReceivedAlert::new(labels, [summary], "").expect("it has labels");
        let end = active.resolved.unwrap_or(now + 4 * self.interval.max(RESEND_DELAY));
        let [starts_at, ends_at]: [Option<Time>; 2] = [fired, end].map(|at| Some(true_time(at)));
        Some(PostedAlert { alert, starts_at, ends_at })
    }
}
