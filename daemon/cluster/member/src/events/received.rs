//! The alerts that Prometheus and similar senders post. `RECEIVED.md` explains the design.
//!
//! Each copy of an alert renews or resolves a lease. Members share their leases, and each one raises
//! the events that follow from them. Leases are never written to disk.

mod lease;
mod life_cycle;
mod raise;
mod table;

use std::sync::Arc;
use std::time::Duration;

use alert::received::{PostedAlert, ReceivedAlert};
use alert::{Event, Level};
use model::{Str, Time};
use rpc::{FiringCopy, LeaseRow};

use super::state_index::row_key;
use super::{Effect, Events};
use crate::Instant;
use crate::error::NotReceived;
use crate::view::ReceivedView;
use life_cycle::Marks;
pub(super) use table::Table;
pub(crate) use table::{MAX_TOPICS, Reach};

/// A `startsAt` that lies further in the future is replaced by the time of arrival.
const MAX_AHEAD: model::Duration = model::Duration::from_secs(10);

impl Events {
    /// Takes the copies that a sender has posted to this member.
    pub(crate) fn receive(
        &mut self,
        topic: &Str,
        alerts: Vec<PostedAlert>,
    ) -> Result<(), NotReceived> {
        let topic = self.received.topic(topic).ok_or(NotReceived::TooManyTopics)?;
        self.received.note_heard(self.now.into());
        let mut keys = Vec::with_capacity(alerts.len());
        let mut room = self.states.topics().room(&topic);
        let mut refused = 0;
        for PostedAlert { alert, starts_at, ends_at } in alerts {
            let key = row_key(&topic, &alert.id) as u64;
            let leases = self.received.get_mut(key);
            let lease = leases.as_ref().and_then(|leases| leases.get(alert.level));
            let is_end = |end: &Time| {
                lease.map_or(*end <= self.now.wall, |lease| lease.is_ended_by(self.now, *end))
            };
            if let Some(end) = ends_at.filter(is_end) {
                // Prometheus repeats a resolve for 15 minutes, so the alert has usually ended.
                let is_known = lease.is_some();
                let Some(leases) = leases.filter(|_| is_known) else { continue };
                leases.get_or_add(alert.level).resolve(self.now, end);
            } else if self.admit_received(key, &alert, &mut room) {
                let arrival = self.now.wall.truncate(model::Duration::from_secs(1));
                let starts_at = starts_at.filter(|start| *start <= self.now.wall.plus(MAX_AHEAD));
                let starts_at = starts_at.unwrap_or(arrival);
                let lease = self.received.put(key, &alert).get_or_add(alert.level);
                let copy = FiringCopy { topic: topic.clone(), alert, starts_at };
                lease.renew(self.now, ends_at, Arc::new(copy));
            } else {
                refused += 1;
                continue;
            }
            keys.push(key);
        }
        self.heard_of(keys, None);
        self.counters.received_refused += refused as u64;
        if refused == 0 { Ok(()) } else { Err(NotReceived::TooManyAlerts(refused)) }
    }

    /// Takes the leases of another member.
    pub(crate) fn merge_leases(&mut self, from: model::MemberId, rows: Vec<LeaseRow>) {
        let now = Instant::from(self.now);
        self.received.note_heard(now);
        let mut keys = Vec::with_capacity(rows.len());
        for row in rows.into_iter().filter(|row| row.level != Level::Ok) {
            let key = row.key;
            let leases = match &row.copy {
                Some(copy) => {
                    let FiringCopy { topic, alert, .. } = &**copy;
                    let mut room = self.states.topics().room(topic);
                    let is_valid =
                        row_key(topic, &alert.id) == key.into() && alert.level == row.level;
                    let is_admitted = is_valid && self.admit_received(key, alert, &mut room);
                    is_admitted.then(|| self.received.put(key, alert))
                }
                // Without the alert's state, this member gets it from the next sync.
                None => self.received.get_mut(key),
            };
            if leases.is_some_and(|leases| leases.get_or_add(row.level).merge(now, row)) {
                keys.push(key);
            }
        }
        self.heard_of(keys, Some(from));
    }

    /// The rows of an alert's leases, for another member.
    pub(crate) fn lease_rows(&self, key: u64) -> Vec<LeaseRow> {
        let now = Instant::from(self.now);
        let Some(leases) = self.received.get(key) else { return Vec::new() };
        let mut rows: Vec<_> = leases.iter().filter_map(|lease| lease.row(now, key)).collect();
        if leases.has_news(now)
            && let Some(state) = self.received_state(key)
            && let Some(row) = rows.iter_mut().find(|row| row.level == state.body.level)
        {
            row.copy.get_or_insert_with(|| copy_of(&state));
        }
        rows
    }

    /// See [`Table::set_reach`].
    pub(crate) fn set_reach(&mut self, reach: Reach) {
        let is_current = self.order.may_report();
        self.received.set_reach(self.now.into(), if is_current { reach } else { Reach::Minority });
    }

    pub(super) fn received_timeout(&self) -> Option<Duration> {
        self.received.timeout().filter(|_| self.order.may_report())
    }

    pub(super) fn check_received(&mut self) {
        if self.order.may_report() {
            for key in self.received.take_due(self.now.into()) {
                self.reconcile_received(key, false);
            }
        }
    }

    /// Call this when the state of an ID has changed or is gone, whatever has raised it.
    pub(super) fn follow_received(&mut self, topic: &str, id: &str, state: Option<&Event>) {
        let key = row_key(topic, id) as u64;
        let body = state.map(|state| &*state.body);
        let is_own = |state: &&Event| {
            state.body.source.is_received() && state.hops == 0 && state.body.level != Level::Ok
        };
        if let Some(own) = state.filter(is_own) {
            self.received.put(key, &ReceivedAlert::from_body(&own.body));
            if own.body.is_watchdog() {
                self.received.watchdogs.insert(key);
            }
        }
        let Some(leases) = self.received.get_mut(key) else { return };
        leases.follow(self.now, body);
        // The marks stay as they are. Members that disagree would change them back and forth.
        let now = Instant::from(self.now);
        self.received.schedule(key, |leases| leases.check_at.min(leases.next_deadline(now)));
    }

    /// Gives the restored states their leases.
    pub(super) fn restore_received(&mut self) {
        let keys: Vec<_> = self.states.index().hashes_from(0, false).map(|(key, _)| key).collect();
        for key in keys {
            if let Some(state) = self.received_state(key as u64) {
                self.follow_received(&state.topic, state.body.key(), Some(&state));
            }
        }
    }

    /// The received alerts that are firing, in no particular order.
    pub(crate) fn received_alerts(&self) -> impl Iterator<Item = ReceivedView> {
        self.received.iter().filter_map(|(key, _)| self.received_view(key))
    }

    pub(crate) fn received_alert(&self, topic: &str, id: &str) -> Option<ReceivedView> {
        self.received_view(row_key(topic, id) as u64)
    }

    pub(crate) fn watchdogs(&self) -> impl Iterator<Item = ReceivedView> {
        self.received.watchdogs.iter().filter_map(|key| self.received_view(*key))
    }

    fn received_view(&self, key: u64) -> Option<ReceivedView> {
        let state = self.received_state(key).filter(|state| state.body.level != Level::Ok)?;
        let leases = self.received.get(key)?;
        let content = ReceivedAlert::from_body(&state.body);
        let end = leases.iter().map(lease::Lease::end).max()?;
        let left = end.since(self.now.into()).max(Duration::from_secs(1));
        let left = model::Duration(left.as_nanos().try_into().unwrap_or(i64::MAX));
        // The mark may come from a member that was isolated.
        let is_renewed = leases.get(content.level).is_some_and(|own| own.expires > self.now.into());
        Some(ReceivedView {
            alert: self.states.topics().alert(&state.topic, state.body.key())?,
            annotations: content.posted_annotations(),
            generator_url: content.generator_url(),
            updated_at: leases.iter().map(|lease| lease.stamp).fold(state.body.time, Time::max),
            ends_at: self.now.wall.plus(left),
            stale_since: Marks::from_state(&state.body).stale_since.filter(|_| !is_renewed),
        })
    }

    /// False if the alert is new and there is no room for it, or if a task's alert has its ID.
    /// `room` counts down the states that its topic can still store.
    fn admit_received(&self, key: u64, alert: &ReceivedAlert, room: &mut usize) -> bool {
        if self.received.get(key).is_some() {
            return true;
        }
        let is_taken = self
            .received_state(key)
            .is_some_and(|state| state.body.level != Level::Ok && !state.body.source.is_received());
        let is_admitted = !is_taken && *room > 0 && self.received.has_room_for(alert);
        *room -= usize::from(is_admitted);
        is_admitted
    }

    /// Acts on changed leases, and passes them on. The member that has sent them may not reach all
    /// others.
    fn heard_of(&mut self, mut keys: Vec<u64>, from: Option<model::MemberId>) {
        keys.dedup();
        // A handler without `notify` would send a symptom at once.
        if keys.len() > 1 && self.order.inhibition_rules.rules().next().is_some() {
            keys.sort_by_cached_key(|key| !self.is_new_cause(*key));
        }
        for key in &keys {
            self.reconcile_received(*key, true);
        }
        for peer in self.order.peers().filter(|peer| Some(*peer) != from) {
            self.effects.push_back(Effect::PushLeases(peer, keys.clone()));
        }
    }

    /// True if an alert is about to rise to a level at which it may inhibit others.
    fn is_new_cause(&self, key: u64) -> bool {
        let level = self.received_state(key).map_or(Level::Ok, |state| state.body.level);
        let highest = self.received.get(key).and_then(|leases| leases.iter().next());
        let copy =
            highest.filter(|lease| lease.level > level).and_then(|lease| lease.copy.as_ref());
        copy.is_some_and(|copy| {
            let event = copy.alert.event(copy.topic.clone(), copy.starts_at);
            self.order.inhibition_rules.is_cause(&event)
        })
    }

    fn received_state(&self, key: u64) -> Option<Arc<Event>> {
        let (topic, id, _) = self.states.index().row(key.into())?;
        self.states.last_event(topic, id)
    }
}

/// The copy that has raised a firing state, with its newest texts.
fn copy_of(state: &Event) -> Arc<FiringCopy> {
    let alert = ReceivedAlert::from_body(&state.body);
    Arc::new(FiringCopy { topic: state.topic.clone(), alert, starts_at: state.body.time })
}
