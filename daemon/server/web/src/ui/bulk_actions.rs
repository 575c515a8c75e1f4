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
use super::filter::{AlertFilter, contains, parse_selector};
use super::groups::data_tags;
use super::new_silence_view::preview_address;
use super::rows::row_id;
use super::text::{LINE, count, cut, number};
use super::viewer::Viewer;
use super::{PageResult, form};
use crate::api::AppState;
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};

/// Alerts that the End form names one by one, which keeps it below the size limit of a form.
const MAX_ROWS: usize = 2_000;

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

/// `POST /ui/end-alerts`: ends what the confirmation has named, whatever the filter finds by now.
/// That is either the selector in `retire`, as with `DELETE /alerts`, or the alerts in `rows`.
pub(super) async fn end(
    app: AppState,
    viewer: Viewer,
    body: form::Submission,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &viewer.caller, &body).await?;
    let filter = parse_filter(&fields)?;
    let query = fields.get("retire").as_bytes();
    let selector = parse_selector(&Params(form_urlencoded::parse(query).into_owned().collect()))?;
    let retired = (!selector.is_empty()).then_some(&selector);
    let rows: BTreeSet<&str> = fields.get("rows").split(' ').collect();
    let mut is_retired = selector.matcher();
    let matches = |alert: &CurrentAlert| {
        if retired.is_some() { is_retired(alert) } else { rows.contains(&*row_id(alert)) }
    };
    let author = viewer.caller.author();
    end_alerts::end(&app.tasks, matches, retired, &author).await.map_err(ApiError::from)?;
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
/// `found`, at any level. A word of the search stands for the value of a tag that equals it, or else
/// for those that contain it. Returns `None` if a word is in no tag, or no tag is selected.
fn retired(filter: &AlertFilter, found: &[ListedAlert<'_>]) -> Option<Selector> {
    let mut selector = filter.selector_with_search().at_any_level();
    for word in &filter.search.words {
        let tags = || found.iter().flat_map(|listed| data_tags(listed.alert));
        let is_whole = tags().any(|(_, value)| value.eq_ignore_ascii_case(word));
        let is_meant = |value: &str| {
            if is_whole { value.eq_ignore_ascii_case(word) } else { contains(value, word) }
        };
        let mut values_by_name = BTreeMap::<&str, Vec<&str>>::new();
        for (name, value) in tags().filter(|(_, value)| is_meant(value)) {
            values_by_name.entry(name).or_default().push(value);
        }
        // Of `host=web7.lan` and `url=http://web7.lan/`, the former is meant.
        let (name, values) = values_by_name.into_iter().max_by_key(|(_, values)| {
            (values.len(), Reverse(values.iter().map(|value| value.len()).min()))
        })?;
        let values = BTreeSet::from_iter(values);
        selector.matchers.push(Matcher::any_of(Field::Tag(name.to_owned()), &values)?);
    }
    let has_tag = selector.matchers.iter().any(is_about_data);
    has_tag.then_some(selector)
}

fn is_about_data(matcher: &Matcher) -> bool {
    matches!(matcher.field(), Field::Tag(_)) && !matcher.is_about_task()
}

/// False if the selector leaves out some rules, which then still report a host as down.
fn covers_all_rules(Selector { topic, task, alert, matchers, .. }: &Selector) -> bool {
    topic.is_empty() && task.is_empty() && alert.is_empty() && matchers.iter().all(is_about_data)
}

/// `matching` are the alerts that the filter finds, in any state and at any level.
pub(super) fn buttons(
    snapshot: &AlertSnapshot,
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
            @if viewer.may(Needs::Api) { (end_button(snapshot, filter, selection, matching, &fields)) }
            @else if !shown.is_empty() { (viewer.login_link(Needs::Api, "end alerts")) }
        }
    }
}

fn end_button(
    snapshot: &AlertSnapshot,
    filter: &AlertFilter,
    selection: &Selection,
    matching: &[ListedAlert<'_>],
    fields: &Html,
) -> Html {
    // The tasks can't select by the id of a group.
    let retired = retired(filter, matching).filter(|_| !selection.is_group());
    let ending = match &retired {
        Some(selector) => snapshot.matching(selector.matcher()),
        None => {
            let is_ended = |level| level != Level::Ok && filter.selector.allows_level(level);
            let firing = matching.iter().filter(|listed| is_ended(listed.alert.level));
            firing.take(MAX_ROWS).copied().collect()
        }
    };
    let keys: BTreeSet<_> = ending.iter().map(|listed| listed.alert.key()).collect();
    let shown = || matching.iter().filter(|listed| filter.shows(listed));
    let spared = shown().filter(|listed| !keys.contains(&listed.alert.key())).count();
    let hidden = ending.len().saturating_sub(shown().count() - spared);
    let named = match &retired {
        Some(selector) => {
            let mut query = form_urlencoded::Serializer::new(String::new());
            ("retire", query.extend_pairs(selector.parameters()).finish())
        }
        None => {
            let rows: Vec<_> = ending.iter().map(|listed| row_id(listed.alert)).collect();
            ("rows", rows.join(" "))
        }
    };
    let retires_hosts = retired.as_ref().is_some_and(covers_all_rules);

    html! {
        @if !ending.is_empty() || retired.is_some() {
            details #end {
                summary .button { "End…" }
                form .card .padded method="post" action="end-alerts" {
                    (fields) (form::hidden_fields(&[named]))
                    p .meta {
                        @if retires_hosts { "Use this if the hosts are gone for good. " }
                        "Handlers receive recovery events. "
                        @if hidden > 0 { "That includes " (number(hidden as u64)) " that this list hides, such as silenced alerts or other levels. " }
                        @if spared > 0 { "It leaves " (count(spared, "alert")) " in this list firing. " }
                        @if let Some(selector) = &retired {
                            "The rules forget " code { (cut(&selector.to_string(), LINE)) } " until it reports again."
                        } @else {
                            "An alert fires again if its condition is still true for the next point."
                        }
                        @if !retires_hosts { " To retire a host, search for its name without other filters." }
                    }
                    button .button { @if ending.is_empty() { "Retire" } @else { "End " (count(ending.len(), "alert")) } }
                }
            }
        }
    }
}
