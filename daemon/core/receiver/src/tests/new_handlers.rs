//! A new handler is rejected if it can't deliver, and a stored one still loads.

use std::collections::BTreeMap;

use serde_json::json;

use super::{element, parse};
use crate::Sections;

#[test]
fn options_that_cannot_work_still_load_but_are_rejected_in_a_new_handler() {
    let trap = json!({"trap-oid": "1.3", "data-list": [{"oid": "1.3", "type": "i", "value": "x"}]});
    for (kind, options, expect) in [
        ("smtp", json!({"to": ["a@x, b@x c@x"]}), r#"invalid to email address: "b@x c@x""#),
        ("smtp", json!({"to": ["a@x;bob"]}), r#"invalid to email address: "bob""#),
        ("smtp", json!({"to-templates": ["bob"]}), r#"invalid to email address: "bob""#),
        ("telegram", json!({"parse-mode": "Wiki"}), r#"invalid parse-mode "Wiki""#),
        ("post", json!({"url": "http://x", "headers": {"X Y": "1"}}), "invalid header name"),
        ("post", json!({"url": "http://x", "headers": {"X": "{{ .Hots }}"}}), "field Hots"),
        ("post", json!({"url": "http://x:port/"}), "url is not a valid URL: invalid port"),
        ("teams", json!({"channel-url": "https://a b/"}), "channel-url is not a valid URL"),
        ("pushover", json!({"title": "{{ oven"}), "template: title:1:"),
        ("kafka", json!({}), "topic must not be empty"),
        ("kafka", json!({"topic": "a b"}), r#"invalid topic "a b""#),
        ("snmptrap", trap, r#"1.3: "x" "#),
        ("victorops", json!({"routing-key": "{{ .Tags.team }}"}), "routing-key is not a template"),
        ("log", json!({"path": "/{{ .ID }}.log"}), "path is not a template"),
    ] {
        let stored = parse(kind, options).expect("it loads");
        let error = stored.check_new().expect_err(expect).to_string();
        assert!(error.contains(expect), "{kind}: {error}");
    }
}

#[test]
fn options_that_work_are_accepted_in_a_new_handler() {
    for (kind, options) in [
        ("smtp", json!({"to": ["ann@x; bob@x", "Lee, Ann <ann@x>", "{{ .Tags.owner }}", ""]})),
        ("telegram", json!({"parse-mode": "html"})),
        ("post", json!({"url": "http://x:{{ .ID }}/", "headers": {"X-Bay": "{{ .Tags.bay }}"}})),
        ("slack", json!({"url": "https://x/y\n", "token": "a{{b"})),
        ("kafka", json!({"topic": "a.b_c-1", "template": "{{ .ID }}"})),
        ("exec", json!({"prog": "docker", "args": ["ps", "--format={{ .Names }}"]})),
        ("aggregate", json!({"topic": "t", "interval": "1s", "message": "{{ .Count }}"})),
    ] {
        assert_eq!(parse(kind, options).expect("it loads").check_new(), Ok(()), "{kind}");
    }
}

#[test]
fn a_sender_is_rejected_unless_mail_can_use_it() {
    for (from, is_valid) in [("Alerts, Plant 2 <a@x>", true), ("a@x, b@x", false), ("a@", false)] {
        let smtp =
            json!({"enabled": true, "host": "mx", "port": 25, "idle-timeout": 1, "from": from});
        let errors = Sections::new(BTreeMap::from([("smtp", vec![element(&smtp)])])).errors();
        assert_eq!(errors.is_empty(), is_valid, "{from}: {errors:?}");
    }
}
