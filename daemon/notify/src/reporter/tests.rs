//! One handler with a receiver that takes every message at once. `member` and `sim` test it in a cluster.

use alert::{Body, HandlerSpec, Position, sample};

use super::*;
use crate::{Acknowledgement, Selector, Silence};

/// The tests begin on a Monday at midnight, in UTC.
const START: &str = "2026-01-05T00:00:00Z";

#[derive(Default)]
struct World {
    start: Time,
    now: Time,
    handlers: Handlers,
    reporter: Reporter,
    silences: Silences,
    acknowledgements: Acknowledgements,
    states: BTreeMap<Str, Arc<Event>>,
    saved: BTreeMap<Str, SavedAlert>,
    /// While this is `Some`, the receiver is down, and these messages are due.
    outage: Option<Vec<GroupKey>>,
    sent: Vec<String>,
}

impl World {
    fn with<T>(&mut self, input: impl FnOnce(&mut Reporter, &Facts<'_>, &Handlers) -> T) -> T {
        let Self { now, silences, acknowledgements, states, .. } = self;
        let facts = Facts {
            now: *now,
            silences,
            acknowledgements,
            state: &|_, id| states.get(id).cloned(),
        };
        input(&mut self.reporter, &facts, &self.handlers)
    }

    fn define(&mut self, id: &str, fields: &str) {
        let log = r#""kind": "log", "options": {"path": "/x"},"#;
        let kind = if fields.contains(r#""kind""#) { "" } else { log };
        let json = format!(r#"{{"id": "{id}", "topic": "t", {kind} {fields}}}"#);
        let spec = HandlerSpec::from_json(json.as_bytes()).expect("JSON");
        self.handlers.put(&spec.name(), spec).expect("valid");
        self.observe_all();
    }

    fn observe_all(&mut self) {
        self.reporter.set_handlers(self.now, &self.handlers, &"t".into());
        for event in self.states.clone().values() {
            self.with(|reporter, facts, handlers| reporter.observe(facts, handlers, event));
        }
    }

    /// The first letter of an id is its tag `rack`.
    fn raise(&mut self, id: &str, level: Level) {
        let last = self.states.get(id).map(|it| &it.body);
        let since = last
            .filter(|it| it.level != Level::Ok)
            .map_or(self.now, |it| it.time.minus(it.duration));
        let position = last.map_or(Position::FIRST, |it| it.position).next(self.now);
        let mut body = Body {
            id: id.into(),
            level,
            time: self.now,
            duration: self.now.since(since),
            position,
            ..sample::body()
        };
        body.data.tags = [("rack".into(), id[..1].into())].into_iter().collect();
        let same = self.states.get(id).filter(|it| it.body.level == level);
        let level_since = same.map(|it| it.level_since.unwrap_or(it.body.time));
        let event = Arc::new(Event { level_since, ..Event::new("t".into(), Arc::new(body)) });
        self.states.insert(id.into(), Arc::clone(&event));
        self.with(|reporter, facts, handlers| reporter.observe(facts, handlers, &event));
    }

    /// Keeps only what a member saves.
    fn restart(&mut self) {
        let old = std::mem::take(&mut self.reporter);
        self.reporter.set_handlers(self.now, &self.handlers, &"t".into());
        for (_, report) in old.reports_from(GroupKey(0)) {
            self.reporter.merge(self.now, report.clone());
        }
        for saved in self.saved.values() {
            self.reporter.restore(self.now, saved.clone());
        }
        self.outage.iter_mut().for_each(Vec::clear);
        self.observe_all();
    }

    fn run_until(&mut self, end: Time) {
        loop {
            while let Some(output) = self.reporter.poll_output() {
                match (output, &mut self.outage) {
                    (ReporterOutput::Due { key, .. }, Some(due)) => due.push(key),
                    (ReporterOutput::Due { key, .. }, None) => self.send(key),
                    (ReporterOutput::Save(saved), _) => {
                        self.saved.insert(saved.id.clone(), saved);
                    }
                    (ReporterOutput::NeverDue { .. }, _) => {}
                }
            }
            let Some(next) = self.reporter.poll_timeout(self.now).filter(|at| *at <= end) else {
                break;
            };
            self.now = self.now.max(next);
            self.with(|reporter, facts, _| reporter.handle_timeout(facts));
        }
        self.now = end;
    }

    /// Notes the time, and each alert with the first letter of its level. `!` marks one that was missed.
    fn send(&mut self, key: GroupKey) {
        let Some(message) = self.with(|reporter, facts, _| reporter.compose(facts, key)) else {
            return self.reporter.postpone(key, self.now);
        };
        let alerts = message.event.group.as_ref().expect("a group").alerts.iter();
        let alerts = alerts.map(|it| {
            format!(
                " {}={}{}",
                it.event.body.id,
                &it.event.body.level.name()[..1],
                if it.was_missed { "!" } else { "" }
            )
        });
        self.sent.push(format!("{}{}", self.now.since(self.start), alerts.collect::<String>()));
        self.reporter.merge(self.now, message.report(self.now));
    }

    fn act(&mut self, words: &[&str]) {
        match words {
            ["ack", id] => {
                let Body { level, time, .. } = *self.states[*id].body;
                let (author, comment) = Default::default();
                let it = Acknowledgement {
                    alert: (*id).into(),
                    level,
                    event_time: time,
                    at: self.now,
                    author,
                    comment,
                };
                self.acknowledgements.set(&(*id).into(), Some(it));
                self.reporter.reconsider(self.now);
            }
            ["silence", id, length] => {
                let end = self.now.plus(Duration::parse_go(length).expect("a duration"));
                let silence = Silence {
                    selector: Selector { alert: (*id).to_owned(), ..Selector::default() },
                    begin: self.now,
                    end,
                    ..Silence::default()
                };
                self.silences.put(&(*id).into(), silence);
                self.reporter.reconsider(self.now);
            }
            ["define", id, fields @ ..] => self.define(id, &fields.join(" ")),
            ["restart"] => self.restart(),
            ["receiver", "down"] => self.outage = Some(Vec::new()),
            ["receiver", "up"] => {
                self.outage.take().into_iter().flatten().for_each(|key| self.send(key));
            }
            changes => {
                for (id, level) in changes.iter().map(|it| it.split_once('=').expect("ID=LEVEL")) {
                    self.raise(id, Level::ALL["OIWC".find(level).expect("a level")]);
                }
            }
        }
    }
}

/// Each step is a time and an action. After the last one, half a day passes.
#[track_caller]
fn check(fields: &str, steps: &[&str], expect: &[&str]) {
    let start = START.parse().expect("a time");
    let mut world = World { start, now: start, ..World::default() };
    world.define("h", fields);
    for step in steps {
        let words: Vec<&str> = step.split(' ').collect();
        world.run_until(start.plus(Duration::parse_go(words[0]).expect("a time")));
        world.act(&words[1..]);
    }
    world.run_until(world.now.plus(Duration::from_secs(12 * 3600)));
    assert_eq!(world.sent, expect);
}

const BY_RACK: &str = r#""notify": {"group-by": ["rack"]}"#;

#[test]
fn only_changes_are_sent_and_an_alert_that_stops_matching_ends() {
    let critical = r#""match": "level() == CRITICAL", "notify": {}"#;
    let steps = ["0s a1=W", "1m a1=C", "2m a1=C", "3m a1=W", "4m a1=O"];
    check(critical, &steps, &["1m a1=C", "3m a1=O"]);
    check(r#""notify": {}"#, &steps, &["0s a1=W", "1m a1=C", "3m a1=W", "4m a1=O"]);
}

#[test]
fn a_flood_is_one_message_for_each_group_and_the_next_waits_for_the_interval() {
    let steps = ["0s a1=C", "1s b1=C", "29s a2=C", "1m a3=C a1=O", "10m a2=O a3=O"];
    check(BY_RACK, &steps, &["30s a1=C a2=C", "31s b1=C", "330s a3=C a2=C a1=O", "630s a2=O a3=O"]);
}

#[test]
fn the_end_of_a_flood_is_one_message() {
    let steps = ["0s a1=C a2=C", "1h a1=O", "1h10s a2=O"];
    check(BY_RACK, &steps, &["30s a1=C a2=C", "3630s a1=O a2=O"]);
}

#[test]
fn alertmanager_gets_its_alerts_each_minute_even_if_they_are_acknowledged_or_silenced() {
    let kind = r#""kind": "alertmanager", "options": {"url": "http://am"}"#;
    for hold in ["10s restart", "10s ack a1", "10s silence a1 1h"] {
        let expect = ["0s a1=W", "1m a1=W", "2m a1=W", "150s a1=O"];
        check(kind, &["0s a1=W", hold, "150s a1=O"], &expect);
    }
    let steps = ["0s a1=W", "10s silence a1 80s", "20s a1=C", "2m a1=O"];
    check(kind, &steps, &["0s a1=W", "1m a1=W", "90s a1=C", "2m a1=O"]);
}

#[test]
fn a_rising_level_does_not_wait() {
    check(BY_RACK, &["0s a1=W", "1m a2=C"], &["30s a1=W", "1m a2=C a1=W"]);
    check(BY_RACK, &["0s a1=W", "1m a1=C"], &["30s a1=W", "1m a1=C"]);
}

#[test]
fn an_alert_that_comes_and_goes_is_sent_only_if_it_outlasts_the_wait() {
    check(BY_RACK, &["0s a1=C", "29s a1=O"], &[]);
    check(BY_RACK, &["0s a1=C", "1m a2=C", "80s a2=O"], &["30s a1=C"]);
    check(BY_RACK, &["0s a1=C", "1m a2=C", "2m a2=O"], &["30s a1=C", "330s a1=C a2=O!"]);
    check(r#""notify": {}"#, &["0s a1=C a1=O"], &["0s a1=C!", "0s a1=O"]);
}

#[test]
fn an_outage_of_the_receiver_loses_nothing_even_over_a_restart() {
    let steps = ["0s receiver down", "0s a1=C", "1m a1=O", "2m restart", "1h receiver up"];
    check(BY_RACK, &steps, &["1h a1=C!", "65m a1=O"]);
}

#[test]
fn the_worst_level_during_an_outage_is_reported() {
    for (steps, expect) in [
        (
            ["0s a1=W", "1m receiver down", "2m a1=C", "3m a1=O"],
            &["0s a1=W", "1h a1=C!", "1h a1=O"][..],
        ),
        (
            ["0s a1=W", "1m receiver down", "2m a1=C", "3m a1=W"],
            &["0s a1=W", "1h a1=C!", "1h a1=W"],
        ),
        (["0s receiver down", "1m a1=C", "2m a1=W", "3m a1=O"], &["1h a1=C!", "1h a1=O"]),
    ] {
        check(r#""notify": {}"#, &[&steps[..], &["4m restart", "1h receiver up"]].concat(), expect);
    }
}

#[test]
fn reminders_go_on_until_the_alert_is_acknowledged_and_again_when_it_gets_worse() {
    let steps = ["0s a1=W", "150m ack a1", "5h a1=C", "390m a1=O"];
    let expect = ["0s a1=W", "1h a1=W", "2h a1=W", "5h a1=C", "6h a1=C", "390m a1=O"];
    check(r#""notify": {"repeat": "1h"}"#, &steps, &expect);
}

#[test]
fn an_alert_escalates_unless_it_is_acknowledged_or_ends_first() {
    let after = r#""notify": {"after": "15m"}"#;
    check(after, &["0s a1=C", "1m a2=C a3=C", "5m ack a2", "6m a3=O"], &["15m a1=C"]);
    check(after, &["0s a1=C", "1m ack a1", "2m a1=O", "3m a1=C"], &["18m a1=C"]);
    check(after, &["0s a1=W", "1m ack a1", "2m a1=C a1=W"], &["15m a1=W"]);
    check(after, &["0s a1=C", "1m ack a1", "2m a1=C", "3m a1=W"], &[]);
    check(after, &["0s a1=W", "1m ack a1", "1h a1=C"], &["1h a1=C"]);
    check(after, &["0s a1=C", "20m ack a1", "30m a1=O"], &["15m a1=C", "30m a1=O"]);
}

#[test]
fn a_silence_holds_back_first_messages_and_reminders_but_no_end() {
    let repeat = r#""notify": {"repeat": "1h"}"#;
    check(
        repeat,
        &["0s silence a* 2h", "1m a1=C a2=C", "2m a2=O", "150m a1=O"],
        &["2h a1=C", "150m a1=O"],
    );
    check(repeat, &["0s a1=W", "1m silence a1 3h", "2m a1=C", "2h a1=O"], &["0s a1=W", "2h a1=O"]);
    check(BY_RACK, &["0s silence a2 1h", "0s a1=C a2=C"], &["30s a1=C", "1h a2=C a1=C"]);
}

#[test]
fn an_alert_that_is_still_on_is_sent_when_the_hours_begin_and_its_end_at_any_time() {
    let steps = ["1h a1=C a2=C", "2h a2=O", "20h a1=O"];
    check(
        r#""notify": {"during": "Mon-Fri 09:00-18:00 Europe/Berlin"}"#,
        &steps,
        &["8h a1=C", "20h a1=O"],
    );
    check(r#""notify": {"except": "00:00-03:00 UTC"}"#, &steps, &["3h a1=C", "20h a1=O"]);
}

#[test]
fn a_fallback_takes_what_no_other_handler_matches() {
    let other = r#"0s define other "match": "\"rack\" == 'a'""#;
    check(r#""notify": {"fallback": true}"#, &[other, "1m a1=C b1=C"], &["1m b1=C"]);
}

#[test]
fn restarts_and_edits_reset_no_timer() {
    let fields = r#""notify": {"after": "15m", "repeat": "1h"}"#;
    let edit = r#"10m define h "notify": {"after": "15m", "repeat": "1h", "message": "x"}"#;
    let steps = ["0s a1=C", "5m restart", edit, "70m restart", "2h a1=O"];
    check(fields, &steps, &["15m a1=C", "75m a1=C", "2h a1=O"]);
}

#[test]
fn a_group_that_an_edit_removes_ends() {
    let edit = r#"1h define h "match": "\"rack\" == 'b'", "notify": {"group-by": ["rack"]}"#;
    check(BY_RACK, &["0s a1=C", edit], &["30s a1=C", "3630s a1=O"]);
}

#[test]
fn a_message_has_the_worst_level_the_common_tags_and_a_stable_id() {
    for (message, expect) in [
        ("null", "CRITICAL: 7 alerts for rack=a: a6, a0, a1, a2, a3 and 2 more"),
        (
            r#""{{ len .Alerts }} in {{ index .Tags \"rack\" }}, {{ (index .Alerts 0).ID }}""#,
            "7 in a, a6",
        ),
    ] {
        let mut world = World::default();
        world.define("h", &format!(r#""notify": {{"group-by": ["rack"], "message": {message}}}"#));
        (0..6).for_each(|n| world.raise(&format!("a{n}"), Level::Warning));
        world.raise("a6", Level::Critical);
        let key = GroupKey::of("t", "h", "t/h:rack=a");
        let event =
            world.with(|reporter, facts, _| reporter.compose(facts, key)).expect("a message").event;
        assert_eq!((&*event.body.message, event.body.level), (expect, Level::Critical));
        let json: serde_json::Value = serde_json::from_str(&event.alert_data()).expect("JSON");
        assert_eq!((&json["id"], &json["alerts"][6]["id"]), (&"t/h:rack=a".into(), &"a5".into()));
    }
}
