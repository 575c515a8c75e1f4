//! Random days of a company, in virtual time: rules of `library/` run on real members with the
//! handlers of `examples/company`. The data alone decides which messages are right.
//!
//! `plan.rs` invents a day, this file plays it, and `judge.rs` checks what the receivers have got.

mod judge;
mod plan;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, HandlerSpec};
use engine::{Definition, Effect, Functions, Plan, Settings, Task};
use model::line_protocol::{self, Interner, Precision};
use model::{Dbrp, Str, Time};
use notify::{Acknowledgement, Selector, Silence};
use rpc::{RegisterKey, TaskProgress};
use tick::TaskType;

use self::plan::{Day, RULES, Rule, STEP, Seconds};
use super::world::{EPOCH, World};
use crate::{Command, Input, TaskStarted};

/// Monday, 14 September 2020, at 05:00 in Berlin, in seconds since 1970.
const START: Seconds = 1_600_052_400;

/// The times of messages are rounded up to this many seconds.
const RESOLUTION: Seconds = 5;

/// The company has no handler without `notify`, so the web team gets one.
const HANDLERS: [&str; 6] = [
    include_str!("../../../../../examples/company/handlers/db-chat.yaml"),
    include_str!("../../../../../examples/company/handlers/db-lead.yaml"),
    include_str!("../../../../../examples/company/handlers/db-night.yaml"),
    include_str!("../../../../../examples/company/handlers/rest.yaml"),
    include_str!("../../../../../examples/company/handlers/web-chat.yaml"),
    "{id: plain, topic: alerts, kind: post, match: [team=web], options: {url: 'http://receiver'}}",
];

/// A message, as its receiver has got it.
struct Received {
    at: Seconds,
    handler: String,
    event: Arc<Event>,
}

/// A cluster, and the members that run each rule.
#[derive(Clone, Copy, Debug)]
enum Site {
    OneMember,
    ThreeMembers,
    /// Three members with `task-members = 2`.
    SpreadTasks,
}

impl Site {
    fn members(self) -> usize {
        if matches!(self, Self::OneMember) { 1 } else { 3 }
    }

    fn runners(self, rule: usize) -> Vec<usize> {
        match self {
            Self::OneMember | Self::ThreeMembers => (0..self.members()).collect(),
            Self::SpreadTasks => vec![rule % 3, (rule + 1) % 3],
        }
    }
}

fn time(second: Seconds) -> Time {
    Time((START + second) * 1_000_000_000)
}

/// The tasks never restart, so they need not read their topics.
struct NoTopics;

impl engine::World for NoTopics {}

fn start_task(rule: &Rule) -> Task {
    let definition = Definition {
        task_type: TaskType::Stream,
        vars: &BTreeMap::new(),
        template: false,
        functions: &Functions::new(),
        deadman: None,
    };
    let plan = Plan::build(rule.script, definition).expect("a valid script");
    let settings = Settings::new(rule.name.into(), vec![Dbrp::new("db", "rp")]);
    Task::start(&plan, &settings).expect("it starts")
}

fn start_site(site: Site, day: &Day) -> World {
    let mut world = World::cluster(site.members());
    for yaml in HANDLERS {
        let json: serde_json::Value = serde_yaml::from_str(yaml).expect("YAML");
        let spec = Arc::new(HandlerSpec::from_json(json.to_string().as_bytes()).expect("valid"));
        world.command(0, Command::PutHandler { spec, create: true, file: None }).expect("valid");
    }

    for (number, rule) in RULES.iter().enumerate() {
        for member in site.runners(number) {
            let id = rule.name.into();
            let progress = TaskProgress::READY;
            let started = TaskStarted {
                default_ids: Vec::new(),
                id,
                inline: BTreeMap::new(),
                version: 1,
                progress,
            };
            world.input(member, Input::TaskStarted(started));
        }
    }

    // The members sleep until a minute before the day begins.
    world.now = Duration::from_nanos((time(-60).0 - EPOCH) as u64);
    world.run(Duration::from_secs(30));
    for (number, (host, span)) in day.silences.iter().enumerate() {
        let selector = Selector::parse([("tag", &*format!("host={host}"))]).expect("valid");
        let id = number.to_string();
        let (begin, end) = (time(span.start), time(span.end));
        let silence = Silence { id: id.clone(), selector, begin, end, ..Silence::default() };
        share(&mut world, RegisterKey::Silence { id: id.into() }, &silence);
    }
    world
}

fn share(world: &mut World, key: RegisterKey, value: &impl serde::Serialize) {
    let text = serde_json::to_string(value).expect("plain data").into();
    world.command(0, Command::Share(vec![(key, Some(text))])).expect("shared");
}

/// Does nothing if the alert is not firing.
fn acknowledge(world: &mut World, alert: &Str) {
    let found = Acknowledgement::for_alert(&world.member(0).topics(), alert, world.now().wall);
    if let Some(acknowledgement) = found {
        share(world, RegisterKey::Acknowledgement { alert: alert.clone() }, &acknowledgement);
    }
}

/// Gives a task its points of one moment. Returns its events and refreshes.
fn compute(task: &mut Task, now: Time, lines: &str, interner: &mut Interner) -> Vec<Event> {
    let (database, policy) = (&"db".into(), &"rp".into());
    let points = line_protocol::parse(
        lines.as_bytes(),
        now,
        Precision::default(),
        interner,
        database,
        policy,
    );
    task.handle_timeouts_until(now, now, &NoTopics);
    task.handle_points(now, &points.expect("valid lines"), &NoTopics);
    let event = |effect| match effect {
        Effect::Raise { topic, body } => Event::new(topic, body),
        Effect::Refresh { topic, body } => Event::refresh(topic, body),
        other => panic!("unexpected effect {other:?}"),
    };
    let effects = std::iter::from_fn(|| task.poll_effect());
    effects.map(|effect| Event { version: 1, ..event(effect) }).collect()
}

/// Only the events and refreshes that are passed reach the members.
fn play(site: Site, day: &Day, is_passed: fn(&Event) -> bool) -> Vec<Received> {
    let mut world = start_site(site, day);
    let mut tasks: Vec<Task> = RULES.iter().map(start_task).collect();
    let mut interner = Interner::default();
    let mut received = Vec::new();
    for second in (0..Day::LENGTH).step_by(RESOLUTION as usize) {
        let now = time(second);
        world.run(Duration::from_nanos(now.since(world.now().wall).0 as u64));
        for (event, handler) in world.attempts.drain(..) {
            received.push(Received { at: second, handler: handler.spec().id.clone(), event });
        }
        if second % STEP != 0 {
            continue;
        }

        for (number, task) in tasks.iter_mut().enumerate() {
            let events = compute(task, now, &day.lines(&RULES[number], second), &mut interner);
            for event in events.into_iter().filter(is_passed) {
                for member in site.runners(number) {
                    world.input(member, Input::Raise(event.clone()));
                }
            }
        }
        for series in day.series.iter().filter(|series| series.acknowledged.contains(&second)) {
            acknowledge(&mut world, &series.id().into());
        }
    }
    world.assert_agreement();
    received
}

fn check(site: Site, seeds: std::ops::Range<u64>) {
    for seed in seeds {
        let day = Day::random(seed);
        let faults = judge::faults(&day, &play(site, &day, |_| true));
        assert!(faults.is_empty(), "{site:?}, seed {seed}:\n{}", faults.join("\n"));
    }
}

#[test]
fn on_one_member_all_messages_are_true_and_none_is_missing() {
    check(Site::OneMember, 0..6);
}

#[test]
fn three_members_send_each_of_them_once() {
    check(Site::ThreeMembers, 8..9);
}

#[test]
fn so_they_do_if_only_two_of_them_run_a_rule() {
    check(Site::SpreadTasks, 9..11);
}

#[test]
fn the_judge_notices_if_members_learn_of_no_repair_or_of_no_relapse() {
    let day = Day::random(0);
    let faults =
        |is_passed| judge::faults(&day, &play(Site::OneMember, &day, is_passed)).join("\n");
    let without_refreshes = faults(|event| !event.is_refresh);
    assert!(without_refreshes.contains("is not CRITICAL any more"), "{without_refreshes}");
    let without_relapses = faults(|event| !event.is_refresh || event.body.is_recovering());
    assert!(without_relapses.contains("no CRITICAL for"), "{without_relapses}");
}
