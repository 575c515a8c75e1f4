//! `post`: sends an HTTP POST request with the alert data, or with an `[[httppost]]` endpoint's
//! rendered template.

use std::sync::Arc;

use alert::{AlertData, RowTemplate};
use jiff::tz::TimeZone;
use template::{Mode, Template};
use tick::{ArgType, Signature};

use crate::parameter::{duration, flag, option, text};
use crate::service_test::{Sets, sample};
use crate::{ConfigSection, Context, Form, HandlerKind, HandlerRequest, Http, Options, Script};

const S: ArgType = ArgType::String;

pub(super) static POST: HandlerKind = HandlerKind {
    script: Some(Script {
        method: Signature::variadic("post", &[], S),
        arguments: &["url"],
        go_type: "AlertHTTPPostHandler",
    }),
    options: &[
        text("url", "uRL").destination(),
        text("endpoint", "endpoint").destination(),
        option("headers", Form::TextMap).called(Signature::method("header", &[S, S])).rendered(),
        flag("capture-response", "captureResponse"),
        duration("timeout", "timeout"),
        flag("skip-ssl-verification", "skipSSLVerification"),
    ],
    check,
    check_new: check_header_names,
    section: Some(ConfigSection {
        check: check_endpoint,
        keys: keys! {
            /// Unique name, used in scripts and handlers. Repeat the section for more endpoints.
            "endpoint" = Text("example"), Required("must specify endpoint name");
            /// URL to post to. It can be a template.
            "url" = Text("http://example.com");
            /// HTTP headers to send.
            "headers" = Map;
            /// Request body template for alerts. If empty, the event is sent as JSON.
            "alert-template" = Text("");
            /// File to read alert-template from.
            "alert-template-file" = Text("");
            /// Request body template for httpPost nodes. If empty, the data is sent as JSON.
            "row-template" = Text("");
            /// File to read row-template from.
            "row-template-file" = Text("");
            /// HTTP basic authentication.
            "basic-auth" = Table(keys! {
                /// Username.
                "username" = Text("");
                /// Password.
                "password" = Secret("");
            });
        },
        ..ConfigSection::list("httppost", "endpoint", "Named endpoints for httpPost and post.")
    }),
    test: &[
        sample("endpoint", "example", Sets::Option("endpoint")),
        sample("url", "http://localhost:3000/", Sets::Option("url")),
        sample("headers", r#"{"Auth":"secret"}"#, Sets::Option("headers")),
        sample("timeout", "0", Sets::Option("timeout")),
    ],
    ..HandlerKind::sender("post", render)
};

fn check(options: &Options) -> Result<(), String> {
    let refuse = |text: &str| Err(text.to_owned());
    if options.text("url").is_empty() && options.text("endpoint").is_empty() {
        return refuse("Either URL or endpoint must be non-empty");
    }
    name_url_in_error(AlertData::check_template("url", options.text("url"), Mode::TextWithJson))?;
    if !options.text("url").starts_with("{{") {
        options.check_url("url")?;
    }
    if options.map("headers").any(|(name, _)| name.eq_ignore_ascii_case("authenticate")) {
        return refuse("cannot set 'authenticate' header");
    }
    if options.duration("timeout").0 < 0 {
        return refuse("post timeout must not be negative");
    }
    check_use_of_endpoint(options)
}

/// A name is a token of RFC 9110.
fn check_header_names(options: &Options) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c);
    match options.map("headers").find(|(name, _)| name.is_empty() || !name.chars().all(is_allowed))
    {
        Some((name, _)) => Err(format!("invalid header name {name:?}")),
        None => Ok(()),
    }
}

/// An endpoint's credentials are for its server, so a handler must not change who receives them.
fn check_use_of_endpoint(options: &Options) -> Result<(), String> {
    if options.text("endpoint").is_empty() {
        return Ok(());
    }
    if options.flag("skip-ssl-verification") {
        return Err("cannot skip SSL verification with an endpoint".to_owned());
    }
    options.map("headers").try_for_each(|(name, _)| check_header_for_endpoint(name))
}

/// Checks the name of a header that is to be sent to a configured endpoint.
///
/// # Errors
/// If a proxy may route a request to another server by this header.
pub fn check_header_for_endpoint(name: &str) -> Result<(), String> {
    let lower = name.to_ascii_lowercase().replace('_', "-");
    let routes = matches!(&*lower, "host" | "x-host" | "forwarded" | "x-rewrite-url")
        || lower.starts_with("x-forwarded-")
        || lower.starts_with("x-original-");
    if routes {
        return Err(format!("cannot set '{name}' header with an endpoint; set it in [[httppost]]"));
    }
    Ok(())
}

fn name_url_in_error(checked: Result<(), String>) -> Result<(), String> {
    checked.map_err(|text| format!("invalid URL template: {text}"))
}

fn check_endpoint(element: &Options) -> Result<(), String> {
    if !element.text("url").starts_with("{{") {
        element.need_url("url", "must specify url")?;
    }
    // Only parse it: alerts and `httpPost` nodes render it over different data.
    name_url_in_error(Template::parse("url", element.text("url"), Mode::TextWithJson).map(drop))?;
    for (key, file) in
        [("alert-template", "alert-template-file"), ("row-template", "row-template-file")]
    {
        let path = element.text(file);
        if !element.text(key).is_empty() && !path.is_empty() {
            return Err(format!("must specify only one of {key} and {file}"));
        }
        if !path.is_empty() && !path.starts_with('/') {
            return Err(format!("must use an absolute path for {file}"));
        }
    }
    let [alert, row] = ["alert-template", "row-template"].map(|key| element.text(key));
    AlertData::check_template("alert-template", alert, Mode::TextWithJson)?;
    RowTemplate::parse("row-template", row, &TimeZone::UTC).map(drop)
}

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    // The options of a service test have not been checked.
    check_use_of_endpoint(c.options)?;
    let data = AlertData(Arc::clone(c.event));
    // The endpoint's URL takes precedence, so that its credentials go nowhere else.
    let url = [c.section, c.options].map(|from| from.text("url"));
    let url = url.into_iter().find(|url| !url.is_empty()).unwrap_or_default();
    if url.is_empty() {
        return Err(NO_URL.to_owned());
    }
    let url = c.template("url", url, Mode::TextWithJson)?.render(&data)?;
    let mut http = match c.section.text("alert-template") {
        "" => Http::text("", &url, c.event.alert_data()).header("Content-Type", "application/json"),
        text => {
            let template = c.template("alert-template", text, Mode::TextWithJson)?;
            Http::text("", &url, template.render(&data)?)
        }
    };
    http.add_endpoint(c.section);
    for (name, value) in c.options.map("headers") {
        // A line break from a tag would start another header, so the client would refuse to send it.
        let value = value.as_str().unwrap_or_default().replace(char::is_control, " ");
        http = http.header(name, value.trim());
    }
    http.timeout = c.options.duration("timeout");
    http.any_certificate = c.flag("skip-ssl-verification");
    http.refusal = if c.flag("capture-response") { captured } else { uncaptured };
    Ok(http.into())
}

/// The error if neither the handler nor its endpoint has a URL.
pub const NO_URL: &str =
    "An appropriately formatted url must be specified if an endpoint is not specified";

fn captured(_: &str, status: u16, body: &str) -> String {
    format!("POST returned non 2xx status code {status}: {}", body.trim())
}

fn uncaptured(_: &str, status: u16, _: &str) -> String {
    let text = "unknown error, use .captureResponse() to capture the HTTP response";
    format!("POST returned non 2xx status code {status}: {text}")
}

impl Http {
    /// Adds the headers and credentials of an `[[httppost]]` element.
    pub fn add_endpoint(&mut self, element: &Options) {
        let headers = element.map("headers");
        let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
        self.headers.extend(headers.map(|(name, value)| (name.clone(), text(value))));
        if let Some(login) = element.get("basic-auth") {
            let [user, password] = [&login["username"], &login["password"]].map(text);
            self.login = (!user.is_empty()).then_some((user, password));
        }
    }
}
