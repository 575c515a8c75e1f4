//! Restores events from the journal, and compacts it.
//!
//! Compaction may reorder records. That is safe: the latest state of each event id wins, and
//! positions only move forward.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Event, GroupKey, Level};
use dedup::QueueId;
use model::Str;
use model::wire::encode;
use notify::{CollectedEvent, SavedAlert};
use rpc::{RowKey, StateVersion, TopicState};

use super::Events;
use super::state_index::row_key;
use crate::persist::{Damaged, Record};

impl Events {
    /// Restores states and positions, and resumes the pending events. The handlers must be loaded
    /// first.
    pub(crate) fn restore(&mut self, journal: &[Vec<u8>]) -> Result<(), Damaged> {
        let mut states: BTreeMap<RowKey, TopicState> = BTreeMap::new();
        let mut pending = Vec::new();
        let mut positions = Vec::new();
        // Each withdrawn range comes with the length of `pending` at its record, because it applies
        // only to the events before that record.
        let mut withdrawn: BTreeMap<RowKey, Vec<_>> = BTreeMap::new();
        let mut expired: BTreeMap<QueueId, Vec<_>> = BTreeMap::new();
        let mut collected = Vec::new();
        let mut reports = Vec::new();
        let mut unreported = BTreeMap::new();
        let mut note_unreported = |saved: SavedAlert| {
            unreported.insert((saved.handler_name(), saved.id.clone()), saved);
        };

        for bytes in journal {
            let mut state = None;
            match Record::decode(bytes)? {
                Record::Event { event, handlers, is_state } => {
                    let topic = &event.topic;
                    let body = &event.body;
                    state = is_state
                        .then(|| TopicState::new(topic, body.key(), body.position, event.state()));
                    pending.extend(handlers.into_iter().map(|handler| (event.clone(), handler)));
                }
                Record::EventState(stored) => state = Some(stored),
                Record::Done(queue, position) => positions.push((queue, position)),
                Record::Dropped(topic) => states.retain(|_, state| state.topic != topic),
                Record::Forget => {
                    pending.clear();
                    positions.clear();
                    withdrawn.clear();
                    expired.clear();
                }
                Record::Withdrawn(topic, id, (first, last)) => {
                    let key = row_key(&topic, &id);
                    if states.get(&key).is_some_and(|state| state.position == last) {
                        states.remove(&key);
                    }
                    withdrawn.entry(key).or_default().push((pending.len(), first..=last));
                }
                Record::Expired(queue, last) => {
                    expired.entry(queue).or_default().push((pending.len(), last));
                }
                Record::Collected(saved) => collected.push(saved),
                Record::Report(report) => reports.push(report),
                Record::Unreported(saved) => note_unreported(saved),
                Record::Timers(timers) => note_unreported(timers.into()),
                Record::Unknown => {}
            }

            let Some(state) = state else { continue };
            let key = row_key(&state.topic, &state.id);
            let order = |state: &TopicState| (state.position, state.version().changed_at);
            if states.get(&key).is_none_or(|known| order(known) <= order(&state)) {
                states.insert(key, state);
            }
        }

        for (queue, position) in positions {
            self.dedup.restore_done(queue, position);
        }
        let unreported = unreported.into_values().filter(|saved| saved.candidate.is_some());
        let waiting = self.restore_reports(reports, unreported);
        self.restore_states(states.into_values());
        self.restore_received();
        self.reindex_inhibitions();
        self.restore_windows(collected);
        self.observe_restored(waiting);

        // An event that has been saved again, with its handler, replaces the earlier record.
        let place =
            |event: &Event, handler: &str| (QueueId::new(event, handler), event.body.position);
        let carrying = pending.iter().filter(|(event, _)| event.forced.is_some());
        let carrying: BTreeMap<_, _> =
            carrying.map(|(event, handler)| (place(event, handler), Arc::clone(event))).collect();

        // The pending events come after the positions, which tell those that are already done.
        for (index, (event, handler)) in pending.into_iter().enumerate() {
            let mut ranges =
                withdrawn.get(&row_key(&event.topic, event.body.key())).into_iter().flatten();
            let queue = QueueId::new(&event, &handler);
            let position = event.body.position;
            let mut expiries = expired.get(&queue).into_iter().flatten();
            let is_dropped = ranges.any(|(end, range)| index < *end && range.contains(&position))
                || expiries.any(|(end, last)| index < *end && position <= *last);
            if !is_dropped {
                let event = carrying.get(&(queue, position)).cloned().unwrap_or(event);
                self.resume_pending(event, &handler);
            }
        }
        Ok(())
    }

    fn resume_pending(&mut self, event: Arc<Event>, handler: &Str) {
        let event = self.refresh_restored(event);
        let queue = QueueId::new(&event, handler);
        if self.dedup.add(self.now.elapsed, &event, handler, None, &self.order) {
            // The member may have stopped in the middle of an attempt.
            self.dedup.note_uncertain(queue);
            if event.farewell().is_some() {
                let key = GroupKey::new(&event.topic, handler, event.body.key());
                self.group_messages.await_farewell(self.now.wall, queue, key);
            }
        }
    }

    /// The reports must be restored first, because they say which recoveries need their texts.
    fn restore_states(&mut self, states: impl Iterator<Item = TopicState>) {
        let unsent = self.unsent_recoveries();
        for state in states {
            let is_unsent = unsent.contains(&row_key(&state.topic, &state.id));
            self.states.restore(state, is_unsent);
        }
    }

    /// The states whose recovery a handler with `notify` has yet to send.
    fn unsent_recoveries(&self) -> BTreeSet<RowKey> {
        let unsent = self.group_messages.reporter().unsent_recoveries();
        unsent.map(|(topic, id)| row_key(topic, id)).collect()
    }

    /// Fills the windows of `aggregate` handlers whose summaries were not raised yet.
    fn restore_windows(&mut self, mut collected: Vec<CollectedEvent>) {
        collected.sort_by_key(|saved| saved.window_end);
        for saved in collected {
            let summary = self.handlers.summary_of(&saved.handler_name());
            if summary
                .is_some_and(|(topic, id)| self.states.position(topic, id).time < saved.window_end)
            {
                self.publisher.restore(&mut self.handlers, &saved);
            }
        }
    }

    /// Returns the parts of the records that are still needed when their segment is dropped.
    pub(crate) fn compact(&self, records: &[Vec<u8>]) -> Vec<Vec<u8>> {
        let unsent = self.unsent_recoveries();
        // Once it is sent and all older records are gone, an OK state needs no record.
        let is_current = |topic: &Str, id: &Str, version: StateVersion| {
            (version.level != Level::Ok || unsent.contains(&row_key(topic, id)))
                && self.states.version(topic, id) == Some(version)
        };
        records.iter().filter_map(|bytes| self.compact_record(bytes, is_current)).collect()
    }

    fn compact_record(
        &self,
        bytes: &[u8],
        is_current: impl Fn(&Str, &Str, StateVersion) -> bool,
    ) -> Option<Vec<u8>> {
        let is_needed = match Record::decode(bytes).ok()? {
            Record::Event { event, mut handlers, is_state } => {
                handlers.retain(|handler| self.dedup.is_waiting(&event, handler));
                let version = StateVersion::from_event(&event);
                let is_state = is_state && is_current(&event.topic, event.body.key(), version);
                let is_needed = is_state || !handlers.is_empty();
                return is_needed.then(|| encode(&Record::Event { event, handlers, is_state }));
            }
            Record::EventState(state) => is_current(&state.topic, &state.id, state.version()),
            Record::Done(queue, position) => self.dedup.done(queue) == position,
            Record::Collected(saved) => {
                self.handlers.open_window(&saved.handler_name()) == Some(saved.window_end)
            }
            Record::Report(report) => {
                self.group_messages.reporter().report(report.group_key()) == Some(&report)
                    || self.group_messages.doubt(report.group_key()) == Some(&report)
            }
            Record::Unreported(saved) => return self.compact_unreported(&saved),
            Record::Timers(timers) => return self.compact_unreported(&timers.into()),
            Record::Dropped(_)
            | Record::Forget
            | Record::Withdrawn(..)
            | Record::Expired(..)
            | Record::Unknown => false,
        };
        is_needed.then(|| bytes.to_vec())
    }

    fn compact_unreported(&self, saved: &SavedAlert) -> Option<Vec<u8>> {
        let current = self.group_messages.reporter().saved(&saved.handler_name(), &saved.id);
        let is_needed = saved.candidate.is_some() && current.candidate.is_some();
        is_needed.then(|| encode(&Record::unreported(current)))
    }
}
