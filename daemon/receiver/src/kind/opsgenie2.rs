//! `opsgenie2`: an alert through version 2 of the Opsgenie API. A recovery adds a note or closes
//! the alert.

use alert::Level;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use serde_json::{Value, json};
use tick::{ArgType, Signature};

use crate::parameter::{flag, option, texts};
use crate::sample::{Sets, sample};
use crate::{
    ConfigSection, Context, Form, HandlerKind, HandlerRequest, Http, Script, fit, fit_key, request,
};

pub(super) static OPSGENIE2: HandlerKind = HandlerKind {
    script: Some(Script::plain("opsGenie2", "OpsGenie2Handler")),
    options: &[
        texts("teams-list", "teams"),
        texts("recipients-list", "recipients"),
        option("recovery_action", Form::Text)
            .called(Signature::method("recoveryAction", &[ArgType::String])),
        flag("details", "details"),
    ],
    section: Some(ConfigSection {
        keys: keys! {
            [ENABLED, GLOBAL]
            /// API endpoint.
            "url" = Text("https://api.opsgenie.com/v2/alerts"), RequiredUrl("url cannot be empty");
            /// Action on recovery: notes or close.
            "recovery_action" = Text("notes"), Required("recovery_action cannot be empty");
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
    ..HandlerKind::sender("opsgenie2", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let id = &*c.body().id;
    let message = &*c.body().message;
    // Limits: docs.opsgenie.com/docs/alert-api
    let alias = URL_SAFE.encode(id);
    let alias = fit_key(&alias, 512);
    let url = c.section.text("url").trim_end_matches('/');
    let http = if c.body().level == Level::Ok {
        let action = c.text("recovery_action");
        let url = format!("{url}/{alias}/{action}?identifierType=alias");
        Http::json("OpsGenie", &url, &json!({"note": fit(message, 25_000)}))
    } else {
        Http::json("OpsGenie", url, &alert(c, &alias, id, message))
    };
    let http = http.header("Authorization", &format!("GenieKey {}", c.section.text("api-key")));
    Ok(Http { refusal, ..http }.into())
}

fn alert(c: &Context<'_>, alias: &str, id: &str, message: &str) -> Value {
    let data = &c.body().data;
    let priority = c.by_level(["P5", "P5", "P3", "P1"]);
    let mut details = json!({
        "Level": c.body().level.name(),
        "Monitoring Tool": "Kapacitor",
        "Kapacitor Task Name": &*data.name,
    });
    for (key, tag) in c.body().rows().iter().flat_map(|row| row.tags.iter()) {
        details[&**key] = Value::from(&**tag);
    }
    let teams = c.texts_or("teams-list", "teams").into_iter();
    let users = c.texts_or("recipients-list", "recipients").into_iter();
    let responders = teams
        .map(|name| json!({"type": "team", "name": name}))
        .chain(users.map(|name| json!({"type": "user", "username": name})));
    let description =
        if c.flag("details") { c.body().details().to_string() } else { c.result_text() };
    let title = fit(message, 130);
    json!({
        "message": title,
        "alias": alias,
        "description": fit(&description, 15_000),
        "responders": responders.collect::<Vec<_>>(),
        "details": details,
        "entity": fit(id, 512),
        "priority": priority,
        "note": if title == message { "".into() } else { fit(message, 25_000) },
    })
}

fn refusal(service: &str, status: u16, body: &str) -> String {
    let answer: Value = serde_json::from_str(body).unwrap_or_default();
    match answer["message"].as_str() {
        Some(text) => format!("opsgenie error: {text}"),
        None => request::refusal(service, status, body),
    }
}
