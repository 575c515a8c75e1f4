//! `discord`: posts an embed to a Discord channel through a webhook.

use serde_json::json;

use crate::context::optional::without_empty;
use crate::layout::escape_markdown;
use crate::parameter::{template, text};
use crate::service_test::{Sets, empty, sample};
use crate::{
    ConfigSection, Context, HandlerKind, HandlerRequest, Http, Layout, Markup, Rate, RequestLimits,
    Script, Syntax, fit,
};

pub(super) static DISCORD: HandlerKind = HandlerKind {
    script: Some(Script::plain("discord", "DiscordHandler")),
    options: &[
        text("workspace", "workspace").destination(),
        text("username", "username").rendered(),
        text("avatar-url", "avatarURL").rendered(),
        template("embed-title", "embedTitle"),
    ],
    section: Some(ConfigSection {
        may_be_table: true,
        keys: keys! {
            [ENABLED, GLOBAL, STATE_CHANGES_ONLY, SSL_CA, SSL_CERT, SSL_KEY, INSECURE_SKIP_VERIFY]
            /// Use this entry when a handler doesn't select one. Only one enabled entry can be the
            /// default.
            "default" = Bool(true);
            /// Name of this entry, used in scripts and handlers.
            "workspace" = Text("");
            /// Webhook URL.
            "url" = Secret(""), RequiredUrl("Must specify the Discord channel webhook URL");
            /// Add the event time to the message.
            "timestamp" = Bool(false);
            /// Sender name.
            "username" = Text("");
            /// URL of the sender's avatar.
            "avatar-url" = Text("");
            /// Default embed title.
            "embed-title" = Text("");
        },
        ..ConfigSection::list("discord", "workspace", "Alerts to Discord.")
    }),
    test: &[
        empty("workspace", "workspace"),
        sample("message", "test discord message", Sets::Message),
        sample("level", "INFO", Sets::Level),
        sample("username", "Kapacitor", Sets::Option("username")),
        sample("avatar-url", AVATAR, Sets::Option("avatar-url")),
        sample("embed-title", "Kapacitor Alert", Sets::Option("embed-title")),
        sample("time-val", "1970-01-01T00:00:01Z", Sets::Nothing),
    ],
    // github.com/discord/discord-api-docs/issues/367
    limits: Some(RequestLimits::with_rates(
        &["url"],
        &[Rate::per_seconds(5, 2), Rate::per_seconds(30, 60)],
    )),
    ..HandlerKind::sender("discord", render)
};

/// The original's avatar for service tests.
const AVATAR: &str =
    "https://influxdata.github.io/branding/img/downloads/influxdata-logo--symbol--pool-alpha.png";

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let color = c.by_level([0x7A_65F2, 0x7A_65F2, 0xF4_8D38, 0xF9_5F53]);
    let time = if c.section.flag("timestamp") { c.body().time.to_string() } else { String::new() };
    let title = c.rendered("embed-title")?;
    // discord.com/developers/docs/resources/message#embed-object-embed-limits
    let mut embed = json!({
        "color": color,
        "title": fit(&title, 256),
        "description": fit(&c.nonempty_markup(Syntax::Markdown), 4096),
        "timestamp": time,
    });
    if let Some(layout) = Layout::from_context(c) {
        if title.is_empty() {
            embed["title"] = fit(&escape_markdown(&layout.title), 256).into();
            embed["description"] = layout.body(&Markup::MARKDOWN, 4096).into();
        } else {
            embed["description"] = layout.whole(&Markup::MARKDOWN, 4096).into();
        }
    }
    let body = without_empty(json!({
        "username": username(c.text("username")),
        "avatar_url": avatar(c.text("avatar-url")),
        "embeds": [without_empty(embed)],
    }));
    Ok(Http::json("Discord", &waiting(c.section.text("url")), &body).into())
}

/// Discord rejects the whole message for a name that it reserves, so the webhook's own is used.
fn username(name: &str) -> Option<String> {
    let name = fit(name.trim(), 80);
    let lower = name.to_lowercase();
    let is_reserved = ["discord", "clyde"].iter().any(|word| lower.contains(word))
        || ["everyone", "here"].contains(&&*lower);
    (!is_reserved).then(|| name.into_owned())
}

/// The same goes for an avatar that is not a URL of at most 2048 characters.
fn avatar(url: &str) -> Option<String> {
    let url = url.trim().replace(' ', "%20");
    let is_url = url.starts_with("http://") || url.starts_with("https://");
    (is_url && url.len() <= 2048).then_some(url)
}

/// Without `wait`, Discord responds before it saves the message, and does not report a failure to
/// do so.
fn waiting(url: &str) -> String {
    let url = url.trim();
    if !url.contains("/webhooks/") || url.contains("wait=") {
        return url.to_owned();
    }
    let separator = if url.contains('?') { '&' } else { '?' };
    format!("{url}{separator}wait=true")
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use crate::tests::sent;

    #[test]
    fn a_name_or_an_avatar_that_discord_rejects_is_left_out() {
        let section = json!({"enabled": true, "default": true, "url": "http://d"});
        for (option, value, is_sent) in [
            ("username", "Stratosphere", true),
            ("username", "My Discord bot", false),
            ("username", "here", false),
            ("avatar-url", "https://a/b.png", true),
            ("avatar-url", "b.png", false),
        ] {
            let request = sent("discord", json!({option: value}), &section, Level::Critical);
            assert_eq!(request.contains(value), is_sent, "{request}");
        }
    }

    #[test]
    fn a_webhook_is_asked_to_confirm_the_message() {
        for (path, expect) in [
            ("api/webhooks/1/t", "api/webhooks/1/t?wait=true"),
            ("api/v10/webhooks/1/t\n", "api/v10/webhooks/1/t?wait=true"),
            ("api/webhooks/1/t?thread_id=2", "api/webhooks/1/t?thread_id=2&wait=true"),
            ("api/webhooks/1/t?wait=false", "api/webhooks/1/t?wait=false"),
            ("relay", "relay"),
        ] {
            let url = format!("http://d/{path}");
            let section = json!({"enabled": true, "default": true, "url": url});
            let request = sent("discord", json!({}), &section, Level::Critical);
            assert!(request.starts_with(&format!("http://d/{expect}\n")), "{request}");
        }
    }
}
