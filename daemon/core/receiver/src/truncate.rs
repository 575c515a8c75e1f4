//! Truncates texts to the limits of a receiver, which would otherwise reject the alert. Each
//! handler states its limits next to the fields they apply to.

use std::borrow::Cow;

use xxhash_rust::xxh3::xxh3_64;

/// Length of the hash that [`fit_key`] appends.
const HASH: usize = 16;

/// The first `most` characters. Those above U+FFFF count as two, as they do for many services.
pub(crate) fn head(text: &str, most: usize) -> &str {
    let mut length = 0;
    let first_beyond = text.char_indices().find(|(_, c)| {
        length += c.len_utf16();
        length > most
    });
    first_beyond.map_or(text, |(at, _)| &text[..at])
}

/// Truncates a text to `most` characters, ending it with `…`.
pub(crate) fn fit(text: &str, most: usize) -> Cow<'_, str> {
    if head(text, most).len() == text.len() {
        return text.into();
    }
    format!("{}…", head(text, most - 1)).into()
}

/// Truncates a text that identifies an alert, ending it with a hash of the whole text.
pub(crate) fn fit_key(text: &str, most: usize) -> Cow<'_, str> {
    if head(text, most).len() == text.len() {
        return text.into();
    }
    format!("{}{:0HASH$x}", head(text, most - HASH), xxh3_64(text.as_bytes())).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longer_texts_are_cut_and_keys_stay_different() {
        for (text, expect) in [
            ("", ""),
            ("abcde", "abcde"),
            ("äöüßé", "äöüßé"),
            ("abcdef", "abcd…"),
            ("äöüßéè", "äöüß…"),
            ("ab😀c", "ab😀c"),
            ("abc😀d", "abc…"),
        ] {
            assert_eq!(fit(text, 5), expect, "{text}");
        }
        let id = |end: &str| format!("{}{end}", "é".repeat(20));
        let keys = [fit_key(&id("a"), 20).into_owned(), fit_key(&id("b"), 20).into_owned()];
        assert_ne!(keys[0], keys[1]);
        assert!(keys.iter().all(|key| key.starts_with("éééé") && key.chars().count() == 20));
        assert_eq!(fit_key(&id("a"), 21), id("a"));
    }
}
