//! A date picker. The server reads and writes its value in UTC, and `page.js` converts it to and
//! from the reader's zone.

use maud::{Html, html};
use model::Time;

/// `text` is what the field has last sent, or any other time that [`parse`] reads. `error` is the
/// ID of the element that says what is wrong with it.
pub(super) fn input(name: &str, text: &str, error: Option<&str>) -> Html {
    let value = parse(text).map(|time| time.to_timestamp().strftime("%Y-%m-%dT%H:%M").to_string());
    html! {
        input type="datetime-local" name=(name) data-time value=[value]
            aria-invalid=[error.map(|_| "true")] aria-describedby=[error];
    }
}

/// The end of the field's label.
pub(super) fn zone_note() -> Html {
    html! { noscript { ", in UTC" } }
}

/// Without `page.js`, the field sends a time that has no zone, and perhaps no seconds.
pub(super) fn parse(text: &str) -> Option<Time> {
    let text = text.trim();
    ["", "Z"].into_iter().find_map(|zone| format!("{text}{zone}").parse().ok())
}
