//! The time range of the list of incidents, and the controls that change it.
//!
//! It ends at `until`, or now. It begins at `since`, or else `range` before its end.

use maud::{Html, html};
use model::{Duration, Time};
use notify::Selector;

use crate::api::history::time_parameter;
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};
use crate::ui::level_strip::DAY;
use crate::ui::text::{NAME, address, cut};
use crate::ui::{form, time_field};

/// The lengths that are offered, in hours, with their labels.
const LENGTHS: [(i64, &str); 4] =
    [(12, "12 hours"), (24, "24 hours"), (7 * 24, "7 days"), (30 * 24, "30 days")];

#[derive(Clone, Copy)]
pub(super) struct TimeRange {
    pub(super) since: Time,
    /// `None` for the present.
    pub(super) until: Option<Time>,
    length: Duration,
}

impl TimeRange {
    pub(super) fn parse(params: &Params, now: Time) -> ApiResult<Self> {
        let until = match time_field::parse(params.get("until")) {
            Some(picked) => Some(picked),
            None => time_parameter(params.get("until"), now)?,
        };
        let end = until.unwrap_or(now);
        let length = match (time_parameter(params.get("since"), now)?, params.get("range")) {
            (Some(since), _) => end.since(since),
            (None, "") => DAY,
            (None, text) => Duration::parse_influx(text).ok_or_else(|| {
                ApiError::bad(format!("invalid range {text:?}: expected a duration such as 24h"))
            })?,
        };
        if length.0 < 0 {
            return Err(ApiError::bad("the time range ends before it begins"));
        }
        Ok(Self { since: end.minus(length), until, length })
    }

    /// The whole minutes that include both times, because the date picker has no seconds.
    pub(super) fn between(first: Time, last: Time) -> Self {
        let minute = Duration::from_secs(60);
        let since = first.truncate(minute);
        let until = last.truncate(minute).plus(minute);
        Self { since, until: Some(until), length: until.since(since) }
    }

    /// The address of the list with this range and this selector.
    pub(super) fn address(&self, selector: &Selector) -> String {
        let until = self.until.map_or_default(|until| until.to_string());
        let mut parameters = vec![("range", self.length.to_string()), ("until", until)];
        parameters.extend(selector.parameters());
        address("incidents", parameters.iter().map(|(name, value)| (*name, &**value)))
    }

    pub(super) fn controls(&self, selector: &Selector) -> Html {
        let until = self.until.map_or_default(|until| until.to_string());
        html! {
            div #controls {
                nav .chips aria-label="Time ranges" {
                    @for (hours, label) in LENGTHS {
                        @let length = Duration::from_secs(hours * 3600);
                        @let link = Self { length, ..*self }.address(selector);
                        a .chip href=(link) aria-current=[(length == self.length).then_some("true")] { (label) }
                    }
                    @if !selector.is_empty() {
                        a .chip .term href=(self.address(&Selector::default())) {
                            span .unseen { "Remove filter " } (cut(&selector.to_string(), NAME)) span aria-hidden="true" { " ×" }
                        }
                    }
                }
                form #range-end action="incidents" {
                    span hidden { (form::hidden_fields(&selector.parameters())) }
                    input type="hidden" name="range" value=(self.length.to_string());
                    label { span .label { "Until" (time_field::zone_note()) } (time_field::input("until", &until, None)) }
                    button .button { "Show" }
                    @if self.until.is_some() {
                        @let link = Self { until: None, ..*self }.address(selector);
                        a .button href=(link) { "Now" }
                    }
                }
            }
        }
    }
}
