//! One group of one handler: its alerts, its last report, and when the next message is due.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use alert::{Event, GroupKey, HandlerName, Level, Position, Report, ReportedAlert};
use model::{Duration, Str, Tags, Time};

use super::candidate::{Candidate, SavedAlert, WaitReason};
use super::{Facts, ReporterOutput};
use crate::Policy;

/// A report may be ahead of this member's states. They are believed once they have had this long to arrive.
pub(super) const MAX_LAG: Duration = Duration::from_secs(5 * 60);

/// A message that was delivered this long after an alert became due was composed after that, and had it.
const MAX_ATTEMPT: Duration = Duration::from_secs(60);

/// A report without alerts that are on is kept this long, so that it replaces those of members that were away.
const REPORT_AGE: Duration = Duration::from_secs(24 * 3600);

pub(super) struct Group {
    pub(super) handler: HandlerName,
    pub(super) id: Str,
    /// See [`Report::key`].
    pub(super) key: Option<Tags>,
    pub(super) candidates: BTreeMap<Str, Candidate>,
    pub(super) report: Option<Report>,
    /// The level of the report.
    pub(super) level: Level,
    /// The time of the report, but not later than its arrival: the sender's clock may be wrong.
    reported_at: Time,
    /// When this member got the report.
    heard_at: Time,
    /// When this member first found that a reported alert has ended or dropped to a lower level.
    improved_at: Option<Time>,
    /// True from [`ReporterOutput::Due`] until the next report. A message stays due even if the difference vanishes,
    /// because an attempt that seemed to fail may have told the receiver of it.
    pub(super) is_due: bool,
    pub(super) not_before: Time,
    pub(super) timer: Option<Time>,
}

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
    pub(super) fn new(handler: HandlerName, id: Str, key: Option<Tags>) -> Self {
        Self {
            handler,
            id,
            key,
            candidates: BTreeMap::new(),
            report: None,
            level: Level::Ok,
            reported_at: Time::default(),
            heard_at: Time::default(),
            improved_at: None,
            is_due: false,
            not_before: Time::default(),
            timer: None,
        }
    }

    /// Sets the timer to `at`, unless it is earlier.
    pub(super) fn wake_by(
        &mut self,
        at: Time,
        key: GroupKey,
        timers: &mut BTreeSet<(Time, GroupKey)>,
    ) {
        if self.timer.is_none_or(|timer| at < timer) {
            if let Some(old) = self.timer.replace(at) {
                timers.remove(&(old, key));
            }
            timers.insert((at, key));
        }
    }

    /// Returns the ids of the alerts that had ended, and are now reported.
    pub(super) fn set_report(&mut self, now: Time, report: Report) -> Vec<Str> {
        self.level = report.level();
        self.reported_at = report.at.min(now);
        self.heard_at = now;
        self.report = Some(report);
        self.improved_at = None;
        self.is_due = false;
        self.not_before = Time::default();
        let is_settled =
            |(id, it): &(&Str, &Candidate)| it.has_ended && self.unreported(id).is_none();
        self.candidates.iter().filter(is_settled).map(|(id, _)| id.clone()).collect()
    }

    /// Moves the times that are now in the future back to `now`.
    pub(super) fn rewind(&mut self, now: Time) {
        let times = [&mut self.reported_at, &mut self.heard_at, &mut self.not_before];
        let times = times.into_iter().chain(&mut self.improved_at);
        for time in times.chain(self.candidates.values_mut().map(|it| &mut it.since)) {
            *time = now.min(*time);
        }
    }

    pub(super) fn reported(&self, id: &str) -> Option<&ReportedAlert> {
        self.report.as_ref()?.alert(id)
    }

    pub(super) fn reported_level(&self, id: &str) -> Level {
        self.reported(id).map_or(Level::Ok, |it| it.level)
    }

    /// The candidate with this id, if no message has had its worst level.
    pub(super) fn unreported(&self, id: &str) -> Option<&Candidate> {
        let candidate = self.candidates.get(id)?;
        let is_listed = candidate.is_listed_as(self.reported(id));
        // This member may have missed the reports that listed it.
        let is_past = candidate.due.is_some_and(|due| due.plus(MAX_ATTEMPT) <= self.reported_at);
        (!is_listed && !is_past).then_some(candidate)
    }

    /// The worse state that an alert had before its current one, if that is still to be reported.
    pub(super) fn peak<'a>(&self, alert: &'a Candidate) -> Option<&'a Arc<Event>> {
        alert.peak.as_ref().filter(|it| self.unreported(&it.body.id).is_some())
    }

    /// Believes this member's states at once, although the report may have later ones.
    pub(super) fn trust_states(&mut self) {
        self.heard_at = Time::default();
    }

    /// True if the report has a later state of an alert than this member, which may still arrive.
    pub(super) fn is_ahead(&self, now: Time, id: &str, own: Option<Position>) -> bool {
        self.reported(id).is_some_and(|it| own < Some(it.position))
            && now < self.heard_at.plus(MAX_LAG)
    }

    /// The alerts that were reported as on, and that the handler no longer matches.
    pub(super) fn gone(&self) -> impl Iterator<Item = &ReportedAlert> {
        let reported = self.report.iter().flat_map(|report| &report.alerts);
        reported.filter(|it| it.level != Level::Ok && !self.candidates.contains_key(&it.id))
    }

    pub(super) fn differences(&self) -> Vec<Str> {
        let differs =
            |(id, it): &(&Str, &Candidate)| it.event.body.level != self.reported_level(id);
        let changed = self.candidates.iter().filter(differs).map(|(id, _)| id);
        changed.chain(self.gone().map(|it| &it.id)).cloned().collect()
    }

    /// Reports a message that is due. Returns the time at which to look again.
    pub(super) fn check(
        &mut self,
        facts: &Facts<'_>,
        policy: &Policy,
        key: GroupKey,
        outputs: &mut VecDeque<ReporterOutput>,
    ) -> Option<Time> {
        let off_duty = policy.off_duty_until(facts.now);
        self.note_due_alerts(facts, policy, off_duty, outputs);
        let is_better =
            |it: &Candidate| it.event.body.level < self.reported_level(&it.event.body.id);
        let has_improved = self.gone().next().is_some() || self.candidates.values().any(is_better);
        self.improved_at = self.improved_at.or(Some(facts.now)).filter(|_| has_improved);
        let on = self.candidates.values().map(|it| self.next_for(facts, policy, off_duty, it));
        let ended = self.gone().map(|it| self.next_for_gone(facts, policy, it));
        let mut is_due = false;
        let mut look_at = Vec::new();
        for next in on.chain(ended) {
            match next {
                Next::Message(at) if at.max(self.not_before) <= facts.now => is_due = true,
                Next::Message(at) => look_at.push(at.max(self.not_before)),
                Next::Look(at) => look_at.push(at),
                Next::Nothing => {}
            }
        }
        if is_due && !std::mem::replace(&mut self.is_due, true) {
            outputs.push_back(ReporterOutput::Due {
                key,
                handler: self.handler.clone(),
                group: self.id.clone(),
            });
        }
        // Each new alert must be seen when it has outlasted `wait`, but a flood needs no look for each.
        let waiting = self.candidates.values().filter(|it| it.due.is_none());
        let waited =
            waiting.map(|it| it.eligible(policy).plus(policy.wait)).filter(|at| *at > facts.now);
        let waited = waited.min().map(|at| at.max(facts.now.plus(super::pause(self))));
        look_at.into_iter().chain(waited).min()
    }

    pub(super) fn wait_reason(
        &self,
        facts: &Facts<'_>,
        policy: &Policy,
        id: &str,
    ) -> Option<WaitReason> {
        let candidate = self.candidates.get(id)?;
        let off_duty = policy.off_duty_until(facts.now);
        let level = candidate.event.body.level;
        if level == self.reported_level(id) && !candidate.has_ended {
            return None;
        }
        let hold =
            candidate.hold(facts, policy, off_duty).filter(|_| level > self.reported_level(id));
        Some(hold.unwrap_or_else(|| match self.next_for(facts, policy, off_duty, candidate) {
            Next::Message(at) if at > facts.now && at == self.next_message(policy) => {
                WaitReason::Interval(at)
            }
            Next::Message(at) if at > facts.now => WaitReason::Wait(at),
            _ => WaitReason::Delivery,
        }))
    }

    fn note_due_alerts(
        &mut self,
        facts: &Facts<'_>,
        policy: &Policy,
        off_duty: Option<Time>,
        outputs: &mut VecDeque<ReporterOutput>,
    ) {
        for (id, candidate) in &mut self.candidates {
            let reported = self.report.as_ref().and_then(|report| report.alert(id));
            if !candidate.is_listed_as(reported) && candidate.note_if_due(facts, policy, off_duty) {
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

    /// The earliest time of a message about better levels. The hosts of a flood come back together, but not at once, and
    /// a message about the first would delay that about the rest by a whole interval.
    fn next_improvement(&self, policy: &Policy) -> Time {
        let waited = self.improved_at.unwrap_or_default().plus(policy.wait.min(policy.interval));
        waited.max(self.next_message(policy))
    }

    fn next_for(
        &self,
        facts: &Facts<'_>,
        policy: &Policy,
        off_duty: Option<Time>,
        alert: &Candidate,
    ) -> Next {
        let body = &self.peak(alert).unwrap_or(&alert.event).body;
        let reported = self.reported_level(&body.id);
        if body.level != reported && self.is_ahead(facts.now, &body.id, Some(body.position)) {
            return Next::Look(self.heard_at.plus(MAX_LAG));
        }
        if body.level < reported || (alert.has_ended && body.level == reported) {
            return Next::Message(self.next_improvement(policy));
        }
        let reminder = policy.repeat.map(|repeat| self.reported_at.plus(repeat));
        let is_acknowledged = || facts.acknowledgements.covering(&alert.event).is_some();
        if body.level == reported && (reminder.is_none() || is_acknowledged()) {
            return Next::Nothing;
        }
        if let Some(at) = reminder.filter(|at| body.level == reported && *at > facts.now) {
            return Next::Look(at);
        }
        if let Some(hold) = alert.hold(facts, policy, off_duty) {
            return hold.until().map_or(Next::Nothing, Next::Look);
        }
        let is_new = reported == Level::Ok;
        let waited = if is_new { alert.eligible(policy).plus(policy.wait) } else { facts.now };
        Next::Message(match self.level {
            Level::Ok => waited,
            level if body.level > level => facts.now,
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

/// The time at which a report that is no longer needed is dropped. It is the same on all members.
pub(super) fn expiry(report: &Report) -> Time {
    report.at.plus(REPORT_AGE)
}
