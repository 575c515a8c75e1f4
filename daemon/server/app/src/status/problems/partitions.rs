//! Keeps a network partition from causing stale alerts about problems.
//!
//! An isolated member reaches neither receivers nor InfluxDB, and finds problems with all of them.
//! It raises those, because the other members may really be down. When its network returns, it
//! withdraws the alerts that it couldn't deliver. Its problems take a while to clear, and cause no
//! new alerts meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use member::Confirmation;
use model::Str;

use super::ClusterProblem;
use super::kinds::RECEIVER;

/// The kinds of problems that a member has merely because it is isolated.
const CAUSED_BY_ISOLATION: [&str; 10] = [
    RECEIVER,
    "influxdb",
    "subscription",
    "polling",
    "no-points",
    "task-missing",
    "behind",
    "member-away",
    "member-not-ready",
    "waiting-points",
];

/// Those problems clear within this time after a partition. The slowest wait for the next audit.
const RECOVERY_TIME: Duration = Duration::from_secs(90);

/// A member notices that it is isolated within this time after gossip has lost all others.
const DETECTION_TIME: Duration = Duration::from_secs(5);

/// This member's view of the cluster at one check. Members are named by their API addresses.
#[derive(Clone, Debug, Default)]
pub(super) struct Connectivity {
    pub(super) me: Str,
    /// The other members that are up.
    pub(super) up: BTreeSet<Str>,
    pub(super) down: BTreeSet<Str>,
    /// See [`replica::Contact::is_cut_off`].
    pub(super) is_isolated: bool,
    /// The number of alerts about problems that this member has delivered.
    pub(super) delivered: u64,
    /// True if a handler of those alerts has failed, or has yet to deliver one.
    pub(super) has_undelivered: bool,
}

#[derive(Debug, Default)]
pub(super) struct Partitions {
    last: Connectivity,
    /// The members that were recently away or isolated, and when they returned.
    returned: BTreeMap<Str, Duration>,
    /// The last time at which another member was up, or there was none.
    last_in_company: Duration,
    /// [`Connectivity::delivered`] when this member last became isolated.
    delivered_before: u64,
}

impl Partitions {
    /// Call this at each check, before raising alerts. If this member has become isolated or has
    /// returned, the result says what becomes of the alerts that it raises while it is isolated.
    pub(super) fn update(&mut self, now: Duration, seen: Connectivity) -> Option<Confirmation> {
        self.returned.retain(|_, at| now < *at + RECOVERY_TIME);
        let back = seen.up.intersection(&self.last.down);
        self.returned.extend(back.map(|member| (member.clone(), now)));
        if !seen.up.is_empty() || seen.down.is_empty() {
            self.last_in_company = now;
        }

        let confirmation = match (self.last.is_isolated, seen.is_isolated) {
            (false, true) => {
                self.delivered_before = seen.delivered;
                Some(Confirmation::Pending)
            }
            (true, false) => {
                self.returned.insert(seen.me.clone(), now);
                let has_sent_all = seen.delivered > self.delivered_before && !seen.has_undelivered;
                Some(if has_sent_all { Confirmation::Confirmed } else { Confirmation::Replaced })
            }
            _ => None,
        };
        self.last = seen;
        confirmation
    }

    /// True if a partition may explain the problem, so that it must not raise a new alert yet.
    pub(super) fn may_explain(&self, now: Duration, found: &ClusterProblem) -> bool {
        let may_be_isolated = self.last.up.is_empty()
            && !self.last.down.is_empty()
            && !self.last.is_isolated
            && now < self.last_in_company + DETECTION_TIME;
        let have_all_returned = found.members.iter().all(|name| self.returned.contains_key(name));
        CAUSED_BY_ISOLATION.contains(&&*found.problem.kind)
            && (may_be_isolated || have_all_returned)
    }
}

#[cfg(test)]
mod tests {
    use model::Time;

    use super::*;
    use crate::status::problems::Problem;
    use crate::status::problems::kinds::KINDS;

    /// The view of member `a`. Each letter is a member.
    fn view(up: &str, down: &str, is_isolated: bool) -> Connectivity {
        let [up, down] = [up, down].map(|names| members(names).collect());
        Connectivity { me: "a".into(), up, down, is_isolated, ..Connectivity::default() }
    }

    fn members(names: &str) -> impl Iterator<Item = Str> {
        names.chars().map(|name| name.to_string().into())
    }

    fn problem(kind: &str, on: &str) -> ClusterProblem {
        let problem = Problem {
            kind: kind.to_owned(),
            subject: String::new(),
            task: None,
            topic: None,
            since: Time(0),
            count: 1,
            text: String::new(),
            remedy: String::new(),
        };
        ClusterProblem { problem, members: members(on).collect() }
    }

    #[test]
    fn the_network_problems_of_a_member_that_has_returned_get_time_to_clear() {
        let mut partitions = Partitions::default();
        for (second, seen, kind, on, is_explained) in [
            (0, view("bc", "", false), RECEIVER, "b", false),
            (10, view("c", "b", false), "member-away", "ac", false),
            (20, view("bc", "", false), RECEIVER, "b", true),
            (21, view("bc", "", false), RECEIVER, "bc", false),
            (22, view("bc", "", false), "member-crashed", "b", false),
            (110, view("bc", "", false), RECEIVER, "b", false),
            (111, view("", "bc", false), "influxdb", "a", true),
            (114, view("", "bc", true), "influxdb", "a", false),
            (200, view("bc", "", false), "influxdb", "a", true),
            (290, view("bc", "", false), "influxdb", "a", false),
        ] {
            let now = Duration::from_secs(second);
            partitions.update(now, seen);
            assert_eq!(partitions.may_explain(now, &problem(kind, on)), is_explained, "{second}");
        }
    }

    #[test]
    fn the_alerts_of_an_isolated_member_stand_only_if_it_could_deliver_them() {
        for (delivered, has_undelivered, expect) in [
            (0, true, Confirmation::Replaced),
            (0, false, Confirmation::Replaced),
            (1, true, Confirmation::Replaced),
            (1, false, Confirmation::Confirmed),
        ] {
            let mut partitions = Partitions::default();
            let mut update = |seen| partitions.update(Duration::ZERO, seen);
            assert_eq!(update(view("", "b", true)), Some(Confirmation::Pending));
            assert_eq!(update(view("", "b", true)), None);
            let back = Connectivity { delivered, has_undelivered, ..view("b", "", false) };
            assert_eq!(update(back), Some(expect));
        }
    }

    #[test]
    fn the_kinds_exist() {
        for name in CAUSED_BY_ISOLATION {
            assert!(KINDS.iter().any(|kind| kind.name == name), "{name}");
        }
    }
}
