//! Drives the member: one thread owns the [`Member`] state machine, feeds it all inputs and
//! dispatches its outputs.
//!
//! Messages are handled in arrival order. After each round of messages, all outputs are dispatched
//! in order, so a write starts before anything that follows it. The state machine holds back
//! whatever depends on a write until an input reports the commit.

mod commands;
mod disk;
mod in_transit;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use alert::received::PostedAlert;
use alert::{Event, EventState, TopicReader};
pub use disk::{Disk, RECORD_KIND};
use member::{
    Callee, Command, CommandError, Done, InboundId, Input, Member, NotReceived, Now, Output, Ticket,
};
use model::Str;
use parking_lot::RwLock;
use platform::system::audit::Actor;
use platform::system::memory::Share;
use platform::system::{clock, fault_injection};
use rpc::{Answer, Header, Request};
use tokio::sync::oneshot;

use self::commands::RunningCommand;
use self::in_transit::{Affected, InTransit};

/// Maximum number of messages to handle before dispatching outputs.
const MESSAGES_PER_ROUND: usize = 512;

/// Time limit for handling events in one round, so that they cannot starve other messages.
const EVENTS_TIME: Duration = Duration::from_millis(200);

/// A task is suspended while this many of its events are waiting for the member.
const MAX_QUEUED_EVENTS: usize = 512;

/// Maximum number of queued gossip packets. More are dropped, as by a full socket.
const MAX_QUEUED_PACKETS: usize = 4_096;

/// Frames from peers are rejected while this many bytes of writes are pending. The limit for local
/// events is much lower, because messages from peers matter more.
fn writes_for_peers() -> usize {
    Share::Requests.bytes().min(64 << 20)
}

/// Carries out the outputs of the member, on its thread. None of the methods may block.
pub trait Executor: Send + 'static {
    fn member(&self) -> &MemberHandle;
    /// False while so many writes are pending that new events have to wait.
    fn disk_has_room(&self) -> bool;
    /// Tells the write log that the other members have changed.
    fn set_peers(&self, peers: Vec<Callee>);
    fn carry_out(&mut self, output: Output);
    /// Ends a round of outputs.
    fn flush(&mut self);
    /// Resumes tasks that were suspended because too many of their events waited.
    fn wake_tasks(&self);
}

enum Message {
    Input(Input),
    Packet(SocketAddr, Vec<u8>),
    Raise(Vec<Event>, Arc<QueuedEvents>),
    Raised(oneshot::Sender<()>),
    Receive(Str, Vec<PostedAlert>, oneshot::Sender<Result<(), NotReceived>>),
    Command(Command, Arc<Actor>, oneshot::Sender<Result<Done, CommandError>>),
    Request(Header, Request, oneshot::Sender<Answer>),
    Sync(SocketAddr, Vec<u8>, oneshot::Sender<Vec<u8>>),
    Rewrite(Vec<Vec<u8>>, oneshot::Sender<bool>),
    Look(Box<dyn FnOnce(&Member) + Send>),
    End,
}

/// The number of a task's events that are waiting for the member.
#[derive(Debug, Default)]
pub struct QueuedEvents(AtomicUsize);

impl QueuedEvents {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.load(Ordering::Relaxed) == 0
    }

    /// True if the task may raise more events.
    pub(crate) fn has_room(&self) -> bool {
        self.0.load(Ordering::Relaxed) < MAX_QUEUED_EVENTS
    }
}

/// Queue statistics that can be read without involving the member thread.
#[derive(Debug, Default)]
pub struct Load {
    packets: AtomicUsize,
    /// Incoming packets dropped because the queue was full.
    pub packets_dropped: AtomicU64,
    /// Outgoing packets dropped because too many were waiting for DNS or the socket.
    pub packets_unsent: AtomicU64,
    /// Bytes of pending writes.
    pub writes: AtomicUsize,
}

/// A handle on the member; cheap to clone.
#[derive(Clone)]
pub struct MemberHandle {
    mail: Sender<Message>,
    load: Arc<Load>,
    in_transit: Arc<InTransit>,
    peers: Arc<RwLock<Option<Arc<[Callee]>>>>,
}

/// The member thread has ended because the daemon is shutting down.
#[derive(Debug, thiserror::Error)]
#[error("this member is shutting down")]
pub struct Gone;

impl MemberHandle {
    /// Creates a handle and the mailbox for [`start`]. This is a separate step because the executor
    /// needs the handle.
    pub fn mailbox() -> (Self, Mailbox) {
        let (mail, inbox) = channel();
        (
            Self { mail, load: Arc::default(), in_transit: Arc::default(), peers: Arc::default() },
            Mailbox(inbox),
        )
    }

    pub fn load(&self) -> &Load {
        &self.load
    }

    /// The other members, as of the last outputs of the member thread. Each write needs them, and
    /// waking that thread would cost more than the write itself.
    ///
    /// Returns `None` if this member may be out of service. Ask the thread then.
    pub fn peers(&self) -> Option<Arc<[Callee]>> {
        self.peers.read().clone()
    }

    /// True if a call comes from one of the [`Self::peers`], and is meant for this member.
    pub fn is_from_peer(&self, header: &Header) -> bool {
        let is_caller = |peer: &Callee| {
            header.from == peer.member
                && header.cluster == peer.header.cluster
                && header.to == Some(peer.header.from)
        };
        self.peers.read().as_ref().is_some_and(|peers| peers.iter().any(is_caller))
    }

    /// False while the disk is so far behind that peers must retry later.
    pub fn hears_peers(&self) -> bool {
        self.load.writes.load(Ordering::Relaxed) < writes_for_peers()
    }

    /// Queues a gossip packet, or drops it if the queue is full.
    pub(crate) fn packet(&self, from: SocketAddr, bytes: Vec<u8>) {
        if self.load.packets.fetch_add(1, Ordering::Relaxed) < MAX_QUEUED_PACKETS {
            let _ = self.mail.send(Message::Packet(from, bytes));
        } else {
            self.load.packets.fetch_sub(1, Ordering::Relaxed);
            self.load.packets_dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Sends an input without waiting for a result.
    pub fn tell(&self, input: Input) {
        self.in_transit.add(Affected::by_input(&input));
        let _ = self.mail.send(Message::Input(input));
    }

    /// Queues a task's events.
    pub fn raise(&self, events: Vec<Event>, queued: Arc<QueuedEvents>) {
        queued.0.fetch_add(events.len(), Ordering::Relaxed);
        self.in_transit.add(events.iter().map(Affected::by_event));
        let _ = self.mail.send(Message::Raise(events, queued));
    }

    /// Waits until the member has handled all earlier events, which may be delayed by the disk.
    pub async fn raised(&self) {
        let _ = self.ask(Message::Raised).await;
    }

    /// See [`Member::receive`].
    ///
    /// # Errors
    /// [`Gone`] if this member is shutting down.
    pub async fn receive(
        &self,
        topic: Str,
        alerts: Vec<PostedAlert>,
    ) -> Result<Result<(), NotReceived>, Gone> {
        self.ask(|answer| Message::Receive(topic, alerts, answer)).await.map_err(|_| Gone)
    }

    /// Ends the thread after all earlier messages. Later messages are discarded.
    pub fn end(&self) {
        let _ = self.mail.send(Message::End);
    }

    /// Runs a command. Its effects are durable when this returns.
    ///
    /// # Errors
    /// The [`CommandError`] with which the member rejects the command, or [`CommandError::Leaving`]
    /// if it is shutting down. After [`CommandError::Unsaved`], the command has taken effect but is
    /// not durable yet.
    pub async fn command(&self, command: Command) -> Result<Done, CommandError> {
        let answered = self.ask(|answer| Message::Command(command, Actor::current(), answer));
        answered.await.unwrap_or(Err(CommandError::Leaving("shutting down")))
    }

    /// Handles a call from a peer.
    ///
    /// # Errors
    /// [`Gone`] if this member is shutting down. A refusal is an [`Answer`], not an error.
    pub async fn request(&self, header: Header, request: Request) -> Result<Answer, Gone> {
        self.ask(|answer| Message::Request(header, request, answer)).await.map_err(|_| Gone)
    }

    /// Handles a peer's push/pull. On an error, the caller closes the stream.
    pub(crate) async fn sync(&self, from: SocketAddr, bytes: Vec<u8>) -> Result<Vec<u8>, Gone> {
        self.ask(|answer| Message::Sync(from, bytes, answer)).await.map_err(|_| Gone)
    }

    /// Reads from the state machine, after all earlier messages have been handled.
    ///
    /// # Errors
    /// [`Gone`] if this member is shutting down.
    pub async fn look<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Member) -> T + Send + 'static,
    ) -> Result<T, Gone> {
        self.post_look(look).await.map_err(|_| Gone)
    }

    /// Like [`Self::look`], but also waits until the state that was read is durable. While the disk
    /// rejects writes, it returns the state that is in effect, because that is what users need to
    /// see during an incident.
    ///
    /// # Errors
    /// [`CommandError::Leaving`] if this member is shutting down.
    pub async fn look_durable<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Member) -> T + Send + 'static,
    ) -> Result<T, CommandError> {
        // Read first: a read after the barrier could see newer events that are not durable yet.
        let to_error = |Gone| CommandError::Leaving("shutting down");
        let seen = self.look(look).await.map_err(to_error)?;
        match self.command(Command::Barrier).await {
            Ok(_) | Err(CommandError::Unsaved(_)) => Ok(seen),
            Err(error) => Err(error),
        }
    }

    /// Like [`Self::look`], for threads outside the async runtime.
    pub(crate) fn look_blocking<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Member) -> T + Send + 'static,
    ) -> Result<T, Gone> {
        self.post_look(look).blocking_recv().map_err(|_| Gone)
    }

    /// The state of an id in a topic, after all earlier messages. This waits for the member thread
    /// only if one of them could change it.
    pub(crate) fn topic_state(
        &self,
        topics: &TopicReader,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<EventState> {
        if self.in_transit.may_change(topic, id) {
            self.look_blocking(|_| ()).ok()?;
        }
        topics.state_of_rule(topic, id, rule)
    }

    /// Asks the member to rewrite the live records among these. Yields true once that is durable.
    fn rewrite(&self, records: Vec<Vec<u8>>) -> oneshot::Receiver<bool> {
        self.ask(|answer| Message::Rewrite(records, answer))
    }

    /// Sends a message that carries a channel for the result.
    fn ask<T>(&self, message: impl FnOnce(oneshot::Sender<T>) -> Message) -> oneshot::Receiver<T> {
        let (answer, answered) = oneshot::channel();
        let _ = self.mail.send(message(answer));
        answered
    }

    fn post_look<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Member) -> T + Send + 'static,
    ) -> oneshot::Receiver<T> {
        self.ask(|answer| {
            Message::Look(Box::new(move |member| {
                let _ = answer.send(look(member));
            }))
        })
    }
}

/// The receiving end of a [`MemberHandle`].
pub struct Mailbox(Receiver<Message>);

/// Starts the member thread, which runs until [`MemberHandle::end`].
pub fn start(member: Member, mailbox: Mailbox, executor: impl Executor) {
    let driver = Driver {
        member,
        executor,
        peers: Arc::default(),
        tickets: BTreeMap::new(),
        rewrites: BTreeMap::new(),
        requests: BTreeMap::new(),
        syncs: BTreeMap::new(),
        waiting: VecDeque::new(),
        events_until: Duration::ZERO,
        last_number: 0,
        ended: false,
    };
    thread::Builder::new()
        .name("member".to_owned())
        .spawn(move || driver.run(&mailbox.0))
        .expect("a thread can be started at start-up");
}

enum Waiting {
    Events(std::vec::IntoIter<Event>, Arc<QueuedEvents>),
    /// Tells [`MemberHandle::raised`] that all events before it have been handled.
    Marker(oneshot::Sender<()>),
}

struct Driver<E> {
    member: Member,
    executor: E,
    /// The other members, as the executor knows them.
    peers: Arc<[Callee]>,
    tickets: BTreeMap<Ticket, RunningCommand>,
    rewrites: BTreeMap<Ticket, oneshot::Sender<bool>>,
    requests: BTreeMap<InboundId, oneshot::Sender<Answer>>,
    syncs: BTreeMap<InboundId, oneshot::Sender<Vec<u8>>>,
    /// Events that wait because the disk is behind.
    waiting: VecDeque<Waiting>,
    /// The time at which this round stops handling events: see [`EVENTS_TIME`].
    events_until: Duration,
    /// The last number that was given to a ticket or an inbound call.
    last_number: u64,
    ended: bool,
}

impl<E: Executor> Driver<E> {
    fn run(mut self, inbox: &Receiver<Message>) {
        loop {
            self.carry_out();
            if self.ended {
                return;
            }
            let wait = match self.member.next_timeout() {
                _ if self.may_raise() => Duration::ZERO,
                Some(at) => at.saturating_sub(clock::elapsed()),
                None => Duration::MAX,
            };
            let message = inbox.recv_timeout(wait);
            self.events_until = clock::elapsed() + EVENTS_TIME;
            match message {
                Ok(message) => self.take(message),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            inbox.try_iter().take(MESSAGES_PER_ROUND).for_each(|message| self.take(message));
            self.events_until = clock::elapsed() + EVENTS_TIME;
            self.raise_waiting();
            let now = now();
            if self.member.next_timeout().is_some_and(|at| at <= now.elapsed) {
                self.member.handle(now, Input::Tick);
            }
        }
    }

    fn take(&mut self, message: Message) {
        match message {
            Message::Input(input) => self.handle(input),
            Message::Packet(from, bytes) => {
                self.executor.member().load.packets.fetch_sub(1, Ordering::Relaxed);
                self.member.handle(now(), Input::Datagram { from, bytes });
            }
            Message::Raise(events, queued) => {
                self.waiting.push_back(Waiting::Events(events.into_iter(), queued));
                self.raise_waiting();
            }
            Message::Raised(reached) => {
                self.waiting.push_back(Waiting::Marker(reached));
                self.raise_waiting();
            }
            Message::Receive(topic, alerts, answer) => {
                let _ = answer.send(self.member.receive(now(), &topic, alerts));
            }
            Message::Command(command, actor, answer) => {
                let ticket = Ticket(self.number());
                let running =
                    RunningCommand::start(&mut self.member, ticket, command, actor, answer);
                self.tickets.insert(ticket, running);
            }
            Message::Request(header, request, answer) => {
                let id = InboundId(self.number());
                self.requests.retain(|_, caller| !caller.is_closed());
                self.requests.insert(id, answer);
                fault_injection::received(&request);
                self.member.handle(now(), Input::Request { id, header, request });
            }
            Message::Sync(from, bytes, answer) => {
                let id = InboundId(self.number());
                self.syncs.retain(|_, caller| !caller.is_closed());
                self.syncs.insert(id, answer);
                self.member.handle(now(), Input::GossipSync { id, from, bytes });
            }
            Message::Rewrite(records, answer) => {
                let ticket = Ticket(self.number());
                self.rewrites.insert(ticket, answer);
                self.member.handle(now(), Input::Rewrite { ticket, records });
            }
            Message::Look(look) => look(&self.member),
            Message::End => self.ended = true,
        }
    }

    /// Handles an input of [`MemberHandle::tell`] or [`MemberHandle::raise`].
    fn handle(&mut self, input: Input) {
        let affected = Affected::by_input(&input);
        self.member.handle(now(), input);
        if let Some(affected) = affected {
            self.executor.member().in_transit.remove(affected);
        }
    }

    fn number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn may_raise(&self) -> bool {
        !self.waiting.is_empty() && self.executor.disk_has_room()
    }

    /// Handles waiting events for as long as the disk keeps up.
    fn raise_waiting(&mut self) {
        let mut taken = 0;
        while taken < MESSAGES_PER_ROUND * 8
            && self.may_raise()
            && clock::elapsed() < self.events_until
        {
            let next = match self.waiting.front_mut() {
                Some(Waiting::Events(events, queued)) => events.next().zip(Some(queued)),
                _ => None,
            };
            let Some((event, queued)) = next else {
                if let Some(Waiting::Marker(reached)) = self.waiting.pop_front() {
                    let _ = reached.send(());
                }
                continue;
            };
            let left = queued.0.fetch_sub(1, Ordering::Relaxed) - 1;
            if left == MAX_QUEUED_EVENTS - 1 {
                self.executor.wake_tasks();
            }
            fault_injection::point("raise");
            self.handle(Input::Raise(event));
            taken += 1;
            if taken % MESSAGES_PER_ROUND == 0 {
                self.carry_out();
            }
        }
    }

    /// Updates the peers of the write log, and [`MemberHandle::peers`].
    fn publish_peers(&mut self) {
        let others = self.member.others();
        if *self.peers != *others {
            self.peers = others.as_slice().into();
            self.executor.set_peers(others);
        }

        let is_in_service =
            [true, false].iter().all(|shares| !self.member.is_out_of_service(*shares));
        let peers = is_in_service.then(|| self.peers.clone());
        *self.executor.member().peers.write() = peers;
    }

    fn carry_out(&mut self) {
        // Whoever learns from an output that a member was added or removed can rely on it at once.
        self.publish_peers();
        while let Some(output) = self.member.poll_output() {
            match output {
                Output::Completed { ticket, result } => {
                    if let Some(caller) = self.rewrites.remove(&ticket) {
                        let _ = caller.send(result.is_ok());
                    } else if let Some(running) = self.tickets.remove(&ticket) {
                        running.complete(result);
                    }
                }
                Output::Answer { id, answer } => {
                    if let Some(caller) = self.requests.remove(&id) {
                        let _ = caller.send(answer);
                    }
                }
                Output::GossipSyncReply { id, bytes } => {
                    if let Some(caller) = self.syncs.remove(&id) {
                        let _ = caller.send(bytes);
                    }
                }
                other => self.executor.carry_out(other),
            }
        }
        self.executor.flush();
    }
}

/// The current time on both clocks.
pub fn now() -> Now {
    Now { elapsed: clock::elapsed(), wall: clock::now() }
}

#[cfg(test)]
mod tests {
    use alert::{Level, SharedTopics, Topics, sample};

    use super::*;
    use crate::DEADLINE;

    #[test]
    fn a_task_waits_for_the_member_only_to_read_a_state_that_it_has_just_changed() {
        let (member, Mailbox(inbox)) = MemberHandle::mailbox();
        let mut topics = SharedTopics::new(Topics::new(true));
        let reader = topics.reader();
        topics.write().collect(sample::event("t", "old", Level::Warning, 1));
        member.raise(vec![sample::event("t", "new", Level::Critical, 2)], Arc::default());
        let level = |id| member.topic_state(&reader, "t", id, None).map(|state| state.level);
        // No thread reads the mailbox, so a wait would never end.
        assert_eq!([level("old"), level("unknown")], [Some(Level::Warning), None]);
        thread::scope(|scope| {
            scope.spawn(|| level("new"));
            let next = || inbox.recv_timeout(DEADLINE).ok();
            assert!(matches!([next(), next()], [Some(Message::Raise(..)), Some(Message::Look(_))]));
        });
    }

    #[test]
    fn a_flood_of_packets_costs_no_more_than_a_full_socket() {
        let (member, Mailbox(inbox)) = MemberHandle::mailbox();
        let from = SocketAddr::from(([127, 0, 0, 1], 9));
        for _ in 0..MAX_QUEUED_PACKETS + 5 {
            member.packet(from, vec![0]);
        }
        assert_eq!(inbox.try_iter().count(), MAX_QUEUED_PACKETS);
        assert_eq!(member.load().packets_dropped.load(Ordering::Relaxed), 5);
    }
}
