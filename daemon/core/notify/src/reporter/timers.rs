//! When each group is checked, and what a check does.

use std::collections::BTreeMap;

use alert::{GroupKey, Level, Report};
use model::{Duration, Str, Time};

use super::candidate::Candidate;
use super::group::{self, Group};
use super::{Facts, Reporter};

/// After a change, a group checks all of its alerts. That check is delayed by this much for each
/// alert beyond [`SMALL_GROUP`], so that a flood takes a bounded share of the processor.
const CHECK_DELAY_PER_ALERT: Duration = Duration(10_000);
const SMALL_GROUP: usize = 100;

impl Reporter {
    /// Call this when [`alert::Inhibitions::version`] has changed.
    pub fn inhibitions_changed(&mut self, now: Time) {
        let delay = check_delay_for(self.inhibitable.len());
        for key in std::mem::take(&mut self.inhibitable) {
            let Some(group) = self.groups.get_mut(&key) else { continue };
            group.wake_by(now.plus(delay).plus(check_delay(group)), key, &mut self.timers);
        }
    }

    /// Call this for each result of [`crate::InhibitionRules::poll_changed`].
    pub fn inhibition_changed(&mut self, now: Time, topic: &str, id: &str) {
        let all = self.handlers.get(topic).into_iter().flat_map(BTreeMap::values);
        for key in all.filter_map(|tracked| tracked.group_of.get(id)) {
            let group = self.groups.get_mut(key).expect("a candidate keeps its group");
            group.wake_by(now.plus(check_delay(group)), *key, &mut self.timers);
        }
    }

    /// The message that was due has not led to a report. It is due again at `at`, unless a report
    /// arrives first.
    pub fn postpone(&mut self, key: GroupKey, at: Time) {
        let Some(group) = self.groups.get_mut(&key) else { return };
        group.is_due = false;
        group.not_before = at;
        group.wake_by(at, key, &mut self.timers);
    }

    /// Looks at all groups again, after silences or acknowledgements have changed.
    pub fn reconsider(&mut self, now: Time) {
        for (key, group) in &mut self.groups {
            group.wake_by(now, *key, &mut self.timers);
        }
    }

    pub fn handle_timeout(&mut self, facts: &Facts<'_>) {
        let now = facts.now;
        let was_clock_set_back = now < self.last_timeout;
        self.last_timeout = now;
        if was_clock_set_back {
            // Without this, the timers would run longer by the size of the step.
            self.groups.values_mut().for_each(|group| group.rewind(now));
            self.reconsider(now);
        }
        while let Some(&(_, key)) = self.timers.first().filter(|(at, _)| *at <= now) {
            self.timers.pop_first();
            self.check(facts, key);
        }
    }

    pub fn poll_timeout(&self, now: Time) -> Option<Time> {
        let next = self.timers.first().map(|(at, _)| *at)?;
        Some(if now < self.last_timeout { now } else { next })
    }

    /// Finds out whether a message is due for a group, and when to look again.
    fn check(&mut self, facts: &Facts<'_>, key: GroupKey) {
        self.keep_worsened(facts, key);
        let group = self.groups.get_mut(&key).expect("a timer belongs to a group");
        group.timer = None;
        let is_inhibitable = |(id, Candidate { event, .. }): (&Str, &Candidate)| {
            facts.inhibitions.cause_of(event).is_some()
                || (!event.body.data.category.is_empty() && group.reported_level(id) == Level::Ok)
        };
        if group.candidates.iter().any(is_inhibitable) {
            self.inhibitable.insert(key);
        } else {
            self.inhibitable.remove(&key);
        }
        let tracked = self
            .handlers
            .get(&group.handler.topic)
            .and_then(|by_id| by_id.get(&group.handler.handler));
        let policy = tracked.and_then(|tracked| tracked.handler.policy());
        let is_finished =
            group.candidates.is_empty() && (group.level == Level::Ok || policy.is_none());
        let next = match policy {
            _ if is_finished => {
                let expiry = group.report.as_ref().map(group::expiry);
                expiry.map(|at| at.max(group.kept_until)).filter(|at| *at > facts.now)
            }
            Some(policy) => group.check(facts, policy, key, &mut self.outputs),
            None => None,
        };
        match next {
            Some(at) => group.wake_by(at, key, &mut self.timers),
            None if is_finished => {
                self.digest ^= group.report.as_ref().map_or(0, Report::hash);
                self.groups.remove(&key);
            }
            None => {}
        }
        self.check_forwarding(facts, key);
    }
}

pub(super) fn check_delay(group: &Group) -> Duration {
    check_delay_for(group.candidates.len())
}

fn check_delay_for(alerts: usize) -> Duration {
    Duration(CHECK_DELAY_PER_ALERT.0 * alerts.saturating_sub(SMALL_GROUP) as i64)
}
