//! The one parser of matchers.
//!
//! A matcher is a name, one of `=`, `!=`, `=~` and `!~`, and a value. Spaces, commas and braces
//! separate matchers, so `{a="b", c!="d"}` from Prometheus is read, too. Double quotes make a name
//! a tag, even `"level"`, and make `*` and `?` in a value ordinary characters.

use alert::Level;

use super::alternatives::escape;
use super::labels::LabelMatcher;
use super::matcher::{Field, Matcher, Value};
use super::regex::Regex;
use super::wildcards::WILDCARDS;

/// Maximum size of a name or a value, in bytes.
pub(super) const MAX_VALUE: usize = 4_000;

/// An error quotes at most this many characters.
const MAX_QUOTED: usize = 200;

const OPERATORS: [&str; 4] = ["=~", "!~", "!=", "="];
const EXPECTED_OPERATOR: &str = "expected one of =, !=, =~ and !~";

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid matcher `{text}` at column {column}: {reason}")]
pub struct InvalidMatcher {
    /// The beginning of the text that was read.
    pub text: String,
    /// The place of the mistake in that text, in characters from 1.
    pub column: usize,
    pub reason: String,
}

/// A part of a search.
pub(super) enum Term {
    Matcher(Matcher),
    Word(String),
}

#[derive(Clone)]
pub(super) struct Parser<'a> {
    text: &'a str,
    /// The offset of the next character.
    at: usize,
    /// The offset at which the latest matcher begins.
    begin: usize,
}

impl<'a> Parser<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let mut parser = Self { text, at: 0, begin: 0 };
        parser.take_while(char::is_whitespace);
        parser
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.rest().chars().all(is_separator)
    }

    /// True if a simple or quoted name is next, and then something like an operator.
    pub(super) fn is_at_matcher(&self) -> bool {
        let mut ahead = self.clone();
        ahead.take_while(is_separator);
        let name = match ahead.quoted() {
            Ok(Some(name)) => name,
            Ok(None) => ahead.take_while(is_of_simple_name).to_owned(),
            Err(_) => return false,
        };
        let rest = ahead.rest().trim_start();
        let compares_level = name == "level" && rest.starts_with(['<', '>']);
        !name.is_empty() && (compares_level || OPERATORS.iter().any(|op| rest.starts_with(op)))
    }

    /// Reads the next part of a search.
    pub(super) fn term(&mut self) -> Result<Option<Term>, InvalidMatcher> {
        self.take_while(is_separator);
        if self.is_at_end() {
            return Ok(None);
        }
        if self.is_at_matcher() {
            return Ok(Some(Term::Matcher(self.matcher()?)));
        }
        // A quote that is never closed is part of a word.
        let phrase = self.quoted().ok().flatten();
        let word = phrase.unwrap_or_else(|| self.take_while(|c| !c.is_whitespace()).to_owned());
        Ok(Some(Term::Word(word)))
    }

    /// Reads the next matcher of a list.
    pub(super) fn matcher(&mut self) -> Result<Matcher, InvalidMatcher> {
        self.take_while(is_separator);
        self.begin = self.at;
        let is_of_name = |c: char| !is_separator(c) && !"=!~<>\"'()".contains(c);
        let field = match self.quoted()? {
            Some(name) => Field::Tag(name),
            None => Field::from_name(self.take_while(is_of_name)),
        };
        let matcher = self.condition(field, bare_length)?;
        if !self.rest().chars().next().is_none_or(is_separator) {
            return Err(self.error(self.at, "expected a space or a comma after the quote"));
        }
        Ok(matcher)
    }

    /// Reads the whole text as one matcher of a tag. Its name and value may have any characters.
    pub(super) fn matcher_of_tag(&mut self) -> Result<Matcher, InvalidMatcher> {
        let name = if let Some(name) = self.quoted()? {
            name
        } else {
            let name = self.rest().split(['=', '!']).next().unwrap_or_default().trim_end();
            self.at += name.len();
            name.to_owned()
        };
        let matcher = self.condition(Field::Tag(name), str::len)?;
        if !self.rest().trim().is_empty() {
            return Err(self.error(self.at, "expected nothing after the quote"));
        }
        Ok(matcher)
    }

    /// Reads the whole text as one matcher of Alertmanager's API, whose value may be empty.
    pub(super) fn label_matcher(&mut self) -> Result<LabelMatcher, InvalidMatcher> {
        let is_of_name = |c: char| !is_separator(c) && !"=!~\"".contains(c);
        let name = match self.quoted()? {
            Some(name) => name,
            None => self.take_while(is_of_name).to_owned(),
        };
        self.check_name(&name)?;
        let operator = self.operator(&Field::Tag(name.clone()))?;
        self.take_while(char::is_whitespace);
        let value = match self.quoted()? {
            Some(value) => value,
            None => self.take_while(|c| c != '"').to_owned(),
        };
        if !self.rest().is_empty() {
            return Err(self.error(self.at, "put the whole value in double quotes"));
        }
        let is_regex = operator.ends_with('~');
        Ok(LabelMatcher { name, value, is_regex, is_equal: operator.starts_with('=') })
    }

    /// Reads `NAME=PATTERN`, in which nothing but `*` and `?` has a special meaning.
    pub(super) fn pattern_of_tag(&mut self, name: &str) -> Result<Matcher, InvalidMatcher> {
        self.at = name.len() + 1;
        self.check_name(name)?;
        if self.rest().is_empty() {
            return Err(self.lacks_value());
        }
        let value = self.value(self.rest(), self.at, Form::Pattern)?;
        Ok(Matcher { field: Field::Tag(name.to_owned()), is_negated: false, value })
    }

    /// An error about the latest matcher as a whole.
    pub(super) fn refuse(&self, reason: impl Into<String>) -> InvalidMatcher {
        self.error(self.begin, reason)
    }

    /// Reads the operator and the value. `bare_length` finds the end of a value without quotes.
    fn condition(
        &mut self,
        field: Field,
        bare_length: fn(&str) -> usize,
    ) -> Result<Matcher, InvalidMatcher> {
        if let Field::Tag(name) = &field {
            self.check_name(name)?;
        }
        let operator = self.operator(&field)?;
        let is_regex = operator.ends_with('~');

        let begin = self.at;
        let value = if let Some(text) = self.quoted()? {
            self.value(&text, begin + 1, if is_regex { Form::Regex } else { Form::Exact })?
        } else {
            let text = &self.rest()[..bare_length(self.rest())];
            match text.chars().next() {
                None => return Err(self.lacks_value()),
                Some('\'') => return Err(self.error(begin, "use double quotes or no quotes")),
                Some('=' | '~') => return Err(self.error(begin, EXPECTED_OPERATOR)),
                Some(_) => self.at += text.len(),
            }
            self.value(text, begin, if is_regex { Form::Regex } else { Form::Pattern })?
        };

        let mut matcher = Matcher { field, is_negated: false, value };
        if matcher.field == Field::Level {
            matcher = self.normalize_level(matcher, begin)?;
        }
        Ok(if operator.starts_with('!') { matcher.negated() } else { matcher })
    }

    fn check_name(&self, name: &str) -> Result<(), InvalidMatcher> {
        match name.len() {
            0 => Err(self.refuse("expected a name, as in team=db")),
            1..=MAX_VALUE => Ok(()),
            _ => Err(self.refuse(format!("the name is longer than {MAX_VALUE} bytes"))),
        }
    }

    fn operator(&mut self, field: &Field) -> Result<&'static str, InvalidMatcher> {
        let is_spaced = !self.take_while(char::is_whitespace).is_empty();
        let Some(operator) = OPERATORS.into_iter().find(|op| self.rest().starts_with(op)) else {
            let reason = if *field == Field::Level && self.rest().starts_with(['<', '>']) {
                "list the levels, as in level=~WARNING|CRITICAL"
            } else {
                EXPECTED_OPERATOR
            };
            return Err(self.error(self.at, reason));
        };
        self.at += operator.len();
        // In `team= host=a`, the first value is missing.
        if is_spaced {
            self.take_while(char::is_whitespace);
        }
        Ok(operator)
    }

    /// Compiles the text of a value, which begins at the offset `begin`.
    fn value(&self, text: &str, begin: usize, form: Form) -> Result<Value, InvalidMatcher> {
        if text.len() > MAX_VALUE {
            return Err(self.error(begin, format!("the value is longer than {MAX_VALUE} bytes")));
        }
        match form {
            Form::Regex => Regex::compile(text)
                .map(Value::Regex)
                .map_err(|error| self.error(begin + error.offset, error.reason)),
            Form::Pattern if text.contains(WILDCARDS) && is_bare_value(text) => {
                Ok(Value::Wildcards(text.to_owned()))
            }
            // A pattern such as `my disk*` needs quotes in a list, where they would make it exact.
            Form::Pattern if text.contains(WILDCARDS) => {
                self.value(&pattern_as_regex(text), begin, Form::Regex)
            }
            Form::Pattern | Form::Exact => Ok(Value::Exact(text.to_owned())),
        }
    }

    /// Checks that a matcher names a level, and writes that in upper case.
    fn normalize_level(
        &self,
        mut matcher: Matcher,
        begin: usize,
    ) -> Result<Matcher, InvalidMatcher> {
        if let Value::Exact(name) = &mut matcher.value {
            name.make_ascii_uppercase();
        }
        if Level::ALL.into_iter().any(|level| matcher.allows_level(level)) {
            return Ok(matcher);
        }
        let reason = "expected OK, INFO, WARNING or CRITICAL; for a tag, write \"level\" in quotes";
        Err(self.error(begin, reason))
    }

    /// Reads a text in double quotes, if one is next. As in Alertmanager, a backslash that escapes
    /// nothing stays, so `"db\d"` works.
    fn quoted(&mut self) -> Result<Option<String>, InvalidMatcher> {
        let Some(inner) = self.rest().strip_prefix('"') else { return Ok(None) };
        let mut text = String::new();
        let mut chars = inner.chars();
        while let Some(c) = chars.next() {
            match c {
                '"' => {
                    self.at = self.text.len() - chars.as_str().len();
                    return Ok(Some(text));
                }
                '\\' => match chars.next() {
                    Some('n') => text.push('\n'),
                    Some('r') => text.push('\r'),
                    Some(escaped @ ('"' | '\\')) => text.push(escaped),
                    other => text.extend([c].into_iter().chain(other)),
                },
                _ => text.push(c),
            }
        }
        Err(self.error(self.at, "this quote is not closed"))
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn take_while(&mut self, is_wanted: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let length = rest.find(|c| !is_wanted(c)).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    /// Often caused by an unset shell variable.
    fn lacks_value(&self) -> InvalidMatcher {
        self.error(self.at, "expected a value; use * for any value, or \"\" for a missing tag")
    }

    fn error(&self, offset: usize, reason: impl Into<String>) -> InvalidMatcher {
        let before = &self.text[..self.text.floor_char_boundary(offset)];
        InvalidMatcher {
            text: self.text.chars().take(MAX_QUOTED).collect(),
            column: before.chars().count() + 1,
            reason: reason.into(),
        }
    }
}

/// How the text of a value is meant.
#[derive(Clone, Copy)]
enum Form {
    Exact,
    Pattern,
    Regex,
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || matches!(c, ',' | '{' | '}')
}

fn is_of_simple_name(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '-' | '.')
}

/// True if a name needs no quotes anywhere.
pub(super) fn is_simple_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(is_of_simple_name)
}

/// The length of a value without quotes in a list. Brackets protect the comma of `[0-9]{1,2}`.
fn bare_length(text: &str) -> usize {
    let mut depth = 0_usize;
    let is_end = |c: char| {
        match c {
            ',' | '}' if depth == 0 => return true,
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        c.is_whitespace()
    };
    text.find(is_end).unwrap_or(text.len())
}

/// True if a value is read back whole without quotes.
pub(super) fn is_bare_value(value: &str) -> bool {
    !value.is_empty()
        && !value.starts_with(['"', '\'', '=', '~'])
        && bare_length(value) == value.len()
}

pub(super) fn quote(text: &str) -> String {
    let escaped = text.replace('\\', r"\\").replace('"', "\\\"");
    format!("\"{}\"", escaped.replace('\n', r"\n").replace('\r', r"\r"))
}

pub(super) fn pattern_as_regex(pattern: &str) -> String {
    let translate = |c: char| match c {
        '*' => ".*".to_owned(),
        '?' => ".".to_owned(),
        _ => escape(&c.to_string()),
    };
    pattern.chars().map(translate).collect()
}
