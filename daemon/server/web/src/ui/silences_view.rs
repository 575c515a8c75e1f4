//! `/ui/silences`: the active, planned and recently ended silences.

use std::cmp::Reverse;

use app::status::alerts::AlertSnapshot;
use axum::Extension;
use axum::response::Redirect;
use maud::{Html, html};
use notify::Silence;
use platform::access::auth::permissions::Caller;

use super::layout::{self, Tab, first_row, paged};
use super::new_silence_view::{patterns, preview_address};
use super::text::{NAME, address, count, cut, element_id, moment, period};
use super::{PageResult, form};
use crate::api::request::Params;
use crate::api::{AppState, silences};

pub(super) async fn show(app: AppState, caller: Extension<Caller>, params: Params) -> PageResult {
    let token = form::token_field(&app, &caller).await?;
    let snapshot = AlertSnapshot::take(&app).await?;
    let mut silences: Vec<&Silence> = snapshot.silences.iter().collect();
    silences.sort_by_key(|silence| (silence.end <= snapshot.now, Reverse(silence.begin)));
    let from = first_row(&params, silences.len());
    let content = tokio::task::block_in_place(|| {
        html! {
            div .heading { h1 { "Silences" } a .button href="new-silence" { "New silence" } }
            @if silences.is_empty() {
                p .card .empty { "No silences. A silence temporarily mutes notifications for matching alerts." }
            } @else {
                @let rows = silences[from..].iter().map(|silence| row(silence, &snapshot, &token));
                (paged(rows, from, silences.len(), "silences"))
            }
        }
    });
    layout::page(&app, Tab::Silences, "Silences", content).await
}

/// `POST /ui/end-silence`
pub(super) async fn end(
    app: AppState,
    caller: Extension<Caller>,
    body: form::Submission,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &caller, &body).await?;
    silences::end_now(&app, fields.get("id").to_owned()).await?;
    Ok(Redirect::to("silences"))
}

fn row(silence: &Silence, snapshot: &AlertSnapshot, token: &Html) -> Html {
    let Silence { id, selector, begin, end, author, comment, .. } = silence;
    let now = snapshot.now;
    let label = cut(&silence.to_string(), NAME);
    let (tone, state, when) = if *end <= now {
        ("", "ENDED", format!("{} ago", period(now.since(*end))))
    } else if *begin > now {
        ("", "SCHEDULED", format!("in {}", period(begin.since(now))))
    } else if let Some(until) = silence.active_until(now) {
        ("info", "ACTIVE", format!("{} left", period(until.since(now))))
    } else {
        ("", "RECURRING", String::new())
    };
    html! {
        li .row id=(element_id(id)) {
            div .line {
                span .state { span .badge .(tone) { (state) } }
                span .what {
                    span .tags .large { (patterns(selector)) }
                    @if !comment.is_empty() { span { (comment) } }
                    span .meta {
                        span {
                            @if *end > now {
                                a href=(preview_address(selector)) { (count(snapshot.matching(selector.matcher()).len(), "firing alert")) } " · "
                            }
                            @for period in &silence.during { (period) " · " }
                            "until " (moment(*end))
                            @if !author.is_empty() { " · by " (author) }
                            @if *end > now {
                                " · " a href=(address("new-silence", [("edit", &**id)])) aria-label={ "Extend or edit silence " (label) } { "Extend or edit" }
                            }
                        }
                    }
                }
                span .age { (when) }
            }
            @if *end > now {
                form .action method="post" action="end-silence" {
                    (token) input type="hidden" name="id" value=(id);
                    button .button aria-label={ "End silence " (label) } { "End" }
                }
            } @else {
                a .button .action href=(preview_address(selector)) aria-label={ "Renew silence " (label) } { "Renew" }
            }
        }
    }
}
