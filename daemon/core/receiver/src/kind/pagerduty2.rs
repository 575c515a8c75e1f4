//! `pagerduty2`: creates PagerDuty incidents, using the Events API v2.

use serde_json::{Value, json};
use tick::{ArgType, Signature};

use crate::context::optional::{is_blank, without_empty};
use crate::layout::Page;
use crate::layout::annotations;
use crate::parameter::{FORWARD_ACKNOWLEDGEMENTS, option, text};
use crate::service_test::{Sets, sample};
use crate::{
    ConfigSection, Context, Form, HandlerKind, HandlerRequest, Http, Layout, Rate, RequestLimits,
    Script, fit, fit_key, request,
};

const S: ArgType = ArgType::String;
const LINKS: Form = Form::Records(&["href", "text"]);

/// Maximum number of tags in the details, and maximum characters of a name or a value.
const MAX_TAGS: usize = 50;
const MAX_TAG: usize = 200;

/// Maximum length of a link's address or text, which keeps the event below its limit.
const MAX_LINK: usize = 8_000;

/// Maximum length of a `dedup_key`.
const MAX_KEY: usize = 255;

pub(super) static PAGERDUTY2: HandlerKind = HandlerKind {
    script: Some(Script::plain("pagerDuty2", "PagerDuty2Handler")),
    options: &[
        text("routing-key", "routingKey").destination(),
        option("routing-key", Form::Text).called(Signature::method("serviceKey", &[S])),
        option("links", LINKS).called(Signature::variadic("link", &[S], S)),
        FORWARD_ACKNOWLEDGEMENTS,
    ],
    section: Some(ConfigSection {
        keys: keys! {
            [ENABLED, GLOBAL]
            /// API endpoint.
            "url" = Text("https://events.pagerduty.com/v2/enqueue"), RequiredUrl("url cannot be empty");
            /// Default routing key.
            "routing-key" = Secret("");
        },
        ..ConfigSection::table("pagerduty2", "Alerts to PagerDuty (API v2).")
    }),
    test: &[
        sample("alert_id", "testAlertID", Sets::Id),
        sample("description", "test pagerduty2 message", Sets::Message),
        sample("level", "CRITICAL", Sets::Level),
        sample(
            "event_data",
            r#"{"Name":"testPagerDuty2","TaskName":"","Category":"","Group":"","Tags":{},"Fields":{},"Recoverable":false,"Result":{"series":null}}"#,
            Sets::Nothing,
        ),
        sample("timestamp", "2014-11-12T11:45:26.371Z", Sets::Nothing),
        sample(
            "links",
            r#"[{"href":"https://example.com/a","text":"a"},{"href":"https://example.com/b","text":"b"}]"#,
            Sets::Option("links"),
        ),
    ],
    acknowledge: Some(acknowledge),
    // community.pagerduty.com/forum/t/monitoring-api-rate-limiting/3318
    limits: Some(RequestLimits::with_rates(&["routing-key"], &[Rate::per_seconds(120, 60)])),
    ..HandlerKind::sender("pagerduty2", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let data = &c.body().data;
    let action = c.by_level(["resolve", "trigger", "trigger", "trigger"]);
    let severity = c.by_level(["info", "info", "warning", "critical"]);
    let nanos = i128::from(c.body().time.0);
    let host = data.tags.get("host").filter(|host| !is_blank(host));
    let mut links = own_links(c)?;
    // An event is limited to 512 KB, so the rows of a very long window are omitted.
    let rows = if c.result_text().len() > 400_000 { Value::Null } else { c.result() };
    let mut details = json!({"result": rows});
    let mut summary = c.nonempty_message();
    if let Some(layout) = Layout::from_context(c) {
        let actions = layout.actions.iter();
        links.extend(actions.filter_map(|action| link(action.url.as_ref()?, &action.text)));
        add_details(&mut details, c, &layout);
        summary = layout.title.into();
    }
    // Limits: developer.pagerduty.com/docs/events-api-v2/trigger-events
    let body = json!({
        "routing_key": c.text("routing-key"),
        "event_action": action,
        "dedup_key": fit_key(&c.body().incident_key(), MAX_KEY),
        "payload": without_empty(json!({
            "summary": fit(&summary, 1024),
            "source": fit(host.map_or("unknown", |host| &**host), 255),
            "severity": severity,
            "timestamp": format!("{:.9}", jiff::Timestamp::from_nanosecond(nanos).unwrap_or_default()),
            "class": &*data.task,
            "custom_details": without_empty(details),
        })),
        "links": links,
        "client": "kapacitor",
        "client_url": Some(Page::client_url(c)).filter(|url| url.len() <= MAX_LINK),
    });
    Ok(post(c, &without_empty(body)))
}

/// The links in the handler's options.
fn own_links(c: &Context<'_>) -> Result<Vec<Value>, String> {
    let mut links = Vec::new();
    for given in c.options.get("links").and_then(Value::as_array).into_iter().flatten() {
        let render = |member: &str| c.render("link", given[member].as_str().unwrap_or_default());
        links.extend(link(&render("href")?, &render("text")?));
    }
    Ok(links)
}

/// `None` without an address, or if it is too long: a truncated one would lead nowhere.
fn link(href: &str, text: &str) -> Option<Value> {
    let text = if is_blank(text) { href } else { text };
    let is_usable = !is_blank(href) && href.len() <= MAX_LINK;
    is_usable.then(|| json!({"href": href, "text": fit(text, MAX_LINK)}))
}

fn acknowledge(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let body = json!({
        "routing_key": c.text("routing-key"),
        "event_action": "acknowledge",
        "dedup_key": fit_key(&c.body().incident_key(), MAX_KEY),
    });
    Ok(post(c, &body))
}

fn post(c: &Context<'_>, body: &Value) -> HandlerRequest {
    let http = Http::json("PagerDuty2", c.section.text("url"), body)
        .header("Accept", "application/vnd.pagerduty+json;version=2");
    Http { refusal, ..http }.into()
}

/// The details have all tags, also those that the title names: PagerDuty's rules can match them.
fn add_details(details: &mut Value, c: &Context<'_>, layout: &Layout) {
    for (name, value) in c.body().data.tags.iter().take(MAX_TAGS) {
        details[&*fit(name, MAX_TAG)] = fit(value, MAX_TAG).into();
    }
    for (name, text) in annotations(c.body()) {
        details[name] = text.into();
    }
    for (name, time) in &layout.times {
        details[*name] = time.as_str().into();
    }
    if let Some(text) = &layout.text {
        details["text"] = text.as_str().into();
    }
    if !layout.alerts.is_empty() {
        let more = (layout.more > 0).then(|| format!("and {} more", layout.more));
        let listed = layout.alerts.iter().map(|alert| alert.text.clone());
        details["other alerts"] = listed.chain(more).collect();
    }
}

fn refusal(service: &str, status: u16, body: &str) -> String {
    let answer: Value = serde_json::from_str(body).unwrap_or_default();
    let state = answer["status"].as_str();
    let message = answer["message"].as_str();
    let (Some(state), Some(message)) = (state, message) else {
        return request::refusal(service, status, body);
    };
    let errors = answer["errors"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let errors: Vec<&str> = errors.collect();
    format!("Status: {state}, Message: {message} Errors: [{}]", errors.join(" "))
}
