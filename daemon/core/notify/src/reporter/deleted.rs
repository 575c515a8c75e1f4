//! A handler that was deleted resolves the incidents that it has opened.

use std::sync::Arc;

use alert::{GroupKey, HandlerName, Level};
use model::{Duration, Time};

use super::group::Group;
use super::{Facts, Message, Reporter, message};
use crate::Handler;

/// A deleted handler waits this long before it resolves anything, because it may be defined again,
/// under the same name or another.
const GRACE: Duration = Duration::from_secs(3);

/// A deleted handler gives up after this time: it may have been deleted because its receiver is
/// gone.
const MAX_TIME: Duration = Duration::from_secs(60);

pub(super) struct Deleted {
    handler: Arc<Handler>,
    at: Time,
}

impl Reporter {
    /// Lets a handler resolve its incidents. Call it just before the handler is removed.
    pub fn resolve_all(&mut self, now: Time, name: &HandlerName) {
        if let Some(handler) = self.tracked(name).map(|tracked| Arc::clone(&tracked.handler)) {
            self.deleted.insert(name.clone(), Deleted { handler, at: now });
        }
    }

    /// A deleted handler that may still send messages.
    pub fn deleted_handler(&self, name: &HandlerName) -> Option<&Arc<Handler>> {
        self.deleted.get(name).map(|deleted| &deleted.handler)
    }

    /// Forgets the deleted handlers whose time is up, and returns them. Drop their deliveries.
    pub fn expire_deleted(&mut self, now: Time) -> Vec<HandlerName> {
        let expired = self.deleted.extract_if(.., |_, deleted| deleted.at.plus(MAX_TIME) <= now);
        let names: Vec<_> = expired.map(|(name, _)| name).collect();
        if !names.is_empty() {
            self.reconsider(now);
        }
        names
    }

    /// Makes the last message of a group due. Returns its time if that has not come yet.
    pub(super) fn check_deleted(&mut self, now: Time, key: GroupKey) -> Option<Time> {
        let group = self.groups.get(&key)?;
        let due = self.resolver(group)?.at.plus(GRACE).max(group.not_before);
        if now < due {
            return Some(due);
        }
        let group = self.groups.get_mut(&key)?;
        group.trust_states();
        group.become_due(key, &mut self.outputs);
        None
    }

    pub(super) fn compose_last(&self, facts: &Facts<'_>, group: &Group) -> Option<Message> {
        let mut last =
            message::compose(facts, self.resolver(group)?.handler.policy()?, group, &self.zone)?;
        let text =
            format!("The handler {} was deleted. Its alerts may still be firing.", group.handler);
        let body = Arc::make_mut(&mut last.event.body);
        body.message = text.into();
        body.insertions = alert::Insertions::whole();
        Arc::make_mut(last.event.group.as_mut()?).has_own_message = true;
        Some(last)
    }

    /// The deleted handler that has to resolve the incident of a group. It must not if another
    /// handler has opened the same incident, as after a change of its name.
    fn resolver(&self, group: &Group) -> Option<&Deleted> {
        if group.level == Level::Ok {
            return None;
        }
        let deleted = self.deleted.get(&group.handler)?;
        let has_incident = |other: &Handler| {
            let key = GroupKey::new(&other.spec().topic, &other.spec().id, &group.id);
            other.shares_receiver_with(&deleted.handler)
                && self.groups.get(&key).is_some_and(|group| group.level != Level::Ok)
        };
        let mut others = self.handlers.values().flatten();
        (!others.any(|(_, other)| has_incident(&other.handler))).then_some(deleted)
    }
}
