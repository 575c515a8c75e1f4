//! The buttons that acknowledge, silence or end all alerts that a filter shows.

use std::collections::BTreeSet;

use app::App;
use app::status::alerts::{AlertSnapshot, ListedAlert, Selection};
use axum::Extension;
use axum::response::Redirect;
use client::alerts::AlertState;
use maud::{Html, html};
use platform::access::auth::permissions::Caller;
use rules::end_alerts;

use super::filter::AlertFilter;
use super::new_silence_view::preview_address;
use super::text::count;
use super::{PageResult, form};
use crate::api::response::ApiError;
use crate::api::{AppState, acknowledgements};

/// `POST /ui/acknowledge-alerts`: leaves the acknowledgements of others as they are.
pub(super) async fn acknowledge(
    app: AppState,
    caller: Extension<Caller>,
    body: form::Submission,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &caller, &body).await?;
    let filter = AlertFilter::parse(&fields)?;
    let snapshot = AlertSnapshot::take(&app).await?;
    let alerts = select(&app, &snapshot, &filter).await?.into_iter();
    let id = |listed: ListedAlert<'_>| listed.alert.id.clone();
    if fields.get("undo").is_empty() {
        let ids = alerts.filter(|listed| listed.acknowledged_by.is_none()).map(id).collect();
        acknowledgements::add(&app, &caller, ids, "", fields.get("comment").trim()).await?;
    } else {
        let ids = alerts.map(id).collect();
        acknowledgements::remove(&app, ids).await?;
    }
    Ok(Redirect::to(&filter.address()))
}

/// `POST /ui/end-alerts`
pub(super) async fn end(
    app: AppState,
    caller: Extension<Caller>,
    body: form::Submission,
) -> PageResult<Redirect> {
    let filter = AlertFilter::parse(&form::read(&app, &caller, &body).await?)?;
    let snapshot = AlertSnapshot::take(&app).await?;
    let alerts = select(&app, &snapshot, &filter).await?;
    let keys: BTreeSet<_> = alerts.iter().map(|listed| listed.alert.key()).collect();
    end_alerts::end_matching(&app.tasks, |alert| keys.contains(&alert.key()), &caller.author())
        .await
        .map_err(ApiError::from)?;
    Ok(Redirect::to(&filter.address()))
}

async fn select<'a>(
    app: &App,
    snapshot: &'a AlertSnapshot,
    filter: &AlertFilter,
) -> PageResult<Vec<ListedAlert<'a>>> {
    if !has_actions(filter) {
        return Err(ApiError::bad("filter the list of firing alerts first").into());
    }
    let selection = Selection::resolve(app, &filter.selector).await?;
    tokio::task::block_in_place(|| {
        let mut alerts = snapshot.listed(&selection);
        alerts.retain(|listed| filter.shows(listed) && filter.finds(listed));
        Ok(alerts)
    })
}

/// The unfiltered list has no buttons, so that one slip cannot affect all alerts.
fn has_actions(filter: &AlertFilter) -> bool {
    let is_narrowed = !filter.selector_with_search().is_empty() || !filter.search.words.is_empty();
    is_narrowed
        && !filter.state.is_some_and(|state| state.is_held() || state == AlertState::Recovered)
}

pub(super) fn buttons(
    filter: &AlertFilter,
    selection: &Selection,
    shown: &[ListedAlert<'_>],
    token: &Html,
) -> Html {
    if shown.is_empty() || !has_actions(filter) {
        return html! {};
    }
    let fields = html! { (token) (form::hidden_fields(&filter.parameters())) };
    let all = count(shown.len(), "alert");
    let open = shown.iter().filter(|listed| listed.acknowledged_by.is_none()).count();
    // A silence can select neither by search words nor by the id of a group.
    let can_silence =
        filter.search.words.is_empty() && !selection.is_group() && shown[0].is_active();
    html! {
        div #actions .buttons {
            form method="post" action="acknowledge-alerts" {
                (fields)
                @if open > 0 {
                    button #acknowledge-all .button .primary { "Acknowledge " (count(open, "alert")) }
                    (form::comment_field("comment-on-all"))
                } @else {
                    button #undo .button name="undo" value="true" { "Unacknowledge " (all) }
                }
            }
            @if can_silence { a .button href=(preview_address(&filter.selector_with_search())) { "Silence" } }
            details #end {
                summary .button { "End…" }
                form .card .padded method="post" action="end-alerts" {
                    (fields)
                    p .meta {
                        "Use this if the hosts are gone for good. Handlers receive recovery events. "
                        "An alert fires again if its condition is still true for the next point."
                    }
                    button .button { "End " (all) }
                }
            }
        }
    }
}
