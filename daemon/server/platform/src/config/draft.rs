//! A configuration under construction: its settings, their origins, and the errors found so far.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json};

use super::error::{ConfigError, Origin};
use super::schema::section;
use super::settings::Settings;
use crate::system::logging::Secret;

#[derive(Default)]
pub(super) struct Draft {
    /// The file, if there is one.
    pub(super) source: Option<PathBuf>,
    /// An invalid value is reported in `errors` and leaves the setting unchanged.
    pub(super) settings: Settings,
    /// By `SECTION.INDEX` for elements, and by `SECTION.INDEX.KEY` for values.
    pub(super) origins: BTreeMap<String, Origin>,
    pub(super) errors: RefCell<Vec<ConfigError>>,
    pub(super) warnings: Vec<String>,
}

/// Typed access to one element of a [`Draft`].
pub(super) struct Element<'a> {
    pub(super) draft: &'a Draft,
    pub(super) values: &'a Map<String, Json>,
    /// `SECTION.INDEX`
    pub(super) path: String,
    /// `[http]` or `[[influxdb]]`, for messages.
    pub(super) header: String,
}

impl Draft {
    pub(super) fn elements(&self, name: &str) -> Vec<Element<'_>> {
        let header = section(name).expect("the section is in the schema").to_string();
        let elements = self.settings.elements(name).iter().enumerate();
        let elements = elements.map(|(index, element)| {
            let path = format!("{name}.{index}");
            Element { draft: self, values: &element.0, path, header: header.clone() }
        });
        elements.collect()
    }

    pub(super) fn table(&self, name: &str) -> Element<'_> {
        self.elements(name).remove(0)
    }
}

impl Element<'_> {
    /// Reports an error at the location of `key`. The message starts with `subject`.
    pub(super) fn report(&self, key: &str, subject: &str, text: impl Into<String>) {
        let Draft { origins, source, errors, .. } = self.draft;
        let origin = origins.get(&format!("{}.{key}", self.path)).or(origins.get(&self.path));
        let origin = origin.cloned().or(source.clone().map(Origin::File));
        errors.borrow_mut().push(ConfigError::new(
            origin.unwrap_or(Origin::Default),
            subject,
            text,
        ));
    }

    /// Reports an error, prefixed with section and key.
    pub(super) fn invalid(&self, key: &str, text: impl Into<String>) {
        self.report(key, &format!("{} {key}", self.header), text);
    }

    /// Reports the original's error message if a string or list is empty.
    pub(super) fn require(&self, key: &str, text: &str) {
        if self.is_empty(key) {
            self.report(key, "", text);
        }
    }

    pub(super) fn is_empty(&self, key: &str) -> bool {
        self.values[key] == "" || self.values[key].as_array().is_some_and(Vec::is_empty)
    }

    pub(super) fn get<T: DeserializeOwned>(&self, key: &str) -> T {
        T::deserialize(&self.values[key]).expect("the schema guarantees type and range")
    }

    pub(super) fn text(&self, key: &str) -> &str {
        self.values[key].as_str().unwrap_or_default()
    }

    pub(super) fn secret(&self, key: &str) -> Secret {
        Secret::new(self.text(key))
    }

    pub(super) fn duration(&self, key: &str) -> Duration {
        Duration::from_nanos(self.get(key))
    }

    /// Returns `None` for `0s`.
    pub(super) fn nonzero_duration(&self, key: &str) -> Option<Duration> {
        Some(self.duration(key)).filter(|duration| !duration.is_zero())
    }

    /// Returns `None` for an empty path.
    pub(super) fn path(&self, key: &str) -> Option<PathBuf> {
        Some(self.text(key)).filter(|text| !text.is_empty()).map(PathBuf::from)
    }

    /// Reports an error and returns a placeholder in its place.
    pub(super) fn or_report<T: Default>(&self, key: &str, result: Result<T, String>) -> T {
        result.map_err(|text| self.invalid(key, text)).unwrap_or_default()
    }

    pub(super) fn parse<T: Default>(&self, key: &str, parse: fn(&str) -> Result<T, String>) -> T {
        self.or_report(key, parse(self.text(key)))
    }

    /// Parses every item of a list.
    pub(super) fn parse_each<T>(&self, key: &str, parse: fn(&str) -> Result<T, String>) -> Vec<T> {
        let items = self.get::<Vec<String>>(key).into_iter().zip(1..);
        let parsed = items.map(|(text, n)| parse(&text).map_err(|e| format!("item {n}: {e}")));
        parsed.filter_map(|item| self.or_report(key, item.map(Some))).collect()
    }
}
