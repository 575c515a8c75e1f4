//! Splits a template into tokens. Drops comments, trim markers, and white space inside actions.

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum TokenKind {
    /// Text outside of actions.
    Text,
    /// A keyword, a function name, `true`, `false` or `nil`.
    Word,
    Field,
    Variable,
    /// A number or character literal.
    Number,
    String,
    /// `{{`, `}}`, `:=` or a single character.
    Symbol,
    /// The end of the source, or the position of an error.
    End,
}

#[derive(Clone, Copy)]
pub(crate) struct Token<'s> {
    pub(crate) kind: TokenKind,
    /// Byte offset in the source.
    pub(crate) at: usize,
    pub(crate) text: &'s str,
}

impl Token<'_> {
    pub(crate) fn end(&self) -> usize {
        self.at + self.text.len()
    }
}

const SPACES: [char; 4] = [' ', '\t', '\r', '\n'];

/// Returns the tokens up to the first error, and that error. The last token is [`TokenKind::End`].
pub(crate) fn tokens(source: &str) -> (Vec<Token<'_>>, Option<String>) {
    let mut lexer = Lexer { source, rest: source, tokens: Vec::new() };
    let error = lexer.run().err();
    lexer.push(TokenKind::End, "");
    (lexer.tokens, error)
}

struct Lexer<'s> {
    source: &'s str,
    rest: &'s str,
    tokens: Vec<Token<'s>>,
}

impl<'s> Lexer<'s> {
    fn push(&mut self, kind: TokenKind, text: &'s str) {
        self.tokens.push(Token { kind, at: self.source.len() - self.rest.len(), text });
    }

    fn run(&mut self) -> Result<(), String> {
        loop {
            let (text, action) =
                self.rest.split_at(self.rest.find("{{").unwrap_or(self.rest.len()));
            let trimming = action.strip_prefix("{{-").and_then(|rest| rest.strip_prefix(SPACES));
            let text = if trimming.is_some() { text.trim_end_matches(SPACES) } else { text };
            if !text.is_empty() {
                self.push(TokenKind::Text, text);
            }
            self.rest = action;
            let Some(inside) = trimming.or(action.strip_prefix("{{")) else { return Ok(()) };
            if let Some(comment) = inside.strip_prefix("/*") {
                let (_, after) = comment.split_once("*/").ok_or("unclosed comment")?;
                self.rest = after_action(after).ok_or("comment ends before closing delimiter")?;
            } else {
                self.push(TokenKind::Symbol, "{{");
                self.rest = inside;
                self.action()?;
            }
        }
    }

    /// Reads an action up to and including its closing delimiter.
    fn action(&mut self) -> Result<(), String> {
        let mut open_parens = 0;
        loop {
            if let Some(rest) = after_action(self.rest) {
                if open_parens > 0 {
                    return Err("unclosed left paren".to_owned());
                }
                self.push(TokenKind::Symbol, "}}");
                self.rest = rest;
                return Ok(());
            }
            if let Some(rest) = self.rest.strip_prefix(SPACES) {
                self.rest = rest;
                continue;
            }
            let (kind, length) = scan(self.rest)?;
            let (text, rest) = self.rest.split_at(length);
            match text {
                "(" => open_parens += 1,
                ")" if open_parens == 0 => return Err("unexpected right paren".to_owned()),
                ")" => open_parens -= 1,
                _ => {}
            }
            self.push(kind, text);
            self.rest = rest;
        }
    }
}

/// If `text` starts with `}}` or ` -}}`, returns the text after it, trimmed in the second case.
fn after_action(text: &str) -> Option<&str> {
    let trimmed =
        || Some(text.strip_prefix(SPACES)?.strip_prefix("-}}")?.trim_start_matches(SPACES));
    text.strip_prefix("}}").or_else(trimmed)
}

/// Returns the kind and the length of the token that `text` starts with.
fn scan(text: &str) -> Result<(TokenKind, usize), String> {
    let mut chars = text.chars();
    let first = chars.next().ok_or("unclosed action")?;
    let after = chars.as_str();
    Ok(match first {
        ':' if after.starts_with('=') => (TokenKind::Symbol, 2),
        ':' => return Err("expected :=".to_owned()),
        '"' => (TokenKind::String, quoted(text).ok_or("unterminated quoted string")?),
        '\'' => (TokenKind::Number, quoted(text).ok_or("unterminated character constant")?),
        '`' => (TokenKind::String, after.find('`').ok_or("unterminated raw quoted string")? + 2),
        '$' => (TokenKind::Variable, 1 + word(after)?),
        '.' if !after.starts_with(|c: char| c.is_ascii_digit()) => match word(after)? {
            0 => (TokenKind::Symbol, 1),
            length => (TokenKind::Field, 1 + length),
        },
        '.' | '+' | '-' | '0'..='9' => (TokenKind::Number, number(text)),
        c if is_word(c) => (TokenKind::Word, word(text)?),
        ' '..='~' => (TokenKind::Symbol, 1),
        c => return Err(format!("unrecognized character in action: {c:?}")),
    })
}

fn is_word(c: char) -> bool {
    c == '_' || c.is_alphanumeric()
}

/// Length of the word that `text` starts with. A separator must follow it.
fn word(text: &str) -> Result<usize, String> {
    let rest = text.trim_start_matches(is_word);
    match rest.chars().next() {
        Some(c) if !" \t\r\n.,|:()".contains(c) && !rest.starts_with("}}") => {
            Err(format!("bad character {c:?}"))
        }
        _ => Ok(text.len() - rest.len()),
    }
}

fn number(text: &str) -> usize {
    let is_part = |&(at, c): &(usize, char)| {
        is_word(c) || c == '.' || "+-".contains(c) && (at == 0 || text[..at].ends_with('e'))
    };
    text.char_indices().take_while(is_part).map(|(_, c)| c.len_utf8()).sum()
}

/// Length of the quoted literal that `text` starts with; `None` if it does not end on its line.
fn quoted(text: &str) -> Option<usize> {
    let mut chars = text.char_indices().take_while(|(_, c)| *c != '\n');
    let (_, quote) = chars.next()?;
    loop {
        match chars.next()? {
            (_, '\\') => _ = chars.next(),
            (at, c) if c == quote => return Some(at + 1),
            _ => {}
        }
    }
}
