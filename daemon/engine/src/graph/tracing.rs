//! Lets nodes add to the trace of a task, if it has one.

use crate::graph::Out;
use crate::trace::{Trace, Visit};

impl Out<'_> {
    #[inline]
    pub(crate) fn trace(&mut self, note: impl FnOnce(&mut Trace, Visit)) {
        if let Some(trace) = &mut self.context.trace {
            note(trace, Visit { node: self.info.id, message: self.info.last_message() });
        }
    }
}
