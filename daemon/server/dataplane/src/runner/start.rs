//! Starts a task: finds its state, gives it to a worker, and connects it to its points.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use engine::Task;
use member::{Input, Member, NextSource, TaskStarted};
use model::Str;
use parking_lot::Mutex;
use platform::system::clock;
use replica::{CompiledTask, Replica, State};
use tokio::task::block_in_place;

use super::compile::start_task;
use super::copy_state::Supplying;
use super::disabled::InterruptedTask;
use super::workers::{Job, RunningTask};
use super::{Occasion, Runner, TaskHandle, inline_handlers};
use crate::definition::{TaskDefinition, TaskError, TaskResult};
use crate::input::ingest::Target;
use crate::output::history_recorder::chronograf;

impl Runner {
    /// Starts or restarts a task. A restart loses neither state nor points, which wait in the
    /// task's queue. `replaced` is the definition that it last ran with, if that was another one.
    ///
    /// # Errors
    /// As [`Self::build`], or [`TaskError::Failed`] if this member is shutting down. A task that
    /// was running is then stopped, and its waiting points are dropped.
    pub async fn run(
        self: &Arc<Self>,
        task: &TaskDefinition,
        replaced: Option<&TaskDefinition>,
        occasion: Occasion,
    ) -> TaskResult {
        let interrupted = match self.interrupt(&task.id).await {
            None => self.take_disabled(&task.id).await,
            running => running,
        };
        if let Some(old) = replaced {
            self.carry_alerts_over(old, task);
        }
        let old = interrupted.as_ref().map(|old| old.handle.clone());
        let started = self.start(task, interrupted, replaced, occasion).await;
        if started.is_err()
            && let Some(old) = old
        {
            self.drop_points(&old);
        }
        started
    }

    async fn start(
        self: &Arc<Self>,
        definition: &TaskDefinition,
        interrupted: Option<InterruptedTask>,
        replaced: Option<&TaskDefinition>,
        occasion: Occasion,
    ) -> TaskResult {
        let version = definition.version();
        let name = Str::from(definition.id.as_str());
        let look = move |member: &Member| {
            (member.id(), matches!(member.next_source(&name, &[]), NextSource::Nobody))
        };
        let stopping = |_| TaskError::Failed("this member is shutting down".into());
        let (member, has_no_source) = self.member.look(look).await.map_err(stopping)?;
        // A task is alone if no other member can have a state for it.
        let is_alone = (has_no_source && !self.ingest.write_log.read().contact.is_answered())
            || self.reads_statistics(definition);

        let compiled = Arc::new(self.compile(definition, member)?);
        let id = compiled.settings.task_id.clone();
        let mut task = start_task(&compiled.plan, &compiled.settings)?;
        if matches!(occasion, Occasion::AfterCrash) {
            // The points of the history may have caused the crash, so they are not read again.
            task.take_past_points(None);
            task.forgo_last_values();
        }

        // A task that restarts keeps its key and its queue, and so the points that are waiting.
        let key = interrupted.as_ref().map_or_else(|| self.new_key(), |old| old.handle.key);
        let queue = interrupted.as_ref().map_or_else(Arc::default, |old| old.handle.queue.clone());
        let handle = Arc::new(TaskHandle {
            key,
            start: self.next_start.fetch_add(1, Ordering::Relaxed),
            worker: self.workers[self.worker_index(key)].clone(),
            queue: queue.clone(),
            compiled: compiled.clone(),
            reloads: definition.reloads,
            agents: Mutex::default(),
        });

        let inline = inline_handlers(&task, definition);
        let default_ids = task.default_ids();
        let inherited =
            block_in_place(|| self.inherit(definition, &compiled, interrupted, replaced));
        let has_inherited = inherited.is_some();
        // A state that is copied from another member may lack any write that is logged from now on.
        // So writes wait until the task is connected.
        let held_writes = (!is_alone).then(|| self.ingest.hold_writes());
        let replica = self.replica(&compiled, task, inherited, is_alone, &occasion);

        let has_state = has_inherited || is_alone;
        let phase = if has_state { Supplying::Running } else { occasion.into() };
        let supplier = self.supplier(handle.clone(), phase);
        let mut running = RunningTask::new(key, replica, queue.clone(), supplier);
        running.start = handle.start;
        running.version = version;
        running.is_saved.set(!has_inherited);
        running.writes_history =
            self.context.history_influxdb && !compiled.plan.writes_to(chronograf::DATABASE);
        let progress = running.replica.progress();
        let worker = handle.worker.clone();
        if has_state {
            running.agents = block_in_place(|| self.start_agents(&handle));
        }

        self.member.tell(Input::TaskStarted(TaskStarted {
            id,
            inline,
            version,
            progress,
            default_ids,
        }));
        // Once the task has asked another member for its state, that member must find it here.
        let mut handles = self.handles.lock();
        worker.give(Job::Start(Box::new(running)));
        self.ingest.connect(
            key,
            &compiled.settings.dbrps,
            &compiled.plan.wanted(),
            Target { inbox: worker.inbox(&compiled.plan), queue },
        );
        drop(held_writes);
        handles.insert(definition.id.clone(), handle);
        drop(handles);
        if has_inherited && self.context.saves_while_running {
            tokio::spawn(self.clone().save_after_edit(definition.id.clone()));
        }
        Ok(())
    }

    fn replica(
        &self,
        compiled: &Arc<CompiledTask>,
        task: Task,
        inherited: Option<State>,
        is_alone: bool,
        occasion: &Occasion,
    ) -> Replica {
        if is_alone {
            let is_boot = matches!(occasion, Occasion::Boot(_));
            let state =
                inherited.or_else(|| block_in_place(|| self.load_or_recover(compiled, is_boot)));
            return Replica::running(compiled.clone(), task, state, clock::both());
        }
        let log = self.ingest.write_log.read();
        match inherited {
            Some(state) => Replica::succeeding(compiled.clone(), state, clock::both(), &log),
            None => Replica::starting(compiled.clone(), task, clock::both(), &log),
        }
    }
}
