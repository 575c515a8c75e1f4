//! `pagerduty`: creates PagerDuty incidents, using the Events API v1. New integrations use
//! `pagerduty2`.

use alert::Level;
use serde_json::{Value, json};

use crate::context::optional::without_empty;
use crate::layout::Page;
use crate::parameter::{FORWARD_ACKNOWLEDGEMENTS, text};
use crate::service_test::{Sets, sample};
use crate::{
    ConfigSection, Context, HandlerKind, HandlerRequest, Http, Rate, RequestLimits, Script, fit,
    fit_key,
};

/// Maximum length of an `incident_key`.
const MAX_KEY: usize = 255;

pub(super) static PAGERDUTY: HandlerKind = HandlerKind {
    script: Some(Script::plain("pagerDuty", "PagerDutyHandler")),
    options: &[text("service-key", "serviceKey").destination(), FORWARD_ACKNOWLEDGEMENTS],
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
    acknowledge: Some(acknowledge),
    // community.pagerduty.com/forum/t/monitoring-api-rate-limiting/3318
    limits: Some(RequestLimits::with_rates(&["service-key"], &[Rate::per_seconds(120, 60)])),
    ..HandlerKind::sender("pagerduty", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    if c.body().level == Level::Info {
        return Err("AlertLevel 'info' is currently ignored by the PagerDuty service".to_owned());
    }
    let event = if c.body().level == Level::Ok { "resolve" } else { "trigger" };
    // An event is limited to 512 KB, and a character takes up to six bytes in JSON.
    let details = c.body().details();
    let is_too_large = json!(&*details).to_string().len() > 500_000;
    let most = if is_too_large { 80_000 } else { usize::MAX };
    // Limits: v2.developer.pagerduty.com/docs/trigger-events
    let body = json!({
        "service_key": c.text("service-key"),
        "event_type": event,
        "incident_key": fit_key(&c.body().incident_key(), MAX_KEY),
        "description": fit(&c.nonempty_message(), 1024),
        "details": fit(&details, most),
        "client": "kapacitor",
        "client_url": Page::client_url(c),
    });
    Ok(post(c, body))
}

fn acknowledge(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let body = json!({
        "service_key": c.text("service-key"),
        "event_type": "acknowledge",
        "incident_key": fit_key(&c.body().incident_key(), MAX_KEY),
        "description": &*c.body().message,
    });
    Ok(post(c, body))
}

fn post(c: &Context<'_>, body: Value) -> HandlerRequest {
    let http = Http::json("PagerDuty", c.section.text("url"), &without_empty(body));
    Http { rate_limited: 403, ..http }.into()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use alert::{Body, Details, Event, sample};
    use serde_json::json;

    use crate::tests::sent_event;

    #[test]
    fn details_are_cut_only_if_the_event_would_be_too_large() {
        let section = json!({"enabled": true, "url": "http://p"});
        for (text, times, is_cut) in
            [("a", 490_000, false), ("a", 600_000, true), ("\u{1}", 100_000, true)]
        {
            let details = Details::from_html(text.repeat(times).into());
            let event = Event::new("t".into(), Arc::new(Body { details, ..sample::body() }));
            let request = sent_event("pagerduty", json!({}), &section, event);
            assert!(request.len() < 512_000, "{text:?} {times}");
            assert_eq!(request.contains('…'), is_cut, "{text:?} {times}");
        }
    }
}
