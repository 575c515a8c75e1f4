//! Suggests corrections for misspelled names.

/// Returns the known name that is closest to `name`, if one is close. Ignores case, treats `_` as
/// `-`, and counts two swapped letters as one mistake.
pub fn nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    if name.len() > 100 {
        return None;
    }
    let plain = |s: &str| s.to_lowercase().replace('_', "-");
    let name = plain(name);
    let limit = (name.chars().count() / 3).max(2);
    known
        .map(|candidate| (strsim::osa_distance(&name, &plain(candidate)), candidate))
        .filter(|(distance, candidate)| *distance <= limit && *distance < candidate.chars().count())
        .min()
        .map(|(_, candidate)| candidate)
}

/// Returns an error for the first key that is not `known`. Ignoring the key would silently drop a
/// setting.
pub fn unknown_key<'a>(keys: impl IntoIterator<Item = &'a str>, known: &[&str]) -> Option<String> {
    let key = keys.into_iter().find(|key| !known.contains(key))?;
    if let Some(error) = missing_space(key) {
        return Some(error);
    }
    Some(match nearest(key, known.iter().copied()) {
        Some(near) => format!("unknown key `{key}`: did you mean `{near}`?"),
        None => format!("unknown key `{key}`, expected one of {}", known.join(", ")),
    })
}

/// Returns an error if an unknown key has a colon: YAML reads `{url:http://host}` as one key. The
/// error leaves out the value, which may be a secret.
pub fn missing_space(key: &str) -> Option<String> {
    let (name, _) = key.split_once(':')?;
    Some(format!("a space is missing after `{name}:`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_known_name_is_found_or_none() {
        let known = ["bind-address", "advertise-address", "roles", "gossip-members"];
        for (name, expect) in [
            ("bind-adress", Some("bind-address")),
            ("bind_address", Some("bind-address")),
            ("Roles", Some("roles")),
            ("gossip-member", Some("gossip-members")),
            ("colour", None),
            ("x", None),
        ] {
            assert_eq!(nearest(name, known.into_iter()), expect, "{name}");
        }
    }

    #[test]
    fn an_unknown_key_gets_a_suggestion() {
        let known = ["id", "template-id", "vars"];
        for (keys, expect) in [
            (vec!["vars", "id"], None),
            (
                vec!["id", "template_id"],
                Some("unknown key `template_id`: did you mean `template-id`?"),
            ),
            (vec!["id:sesame"], Some("a space is missing after `id:`")),
            (vec!["colour"], Some("unknown key `colour`, expected one of id, template-id, vars")),
        ] {
            assert_eq!(unknown_key(keys, &known).as_deref(), expect);
        }
    }
}
