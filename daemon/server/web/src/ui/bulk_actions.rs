//! The buttons that acknowledge, silence or end all alerts that a filter finds.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use alert::{CurrentAlert, Level};
use app::status::alerts::{AlertSnapshot, ListedAlert, Selection};
use axum::response::Redirect;
use client::alerts::AlertState;
use maud::{Html, html};
use notify::{Field, Matcher, Selector};
use platform::access::auth::permissions::Needs;
use rules::end_alerts;
use tokio::task::block_in_place;

use super::acknowledging::{self, Submitted};
use super::filter::{AlertFilter, contains};
use super::groups::data_tags;
use super::new_silence_view::preview_address;
use super::text::{LINE, count, cut, number};
use super::viewer::Viewer;
use super::{PageResult, form};
use crate::api::AppState;
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};

/// `POST /ui/acknowledge-alerts`
pub(super) async fn acknowledge(
    app: AppState,
    viewer: Viewer,
    body: form::Submission,
) -> PageResult {
    let fields = form::read(&app, &viewer.caller, &body).await?;
    let filter = parse_filter(&fields)?;
    let selection = Selection::resolve(&app, &filter.selector).await?;
    let snapshot = AlertSnapshot::take(&app).await?;
    let mut shown = block_in_place(|| found(&snapshot, &selection, &filter));
    shown.retain(|listed| filter.shows(listed));
    let back = filter.address();
    let form = Submitted { viewer: &viewer, fields: &fields, action: "acknowledge-alerts", back };
    acknowledging::submit(&app, form, &snapshot, &shown).await
}

/// `POST /ui/end-alerts`: like `DELETE /alerts`, it ends alerts in any state, and retires hosts.
pub(super) async fn end(
    app: AppState,
    viewer: Viewer,
    body: form::Submission,
) -> PageResult<Redirect> {
    let filter = parse_filter(&form::read(&app, &viewer.caller, &body).await?)?;
    let selection = Selection::resolve(&app, &filter.selector).await?;
    let snapshot = AlertSnapshot::take(&app).await?;
    let retired = block_in_place(|| retired(&filter, &found(&snapshot, &selection, &filter)));
    let mut is_selected = selection.matcher();
    let matches =
        |alert: &CurrentAlert| is_selected(alert) && filter.finds(&ListedAlert::plain(alert));
    let author = viewer.caller.author();
    end_alerts::end(&app.tasks, matches, retired.as_ref(), &author)
        .await
        .map_err(ApiError::from)?;
    Ok(Redirect::to(&filter.address()))
}

fn parse_filter(fields: &Params) -> ApiResult<AlertFilter> {
    let filter = Some(AlertFilter::parse(fields)?).filter(has_actions);
    filter.ok_or_else(|| ApiError::bad("filter the list of firing alerts first"))
}

/// The alerts that the filter finds, in any state.
fn found<'a>(
    snapshot: &'a AlertSnapshot,
    selection: &Selection,
    filter: &AlertFilter,
) -> Vec<ListedAlert<'a>> {
    let mut alerts = snapshot.listed(selection);
    alerts.retain(|listed| filter.finds(listed));
    alerts
}

/// The unfiltered list has no buttons, so that one slip cannot affect all alerts.
fn has_actions(filter: &AlertFilter) -> bool {
    let is_narrowed = !filter.selector_with_search().is_empty() || !filter.search.words.is_empty();
    is_narrowed
        && filter.search.error.is_none()
        && !filter.state.is_some_and(|state| state.is_held() || state == AlertState::Recovered)
}

/// The selector with which `kapacitor delete alerts` would retire the hosts that a filter has
/// `found`. A word of the search stands for the values of a tag that contain it. Returns `None` if
/// a word is in no tag, or the filter has a level, which alerts that haven't fired lack.
fn retired(filter: &AlertFilter, found: &[ListedAlert<'_>]) -> Option<Selector> {
    let mut selector = filter.selector_with_search();
    for word in &filter.search.words {
        let tags = found.iter().flat_map(|listed| data_tags(listed.alert));
        let mut values_by_name = BTreeMap::<&str, Vec<&str>>::new();
        for (name, value) in tags.filter(|(_, value)| contains(value, word)) {
            values_by_name.entry(name).or_default().push(value);
        }
        // Of `host=web7` and `url=http://web7/`, the former is meant.
        let (name, values) = values_by_name.into_iter().max_by_key(|(_, values)| {
            (values.len(), Reverse(values.iter().map(|value| value.len()).min()))
        })?;
        let values = BTreeSet::from_iter(values);
        selector.matchers.push(Matcher::any_of(Field::Tag(name.to_owned()), &values)?);
    }
    selector.allows_level(Level::Ok).then_some(selector)
}

/// `matching` are the alerts that the filter finds, in any state and at any level.
pub(super) fn buttons(
    filter: &AlertFilter,
    selection: &Selection,
    matching: &[ListedAlert<'_>],
    viewer: &Viewer,
) -> Html {
    if !has_actions(filter) {
        return html! {};
    }
    let shown: Vec<_> = matching.iter().filter(|listed| filter.shows(listed)).collect();
    let open = shown.iter().filter(|listed| listed.acknowledged_by.is_none()).count();
    // A silence can select neither by search words nor by the id of a group.
    let can_silence = filter.search.words.is_empty()
        && !selection.is_group()
        && shown.iter().any(|listed| listed.is_active());
    let fields = html! { (viewer.token_field()) (form::hidden_fields(&filter.parameters())) };
    html! {
        div #actions .buttons {
            @if viewer.may(Needs::Silence) && !shown.is_empty() {
                form #acknowledge-shown method="post" action="acknowledge-alerts" {
                    (fields)
                    @if open > 0 {
                        button #acknowledge-all .button .primary { "Acknowledge " (count(open, "alert")) }
                        (form::comment_field("comment-on-all"))
                    } @else {
                        button #undo .button name="change" value="unacknowledge" { "Unacknowledge " (count(shown.len(), "alert")) }
                    }
                }
                @if can_silence { a .button href=(preview_address(&filter.selector_with_search())) { "Silence" } }
            }
            @if viewer.may(Needs::Api) { (end_button(filter, matching, shown.len(), &fields)) }
            @else if !shown.is_empty() { (viewer.login_link(Needs::Api, "end alerts")) }
        }
    }
}

fn end_button(
    filter: &AlertFilter,
    matching: &[ListedAlert<'_>],
    shown: usize,
    fields: &Html,
) -> Html {
    let is_ended = |level| level != Level::Ok && filter.selector.allows_level(level);
    let firing = matching.iter().filter(|listed| is_ended(listed.alert.level)).count();
    let has_tag = |selector: &Selector| {
        selector.matchers.iter().any(|matcher| matches!(matcher.field(), Field::Tag(_)))
    };
    let retired = retired(filter, matching).filter(has_tag);
    html! {
        @if firing > 0 || retired.is_some() {
            details #end {
                summary .button { "End…" }
                form .card .padded method="post" action="end-alerts" {
                    (fields)
                    p .meta {
                        "Use this if the hosts are gone for good. Handlers receive recovery events. "
                        @if firing > shown { "That includes " (number((firing - shown) as u64)) " in other states, such as silenced. " }
                        @if let Some(selector) = &retired {
                            "The rules forget " code { (cut(&selector.to_string(), LINE)) } " until it reports again."
                        } @else {
                            "An alert fires again if its condition is still true for the next point."
                        }
                    }
                    button .button { @if firing > 0 { "End " (count(firing, "alert")) } @else { "Retire" } }
                }
            }
        }
    }
}
