//! Alerts that only `keepFor` holds at their level. `a1 reads O` means that its conditions give OK.

use super::{BY_RACK, check};

const AT_ONCE: &str = r#""notify": {}"#;
const ESCALATION: &str = r#""match": "level() == CRITICAL", "notify": {"after": "15m"}"#;
const REMINDERS: &str = r#""notify": {"repeat": "1h"}"#;

#[test]
fn it_causes_no_message_until_its_condition_is_true_again() {
    let night = r#""notify": {"during": ["01:00-23:00 UTC"]}"#;
    for (fields, start, expect) in [
        (ESCALATION, &["0s a1=C"][..], &["90m a1=C", "3h a1=O"][..]),
        (REMINDERS, &["0s a1=C"], &["0s a1=C", "90m a1=C", "3h a1=O"]),
        (night, &["0s a1=C"], &["90m a1=C", "3h a1=O"]),
        (AT_ONCE, &["0s silence a1 1h", "0s a1=C"], &["90m a1=C", "3h a1=O"]),
    ] {
        let rest = ["5m a1 reads O", "90m a1 reads C", "90m10s a1 reads O", "3h a1=O"];
        check(fields, &[start, &rest].concat(), expect);
    }
}

#[test]
fn it_still_inhibits_and_is_not_sent_when_its_own_inhibition_ends() {
    check(AT_ONCE, &["0s aS=C", "1m aS reads O", "2m a1=C"], &["0s aS=C"]);
    let steps = ["0s aS=C", "1m a1=C", "2m a1 reads O", "3m aS=O", "9m a1=O"];
    check(AT_ONCE, &steps, &["0s aS=C", "3m aS=O"]);
}

#[test]
fn a_lower_level_counts_for_the_handlers_that_take_it() {
    let steps = ["0s silence a1 1h", "0s a1=C", "5m a1 reads W", "2h a1 reads C"];
    check(AT_ONCE, &steps, &["1h a1=W", "2h a1=C"]);
    check(r#""match": "level() == CRITICAL", "notify": {}"#, &steps, &["2h a1=C"]);
    let steps = ["0s a1=C", "5m a1 reads W", "90m a1=O"];
    check(REMINDERS, &steps, &["0s a1=C", "1h a1=C~", "90m a1=O"]);
}

#[test]
fn a_message_that_was_only_delayed_is_still_sent() {
    check(BY_RACK, &["0s a1=C", "10s a1 reads O"], &["30s a1=C~"]);
    check(BY_RACK, &["0s a1=C", "10s a1 reads O", "20s restart"], &["30s a1=C~"]);
    check(BY_RACK, &["0s a1=C", "1m a2=C", "70s a2 reads O"], &["30s a1=C", "330s a2=C~ a1=C"]);
    let steps = ["0s receiver down", "0s a1=C", "10s a1 reads O", "9m receiver up"];
    check(AT_ONCE, &steps, &["9m a1=C~"]);
}

#[test]
fn a_fallback_sends_what_another_receiver_has_refused() {
    let other = r#"0s define other "match": "level() == CRITICAL", "notify": {}"#;
    let steps = [other, "0s a1=C", "1m a1 reads O", "2m other refuses a1"];
    check(r#""notify": {"fallback": true}"#, &steps, &["2m a1=C~"]);
}

#[test]
fn an_alert_that_is_repaired_follows_those_that_are_not() {
    let steps = ["0s a1=C", "1m a1 reads O", "10m a2=W"];
    check(BY_RACK, &steps, &["30s a1=C", "630s a2=W a1=C~"]);
}
