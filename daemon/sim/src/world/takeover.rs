//! The calls that a process answers without its member, and the way in which a task gets its state.
//!
//! This does what `rpc_port.rs` and `tasks/runner/takeover.rs` do in the daemon.

use std::time::Duration;

use engine::{SnapshotOrigin, SnapshotTimes};
use member::{Callee, Input, NextSource};
use model::{MemberId, Str, wire};
use replica::{Ask, Instant, Response, State, StateOffer, StoredSnapshot, TaskSpec};
use rpc::{Call, Header, Request, StateReply, StateRequest, TaskState};

use super::{Happening, World, node_of};
use crate::rules::{self, MEMORY};
use crate::runner::{Job, Provenance, Supply, Unanswered};
use crate::write::Inflow;

/// The deadline for a member that is not known to run the task.
const POSSIBLE_DEADLINE: Duration = Duration::from_secs(1);

/// A call for a page of the log, or for a state.
#[derive(Debug)]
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
        let (callee, _) = node_of(&to.address).expect("a simulated address");
        let life = self.nodes[caller].life;
        let header = to.header;
        let deadline = self.now + deadline;
        let call = DaemonCall { caller, life, callee, header, request, deadline, failure };
        let delay = self.network.delay(&mut self.rng);
        self.schedule(delay, Happening::Call(call));
    }

    pub(super) fn serve_daemon(&mut self, call: DaemonCall) {
        let DaemonCall { caller, life, callee, header, request, deadline, failure } = call;
        if !self.network.connects(caller, callee) || self.nodes[callee].paused.is_some() {
            return self.agenda.add(deadline, Happening::Job(caller, life, failure));
        }
        let member = self.nodes[callee].member.as_ref();
        let member =
            member.filter(|it| header.to == Some(it.id()) && header.cluster == it.cluster());
        let is_authorized = member.is_some_and(|it| it.roster().live(&header.from).is_some());
        let is_removed = member.is_some_and(|it| it.roster().removed(&header.from).is_some());
        let id = self.nodes[callee].id;
        let now = Instant::from(self.moment(callee));
        let job = match (request, failure) {
            (Request::Compare(request), _) if is_authorized => {
                Job::Page(id, Some(self.nodes[callee].runner.log.serve(now, request)))
            }
            (Request::Compare(_), _) if is_removed => Job::Removal(id),
            (Request::State(request), Job::Supply(task, start, _)) if is_authorized => {
                let (reply, provenance) = self.serve_state(callee, header.from, &request);
                Job::Supply(task, start, Supply::Reply(id, reply, provenance))
            }
            (_, failure) => failure,
        };
        let delay = self.network.delay(&mut self.rng);
        self.schedule(delay, Happening::Job(caller, life, job));
    }

    fn serve_state(
        &mut self,
        n: usize,
        from: MemberId,
        request: &StateRequest,
    ) -> (StateReply, Provenance) {
        self.run_task(n, &request.task);
        let now = self.moment(n);
        let node = &mut self.nodes[n];
        let (Some(member), Some(task)) = (&node.member, node.runner.tasks.get_mut(&request.task))
        else {
            return (StateReply::Absent, Provenance::default());
        };
        let log = &node.runner.log;
        let offer = task.replica.serve(now, (from, request), log.last(), log);
        // The state lacks the writes that are held up on their way here, or lost.
        let mut provenance = task.provenance;
        if matches!(node.inflow, Inflow::Late(_) | Inflow::Lost(_)) {
            provenance.note_missed(self.now);
        }
        let encode = |offer: StateOffer| {
            let waiting = member.waiting_offers(&request.task);
            offer.encode(Vec::new(), waiting.map(|it| wire::encode(&it).into()).collect())
        };
        (offer.map_or_else(|reply| reply, encode), provenance)
    }

    pub(super) fn ask(&mut self, n: usize, start: u64, Ask { mut request, asked }: Ask) {
        let node = &self.nodes[n];
        let Some(member) = &node.member else { return };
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
                return self.later(n, Duration::ZERO, unanswered(Unanswered::Unknown));
            }
            NextSource::Nobody => {
                return self.later(n, Duration::ZERO, unanswered(Unanswered::Nobody));
            }
        };
        if node.runner.log.contact.is_silent(source.member) {
            return self.later(n, Duration::ZERO, failure);
        }
        request.read = node.runner.log.contact.read(source.member);
        self.call_daemon(n, &source, Request::State(request), deadline, failure);
    }

    pub(super) fn supply(&mut self, n: usize, id: &Str, start: u64, supply: Supply) {
        if self.nodes[n].runner.tasks.get(id).is_none_or(|task| task.start != start) {
            return;
        }
        let now = Instant::from(self.moment(n));
        let response = match supply {
            Supply::Load => return self.load(n, id),
            Supply::Response(unanswered) => {
                if matches!(unanswered, Unanswered::Absent(_) | Unanswered::Failed(_)) {
                    self.nodes[n].runner.log.contact.compare_soon(now);
                }
                unanswered.into()
            }
            Supply::Reply(from, StateReply::Absent, _) => Response::Absent(from),
            Supply::Reply(_, StateReply::Quiet(standing), _) => Response::Quiet(standing),
            Supply::Reply(_, StateReply::Running, _) => Response::Running,
            Supply::Reply(from, StateReply::State(copy), provenance) => self
                .adopt(n, id, (from, &copy), provenance)
                .map_or(Response::Absent(from), |state| Response::Copied(Box::new(state))),
        };
        if let Response::Absent(other) | Response::Failed(other) = response {
            self.note_refusal(n, id, other);
        }
        let moment = self.moment(n);
        let runner = &mut self.nodes[n].runner;
        if let Some(task) = runner.tasks.get_mut(id) {
            task.replica.handle_response(moment, response, &runner.log);
        }
        self.run_task(n, id);
    }

    /// Begins a new [`Provenance::generation`] if a starting task does without a state that `other` has.
    fn note_refusal(&mut self, n: usize, id: &Str, other: MemberId) {
        let has_state = |n: usize| Some(self.nodes[n].runner.tasks.get(id)?.replica.has_state());
        if has_state(n) == Some(false) && self.host_of(other).and_then(has_state) == Some(true) {
            self.number += 1;
            let task = self.nodes[n].runner.tasks.get_mut(id).expect("it is starting");
            task.provenance.generation = self.number;
        }
    }

    /// Returns `None` if the copy cannot be read, or the snapshot on the disk is better.
    fn adopt(
        &mut self,
        n: usize,
        id: &Str,
        (from, copy): (MemberId, &TaskState),
        provenance: Provenance,
    ) -> Option<State> {
        let now = self.moment(n);
        let node = &mut self.nodes[n];
        node.runner.log.merge(now.into(), from, &copy.page, |_| true);
        let task = node.runner.tasks.get_mut(id)?;
        let is_starting = !task.replica.has_state();
        if node.is_upgraded && (is_starting || self.now < task.provenance.logged_from + MEMORY) {
            self.number += 1;
            task.provenance.generation = self.number;
            return None;
        }
        let stored = node.disk.snapshots.get(id).filter(|_| is_starting);
        let taken = stored.and_then(|(bytes, _)| SnapshotTimes::of(bytes).ok()).map(|it| it.taken);
        let state = State::adopt(task.replica.spec().start().ok()?, copy, taken, now.wall);
        let state = state.expect("a member wrote this snapshot")?;
        let has_missed = task.provenance.complete_from > task.provenance.logged_from + MEMORY;
        task.provenance.generation = provenance.generation;
        task.provenance.regular_from = provenance.regular_from;
        task.provenance.ordered_from = provenance.ordered_from;
        task.provenance.logged_from = task.provenance.logged_from.max(provenance.logged_from);
        task.check_late_write(&mut self.number);
        task.late_write = None;
        // Members that compete to go on count a missed write only while their logs have it.
        let forgotten = task.provenance.complete_from + replica::RETENTION;
        // A task that moves is as complete as the one that it continues.
        if is_starting && !has_missed {
            task.provenance.complete_from = provenance.complete_from;
        } else if self.now < forgotten {
            task.provenance.complete_from =
                task.provenance.complete_from.max(provenance.complete_from);
            if self.now < provenance.complete_from {
                // Both members have missed writes, so the copy may lack some that waited here.
                let complete = self.observed.complete.entry(id.clone()).or_default();
                complete.retain(|at, _| *at + MEMORY < self.now);
            }
        }
        let offers = copy.offers.iter().map(|it| wire::decode(it).expect("a member wrote this"));
        self.input(n, Input::Offers(from, offers.collect()));
        let from = self.host_of(from).unwrap_or_default();
        self.say(|| format!("m{n} copies task {id} from m{from}"));
        Some(state)
    }

    fn load(&mut self, n: usize, id: &Str) {
        let now = self.moment(n);
        self.say(|| format!("m{n} loads task {id} from its disk"));
        let stored = self.stored_state(n, id);
        if let Some(task) = self.nodes[n].runner.tasks.get_mut(id) {
            task.provenance.generation = task.provenance.generation.max(stored.1);
            task.replica.handle_loaded(now, stored.0);
        }
        self.run_task(n, id);
    }

    /// Returns the state of a task on a host's disk, and its [`Provenance::generation`].
    pub(super) fn stored_state(&mut self, n: usize, id: &Str) -> (Option<State>, u64) {
        if self.data.as_ref().is_some_and(|data| data.fleet.start <= self.now) {
            self.observed.loaded.insert(id.clone(), self.now);
        }
        let is_out_of_reach =
            |other: usize| self.nodes[other].member.is_some() && !self.network.connects(n, other);
        let is_new = self.nodes[n].is_upgraded || (0..self.nodes.len()).any(is_out_of_reach);
        self.number += 1;
        let new_generation = is_new.then_some(self.number);
        let node = &self.nodes[n];
        let now = self.moment(n).wall;
        let stored = node.disk.snapshots.get(id).filter(|_| !node.is_upgraded);
        let Some(((bytes, generation), data)) = stored.zip(self.data.as_ref()) else {
            return (None, new_generation.unwrap_or(0));
        };
        let times = SnapshotTimes::of(bytes).expect("a member wrote this snapshot");
        let origin = if node.was_stopped { SnapshotOrigin::Stop } else { SnapshotOrigin::Crash };
        let stored = StoredSnapshot { bytes: bytes.clone().into(), times, origin };
        let spec = TaskSpec::new(data.plan.clone(), rules::settings(id, true), node.id);
        let state = State::restore(rules::start(&data.plan, &spec.settings), &spec, &stored, now);
        (Some(state.expect("a member wrote this snapshot")), new_generation.unwrap_or(*generation))
    }
}
