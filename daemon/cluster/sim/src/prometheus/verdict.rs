//! Judges what the receivers were told by the conditions and the failures of a run.

use std::ops::Range;
use std::time::Duration;

use alert::Level;

use super::conditions::{Conditions, HOSTS};
use super::replica::HOLD;
use super::{Failure, RECEIVERS};
use crate::world::World;

/// A receiver has a new level within this time: the five minutes after a resolve, and two for the
/// evaluation and for a replica that lags. A rise takes less.
const IN_TIME: Duration = Duration::from_mins(8);

/// The same after a failure in which a resolve may have been lost.
pub(super) const SETTLING: Duration = Duration::from_mins(24);

/// The sides of a partition send the same change within this time, and sync within it afterwards.
const REPEATED: Duration = Duration::from_mins(1);

type Failures = [(Failure, Range<Duration>)];

/// Returns all that went wrong.
pub(super) fn judge(world: &World, conditions: &Conditions, failures: &Failures) -> Vec<String> {
    let receivers = world.receivers.as_ref().expect("they were set");
    let judge = Judge { conditions, failures, members: world.machines.len(), end: world.now };
    let mut faults = Vec::new();
    for address in RECEIVERS {
        for host in 0..HOSTS {
            let prefix = format!("Load:host={host}@");
            let told = receivers.told(address).iter().filter(|(_, id, _)| id.starts_with(&prefix));
            let told: Vec<_> = told.map(|(at, _, level)| (*at, *level)).collect();
            let found = judge.wrong(host, &told).chain(judge.late(host, &told));
            faults.extend(found.map(|fault| format!("receiver {address}, host {host}: {fault}")));
        }
    }
    faults
}

struct Judge<'a> {
    conditions: &'a Conditions,
    failures: &'a Failures,
    members: usize,
    end: Duration,
}

impl Judge<'_> {
    /// The notifications that are false or repeated.
    fn wrong(&self, host: usize, told: &[(Duration, Level)]) -> impl Iterator<Item = String> {
        let before = [(Duration::ZERO, Level::Ok)].into_iter().chain(told.iter().copied());
        before.zip(told).filter_map(move |((last_at, last), &(at, level))| {
            let (truth, since) = self.conditions.at(host, at);
            let was_true = || {
                let mut recent =
                    self.conditions.during(host, at.saturating_sub(self.allowed(at))..at);
                recent.any(|recent| recent >= level)
            };
            let has_been_sent = since <= last_at || since + HOLD + Duration::from_mins(3) < at;
            // Each side of a partition sends both levels of an alert that begins with both.
            let is_repeat = |(first, same): &(Duration, Level)| {
                *same == level
                    && *first < at
                    && at < *first + REPEATED
                    && self.may_repeat(*first, at)
            };
            let fault = match level.cmp(&last) {
                _ if told.iter().any(is_repeat) => return None,
                std::cmp::Ordering::Equal if !self.may_repeat(last_at, at) => "is a duplicate",
                std::cmp::Ordering::Less if level < truth && has_been_sent => "is a false end",
                std::cmp::Ordering::Greater if !was_true() => "is a false alert",
                _ => return None,
            };
            Some(format!("{level} at {at:?} {fault}"))
        })
    }

    /// The first minute in which the receiver lacks a level that it should have by then.
    fn late(&self, host: usize, told: &[(Duration, Level)]) -> Option<String> {
        let mut minutes = (0..=self.end.as_secs() / 60).map(Duration::from_mins);
        minutes.find_map(|now| {
            let (truth, since) = self.conditions.at(host, now);
            let last = told.iter().rfind(|(at, _)| *at <= now);
            let belief = last.map_or(Level::Ok, |(_, level)| *level);
            let is_late = belief != truth && since + self.allowed(now) < now;
            is_late.then(|| format!("has {belief} at {now:?}, but it's {truth} since {since:?}"))
        })
    }

    /// How long a change may have taken by this time. One failure among two replicas and three
    /// members delays nothing.
    fn allowed(&self, now: Duration) -> Duration {
        let delays = |failure: Failure| match failure {
            Failure::BothReplicasRestart | Failure::AllMembersDown => true,
            Failure::ReplicaRestarts(_) | Failure::ReplicaLags(_) => false,
            _ => self.members < 3,
        };
        let is_delayed = |(failure, time): &(Failure, Range<Duration>)| {
            delays(*failure) && (time.start..time.end + SETTLING).contains(&now)
        };
        if self.failures.iter().any(is_delayed) { now } else { IN_TIME }
    }

    /// Both sides of a partition send, and a member may fail before the others know what it has sent.
    fn may_repeat(&self, first: Duration, second: Duration) -> bool {
        self.failures.iter().any(|(failure, time)| match failure {
            Failure::ReplicaRestarts(_)
            | Failure::ReplicaLags(_)
            | Failure::BothReplicasRestart => false,
            Failure::Partitioned(_) => (time.start..time.end + REPEATED).contains(&second),
            _ => first.abs_diff(time.start) < Duration::from_secs(1),
        })
    }
}
