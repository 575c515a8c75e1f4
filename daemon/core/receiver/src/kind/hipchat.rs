//! `hipchat`: posts a message to a HipChat room. The service was discontinued, but self-hosted
//! servers may still exist.

use serde_json::json;

use crate::parameter::text;
use crate::service_test::{Sets, empty, sample};
use crate::{ConfigSection, Context, HandlerKind, HandlerRequest, Http, Script, Syntax};

pub(super) static HIPCHAT: HandlerKind = HandlerKind {
    script: Some(Script::plain("hipChat", "HipChatHandler")),
    options: &[text("room", "room").destination(), text("token", "token")],
    section: Some(ConfigSection::table("hipchat", "Alerts to HipChat.").with(keys! {
        [ENABLED, GLOBAL, STATE_CHANGES_ONLY]
        /// API endpoint.
        "url" = Text(""), RequiredUrl("must specify url");
        /// Authentication token.
        "token" = Secret("");
        /// Default room.
        "room" = Text("");
    })),
    test: &[
        empty("room", "room"),
        sample("message", "test hipchat message", Sets::Message),
        sample("level", "CRITICAL", Sets::Level),
    ],
    ..HandlerKind::sender("hipchat", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let color = c.by_level(["green", "green", "yellow", "red"]);
    // The default format of a notification is HTML.
    let message = c.nonempty_markup(Syntax::Html);
    let body = json!({"from": "kapacitor", "color": color, "message": message, "notify": true});
    let url = c.section.text("url").trim_end_matches('/');
    let url = format!("{url}/{}/notification?auth_token={}", c.text("room"), c.text("token"));
    Ok(Http::json("HipChat", &url, &body).into())
}
