//! Attempts to deliver an event to the receiver, also from a machine that has no network.
//!
//! This does what `deliver.rs` and `deliver/http.rs` do in the daemon.

use std::time::Duration;

use member::Input;
use model::Str;
use notify::{Attempt, Handler, Outcome};
use replica::{Clearance, Instant};

use super::{Happening, Trap, World};
use crate::observed::EventName;
use crate::receiver::TIMEOUT;
use crate::runner::{Job, Stage};

/// An attempt that waits checks at this interval if it can go on.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A connection is closed if a request is stuck on it for this long.
const UNACKNOWLEDGED: Duration = Duration::from_secs(5);
/// The time in which one of [`World::receivers`] responds.
const RESPONSE_TIME: Duration = Duration::from_millis(6);

impl World {
    pub(super) fn attempt(&mut self, n: usize, attempt: Attempt, handler: &Handler) {
        if let Some(receivers) = &mut self.receivers {
            let (outcome, line) = receivers.respond(self.now, handler, &attempt.event);
            self.say(|| format!("m{n} sends {line}"));
            let input = Input::Attempted { token: attempt.token, outcome };
            self.schedule(RESPONSE_TIME, Happening::Input(n, self.machines[n].life, input));
            return;
        }
        let was_killed = self.kill_if_trapped(n, Trap::Attempt);
        if was_killed {
            return;
        }
        let name = EventName::from(&*attempt.event);
        self.note(name.to_string().as_bytes());
        self.check_removed(n, &attempt, &name);
        let stage = if attempt.number > 1 { Stage::Retrying } else { self.take_connection(n) };
        self.go_on_sending(n, Box::new(attempt), stage, Instant::from(self.moment(n)));
    }

    fn take_connection(&mut self, n: usize) -> Stage {
        let runner = &mut self.machines[n].runner;
        if runner.log.contact.may_be_offline() || !runner.is_connected {
            return Stage::Connecting;
        }
        runner.is_connected = false;
        Stage::Sending
    }

    pub(super) fn go_on_sending(
        &mut self,
        n: usize,
        attempt: Box<Attempt>,
        stage: Stage,
        began: Instant,
    ) {
        let is_offline = self.network.offline.contains(&n);
        let now = Instant::from(self.moment(n));
        let log = &mut self.machines[n].runner.log;
        let clearance = match stage {
            // The time limit of an attempt does not include this wait.
            Stage::Retrying => log.contact.clear_retry(began),
            _ if began + TIMEOUT <= now => {
                self.fail(n, &attempt, "no response");
                return;
            }
            Stage::Sending if began + UNACKNOWLEDGED <= now => {
                self.fail(n, &attempt, "the connection was closed");
                return;
            }
            Stage::Connecting | Stage::Sending if is_offline => Clearance::Wait,
            Stage::Connecting | Stage::Sending => Clearance::Send,
            Stage::Connected(at) => log.contact.clear_connection(began, at),
        };
        let next = match (clearance, stage) {
            (Clearance::Abort, _) => {
                self.fail(n, &attempt, "this member was cut off");
                return;
            }
            (Clearance::Wait, _) => {
                self.later(n, POLL_INTERVAL, Job::Send(attempt, stage, began));
                return;
            }
            (Clearance::Send, Stage::Retrying) => {
                let stage = self.take_connection(n);
                self.go_on_sending(n, attempt, stage, now);
                return;
            }
            (Clearance::Send, Stage::Connecting) => Stage::Connected(now),
            (Clearance::Send, Stage::Connected(_)) if is_offline => Stage::Sending,
            (Clearance::Send, Stage::Connected(_) | Stage::Sending) => {
                self.send(n, &attempt);
                return;
            }
        };
        self.go_on_sending(n, attempt, next, began);
    }

    fn fail(&mut self, n: usize, attempt: &Attempt, text: &str) {
        let outcome = Outcome::Failed { retryable: true, text: text.into() };
        self.input(n, Input::Attempted { token: attempt.token, outcome });
    }

    fn send(&mut self, n: usize, attempt: &Attempt) {
        self.machines[n].runner.is_connected = true;
        let name = EventName::from(&*attempt.event);
        let handler = attempt.handler.handler.clone();
        let (arrives, responds, outcome) = self.receiver.respond(&mut self.rng);
        if attempt.event.group.is_some()
            && let Some(after) = arrives
        {
            if outcome == Outcome::Delivered {
                self.schedule(after, Happening::Message(n, Box::new(attempt.clone())));
            }
        } else if let Some(after) = arrives {
            let arrives = match outcome {
                Outcome::Delivered => Happening::Arrival(n, name, handler),
                _ => Happening::Refusal(n, name, handler),
            };
            self.schedule(after, arrives);
        }
        let life = self.machines[n].life;
        let input = Input::Attempted { token: attempt.token, outcome };
        self.schedule(responds, Happening::Input(n, life, input));
    }

    pub(crate) fn arrive(&mut self, n: usize, name: EventName, handler: Str) {
        let now = self.now;
        let arrivals = self.observed.event(&name).arrivals.entry(handler.clone()).or_default();
        arrivals.push((now, n));
        let copies = arrivals.len();
        self.note(&[b'a', n as u8, copies as u8]);
        self.say(|| format!("receiver gets {name} for {handler} from m{n}, copy {copies}"));
        self.kill_if_trapped(n, Trap::Arrival);
    }

    pub(crate) fn refuse(&mut self, n: usize, name: &EventName, handler: Str) {
        self.note(&[b'r', n as u8]);
        self.say(|| format!("receiver refuses {name} for {handler} from m{n}"));
        let now = self.now;
        let event = self.observed.event(name);
        event.arrivals.entry(handler).or_default().push((now, n));
        event.refusals.insert((now, n));
    }

    /// Kills the process and returns true if this trap is set.
    fn kill_if_trapped(&mut self, n: usize, trap: Trap) -> bool {
        if self.trap != Some(trap) {
            return false;
        }
        self.trap = None;
        self.kill(n);
        true
    }
}
