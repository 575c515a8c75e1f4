//! What holds an event back from a handler without `notify`: silences and inhibition rules.
//! [`release`](crate::release) treats them alike.

use alert::Event;
use model::Time;

use crate::{InhibitionRules, Silences};

#[derive(Clone, Copy)]
pub struct Muting<'a> {
    pub silences: &'a Silences,
    pub inhibition_rules: &'a InhibitionRules,
}

impl Muting<'_> {
    /// The time until which an event that has been waiting since `since` is held back. It may be in
    /// the past. Ask again at that time, because an inhibition may have gone on.
    pub fn end_for(self, event: &Event, since: Time, now: Time) -> Option<Time> {
        let silenced = self.silences.end_for(event, since, now);
        silenced.max(self.inhibition_rules.end_for(event, since, now))
    }

    /// True if the event is held back now.
    pub fn holds(self, event: &Event, now: Time) -> bool {
        self.silences.active_until(event, now).is_some()
            || self.inhibition_rules.end_for(event, now, now).is_some()
    }
}
