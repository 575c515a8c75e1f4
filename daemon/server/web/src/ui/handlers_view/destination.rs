//! Where a handler sends to: its channel, its recipients or its host.
//!
//! Everyone who may read the page sees this. So it shows only the options that are listed here,
//! only the host of a URL, and nothing that the handler marks as a secret.

use alert::HandlerSpec;
use receiver::{Action, Options, Sections};
use reqwest::Url;

/// The options that name the destination, by kind. The other kinds have only one, or know it by a
/// secret key or webhook.
const SHOWN: [(&str, &[&str]); 19] = [
    ("aggregate", &["topic"]),
    ("alertmanager", &["url"]),
    ("discord", &["workspace"]),
    ("exec", &["prog"]),
    ("hipchat", &["room"]),
    ("kafka", &["topic", "cluster"]),
    ("log", &["path"]),
    ("mqtt", &["topic", "broker-name"]),
    ("opsgenie", &["teams-list", "recipients-list"]),
    ("opsgenie2", &["teams-list", "recipients-list"]),
    ("post", &["endpoint", "url"]),
    ("publish", &["topics"]),
    ("pushover", &["device"]),
    ("sensu", &["handlers"]),
    ("servicenow", &["url"]),
    ("slack", &["channel", "workspace"]),
    ("smtp", &["to", "to-templates", "to-field"]),
    ("tcp", &["address"]),
    ("telegram", &["chat-id"]),
];

/// An option that the handler does not set has the default of its section of `kapacitor.conf`.
pub(super) fn destination(spec: &HandlerSpec, sections: &Sections) -> Vec<String> {
    let Ok(Action { kind, options }) = Action::parse(&spec.kind, &spec.options) else {
        return Vec::new();
    };
    let section = sections.element(kind, &options).unwrap_or(Options::none());
    let names = SHOWN.iter().filter(|(name, _)| *name == kind.name).flat_map(|(_, names)| *names);

    let mut shown = Vec::new();
    for name in names {
        let mut values = texts(&options, name);
        if values.is_empty() {
            // Opsgenie's section has `teams` for the option `teams-list`.
            values = texts(section, name.trim_end_matches("-list"));
        }
        values.retain(|value| spec.redact(value) == *value);
        if *name == "url" {
            shown.extend(values.into_iter().filter_map(host));
        } else {
            shown.extend(values.into_iter().map(str::to_owned));
        }
    }
    shown
}

/// The values of an option, which may be a text or a list.
fn texts<'a>(options: &'a Options, name: &str) -> Vec<&'a str> {
    let all = options.texts(name).into_iter().chain([options.text(name)]);
    all.filter(|text| !text.is_empty()).collect()
}

/// The login, the path and the query of a URL may all be secret.
fn host(url: &str) -> Option<String> {
    Url::parse(url).ok()?.host_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;

    fn options(value: Json) -> Options {
        Options(serde_json::from_value(value).expect("an object"))
    }

    #[test]
    fn a_handler_shows_its_channel_and_no_secret() {
        let slack =
            json!({"enabled": true, "default": true, "channel": "#ops", "url": "http://s/KEY"});
        let opsgenie = json!({"enabled": true, "teams": ["db"], "api-key": "KEY"});
        let sections = [("slack", vec![options(slack)]), ("opsgenie2", vec![options(opsgenie)])];
        let sections = Sections::new(sections.into());
        for (kind, given, expect) in [
            ("slack", json!({"channel": "#db", "token": "KEY"}), "#db"),
            ("slack", json!({}), "#ops"),
            ("slack", json!({"url": "https://hooks.example.com/KEY"}), ""),
            ("slack", json!({"channel": "#MARKED"}), ""),
            ("opsgenie2", json!({}), "db"),
            (
                "smtp",
                json!({"to": ["a@example.com", "MARKED@example.com", "b@example.com"]}),
                "a@example.com, b@example.com",
            ),
            ("post", json!({"url": "https://KEY:KEY@example.com/KEY?KEY#KEY"}), "example.com"),
            ("post", json!({"url": "https://MARKED.example.com/"}), ""),
            ("exec", json!({"prog": "/bin/page", "args": ["KEY"]}), "/bin/page"),
            ("pagerduty2", json!({"routing-key": "KEY"}), ""),
            ("teams", json!({"channel-url": "https://example.com/KEY"}), ""),
        ] {
            let spec = HandlerSpec {
                kind: kind.to_owned(),
                options: options(given.clone()).0,
                secrets: vec!["MARKED".to_owned()],
                ..HandlerSpec::default()
            };
            assert_eq!(destination(&spec, &sections).join(", "), expect, "{kind} {given}");
        }
    }

    #[test]
    fn each_shown_option_exists_and_is_not_secret() {
        for (name, shown) in SHOWN {
            let kind = receiver::KINDS.iter().find(|kind| kind.name == name).expect(name);
            let keys = kind.section.iter().flat_map(|section| section.keys);
            let secrets: Vec<_> = keys.filter(|key| key.is_secret()).map(|key| key.name).collect();
            for option in shown {
                assert!(kind.options.iter().any(|known| known.name == *option), "{name} {option}");
                assert!(!secrets.contains(option), "{name} {option}");
            }
        }
    }
}
