//! `pushover`: a push notification.

use crate::parameter::text;
use crate::sample::{Sets, empty, sample};
use crate::{ConfigSection, Context, HandlerKind, HandlerRequest, Http, Script, fit};

pub(super) static PUSHOVER: HandlerKind = HandlerKind {
    script: Some(Script::plain("pushover", "PushoverHandler")),
    options: &[
        text("user-key", "userKey"),
        text("device", "device"),
        text("title", "title"),
        text("url", "uRL"),
        text("url-title", "uRLTitle"),
        text("sound", "sound"),
    ],
    section: Some(ConfigSection::table("pushover", "Alerts to Pushover.").with(keys! {
        [ENABLED]
        /// Application token.
        "token" = Secret(""), Required("must specify token");
        /// Default user or group key.
        "user-key" = Secret(""), Required("must specify user key");
        /// API endpoint.
        "url" = Text("https://api.pushover.net/1/messages.json"), RequiredUrl("must specify url");
    })),
    test: &[
        empty("user-key", "user-key"),
        sample("message", "test pushover message", Sets::Message),
        empty("device", "device"),
        empty("title", "title"),
        empty("url", "url"),
        empty("url-title", "url-title"),
        empty("sound", "sound"),
        sample("level", "CRITICAL", Sets::Level),
    ],
    ..HandlerKind::sender("pushover", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let priority = c.by_level(["-2", "-1", "0", "1"]);
    let message = fit(&c.body().message, 1024); // pushover.net/api#limits
    // The handler's `url` is a link in the message; the section's `url` is the API endpoint.
    let mut fields = vec![
        ("token", c.section.text("token")),
        ("user", c.text("user-key")),
        ("message", &message),
        ("priority", priority),
    ];
    let more = [
        ("device", c.options.text("device")),
        ("title", c.options.text("title")),
        ("url", c.options.text("url")),
        ("url_title", c.options.text("url-title")),
        ("sound", c.options.text("sound")),
    ];
    fields.extend(more.into_iter().filter(|(_, text)| !text.is_empty()));
    Ok(Http::form("Pushover", c.section.text("url"), &fields).into())
}
