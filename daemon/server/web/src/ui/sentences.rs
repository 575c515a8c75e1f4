//! Renders the sentences of a timeline, and the outcomes of deliveries.

use app::status::incidents::wording::{Outcome, Phrase, Sentence, Tone};
use maud::{Html, html};

use super::incidents_view::message_address;
use super::text::{LINE, NAME, badge, cut, level_word, moment, time_of_day};

pub(super) fn sentence(Sentence(phrases): &Sentence) -> Html {
    html! {
        @for phrase in phrases {
            @match phrase {
                Phrase::Text(text) => { (cut(text, LINE)) }
                Phrase::Name(name) => { b { (cut(name, NAME)) } }
                Phrase::Aside(text) => { span .meta { (cut(text, LINE)) } }
                Phrase::Level(level) => { (badge(*level)) }
                Phrase::Moment(time) => { (moment(*time)) }
                Phrase::TimeOfDay(time) => { (time_of_day(*time)) }
                Phrase::GroupMessage { topic, group, at } => {
                    a href=(message_address(topic, group, *at)) title=(cut(group, LINE)) { "a grouped notification" }
                }
            }
        }
    }
}

/// An item of a list, with a dot in the colour of the outcome.
pub(super) fn outcome(outcome: &Outcome) -> Html {
    html! { li .dot .(tone_class(outcome.tone)) { (sentence(&outcome.sentence)) } }
}

pub(super) fn tone_class(tone: Tone) -> &'static str {
    match tone {
        Tone::Neutral => "",
        Tone::Like(level) => level_word(level),
    }
}
