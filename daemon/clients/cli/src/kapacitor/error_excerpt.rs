//! Shows an error in a file as compilers do: `file:line:column: message`, the line, and a caret.

use tick::Diagnostic;
use unicode_width::UnicodeWidthChar as _;

/// Maximum number of characters shown on each side of the caret.
const AROUND: usize = 60;

/// Describes an error in the file `name`, whose content is `text`. The result does not end in a
/// line break.
pub(super) fn describe(name: &str, text: &str, error: &Diagnostic) -> String {
    match lines(text, error) {
        Some(lines) => format!("{}\n{lines}", headline(name, error)),
        None => headline(name, error),
    }
}

/// Only the first line of [`describe`].
pub(super) fn headline(name: &str, error: &Diagnostic) -> String {
    format!("{}: {}", location(name, error), without_position(error))
}

/// Like [`describe`], without the message.
pub(super) fn point_at(name: &str, text: &str, error: &Diagnostic) -> String {
    format!("{}\n{}", location(name, error), lines(text, error).unwrap_or_default())
}

fn location(name: &str, Diagnostic { line, column, .. }: &Diagnostic) -> String {
    if *line == 0 { name.to_owned() } else { format!("{name}:{line}:{}", column.max(&1)) }
}

/// The message without the position, and without the parser's quotation of the text around it.
fn without_position(error: &Diagnostic) -> &str {
    error.syntax_error.as_deref().unwrap_or_else(|| error.without_position().trim_end())
}

/// The line of the error, and the caret below it. `None` if the error has no position.
fn lines(text: &str, error: &Diagnostic) -> Option<String> {
    let line = text.split('\n').nth((error.line as usize).checked_sub(1)?)?;
    let at = line.floor_char_boundary((error.column as usize).saturating_sub(1));
    let advice = if error.syntax_error.is_some() { syntax_advice(&line[at..]) } else { None };
    let advice = advice.map_or_default(|advice| format!(" {advice}"));
    let mut before = visible(&line[..at]);
    let mut after = visible(line[at..].trim_end());
    if before.len() > AROUND {
        before.splice(..before.len() - AROUND, ['…']);
    }
    if after.len() > AROUND {
        after.splice(AROUND.., ['…']);
    }
    let indent = before.iter().filter_map(|c| c.width()).sum();
    let line: String = before.into_iter().chain(after).collect();
    let number = error.line.to_string();
    let digits = number.len();
    Some(format!("  {number} | {line}\n  {:digits$} | {:indent$}^{advice}", "", ""))
}

/// Returns advice for the `rest` of a line, which begins with an unexpected token. The parser gives
/// none, because its errors are those of the original.
fn syntax_advice(rest: &str) -> Option<&'static str> {
    const ADVICE: [(&[&str], &str); 4] = [
        (&["= "], "use == for comparison"),
        (&["&&", "and "], "use AND"),
        (&["||", "or "], "use OR"),
        (&["“", "”", "‘", "’"], "use straight quotes: \" or '"),
    ];
    if rest.strip_prefix('[').is_some_and(|inside| inside.starts_with(|c: char| c.is_ascii_digit()))
    {
        return Some(r#"use rate("field", 5m)"#);
    }
    let matches = |starts: &[&str]| starts.iter().any(|start| rest.starts_with(start));
    ADVICE.iter().find(|(starts, _)| matches(starts)).map(|(_, advice)| *advice)
}

/// Replaces the characters whose width depends on the terminal.
fn visible(text: &str) -> Vec<char> {
    let text = text.replace('\t', "    ");
    text.chars().map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_syntax_of_other_languages_gets_advice() {
        for (lambda, advice) in [
            (r#"rate("n"[5m]) > 1"#, r#"^ use rate("field", 5m)"#),
            (r#""cpu" = 'x'"#, "^ use == for comparison"),
            (r#""a" and "b""#, "^ use AND"),
            (r#""a" && "b""#, "^ use AND"),
            (r#""a" || "b""#, "^ use OR"),
            ("“a” > 1", r#"^ use straight quotes: " or '"#),
            (r#""a" "b""#, "^"),
        ] {
            let script = format!("stream|where(lambda: {lambda})");
            let shown = describe("a.tick", &script, &tick::parse(&script).expect_err(lambda));
            assert!(shown.ends_with(advice), "{shown}");
        }
    }

    #[test]
    fn the_caret_is_below_the_error() {
        let error = "unexpected ), expected \"identifier\"";
        let wide = format!("f('{}').) // {}", "a".repeat(99), "b".repeat(99));
        let cut = format!("…{}').) // {}…", "a".repeat(57), "b".repeat(55));
        for (script, position, line, indent) in [
            ("a\r\n  .)\r\n", "2:4", "2 |   .)", 3),
            ("a\n\t.)", "2:3", "2 |     .)", 5),
            ("f('ü日').)", "1:12", "1 | f('ü日').)", 9),
            ("f('\u{1b}').)", "1:8", "1 | f('\u{fffd}').)", 7),
            (&*wide, "1:106", &*format!("1 | {cut}"), 61),
        ] {
            let found = tick::parse(script).expect_err(script);
            let expect = format!("a.tick:{position}: {error}\n  {line}\n    | {:indent$}^", "");
            assert_eq!(describe("a.tick", script, &found), expect);
        }
    }
}
