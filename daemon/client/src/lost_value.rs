//! Finds values that YAML reads as comments, as in `channel: #db`.
//!
//! The text alone cannot tell them from real comments, or from lines of a longer string. So a value
//! counts as lost only if the parser found none for its key, or failed.

use serde_json::{Map, Value as Json};

use crate::definition::{InvalidDefinition, Place};

const BLANKS: [char; 2] = [' ', '\t'];
const QUOTES: [char; 2] = ['"', '\''];

/// A key, or the dash of a list item, that is followed by `#` and a word.
struct Suspect<'a> {
    /// `None` for a list item.
    key: Option<&'a str>,
    /// Where the key or the dash begins in the text, in bytes.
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

    /// The error does not quote the value, which may be a secret.
    fn to_error(&self) -> InvalidDefinition {
        let (subject, example) = match self.key {
            Some(key) => (format!("the value of `{key}`"), format!("{key}: '#…'")),
            None => ("a list item".to_owned(), "- '#…'".to_owned()),
        };
        let message = format!(
            "YAML reads {subject} as a comment: quote it, as in `{example}`, \
             or put a space after # if it is a comment"
        );
        InvalidDefinition { message, place: Place::Offset(self.offset) }
    }
}

/// Checks the `options` of a handler against the `text` that they were parsed from.
///
/// # Errors
/// If an option, or a part of one, is null because `text` has a comment for its value.
pub fn check_options(text: &str, options: &Map<String, Json>) -> Result<(), InvalidDefinition> {
    let lost = suspects(text).find(|suspect| suspect.is_null_in_map(options));
    lost.map_or(Ok(()), |suspect| Err(suspect.to_error()))
}

/// Describes why `text` is not YAML. In `{channel: #db}`, the comment swallows the closing brace,
/// and the parser only notices on a later line.
pub fn explain_syntax_error(text: &str, error: &serde_yaml::Error) -> InvalidDefinition {
    let is_in_braces = |suspect: &Suspect<'_>| {
        let (before, after) = text.split_at(suspect.offset);
        let before = before.rsplit('\n').next().unwrap_or_default();
        let after = after.lines().next().unwrap_or_default();
        before.contains('{') && !before.contains(['"', '\'', '#']) && after.contains('}')
    };
    match suspects(text).find(is_in_braces) {
        Some(suspect) => suspect.to_error(),
        None => InvalidDefinition {
            message: error.to_string(),
            place: error.location().map_or(Place::Whole, |at| Place::Offset(at.index())),
        },
    }
}

fn suspects(text: &str) -> impl Iterator<Item = Suspect<'_>> {
    text.match_indices('#').filter_map(move |(at, mark)| {
        let has_word = text[at + mark.len()..].starts_with(|c: char| !c.is_whitespace());
        let before = text[..at].strip_suffix(BLANKS)?.trim_end_matches(BLANKS);
        let suspect = match before.strip_suffix('-') {
            Some(before_dash) => Suspect { key: None, offset: before_dash.len() },
            None => key_at_end(before)?,
        };

        let preceding = text[..suspect.offset].trim_end_matches(BLANKS);
        let starts_entry = preceding.is_empty() || preceding.ends_with(['\n', '{', ',', '-']);
        (has_word && starts_entry).then_some(suspect)
    })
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
    use crate::folder::parse_handler;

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
            match parse_handler(&text) {
                Ok(_) => assert!(!is_lost, "{text}"),
                Err(error) => {
                    let example =
                        if text.contains("- #") { "`- '#…'`" } else { "`channel: '#…'`" };
                    let has_advice = error.message.contains(example);
                    assert!(is_lost && has_advice, "{text}{}", error.message);
                }
            }
        }
    }
}
