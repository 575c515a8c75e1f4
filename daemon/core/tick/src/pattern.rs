//! Regular expressions, run by Rust's engine. Its syntax matches Go's with rare exceptions.

use std::fmt;
use std::sync::Arc;

use regex_automata::Input;
use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::{self, NFA};
use regex_automata::util::{iter::Searcher, syntax};

use crate::limit::{MAX_REGEXES, Work};

/// Maximum length of a regex, in bytes. Three bytes can expand to hundreds of character ranges.
const MAX_SOURCE: usize = 64 << 10;

/// A compiled regular expression with its source.
#[derive(Clone)]
pub struct Pattern(Arc<Parsed>);

struct Parsed {
    source: Arc<str>,
    regex: regex::Regex,
    /// Used to estimate work: at worst, a search takes one step per byte and state.
    nfa: NFA,
}

impl Pattern {
    /// Compiles `source`.
    ///
    /// # Errors
    /// If the regex is malformed or too large. Errors resemble Go's:
    /// ``error parsing regexp: missing closing ): `a(b` ``.
    pub fn parse(source: &str) -> Result<Self, String> {
        let mut left = MAX_REGEXES;
        Self::parse_within(source, &mut left)
    }

    /// Like [`Self::parse`], for regexes that share a memory budget with `left` bytes remaining.
    ///
    /// # Errors
    /// As [`Self::parse`]; a regex that needs more than `left` is too large. `left` is then
    /// unchanged.
    pub fn parse_within(source: &str, left: &mut usize) -> Result<Self, String> {
        if source.len() > MAX_SOURCE {
            return Err("error parsing regexp: expression too large".to_owned());
        }
        let fail = |what: &str| format!("error parsing regexp: {what}: `{source}`");
        let rust = regex_in_rust(source);
        let parsed = syntax::parse(&rust).map_err(|error| {
            let text = error.to_string();
            let what = text.lines().last().unwrap_or_default().trim_start_matches("error: ");
            fail(&what.replace("unclosed group", "missing closing )"))
        })?;
        let limit = thompson::Config::new().nfa_size_limit(Some(*left));
        let nfa = thompson::Compiler::new().configure(limit).build_from_hir(&parsed);
        let nfa = nfa.map_err(|_| fail("expression too large"))?;
        let regex = regex::Regex::new(&rust).map_err(|_| fail("expression too large"))?;
        *left = left.saturating_sub(nfa.memory_usage());
        Ok(Self(Arc::new(Parsed { source: source.into(), regex, nfa })))
    }

    /// The text between the slashes, with `\/` unescaped.
    pub fn source(&self) -> &Arc<str> {
        &self.0.source
    }

    /// True if any part of `text` matches.
    pub(crate) fn is_match(&self, text: &str, work: &Work) -> Result<bool, String> {
        work.spend(text.len().saturating_mul(self.0.nfa.states().len()))?;
        Ok(self.0.regex.is_match(text))
    }

    /// Returns all matches. Each search may read the whole rest of `text`; if that worst case is
    /// expensive, the actual cost is measured first.
    pub(crate) fn matches<'t>(
        &self,
        text: &'t str,
        work: &Work,
    ) -> Result<regex::CaptureMatches<'_, 't>, String> {
        let once = text.len().saturating_mul(self.0.nfa.states().len());
        work.spend(once)?;
        let each = once.saturating_mul(text.len()) / 2;
        if each < work.left() / 4 {
            work.spend(each)?;
        } else {
            self.count(text, work)?;
        }
        Ok(self.0.regex.captures_iter(text))
    }

    /// Charges the cost of finding all matches: the bytes read, plus the memory of the DFA states.
    fn count(&self, text: &str, work: &Work) -> Result<(), String> {
        let config = DFA::config().minimum_cache_clear_count(Some(3));
        let config = config.minimum_bytes_per_state(Some(10));
        let dfa = DFA::builder().configure(config).build_from_nfa(self.0.nfa.clone());
        let dfa = dfa.map_err(|_| Work::exhausted())?;
        let spent = |cache: &Cache| cache.search_total_len() + cache.memory_usage();
        let mut cache = dfa.create_cache();
        let mut searcher = Searcher::new(Input::new(text));
        loop {
            let before = spent(&cache);
            let found = searcher.try_advance_half(|input| dfa.try_search_fwd(&mut cache, input));
            work.spend(spent(&cache).saturating_sub(before))?;
            if found.map_err(|_| Work::exhausted())?.is_none() {
                return Ok(());
            }
        }
    }
}

/// Translates a Go regex for Rust's engine: `\d \s \w \b` are ASCII in Go, and `\<` is a character.
pub fn regex_in_rust(source: &str) -> String {
    let mut out = String::with_capacity(source.len());
    let mut chars = source.chars();
    while let Some(c) = chars.next() {
        let escaped = if c == '\\' { chars.next() } else { None };
        match escaped {
            Some('d') => out.push_str("[0-9]"),
            Some('D') => out.push_str("[^0-9]"),
            Some('w') => out.push_str("[0-9A-Za-z_]"),
            Some('W') => out.push_str("[^0-9A-Za-z_]"),
            Some('s') => out.push_str(r"[\t\n\x0C\r ]"),
            Some('S') => out.push_str(r"[^\t\n\x0C\r ]"),
            Some('b') => out.push_str(r"(?-u:\b)"),
            Some(c @ ('<' | '>')) => out.push(c),
            Some(other) => out.extend([c, other]),
            None => out.push(c),
        }
    }
    out
}

impl fmt::Debug for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "/{}/", self.0.source)
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.0.source == other.0.source
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn go_syntax_means_the_same_here() {
        for (pattern, text, expect) in [
            (r"^a\/b$", "a/b", true),
            (r"\d", "٣", false),
            (r"\w+$", "ż", false),
            (r"^[\w-]+$", "a-b_c", true),
            (r"a{2}", "aa", true),
            (r"[]a]", "]", true),
            (r"[[:digit:]x]", "7", true),
            (r"\<", "<", true),
            (r"(?i)HOST", "host", true),
            (r"\x41", "A", true),
            (r"^\S+\s\D$", "ab c", true),
            (r"[^\D]", "5", true),
            (r"(?P<n>a)(?:b|c)", "ac", true),
            ("a$", "a\n", false),
        ] {
            let compiled = Pattern::parse(pattern).expect(pattern);
            let found = compiled.is_match(text, &Work::default());
            assert_eq!(found, Ok(expect), "{pattern} on {text}");
        }
    }

    #[test]
    fn errors_name_the_problem() {
        for (pattern, expect) in [
            ("a(b", "missing closing ): `a(b`"),
            ("a)b", "unopened group: `a)b`"),
            ("*a", "repetition operator missing expression: `*a`"),
            ("\\y", "unrecognized escape sequence: `\\y`"),
            ("(?:a{1000}){1000}", "expression too large: `(?:a{1000}){1000}`"),
        ] {
            let error = Pattern::parse(pattern).expect_err(pattern);
            assert_eq!(error, format!("error parsing regexp: {expect}"));
        }
    }
}
