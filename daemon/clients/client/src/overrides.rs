//! Overrides give some groups of a task other values for its vars. This module reads and writes
//! them; the engine decides what they may change.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use model::Str;
use notify::{Field, Matcher, Matchers, Selector};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use tick::Var;
use tick::limit::MAX_REGEXES;

use crate::definition::InvalidDefinition;
use crate::vars;

/// The key of the list in a task.
pub const OVERRIDES: &str = "overrides";

pub const OVERRIDE_KEYS: &[&str] = &["match", "vars"];

/// Memory limit for the regular expressions in the matchers of one task's overrides.
const MAX_REGEX_BYTES: usize = 16 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Override {
    /// A group must satisfy all of these [`Matchers`].
    #[serde(rename = "match")]
    pub matchers: Vec<String>,
    /// Plain values as people write them, or in the stored format after [`normalize`].
    pub vars: Map<String, Json>,
}

/// An override whose matchers and values have been parsed.
pub struct CompiledOverride {
    /// Its matchers as text.
    pub label: Str,
    /// Each has the name of its tag.
    pub matchers: Vec<(Str, Matcher)>,
    pub vars: BTreeMap<String, Var>,
}

impl Override {
    /// Describes stored vars, as in `crit: 98.0, hold: 30m`.
    pub fn describe_vars(&self) -> String {
        let describe = |(name, var): (&String, &Json)| match vars::plain(var) {
            Json::String(text) if var["type"] != "string" => format!("{name}: {text}"),
            value => format!("{name}: {value}"),
        };
        self.vars.iter().map(describe).collect::<Vec<_>>().join(", ")
    }

    fn invalid(&self, index: usize, why: impl Display) -> InvalidDefinition {
        InvalidDefinition::key(OVERRIDES, format!("override {} ({self}): {why}", index + 1))
    }
}

/// Its matchers: `host=db* path=/data`.
impl Display for Override {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.matchers.join(" "))
    }
}

/// Reads a list as people write it. Only its shape is checked.
///
/// # Errors
/// Names the first entry that lacks `match`, or has an unknown key or a value of the wrong type.
pub fn from_json(list: &Json) -> Result<Vec<Override>, InvalidDefinition> {
    const EXAMPLE: &str = "{match: [host=db*], vars: {crit: 98}}";
    let invalid = |text: String| InvalidDefinition::key(OVERRIDES, text);
    let not_a_list = || invalid(format!("overrides must be a list of entries such as {EXAMPLE}"));
    let read = |entry: &Json| {
        let fields =
            entry.as_object().ok_or_else(|| format!("expected a map such as {EXAMPLE}"))?;
        if let Some(error) = model::unknown_key(fields.keys().map(String::as_str), OVERRIDE_KEYS) {
            return Err(error);
        }
        let matchers = Vec::deserialize(&entry["match"])
            .map_err(|_| "`match` must be a list of matchers, such as [host=db*, path=/data]")?;
        let vars = Option::deserialize(&entry["vars"])
            .map_err(|_| "`vars` must be a map, such as {crit: 98}")?;
        Ok(Override { matchers, vars: vars.unwrap_or_default() })
    };
    let entries = (1..).zip(list.as_array().ok_or_else(not_a_list)?);
    entries
        .map(|(number, entry)| {
            read(entry).map_err(|why| invalid(format!("override {number}: {why}")))
        })
        .collect()
}

/// Writes stored overrides as a task file has them.
pub fn to_plain(overrides: &[Override]) -> Json {
    let plain = |entry: &Override| {
        let values = entry.vars.iter().map(|(name, var)| (name.clone(), vars::plain(var)));
        json!({"match": entry.matchers, "vars": values.collect::<Json>()})
    };
    overrides.iter().map(plain).collect()
}

/// Converts the vars of overrides to the stored format, with the types that the script has
/// `declared`.
///
/// # Errors
/// Names the first override with a var that the script doesn't declare, or a value that doesn't fit.
pub fn normalize(
    overrides: &[Override],
    declared: &BTreeMap<String, Var>,
) -> Result<Vec<Override>, InvalidDefinition> {
    let mut budget = MAX_REGEXES;
    let convert = |(index, entry): (usize, &Override)| {
        let typed = vars::with_types(&entry.vars, declared);
        let values = typed.and_then(|typed| vars::from_json_within(&typed, &mut budget));
        let values = values.map_err(|error| entry.invalid(index, error))?;
        Ok(Override { matchers: entry.matchers.clone(), vars: vars::to_json(&values, false) })
    };
    overrides.iter().enumerate().map(convert).collect()
}

/// Compiles stored overrides for the engine.
///
/// # Errors
/// Names the first override with an invalid value, or with matchers that are malformed, too costly,
/// or can match nothing.
pub fn compile(overrides: &[Override]) -> Result<Vec<CompiledOverride>, InvalidDefinition> {
    let mut var_budget = MAX_REGEXES;
    let mut regex_bytes = 0;
    let convert = |(index, entry): (usize, &Override)| {
        let matchers = Matchers::parse(entry.matchers.iter().map(String::as_str));
        let matchers = matchers.map_err(|error| entry.invalid(index, error))?;
        regex_bytes += matchers.regex_bytes();
        if regex_bytes > MAX_REGEX_BYTES {
            let why = "the regular expressions of all overrides are too large: use wildcards";
            return Err(entry.invalid(index, why));
        }
        let selector = Selector { matchers, ..Selector::default() };
        if let Some(contradiction) = selector.contradiction() {
            return Err(entry.invalid(index, contradiction));
        }
        if selector.is_costly() {
            return Err(entry.invalid(index, notify::InvalidSilence::Costly));
        }
        let vars = vars::from_json_within(&entry.vars, &mut var_budget);
        Ok(CompiledOverride {
            label: entry.to_string().into(),
            matchers: selector.matchers.iter().map(|one| (tag_of(one), one.clone())).collect(),
            vars: vars.map_err(|error| entry.invalid(index, error))?,
        })
    };
    overrides.iter().enumerate().map(convert).collect()
}

/// A group has only tags, so `level`, `task`, `alert` and `topic` are names of tags here.
fn tag_of(matcher: &Matcher) -> Str {
    match matcher.field() {
        Field::Tag(name) => name.as_str().into(),
        other => other.to_string().into(),
    }
}

#[cfg(test)]
mod tests {
    use tick::VarType;

    use super::*;

    fn stored(yaml: &str) -> Result<Vec<Override>, String> {
        let var = |kind| Var { kind, value: None, description: String::new() };
        let declared = [("crit", var(VarType::Float)), ("hold", var(VarType::Duration))];
        let declared = declared.map(|(name, var)| (name.to_owned(), var)).into();
        let written = from_json(&serde_yaml::from_str(yaml).expect(yaml));
        let stored = written.and_then(|written| normalize(&written, &declared));
        stored.and_then(|stored| compile(&stored).map(|_| stored)).map_err(|error| error.message)
    }

    #[test]
    fn plain_values_get_their_types_and_are_written_back() {
        let all = stored("[{match: [host=db*, path=/data], vars: {crit: 98, hold: 30m}}]");
        let all = all.expect("valid");
        assert_eq!(all[0].describe_vars(), "crit: 98.0, hold: 30m");
        assert_eq!(stored(&to_plain(&all).to_string()), Ok(all.clone()));

        let compiled = compile(&all).expect("valid");
        let [(_, host), (tag, path)] = &compiled[0].matchers[..] else { panic!("two matchers") };
        assert!(host.accepts("db1") && !host.accepts("web1"));
        assert_eq!((&**tag, path.only_value()), ("path", Some("/data")));
    }

    #[test]
    fn a_mistake_names_its_override() {
        for (yaml, expect) in [
            ("{match: [a=b]}", "overrides must be a list"),
            ("[{match: [a=b]}, {vars: {}}]", "override 2: `match` must be a list"),
            ("[{match: {host: a}}]", "override 1: `match` must be a list"),
            ("[{match: [a=b], crit: 1}]", "override 1: unknown key `crit`"),
            ("[{match: [a=b], vars: {crt: 1}}]", "override 1 (a=b): the script has no var crt"),
            ("[{match: [a=b], vars: {hold: 30}}]", "30 needs a unit"),
            ("[{match: [host]}]", "override 1 (host): "),
            ("[{match: [host=a, host=b]}]", "host=~"),
        ] {
            let error = stored(yaml).expect_err(yaml);
            assert!(error.contains(expect), "{yaml}: {error}");
        }
    }
}
