//! `opsgenie`: sends alerts to the Opsgenie v1 API, which has been shut down. Use `opsgenie2`.

use alert::Level;
use serde_json::json;

use crate::context::optional::without_empty;
use crate::parameter::texts;
use crate::service_test::{Sets, sample};
use crate::{ConfigSection, Context, HandlerKind, HandlerRequest, Http, Script};

pub(super) static OPSGENIE: HandlerKind = HandlerKind {
    script: Some(Script::plain("opsGenie", "OpsGenieHandler")),
    options: &[
        texts("teams-list", "teams").rendered(),
        texts("recipients-list", "recipients").rendered(),
    ],
    section: Some(ConfigSection {
        keys: keys! {
            [ENABLED, GLOBAL]
            /// API endpoint.
            "url" = Text("https://api.opsgenie.com/v1/json/alert"), RequiredUrl("url cannot be empty");
            /// API endpoint for recoveries.
            "recovery_url" = Text("https://api.opsgenie.com/v1/json/alert/note"),
                RequiredUrl("recovery_url cannot be empty");
            /// API key.
            "api-key" = Secret(""), Required("api-key cannot be empty");
            /// Default teams.
            "teams" = List(&[]);
            /// Default recipients.
            "recipients" = List(&[]);
        },
        ..ConfigSection::table("opsgenie", "Alerts to Opsgenie (API v1).")
    }),
    test: &[
        sample("teams", "null", Sets::Option("teams-list")),
        sample("recipients", "null", Sets::Option("recipients-list")),
        sample("message-type", "CRITICAL", Sets::Level),
        sample("message", "test opsgenie message", Sets::Message),
        sample("entity-id", "testEntityID", Sets::Id),
    ],
    ..HandlerKind::sender("opsgenie", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let id = &*c.body().id;
    let message = &*c.nonempty_message();
    let (url, level, note) = match c.body().level {
        Level::Ok => ("recovery_url", "RECOVERY", message),
        level => ("url", level.name(), ""),
    };
    let body = json!({
        "apiKey": c.section.text("api-key"),
        "message": message,
        "entity": id,
        "alias": c.body().incident_key(),
        "note": note,
        "monitoring_tool": "kapacitor",
        "details": {"Level": level, "Monitoring Tool": "Kapacitor"},
        "description": c.result_text(),
        "teams": c.texts_or("teams-list", "teams"),
        "recipients": c.texts_or("recipients-list", "recipients"),
    });
    let url = format!("{}/", c.section.text(url).trim_end_matches('/'));
    Ok(Http::json("OpsGenie", &url, &without_empty(body)).into())
}
