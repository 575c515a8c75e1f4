//! `opsgenie2`: sends alerts to Opsgenie or Jira Service Management, using the Opsgenie v2 API.
//!
//! While an alert is open, another one with its alias only increases its count. So a new level
//! needs requests of its own, and a recovery must close the alert, or else the next incident pages
//! no one.

use alert::Level;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use serde_json::{Value, json};
use tick::{ArgType, Signature};

use crate::context::optional::{is_blank, without_empty};
use crate::parameter::{FORWARD_ACKNOWLEDGEMENTS, flag, option, texts};
use crate::service_test::{Sets, sample};
use crate::{
    ConfigSection, Context, Form, HandlerKind, HandlerRequest, Http, Method, Script, fit, fit_key,
    request,
};

pub(super) static OPSGENIE2: HandlerKind = HandlerKind {
    script: Some(Script::plain("opsGenie2", "OpsGenie2Handler")),
    options: &[
        texts("teams-list", "teams").rendered(),
        texts("recipients-list", "recipients").rendered(),
        option("recovery_action", Form::Text)
            .called(Signature::method("recoveryAction", &[ArgType::String])),
        flag("details", "details"),
        FORWARD_ACKNOWLEDGEMENTS,
    ],
    section: Some(ConfigSection {
        keys: keys! {
            [ENABLED, GLOBAL]
            /// API endpoint. For Jira Service Management:
            /// `https://api.atlassian.com/jsm/ops/integration/v2/alerts`.
            "url" = Text("https://api.opsgenie.com/v2/alerts"), RequiredUrl("url cannot be empty");
            /// Action on recovery: close or notes. With notes, the alert stays open, and won't page
            /// anyone again until someone closes it.
            "recovery_action" = Text("close"), Required("recovery_action cannot be empty");
            /// API key.
            "api-key" = Secret(""), Required("api-key cannot be empty");
            /// Default teams.
            "teams" = List(&[]);
            /// Default recipients.
            "recipients" = List(&[]);
            /// Use the alert's details as the description, instead of its data.
            "details" = Bool(false);
        },
        ..ConfigSection::table("opsgenie2", "Alerts to Opsgenie (API v2).")
    }),
    test: &[
        sample("teams", "null", Sets::Option("teams-list")),
        sample("recipients", "null", Sets::Option("recipients-list")),
        sample("recovery_action", "notes", Sets::Option("recovery_action")),
        sample("message-type", "CRITICAL", Sets::Level),
        sample("message", "test opsgenie message", Sets::Message),
        sample("entity-id", "testEntityID", Sets::Id),
    ],
    acknowledge: Some(acknowledge),
    ..HandlerKind::sender("opsgenie2", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let id = &*c.body().id;
    let message = &*c.nonempty_message();
    // Limits: docs.opsgenie.com/docs/alert-api
    if c.body().level == Level::Ok {
        let note = json!({"note": fit(message, 25_000)});
        let http = post(c, &action_url(c, c.text("recovery_action")), &note);
        return Ok(Http { already_closed: Some(is_unknown_alert), ..http }.into());
    }
    let alert = alert(c, &alias(c), id, message);
    let mut http = post(c, base_url(c), &alert);
    if ![Level::Ok, c.body().level].contains(&c.event.previous) {
        http.then = updates(c, &alert, message);
    }
    Ok(http.into())
}

/// The requests that show a new level in the open alert.
fn updates(c: &Context<'_>, alert: &Value, message: &str) -> Vec<Http> {
    // The integration API of Jira Service Management can only create, acknowledge and close an
    // alert, and add a note.
    if base_url(c).contains("/jsm/ops/integration/") {
        let note = format!("Now {}: {message}", c.body().level);
        return vec![post(c, &action_url(c, "notes"), &json!({"note": fit(&note, 25_000)}))];
    }
    let update = |name: &str| Http {
        method: Method::Put,
        ..post(c, &action_url(c, name), &json!({name: alert[name]}))
    };
    vec![update("priority"), update("message")]
}

fn acknowledge(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let body = json!({"source": "Kapacitor", "note": &*c.body().message});
    Ok(post(c, &action_url(c, "acknowledge"), &without_empty(body)).into())
}

fn post(c: &Context<'_>, url: &str, body: &Value) -> Http {
    let key = format!("GenieKey {}", c.section.text("api-key"));
    Http { refusal, ..Http::json("OpsGenie", url, body).header("Authorization", &key) }
}

fn base_url<'a>(c: &Context<'a>) -> &'a str {
    c.section.text("url").trim_end_matches('/')
}

/// The URL of an action on the open alert, such as `close`.
fn action_url(c: &Context<'_>, action: &str) -> String {
    format!("{}/{}/{action}?identifierType=alias", base_url(c), alias(c))
}

fn alias(c: &Context<'_>) -> String {
    fit_key(&URL_SAFE.encode(&*c.body().incident_key()), 512).into_owned()
}

fn alert(c: &Context<'_>, alias: &str, id: &str, message: &str) -> Value {
    let data = &c.body().data;
    let priority = c.by_level(["P5", "P5", "P3", "P1"]);
    let mut details = json!({
        "Level": c.body().level.name(),
        "Monitoring Tool": "Kapacitor",
        "Kapacitor Task Name": fit(&data.name, 400),
    });
    // All keys and values together may have 8000 characters.
    let mut room = 7_500_usize;
    for (key, tag) in c.body().rows().iter().flat_map(|row| row.tags.iter()) {
        // A tag that replaces a value needs room only for the difference.
        let size = match details[&**key].as_str() {
            Some(old) => tag.len().saturating_sub(old.len()),
            None => key.len() + tag.len(),
        };
        if size <= room {
            room -= size;
            details[&**key] = Value::from(&**tag);
        }
    }
    let names = |option, key| c.texts_or(option, key).into_iter().filter(|name| !is_blank(name));
    let teams = names("teams-list", "teams");
    let users = names("recipients-list", "recipients");
    let responders = teams
        .map(|name| json!({"type": "team", "name": name}))
        .chain(users.map(|name| json!({"type": "user", "username": name})));
    let description =
        if c.flag("details") { c.body().details().to_string() } else { c.result_text() };
    let title = fit(message, 130);
    without_empty(json!({
        "message": title,
        "alias": alias,
        "description": fit(&description, 15_000),
        "responders": responders.collect::<Vec<_>>(),
        "details": without_empty(details),
        "entity": fit(id, 512),
        "priority": priority,
        "note": if title == message { "".into() } else { fit(message, 25_000) },
    }))
}

/// A proxy or a wrong URL causes a 404 too, but without a word about the alert.
fn is_unknown_alert(body: &str) -> bool {
    let answer: Value = serde_json::from_str(body).unwrap_or_default();
    let message = answer["message"].as_str().unwrap_or_default().to_lowercase();
    message.starts_with("alert ")
        && ["not exist", "not found"].iter().any(|end| message.contains(end))
}

fn refusal(service: &str, status: u16, body: &str) -> String {
    let answer: Value = serde_json::from_str(body).unwrap_or_default();
    match answer["message"].as_str() {
        Some(text) => format!("opsgenie error: {text}"),
        None => request::refusal(service, status, body),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use alert::Event;
    use alert::sample::body;

    use super::*;
    use crate::schema::KeyType;
    use crate::tests::{sent, sent_event};

    #[test]
    fn a_new_level_updates_the_open_alert() {
        let section = json!({"enabled": true, "url": "http://og", "api-key": "k"});
        let updates = [
            r#"Put http://og/a2lsbjpiYXk9YQ==/priority?identifierType=alias {"priority":"P1"}"#,
            r#"Put http://og/a2lsbjpiYXk9YQ==/message?identifierType=alias {"message":"kiln:bay=a is CRITICAL"}"#,
        ];
        for (previous, expect) in
            [(Level::Ok, &[][..]), (Level::Warning, &updates[..]), (Level::Critical, &[])]
        {
            let event = Event { previous, ..Event::new("t".into(), Arc::new(body())) };
            let sent = sent_event("opsgenie2", json!({}), &section, event);
            let puts: Vec<&str> = sent.lines().filter(|line| line.starts_with("Put ")).collect();
            assert_eq!(puts, expect, "from {previous}");
        }
    }

    #[test]
    fn jira_gets_a_new_level_as_a_note() {
        let url = "http://a/jsm/ops/integration/v2/alerts";
        let section = json!({"enabled": true, "url": url, "api-key": "k"});
        let event = Event { previous: Level::Warning, ..Event::new("t".into(), Arc::new(body())) };
        let sent = sent_event("opsgenie2", json!({}), &section, event);
        let updates: Vec<&str> = sent.lines().filter(|line| line.contains("=alias")).collect();
        let note = r#"{"note":"Now CRITICAL: kiln:bay=a is CRITICAL"}"#;
        assert_eq!(
            updates,
            [format!("Post {url}/a2lsbjpiYXk9YQ==/notes?identifierType=alias {note}")]
        );
    }

    #[test]
    fn a_recovery_closes_the_alert_by_default() {
        let key = OPSGENIE2.section.as_ref().and_then(|section| section.key("recovery_action"));
        let Some(KeyType::Text(default)) = key.map(|key| key.kind) else { panic!("not a text") };
        let section = json!({"enabled": true, "url": "http://og", "recovery_action": default});
        for (options, action) in
            [(json!({}), "close"), (json!({"recovery_action": "notes"}), "notes")]
        {
            let sent = sent("opsgenie2", options, &section, Level::Ok);
            let url = format!("http://og/a2lsbjpiYXk9YQ==/{action}?identifierType=alias\n");
            assert!(sent.starts_with(&url), "{sent}");
        }
    }

    #[test]
    fn tags_that_exceed_the_limit_of_the_details_are_left_out() {
        let section = json!({"enabled": true, "url": "http://og"});
        // The sizes of the tags a, b and c, and those that are sent.
        for (sizes, expect) in [
            ([1, 1, 1], "abc"),
            ([4_000, 4_000, 1], "ac"),
            ([7_499, 1, 1], "a"),
            ([7_500, 1, 1], "bc"),
        ] {
            let names = ["a", "b", "c"];
            let mut body = body();
            let tags = names.into_iter().zip(sizes);
            body.data.tags =
                tags.map(|(name, size)| (name.into(), "x".repeat(size).into())).collect();
            let event = Event::new("t".into(), Arc::new(body));
            let sent = sent_event("opsgenie2", json!({}), &section, event);
            let alert: Value =
                serde_json::from_str(sent.lines().last().expect("a body")).expect("JSON");
            let kept = names.into_iter().filter(|name| alert["details"][*name].is_string());
            assert_eq!(kept.collect::<String>(), expect, "{sizes:?}");
            assert!(alert["details"].to_string().len() <= 8_000, "{sizes:?}");
        }
    }

    #[test]
    fn only_a_404_about_the_alert_means_that_it_is_closed() {
        for (body, expect) in [
            (r#"{"message": "Alert with alias [YQ==] does not exist"}"#, true),
            (r#"{"message": "No handler found"}"#, false),
            ("404 page not found", false),
        ] {
            assert_eq!(is_unknown_alert(body), expect, "{body}");
        }
    }
}
