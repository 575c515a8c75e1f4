//! While a task reads its history, it sends nothing. Afterwards it sends the levels that are new.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{Body, Level, Position, Reading};
use model::Str;

use super::event::send;
use super::{AlertNode, Evaluator};
use crate::graph::{Out, Sending};
use crate::message::{Message, MessageRef};

/// The last event of each id, with the data that was passed on for it.
#[derive(Default)]
pub(super) struct Withheld(BTreeMap<Str, (Arc<Body>, Option<Message>)>);

impl Withheld {
    pub(super) fn add(&mut self, event: &Arc<Body>) {
        self.0.insert(event.id.clone(), (Arc::clone(event), None));
    }

    pub(super) fn take_from(&mut self, other: &mut Self, id: &str) {
        self.0.extend(other.0.remove_entry(id));
    }

    pub(super) fn refresh(&mut self, id: &str, reading: Arc<Reading>) {
        if let Some((event, _)) = self.0.get_mut(id) {
            Arc::make_mut(event).reading = Some(reading);
        }
    }
}

impl AlertNode {
    /// Starts or stops withholding events. See [`crate::Task::set_sending`].
    pub(crate) fn sending_changed(&mut self, out: &mut Out<'_>) {
        self.evaluator.end_old_events(out);
        if out.sending() == Sending::Nothing {
            self.evaluator.withheld.get_or_insert_default();
        } else if let Some(withheld) = self.evaluator.withheld.take() {
            self.evaluator.send_changes(&withheld, out);
            self.register_inhibitions();
        }
    }
}

impl Evaluator {
    pub(super) fn withhold_data(&mut self, id: &str, message: MessageRef<'_>) {
        if !self.stateless_children.is_empty()
            && let Some(withheld) = &mut self.withheld
            && let Some((_, data)) = withheld.0.get_mut(id)
        {
            data.get_or_insert_with(|| message.owned());
        }
    }

    /// Sends each event to the topics that have another level. Its data is then passed on again,
    /// because outputs such as `influxDBOut` have ignored it.
    fn send_changes(&self, withheld: &Withheld, out: &mut Out<'_>) {
        for (body, data) in withheld.0.values() {
            let mut is_change = self.topics().next().is_none() && body.level != Level::Ok;
            for topic in self.topics() {
                let level =
                    self.topic_state(topic, &body.id, out).map_or(Level::Ok, |state| state.level);
                if level != body.level
                    && !self.has_passed(topic, &body.id, Position::at(body.time), out)
                {
                    send(topic, body, out);
                    is_change = true;
                }
            }
            if is_change && let Some(data) = data {
                out.repeat_for(&self.stateless_children, data);
            }
        }
    }
}
