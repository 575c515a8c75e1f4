//! Random runs in which receivers and members fail, and handlers move. Once things have settled, each
//! receiver believes exactly the alerts that are firing, and it was never told of a false recovery.
//!
//! `plan.rs` invents a run, this file plays it, and `receiver.rs` is the model of a receiver. To
//! add a kind of fault, add a [`Step`], let the plan generate it, and play it in [`Run::take`].

mod outages;
mod plan;
mod receiver;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Event, HandlerSpec, Level};
use model::Str;
use serde_json::json;

use self::plan::Step;
use self::receiver::{Behaviour, Receiver};
use super::world::World;
use crate::{Command, Input, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_mins(1);

/// `[alert] delivery-timeout`.
const TIMEOUT: Duration = Duration::from_mins(8);

/// News is at most this old when it arrives: the timeout, and the turns and probes after it.
const MAX_DELAY: Duration = Duration::from_mins(12);

const TOPIC: &str = "cpu";
const SCRIPT_TOPIC: &str = "main:t:alert2";

/// Each handler has its own receiver, and every alert is meant for all of them.
const HANDLERS: [&str; 3] = ["plain", "notify", "script"];

struct Run {
    world: World,
    receivers: Rc<RefCell<BTreeMap<&'static str, Receiver>>>,
    /// The true levels of each alert, with the times at which they began.
    levels: BTreeMap<Str, Vec<(Duration, Level)>>,
    /// The times during which a member was down. The last one may not have ended.
    downtimes: Vec<Range<Duration>>,
}

fn spec(topic: &str, id: &str, moves: usize) -> HandlerSpec {
    let options = json!({"url": format!("http://{id}-{moves}")});
    let mut spec = json!({"id": id, "topic": topic, "kind": "post", "options": options});
    if id == "notify" {
        spec["notify"] = json!({});
    }
    HandlerSpec::from_json(spec.to_string().as_bytes()).expect("valid")
}

impl Run {
    fn new(members: usize) -> Self {
        Self::in_world(World::cluster_with(members, |config| config.delivery_timeout = TIMEOUT))
    }

    fn in_world(mut world: World) -> Self {
        let receivers = Rc::new(RefCell::new(HANDLERS.map(|id| (id, Receiver::default())).into()));
        let shared: Rc<RefCell<BTreeMap<&str, Receiver>>> = Rc::clone(&receivers);
        world.respond = Some(Box::new(move |now, attempt, handler| {
            let mut receivers = shared.borrow_mut();
            let receiver = receivers.get_mut(&*attempt.handler.handler).expect("a known handler");
            if handler.spec().options == spec("", &handler.spec().id, receiver.moves).options {
                return receiver.respond(now, &attempt.event);
            }
            // An earlier receiver fails whenever the current one does.
            let behaviour = receiver.behaviour;
            Receiver { behaviour, ..Receiver::default() }.respond(now, &attempt.event)
        }));

        let mut run = Self { world, receivers, levels: BTreeMap::new(), downtimes: Vec::new() };
        run.define("plain");
        run.define("notify");
        for member in 0..run.world.nodes.len() {
            run.start_task(member);
        }
        run.world.run(15 * SECOND);
        run
    }

    fn define(&mut self, id: &str) {
        let spec = Arc::new(spec(TOPIC, id, self.receivers.borrow()[id].moves));
        let member = self.world.nodes.iter().position(|node| node.member.is_some());
        let put = Command::PutHandler { spec, create: false, file: None };
        self.world.command(member.expect("one is up"), put).expect("valid");
    }

    /// Gives a handler a new receiver, which knows nothing.
    fn move_handler(&mut self, id: &str) {
        self.receivers.borrow_mut().get_mut(id).expect("a known handler").replace();
        self.define(id);
    }

    fn start_task(&mut self, member: usize) {
        let inline = [(SCRIPT_TOPIC.into(), vec![spec(SCRIPT_TOPIC, "script", 0)])].into();
        let progress = rpc::TaskProgress::READY;
        let task =
            TaskStarted { default_ids: Vec::new(), id: "t".into(), inline, version: 1, progress };
        self.world.input(member, Input::TaskStarted(task));
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Wait(time) => self.world.run(time),
            Step::Raise(id, level) => self.raise(&id, level),
            Step::Behave(handler, behaviour) => self.behave(handler, behaviour),
            Step::Move(handler) => self.move_handler(handler),
            Step::Kill(member) => {
                self.downtimes.push(self.world.now..Duration::MAX);
                self.world.kill(member);
            }
            Step::Start(member) => {
                self.downtimes.last_mut().expect("it was killed").end = self.world.now;
                self.world.start(member);
                self.start_task(member);
            }
        }
    }

    fn raise(&mut self, id: &str, level: Level) {
        self.raise_in_group(id, &format!("host={id}"), level);
    }

    fn raise_in_group(&mut self, id: &str, group: &str, level: Level) {
        self.levels.entry(id.into()).or_default().push((self.world.now, level));
        let mut body = Body { level, ..Body::sample(id, self.world.now().wall) };
        body.data.group = group.into();
        let body = Arc::new(body);
        for member in 0..self.world.nodes.len() {
            for topic in [TOPIC, SCRIPT_TOPIC] {
                let event = Event { version: 1, ..Event::new(topic.into(), Arc::clone(&body)) };
                self.world.input(member, Input::Raise(event));
            }
        }
    }

    fn behave(&self, handler: &str, behaviour: Behaviour) {
        self.receivers.borrow_mut().get_mut(handler).expect("a known handler").behaviour =
            behaviour;
    }

    /// The alerts that the receivers should believe in.
    fn firing(&self) -> BTreeMap<Str, Level> {
        let current = self.levels.iter().filter_map(|(id, all)| Some((id.clone(), all.last()?.1)));
        current.filter(|(_, level)| *level != Level::Ok).collect()
    }

    /// True if the alert had ended at that time, or within [`MAX_DELAY`] before it.
    fn has_recovered(&self, id: &str, at: Duration) -> bool {
        // The timeout of the events in a journal begins anew when its member starts.
        let mut earliest = at.saturating_sub(MAX_DELAY);
        for downtime in self.downtimes.iter().rev() {
            if (earliest..=at).contains(&downtime.end) {
                earliest = downtime.start.saturating_sub(MAX_DELAY);
            }
        }
        let levels = &self.levels[id];
        let ends = levels.iter().skip(1).map(|(next, _)| *next).chain([Duration::MAX]);
        levels
            .iter()
            .zip(ends)
            .any(|((began, level), end)| *level == Level::Ok && *began <= at && earliest <= end)
    }

    fn faults(&self) -> Vec<String> {
        let firing = self.firing();
        let mut faults = Vec::new();
        for (handler, receiver) in self.receivers.borrow().iter() {
            let belief = receiver.belief();
            if belief != firing {
                faults.push(format!("{handler} believes {belief:?} instead of {firing:?}"));
            }
            for id in &receiver.resolved_out_of_order {
                faults.push(format!("{handler} got a recovery of {id} after a later event"));
            }
            for (at, id, level) in &receiver.told {
                if *level == Level::Ok && !self.has_recovered(id, *at) {
                    faults.push(format!("{handler} was told at {at:?} that {id} had recovered"));
                }
            }
        }
        faults
    }
}

fn check(members: usize, seeds: Range<u64>) {
    for seed in seeds {
        let mut run = Run::new(members);
        for step in plan::random(seed, members) {
            run.take(step);
        }
        let faults = run.faults();
        assert!(faults.is_empty(), "{members} members, seed {seed}:\n{}", faults.join("\n"));
        for member in 0..members {
            assert_eq!(run.world.member(member).pending_count(), 0, "seed {seed}");
        }
    }
}

#[test]
fn the_receivers_of_one_member_end_up_with_the_firing_alerts() {
    check(1, 0..20);
}

#[test]
fn the_receivers_of_a_cluster_end_up_with_the_firing_alerts() {
    check(3, 0..3);
}

#[test]
#[ignore = "takes minutes"]
fn many_more_runs_end_with_the_firing_alerts() {
    for members in 1..=3 {
        check(members, 1_000..1_200);
    }
}
