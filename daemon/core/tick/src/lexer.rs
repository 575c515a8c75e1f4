//! Splits a script into tokens.
//!
//! One rule needs context: after the end of a value (an identifier, keyword, number, duration,
//! string, reference or `)`), the lexer first looks for a binary operator. Everywhere else, `/`
//! starts a regex and `*` is a star. Comments are not tokens: they accumulate in [`Lexer::comment`]
//! until the parser attaches them to an element.

use crate::ast::{BinaryOp, Comment, OPERATORS, Pos};

/// `Display` gives the name that parser errors use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Token {
    #[strum(serialize = "EOF")]
    Eof,
    Identifier,
    Reference,
    Duration,
    Lambda,
    Number,
    String,
    Regex,
    /// A keyword or punctuation.
    #[strum(transparent)]
    Symbol(&'static str),
    #[strum(transparent)]
    Operator(BinaryOp),
    /// A malformed literal, with the reason.
    #[strum(transparent)]
    Invalid(&'static str),
    #[strum(to_string = "unknown state, last char: {0:?}")]
    Unknown(char),
}

const KEYWORDS: [&str; 4] = ["var", "dbrp", "TRUE", "FALSE"];

const PUNCTUATION: [&str; 9] = ["!", "(", ")", "[", "]", "|", "@", ",", "*"];

/// A token with its text and position.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lexeme<'a> {
    pub(crate) token: Token,
    pub(crate) text: &'a str,
    pub(crate) pos: Pos,
}

/// Reads one token at a time. It does not advance past an error.
pub(crate) struct Lexer<'a> {
    rest: &'a str,
    pos: Pos,
    after_value: bool,
    /// The comments that were skipped and are not yet attached to an element.
    pub(crate) comment: Option<Box<Comment>>,
}

impl<'a> Lexer<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        let mut lexer =
            Self { rest: text, pos: Pos { line: 1, column: 1 }, after_value: false, comment: None };
        // Notepad and PowerShell start a file with a byte order mark.
        lexer.advance(text.len() - text.trim_start_matches('\u{feff}').len());
        lexer
    }

    pub(crate) fn next(&mut self) -> Lexeme<'a> {
        self.skip_comments();
        let (token, length) = self.scan();
        self.after_value = match token {
            Token::Symbol(symbol) => symbol == ")" || KEYWORDS.contains(&symbol),
            Token::Operator(op) => op.is_logical(),
            token => token != Token::Regex,
        };
        Lexeme { token, pos: self.pos, text: self.advance(length) }
    }

    /// The text after the last token.
    pub(crate) fn rest(&self) -> &'a str {
        self.rest
    }

    /// Consumes and returns `length` bytes.
    fn advance(&mut self, length: usize) -> &'a str {
        let (text, rest) = self.rest.split_at(length);
        self.rest = rest;
        for byte in text.bytes() {
            self.pos = match byte {
                b'\n' => Pos { line: self.pos.line + 1, column: 1 },
                _ => Pos { column: self.pos.column + 1, ..self.pos },
            };
        }
        text
    }

    fn skip_comments(&mut self) {
        let mut previous_line = None;
        loop {
            self.advance(self.rest.len() - self.rest.trim_start().len());
            if !self.rest.starts_with("//") {
                return;
            }
            let line =
                self.advance(self.rest.find('\n').unwrap_or(self.rest.len()))[2..].trim_end();
            let line = line.strip_prefix(' ').unwrap_or(line).into();
            let blocks = &mut self.comment.get_or_insert_default().blocks;
            match blocks.last_mut() {
                Some(block) if previous_line == Some(self.pos.line - 1) => block.push(line),
                _ => blocks.push(vec![line]),
            }
            previous_line = Some(self.pos.line);
        }
    }

    /// Returns the next token and its length in bytes. An error has length 0.
    fn scan(&self) -> (Token, usize) {
        let rest = self.rest;
        let Some(first) = rest.chars().next() else { return (Token::Eof, 0) };
        let operator = || OPERATORS.into_iter().find(|(_, symbol, _)| rest.starts_with(symbol));
        let quoted = |length: Option<usize>, token, error| {
            length.map_or((Token::Invalid(error), 0), |length| (token, length))
        };
        match first {
            c if c.is_alphabetic() => scan_word(rest),
            _ if (self.after_value || first == '-')
                && let Some((op, symbol, _)) = operator() =>
            {
                (Token::Operator(op), symbol.len())
            }
            '=' if self.after_value => (Token::Symbol("="), 1),
            '.' if !rest[1..].starts_with(|c: char| c.is_ascii_digit()) => (Token::Symbol("."), 1),
            '.' | '0'..='9' => scan_number(rest),
            '"' => quoted(scan_quoted(rest), Token::Reference, "unterminated field reference"),
            '/' => quoted(scan_quoted(rest), Token::Regex, "unterminated regex"),
            '\'' => quoted(scan_string(rest), Token::String, "unterminated string"),
            c => match PUNCTUATION.into_iter().find(|symbol| symbol.starts_with(c)) {
                Some(symbol) => (Token::Symbol(symbol), 1),
                None => (Token::Unknown(c), 0),
            },
        }
    }
}

/// Scans a number, or a duration such as `1h30m`.
fn scan_number(rest: &str) -> (Token, usize) {
    let (token, mut end) = scan_part(rest);
    while token == Token::Duration
        && rest[end..].starts_with(|c: char| c.is_ascii_digit())
        && let (Token::Duration, length) = scan_part(&rest[end..])
    {
        end += length;
    }
    (token, end)
}

/// Scans a number with at most one unit.
fn scan_part(rest: &str) -> (Token, usize) {
    let after = rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let length = rest.len() - after.len();
    let unit =
        ["ms", "u", "µ", "m", "s", "h", "d", "w"].into_iter().find(|unit| after.starts_with(unit));
    match (rest[..length].matches('.').count(), unit) {
        (0, Some(unit)) => (Token::Duration, length + unit.len()),
        (0 | 1, _) => (Token::Number, length),
        _ => (Token::Invalid("multiple decimals in number"), 0),
    }
}

/// Returns the length of a quoted literal. A backslash escapes only the quote.
fn scan_quoted(rest: &str) -> Option<usize> {
    let bytes = rest.as_bytes();
    bytes.windows(2).position(|pair| pair[1] == bytes[0] && pair[0] != b'\\').map(|at| at + 2)
}

fn scan_string(rest: &str) -> Option<usize> {
    match rest.strip_prefix("'''") {
        Some(body) => body.find("'''").map(|length| length + 6),
        None => scan_quoted(rest),
    }
}

fn scan_word(rest: &str) -> (Token, usize) {
    let end = rest.find(|c: char| !(c.is_alphanumeric() || c == '_')).unwrap_or(rest.len());
    let token = match &rest[..end] {
        "AND" => Token::Operator(BinaryOp::And),
        "OR" => Token::Operator(BinaryOp::Or),
        "lambda" if rest[end..].starts_with(':') => return (Token::Lambda, end + 1),
        word => KEYWORDS
            .into_iter()
            .find(|known| *known == word)
            .map_or(Token::Identifier, Token::Symbol),
    };
    (token, end)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tokens(text: &str) -> String {
        let mut lexer = Lexer::new(text);
        let mut out = Vec::new();
        loop {
            let lexeme = lexer.next();
            match lexeme.token {
                Token::Eof => return out.join(" "),
                error @ (Token::Invalid(_) | Token::Unknown(_)) => {
                    out.push(format!("<{error}>"));
                    return out.join(" ");
                }
                token => out.push(token.to_string()),
            }
        }
    }

    #[test]
    fn a_slash_divides_after_a_value_and_quotes_a_regex_elsewhere() {
        for (text, expect) in [
            ("a / b", "identifier / identifier"),
            ("(/b/)", "( regex )"),
            ("\"a\" =~ /b/", "reference =~ regex"),
            ("x = /b/", "identifier = regex"),
            ("lambda: /b", "lambda / identifier"),
            ("5 * *", "number * *"),
            ("/a/ AND /b/", "regex AND / identifier / "),
            ("] + 5", "] <unknown state, last char: '+'>"),
        ] {
            assert_eq!(tokens(text).trim(), expect.trim(), "{text}");
        }
    }

    #[test]
    fn numbers_durations_and_dots_are_distinguished() {
        for (text, expect) in [
            ("10y", "number identifier"),
            ("5min", "duration identifier"),
            ("1h30m 1m0s 1m500ms", "duration duration duration"),
            ("1h30 1h 30m 1h3.5m", "duration number duration duration duration number identifier"),
            ("5ms 6µ .5 3. 1.5.2", "duration duration number number <multiple decimals in number>"),
            ("a.b", "identifier . identifier"),
            ("lambda lambda:", "identifier lambda"),
        ] {
            assert_eq!(tokens(text), expect, "{text}");
        }
    }

    #[test]
    fn each_operator_has_its_row_in_the_table() {
        for (op, symbol, _) in OPERATORS {
            assert_eq!(op.symbol(), symbol);
            assert_eq!(tokens(&format!("a {symbol}")), format!("identifier {symbol}"));
        }
    }

    #[test]
    fn comments_join_into_blocks_until_a_blank_line() {
        let mut lexer = Lexer::new("// a\n  // b\n\n//c\r\nx");
        assert_eq!(lexer.next().token, Token::Identifier);
        let blocks = vec![vec!["a".into(), "b".into()], vec!["c".into()]];
        assert_eq!(lexer.comment, Some(Box::new(Comment { blocks })));
    }
}
