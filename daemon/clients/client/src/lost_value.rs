//! Finds values that YAML reads as comments, as in `channel: #db`.
//!
//! The text alone cannot tell them from real comments, or from lines of a longer string. So a value
//! counts as lost only if the parser found none for its key, or failed.

use alert::HandlerSpec;
use serde_json::{Map, Value as Json};

use crate::SyntaxError;
use crate::definition::{InvalidDefinition, Place};

const BLANKS: [char; 2] = [' ', '\t'];
const QUOTES: [char; 2] = ['"', '\''];

/// The most suspects that are examined. Each one may take a pass over the whole text.
const MAX_SUSPECTS: usize = 100;

/// A key or a list item whose value begins with `#` and a word.
struct Suspect<'a> {
    /// `None` for a list item.
    key: Option<&'a str>,
    /// Where the key or the item begins in the text, in bytes.
    offset: usize,
}

impl Suspect<'_> {
    /// True if the map has a null where this value could belong, at any depth.
    fn is_null_in_map(&self, map: &Map<String, Json>) -> bool {
        let own_value = self.key.and_then(|key| map.get(key));
        own_value.is_some_and(Json::is_null) || map.values().any(|value| self.is_null_in(value))
    }

    fn is_null_in(&self, value: &Json) -> bool {
        match value {
            Json::Object(map) => self.is_null_in_map(map),
            Json::Array(items) if self.key.is_none() && items.contains(&Json::Null) => true,
            Json::Array(items) => items.iter().any(|item| self.is_null_in(item)),
            _ => false,
        }
    }

    /// True if its line has it between these brackets, and not within a string or a comment.
    fn is_between(&self, text: &str, open: char, close: char) -> bool {
        let (before, after) = text.split_at(self.offset);
        let before = before.rsplit('\n').next().unwrap_or_default();
        let after = after.lines().next().unwrap_or_default();
        let is_in_string = before.matches(QUOTES).count() % 2 == 1;
        let unquoted: String = before.split(QUOTES).step_by(2).collect();
        !is_in_string && !unquoted.contains('#') && unquoted.contains(open) && after.contains(close)
    }

    /// The error does not quote the value, which may be a secret.
    fn to_error(&self) -> InvalidDefinition {
        let (subject, example) = match self.key {
            Some(key) => (format!("the value of `{key}`"), format!("{key}: '#…'")),
            None => ("a list item".to_owned(), "'#…'".to_owned()),
        };
        let message = format!(
            "YAML reads {subject} as a comment: quote it, as in `{example}`, \
             or put a space after # if it is a comment"
        );
        InvalidDefinition { message, place: Place::Offset(self.offset) }
    }
}

/// Checks the `options` and `notify` of a handler against the `text` that it was parsed from.
///
/// # Errors
/// Those of [`check_map`].
pub fn check_handler(text: &str, spec: &HandlerSpec) -> Result<(), InvalidDefinition> {
    check_map(text, &spec.options)?;
    spec.notify.as_ref().map_or(Ok(()), |block| check_map(text, block))
}

/// Checks a map, such as options or vars, against the `text` that it was parsed from.
///
/// # Errors
/// If a value, or a part of one, is null because `text` has a comment in its place.
pub fn check_map(text: &str, map: &Map<String, Json>) -> Result<(), InvalidDefinition> {
    let lost = suspects(text).find(|suspect| suspect.is_null_in_map(map));
    lost.map_or(Ok(()), |suspect| Err(suspect.to_error()))
}

/// Describes why `text` is not YAML. In `{channel: #db}` and `[#db]`, the comment swallows the
/// closing bracket, and the parser only notices on a later line.
pub fn explain_syntax_error(text: &str, error: SyntaxError) -> InvalidDefinition {
    let in_map = suspects(text).find(|suspect| suspect.is_between(text, '{', '}'));
    let in_list = inline_items(text).find(|suspect| suspect.is_between(text, '[', ']'));
    match in_map.or(in_list) {
        Some(suspect) => suspect.to_error(),
        None => error.into(),
    }
}

/// The offset of each `#` that is followed by a word.
fn marks(text: &str) -> impl Iterator<Item = usize> {
    let offsets = text.match_indices('#').map(|(at, _)| at);
    offsets.filter(move |at| text[at + 1..].starts_with(|c: char| !c.is_whitespace()))
}

/// Finds the suspects that follow a `[` or a comma.
fn inline_items(text: &str) -> impl Iterator<Item = Suspect<'_>> {
    let found = marks(text).filter_map(move |offset| {
        let starts_item = text[..offset].trim_end_matches(BLANKS).ends_with(['[', ',']);
        starts_item.then_some(Suspect { key: None, offset })
    });
    found.take(MAX_SUSPECTS)
}

/// Finds the suspects that follow a key or a dash.
fn suspects(text: &str) -> impl Iterator<Item = Suspect<'_>> {
    let found = marks(text).filter_map(move |at| {
        let before = text[..at].strip_suffix(BLANKS)?.trim_end_matches(BLANKS);
        let suspect = match before.strip_suffix('-') {
            Some(before_dash) => Suspect { key: None, offset: before_dash.len() },
            None => key_at_end(before)?,
        };

        let preceding = text[..suspect.offset].trim_end_matches(BLANKS);
        let starts_entry = preceding.is_empty() || preceding.ends_with(['\n', '{', ',', '-']);
        starts_entry.then_some(suspect)
    });
    found.take(MAX_SUSPECTS)
}

/// Finds the key in a text that ends with `key:` or `'key':`.
fn key_at_end(text: &str) -> Option<Suspect<'_>> {
    let up_to_key = text.strip_suffix(':')?.trim_end_matches(QUOTES);
    let before_key =
        up_to_key.trim_end_matches(|c: char| c.is_alphanumeric() || c == '-' || c == '_');
    let key = &up_to_key[before_key.len()..];
    Some(Suspect { key: Some(key), offset: before_key.trim_end_matches(QUOTES).len() })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::folder::{parse_handler, parse_task};

    #[test]
    fn a_value_that_became_a_comment_is_refused_and_a_real_comment_is_not() {
        for (options, is_lost) in [
            ("\n  channel: #db", true),
            ("\r\n  channel:   #db # ours\r\n  username: a", true),
            ("\n  'channel': #db", true),
            ("\n  \"channel\": #db", true),
            ("\n  channel:\t#db", true),
            ("\n  headers:\n    channel: #db", true),
            ("\n  data:\n  - channel: #db", true),
            ("\n  to:\n  - a\n  - #db", true),
            (" {channel: #db}", true),
            (" {'channel': #db}", true),
            (" {username: a, channel: #db}", true),
            (" {username: 'a', channel: #db}", true),
            ("\n  to: [#db]", true),
            ("\n  to: ['#ops', #db]", true),
            (" {to: [a, #db]}", true),
            (" {}\nnotify:\n  channel: #db", true),
            ("\n  to: ['#db']", false),
            ("\n  to: [a, #ours\n    db]", false),
            ("\n  channel: '#db'", false),
            ("\n  channel: db #ours", false),
            ("\n  channel: # the default", false),
            ("\n  channel:\n  # channel: #db", false),
            ("\n  channel: #ours\n    db", false),
            ("\n  text: |\n    channel: #db", false),
            ("\n  to:\n  - #ours\n    db", false),
            (" # my options\n  channel: db", false),
            (" #mine\n  channel: db", false),
        ] {
            let text = format!("id: a\ntopic: t\nkind: slack\noptions:{options}\n");
            match parse_handler(Path::new("a.yaml"), &text) {
                Ok(_) => assert!(!is_lost, "{text}"),
                Err(error) => {
                    let example =
                        if text.contains("to:") { "`'#…'`" } else { "`channel: '#…'`" };
                    let has_advice = error.message.contains(example);
                    assert!(is_lost && has_advice, "{text}{}", error.message);
                }
            }
        }
    }

    #[test]
    fn a_var_that_became_a_comment_is_refused() {
        let text = "template-id: t\nvars:\n  channel: #db\n";
        let error = parse_task(Path::new("a.yaml"), text).expect_err("a lost value");
        assert!(error.message.contains("`channel: '#…'`"), "{}", error.message);
    }
}
