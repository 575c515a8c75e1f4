//! Sends the level of a task if its topic has another one. `LEVELS.md` explains the procedure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Correction, Event, EventOrigin, Level, Position};
use dedup::Cluster as _;
use model::Time;
use rpc::{RowKey, StateVersion};

use super::Events;
use super::ending::ended_at;
use super::state_index::row_key;
use crate::output::{Output, Severity};

/// Corrections wait this long for a sync with the other members.
const SYNC_WAIT: Duration = Duration::from_secs(2);

/// The corrections that wait for a sync, at most one for each id in a topic.
#[derive(Debug, Default)]
pub(super) struct Corrections {
    /// The end of the wait. It is set whenever `held` has entries, and also if this member only
    /// syncs so that another one can correct a level.
    due: Option<Duration>,
    held: BTreeMap<RowKey, HeldCorrection>,
}

#[derive(Debug)]
struct HeldCorrection {
    event: Event,
    /// The state that the event corrects. If the sync changes that state, the event is dropped.
    corrects: Option<StateVersion>,
}

impl Corrections {
    pub(super) fn due(&self) -> Option<Duration> {
        self.due
    }

    /// Waits for a sync, with a correction if this member is the one to send it. Returns true if
    /// the wait begins now.
    fn await_sync(&mut self, now: Duration, correction: Option<HeldCorrection>) -> bool {
        if let Some(correction) = correction {
            let key = row_key(&correction.event.topic, correction.event.body.key());
            self.held.insert(key, correction);
        }
        let begins = self.due.is_none();
        self.due.get_or_insert(now + SYNC_WAIT);
        begins
    }

    /// Drops the correction for the id of a new event, if that event has another level.
    pub(super) fn drop_if_contradicted(&mut self, event: &Event) {
        if self.held.is_empty() {
            return;
        }
        let key = row_key(&event.topic, event.body.key());
        if self.held.get(&key).is_some_and(|held| held.event.body.level != event.body.level) {
            self.held.remove(&key);
        }
    }

    /// Removes and returns all corrections, if the wait is over.
    fn take_due(&mut self, now: Duration) -> BTreeMap<RowKey, HeldCorrection> {
        if self.due.is_none_or(|due| now < due) {
            return BTreeMap::new();
        }
        self.due = None;
        std::mem::take(&mut self.held)
    }
}

impl Events {
    pub(crate) fn compare_levels(&mut self) {
        if !self.tasks.is_empty() && self.order.may_report() {
            let mut levels = self.states.topics().levels();
            levels.are_all_own = self.order.is_alone();
            self.output(Output::CompareLevels(Arc::new(levels)));
        }
    }

    /// Holds a correction until the members have synced. Returns true if the caller must start that
    /// sync. `deleted` is the time at which the topic was last deleted.
    pub(crate) fn hold_correction(
        &mut self,
        correction: Correction,
        deleted: Option<Time>,
    ) -> bool {
        let Correction { topic, body, is_fed_locally } = correction;
        let Some(task) = self.order.task(self.me, &body.data.task) else { return false };
        let mut event = Event { version: task.version, ..Event::new(topic, body) };
        self.assign_key(&mut event);
        let Event { topic, body, .. } = &event;
        let state = self.states.version(topic, body.key());
        let last = state.map_or(Position::FIRST, |state| state.position);
        let level = state.map_or(Level::Ok, |state| state.level);
        // Another member has had newer data, or other data of the same time.
        let is_outdated = (body.time..=self.now.wall).contains(&last.time)
            && (is_fed_locally || body.time < last.time);
        let may_differ = self.states.ended_by_task(&event.topic, event.body.key()).is_none()
            && (is_outdated || self.is_meant_to_differ(&event, deleted));
        if level == event.body.level || may_differ {
            return false;
        }
        // Only the first member corrects a level of shared data. Members whose states differ would
        // otherwise correct each other forever.
        let is_sender = is_fed_locally || self.order.order(&event).first() == Some(&self.me);
        let held = is_sender.then_some(HeldCorrection { event, corrects: state });
        self.corrections.await_sync(self.now.elapsed, held)
    }

    /// True if the state belongs to another alert with the same id, if the alert was ended on
    /// purpose, if it has had no data since its topic was deleted, or if its topic may have no room
    /// for it.
    fn is_meant_to_differ(&self, event: &Event, deleted: Option<Time>) -> bool {
        let began = Some(event.body.time.minus(event.body.duration));
        let topics = self.states.topics();
        match topics.alert(&event.topic, event.body.key()) {
            // Under a default ID, another rule's recovery says nothing about this alert.
            Some(state)
                if state.level == Level::Ok
                    && event
                        .body
                        .default_id
                        .as_ref()
                        .is_some_and(|rule| !rule.has_raised(&state.origin)) =>
            {
                false
            }
            Some(state) => self.has_other_origin(&state.origin, event) || began <= ended_at(&state),
            None => Some(event.body.time) <= deleted || topics.overflowed() > 0,
        }
    }

    /// True if a state with this origin comes from another node or group than the event, or from
    /// another version of the task that still runs.
    fn has_other_origin(&self, origin: &EventOrigin, event: &Event) -> bool {
        let mut instances = self.order.instances(&origin.task);
        let is_other_version = origin.version != event.version
            && instances.any(|(_, instance)| instance.version == origin.version);
        let is_other_alert =
            origin.source != event.body.source || origin.group != event.body.data.group;
        !origin.task.is_empty() && (is_other_version || is_other_alert)
    }

    pub(super) fn send_due_corrections(&mut self) {
        let held = self.corrections.take_due(self.now.elapsed);
        let mut count = 0;
        for HeldCorrection { event, corrects } in held.into_values() {
            let task = self.order.task(self.me, &event.body.data.task);
            if task.is_some_and(|task| task.progress.is_ready() && task.version == event.version)
                && self.order.may_report()
                && self.states.version(&event.topic, event.body.key()) == corrects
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
        let position = self.last_queued_position(&event).next(time);
        Arc::make_mut(&mut event.body).position = position;
        let (topic, key) = (event.topic.clone(), event.body.key().clone());
        self.accept(event);
        self.push_state_to_all(&topic, &key);
    }
}
