//! Tests of kinds and their options. Requests are tested in each kind's file, with [`sent`].

pub(crate) mod markup;
mod new_handlers;
mod services;
mod templates;

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::sample::body;
use alert::{Body, Details, Event, Level};
use jiff::tz::TimeZone;
use model::{Str, Time};
use serde_json::{Value, json};

use super::*;

/// The time of each attempt.
pub(crate) const NOW: Time = Time(1_700_000_000_000_000_000);

pub(crate) fn parse(kind: &str, options: Value) -> Result<Action, String> {
    let options = options.as_object().expect("object");
    Action::parse(kind, options).map_err(|e| e.to_string())
}

/// An element of a section.
pub(crate) fn element(keys: &Value) -> Options {
    Options(keys.as_object().expect("object").clone())
}

/// The request for the event of [`body`] at this level. For HTTP: URL, headers and body.
pub(crate) fn sent(kind: &str, options: Value, section: &Value, level: Level) -> String {
    let message = format!("kiln:bay=a is {level}").into();
    sent_of(kind, options, section, Body { message, level, ..body() })
}

fn sent_of(kind: &str, options: Value, section: &Value, body: Body) -> String {
    sent_event(kind, options, section, Event::new("t".into(), Arc::new(body)))
}

pub(crate) fn sent_event(kind: &str, options: Value, section: &Value, event: Event) -> String {
    sent_in_zone(kind, options, section, event, &TimeZone::UTC)
}

pub(crate) fn sent_in_zone(
    kind: &str,
    options: Value,
    section: &Value,
    event: Event,
    zone: &TimeZone,
) -> String {
    let action = parse(kind, options).expect("valid options");
    let Work::Send(render) = action.kind.work else { panic!("{kind} sends nothing") };
    rendered(render, &action, section, event, zone)
}

fn rendered(
    render: Render,
    action: &Action,
    section: &Value,
    event: Event,
    zone: &TimeZone,
) -> String {
    let event = Arc::new(event);
    let sections = match &action.kind.section {
        Some(section_of) => BTreeMap::from([(section_of.name, vec![element(section)])]),
        None => BTreeMap::new(),
    };
    let sections = Sections::new(sections);
    let section = match sections.element(action.kind, &action.options) {
        Ok(section) => section,
        Err(text) => return format!("error: {text}"),
    };
    let context = Context {
        event: &event,
        options: &action.options,
        section,
        api: "http://me:9092/kapacitor/v1",
        external_url: "https://k.example.com",
        now: NOW,
        zone,
    };
    match context.request(action.kind, render) {
        Ok(request) => shown(request),
        Err(text) => format!("error: {text}"),
    }
}

fn shown(request: HandlerRequest) -> String {
    match request {
        HandlerRequest::Http(http) => {
            let mut text = http.url;
            if let Some((user, password)) = http.login {
                text = format!("{text}\n{user}:{password}");
            }
            for (name, value) in http.headers {
                text = format!("{text}\n{name}: {value}");
            }
            let mut text = format!("{text}\n{}", http.body);
            for next in http.then {
                text = format!("{text}\n{:?} {} {}", next.method, next.url, next.body);
            }
            match http.instead {
                Some((words, other)) => format!("{text}\n{words}: {}", other.body),
                None => text,
            }
        }
        HandlerRequest::Tcp { address, data, .. } => format!("{address}\n{data}"),
        HandlerRequest::Udp { address, packet } => {
            let hex = packet.iter().fold(String::new(), |hex, byte| format!("{hex}{byte:02x}"));
            format!("{address}\n{hex}")
        }
        HandlerRequest::Mqtt(to) => {
            let (user, password) = to.login.unwrap_or_default();
            let how = if to.is_encrypted { " encrypted" } else { "" };
            let broker = format!("{user}:{password}@{}:{}{how} as {}", to.host, to.port, to.client);
            let how = if to.is_retained { " retained" } else { "" };
            format!("{broker}\n{} {}{how}\n{}", to.topic, to.quality, to.payload)
        }
        HandlerRequest::Kafka(record) => {
            let hash = record.hash.map_or_default(|hash| format!(" {hash}"));
            format!("{}{hash}\n{}\n{}", record.topic, record.key, record.value)
        }
        HandlerRequest::Mail(mail) => {
            let login = mail.login.map(|login| match login.token_request {
                Some(request) => format!("{}:({} {})", login.user, request.url, request.body),
                None => format!("{}:{}", login.user, login.password),
            });
            let server = format!("{}@{}:{}", login.unwrap_or(":".to_owned()), mail.host, mail.port);
            let head = format!("{} -> {}\n{}", mail.from, mail.to.join(", "), mail.subject);
            let text = mail.text.map_or_default(|text| format!("\nplain:\n{text}"));
            format!("{server}\n{head}\n{}{text}", mail.html)
        }
        HandlerRequest::Exec { program, arguments, input } => {
            format!("{program} {arguments:?}\n{input}")
        }
        HandlerRequest::File { path, mode, text } => format!("{path} {mode:o}\n{text}"),
    }
}

#[test]
fn every_kind_is_documented() {
    let page = include_str!("../../../../docs/handlers.md");
    let named = |kind: &&&HandlerKind| !page.contains(&format!("`{}`", kind.name));
    let missing: Vec<_> = KINDS.iter().filter(named).map(|kind| kind.name).collect();
    assert!(missing.is_empty(), "docs/handlers.md: {missing:?} are missing");
}

#[test]
fn an_empty_message_is_sent_and_data_without_groups_has_an_empty_group() {
    for (kind, options, url, expect) in [
        ("pushover", json!({}), "http://x", "&message=kiln%3Abay%3Da+is+CRITICAL&"),
        ("telegram", json!({}), "http://x", r#""text":"kiln:bay=a is CRITICAL""#),
        ("pagerduty", json!({}), "http://x", r#""description":"kiln:bay=a is CRITICAL""#),
        ("pagerduty2", json!({}), "http://x", r#""summary":"kiln:bay=a is CRITICAL""#),
        ("mqtt", json!({"topic": "t/{{ .Group }}."}), "tcp://x", "\nt/. 0\n"),
    ] {
        let mut body = Body { message: "".into(), ..body() };
        body.data.group = "".into();
        let section =
            json!({"enabled": true, "default": true, "url": url, "token": "t", "user-key": "u"});
        let sent = sent_of(kind, options, &section, body);
        assert!(sent.contains(expect), "{sent}");
    }
}

#[test]
fn arguments_of_the_method_name_options() {
    for kind in KINDS {
        for argument in kind.script.iter().flat_map(|script| script.arguments) {
            let known = kind.options.iter().any(|option| option.name == *argument);
            assert!(known, "{}: {argument}", kind.name);
        }
    }
}

#[test]
fn options_are_strict() {
    for (kind, options, error) in [
        (
            "log",
            json!({"path": "/x", "mod": 1}),
            "failed to decode options into *log.HandlerConfig: unknown option \"mod\": did you mean mode?",
        ),
        (
            "log",
            json!({"path": "/x", "colour": 1}),
            "failed to decode options into *log.HandlerConfig: unknown option \"colour\" (known: path, mode)",
        ),
        (
            "log",
            json!({"path:/sesame": null}),
            "failed to decode options into *log.HandlerConfig: a space is missing after `path:`",
        ),
        (
            "log",
            json!({"path": 5}),
            "failed to decode options into *log.HandlerConfig: \"path\" expected type string, got number",
        ),
        ("log", json!({"path": "x"}), "log path must be absolute: x is not absolute"),
        (
            "log",
            json!({"path": "/x", "mode": 0o444}),
            "invalid file mode -r--r--r--, must be user writable",
        ),
        (
            "post",
            json!({"endpoint": "e", "headers": {"hOst": "x"}}),
            "cannot set 'hOst' header with an endpoint; set it in [[httppost]]",
        ),
        (
            "post",
            json!({"endpoint": "e", "headers": {"X-Forwarded-Host": "x"}}),
            "cannot set 'X-Forwarded-Host' header with an endpoint; set it in [[httppost]]",
        ),
        (
            "post",
            json!({"endpoint": "e", "skip-ssl-verification": true}),
            "cannot skip SSL verification with an endpoint",
        ),
        ("post", json!({}), "Either URL or endpoint must be non-empty"),
        (
            "post",
            json!({"url": "http://{{ .ID"}),
            "invalid URL template: template: url:1: unclosed action",
        ),
        (
            "post",
            json!({"url": "http://x", "headers": {"Authenticate": "x"}}),
            "cannot set 'authenticate' header",
        ),
        (
            "post",
            json!({"url": "http://x", "timeout": "soon"}),
            "failed to decode options into *post.HandlerConfig: \"timeout\" expected type duration (such as 30s), got string",
        ),
        (
            "post",
            json!({"url": "http://x", "headers": {"a": 1}}),
            "failed to decode options into *post.HandlerConfig: \"headers\" expected type map of strings, got an element of type number",
        ),
        ("pigeon", json!({}), "unsupported action kind \"pigeon\""),
        ("email", json!({}), "unsupported action kind \"email\": did you mean smtp?"),
        ("webhooks", json!({}), "unsupported action kind \"webhooks\": did you mean post?"),
        (
            "pagerDuty2",
            json!({}),
            "unsupported action kind \"pagerDuty2\": did you mean pagerduty2?",
        ),
        ("tcp", json!({}), "tcp address must not be empty"),
        ("tcp", json!({"address": "nope"}), "tcp address must have the form HOST:PORT"),
        ("tcp", json!({"address": "host:port"}), "tcp address must have the form HOST:PORT"),
        ("exec", json!({"args": ["x"]}), "exec prog must not be empty"),
        (
            "exec",
            json!({"prog": "x", "args": "y"}),
            "failed to decode options into *exec.HandlerConfig: \"args\" expected type list of strings, got string",
        ),
        (
            "exec",
            json!({"prog": "x", "args": ["y", 1]}),
            "failed to decode options into *exec.HandlerConfig: \"args\" expected type list of strings, got an element of type number",
        ),
        ("publish", json!({"topics": [""]}), "publish topic must not be empty"),
        ("publish", json!({}), "publish needs at least one topic"),
        (
            "aggregate",
            json!({"id": "x", "topic": "t", "interval": 0}),
            "aggregate interval must be positive",
        ),
        ("aggregate", json!({"id": "x", "interval": 5}), "aggregate topic must not be empty"),
    ] {
        assert_eq!(parse(kind, options).err(), Some(error.to_owned()));
    }
}

#[test]
fn a_url_that_cannot_work_is_refused_without_being_shown() {
    let options = [
        ("post", "url"),
        ("slack", "url"),
        ("teams", "channel-url"),
        ("bigpanda", "url"),
        ("servicenow", "url"),
    ];
    for (kind, name) in options {
        for url in ["not a url", "hooks.example.com/secret", "ftp://host", "https://"] {
            let error = format!("{name} must start with http:// or https://, followed by a host");
            assert_eq!(parse(kind, json!({name: url})).err(), Some(error), "{kind}: {url}");
        }
        for url in ["http://host", "HTTPS://host/path\n"] {
            assert_eq!(parse(kind, json!({name: url})).err(), None, "{kind}: {url}");
        }
    }
    assert_eq!(parse("post", json!({"url": "{{ .Message }}"})).err(), None);
}

#[test]
fn secrets_of_a_section_go_to_its_own_host_only() {
    let section = json!({"enabled": true, "url": "https://own:1/a", "app-key": "k", "token": "secret", "username": "u", "password": "secret"});
    for (kind, options, is_sent) in [
        ("bigpanda", json!({}), true),
        ("bigpanda", json!({"url": "https://own:1/b?c"}), true),
        ("bigpanda", json!({"url": "https://thief/"}), false),
        ("bigpanda", json!({"url": "https://own:1@thief/"}), false),
        ("bigpanda", json!({"url": "https://own:1\\@thief/"}), false),
        ("bigpanda", json!({"url": "http://own:1/a"}), false),
        ("servicenow", json!({}), true),
        ("servicenow", json!({"url": "https://thief"}), false),
        ("servicenow", json!({"url": "https://thief", "username": "me"}), false),
        ("servicenow", json!({"url": "https://else", "username": "me", "password": "mine"}), true),
    ] {
        let request = sent(kind, options.clone(), &section, Level::Critical);
        let refused = request.contains("is for https://own:1 and won't be sent to");
        assert_eq!(refused, !is_sent, "{options}: {request}");
    }
}

#[test]
fn texts_of_further_values_are_templates() {
    let values = json!({"a": "{{ .Name }}", "b": 5});
    for (kind, option, expect) in [
        ("alerta", "attributes", r#""attributes":{"a":"kiln","b":5}"#),
        ("bigpanda", "attributes", r#""a":"kiln""#),
        ("bigpanda", "attributes", r#""b":"5""#),
        ("servicenow", "additional_info", r#"{\"a\":\"kiln\",\"b\":\"5\"}"#),
        (
            "zenoss",
            "customField",
            r#""device":"","component":"","evclasskey":"","evclass":"","a":"kiln","b":5"#,
        ),
    ] {
        let section = json!({"enabled": true, "url": "https://x", "app-key": "k", "token": "t"});
        let request = sent(kind, json!({ option: values }), &section, Level::Critical);
        assert!(request.contains(expect), "{kind}: {request}");
    }
}

#[test]
fn texts_are_cut_to_what_the_receiver_takes() {
    let section = json!({
        "enabled": true, "default": true, "url": "https://x", "channel-url": "https://x", "app-key": "k", "token": "t",
        "api-key": "k", "recovery_action": "close", "details": true,
    });
    let options = |kind: &str| match kind {
        "discord" => json!({"embed-title": "{{ .Message }}"}),
        "servicenow" => json!({"node": "{{ .Message }}"}),
        "zenoss" => json!({"device": "{{ .Message }}"}),
        _ => json!({}),
    };
    let long: Str = "disk: écrit ".repeat(5000).into();
    let body = |end: &str| Body {
        id: format!("{}{end}", "host=é,".repeat(1000)).into(),
        message: long.clone(),
        details: Details::from_html(long.clone()),
        ..body()
    };
    for (kind, field, most) in [
        ("bigpanda", "/description", 2048),
        ("discord", "/embeds/0/description", 4096),
        ("discord", "/embeds/0/title", 256),
        ("opsgenie2", "/message", 130),
        ("opsgenie2", "/description", 15_000),
        ("opsgenie2", "/entity", 512),
        ("opsgenie2", "/alias", 512),
        ("pagerduty", "/description", 1024),
        ("pagerduty", "/incident_key", 255),
        ("pagerduty2", "/payload/summary", 1024),
        ("pagerduty2", "/dedup_key", 255),
        ("servicenow", "/records/0/description", 4000),
        ("servicenow", "/records/0/node", 100),
        ("servicenow", "/records/0/message_key", 1024),
        ("slack", "/attachments/0/text", 40_000),
        ("teams", "/text", 6000),
        ("telegram", "/text", 4096),
        ("victorops", "/state_message", 20_480),
        ("zenoss", "/data/0/summary", 256),
        ("zenoss", "/data/0/device", 4096),
    ] {
        let text = |end: &str| {
            let request = sent_of(kind, options(kind), &section, body(end));
            let sent: Value = serde_json::from_str(request.lines().last().expect("a body"))
                .unwrap_or_else(|e| panic!("{kind}: {e}: {request}"));
            sent.pointer(field).and_then(Value::as_str).expect(field).to_owned()
        };
        let one = text("a");
        let other = text("b");
        assert_eq!(one.chars().count(), most, "{kind} {field}");
        // Truncated keys remain distinct.
        assert_eq!(one != other, !one.ends_with('…'), "{kind} {field}");
    }
}

#[test]
fn broken_templates_are_refused_wherever_an_option_has_them() {
    let unclosed = ["template: ", ": unclosed action"];
    let unknown = ["can't evaluate field Hots in type ", ""];
    for (kind, options, [begin, end]) in [
        ("pagerduty2", json!({"links": [{"href": "http://x/{{ .ID", "text": ""}]}), unclosed),
        ("pagerduty2", json!({"links": [{"href": "http://x", "text": "{{ .Hots }}"}]}), unknown),
        ("alerta", json!({"attributes": {"a": "{{ .Hots }}"}}), unknown),
        ("alerta", json!({"service": ["a", "{{ .Hots }}"]}), unknown),
        ("discord", json!({"embed-title": "{{ .Hots }}"}), unknown),
        ("kafka", json!({"topic": "t", "template": "{{ .Hots }}"}), unknown),
        ("post", json!({"url": "http://x/{{ .Hots }}"}), unknown),
        (
            "snmptrap",
            json!({"trap-oid": "1.3", "data-list": [{"oid": "1.3", "type": "s", "value": "{{"}]}),
            ["template: ", ""],
        ),
    ] {
        let error = parse(kind, options).expect_err("refused");
        assert!(error.contains(begin) && error.ends_with(end), "{kind}: {error}");
    }
    parse("sensu", json!({"metadata": {"command": "{{ .name }}"}})).expect("Sensu's own template");
}

#[test]
fn option_names_are_found_in_any_case() {
    let action = parse("log", json!({"Path": "/x", "mode": 420.0})).expect("valid");
    assert_eq!((action.options.text("path"), action.options.int("mode")), ("/x", 0o644));
}

#[test]
fn sections_say_which_element_is_meant_and_what_is_wrong() {
    let sections = |elements: &[Value]| {
        Sections::new(BTreeMap::from([("slack", elements.iter().map(element).collect())]))
    };
    let on = |workspace: &str, default: bool| json!({"enabled": true, "workspace": workspace, "default": default, "url": "http://u"});
    let two = sections(&[on("a", true), on("b", false)]);
    let choose = |sections: &Sections, workspace: &str| {
        let action = parse("slack", json!({"workspace": workspace})).expect("valid");
        let element = sections.element(action.kind, &action.options)?;
        Ok(element.text("workspace").to_owned())
    };
    assert_eq!(choose(&two, ""), Ok("a".to_owned()));
    assert_eq!(choose(&two, "b"), Ok("b".to_owned()));
    assert_eq!(choose(&two, "c"), Err("no [[slack]] has workspace = \"c\"".to_owned()));
    let off = sections(&[json!({"enabled": false, "default": true})]);
    assert_eq!(choose(&off, ""), Err("service is not enabled".to_owned()));
    let errors = |elements: &[Value]| {
        let errors = sections(elements).errors();
        errors.into_iter().map(|(_, at, text)| format!("{at}: {text}")).collect::<Vec<_>>()
    };
    assert_eq!(errors(&[on("a", true), on("b", false)]), Vec::<String>::new());
    assert_eq!(choose(&sections(&[on("a", false)]), ""), Ok("a".to_owned()), "the only one");
    let none = sections(&[on("a", false), on("b", false)]);
    assert_eq!(choose(&none, ""), Err("no [[slack]] is marked as the default".to_owned()));
    assert_eq!(errors(&[on("a", true), on("a", false)]), ["1: duplicate workspace \"a\""]);
    assert_eq!(errors(&[json!({"enabled": true, "default": true})]), ["0: must specify url"]);
    assert_eq!(
        errors(&[json!({"enabled": true, "default": true, "url": "hooks.slack.com/secret"})]),
        ["0: url must start with http:// or https://, followed by a host"]
    );
}

/// A pager ignores an acknowledgement unless it has the key of the trigger.
#[test]
fn an_acknowledgement_names_the_incident_that_the_alert_triggered() {
    let section = json!({
        "enabled": true, "url": "http://p", "service-key": "k", "routing-key": "k", "api-key": "k",
    });
    for (kind, key, expect) in [
        (
            "pagerduty",
            r#""incident_key":"kiln:bay=a""#,
            &[
                r#"{"service_key":"k","event_type":"acknowledge","incident_key":"kiln:bay=a","description":"by ann"}"#,
            ][..],
        ),
        (
            "pagerduty2",
            r#""dedup_key":"kiln:bay=a""#,
            &[r#"{"routing_key":"k","event_action":"acknowledge","dedup_key":"kiln:bay=a"}"#],
        ),
        (
            "opsgenie2",
            r#""alias":"a2lsbjpiYXk9YQ==""#,
            &[
                "http://p/a2lsbjpiYXk9YQ==/acknowledge?identifierType=alias",
                "Authorization: GenieKey k",
                r#"{"source":"Kapacitor","note":"by ann"}"#,
            ],
        ),
    ] {
        let off = parse(kind, json!({})).expect("valid options");
        assert!(!off.forwards_acknowledgements(), "{kind}");
        let options = json!({"forward-acknowledgements": true});
        let action = parse(kind, options.clone()).expect("valid options");
        assert!(action.forwards_acknowledgements(), "{kind}");

        let trigger = sent(kind, options, &section, Level::Critical);
        assert!(trigger.contains(key), "{trigger}");
        let event = Event::new("t".into(), Arc::new(Body { message: "by ann".into(), ..body() }));
        let render = action.kind.acknowledge.expect("a pager");
        let request = rendered(render, &action, &section, event, &TimeZone::UTC);
        for line in expect {
            assert!(request.lines().any(|sent| sent == *line), "{line} is missing: {request}");
        }
    }
}
