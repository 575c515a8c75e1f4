//! One event as one line of logfmt or JSON.

use std::fmt::{self, Write as _};

use model::Time;
use serde_json::Value as Json;
use tracing::Event;
use tracing::field::{Field, Visit};
use tracing::span::Attributes;

use super::Format;

/// Longer field values are truncated to this many bytes.
const FIELD_LIMIT: usize = 16 * 1024;

pub(super) struct Line {
    level: tracing::Level,
    fields: Fields,
}

impl Line {
    /// The line has the `fields` of the event's span, then its own.
    pub(super) fn from_event(event: &Event<'_>, mut fields: Fields) -> Self {
        event.record(&mut fields);
        if !fields.others.iter().any(|(name, _)| *name == "service")
            && let Some(service) = service_of(event.metadata().target())
        {
            fields.others.insert(0, ("service", FieldValue::Text(service.to_owned())));
        }
        Self { level: *event.metadata().level(), fields }
    }

    /// The value of a field, or the message for `msg`.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        if name == "msg" {
            return Some(&self.fields.message);
        }
        let (_, value) = self.fields.others.iter().find(|(field, _)| *field == name)?;
        match value {
            FieldValue::Text(text) | FieldValue::Plain(text) => Some(text),
            FieldValue::Nested(_) => None,
        }
    }

    pub(super) fn level(&self) -> tracing::Level {
        self.level
    }

    /// Renders the line, including the newline.
    pub(super) fn render(&self, format: Format, now: Time) -> String {
        render(format, now, level_name(self.level), &self.fields)
    }
}

pub(super) fn level_name(level: tracing::Level) -> &'static str {
    match level {
        tracing::Level::ERROR => "error",
        tracing::Level::WARN => "warn",
        tracing::Level::INFO => "info",
        _ => "debug",
    }
}

fn render(format: Format, now: Time, level: &str, fields: &Fields) -> String {
    let utc = now.civil();
    let ts = format!(
        "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z",
        utc.year(),
        utc.month(),
        utc.day(),
        utc.hour(),
        utc.minute(),
        utc.second(),
        utc.millisecond()
    );
    let mut line = String::with_capacity(192);
    match format {
        Format::Logfmt => {
            let _ = write!(line, "ts={ts} lvl={level} msg=");
            logfmt(&mut line, &fields.message);
            for (name, value) in &fields.others {
                match value {
                    FieldValue::Text(text) | FieldValue::Plain(text) => pair(&mut line, name, text),
                    FieldValue::Nested(value) => nested_pairs(&mut line, name, value),
                }
            }
        }
        Format::Json => {
            let _ = write!(line, "{{\"ts\":\"{ts}\",\"lvl\":\"{level}\",\"msg\":");
            json(&mut line, &fields.message);
            for (name, value) in &fields.others {
                line.push(',');
                json(&mut line, name);
                line.push(':');
                match value {
                    FieldValue::Text(text) => json(&mut line, text),
                    FieldValue::Plain(text) => line.push_str(text),
                    FieldValue::Nested(value) => line.push_str(&value.to_string()),
                }
            }
            line.push('}');
        }
    }
    line.push('\n');
    line
}

/// Returns `tasks` for `rules::tasks::commit`, and the crate name for other crates.
fn service_of(target: &str) -> Option<&str> {
    let mut parts = target.split("::");
    let root = parts.next()?;
    if super::DAEMON_CRATES.contains(&root) { parts.next() } else { Some(root) }
}

#[derive(Clone, Default)]
pub(super) struct Fields {
    message: String,
    others: Vec<(&'static str, FieldValue)>,
}

#[derive(Clone)]
enum FieldValue {
    Text(String),
    /// A number or a bool, unquoted in both formats.
    Plain(String),
    /// A list or an object.
    Nested(Json),
}

impl Fields {
    pub(super) fn from_span(attributes: &Attributes<'_>) -> Self {
        let mut fields = Self::default();
        attributes.record(&mut fields);
        fields
    }

    fn put(&mut self, field: &Field, value: FieldValue) {
        match (field.name(), value) {
            ("message", FieldValue::Text(text) | FieldValue::Plain(text)) => self.message = text,
            (name, value) => self.others.push((name, value)),
        }
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = cut(format!("{value:?}"));
        let Some(name) = field.name().strip_prefix("json.") else {
            self.put(field, FieldValue::Text(text));
            return;
        };
        let value = serde_json::from_str(&text).map_or(FieldValue::Text(text), FieldValue::Nested);
        self.others.push((name, value));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field, FieldValue::Text(cut(value.to_owned())));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, FieldValue::Plain(value.to_string()));
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, FieldValue::Plain(value.to_string()));
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, FieldValue::Plain(value.to_string()));
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        let text = value.to_string();
        self.put(
            field,
            if value.is_finite() { FieldValue::Plain(text) } else { FieldValue::Text(text) },
        );
    }
}

fn cut(mut text: String) -> String {
    if text.len() > FIELD_LIMIT {
        text.truncate(text.floor_char_boundary(FIELD_LIMIT));
        text.push('…');
    }
    text
}

fn pair(line: &mut String, name: &str, text: &str) {
    line.push(' ');
    logfmt(line, name);
    line.push('=');
    logfmt(line, text);
}

/// Appends `tag_host=a` for an object, and `dimension_0=host` for a list.
fn nested_pairs(line: &mut String, name: &str, value: &Json) {
    match value {
        Json::Object(members) => {
            for (key, member) in members {
                nested_pairs(line, &format!("{name}_{key}"), member);
            }
        }
        Json::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                nested_pairs(line, &format!("{name}_{at}"), item);
            }
        }
        Json::String(text) => pair(line, name, text),
        other => pair(line, name, &other.to_string()),
    }
}

/// Appends a logfmt value, quoted only if necessary.
fn logfmt(line: &mut String, text: &str) {
    let special = |c: char| c.is_whitespace() || c == '"' || c == '=' || c.is_control();
    if !text.is_empty() && !text.contains(special) {
        line.push_str(text);
        return;
    }
    json(line, text);
}

/// Appends a JSON string. Unlike `serde_json`, this also escapes DEL and the C1 control characters.
fn json(line: &mut String, text: &str) {
    line.push('"');
    for c in text.chars() {
        match c {
            '"' => line.push_str("\\\""),
            '\\' => line.push_str("\\\\"),
            '\n' => line.push_str("\\n"),
            '\r' => line.push_str("\\r"),
            '\t' => line.push_str("\\t"),
            c if c.is_control() => {
                let _ = write!(line, "\\u{:04x}", c as u32);
            }
            c => line.push(c),
        }
    }
    line.push('"');
}
