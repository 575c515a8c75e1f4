//! InfluxQL quoting.
//!
//! Line protocol allows text that no quotes can hold. A carriage return or a NUL ends a string, and
//! U+FFFD in a result stands for a stored byte that is not UTF-8. Regular expressions match those.

/// Matches U+FFFD and each invalid byte. InfluxDB would compare a single character or a small class
/// byte by byte, so the class includes a private use area.
const REPLACED_BYTE: &str = r"[\x{fffd}\x{100000}-\x{10ffff}]";

/// Quotes an identifier: `a"b` becomes `"a\"b"`.
pub fn ident(name: &str) -> String {
    quoted(name, '"')
}

/// Quotes a string literal: `it's` becomes `'it\'s'`.
pub fn literal(text: &str) -> String {
    quoted(text, '\'')
}

/// Selects one measurement after `FROM`, whatever its name is.
pub fn measurement(name: &str) -> String {
    if can_quote(name) { ident(name) } else { pattern(name) }
}

/// The condition that a tag has this value, or `None` if InfluxQL cannot name the tag.
pub fn tag_equals(tag: &str, value: &str) -> Option<String> {
    // InfluxDB 3 cannot parse a string that contains a double quote.
    let test = if can_quote(value) && !value.contains('"') {
        format!("= {}", literal(value))
    } else {
        format!("=~ {}", pattern(value))
    };
    can_quote(tag).then(|| format!("{}::tag {test}", ident(tag)))
}

/// Also false for the characters that a member refuses to pass on for a backtest.
fn can_quote(text: &str) -> bool {
    !text.contains(|c: char| c.is_ascii_control() || matches!(c, ';' | char::REPLACEMENT_CHARACTER))
}

/// A regular expression that matches this text.
fn pattern(text: &str) -> String {
    let escape = |character: char| match character {
        char::REPLACEMENT_CHARACTER => REPLACED_BYTE.to_owned(),
        _ if character.is_ascii_alphanumeric() => character.to_string(),
        _ => format!(r"\x{{{:x}}}", u32::from(character)),
    };
    format!("/^{}$/", text.chars().map(escape).collect::<String>())
}

fn quoted(text: &str, mark: char) -> String {
    let text = text.replace('\\', r"\\").replace('\n', r"\n").replace(mark, &format!(r"\{mark}"));
    format!("{mark}{text}{mark}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_texts_are_quoted() {
        assert_eq!(ident(r#"a"b"#), r#""a\"b""#);
        assert_eq!(ident(r"a\b"), r#""a\\b""#);
        assert_eq!(ident("a\nb"), r#""a\nb""#);
        assert_eq!(literal("it's"), r"'it\'s'");
    }

    #[test]
    fn text_that_quotes_cannot_hold_is_matched_by_a_pattern() {
        for (value, test) in [
            ("a\\", r"= 'a\\'"),
            ("\t;", r"=~ /^\x{9}\x{3b}$/"),
            ("a/b\r", r"=~ /^a\x{2f}b\x{d}$/"),
            ("19\"a", r"=~ /^19\x{22}a$/"),
            ("\0", r"=~ /^\x{0}$/"),
            ("a\u{fffd}", r"=~ /^a[\x{fffd}\x{100000}-\x{10ffff}]$/"),
        ] {
            assert_eq!(tag_equals("t", value), Some(format!(r#""t"::tag {test}"#)));
        }
        assert_eq!(tag_equals("t\r", "a"), None);
        assert_eq!(measurement("m"), r#""m""#);
        assert_eq!(measurement("m\r"), r"/^m\x{d}$/");
    }
}
