//! `slack`: posts a message to a Slack channel through an incoming webhook.

use alert::escape_html;
use serde_json::{Value, json};

use crate::context::optional::without_empty;
use crate::parameter::{option, template, text};
use crate::service_test::{Sets, empty, sample};
use crate::{
    ConfigSection, Context, Form, HandlerKind, HandlerRequest, Http, Layout, Markup, Rate,
    Rejection, RequestLimits, Script, Syntax, fit,
};

pub(super) static SLACK: HandlerKind = HandlerKind {
    script: Some(Script::plain("slack", "SlackHandler")),
    options: &[
        text("workspace", "workspace").destination(),
        template("channel", "channel").destination(),
        text("username", "username").rendered(),
        text("icon-emoji", "iconEmoji").rendered(),
        option("url", Form::Text).destination(),
        option("token", Form::Text),
    ],
    replaces_section: Some("url"),
    check: |options| options.check_url("url"),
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
            "url" = Secret(""), RequiredUrl("must specify url");
            /// Authentication token.
            "token" = Secret("");
            /// Default channel.
            "channel" = Text("");
            /// Sender name.
            "username" = Text("kapacitor");
            /// Emoji to use as the sender's avatar.
            "icon-emoji" = Text("");
        },
        ..ConfigSection::list("slack", "workspace", "Alerts to Slack.")
    }),
    test: &[
        empty("workspace", "workspace"),
        empty("channel", "channel"),
        sample("message", "test slack message", Sets::Message),
        sample("level", "CRITICAL", Sets::Level),
        empty("username", "username"),
        empty("icon-emoji", "icon-emoji"),
    ],
    // One message per second and channel, with short bursts:
    // docs.slack.dev/apis/web-api/rate-limits
    limits: Some(RequestLimits::with_rates(
        &["url", "token", "channel"],
        &[Rate::per_seconds(10, 10)],
    )),
    ..HandlerKind::sender("slack", render)
};

/// api.slack.com/reference/surfaces/formatting
const MRKDWN: Markup = Markup {
    bold: |text| format!("*{text}*"),
    link: |text, url| format!("<{}|{text}>", escape_html(url)),
    ..Markup::HTML
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    // api.slack.com/changelog/2018-04-truncating-really-long-messages
    let message = fit(&c.nonempty_markup(Syntax::Slack), 40_000).into_owned();
    let color = c.by_level(["good", "good", "warning", "danger"]);
    let (text, attachment) = match Layout::from_context(c) {
        // Notifications show `text`, so the attachment needs no `fallback` that repeats it.
        Some(layout) => (
            (MRKDWN.bold)(&escape_html(&layout.title)),
            json!({"color": color, "text": layout.body(&MRKDWN, 7_000), "mrkdwn_in": ["text"]}),
        ),
        None => (
            String::new(),
            json!({"fallback": &message, "color": color, "text": &message, "mrkdwn_in": ["text"]}),
        ),
    };
    let body = json!({
        "channel": c.rendered("channel")?,
        "username": c.text("username"),
        "icon_emoji": c.text("icon-emoji"),
        "text": text,
        "attachments": [without_empty(attachment)],
    });
    let http = Http::json("Slack", c.text("url"), &without_empty(body)).bearer(c.text("token"));
    Ok(Http { check: Some(check), unavailable: UNAVAILABLE, ..http }.into())
}

/// The errors of `chat.postMessage` for which a webhook responds with 403, 404 or 410.
const UNAVAILABLE: &[&str] = &[
    "account_inactive",
    "channel_not_found",
    "invalid_auth",
    "is_archived",
    "missing_scope",
    "not_authed",
    "not_in_channel",
    "token_expired",
    "token_revoked",
];

/// Webhooks use the status, but `chat.postMessage` reports its errors with 200.
fn check(body: &str) -> Option<Rejection> {
    const TEMPORARY: [&str; 6] = [
        "ratelimited",
        "rate_limited",
        "internal_error",
        "fatal_error",
        "service_unavailable",
        "request_timeout",
    ];
    let response: Value = serde_json::from_str(body).ok()?;
    let error = response["error"].as_str().unwrap_or("no reason given");
    (response["ok"] == false).then(|| Rejection {
        text: format!("Slack did not post the message: {error}"),
        is_temporary: TEMPORARY.contains(&error),
    })
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use crate::tests::sent;

    #[test]
    fn a_handler_with_a_url_never_gets_the_token_of_the_section() {
        for enabled in [true, false] {
            let section =
                json!({"enabled": enabled, "default": true, "url": "http://s", "token": "t"});
            let request = sent("slack", json!({"url": "http://team"}), &section, Level::Ok);
            assert!(
                request.starts_with("http://team\n") && !request.contains("Bearer"),
                "{request}"
            );
        }
    }

    #[test]
    fn unset_options_come_from_the_section() {
        let section = json!({"enabled": true, "default": true, "url": "http://s", "token": "t", "channel": "#all", "username": "kap"});
        let body = |channel: &str, level: &str, color: &str| {
            format!(
                "http://s\nContent-Type: application/json\nAuthorization: Bearer t\n\
                 {{\"channel\":\"{channel}\",\"username\":\"kap\",\
                 \"attachments\":[{{\"fallback\":\"kiln:bay=a is {level}\",\"color\":\"{color}\",\
                 \"text\":\"kiln:bay=a is {level}\",\"mrkdwn_in\":[\"text\"]}}]}}"
            )
        };
        for (options, level, expected) in [
            (json!({}), Level::Critical, body("#all", "CRITICAL", "danger")),
            (json!({"channel": "#one"}), Level::Warning, body("#one", "WARNING", "warning")),
            (json!({}), Level::Ok, body("#all", "OK", "good")),
        ] {
            assert_eq!(sent("slack", options, &section, level), expected);
        }
    }
}
