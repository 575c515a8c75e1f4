//! `/ui/new-silence`: shows what a silence would match, and creates it.
//!
//! The form that creates the silence has no editable patterns, so they are always those of the preview.

use axum::Extension;
use axum::body::Bytes;
use axum::http::{HeaderMap, header};
use axum::response::Redirect;
use maud::{Markup, html};
use model::{Duration, Time};
use notify::Silence;

use super::layout::{self, Tab, first_row, paged};
use super::rows::{alert_row, level_counts};
use super::snapshot::AlertSnapshot;
use super::text::{address, count};
use super::{PageResult, form};
use crate::access::auth::permissions::Caller;
use crate::api::request::Params;
use crate::api::response::ApiError;
use crate::api::{AppState, silences};
use crate::system::clock;

/// The choices of the form, as value and label.
const DURATIONS: [(&str, &str); 5] =
    [("30m", "30 min"), ("2h", "2 hours"), ("8h", "8 hours"), ("1d", "1 day"), ("1w", "1 week")];

const DEFAULT_DURATION: &str = "2h";

/// Maximum number of tags in the form.
const MAX_TAGS: usize = 20;

/// `GET /ui/new-silence?task=…&alert=…&topic=…&tag=NAME=PATTERN`
pub(super) async fn preview(
    app: AppState,
    caller: Extension<Caller>,
    headers: HeaderMap,
    params: Params,
) -> PageResult {
    let silence = parse(&params, Time(0), Duration(1))?;
    let is_blank = fields(&silence).is_empty();
    let content = match silence.validate() {
        Ok(()) => {
            let token = form::token_field(&app, &caller).await?;
            let snapshot = AlertSnapshot::take(&app).await?;
            tokio::task::block_in_place(|| confirmation(&silence, &snapshot, &params, &token))
        }
        Err(error) => html! {
            h1 { "New silence" }
            @if !is_blank { p .notice .critical .sentence { (error) } }
            div .card .padded .narrow { (editor(&silence)) }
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
        time => time.parse().or_else(|_| duration("from").map(|it| clock::now().plus(it)))?,
    };
    let length = duration(if fields.get("length").is_empty() { "for" } else { "length" })?;
    let during = fields.get("during").split(';').map(str::trim).filter(|it| !it.is_empty());
    let during = during.map(str::to_owned).collect();
    silences::add(&app, &caller, Silence { during, ..parse(&fields, begin, length)? }).await?;
    Ok(Redirect::to("silences"))
}

fn parse(params: &Params, begin: Time, duration: Duration) -> Result<Silence, ApiError> {
    let tags = params.0.iter().filter(|(name, tag)| name == "tag" && !tag.is_empty());
    if tags.clone().count() > MAX_TAGS {
        return Err(ApiError::bad(format!("a silence may have at most {MAX_TAGS} tags here")));
    }
    let tags = tags.map(|(_, tag)| tag.split_once('=').unwrap_or((tag, "")));
    Ok(Silence {
        topic: params.get("topic").to_owned(),
        task: params.get("task").to_owned(),
        alert: params.get("alert").to_owned(),
        tags: tags.map(|(name, pattern)| (name.to_owned(), pattern.to_owned())).collect(),
        comment: params.get("comment").trim().to_owned(),
        begin,
        end: begin.plus(duration),
        ..Silence::default()
    })
}

/// The patterns as fields of a form; the reverse of [`parse`].
fn fields(silence: &Silence) -> Vec<(&'static str, String)> {
    let named = [("topic", &silence.topic), ("task", &silence.task), ("alert", &silence.alert)];
    let named = named.into_iter().map(|(name, pattern)| (name, pattern.clone()));
    let tags = silence.tags.iter().map(|(name, pattern)| ("tag", format!("{name}={pattern}")));
    named.filter(|(_, pattern)| !pattern.is_empty()).chain(tags).collect()
}

/// The address of the preview of a silence with the same patterns.
pub(super) fn preview_address(silence: &Silence) -> String {
    address("new-silence", fields(silence).iter().map(|(name, value)| (*name, &**value)))
}

/// The patterns in full length.
pub(super) fn patterns(silence: &Silence) -> Markup {
    html! {
        @for (name, value) in fields(silence).iter().take(MAX_TAGS + 3) {
            @let (name, value) = value.split_once('=').filter(|_| *name == "tag").unwrap_or((name, value));
            span .tag { span .key { (name) "=" } (value) } " "
        }
    }
}

fn confirmation(
    silence: &Silence,
    snapshot: &AlertSnapshot,
    params: &Params,
    token: &Markup,
) -> Markup {
    let alerts = snapshot.matching(silence);
    let total = count(alerts.len(), "alert");
    let from = first_row(params, alerts.len());
    html! {
        h1 { "New silence" }
        (snapshot.warning())
        div .columns .form-first {
            div .card .padded {
                form #confirm method="post" action="new-silence" {
                    (token)
                    @for (name, value) in fields(silence) { input type="hidden" name=(name) value=(value); }
                    p .label { "All alerts with" }
                    p .tags .large { (patterns(silence)) }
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
                details .editor { summary { "Change the patterns" } (editor(silence)) }
            }
            section #preview {
                h2 { "Will be silenced " (level_counts(&alerts)) }
                @if alerts.is_empty() {
                    p .card .empty { "No firing alert matches. If you expected one, check the patterns." }
                } @else {
                    @let rows = alerts[from..].iter().map(|it| alert_row(it, snapshot.now, false));
                    (paged(rows, from, alerts.len(), &preview_address(silence)))
                }
            }
        }
    }
}

/// A form for the patterns, which leads to a new preview.
fn editor(silence: &Silence) -> Markup {
    let field = |label: &str, name: &str, value: &str, example: &str| {
        html! {
            label {
                span .label { (label) }
                input name=(name) value=(value) placeholder=(example) autocapitalize="off" autocomplete="off";
            }
        }
    };
    html! {
        form action="new-silence" {
            p .meta { "An alert must match every field that you fill in. " code { "*" } " matches any text." }
            @for (name, pattern) in &silence.tags { (field("Tag", "tag", &format!("{name}={pattern}"), "")) }
            (field("Tag", "tag", "", "host=web*"))
            (field("Task", "task", &silence.task, ""))
            (field("Topic", "topic", &silence.topic, ""))
            (field("Alert ID", "alert", &silence.alert, ""))
            p .buttons { button .button { "Preview" } }
        }
    }
}
