//! Actions of administrators and accidents: kill, stop, pause, raise, define, add, remove.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Event, HandlerSpec, Position, Topics};
use member::{Command, CommandError, Done, InboundId, Input, Member};
use model::{ClusterId, MemberId, Str, Time};
use rpc::{ClusterState, Frame, Header, Request};

use super::tasks::HAND_OVER_TIMEOUT;
use super::{Happening, World, addresses, member_id, new_cluster};
use crate::chaos::FaultKind;
use crate::history::EventName;
use crate::node::Backup;

/// A handler that is defined and deleted while its topic has events. Its deliveries are not checked.
pub(crate) const COMES_AND_GOES: &str = "j";
/// `[http] shutdown-timeout`.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

impl World {
    /// Kills a process. Some of the writes that are not durable are lost.
    pub(crate) fn kill(&mut self, n: usize) {
        self.crash(n, FaultKind::Kill);
    }

    /// Kills a process and records a fault of this kind.
    fn crash(&mut self, n: usize, kind: FaultKind) {
        if self.nodes[n].member.is_none() {
            return;
        }
        self.say(|| format!("m{n} is killed"));
        self.nodes[n].disk.crash(&mut self.rng);
        if let Some(stop) = self.nodes[n].down.take() {
            self.history.end(stop, self.now);
        }
        let fault = self.history.begin(kind, self.now);
        self.nodes[n].down = Some(fault);
        self.end(n);
    }

    /// Cleans up after a process has exited.
    pub(super) fn end(&mut self, n: usize) {
        self.keep_decisions(n);
        let node = &mut self.nodes[n];
        node.member = None;
        node.paused = None;
        node.stopping = false;
        node.tasks.clear();
        node.hands_over_until = None;
        // Inputs that are on their way to it are dropped.
        node.life += 1;
        self.waiting.retain(|(at, ..)| *at != n);
        let lost: Vec<u64> =
            self.inbound.iter().filter(|(_, (back, ..))| *back == n).map(|(id, _)| *id).collect();
        for id in lost {
            self.inbound.remove(&id);
        }
        self.hang_up(n);
    }

    /// The kernel closes the connections of a process that exits. Hosts that are cut off do not notice.
    fn hang_up(&mut self, n: usize) {
        let links: Vec<_> =
            self.links.extract_if(.., |(from, to)| *from == n || *to == n).collect();
        for (from, to) in links {
            if from == n && self.network.connects(n, to) {
                let delay = self.network.delay(&mut self.rng);
                let (member, life) = (self.nodes[n].id, self.nodes[to].life);
                self.schedule(delay, Happening::Input(to, life, Input::HungUp { member }));
            }
        }
    }

    /// Starts a clean shutdown. The process is killed if it exceeds `shutdown-timeout`.
    pub(crate) fn stop(&mut self, n: usize) {
        if self.nodes[n].is_up() && !self.nodes[n].stopping {
            self.say(|| format!("m{n} is asked to stop"));
            self.nodes[n].stopping = true;
            let overdue = Happening::Overdue(n, self.nodes[n].life);
            self.schedule(SHUTDOWN_TIMEOUT, overdue);
            if self.settings.task_members == 0 {
                return self.input(n, Input::Stop);
            }
            self.nodes[n].hands_over_until = Some(self.now + HAND_OVER_TIMEOUT);
            self.input(n, Input::HandOverTasks);
        }
    }

    /// Pauses a process (SIGSTOP).
    pub(crate) fn pause(&mut self, n: usize) {
        if self.nodes[n].is_up() {
            self.say(|| format!("m{n} is paused"));
            self.nodes[n].paused = Some(std::collections::VecDeque::new());
        }
    }

    /// Resumes a paused process. It reads the waiting inputs before it runs its timers.
    pub(crate) fn resume(&mut self, n: usize) {
        let Some(waiting) = self.nodes[n].paused.take() else { return };
        self.say(|| format!("m{n} resumes"));
        for input in waiting {
            self.input(n, input);
        }
        self.nodes[n].wake = None;
        self.input(n, Input::Tick);
    }

    /// `member add`.
    pub(crate) fn add(&mut self, by: usize, n: usize) -> Option<Result<Done, CommandError>> {
        self.command_now(by, Command::AddMember { rpc_address: addresses(n).rpc })
    }

    /// `member remove`.
    pub(crate) fn remove(&mut self, by: usize, n: usize) -> Option<Result<Done, CommandError>> {
        let id = self.nodes[n].id;
        self.command_now(by, Command::RemoveMember { id })
    }

    /// Defines a handler that posts, or one that publishes to another topic.
    pub fn define(
        &mut self,
        by: usize,
        topic: &str,
        id: &str,
        to: Option<&str>,
    ) -> Option<Result<Done, CommandError>> {
        self.command_now(by, handler(topic, id, to))
    }

    /// Raises an event of a task that runs on these members.
    pub fn raise(&mut self, on: &[usize], name: &EventName) {
        for n in on {
            self.raise_on(*n, name);
        }
    }

    /// Raises an event on one member.
    pub(crate) fn raise_on(&mut self, n: usize, name: &EventName) {
        if !self.nodes[n].gets_data() {
            return;
        }
        let now = self.now;
        self.history.event(name).raised.get_or_insert((now, n));
        self.note(name.to_string().as_bytes());
        let partial = self.is_filling(n, name);
        let key = format!("{}/{}", name.topic, name.id);
        let task = self.task_of(name);
        let wall = self.nodes[n].wall(self.now);
        let positions = self.nodes[n].positions.entry(task.clone()).or_default();
        let event = event(name, positions.next(&key.into(), Time(name.at), wall), task);
        self.input(n, Input::Raise(event));
        if partial {
            // Members with full windows decide if there is an alert at all.
            let full = (0..self.nodes.len()).any(|n| self.warm_since(n, name).is_some());
            let seen = self.history.event(name);
            seen.asked |= full;
            if seen.asked {
                return;
            }
        }
        let Some(member) = &self.nodes[n].member else { return };
        let mut handlers: Vec<Str> = member
            .topic_handlers()
            .iter()
            .filter(|spec| spec.topic == *name.topic && spec.kind != "publish")
            .filter(|spec| spec.id != COMES_AND_GOES)
            .map(|spec| spec.id.as_str().into())
            .collect();
        handlers.extend(Topics::is_anonymous(&name.topic).then(|| "h".into()));
        if handlers.is_empty() {
            return;
        }
        let number = member.last_write();
        let life = self.nodes[n].life;
        let seen = self.history.event(name);
        if seen.handlers.is_empty() {
            seen.handlers = handlers;
        }
        self.waiting.push((n, life, number, name.clone()));
    }

    /// Raises a false alert, if the host's windows are still filling.
    pub(crate) fn raise_false(&mut self, n: usize, name: &EventName) {
        if self.is_filling(n, name) {
            self.say(|| format!("m{n} raises {name}, and no other member does"));
            self.history.event(name).is_false = true;
            if self.had_warm_peer(n, name, self.now) {
                self.checks.checked.add("false", 1);
            }
            self.raise_on(n, name);
        }
    }

    /// Sends forged messages in the name of another member, and ignores the response.
    pub fn make_up(&mut self, from: usize, to: usize, messages: Vec<dedup::Message>) {
        let Some(member) = &self.nodes[from].member else { return };
        let header = Header {
            from: member.id(),
            boot: member.boot(),
            cluster: member.cluster(),
            to: Some(self.nodes[to].id),
        };
        let request = Request::Frame(Frame { messages, ..Frame::default() });
        self.input(to, Input::Request { id: InboundId(u64::MAX), header, request });
    }

    /// True if the host's member has joined a cluster or has added another member.
    pub(crate) fn is_in_cluster(&self, n: usize) -> bool {
        self.nodes[n].member.as_ref().is_some_and(|m| m.state() == ClusterState::Initialized)
    }

    /// True if the host's member is in a cluster and accepts commands.
    pub(crate) fn is_serving(&self, n: usize) -> bool {
        self.nodes[n].is_up() && self.is_in_cluster(n)
    }

    /// Kills the process and wipes its disk. The next start creates a new member.
    pub(crate) fn lose_disk(&mut self, n: usize) {
        self.crash(n, FaultKind::LostDisk);
        let (lost, before) = (self.on_disk(n), self.held());
        self.number += 1;
        self.nodes[n].disk = crate::disk::Disk::default();
        self.nodes[n].saved.clear();
        self.nodes[n].id = member_id(1_000_000 + self.number as usize);
        self.nodes[n].cluster = self.number;
        self.excuse(lost, &before);
    }

    /// Makes a backup of the host's disk.
    pub(crate) fn copy_disk(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        let (disk, id, cluster) = (node.disk.copy(), node.id, node.cluster);
        node.copy = Some(Backup { made: self.now, disk, id, cluster });
    }

    /// Kills the process and restores the backup of its disk. If the roster has changed since the
    /// backup, the member may be isolated for a while, as in a partition.
    pub(crate) fn restore_disk(&mut self, n: usize) {
        self.crash(n, FaultKind::OldDisk);
        if let Some(Backup { made, disk, id, cluster }) = self.nodes[n].copy.clone() {
            self.say(|| format!("the disk of m{n} is as it was at {:.3}s", made.as_secs_f64()));
            let (lost, before) = (self.on_disk(n), self.held());
            let node = &mut self.nodes[n];
            (node.disk, node.id, node.cluster) = (disk, id, cluster);
            if node.apart.is_none() {
                node.apart = Some(self.history.begin(FaultKind::OldDisk, self.now));
            }
            self.excuse(lost, &before);
        }
    }

    /// Ends the fault of each restored member that has found the others again.
    pub(crate) fn end_apart(&mut self) {
        for n in 0..self.nodes.len() {
            let Some(fault) = self.nodes[n].apart else { continue };
            let mut others = (0..self.nodes.len()).filter(|other| *other != n);
            // The roster of a member that is down counts once the member is back.
            if others.all(|m| self.lists(n, m) == Some(true) && self.lists(m, n) != Some(false)) {
                self.history.end(fault, self.now);
                self.nodes[n].apart = None;
            }
        }
    }

    /// Returns the pending events on a host's disk.
    fn on_disk(&self, n: usize) -> BTreeSet<EventName> {
        let process = self.process(n, new_cluster(0), 0);
        process.pending().map(|status| EventName::from(&*status.event)).collect()
    }

    /// Returns the pending events on all disks.
    fn held(&self) -> BTreeSet<EventName> {
        (0..self.nodes.len()).flat_map(|n| self.on_disk(n)).collect()
    }

    /// Records the effects of replacing a disk: events that only the old disk held may be lost, and
    /// events that are pending again may be sent again.
    fn excuse(&mut self, lost: BTreeSet<EventName>, before: &BTreeSet<EventName>) {
        let after = self.held();
        for name in lost.difference(&after) {
            self.history.event(name).excused = true;
        }
        for name in after.difference(before) {
            self.history.event(name).revived = true;
        }
    }

    pub(crate) fn host_of(&self, id: MemberId) -> Option<usize> {
        self.nodes.iter().position(|node| node.id == id)
    }

    /// Returns the hosts that meet a condition.
    pub(crate) fn hosts(&self, condition: impl Fn(&Self, usize) -> bool) -> Vec<usize> {
        (0..self.nodes.len()).filter(|n| condition(self, *n)).collect()
    }

    pub(crate) fn cluster_of(&self, n: usize) -> Option<ClusterId> {
        self.nodes[n].member.as_ref().map(Member::cluster)
    }

    /// True if the roster on host `n` lists the member of host `other`; `None` if `n` is down.
    pub(crate) fn lists(&self, n: usize, other: usize) -> Option<bool> {
        Some(self.nodes[n].member.as_ref()?.roster().live(&self.nodes[other].id).is_some())
    }
}

/// The command that defines a handler.
pub(crate) fn handler(topic: &str, id: &str, to: Option<&str>) -> Command {
    Command::PutHandler { spec: Arc::new(handler_spec(topic, id, to)), create: false, file: None }
}

pub(super) fn handler_spec(topic: &str, id: &str, to: Option<&str>) -> HandlerSpec {
    let (kind, options) = match to {
        None => ("post", serde_json::json!({"url": "http://receiver"})),
        Some(to) => ("publish", serde_json::json!({"topics": [to]})),
    };
    HandlerSpec {
        id: id.into(),
        topic: topic.into(),
        kind: kind.into(),
        options: options.as_object().cloned().unwrap_or_default(),
        matching: String::new(),
        privileged: false,
        managed: None,
    }
}

fn event(name: &EventName, position: Position, task: Str) -> Event {
    let message = format!("{} is CRITICAL #{}", name.id, name.occurrence).into();
    let mut body = Body { message, position, ..Body::sample(&name.id, Time(name.at)) };
    body.data.task = task;
    Event { version: 1, ..Event::new(name.topic.clone(), Arc::new(body)) }
}
