//! The details of an event: rendered text, or the default, which is rendered on demand.

use std::sync::Arc;

use model::Str;
use serde::{Deserialize, Serialize};

use crate::event::head;
use crate::{Body, json};

/// The identity of a member, as `.ServerInfo` in templates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerInfo {
    pub hostname: Str,
    pub cluster_id: Str,
    pub server_id: Str,
}

/// The HTML details of an event. [`Body::details`] returns their text.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Details {
    Text(Str),
    /// The default template, `{{ json . }}` in HTML mode. Its output is a few hundred bytes that
    /// are rarely needed, so only the input that is not part of the event is stored.
    Default(Arc<ServerInfo>),
}

impl Details {
    pub fn from_html(text: Str) -> Self {
        Self::Text(text)
    }

    /// Details from plain text, which is escaped for HTML.
    pub fn from_plain_text(text: &str) -> Self {
        Self::Text(escaped(&escape_html(text)).into())
    }

    pub(crate) fn text(&self, body: &Body) -> Str {
        match self {
            Self::Text(text) => text.clone(),
            Self::Default(server) => escaped(&default_json(body, server)).into(),
        }
    }

    /// Truncates rendered text to `most` bytes.
    pub(crate) fn cut(&mut self, most: usize) {
        if let Self::Text(text) = self {
            *text = head(text, most);
        }
    }

    pub(crate) fn weight(&self) -> usize {
        match self {
            Self::Text(text) => text.len(),
            Self::Default(_) => 512,
        }
    }
}

/// The event as one line of JSON. Escaped for HTML, this is the output of the default details
/// template (recorded case: alert__default_payload).
fn default_json(body: &Body, server: &ServerInfo) -> String {
    let data = &body.data;
    let mut out = String::with_capacity(512);
    let member = |out: &mut String, name: &str, value: &str| {
        out.push_str(name);
        json::write_string(out, value);
    };
    member(&mut out, "{\"Name\":", &data.name);
    member(&mut out, ",\"TaskName\":", &data.task);
    member(&mut out, ",\"Group\":", if data.group.is_empty() { "nil" } else { &data.group });
    out.push_str(",\"Tags\":");
    json::write_tags(&mut out, &data.tags);
    member(&mut out, ",\"ServerInfo\":{\"Hostname\":", &server.hostname);
    member(&mut out, ",\"ClusterID\":", &server.cluster_id);
    member(&mut out, ",\"ServerID\":", &server.server_id);
    member(&mut out, "},\"ID\":", &body.id);
    out.push_str(",\"Fields\":");
    json::write_object(&mut out, data.fields.iter(), json::write_value);
    member(&mut out, ",\"Level\":", body.level.name());
    out.push_str(",\"Time\":");
    json::write_time(&mut out, body.time);
    out.push_str(",\"Duration\":");
    json::write_int(&mut out, body.duration.0);
    member(&mut out, ",\"Message\":", &body.message);
    out.push_str("}\n");
    out
}

/// Escapes a text for use between the tags of HTML.
pub fn escape_html(text: &str) -> String {
    if !text.bytes().any(|byte| matches!(byte, b'&' | b'<' | b'>')) {
        return text.to_owned();
    }
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Escapes [`default_json`] as `html/template` does between tags. `< > &` and control characters
/// are already escaped.
fn escaped(text: &str) -> String {
    text.replace('"', "&#34;").replace('\'', "&#39;").replace('+', "&#43;")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::body;

    #[test]
    fn the_default_is_the_json_of_all_fields_escaped_for_html() {
        let server = ServerInfo {
            hostname: "localhost".into(),
            cluster_id: "c".into(),
            server_id: "s".into(),
        };
        let mut body = body();
        body.details = Details::Default(Arc::new(server));
        assert_eq!(
            &*body.details(),
            "{&#34;Name&#34;:&#34;kiln&#34;,&#34;TaskName&#34;:&#34;al&#34;,&#34;Group&#34;:&#34;bay=a&#34;,\
             &#34;Tags&#34;:{&#34;bay&#34;:&#34;a&#34;},&#34;ServerInfo&#34;:{&#34;Hostname&#34;:&#34;localhost&#34;,\
             &#34;ClusterID&#34;:&#34;c&#34;,&#34;ServerID&#34;:&#34;s&#34;},&#34;ID&#34;:&#34;kiln:bay=a&#34;,\
             &#34;Fields&#34;:{&#34;t&#34;:35},&#34;Level&#34;:&#34;CRITICAL&#34;,\
             &#34;Time&#34;:&#34;1970-01-01T00:00:01Z&#34;,&#34;Duration&#34;:0,\
             &#34;Message&#34;:&#34;kiln:bay=a is CRITICAL&#34;}\n"
        );
        let wire = model::wire::encode(&body);
        let back: Body = model::wire::decode(&wire).expect("wire");
        assert_eq!(back, body);
        assert_eq!(back.details(), body.details());
    }
}
