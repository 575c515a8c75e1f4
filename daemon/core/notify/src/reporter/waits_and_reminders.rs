//! When the next message of a group is due, by `wait`, `interval` and `repeat`.

use std::collections::VecDeque;

use alert::{GroupKey, Level, ReportedAlert};
use model::{Duration, Time};

use super::candidate::{Candidate, SavedAlert, Situation, WaitReason};
use super::group::{Group, MAX_LAG};
use super::timers::check_delay;
use super::{Facts, ReporterOutput};
use crate::Policy;

/// After a split, the states of the other side have this long to arrive before a message is
/// repeated.
const SYNC_TIME: Duration = Duration::from_secs(10);

/// The result of looking at one alert of a group.
#[derive(Clone, Copy)]
enum Next {
    /// A message is due at this time.
    Message(Time),
    /// Look again at this time.
    Look(Time),
    Nothing,
}

impl Group {
    /// Reports a message that is due. Returns the time at which to look again.
    pub(super) fn check(
        &mut self,
        facts: &Facts<'_>,
        policy: &Policy,
        key: GroupKey,
        outputs: &mut VecDeque<ReporterOutput>,
    ) -> Option<Time> {
        let situation = &Situation::new(facts, policy);
        self.note_due_alerts(situation, outputs);
        let is_better = |candidate: &Candidate| {
            let reported = self.reported_level(candidate.event.body.key());
            candidate.event.body.level < reported
                && candidate.silenced_drop(facts, reported).is_none()
        };
        let has_improved = self.gone().next().is_some() || self.candidates.values().any(is_better);
        self.improved_at = if has_improved { self.improved_at.or(Some(facts.now)) } else { None };
        let firing = self.candidates.values().map(|candidate| self.next_for(situation, candidate));
        let ended = self.gone().map(|alert| self.next_for_gone(facts, policy, alert));
        let refresh = if self.level == Level::Ok { None } else { policy.refresh };
        let refresh = refresh.map(|every| Next::Message(self.reported_at.plus(every)));
        let is_uncertain = self.report.as_ref().is_some_and(|report| report.is_uncertain);
        let repair = is_uncertain.then(|| Next::Message(self.heard_at.plus(SYNC_TIME)));
        let not_before = self.not_before.max(self.settling.end);
        let mut is_due = false;
        let mut look_at = Vec::new();
        for next in firing.chain(ended).chain(refresh).chain(repair) {
            match next {
                Next::Message(at) if at.max(not_before) <= facts.now => is_due = true,
                Next::Message(at) => look_at.push(at.max(not_before)),
                Next::Look(at) => look_at.push(at),
                Next::Nothing => {}
            }
        }
        if is_due {
            self.become_due(key, outputs);
        }
        // The group must be checked when a new alert has outlasted `wait`. In a flood, the delay
        // lets one check serve many alerts.
        let waiting = self
            .candidates
            .values()
            .filter(|candidate| candidate.due.is_none() && !candidate.is_suspended);
        let waited = waiting
            .map(|candidate| candidate.eligible(policy).plus(policy.wait))
            .filter(|at| *at > facts.now);
        let waited = waited.min().map(|at| at.max(facts.now.plus(check_delay(self))));
        look_at.into_iter().chain(waited).min()
    }

    pub(super) fn become_due(&mut self, key: GroupKey, outputs: &mut VecDeque<ReporterOutput>) {
        if !self.is_due {
            self.is_due = true;
            let handler = self.handler.clone();
            outputs.push_back(ReporterOutput::Due { key, handler, group: self.id.clone() });
        }
    }

    pub(super) fn wait_reason(
        &self,
        facts: &Facts<'_>,
        policy: &Policy,
        id: &str,
    ) -> Option<WaitReason> {
        let candidate = self.candidates.get(id)?;
        let situation = &Situation::new(facts, policy);
        let level = candidate.event.body.level;
        if level == self.reported_level(id) && !candidate.has_ended {
            return None;
        }
        if candidate.waits_for_condition(self.reported_level(id)) {
            return Some(WaitReason::Recovering);
        }
        let reported = self.reported_level(id);
        let hold = if level > reported {
            candidate.hold(situation, reported)
        } else {
            candidate.silenced_drop(facts, reported).map(WaitReason::Silenced)
        };
        Some(hold.unwrap_or_else(|| match self.next_for(situation, candidate) {
            Next::Message(at) if at > facts.now && at == self.next_message(policy) => {
                WaitReason::Interval(at)
            }
            Next::Message(at) if at > facts.now => WaitReason::Wait(at),
            _ => WaitReason::Delivery,
        }))
    }

    fn note_due_alerts(
        &mut self,
        situation: &Situation<'_>,
        outputs: &mut VecDeque<ReporterOutput>,
    ) {
        #[expect(clippy::iter_over_hash_type, reason = "each alert changes by itself")]
        for (id, candidate) in &mut self.candidates {
            let reported = self.report.as_ref().and_then(|report| report.alert(id));
            let level = reported.map_or(Level::Ok, |alert| alert.level);
            if candidate.is_listed_as(reported) {
                // A recovering alert may have been reported at the lower level that was true.
                candidate.release(situation, level);
            } else if candidate.advance(situation, level) {
                let candidate = Some(candidate.clone());
                let saved = SavedAlert { candidate, ..SavedAlert::none(&self.handler, id.clone()) };
                outputs.push_back(ReporterOutput::Save(saved));
            }
        }
    }

    /// The earliest time of a message that does not raise the group's level.
    fn next_message(&self, policy: &Policy) -> Time {
        self.reported_at.plus(policy.interval)
    }

    /// The earliest time of a message about better levels. The hosts of a flood recover within
    /// moments of each other. A message about the first of them would delay the news of the rest by
    /// a whole interval, so improvements wait, too.
    fn next_improvement(&self, policy: &Policy) -> Time {
        let waited = self.improved_at.unwrap_or_default().plus(policy.wait.min(policy.interval));
        waited.max(self.next_message(policy))
    }

    fn next_for(&self, situation: &Situation<'_>, alert: &Candidate) -> Next {
        let Situation { facts, policy, .. } = situation;
        let peak = self.peak(alert);
        let body = &peak.unwrap_or(&alert.event).body;
        let reported = self.reported_level(body.key());
        let level = peak.map_or(alert.level(reported), |peak| peak.body.level);
        if level != reported && self.is_ahead(facts.now, body.key(), Some(body.position)) {
            return Next::Look(self.heard_at.plus(MAX_LAG));
        }
        if let Some(end) = alert.silenced_drop(facts, reported) {
            return Next::Look(end);
        }
        if level < reported || (alert.has_ended && level == reported) {
            return Next::Message(self.next_improvement(policy));
        }

        // The receiver has the level, so at most a reminder is due.
        if level == reported {
            let is_acknowledged = || facts.acknowledgements.covering(&alert.event).is_some();
            let Some(repeat) = policy.repeat else { return Next::Nothing };
            if alert.true_level == Level::Ok || is_acknowledged() {
                return Next::Nothing;
            }
            let reminder = self.reported_at.plus(repeat);
            if reminder > facts.now {
                return Next::Look(reminder);
            }
            if let Some(at) = alert.catch_up_check(facts) {
                return Next::Look(at);
            }
        }

        if let Some(hold) = alert.hold(situation, reported) {
            return hold.until().map_or(Next::Nothing, Next::Look);
        }
        let is_new = reported == Level::Ok;
        let waited = if is_new { alert.eligible(policy).plus(policy.wait) } else { facts.now };
        Next::Message(match self.level {
            Level::Ok => waited,
            group_level if level > group_level => facts.now,
            _ => waited.max(self.next_message(policy)),
        })
    }

    fn next_for_gone(&self, facts: &Facts<'_>, policy: &Policy, alert: &ReportedAlert) -> Next {
        let own = (facts.state)(&self.handler.topic, &alert.id).map(|event| event.body.position);
        if self.is_ahead(facts.now, &alert.id, own) {
            return Next::Look(self.heard_at.plus(MAX_LAG));
        }
        Next::Message(self.next_improvement(policy))
    }
}
