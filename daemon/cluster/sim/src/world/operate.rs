//! Actions of administrators and accidents: kill, stop, pause, raise, define, add, remove.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use alert::{AnonymousTopic, Body, Event, HandlerSpec, Position};
use engine::ClockStep;
use member::{Command, CommandError, Done, InboundId, Input};
use model::{MemberId, Str, Time};
use rand::seq::SliceRandom as _;
use rpc::{ClusterState, Frame, Header, Request};

use super::tasks::{FIRST_VERSION, HAND_OVER_TIMEOUT};
use super::{Happening, UnsavedEvent, World, addresses, member_id, new_cluster};
use crate::machine::{Backup, since_start};
use crate::observed::EventName;
use crate::rules::DEADMAN_INTERVAL;
use crate::runner::Runner;
use crate::write::Destination;

/// A handler that is defined and deleted while its topic has events. Its deliveries are not
/// checked.
pub(crate) const COMES_AND_GOES: &str = "j";
/// `[http] shutdown-timeout`.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The time between the exit of a process and its next start, in a planned restart.
const RESTART_TIME: Duration = Duration::from_secs(3);
/// Members notice within this time that InfluxDB is back, unless they poll.
const RETURN_NOTICED: Duration = Duration::from_millis(510);
/// Members notice within this time that writes to `/cluster` go on without InfluxDB.
const BYPASS_NOTICED: Duration = Duration::from_secs(10);

impl World {
    /// Kills a process. Some of the writes that are not durable are lost.
    pub(crate) fn kill(&mut self, n: usize) {
        if self.machines[n].member.is_none() {
            return;
        }
        self.say(|| format!("m{n} is killed"));
        self.machines[n].disk.crash(&mut self.rng);
        self.end(n);
    }

    /// Cleans up after a process has exited.
    pub(super) fn end(&mut self, n: usize) {
        self.keep_decisions(n);
        let machine = &mut self.machines[n];
        if machine.disk.full {
            self.observed.lost_disks.push((self.now, n));
        }
        machine.member = None;
        machine.paused = None;
        machine.stopping = false;
        machine.runner = Runner::new(0);
        machine.is_upgraded = false;
        machine.hands_over_until = None;
        // Inputs that are on their way to it are dropped.
        machine.life += 1;
        self.unsaved.retain(|event| event.machine != n);
        self.inbound.retain(|_, request| request.caller != n);
        self.hang_up(n);
    }

    /// The kernel closes the connections of a process that exits. Machines that are cut off do not
    /// notice.
    fn hang_up(&mut self, n: usize) {
        let links: Vec<_> =
            self.links.extract_if(.., |(from, to)| *from == n || *to == n).collect();
        for (from, to) in links {
            if from == n && self.network.connects(n, to) {
                let delay = self.network.delay(&mut self.rng);
                let member = self.machines[n].id;
                let life = self.machines[to].life;
                self.schedule(delay, Happening::Input(to, life, Input::HungUp { member }));
            }
        }
    }

    /// Starts a clean shutdown. The process is killed if it exceeds `shutdown-timeout`.
    pub(crate) fn stop(&mut self, n: usize) {
        if self.machines[n].is_up() && !self.machines[n].stopping {
            self.say(|| format!("m{n} is asked to stop"));
            self.machines[n].stopping = true;
            let overdue = Happening::Overdue(n, self.machines[n].life);
            self.schedule(SHUTDOWN_TIMEOUT, overdue);
            if self.data.is_none() {
                self.input(n, Input::Stop);
                return;
            }
            self.machines[n].hands_over_until = Some(self.now + HAND_OVER_TIMEOUT);
            self.input(n, Input::HandOverTasks);
            self.place_tasks(n);
        }
    }

    /// Stops a process cleanly, and starts it again.
    pub(crate) fn restart(&mut self, n: usize) {
        self.resume(n);
        self.stop(n);
        self.run_until(2 * SHUTDOWN_TIMEOUT, |world| world.machines[n].member.is_none());
        self.run(RESTART_TIME);
        self.start(n);
    }

    /// Pauses a process (SIGSTOP).
    pub(crate) fn pause(&mut self, n: usize) {
        if self.machines[n].is_up() {
            self.say(|| format!("m{n} is paused"));
            self.machines[n].paused = Some(std::collections::VecDeque::new());
        }
    }

    /// Resumes a paused process. Its member reads the waiting inputs before it runs its timers.
    /// Writes and other jobs are on many connections and threads, so they come in any order.
    pub(crate) fn resume(&mut self, n: usize) {
        let Some(waiting) = self.machines[n].paused.take() else { return };
        self.say(|| format!("m{n} resumes"));
        for input in waiting {
            self.input(n, input);
        }
        self.machines[n].wake = None;
        self.input(n, Input::Tick);
        let mut jobs = std::mem::take(&mut self.machines[n].runner.waiting);
        jobs.shuffle(&mut self.rng);
        for job in jobs {
            self.work(n, job);
        }
    }

    pub(crate) fn stop_influxdb(&mut self) {
        self.influxdb.is_down = true;
        self.say(|| "InfluxDB stops".to_owned());
        let is_pushed = self.settings.destination == Destination::Both;
        let end = if is_pushed { self.now + BYPASS_NOTICED } else { Duration::MAX };
        self.note_unreadable(end);
    }

    pub(crate) fn start_influxdb(&mut self) {
        self.influxdb.is_down = false;
        self.say(|| "InfluxDB starts".to_owned());
        self.note_readable();
    }

    /// Makes InfluxDB reject the password of every process that is running now.
    pub(crate) fn change_password(&mut self) {
        self.influxdb.password += 1;
        self.say(|| "the password of InfluxDB is changed".to_owned());
        if self.settings.destination == Destination::Polled {
            self.note_unreadable(Duration::MAX);
        }
    }

    /// Records that all members can read from InfluxDB again.
    pub(crate) fn note_readable(&mut self) {
        self.observed.beats.resume(self.now + RETURN_NOTICED + self.settings.poll_delay());
        for times in &mut self.observed.unreadable {
            times.end = times.end.min(self.now);
        }
    }

    /// Records that no member can read from InfluxDB. Each `deadman` is suspended from the last
    /// poll until `end` at the latest.
    fn note_unreadable(&mut self, end: Duration) {
        self.observed.beats.suspend(self.now.saturating_sub(self.settings.poll_delay())..end);
        if self.settings.destination == Destination::Polled {
            self.observed.unreadable.push(self.now..Duration::MAX);
        }
    }

    /// Sets the offset of a machine's wall clock, in nanoseconds.
    /// True if a request to `/api/v2/alerts` would reach a process.
    pub(crate) fn takes_alerts(&self, n: usize) -> bool {
        self.machines[n].is_up() && !self.network.offline.contains(&n)
    }

    /// Posts alerts to a machine. Like Prometheus, it doesn't retry.
    pub(crate) fn post_alerts(&mut self, n: usize, alerts: Vec<alert::received::PostedAlert>) {
        let moment = self.moment(n);
        let is_reached = self.takes_alerts(n);
        let Some(member) = self.machines[n].member.as_mut().filter(|_| is_reached) else { return };
        let result = member.receive(moment, &alert::received::DEFAULT_TOPIC.into(), alerts);
        if let Err(error) = result {
            self.say(|| format!("m{n} refuses alerts: {error}"));
        }
        self.drain(n);
    }

    pub(crate) fn set_skew(&mut self, n: usize, skew: i64) {
        let machine = &mut self.machines[n];
        let expected = machine.wall(self.now);
        machine.skew = skew;
        if let Some(step) = ClockStep::between(expected, machine.wall(self.now)) {
            machine.runner.tasks.values_mut().for_each(|task| task.replica.handle_clock_step(step));
        }
    }

    /// `member add`.
    pub(crate) fn add(&mut self, by: usize, n: usize) -> Option<Result<Done, CommandError>> {
        self.command_now(by, Command::AddMember { rpc_address: addresses(n).rpc })
    }

    /// `member remove`.
    pub(crate) fn remove(&mut self, by: usize, n: usize) -> Option<Result<Done, CommandError>> {
        let id = self.machines[n].id;
        self.command_now(by, Command::RemoveMember { id })
    }

    /// Defines a handler that posts, or one that publishes to another topic.
    ///
    /// # Errors
    /// The inner error is the member's reason for rejecting the handler.
    pub fn define(
        &mut self,
        by: usize,
        topic: &str,
        id: &str,
        to: Option<&str>,
    ) -> Option<Result<Done, CommandError>> {
        self.command_now(by, handler(topic, id, to))
    }

    /// Raises a ready-made event on these members.
    pub fn raise(&mut self, on: &[usize], name: &EventName) {
        for &n in on {
            let machine = &mut self.machines[n];
            if machine.is_up() && !machine.stopping {
                let key = format!("{}/{}", name.topic, name.id);
                let wall = machine.wall(self.now);
                let position = machine.positions.next(&key.into(), Time(name.at), wall);
                self.raise_event(n, event(name, position));
            }
        }
    }

    /// Passes an event of a task to its member.
    pub(super) fn raise_event(&mut self, n: usize, event: Event) {
        let name = EventName::from(&event);
        let task = event.body.data.task.clone();
        self.note(name.to_string().as_bytes());
        if self.data.is_some() {
            self.say(|| format!("m{n} raises {name}"));
        }
        let taken =
            |world: &Self| Some(world.machines[n].member.as_ref()?.counters().events.raised);
        let before = taken(self);
        self.input(n, Input::Raise(event));
        // A member drops the events of a task that is warming up, if it is ready elsewhere.
        if taken(self) == before {
            return;
        }
        self.note_interval(n, &name);
        let seen = self.observed.event(&name);
        seen.raised.get_or_insert((self.now, n));
        let machine = &self.machines[n];
        let Some(member) = &machine.member else { return };
        let mut handlers: Vec<Str> = member
            .topic_handlers()
            .iter()
            .filter(|spec| spec.topic == *name.topic && spec.kind != "publish")
            .filter(|spec| spec.id != COMES_AND_GOES && spec.notify.is_none())
            .map(|spec| spec.id.as_str().into())
            .collect();
        if AnonymousTopic::is(&name.topic)
            && let Some(task) = machine.runner.tasks.get(&task)
        {
            handlers.extend(task.handlers.iter().cloned());
        }
        if handlers.is_empty() {
            return;
        }
        if seen.handlers.is_empty() {
            seen.handlers = handlers;
        }
        self.unsaved.push(UnsavedEvent {
            machine: n,
            life: machine.life,
            write: member.last_write(),
            name,
        });
    }

    /// A correction need not arrive, but is judged like any event if it does.
    pub(super) fn propose_correction(&mut self, n: usize, correction: alert::Correction) {
        let name = EventName::from(&Event::new(correction.topic.clone(), correction.body.clone()));
        self.say(|| format!("m{n} proposes the correction {name}"));
        self.observed.event(&name).raised.get_or_insert((self.now, n));
        self.note_interval(n, &name);
        self.input(n, Input::Correct(correction));
    }

    /// Records which interval an event of a `deadman` is about. Its member's clock may be wrong.
    fn note_interval(&mut self, n: usize, name: &EventName) {
        if name.is_deadman() {
            let machine = &self.machines[n];
            let time = name.at.min(machine.wall(self.now).0);
            let end = time - time % DEADMAN_INTERVAL.as_nanos() as i64;
            self.observed.event(name).intervals.insert(since_start(end - machine.skew));
        }
    }

    /// Sends forged messages in the name of another member, and ignores the response.
    ///
    /// # Panics
    /// If the world has no machine with the number `from`.
    pub fn make_up(&mut self, from: usize, to: usize, messages: Vec<dedup::Message>) {
        let Some(member) = &self.machines[from].member else { return };
        let header = Header {
            from: member.id(),
            boot: member.boot(),
            cluster: member.cluster(),
            to: Some(self.machines[to].id),
        };
        let request = Request::Frame(Frame { messages, ..Frame::default() });
        self.input(to, Input::Request { id: InboundId(u64::MAX), header, request });
    }

    /// True if the machine's member has joined a cluster or has added another member.
    pub(crate) fn is_in_cluster(&self, n: usize) -> bool {
        self.machines[n]
            .member
            .as_ref()
            .is_some_and(|member| member.state() == ClusterState::Initialized)
    }

    /// True if the machine's member is in a cluster, or is the only one of the run.
    pub(crate) fn has_cluster(&self, n: usize) -> bool {
        self.machines.len() == 1 || self.is_in_cluster(n)
    }

    /// True if the machine's member is in a cluster and accepts commands.
    pub(crate) fn is_serving(&self, n: usize) -> bool {
        self.machines[n].is_up() && self.is_in_cluster(n)
    }

    /// Kills the process and wipes its disk. The next start creates a new member.
    pub(crate) fn lose_disk(&mut self, n: usize) {
        self.kill(n);
        let lost = self.on_disk(n);
        self.number += 1;
        self.machines[n].disk = crate::disk::Disk::default();
        self.machines[n].id = member_id(1_000_000 + self.number as usize);
        self.machines[n].cluster = self.number;
        self.note_lost_disk(n, &lost);
    }

    /// Makes a backup of the machine's disk.
    pub(crate) fn copy_disk(&mut self, n: usize) {
        let machine = &mut self.machines[n];
        let disk = machine.disk.copy();
        let id = machine.id;
        let cluster = machine.cluster;
        machine.copy = Some(Backup { made: self.now, disk, id, cluster });
    }

    /// Kills the process and restores the backup of its disk. If the roster has changed since the
    /// backup, the member may be isolated for a while, as in a partition.
    pub(crate) fn restore_disk(&mut self, n: usize) {
        self.kill(n);
        if let Some(Backup { made, disk, id, cluster }) = self.machines[n].copy.clone() {
            self.say(|| format!("the disk of m{n} is as it was at {:.3}s", made.as_secs_f64()));
            let lost = self.on_disk(n);
            let machine = &mut self.machines[n];
            machine.disk = disk;
            machine.id = id;
            machine.cluster = cluster;
            self.note_lost_disk(n, &lost);
        }
    }

    /// Returns the pending events on a machine's disk.
    fn on_disk(&self, n: usize) -> BTreeSet<EventName> {
        let process = self.process(n, new_cluster(0), 0);
        process
            .pending()
            .filter(|pending| pending.event.group.is_none())
            .map(|status| EventName::from(&*status.event))
            .collect()
    }

    /// Records that a disk with these pending events was replaced.
    fn note_lost_disk(&mut self, n: usize, pending: &BTreeSet<EventName>) {
        let left = (0..self.machines.len()).flat_map(|n| self.on_disk(n)).collect();
        self.observed.lost_disks.push((self.now, n));
        for name in pending.difference(&left) {
            self.observed.event(name).is_lost_with_disk = true;
        }
    }

    pub(crate) fn machine_of(&self, id: MemberId) -> Option<usize> {
        self.machines.iter().position(|machine| machine.id == id)
    }

    /// Returns the machines that meet a condition.
    pub(crate) fn machines(&self, condition: impl Fn(&Self, usize) -> bool) -> Vec<usize> {
        (0..self.machines.len()).filter(|n| condition(self, *n)).collect()
    }

    /// True if the roster on machine `n` lists the member of machine `other`; `None` if `n` is
    /// down.
    pub(crate) fn lists(&self, n: usize, other: usize) -> Option<bool> {
        Some(self.machines[n].member.as_ref()?.roster().live(&self.machines[other].id).is_some())
    }
}

/// The command that defines a handler.
pub(crate) fn handler(topic: &str, id: &str, to: Option<&str>) -> Command {
    Command::PutHandler { spec: Arc::new(handler_spec(topic, id, to)), create: false, file: None }
}

fn handler_spec(topic: &str, id: &str, to: Option<&str>) -> HandlerSpec {
    let (kind, options) = match to {
        None => ("post", serde_json::json!({"url": "http://receiver"})),
        Some(to) => ("publish", serde_json::json!({"topics": [to]})),
    };
    HandlerSpec {
        id: id.into(),
        topic: topic.into(),
        kind: kind.into(),
        options: options.as_object().cloned().unwrap_or_default(),
        ..HandlerSpec::default()
    }
}

fn event(name: &EventName, position: Position) -> Event {
    let message = format!("{} is {} #{}", name.id, name.level, name.occurrence).into();
    let sample = Body::sample(&name.id, Time(name.at));
    let body = Body { message, position, level: name.level, ..sample };
    Event { version: FIRST_VERSION, ..Event::new(name.topic.clone(), Arc::new(body)) }
}
