//! Validates the names of tasks, handlers and other definitions.

/// Checks a name that becomes part of a URL: it may contain letters, digits and the characters in
/// `signs`.
///
/// # Errors
/// If the name is empty, `.` or `..`, or has any other character. The text matches Kapacitor's.
pub fn check_name(what: &str, name: &str, signs: &str) -> Result<(), String> {
    if matches!(name, "." | "..") {
        return Err(format!("{what} must not be {name:?}: URLs treat it as a relative path"));
    }
    let fits = |c: char| c.is_alphabetic() || c.is_ascii_digit() || signs.contains(c);
    if !name.is_empty() && name.chars().all(fits) {
        return Ok(());
    }
    let (signs, last) = signs.split_at(signs.len().saturating_sub(1));
    let signs: Vec<String> = signs.chars().map(|sign| format!("'{sign}'")).collect();
    let signs = signs.join(", ");
    Err(format!("{what} must contain only letters, numbers, {signs} and '{last}'. {name:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_letters_of_any_script_and_are_not_dot_segments() {
        let others = |name| {
            Err(format!("ID must contain only letters, numbers, '-', '.' and '_'. {name:?}"))
        };
        let folder =
            |name| Err(format!("ID must not be {name:?}: URLs treat it as a relative path"));
        for (name, expect) in [
            ("a.B_c-9ü", Ok(())),
            ("...", Ok(())),
            ("", others("")),
            ("a b", others("a b")),
            ("a:b", others("a:b")),
            (".", folder(".")),
            ("..", folder("..")),
        ] {
            assert_eq!(check_name("ID", name, "-._"), expect);
        }
    }
}
