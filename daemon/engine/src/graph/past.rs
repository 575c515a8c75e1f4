//! Emits messages about a time that has passed.

use super::{Out, Sending, deliver};
use crate::message::Message;

impl Out<'_> {
    /// Runs `emit` with [`Sending::Changes`], so that alerts send only the changes of level that no
    /// member has sent yet.
    pub(crate) fn with_only_changes(&mut self, emit: impl FnOnce(&mut Self)) {
        let sending = std::mem::replace(&mut self.context.sending, Sending::Changes);
        emit(self);
        self.context.sending = sending;
    }

    /// Gives some children a message again.
    pub(crate) fn repeat_for(&mut self, children: &[usize], message: &Message) {
        for link in self.info.children.iter().filter(|link| children.contains(&link.node)) {
            self.context.input = link.input;
            let slots = &mut self.tail[link.node - self.info.id - 1..];
            deliver(slots, message.borrowed(), self.context, self.world);
        }
    }
}
