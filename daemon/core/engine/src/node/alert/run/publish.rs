//! Decides what the topics are told after an alert has advanced: an event, a refresh, or nothing.
//!
//! `.stateChangesOnly()`, flapping, `.noRecoveries()` and inhibitors can each hold back an event.
//! They don't change the alert's phase, so its level can differ from the published one.

use std::sync::Arc;

use alert::{Body, Level};
use model::Time;

use super::life_cycle::Phase;
use super::refresh::LastText;
use super::{Evaluator, Subject};
use crate::effect::Effect;
use crate::graph::{Out, Sending};
use crate::message::PointView;
use crate::node::alert::level_tracker::LevelChange;
use crate::node::alert::states::AlertState;
use crate::task::DropReason;

impl Evaluator {
    /// Updates the topics after `change`. Returns the event if its data is to be forwarded.
    pub(super) fn publish(
        &mut self,
        state: &mut AlertState,
        change: LevelChange,
        subject: Subject<'_>,
        time: Time,
        out: &mut Out<'_>,
    ) -> Option<Arc<Body>> {
        if let Some(event) = self.fire_if_due(state, change, subject, time, out) {
            return Some(event);
        }

        // The topic must learn of a recovery even if no handler is to send it.
        if state.tracker.recovery_is_unpublished() {
            let body = self.body(state, state.tracker.duration(time), subject, out);
            self.raise(Body { quiet: true, ..body }, out);
            state.tracker.mark_published(self.alert.no_recoveries);
        }
        if !subject.is_late {
            self.refresh(state, subject, time, out);
        }
        None
    }

    /// Raises the event for a step of the alert's history, unless something suppresses it.
    fn fire_if_due(
        &mut self,
        state: &mut AlertState,
        change: LevelChange,
        subject: Subject<'_>,
        time: Time,
        out: &mut Out<'_>,
    ) -> Option<Arc<Body>> {
        let level = change.level;
        let published = state.tracker.published();
        let fires = if subject.batch.is_some() {
            change.fires_on_batch()
        } else {
            change.fires_on_stream()
        };
        let is_due = fires || (state.tracker.holds_back(change) && !self.is_inhibited(state));
        // While `keepFor` holds a level, repeats and events that an inhibitor has held back wait
        // until the condition is true again.
        let is_recovering = state.phase() == Phase::Recovering;
        if !is_due || (is_recovering && level >= published) {
            return None;
        }

        // Each member sees an inhibition end at another point. So an event that was inhibited keeps
        // its time in the history, and with that its position, which is the same on all members.
        let was_inhibited = !fires && level != published && self.rules.flapping.is_none();
        let (duration, inhibited_at) = if was_inhibited {
            (state.tracker.duration(time), Some(state.tracker.last()))
        } else {
            (state.tracker.fire(change, time), None)
        };
        state.last_text = LastText::new(time, state.true_level());
        self.inhibit(state, level != Level::Ok);
        // If it never was true again, no one has heard of the alert that now ends.
        let was_never_sent = self.keeping.is_some() && published == Level::Ok;
        if level == Level::Ok && (self.alert.no_recoveries || was_never_sent) {
            return None;
        }
        let body = self.body(state, duration, subject, out);
        let quiet = self.is_inhibited(state);
        let count_interval = self.count_interval.filter(|_| level != published);
        let body = Body { quiet, count_interval, ..body };
        Some(self.fire(state, body, inhibited_at, subject.point, out))
    }

    /// Raises an event. An inhibited (`quiet`) one reaches only the history.
    fn fire(
        &mut self,
        state: &mut AlertState,
        body: Body,
        inhibited_at: Option<Time>,
        point: PointView<'_>,
        out: &mut Out<'_>,
    ) -> Arc<Body> {
        if body.quiet {
            self.inhibited += 1;
            if let Some(topic) = self.named().or(self.anonymous()).cloned() {
                out.effect(Effect::Inhibited { topic, body: Arc::new(body.clone()) });
            }
            return Arc::new(body);
        }
        if self.withheld.is_none() {
            self.triggered[body.level as usize] += 1;
        }
        let is_repeat = state.tracker.has_sent(body.level) && body.level != Level::Ok;
        state.tracker.mark_published(true);
        if is_repeat && out.has_passed_before() {
            return Arc::new(body);
        }
        let time = inhibited_at.unwrap_or(body.time);
        if is_repeat && out.sending() == Sending::Changes {
            // The event uses up its position, so that the later ones are the same on a member that
            // sends it.
            let position = self.next_position(&body.id, time, out);
            let body = Arc::new(Body { position, ..body });
            if !self.topics().any(|topic| self.has_passed(topic, &body.id, position, out))
                && !self.send_old_event(&body, out)
            {
                out.count_dropped(DropReason::Past, point);
            }
            return body;
        }
        self.raise_at(time, body, out)
    }
}
