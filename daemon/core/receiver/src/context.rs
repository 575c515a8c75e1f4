//! The input from which a handler builds its request: the event, its options and its section.

pub(crate) mod optional;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{
    AlertData, AlertGroup, Body, Event, GroupedAlert, Insertions, Level, template_tags,
    template_value,
};
use jiff::tz::TimeZone;
use model::Time;
use serde_json::{Map, Value as Json};
use template::{Mode, Object, Template, Value};

use self::optional::is_blank;
use crate::parameter::strings;
use crate::{HandlerKind, HandlerRequest, Options, Render, Syntax};

/// Accessors return the handler's option or, if that is not set, the key with the same name in its
/// section of `kapacitor.conf`.
pub struct Context<'a> {
    pub event: &'a Arc<Event>,
    /// The handler's options.
    pub options: &'a Options,
    /// The selected element of its section; empty if it has none.
    pub section: &'a Options,
    /// Base URL of this member's HTTP API, for links.
    pub api: &'a str,
    /// `[http] external-url` without a final slash, for links to the status page. May be empty.
    pub external_url: &'a str,
    /// The time of the attempt.
    pub now: Time,
    /// The member's time zone, for times that people read.
    pub zone: &'a TimeZone,
}

impl<'a> Context<'a> {
    /// Builds a request of this kind with `render`, which gets the options with
    /// [`is_rendered`](crate::Parameter::is_rendered) already rendered.
    ///
    /// # Errors
    /// Those of `render`, which are permanent.
    pub fn request(&self, kind: &HandlerKind, render: Render) -> Result<HandlerRequest, String> {
        let mut options = Cow::Borrowed(self.options);
        for option in kind.options.iter().filter(|option| option.is_rendered) {
            let Some(value) = self.options.get(option.name) else { continue };
            if !strings(value).iter().any(|text| text.contains("{{") || is_blank(text)) {
                continue;
            }
            let rendered = self.render_strings(option.name, value);
            options.to_mut().0.insert(option.name.to_owned(), rendered);
        }
        render(&Context { options: &options, ..*self })
    }

    /// A string that renders blank counts as unset. One that fails as a template stays as it is,
    /// because it may have been stored as plain text.
    fn render_strings(&self, name: &str, value: &Json) -> Json {
        let render = |value| self.render_strings(name, value);
        match value {
            Json::String(text) => match self.try_render(name, text) {
                Ok(rendered) if is_blank(&rendered) => "".into(),
                Ok(rendered) => rendered.into(),
                Err(_) => value.clone(),
            },
            Json::Array(items) => items.iter().map(render).collect(),
            Json::Object(map) => {
                map.iter().map(|(key, item)| (key.clone(), render(item))).collect()
            }
            other => other.clone(),
        }
    }

    pub(crate) fn body(&self) -> &'a Body {
        &self.event.body
    }

    /// The message, or the default one if it is blank. For services that refuse an empty text.
    pub(crate) fn nonempty_message(&self) -> Cow<'a, str> {
        let body = self.body();
        if body.message.trim().is_empty() {
            return Cow::Owned(format!("{} is {}", body.id, body.level));
        }
        Cow::Borrowed(&*body.message)
    }

    /// The message for a receiver that reads markup. All of it is escaped, except for the markup in
    /// a user's template: the handler's template with `notify`, and the script's without.
    pub(crate) fn marked_up_message(&self, syntax: Syntax) -> String {
        match &self.event.group {
            Some(group) if group.has_own_message => syntax.custom_message(self.body()),
            Some(_) => syntax.escape(&self.body().message),
            None => syntax.message(self.body()),
        }
    }

    /// Like `marked_up_message`, with the default message in place of a blank one.
    pub(crate) fn nonempty_markup(&self, syntax: Syntax) -> String {
        let message = self.marked_up_message(syntax);
        if is_blank(&message) { syntax.escape(&self.nonempty_message()) } else { message }
    }

    pub(crate) fn text(&self, name: &str) -> &'a str {
        match self.options.text(name) {
            "" => self.section.text(name),
            text => text,
        }
    }

    /// The URL to send `secret` to. A secret from the section may only go to the section's host:
    /// the author of a handler can choose another URL, and may not be allowed to know the secret.
    pub(crate) fn url_for(&self, secret: &str) -> Result<&'a str, String> {
        let url = self.text("url");
        let own = self.section.text("url");
        let is_configured =
            self.options.text(secret).is_empty() && !self.section.text(secret).is_empty();
        if is_configured && origin(url) != origin(own) {
            let own = origin(own);
            return Err(format!("the configured {secret} is for {own} and won't be sent to {url}"));
        }
        Ok(url)
    }

    pub(crate) fn texts(&self, name: &str) -> Vec<&'a str> {
        self.texts_or(name, name)
    }

    /// Like `texts`, but the key in the section has a different name.
    pub(crate) fn texts_or(&self, name: &str, key: &str) -> Vec<&'a str> {
        let texts = self.options.texts(name);
        if texts.is_empty() { self.section.texts(key) } else { texts }
    }

    /// True if the handler or the section sets it.
    pub(crate) fn flag(&self, name: &str) -> bool {
        self.options.flag(name) || self.section.flag(name)
    }

    /// Renders the template in the option `name`. One that renders blank counts as unset, so the
    /// result is the section's, or else empty.
    pub(crate) fn rendered(&self, name: &str) -> Result<String, String> {
        for source in [self.options, self.section] {
            let text = self.render(name, source.text(name))?;
            if !is_blank(&text) {
                return Ok(text);
            }
        }
        Ok(String::new())
    }

    /// Renders a template over the event. If it fails for this event, as when it compares a missing
    /// field, the result is empty: one part of a request must not cost the whole alert.
    ///
    /// # Errors
    /// If the template has a syntax error.
    pub(crate) fn render(&self, name: &str, template: &str) -> Result<String, String> {
        let empty = |_| Template::parse(name, template, Mode::Text).map(|_| String::new());
        self.try_render(name, template).or_else(empty)
    }

    fn try_render(&self, name: &str, template: &str) -> Result<String, String> {
        if !template.contains("{{") {
            return Ok(template.to_owned());
        }
        self.template(name, template, Mode::Text)?.render(&HandlerData(Arc::clone(self.event)))
    }

    /// Parses a template whose `.Local` uses the member's time zone.
    pub(crate) fn template(&self, name: &str, text: &str, mode: Mode) -> Result<Template, String> {
        Ok(Template::parse(name, text, mode)?.in_zone(self.zone.clone()))
    }

    /// The entries of a map, with strings rendered as templates.
    pub(crate) fn values(&self, name: &str) -> Result<Map<String, Json>, String> {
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
    pub(crate) fn by_level<T: Copy>(&self, values: [T; 4]) -> T {
        values[self.body().level as usize]
    }

    /// The event time as a Unix timestamp.
    pub(crate) fn seconds(&self) -> i64 {
        self.body().time.0.div_euclid(1_000_000_000)
    }

    /// The event's rows as JSON text.
    pub(crate) fn result_text(&self) -> String {
        let mut out = String::new();
        self.event.write_result(&mut out);
        out
    }

    /// The event's rows.
    pub(crate) fn result(&self) -> Json {
        serde_json::from_str(&self.result_text()).unwrap_or_default()
    }
}

/// Scheme, host and port of a URL, as written.
pub fn origin(url: &str) -> &str {
    let host = url.find("://").map_or(0, |at| at + 3);
    let end = url[host..].find(['/', '?', '#']).unwrap_or(url.len() - host);
    &url[..host + end]
}

/// Validates a template in a handler option.
pub(crate) fn check_template(name: &str, text: &str) -> Result<(), String> {
    let template = Template::parse(name, text, Mode::Text)?;
    Event::samples().try_for_each(|event| template.check(&HandlerData(event)))
}

/// Parses and validates the template of a message of a handler with `notify`.
///
/// # Errors
/// If the template has a syntax error, or uses a field that a group of alerts lacks.
pub fn parse_message(text: &str) -> Result<Template, String> {
    let template = Template::parse("message", text, Mode::Text)?;
    let group = Arc::new(AlertGroup {
        alerts: Event::samples().map(GroupedAlert::new).collect(),
        ..AlertGroup::default()
    });
    for event in Event::samples() {
        template.check(&HandlerData(Arc::new(Event {
            group: Some(Arc::clone(&group)),
            ..Event::clone(&event)
        })))?;
    }
    Ok(template)
}

/// Renders a template from [`parse_message`], and marks the values in the result.
///
/// # Errors
/// If the template fails on this event.
pub fn render(
    template: &Template,
    event: &Arc<Event>,
    zone: &TimeZone,
) -> Result<(String, Insertions), String> {
    let template = template.clone().in_zone(zone.clone());
    let (text, values) = template.render_with_insertions(&HandlerData(Arc::clone(event)))?;
    let insertions = Insertions::new(&text, &values);
    Ok((text, insertions))
}

/// The data of templates in handler options.
struct HandlerData(Arc<Event>);

impl HandlerData {
    /// The alerts of a message whose level is wanted. `None` for a handler without `notify`.
    fn alerts(&self, is_wanted: fn(Level) -> bool) -> Option<Value> {
        let events = self.0.group.as_ref()?.alerts.iter().map(|alert| &alert.event);
        let wanted = events.filter(|event| is_wanted(event.body.level));
        Some(Value::List(
            wanted.map(|event| Value::Object(Arc::new(Self(Arc::clone(event))))).collect(),
        ))
    }
}

impl Object for HandlerData {
    fn fields(&self) -> &'static [&'static str] {
        const ALL: &[&str] = &[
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
            "Alerts",
            "Ended",
        ];
        // Only the message of a handler with `notify` has the last two.
        if self.0.group.is_some() { ALL } else { &ALL[..ALL.len() - 2] }
    }

    fn field(&self, name: &str) -> Option<Value> {
        let data = &self.0.body.data;
        Some(match name {
            "Name" => Value::Str(data.name.clone()),
            "TaskName" => Value::Str(data.task.clone()),
            "Category" => Value::Str(data.category.clone()),
            // Empty for ungrouped data, although the message has `nil`. Receivers rely on that.
            "Group" => Value::Str(data.group.clone()),
            "Tags" => template_tags(&data.tags),
            "Fields" => {
                let fields = data
                    .fields
                    .iter()
                    .map(|(name, value)| (name.to_string(), template_value(value)));
                Value::Map(Arc::new(fields.collect::<BTreeMap<_, _>>()))
            }
            "Result" => return AlertData(Arc::clone(&self.0)).field("Data"),
            "Alerts" => self.alerts(|level| level != Level::Ok)?,
            "Ended" => self.alerts(|level| level == Level::Ok)?,
            "Data" | "PreviousLevel" => return None,
            _ => return AlertData(Arc::clone(&self.0)).field(name),
        })
    }
}
