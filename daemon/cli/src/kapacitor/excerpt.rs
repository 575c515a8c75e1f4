//! Shows an error in a file as compilers do: `file:line:column: message`, the line, and a caret.

use tick::Diagnostic;

/// Maximum number of characters shown on each side of the caret.
const AROUND: usize = 60;

/// Describes an error in the file `name`, whose content is `text`. The result does not end in a line break.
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

/// Removes the position from a message, and the parser's quotation of the text around it.
fn without_position(Diagnostic { message, line, column }: &Diagnostic) -> String {
    let position = format!("line {line} char {column}");
    let message = message.strip_prefix("parser: ").unwrap_or(message);
    if let Some((found, rest)) = message.split_once(&format!(" {position} in \""))
        && let Some((_, expected)) = rest.split_once("\". expected: ")
    {
        return format!("{found}, expected {expected}");
    }
    message.trim_start_matches(&format!("{position}: ")).trim_end().to_owned()
}

/// The line of the error, and the caret below it. `None` if the error has no position.
fn lines(text: &str, error: &Diagnostic) -> Option<String> {
    let line = text.split('\n').nth((error.line as usize).checked_sub(1)?)?;
    let at = line.floor_char_boundary((error.column as usize).saturating_sub(1));
    let mut before = visible(&line[..at]);
    let mut after = visible(line[at..].trim_end());
    if before.len() > AROUND {
        before.splice(..before.len() - AROUND, ['…']);
    }
    if after.len() > AROUND {
        after.splice(AROUND.., ['…']);
    }
    let indent = before.iter().copied().map(width).sum();
    let line: String = before.into_iter().chain(after).collect();
    let number = error.line.to_string();
    let digits = number.len();
    Some(format!("  {number} | {line}\n  {:digits$} | {:indent$}^", "", ""))
}

/// Replaces the characters whose width depends on the terminal.
fn visible(text: &str) -> Vec<char> {
    let text = text.replace('\t', "    ");
    text.chars().map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c }).collect()
}

/// The columns that a character takes: none for accents and the like, two for most of East Asian text and emoji.
fn width(c: char) -> usize {
    match u32::from(c) {
        0x300..=0x36f | 0x200b..=0x200f | 0xfe00..=0xfe0f | 0xfeff => 0,
        0x1100..=0x115f
        | 0x2e80..=0xa4cf
        | 0xac00..=0xd7a3
        | 0xff00..=0xff60
        | 0x1_f300..=0x1_faff
        | 0x2_0000..=0x3_ffff => 2,
        _ => 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
