//! The details of an event: rendered text, or the default, which is made when it is read.

use std::sync::Arc;

use model::Str;
use serde::{Deserialize, Serialize};

use crate::event::head;
use crate::{Body, json};

/// Who a member is, as templates see it (`.ServerInfo`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerInfo {
    /// The configured host name.
    pub hostname: Str,
    /// The cluster's id.
    pub cluster_id: Str,
    /// The member's id.
    pub server_id: Str,
}

/// Details of an event; read with [`Body::details`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Details {
    /// What a template has rendered.
    Text(Str),
    /// The default (`{{ json . }}` in an HTML template) of an event that this member raised. It is a few hundred bytes that
    /// most events never show, so only what it needs besides the event is kept.
    Default(Arc<ServerInfo>),
}

impl Details {
    /// Details that a template rendered.
    pub fn of_text(text: Str) -> Self {
        Self::Text(text)
    }

    /// Details that say what this text says, which is no HTML.
    pub fn of_plain(text: &str) -> Self {
        Self::Text(escaped(text).into())
    }

    pub(crate) fn text(&self, body: &Body) -> Str {
        match self {
            Self::Text(text) => text.clone(),
            Self::Default(server) => escaped(&default_json(body, server)).into(),
        }
    }

    /// Leaves the first bytes of a text.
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

/// The event's fields as JSON and a newline. Escaped for HTML it is what the default details template
/// gives (recorded: case alert__default_payload).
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

/// What `html/template` makes of [`default_json`] between tags; `< > &` and control characters are escaped in it
/// already.
fn escaped(text: &str) -> String {
    text.replace('"', "&#34;").replace('\'', "&#39;").replace('+', "&#43;")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::tests::body;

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
        let wire = postcard::to_allocvec(&body).expect("wire");
        let back: Body = postcard::from_bytes(&wire).expect("wire");
        assert_eq!(back, body);
        assert_eq!(back.details(), body.details());
    }
}
