//! Restores events from the journal, and compacts it.
//!
//! Compaction may reorder records. That is safe: the latest state of each event id wins, and
//! positions only move forward.

use std::collections::BTreeMap;

use alert::Level;
use model::wire::encode;
use notify::CollectedEvent;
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
        let mut collected = Vec::new();
        let mut reports = Vec::new();
        let mut unreported = BTreeMap::new();
        for bytes in journal {
            let mut state = None;
            match Record::decode(bytes)? {
                Record::Event { event, handlers, is_state } => {
                    let topic = &event.topic;
                    let body = &event.body;
                    state = is_state
                        .then(|| TopicState::new(topic, &body.id, body.position, event.state()));
                    pending.extend(handlers.into_iter().map(|handler| (event.clone(), handler)));
                }
                Record::EventState(stored) => state = Some(stored),
                Record::Done(queue, position) => positions.push((queue, position)),
                Record::Dropped(topic) => states.retain(|_, state| state.topic != topic),
                Record::Forget => {
                    pending.clear();
                    positions.clear();
                    withdrawn.clear();
                }
                Record::Withdrawn(topic, id, (first, last)) => {
                    let key = row_key(&topic, &id);
                    if states.get(&key).is_some_and(|state| state.position == last) {
                        states.remove(&key);
                    }
                    withdrawn.entry(key).or_default().push((pending.len(), first..=last));
                }
                Record::Collected(saved) => collected.push(saved),
                Record::Report(report) => reports.push(report),
                Record::Unreported(saved) => {
                    unreported.insert((saved.handler_name(), saved.id.clone()), saved);
                }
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
        for state in states.into_values() {
            self.states.restore(state);
        }
        self.restore_windows(collected);
        self.restore_reports(
            reports,
            unreported.into_values().filter(|saved| saved.candidate.is_some()),
        );
        for (index, (event, handler)) in pending.into_iter().enumerate() {
            let mut ranges =
                withdrawn.get(&row_key(&event.topic, &event.body.id)).into_iter().flatten();
            if !ranges.any(|(end, range)| index < *end && range.contains(&event.body.position)) {
                self.dedup.add(self.now.elapsed, &event, &handler, None, &self.order);
            }
        }
        Ok(())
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

    /// Returns the part of a record that is still needed when its segment is dropped.
    pub(crate) fn compact(&self, bytes: &[u8]) -> Option<Vec<u8>> {
        let is_needed = match Record::decode(bytes).ok()? {
            Record::Event { event, mut handlers, is_state } => {
                handlers.retain(|handler| self.dedup.is_waiting(&event, handler));
                let version = StateVersion::of(&event);
                let is_state = is_state && self.is_current(&event.topic, &event.body.id, version);
                let is_needed = is_state || !handlers.is_empty();
                return is_needed.then(|| encode(&Record::Event { event, handlers, is_state }));
            }
            Record::EventState(state) => self.is_current(&state.topic, &state.id, state.version()),
            Record::Done(queue, position) => self.dedup.done(queue) == position,
            Record::Collected(saved) => {
                self.handlers.open_window(&saved.handler_name()) == Some(saved.window_end)
            }
            Record::Report(report) => {
                self.group_messages.reporter().report(report.group_key()) == Some(&report)
            }
            Record::Unreported(saved) => {
                let current =
                    self.group_messages.reporter().saved(&saved.handler_name(), &saved.id);
                let is_needed = saved.candidate.is_some() && current.candidate.is_some();
                return is_needed.then(|| encode(&Record::Unreported(current)));
            }
            Record::Dropped(_) | Record::Forget | Record::Withdrawn(..) | Record::Unknown => false,
        };
        is_needed.then(|| bytes.to_vec())
    }

    /// True for the current state of an event id, unless it is OK. An OK state needs no record once
    /// all older records are gone.
    fn is_current(&self, topic: &str, id: &str, version: StateVersion) -> bool {
        version.level != Level::Ok && self.states.version(topic, id) == Some(version)
    }
}
