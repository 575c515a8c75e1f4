//! `servicenow`: an event for ServiceNow's event management.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::bigpanda::text_of;
use crate::parameter::{template, text, values};
use crate::sample::{Sets, empty, sample};
use crate::{ConfigSection, Context, HandlerKind, HandlerRequest, Http, Script, fit, fit_key};

pub(super) static SERVICENOW: HandlerKind = HandlerKind {
    script: Some(Script::plain("serviceNow", "ServiceNowHandler")),
    options: &[
        text("url", "uRL"),
        text("username", "username"),
        text("password", "password"),
        text("source", "source"),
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
            /// Default source of events.
            "source" = Text("");
            /// User name.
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
    let severity = c.by_level(["5", "5", "4", "1"]);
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
        let text = c.rendered(option)?;
        if !text.is_empty() {
            record[name] = fit(&text, TEXT).into();
        }
    }
    let key = c.rendered("messageKey")?;
    let key = if key.is_empty() { &*c.body().id } else { &key };
    record["message_key"] = fit_key(key, 1024).into();
    let info = c.values("additional_info")?.into_iter().map(|(name, value)| (name, text_of(value)));
    let info: BTreeMap<String, Value> = info.collect();
    if !info.is_empty() {
        record["additional_info"] = json!(info).to_string().into();
    }
    let http = Http::json("ServiceNow", c.url_for("password")?, &json!({"records": [record]}));
    Ok(http.login(c.text("username"), c.text("password")).into())
}
