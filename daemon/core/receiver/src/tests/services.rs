//! Checks each receiver's requests against what its service accepts, with the smallest
//! configuration, with every option set, and with texts that are empty or very long.

mod facts;

use std::collections::BTreeSet;
use std::sync::Arc;

use alert::{AlertGroup, Body, Details, Event, GroupedAlert, Level, sample};
use serde_json::{Map, Value, json};

use self::facts::{SERVICES, WITHOUT_SCHEMA};
use super::sent_event;
use crate::KINDS;
use crate::schema::KeyType;

/// One API of a service, and how to configure a handler for it.
struct Service {
    kind: &'static str,
    /// The keys of the section that have no usable default, as JSON.
    section: &'static str,
    /// Every option of the kind, as JSON. `$TEMPLATE` and `$TEXT` stand for the texts under test.
    options: &'static str,
    max_bytes: usize,
    /// The path and the rule of each field. `*` stands for any member or element. A path that ends
    /// with `?` is optional. A request must have no other fields.
    fields: &'static [(&'static str, Rule)],
    /// The fields of a recovery, if that is a request of its own.
    recovery: Option<&'static [(&'static str, Rule)]>,
}

#[derive(Clone, Copy, Debug)]
enum Rule {
    /// A string that is not blank, with at most this many characters.
    Text(usize),
    /// Any string, even an empty one.
    TextOrEmpty,
    /// A string that is not empty, and has only ASCII letters, digits and these characters.
    Name(&'static str),
    Url(usize),
    /// RFC 3339.
    Timestamp,
    OneOf(&'static [&'static str]),
    Integer,
    Flag,
    /// Anything. Its parts need no rules.
    Data,
    /// A rule about a whole object or list. Its parts need rules of their own.
    Holds(fn(&Value) -> bool),
}

impl Rule {
    fn accepts(self, value: &Value) -> bool {
        let text = value.as_str().filter(|text| !text.trim().is_empty());
        let within = |most| text.filter(|text| text.encode_utf16().count() <= most);
        match self {
            Self::Text(most) => within(most).is_some(),
            Self::TextOrEmpty => value.is_string(),
            Self::Name(others) => text.is_some_and(|text| {
                text.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c))
            }),
            Self::Url(most) => within(most).is_some_and(|url| url.starts_with("http")),
            Self::Timestamp => text.is_some_and(|text| text.parse::<jiff::Timestamp>().is_ok()),
            Self::OneOf(words) => text.is_some_and(|text| words.contains(&text)),
            Self::Integer => value.is_i64(),
            Self::Flag => value.is_boolean(),
            Self::Data => true,
            Self::Holds(holds) => holds(value),
        }
    }
}

/// What the service would object to in a body.
fn objections(fields: &[(&str, Rule)], body: &Value) -> Vec<String> {
    let mut all = Vec::new();
    list_parts(String::new(), body, &mut all);
    let mut objections = Vec::new();
    let rules_for = |path: &str| {
        let matching = fields.iter().filter(|(pattern, _)| matches(pattern, path));
        matching.map(|(_, rule)| *rule).collect::<Vec<_>>()
    };
    let is_data = |path: &str| rules_for(path).iter().any(|rule| matches!(rule, Rule::Data));

    for (path, value) in &all {
        if path.match_indices('/').any(|(at, _)| is_data(&path[..at])) {
            continue;
        }
        // The first rule wins, so a named field may precede `*`.
        let has_parts = children(value).next().is_some();
        match rules_for(path).first() {
            Some(rule) if !rule.accepts(value) => objections.push(format!("{path} isn't {rule:?}")),
            None if !has_parts => objections.push(format!("{path} is empty or unknown")),
            _ => {}
        }
    }

    let required = fields.iter().filter_map(|(pattern, _)| pattern.rsplit_once('/'));
    for (parent, name) in required.filter(|(_, name)| !name.ends_with('?')) {
        let parents = all.iter().filter(|(path, _)| matches(parent, path));
        for (path, value) in parents {
            if !children(value).any(|(child, _)| name == "*" || child == name) {
                objections.push(format!("{path}/{name} is missing"));
            }
        }
    }
    objections
}

fn matches(pattern: &str, path: &str) -> bool {
    let wanted = pattern.trim_end_matches('?').split('/');
    wanted.clone().count() == path.split('/').count()
        && wanted.zip(path.split('/')).all(|(wanted, step)| wanted == "*" || wanted == step)
}

fn list_parts<'a>(path: String, value: &'a Value, all: &mut Vec<(String, &'a Value)>) {
    for (name, child) in children(value) {
        list_parts(format!("{path}/{name}"), child, all);
    }
    all.push((path, value));
}

fn children(value: &Value) -> impl Iterator<Item = (String, &Value)> {
    let members = value.as_object().into_iter().flatten();
    let elements = value.as_array().into_iter().flatten().enumerate();
    let members = members.map(|(name, member)| (name.clone(), member));
    members.chain(elements.map(|(at, element)| (at.to_string(), element)))
}

/// The section with its defaults, and the keys that a user has to set.
fn section(service: &Service) -> Value {
    let kind = KINDS.iter().find(|kind| kind.name == service.kind).expect("a kind");
    let mut section = Map::new();
    for key in kind.section.iter().flat_map(|section| section.keys) {
        if let KeyType::Text(default) = key.kind {
            section.insert(key.name.to_owned(), default.into());
        }
    }
    section.extend([("enabled".to_owned(), true.into()), ("default".to_owned(), true.into())]);
    section.extend(serde_json::from_str::<Map<_, _>>(service.section).expect("JSON"));
    section.into()
}

fn options(service: &Service, template: &str, text: &str) -> Value {
    let options = service.options.replace("$TEMPLATE", template).replace("$TEXT", text);
    serde_json::from_str(&options).expect("JSON")
}

/// The event for a handler without `notify`, with it, and with its own message.
fn events(body: Body) -> [Event; 3] {
    let event = Event { previous: Level::Warning, ..Event::new("t".into(), Arc::new(body)) };
    let notification = |has_own_message| {
        let alerts = vec![GroupedAlert::new(Arc::new(event.clone()))];
        let group = AlertGroup { has_own_message, alerts, ..AlertGroup::default() };
        Event { group: Some(Arc::new(group)), ..event.clone() }
    };
    [notification(false), notification(true), event]
}

/// An alert whose message, details and `host` tag are this text.
fn alert_with(text: &str, level: Level) -> Body {
    let details = Details::from_html(text.into());
    let mut body = Body { message: text.into(), details, level, ..sample::body() };
    body.id = format!("kiln:host={text}").into();
    body.data.tags = [("host".into(), text.into())].into_iter().collect();
    body
}

/// The body of the first request: a line of JSON, or else a form.
fn body_of(request: &str) -> Value {
    let json = request.lines().find_map(|line| serde_json::from_str(line).ok());
    json.unwrap_or_else(|| {
        let form = form_urlencoded::parse(request.lines().last().expect("a body").as_bytes());
        form.map(|(name, text)| (name.into_owned(), Value::from(text))).collect()
    })
}

/// Fails with everything that the services object to in the alert and in its recovery.
#[track_caller]
fn check(options: impl Fn(&Service) -> Value, text: &str) {
    let mut found = BTreeSet::new();
    for service in SERVICES {
        for level in [Level::Critical, Level::Ok] {
            let fields = service.recovery.filter(|_| level == Level::Ok).unwrap_or(service.fields);
            for event in events(alert_with(text, level)) {
                let request = sent_event(service.kind, options(service), &section(service), event);
                let body = body_of(&request);
                let mut all = objections(fields, &body);
                if request.starts_with("error: ") {
                    all = vec![crate::head(&request, 80).to_owned()];
                } else if body.to_string().len() > service.max_bytes {
                    all.push("the request is too large".to_owned());
                }
                found.extend(all.iter().map(|objection| format!("{}: {objection}", service.kind)));
            }
        }
    }
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn the_table_has_every_kind_and_every_option() {
    let listed = SERVICES.iter().map(|service| service.kind).chain(WITHOUT_SCHEMA.split(' '));
    let all: BTreeSet<_> = KINDS.iter().map(|kind| kind.name).collect();
    assert_eq!(all, listed.collect(), "add each kind to `facts.rs`");
    for service in SERVICES {
        let kind = KINDS.iter().find(|kind| kind.name == service.kind).expect("a kind");
        let options = options(service, "", "");
        for option in kind.options {
            assert!(options.get(option.name).is_some(), "{}: add {}", kind.name, option.name);
        }
    }
}

#[test]
fn services_accept_the_smallest_configuration() {
    let smallest = |service: &Service| match service.kind {
        "alertmanager" => json!({"url": "http://am"}),
        _ => json!({}),
    };
    check(smallest, "db1");
    check(smallest, "");
}

#[test]
fn services_accept_every_option() {
    check(|service| options(service, "{{ .Level }} on {{ .Name }}", "two words"), "db1");
}

#[test]
fn services_accept_texts_that_are_empty() {
    check(|service| options(service, "{{ index .Tags `rack` }}", ""), "db1");
    check(|service| options(service, "{{ .Message }} ", " "), " ");
}

#[test]
fn services_accept_texts_that_are_very_long() {
    // Above every limit. It has wide characters, and some that grow when they are escaped.
    let long = "磁盘已满 <_é😀".repeat(4_200);
    check(|service| options(service, "{{ .Message }}", &long), &long);
}

#[test]
fn a_template_that_renders_empty_leaves_the_default_in_place() {
    let nothing = "{{ index .Tags `rack` }}";
    for (kind, option, field, expect) in [
        ("slack", "channel", "channel", "#all"),
        ("telegram", "chat-id", "chat_id", "-7"),
        ("alerta", "resource", "resource", "kiln"),
        ("alerta", "event", "event", "kiln:bay=a"),
        ("sensu", "source", "source", "plant"),
    ] {
        let section = json!({
            "enabled": true, "default": true, "url": "http://s",
            "channel": "#all", "chat-id": "-7", "source": "plant",
        });
        let request = super::sent(kind, json!({option: nothing}), &section, Level::Critical);
        assert_eq!(body_of(&request)[field], expect, "{kind}: {request}");
    }
}
