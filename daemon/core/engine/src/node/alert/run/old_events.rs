//! Each event of a rule on log lines is news, although it repeats a level. So such a rule also sends
//! its events from early in a long gap, up to a limit, and one more that stands for the rest.

use std::sync::Arc;

use alert::Body;

use super::Evaluator;
use super::event::send;
use crate::graph::Out;

/// The number of old events that a node sends one by one in each gap.
const MAX_SENT: usize = 100;

/// The events from early in the current gap that no topic has had.
#[derive(Default)]
pub(super) struct OldEvents {
    count: usize,
    /// The last one beyond the limit.
    last: Option<Body>,
}

impl Evaluator {
    /// Handles a repeat from early in a gap, which has its position. Returns false if it is dropped.
    pub(super) fn send_old_event(&mut self, body: &Arc<Body>, out: &mut Out<'_>) -> bool {
        let Some(old) = &mut self.old_events else { return false };
        old.count += 1;
        if old.count > MAX_SENT {
            return old.last.replace(Body::clone(body)).is_none();
        }
        self.topics().for_each(|topic| send(topic, body, out));
        true
    }

    /// Sends the last event beyond the limit, with the number of the others in its message.
    pub(super) fn end_old_events(&mut self, out: &mut Out<'_>) {
        let Some(old) = self.old_events.as_deref_mut() else { return };
        let OldEvents { count, last: Some(mut body) } = std::mem::take(old) else { return };
        let dropped = count - MAX_SENT - 1;
        if dropped > 0 {
            let message = &body.message;
            body.message = format!("{message} (and {dropped} more that were read too late)").into();
        }
        let body = Arc::new(body);
        self.topics().for_each(|topic| send(topic, &body, out));
    }
}
