//! Configuration changes through the HTTP API: the update requests, the stored overrides, and how
//! they are applied on top of file, environment and flags. Error messages are the original's.

mod addresses;
mod secrets;

use std::collections::BTreeMap;

use receiver::Options;
use receiver::schema::{ConfigKey, ConfigSection, KeyType};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

pub use self::addresses::is_from_file;
use super::Config;
use super::build::build_sections;
use super::draft::Draft;
use super::influxdb::{build_influxdb, default_protocol};
use super::kubernetes::build_kubernetes;
use super::schema::{api_name, is_handler_section, is_overridable, section};
use super::settings::{Settings, new_element};
use super::values::{convert, from_text, in_range};

/// The option that marks the default element of a list.
const DEFAULT: &str = "default";

/// A request to change a section (`add`, `remove`) or one of its elements (`set`, `delete`).
#[derive(Deserialize)]
pub struct Update {
    set: Option<Map<String, Json>>,
    delete: Option<Vec<String>>,
    add: Option<Map<String, Json>>,
    remove: Option<Vec<String>>,
}

/// The changed options of one element. They may be secrets, so there is no `Debug`.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Override {
    /// True if the API added the element.
    added: bool,
    options: Map<String, Json>,
}

/// All overrides, by `SECTION/ELEMENT`.
pub type Overrides = BTreeMap<String, Override>;

/// True if changes at this path apply to all members of a cluster.
pub fn is_shared(path: &str) -> bool {
    path.split('/').next().is_some_and(is_handler_section)
}

/// Applies an update of `SECTION` or `SECTION/ELEMENT`. Returns the new overrides, and the path of
/// the element that received new values.
///
/// # Errors
/// If the actions do not fit each other or the path, an element cannot be added, or the update
/// breaks the rules for secrets. Other values are not validated here.
pub fn update(
    stored: &Overrides,
    base: &Settings,
    path: &str,
    update: Update,
) -> Result<(Overrides, Option<String>), String> {
    let invalid = |text: &str| Err(format!("invalid update action: {text}"));
    let mut set = update.set.unwrap_or_default();
    let delete = update.delete.unwrap_or_default();
    let add = update.add.unwrap_or_default();
    let remove = update.remove.unwrap_or_default();
    let changes_list = !add.is_empty() || !remove.is_empty();
    if changes_list && (!set.is_empty() || !delete.is_empty()) {
        return invalid("cannot provide both set/delete and add/remove actions in the same update");
    }

    let (name, element) = match path.split_once('/') {
        Some((name, element)) => (name, Some(element)),
        None => (path, None),
    };
    if !name.chars().all(|c| c.is_alphanumeric() || "-_+".contains(c)) {
        return invalid(&format!("invalid section name {name:?}"));
    }

    let mut stored = stored.clone();
    // Only one element of a section can be the default.
    if makes_default(&set) || makes_default(&add) {
        for (_, other) in stored.iter_mut().filter(|(key, _)| key.split('/').next() == Some(name)) {
            other.options.remove(DEFAULT);
        }
    }

    let mut changed = None;
    match (element, changes_list) {
        (None, false) => return invalid("element not specified, are you missing a trailing '/'?"),
        (Some(element), false) => {
            changed = (!set.is_empty()).then(|| path.to_owned());
            let entry = stored.entry(path.to_owned()).or_default();
            if let Some(section) = overridable(name)
                && let Some(current) = entry.applied_to(section, base, element)
            {
                secrets::drop_placeholders(section, &mut set, &current);
                secrets::check(section, &set, &current)?;
            }
            entry.options.extend(set);
            entry.options.retain(|name, _| !delete.contains(name));
        }
        // Chronograf ends the path with a slash.
        (None | Some(""), true) => {
            if !add.is_empty() {
                let (path, added) = add_element(base, name, add)?;
                stored.insert(path.clone(), added);
                changed = Some(path);
            }
            for element in remove {
                stored.remove(&format!("{name}/{element}"));
            }
        }
        (Some(_), true) => return invalid("add and remove apply to a section, not to an element"),
    }

    stored.retain(|_, entry| *entry != Override::default());
    Ok((stored, changed))
}

fn makes_default(options: &Map<String, Json>) -> bool {
    options.get(DEFAULT) == Some(&Json::Bool(true))
}

/// Returns the path and the override of a new element.
fn add_element(
    base: &Settings,
    name: &str,
    mut options: Map<String, Json>,
) -> Result<(String, Override), String> {
    let section = overridable(name).ok_or_else(|| format!("unknown section {name:?}"))?;
    let not_a_list = || format!("section {name:?} is not a list, cannot add new element");
    let key = section.id_key.ok_or_else(not_a_list)?;
    let id = options.remove(key).ok_or_else(|| format!("missing key {key:?} in \"add\" map"))?;
    let wrong_type = || format!("expected {key:?} key to be a string, got {}", go_kind(&id));
    let id = id.as_str().ok_or_else(wrong_type)?;
    if position(section, base, id).is_some() {
        return Err(format!("{name}/{id} already exists in the configuration file; use \"set\""));
    }
    Ok((format!("{name}/{id}"), Override { added: true, options }))
}

/// The index of an element. The only element of a `[table]` has the empty id.
fn position(section: &ConfigSection, settings: &Settings, id: &str) -> Option<usize> {
    let mut elements = settings.elements(section.name).iter();
    elements.position(|element| section.id_key.map_or("", |key| element.text(key)) == id)
}

fn overridable(name: &str) -> Option<&'static ConfigSection> {
    section(name).filter(|section| is_overridable(section))
}

impl Override {
    /// The element with all valid options of this override; `None` if it does not exist.
    fn applied_to(&self, section: &ConfigSection, base: &Settings, id: &str) -> Option<Options> {
        let existing =
            position(section, base, id).map(|at| base.elements(section.name)[at].clone());
        let mut element = existing.or_else(|| self.added.then(|| new_element(section)))?;
        for key in section.keys {
            if let Some(given) = self.options.get(api_name(key)) {
                let _ = set(&mut element.0[key.name], key, given);
            }
        }
        Some(element)
    }

    /// Returns the settings with this override applied to the element at `path`.
    fn apply(&self, path: &str, settings: &Settings) -> Result<Settings, String> {
        let (name, id) = path.split_once('/').unwrap_or((path, ""));
        let section = overridable(name).ok_or_else(|| format!("unknown section {name}"))?;
        let found = position(section, settings, id);
        let exists = found.is_some() || self.added && section.id_key.is_some();
        let is_known =
            |name: &&str| exists && section.keys.iter().any(|key| api_name(key) == *name);
        let names = self.options.keys().map(String::as_str);
        let unknown: Vec<&str> = names.filter(|name| !is_known(name)).collect();
        if !exists || !unknown.is_empty() {
            return Err(format!("unknown options [{}] in section {name}", unknown.join(" ")));
        }
        let mut changed = settings.clone();
        let elements = changed.elements_mut(section.name);
        let index = found.unwrap_or(elements.len());
        if found.is_none()
            && let Some(id_key) = section.id_key
        {
            elements.push(new_element(section));
            elements[index].0[id_key] = id.into();
            if let Some(protocol) = elements[index].0.get_mut("subscription-protocol") {
                *protocol = default_protocol(settings);
            }
        }
        secrets::check(section, &self.options, &elements[index])?;
        if makes_default(&self.options) {
            for other in &mut *elements {
                other.0[DEFAULT] = false.into();
            }
        }
        for key in section.keys {
            let name = api_name(key);
            let Some(given) = self.options.get(name) else { continue };
            if section.id_key == Some(name) {
                return Err(format!("cannot override element key {name}"));
            }
            // Otherwise the caller could send any file of this host to a server of their choice.
            if let Some(kind) = name.strip_suffix("-template-file")
                && given != ""
            {
                return Err(format!("cannot set option {name}: set {kind}-template instead"));
            }
            let stored = &mut elements[index].0[key.name];
            set(stored, key, given).map_err(|why| format!("cannot set option {name}: {why}"))?;
        }
        Ok(changed)
    }
}

impl Config {
    /// Applies all valid overrides. Also returns the reason for each invalid one, by path: the file
    /// may have changed since they were stored.
    pub fn overridden(&self, stored: &Overrides) -> (Self, BTreeMap<String, String>) {
        let (mut config, invalid) = self.with_valid(stored);
        addresses::restrict(&mut config, self);
        (config, invalid)
    }

    fn with_valid(&self, stored: &Overrides) -> (Self, BTreeMap<String, String>) {
        let mut invalid = BTreeMap::new();
        let mut settings = self.settings.clone();
        for (path, entry) in stored {
            match entry.apply(path, &settings) {
                Ok(changed) => settings = changed,
                Err(why) => {
                    invalid.insert(path.clone(), why);
                }
            }
        }
        if let Ok(config) = self.with(settings) {
            return (config, invalid);
        }
        // The overrides are not valid together. Keep each one that is compatible with those before
        // it.
        let mut config = self.clone();
        for (path, entry) in stored {
            match entry.apply(path, &config.settings).and_then(|changed| config.with(changed)) {
                Ok(changed) => config = changed,
                Err(why) => {
                    invalid.entry(path.clone()).or_insert(why);
                }
            }
        }
        (config, invalid)
    }

    /// Rebuilds the parts that the API can change.
    fn with(&self, settings: Settings) -> Result<Self, String> {
        let draft = Draft { settings, ..Draft::default() };
        let influxdb = build_influxdb(&draft, &self.hostname);
        let kubernetes = build_kubernetes(&draft);
        let sections = build_sections(&draft);
        if let Some(error) = draft.errors.into_inner().first() {
            // The errors of handler sections are the original's, and name no key.
            let key = error.subject.starts_with('[').then(|| format!("{}: ", error.subject));
            return Err(format!("failed validation: {}{}", key.unwrap_or_default(), error.text));
        }
        Ok(Self { influxdb, sections, kubernetes, settings: draft.settings, ..self.clone() })
    }
}

/// Sets one option from JSON. Numbers may be given as strings. A nested table keeps the options
/// that are not given.
fn set(stored: &mut Json, key: &ConfigKey, given: &Json) -> Result<(), String> {
    let expected = match key.kind {
        KeyType::Int(_) => "int",
        KeyType::Duration(_) => "int64",
        KeyType::Table(_) => "struct",
        _ => go_kind(stored),
    };
    let wrong = format!("wrong kind {}, expected value of kind {expected}: false", go_kind(given));
    let given = match (key.kind, given) {
        (KeyType::Table(keys), Json::Object(options)) => {
            return options.iter().try_for_each(|(name, given)| {
                let key = keys.iter().find(|key| key.name.eq_ignore_ascii_case(name));
                let key = key.ok_or_else(|| format!("unknown option {name}"))?;
                set(&mut stored[key.name], key, given)
            });
        }
        (KeyType::Int(_) | KeyType::Float(_), Json::String(text)) => &from_text(key.kind, text),
        _ => given,
    };
    *stored = in_range(key, convert(key.kind, given, &wrong)?)?;
    Ok(())
}

/// Go's name for the type of a JSON value.
fn go_kind(json: &Json) -> &'static str {
    match json {
        Json::Null => "invalid",
        Json::Bool(_) => "bool",
        Json::Number(_) => "float64",
        Json::String(_) => "string",
        Json::Array(_) => "slice",
        Json::Object(_) => "map",
    }
}

#[cfg(test)]
mod tests;
