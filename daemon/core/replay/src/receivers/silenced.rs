//! The events that silences and inhibition rules hold back from handlers without `notify`.
//! [`notify::release`] decides, as in a member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, HandlerName, Reading};
use model::{Str, Time};
use notify::{Handler, Muting, Release, ReleaseReason};

use super::{Notification, Receiver};

#[derive(Default)]
pub(super) struct HeldEvents(BTreeMap<(HandlerName, Str), Queue>);

/// The events of one alert for one handler.
struct Queue {
    handler: Arc<Handler>,
    /// Oldest first, each with the time of its arrival.
    events: Vec<(Arc<Event>, Time)>,
    /// The end of the silence that the events wait for.
    until: Option<Time>,
}

impl HeldEvents {
    /// Sends an event, unless a silence holds it back.
    pub(super) fn pass(
        &mut self,
        now: Time,
        muting: Muting<'_>,
        handler: Arc<Handler>,
        event: &Arc<Event>,
        sent: &mut Vec<Notification>,
    ) {
        let key = (handler.name(), event.body.key().clone());
        let new = || Queue { handler, events: Vec::new(), until: None };
        let mut queue = self.0.remove(&key).unwrap_or_else(new);
        queue.events.push((Arc::clone(event), now));
        queue.release(now, muting, sent);
        if queue.until.is_some() {
            self.0.insert(key, queue);
        }
    }

    /// Gives a reading to the last event of one alert for one handler, if that is held back.
    pub(super) fn refresh(
        &mut self,
        now: Time,
        muting: Muting<'_>,
        key: &(HandlerName, Str),
        reading: &Arc<Reading>,
        sent: &mut Vec<Notification>,
    ) {
        let Some(queue) = self.0.get_mut(key) else { return };
        let Some((event, _)) = queue.events.last_mut() else { return };
        let is_silenced = muting.holds(event, now);
        if let Some(refreshed) = notify::refresh_held(event, is_silenced, reading) {
            *event = Arc::new(refreshed);
            queue.release(now, muting, sent);
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Time> {
        self.0.values().filter_map(|queue| queue.until).min()
    }

    pub(super) fn handle_timeout(
        &mut self,
        now: Time,
        muting: Muting<'_>,
        sent: &mut Vec<Notification>,
    ) {
        self.0.retain(|_, queue| {
            queue.release(now, muting, sent);
            queue.until.is_some()
        });
    }
}

impl Queue {
    fn release(&mut self, now: Time, muting: Muting<'_>, sent: &mut Vec<Notification>) {
        self.until = None;
        loop {
            let events = self
                .events
                .iter()
                .map(|(event, since)| (event, muting.end_for(event, *since, now).map(since_epoch)));
            let Some(Release { event, reason, superseded }) =
                notify::release(since_epoch(now), events)
            else {
                return;
            };
            if let ReleaseReason::SilenceEnds(end)
            | ReleaseReason::LevelUnchanged(end)
            | ReleaseReason::Recovering(end) = reason
                && end > since_epoch(now)
            {
                self.events.retain(|(held, _)| !superseded.contains(&held.body.position));
                self.until = Some(Time(end.as_nanos() as i64));
                return;
            }
            let position = event.body.position;
            let index = self.events.iter().position(|(held, _)| held.body.position == position);
            self.events.drain(..=index.expect("the released event is one of the queue"));
            if !matches!(reason, ReleaseReason::LevelUnchanged(_) | ReleaseReason::Recovering(_)) {
                let receiver = Receiver::Handler(Arc::clone(&self.handler));
                sent.push(Notification { at: now, event, receiver });
            }
        }
    }
}

fn since_epoch(time: Time) -> Duration {
    Duration::from_nanos(time.0.try_into().unwrap_or_default())
}
