//! The effective value of every option of `kapacitor.conf`, untyped. File, environment and API
//! write them, [`super::Config`] is built from them, and `GET /config` shows them.

use std::collections::BTreeMap;

use receiver::Options;
use receiver::schema::ConfigSection;
use serde_json::Value as Json;

use super::schema::{is_overridable, sections};
use super::values::defaults;

/// Lists that are empty by default. All other sections have one element with default values.
const EMPTY_BY_DEFAULT: [&str; 2] = ["kubernetes", "udp"];

/// Options that take effect without a restart when the configuration is reloaded.
const RELOADED: [(&str, &str); 8] = [
    ("logging", "level"),
    ("cluster", "keys"),
    ("cluster", "keys-file"),
    ("cluster", "admin-keys"),
    ("cluster", "admin-keys-file"),
    ("auth", "write-token"),
    ("auth", "write-tokens-file"),
    ("auth", "users-file"),
];

/// The elements of all sections. A `[table]` has exactly one. Every element has all keys of its
/// section, and every value has the type and range that the schema requires.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings(BTreeMap<&'static str, Vec<Options>>);

impl Default for Settings {
    fn default() -> Self {
        let elements = |section: &ConfigSection| {
            let count = usize::from(!EMPTY_BY_DEFAULT.contains(&section.name));
            (section.name, vec![Options(defaults(section.keys)); count])
        };
        Self(sections().map(elements).collect())
    }
}

impl Settings {
    /// The elements of a section of the schema.
    ///
    /// # Panics
    /// If the schema has no such section.
    pub fn elements(&self, section: &str) -> &[Options] {
        &self.0[section]
    }

    pub(super) fn elements_mut(&mut self, section: &'static str) -> &mut Vec<Options> {
        self.0.entry(section).or_default()
    }

    /// Sets a string in a `[table]`.
    pub(super) fn set(&mut self, section: &'static str, key: &str, text: &str) {
        self.elements_mut(section)[0].0[key] = text.into();
    }

    /// The headers of the sections that differ in options which only take effect at startup.
    pub fn need_restart(&self, other: &Self) -> Vec<String> {
        let mut old = self.clone();
        let mut new = other.clone();
        for (section, key) in RELOADED {
            old.set(section, key, "");
            new.set(section, key, "");
        }
        let header = |section: &ConfigSection| match section.name {
            "" => "the top-level options".to_owned(),
            _ => section.to_string(),
        };
        sections().filter(|s| old.elements(s.name) != new.elements(s.name)).map(header).collect()
    }
}

/// A new element of a `[[list]]`. As in the original, most lists ignore the defaults here.
pub(super) fn new_element(section: &ConfigSection) -> Options {
    let mut element = defaults(section.keys);
    if is_overridable(section) && !["influxdb", "mqtt"].contains(&section.name) {
        for value in element.values_mut() {
            match value {
                Json::String(text) => text.clear(),
                Json::Bool(flag) => *flag = false,
                _ => {}
            }
        }
    }
    Options(element)
}
