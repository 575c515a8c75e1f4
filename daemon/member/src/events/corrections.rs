//! Sends the level of a task if its topic has another one. `LEVELS.md` explains the procedure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Correction, Event, EventOrigin, Level, Position};
use dedup::Cluster as _;
use model::Time;
use rpc::{RowKey, StateVersion};

use super::ending::ended_at;
use super::states::row_key;
use super::{Effect, Events};
use crate::output::{Output, Severity};

/// Corrections wait this long for a sync with the other members.
const SYNC_WAIT: Duration = Duration::from_secs(2);

/// The corrections that wait for a sync, at most one for each id in a topic.
#[derive(Debug)]
pub(crate) struct Corrections {
    pub(super) due: Duration,
    /// Each event, and the state that it corrects.
    events: BTreeMap<RowKey, (Event, Option<StateVersion>)>,
}

impl Events {
    pub(crate) fn compare_levels(&mut self) {
        if !self.tasks.is_empty() && self.order.may_report() {
            let mut levels = self.topics.read().levels();
            levels.are_all_own = self.alone_from.is_some();
            self.output(Output::CompareLevels(Arc::new(levels)));
        }
    }

    /// `deleted` is the time at which the topic was last deleted.
    pub(crate) fn hold_correction(&mut self, correction: Correction, deleted: Option<Time>) {
        let Correction { topic, body, is_fed_locally } = correction;
        let Some(task) = self.order.task(self.me, &body.data.task) else { return };
        let state = self.states.version(&topic, &body.id);
        let (last, level) = state.unwrap_or((Position::FIRST, Level::Ok));
        // Another member has had newer data, or other data of the same time.
        let is_outdated = (body.time..=self.now.wall).contains(&last.time)
            && (is_fed_locally || body.time < last.time);
        let event = Event { version: task.version, ..Event::new(topic, body) };
        if level == event.body.level || is_outdated || self.is_meant_to_differ(&event, deleted) {
            return;
        }
        let due = self.now.elapsed + SYNC_WAIT;
        let held = self.corrections.get_or_insert(Corrections { due, events: BTreeMap::new() });
        // Members whose states differ would otherwise correct each other forever.
        if is_fed_locally || self.order.order(&event).first() == Some(&self.me) {
            held.events.insert(row_key(&event.topic, &event.body.id), (event, state));
        }
    }

    /// True if the state belongs to another alert with the same id, if the alert was ended or
    /// deleted on purpose, or if its topic may have no room for it.
    fn is_meant_to_differ(&self, event: &Event, deleted: Option<Time>) -> bool {
        let began = Some(event.body.time.minus(event.body.duration));
        let topics = self.topics.read();
        match topics.alert(&event.topic, &event.body.id) {
            Some(state) => self.is_of_another(&state.origin, event) || began <= ended_at(&state),
            None => began <= deleted || topics.overflowed() > 0,
        }
    }

    /// True for another node or group, and for another version of the task that still runs.
    fn is_of_another(&self, origin: &EventOrigin, event: &Event) -> bool {
        let mut instances = self.order.tasks.get(&origin.task).into_iter().flatten();
        let is_other_version = origin.version != event.version
            && instances.any(|(_, instance)| instance.version == origin.version);
        let is_other_alert =
            origin.source != event.body.source || origin.group != event.body.data.group;
        !origin.task.is_empty() && (is_other_version || is_other_alert)
    }

    /// An event with another level shows that the task has changed its mind.
    pub(super) fn drop_outdated_correction(&mut self, event: &Event) {
        let Some(Corrections { events, .. }) = &mut self.corrections else { return };
        let key = row_key(&event.topic, &event.body.id);
        if events.get(&key).is_some_and(|(held, _)| held.body.level != event.body.level) {
            events.remove(&key);
        }
    }

    pub(super) fn send_due_corrections(&mut self) {
        let Some(held) = self.corrections.take_if(|held| held.due <= self.now.elapsed) else {
            return;
        };
        let mut count = 0;
        for (event, state) in held.events.into_values() {
            let task = self.order.task(self.me, &event.body.data.task);
            if task.is_some_and(|task| task.progress.is_ready() && task.version == event.version)
                && self.order.may_report()
                && self.states.version(&event.topic, &event.body.id) == state
            {
                count += 1;
                self.send_as_latest(event);
            }
        }
        if count > 0 {
            self.output(Output::log(Severity::Warn, "corrected levels", &[("alerts", &count)]));
        }
    }

    /// Raises an event right after all that are known for its id, whatever its time. So it comes
    /// before those of later points, and is the same event on all members that raise it.
    pub(super) fn send_as_latest(&mut self, mut event: Event) {
        let last = self.last_position(&event);
        let time = if last == Position::FIRST {
            event.body.time.minus(event.body.duration)
        } else {
            last.time
        };
        let waiting = self.queues_of(&event).flat_map(|queue| self.dedup.waiting_in(queue));
        let last = waiting.map(|pending| pending.event.body.position).fold(last, Position::max);
        Arc::make_mut(&mut event.body).position = last.next(time);
        let key = row_key(&event.topic, &event.body.id);
        self.accept(event);
        let peers = self.order.members.keys().filter(|id| **id != self.me);
        self.effects.extend(peers.map(|id| Effect::PushState(*id, key)));
    }
}
