//! Lets nodes show their work to an explanation or a preview.

use crate::graph::Out;
use crate::message::PointView;
use crate::trace::{Trace, Visit};

impl Out<'_> {
    pub(crate) fn note_judged(&self, point: PointView<'_>) {
        self.world.note_judged(self.info.id, point.group, point.time, point.fields);
    }

    #[inline]
    pub(crate) fn trace(&mut self, note: impl FnOnce(&mut Trace, Visit)) {
        if let Some(trace) = &mut self.context.trace {
            note(trace, Visit { node: self.info.id, message: self.info.last_message() });
        }
    }
}
