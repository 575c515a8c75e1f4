//! Random handlers, hours, silences and alerts, judged only by what the receivers get.

use proptest::prelude::*;
use proptest::sample::select;

use super::*;

const IDS: &[&str] = &["a1", "a2", "aS", "b1", "bM"];

/// Each `match`, and the lowest level that it takes.
const MATCHES: &[(&str, Level)] = &[
    ("", Level::Info),
    (r#"\"rack\" == 'a'"#, Level::Info),
    ("level() == WARNING", Level::Warning),
    ("level() == CRITICAL", Level::Critical),
    (r#"\"rack\" == 'b' AND level() >= WARNING"#, Level::Warning),
];
const GROUPS: &[&str] =
    &[r#""wait": 0"#, r#""wait": "1m""#, r#""group-by": []"#, r#""group-by": ["rack"]"#];
const TIMES: &[&str] = &[
    r#""repeat": null"#,
    r#""repeat": "20m""#,
    r#""after": "30m""#,
    r#""during": "01:00-02:00 UTC""#,
    r#""except": "00:20-03:00 UTC""#,
    r#""during": "2026-01-01 UTC""#,
    r#""after": "10m", "during": "00:30-01:30 UTC""#,
];

/// A handler may go off duty at the end of its `interval`, and then the fallback waits for its own.
const MAX_DELAY: Duration = Duration::from_secs(11 * 60);
const TICK: Duration = Duration::from_secs(20);

#[derive(Clone, Debug)]
enum Step {
    Act(String),
    /// The fields of a new handler, and the lowest level that it takes.
    Define(String, Level),
    Pass {
        ticks: u32,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let handler = (select(MATCHES), select(GROUPS), select(TIMES), 0..5).prop_map(
        |((matching, lowest), group, times, kind)| {
            let log = if kind == 0 { r#""kind": "log", "options": {"path": "/x"},"# } else { "" };
            Step::Define(
                format!(r#"{log} "match": "{matching}", "notify": {{{group}, {times}}}"#),
                lowest,
            )
        },
    );
    let level = (select(IDS), "[OIWC]").prop_map(|(id, level)| format!("{id}={level}"));
    let silence = (select(IDS), 1..60).prop_map(|(id, minutes)| format!("silence {id} {minutes}m"));
    prop_oneof![
        8 => level.prop_map(Step::Act),
        1 => silence.prop_map(Step::Act),
        1 => Just(Step::Act("restart".to_owned())),
        1 => (1..6).prop_map(|n| Step::Act(format!("delete h{n}"))),
        3 => handler,
        3 => (1..4_u32).prop_map(|ticks| Step::Pass { ticks }),
        3 => (4..150_u32).prop_map(|ticks| Step::Pass { ticks }),
    ]
}

#[derive(Default)]
struct Judge {
    world: World,
    /// The lowest level that each handler takes.
    lowest: BTreeMap<Str, Level>,
    /// The alerts that are firing at the receivers, by handler and id.
    open: BTreeMap<(Str, Str), Level>,
    /// The level of each alert that should be known, and since when no one has had it.
    untold: BTreeMap<Str, (Level, Time)>,
}

impl Judge {
    fn take(&mut self, step: &Step) {
        match step {
            Step::Act(words) => self.world.act(&words.split(' ').collect::<Vec<_>>()),
            Step::Define(fields, lowest) => {
                let id = format!("h{}", self.lowest.len());
                let post = format!(r#""kind": "post", "options": {{"url": "http://{id}"}},"#);
                let kind = if fields.contains("kind") { "" } else { &post };
                self.world
                    .define(&id, &format!("{kind} {}", fields.replace("/x", &format!("/{id}"))));
                self.lowest.insert(id.into(), *lowest);
            }
            Step::Pass { ticks } => (0..*ticks).for_each(|_| self.pass(TICK)),
        }
        let is_deletion = matches!(step, Step::Act(words) if words.starts_with("delete"));
        if is_deletion {
            self.untold.clear();
        }
        self.pass(Duration(0));
    }

    fn handler(&self, id: &Str) -> Option<&Arc<Handler>> {
        self.world.handlers.get(&HandlerName { topic: "t".into(), handler: id.clone() })
    }

    fn pass(&mut self, time: Duration) {
        self.world.run_until(self.world.now.plus(time));
        for (handler, message) in std::mem::take(&mut self.world.messages) {
            for alert in &message.group.expect("a group").alerts {
                self.receive(&handler, &alert.event.body, &message.body.message);
            }
        }
        for (id, state) in &self.world.states {
            let level = state.body.level;
            if level == Level::Ok || self.is_muted(state) || self.is_told(id, level) {
                self.untold.remove(id);
                continue;
            }
            let now = self.world.now;
            let known = self.untold.get(id).filter(|(untold, _)| *untold == level);
            let since = known.map_or(now, |(_, since)| *since);
            assert!(now.since(since) <= MAX_DELAY, "no one is told that {id} is {level}");
            self.untold.insert(id.clone(), (level, since));
        }
    }

    fn receive(&mut self, handler: &Str, Body { id, level, .. }: &Body, text: &str) {
        let key = (handler.clone(), id.clone());
        if *level != Level::Ok {
            self.open.insert(key, *level);
            return;
        }
        self.open.remove(&key);
        let real = self.world.states[id].body.level;
        let is_over = real < self.lowest[handler] || self.handler(handler).is_none();
        assert!(is_over, "{handler} says that {id} is OK, but it is {real}");
        let is_honest = real == Level::Ok || text.contains("no longer routed here");
        assert!(is_honest || self.handler(handler).is_none(), "{id} is {real}: {text}");
    }

    fn is_muted(&self, state: &Event) -> bool {
        let cause = match &*state.body.id {
            "a1" | "a2" => self.world.states.get("aS"),
            "b1" => self.world.states.get("bM"),
            _ => None,
        };
        cause.is_some_and(|cause| cause.body.level != Level::Ok)
            || self.world.silences.active_until(state, self.world.now).is_some()
    }

    fn is_told(&self, id: &Str, level: Level) -> bool {
        self.open.iter().any(|((handler, alert), told)| {
            let is_person =
                self.handler(handler).is_some_and(|handler| handler.spec().kind != "log");
            alert == id && *told >= level && is_person
        })
    }
}

proptest! {
    #[test]
    fn someone_is_always_told_and_each_incident_is_closed_when_it_is_over(
        group in select(GROUPS),
        steps in prop::collection::vec(step(), 1..60),
    ) {
        let start = START.parse().expect("a time");
        let world = World { start, now: start, ..World::default() };
        let mut judge = Judge { world, ..Judge::default() };
        let fallback = format!(r#""notify": {{"fallback": true, {group}}}"#);
        judge.take(&Step::Define(fallback, Level::Info));
        for step in steps.iter().chain([&Step::Pass { ticks: 40 }]) {
            judge.take(step);
        }
        for id in IDS {
            judge.take(&Step::Act(format!("{id}=O")));
        }
        judge.pass(MAX_DELAY);
        prop_assert!(judge.open.is_empty(), "still open: {:?}", judge.open);
    }
}
