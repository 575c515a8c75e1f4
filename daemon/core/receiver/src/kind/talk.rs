//! `talk`: posts a message to Talk through a webhook.

use serde_json::json;

use crate::context::optional::without_empty;
use crate::service_test::{Sets, sample};
use crate::{ConfigSection, Context, HandlerKind, HandlerRequest, Http, Script};

pub(super) static TALK: HandlerKind = HandlerKind {
    script: Some(Script::plain("talk", "TalkHandler")),
    section: Some(ConfigSection::table("talk", "Alerts to Talk.").with(keys! {
        [ENABLED]
        /// Webhook URL.
        "url" = Secret(""), RequiredUrl("must specify url");
        /// Sender name.
        "author_name" = Text("");
    })),
    test: &[
        sample("title", "testTitle", Sets::Id),
        sample("text", "test talk text", Sets::Message),
    ],
    ..HandlerKind::sender("talk", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let body = json!({
        "title": &*c.body().id,
        "text": c.nonempty_message(),
        "authorName": c.section.text("author_name"),
    });
    Ok(Http::json("Talk", c.section.text("url"), &without_empty(body)).into())
}
