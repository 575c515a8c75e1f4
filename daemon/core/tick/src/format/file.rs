//! Formats a script that people edit. The style is that of [`format()`], with two differences: a
//! second pass changes nothing, and a comment at the end of a line stays there. On a line of its
//! own, it would seem to be about the next line.

use std::ops::Range;

use super::format;
use crate::Diagnostic;
use crate::ast::{MAX_DEPTH, Pos};
use crate::lexer::{Lexer, Token};

/// The end of a line that has code.
struct LineEnd {
    /// The number of tokens before it, without the parentheses and commas, which formatting may
    /// remove.
    tokens: usize,
    /// From the last token to the line break: blank, or a comment.
    rest: Range<usize>,
}

/// Formats a script for `kapacitor fmt`. Formatting the result does not change it.
///
/// # Errors
/// If the script does not [`parse`](crate::parse), or cannot be formatted safely, for example
/// because a comment would be lost.
pub fn format_file(script: &str) -> Result<String, Diagnostic> {
    crate::parse(script)?;
    let ends = line_ends(script);
    let code = settle(replace_ends(script, &ends, |_| String::new()));
    let formatted = code.map(|code| {
        let comments = ends.iter().map(|end| (end.tokens, script[end.rest.clone()].trim()));
        let mut comments = comments.filter(|(_, text)| !text.is_empty()).peekable();
        replace_ends(&code, &line_ends(&code), |end| {
            let due = std::iter::from_fn(|| comments.next_if(|(after, _)| *after <= end.tokens));
            due.flat_map(|(_, text)| [" ", text]).collect()
        })
    });
    // Formatting keeps every slash, unless it loses a comment.
    let slashes = |text: &str| text.matches('/').count();
    formatted.filter(|formatted| slashes(formatted) == slashes(script)).ok_or_else(|| {
        Diagnostic::new(Pos::default(), "the script cannot be formatted safely: please report this")
    })
}

/// Formats until nothing changes. A pass may move a line break to the next operator of an
/// expression.
fn settle(mut text: String) -> Option<String> {
    for _ in 0..=MAX_DEPTH {
        let again = format(&text).ok()?;
        if again == text {
            return Some(text);
        }
        text = again;
    }
    None
}

/// Finds the end of each line that has code. `script` must be free of syntax errors.
fn line_ends(script: &str) -> Vec<LineEnd> {
    let mut lexer = Lexer::new(script);
    let mut ends = Vec::new();
    let mut tokens = 0;
    loop {
        let lexeme = lexer.next();
        match lexeme.token {
            Token::Eof | Token::Invalid(_) | Token::Unknown(_) => return ends,
            Token::Symbol("(" | ")" | ",") => {}
            _ => tokens += 1,
        }
        let start = script.len() - lexer.rest().len();
        let next = lexer.rest().trim_start_matches(|c: char| c != '\n' && c.is_whitespace());
        if next.is_empty() || next.starts_with('\n') || next.starts_with("//") {
            let length = lexer.rest().find('\n').unwrap_or(lexer.rest().len());
            ends.push(LineEnd { tokens, rest: start..start + length });
        }
    }
}

fn replace_ends(text: &str, ends: &[LineEnd], mut with: impl FnMut(&LineEnd) -> String) -> String {
    let mut out = String::new();
    let mut copied = 0;
    for end in ends {
        out += &text[copied..end.rest.start];
        out += &with(end);
        copied = end.rest.end;
    }
    out + &text[copied..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_stay_with_their_lines() {
        for (script, expect) in [
            ("", ""),
            ("// only", "// only\n\n"),
            (
                "var a=1 //one\r\n// two\r\nvar b=2//end",
                "var a = 1 //one\n\n// two\nvar b = 2 //end\n",
            ),
            (
                "stream|from() // a\n.x('//') // b\n|y()",
                "stream\n    |from() // a\n        .x('//') // b\n    |y()\n",
            ),
            // Two regexes, and no comment.
            ("/a//b/", "/a/\n\n/b/\n"),
            ("var a = /b///c", "var a = /b/ //c\n"),
            ("var a = [ // x\n'b', // y\n]", "var a = ['b'] // x // y\n"),
            ("var a = lambda: ((1)) // x\nAND c // y", "var a = lambda: 1 AND // x\nc // y\n"),
            (
                "var a = f(b, // x\n'''c \n// d''') // y",
                "var a = f(\n    b, // x\n    '''c \n// d''' // y\n)\n",
            ),
        ] {
            assert_eq!(format_file(script).as_deref(), Ok(expect), "{script}");
            assert_eq!(format_file(expect).as_deref(), Ok(expect), "{script}, again");
        }
    }
}
