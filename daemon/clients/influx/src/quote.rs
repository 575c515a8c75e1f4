//! InfluxQL quoting.

/// Quotes an identifier: `a"b` becomes `"a\"b"`.
pub fn ident(name: &str) -> String {
    quoted(name, '"')
}

/// Quotes a string literal: `it's` becomes `'it\'s'`.
pub fn literal(text: &str) -> String {
    quoted(text, '\'')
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
}
