//! `zenoss`: sends events to Zenoss.

use serde_json::{Value, json};

use crate::context::optional::is_empty;
use crate::parameter::{int, template, text, values};
use crate::service_test::{Sets, empty, sample};
use crate::{ConfigSection, Context, HandlerKind, HandlerRequest, Http, Rejection, Script, fit};

pub(super) static ZENOSS: HandlerKind = HandlerKind {
    script: Some(Script::plain("zenoss", "ZenossHandler")),
    options: &[
        text("action", "action"),
        text("method", "method"),
        text("type", "type"),
        int("tid", "tid"),
        template("summary", "summary"),
        template("device", "device"),
        template("component", "component"),
        template("eventClassKey", "eventClassKey"),
        template("eventClass", "eventClass"),
        template("collector", "collector"),
        template("message", "message"),
        values("customField", "customField"),
    ],
    section: Some(ConfigSection::table("zenoss", "Alerts to Zenoss.").with(keys! {
        [ENABLED, GLOBAL, STATE_CHANGES_ONLY]
        /// API endpoint.
        "url" = Text("https://tenant.zenoss.io:8080/zport/dmd/evconsole_router"),
            RequiredUrl("must specify events URL");
        /// Username.
        "username" = Text("");
        /// Password.
        "password" = Secret("");
        /// API key. Zenoss Cloud requires this instead of a username and password.
        "api-key" = Secret("");
        /// Router to call.
        "action" = Text("EventsRouter");
        /// Router method to call.
        "method" = Text("add_event");
        /// Request type.
        "type" = Text("rpc");
        /// Transaction ID.
        "tid" = Int(1);
        /// Default event collector.
        "collector" = Text("Kapacitor");
        /// Zenoss severity for each alert level.
        "severity-map" = Table(keys! {
            /// Severity for OK alerts.
            "ok" = Loose("Clear");
            /// Severity for INFO alerts.
            "info" = Loose("Info");
            /// Severity for WARNING alerts.
            "warning" = Loose("Warning");
            /// Severity for CRITICAL alerts.
            "critical" = Loose("Critical");
        });
    })),
    test: &[
        sample("alert_id", "\"1001\"", Sets::Id),
        sample("level", "CRITICAL", Sets::Level),
        sample("message", "test zenoss message", Sets::Message),
        sample("action", "EventsRouter", Sets::Option("action")),
        sample("method", "add_event", Sets::Option("method")),
        sample("type", "rpc", Sets::Option("type")),
        sample("tid", "1", Sets::Option("tid")),
        empty("summary", "summary"),
        empty("device", "device"),
        empty("component", "component"),
        empty("eventclasskey", "eventClassKey"),
        empty("eventclass", "eventClass"),
        sample("collector", "Kapacitor", Sets::Option("collector")),
        sample("custom_fields", "{}", Sets::Option("customField")),
    ],
    ..HandlerKind::sender("zenoss", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let level = c.by_level(["ok", "info", "warning", "critical"]);
    let severity = c.section.get("severity-map").and_then(|map| map.get(level));
    let summary = c.rendered("summary")?;
    let summary = if summary.is_empty() { c.nonempty_message() } else { summary.into() };
    let mut event = json!({
        "summary": fit(&summary, 256),
        "severity": severity.cloned().unwrap_or_else(|| level.into()),
    });
    // Zenoss requires the first four, even if they are empty.
    for (option, name, is_needed) in [
        ("device", "device", true),
        ("component", "component", true),
        ("eventClassKey", "evclasskey", true),
        ("eventClass", "evclass", true),
        ("collector", "collector", false),
        ("message", "message", false),
    ] {
        let text = c.rendered(option)?;
        if is_needed || !text.is_empty() {
            event[name] = fit(&text, 4096).into();
        }
    }
    for (name, value) in c.values("customField")?.into_iter().filter(|(_, value)| !is_empty(value))
    {
        event[name] = value.as_str().map(field).unwrap_or(value);
    }
    let tid = [c.options, c.section].map(|from| from.int("tid")).into_iter().find(|tid| *tid != 0);
    let body = json!({
        "action": c.text("action"),
        "method": c.text("method"),
        "data": [event],
        "type": c.text("type"),
        "tid": tid.unwrap_or(1),
    });
    let http = Http { check: Some(check), ..Http::json("Zenoss", c.section.text("url"), &body) };
    let http = match c.section.text("api-key") {
        "" => http,
        key => http.header("z-api-key", key),
    };
    Ok(http.login(c.section.text("username"), c.section.text("password")).into())
}

/// The router responds with 200 to a call that has failed.
fn check(body: &str) -> Option<Rejection> {
    let response: Value = serde_json::from_str(body).ok()?;
    let is_failure = response["type"] == "exception" || response["result"]["success"] == false;
    let why = response["result"]["msg"].as_str().or(response["message"].as_str());
    is_failure.then(|| Rejection {
        text: format!("Zenoss did not add the event: {}", why.unwrap_or("no reason given")),
        // Zenoss could not reach its own queue.
        is_temporary: why.is_some_and(|why| why.contains("Failed to create event")),
    })
}

/// Parses a string that contains a JSON list or object.
fn field(text: &str) -> Value {
    let structured = text.starts_with(['{', '[']).then(|| serde_json::from_str(text).ok());
    structured.flatten().unwrap_or_else(|| text.into())
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use crate::tests::sent;

    #[test]
    fn an_api_key_is_sent_if_it_is_set() {
        for (key, expect) in [("", None), ("sesame", Some("z-api-key: sesame"))] {
            let section = json!({"enabled": true, "url": "https://z", "api-key": key});
            let sent = sent("zenoss", json!({}), &section, Level::Critical);
            assert_eq!(sent.lines().find(|line| line.starts_with("z-api-key")), expect);
        }
    }

    #[test]
    fn only_a_failure_of_the_queue_is_temporary() {
        for (body, expect) in [
            (r#"{"result":{"success":true,"msg":"Created event"}}"#, None),
            (r#"{"result":{"success":false,"msg":"Failed to create event: down"}}"#, Some(true)),
            (r#"{"type":"exception","message":"TypeError"}"#, Some(false)),
        ] {
            assert_eq!(
                super::check(body).map(|rejection| rejection.is_temporary),
                expect,
                "{body}"
            );
        }
    }
}
