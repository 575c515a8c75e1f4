//! One group of one handler: its alerts, and how they differ from its last report.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use alert::{Event, GroupKey, HandlerName, Level, Position, Report, ReportedAlert};
use model::{Duration, Str, Tags, Time};
use rustc_hash::FxHashMap;

use super::candidate::Candidate;

/// A report may mention states that this member has not got yet. It waits this long for them, and
/// then goes by its own states.
pub(super) const MAX_LAG: Duration = Duration::from_secs(5 * 60);

/// A message that was delivered this long after an alert became due must have been composed after
/// that moment, so it included the alert.
const MAX_ATTEMPT: Duration = Duration::from_secs(60);

pub(super) struct Group {
    pub(super) handler: HandlerName,
    pub(super) id: Str,
    /// See [`Report::key`].
    pub(super) key: Option<Tags>,
    pub(super) candidates: FxHashMap<Str, Candidate>,
    pub(super) report: Option<Report>,
    /// The level of the report.
    pub(super) level: Level,
    /// The time of the report, but not later than its arrival: the sender's clock may be wrong.
    pub(super) reported_at: Time,
    /// When this member got the report.
    pub(super) heard_at: Time,
    /// When this member first found that a reported alert has ended or dropped to a lower level.
    pub(super) improved_at: Option<Time>,
    /// True from [`super::ReporterOutput::Due`] until the next report. A message stays due even if
    /// the difference vanishes, because an attempt that seemed to fail may have told the receiver
    /// of it.
    pub(super) is_due: bool,
    /// No message becomes due before this time. See [`super::Reporter::postpone`].
    pub(super) not_before: Time,
    /// See [`super::Reporter::settle`].
    pub(super) settling: Range<Time>,
    /// Acknowledgements made up to this time aren't forwarded to the pager, because they already
    /// were, or because the incident has grown since.
    pub(super) forwards_after: Time,
    /// The report isn't dropped before this time, because a farewell needs it.
    pub(super) kept_until: Time,
    /// The time of the group's entry in the reporter's timers.
    pub(super) timer: Option<Time>,
}

impl Group {
    pub(super) fn new(handler: HandlerName, id: Str, key: Option<Tags>) -> Self {
        Self {
            handler,
            id,
            key,
            candidates: FxHashMap::default(),
            report: None,
            level: Level::Ok,
            reported_at: Time::default(),
            heard_at: Time::default(),
            improved_at: None,
            is_due: false,
            not_before: Time::default(),
            settling: Time::default()..Time::default(),
            forwards_after: Time::default(),
            kept_until: Time::default(),
            timer: None,
        }
    }

    /// Sets the timer to `at`, unless it is already set to an earlier time.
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
        let is_settled = |(id, candidate): &(&Str, &Candidate)| {
            candidate.has_ended && self.unreported(id).is_none()
        };
        self.candidates.iter().filter(is_settled).map(|(id, _)| id.clone()).collect()
    }

    /// True if a new report has an alert at a higher level than the previous one.
    pub(super) fn grows_with(&self, report: &Report) -> bool {
        report.alerts.iter().any(|alert| alert.level > self.reported_level(&alert.id))
    }

    /// Moves the times that are now in the future back to `now`.
    pub(super) fn rewind(&mut self, now: Time) {
        let times = [
            &mut self.reported_at,
            &mut self.heard_at,
            &mut self.not_before,
            &mut self.settling.end,
        ];
        let times = times.into_iter().chain(&mut self.improved_at);
        for time in times.chain(self.candidates.values_mut().map(|candidate| &mut candidate.since))
        {
            *time = now.min(*time);
        }
    }

    pub(super) fn reported(&self, id: &str) -> Option<&ReportedAlert> {
        self.report.as_ref()?.alert(id)
    }

    pub(super) fn reported_level(&self, id: &str) -> Level {
        self.reported(id).map_or(Level::Ok, |alert| alert.level)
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
        alert.peak.as_ref().filter(|peak| self.unreported(peak.body.key()).is_some())
    }

    /// Stops waiting for the states that the report mentions. See [`MAX_LAG`].
    pub(super) fn trust_states(&mut self) {
        self.heard_at = Time::default();
    }

    /// True if the report has a later state of an alert than this member, which may still arrive.
    pub(super) fn is_ahead(&self, now: Time, id: &str, own: Option<Position>) -> bool {
        self.reported(id).is_some_and(|alert| own < Some(alert.position))
            && now < self.heard_at.plus(MAX_LAG)
    }

    /// The alerts that were reported as firing, and that the handler no longer matches.
    pub(super) fn gone(&self) -> impl Iterator<Item = &ReportedAlert> {
        let reported = self.report.iter().flat_map(|report| &report.alerts);
        reported
            .filter(|alert| alert.level != Level::Ok && !self.candidates.contains_key(&alert.id))
    }

    pub(super) fn differences(&self) -> Vec<Str> {
        let differs = |(id, candidate): &(&Str, &Candidate)| {
            let reported = self.reported_level(id);
            candidate.level(reported) != reported
        };
        let changed = self.candidates.iter().filter(differs).map(|(id, _)| id);
        changed.chain(self.gone().map(|alert| &alert.id)).cloned().collect()
    }
}

/// The time at which a report that is no longer needed is dropped. It is the same on all members.
pub(super) fn expiry(report: &Report) -> Time {
    report.at.plus(Report::MAX_AGE)
}
