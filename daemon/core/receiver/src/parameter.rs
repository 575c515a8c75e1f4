//! The parameters of handlers. One table describes both the options of topic handlers and the
//! properties in scripts.

use model::Duration;
use serde_json::{Map, Value};
use template::{Mode, Template};
use tick::{ArgType, Signature};

use crate::context::check_template;

/// One option of a handler. Create it with the functions below.
#[derive(Debug)]
pub struct Parameter {
    /// The option name in topic handlers. A section key with the same name provides its default.
    pub name: &'static str,
    pub form: Form,
    /// The property in scripts. Two parameters with the same name are aliases.
    pub script: Option<Signature>,
    /// True if its strings are templates although its form is plain text. Stored handlers may have
    /// any text here, so only new ones are checked, and a template that fails is sent as it is.
    pub is_rendered: bool,
    /// True if it says where alerts go, as opposed to how they look or who may send them.
    pub is_destination: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    Text,
    /// A template over the event.
    Template,
    /// A list of strings. A script may call the property repeatedly.
    Texts,
    /// A list of templates over the event.
    Templates,
    Int,
    /// One of these words or its index. It is stored as the index.
    Choice(&'static [&'static str]),
    /// In scripts, a method without arguments sets it.
    Bool,
    /// Written as `30s`, or in nanoseconds. It is stored in nanoseconds.
    Duration,
    /// Strings by name.
    TextMap,
    /// Values of any type by name. Strings are templates over the event.
    Values,
    /// Values of any type by name, not rendered.
    Data,
    /// A list of objects with these members, which are templates over the event.
    Records(&'static [&'static str]),
}

const S: ArgType = ArgType::String;

/// `.property('text')`
pub(crate) const fn text(name: &'static str, property: &'static str) -> Parameter {
    Parameter::new(name, Form::Text, Some(Signature::field(property, S)))
}

/// `.property('template')`
pub(crate) const fn template(name: &'static str, property: &'static str) -> Parameter {
    Parameter::new(name, Form::Template, Some(Signature::field(property, S)))
}

/// `.property('text', …)`
pub(crate) const fn texts(name: &'static str, property: &'static str) -> Parameter {
    Parameter::new(name, Form::Texts, Some(Signature::variadic(property, &[], S)))
}

/// `.property('template', …)`
pub(crate) const fn templates(name: &'static str, property: &'static str) -> Parameter {
    Parameter::new(name, Form::Templates, Some(Signature::variadic(property, &[], S)))
}

/// `.property(5)`
pub(crate) const fn int(name: &'static str, property: &'static str) -> Parameter {
    Parameter::new(name, Form::Int, Some(Signature::field(property, ArgType::Int)))
}

/// `.property(10s)`
pub(crate) const fn duration(name: &'static str, property: &'static str) -> Parameter {
    let script = Some(Signature::field(property, ArgType::Duration));
    Parameter::new(name, Form::Duration, script)
}

/// `.property()`
pub(crate) const fn flag(name: &'static str, property: &'static str) -> Parameter {
    Parameter::new(name, Form::Bool, Some(Signature::method(property, &[])))
}

/// `.property('name', value)`
pub(crate) const fn values(name: &'static str, property: &'static str) -> Parameter {
    let script = Some(Signature::method(property, &[S, ArgType::Any]));
    Parameter::new(name, Form::Values, script)
}

/// An option that scripts cannot set.
pub(crate) const fn option(name: &'static str, form: Form) -> Parameter {
    Parameter::new(name, form, None)
}

/// The option of pagers that turns on [`HandlerKind::acknowledge`](crate::HandlerKind).
pub(crate) const FORWARD_ACKNOWLEDGEMENTS: Parameter =
    option("forward-acknowledgements", Form::Bool);

impl Parameter {
    const fn new(name: &'static str, form: Form, script: Option<Signature>) -> Self {
        Self { name, form, script, is_rendered: false, is_destination: false }
    }

    /// Sets [`Parameter::is_rendered`].
    pub(crate) const fn rendered(self) -> Self {
        Self { is_rendered: true, ..self }
    }

    /// Sets [`Parameter::is_destination`].
    pub(crate) const fn destination(self) -> Self {
        Self { is_destination: true, ..self }
    }

    /// Sets the signature of the script property.
    pub(crate) const fn called(self, script: Signature) -> Self {
        Self { script: Some(script), ..self }
    }

    /// Stores the arguments of a script property in `options`.
    pub fn set(&self, options: &mut Map<String, Value>, args: &[tick::Value]) {
        let old = options.remove(self.name);
        let new = match (self.form, args) {
            (Form::Bool, []) => Value::Bool(true),
            (Form::Texts | Form::Templates, args) => {
                let old = old.and_then(|old| old.as_array().cloned()).unwrap_or_default();
                Value::Array(old.into_iter().chain(args.iter().map(json)).collect())
            }
            (Form::TextMap | Form::Values | Form::Data, [name, value]) => {
                let mut map = old.and_then(|old| old.as_object().cloned()).unwrap_or_default();
                map.insert(json(name).as_str().unwrap_or_default().to_owned(), json(value));
                Value::Object(map)
            }
            (Form::Records(members), args) => {
                let mut list = old.and_then(|old| old.as_array().cloned()).unwrap_or_default();
                let record =
                    members.iter().zip(args).map(|(member, arg)| ((*member).to_owned(), json(arg)));
                list.push(Value::Object(record.collect()));
                Value::Array(list)
            }
            (_, [value, ..]) => json(value),
            (_, []) => return,
        };
        options.insert(self.name.to_owned(), new);
    }

    /// Checks the type of a value, and converts whole numbers to integers.
    pub(crate) fn read(&self, value: &Value) -> Result<Value, String> {
        if let Form::Choice(words) = self.form {
            let number = whole_number(value).and_then(|n| usize::try_from(n).ok());
            let number = number.or_else(|| words.iter().position(|word| value == word));
            return match number.filter(|number| *number < words.len()) {
                Some(number) => Ok(number.into()),
                None => Err(format!("{:?} must be one of {}", self.name, words.join(", "))),
            };
        }
        if self.form == Form::Duration
            && let Some(duration) = written_duration(value)
        {
            return Ok(duration.0.into());
        }
        let fits = match self.form {
            Form::Text | Form::Template => value.is_string(),
            Form::Texts | Form::Templates => is_list(value, Value::is_string),
            Form::Bool => value.is_boolean(),
            Form::Int | Form::Duration | Form::Choice(_) => whole_number(value).is_some(),
            Form::TextMap => is_map(value, |_, value| value.is_string()),
            Form::Values | Form::Data => value.is_object(),
            Form::Records(members) => {
                let known =
                    |name: &str, value: &Value| members.contains(&name) && value.is_string();
                is_list(value, |record| is_map(record, known))
            }
        };
        if !fits {
            let name = self.name;
            let expected = self.form.expected();
            let got = match self.form.wrong_element(value) {
                Some(element) => format!("an element of type {}", shape(element)),
                None => shape(value).to_owned(),
            };
            return Err(format!("{name:?} expected type {expected}, got {got}"));
        }
        Ok(whole_number(value).map_or_else(|| value.clone(), Value::from))
    }

    /// Validates the templates in a value of the right type.
    pub(crate) fn check_templates(&self, value: &Value) -> Result<(), String> {
        let holds_templates =
            matches!(self.form, Form::Template | Form::Templates | Form::Values | Form::Records(_));
        if holds_templates { check_texts(self.name, value) } else { Ok(()) }
    }

    /// Checks the value of a new handler. Errors don't quote plain text, which may be a secret.
    pub(crate) fn check_new(&self, kind: &str, value: &Value) -> Result<(), String> {
        let name = self.name;
        if self.is_rendered {
            return check_texts(name, value);
        }
        if !matches!(self.form, Form::Text | Form::Texts) {
            return Ok(());
        }
        for text in strings(value) {
            if !reads_fields(text) {
                check_address(name, text)?;
            } else if !WITH_OWN_TEMPLATES.contains(&(kind, name)) {
                return Err(format!("{name} is not a template, and would be sent with its braces"));
            }
        }
        Ok(())
    }
}

impl Form {
    fn expected(self) -> String {
        let text = match self {
            Self::Text | Self::Template => "string",
            Self::Texts | Self::Templates => "list of strings",
            Self::Bool => "bool",
            Self::Int | Self::Choice(_) => "integer",
            Self::Duration => "duration (such as 30s)",
            Self::TextMap => "map of strings",
            Self::Values | Self::Data => "map",
            Self::Records(members) => return format!("list of {{{}}}", members.join(", ")),
        };
        text.to_owned()
    }

    /// The first element of the wrong type, if `value` is the right kind of collection.
    fn wrong_element(self, value: &Value) -> Option<&Value> {
        match self {
            Self::Texts | Self::Templates => {
                value.as_array()?.iter().find(|item| !item.is_string())
            }
            Self::TextMap => value.as_object()?.values().find(|member| !member.is_string()),
            Self::Records(_) => value.as_array()?.iter().find(|item| !item.is_object()),
            _ => None,
        }
    }
}

/// The text options that have templates over other data, by kind. Those in the arguments of a
/// program are for the program.
const WITH_OWN_TEMPLATES: [(&str, &str); 4] =
    [("aggregate", "message"), ("exec", "args"), ("kafka", "template"), ("post", "url")];

/// True if the text is meant as a template. A password may contain braces by chance.
fn reads_fields(text: &str) -> bool {
    let template = Template::parse("", text, Mode::TextWithJson);
    template.is_ok_and(|template| !template.reads().is_empty())
}

/// Checks the URL of a service with the parser of the HTTP client.
fn check_address(name: &str, text: &str) -> Result<(), String> {
    if !matches!(name, "url" | "channel-url") || text.is_empty() || text.contains("{{") {
        return Ok(());
    }
    url::Url::parse(text).map(drop).map_err(|why| format!("{name} is not a valid URL: {why}"))
}

/// All strings in a value.
pub(crate) fn strings(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(items) => items.iter().flat_map(strings).collect(),
        Value::Object(members) => members.values().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}

/// Validates all strings in a value as templates.
fn check_texts(name: &str, value: &Value) -> Result<(), String> {
    match value {
        Value::String(text) => check_template(name, text),
        Value::Array(items) => items.iter().try_for_each(|item| check_texts(name, item)),
        Value::Object(members) => {
            members.iter().try_for_each(|(name, member)| check_texts(name, member))
        }
        _ => Ok(()),
    }
}

/// Returns an integer, even if it is written as `5.0`.
pub fn whole_number(value: &Value) -> Option<i64> {
    let whole = |f: f64| (f.trunc() == f && f.abs() < 9e18).then_some(f as i64);
    value.as_i64().or_else(|| value.as_f64().and_then(whole))
}

/// Reads a duration such as `30s`, `1h30m` or `2d`, or 0. It is never negative.
pub fn written_duration(value: &Value) -> Option<Duration> {
    if whole_number(value) == Some(0) {
        return Some(Duration(0));
    }
    let text = value.as_str()?;
    Duration::parse_go(text)
        .or_else(|| Duration::parse_influx(text))
        .filter(|duration| duration.0 >= 0)
}

fn is_map(value: &Value, fits: impl Fn(&str, &Value) -> bool) -> bool {
    value.as_object().is_some_and(|map| map.iter().all(|(name, value)| fits(name, value)))
}

fn is_list(value: &Value, fits: impl Fn(&Value) -> bool) -> bool {
    value.as_array().is_some_and(|list| list.iter().all(fits))
}

/// Converts a script value.
fn json(value: &tick::Value) -> Value {
    match value {
        tick::Value::Bool(b) => Value::Bool(*b),
        tick::Value::Int(n) => Value::from(*n),
        tick::Value::Float(f) => Value::from(*f),
        tick::Value::String(text) => Value::from(&**text),
        tick::Value::Duration(d) => Value::from(d.0),
        tick::Value::List(items) => items.iter().map(json).collect(),
        _ => Value::Null,
    }
}

/// The name of a value's type, for messages.
fn shape(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "list",
        Value::Object(_) => "object",
    }
}
