//! What only a running task knows of its alerts: which are pending, and which have no data.

use alert::{CurrentAlert, EventOrigin};
use engine::PendingAlert;
use model::{Str, Time};
use notify::Selector;
use serde::{Deserialize, Serialize};

use super::Tasks;
use super::live::{LiveQuestion, TASKS_PER_QUESTION};
use super::workers::RunningTask;
use crate::system::clock;

/// Maximum number of alerts in a list.
const MAX_LISTED: usize = 10_000;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct LiveAlerts {
    /// Each with its task. Those that are due first come first.
    pub(crate) pending: Vec<(Str, PendingAlert)>,
    /// The task and the id of each alert that is on although its data has stopped, and since when.
    pub(crate) without_data: Vec<((Str, Str), Time)>,
    /// True if there are too many, or a member did not respond.
    pub(crate) is_incomplete: bool,
}

impl LiveAlerts {
    fn append(&mut self, other: Self) {
        self.pending.extend(other.pending);
        self.pending.sort_by(|(_, a), (_, b)| (a.due, &a.id).cmp(&(b.due, &b.id)));
        self.is_incomplete |= other.is_incomplete || self.pending.len() > MAX_LISTED;
        self.pending.truncate(MAX_LISTED);
        self.without_data.extend(other.without_data);
        self.without_data.truncate(MAX_LISTED);
    }
}

impl Tasks {
    /// Asks these tasks, wherever they run. The selector applies to pending alerts.
    pub(crate) async fn live_alerts(&self, ids: &[String], selector: &Selector) -> LiveAlerts {
        let mut all = self.live_alerts_here(ids, selector.clone()).await;
        for (other, ids) in self.members_to_ask(ids).await {
            for ids in ids.chunks(TASKS_PER_QUESTION) {
                let question = LiveQuestion::Alerts(ids.to_vec(), selector.clone());
                let Ok(list) = self.ask(&other, &question).await else {
                    all.is_incomplete = true;
                    break;
                };
                all.append(list);
            }
        }
        all
    }

    pub(super) async fn live_alerts_here(&self, ids: &[String], selector: Selector) -> LiveAlerts {
        let look = |running: &RunningTask| {
            let (task, now) = (running.task(), clock::now());
            (task.pending_alerts(now).collect::<Vec<_>>(), task.alerts_without_data(now))
        };
        let by_task = self.runner.look_at(ids, look).await;
        let mut matches = selector.matcher();
        let mut found = LiveAlerts::default();
        for (task, (pending, without_data)) in by_task {
            let selected = pending.into_iter().filter(|alert| matches(&as_current(&task, alert)));
            found.pending.extend(selected.map(|alert| (task.clone(), alert)));
            let with_task = |(id, since)| ((task.clone(), id), since);
            found.without_data.extend(without_data.into_iter().map(with_task));
        }
        let mut list = LiveAlerts::default();
        list.append(found);
        list
    }
}

/// The alert as if it were on. It has no message yet.
pub(crate) fn as_current(task: &Str, pending: &PendingAlert) -> CurrentAlert {
    let PendingAlert { id, level, since, topic, tags, .. } = pending.clone();
    let origin = EventOrigin { task: task.clone(), tags, ..EventOrigin::default() };
    let message = Str::default();
    CurrentAlert { topic, id, level, message, since, level_since: since, time: since, origin }
}
