//! The calls that a process answers without its member, and the way in which a task gets its state.
//!
//! This does what `kapacitord::rpc_port` and `dataplane::runner::copy_state` do in the daemon.

use std::time::Duration;

use engine::{SnapshotOrigin, SnapshotTimes};
use member::{Callee, Input, NextSource};
use model::{MemberId, Str, wire};
use replica::{Ask, CompiledTask, Instant, Response, State, StateOffer, StoredSnapshot};
use rpc::{Call, Header, Request, StateReply, StateRequest, TaskState};

use super::{Happening, World, machine_at};
use crate::rules::{self, MEMORY};
use crate::runner::{Job, Supply, Unanswered};

/// The deadline for a member that is not known to run the task.
const POSSIBLE_DEADLINE: Duration = Duration::from_secs(1);

/// A call for a page of the log, or for a state.
pub(crate) struct DaemonCall {
    caller: usize,
    life: u64,
    callee: usize,
    header: Header,
    request: Request,
    deadline: Duration,
    /// The job of the caller if the call fails.
    failure: Job,
}

impl World {
    pub(super) fn call_daemon(
        &mut self,
        caller: usize,
        to: &Callee,
        request: Request,
        deadline: Duration,
        failure: Job,
    ) {
        let (callee, _) = machine_at(&to.address).expect("a simulated address");
        let life = self.machines[caller].life;
        let header = to.header;
        let deadline = self.now + deadline;
        let call = DaemonCall { caller, life, callee, header, request, deadline, failure };
        let delay = self.network.delay(&mut self.rng);
        self.schedule(delay, Happening::Call(call));
    }

    pub(super) fn serve_daemon(&mut self, call: DaemonCall) {
        let DaemonCall { caller, life, callee, header, request, deadline, failure } = call;
        if !self.network.connects(caller, callee) || self.machines[callee].paused.is_some() {
            self.agenda.add(deadline, Happening::Job(caller, life, failure));
            return;
        }
        let member = self.machines[callee].member.as_ref();
        let member = member
            .filter(|member| header.to == Some(member.id()) && header.cluster == member.cluster());
        let is_authorized =
            member.is_some_and(|member| member.roster().live(&header.from).is_some());
        let is_removed =
            member.is_some_and(|member| member.roster().removed(&header.from).is_some());
        let id = self.machines[callee].id;
        let now = self.moment(callee);
        let job = match (request, failure) {
            (Request::Compare(request), _) if is_authorized => {
                let runner = &mut self.machines[callee].runner;
                let mut page = runner.log.serve(now.into(), request);
                page.influxdb_up_for = runner.sources.up_for(now);
                Job::Page(id, Some(page))
            }
            (Request::Compare(_), _) if is_removed => Job::Removal(id),
            (Request::State(request), Job::Supply(task, start, _)) if is_authorized => {
                let reply = self.serve_state(callee, header.from, &request);
                Job::Supply(task, start, Supply::Reply(id, reply))
            }
            (_, failure) => failure,
        };
        let delay = self.network.delay(&mut self.rng);
        self.schedule(delay, Happening::Job(caller, life, job));
    }

    fn serve_state(&mut self, n: usize, from: MemberId, request: &StateRequest) -> StateReply {
        self.run_task(n, &request.task);
        let now = self.moment(n);
        let machine = &mut self.machines[n];
        let Some(member) = &machine.member else { return StateReply::Absent };
        let Some(task) = machine.runner.tasks.get_mut(&request.task) else {
            return StateReply::Absent;
        };
        let log = &machine.runner.log;
        let offer = task.replica.serve(now, from, request, log.last(), log);
        let encode = |offer: StateOffer| {
            let waiting = member.waiting_offers(&request.task);
            offer.encode(Vec::new(), waiting.map(|offer| wire::encode(&offer).into()).collect())
        };
        offer.map_or_else(|reply| reply, encode)
    }

    pub(super) fn ask(&mut self, n: usize, start: u64, Ask { mut request, asked, .. }: Ask) {
        let machine = &self.machines[n];
        let Some(member) = &machine.member else { return };
        let id = request.task.clone();
        let unanswered = |how| Job::Supply(id.clone(), start, Supply::Response(how));
        let (source, deadline, failure) = match member.next_source(&id, &asked) {
            NextSource::Running(source) => {
                let failure = unanswered(Unanswered::Failed(source.member));
                (source, Call::State.deadline(), failure)
            }
            NextSource::Possible(source) => {
                let failure = unanswered(Unanswered::Absent(source.member));
                (source, POSSIBLE_DEADLINE, failure)
            }
            NextSource::Unknown => {
                self.later(n, Duration::ZERO, unanswered(Unanswered::Unknown));
                return;
            }
            NextSource::Nobody => {
                self.later(n, Duration::ZERO, unanswered(Unanswered::Nobody));
                return;
            }
        };
        if machine.runner.log.contact.is_silent(source.member) {
            self.later(n, Duration::ZERO, failure);
            return;
        }
        request.read = machine.runner.log.contact.read(source.member);
        self.call_daemon(n, &source, Request::State(request), deadline, failure);
    }

    pub(super) fn supply(&mut self, n: usize, id: &Str, start: u64, supply: Supply) {
        if self.machines[n].runner.tasks.get(id).is_none_or(|task| task.start != start) {
            return;
        }
        let now = Instant::from(self.moment(n));
        let response = match supply {
            Supply::Load => {
                self.load(n, id);
                return;
            }
            Supply::Slice(read) => {
                self.supply_slice(n, id, read);
                return;
            }
            Supply::Answer { copies, token, statement } => {
                // The token of an earlier state means nothing to the present one.
                if copies == self.task_mut(n, id).copies {
                    self.answer_query(n, id, token, &statement);
                }
                return;
            }
            Supply::Response(unanswered) => {
                if matches!(unanswered, Unanswered::Absent(_) | Unanswered::Failed(_)) {
                    self.machines[n].runner.log.contact.compare_soon(now);
                }
                unanswered.into()
            }
            Supply::Reply(from, StateReply::Absent) => Response::Absent(from),
            Supply::Reply(_, StateReply::NotReady(standing)) => Response::NotReady(standing),
            Supply::Reply(_, StateReply::Running) => Response::Running,
            Supply::Reply(from, StateReply::State(copy)) => self
                .adopt(n, id, from, &copy)
                .map_or(Response::Absent(from), |state| Response::Copied(Box::new(state))),
        };
        let moment = self.moment(n);
        let runner = &mut self.machines[n].runner;
        if let Some(task) = runner.tasks.get_mut(id) {
            task.replica.handle_response(moment, response, &runner.log);
        }
        self.run_task(n, id);
    }

    /// Returns `None` if the copy cannot be read, or the snapshot on the disk is better.
    fn adopt(&mut self, n: usize, id: &Str, from: MemberId, copy: &TaskState) -> Option<State> {
        let now = self.moment(n);
        let machine = &mut self.machines[n];
        let selects = |dbrp: &_| machine.runner.sources.selects(dbrp);
        machine.runner.log.merge(now.into(), from, &copy.page, selects);
        let task = machine.runner.tasks.get_mut(id)?;
        let is_starting = !task.replica.has_state();
        if machine.is_upgraded && self.now < machine.since + MEMORY {
            return None;
        }
        let stored = machine.disk.snapshots.get(id);
        let stored = stored.filter(|(_, key)| is_starting && *key == task.replica.compiled().key);
        let taken = stored
            .and_then(|(bytes, _)| SnapshotTimes::from_snapshot(bytes).ok())
            .map(|times| times.taken);
        let state = State::adopt(task.replica.compiled().start().ok()?, copy, taken, now.wall);
        let state = state.expect("a member wrote this snapshot")?;
        let offers =
            copy.offers.iter().map(|bytes| wire::decode(bytes).expect("a member wrote this"));
        self.input(n, Input::Offers(from, offers.collect()));
        let from = self.machine_of(from).unwrap_or_default();
        self.say(|| format!("m{n} copies task {id} from m{from}"));
        Some(state)
    }

    fn load(&mut self, n: usize, id: &Str) {
        let now = self.moment(n);
        self.say(|| format!("m{n} loads task {id} from its disk"));
        self.observed.loaded = self.now;
        let task = &self.machines[n].runner.tasks[id];
        let stored = self.restore_or_recover(n, task.replica.compiled(), task.is_boot);
        self.task_mut(n, id).replica.handle_loaded(now, stored);
        self.run_task(n, id);
    }

    /// Like [`Self::restore`]. A task whose process has crashed may have no snapshot yet.
    pub(super) fn restore_or_recover(
        &self,
        n: usize,
        compiled: &CompiledTask,
        is_boot: bool,
    ) -> Option<State> {
        let recover = || State::recover(rules::start(compiled), compiled, self.moment(n).wall);
        self.restore(n, compiled).or_else(|| is_boot.then(recover).flatten())
    }

    /// Returns the state of a task on a machine's disk.
    pub(super) fn restore(&self, n: usize, compiled: &CompiledTask) -> Option<State> {
        let machine = &self.machines[n];
        let stored = machine.disk.snapshots.get(&compiled.settings.task_id);
        let (bytes, _) = stored.filter(|(_, key)| *key == compiled.key && !machine.is_upgraded)?;
        let times = SnapshotTimes::from_snapshot(bytes).expect("a member wrote this snapshot");
        let origin = if machine.was_stopped { SnapshotOrigin::Stop } else { SnapshotOrigin::Crash };
        let stored = StoredSnapshot { bytes: bytes.clone().into(), times, origin };
        let state = State::restore(rules::start(compiled), compiled, &stored, self.moment(n).wall);
        Some(state.expect("a member wrote this snapshot"))
    }
}
