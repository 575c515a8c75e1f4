//! `telegram`: sends a message to a Telegram chat through a bot.

use serde_json::{Value, json};

use crate::parameter::{flag, int, template, text};
use crate::service_test::{Sets, empty, sample};
use crate::{
    ConfigSection, Context, HandlerKind, HandlerRequest, Http, Layout, Markup, Rate, RequestLimits,
    Script, Syntax, fit, request,
};

pub(super) static TELEGRAM: HandlerKind = HandlerKind {
    script: Some(Script::plain("telegram", "TelegramHandler")),
    options: &[
        template("chat-id", "chatId").destination(),
        int("message-thread-id", "messageThreadId").destination(),
        text("parse-mode", "parseMode"),
        flag("disable-web-page-preview", "disableWebPagePreview"),
        flag("disable-notification", "disableNotification"),
    ],
    section: Some(ConfigSection::table("telegram", "Alerts to Telegram.").with(keys! {
        [ENABLED, GLOBAL, STATE_CHANGES_ONLY]
        /// API endpoint.
        "url" = Text("https://api.telegram.org/bot"), RequiredUrl("must specify url");
        /// Bot token.
        "token" = Secret(""), Required("must specify token");
        /// Default chat.
        "chat-id" = Text("");
        /// Message format: Markdown, MarkdownV2 or HTML. If empty, messages are plain text.
        "parse-mode" = Text("");
        /// Disable link previews.
        "disable-web-page-preview" = Bool(false);
        /// Send messages silently.
        "disable-notification" = Bool(false);
    })),
    test: &[
        empty("chat-id", "chat-id"),
        empty("parse-mode", "parse-mode"),
        sample("message", "test telegram message", Sets::Message),
        sample("disable-web-page-preview", "false", Sets::Option("disable-web-page-preview")),
        sample("disable-notification", "false", Sets::Option("disable-notification")),
    ],
    // One message per second and chat, with short bursts, and 20 per minute in a group:
    // core.telegram.org/bots/faq
    limits: Some(RequestLimits::with_rates(
        &["chat-id"],
        &[Rate::per_seconds(5, 5), Rate::per_seconds(20, 60)],
    )),
    check_new: |options| parse_mode(options.text("parse-mode")).map(drop),
    ..HandlerKind::sender("telegram", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    // core.telegram.org/bots/api#sendmessage
    let message = c.nonempty_message();
    let mut body = json!({"chat_id": c.rendered("chat-id")?, "text": fit(&message, 4096)});
    for (option, member) in [
        ("disable-web-page-preview", "disable_web_page_preview"),
        ("disable-notification", "disable_notification"),
    ] {
        if c.flag(option) {
            body[member] = true.into();
        }
    }
    if c.options.int("message-thread-id") != 0 {
        body["message_thread_id"] = c.options.int("message-thread-id").into();
    }
    let url = format!("{}{}/sendMessage", c.section.text("url"), c.section.text("token"));
    let plain = Http { refusal, ..Http::json("Telegram", &url, &body) };
    // A mode from the section or from a stored handler may be unknown. That must not cost the alert.
    let mode = parse_mode(c.text("parse-mode")).unwrap_or_default();
    // Only a handler's own template can be written for its `parse-mode`.
    let has_own_message = c.event.group.as_ref().is_some_and(|group| group.has_own_message);
    match (mode, Layout::from_context(c)) {
        (_, Some(layout)) if mode.is_none() || !has_own_message => {
            body["text"] = layout.whole(&Markup::HTML, 4096).into();
            body["parse_mode"] = "HTML".into();
        }
        (None, _) => return Ok(plain.into()),
        (Some((name, syntax)), _) => {
            body["text"] = fit(&c.nonempty_markup(syntax), 4096).into();
            body["parse_mode"] = name.into();
        }
    }
    // A name such as `web_1` is invalid Markdown. Fall back to plain text rather than lose the
    // alert.
    let instead = Some(("can't parse entities", Box::new(plain)));
    Ok(Http { refusal, instead, ..Http::json("Telegram", &url, &body) }.into())
}

/// Returns Telegram's spelling of a mode in any case, and its syntax. `None` means plain text.
fn parse_mode(mode: &str) -> Result<Option<(&'static str, Syntax)>, String> {
    let modes = [
        ("Markdown", Syntax::TelegramMarkdown),
        ("MarkdownV2", Syntax::TelegramMarkdownV2),
        ("HTML", Syntax::Html),
    ];
    match modes.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(mode.trim())) {
        None if !mode.trim().is_empty() => {
            Err(format!("invalid parse-mode {mode:?}: use Markdown, MarkdownV2 or HTML"))
        }
        found => Ok(found),
    }
}

fn refusal(service: &str, status: u16, body: &str) -> String {
    let answer: Value = serde_json::from_str(body).unwrap_or_default();
    let Some(text) = answer["description"].as_str() else {
        return request::refusal(service, status, body);
    };
    // A group gets another id when it becomes a supergroup.
    let new_id = answer["parameters"]["migrate_to_chat_id"].as_i64();
    let remedy = new_id.map_or_default(|id| format!("; set chat-id to {id}"));
    format!("sendMessage error ({}) description: {text}{remedy}", answer["error_code"])
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use crate::tests::sent;

    #[test]
    fn chat_and_mode_come_from_the_handler_or_the_section() {
        let section =
            json!({"enabled": true, "url": "http://t/bot", "token": "1:a", "chat-id": "-7"});
        let sent = |options| sent("telegram", options, &section, Level::Ok);
        let head = "http://t/bot1:a/sendMessage\nContent-Type: application/json\n";
        assert_eq!(
            sent(json!({})),
            format!("{head}{{\"chat_id\":\"-7\",\"text\":\"kiln:bay=a is OK\"}}")
        );
        assert_eq!(
            sent(json!({"chat-id": "@x", "parse-mode": "HTML", "disable-notification": true})),
            format!(
                "{head}{{\"chat_id\":\"@x\",\"text\":\"kiln:bay=a is OK\",\"disable_notification\":true,\
                 \"parse_mode\":\"HTML\"}}\n\
                 can't parse entities: {{\"chat_id\":\"@x\",\"text\":\"kiln:bay=a is OK\",\"disable_notification\":true}}"
            )
        );
        assert_eq!(sent(json!({"parse-mode": "html"})), sent(json!({"parse-mode": "HTML"})));
        assert_eq!(sent(json!({"parse-mode": "Wiki"})), sent(json!({})));
        assert!(sent(json!({"message-thread-id": 7})).ends_with(r#","message_thread_id":7}"#));
    }

    #[test]
    fn the_error_names_the_new_id_of_a_group() {
        let body = r#"{"ok":false,"error_code":400,"description":"upgraded","parameters":{"migrate_to_chat_id":-1007}}"#;
        let expect = "sendMessage error (400) description: upgraded; set chat-id to -1007";
        assert_eq!(super::refusal("Telegram", 400, body), expect);
    }
}
