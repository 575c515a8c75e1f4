//! `pushover`: sends a push notification through Pushover.

use serde_json::Value;

use crate::context::optional::is_blank;
use crate::parameter::text;
use crate::service_test::{Sets, empty, sample};
use crate::{
    ConfigSection, Context, HandlerKind, HandlerRequest, Http, Rejection, RequestLimits, Script,
    fit,
};

pub(super) static PUSHOVER: HandlerKind = HandlerKind {
    script: Some(Script::plain("pushover", "PushoverHandler")),
    options: &[
        text("user-key", "userKey").destination(),
        text("device", "device").destination().rendered(),
        text("title", "title").rendered(),
        text("url", "uRL").rendered(),
        text("url-title", "uRLTitle").rendered(),
        text("sound", "sound").rendered(),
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
    // pushover.net/api#friendly
    limits: Some(RequestLimits {
        scope: &[],
        concurrent: 2,
        rates: &[],
        pause_after_failure: std::time::Duration::from_secs(5),
    }),
    ..HandlerKind::sender("pushover", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let priority = c.by_level(["-2", "-1", "0", "1"]);
    // pushover.net/api#limits
    let message = c.nonempty_message();
    let message = fit(&message, 1024);
    let title = fit(c.options.text("title"), 250);
    let link_title = fit(c.options.text("url-title"), 100);
    // A truncated link would lead nowhere, so it is left out.
    let link = c.options.text("url");
    let link = if link.chars().count() > 512 { "" } else { link };
    // The handler's `url` is a link in the message; the section's `url` is the API endpoint.
    let mut fields = vec![
        ("token", c.section.text("token")),
        ("user", c.text("user-key")),
        ("message", &message),
        ("priority", priority),
    ];
    let more = [
        ("device", c.options.text("device")),
        ("title", &*title),
        ("url", link),
        ("url_title", &*link_title),
        ("sound", c.options.text("sound")),
    ];
    fields.extend(more.into_iter().filter(|(_, text)| !is_blank(text)));
    let http = Http::form("Pushover", c.section.text("url"), &fields);
    Ok(Http { check: Some(check), ..http }.into())
}

/// Pushover has queued a message only if `status` is 1.
fn check(body: &str) -> Option<Rejection> {
    let response: Value = serde_json::from_str(body).ok()?;
    let why = response["errors"][0].as_str().unwrap_or("no reason given");
    (response["status"].as_i64()? != 1).then(|| Rejection {
        text: format!("Pushover did not accept the message: {why}"),
        is_temporary: false,
    })
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use crate::tests::sent;

    #[test]
    fn long_titles_are_cut_and_a_long_link_is_left_out() {
        let section = json!({"enabled": true, "url": "http://p", "token": "t", "user-key": "u"});
        for (option, length, field, expect) in [
            ("title", 251, "title", Some(250)),
            ("url-title", 101, "url_title", Some(100)),
            ("url", 512, "url", Some(512)),
            ("url", 513, "url", None),
        ] {
            let options = json!({ option: "é".repeat(length) });
            let request = sent("pushover", options, &section, Level::Critical);
            let form = request.lines().last().expect("a body");
            let found = form_urlencoded::parse(form.as_bytes()).find(|(name, _)| *name == field);
            assert_eq!(found.map(|(_, text)| text.chars().count()), expect, "{option} {length}");
        }
    }

    #[test]
    fn a_status_other_than_1_is_a_failure() {
        for (body, expect) in [
            ("", None),
            (r#"{"status":1,"request":"r"}"#, None),
            (r#"{"status":0,"errors":["no"]}"#, Some("Pushover did not accept the message: no")),
        ] {
            assert_eq!(
                super::check(body).map(|rejection| rejection.text).as_deref(),
                expect,
                "{body}"
            );
        }
    }
}
