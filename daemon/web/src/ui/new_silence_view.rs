//! `/ui/new-silence`: shows what a silence would match, and creates it.
//!
//! The form that creates the silence has no editable patterns, so they are always those of the
//! preview.

use app::status::alerts::AlertSnapshot;
use axum::Extension;
use axum::body::Bytes;
use axum::http::{HeaderMap, header};
use axum::response::Redirect;
use host::access::auth::permissions::Caller;
use host::system::clock;
use maud::{Markup, html};
use model::Duration;
use notify::{Selector, Silence};

use super::filter::{MAX_TAGS, parse_selector};
use super::layout::{self, Tab, first_row, paged};
use super::rows::{alert_row, incomplete_notice, level_counts};
use super::text::{address, count, term};
use super::{PageResult, form};
use crate::api::request::Params;
use crate::api::response::ApiError;
use crate::api::{AppState, silences};

/// The choices of the form, as value and label.
const DURATIONS: [(&str, &str); 5] =
    [("30m", "30 min"), ("2h", "2 hours"), ("8h", "8 hours"), ("1d", "1 day"), ("1w", "1 week")];

const DEFAULT_DURATION: &str = "2h";

/// `GET /ui/new-silence?task=…&alert=…&topic=…&tag=NAME=PATTERN`
pub(super) async fn preview(
    app: AppState,
    caller: Extension<Caller>,
    headers: HeaderMap,
    params: Params,
) -> PageResult {
    let content = match parse_selector(&params) {
        Ok(selector) if !selector.is_empty() => {
            let token = form::token_field(&app, &caller).await?;
            let snapshot = AlertSnapshot::take(&app).await?;
            tokio::task::block_in_place(|| confirmation(&selector, &snapshot, &params, &token))
        }
        blank_or_invalid => html! {
            h1 { "New silence" }
            @if let Err(error) = blank_or_invalid { p .notice .critical .sentence { (error.text) } }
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
        (content)
    };
    layout::page(&app, Tab::Silences, "New silence", content).await
}

/// `POST /ui/new-silence`
pub(super) async fn create(
    app: AppState,
    caller: Extension<Caller>,
    body: Bytes,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &caller, &body).await?;
    let duration = |name: &str| {
        let invalid = || {
            ApiError::bad(format!(
                "invalid duration {:?}: expected one such as 2h",
                fields.get(name)
            ))
        };
        Duration::parse_influx(fields.get(name).trim()).ok_or_else(invalid)
    };
    let begin = match fields.get("from").trim() {
        "" => clock::now(),
        time => time.parse().or_else(|_| duration("from").map(|delay| clock::now().plus(delay)))?,
    };
    let length = duration(if fields.get("length").is_empty() { "for" } else { "length" })?;
    let during = fields.get("during").split(';').map(str::trim).filter(|period| !period.is_empty());
    let silence = Silence {
        selector: parse_selector(&fields)?,
        begin,
        end: begin.plus(length),
        during: during.map(str::to_owned).collect(),
        comment: fields.get("comment").trim().to_owned(),
        ..Silence::default()
    };
    silences::add(&app, &caller, silence).await?;
    Ok(Redirect::to("silences"))
}

/// The address of the preview of a silence.
pub(super) fn preview_address(selector: &Selector) -> String {
    address("new-silence", selector.parameters().iter().map(|(name, value)| (*name, &**value)))
}

/// The patterns in full length.
pub(super) fn patterns(selector: &Selector) -> Markup {
    html! {
        @for (name, value) in selector.parameters().iter().take(MAX_TAGS + Selector::PARAMETERS.len()) {
            @let (name, value) = term(name, value);
            span .tag { span .key { (name) "=" } (value) } " "
        }
    }
}

fn confirmation(
    selector: &Selector,
    snapshot: &AlertSnapshot,
    params: &Params,
    token: &Markup,
) -> Markup {
    let alerts = snapshot.matching(selector.matcher());
    let total = count(alerts.len(), "alert");
    let from = first_row(params, alerts.len());
    html! {
        h1 { "New silence" }
        (incomplete_notice(snapshot))
        @if selector.matches_all() {
            p #muting .notice .warning { "This silence mutes all rules, so the heartbeat stops while it is active." }
        }
        div .columns .form-first {
            div .card .padded {
                form #confirm method="post" action="new-silence" {
                    (token)
                    (form::hidden_fields(&selector.parameters()))
                    p .label { "All alerts with" }
                    p .tags .large { (patterns(selector)) }
                    p .meta { "Applies on all members, and also to alerts that begin later." }
                    fieldset {
                        legend .label { "For" }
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
                        summary { "Begin later, or repeat" }
                        label { span .label { "Begins in, or at" } input name="from" placeholder="2h, or 2026-01-31T22:00:00Z" autocomplete="off"; }
                        label { span .label { "Only during" } input name="during" placeholder="Sun 02:00-04:00 Europe/Berlin" autocomplete="off"; }
                        label { span .label { "Ends after, in place of the choice above" } input name="length" placeholder="52w" autocomplete="off"; }
                    }
                    label { span .label { "Reason (optional)" } input name="comment" maxlength="250" autocomplete="off"; }
                    p .buttons {
                        button .button .primary {
                            @if alerts.is_empty() { "Create silence" } @else { "Silence " (total) }
                        }
                        a .button href="alerts" { "Cancel" }
                    }
                }
                details .editor { summary { "Change the patterns" } (editor(params)) }
            }
            section #preview {
                h2 { "Will be silenced " (level_counts(&alerts)) }
                @if alerts.is_empty() {
                    p .card .empty { "No firing alert matches. If you expected one, check the patterns." }
                } @else {
                    @let rows = alerts[from..].iter().map(|listed| alert_row(listed, snapshot.now, false));
                    (paged(rows, from, alerts.len(), &preview_address(selector)))
                }
            }
        }
    }
}

/// A form for the patterns, which leads to a new preview.
fn editor(params: &Params) -> Markup {
    let field = |label: &str, name: &str, value: &str, example: &str| {
        html! {
            label {
                span .label { (label) }
                input name=(name) value=(value) placeholder=(example) autocapitalize="off" autocomplete="off";
            }
        }
    };
    let tags = params.pairs().filter(|(name, tag)| *name == "tag" && !tag.is_empty());
    html! {
        form action="new-silence" {
            p .meta { "An alert must match every field that you fill in. " code { "*" } " matches any text." }
            @for (_, tag) in tags.take(MAX_TAGS) { (field("Tag", "tag", tag, "")) }
            (field("Tag", "tag", "", "host=web*"))
            (field("Task", "task", params.get("task"), ""))
            (field("Topic", "topic", params.get("topic"), ""))
            (field("Alert ID", "alert", params.get("alert"), ""))
            (field("Level", "level", params.get("level"), "WARNING"))
            p .buttons { button .button { "Preview" } }
        }
    }
}
