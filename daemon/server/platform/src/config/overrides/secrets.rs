//! Protects secrets from users who may change the configuration: an existing secret is never sent
//! to a new address.

use receiver::Options;
use receiver::post::check_header_for_endpoint;
use receiver::schema::{ConfigKey, ConfigSection, KeyType};
use serde_json::{Map, Value as Json};

use super::addresses::ADDRESSES;
use crate::config::schema::api_name;
use crate::config::values::is_empty;

/// Fails if `options` change an address of the element but keep one of its secrets.
pub(super) fn check(
    section: &ConfigSection,
    options: &Map<String, Json>,
    current: &Options,
) -> Result<(), String> {
    let given = |key: &ConfigKey| options.get(api_name(key));
    let is_changed = |key: &&ConfigKey| {
        let old = &current.0[key.name];
        let mut new = current.0[key.name].clone();
        // An invalid value is rejected later, with the reason.
        let is_set = given(key).is_some_and(|given| super::set(&mut new, key, given).is_ok());
        is_set && !is_empty(key, &new) && new != *old
    };
    let is_kept = |key: &&ConfigKey| {
        !is_empty(key, &current.0[key.name]) && !given(key).is_some_and(|new| replaces(key, new))
    };
    let reroutes = |key: &ConfigKey| {
        let mut names = given(key).and_then(Json::as_object).into_iter().flat_map(Map::keys);
        key.name == "headers" && names.any(|name| check_header_for_endpoint(name).is_err())
    };
    let mut addresses = section.keys.iter().filter(|key| is_address(key) || reroutes(key));
    let address = addresses.find(is_changed);
    let secret = section.keys.iter().filter(|key| is_secret(key)).find(is_kept);
    let Some((address, secret)) = address.zip(secret).map(|(a, s)| (a.name, s.name)) else {
        return Ok(());
    };
    Err(format!("changing {address} requires setting {secret} again"))
}

/// The API shows a secret that is not set as `false`, and Chronograf's form for mail sends that
/// back as the password.
pub(super) fn drop_placeholders(
    section: &ConfigSection,
    options: &mut Map<String, Json>,
    current: &Options,
) {
    let is_unset = |key: &ConfigKey| key.is_secret() && is_empty(key, &current.0[key.name]);
    options.retain(|name, value| *value != "false" || !section.key(name).is_some_and(is_unset));
}

fn is_address(key: &ConfigKey) -> bool {
    ADDRESSES.contains(&key.name)
}

/// True for secret keys, and for maps, because headers may contain tokens.
fn is_secret(key: &ConfigKey) -> bool {
    key.is_secret() || matches!(key.kind, KeyType::Map)
}

/// True if `new` replaces the whole secret. A nested table keeps the options that are not given.
fn replaces(key: &ConfigKey, new: &Json) -> bool {
    let KeyType::Table(keys) = key.kind else { return true };
    let given = || new.as_object().into_iter().flat_map(Map::keys);
    let is_given = |key: &ConfigKey| given().any(|name| key.name.eq_ignore_ascii_case(name));
    keys.iter().filter(|key| key.is_secret()).all(is_given)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::schema::{is_overridable, sections};

    #[test]
    fn each_section_with_a_secret_says_where_it_goes() {
        for section in sections().filter(|section| is_overridable(section)) {
            let has = |what: fn(&ConfigKey) -> bool| section.keys.iter().any(what);
            assert!(
                !has(is_secret) || has(is_address),
                "[{}]: add its address to ADDRESSES",
                section.name
            );
        }
    }
}
