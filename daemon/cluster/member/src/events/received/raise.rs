//! Brings the state of a received alert in line with its leases.
//!
//! Every member does that for itself. The time and the position of each event follow from the
//! copies and from the state before it, so members that have heard the same raise the same event.

use std::sync::Arc;

use alert::received::{RESOLVED, ReceivedAlert};
use alert::{Body, Event, Level, Position, Reading, Refreshed};
use model::{Duration, Time, same_text};
use rpc::FiringCopy;

use super::life_cycle::{Change, Marks};
use crate::Instant;
use crate::events::Events;

/// Completes the message of an alert that has ended without a resolve.
const LAPSED: &str = "no longer reported";

/// An alert without a state counts as the same as one with its level that another member has sent,
/// if that began at most this much earlier. Replicas differ in `startsAt`.
const SAME_START: Duration = Duration::from_secs(300);

const TICK: Duration = Duration(1);

impl Events {
    /// Takes the steps that are due for an alert, and sets its timer. See [`super::Table::trust`]
    /// for `has_heard`.
    pub(super) fn reconcile_received(&mut self, key: u64, has_heard: bool) {
        let now = Instant::from(self.now);
        if !self.order.may_report() {
            self.received.schedule(key, |_| now);
            return;
        }

        let trust = self.received.trust(has_heard);
        let mut state = self.received_state(key);
        let Some(leases) = self.received.get_mut(key) else { return };
        let body = state.as_ref().map(|state| &*state.body);
        leases.follow(self.now, body);
        if let Some(change) = leases.change(self.now, body, trust) {
            leases.note_news(now);
            self.change_level(key, state.as_deref(), change);
            state = self.received_state(key);
        }

        if let Some(state) = state.filter(|state| state.body.level != Level::Ok)
            && let Some(leases) = self.received.get_mut(key)
        {
            let copy = leases.get_or_add(state.body.level).copy.take();
            let has_new_texts = |copy: &Arc<FiringCopy>| {
                let (message, annotations) = state.body.newest_texts();
                !same_text(&copy.alert.message, message)
                    || !copy.alert.annotations.all().is_equal(annotations.all())
            };
            let copy = copy.filter(has_new_texts);
            if copy.is_some() {
                leases.note_news(now);
            }
            let marks = leases.marks(self.now, &state.body, trust);
            if copy.is_some() || marks != Marks::from_state(&state.body) {
                self.set_received_reading(key, &state, marks, copy.as_deref());
            }
        }
        self.received.schedule(key, |leases| leases.next_deadline(now));
    }

    fn change_level(&mut self, key: u64, state: Option<&Event>, change: Change) {
        let event = match (change, state) {
            (Change::Rise { copy, heard }, _) => {
                if let Some(lower) = state.filter(|state| state.body.level != Level::Ok)
                    && let Some(leases) = self.received.get_mut(key)
                {
                    // The alert gets these texts back if it drops to that level.
                    let lease = leases.get_or_add(lower.body.level);
                    lease.copy.get_or_insert_with(|| super::copy_of(lower));
                }
                self.rise(&copy, heard, state)
            }
            (Change::Drop { level, copy, at }, Some(state)) => {
                let alert = match copy {
                    Some(copy) => self.received.texts.share(&copy.alert),
                    None => ReceivedAlert::from_body(&state.body).at(level),
                };
                following(state, alert.body(at.max(after(state))))
            }
            (Change::Recover { at }, Some(state)) => {
                let alert = ReceivedAlert::from_body(&state.body);
                let message = format!("{RESOLVED}{}", alert.message).into();
                let body = Body { level: Level::Ok, message, ..alert.body(at.max(after(state))) };
                following(state, body)
            }
            (Change::Lapse, Some(state)) => {
                // Members differ in its time, so it takes the position after the state.
                let last = state.body.position;
                let body =
                    ReceivedAlert::from_body(&state.body).body(self.now.wall.max(after(state)));
                let body = Body { level: Level::Ok, position: last.next(last.time), ..body };
                following(state, body.ended(LAPSED))
            }
            (_, None) => unreachable!("only a firing state has a lease that can end"),
        };
        self.accept(event);
    }

    /// The event of a higher level. It has the time `startsAt`, unless the alert has changed since.
    fn rise(&mut self, copy: &FiringCopy, heard: Time, state: Option<&Event>) -> Event {
        let alert = self.received.texts.share(&copy.alert);
        // Two levels may begin at the same time, and not every member raises the lower one.
        let number = alert.level.number().into();
        let at =
            |time| Body { position: Position { number, ..Position::at(time) }, ..alert.body(time) };
        let heard = heard.truncate(Duration::from_secs(1));
        let body = at(copy.starts_at);

        if let Some(state) = state {
            let last = Position { round: 0, ..state.body.position };
            let is_later = last < body.position && state.body.time <= body.time;
            return following(state, if is_later { body } else { at(heard.max(after(state))) });
        }

        // The state may have been forgotten, while the positions of its deliveries are still known.
        let mut event = Event::new(copy.topic.clone(), Arc::new(body));
        let done = Position { round: 0, ..self.last_position(&event) };
        if event.body.position < done {
            event.body = Arc::new(at(heard.max(done.time.plus(TICK))));
        }
        event.same_change_from = Some(done.time.plus(TICK).min(copy.starts_at.minus(SAME_START)));
        event
    }

    /// Gives a firing state new marks, and the texts of a new copy. New texts alone aren't saved.
    fn set_received_reading(
        &mut self,
        key: u64,
        state: &Event,
        marks: Marks,
        copy: Option<&FiringCopy>,
    ) {
        let Some(mut row) = self.states.row(key.into()) else { return };
        let old = state.body.reading.as_deref();
        let mut reading = old.cloned().unwrap_or_else(|| Reading::from_body(&state.body));
        reading.time = self.now.wall.max(state.body.read_at());
        reading.level = marks.true_level;
        reading.lower_level = marks.lower_level;
        reading.stale_since = marks.stale_since;
        reading.valid_minutes = marks.valid_minutes;
        if let Some(copy) = copy {
            let alert = self.received.texts.share(&copy.alert);
            reading.message = alert.message;
            reading.annotations = alert.annotations;
        }
        let refreshed = if marks == Marks::from_state(&state.body) {
            Refreshed::Text
        } else {
            reading.changed_at = reading.changed_at.map(|at| at.plus(TICK)).max(Some(reading.time));
            Refreshed::TrueLevel
        };

        let reading = Arc::new(reading);
        row.state.reading = Some(Arc::clone(&reading));
        self.states.set_reading(&row, Arc::clone(&reading));
        self.reading_changed(&state.topic, &row.id, refreshed);

        let mut targets = self.handlers.with_publish_targets(&state.topic);
        targets.retain(|topic| *topic != state.topic);
        for topic in targets {
            let body = Body { reading: Some(Arc::clone(&reading)), ..Body::clone(&state.body) };
            if let Some(refreshed) = self.states.refresh(self.now.wall, &topic, &body) {
                self.reading_changed(&topic, &row.id, refreshed);
            }
        }
    }
}

/// The earliest time of the event that follows a state.
fn after(state: &Event) -> Time {
    state.body.time.max(state.body.position.time).plus(TICK)
}

/// The event that follows a state. If another member has sent its level since that state, that was
/// the same change, heard from another replica.
fn following(state: &Event, body: Body) -> Event {
    let last = &state.body;
    let began = if last.level == Level::Ok { body.time } else { last.time.minus(last.duration) };
    let body = Body { duration: body.time.since(began), ..body };
    // A higher level may have begun together with the state's.
    let is_worse = Level::Ok < last.level && last.level < body.level;
    let margin = if is_worse { Duration(0) } else { TICK };
    let same_change_from = Some(last.position.time.plus(margin));
    Event { same_change_from, ..Event::new(state.topic.clone(), Arc::new(body)) }
}
