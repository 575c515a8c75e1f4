//! How much history a task needs, and until when it cannot alert if it has got less.

use model::{Duration, Time};

use super::Task;

/// A wait for history is reported only if it is longer than this. A shorter one is over before
/// anyone could act on it.
const LONG_WAIT: Duration = Duration::from_secs(900);

impl Task {
    /// The history that the nodes without state need. It is huge if the script does not tell.
    pub fn lookback(&self) -> Duration {
        self.lookbacks().max().unwrap_or_default()
    }

    /// The part of [`Task::lookback`] that is worth reading. `usual` is always allowed.
    pub fn limited_lookback(&self, usual: Duration) -> Duration {
        let limited = self.lookbacks().map(|lookback| self.plan.limit_lookback(lookback, usual));
        limited.max().unwrap_or_default()
    }

    fn lookbacks(&self) -> impl Iterator<Item = Duration> {
        // The results of an agent come at any time, so they could not be told from live ones.
        let needed = if self.plan.agents().is_empty() { self.plan.lookbacks() } else { Vec::new() };
        let nodes = needed.into_iter().zip(&self.graph.slots);
        nodes.filter(|(_, slot)| slot.info.is_empty).map(|(lookback, _)| lookback)
    }

    /// The wall-clock time at which the task got its first point.
    pub fn first_input(&self) -> Option<Time> {
        self.first_input
    }

    /// Notes that the nodes without state get no points from before this time. Call it before
    /// [`Task::take_past_points`].
    pub fn lack_points_before(&mut self, since: Time, now: Time) {
        let empty = self.graph.slots.iter().filter(|slot| slot.info.is_empty);
        self.input_since.extend(empty.map(|slot| (slot.info.id, since)));
        if self.cannot_alert_until(now).is_none() {
            self.input_since.clear();
        }
    }

    /// Notes that the nodes without state have had all points of their history, even if there were
    /// few or none. A window then lacks nothing that an earlier run of the task had, so its alerts
    /// don't wait until it's full. Call it before [`Task::take_past_points`], for both tasks.
    pub fn note_whole_history(&mut self) {
        let empty = self.graph.slots.iter_mut().filter(|slot| slot.info.is_empty);
        empty.for_each(|slot| slot.node.note_whole_history());
    }

    /// The minute until which an alert lacks the history that it needs, if that is a long wait.
    pub fn cannot_alert_until(&self, now: Time) -> Option<Time> {
        if self.input_since.is_empty() {
            return None;
        }
        let ready = self.plan.alerts_ready(|id| self.input_since.get(&id).copied())?;
        (ready.since(now) > LONG_WAIT).then(|| ready.round(Duration::from_secs(60)))
    }
}
