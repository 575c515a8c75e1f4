//! Compares what the receivers were told with what was meant for them.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use super::receivers::{Address, Receiver, Subject};
use super::site::{Measurements, Site};
use crate::host::COLLECT_INTERVAL;
use crate::observed::EventName;
use crate::world::World;

/// Without a failure, news is at most this old when it arrives. After one, it arrives within this
/// time: a probe of the receiver, or the reading of missed points.
const MAX_DELAY: Duration = Duration::from_secs(150);

/// The longest time from an edit to the collection of the first point that the new rule judges.
const POINT_DELAY: Duration = COLLECT_INTERVAL;

/// What has happened in a run.
pub(super) struct Course {
    /// The definitions, each with the time of its deployment.
    sites: Vec<(Duration, Site)>,
    measurements: Measurements,
    /// The failures of each receiver, and of members (`None`).
    failures: Vec<(Option<Address>, Range<Duration>)>,
    /// When which receiver lost its handler, and was told that on a best-effort basis.
    moves: Vec<(Duration, Address)>,
}

impl Course {
    pub(super) fn new(site: Site, measurements: Measurements) -> Self {
        let sites = vec![(Duration::ZERO, site)];
        Self { sites, measurements, failures: Vec::new(), moves: Vec::new() }
    }

    pub(super) fn site(&self) -> &Site {
        &self.sites.last().expect("a run begins with one").1
    }

    pub(super) fn deploy(&mut self, now: Duration, site: Site) {
        let moved = site.moved_from(self.site());
        self.moves.extend(moved.into_iter().map(|address| (now, address)));
        self.sites.push((now, site));
    }

    pub(super) fn set_failing(&mut self, now: Duration, what: Option<Address>, is_failing: bool) {
        for (_, times) in self.failures.iter_mut().filter(|(failed, _)| *failed == what) {
            times.end = times.end.min(now);
        }
        if is_failing {
            self.failures.push((what, now..Duration::MAX));
        }
    }

    /// Returns all that went wrong.
    pub(super) fn judge(&self, world: &World) -> Vec<String> {
        let receivers = &world.receivers.as_ref().expect("the run has set them").0;
        let Site { rules, routes } = self.site();
        let mut addresses: BTreeSet<_> = receivers.keys().copied().collect();
        addresses.extend(routes.iter().map(|route| route.address));
        addresses
            .extend(rules.iter().flat_map(|rule| rule.pager.into_iter().chain([rule.webhook])));

        let untold = Receiver::default();
        let judge = |address| {
            let faults =
                self.faults(address, receivers.get(&address).unwrap_or(&untold), world.now);
            faults.into_iter().map(move |fault| format!("receiver {address} {fault}"))
        };
        let mut faults: Vec<_> = addresses.into_iter().flat_map(judge).collect();
        for (n, machine) in world.machines.iter().enumerate() {
            let pending = machine.member.as_ref().expect("all are up").pending();
            // A rule that repeats its level always has events on their way.
            let pending = pending
                .filter(|pending| EventName::from(&*pending.event).time() + MAX_DELAY < world.now);
            faults.extend(pending.map(|pending| {
                format!(
                    "m{n} still has {} for {}",
                    EventName::from(&*pending.event),
                    pending.handler
                )
            }));
        }
        faults
    }

    fn faults(&self, address: Address, receiver: &Receiver, now: Duration) -> Vec<String> {
        let mut faults = Vec::new();
        let belief = receiver.belief();
        let meant = self.site().meant_for(address, &self.measurements, now);
        for (alert, level) in meant.iter().filter(|(alert, level)| belief.get(alert) != Some(level))
        {
            faults.push(format!("has {alert} as {:?} instead of {level}", belief.get(alert)));
        }
        if !self.was_failing_at_a_move(address) {
            let stale = belief.keys().filter(|alert| !meant.contains_key(alert));
            faults.extend(stale.map(|alert| format!("never learns that {alert} has ended")));
        }
        for (at, alert) in &receiver.ends {
            if self.was_always_meant(address, alert, self.oldest_news(address, *at)..*at) {
                faults.push(format!("is told at {at:.3?} that {alert} has ended"));
            }
        }
        faults
    }

    /// The old receiver of a move gets only one attempt, and that of a deleted webhook few more.
    fn was_failing_at_a_move(&self, address: Address) -> bool {
        let mut moves = self.moves.iter().filter(|(_, moved)| *moved == address);
        moves.any(|(at, _)| {
            let mut failures = self.failures.iter().filter(|(failed, _)| *failed == Some(address));
            failures.any(|(_, times)| times.start < *at + MAX_DELAY && *at <= times.end)
        })
    }

    /// The earliest time that a notification which arrives `at` can be about.
    fn oldest_news(&self, address: Address, at: Duration) -> Duration {
        let mut oldest = at.saturating_sub(MAX_DELAY);
        for (failed, times) in self.failures.iter().rev() {
            if failed.is_none_or(|failed| failed == address)
                && times.start < at
                && oldest <= times.end
            {
                oldest = oldest.min(times.start.saturating_sub(MAX_DELAY));
            }
        }
        oldest
    }

    fn was_always_meant(&self, address: Address, alert: &Subject, times: Range<Duration>) -> bool {
        let ends = self.sites.iter().skip(1).map(|(at, _)| *at).chain([Duration::MAX]);
        let spans: Vec<_> =
            self.sites.iter().zip(ends).map(|((start, site), end)| (*start..end, site)).collect();
        spans.iter().all(|(span, site)| {
            let mut collections = collections(times.start.max(span.start)..times.end.min(span.end));
            collections.all(|at| {
                // An alert has the level of an earlier rule until its next point arrives.
                let is_recent = |earlier: &Range<Duration>| {
                    earlier.start <= span.start && at < earlier.end.saturating_add(POINT_DELAY)
                };
                spans.iter().filter(|(earlier, _)| is_recent(earlier)).all(|(_, earlier)| {
                    let site = Site { rules: earlier.rules.clone(), routes: site.routes.clone() };
                    site.meant_for(address, &self.measurements, at).contains_key(alert)
                })
            })
        })
    }
}

/// The times of the points that decide the levels during a span.
fn collections(span: Range<Duration>) -> impl Iterator<Item = Duration> {
    let number = |at: Duration| at.div_duration_f64(COLLECT_INTERVAL) as u32;
    let numbers = (span.start <= span.end).then(|| number(span.start)..=number(span.end));
    numbers.into_iter().flatten().map(|number| COLLECT_INTERVAL * number)
}
