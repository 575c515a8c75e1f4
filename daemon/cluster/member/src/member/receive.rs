//! Accepts the alerts that senders post to this member, and lists them.

use alert::received::PostedAlert;
use model::Str;

use super::Member;
use crate::error::NotReceived;
use crate::events::{Contact, Reach};
use crate::input::Now;
use crate::view::{Readiness, ReceivedView};

impl Member {
    /// Takes alerts that were posted to a [valid](alert::received::check_topic) topic. Like
    /// [`Member::handle`], it's followed by [`Member::poll_output`].
    ///
    /// # Errors
    /// After [`NotReceived::TooManyAlerts`], the other alerts have been accepted. After any other
    /// error, none has.
    pub fn receive(
        &mut self,
        now: Now,
        topic: &Str,
        alerts: Vec<PostedAlert>,
    ) -> Result<(), NotReceived> {
        self.advance_to(now);
        self.follow_reach();
        let result = self.check_may_receive().and_then(|()| self.events.receive(topic, alerts));
        self.pump();
        result
    }

    /// The received alerts that are firing, without the copies that were published to other topics.
    pub fn received_alerts(&self) -> Vec<ReceivedView> {
        self.events.received_alerts().collect()
    }

    /// One of [`Self::received_alerts`].
    pub fn received_alert(&self, topic: &str, id: &str) -> Option<ReceivedView> {
        self.events.received_alert(topic, id)
    }

    /// Those of [`Self::received_alerts`] that are named `Watchdog` and have stopped arriving.
    pub fn silent_watchdogs(&self) -> Vec<ReceivedView> {
        self.events.watchdogs().filter(|watchdog| watchdog.stale_since.is_some()).collect()
    }

    /// Tells the leases whether this member would hear of the copies that others receive.
    pub(super) fn follow_reach(&mut self) {
        self.events.set_reach(match self.contact() {
            Contact::Current => Reach::Majority { is_syncing: false },
            Contact::Syncing => Reach::Majority { is_syncing: true },
            Contact::Minority if self.peers.len() == 1 => Reach::OneOfTwo,
            Contact::Minority => Reach::Minority,
        });
    }

    fn check_may_receive(&self) -> Result<(), NotReceived> {
        let is_in_service = self.readiness() != Readiness::Joining
            && !self.is_unconfirmed()
            && !self.membership.is_removed()
            && !self.is_emptied();
        if !is_in_service {
            return Err(NotReceived::OutOfService);
        }
        // A member that hasn't been heard since this one started must not stop all alerts.
        match self.older_members().into_iter().find(|older| older.is_certain) {
            Some(older) => Err(NotReceived::OlderMember(older.api)),
            None => Ok(()),
        }
    }
}
