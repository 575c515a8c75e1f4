//! Reads the TOML file into a [`Draft`], and reports unknown names and invalid values with their
//! line.

use std::collections::BTreeSet;
use std::path::Path;

use receiver::Options;
use receiver::schema::{ConfigKey, ConfigSection, KeyType};
use serde_json::{Map, Value as Json};
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::draft::Draft;
use super::environment::{PREFIX, join};
use super::error::{ConfigError, Origin};
use super::schema::{TOP, section, sections};
use super::settings::new_element;
use super::unsupported;
use super::values::{convert, defaults, in_range};

type Value<'a> = Spanned<DeValue<'a>>;
type Entry<'a, 'b> = (&'b Spanned<DeString<'a>>, &'b Value<'a>);

pub(super) fn read(path: &Path, text: &str) -> Draft {
    let (tree, syntax_errors) = DeTable::parse_recoverable(text);
    let line_ends = text.match_indices('\n').map(|(at, _)| at).collect();
    let draft = Draft { source: Some(path.to_owned()), ..Draft::default() };
    let mut reader = Reader { path, line_ends, draft, without_effect: BTreeSet::new() };
    reader.document(tree.get_ref());
    let syntax_errors = syntax_errors.iter().map(|error| {
        let origin = error.span().map_or(Origin::File(path.to_owned()), |s| reader.origin(s.start));
        ConfigError::new(origin, "invalid TOML", error.message())
    });
    let syntax_errors: Vec<ConfigError> = syntax_errors.collect();
    let Reader { mut draft, without_effect, .. } = reader;
    // Other errors on the line of a syntax error are only its consequences.
    let errors = draft.errors.get_mut();
    errors.retain(|error| syntax_errors.iter().all(|syntax| syntax.origin != error.origin));
    errors.extend(syntax_errors);
    if !without_effect.is_empty() {
        let names = Vec::from_iter(without_effect).join(", ");
        draft.warnings.push(format!("these options have no effect: {names}"));
    }
    draft
}

struct Reader<'a> {
    path: &'a Path,
    line_ends: Vec<usize>,
    draft: Draft,
    /// Unsupported options of the original that the file sets.
    without_effect: BTreeSet<String>,
}

/// The table that is being read.
struct Scope {
    /// For messages: `[http]`, `[[influxdb]]`, `[httppost.basic-auth]`. Empty at the top level.
    header: String,
    /// For [`Draft::origins`].
    path: String,
    /// The prefix of the environment variables for its keys.
    variable: String,
    keys: &'static [ConfigKey],
}

impl Scope {
    fn nested(&self, name: &str, keys: &'static [ConfigKey]) -> Self {
        let header = format!("[{}.{name}]", self.header.trim_matches(['[', ']']));
        Self {
            header,
            path: format!("{}.{name}", self.path),
            variable: join(&self.variable, name),
            keys,
        }
    }
}

impl Reader<'_> {
    fn origin(&self, offset: usize) -> Origin {
        Origin::Line(self.path.to_owned(), 1 + self.line_ends.partition_point(|end| *end < offset))
    }

    fn report<T>(&self, at: &Spanned<T>, subject: &str, text: String) {
        let error = ConfigError::new(self.origin(at.span().start), subject, text);
        self.draft.errors.borrow_mut().push(error);
    }

    fn document(&mut self, tree: &DeTable<'_>) {
        let scope = Scope {
            header: String::new(),
            path: ".0".to_owned(),
            variable: PREFIX.to_owned(),
            keys: TOP.keys,
        };
        let mut top = defaults(TOP.keys);
        for (key, value) in tree {
            let name: &str = key.get_ref();
            let mut tables = items(value).iter().filter_map(|item| item.get_ref().as_table());
            if !name.is_empty()
                && let Some(section) = section(name)
            {
                self.section(section, value);
            } else if unsupported::SECTIONS.contains(&name) {
                let switches = tables.filter_map(|table| table.get("enabled"));
                for enabled in switches.filter(|switch| switch.get_ref().as_bool() == Some(true)) {
                    let text = "this section is not supported; set enabled = false or remove it";
                    self.report(enabled, &format!("[{name}] enabled"), text.to_owned());
                }
            } else if tables.next().is_none() {
                self.entry(&scope, (key, value), &mut top);
            } else if !unsupported::IGNORED.contains(&name) {
                let near = model::nearest(name, sections().skip(1).map(|section| section.name));
                let hint = near.map_or_default(|near| format!("; did you mean [{near}]?"));
                self.report(key, &format!("[{name}]"), format!("unknown section{hint}"));
            }
        }
        *self.draft.settings.elements_mut("") = vec![Options(top)];
    }

    fn section(&mut self, section: &ConfigSection, value: &Value<'_>) {
        let is_list = value.get_ref().is_array();
        if is_list != section.id_key.is_some() && !section.may_be_table {
            let text = format!("expected {section}, got {}", describe(value));
            self.report(value, &format!("[{}]", section.name), text);
            return;
        }
        let mut elements = Vec::new();
        for item in items(value) {
            let path = format!("{}.{}", section.name, elements.len());
            let index = section.id_key.map_or(String::new(), |_| elements.len().to_string());
            let variable = join(&join(PREFIX, section.name), &index);
            let scope = Scope { header: section.to_string(), path, variable, keys: section.keys };
            let Some(table) = self.table(&scope, item) else { continue };
            let mut element = if is_list { new_element(section).0 } else { defaults(section.keys) };
            let mut without_effect = BTreeSet::new();
            for (key, value) in table {
                if !unsupported::is_option(section.name, key.get_ref()) {
                    self.entry(&scope, (key, value), &mut element);
                } else if !to_json(value).is_some_and(|value| is_zero(&value)) {
                    without_effect.insert(format!("{section} {key}"));
                }
            }
            if element.get("enabled") != Some(&Json::Bool(false)) {
                self.without_effect.append(&mut without_effect);
            }
            elements.push(Options(element));
        }
        // An empty list keeps the defaults.
        if !elements.is_empty() {
            *self.draft.settings.elements_mut(section.name) = elements;
        }
    }

    /// Records where a table is, or reports that the value is not a table.
    fn table<'a, 'b>(&mut self, scope: &Scope, value: &'b Value<'a>) -> Option<&'b DeTable<'a>> {
        self.draft.origins.insert(scope.path.clone(), self.origin(value.span().start));
        if !value.get_ref().is_table() {
            self.report(value, &scope.header, format!("expected a table, got {}", describe(value)));
        }
        value.get_ref().as_table()
    }

    fn nested(&mut self, scope: &Scope, value: &Value<'_>) -> Json {
        let mut element = defaults(scope.keys);
        for entry in self.table(scope, value).into_iter().flatten() {
            self.entry(scope, entry, &mut element);
        }
        element.into()
    }

    /// Reads one `key = value` into `element`. As in the original, keys are case-insensitive.
    fn entry(&mut self, at: &Scope, (name, value): Entry<'_, '_>, element: &mut Map<String, Json>) {
        let subject = format!("{} {name}", at.header);
        let Some(key) = at.keys.iter().find(|k| k.name.eq_ignore_ascii_case(name.get_ref())) else {
            self.report(name, &subject, unknown_key(name.get_ref(), at.keys));
            return;
        };
        let origin = self.origin(name.span().start);
        self.draft.origins.insert(format!("{}.{}", at.path, key.name), origin);
        let stored = &mut element[key.name];
        match key.kind {
            KeyType::Table(keys) => *stored = self.nested(&at.nested(key.name, keys), value),
            KeyType::Tables(keys) => {
                let scope = at.nested(key.name, keys);
                for (name, value) in self.table(&scope, value).into_iter().flatten() {
                    let name: &str = name.get_ref();
                    stored[name] = self.nested(&scope.nested(name, keys), value);
                }
            }
            _ => match (validate(at, key, value), stored) {
                // As in the original, the file adds to the default entries.
                (Ok(Json::Object(new)), Json::Object(entries)) => entries.extend(new),
                (Ok(new), stored) => *stored = new,
                (Err(text), _) => self.report(value, &subject, text),
            },
        }
    }
}

fn validate(at: &Scope, key: &ConfigKey, value: &Value<'_>) -> Result<Json, String> {
    let expected = match key.kind {
        KeyType::Int(_) => "an integer",
        KeyType::Float(_) => "a finite number",
        KeyType::Bool(_) => "true or false",
        KeyType::Duration(_) => "a duration such as \"10s\" or \"1h30m\"",
        KeyType::List(_) | KeyType::Secrets => "a list of strings",
        KeyType::Map => "a table of strings",
        KeyType::Lists(_) => "a table of lists of strings",
        KeyType::Loose(_) => "a string or a number",
        _ => "a string",
    };
    let got = describe(value);
    let got = if expected.starts_with(got) { "an entry of a different type" } else { got };
    let wrong_type = format!("expected {expected}, got {got}");
    let mut given = to_json(value).ok_or(&wrong_type)?;
    unescape(&mut given, &join(&at.variable, key.name))?;
    in_range(key, convert(key.kind, &given, &wrong_type)?)
}

/// Unescapes `$${NAME}` in all strings. Fails on `${NAME}`, which Telegraf would expand, and
/// suggests the environment `variable` that sets the value.
fn unescape(value: &mut Json, variable: &str) -> Result<(), String> {
    match value {
        Json::String(text) => {
            *text = alert::unescape_variables(text).ok_or_else(|| {
                format!(
                    "${{NAME}} is not expanded in this file: leave the value empty and set the \
                     environment variable {variable}, or write $${{NAME}} for the literal text"
                )
            })?;
        }
        Json::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                unescape(item, &format!("{variable}_{index}"))?;
            }
        }
        Json::Object(entries) => {
            for (name, entry) in entries {
                unescape(entry, &format!("{variable}_{name}"))?;
            }
        }
        _ => {}
    }
    Ok(())
}

fn unknown_key(name: &str, keys: &[ConfigKey]) -> String {
    if let Some(near) = model::nearest(name, keys.iter().map(|key| key.name)) {
        return format!("unknown key; did you mean {near:?}?");
    }
    let owners = sections().filter(|section| section.key(name).is_some()).take(3);
    match &*owners.map(ToString::to_string).collect::<Vec<_>>() {
        [] => "unknown key".to_owned(),
        [top, ..] if top.is_empty() => "unknown key; it belongs at the top of the file".to_owned(),
        owners => format!("unknown key; it belongs in {}", owners.join(" or ")),
    }
}

/// The items of an array, or else the value itself.
fn items<'a, 'b>(value: &'b Value<'a>) -> &'b [Value<'a>] {
    value.get_ref().as_array().map_or(std::slice::from_ref(value), |items| items)
}

/// Returns `None` for values that JSON cannot represent.
fn to_json(value: &Value<'_>) -> Option<Json> {
    match value.get_ref() {
        DeValue::String(text) => Some(Json::from(&**text)),
        DeValue::Boolean(flag) => Some(Json::from(*flag)),
        DeValue::Integer(n) => i64::from_str_radix(n.as_str(), n.radix()).ok().map(Json::from),
        DeValue::Float(x) => serde_json::Number::from_f64(x.as_str().parse().ok()?).map(Json::from),
        DeValue::Array(items) => items.iter().map(to_json).collect(),
        DeValue::Table(table) => {
            table.iter().map(|(name, value)| Some((name.to_string(), to_json(value)?))).collect()
        }
        DeValue::Datetime(_) => None,
    }
}

/// True for Go's zero values, which mean that an option is not used.
fn is_zero(value: &Json) -> bool {
    ["\"\"", "false", "0", "[]", "{}"].contains(&&*value.to_string())
}

fn describe(value: &Value<'_>) -> &'static str {
    match value.get_ref() {
        DeValue::String(_) => "a string",
        DeValue::Integer(_) => "an integer",
        DeValue::Float(_) => "a floating-point number",
        DeValue::Boolean(_) => "a boolean",
        DeValue::Datetime(_) => "a date",
        DeValue::Array(_) => "a list",
        DeValue::Table(_) => "a table",
    }
}
