//! `servicenow`: sends events to ServiceNow Event Management.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::bigpanda::text_of;
use crate::context::optional::{is_empty, without_empty};
use crate::parameter::{template, text, values};
use crate::service_test::{Sets, empty, sample};
use crate::{
    ConfigSection, Context, HandlerKind, HandlerRequest, Http, Rejection, Script, fit, fit_key,
};

pub(super) static SERVICENOW: HandlerKind = HandlerKind {
    script: Some(Script::plain("serviceNow", "ServiceNowHandler")),
    options: &[
        text("url", "uRL").destination(),
        text("username", "username"),
        text("password", "password"),
        text("source", "source").rendered(),
        template("node", "node"),
        template("type", "type"),
        template("resource", "resource"),
        template("metricName", "metricName"),
        template("messageKey", "messageKey"),
        values("additional_info", "additionalInfo"),
    ],
    check: |options| options.check_url("url"),
    section: Some(ConfigSection {
        keys: keys! {
            [ENABLED, GLOBAL, STATE_CHANGES_ONLY]
            /// API endpoint.
            "url" = Text("https://instance.service-now.com/api/global/em/jsonv2"),
                RequiredUrl("must specify events URL");
            /// Default event source.
            "source" = Text("");
            /// Username.
            "username" = Text("");
            /// Password.
            "password" = Secret("");
        },
        ..ConfigSection::table("servicenow", "Alerts to ServiceNow.")
    }),
    test: &[
        sample("alert_id", "\"1001\"", Sets::Id),
        sample("message", "test servicenow message", Sets::Message),
        sample("level", "CRITICAL", Sets::Level),
        sample("source", "Kapacitor", Sets::Option("source")),
        empty("node", "node"),
        empty("type", "type"),
        empty("resource", "resource"),
        empty("metric_name", "metricName"),
        empty("message_key", "messageKey"),
        sample("additional_info", "{}", Sets::Option("additional_info")),
    ],
    ..HandlerKind::sender("servicenow", render)
};

/// Maximum length of most fields: servicenow.com/docs, "Event field format for event collection".
const TEXT: usize = 100;

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    // Only 0, Clear, closes an alert. 5 is called OK, but creates one.
    let severity = c.by_level(["0", "5", "4", "1"]);
    let mut record = json!({
        "source": fit(c.text("source"), TEXT),
        "severity": severity,
        "description": fit(&c.body().message, 4000),
    });
    for (option, name) in [
        ("node", "node"),
        ("type", "type"),
        ("resource", "resource"),
        ("metricName", "metric_name"),
    ] {
        record[name] = fit(&c.rendered(option)?, TEXT).into();
    }
    let key = c.rendered("messageKey")?;
    let key = &*if key.is_empty() { c.body().incident_key() } else { key.into() };
    record["message_key"] = fit_key(key, 1024).into();
    let info = c.values("additional_info")?.into_iter().filter(|(_, value)| !is_empty(value));
    let info: BTreeMap<String, Value> = info.map(|(name, value)| (name, text_of(value))).collect();
    if !info.is_empty() {
        record["additional_info"] = json!(info).to_string().into();
    }
    let body = json!({"records": [without_empty(record)]});
    let http = Http::json("ServiceNow", c.url_for("password")?, &body);
    let http = Http { check: Some(check), ..http };
    Ok(http.login(c.text("username"), c.text("password")).into())
}

/// `em_event.do?JSONv2` reports failures in the body, and an instance that hibernates responds with
/// a web page.
fn check(body: &str) -> Option<Rejection> {
    let rejection = |why: &str, is_temporary| Rejection {
        text: format!("ServiceNow did not add the event: {why}"),
        is_temporary,
    };
    if body.trim_start().starts_with('<') && body.contains("Instance Hibernating") {
        return Some(rejection("the instance is hibernating", true));
    }
    let response: Value = serde_json::from_str(body).unwrap_or_default();
    let reasons = ["/records/0/__error/reason", "/_error", "/error"];
    let why = reasons.iter().find_map(|path| response.pointer(path)?.as_str());
    // The response repeats the record, so it may be cut off.
    let is_failure = why.is_some() || body.contains(r#""__error""#);
    is_failure.then(|| rejection(why.unwrap_or("see the instance's log"), false))
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use crate::tests::sent;

    #[test]
    fn only_a_recovery_clears_the_alert() {
        let section = json!({"enabled": true, "url": "https://s"});
        for (level, severity) in
            [(Level::Ok, 0), (Level::Info, 5), (Level::Warning, 4), (Level::Critical, 1)]
        {
            let sent = sent("servicenow", json!({}), &section, level);
            assert!(sent.contains(&format!(r#""severity":"{severity}""#)), "{sent}");
        }
    }

    #[test]
    fn failures_in_the_body_are_found() {
        for (body, expect) in [
            ("", None),
            (r#"{"result":{"Default Bulk Endpoint":"1 events were inserted"}}"#, None),
            (r#"{"records":[{"__status":"success","description":"\"__error\""}]}"#, None),
            (r#"{"records":[{"__error":{"reason":"a policy"}}]}"#, Some(("a policy", false))),
            (r#"{"records":[{"__error":{"rea"#, Some(("see the instance's log", false))),
            (r#"{"_error":"no rights","reason":null}"#, Some(("no rights", false))),
            ("<title>Instance Hibernating page", Some(("the instance is hibernating", true))),
        ] {
            let expect = expect.map(|(why, is_temporary)| crate::Rejection {
                text: format!("ServiceNow did not add the event: {why}"),
                is_temporary,
            });
            assert_eq!(super::check(body), expect, "{body}");
        }
    }
}
