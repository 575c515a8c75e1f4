//! Handlers with `notify` in a cluster: each message comes once, and faults lose none.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Event, HandlerSpec, Inhibit, Level};
use jiff::tz::TimeZone;
use model::Time;
use notify::{AlertUpdate, DeliveryState, History, HistoryQuery, Outcome};

use super::world::{World, member_id};
use crate::{Command, Confirmation, Ending, Input};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_mins(1);
const ALL: [usize; 3] = [0, 1, 2];

fn cluster(notify: &str) -> World {
    let mut world = World::cluster(3);
    define(&mut world, "h", notify);
    world
}

fn define(world: &mut World, id: &str, notify: &str) {
    let json = format!(
        r#"{{"id": "{id}", "topic": "t", "kind": "post", "options": {{"url": "http://r"}}, "notify": {notify}}}"#
    );
    let spec = Arc::new(HandlerSpec::from_json(json.as_bytes()).expect("JSON"));
    world.command(1, Command::PutHandler { spec, create: true, file: None }).expect("valid");
    world.run(5 * SECOND);
}

fn restart_all(world: &mut World, compacts: bool) {
    for member in ALL {
        if compacts {
            world.rewrite_journal(member);
        }
        world.kill(member);
    }
    for member in ALL {
        world.start(member);
    }
}

/// The first letter of an id is its tag `rack`.
fn raise(world: &mut World, on: &[usize], id: &str, level: Level) {
    let mut body = Body { level, ..Body::sample(id, Time(world.now.as_nanos() as i64)) };
    body.data.tags = [("rack".into(), id[..1].into())].into_iter().collect();
    for member in on {
        world.input(*member, Input::Raise(Event::new("t".into(), Arc::new(body.clone()))));
    }
}

/// The level and the number of alerts of each message since the last call.
fn messages(world: &mut World) -> Vec<(Level, usize)> {
    let summary =
        |event: &Event| (event.body.level, event.group.as_ref().expect("a group").alerts.len());
    world.attempts.drain(..).map(|(event, _)| summary(&event)).collect()
}

/// The level and the delivery states of each row of the cluster's history.
fn history(world: &World) -> Vec<(Level, Vec<DeliveryState>)> {
    let query = HistoryQuery { until: Time(i64::MAX), limit: 10, ..HistoryQuery::default() };
    let records = world.nodes.iter().flat_map(|node| &node.history).map(AlertUpdate::record);
    let rows = History::collect(&query, records).history.into_iter();
    rows.map(|row| (row.level, row.deliveries.iter().map(|delivery| delivery.state).collect()))
        .collect()
}

#[test]
fn an_alert_that_one_member_raises_is_sent_once_and_ended_once() {
    for member in ALL {
        let mut world = cluster("{}");
        for level in [Level::Critical, Level::Ok] {
            raise(&mut world, &[member], "a1", level);
            world.run(SECOND);
            assert_eq!(messages(&mut world), [(level, 1)], "raised on {member}");
            world.run(20 * MINUTE);
            assert_eq!(messages(&mut world), []);
        }
    }
}

#[test]
fn kills_of_all_members_reset_no_timer_and_repeat_no_message() {
    for compacts in [false, true] {
        let mut world = cluster(r#"{"after": "15m", "repeat": "1h"}"#);
        raise(&mut world, &ALL, "a1", Level::Critical);
        for (wait, expect) in [(12, 0), (4, 1), (56, 0), (4, 1)] {
            world.run(wait * MINUTE / 2);
            restart_all(&mut world, compacts);
            world.run(wait * MINUTE / 2);
            assert_eq!(messages(&mut world).len(), expect, "after {wait} more minutes");
        }
    }
}

/// A cluster that has just restarted after a downtime in which a notification became due.
fn restarted_when_due(notify: &str) -> World {
    let mut world = cluster(notify);
    raise(&mut world, &ALL, "a1", Level::Critical);
    world.run(MINUTE);
    messages(&mut world);
    for member in ALL {
        world.kill(member);
    }
    world.run(20 * MINUTE);
    restart_all(&mut world, false);
    world
}

const ESCALATION_AND_REMINDER: [&str; 2] = [r#"{"after": "15m"}"#, r#"{"repeat": "15m"}"#];

#[test]
fn after_a_restart_escalations_and_reminders_wait_a_minute_for_their_task() {
    for notify in ESCALATION_AND_REMINDER {
        let mut world = restarted_when_due(notify);
        world.run(59 * SECOND);
        assert_eq!(messages(&mut world), [], "{notify}");
        world.run(2 * SECOND);
        assert_eq!(messages(&mut world), [(Level::Critical, 1)], "{notify}");
    }
}

#[test]
fn a_task_that_has_caught_up_releases_its_escalations_and_reminders() {
    for notify in ESCALATION_AND_REMINDER {
        let mut world = restarted_when_due(notify);
        world.run(20 * SECOND);
        for (task, expect) in [("other", 0), ("t", 1)] {
            for member in ALL {
                world.input(member, Input::TaskCaughtUp(task.into()));
            }
            world.run(2 * SECOND);
            assert_eq!(messages(&mut world).len(), expect, "{notify} after task {task}");
        }
    }
}

#[test]
fn restarts_delay_no_escalation_beside_another_handler() {
    for other in ["a", "z"] {
        let mut world = cluster(r#"{"after": "15m"}"#);
        define(&mut world, other, r#"{"wait": "30s"}"#);
        raise(&mut world, &ALL, "a1", Level::Critical);
        for _ in 0..3 {
            world.run(4 * MINUTE);
            restart_all(&mut world, false);
        }
        world.run(179 * SECOND);
        assert_eq!(messages(&mut world).len(), 1, "only the handler {other} has sent");
        world.run(2 * SECOND);
        assert_eq!(messages(&mut world).len(), 1, "beside {other}");
    }
}

#[test]
fn a_recovery_that_waits_through_restarts_keeps_its_text() {
    for compacts in [false, true] {
        let mut world = cluster(r#"{"interval": "5m"}"#);
        raise(&mut world, &ALL, "a1", Level::Critical);
        world.run(MINUTE);
        let time = Time(world.now.as_nanos() as i64);
        let body =
            Body { level: Level::Ok, message: "it is back".into(), ..Body::sample("a1", time) };
        world.input(0, Input::Raise(Event::new("t".into(), Arc::new(body))));
        for _ in 0..2 {
            world.run(MINUTE);
            restart_all(&mut world, compacts);
        }
        world.run(3 * MINUTE);
        let (last, _) = world.attempts.last().expect("the alert was sent");
        assert!(last.body.message.contains("it is back"), "{compacts}: {}", last.body.message);
        let expect = [Level::Critical, Level::Ok].map(|level| (level, vec![DeliveryState::Sent]));
        assert_eq!(history(&world), expect);

        restart_all(&mut world, compacts);
        assert!(world.member(0).topics().stored("t", "a1").is_none(), "it is no longer needed");
    }
}

#[test]
fn the_history_says_that_a_message_fails_only_until_it_is_sent_or_replaced() {
    use DeliveryState::{Failing, Sent, Unchanged};
    use Level::{Critical, Warning};
    for outage in [3, 12, 25] {
        let mut world = cluster(r#"{"group-by": [], "wait": "1s"}"#);
        world.outcome = Outcome::Failed { retryable: true, text: "503".into() };
        raise(&mut world, &ALL, "a1", Warning);
        raise(&mut world, &ALL, "a2", Warning);
        world.run(outage * SECOND);
        assert_eq!(history(&world), [(Warning, vec![Failing]), (Warning, vec![Failing])]);
        raise(&mut world, &ALL, "a2", Critical);
        world.outcome = Outcome::Delivered;
        world.run(2 * MINUTE);
        let expect = [(Warning, vec![Sent]), (Warning, vec![Unchanged]), (Critical, vec![Sent])];
        assert_eq!(history(&world), expect, "{outage}");
    }
}

#[test]
fn an_alert_that_rises_with_other_tags_has_moved_for_its_old_group() {
    let mut world = cluster(r#"{"group-by": ["team"], "wait": "1s", "interval": "1s"}"#);
    for (team, level) in [("db", Level::Warning), ("web", Level::Critical)] {
        world.attempts.clear();
        let mut body = Body { level, ..Body::sample("a1", Time(world.now.as_nanos() as i64)) };
        body.data.gained_tags = [("team".into(), team.into())].into_iter().collect();
        world.input(0, Input::Raise(Event::new("t".into(), Arc::new(body))));
        world.run(MINUTE);
    }
    let describe = |(event, _): &(Arc<Event>, _)| {
        let Body { level, data, .. } = &*event.body;
        let is_moved = event
            .group
            .as_ref()
            .expect("a group")
            .title(&TimeZone::UTC)
            .line
            .starts_with("a1 has moved");
        format!("{} {level} {}", data.tags.get("team").expect("a team"), is_moved)
    };
    let mut sent: Vec<_> = world.attempts.iter().map(describe).collect();
    sent.sort();
    assert_eq!(sent, ["db OK true", "web CRITICAL false"]);
}

#[test]
fn another_member_sends_what_a_killed_one_has_waited_for() {
    for victim in ALL {
        let mut world = cluster(r#"{"group-by": []}"#);
        raise(&mut world, &ALL, "a1", Level::Critical);
        world.run(29 * SECOND);
        world.kill(victim);
        world.run(12 * SECOND);
        assert_eq!(messages(&mut world), [(Level::Critical, 1)]);
        raise(&mut world, &ALL, "a1", Level::Ok);
        world.run(30 * MINUTE);
        world.start(victim);
        world.run(30 * MINUTE);
        assert_eq!(messages(&mut world), [(Level::Ok, 1)], "{victim} has nothing to add");
    }
}

#[test]
fn an_alert_that_ends_during_an_outage_is_still_reported_within_the_delivery_timeout() {
    for (minutes, expect) in [(50, &[(Level::Critical, 1), (Level::Ok, 1)][..]), (70, &[])] {
        let mut world = cluster("{}");
        world.outcome = Outcome::Failed { retryable: true, text: "503".into() };
        raise(&mut world, &ALL, "a1", Level::Critical);
        world.run(MINUTE);
        raise(&mut world, &ALL, "a1", Level::Ok);
        world.run(minutes * MINUTE);
        world.attempts.clear();
        world.outcome = Outcome::Delivered;
        world.run(10 * MINUTE);
        assert_eq!(messages(&mut world), expect, "{minutes}");
    }
}

#[test]
fn after_an_outage_the_next_message_follows_at_once_whichever_member_has_the_turn() {
    for outage in [5, 15, 25] {
        let mut world = cluster("{}");
        world.outcome = Outcome::Failed { retryable: true, text: "503".into() };
        raise(&mut world, &ALL, "a1", Level::Critical);
        world.run(SECOND);
        raise(&mut world, &ALL, "a1", Level::Warning);
        world.run(outage * SECOND);
        world.attempts.clear();
        world.outcome = Outcome::Delivered;
        world.run_until(MINUTE, |world| !world.attempts.is_empty());
        world.run(SECOND);
        assert_eq!(messages(&mut world), [(Level::Critical, 1), (Level::Warning, 1)], "{outage}");
        world.run(MINUTE);
        assert_eq!(messages(&mut world), []);
    }
}

#[test]
fn an_aggregate_keeps_its_window_over_an_edit_and_a_kill_and_sends_it_once() {
    let mut world = World::new(1);
    world.put_handler(0, "out", "h", "post");
    let define = |world: &mut World, message: &str| {
        let options =
            serde_json::json!({"id": "sum", "topic": "out", "interval": "1h", "message": message});
        let json =
            serde_json::json!({"id": "a", "topic": "t", "kind": "aggregate", "options": options});
        let spec = Arc::new(HandlerSpec::from_json(json.to_string().as_bytes()).expect("JSON"));
        world.command(0, Command::PutHandler { spec, create: false, file: None }).expect("valid");
    };
    define(&mut world, "old");
    raise(&mut world, &[0], "a1", Level::Critical);
    define(&mut world, "{{ .Count }} alerts");
    raise(&mut world, &[0], "a2", Level::Critical);
    for _ in 0..2 {
        world.run(SECOND);
        world.rewrite_journal(0);
        world.kill(0);
        world.start(0);
        world.run(61 * MINUTE);
    }
    let sent: Vec<_> = world.attempts.iter().map(|(event, _)| &*event.body.message).collect();
    assert_eq!(sent, ["2 alerts"]);
}

#[test]
fn a_message_that_is_refused_is_sent_again_now_and_then_until_the_receiver_is_repaired() {
    let mut world = cluster("{}");
    world.outcome = Outcome::Failed { retryable: false, text: "400".into() };
    raise(&mut world, &ALL, "a1", Level::Critical);
    world.run(10 * MINUTE);
    assert!(messages(&mut world).len() <= 3 * 10, "each member tries at most once a minute");
    world.outcome = Outcome::Delivered;
    world.run(10 * MINUTE);
    assert_eq!(messages(&mut world), [(Level::Critical, 1)]);
}

#[test]
fn a_program_that_fails_runs_once_and_leaves_its_alert_to_the_fallback() {
    for notify in ["", r#", "notify": {}"#] {
        let mut world = cluster(r#"{"fallback": true}"#);
        let json = format!(
            r#"{{"id": "x", "topic": "t", "kind": "exec", "options": {{"prog": "p"}}, "match": "level() == CRITICAL"{notify}}}"#
        );
        let spec = Arc::new(HandlerSpec::from_json(json.as_bytes()).expect("JSON"));
        world.command(1, Command::PutHandler { spec, create: true, file: None }).expect("valid");
        world.run(5 * SECOND);
        world.outcome = Outcome::Failed { retryable: false, text: "exit status: 1".into() };
        raise(&mut world, &ALL, "a1", Level::Critical);
        world.run(5 * SECOND);
        world.outcome = Outcome::Delivered;
        world.run(10 * MINUTE);

        let updates = world.nodes.iter().flat_map(|node| &node.history);
        let states: Vec<_> = updates
            .flat_map(|update| &update.deliveries)
            .map(|delivery| (&*delivery.handler, delivery.state))
            .collect();
        let count = |state| states.iter().filter(|other| **other == ("x", state)).count();
        assert_eq!((count(DeliveryState::Refused), count(DeliveryState::Sent)), (1, 0), "{notify}");
        assert!(states.contains(&("h", DeliveryState::Sent)), "{notify}");
    }
}

#[test]
fn deleting_a_topic_ends_its_alerts_at_once() {
    let mut world = cluster("{}");
    raise(&mut world, &ALL, "a1", Level::Critical);
    world.run(SECOND);
    world.command(0, Command::DeleteTopic { topic: "t".into() }).expect("deleted");
    world.run(SECOND);
    assert_eq!(messages(&mut world), [(Level::Critical, 1), (Level::Ok, 1)]);
    world.run(10 * MINUTE);
    assert_eq!(messages(&mut world), []);
}

#[test]
fn an_event_waits_in_the_history_although_its_state_has_reached_a_member_first() {
    let mut world = cluster(r#"{"after": "15m"}"#);
    for (member, time) in [(0, 1), (1, 1), (1, 2)] {
        world.raise(&[member], "t", "a1", time);
        world.run(SECOND);
    }
    let expect = [DeliveryState::Waiting, DeliveryState::Unchanged];
    assert_eq!(history(&world), expect.map(|state| (Level::Critical, vec![state])));
}

#[test]
fn a_forced_recovery_is_one_row_of_the_history_whichever_member_sends_it() {
    for member in ALL {
        let mut world = cluster("{}");
        world.raise(&ALL, "t", "a1", 1);
        world.run(SECOND);
        let alerts = [("t".into(), "a1".into(), None)].into();
        let ending = Ending { alerts, inline: BTreeMap::new(), reason: "it is gone".to_owned() };
        world.input(member, Input::EndAlerts(ending));
        world.run(MINUTE);
        let expect = [Level::Critical, Level::Ok].map(|level| (level, vec![DeliveryState::Sent]));
        assert_eq!(history(&world), expect, "ended on {member}");
    }
}

#[test]
fn a_message_that_has_waited_for_the_verdict_of_another_task_is_sent_after_it() {
    for verdict in [Confirmation::Confirmed, Confirmation::Replaced] {
        let mut world = cluster("{}");
        world.kill(1);
        world.kill(2);
        world.input(0, Input::CutOff(true));
        world.outcome = Outcome::Failed { retryable: true, text: "no route".into() };
        raise(&mut world, &[0], "a", Level::Critical);
        world.input(0, Input::TaskConfirmed("t".into(), Confirmation::Pending));
        world.raise(&[0], "other", "b", 1);
        world.run(30 * SECOND);

        world.input(0, Input::CutOff(false));
        world.run(10 * SECOND);
        world.outcome = Outcome::Delivered;
        messages(&mut world);
        world.input(0, Input::TaskConfirmed("t".into(), verdict));
        world.run(MINUTE);
        assert_eq!(messages(&mut world).len(), 1, "{verdict:?}");
    }
}

#[test]
fn deleting_a_handler_resolves_its_incidents_once_but_leaving_the_cluster_does_not() {
    let mut world = cluster("{}");
    raise(&mut world, &ALL, "a1", Level::Critical);
    world.run(SECOND);
    world.command(2, Command::RemoveMember { id: member_id(2) }).expect("removed");
    world.run(MINUTE);
    assert_eq!(messages(&mut world), [(Level::Critical, 1)]);
    world
        .command(0, Command::DeleteHandler { topic: "t".into(), id: "h".into() })
        .expect("deleted");
    world.run(10 * MINUTE);
    assert_eq!(messages(&mut world), [(Level::Ok, 1)]);
}

#[test]
fn a_deleted_handler_gives_up_on_a_receiver_that_is_gone() {
    let mut world = cluster("{}");
    raise(&mut world, &ALL, "a1", Level::Critical);
    world.run(SECOND);
    world.outcome = Outcome::Failed { retryable: true, text: "no route".into() };
    world
        .command(0, Command::DeleteHandler { topic: "t".into(), id: "h".into() })
        .expect("deleted");
    world.run(2 * MINUTE);
    assert_eq!(messages(&mut world).last(), Some(&(Level::Ok, 1)));
    world.run(10 * MINUTE);
    assert_eq!(messages(&mut world), []);
}

#[test]
fn after_a_split_with_different_messages_the_right_level_is_sent_once_more() {
    use Level::{Critical, Ok, Warning};
    for (other_side, expect) in [
        (&[Critical][..], None),
        (&[Warning], Some((Warning, 1))),
        (&[Critical, Ok], Some((Ok, 1))),
    ] {
        let mut world = cluster("{}");
        world.cut = [(0, 1), (1, 0), (0, 2), (2, 0)].into();
        world.run(MINUTE);
        raise(&mut world, &[0], "a1", Critical);
        for level in other_side {
            world.run(MINUTE);
            raise(&mut world, &[1, 2], "a1", *level);
        }
        world.run(MINUTE);
        assert_eq!(messages(&mut world).len(), 1 + other_side.len());
        world.cut.clear();
        world.run(30 * MINUTE);
        assert_eq!(messages(&mut world), expect.as_slice(), "{other_side:?}");
        world.assert_agreement();
    }
}

#[test]
fn a_cause_in_another_topic_inhibits_on_all_members_and_over_a_restart() {
    let mut world = cluster(r#"{"wait": "30s"}"#);
    let raise_cause = |world: &mut World, level| {
        let mut body = Body { level, ..Body::sample("switch", Time(world.now.as_nanos() as i64)) };
        body.data.inhibits = [Inhibit { category: "host".into(), tags: Vec::new() }].into();
        world.input(0, Input::Raise(Event::new("network".into(), Arc::new(body))));
        world.run(MINUTE);
    };
    let mut symptom = Body::sample("a1", Time(1));
    symptom.data.category = "host".into();
    world.input(1, Input::Raise(Event::new("t".into(), Arc::new(symptom))));
    raise_cause(&mut world, Level::Critical);
    for member in ALL {
        world.kill(member);
        world.start(member);
    }
    world.run(10 * MINUTE);
    assert_eq!(messages(&mut world), []);
    raise_cause(&mut world, Level::Ok);
    assert_eq!(messages(&mut world), [(Level::Critical, 1)]);
}

#[test]
fn an_alert_that_gets_worse_before_its_report_arrives_does_not_end() {
    for sender in ALL {
        let mut world = cluster(r#"{}, "match": "level() == WARNING""#);
        raise(&mut world, &[sender], "a1", Level::Warning);
        world.run(Duration::from_nanos(1));
        raise(&mut world, &ALL, "a1", Level::Critical);
        world.run(30 * MINUTE);
        assert_eq!(messages(&mut world).last(), Some(&(Level::Critical, 1)), "{sender}");
    }
}

mod slow {
    use super::*;

    #[test]
    fn a_flood_is_one_message_for_each_group_and_then_costs_nothing() {
        let mut world = cluster(r#"{"group-by": ["rack"]}"#);
        for n in 0..10_000 {
            raise(
                &mut world,
                &ALL,
                &format!("{}{n}", char::from(b'a' + (n % 20) as u8)),
                Level::Critical,
            );
            if n % 10 == 0 {
                world.run(SECOND / 1000);
            }
        }
        world.run(31 * SECOND);
        assert_eq!(messages(&mut world), [(Level::Critical, 500); 20]);
        world.run(MINUTE);
        let journal = world.journal_len(0);
        world.run(30 * MINUTE);
        assert_eq!((messages(&mut world), world.journal_len(0)), (vec![], journal));
        world.assert_agreement();
    }
}

#[test]
fn a_member_that_was_off_for_three_days_revives_no_handler_and_no_alert() {
    let mut world = cluster(r#"{"repeat": "4h"}"#);
    define(&mut world, "deleted", r#"{"repeat": "4h"}"#);
    raise(&mut world, &ALL, "a1", Level::Critical);
    world.run(MINUTE);
    world.kill(2);

    raise(&mut world, &[0, 1], "a1", Level::Ok);
    world.run(10 * MINUTE);
    let delete = Command::DeleteHandler { topic: "t".into(), id: "deleted".into() };
    world.command(0, delete).expect("deleted");
    assert_eq!(messages(&mut world).len(), 4, "each handler sends the alert and its end");

    // The days pass faster without gossip. The others then have time to forget what they may.
    world.kill(0);
    world.kill(1);
    world.run(Duration::from_hours(72));
    world.start(0);
    world.start(1);
    world.run(10 * MINUTE);

    world.start(2);
    world.run(10 * MINUTE);
    // The others have forgotten their reports, so the recovery may come once more.
    let sent = messages(&mut world);
    assert!(sent.iter().all(|(level, _)| *level == Level::Ok), "{sent:?}");
    assert_eq!(ALL.map(|member| world.member(member).handler_count()), [1; 3]);
}
