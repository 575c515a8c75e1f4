//! Lets nodes show their work to an explanation, a preview or the history.

use model::Str;

use crate::JudgedValues;
use crate::graph::Out;
use crate::message::PointView;
use crate::task::UnseenNames;
use crate::trace::{Trace, Visit};

impl Out<'_> {
    pub(crate) fn note_judged(&self, point: PointView<'_>) {
        self.world.note_judged(self.info.id, point.group, point.time, point.fields);
    }

    pub(crate) fn note_recovered(&self, task: &Str, id: &Str, values: &dyn Fn() -> JudgedValues) {
        self.world.note_recovered(task, id, values);
    }

    /// Records which names a point has that a condition is about to test.
    #[inline]
    pub(crate) fn note_names(&mut self, point: PointView<'_>) {
        if self.info.unseen.is_some() {
            UnseenNames::note(&mut self.info.unseen, point);
        }
    }

    #[inline]
    pub(crate) fn trace(&mut self, note: impl FnOnce(&mut Trace, Visit)) {
        if let Some(trace) = &mut self.context.trace {
            note(trace, Visit { node: self.info.id, message: self.info.last_message() });
        }
    }
}
