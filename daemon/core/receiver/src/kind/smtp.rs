//! `smtp` (`.email()` in scripts): sends an email with the alert message as the subject and the
//! alert details as the HTML body. With `notify`, it has the [`Layout`], as HTML and as plain text.

use alert::escape_html;
use template::{Mode, Template};
use tick::{ArgType, Signature};

use crate::layout::Link;
use crate::parameter::{option, templates, texts};
use crate::service_test::{Sets, sample};
use crate::{
    ConfigSection, Context, Form, HandlerKind, HandlerRequest, Http, Layout, Mail, MailLogin,
    Mailbox, Markup, Options, Script,
};

pub(super) static SMTP: HandlerKind = HandlerKind {
    script: Some(Script {
        method: Signature::variadic("email", &[], ArgType::String),
        arguments: &["to"],
        go_type: "EmailHandler",
    }),
    options: &[
        texts("to", "to").destination().rendered(),
        templates("to-templates", "toTemplates").destination(),
        // The original's name for `to-templates`.
        option("to-field", Form::Templates).destination(),
    ],
    section: Some(ConfigSection {
        check: check_server,
        keys: keys! {
            [ENABLED, GLOBAL, STATE_CHANGES_ONLY]
            /// SMTP server hostname.
            "host" = Text("localhost"), Required("host cannot be empty");
            /// SMTP server port.
            "port" = Int(25);
            /// Username.
            "username" = Text("");
            /// Password, or the client secret if oauth-token-url is set.
            "password" = Secret("");
            /// Token endpoint for OAuth 2 (XOAUTH2) authentication, using the client credentials
            /// grant. Microsoft 365 requires this.
            "oauth-token-url" = Text("");
            /// Client ID for oauth-token-url.
            "oauth-client-id" = Text("");
            /// Scopes for oauth-token-url, separated by spaces.
            "oauth-scope" = Text("");
            /// Do not verify the server's certificate.
            "no-verify" = Bool(false);
            /// Sender address.
            "from" = Text(""), Required("must provide a 'from' address");
            /// Default recipients.
            "to" = List(&[]);
            /// Default recipients, as templates.
            "toTemplates" = List(&[]);
            /// How long a connection stays open for further emails.
            "idle-timeout" = Duration("30s");
        },
        ..ConfigSection::table("smtp", "Alerts by email.")
    }),
    test: &[
        sample("to", "null", Sets::Option("to")),
        sample("subject", "test subject", Sets::Message),
        sample("body", "test body", Sets::Details),
    ],
    check: |options| {
        let lists = options.texts("to").into_iter();
        lists.filter(|list| !list.contains("{{")).try_for_each(check_stored_list)
    },
    check_new: check_recipients,
    ..HandlerKind::sender("smtp", render)
};

fn check_list(list: &str) -> Result<(), String> {
    match Mailbox::split(list).into_iter().find(|address| Mailbox::parse(address).is_err()) {
        Some(address) => Err(format!("invalid to email address: {address:?}")),
        None => Ok(()),
    }
}

/// Checks the recipients that don't depend on the event.
fn check_recipients(options: &Options) -> Result<(), String> {
    let lists = ["to", "to-templates", "to-field"].into_iter().flat_map(|name| options.texts(name));
    lists.filter(|list| !list.contains("{{")).try_for_each(check_list)
}

/// A stored list may have one invalid address among valid ones, which must keep getting their mail.
/// So it's enough that each part between commas looks like an address.
fn check_stored_list(list: &str) -> Result<(), String> {
    let mut is_quoted = false;
    let parts = list.split(move |c| {
        is_quoted ^= c == '"';
        c == ',' && !is_quoted
    });
    let looks_right = |part: &str| {
        part.split_once('@').is_some_and(|(user, host)| !user.is_empty() && !host.is_empty())
    };
    if parts.map(str::trim).all(|part| part.is_empty() || looks_right(part)) {
        return Ok(());
    }
    check_list(list)
}

fn check_server(element: &Options) -> Result<(), String> {
    if !(1..=65535).contains(&element.int("port")) {
        return Err(format!("invalid port {}", element.int("port")));
    }
    if element.duration("idle-timeout").0 <= 0 {
        return Err("idle timeout must be positive".to_owned());
    }
    if Mailbox::parse(element.text("from")).is_err() {
        return Err(format!("invalid from email address: {:?}", element.text("from")));
    }
    if !element.text("oauth-token-url").is_empty() {
        element.check_url("oauth-token-url")?;
        for key in ["username", "oauth-client-id", "password"] {
            element.need(key, &format!("oauth-token-url requires {key}"))?;
        }
    }
    element.texts("to").into_iter().try_for_each(check_stored_list)?;
    let parse = |text| Template::parse("toTemplates", text, Mode::Text).map(drop);
    element.texts("toTemplates").into_iter().try_for_each(parse)
}

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let mut to = recipients(c, c.options, &["to-templates", "to-field"])?;
    if to.is_empty() {
        to = recipients(c, c.section, &["toTemplates"])?;
    }
    if to.is_empty() {
        return Err("not sending email, no recipients defined".to_owned());
    }
    let server = c.section;
    let (subject, html, text) = match Layout::from_context(c) {
        Some(layout) => (layout.title.clone(), page(c, &layout), Some(plain_text(layout))),
        None => (c.body().message.to_string(), c.body().details().to_string(), None),
    };
    Ok(HandlerRequest::Mail(Mail {
        host: server.text("host").to_owned(),
        port: u16::try_from(server.int("port")).unwrap_or_default(),
        login: login(server),
        idle_timeout: server.duration("idle-timeout"),
        any_certificate: server.flag("no-verify"),
        from: server.text("from").to_owned(),
        to,
        subject,
        html,
        text,
    }))
}

fn login(server: &Options) -> Option<MailLogin> {
    let [user, password, url] =
        ["username", "password", "oauth-token-url"].map(|key| server.text(key));
    let fields = [
        ("client_id", server.text("oauth-client-id")),
        ("client_secret", password),
        ("scope", server.text("oauth-scope")),
    ];
    let token_request = (!url.is_empty()).then(|| Http::token_request(url, &fields));
    let login = MailLogin { user: user.to_owned(), password: password.to_owned(), token_request };
    (!user.is_empty()).then_some(login)
}

/// The plain text of a mail of a handler with `notify`. Each link has a line of its own.
fn plain_text(mut layout: Layout) -> String {
    let actions = std::mem::take(&mut layout.actions).into_iter();
    let links = actions.filter_map(|Link { text, url }| Some(format!("{text}: {}", url?)));
    let links = links.collect::<Vec<_>>().join("\n");
    format!("{}\n\n{links}", layout.whole(&Markup::PLAIN, usize::MAX)).trim_end().to_owned()
}

/// The mail of a handler with `notify`. Mail programs ignore style sheets, so each element has its
/// own style.
fn page(c: &Context<'_>, layout: &Layout) -> String {
    let color = c.by_level(["#2b7a3d", "#1864ab", "#9a5b00", "#c92a2a"]);
    let title = escape_html(&layout.title);
    let paragraph =
        |text: &str| format!(r#"<p style="white-space:pre-line">{}</p>"#, escape_html(text));
    let text = layout.text.as_deref().map_or_default(paragraph);
    let more = (layout.more > 0).then(|| format!("and {} more", layout.more));
    let items = layout.alerts.iter().map(|alert| Markup::HTML.write(alert)).chain(more);
    let items: String =
        items.map(|item| format!(r#"<li style="margin:4px 0">{item}</li>"#)).collect();
    let list = if items.is_empty() {
        items
    } else {
        format!(r#"<ul style="padding-left:20px">{items}</ul>"#)
    };
    let context: Vec<String> = layout.context().map(|line| escape_html(&line)).collect();
    let context = context.join("<br>");
    let button = |action: &Link| {
        let style = "display:inline-block;margin:12px 8px 0 0;padding:10px 16px;border-radius:6px;\
                     background:#3b5bdb;color:#fff;text-decoration:none";
        Markup::HTML.write(action).replacen("<a ", &format!(r#"<a style="{style}" "#), 1)
    };
    let actions: String = layout.actions.iter().map(button).collect();
    format!(
        r#"<!DOCTYPE html><html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width"></head>
<body style="margin:0;padding:16px;font:15px/1.4 system-ui,sans-serif;color:#212529;background:#fff">
<div style="max-width:640px;border:1px solid #dee2e6;border-radius:8px;overflow:hidden">
<h1 style="margin:0;padding:14px 16px;font-size:18px;color:#fff;background:{color}">{title}</h1>
<div style="padding:4px 16px 16px">{text}{list}<p style="margin:12px 0 0;color:#5c636a">{context}</p>{actions}</div>
</div></body></html>"#
    )
}

/// The literal addresses, followed by the rendered ones.
fn recipients(c: &Context<'_>, from: &Options, templates: &[&str]) -> Result<Vec<String>, String> {
    let given = from.texts("to").into_iter().map(|address| Ok(address.to_owned()));
    let templates = templates.iter().flat_map(|name| from.texts(name));
    let made = templates.map(|text| c.render("to", text));
    let texts = given.chain(made).collect::<Result<Vec<String>, String>>()?;
    Ok(texts.iter().flat_map(|text| Mailbox::split(text)).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use crate::Action;
    use crate::tests::sent;

    #[test]
    fn receivers_come_from_the_handler_or_else_from_the_section() {
        let section = json!({
            "enabled": true, "host": "mx", "port": 25, "from": "k@x", "to": ["all@x"],
            "toTemplates": ["{{ .TaskName }}@x"], "username": "u", "password": "p",
        });
        let sent = |options| sent("smtp", options, &section, Level::Ok);
        let mail = |to: &str| format!("u:p@mx:25\nk@x -> {to}\nkiln:bay=a is OK\nd &lt;CRITICAL>");
        assert_eq!(sent(json!({})), mail("all@x, al@x"));
        let options = json!({"to": ["a@x"], "to-templates": ["{{ index .Tags \"bay\" }}2@x", ""]});
        assert_eq!(sent(options), mail("a@x, a2@x"));
        let options = json!({"to": ["\"Doe, Ann\" <a@x>, b@x"], "to-templates": ["c@x,d@x"]});
        assert_eq!(sent(options), mail("\"Doe, Ann\" <a@x>, b@x, c@x, d@x"));
    }

    #[test]
    fn with_oauth_the_password_is_the_client_secret() {
        let section = json!({
            "enabled": true, "host": "mx", "port": 587, "from": "k@x", "to": ["all@x"], "username": "k@x",
            "password": "s&t", "oauth-token-url": "https://id/token", "oauth-client-id": "c",
        });
        let form = "grant_type=client_credentials&client_id=c&client_secret=s%26t";
        let sent = sent("smtp", json!({}), &section, Level::Ok);
        assert!(sent.starts_with(&format!("k@x:(https://id/token {form})@mx:587")), "{sent}");
    }

    #[test]
    fn invalid_addresses_are_refused_when_the_handler_is_defined() {
        for (to, wrong) in [("bob", "bob"), ("a@x, bob@", "bob@"), ("a@x,b@x", ""), ("", "")] {
            let options = json!({"to": ["c@x", to]});
            let parsed = Action::parse("smtp", options.as_object().expect("a map"));
            let error = parsed.err().map_or_default(|error| error.to_string());
            assert!(error.ends_with(&format!("{wrong:?}")) || wrong.is_empty(), "{to}: {error}");
            assert_eq!(error.is_empty(), wrong.is_empty(), "{to}: {error}");
        }
    }
}
