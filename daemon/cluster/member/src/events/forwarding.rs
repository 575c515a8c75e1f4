//! Sends the acknowledgements that are due to their pagers. [`notify::Reporter`] decides which ones
//! are due.
//!
//! The first ready member in the topic's order sends them, and doesn't tell the others. So after a
//! failover, the next member repeats those that are still due there. They bypass de-duplication and
//! the delivery queues, so no notification ever waits for one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::GroupKey;
use notify::{DueAcknowledgement, Outcome, Token};

use super::group_messages::Context;
use super::{Effect, Events};
use crate::output::Output;

/// The time between two requests. Acknowledgements count towards the same rate limit as pages, so
/// acknowledging an alert storm must not exhaust it.
const PACE: Duration = Duration::from_secs(1);
/// The longest `Retry-After` that is honoured. One pager must not block the others for long.
const MAX_PAUSE: Duration = Duration::from_mins(1);

/// How well a member knows what the rest of the cluster has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contact {
    /// It reaches at most half of the cluster, so the rest may have paged without its knowledge.
    Minority,
    /// It is still pulling what it has missed.
    Syncing,
    Current,
}

#[derive(Default)]
pub(super) struct Forwarder {
    /// The requests in flight.
    running: BTreeMap<GroupKey, Token>,
    last_token: u64,
    /// No request starts before this time.
    next_start: Duration,
}

impl Events {
    /// The time at which [`Events::forward_acknowledgement`] is due.
    pub(super) fn forwarding_timeout(&self) -> Option<Duration> {
        let is_due = !self.group_messages.reporter().due_acknowledgements().is_empty();
        is_due.then(|| self.forwarder.next_start.max(self.now.elapsed))
    }

    /// Starts the next request, if this member may.
    pub(crate) fn forward_acknowledgement(&mut self, contact: Contact) {
        let now = self.now.elapsed;
        if contact == Contact::Minority || !self.order.is_up_to_date() {
            self.cancel_acknowledgements(|_, _| true);
        }
        if self.forwarding_timeout().is_none_or(|at| now < at) {
            return;
        }
        self.forwarder.next_start = now + PACE;
        if contact != Contact::Current || !self.order.is_up_to_date() {
            return;
        }

        let Some((key, due)) = self.next_acknowledgement() else { return };
        let Some(handler) = self.handlers.get(&due.handler).cloned() else { return };
        let context = Context::new(self.now, &self.handlers, &self.states, &self.order);
        let Some(event) = self.group_messages.attempt_acknowledgement(context, key) else { return };
        self.forwarder.last_token += 1;
        let token = Token(self.forwarder.last_token);
        self.forwarder.running.insert(key, token);
        self.output(Output::Acknowledge { token, handler, event });
    }

    /// The acknowledgement that has waited longest. A handler's notifications go first.
    fn next_acknowledgement(&self) -> Option<(GroupKey, &DueAcknowledgement)> {
        let busy = self.delivery.counters().filter(|(_, counters)| counters.pending > 0);
        let busy: BTreeSet<_> = busy.map(|(handler, _)| handler).collect();
        let all = self.group_messages.reporter().due_acknowledgements();
        let ready = all.iter().filter(|(key, due)| {
            due.next_attempt <= self.now.wall
                && !self.forwarder.running.contains_key(key)
                && !busy.contains(&due.handler)
                && self.order.first_ready(&due.handler.topic) == Some(self.me)
        });
        ready.min_by_key(|(_, due)| due.next_attempt).map(|(key, due)| (*key, due))
    }

    /// Handles the result of an [`Output::Acknowledge`].
    pub(crate) fn acknowledgement_ended(&mut self, token: Token, outcome: &Outcome) {
        let ended = self.forwarder.running.extract_if(.., |_, running| *running == token).next();
        let Some((key, _)) = ended else { return };
        match outcome {
            Outcome::Delivered
            | Outcome::Failed { retryable: false, .. }
            | Outcome::Unavailable { .. } => {
                self.group_messages.finish_acknowledgement(key);
            }
            Outcome::Failed { retryable: true, .. } | Outcome::Unanswered { .. } => {}
            Outcome::Busy { after, .. } => {
                self.forwarder.next_start = self.now.elapsed + (*after).clamp(PACE, MAX_PAUSE);
            }
        }
    }

    /// Cancels the requests that are no longer due. Call it before notifications are sent, because
    /// a request that is still connecting could arrive after them.
    pub(super) fn cancel_outdated_acknowledgements(&mut self) {
        self.cancel_acknowledgements(|due, key| !due.contains_key(key));
    }

    fn cancel_acknowledgements(
        &mut self,
        matches: impl Fn(&BTreeMap<GroupKey, DueAcknowledgement>, &GroupKey) -> bool,
    ) {
        let due = self.group_messages.reporter().due_acknowledgements();
        for (_, token) in self.forwarder.running.extract_if(.., |key, _| matches(due, key)) {
            self.effects.push_back(Effect::Output(Output::CancelAcknowledge(token)));
        }
    }
}
