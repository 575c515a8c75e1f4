//! What an unavailable receiver costs, and what it gets when it returns.

use std::collections::BTreeSet;

use alert::Level::{Critical, Warning};

use super::Behaviour::{Accepts, Fails, LosesResponses, Refuses, RefusesAlert, RefusesLevel};
use super::*;

impl Run {
    /// Changes the behaviour of all receivers, and forgets their requests so far.
    fn all_behave(&self, behaviour: Behaviour) {
        for receiver in self.receivers.borrow_mut().values_mut() {
            *receiver = Receiver { behaviour, ..Receiver::default() };
        }
    }

    fn told(&self, handler: &str) -> Vec<(String, Level)> {
        let told = &self.receivers.borrow()[handler].told;
        let mut told: Vec<_> = told.iter().map(|(_, id, level)| (id.to_string(), *level)).collect();
        told.sort_by(|a, b| a.0.cmp(&b.0));
        told
    }
}

fn check_long_outage(members: usize, alerts: usize, behaviour: Behaviour, length: Duration) {
    let mut run = Run::new(members);
    run.raise("open", Critical);
    run.world.run(SECOND);
    run.all_behave(behaviour);
    let ids: Vec<_> = (0..alerts).map(|number| format!("host{number:05}")).collect();
    for level in [Warning, Critical] {
        for id in &ids {
            run.raise(id, level);
        }
        run.world.run(SECOND);
    }
    let (firing, ended) = ids.split_at(alerts / 2);
    for id in ended.iter().map(String::as_str).chain(["open"]) {
        run.raise(id, Level::Ok);
    }
    run.world.run(length);

    let case = format!("{members} members, {behaviour:?}");
    run.all_behave(behaviour);
    run.world.run(10 * MINUTE);
    for (handler, receiver) in run.receivers.borrow().iter() {
        let requests = &receiver.requests;
        assert!((10..=13).contains(&requests.len()), "{case}, {handler}: {requests:?}");
        assert!(requests.windows(2).all(|pair| pair[1].0 <= pair[0].0 + MINUTE), "{requests:?}");
        let alerts: BTreeSet<_> = requests.iter().map(|(_, id)| id).collect();
        assert_eq!(alerts.len(), requests.len(), "{case}, {handler}: {requests:?}");
    }

    run.all_behave(Accepts);
    run.world.run(2 * MINUTE);
    let firing = firing.iter().map(|id| (id.clone(), Critical));
    let expect: Vec<_> = firing.chain([("open".to_owned(), Level::Ok)]).collect();
    for handler in HANDLERS {
        assert_eq!(run.told(handler), expect, "{case}, {handler}");
    }
}

#[test]
fn a_long_outage_costs_one_request_a_minute_and_its_end_sends_only_what_matters() {
    for members in [1, 3] {
        for behaviour in [Refuses, Fails] {
            check_long_outage(members, 30, behaviour, TIMEOUT + 2 * MINUTE);
        }
    }
}

#[test]
#[ignore = "takes minutes"]
fn so_does_an_outage_with_ten_thousand_alerts() {
    check_long_outage(3, 10_000, Refuses, TIMEOUT + 2 * MINUTE);
}

#[test]
#[ignore = "takes minutes"]
fn so_does_an_outage_of_a_week() {
    check_long_outage(1, 100, Refuses, Duration::from_hours(7 * 24));
}

#[test]
fn after_a_brief_refusal_every_event_is_sent_once() {
    for members in [1, 3] {
        let mut run = Run::new(members);
        run.all_behave(Refuses);
        for level in [Critical, Level::Ok] {
            run.raise("a", level);
            run.world.run(15 * SECOND);
        }
        run.all_behave(Accepts);
        run.world.run(MINUTE);
        for handler in HANDLERS {
            let expect = [("a".to_owned(), Critical), ("a".to_owned(), Level::Ok)];
            assert_eq!(run.told(handler), expect, "{members} members, {handler}");
        }
    }
}

#[test]
fn alerts_that_are_always_refused_delay_no_other() {
    for members in [1, 3] {
        let mut run = Run::new(members);
        run.all_behave(RefusesAlert("bad"));
        for number in 0..20 {
            run.raise(&format!("bad{number}"), Critical);
        }
        run.world.run(3 * MINUTE);
        run.raise("good", Critical);
        run.world.run(SECOND);
        for handler in HANDLERS {
            assert_eq!(run.told(handler), [("good".to_owned(), Critical)], "{handler}");
        }

        // An alert that meets a brief outage isn't last in line.
        run.world.run(MINUTE);
        run.all_behave(Refuses);
        run.raise("unlucky", Critical);
        run.world.run(30 * SECOND);
        run.all_behave(RefusesAlert("bad"));
        run.world.run(2 * MINUTE);
        for handler in HANDLERS {
            assert_eq!(run.told(handler), [("unlucky".to_owned(), Critical)], "{handler}");
        }
    }
}

#[test]
fn a_recovery_that_is_always_refused_does_not_delay_the_next_incident() {
    for pause in [MINUTE, 2 * TIMEOUT] {
        let mut run = Run::new(1);
        run.all_behave(RefusesLevel(Level::Ok));
        for level in [Warning, Level::Ok] {
            run.raise("a", level);
            run.world.run(pause);
        }
        run.raise("a", Critical);
        run.world.run(SECOND);
        assert_eq!(run.told("plain"), [("a".to_owned(), Warning), ("a".to_owned(), Critical)]);
    }
}

#[test]
fn an_incident_whose_response_was_lost_is_resolved_after_any_outage() {
    let mut run = Run::new(3);
    run.all_behave(LosesResponses);
    run.raise("a", Critical);
    run.world.run(SECOND);
    run.all_behave(Refuses);
    run.raise("a", Level::Ok);
    run.world.run(2 * TIMEOUT);
    run.all_behave(Accepts);
    run.world.run(2 * MINUTE);
    for handler in HANDLERS {
        assert_eq!(run.told(handler).pop(), Some(("a".to_owned(), Level::Ok)), "{handler}");
    }
}

#[test]
fn a_restart_brings_no_expired_event_back() {
    let mut run = Run::new(1);
    run.all_behave(Refuses);
    for (id, level) in [("a", Warning), ("b", Critical), ("a", Critical), ("b", Level::Ok)] {
        run.raise(id, level);
        run.world.run(SECOND);
    }
    run.world.run(2 * TIMEOUT);
    run.take(Step::Kill(0));
    run.all_behave(Accepts);
    run.take(Step::Start(0));
    run.world.run(2 * MINUTE);
    for handler in HANDLERS {
        assert_eq!(run.told(handler), [("a".to_owned(), Critical)], "{handler}");
    }
}

#[test]
fn a_long_backlog_of_ids_from_one_group_arrives_as_one_summary() {
    for (members, ids, outage, expect) in [
        (1, 150, TIMEOUT + 2 * MINUTE, 1),
        (3, 150, TIMEOUT + 2 * MINUTE, 1),
        (1, 150, 2 * MINUTE, 150),
        (1, 100, TIMEOUT + 2 * MINUTE, 100),
    ] {
        let mut run = Run::new(members);
        run.all_behave(Refuses);
        for number in 0..ids {
            let level = if number == 7 { Critical } else { Warning };
            run.raise_in_group(&format!("line{number:03}"), "file=syslog", level);
            run.world.run(SECOND / 10);
        }
        run.raise("host", Warning);
        run.world.run(outage);
        run.all_behave(Accepts);
        run.world.attempts.clear();
        run.world.run(3 * MINUTE);

        let case = format!("{members} members, {ids} IDs, {outage:?}");
        let told = run.told("plain");
        // The probe that finds the receiver back is sent as it is.
        assert!((expect + 1..=expect + 2).contains(&told.len()), "{case}: {told:?}");
        assert!(told.contains(&("host".to_owned(), Warning)), "{case}");
        assert!(told.contains(&("line007".to_owned(), Critical)), "{case}");
        let sent = run.world.attempts.iter().filter(|(_, handler)| handler.spec().id == "plain");
        let summarised = sent.filter_map(|(event, _)| {
            event.body.message.split_once("(and ")?.1.split(' ').next()?.parse::<usize>().ok()
        });
        assert_eq!(told.len() + summarised.sum::<usize>(), ids + 1, "{case}");
    }
}

#[test]
fn an_edit_of_the_handler_sends_its_waiting_alerts_at_once() {
    let mut run = Run::new(3);
    run.all_behave(Refuses);
    run.raise("a", Critical);
    run.world.run(25 * SECOND);
    run.all_behave(Accepts);
    run.move_handler("plain");
    run.world.run(SECOND);
    assert_eq!(run.told("plain").len(), 1);
    run.world.run(2 * MINUTE);
    assert_eq!(run.told("plain").len(), 1);
}

#[test]
fn an_incident_whose_end_was_left_to_another_queue_is_closed_after_a_long_outage() {
    for members in [1, 3] {
        let mut run = Run::new(members);
        run.raise("a", Critical);
        run.world.run(MINUTE);
        run.behave("notify", Refuses);
        run.raise("a", Level::Ok);
        run.world.run(10 * MINUTE);
        let plain = HandlerSpec { notify: None, ..spec(TOPIC, "notify", 0) };
        let put = Command::PutHandler { spec: Arc::new(plain), create: false, file: None };
        run.world.command(0, put).expect("valid");
        run.world.run(MINUTE);
        run.raise("a", Critical);
        run.world.run(5 * MINUTE);
        run.raise("a", Level::Ok);
        run.world.run(2 * TIMEOUT);
        run.behave("notify", Accepts);
        run.world.run(2 * MINUTE);
        assert_eq!(run.receivers.borrow()["notify"].belief(), BTreeMap::new(), "{members}");
    }
}

#[test]
fn a_member_that_returns_with_a_recent_event_of_an_expired_alert_ends_it() {
    for away in 0..3 {
        let mut run = Run::new(3);
        run.behave("plain", Refuses);
        run.raise("a", Warning);
        run.world.run(TIMEOUT + 2 * MINUTE);
        run.raise("a", Critical);
        run.world.run(MINUTE);
        run.take(Step::Kill(away));
        run.raise("a", Level::Ok);
        run.world.run(2 * MINUTE);
        run.behave("plain", Accepts);
        run.take(Step::Start(away));
        run.world.run(2 * MINUTE);
        assert_eq!(run.receivers.borrow()["plain"].belief(), BTreeMap::new(), "{away}");
    }
}

#[test]
fn a_fallback_takes_over_as_soon_as_an_alert_is_refused() {
    let mut run = Run::new(3);
    let route = alert::HandlerMatch::Matchers(vec!["level=CRITICAL".to_owned()]);
    let plain = HandlerSpec { matching: route, ..spec(TOPIC, "plain", 0) };
    let notify = serde_json::from_value(json!({"fallback": true})).expect("valid");
    for spec in [plain, HandlerSpec { notify, ..spec(TOPIC, "notify", 0) }] {
        let put = Command::PutHandler { spec: Arc::new(spec), create: false, file: None };
        run.world.command(0, put).expect("valid");
    }
    run.world.run(SECOND);
    run.raise("accepted", Critical);
    run.world.run(SECOND);
    run.behave("plain", Refuses);
    run.raise("refused", Critical);
    run.world.run(SECOND);
    assert_eq!(run.told("notify"), [("refused".to_owned(), Critical)]);
}

#[test]
fn a_dead_receiver_that_fills_the_memory_costs_a_healthy_one_nothing() {
    let mut run = Run::in_world(World::with(1, |config| config.limits.waiting_bytes = 50_000));
    run.behave("plain", Refuses);
    for number in 0..500 {
        run.raise(&format!("host{number}"), Critical);
        run.world.run(SECOND / 10);
    }
    assert!(run.world.member(0).counters().dedup.overflowed > 0);
    assert_eq!([run.told("notify").len(), run.told("script").len()], [500; 2]);
}
