//! `bigpanda`: sends alerts to BigPanda.

use alert::json;
use serde_json::{Map, Value};

use crate::context::optional::without_empty;
use crate::parameter::{option, template, text, values};
use crate::service_test::{Sets, empty, sample};
use crate::{ConfigSection, Context, Form, HandlerKind, HandlerRequest, Http, Script, fit};

pub(super) static BIGPANDA: HandlerKind = HandlerKind {
    script: Some(Script::plain("bigPanda", "BigPandaHandler")),
    options: &[
        text("app-key", "appKey").destination(),
        option("url", Form::Text).destination(),
        template("host", "host"),
        text("primary-property", "primaryProperty").rendered(),
        text("secondary-property", "secondaryProperty").rendered(),
        values("attributes", "attribute"),
    ],
    check: |options| options.check_url("url"),
    section: Some(ConfigSection::table("bigpanda", "Alerts to BigPanda.").with(keys! {
        [ENABLED, GLOBAL, STATE_CHANGES_ONLY, INSECURE_SKIP_VERIFY]
        /// API endpoint.
        "url" = Text("https://api.bigpanda.io/data/v2/alerts"),
            RequiredUrl("must specify the BigPanda webhook URL");
        /// Application key.
        "app-key" = Text(""), Required("must specify BigPanda app-key");
        /// Authentication token.
        "token" = Secret(""), Required("must specify BigPanda token");
        /// Data to send as attributes: tags, fields or both.
        "auto-attributes" = Text("tags,fields");
    })),
    test: &[
        sample("app_key", "012345", Sets::Option("app-key")),
        sample("message", "test bigpanda message", Sets::Message),
        sample("level", "CRITICAL", Sets::Level),
        sample(
            "event_data",
            r#"{"Name":"testBigPanda","TaskName":"","Category":"","Group":"","Tags":{},"Fields":{},"Recoverable":false,"Result":{"series":null}}"#,
            Sets::Nothing,
        ),
        sample("timestamp", "2026-11-22T18:35:45.987279039Z", Sets::Nothing),
        sample("host", "serverA", Sets::Option("host")),
        empty("primary_property", "primary-property"),
        empty("secondary_property", "secondary-property"),
    ],
    ..HandlerKind::sender("bigpanda", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let data = &c.body().data;
    let status = c.by_level(["ok", "ok", "warning", "critical"]);
    let automatic = c.section.text("auto-attributes");
    let mut alert = Map::new();
    if automatic.contains("tags") {
        alert.extend(data.tags.iter().map(|(key, tag)| (key.to_string(), Value::from(&**tag))));
    }
    if automatic.contains("fields") {
        alert.extend(data.fields.iter().map(|(key, field)| (key.to_string(), shown(field).into())));
    }
    alert.extend(c.values("attributes")?.into_iter().map(|(name, value)| (name, text_of(value))));
    // An unset `host` leaves the tag or attribute of that name.
    let host = c.rendered("host")?;
    if !host.is_empty() {
        alert.insert("host".to_owned(), host.into());
    }
    let own = serde_json::json!({
        "app_key": c.text("app-key"),
        "status": status,
        "timestamp": c.seconds(),
        "check": c.body().incident_key(),
        // docs.bigpanda.io/reference/alert-object-2
        "description": fit(&c.body().message, 2048),
        "task": format!("{}:{}", data.task, data.name),
    });
    alert.extend(own.as_object().cloned().unwrap_or_default());
    let details = unescaped(&c.body().details());
    for (name, text) in [
        ("details", if details.starts_with('{') { "" } else { &details }),
        ("primary_property", c.options.text("primary-property")),
        ("secondary_property", c.options.text("secondary-property")),
    ] {
        if !text.is_empty() {
            alert.insert(name.to_owned(), text.into());
        }
    }
    let mut alert = without_empty(alert.into());
    // BigPanda drops an alert without a primary property: docs.bigpanda.io/reference/alerts
    let chosen = alert["primary_property"].as_str();
    let defaults = ["host", "service", "application", "device"];
    if !chosen.into_iter().chain(defaults).any(|name| alert.get(name).is_some()) {
        alert["primary_property"] = "check".into();
    }
    let http = Http::json("BigPanda", c.url_for("token")?, &alert);
    Ok(http.bearer(c.section.text("token")).into())
}

fn shown(field: &model::Value) -> String {
    match field {
        model::Value::Str(text) => text.to_string(),
        field => {
            let mut text = String::new();
            json::write_value(&mut text, field);
            text
        }
    }
}

pub(super) fn text_of(value: Value) -> Value {
    if value.is_string() { value } else { value.to_string().into() }
}

/// Details are HTML, but the service shows plain text.
fn unescaped(html: &str) -> String {
    let entities = [("&lt;", "<"), ("&gt;", ">"), ("&#34;", "\""), ("&#39;", "'"), ("&amp;", "&")];
    entities.iter().fold(html.to_owned(), |text, (entity, c)| text.replace(entity, c))
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::{Value, json};

    use crate::tests::sent;

    #[test]
    fn every_alert_has_a_primary_property() {
        let section = json!({"enabled": true, "url": "http://b", "app-key": "k", "token": "t"});
        for (options, host, primary) in [
            (json!({}), None, Some("check")),
            (json!({"host": "h"}), Some("h"), None),
            (json!({"attributes": {"host": "a"}}), Some("a"), None),
            (json!({"attributes": {"service": "s"}}), None, None),
            (json!({"primary-property": "task"}), None, Some("task")),
            (json!({"primary-property": "rack"}), None, Some("check")),
        ] {
            let request = sent("bigpanda", options, &section, Level::Critical);
            let body: Value =
                serde_json::from_str(request.lines().last().expect("a body")).expect("JSON");
            assert_eq!(body["host"].as_str(), host, "{body}");
            assert_eq!(body["primary_property"].as_str(), primary, "{body}");
        }
    }
}
