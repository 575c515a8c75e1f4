//! Formats texts, numbers, times and addresses for the views.

use alert::Level;
use maud::{Html, html};
use model::{Duration, Time};
use notify::{Field, Matcher};

/// Characters shown of a name or a tag.
pub(super) const NAME: usize = 80;
/// Characters shown of a message in a list.
pub(super) const LINE: usize = 200;
/// Characters shown of a message or an error by itself. Also the limit of a value in an address.
pub(super) const PARAGRAPH: usize = 2_000;

/// Truncates a text, which may be megabytes long, to `most` characters.
pub(super) fn cut(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// The relative address of a view. Empty values are left out.
pub(super) fn address<'a>(
    view: &str,
    query: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> String {
    let mut encoded = form_urlencoded::Serializer::new(String::new());
    for (name, value) in query.into_iter().filter(|(_, value)| !value.is_empty()) {
        encoded.append_pair(name, &cut(value, PARAGRAPH));
    }
    let query = encoded.finish();
    if query.is_empty() { view.to_owned() } else { format!("{view}?{query}") }
}

/// The narrowest pattern of a silence that matches `text`. Patterns have no escapes, and forms
/// would change line breaks.
pub(super) fn literal(text: &str) -> String {
    text.replace(|c: char| c == '*' || c.is_control(), "?")
}

/// A short element id, by which `page.js` recognizes a row after a refresh.
pub(super) fn element_id(key: &str) -> String {
    format!("r{:x}", xxhash_rust::xxh3::xxh3_64(key.as_bytes()))
}

/// `12,345`
pub(super) fn number(n: u64) -> String {
    match n {
        0..1000 => n.to_string(),
        _ => format!("{},{:03}", number(n / 1000), n % 1000),
    }
}

/// `1 alert`, `2 alerts`
pub(super) fn count(n: usize, noun: &str) -> String {
    format!("{} {noun}{}", number(n as u64), if n == 1 { "" } else { "s" })
}

/// A duration, precise enough for a glance.
pub(super) fn period(duration: Duration) -> String {
    let seconds = duration.0.max(0) / 1_000_000_000;
    match (seconds / 3600, seconds / 60 % 60) {
        (0, 0) => format!("{seconds}s"),
        (0, minutes) => format!("{minutes}m"),
        (hours @ ..10, minutes @ 1..) => format!("{hours}h {minutes}m"),
        (hours @ ..48, _) => format!("{hours}h"),
        (hours, _) => format!("{} days", hours / 24),
    }
}

/// Date and time in UTC. `page.js` converts this and the next three to the reader's zone.
pub(super) fn moment(time: Time) -> Html {
    stamp(time, "moment", "%b %-d, %H:%M:%S UTC")
}

pub(super) fn hour_and_minute(time: Time) -> Html {
    stamp(time, "minute", "%H:%M")
}

pub(super) fn weekday_and_time(time: Time) -> Html {
    stamp(time, "weekday", "%a %H:%M")
}

pub(super) fn time_of_day(time: Time) -> Html {
    stamp(time, "second", "%H:%M:%S")
}

fn stamp(time: Time, style: &str, format: &str) -> Html {
    let time = time.to_timestamp();
    html! { time datetime=(format!("{time:.0}")) data-style=(style) { (time.strftime(format)) } }
}

/// The level in running text, and its CSS class.
pub(super) fn level_word(level: Level) -> &'static str {
    ["ok", "info", "warning", "critical"][level as usize]
}

pub(super) fn badge(level: Level) -> Html {
    html! { span .badge .(level_word(level)) { (level.name()) } }
}

/// A parameter of a selector, with at most `most` characters of its name and of its value.
pub(super) fn term(name: &str, value: &str, most: usize) -> Html {
    let text =
        if matches!(name, "tag" | "match") { value.to_owned() } else { format!("{name}={value}") };
    let operator = text.find(['=', '!']).unwrap_or_default();
    let value = text[operator..].trim_start_matches(['=', '!', '~']);
    let key = &text[..text.len() - value.len()];
    html! { span .key { (cut(key, most)) } (cut(value, most)) }
}

/// The matcher for exactly this value of a tag, whatever characters it has.
pub(super) fn exact_tag(name: &str, value: &str) -> Matcher {
    Matcher::exact(Field::Tag(name.to_owned()), value)
}

/// A tag.
pub(super) fn pair(name: &str, value: &str) -> Html {
    html! { span .key { (cut(name, NAME)) "=" } (cut(value, NAME)) }
}

/// Like [`pair`], with the name as a matcher spells it, so that it can be pasted into a search.
pub(super) fn tag_pair(name: &str, value: &str) -> Html {
    pair(&Field::Tag(name.to_owned()).to_string(), value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_and_numbers_are_short() {
        for (seconds, expect) in [
            (-5, "0s"),
            (59, "59s"),
            (61, "1m"),
            (3600, "1h"),
            (5400, "1h 30m"),
            (41_400, "11h"),
            (300_000, "3 days"),
        ] {
            assert_eq!(period(Duration::from_secs(seconds)), expect);
        }
        assert_eq!(count(1, "alert"), "1 alert");
        assert_eq!(count(1_002_030, "alert"), "1,002,030 alerts");
    }

    #[test]
    fn addresses_encode_their_values() {
        assert_eq!(address("alerts", [("q", "")]), "alerts");
        assert_eq!(address("alert", [("id", "a&b=#\" c")]), "alert?id=a%26b%3D%23%22+c");
        assert_eq!(literal("a*\nb?"), "a??b?");
        assert_eq!(cut("äöü", 2), "äö…");
    }

    #[test]
    fn the_most_distant_times_can_be_shown() {
        assert!(moment(Time(i64::MIN)).into_string().contains("1677-09-21T"));
        assert!(moment(Time(i64::MAX)).into_string().contains("Apr 11, 23:47:16 UTC"));
    }
}
