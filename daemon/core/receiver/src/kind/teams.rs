//! `teams`: posts a card to a Microsoft Teams channel. Workflows URLs accept only adaptive cards;
//! the older connectors accept message cards.

use serde_json::{Value, json};

use crate::layout::escape_markdown;
use crate::parameter::text;
use crate::service_test::{Sets, empty, sample};
use crate::{
    ConfigSection, Context, HandlerKind, HandlerRequest, Http, Layout, Markup, Rate, Rejection,
    RequestLimits, Script, Syntax, fit, head,
};

pub(super) static TEAMS: HandlerKind = HandlerKind {
    script: Some(Script::plain("teams", "TeamsHandler")),
    options: &[text("channel-url", "channelURL").destination()],
    check: |options| options.check_url("channel-url"),
    section: Some(ConfigSection {
        keys: keys! {
            [ENABLED, GLOBAL, STATE_CHANGES_ONLY]
            /// Webhook URL of the default channel.
            "channel-url" = Secret(""), RequiredUrl("must specify Teams channel webhook URL");
        },
        ..ConfigSection::table("teams", "Alerts to Microsoft Teams.")
    }),
    test: &[
        empty("channel_url", "channel-url"),
        sample("alert_topic", "test kapacitor alert topic", Sets::Nothing),
        sample("alert_id", "foo/bar/bat", Sets::Id),
        sample("message", "test teams message", Sets::Message),
        sample("level", "CRITICAL", Sets::Level),
    ],
    // learn.microsoft.com/microsoftteams/platform/webhooks-and-connectors/how-to/add-incoming-webhook
    limits: Some(RequestLimits::with_rates(&["channel-url"], &[Rate::per_seconds(4, 1)])),
    ..HandlerKind::sender("teams", render)
};

/// Maximum length of the text. This keeps the whole message below 28 KB in any encoding:
/// learn.microsoft.com/microsoftteams/limits-specifications-teams.
const TEXT: usize = 6000;

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let url = c.text("channel-url");
    let (title, text) = match Layout::from_context(c) {
        // Teams joins lines unless an empty line separates them.
        Some(layout) => (
            escape_markdown(&layout.title),
            layout.body(&Markup { line_break: "\n\n", ..Markup::MARKDOWN }, TEXT),
        ),
        None => (
            format!("{}: [{}]", c.body().level, escape_markdown(&fit(&c.body().id, 500))),
            fit(&c.nonempty_markup(Syntax::Markdown), TEXT).into_owned(),
        ),
    };
    // The hosts of Workflows differ by cloud, and keep changing.
    let body = if url.contains("/workflows/") {
        adaptive(c, &title, &text)
    } else {
        message_card(c, &title, &text)
    };
    Ok(Http { check: Some(check), ..Http::json("Teams", url, &body) }.into())
}

/// A connector responds with 200, and names the real status in a sentence.
fn check(body: &str) -> Option<Rejection> {
    let status = body.split_once("returned HTTP error ").map(|(_, rest)| rest);
    let is_failure = status.is_some() || body.starts_with("Webhook message delivery failed");
    let is_permanent = status.is_some_and(|code| code.starts_with('4') && !code.starts_with("429"));
    is_failure.then(|| Rejection { text: body.trim().to_owned(), is_temporary: !is_permanent })
}

fn message_card(c: &Context<'_>, title: &str, text: &str) -> Value {
    let color = c.by_level(["34CC25", "34CC25", "FFA533", "CC4A31"]);
    // Notifications show the summary in place of the card.
    let summary = if c.event.group.is_some() {
        title.to_owned()
    } else {
        let whole = format!("{title} - {}", c.marked_up_message(Syntax::Markdown));
        format!("{}...", head(&whole, 70))
    };
    json!({
        "@type": "MessageCard",
        "@context": "http://schema.org/extensions",
        "title": title,
        "text": text,
        "summary": summary,
        "themeColor": color,
    })
}

fn adaptive(c: &Context<'_>, title: &str, text: &str) -> Value {
    let color = c.by_level(["good", "good", "warning", "attention"]);
    let heading = json!({"type": "TextBlock", "text": title, "weight": "bolder", "color": color, "wrap": true});
    let text = json!({"type": "TextBlock", "text": text, "wrap": true});
    let card = json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.4",
        "body": [heading, text],
    });
    let attachment =
        json!({"contentType": "application/vnd.microsoft.card.adaptive", "content": card});
    json!({"type": "message", "attachments": [attachment]})
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::{Value, json};

    use crate::tests::sent;

    #[test]
    fn the_address_decides_which_card_is_sent() {
        let section = json!({"enabled": true, "channel-url": "http://old.example/x"});
        for (options, kind) in [
            (json!({}), "MessageCard"),
            (json!({"channel-url": "https://p.westus.logic.azure.com:443/workflows/1"}), "message"),
            (json!({"channel-url": "https://a.flow.microsoft.us/x/workflows/1"}), "message"),
        ] {
            let sent = sent("teams", options, &section, Level::Critical);
            let body: Value =
                serde_json::from_str(sent.lines().last().expect("a body")).expect("JSON");
            assert!([&body["type"], &body["@type"]].contains(&&json!(kind)), "{body}");
        }
    }
}
