//! `alerta`: sends alerts to Alerta.

use alert::Body;
use serde_json::{Value, json};

use crate::context::optional::{is_blank, without_empty};
use crate::parameter::{duration, option, template, templates, text, values};
use crate::service_test::{Sets, sample};
use crate::{ConfigSection, Context, Form, HandlerKind, HandlerRequest, Http, Script};

pub(super) static ALERTA: HandlerKind = HandlerKind {
    script: Some(Script::plain("alerta", "AlertaHandler")),
    options: &[
        text("token", "token"),
        option("token-prefix", Form::Text),
        template("resource", "resource"),
        template("event", "event"),
        template("environment", "environment"),
        template("group", "group"),
        template("value", "value"),
        text("origin", "origin").rendered(),
        templates("service", "services"),
        templates("correlate", "correlated"),
        values("attributes", "attribute"),
        duration("timeout", "timeout"),
    ],
    section: Some(ConfigSection::table("alerta", "Alerts to Alerta.").with(keys! {
        [ENABLED, INSECURE_SKIP_VERIFY]
        /// API endpoint.
        "url" = Text(""), RequiredUrl("must specify url");
        /// Authentication token.
        "token" = Secret("");
        /// Scheme for the Authorization header. If empty, Bearer is used.
        "token-prefix" = Text("");
        /// Default environment.
        "environment" = Text("");
        /// Default origin.
        "origin" = Text("");
        /// Time after which Alerta expires an alert that is not repeated. 0s means 24h.
        "timeout" = Duration("0s");
    })),
    test: &[
        sample("resource", "testResource", Sets::Option("resource")),
        sample("event", "testEvent", Sets::Option("event")),
        sample("environment", "", Sets::Option("environment")),
        sample("severity", "critical", Sets::Nothing),
        sample("group", "testGroup", Sets::Option("group")),
        sample("value", "testValue", Sets::Option("value")),
        sample("message", "test alerta message", Sets::Message),
        sample("origin", "", Sets::Option("origin")),
        sample("service", r#"["testServiceA","testServiceB"]"#, Sets::Option("service")),
        sample("correlate", r#"["testServiceX","testServiceY"]"#, Sets::Option("correlate")),
        sample(
            "attributes",
            r#"{"testAttributeA":"A","testAttributeB":true,"testAttributeC":9001}"#,
            Sets::Option("attributes"),
        ),
        sample("timeout", "24h0m0s", Sets::Nothing),
    ],
    ..HandlerKind::sender("alerta", render)
};

/// Seconds after which Alerta expires an alert that is not repeated.
const TIMEOUT: i64 = 24 * 3600;

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let mut alert = alert(c)?;
    let mut http = post(c, &alert);
    // By default, Alerta accepts only the environments Production and Development. The environment
    // is part of an alert's identity, so a server that takes alerts without one still gets those.
    if alert.get("environment").is_none() {
        alert["environment"] = "Production".into();
        http.instead = Some(("environment does not match", Box::new(post(c, &alert))));
    }
    Ok(http.into())
}

fn alert(c: &Context<'_>) -> Result<Value, String> {
    let Body { id, message, data, .. } = c.body();
    let name: &str = if is_blank(&data.name) { id } else { &data.name };
    let or = |option: &str, default: &str| {
        c.rendered(option).map(|text| if text.is_empty() { default.to_owned() } else { text })
    };
    let list = |option: &str| {
        let texts = c.options.texts(option).into_iter().map(|text| c.render(option, text));
        let mut texts = texts.collect::<Result<Vec<_>, _>>()?;
        texts.retain(|text| !is_blank(text));
        Ok::<_, String>(if texts.is_empty() { vec![name.to_owned()] } else { texts })
    };
    let timeout = [c.options, c.section].map(|from| from.duration("timeout").0 / 1_000_000_000);
    let timeout = timeout.into_iter().find(|seconds| *seconds > 0).unwrap_or(TIMEOUT);
    let tags: Vec<String> = data.tags.iter().map(|(key, tag)| format!("{key}={tag}")).collect();
    // Alerta rejects an alert with either character in the name of an attribute.
    let attributes = c.values("attributes")?.into_iter();
    let attributes = attributes.map(|(name, value)| (name.replace(['.', '$'], "_"), value));
    Ok(without_empty(json!({
        "resource": or("resource", name)?,
        "event": or("event", &c.body().incident_key())?,
        "environment": c.rendered("environment")?,
        "severity": c.by_level(["ok", "informational", "warning", "critical"]),
        "group": or("group", &data.group)?,
        "value": c.rendered("value")?,
        "text": &**message,
        "origin": c.text("origin"),
        "service": list("service")?,
        "correlate": list("correlate")?,
        "timeout": timeout,
        "tags": tags,
        "rawData": c.result(),
        "attributes": without_empty(attributes.collect()),
    })))
}

fn post(c: &Context<'_>, alert: &Value) -> Http {
    let url = format!("{}/alert", c.section.text("url").trim_end_matches('/'));
    let http = Http::json("Alerta", &url, alert);
    match (c.text("token-prefix"), c.text("token")) {
        ("", token) | (_, token @ "") => http.bearer(token),
        (prefix, token) => http.header("Authorization", &format!("{prefix} {token}")),
    }
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use crate::tests::sent;

    #[test]
    fn a_server_that_requires_an_environment_gets_production_unless_one_is_set() {
        let section = json!({"enabled": true, "url": "http://a"});
        for (options, expect) in [(json!({}), true), (json!({"environment": "lab"}), false)] {
            let request = sent("alerta", options, &section, Level::Critical);
            let (first, second) =
                request.split_once("environment does not match: ").unwrap_or((&request, ""));
            assert!(!first.contains("Production"), "{request}");
            assert_eq!(second.contains(r#""environment":"Production""#), expect, "{request}");
        }
    }
}
