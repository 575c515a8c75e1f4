//! `/ui/silences`: the active, planned and recently ended silences.

use std::cmp::Reverse;

use app::status::alerts::AlertSnapshot;
use axum::Extension;
use axum::response::Redirect;
use maud::{Html, html};
use model::Time;
use notify::Silence;
use platform::access::auth::permissions::{Caller, Needs};

use super::layout::{self, Tab, first_row, paged};
use super::new_silence_view::{patterns, preview_address};
use super::text::{NAME, address, count, cut, element_id, moment, period};
use super::viewer::Viewer;
use super::{PageResult, form};
use crate::api::request::Params;
use crate::api::{AppState, silences};

pub(super) async fn show(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    let snapshot = AlertSnapshot::take(&app).await?;
    let rules = crate::api::inhibitions::all(&app).await?;
    let now = snapshot.now;
    let from = first_row(&params, snapshot.silences.len());
    let content = tokio::task::block_in_place(|| {
        // Active silences come first, and then those that apply soonest.
        let mut silences: Vec<&Silence> = snapshot.silences.iter().collect();
        silences.sort_by_cached_key(|silence| {
            let next = silence.next_active(now).unwrap_or(Time(i64::MAX));
            (silence.end <= now, next, Reverse(silence.begin))
        });
        html! {
            div .heading {
                h1 { "Silences" }
                @if viewer.may(Needs::Silence) { a .button href="new-silence" { "New silence" } }
                @else { (viewer.login_link(Needs::Silence, "change silences")) }
            }
            @if silences.is_empty() {
                p .card .empty { "No silences. A silence temporarily mutes notifications for matching alerts." }
            } @else {
                @let rows = silences[from..].iter().map(|silence| row(silence, &snapshot, &viewer));
                (paged(rows, from, silences.len(), "silences"))
            }
            (inhibition_rules(&rules))
        }
    });
    layout::page(&app, &viewer, Tab::Silences, "Silences", content).await
}

/// Rules come from files, so this only lists them.
fn inhibition_rules(rules: &[notify::InhibitionRule]) -> Html {
    html! {
        @if !rules.is_empty() {
            h2 #inhibitions { "Inhibition rules" }
            @for rule in rules {
                p .card {
                    b { (cut(&rule.id, NAME)) } ": " code { (rule.source) } " inhibits " code { (rule.target) }
                    @if !rule.equal.is_empty() { " with the same " code { (rule.equal.join(", ")) } }
                    @if !rule.comment.is_empty() { br; span .meta { (rule.comment) } }
                }
            }
        }
    }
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

fn row(silence: &Silence, snapshot: &AlertSnapshot, viewer: &Viewer) -> Html {
    let Silence { id, selector, begin, end, author, comment, .. } = silence;
    let now = snapshot.now;
    let label = cut(&silence.to_string(), NAME);
    let (tone, state, when) = if *end <= now {
        ("", "ENDED", format!("{} ago", period(now.since(*end))))
    } else if let Some(until) = silence.active_until(now) {
        ("info", "ACTIVE", format!("{} left", period(until.since(now))))
    } else {
        let next = silence.next_active(now);
        let when = next.map_or_default(|next| format!("in {}", period(next.since(now))));
        ("", if *begin > now { "SCHEDULED" } else { "RECURRING" }, when)
    };
    let may_change = viewer.may(Needs::Silence);
    let may_edit = may_change
        && silences::may_last(&viewer.caller, silence.planned_length(), !silence.during.is_empty());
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
                            "from " (moment(*begin))
                            @if *end != Silence::NEVER { " until " (moment(*end)) }
                            @if let Some(origin) = silence.in_set() {
                                " · file " (origin.name) " of the set " (origin.set)
                            }
                            @if !author.is_empty() { " · by " (author) }
                            @if *end > now && may_edit {
                                " · " a href=(address("new-silence", [("edit", &**id)])) aria-label={ "Extend or edit silence " (label) } { "Extend or edit" }
                            }
                        }
                    }
                }
                span .age { (when) }
            }
            @if *end > now && may_change {
                form .action method="post" action="end-silence" {
                    (viewer.token_field()) input type="hidden" name="id" value=(id);
                    button .button aria-label={ "End silence " (label) } { "End" }
                }
            } @else if *end <= now && may_edit {
                a .button .action href=(address("new-silence", [("renew", &**id)])) aria-label={ "Renew silence " (label) } { "Renew" }
            }
        }
    }
}
