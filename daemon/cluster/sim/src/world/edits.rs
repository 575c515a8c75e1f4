//! Edits of tasks. The definition of a task is the number of its version; see [`rules::plan`].
//!
//! This does what `dataplane::runner::after_edit` does in the daemon.

use std::collections::BTreeMap;

use alert::Source;
use engine::{AlertOutline, Plan, Task};
use member::{AlertTopics, Command, Ending, Input, OutOfReach, TaskEdit};
use model::Str;
use replica::{State, Stop};
use rpc::RegisterKey;

use super::World;
use crate::rules;

impl World {
    /// Returns the command that defines the next version of all tasks.
    pub(crate) fn next_version(&mut self) -> Command {
        let has_inline = self.settings.task_members > 0;
        let data = self.data_mut();
        let plan = rules::plan(data.plans.len() as u64 + 1, has_inline);
        let plans = data.tasks.iter().map(|id| (id.clone(), plan.clone())).collect();
        self.add_version(plans)
    }

    /// Returns the command that gives the tasks these plans.
    pub(super) fn add_version(&mut self, plans: BTreeMap<Str, Plan>) -> Command {
        let now = self.now;
        let data = self.data_mut();
        let version = data.plans.len() as u64 + 1;
        data.plans.insert(version, (plans, now));
        let define = |id: &Str| (RegisterKey::task(id), Some(version.to_string().into()));
        Command::Share(data.tasks.iter().map(define).collect())
    }

    /// Returns the register that gives one task this plan, or deletes it.
    pub(crate) fn task_register(
        &mut self,
        id: &Str,
        plan: Option<Plan>,
    ) -> (RegisterKey, Option<Str>) {
        let now = self.now;
        let plans = &mut self.data_mut().plans;
        let version = plan.map(|plan| {
            let version = plans.len() as u64 + 1;
            plans.insert(version, ([(id.clone(), plan)].into(), now));
            version.to_string().into()
        });
        (RegisterKey::task(id), version)
    }

    /// Ends the alerts of a task that has stopped, if that is because it was deleted.
    pub(super) fn end_alerts_if_deleted(&mut self, n: usize, id: &Str, task: &Task) {
        let Some(member) = &self.machines[n].member else { return };
        let register = member.registers().state(&RegisterKey::task(id));
        if register.is_none_or(|register| register.value.is_some()) {
            return;
        }
        let alerts = member.firing_alerts(|alert| alert.origin.task == *id).into_iter();
        let ending = Ending {
            alerts: alerts
                .map(|alert| (alert.topic, alert.id, Some(alert.origin.source)))
                .collect(),
            inline: task.handlers().into_iter().collect(),
            reason: Ending::task_change(id, "was deleted"),
        };
        self.input(n, Input::EndAlerts(ending));
        self.input(n, Input::TaskStopped { id: id.clone(), deleted: true });
    }

    /// Restarts a task with another version, which gets its state, its points and its alerts.
    pub(super) fn edit_task(&mut self, n: usize, id: &Str, version: u64) {
        self.run_task(n, id);
        let Some(old) = self.stop_task(n, id, Stop::Restart) else { return };
        let compiled = self.compile_task(n, id, version);
        let inline: BTreeMap<_, _> = old.task().handlers().into_iter().collect();
        let new_inline: BTreeMap<_, _> = rules::start(&compiled).handlers().into_iter().collect();
        let topics = |inline: &BTreeMap<Str, _>,
                      AlertOutline { node, topic, category, inhibits }| {
            let source = Source::for_node(None, id, &node);
            AlertTopics {
                is_anonymous: inline.contains_key(source.name()),
                source,
                named: topic,
                category,
                inhibits,
            }
        };
        let successors = compiled.plan.alert_successors(&old.compiled().plan).into_iter();
        let alerts = successors
            .map(|(old, new)| (topics(&inline, old), new.map(|new| topics(&new_inline, new))))
            .collect();
        let out_of_reach = OutOfReach::new(compiled.plan.out_of_reach(&old.compiled().plan));
        self.input(
            n,
            Input::TaskEdited(TaskEdit { id: id.clone(), version, inline, alerts, out_of_reach }),
        );
        let old_compiled = old.compiled().clone();
        let (state, waiting) = old.into_parts();
        let state = state.or_else(|| self.restore(n, &old_compiled));
        let now = self.moment(n).wall;
        let inherited = state.map(|old| State::inherit(rules::start(&compiled), &old, now));
        self.start_task(n, compiled, inherited);
        for points in waiting {
            self.task_mut(n, id).replica.handle_points(points);
        }
    }
}
