//! The options of a handler, or of one element of a section of `kapacitor.conf`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use model::Duration;
use serde_json::{Map, Value};

use crate::{HandlerKind, KindError};

/// Values by name. A missing value reads as empty, false or 0. Durations are nanoseconds.
#[derive(Clone, Default, PartialEq)]
pub struct Options(pub Map<String, Value>);

impl Options {
    pub fn none() -> &'static Self {
        static NONE: LazyLock<Options> = LazyLock::new(Options::default);
        &NONE
    }

    /// Validates the options of a handler: names, types and templates. As in the original, names
    /// are case-insensitive.
    pub(crate) fn for_handler(
        kind: &'static HandlerKind,
        given: &Map<String, Value>,
    ) -> Result<Self, KindError> {
        let mut options = Map::new();
        for (name, value) in given {
            let refuse = |text| KindError::Options { kind: kind.name, option: name.clone(), text };
            let known = kind.options.iter().find(|known| known.name.eq_ignore_ascii_case(name));
            let parameter = known.ok_or_else(|| refuse(describe_unknown(kind, name)))?;
            if !value.is_null() {
                let value = parameter.read(value).map_err(refuse)?;
                parameter.check_templates(&value).map_err(KindError::Value)?;
                options.insert(parameter.name.to_owned(), value);
            }
        }
        Ok(Self(options))
    }

    /// An element of a section. The values are not validated.
    pub fn for_section(keys: BTreeMap<&'static str, Value>) -> Self {
        Self(keys.into_iter().map(|(key, value)| (key.to_owned(), value)).collect())
    }

    pub fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name)
    }

    pub fn text(&self, name: &str) -> &str {
        self.get(name).and_then(Value::as_str).unwrap_or_default()
    }

    /// Fails with `otherwise` if the string is empty.
    pub(crate) fn need(&self, name: &str, otherwise: &str) -> Result<(), String> {
        if self.text(name).is_empty() { Err(otherwise.to_owned()) } else { Ok(()) }
    }

    /// Like `need`, and requires an HTTP or HTTPS URL. The error contains the URL, so do not use
    /// this for secrets.
    pub(crate) fn need_url(&self, name: &str, otherwise: &str) -> Result<(), String> {
        self.need(name, otherwise)?;
        let url = self.text(name);
        match url.split_once("://") {
            Some(("http" | "https", rest)) if !rest.is_empty() => Ok(()),
            Some(_) => Err(format!("invalid URL {url:?}: must start with http:// or https://")),
            None => Err(format!("invalid URL {url:?}: parse {url:?}: missing protocol scheme")),
        }
    }

    /// Fails if the string is neither empty nor an HTTP or HTTPS URL. The error does not contain
    /// it.
    pub(crate) fn check_url(&self, name: &str) -> Result<(), String> {
        // A value from a file often ends with a line break, which the HTTP client ignores.
        let url = self.text(name).trim().to_ascii_lowercase();
        let is_url =
            matches!(url.split_once("://"), Some(("http" | "https", rest)) if !rest.is_empty());
        if is_url || self.text(name).is_empty() {
            return Ok(());
        }
        Err(format!("{name} must start with http:// or https://, followed by a host"))
    }

    pub fn texts(&self, name: &str) -> Vec<&str> {
        let list = self.get(name).and_then(Value::as_array);
        list.into_iter().flatten().filter_map(Value::as_str).collect()
    }

    pub fn flag(&self, name: &str) -> bool {
        self.get(name).and_then(Value::as_bool).unwrap_or_default()
    }

    pub fn int(&self, name: &str) -> i64 {
        self.get(name).and_then(Value::as_i64).unwrap_or_default()
    }

    pub fn duration(&self, name: &str) -> Duration {
        Duration(self.int(name))
    }

    pub fn map(&self, name: &str) -> impl Iterator<Item = (&String, &Value)> {
        self.get(name).and_then(Value::as_object).into_iter().flatten()
    }
}

/// Suggests the closest option of the kind, or else lists all of them.
fn describe_unknown(kind: &HandlerKind, name: &str) -> String {
    if let Some(error) = model::missing_space(name) {
        return error;
    }
    let mut known: Vec<&str> = kind.options.iter().map(|known| known.name).collect();
    known.dedup();
    match model::nearest(name, known.iter().copied()) {
        Some(near) => format!("unknown option {name:?}: did you mean {near}?"),
        None => format!("unknown option {name:?} (known: {})", known.join(", ")),
    }
}

/// Shows only the names, because any value may be a secret.
impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
