//! `pagerduty`: an incident through version 1 of PagerDuty's Events API. New integrations use
//! `pagerduty2`.

use alert::Level;
use serde_json::json;

use crate::parameter::text;
use crate::sample::{Sets, sample};
use crate::{ConfigSection, Context, HandlerKind, HandlerRequest, Http, Script, fit, fit_key};

pub(super) static PAGERDUTY: HandlerKind = HandlerKind {
    script: Some(Script::plain("pagerDuty", "PagerDutyHandler")),
    options: &[text("service-key", "serviceKey")],
    section: Some(ConfigSection {
        keys: keys! {
            [ENABLED, GLOBAL]
            /// API endpoint.
            "url" = Text("https://events.pagerduty.com/generic/2010-04-15/create_event.json"),
                RequiredUrl("url cannot be empty");
            /// Default service key.
            "service-key" = Secret("");
        },
        ..ConfigSection::table("pagerduty", "Alerts to PagerDuty (API v1).")
    }),
    test: &[
        sample("incident-key", "testIncidentKey", Sets::Id),
        sample("description", "test pagerduty message", Sets::Message),
        sample("details", "", Sets::Details),
        sample("level", "CRITICAL", Sets::Level),
    ],
    ..HandlerKind::sender("pagerduty", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    if c.body().level == Level::Info {
        return Err("AlertLevel 'info' is currently ignored by the PagerDuty service".to_owned());
    }
    let event = if c.body().level == Level::Ok { "resolve" } else { "trigger" };
    // Limits: v2.developer.pagerduty.com/docs/trigger-events
    let body = json!({
        "service_key": c.text("service-key"),
        "event_type": event,
        "incident_key": fit_key(&c.body().id, 255),
        "description": fit(&c.body().message, 1024),
        "details": &*c.body().details(),
        "client": "kapacitor",
        "client_url": c.api,
    });
    Ok(Http::json("PagerDuty", c.section.text("url"), &body).into())
}
