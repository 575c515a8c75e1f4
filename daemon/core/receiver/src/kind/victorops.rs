//! `victorops`: sends alerts to Splunk On-Call (formerly VictorOps).

use alert::Level;
use serde_json::{Value, json};

use crate::context::optional::without_empty;
use crate::parameter::text;
use crate::service_test::{Sets, empty, sample};
use crate::{ConfigSection, Context, HandlerKind, HandlerRequest, Http, Rejection, Script, fit};

pub(super) static VICTOROPS: HandlerKind = HandlerKind {
    script: Some(Script::plain("victorOps", "VictorOpsHandler")),
    options: &[text("routing-key", "routingKey").destination()],
    section: Some(ConfigSection {
        keys: keys! {
            [ENABLED, GLOBAL]
            /// API key.
            "api-key" = Secret("");
            /// Default routing key.
            "routing-key" = Text("");
            /// API endpoint.
            "url" = Text("https://alert.victorops.com/integrations/generic/20131114/alert"),
                RequiredUrl("url cannot be empty");
            /// Send the alert's data as JSON instead of a string.
            "json-data" = Bool(false);
        },
        ..ConfigSection::table("victorops", "Alerts to Splunk On-Call.")
    }),
    test: &[
        empty("routingKey", "routing-key"),
        sample("messageType", "CRITICAL", Sets::Level),
        sample("message", "test victorops message", Sets::Message),
        sample("entityID", "testEntityID", Sets::Id),
    ],
    ..HandlerKind::sender("victorops", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let level = match c.body().level {
        Level::Ok => "RECOVERY",
        level => level.name(),
    };
    let data = if c.section.flag("json-data") { c.result() } else { c.result_text().into() };
    let body = without_empty(json!({
        "message_type": level,
        "entity_id": c.body().incident_key(),
        // help.victorops.com/knowledge-base/incident-fields-glossary
        "state_message": fit(&c.body().message, 20_480),
        "timestamp": c.seconds(),
        "monitoring_tool": "kapacitor",
        "data": data,
    }));
    let [url, key] = ["url", "api-key"].map(|name| c.section.text(name));
    let url = format!("{}/{key}/{}", url.trim_end_matches('/'), c.text("routing-key"));
    Ok(Http { check: Some(check), ..Http::json("VictorOps", &url, &body) }.into())
}

/// The documentation defines a failure by `result`, and names no status for it.
fn check(body: &str) -> Option<Rejection> {
    let response: Value = serde_json::from_str(body).ok()?;
    let why = response["message"].as_str().unwrap_or("no reason given");
    (response["result"] == "failure").then(|| Rejection {
        text: format!("VictorOps did not accept the alert: {why}"),
        is_temporary: false,
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_result_decides() {
        for (body, expect) in [
            ("", None),
            (r#"{"result":"success","entity_id":"a"}"#, None),
            (
                r#"{"result":"failure","message":"no"}"#,
                Some("VictorOps did not accept the alert: no"),
            ),
        ] {
            assert_eq!(
                super::check(body).map(|rejection| rejection.text).as_deref(),
                expect,
                "{body}"
            );
        }
    }
}
