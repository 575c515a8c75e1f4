//! Alerts that are posted to members. `simulate prometheus` covers random failures.

use std::sync::Arc;
use std::time::Duration;

use alert::Level::{Critical, Info, Ok as Fine, Warning};
use alert::received::{PostedAlert, ReceivedAlert};
use alert::{Body, Event, HandlerSpec, Level};
use serde_json::json;

use super::world::{World, member_id};
use crate::{Command, Done, Ending, Input, NotReceived, ReceivedView};

const TOPIC: &str = "alerts";
const MINUTE: Duration = Duration::from_mins(1);
const SECOND: Duration = Duration::from_secs(1);

fn world(members: usize) -> World {
    let mut world = World::cluster(members);
    world.put_handler(0, TOPIC, "h", "post");
    world.run(SECOND);
    world
}

/// A copy that ends in this many seconds. `labels` are in the form `a=1,b=2`.
fn copy(world: &World, labels: &str, ends_in: i64) -> PostedAlert {
    let pairs = labels.split(',').filter_map(|pair| pair.split_once('='));
    let pairs = pairs.map(|(name, value)| (name.into(), value.into()));
    let alert = ReceivedAlert::new(pairs, [("summary".into(), labels.into())], "").expect("valid");
    let ends_at = world.now().wall.plus(model::Duration::from_secs(ends_in));
    PostedAlert { alert, starts_at: None, ends_at: Some(ends_at) }
}

fn try_post(world: &mut World, n: usize, alerts: Vec<PostedAlert>) -> Result<(), NotReceived> {
    let now = world.now();
    let member = world.nodes[n].member.as_mut().expect("running");
    let result = member.receive(now, &TOPIC.into(), alerts);
    world.input(n, Input::Tick);
    world.run(SECOND);
    result
}

fn post(world: &mut World, n: usize, labels: &str, ends_in: i64) {
    let alert = copy(world, labels, ends_in);
    try_post(world, n, vec![alert]).expect("accepted");
}

fn sent(world: &World) -> Vec<Level> {
    world.attempts.iter().map(|(event, _)| event.body.level).collect()
}

fn last_sent(world: &World) -> &Body {
    &world.attempts.last().expect("something was sent").0.body
}

fn only_alert(world: &World, n: usize) -> ReceivedView {
    let [alert] = world.member(n).received_alerts().try_into().expect("one alert");
    alert
}

fn journals(world: &World) -> Vec<usize> {
    (0..world.nodes.len()).map(|n| world.journal_len(n)).collect()
}

#[test]
fn resends_and_new_texts_cause_no_write_and_no_notification() {
    let mut world = world(3);
    post(&mut world, 0, "alertname=A", 240);
    world.run(MINUTE);
    let before = journals(&world);
    for minute in 0..30 {
        let mut alert = copy(&world, "alertname=A", 240);
        alert.alert.message = format!("value {}", minute / 2).into();
        try_post(&mut world, minute % 2, vec![alert]).expect("accepted");
        world.run(MINUTE);
    }
    assert_eq!((sent(&world), journals(&world)), (vec![Critical], before));
    assert_eq!(&*only_alert(&world, 2).alert.message, "value 14", "a member that gets no request");
}

#[test]
fn a_resolve_ends_the_alert_when_the_last_firing_copy_expires() {
    // The firing copy's validity, and the time until the end, in seconds.
    for (validity, end) in [(240, 240), (3_600, 301)] {
        let mut world = world(3);
        post(&mut world, 0, "alertname=A", validity);
        post(&mut world, 1, "alertname=A", 0);
        assert!(only_alert(&world, 2).alert.is_recovering);
        world.run(Duration::from_secs(end - 4));
        assert_eq!(sent(&world), [Critical]);
        world.run(4 * SECOND);
        assert_eq!((sent(&world), &last_sent(&world).why_ended), (vec![Critical, Fine], &None));
        assert!(world.member(2).received_alerts().is_empty());
    }
}

#[test]
fn a_resolve_that_is_repeated_as_the_alert_ends_does_not_bring_it_back() {
    let levels = ["alertname=A,severity=critical", "alertname=A,severity=warning"];
    for (n, early) in (0..3).flat_map(|n| (0..8).map(move |early| (n, early))) {
        let mut world = world(3);
        let expiry = world.now().wall.plus(model::Duration::from_secs(4));
        let firing = levels.map(|labels| copy(&world, labels, 4));
        try_post(&mut world, n, firing.into()).expect("accepted");
        let resolves = Vec::from(levels.map(|labels| copy(&world, labels, 0)));
        try_post(&mut world, n, resolves.clone()).expect("accepted");
        let left = expiry.since(world.now().wall).to_std();
        world.run(left.saturating_sub(Duration::from_micros(early * 700)));
        try_post(&mut world, (n + 1) % 3, resolves).expect("accepted");
        world.run(MINUTE);
        assert_eq!(sent(&world), [Critical, Fine], "member {n}, step {early}");
    }
}

#[test]
fn a_level_that_is_stale_is_not_announced() {
    for (ends_in, last) in [(0, Fine), (240, Warning)] {
        let mut world = world(1);
        post(&mut world, 0, "alertname=A,severity=critical", 240);
        post(&mut world, 0, "alertname=A,severity=warning", 240);
        world.run(5 * MINUTE);
        post(&mut world, 0, "alertname=A,severity=critical", 0);
        post(&mut world, 0, "alertname=A,severity=warning", ends_in);
        assert_eq!(sent(&world), [Critical, last]);
    }
}

#[test]
fn a_resolve_from_a_clock_that_is_ahead_is_no_firing_copy() {
    let mut world = world(1);
    post(&mut world, 0, "alertname=A", 240);
    post(&mut world, 0, "alertname=A", 3);
    assert!(only_alert(&world, 0).alert.is_recovering);
}

#[test]
fn replicas_that_disagree_keep_the_alert_firing_without_writes() {
    let mut world = world(3);
    post(&mut world, 0, "alertname=A", 240);
    let resolve = copy(&world, "alertname=A", 0);
    let mut before = Vec::new();
    for minute in 0..15 {
        try_post(&mut world, 1, vec![resolve.clone()]).expect("accepted");
        assert_eq!(only_alert(&world, 2).alert.is_recovering, minute == 0);
        post(&mut world, 0, "alertname=A", 240);
        world.run(MINUTE);
        if minute == 0 {
            before = journals(&world);
        }
    }
    assert_eq!((sent(&world), journals(&world)), (vec![Critical], before));
}

#[test]
fn an_alert_without_an_end_is_stale_after_five_minutes_and_ends_after_twenty() {
    let mut world = world(3);
    let alert = PostedAlert { ends_at: None, ..copy(&world, "alertname=A", 0) };
    try_post(&mut world, 1, vec![alert]).expect("accepted");
    world.run(4 * MINUTE + 57 * SECOND);
    assert_eq!(only_alert(&world, 0).stale_since, None);
    world.run(4 * SECOND);
    assert!(only_alert(&world, 0).stale_since.is_some());
    world.run(14 * MINUTE + 56 * SECOND);
    assert_eq!(sent(&world), [Critical]);
    world.run(4 * SECOND);
    assert_eq!(sent(&world), [Critical, Fine]);
    assert_eq!(last_sent(&world).why_ended.as_deref(), Some("no longer reported"));
}

#[test]
fn severities_are_one_alert_at_the_highest_level() {
    let mut world = world(3);
    let mut severities = Vec::new();
    // The validity of the copies of each severity, for six minutes each. Zero resolves them.
    for validities in [&[240][..], &[240, 240], &[240, 0], &[240, 240], &[0, 0]] {
        for _ in 0..6 {
            for (severity, ends_in) in ["info", "page"].iter().zip(validities).rev() {
                post(&mut world, 0, &format!("alertname=A,severity={severity}"), *ends_in);
            }
            world.run(MINUTE);
        }
        let body = last_sent(&world);
        severities.push(body.data.tags.get("severity").expect("it has one").to_string());
        assert!(body.message.ends_with(severities.last().expect("just added")));
    }
    assert_eq!(sent(&world), [Info, Critical, Info, Critical, Fine]);
    assert_eq!(severities, ["info", "page", "info", "page", "page"]);
    world.assert_agreement();
}

#[test]
fn a_restart_ends_nothing_and_keeps_a_long_validity() {
    let mut world = world(1);
    post(&mut world, 0, "alertname=A,severity=warning", 7_200);
    world.kill(0);
    world.run(3 * 60 * MINUTE);
    world.start(0);
    world.rewrite_journal(0);
    world.run(110 * MINUTE);
    assert_eq!((sent(&world), only_alert(&world, 0).stale_since), (vec![Warning], None));
    world.run(30 * MINUTE);
    assert_eq!(sent(&world), [Warning, Fine]);
}

#[test]
fn a_page_is_sent_although_a_ticket_for_the_same_alert_is_open() {
    let mut world = world(3);
    post(&mut world, 0, "alertname=A,severity=ticket", 240);
    post(&mut world, 0, "alertname=A,severity=page", 240);
    assert_eq!(sent(&world), [Critical, Critical]);
    assert_eq!(&*last_sent(&world).message, "alertname=A,severity=page");
}

#[test]
fn a_member_that_was_down_learns_of_a_resolve_and_of_its_reversal() {
    let mut world = world(3);
    post(&mut world, 0, "alertname=A", 240);
    for (ends_in, is_recovering) in [(0, true), (240, false)] {
        world.kill(1);
        world.run(10 * SECOND);
        post(&mut world, 0, "alertname=A", ends_in);
        world.start(1);
        world.run(30 * SECOND);
        let seen = [0, 1, 2].map(|n| only_alert(&world, n).alert.is_recovering);
        assert_eq!(seen, [is_recovering; 3]);
    }
}

#[test]
fn a_cause_inhibits_the_symptoms_in_its_own_request() {
    let mut world = world(3);
    let rule = r#"{"id": "r", "source": ["alertname=Down"], "target": ["alertname=Slow"],
        "equal": ["host"]}"#;
    let register = (rpc::RegisterKey::inhibition("r"), Some(rule.into()));
    world.command(0, Command::Share(vec![register])).expect("shared");
    world.run(5 * SECOND);
    for host in 0..12 {
        let alerts = ["Slow", "Down"].map(|name| format!("alertname={name},host={host}"));
        let alerts = alerts.map(|labels| copy(&world, &labels, 240));
        try_post(&mut world, host % 3, alerts.into()).expect("accepted");
    }
    let names: Vec<_> = world.attempts.iter().map(|(event, _)| &*event.body.data.name).collect();
    assert_eq!(names, ["Down"; 12]);
}

#[test]
fn a_restart_keeps_a_lower_level_that_is_still_firing() {
    let mut world = world(1);
    post(&mut world, 0, "alertname=A,severity=critical", 240);
    post(&mut world, 0, "alertname=A,severity=warning", 3_600);
    world.kill(0);
    world.start(0);
    world.run(MINUTE);
    post(&mut world, 0, "alertname=A,severity=critical", 0);
    world.run(20 * MINUTE);
    assert_eq!(sent(&world), [Critical, Warning]);
}

#[test]
fn an_alert_that_is_resolved_during_the_wait_is_sent_only_if_it_fires_again() {
    for fires_again in [false, true] {
        let mut world = World::cluster(1);
        let spec = json!({"id": "h", "topic": TOPIC, "kind": "post", "options": {"url": "http://r"},
            "notify": {"wait": "30s"}});
        let spec = Arc::new(HandlerSpec::from_json(spec.to_string().as_bytes()).expect("JSON"));
        world.command(0, Command::PutHandler { spec, create: true, file: None }).expect("valid");
        world.run(MINUTE);
        post(&mut world, 0, "alertname=A", 240);
        post(&mut world, 0, "alertname=A", 0);
        world.run(MINUTE);
        if fires_again {
            post(&mut world, 0, "alertname=A", 3_600);
        }
        world.run(10 * MINUTE);
        assert_eq!(sent(&world), Vec::from_iter(fires_again.then_some(Critical)));
    }
}

#[test]
fn an_isolated_member_ends_nothing() {
    let mut world = world(3);
    post(&mut world, 0, "alertname=A", 240);
    post(&mut world, 0, "alertname=A", 0);
    post(&mut world, 0, "alertname=B", 240);
    world.cut.extend([(0, 1), (1, 0), (0, 2), (2, 0)]);
    for minute in 0..40 {
        if minute == 30 {
            world.cut.clear();
        }
        post(&mut world, 1, "alertname=A", 240);
        post(&mut world, 1, "alertname=B", 240);
        world.run(MINUTE);
    }
    assert_eq!(sent(&world), [Critical, Critical]);
    world.assert_agreement();
}

#[test]
fn a_member_that_comes_back_syncs_before_it_raises_an_alert() {
    let mut world = world(3);
    for returning in 0..3 {
        let other = (returning + 1) % 3;
        world.cut.extend((0..3).flat_map(|n| [(n, returning), (returning, n)]));
        world.run(MINUTE);
        post(&mut world, other, &format!("n={returning},severity=critical"), 3_600);
        world.run(MINUTE);
        post(&mut world, returning, &format!("n={returning},severity=warning"), 3_600);
        world.cut.clear();
        world.run(MINUTE);
    }
    assert_eq!(sent(&world), [Critical; 3]);
}

#[test]
fn members_that_hear_different_replicas_first_send_each_level_once() {
    let mut world = world(3);
    for first in 0..3 {
        let starts_at = world.now().wall;
        for (severity, offset) in [("warning", 0), ("critical", 1_000)] {
            let now = world.now();
            for n in [first, (first + 1) % 3] {
                let starts_at =
                    starts_at.plus(model::Duration(if n == first { 0 } else { offset }));
                let alert = copy(&world, &format!("n={first},severity={severity}"), 3_600);
                let alerts = vec![PostedAlert { starts_at: Some(starts_at), ..alert }];
                let member = world.nodes[n].member.as_mut().expect("running");
                member.receive(now, &TOPIC.into(), alerts).expect("accepted");
                world.input(n, Input::Tick);
            }
            world.run(MINUTE);
        }
    }
    assert_eq!(sent(&world), [Warning, Critical].repeat(3));
}

#[test]
fn the_last_of_two_members_follows_repeated_resolves() {
    let mut world = world(2);
    post(&mut world, 0, "alertname=A", 240);
    world.kill(1);
    let resolve = copy(&world, "alertname=A", 0);
    for _ in 0..6 {
        try_post(&mut world, 0, vec![resolve.clone()]).expect("accepted");
        world.run(MINUTE);
    }
    assert_eq!(sent(&world), [Critical, Fine]);
}

#[test]
fn a_silent_watchdog_lasts_until_it_arrives_or_is_ended() {
    let mut world = world(1);
    let silent = |world: &World| world.member(0).silent_watchdogs().len();
    post(&mut world, 0, "alertname=Watchdog,severity=none", 240);
    assert_eq!(silent(&world), 0);
    world.run(60 * MINUTE);
    world.kill(0);
    world.start(0);
    world.run(SECOND);
    assert_eq!(silent(&world), 1);
    post(&mut world, 0, "alertname=Watchdog,severity=none", 240);
    assert_eq!(silent(&world), 0);

    world.run(5 * MINUTE);
    let alerts = [(TOPIC.into(), only_alert(&world, 0).alert.id, None)].into();
    let ending = Ending { alerts, inline: [].into(), reason: "ann ended it".to_owned() };
    world.input(0, Input::EndAlerts(ending));
    world.run(MINUTE);
    assert_eq!((silent(&world), sent(&world)), (0, vec![]));
    assert_eq!(world.member(0).unrouted_alerts().count(), 0);
}

#[test]
fn an_alert_that_a_user_has_ended_fires_again_with_its_next_copy() {
    let mut world = world(3);
    let alert =
        PostedAlert { starts_at: Some(world.now().wall), ..copy(&world, "alertname=A", 240) };
    try_post(&mut world, 0, vec![alert.clone()]).expect("accepted");
    let alerts = [(TOPIC.into(), alert.alert.id.clone(), None)].into();
    let ending = Ending { alerts, inline: [].into(), reason: "ann ended it".to_owned() };
    (0..3).for_each(|n| world.input(n, Input::EndAlerts(ending.clone())));
    world.run(MINUTE);
    assert_eq!(sent(&world), [Critical, Fine]);
    try_post(&mut world, 1, vec![alert]).expect("accepted");
    world.run(MINUTE);
    assert_eq!(sent(&world), [Critical, Fine, Critical]);
}

#[test]
fn alertmanager_handlers_skip_received_alerts_also_after_publish() {
    let mut world = World::cluster(1);
    world.put_handler(0, TOPIC, "on", "publish");
    world.put_handler(0, "out", "h", "post");
    for topic in [TOPIC, "out"] {
        let options = json!({"url": "http://alertmanager"});
        let spec = json!({"id": "am", "topic": topic, "kind": "alertmanager", "options": options});
        let spec = Arc::new(HandlerSpec::from_json(spec.to_string().as_bytes()).expect("valid"));
        let put = Command::PutHandler { spec, create: true, file: None };
        assert_eq!(world.command(0, put), Ok(Done::Ok));
    }
    post(&mut world, 0, "alertname=A", 240);
    post(&mut world, 0, "alertname=A", 0);
    let copies = world.member(0).firing_alerts(|alert| alert.is_recovering);
    assert_eq!(copies.len(), 2);
    world.run(10 * MINUTE);
    assert_eq!(sent(&world), [Critical, Fine]);
    assert!(world.sent.iter().all(|(_, handler, ..)| handler == "out/h"), "{:?}", world.sent);
}

#[test]
fn a_task_keeps_its_alert_even_under_the_same_id() {
    let mut world = world(1);
    let alert = copy(&world, "alertname=A,severity=info", 240);
    let body = Body::sample(&alert.alert.id, world.now().wall);
    world.input(0, Input::Raise(Event::new(TOPIC.into(), Arc::new(body))));
    assert!(try_post(&mut world, 0, vec![alert]).is_err());
    post(&mut world, 0, "alertname=A", 0);
    world.run(30 * MINUTE);
    assert_eq!(sent(&world), [Critical]);
}

#[test]
fn new_alerts_beyond_the_limit_are_refused_while_known_ones_go_on() {
    let mut world = World::with(1, |config| config.limits.received_bytes = 2_500);
    world.put_handler(0, TOPIC, "h", "post");
    for _ in 0..30 {
        let alerts = ["n=1", "n=2", "n=3"].map(|labels| copy(&world, labels, 240));
        assert_eq!(try_post(&mut world, 0, alerts.into()), Err(NotReceived::TooManyAlerts(1)));
        world.run(MINUTE);
    }
    assert_eq!(sent(&world), [Critical, Critical]);
    world.run(20 * MINUTE);
    post(&mut world, 0, "n=3", 240);
}

#[test]
fn alerts_are_refused_while_a_member_has_an_older_release() {
    let mut world = world(2);
    let (_, digests) = world.member(1).agreement();
    for (behaviour, is_accepted) in [(2, false), (3, true)] {
        let version = (digests.boot, digests.tasks + u64::from(behaviour));
        let tasks = Some(rpc::TaskList { version, behaviour, ..rpc::TaskList::default() });
        let request = rpc::Request::Push(Box::new(rpc::SharedRows { tasks, ..Default::default() }));
        let cluster = world.member(0).cluster();
        let header = rpc::Header { from: member_id(1), boot: digests.boot, cluster, to: None };
        world.input(0, Input::Request { id: crate::InboundId(0), header, request });
        let alert = copy(&world, "alertname=A", 240);
        let result = try_post(&mut world, 0, vec![alert]);
        assert_eq!(
            result.err(),
            (!is_accepted).then(|| NotReceived::OlderMember("m1:9092".into()))
        );
        assert_eq!(sent(&world).len(), usize::from(is_accepted));
    }
}
