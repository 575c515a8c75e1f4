//! The messages that wait for a node while it waits for a response.

use std::collections::VecDeque;

use crate::message::Message;
use crate::size::Measurement;
use crate::snapshot::codec::Codec as _;

#[derive(Default)]
#[expect(clippy::box_collection, reason = "most nodes never make a request")]
pub(crate) struct Inbox(Option<Box<VecDeque<Message>>>);

impl Inbox {
    pub(crate) fn push(&mut self, message: Message) {
        self.0.get_or_insert_default().push_back(message);
    }

    pub(crate) fn pop(&mut self) -> Option<Message> {
        self.0.as_mut()?.pop_front()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |messages| messages.len())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn measure(&self, measurement: &mut Measurement) {
        self.0.measure(measurement);
    }
}
