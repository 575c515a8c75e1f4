//! One handler with a receiver that takes every message at once. `member` and `sim` test it in a
//! cluster.

mod random;
mod recovering;

use alert::{AlertGroup, Body, HandlerSpec, Inhibit, Position, Reading, sample};
use model::Duration;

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
    inhibitions: Inhibitions,
    silences: Silences,
    acknowledgements: Acknowledgements,
    states: BTreeMap<Str, Arc<Event>>,
    saved: BTreeMap<(Str, Str), SavedAlert>,
    /// While this is `Some`, the receiver is down, and these messages are due.
    outage: Option<Vec<GroupKey>>,
    sent: Vec<String>,
    /// The messages that a test has not looked at yet, with the ids of their handlers.
    messages: Vec<(Str, Event)>,
    /// Events are this much older than the clock.
    lag: Duration,
}

impl World {
    fn with<T>(&mut self, input: impl FnOnce(&mut Reporter, &Facts<'_>) -> T) -> T {
        let Self { now, silences, acknowledgements, states, .. } = self;
        let facts = Facts {
            handlers: &self.handlers,
            inhibitions: &self.inhibitions,
            inhibition_rules: &crate::InhibitionRules::default(),
            now: *now,
            silences,
            acknowledgements,
            state: &|_, id| states.get(id).cloned(),
            catch_up_deadline: &|_| None,
        };
        input(&mut self.reporter, &facts)
    }

    fn define(&mut self, id: &str, fields: &str) {
        let post = r#""kind": "post", "options": {"url": "http://r"},"#;
        let kind = if fields.contains(r#""kind""#) { "" } else { post };
        let (topic, id) = id.split_once('/').unwrap_or(("t", id));
        let json = format!(r#"{{"id": "{id}", "topic": "{topic}", {kind} {fields}}}"#);
        let spec = HandlerSpec::from_json(json.as_bytes()).expect("JSON");
        self.handlers.put(&spec.name(), spec).expect("valid");
        self.reporter.set_handlers(self.now, &self.handlers, &topic.into());
        if topic == "t" {
            self.observe_all();
        }
    }

    /// Removes a handler, and sends its farewells at once.
    fn delete(&mut self, id: &str) {
        let name = HandlerName { topic: "t".into(), handler: id.into() };
        let Some(old) = self.handlers.get(&name).cloned() else { return };
        self.handlers.remove(&name);
        self.observe_all();
        let groups = self.reporter.groups_of(&name);
        for key in groups.map(|(group, _)| GroupKey::new("t", id, group)).collect::<Vec<_>>() {
            let policy = old.policy().expect("it has notify");
            let farewell = self.with(|reporter, facts| {
                reporter.compose_farewell(facts, key, policy, alert::Farewell::HandlerDeleted)
            });
            self.messages.extend(farewell.map(|message| (id.into(), message)));
            if let Some(report) = self.reporter.emptied_report(self.now, key) {
                self.reporter.merge(self.now, report);
            }
        }
    }

    fn observe_all(&mut self) {
        self.reporter.set_handlers(self.now, &self.handlers, &"t".into());
        for event in self.states.clone().values() {
            self.with(|reporter, facts| reporter.observe(facts, event));
        }
    }

    /// The first letter of an id is its gained tag `rack`. If it has an `S`, it is a switch that
    /// inhibits the hosts of its rack. With an `M`, it does so although it is a host itself.
    fn raise(&mut self, id: &str, level: Level) {
        let time = self.now.minus(self.lag);
        let last = self.states.get(id).map(|event| &event.body);
        let since = last
            .filter(|body| body.level != Level::Ok)
            .map_or(time, |body| body.time.minus(body.duration));
        let position = last.map_or(Position::FIRST, |body| body.position).next(time);
        let mut body = Body {
            id: id.into(),
            level,
            time,
            duration: time.since(since),
            position,
            ..sample::body()
        };
        body.message = format!("{id} is {level}").into();
        body.data.category = if id.contains('S') { "switch" } else { "host" }.into();
        if id.contains(['S', 'M']) {
            body.data.inhibits =
                [Inhibit { category: "host".into(), tags: vec!["rack".into()] }].into();
        }
        body.data.gained_tags = [("rack".into(), id[..1].into())].into_iter().collect();
        let same = self.states.get(id).filter(|event| event.body.level == level);
        let level_since = same.map(|event| event.level_since.unwrap_or(event.body.time));
        let event = Arc::new(Event { level_since, ..Event::new("t".into(), Arc::new(body)) });
        self.states.insert(id.into(), Arc::clone(&event));
        let version = self.inhibitions.version();
        self.inhibitions.set(&(event.topic.clone(), id.into()), event.as_cause());
        if self.inhibitions.version() != version {
            self.reporter.inhibitions_changed(self.now);
        }
        self.with(|reporter, facts| reporter.observe(facts, &event));
    }

    /// Gives an alert a reading. `true_level` is the first letter of its level.
    fn refresh(&mut self, id: &str, true_level: &str) {
        let level = Level::ALL["OIWC".find(true_level).expect("a level")];
        let state = &self.states[id];
        let body = Body { level, time: self.now, ..Body::clone(&state.body) };
        let event = Arc::new(state.with_reading(Arc::new(Reading::from_body(&body))));
        self.states.insert(id.into(), Arc::clone(&event));
        self.with(|reporter, facts| reporter.observe(facts, &event));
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
                        let short = saved.to_timers().map(SavedAlert::from);
                        assert!(short.is_none_or(|short| short == saved), "{saved:?}");
                        self.saved.insert((saved.handler.clone(), saved.id.clone()), saved);
                    }
                    (ReporterOutput::NeverDue { .. }, _) => {}
                }
            }
            let Some(next) = self.reporter.poll_timeout(self.now).filter(|at| *at <= end) else {
                break;
            };
            self.now = self.now.max(next);
            self.with(Reporter::handle_timeout);
        }
        self.now = end;
    }

    /// Notes the time, and each alert with the first letter of its level. `!` marks one that was
    /// missed, and `~` one that is recovering.
    fn send(&mut self, key: GroupKey) {
        let Some(message) = self.with(|reporter, facts| reporter.compose(facts, key)) else {
            self.reporter.postpone(key, self.now);
            return;
        };
        let alerts = message.event.group.as_ref().expect("a group").alerts.iter();
        let alerts = alerts.map(|alert| {
            format!(
                " {}={}{}{}",
                alert.event.body.id,
                &alert.event.body.level.name()[..1],
                if alert.was_missed { "!" } else { "" },
                if alert.is_recovering { "~" } else { "" }
            )
        });
        let report = message.report(self.now);
        if &*report.handler == "h" {
            self.sent.push(format!("{}{}", self.now.since(self.start), alerts.collect::<String>()));
        }
        self.messages.push((report.handler.clone(), message.event));
        self.reporter.merge(self.now, report);
    }

    fn act(&mut self, words: &[&str]) {
        match words {
            ["ack", id] => {
                let Body { level, time, .. } = *self.states[*id].body;
                let acknowledgement = Acknowledgement {
                    alert: (*id).into(),
                    level,
                    event_time: time,
                    at: self.now,
                    author: "".into(),
                    comment: "".into(),
                };
                self.acknowledgements.set(&(*id).into(), Some(acknowledgement));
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
            ["delete", id] => self.delete(id),
            ["late", lag, changes @ ..] => {
                self.lag = Duration::parse_go(lag).expect("a duration");
                self.act(changes);
                self.lag = Duration(0);
            }
            [handler, "refuses", id] => {
                let name = HandlerName { topic: "t".into(), handler: (*handler).into() };
                self.reporter.handle_failure(self.now, &name, &(*id).into());
            }
            [id, "reads", level] => self.refresh(id, level),
            ["restart"] => self.restart(),
            ["receiver", "down"] => self.outage = Some(Vec::new()),
            ["receiver", "up"] => {
                self.outage.take().into_iter().flatten().for_each(|key| self.send(key));
            }
            changes => {
                for (id, level) in
                    changes.iter().map(|change| change.split_once('=').expect("ID=LEVEL"))
                {
                    self.raise(id, Level::ALL["OIWC".find(level).expect("a level")]);
                }
            }
        }
    }
}

/// Each step is a time and an action. After the last one, half a day passes. `expect` has the
/// messages of the handler `h`.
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
    check(after, &["0s a1=C", "1m ack a1", "2m a1=W", "3m a1=C"], &[]);
    check(after, &["0s a1=W", "1m ack a1", "1h a1=C"], &["1h a1=C"]);
    check(after, &["0s a1=C", "20m ack a1", "30m a1=O"], &["15m a1=C", "30m a1=O"]);
}

#[test]
fn a_silence_holds_back_a_lower_level_unless_that_ends_the_incident() {
    let steps = ["0s a1=C", "1m silence a1 1h", "2m a1=W"];
    check(r#""notify": {}"#, &steps, &["0s a1=C", "61m a1=W"]);
    check(r#""match": ["level=CRITICAL"], "notify": {}"#, &steps, &["0s a1=C", "2m a1=O"]);
    check(r#""notify": {}"#, &[&steps[..], &["3m a1=C"]].concat(), &["0s a1=C"]);
    check(r#""notify": {}"#, &[&steps[..], &["3m a1=O"]].concat(), &["0s a1=C", "3m a1=O"]);
    let with_other = [&steps[..], &["10m a2=C"]].concat();
    check(BY_RACK, &with_other, &["30s a1=C", "630s a2=C a1=C", "3690s a2=C a1=W"]);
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
fn an_alert_that_is_still_firing_is_sent_when_the_hours_begin_and_its_end_at_any_time() {
    let steps = ["1h a1=C a2=C", "2h a2=O", "20h a1=O"];
    check(
        r#""notify": {"during": "Mon-Fri 09:00-18:00 Europe/Berlin"}"#,
        &steps,
        &["8h a1=C", "20h a1=O"],
    );
    check(r#""notify": {"except": "00:00-03:00 UTC"}"#, &steps, &["3h a1=C", "20h a1=O"]);
}

#[test]
fn a_handler_for_a_date_sends_neither_before_nor_after_it() {
    let holiday = r#""notify": {"during": "2026-02-04 UTC"}"#;
    check(holiday, &["0s a1=C", "750h a1=O a2=C"], &["30d a1=C", "750h a1=O"]);
}

const FALLBACK: &str = r#""notify": {"fallback": true}"#;
const RACK_A: &str = r#""match": "\"rack\" == 'a'""#;

#[test]
fn a_fallback_takes_what_no_one_else_is_told() {
    for (matching, fields, expect) in [
        (RACK_A, r#""kind": "slack""#, &[][..]),
        (RACK_A, BY_RACK, &[]),
        (r#""match": "\"rack\" == 'b'""#, BY_RACK, &["1m a1=C"]),
        (r#""match": """#, BY_RACK, &["1m a1=C"]),
        (RACK_A, r#""kind": "log", "options": {"path": "/x"}"#, &["1m a1=C"]),
        (RACK_A, r#""notify": {"after": "15m"}"#, &["1m a1=C"]),
        (RACK_A, r#""notify": {"during": "01:00-02:00 UTC"}"#, &["1m a1=C"]),
        (RACK_A, r#""notify": {"during": "00:00-02:00 UTC"}"#, &["2h a1=C"]),
        (r#""match": "alertDuration() < 1m""#, BY_RACK, &["5m a1=C"]),
    ] {
        let other = format!("0s define other {matching}, {fields}");
        check(FALLBACK, &[&other, "1m a1=C", "5m a1=C"], expect);
    }
}

#[test]
fn a_fallback_follows_an_alert_to_the_topic_to_which_it_is_published() {
    let to = |topic| format!(r#""kind": "publish", "options": {{"topics": ["{topic}"]}}"#);
    let publish = format!("0s define route {RACK_A}, {}", to("u"));
    let chat = r#"0s define u/chat "kind": "slack""#;
    check(FALLBACK, &[&publish, "1m a1=C"], &["1m a1=C"]);
    for (edit, expect) in [
        (r#""notify": {"fallback": true}"#, &[][..]),
        (r#""match": "level() == INFO""#, &["2m a1=C"]),
        (r#""notify": {"during": "00:00-02:00 UTC"}"#, &["2h a1=C"]),
        (&to("t"), &["2m a1=C"]),
    ] {
        check(FALLBACK, &[&publish, chat, "1m a1=C", &format!("2m define u/chat {edit}")], expect);
    }
}

#[test]
fn a_fallback_takes_an_alert_that_all_of_its_receivers_have_refused() {
    let [chat, pager] = ["chat", "pager"].map(|id| format!("0s define {id} {RACK_A}"));
    let steps = [&chat, &pager, "0s a1=C a2=C", "1m chat refuses a1", "2m pager refuses a1"];
    check(FALLBACK, &steps, &["2m a1=C"]);
}

#[test]
fn the_group_of_a_fallback_lacks_the_alerts_of_other_handlers() {
    let mut world = World::default();
    world.define("h", r#""notify": {"fallback": true, "group-by": []}"#);
    world.define("other", RACK_A);
    world.act(&["a1=C", "b1=C"]);
    world.run_until(Time::default().plus(Duration::from_secs(30)));
    assert_eq!(world.reporter.group_alerts("t/h"), Some(("t".into(), ["b1".into()].into())));
}

#[test]
fn an_alert_does_not_end_because_it_gets_worse_or_another_handler_takes_it() {
    let pager = r#"0s define pager "match": "level() == CRITICAL""#;
    let other = format!("2m define other {RACK_A}");
    for fields in [FALLBACK, r#""match": "level() == WARNING", "notify": {}"#] {
        let steps = [pager, "0s a1=W a2=C", "1m a1=C", &other, "3m restart", "4m a1=O"];
        check(fields, &steps, &["0s a1=W", "1m a1=C", "4m a1=O"]);
    }
}

#[test]
fn inhibition_is_decided_when_a_message_is_due() {
    for (steps, expect) in [
        (&["0s a1=C b1=C", "1s aS=C"][..], &["30s b1=C", "31s aS=C"][..]),
        (&["0s a1=C", "1s aS=C", "1h aS=O", "1h5s a1=O"], &["31s aS=C", "1h aS=O"]),
        (&["0s a1=C aS=C", "9m restart", "1h aS=O"], &["30s aS=C", "1h aS=O", "3630s a1=C"]),
        (&["0s a1=W", "1m aS=C a1=C", "2m a1=O"], &["30s a1=W", "90s aS=C", "2m a1=O"]),
        (&["0s a1=C aM1=C", "1s aM2=C"], &["30s aM1=C", "31s aM2=C"]),
    ] {
        check(r#""notify": {"wait": "30s"}"#, steps, expect);
    }
}

#[test]
fn escalation_counts_from_when_the_alert_could_first_be_sent() {
    let after = r#""notify": {"after": "15m"}"#;
    check(after, &["0s silence a1 1h", "5m a1=C", "30m restart", "70m restart"], &["75m a1=C"]);
    check(after, &["0s a1=C", "5m silence a1 5m"], &["15m a1=C"]);
    check(after, &["0s a1=C", "1s aS=C", "1m ack aS", "1h aS=O"], &["75m a1=C"]);
    check(after, &["0s a1=C", "1s aS=C", "14m aS=O"], &["29m a1=C"]);
    let office = r#""notify": {"after": "15m", "during": "09:00-18:00 UTC"}"#;
    check(office, &["5m a1=C"], &["555m a1=C"]);
}

#[test]
fn an_incident_that_is_caught_up_counts_with_its_own_duration() {
    let [begins, ends] = ["1h late 20m a1=C", "1h late 10m a1=O"];
    check(BY_RACK, &[begins, ends], &["3630s a1=C!", "3930s a1=O"]);
    check(BY_RACK, &[begins, "1h late 10m a1=W"], &["3630s a1=C!", "3930s a1=W"]);
    check(BY_RACK, &[begins, "1h late 19m31s a1=O"], &[]);
    check(BY_RACK, &["0s silence a1 55m", begins, ends], &[]);
    check(r#""notify": {"after": "5m"}"#, &[begins, ends], &[]);
}

#[test]
fn a_group_of_one_has_the_message_and_all_tags_of_its_alert() {
    let mut world = World::default();
    world.define("h", r#""notify": {"group-by": ["alertname"]}"#);
    world.raise("a1", Level::Critical);
    world.run_until(Time::default().plus(Duration::from_secs(30)));
    let Body { id, message, data, .. } = &*world.messages[0].1.body;
    assert_eq!((&**id, &**message), ("t/h:alertname=al", "CRITICAL: al for bay=a"));
    assert_eq!(AlertGroup::describe_key(&data.tags), "alertname=al,bay=a,rack=a");
}

#[test]
fn escalations_and_reminders_say_what_they_are() {
    let mut world = World::default();
    world.define("h", r#""notify": {"after": "15m", "repeat": "1h"}"#);
    world.raise("a1", Level::Warning);
    for (minutes, level) in [(80, Level::Critical), (90, Level::Ok)] {
        world.run_until(Time::default().plus(Duration::from_secs(60 * minutes)));
        world.raise("a1", level);
    }
    world.run_until(world.now);
    let texts: Vec<_> = world.messages.iter().map(|(_, event)| &*event.body.message).collect();
    let expected = [
        "WARNING (escalated): al for bay=a (as of Thu 00:00 UTC)",
        "WARNING (reminder): al for bay=a (as of Thu 00:00 UTC)",
        "CRITICAL: al for bay=a",
        "OK: al for bay=a",
    ];
    assert_eq!(texts, expected);
}

#[test]
fn the_duration_of_an_ended_group_leaves_out_the_wait_of_its_message() {
    let mut world = World::default();
    world.define("h", BY_RACK);
    for (seconds, change) in [(0, "a1=C"), (10, "a2=C"), (40, "a1=O"), (50, "a2=O")] {
        world.run_until(Time::default().plus(Duration::from_secs(seconds)));
        world.act(&[change]);
    }
    world.run_until(Time::default().plus(Duration::from_secs(3600)));
    let Body { level, duration, .. } = *world.messages.last().expect("a message").1.body;
    assert_eq!((level, duration), (Level::Ok, Duration::from_secs(50)));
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
        ("null", "CRITICAL: al for bay=a; 6 more are firing"),
        (
            r#""{{ len .Alerts }} in {{ index .Tags \"rack\" }}, {{ (index .Alerts 0).ID }}""#,
            "7 in a, a6",
        ),
    ] {
        let mut world = World::default();
        world.define("h", &format!(r#""notify": {{"group-by": ["rack"], "message": {message}}}"#));
        (0..6).for_each(|n| world.raise(&format!("a{n}"), Level::Warning));
        world.raise("a6", Level::Critical);
        let key = GroupKey::new("t", "h", "t/h:rack=a");
        let event =
            world.with(|reporter, facts| reporter.compose(facts, key)).expect("a message").event;
        assert_eq!((&*event.body.message, event.body.level), (expect, Level::Critical));
        let json: serde_json::Value = serde_json::from_str(&event.alert_data()).expect("JSON");
        assert_eq!((&json["id"], &json["alerts"][6]["id"]), (&"t/h:rack=a".into(), &"a5".into()));
    }
}
