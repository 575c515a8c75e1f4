//! What only a running task knows of its alerts: which are pending, inhibited or without data.

use client::task::PendingAlert;
use dataplane::runner::workers::RunningTask;
use engine::{HeldAlert, Hold};
use model::{Str, Time};
use notify::Selector;
use platform::system::clock;
use serde::{Deserialize, Serialize};

use super::live::{self, LiveQuestion, TASKS_PER_QUESTION};
use crate::tasks::Tasks;

/// Maximum number of alerts in a list.
const MAX_LISTED: usize = 10_000;

#[derive(Default, Serialize, Deserialize)]
pub struct LiveAlerts {
    /// The pending alerts in the order in which they are due, then the inhibited ones.
    pub held: Vec<HeldAlert>,
    /// The task and the id of each alert that is firing although its data has stopped, and since
    /// when.
    pub without_data: Vec<((Str, Str), Time)>,
    /// True if there are too many alerts, or a member did not respond.
    pub is_incomplete: bool,
}

impl LiveAlerts {
    pub fn pending(&self) -> impl Iterator<Item = &HeldAlert> {
        self.held.iter().filter(|held| matches!(held.hold, Hold::Pending(_)))
    }

    fn append(&mut self, other: Self) {
        self.held.extend(other.held);
        self.held.sort_by(|a, b| (a.hold, &a.alert.id).cmp(&(b.hold, &b.alert.id)));
        self.is_incomplete |= other.is_incomplete || self.held.len() > MAX_LISTED;
        self.held.truncate(MAX_LISTED);
        self.without_data.extend(other.without_data);
        self.without_data.truncate(MAX_LISTED);
    }
}

/// Asks these tasks, wherever they run. The selector applies to held alerts.
pub async fn read(tasks: &Tasks, ids: &[String], selector: &Selector) -> LiveAlerts {
    let mut all = read_here(tasks, ids, selector.clone()).await;
    for (other, ids) in live::members_to_ask(tasks, ids).await {
        for ids in ids.chunks(TASKS_PER_QUESTION) {
            let question = LiveQuestion::Alerts(ids.to_vec(), selector.clone());
            let Ok(list) = live::ask_member(tasks, &other, &question).await else {
                all.is_incomplete = true;
                break;
            };
            all.append(list);
        }
    }
    all
}

pub async fn pending(tasks: &Tasks, id: &str) -> Vec<PendingAlert> {
    let live = read(tasks, &[id.to_owned()], &Selector::default()).await;
    let describe = |HeldAlert { alert, hold }| {
        let Hold::Pending(due) = hold else { return None };
        Some(PendingAlert { id: alert.id.to_string(), level: alert.level, due: due.to_string() })
    };
    live.held.into_iter().filter_map(describe).collect()
}

pub(super) async fn read_here(tasks: &Tasks, ids: &[String], selector: Selector) -> LiveAlerts {
    let look = |running: &RunningTask| {
        let task = running.task();
        let now = clock::now();
        (task.held_alerts(now).collect::<Vec<_>>(), task.alerts_without_data(now))
    };
    let by_task = tasks.runner.look_at(ids, look).await;
    let mut matches = selector.matcher();
    let mut found = LiveAlerts::default();
    for (task, (held, without_data)) in by_task {
        found.held.extend(held.into_iter().filter(|held| matches(&held.alert)));
        let with_task = |(id, since)| ((task.clone(), id), since);
        found.without_data.extend(without_data.into_iter().map(with_task));
    }
    let mut list = LiveAlerts::default();
    list.append(found);
    list
}
