//! The file of `[auth] users-file`: a YAML list of users, the same on all members of a cluster.
//!
//! ```yaml
//! - {name: ann, password: sesame, type: admin}
//! - name: telegraf
//!   password-hash: $2y$10$…
//!   permissions: [write_points]
//! ```
//! The values are read one by one, because serde's error messages could contain a password.

use std::collections::BTreeSet;
use std::path::Path;

use client::text_file;
use client::yaml::{self, Limit};
use serde::de::DeserializeOwned;
use serde_yaml::{Mapping, Value};

use super::user::{EVERYONE, Password, User, check_name};
use crate::system::logging::Secret;

/// Maximum size of the file, in bytes.
const FILE_LIMIT: u64 = 4 << 20;

const KEYS: [&str; 5] = ["name", "password", "password-hash", "type", "permissions"];

/// Errors name the invalid user, and never contain a password.
pub(crate) fn read_users(path: &Path) -> Result<Vec<User>, String> {
    let about = |e: &dyn std::fmt::Display| format!("failed to read {}: {e}", path.display());
    let text = text_file::read(path, FILE_LIMIT).map_err(|e| about(&e))?;
    parse(&text).map_err(|e| about(&e))
}

fn parse(text: &str) -> Result<Vec<User>, String> {
    let entries = match yaml::parse(text, Limit::File) {
        Ok(Value::Sequence(entries)) => entries,
        Ok(Value::Null) => Vec::new(),
        Ok(_) => return Err("expected a list of users, each starting with `- name: …`".to_owned()),
        Err(error) if !error.is_from_parser => return Err(error.message),
        Err(error) => {
            let place = error.position.map_or(String::new(), |at| format!(" at line {}", at.line));
            return Err(format!("invalid YAML{place}"));
        }
    };
    let mut names = BTreeSet::new();
    let mut users = Vec::with_capacity(entries.len());
    for (index, entry) in entries.iter().enumerate() {
        let named =
            entry.get("name").and_then(Value::as_str).filter(|name| check_name(name).is_ok());
        let named = named.map_or(String::new(), |name| format!(" ({name})"));
        let user = user(entry).and_then(|user| {
            let is_new = names.insert(user.name.clone());
            if is_new { Ok(user) } else { Err("is listed twice".to_owned()) }
        });
        users.push(user.map_err(|e| format!("user {}{named} {e}", index + 1))?);
    }
    Ok(users)
}

fn user(entry: &Value) -> Result<User, String> {
    let entry = entry.as_mapping().ok_or("is not a mapping: expected `- name: …`")?;
    if entry.keys().any(|key| !key.as_str().is_some_and(|key| KEYS.contains(&key))) {
        return Err(format!("has an unknown key: expected {}", KEYS.join(", ")));
    }
    let name = text(entry, "name")?.ok_or("has no name")?;
    let wrong = "has an invalid name: expected letters, numbers, '-', '.', '@' and '_'";
    if name != EVERYONE {
        check_name(name).map_err(|_| wrong)?;
    } else if entry.keys().any(|key| !matches!(key.as_str(), Some("name" | "permissions"))) {
        return Err("applies to all single sign-on users, and can only set permissions".into());
    }
    let password = match (text(entry, "password")?, text(entry, "password-hash")?) {
        (Some(""), None) => return Err("has an empty password".to_owned()),
        (Some(plain), None) => Password::Plain(Secret::new(plain)),
        (None, Some(hash)) => {
            Password::hashed(hash).map_err(|e| format!("has a password-hash that {e}"))?
        }
        (None, None) => Password::None,
        _ => return Err("must have either password or password-hash, not both".to_owned()),
    };
    Ok(User {
        name: name.to_owned(),
        kind: word(entry, "type", "normal or admin")?,
        permissions: word(
            entry,
            "permissions",
            "a list of none, read, silence, api, config_api, write_points, exec, all",
        )?,
        password,
    })
}

fn text<'a>(entry: &'a Mapping, key: &str) -> Result<Option<&'a str>, String> {
    match entry.get(key) {
        None => Ok(None),
        Some(Value::String(text)) => Ok(Some(text)),
        Some(_) => Err(format!("has a {key} that is not a string: put it in quotes")),
    }
}

fn word<T: Default + DeserializeOwned>(
    entry: &Mapping,
    key: &str,
    allowed: &str,
) -> Result<T, String> {
    let Some(value) = entry.get(key) else { return Ok(T::default()) };
    serde_yaml::from_value(value.clone())
        .map_err(|_| format!("has an invalid value for {key}: expected {allowed}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::user::Kind;

    const HASH: &str = "$2y$04$......................................................";

    #[test]
    fn users_have_a_password_or_its_hash() {
        let text = format!(
            "- {{name: ann, password: 'hunter2', type: admin}}\n\
             - name: bob\n  password-hash: {}\n  permissions: [write_points]\n",
            &HASH[..60]
        );
        let users = parse(&text).expect("valid");
        assert_eq!(
            users.iter().map(|u| (&*u.name, u.kind)).collect::<Vec<_>>(),
            [("ann", Kind::Admin), ("bob", Kind::Normal)]
        );
        assert!(matches!(users[1].password, Password::Hash(_)));
        assert_eq!(parse("").expect("empty"), []);
        assert_eq!(parse("# no users yet\n[]\n").expect("empty"), []);
    }

    #[test]
    fn errors_name_the_user_but_never_a_password() {
        for (text, expect) in [
            ("hunter2", "expected a list of users"),
            ("- hunter2", "user 1 is not a mapping"),
            ("- {hunter2: x}", "user 1 has an unknown key: expected name, password"),
            ("- {name: ann, password: 'hunter2'", "invalid YAML at line "),
            ("- {name: '*', password: hunter2}", "user 1 applies to all single sign-on users"),
            ("- {name: '*', type: admin}", "can only set permissions"),
            ("- {password: hunter2}", "user 1 has no name"),
            (
                "- {name: ann, password: a, password-hash: b}",
                "user 1 (ann) must have either password or password-hash, not both",
            ),
            (
                "- {name: ann, password: 12}",
                "(ann) has a password that is not a string: put it in quotes",
            ),
            ("- {name: ann, password: ''}", "(ann) has an empty password"),
            ("- {name: ann, password-hash: hunter2}", "password-hash that is not a bcrypt hash"),
            (
                "- {name: ann, password: a, type: root}",
                "invalid value for type: expected normal or admin",
            ),
            (
                "- {name: ann, password: a, permissions: [hunter2]}",
                "invalid value for permissions: expected a list of",
            ),
            ("- {name: 'a b', password: a}", "user 1 has an invalid name: expected letters"),
            (
                "- {name: ann, password: a}\n- {name: ann, password: b}",
                "user 2 (ann) is listed twice",
            ),
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.contains(expect) && !error.contains("hunter2"), "{text}: {error}");
        }
    }
}
