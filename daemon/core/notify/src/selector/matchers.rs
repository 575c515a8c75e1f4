//! A list of matchers, all of which an alert must pass. A list that is read from text has limits.

use std::collections::BTreeMap;
use std::fmt;

use alert::{CurrentAlert, Event, Level};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::matcher::Matcher;
use super::mismatch::with_subject;
use super::regex::MAX_REGEX_BYTES;
use super::syntax::{InvalidMatcher, Parser, Term};
use super::{MAX_STEPS_OF_ALERT, Subject, with_current};

/// Maximum number of matchers in a list.
const MAX_MATCHERS: usize = 32;

/// In JSON and YAML, it is a list of texts: `[team=db, level=CRITICAL]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Matchers(Vec<Matcher>);

impl Matchers {
    /// Each text has one or more matchers.
    ///
    /// # Errors
    /// If a matcher is malformed, or the matchers exceed a limit.
    pub fn parse<'a>(texts: impl IntoIterator<Item = &'a str>) -> Result<Self, InvalidMatcher> {
        let mut all = Self::default();
        texts.into_iter().try_for_each(|text| all.add_text(text))?;
        Ok(all)
    }

    /// Reads a search, which has matchers among words and quoted phrases. Returns those, too.
    ///
    /// # Errors
    /// If a matcher is malformed, or the matchers exceed a limit.
    pub fn parse_search(text: &str) -> Result<(Self, Vec<String>), InvalidMatcher> {
        let mut all = Self::default();
        let mut words = Vec::new();
        let mut parser = Parser::new(text);
        while let Some(term) = parser.term()? {
            match term {
                Term::Matcher(matcher) => all.add(matcher, &parser)?,
                Term::Word(word) if word.is_empty() => {}
                Term::Word(word) => words.push(word),
            }
        }
        Ok((all, words))
    }

    /// True if a text is meant as matchers: `host=a` is, and the id `cpu:host=a` is not.
    pub fn are_in(text: &str) -> bool {
        Parser::new(text).is_at_matcher()
    }

    /// Adds the tags of the form `{host: web*}`.
    ///
    /// # Errors
    /// If a pattern is malformed, or the matchers exceed a limit. The tags before it have been
    /// added.
    pub fn add_patterns(&mut self, tags: &BTreeMap<String, String>) -> Result<(), InvalidMatcher> {
        for (name, pattern) in tags {
            let text = format!("{name}={pattern}");
            let mut parser = Parser::new(&text);
            self.add(parser.pattern_of_tag(name)?, &parser)?;
        }
        Ok(())
    }

    pub(super) fn add_text(&mut self, text: &str) -> Result<(), InvalidMatcher> {
        let mut parser = Parser::new(text);
        loop {
            self.add(parser.matcher()?, &parser)?;
            if parser.is_at_end() {
                return Ok(());
            }
        }
    }

    /// Adds one matcher whose name is a tag, and whose value is the whole rest of the text.
    pub(super) fn add_tag(&mut self, text: &str) -> Result<(), InvalidMatcher> {
        let mut parser = Parser::new(text);
        self.add(parser.matcher_of_tag()?, &parser)
    }

    /// Adds the matcher that the parser has just read.
    fn add(&mut self, matcher: Matcher, parser: &Parser<'_>) -> Result<(), InvalidMatcher> {
        // Repeats count, because each of them has been compiled.
        self.0.push(matcher);
        if self.0.len() > MAX_MATCHERS {
            return Err(parser.refuse(format!("at most {MAX_MATCHERS} matchers are allowed")));
        }
        if self.regex_bytes() > MAX_REGEX_BYTES {
            return Err(parser.refuse("the combined regular expressions are too large"));
        }
        Ok(())
    }

    /// Adds a matcher, unless the list has it.
    pub fn push(&mut self, matcher: Matcher) {
        if !self.0.contains(&matcher) {
            self.0.push(matcher);
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Matcher> {
        self.0.iter()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The memory of its regular expressions, in bytes.
    pub fn regex_bytes(&self) -> usize {
        self.iter().map(Matcher::regex_bytes).sum()
    }

    /// False if a matcher rules out the level.
    pub(crate) fn allow_level(&self, level: Level) -> bool {
        self.iter().all(|matcher| matcher.allows_level(level))
    }

    /// False also if that takes too long to decide.
    pub fn accept(&self, alert: &CurrentAlert) -> bool {
        with_current(alert, |alert| self.judge(alert, &mut { MAX_STEPS_OF_ALERT })) == Some(true)
    }

    /// Like [`Self::accept`], for the state that an event sets.
    pub fn accept_state(&self, event: &Event) -> bool {
        self.accept_event(event, MAX_STEPS_OF_ALERT) == Some(true)
    }

    /// Returns `None` if `steps` are not enough to decide.
    pub(crate) fn accept_event(&self, event: &Event, mut steps: usize) -> Option<bool> {
        with_subject(event, |alert| self.judge(alert, &mut steps))
    }

    /// Returns `None` if `steps` run out.
    pub(crate) fn judge(&self, alert: Subject<'_>, steps: &mut usize) -> Option<bool> {
        for matcher in self.iter() {
            if !matcher.judge(alert, steps)? {
                return Some(false);
            }
        }
        Some(true)
    }
}

impl Extend<Matcher> for Matchers {
    fn extend<T: IntoIterator<Item = Matcher>>(&mut self, matchers: T) {
        matchers.into_iter().for_each(|matcher| self.push(matcher));
    }
}

/// `team=db host=db*`
impl fmt::Display for Matchers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.iter().map(Matcher::to_string).collect::<Vec<_>>().join(" "))
    }
}

impl Serialize for Matchers {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(self.iter().map(Matcher::to_string))
    }
}

impl<'de> Deserialize<'de> for Matchers {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let texts = Vec::<String>::deserialize(from)?;
        Self::parse(texts.iter().map(String::as_str)).map_err(D::Error::custom)
    }
}
