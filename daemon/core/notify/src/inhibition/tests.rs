//! Compares the index with the definition of a rule, applied to every pair of alerts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Event, Level, Management, Owner, Topics, sample};
use model::{Duration, Str, Time};
use proptest::prelude::*;

use super::*;

fn rule(id: &str, source: &str, target: &str, equal: &str) -> InhibitionRule {
    let side = |text: &str| Matchers::parse([text].into_iter().filter(|text| !text.is_empty()));
    InhibitionRule {
        id: id.to_owned(),
        source: side(source).expect(source),
        target: side(target).expect(target),
        equal: equal.split_whitespace().map(str::to_owned).collect(),
        ..InhibitionRule::default()
    }
}

/// An alert whose ID is its tags, such as `kind=down,host=a`.
fn alert(tags: &str, level: Level) -> Event {
    let mut event = sample::event("t", tags, level, 1);
    let pairs = tags.split(',').filter_map(|pair| pair.split_once('='));
    Arc::make_mut(&mut event.body).data.tags =
        pairs.map(|(name, value)| (name.into(), value.into())).collect();
    event
}

fn with_rule(rule: InhibitionRule) -> InhibitionRules {
    let mut rules = InhibitionRules::default();
    rules.set_rule(&rule.id.as_str().into(), Some(rule));
    rules
}

fn observe(rules: &mut InhibitionRules, seconds: i64, event: &Event) -> Vec<Str> {
    let now = Time(0).plus(Duration::from_secs(seconds));
    rules.observe(now, &event.topic, event.body.key(), Some(event));
    std::iter::from_fn(|| rules.poll_changed()).map(|(_, key)| key).collect()
}

/// Alertmanager's documented rule, without any index.
fn inhibits(rule: &InhibitionRule, cause: &Event, symptom: &Event) -> bool {
    let value = |event: &Event, name: &str| event.body.data.tags.get(name).cloned();
    [cause, symptom].iter().all(|event| event.body.level != Level::Ok)
        && rule.source.accept_state(cause)
        && rule.target.accept_state(symptom)
        && !(rule.target.accept_state(cause) && rule.source.accept_state(symptom))
        && rule.equal.iter().all(|name| value(cause, name) == value(symptom, name))
}

proptest! {
    #[test]
    fn the_index_agrees_with_a_comparison_of_all_pairs(
        steps in prop::collection::vec((0..14_usize, 0..4_usize), 1..60),
    ) {
        let known = [
            rule("a", "kind=down", "kind!=down", "host"),
            rule("b", "level=CRITICAL", "kind=~slow|full", "host rack"),
            rule("c", "kind=slow", "host=*", ""),
        ];
        let kinds = ["kind=down", "kind=slow", "kind=full"];
        let places = ["", ",host=a", ",host=b", ",host=a,rack=r"];
        let mut rules = InhibitionRules::default();
        let mut topics = Topics::new(true);
        let mut states = BTreeMap::new();
        let mut told = BTreeSet::new();
        for (what, choice) in steps {
            let mut changed = Vec::new();
            if what < 12 {
                let event = alert(&[kinds[what % 3], places[what / 3]].concat(), Level::ALL[choice]);
                topics.collect(event.clone());
                changed = observe(&mut rules, 0, &event);
                states.insert(event.body.id.clone(), event);
            } else {
                let rule = &known[choice % 3];
                rules.set_rule(&rule.id.as_str().into(), (what == 12 || choice == 3).then(|| rule.clone()));
                rules.reindex(Time(0), topics.firing_alerts());
                changed.extend(std::iter::from_fn(|| rules.poll_changed()).map(|(_, key)| key));
            }
            for key in changed {
                if !told.remove(&key) {
                    told.insert(key);
                }
            }
            for (id, symptom) in &states {
                let expected = rules.rules().any(|rule| {
                    states.values().any(|cause| inhibits(rule, cause, symptom))
                });
                let listed = topics.alert("t", id).expect("collected");
                prop_assert_eq!(rules.cause_of(symptom).is_some(), expected, "{}", id);
                prop_assert_eq!(rules.cause_of_alert(&listed).is_some(), expected, "{}", id);
                prop_assert_eq!(told.contains(id), expected, "{}", id);
            }
        }
    }
}

#[test]
fn a_cause_touches_only_its_own_symptoms() {
    let mut rules = with_rule(rule("r", "kind=down", "kind=slow", "host"));
    for host in 0..1_000 {
        observe(&mut rules, 0, &alert(&format!("kind=slow,host={host}"), Level::Warning));
    }
    let changed = observe(&mut rules, 0, &alert("kind=down,host=7", Level::Critical));
    assert_eq!(changed, ["kind=slow,host=7".into()]);
    assert!(observe(&mut rules, 0, &alert("kind=down,host=7,n=2", Level::Critical)).is_empty());
}

#[test]
fn events_wait_until_shortly_after_their_inhibition() {
    let at = |seconds| Time(0).plus(Duration::from_secs(seconds));
    let mut rules = with_rule(rule("r", "kind=down", "kind=slow", ""));
    let symptom = alert("kind=slow", Level::Warning);
    observe(&mut rules, 0, &alert("kind=down", Level::Critical));
    observe(&mut rules, 0, &symptom);
    assert_eq!(rules.cause_of(&symptom).expect("inhibited").to_string(), "kind=down (rule r)");
    assert_eq!(rules.end_for(&symptom, at(0), at(50)), Some(at(80)));

    observe(&mut rules, 100, &alert("kind=down", Level::Ok));
    assert_eq!(rules.end_for(&symptom, at(0), at(900)), Some(at(130)));
    assert_eq!(rules.end_for(&symptom, at(130), at(900)), None);

    observe(&mut rules, 1_000, &symptom.at(Level::Ok));
    observe(&mut rules, 2_000, &alert("kind=other", Level::Ok));
    assert_eq!(rules.end_for(&symptom, at(0), at(2_000)), None, "nothing is kept for good");
}

#[test]
fn a_published_copy_is_a_symptom_but_no_cause() {
    let copy = |event: Event| event.published_to("copy".into()).expect("one hop");
    let mut rules = with_rule(rule("r", "kind=down", "kind=slow", ""));
    let symptom = copy(alert("kind=slow", Level::Warning));
    observe(&mut rules, 0, &copy(alert("kind=down", Level::Critical)));
    assert_eq!(rules.cause_of(&symptom), None);
    observe(&mut rules, 0, &alert("kind=down", Level::Critical));
    assert!(rules.cause_of(&symptom).is_some());
    rules.forget_topic(Time(0), &"t".into());
    assert_eq!(rules.cause_of(&symptom), None);
}

#[test]
fn the_rule_of_a_namespace_stays_in_it() {
    let management = Management { prefix: "db.".to_owned(), ..Management::default() };
    let owner = Owner::Operator(Box::new(management));
    for (cause, symptom, expected) in [
        ("db.alerts", "db.other", true),
        ("main:db.ping:alert2", "db.alerts", true),
        ("db.alerts", "web.alerts", false),
        ("alerts", "db.alerts", false),
    ] {
        let rule = InhibitionRule { owner: owner.clone(), ..rule("r", "a=1", "b=1", "") };
        let mut rules = with_rule(rule);
        observe(&mut rules, 0, &Event { topic: cause.into(), ..alert("a=1", Level::Critical) });
        let event = Event { topic: symptom.into(), ..alert("b=1", Level::Critical) };
        assert_eq!(rules.cause_of(&event).is_some(), expected, "{cause} {symptom}");
    }
}

#[test]
fn a_rule_that_cannot_work_is_refused() {
    assert_eq!(rule("r", r#""topic"=orders"#, "alertname=*", "host").validate(), Ok(()));
    for (rule, expected) in [
        (rule("a b", "a=1", "b=1", ""), "id: "),
        (rule("r", "", "b=1", ""), "source: add a matcher"),
        (rule("r", "a=1", "topic=t", ""), "target: a rule applies in all topics"),
        (rule("r", "a=1 a=2", "b=1", ""), "source: no alert has"),
        (rule("r", "level=OK", "b=1", ""), "source: only firing alerts"),
        (rule("r", "a=1 b=1", "b=1 a=1", ""), "target: it's the same as source"),
        (rule("r", "a=1", "b=1", "host,dc"), "equal: \"host,dc\" isn't the name of a tag"),
    ] {
        let error = rule.validate().expect_err(expected).to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}
