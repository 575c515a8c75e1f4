//! The timeline of an incident, with links to it in other formats.

use app::status::incidents::story::Story;
use app::status::incidents::timeline::{Entry, entries};
use maud::{Html, html};

use super::MAX_ITEMS;
use crate::ui::level_strip::DAY;
use crate::ui::sentences::{outcome, sentence, tone_class};
use crate::ui::text::{address, time_of_day, weekday_and_time};

/// A longer timeline shows its first and its last entries.
const MAX_ENTRIES: usize = 40;

/// `shows_script` is true for a reader who may see what an edit has changed.
pub(super) fn timeline(story: &Story, shows_script: bool) -> Html {
    let entries = entries(story, shows_script);
    let omitted = entries.len().saturating_sub(MAX_ENTRIES);
    let is_long = story.until().since(story.incident.start) > DAY;
    let time = if is_long { weekday_and_time } else { time_of_day };
    let item = |entry: &Entry| {
        html! {
            li .(tone_class(entry.tone)) {
                (time(entry.at))
                div {
                    p { (sentence(&entry.sentence)) }
                    ul .meta { @for unsent in entry.unsent.iter().take(MAX_ITEMS) { (outcome(unsent)) } }
                }
            }
        }
    };
    let (first, last) = entries.split_at(entries.len().min(MAX_ENTRIES / 2));
    html! {
        ol #events {
            @for entry in first { (item(entry)) }
            @if omitted > 0 { li { span {} p .meta { (omitted) " more. The export has all entries." } } }
            @for entry in &last[omitted..] { (item(entry)) }
        }
        p #export .meta {
            "Export as " a href=(export_address(story, "markdown")) { "Markdown" }
            " or " a href=(export_address(story, "json")) { "JSON" }
        }
    }
}

fn export_address(story: &Story, format: &str) -> String {
    let first = story.incident.first();
    let at = first.time.to_string();
    let incident = [("topic", &*story.alert.topic), ("alert", &first.id), ("rule", &first.rule)];
    let rest = [("task", &*first.task), ("at", &at), ("format", format)];
    address("../kapacitor/v1/incident", incident.into_iter().chain(rest))
}
