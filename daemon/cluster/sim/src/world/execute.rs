//! Executes the outputs of members: packets, calls and writes.

use std::time::Duration;

use member::{CallError, Input, Member, Output, Ticket, Unanswered};
use notify::{AlertUpdate, DeliveryRecord, DeliveryState};
use rand::Rng;
use rpc::{
    Answer, Call, Header, Refusal, RegisterKey, Request, decode_answer, decode_request,
    encode_answer, encode_request,
};

use super::{Happening, OpenRequest, RequestKind, World, machine_at, new_cluster, source};
use crate::observed::EventName;
use crate::runner::Job;

impl World {
    /// Executes all outputs of a process, and schedules its commit and its next wake-up.
    pub(super) fn drain(&mut self, n: usize) {
        self.publish_peers(n);
        let mut last = None;
        while let Some(output) = self.machines[n].member.as_mut().and_then(Member::poll_output) {
            if let Output::Persist { number, write } = output {
                self.machines[n].disk.write(number, write);
                last = Some(number);
            } else {
                self.execute(n, output);
            }
        }
        let life = self.machines[n].life;
        let fsync = self.machines[n].fsync;
        if let Some(number) = last {
            let jitter = Duration::from_nanos(self.rng.next_u64() % 500_000);
            self.schedule(fsync + jitter, Happening::Commit(n, life, number));
        }
        let next = self.machines[n].member.as_ref().and_then(Member::next_timeout);
        if let Some(at) = next {
            let at = (self.machines[n].since + at).max(self.now);
            if self.machines[n].wake.is_none_or(|wake| at < wake) {
                self.machines[n].wake = Some(at);
                self.agenda.add(at, Happening::Wake(n, life));
            }
        }
    }

    fn is_listening(&self, n: usize) -> bool {
        self.machines.get(n).is_some_and(|machine| machine.member.is_some())
    }

    fn execute(&mut self, n: usize, output: Output) {
        let life = self.machines[n].life;
        match output {
            Output::Persist { .. } => {}
            Output::Datagram { to, bytes } => {
                let Some((to, _)) =
                    machine_at(&to.address).filter(|(to, _)| self.is_listening(*to))
                else {
                    return;
                };

                // The headers of IPv4 and UDP take 28 bytes.
                self.bytes += bytes.len() as u64 + 28;
                self.note(&bytes);
                for _ in 0..self.network.copies((n, to), bytes.len(), &mut self.rng) {
                    let delay = self.network.delay(&mut self.rng);
                    let input = Input::Datagram { from: source(n), bytes: bytes.clone() };
                    let life = self.machines[to].life;
                    self.schedule(delay, Happening::Input(to, life, input));
                }
            }
            Output::GossipSync { to, bytes } => self.gossip_sync(n, to, bytes),
            Output::GossipSyncReply { id, bytes } => {
                if let Some(OpenRequest { caller, life, kind: RequestKind::Sync }) =
                    self.inbound.get(&id.0).cloned()
                    && self.network.connects(n, caller)
                {
                    self.inbound.remove(&id.0);
                    self.bytes += bytes.len() as u64;
                    let delay = self.network.delay(&mut self.rng);
                    let input = Input::GossipSyncReply(Some((source(n), bytes)));
                    self.schedule(delay, Happening::Input(caller, life, input));
                }
            }

            Output::Call { id, to, header, request, deadline } => {
                self.call(n, id, &to, &header, &request, deadline);
            }
            Output::Answer { id, answer } => {
                let Some(OpenRequest { caller, life, kind: RequestKind::Call(call, kind) }) =
                    self.inbound.get(&id.0).cloned()
                else {
                    return;
                };
                // If the return path is cut, the call times out.
                if self.network.connects(n, caller) {
                    self.inbound.remove(&id.0);
                    let result = self.answer(kind, &answer);
                    let delay = self.network.delay(&mut self.rng);
                    let input = Input::Answer { id: call, result };
                    self.schedule(delay, Happening::Input(caller, life, input));
                }
            }
            Output::Probe { id, address, deadline, .. } => {
                let (after, result) = self.dial(n, &address, deadline);
                self.schedule(after, Happening::Input(n, life, Input::Probed { id, result }));
            }

            Output::Attempt { attempt, handler } => self.attempt(n, attempt, &handler),
            // Ticket 0 is that of a rewrite of the journal.
            Output::Completed { ticket: Ticket(0), .. } => {
                if let Some(records) = self.machines[n].rewriting.take() {
                    self.machines[n].disk.journal.drain(..records);
                }
            }
            Output::Completed { ticket, result } => {
                self.results.insert(ticket.0, result);
            }

            Output::NeedCluster => {
                self.number += 1;
                let input = Input::NextCluster(new_cluster(self.number));
                self.schedule(Duration::ZERO, Happening::Input(n, life, input));
            }
            Output::ClusterChanged { cluster, state } => {
                self.say(|| format!("m{n} is in cluster {cluster}, {state}"));
                // Writes from before the member learned of its removal no longer count.
                self.checks.held.remove(&(n, life));
            }
            Output::Stopped => {
                self.say(|| format!("m{n} has stopped"));
                self.machines[n].disk.flush();
                self.end(n);
            }

            Output::PlacementChanged | Output::DefinitionChanged(RegisterKey::Task { .. }) => {
                self.later(n, super::tasks::PLACEMENT_DELAY, Job::Place { repeats: false });
            }
            Output::CompareLevels(levels) => {
                self.later(n, Duration::ZERO, Job::CompareLevels(levels));
            }
            Output::SaveRegisters(_) => {
                self.later(n, super::tasks::PLACEMENT_DELAY, Job::StopShared);
            }
            Output::Acknowledge { .. }
            | Output::CancelAcknowledge(_)
            | Output::Activity(_)
            | Output::Ended(_)
            | Output::ClusterKey(_)
            | Output::DefinitionChanged(_) => {}
            Output::Record(update) => self.recorded(n, &update),
            Output::Log(line) => self.logged(n, &line),
        }
    }

    /// Notes withdrawn alerts, and adds lost ones to the story.
    fn recorded(&mut self, n: usize, update: &AlertUpdate) {
        // No handler has a `match`, so nothing else is filtered.
        for delivery in
            update.deliveries.iter().filter(|delivery| delivery.state == DeliveryState::Filtered)
        {
            let name = EventName::new(&delivery.topic, &update.body);
            self.say(|| format!("m{n} withdraws {name}"));
            self.observed.event(&name).is_withdrawn = true;
        }
        let is_lost = |state| matches!(state, DeliveryState::Refused | DeliveryState::GivenUp);
        for delivery in update.deliveries.iter().filter(|delivery| is_lost(delivery.state)) {
            let DeliveryRecord { topic, handler, attempts, reason, .. } = delivery;
            let event = &update.body.id;
            self.say(|| {
                format!(
                    "m{n}: an event was given up handler={topic}/{handler} event={event} \
                     attempts={attempts} reason={reason}"
                )
            });
        }
    }

    /// Encodes and decodes a response, as on a real connection.
    fn answer(&mut self, call: Call, answer: &Answer) -> Result<Answer, CallError> {
        let body = encode_answer(answer);
        self.bytes += body.len() as u64;
        self.note(&body);
        decode_answer(call, &body).map_err(|e| CallError::NotRpc(e.to_string()))
    }

    fn gossip_sync(&mut self, n: usize, to: gossip::Destination, bytes: Vec<u8>) {
        let life = self.machines[n].life;
        let delay = self.network.delay(&mut self.rng);
        let target = machine_at(&to.address)
            .map(|(target, _)| target)
            .filter(|target| self.is_listening(*target) && self.network.connects(n, *target));
        let Some(target) = target else {
            let input = Input::GossipSyncReply(None);
            self.schedule(delay, Happening::Input(n, life, input));
            return;
        };
        self.bytes += bytes.len() as u64;
        self.note(&bytes);
        let id = self.inbound_id(n, life, RequestKind::Sync);
        self.schedule(Duration::from_secs(10), Happening::Lost(id.0));
        let input = Input::GossipSync { id, from: source(n), bytes };
        let life = self.machines[target].life;
        self.schedule(delay, Happening::Input(target, life, input));
    }

    /// Connects from a machine to an address. Returns the time that it takes and the result.
    fn dial(
        &mut self,
        n: usize,
        address: &str,
        deadline: Duration,
    ) -> (Duration, Result<(), Unanswered>) {
        let delay = self.network.delay(&mut self.rng);
        match machine_at(address).filter(|(to, _)| *to < self.machines.len()) {
            None => (delay, Err(Unanswered::Failed("no such host".into()))),
            Some((to, _)) if !self.network.connects(n, to) => {
                (deadline, Err(Unanswered::Silent("no answer".into())))
            }
            Some((to, _)) if !self.is_listening(to) => {
                (delay, Err(Unanswered::Refused("connection refused".into())))
            }
            Some(_) => (delay, Ok(())),
        }
    }

    fn call(
        &mut self,
        n: usize,
        id: member::CallId,
        to: &str,
        header: &Header,
        request: &Request,
        deadline: Duration,
    ) {
        let call = request.call();
        let body = &*encode_request(header, request);
        let life = self.machines[n].life;
        let delay = self.network.delay(&mut self.rng);
        let failed = |world: &mut Self, after: Duration, error: CallError| {
            let input = Input::Answer { id, result: Err(error) };
            world.schedule(after, Happening::Input(n, life, input));
        };

        let Some((target, port)) =
            machine_at(to).filter(|(target, _)| *target < self.machines.len())
        else {
            failed(self, delay, CallError::Unreachable("no such host".into()));
            return;
        };
        if !self.network.connects(n, target) {
            // Packets are dropped silently, so the call times out.
            failed(self, deadline, CallError::Lost("no answer".into()));
            return;
        }
        if !self.is_listening(target) {
            failed(self, delay, CallError::Unreachable("connection refused".into()));
            return;
        }
        if port != 9091 {
            failed(self, delay, CallError::NotRpc("HTTP 404".into()));
            return;
        }

        // A joining member already has the key from its invitation.
        let key = |n: usize| self.machines[n].member.as_ref().map(Member::key);
        if !matches!(call, Call::Hello | Call::Join) && key(n) != key(target) {
            let input = Input::Answer { id, result: Ok(Err(Refusal::Unauthenticated)) };
            self.schedule(2 * delay, Happening::Input(n, life, input));
            return;
        }

        self.links.insert((n, target));
        self.bytes += body.len() as u64;
        self.note(body);
        let (header, request) = decode_request(call.path(), body).expect("our own");
        let inbound = self.inbound_id(n, life, RequestKind::Call(id, call));
        self.schedule(deadline, Happening::Lost(inbound.0));
        let life = self.machines[target].life;
        let input = Input::Request { id: inbound, header, request };
        self.schedule(delay, Happening::Input(target, life, input));
    }
}
