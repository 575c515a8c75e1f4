//! Environment variables: `KAPACITOR_SECTION_KEY` in upper case, with `_` for `-`. List items are
//! addressed by index, map entries by their exact name. The next free index adds an item to a list.
//! An empty variable counts as unset.

use std::collections::{BTreeMap, BTreeSet};

use receiver::schema::{ConfigKey, KeyType};
use serde_json::{Map, Value as Json, json};

use super::draft::Draft;
use super::error::{ConfigError, Origin};
use super::schema::sections;
use super::values::{convert, from_text, in_range};

pub(super) const PREFIX: &str = "KAPACITOR";

pub(super) fn apply(draft: &mut Draft, vars: &BTreeMap<String, String>) {
    let Draft { settings, origins, errors, warnings, .. } = draft;
    let errors = errors.get_mut();
    let mut reader =
        Reader { vars, origins, errors, known: BTreeSet::new(), lists: BTreeMap::new() };
    for section in sections() {
        let name = join(PREFIX, section.name);
        let elements = settings.elements_mut(section.name);
        let is_single = section.id_key.is_none() || section.may_be_table && elements.len() == 1;
        for (index, element) in elements.iter_mut().enumerate() {
            let path = format!("{}.{index}", section.name);
            if is_single {
                reader.element(section.keys, &name, &path, &mut element.0);
            }
            if section.id_key.is_some() {
                reader.element(section.keys, &format!("{name}_{index}"), &path, &mut element.0);
            }
        }
    }
    let set = vars.iter().filter(|(_, text)| !text.is_empty());
    warnings.extend(set.filter_map(|(name, _)| reader.warn_if_unknown(name)));
}

/// Appends the name of a section or key to that of a variable.
pub(super) fn join(prefix: &str, name: &str) -> String {
    let separator = if name.is_empty() { "" } else { "_" };
    format!("{prefix}{separator}{}", name.to_uppercase().replace('-', "_"))
}

struct Reader<'a> {
    vars: &'a BTreeMap<String, String>,
    origins: &'a mut BTreeMap<String, Origin>,
    errors: &'a mut Vec<ConfigError>,
    /// All variable names that were looked up.
    known: BTreeSet<String>,
    /// The length of each list, by the name of its variables without their index.
    lists: BTreeMap<String, usize>,
}

impl<'a> Reader<'a> {
    /// Looks up a variable. If it is set, records it as the origin of `path`.
    fn get(&mut self, name: &str, path: &str) -> Option<&'a str> {
        self.known.insert(name.to_owned());
        let text = self.vars.get(name).filter(|text| !text.is_empty())?;
        self.origins.insert(path.to_owned(), Origin::Environment(name.to_owned()));
        Some(text)
    }

    /// The remaining names of all variables that start with `prefix_`.
    fn suffixes(&self, prefix: &str) -> Vec<&'a str> {
        let set = self.vars.iter().filter(|(_, text)| !text.is_empty());
        set.filter_map(|(name, _)| name.strip_prefix(prefix)?.strip_prefix('_')).collect()
    }

    fn element(
        &mut self,
        keys: &[ConfigKey],
        name: &str,
        path: &str,
        values: &mut Map<String, Json>,
    ) {
        for key in keys {
            let name = join(name, key.name);
            let path = format!("{path}.{}", key.name);
            self.value(key, &name, &path, &mut values[key.name]);
        }
    }

    fn value(&mut self, key: &ConfigKey, name: &str, path: &str, value: &mut Json) {
        match (key.kind, value) {
            (_, Json::Array(list)) => self.list(name, path, list),
            (KeyType::Map, map) => {
                for entry in self.suffixes(name) {
                    map[entry] = self.get(&format!("{name}_{entry}"), path).into();
                }
            }
            (KeyType::Lists(_), Json::Object(lists)) => {
                let items =
                    self.suffixes(name).into_iter().filter_map(|suffix| suffix.rsplit_once('_'));
                for (entry, _) in items.filter(|(_, index)| index.parse::<usize>().is_ok()) {
                    if let Json::Array(list) = lists.entry(entry).or_insert(json!([])) {
                        self.list(&format!("{name}_{entry}"), path, list);
                    }
                }
            }
            (KeyType::Table(keys), Json::Object(table)) => self.element(keys, name, path, table),
            (KeyType::Tables(keys), Json::Object(tables)) => {
                let table = ConfigKey { kind: KeyType::Table(keys), ..*key };
                for (entry, value) in tables {
                    self.value(&table, &join(name, entry), &format!("{path}.{entry}"), value);
                }
            }
            (_, value) => match self.get(name, path).map(|text| parse(key, name, text)) {
                Some(Ok(parsed)) => *value = parsed,
                Some(Err(text)) => {
                    self.errors.push(ConfigError::new(Origin::Environment(name.into()), "", text));
                }
                None => {}
            },
        }
    }

    fn list(&mut self, name: &str, path: &str, list: &mut Vec<Json>) {
        let mut index = 0;
        while index <= list.len() {
            match (self.get(&format!("{name}_{index}"), path), list.get_mut(index)) {
                (Some(text), Some(item)) => *item = text.into(),
                (Some(text), None) => list.push(text.into()),
                (None, _) => {}
            }
            index += 1;
        }
        self.lists.insert(name.to_owned(), list.len());
    }

    /// Returns a warning if the variable has the prefix of a section but does not set an option.
    fn warn_if_unknown(&self, name: &str) -> Option<String> {
        let prefixes = sections().skip(1).map(|section| join(PREFIX, section.name) + "_");
        let prefix = prefixes.filter(|prefix| name.starts_with(prefix)).max_by_key(String::len)?;
        if self.known.contains(name) || is_service_variable(&name[prefix.len() - 1..]) {
            return None;
        }
        if let Some((list, index)) = name.rsplit_once('_')
            && let Some(length) = self.lists.get(list)
            && index.parse::<usize>().is_ok()
        {
            return Some(format!(
                "{name} is ignored, because the list's next item is {list}_{length}"
            ));
        }
        let known =
            self.known.iter().map(String::as_str).filter(|known| known.starts_with(&prefix));
        Some(match model::nearest(name, known) {
            Some(near) => format!("{name} does not match any option; did you mean {near}?"),
            None => format!("{name} does not match any option"),
        })
    }
}

/// True for the variables that Kubernetes sets for each service: a service named `kapacitor-http`
/// must not look like a misspelled option.
fn is_service_variable(suffix: &str) -> bool {
    suffix.ends_with("_PORT") || suffix.contains("_PORT_") || suffix.contains("_SERVICE_HOST")
}

/// Parses a scalar. Type errors have the original's message.
fn parse(key: &ConfigKey, name: &str, text: &str) -> Result<Json, String> {
    let go_type = match key.kind {
        KeyType::Int(_) => "int",
        KeyType::Float(_) => "float64",
        KeyType::Bool(_) => "bool",
        KeyType::Duration(_) => "toml.Duration",
        _ => "string",
    };
    let value = convert(key.kind, &from_text(key.kind, text), "").map_err(|_| {
        let cause = format!("{name} to {} using type {go_type} and value '{text}'", key.name);
        format!("apply env config: failed to apply {cause}")
    })?;
    in_range(key, value)
}
