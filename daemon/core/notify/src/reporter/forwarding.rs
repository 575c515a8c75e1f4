//! Decides when a handler with `forward-acknowledgements` acknowledges an incident in its pager.
//!
//! The pager knows an incident only by its group's ID, so a late acknowledgement would apply to the
//! next page. One is therefore due only while all firing alerts of the incident are acknowledged,
//! and only if the newest acknowledgement was made after the incident last *grew*: after it began,
//! worsened or gained an alert. Nothing here is stored or shared. To a member that has just
//! started, every incident has just grown.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{Body, Event, GroupKey, HandlerName, Level, ReportedAlert};
use model::{Duration, Time};

use super::candidate::{Situation, WaitReason};
use super::{Facts, Reporter};
use crate::Acknowledgement;

/// The delay before the first attempt. Pagers process events asynchronously, and ignore an
/// acknowledgement that overtakes its trigger.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// An acknowledgement is given up after it has been due for this long.
const TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// The acknowledgements that are due, by group.
pub(super) type Forwarding = BTreeMap<GroupKey, DueAcknowledgement>;

/// An incident to acknowledge in the pager.
#[derive(Clone, Debug)]
pub struct DueAcknowledgement {
    pub handler: HandlerName,
    pub next_attempt: Time,
    deadline: Time,
    /// When the newest acknowledgement of the incident's alerts was made.
    made_at: Time,
}

impl Reporter {
    /// The acknowledgements that are due. One that disappears from here must not reach the pager,
    /// so cancel its request.
    pub fn due_acknowledgements(&self) -> &BTreeMap<GroupKey, DueAcknowledgement> {
        &self.forwarding
    }

    /// Starts an attempt, and schedules the retry. Returns the event for
    /// [`receiver::HandlerKind::acknowledge`], or `None` if it isn't safe to send one now.
    pub fn attempt_acknowledgement(
        &mut self,
        facts: &Facts<'_>,
        key: GroupKey,
    ) -> Option<Arc<Event>> {
        // The regular check of a large group is delayed.
        self.check_forwarding(facts, key);
        self.forwarding.get_mut(&key)?.next_attempt = facts.now.plus(RETRY_INTERVAL);

        // If the pager has heard of a later state than this member, it may be a new incident.
        let group = &self.groups[&key];
        let topic = &group.handler.topic;
        let is_known = |alert: &ReportedAlert| {
            (facts.state)(topic, &alert.id).is_some_and(|own| own.body.position >= alert.position)
        };
        let reported = &group.report.as_ref()?.alerts;
        if !reported.iter().filter(|alert| alert.level != Level::Ok).all(is_known) {
            return None;
        }

        let author = &self.acknowledgement_to_forward(facts, key)?.author;
        let mut body = Body::from_rows("", "", facts.now, Vec::new()).with_key(group.id.clone());
        body.message = format!("Acknowledged in Kapacitor by {author}").into();
        Some(Arc::new(Event::new(topic.clone(), Arc::new(body))))
    }

    /// Drops the acknowledgement that is due, for good. Call this when the pager has accepted or
    /// rejected it.
    pub fn finish_acknowledgement(&mut self, key: GroupKey) {
        if let Some(due) = self.forwarding.get(&key) {
            self.skip_acknowledgements(key, due.made_at);
        }
    }

    /// Ensures that a group never forwards the acknowledgements that were made up to `until`.
    pub(super) fn skip_acknowledgements(&mut self, key: GroupKey, until: Time) {
        // The clock of the member that made the acknowledgement may be ahead.
        let made_at = self.forwarding.remove(&key).map_or(until, |due| due.made_at);
        if let Some(group) = self.groups.get_mut(&key) {
            group.forwards_after = group.forwards_after.max(until).max(made_at);
        }
    }

    /// Updates whether an acknowledgement is due for a group, which may have been removed.
    pub(super) fn check_forwarding(&mut self, facts: &Facts<'_>, key: GroupKey) {
        let Some(newest) = self.acknowledgement_to_forward(facts, key) else {
            self.finish_acknowledgement(key);
            return;
        };
        let group = self.groups.get_mut(&key).expect("its alerts are acknowledged");
        if group.is_due {
            // The notification goes first. Its report leads to another check.
            self.forwarding.remove(&key);
            return;
        }
        let due = self.forwarding.entry(key).or_insert_with(|| DueAcknowledgement {
            handler: group.handler.clone(),
            next_attempt: facts.now.plus(FIRST_DELAY),
            deadline: facts.now.plus(TIMEOUT),
            made_at: newest.at,
        });
        due.made_at = newest.at;
        if facts.now < due.deadline {
            group.wake_by(due.deadline, key, &mut self.timers);
        } else {
            self.finish_acknowledgement(key);
        }
    }

    /// The newest acknowledgement of an incident's alerts, if the pager should be told of it.
    fn acknowledgement_to_forward<'a>(
        &self,
        facts: &Facts<'a>,
        key: GroupKey,
    ) -> Option<&'a Acknowledgement> {
        let group = self.groups.get(&key)?;
        let handler = &self.tracked(&group.handler)?.handler;
        if !handler.action().forwards_acknowledgements() || group.report.as_ref()?.is_uncertain {
            return None;
        }

        let situation = Situation::new(facts, handler.policy()?);
        let mut is_open = false;
        let mut acknowledgements = Vec::new();
        for (id, candidate) in group.candidates.iter().filter(|(_, alert)| !alert.has_ended) {
            let is_reported = group.reported_level(id) != Level::Ok;
            is_open |= is_reported;
            let is_outside_incident = || {
                use WaitReason::{Inhibited, LeftToOther, Silenced};
                let hold = candidate.hold(&situation, Level::Ok);
                !is_reported && matches!(hold, Some(LeftToOther(..) | Inhibited(_) | Silenced(_)))
            };
            match facts.acknowledgements.covering(&candidate.event) {
                Some(acknowledgement) => acknowledgements.push(acknowledgement),
                None if is_outside_incident() => {}
                None => return None,
            }
        }
        let newest = acknowledgements.into_iter().max_by_key(|one| (one.at, &one.alert))?;
        (is_open && newest.at > group.forwards_after).then_some(newest)
    }
}
