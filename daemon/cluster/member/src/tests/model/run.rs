//! One path through a configuration: the world, the commands so far, and the possible next steps.

use std::time::Duration;

use rpc::Call;
use xxhash_rust::xxh3::Xxh3;

use super::judge::knows;
use super::rows::{Faults, Row};
use crate::tests::world::{Happening, World, event, member_id};
use crate::*;

/// All commands must have completed by then.
const TIMEOUT: Duration = Duration::from_mins(3);

/// A command for a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// Add this member.
    Add(usize),
    /// Remove this member.
    Remove(usize),
    /// Raise the event.
    Raise,
}

/// A call, a response, or a receiver's result, in flight to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Letter {
    to: usize,
    what: &'static str,
    number: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// A member receives a command.
    Ask(usize, Order),
    Arrives(Letter),
    Lost(Letter),
    Dies(usize),
    Starts(usize),
    /// Nothing is in flight, so time advances.
    Time,
}

pub(super) struct Run {
    pub(super) row: Row,
    pub(super) world: World,
    /// For each command: the member, the command, the number of the member's start, and the ticket.
    pub(super) asked: Vec<(usize, Order, u64, Option<Ticket>)>,
    /// Counts the raises on a member that has restarted without other members. For a single member,
    /// each is a new event.
    pub(super) new_events: usize,
    left: Faults,
    began: Duration,
}

impl Run {
    pub(super) fn new(row: &Row) -> Self {
        let mut world = (row.begin)();
        for node in &mut world.nodes {
            node.inputs = Some(Xxh3::new());
        }
        let began = world.now;
        Self { row: *row, world, asked: Vec::new(), new_events: 0, left: row.faults, began }
    }

    pub(super) fn take(&mut self, step: &Step) {
        match step {
            Step::Ask(at, order) => {
                let life = self.world.nodes[*at].life;
                let ticket = match order {
                    Order::Add(who) => {
                        let rpc_address = format!("m{who}:9091").into();
                        Some(self.world.begin(*at, Command::AddMember { rpc_address }))
                    }
                    Order::Remove(who) => {
                        let id = member_id(*who);
                        Some(self.world.begin(*at, Command::RemoveMember { id }))
                    }
                    Order::Raise => {
                        let mut others = (0..self.world.nodes.len()).filter(|other| other != at);
                        let is_alone = !others.any(|other| knows(&self.world, *at, other));
                        self.new_events += usize::from(life > 1 && is_alone);
                        let event = event("cpu", "a", 1);
                        self.world.input(*at, Input::Raise(event));
                        None
                    }
                };
                self.asked.push((*at, *order, life, ticket));
            }
            Step::Arrives(letter) => {
                let happening = self.open(letter);
                self.world.happen(happening);
            }
            Step::Lost(letter) => {
                self.left.losses -= 1;
                // A lost call gets no response, and ends at its deadline.
                if let Happening::Input(at, _, Input::Answer { id, .. }) = self.open(letter) {
                    let result = Err(CallError::Lost("the connection broke".to_owned()));
                    self.world.input(at, Input::Answer { id, result });
                }
            }
            Step::Dies(at) => {
                self.left.deaths -= 1;
                self.world.kill(*at);
                if let Some(inputs) = &mut self.world.nodes[*at].inputs {
                    inputs.update(b"dies");
                }
            }
            Step::Starts(at) => {
                self.left.starts -= 1;
                self.world.start(*at);
            }
            Step::Time => {
                while self.world.step(self.began + TIMEOUT) {
                    self.settle();
                    if !self.letters().is_empty() || self.is_over() {
                        return;
                    }
                }
                // Nothing else happens before the timeout.
                self.world.now = self.began + TIMEOUT;
            }
        }
        self.settle();
    }

    /// Takes a letter off the wire.
    fn open(&mut self, letter: &Letter) -> Happening {
        let mut queue = self.world.queue.iter();
        let is = |happening: &Happening| self.letter(happening).as_ref() == Some(letter);
        let key = *queue.find(|(_, happening)| is(happening)).expect("on its way").0;
        self.world.queue.remove(&key).expect("just seen")
    }

    /// Runs everything that takes no time.
    fn settle(&mut self) {
        loop {
            let at_once = |happening: &Happening| {
                !matches!(happening, Happening::Wake(..) | Happening::Lost(_))
                    && self.letter(happening).is_none()
            };
            let next = self.world.queue.iter().find(|(_, happening)| at_once(happening));
            let Some(key) = next.map(|(key, _)| *key) else { return };
            let happening = self.world.queue.remove(&key).expect("just seen");
            self.world.happen(happening);
        }
    }

    /// Returns the letter for a happening that can be reordered.
    fn letter(&self, happening: &Happening) -> Option<Letter> {
        let Happening::Input(to, life, input) = happening else { return None };
        let node = &self.world.nodes[*to];
        if node.life != *life || node.member.is_none() {
            return None;
        }
        let free = |call: Call| self.row.free.contains(&call);
        let (what, number) = match input {
            Input::Request { id, request, .. } if free(request.call()) => {
                (request.call().name(), id.0)
            }
            Input::Answer { id, .. }
                if self.row.late_answers && free(self.world.called[&(*to, *id)]) =>
            {
                ("answer", id.0)
            }
            Input::Attempted { token, .. } => ("receiver", token.0),
            _ => return None,
        };
        Some(Letter { to: *to, what, number })
    }

    fn letters(&self) -> Vec<Letter> {
        let on_way = self.world.queue.values().filter_map(|happening| self.letter(happening));
        let mut letters: Vec<Letter> = on_way.collect();
        letters.sort_unstable();
        letters
    }

    fn is_up(&self, at: usize) -> bool {
        self.world.nodes[at].member.is_some()
    }

    /// The commands that can still be given.
    fn unasked(&self) -> Vec<(usize, Order)> {
        let asked =
            |order: &(usize, Order)| self.asked.iter().any(|(at, what, ..)| (*at, *what) == *order);
        let may = |at: usize| self.is_up(at) || self.left.starts > 0;
        self.row.orders.iter().copied().filter(|o| !asked(o) && may(o.0)).collect()
    }

    /// A command that has not completed, although its member is still running.
    pub(super) fn unanswered(&self) -> Option<(usize, Order)> {
        let waits = |(at, _, life, ticket): &&(usize, Order, u64, Option<Ticket>)| {
            let lives = self.is_up(*at) && self.world.nodes[*at].life == *life;
            lives && ticket.is_some_and(|ticket| !self.world.results.contains_key(&ticket.0))
        };
        self.asked.iter().find(waits).map(|(at, order, ..)| (*at, *order))
    }

    fn is_over(&self) -> bool {
        let late = self.world.now >= self.began + TIMEOUT;
        late || (self.unasked().is_empty() && self.unanswered().is_none())
    }

    /// The possible next steps. There are none once all commands have completed.
    pub(super) fn next(&self) -> Vec<Step> {
        let letters = self.letters();
        let unasked = self.unasked();
        if self.is_over() {
            return Vec::new();
        }
        let members = || 0..self.world.nodes.len();
        let mut steps: Vec<Step> = Vec::new();
        steps.extend(
            unasked.iter().filter(|(at, _)| self.is_up(*at)).map(|(at, o)| Step::Ask(*at, *o)),
        );
        steps.extend(letters.iter().copied().map(Step::Arrives));
        if self.left.losses > 0 {
            let heard = letters.iter().filter(|letter| letter.what != "receiver");
            steps.extend(heard.copied().map(Step::Lost));
        }
        if self.left.deaths > 0 && !letters.is_empty() {
            steps.extend(members().filter(|at| self.is_up(*at)).map(Step::Dies));
        }
        if self.left.starts > 0 {
            steps.extend(members().filter(|at| !self.is_up(*at)).map(Step::Starts));
        }
        if letters.is_empty() && unasked.is_empty() {
            steps.push(Step::Time);
        }
        steps
    }

    /// A fingerprint of each member's inputs so far, and of everything in flight.
    pub(super) fn print(&self) -> u128 {
        let mut all = Xxh3::new();
        for node in &self.world.nodes {
            let inputs = node.inputs.as_ref().map_or(0, Xxh3::digest128);
            all.update(format!("{inputs} {} {}", node.life, node.member.is_some()).as_bytes());
        }
        let rest = (self.letters(), self.unasked(), self.left, self.world.now);
        all.update(format!("{rest:?}").as_bytes());
        all.digest128()
    }
}
