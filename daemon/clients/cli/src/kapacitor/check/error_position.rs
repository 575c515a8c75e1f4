//! Finds the line and column of an error in a YAML or JSON file. The parser keeps no positions, so
//! keys are searched for in the text.

use client::definition::{InvalidDefinition, Place};
use notify::{HandlerError, InvalidMatcher};
use receiver::KindError;
use tick::Diagnostic;

use crate::kapacitor::compile::unplaced;

pub(in crate::kapacitor) fn locate(text: &str, error: InvalidDefinition) -> Diagnostic {
    let InvalidDefinition { message, place } = error;
    let offset = match place {
        Place::Whole => None,
        Place::Key(key) => find_key(text, 0, &key),
        Place::Var(name) => find_key(text, 0, "vars").and_then(|at| find_key(text, at, &name)),
        Place::HandlerOption(name) => find_option(text, &name),
        Place::Offset(offset) => Some(text.floor_char_boundary(offset)),
    };
    let Some(offset) = offset else { return unplaced(message) };
    let line = text[..offset].matches('\n').count() as u32 + 1;
    let column = line_before(text, offset).len() as u32 + 1;
    let message = message.replacen(&format!(" at line {line} column {column}"), "", 1);
    Diagnostic { line, column, ..unplaced(message) }
}

/// The part of a handler file that an error is about.
pub(super) fn in_handler(text: &str, error: &HandlerError) -> Place {
    let key = |name: &str| Place::Key(name.to_owned());
    match error {
        HandlerError::Kind(KindError::Unknown(_)) => key("kind"),
        HandlerError::Kind(KindError::Options { option, .. }) => {
            Place::HandlerOption(option.clone())
        }
        HandlerError::Kind(KindError::Value(_))
        | HandlerError::Cycle { .. }
        | HandlerError::OpenSecret => key("options"),
        HandlerError::Match(_) => key("match"),
        HandlerError::Matcher(matcher) => matcher_place(text, matcher),
        HandlerError::Policy(_) => key("notify"),
    }
}

/// The mistake in a matcher of a handler, or the key `match` if the file has it with escapes.
fn matcher_place(text: &str, matcher: &InvalidMatcher) -> Place {
    let before: usize = matcher.text.chars().take(matcher.column - 1).map(char::len_utf8).sum();
    let begin =
        find_key(text, 0, "match").and_then(|key| Some(key + text[key..].find(&matcher.text)?));
    begin.map_or_else(|| Place::Key("match".to_owned()), |begin| Place::Offset(begin + before))
}

/// The offset of a key after `from`. Of several, it is the first of the least indented ones.
fn find_key(text: &str, from: usize, key: &str) -> Option<usize> {
    let found = find_keys(text, from, key).into_iter();
    found.min_by_key(|at| line_before(text, *at).bytes().take_while(|c| *c == b' ').count())
}

/// The offset of an option of a handler, or else that of `options`.
fn find_option(text: &str, name: &str) -> Option<usize> {
    let options = find_key(text, 0, "options")?;
    // The least indented key would be wrong for an option such as `topic`, which a handler has too.
    Some(find_keys(text, options, name).first().copied().unwrap_or(options))
}

/// The offsets of all keys with this name after `from`.
fn find_keys(text: &str, from: usize, key: &str) -> Vec<usize> {
    const QUOTES: [char; 2] = ['"', '\''];
    let is_key = |at: &usize| {
        let before = line_before(text, *at).trim_end_matches(QUOTES).trim_end();
        let after = text[at + key.len()..].trim_start_matches(QUOTES).trim_start();
        (before.is_empty() || before.ends_with(['{', ','])) && after.starts_with(':')
    };
    text[from..].match_indices(key).map(|(at, _)| from + at).filter(is_key).collect()
}

/// The part of a line that is before `offset`.
fn line_before(text: &str, offset: usize) -> &str {
    text[..offset].rsplit('\n').next().unwrap_or_default()
}
