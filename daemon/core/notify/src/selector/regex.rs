//! The regular expressions of matchers. They have Go's syntax, and must match a whole value.
//!
//! By default anyone may create a silence, and every member then compiles and runs its expressions
//! on the thread that sends alerts. So both have limits. The usual engines cannot be stopped, and
//! keep large caches; this one walks the automaton itself, and counts its steps.

use std::sync::Arc;

use regex_automata::nfa::thompson::{self, NFA, State, WhichCaptures};
use regex_automata::util::primitives::StateID;
use regex_syntax::ast::{self, Ast, ClassSetItem, Span, Visitor};

use super::{MAX_COST, TYPICAL_CHARS};

/// Maximum memory of the compiled expressions of one selector, in bytes.
pub(super) const MAX_REGEX_BYTES: usize = 256 << 10;

/// A class with more characters than this takes long to compile if case is ignored.
const MAX_FOLDED_CHARS: u32 = 1_000;

#[derive(Clone, Debug)]
pub(super) struct Regex {
    source: Arc<str>,
    nfa: NFA,
    cost: usize,
}

#[derive(Debug)]
pub(super) struct InvalidRegex {
    /// Where the problem begins in the source, in bytes.
    pub(super) offset: usize,
    pub(super) reason: String,
}

impl Regex {
    pub(super) fn compile(source: &str) -> Result<Self, InvalidRegex> {
        let tree = ast::parse::Parser::new().parse(source);
        let tree = tree.map_err(|error| InvalidRegex::at(error.span(), error.kind()))?;
        ast::visit(&tree, CostlyClasses::default())?;

        let whole = |reason: &str| InvalidRegex { offset: 0, reason: reason.to_owned() };
        let translated = regex_syntax::parse(&tick::regex_in_rust(source))
            .map_err(|_| whole("this regular expression is not supported"))?;
        let config = thompson::Config::new()
            .which_captures(WhichCaptures::None)
            .nfa_size_limit(Some(MAX_REGEX_BYTES));
        let nfa = thompson::Compiler::new().configure(config).build_from_hir(&translated);
        let nfa = nfa.map_err(|_| whole("the regular expression is too large"))?;
        Ok(Self { source: source.into(), cost: cost(&nfa), nfa })
    }

    pub(super) fn source(&self) -> &str {
        &self.source
    }

    /// The memory that it takes, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.nfa.memory_usage()
    }

    /// See [`super::Selector::cost`].
    pub(super) fn cost(&self) -> usize {
        self.cost
    }

    /// True if the whole `text` matches. Each visit of a state takes one of `steps`. Returns `None`
    /// if they run out.
    pub(super) fn fits(&self, text: &str, steps: &mut usize) -> Option<bool> {
        let text = text.as_bytes();
        let states = self.nfa.states().len();
        // Clearing the table below takes time, too.
        *steps = steps.checked_sub(states / 64)?;
        // For each state, one more than the offset at which it was last visited.
        let mut visited = vec![0; states];
        let mut open = vec![self.nfa.start_anchored()];
        let mut next: Vec<StateID> = Vec::new();

        for offset in 0..=text.len() {
            let byte = text.get(offset).copied();
            while let Some(id) = open.pop() {
                *steps = steps.checked_sub(1)?;
                if std::mem::replace(&mut visited[id.as_usize()], offset + 1) == offset + 1 {
                    continue;
                }
                match (self.nfa.state(id), byte) {
                    (State::Match { .. }, None) => return Some(true),
                    (State::ByteRange { trans }, Some(byte)) if trans.matches_byte(byte) => {
                        next.push(trans.next);
                    }
                    (State::Sparse(ranges), Some(byte)) => next.extend(ranges.matches_byte(byte)),
                    (State::Dense(table), Some(byte)) => next.extend(table.matches_byte(byte)),
                    (State::Union { alternates }, _) => open.extend(alternates.iter()),
                    (State::BinaryUnion { alt1, alt2 }, _) => open.extend([alt1, alt2]),
                    (State::Look { look, next }, _)
                        if self.nfa.look_matcher().matches(*look, text, offset) =>
                    {
                        open.push(*next);
                    }
                    _ => {}
                }
            }
            if next.is_empty() {
                break;
            }
            std::mem::swap(&mut open, &mut next);
        }
        Some(false)
    }
}

/// Walks the automaton like [`Regex::fits`], over a text whose characters match everything. Each
/// state counts for up to [`TYPICAL_CHARS`] characters, however late they come, so a long prefix
/// cannot hide the cost of the rest. Stops counting soon after [`MAX_COST`].
fn cost(nfa: &NFA) -> usize {
    let states = nfa.states().len();
    let mut steps = states / 64;
    let mut visits = vec![0; states];
    // For each state, the number of the character at which it was last visited.
    let mut visited = vec![0; states];
    let mut open = vec![nfa.start_anchored()];
    let mut next: Vec<StateID> = Vec::new();

    let mut character = 0;
    while !open.is_empty() && steps <= MAX_COST {
        character += 1;
        while let Some(id) = open.pop() {
            let index = id.as_usize();
            if visits[index] == TYPICAL_CHARS || visited[index] == character {
                continue;
            }
            visits[index] += 1;
            visited[index] = character;

            let ranges = match nfa.state(id) {
                State::ByteRange { trans } => std::slice::from_ref(trans),
                State::Sparse(sparse) => &*sparse.transitions,
                State::Union { alternates } => {
                    steps += alternates.len();
                    open.extend(alternates.iter());
                    continue;
                }
                State::BinaryUnion { alt1, alt2 } => {
                    steps += 2;
                    open.extend([alt1, alt2]);
                    continue;
                }
                State::Look { next, .. } => {
                    steps += 1;
                    open.push(*next);
                    continue;
                }
                // The compiler makes no dense states, and no captures here.
                _ => continue,
            };
            let targets = ranges.iter().map(|range| range.next);
            // The later bytes of a character belong to the step of its first byte.
            if ranges.iter().all(|range| (0x80..0xC0).contains(&range.start)) {
                open.extend(targets);
            } else {
                steps += 1;
                next.extend(targets);
            }
        }
        std::mem::swap(&mut open, &mut next);
    }
    steps
}

impl PartialEq for Regex {
    fn eq(&self, other: &Self) -> bool {
        self.source == other.source
    }
}

impl Eq for Regex {}

impl InvalidRegex {
    fn at(span: &Span, reason: &(impl ToString + ?Sized)) -> Self {
        Self { offset: span.start.offset, reason: reason.to_string() }
    }
}

/// Refuses the classes of which a few bytes take milliseconds to compile.
#[derive(Default)]
struct CostlyClasses {
    /// True once `(?i)` has occurred.
    ignores_case: bool,
}

impl CostlyClasses {
    const UNICODE: &str = "Unicode classes are not supported: list the characters in [ ]";
    const FOLDED: &str = "this class has too many characters for (?i)";
}

impl Visitor for CostlyClasses {
    type Output = ();
    type Err = InvalidRegex;

    fn finish(self) -> Result<(), InvalidRegex> {
        Ok(())
    }

    fn visit_pre(&mut self, node: &Ast) -> Result<(), InvalidRegex> {
        let flags = match node {
            Ast::ClassUnicode(class) => return Err(InvalidRegex::at(&class.span, Self::UNICODE)),
            Ast::Flags(set) => Some(&set.flags),
            Ast::Group(group) => group.flags(),
            _ => None,
        };
        self.ignores_case |=
            flags.is_some_and(|flags| flags.flag_state(ast::Flag::CaseInsensitive) == Some(true));
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), InvalidRegex> {
        let is_wide = match item {
            ClassSetItem::Unicode(_) => return Err(InvalidRegex::at(item.span(), Self::UNICODE)),
            ClassSetItem::Range(range) => {
                u32::from(range.end.c) - u32::from(range.start.c) > MAX_FOLDED_CHARS
            }
            ClassSetItem::Ascii(class) => class.negated,
            ClassSetItem::Perl(class) => class.negated,
            ClassSetItem::Bracketed(class) => class.negated,
            _ => false,
        };
        if is_wide && self.ignores_case {
            return Err(InvalidRegex::at(item.span(), Self::FOLDED));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_must_match_the_whole_value() {
        for (source, text, expect) in [
            ("db[0-9]+", "db12", true),
            ("db[0-9]+", "db12x", false),
            ("db[0-9]+", "xdb12", false),
            ("a|b", "ab", false),
            ("a|ab", "ab", true),
            ("a|", "", true),
            (".*?x", "éxx", true),
            ("caf.", "café", true),
            (r"^\d{2}$", "12", true),
            (r"\d", "٣", false),
            (r"(?i)DB[^a-c]\S", "dbxy", true),
            (r"a\b.*", "ab", false),
            (r"a\b.*", "a-b", true),
            ("(a*)*", "aaa", true),
        ] {
            let regex = Regex::compile(source).expect(source);
            assert_eq!(regex.fits(text, &mut 1_000), Some(expect), "{source} on {text}");
        }
    }

    /// `docs/silences.md` lists these.
    #[test]
    fn some_of_gos_syntax_is_refused() {
        for source in [r"\Qa.b\E", r"\101", "a{"] {
            assert!(Regex::compile(source).is_err(), "{source}");
        }
    }

    #[test]
    fn expressions_that_are_costly_to_compile_are_refused() {
        for (source, offset, reason) in [
            ("(a{1000}){1000}", 0, "too large"),
            (r"a\pL", 1, "Unicode classes"),
            (r"[a\p{Greek}]", 2, "Unicode classes"),
            (r"(?i)[a\D]", 6, "too many characters"),
            (r"(?i:[a[^b]])", 6, "too many characters"),
            (r"(?i)[a-\x{10FFFF}]", 5, "too many characters"),
        ] {
            let error = Regex::compile(source).expect_err(source);
            assert!(error.offset == offset && error.reason.contains(reason), "{source}: {error:?}");
        }
    }

    #[test]
    fn matching_stops_when_the_steps_run_out() {
        let regex = Regex::compile("(a?){500}a*b").expect("valid");
        let mut steps = 100_000;
        assert_eq!(regex.fits(&"a".repeat(100_000), &mut steps), None);
        assert_eq!(steps, 0);
    }
}
