//! What the request of a handler is made of: the event, and what is set.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Map, Value as Json};
use template::{Mode, Object, Template, Value};

use super::Options;
use crate::data::template_tags;
use crate::{AlertData, Body, Event, template_value};

/// An event on its way to one handler. Names read the handler's option and, where that is not set, the key of the
/// same name of the section of `kapacitor.conf`.
pub struct Context<'a> {
    /// The event.
    pub event: &'a Arc<Event>,
    /// What is set of the handler.
    pub options: &'a Options,
    /// The element of its section; nothing if it has none.
    pub section: &'a Options,
    /// Root of the HTTP API of this member, for links.
    pub api: &'a str,
}

impl<'a> Context<'a> {
    /// What happened.
    pub(super) fn body(&self) -> &'a Body {
        &self.event.body
    }

    /// A text.
    pub(super) fn text(&self, name: &str) -> &'a str {
        match self.options.text(name) {
            "" => self.section.text(name),
            text => text,
        }
    }

    /// The address to send `secret` to. That of the section goes to the section's own host only: whoever defines
    /// a handler may name another one, and need not know the secret.
    pub(super) fn url_for(&self, secret: &str) -> Result<&'a str, String> {
        let (url, own) = (self.text("url"), self.section.text("url"));
        let is_configured =
            self.options.text(secret).is_empty() && !self.section.text(secret).is_empty();
        if is_configured && origin(url) != origin(own) {
            let own = origin(own);
            return Err(format!("the configured {secret} is for {own} and is not sent to {url}"));
        }
        Ok(url)
    }

    /// A list of texts.
    pub(super) fn texts(&self, name: &str) -> Vec<&'a str> {
        self.texts_or(name, name)
    }

    /// A list of texts whose key of the section has another name.
    pub(super) fn texts_or(&self, name: &str, key: &str) -> Vec<&'a str> {
        let texts = self.options.texts(name);
        if texts.is_empty() { self.section.texts(key) } else { texts }
    }

    /// A truth value: set here or there.
    pub(super) fn flag(&self, name: &str) -> bool {
        self.options.flag(name) || self.section.flag(name)
    }

    /// What the template of that name gives.
    pub(super) fn rendered(&self, name: &str) -> Result<String, String> {
        self.render(name, self.text(name))
    }

    /// What a template over the event gives.
    pub(super) fn render(&self, name: &str, template: &str) -> Result<String, String> {
        if !template.contains("{{") {
            return Ok(template.to_owned());
        }
        Template::parse(name, template, Mode::Text)?.render(&HandlerData(self.event))
    }

    /// The values of a map; texts are templates.
    pub(super) fn values(&self, name: &str) -> Result<Map<String, Json>, String> {
        let value = |(key, value): (&String, &Json)| {
            let value = match value.as_str() {
                Some(text) => self.render(key, text)?.into(),
                None => value.clone(),
            };
            Ok((key.clone(), value))
        };
        self.options.map(name).map(value).collect()
    }

    /// Picks the value for the event's level from those for OK, INFO, WARNING and CRITICAL.
    pub(super) fn by_level<T: Copy>(&self, values: [T; 4]) -> T {
        values[self.body().level as usize]
    }

    /// The same in seconds since 1970.
    pub(super) fn seconds(&self) -> i64 {
        self.body().time.0.div_euclid(1_000_000_000)
    }

    /// The rows behind the event, as JSON text.
    pub(super) fn result_text(&self) -> String {
        let mut out = String::new();
        self.event.write_result(&mut out);
        out
    }

    /// The rows behind the event.
    pub(super) fn result(&self) -> Json {
        serde_json::from_str(&self.result_text()).unwrap_or_default()
    }
}

/// Scheme, host and port of an address, as written.
fn origin(url: &str) -> &str {
    let host = url.find("://").map_or(0, |at| at + 3);
    let end = url[host..].find(['/', '?', '#']).unwrap_or(url.len() - host);
    &url[..host + end]
}

/// What is wrong with a template of a handler.
pub(super) fn check_template(name: &str, text: &str) -> Result<(), String> {
    let template = Template::parse(name, text, Mode::Text)?;
    Event::samples().try_for_each(|event| template.check(&HandlerData(&event)))
}

/// What the templates of handlers see.
struct HandlerData<'a>(&'a Arc<Event>);

impl Object for HandlerData<'_> {
    fn fields(&self) -> &'static [&'static str] {
        &[
            "ID",
            "Message",
            "Level",
            "Time",
            "Duration",
            "Details",
            "Name",
            "TaskName",
            "Category",
            "Group",
            "Tags",
            "Fields",
            "Recoverable",
            "Result",
        ]
    }

    fn field(&self, name: &str) -> Option<Value> {
        let data = &self.0.body.data;
        Some(match name {
            "Name" => Value::Str(data.name.clone()),
            "TaskName" => Value::Str(data.task.clone()),
            "Category" => Value::Str(data.category.clone()),
            // Empty for data without groups, where the message has `nil`: receivers go by that.
            "Group" => Value::Str(data.group.clone()),
            "Tags" => template_tags(&data.tags),
            "Fields" => {
                let fields = data.fields.iter().map(|(k, v)| (k.to_string(), template_value(v)));
                Value::Map(Arc::new(fields.collect::<BTreeMap<_, _>>()))
            }
            "Result" => return AlertData(Arc::clone(self.0)).field("Data"),
            "Data" | "PreviousLevel" => return None,
            _ => return AlertData(Arc::clone(self.0)).field(name),
        })
    }
}
