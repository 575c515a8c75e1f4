//! The fields of the form of a silence. A mistake is shown next to its field.

use maud::{Html, html};
use model::{Duration, Time};
use notify::Silence;
use platform::access::auth::permissions::Caller;

use super::entered::{DEFAULT_DURATION, DURATIONS, Entered, Mistake, Place};
use crate::api::request::Params;
use crate::api::silences::may_last;
use crate::ui::linked_alerts::FALLBACK;
use crate::ui::text::{PARAGRAPH, cut, moment};
use crate::ui::time_field;

/// The choices that extend a silence, as hours and label.
const EXTENSIONS: [(i64, &str); 5] =
    [(1, "1 hour"), (2, "2 hours"), (8, "8 hours"), (24, "1 day"), (7 * 24, "1 week")];

/// The editor shows at most this many matchers of an invalid address.
const MAX_MATCHERS: usize = 40;

/// The ID of the element that has the text of the mistake.
const MISTAKE: &str = "invalid";

pub(super) struct Fields<'a> {
    pub(super) entered: &'a Entered,
    pub(super) caller: &'a Caller,
    pub(super) mistake: Option<&'a Mistake>,
}

/// The lengths that this caller may choose, as value and label.
pub(in crate::ui) fn durations(caller: &Caller) -> Vec<(&'static str, &'static str)> {
    let is_allowed = |(value, _): &(&str, &str)| {
        Duration::parse_influx(value).is_some_and(|length| may_last(caller, length, false))
    };
    DURATIONS.into_iter().filter(is_allowed).collect()
}

impl Fields<'_> {
    pub(super) fn for_new(&self) -> Html {
        let Entered { duration, length, start, during, .. } = self.entered;
        let offered = durations(self.caller);
        let is_offered = offered.iter().any(|(value, _)| value == duration);
        let unusual = Duration::parse_influx(duration).filter(|_| !is_offered);
        html! {
            fieldset #duration {
                legend .label { "Duration" }
                div .choices {
                    @for (value, label) in offered {
                        label .default[value == DEFAULT_DURATION] {
                            input type="radio" name="for" value=(value) checked[value == duration];
                            // `page.css` shows the length that applies.
                            @if value == DEFAULT_DURATION { span { i .once { (label) } i .recurring { "1 year" } } }
                            @else { span { (label) } }
                        }
                    }
                    @if let Some(unusual) = unusual {
                        label {
                            input type="radio" name="for" value=(duration) checked;
                            span { (unusual.to_string()) }
                        }
                    }
                }
            }
            details #schedule open[self.shows_schedule([start, during, length])] {
                summary { "Start later or repeat" }
                div .fields {
                    (self.time("Start", "start", start, Place::Start))
                    (self.during())
                    (self.text("Custom duration (overrides the one above)", "length", length, "3d", Place::End))
                }
            }
            (self.comment())
        }
    }

    pub(super) fn for_edit(&self, silence: &Silence, now: Time) -> Html {
        let Entered { start, during, extended, until, .. } = self.entered;
        let length = silence.end.since(silence.begin);
        let extensions =
            EXTENSIONS.map(|(hours, label)| (Duration::from_secs(hours * 3600), label));
        let allowed = extensions.into_iter().filter(|(extension, _)| {
            may_last(self.caller, Duration(length.0.saturating_add(extension.0)), false)
        });
        let choices = allowed.map(|(extension, label)| (extension.to_string(), label));
        html! {
            input type="hidden" name="shown-length" value=(length.0.to_string());
            fieldset #extension hidden[silence.end == Silence::NEVER] {
                legend .label { "Ends " (moment(silence.end)) ". Extend by" }
                div .choices {
                    @for (value, label) in [(String::new(), "Keep")].into_iter().chain(choices) {
                        label {
                            input type="radio" name="extended" value=(value) checked[value == *extended];
                            span { (label) }
                        }
                    }
                }
            }
            details #schedule open[self.shows_schedule([start, during, until])] {
                summary { "Edit schedule" }
                div .fields {
                    @if silence.begin > now { (self.time("Start (keeps the length)", "start", start, Place::Start)) }
                    (self.during())
                    (self.time("End (overrides the extension)", "until", until, Place::End))
                }
            }
            (self.comment())
        }
    }

    fn shows_schedule(&self, texts: [&String; 3]) -> bool {
        let places = [Place::Start, Place::During, Place::End];
        texts.iter().any(|text| !text.is_empty())
            || self.mistake.is_some_and(|mistake| places.contains(&mistake.place))
    }

    fn during(&self) -> Html {
        let during = &self.entered.during;
        html! {
            @if !during.is_empty() || may_last(self.caller, Silence::RECURRING_LENGTH, true) {
                (self.text("Only during", "during", during, "Sun 02:00-04:00 Europe/Berlin", Place::During))
            } @else {
                p .meta { a href="login" { "Log in" } " to make a silence recur, or last longer than a day." }
            }
        }
    }

    fn comment(&self) -> Html {
        let error = self.error_id(Place::Comment);
        html! {
            label #reason-field {
                span .label { "Reason (optional)" }
                input name="comment" value=(self.entered.comment) maxlength=(Silence::MAX_COMMENT) autocomplete="off"
                    aria-invalid=[error.map(|_| "true")] aria-describedby=[error];
            }
            (message(self.mistake, Place::Comment))
            (message(self.mistake, Place::Form))
        }
    }

    fn time(&self, label: &str, name: &str, value: &str, place: Place) -> Html {
        html! {
            label { span .label { (label) (time_field::zone_note()) } (time_field::input(name, value, self.error_id(place))) }
            (message(self.mistake, place))
        }
    }

    fn text(&self, label: &str, name: &str, value: &str, example: &str, place: Place) -> Html {
        html! {
            (text_field(label, name, value, example, self.error_id(place)))
            (message(self.mistake, place))
        }
    }

    fn error_id(&self, place: Place) -> Option<&'static str> {
        self.mistake.filter(|mistake| mistake.place == place).map(|_| MISTAKE)
    }
}

/// The fields of the selector, and the button that previews it.
pub(super) fn matcher_fields(params: &Params, mistake: Option<&Mistake>) -> Html {
    let field = |label, name, value, example| text_field(label, name, value, example, None);
    let matchers =
        params.pairs().filter(|(name, text)| matches!(*name, "tag" | "match") && !text.is_empty());
    let fallback = params.pairs().find(|(name, _)| *name == FALLBACK);
    html! {
        @if let Some((name, text)) = fallback { input type="hidden" name=(name) value=(text); }
        p .meta {
            "An alert must match every field that you fill in. Matchers look like "
            code { "team=db" } ", " code { "team!=db" } " or " code { "host=~db[0-9]+" } ". "
            code { "*" } " matches any text."
        }
        (message(mistake, Place::Matchers))
        @for (_, text) in matchers.take(MAX_MATCHERS) { (field("Matcher", "match", text, "")) }
        (field("Matcher", "match", "", "host=web*"))
        (field("Task", "task", params.get("task"), ""))
        (field("Topic", "topic", params.get("topic"), ""))
        (field("Alert ID", "alert", params.get("alert"), ""))
        (field("Level", "level", params.get("level"), "WARNING"))
        p .buttons { button .button formmethod="get" { "Preview" } }
    }
}

/// `error` is the ID of the element that says what is wrong with the value.
fn text_field(label: &str, name: &str, value: &str, example: &str, error: Option<&str>) -> Html {
    html! {
        label {
            span .label { (label) }
            input name=(name) value=(value) placeholder=(example) autocapitalize="off" autocomplete="off"
                aria-invalid=[error.map(|_| "true")] aria-describedby=[error];
        }
    }
}

/// The text of the mistake, if this is its place.
fn message(mistake: Option<&Mistake>, place: Place) -> Html {
    html! {
        @if let Some(mistake) = mistake.filter(|mistake| mistake.place == place) {
            p id=(MISTAKE) .notice .critical .sentence .verbatim role="alert" { (cut(&mistake.text, PARAGRAPH)) }
        }
    }
}
