//! `/ui/new-silence`: shows what a silence would match, and creates or edits it.
//!
//! The form that saves the silence has no editable matchers, so they are always those of the
//! preview.

use app::App;
use app::status::alerts::AlertSnapshot;
use axum::Extension;
use axum::http::{HeaderMap, header};
use axum::response::Redirect;
use maud::{Html, html};
use model::{Duration, Time};
use notify::{Field, Selector, Silence};
use platform::access::auth::permissions::Caller;
use platform::system::clock;

use super::filter::parse_selector;
use super::layout::{self, Tab, first_row, paged};
use super::linked_alerts::{self, FALLBACK, Fit};
use super::rows::{alert_row, incomplete_notice, level_counts};
use super::text::{LINE, PARAGRAPH, count, cut, term};
use super::{PageResult, edit_silence_view, form};
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};
use crate::api::{AppState, silences};

/// The choices of the form, as value and label.
pub(super) const DURATIONS: [(&str, &str); 5] =
    [("30m", "30 min"), ("2h", "2 hours"), ("8h", "8 hours"), ("1d", "1 day"), ("1w", "1 week")];

pub(super) const DEFAULT_DURATION: &str = "2h";

/// Characters of a parameter that an address keeps: more than a valid matcher has.
const MAX_PARAMETER: usize = 4 * PARAGRAPH;

/// The editor shows at most this many matchers of an invalid address.
const MAX_FIELDS: usize = 40;

/// The silence that the page is about.
struct Draft {
    selector: Selector,
    fit: Fit,
    /// See [`linked_alerts::fallback`].
    fallback: Option<String>,
    /// The silence as it is now, if it exists already.
    edited: Option<Silence>,
}

impl Draft {
    async fn read(app: &App, snapshot: &AlertSnapshot, params: &Params) -> ApiResult<Self> {
        let mut selector = parse_selector(params)?;
        linked_alerts::apply_fallback(params, &mut selector)?;
        let fit = linked_alerts::narrow(app, snapshot, params, &mut selector).await?;
        let edited = match params.get("edit") {
            "" => None,
            id => Some(silences::find(app, id.to_owned()).await?),
        };
        if let Some(silence) = &edited
            && selector.is_empty()
        {
            selector = silence.selector.clone();
        }
        let fallback = linked_alerts::fallback(app, snapshot, &selector).await?;
        Ok(Self { selector, fit, fallback, edited })
    }

    /// The parameters of an address that shows the same draft.
    fn parameters(&self) -> Vec<(&'static str, String)> {
        let mut parameters = self.selector.parameters();
        parameters.extend(self.edited.iter().map(|silence| ("edit", silence.id.clone())));
        parameters
    }
}

/// `GET /ui/new-silence?SELECTOR`, also with `edit=ID` or the parameters of [`linked_alerts`].
pub(super) async fn preview(
    app: AppState,
    caller: Extension<Caller>,
    headers: HeaderMap,
    params: Params,
) -> PageResult {
    let title = if params.get("edit").is_empty() { "New silence" } else { "Edit silence" };
    let snapshot = AlertSnapshot::take(&app).await?;
    let content = match Draft::read(&app, &snapshot, &params).await {
        Ok(draft) if !draft.selector.is_empty() && draft.fit != Fit::Ended => {
            let token = form::token_field(&app, &caller).await?;
            tokio::task::block_in_place(|| confirmation(&draft, &snapshot, &params, &token))
        }
        blank_or_invalid => html! {
            @match blank_or_invalid {
                Err(error) => p #invalid .notice .critical .sentence .verbatim { (error.text) },
                Ok(Draft { fit: Fit::Ended, .. }) => p #ended .notice {
                    "The alerts in this notification have ended. You can still silence all alerts with the same tags."
                },
                Ok(_) => {},
            }
            div .card .padded .narrow { (editor(&params)) }
        },
    };
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
    let content = html! {
        @if host.is_some_and(|host| app.origins.refuses_pages_of(host)) {
            p #refused .notice .critical {
                "Silences cannot be changed from this address. Use the member's IP address or " code { "hostname" }
                ", or add this address to " code { "[http] allowed-origins" } "."
            }
        }
        h1 { (title) }
        (content)
    };
    layout::page(&app, Tab::Silences, title, content).await
}

/// `POST /ui/new-silence`
pub(super) async fn create(
    app: AppState,
    caller: Extension<Caller>,
    body: form::Submission,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &caller, &body).await?;
    let begin = parse_time(fields.get("from"))?.unwrap_or_else(clock::now);
    let length = if fields.get("length").is_empty() { "for" } else { "length" };
    let length = parse_duration(fields.get(length))?;
    let silence = Silence {
        selector: parse_selector(&fields)?,
        begin,
        end: begin.plus(length),
        during: parse_periods(fields.get("during")),
        comment: fields.get("comment").trim().to_owned(),
        ..Silence::default()
    };
    silences::add(&app, &caller, silence).await?;
    Ok(Redirect::to("silences"))
}

fn parse_duration(text: &str) -> ApiResult<Duration> {
    let invalid =
        || ApiError::bad(format!("invalid duration {text:?}: expected a value such as 2h"));
    Duration::parse_influx(text.trim()).ok_or_else(invalid)
}

/// Reads a time, or a duration from now. Returns `None` for a blank field.
pub(super) fn parse_time(text: &str) -> ApiResult<Option<Time>> {
    let text = text.trim();
    if text.is_empty() {
        return Ok(None);
    }
    text.parse().or_else(|_| parse_duration(text).map(|delay| clock::now().plus(delay))).map(Some)
}

pub(super) fn parse_periods(text: &str) -> Vec<String> {
    let periods = text.split(';').map(str::trim).filter(|period| !period.is_empty());
    periods.map(str::to_owned).collect()
}

/// The address of the preview of a silence.
pub(super) fn preview_address(selector: &Selector) -> String {
    address_with(&selector.parameters())
}

/// Unlike [`super::text::address`], it keeps a matcher that names hundreds of alerts.
fn address_with(parameters: &[(&str, String)]) -> String {
    let pairs = parameters.iter().map(|(name, value)| (name, cut(value, MAX_PARAMETER)));
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish();
    format!("new-silence?{query}")
}

/// The matchers and patterns of a selector.
pub(super) fn patterns(selector: &Selector) -> Html {
    html! {
        @for (name, value) in selector.parameters() { span .tag { (term(name, &value, LINE)) } " " }
    }
}

fn confirmation(draft: &Draft, snapshot: &AlertSnapshot, params: &Params, token: &Html) -> Html {
    let Draft { selector, fit, fallback, edited } = draft;
    let alerts = snapshot.matching(selector.matcher());
    let from = first_row(params, alerts.len());
    let parameters = draft.parameters();
    let filled = parameters.iter().cloned().chain(fallback.clone().map(|text| (FALLBACK, text)));
    let filled = Params(filled.map(|(name, value)| (name.to_owned(), value)).collect());
    let names_alerts = selector.matchers.iter().any(|matcher| *matcher.field() == Field::Alert);

    html! {
        (incomplete_notice(snapshot))
        @if selector.matches_all() {
            p #muting .notice .warning { "This silence matches every rule, so the heartbeat stops while it is active." }
        }
        @if *fit == Fit::Wider {
            p #wider .notice .warning {
                "The notification has too many alerts to silence by ID. This silence matches all alerts with the tags they have in common, so review the list."
            }
        }
        div .columns .form-first {
            div .card .padded {
                form #confirm method="post" action=(if edited.is_some() { "edit-silence" } else { "new-silence" }) {
                    (token)
                    (form::hidden_fields(&selector.parameters()))
                    p .label { "All alerts matching" }
                    p .tags .large { (patterns(selector)) }
                    p .meta {
                        @if names_alerts && *fit == Fit::Exact {
                            "Applies to the whole cluster. To cover "
                            @if fallback.is_some() { "all alerts with the same tags" } @else { "other alerts too" }
                            ", remove the " code { "alert" } " matcher."
                        }
                        @else { "Applies to the whole cluster, including alerts that fire later." }
                    }
                    @if let Some(silence) = edited { (edit_silence_view::fields(silence, snapshot.now)) } @else { (fields()) }
                    p .buttons {
                        button .button .primary {
                            @if edited.is_some() { "Save" }
                            @else if alerts.is_empty() { "Create silence" }
                            @else { "Silence " (count(alerts.len(), "alert")) }
                        }
                        a .button href=(if edited.is_some() { "silences" } else { "alerts" }) { "Cancel" }
                    }
                }
                details .editor { summary { "Edit matchers" } (editor(&filled)) }
            }
            section #preview {
                h2 { "Will be silenced " (level_counts(&alerts)) }
                @if alerts.is_empty() {
                    p .card .empty { "No firing alerts match. If that's unexpected, check the matchers." }
                } @else {
                    @let rows = alerts[from..].iter().map(|listed| alert_row(listed, snapshot.now));
                    (paged(rows, from, alerts.len(), &address_with(&parameters)))
                }
            }
        }
    }
}

/// The fields for the times and the comment of a new silence.
fn fields() -> Html {
    html! {
        fieldset {
            legend .label { "Duration" }
            div .choices {
                @for (value, label) in DURATIONS {
                    label {
                        input type="radio" name="for" value=(value) checked[value == DEFAULT_DURATION];
                        span { (label) }
                    }
                }
            }
        }
        details #schedule {
            summary { "Start later or repeat" }
            label { span .label { "Start (delay or time)" } input name="from" data-time placeholder="2h or 2026-01-31T22:00:00Z" autocomplete="off"; }
            label { span .label { "Only during" } input name="during" placeholder="Sun 02:00-04:00 Europe/Berlin" autocomplete="off"; }
            label { span .label { "Custom duration (overrides the one above)" } input name="length" placeholder="52w" autocomplete="off"; }
        }
        label { span .label { "Reason (optional)" } input name="comment" maxlength="250" autocomplete="off"; }
    }
}

/// A form for the matchers, which leads to a new preview.
fn editor(params: &Params) -> Html {
    let field = |label: &str, name: &str, value: &str, example: &str| {
        html! {
            label {
                span .label { (label) }
                input name=(name) value=(value) placeholder=(example) autocapitalize="off" autocomplete="off";
            }
        }
    };
    let matchers =
        params.pairs().filter(|(name, text)| matches!(*name, "tag" | "match") && !text.is_empty());
    let edited = params.get("edit");
    let fallback = params.pairs().find(|(name, _)| *name == FALLBACK);
    html! {
        form action="new-silence" {
            @if !edited.is_empty() { input type="hidden" name="edit" value=(edited); }
            @if let Some((name, text)) = fallback { input type="hidden" name=(name) value=(text); }
            p .meta {
                "An alert must match every field that you fill in. Matchers look like "
                code { "team=db" } ", " code { "team!=db" } " or " code { "host=~db[0-9]+" } ". "
                code { "*" } " matches any text."
            }
            @for (_, text) in matchers.take(MAX_FIELDS) { (field("Matcher", "match", text, "")) }
            (field("Matcher", "match", "", "host=web*"))
            (field("Task", "task", params.get("task"), ""))
            (field("Topic", "topic", params.get("topic"), ""))
            (field("Alert ID", "alert", params.get("alert"), ""))
            (field("Level", "level", params.get("level"), "WARNING"))
            p .buttons { button .button { "Preview" } }
        }
    }
}
