//! The boxes that select rows of the list, and the form that acknowledges or silences those rows.
//!
//! The boxes belong to the form by their attribute `form`, so no script is needed. A group stands
//! for the alerts that it has when the form is submitted. No other firing alert is affected without
//! a question.

use std::collections::{BTreeMap, BTreeSet};

use app::status::alerts::{AlertSnapshot, ListedAlert, Selection};
use axum::Extension;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Redirect, Response};
use maud::{Html, html};
use model::{Duration, Str, Time};
use notify::{Selector, Silence};
use platform::access::auth::permissions::Caller;
use tokio::task::block_in_place;

use super::filter::AlertFilter;
use super::groups::{Grouping, ListedGroup};
use super::layout::{self, PAGE_ROWS};
use super::new_silence_view::{DEFAULT_DURATION, DURATIONS};
use super::rows::{alert_row, row_id};
use super::text::{NAME, count, cut, element_id};
use super::{PageResult, form, narrowing};
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};
use crate::api::{AppState, acknowledgements, silences};

/// Silences that one form may create: one for each row of a page.
const MAX_SILENCES: usize = PAGE_ROWS;

/// The rows that a form has selected.
struct SelectedRows<'a> {
    groups: Vec<ListedGroup<'a>>,
    /// Their active alerts, with those of the groups, by [`row_id`].
    alerts: BTreeMap<String, ListedAlert<'a>>,
    /// The active alerts that are not selected, whether or not the list shows them.
    others: Vec<ListedAlert<'a>>,
}

enum Change {
    Acknowledge(BTreeSet<Str>),
    Unacknowledge(BTreeSet<Str>),
    Silence(Vec<Selector>, Duration),
}

pub(super) fn alert_box(listed: &ListedAlert<'_>) -> Html {
    checkbox(&row_id(listed.alert), &cut(&listed.alert.id, NAME), &[*listed])
}

pub(super) fn group_box(group: &ListedGroup<'_>, label: &str) -> Html {
    checkbox(&group_id(group), label, &group.alerts)
}

fn checkbox(id: &str, label: &str, alerts: &[ListedAlert<'_>]) -> Html {
    let has_acknowledged = alerts.iter().any(|listed| listed.acknowledged_by.is_some());
    html! {
        label .pick {
            input type="checkbox" form="selected" name="row" value=(id) aria-label={ "Select " (label) }
                class=[has_acknowledged.then_some("acknowledged")]
                data-alerts=[(alerts.len() > 1).then_some(alerts.len())];
        }
    }
}

pub(super) fn group_id(group: &ListedGroup<'_>) -> String {
    element_id(&format!("{:?}", group.key))
}

/// `page.css` shows the form while a box is checked. It carries the `best` grouping, because
/// another one may be the best by the time that it is submitted.
pub(super) fn controls(filter: &AlertFilter, best: Grouping<'_>, token: &Html) -> Html {
    html! {
        form #selected .card method="post" action="selected-rows" aria-label="Selected rows" {
            (token)
            span hidden { (form::hidden_fields(&filter.parameters())) }
            input type="hidden" name="best" value=(best.parameter());
            b #selected-count { "Selected rows" }
            button .button type="reset" { "Clear" }
            (form::comment_field("comment-on-selected"))
            div .buttons {
                button .button .primary name="change" value="acknowledge" { "Acknowledge" }
                button .button name="change" value="silence" { "Silence for" }
                select name="for" aria-label="Silence duration" {
                    @for (value, label) in DURATIONS {
                        option value=(value) selected[value == DEFAULT_DURATION] { (label) }
                    }
                }
                button #unacknowledge .button name="change" value="unacknowledge" { "Unacknowledge" }
            }
        }
    }
}

/// `POST /ui/selected-rows`
pub(super) async fn submit(
    app: AppState,
    caller: Extension<Caller>,
    body: form::Submission,
) -> PageResult {
    let fields = form::read(&app, &caller, &body).await?;
    let filter = AlertFilter::parse(&fields)?;
    let selection = Selection::resolve(&app, &filter.selector).await?;
    let snapshot = AlertSnapshot::take(&app).await?;
    let (change, affected) = block_in_place(|| {
        let mut shown = snapshot.listed(&selection);
        shown.retain(|listed| filter.shows(listed) && filter.finds(listed));
        let all = snapshot.listed(&Selection::default());
        let rows = SelectedRows::find(&fields, &shown, &all)?;
        let change = rows.plan(&fields, &filter.selector_with_search())?;
        let affected = rows.others_affected_by(&change);
        ApiResult::Ok((change, affected))
    })?;
    if !affected.is_empty() && fields.get("confirmed").is_empty() {
        return Ok(question(&fields, &affected, &filter, snapshot.now));
    }

    let comment = fields.get("comment").trim();
    match change {
        Change::Acknowledge(ids) => {
            acknowledgements::add(&app, &caller, ids, "", comment).await?;
        }
        Change::Unacknowledge(ids) => {
            acknowledgements::remove(&app, ids).await?;
        }
        Change::Silence(selectors, length) => {
            let begin = snapshot.now;
            let end = begin.plus(length);
            for selector in selectors {
                let comment = comment.to_owned();
                let silence = Silence { selector, begin, end, comment, ..Silence::default() };
                silences::add(&app, &caller, silence).await?;
            }
        }
    }
    Ok(Redirect::to(&filter.address()).into_response())
}

/// Acknowledgements and silences go by an alert's ID, which two rules may share.
fn question(
    fields: &Params,
    affected: &[ListedAlert<'_>],
    filter: &AlertFilter,
    now: Time,
) -> Response {
    let again: Vec<_> = fields.pairs().map(|(name, value)| (name, value.to_owned())).collect();
    let title = format!("This also affects {}", count(affected.len(), "other alert"));
    let content = html! {
        h1 { (title) }
        p { "These alerts have the same ID as one you selected. To tell them apart, give each rule its own " code { ".id()" } "." }
        ul .rows .card { @for listed in affected.iter().take(PAGE_ROWS) { (alert_row(listed, now)) } }
        form .buttons method="post" action="selected-rows" {
            (form::hidden_fields(&again))
            button .button .primary name="confirmed" value="true" { "Include them" }
            a .button href=(filter.address()) { "Cancel" }
        }
    };
    layout::result(&title, &content)
}

impl<'a> SelectedRows<'a> {
    /// `shown` are the alerts of the form's list, and `all` includes the recovered ones.
    fn find(
        fields: &'a Params,
        shown: &[ListedAlert<'a>],
        all: &[ListedAlert<'a>],
    ) -> ApiResult<Self> {
        let rows = fields.pairs().filter(|(name, _)| *name == "row");
        let mut wanted: BTreeSet<&str> = rows.map(|(_, id)| id).collect();
        let best = Grouping::parse(fields.get("best")).unwrap_or(Grouping::Task);
        let mut groups = best.apply_unless_chosen(fields.get("group"), shown);
        groups.retain(|group| wanted.remove(&*group_id(group)));
        let in_groups = groups.iter().flat_map(|group| &group.alerts);
        let in_groups: BTreeSet<_> = in_groups.map(|listed| listed.alert.key()).collect();

        let mut alerts = BTreeMap::new();
        let mut others = Vec::new();
        for listed in all {
            let id = row_id(listed.alert);
            let is_selected = wanted.remove(&*id) || in_groups.contains(&listed.alert.key());
            if listed.is_active() && is_selected {
                alerts.insert(id, *listed);
            } else if listed.is_active() {
                others.push(*listed);
            }
        }

        if !wanted.is_empty() || alerts.is_empty() {
            let text = "the selected rows are no longer in the list: go back and select them again";
            return Err(ApiError::new(StatusCode::CONFLICT, text));
        }
        Ok(Self { groups, alerts, others })
    }

    /// `list` is the selector of the form's list.
    fn plan(&self, fields: &Params, list: &Selector) -> ApiResult<Change> {
        let ids = |is_acknowledged: bool| {
            let alerts = self.alerts.values();
            let alerts =
                alerts.filter(|listed| listed.acknowledged_by.is_some() == is_acknowledged);
            alerts.map(|listed| listed.alert.id.clone()).collect()
        };
        match fields.get("change") {
            // The acknowledgements of others stay as they are.
            "acknowledge" => Ok(Change::Acknowledge(ids(false))),
            "unacknowledge" => Ok(Change::Unacknowledge(ids(true))),
            "silence" => {
                let length = Duration::parse_influx(fields.get("for"));
                let length =
                    length.ok_or_else(|| ApiError::bad("select a duration for the silence"))?;
                Ok(Change::Silence(self.selectors(list)?, length))
            }
            _ => Err(ApiError::bad("select an action: acknowledge or silence")),
        }
    }

    /// One selector for each group, and then by ID for the other alerts. A group gets none if
    /// it would match too much, as it may if search words have narrowed the list.
    fn selectors(&self, list: &Selector) -> ApiResult<Vec<Selector>> {
        let group_selectors =
            self.groups.iter().map(|group| narrowing::silence_of_group(list, group));
        let mut selectors: Vec<_> = group_selectors.collect();
        selectors
            .retain(|selector| matching(&self.others, std::slice::from_ref(selector)).is_empty());

        let mut matchers: Vec<_> = selectors.iter().map(Selector::matcher).collect();
        let alerts = self.alerts.values().map(|listed| listed.alert);
        let left = alerts.filter(|alert| !matchers.iter_mut().any(|matches| matches(alert)));
        let left: Vec<_> = left.collect();
        drop(matchers);

        let too_many = || {
            ApiError::bad(
                "too many alerts to silence by ID: filter by a tag they share, then silence those",
            )
        };
        selectors.extend(narrowing::alert_selectors(&left).ok_or_else(too_many)?);
        if selectors.len() > MAX_SILENCES { Err(too_many()) } else { Ok(selectors) }
    }

    fn others_affected_by(&self, change: &Change) -> Vec<ListedAlert<'a>> {
        match change {
            Change::Acknowledge(ids) | Change::Unacknowledge(ids) => self
                .others
                .iter()
                .copied()
                .filter(|listed| ids.contains(&listed.alert.id))
                .collect(),
            Change::Silence(selectors, _) => matching(&self.others, selectors),
        }
    }
}

/// The alerts that match any of the selectors.
fn matching<'a>(alerts: &[ListedAlert<'a>], selectors: &[Selector]) -> Vec<ListedAlert<'a>> {
    let mut matchers: Vec<_> = selectors.iter().map(Selector::matcher).collect();
    let is_matched =
        |listed: &ListedAlert<'_>| matchers.iter_mut().any(|matches| matches(listed.alert));
    alerts.iter().copied().filter(is_matched).collect()
}

#[cfg(test)]
mod tests {
    use alert::{CurrentAlert, Level};

    use super::*;
    use crate::ui::filter::tests::alert;

    /// Submits a list that is grouped by `dc` and shows the first `shown` of these alerts. `rows`
    /// are indexes of alerts; `g0` is the group of alert 0. Describes what would happen.
    fn submit(change: &str, shown: usize, rows: &str) -> String {
        let alerts = [
            alert("ping", "host=a dc=fra"),
            alert("ping", "host=b dc=fra"),
            alert("ping", "host=c dc=fra"),
            alert("ping", "host=d dc=lon"),
            alert("disk", "host=d dc=lon"),
            CurrentAlert { level: Level::Ok, ..alert("ping", "host=e dc=ams") },
        ];
        let all: Vec<_> = alerts.iter().map(ListedAlert::plain).collect();
        let groups = Grouping::Tag("dc").apply_unless_chosen("", &all[..shown]);
        let first_group = groups.iter().find(|group| group.alerts[0].alert.id == alerts[0].id);
        let id = |row: &str| match row.parse::<usize>() {
            Ok(index) => row_id(&alerts[index]),
            Err(_) if row == "g0" => group_id(first_group.expect("a group")),
            Err(_) => row.to_owned(),
        };
        let fixed = [("change", change), ("for", "2h"), ("best", "tag:dc")];
        let fixed = fixed.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let rows = rows.split_whitespace().map(|row| ("row".to_owned(), id(row)));
        let fields = Params(rows.chain(fixed).collect());

        let Ok(rows) = SelectedRows::find(&fields, &all[..shown], &all) else {
            return "refused".to_owned();
        };
        let Ok(change) = rows.plan(&fields, &Selector::default()) else { panic!("a valid form") };
        let host = |id: &str| id[5..6].to_owned();
        let hosts = |alerts: Vec<ListedAlert<'_>>| {
            alerts.iter().map(|listed| host(&listed.alert.id)).collect::<String>()
        };
        let mut parts: Vec<String> = match &change {
            Change::Acknowledge(ids) | Change::Unacknowledge(ids) => {
                ids.iter().map(|id| host(id)).collect()
            }
            Change::Silence(selectors, _) => {
                selectors.chunks(1).map(|one| hosts(matching(&all, one))).collect()
            }
        };
        parts.sort();
        parts.extend(
            rows.others_affected_by(&change)
                .iter()
                .map(|listed| format!("also {}", listed.alert.origin.task)),
        );
        parts.join(" ")
    }

    #[test]
    fn exactly_the_selected_rows_are_changed() {
        for (case, change, shown, rows, expect) in [
            ("two alerts", "acknowledge", 5, "0 2", "a c"),
            ("a group", "acknowledge", 5, "g0", "a b c"),
            ("a group that a search has narrowed", "acknowledge", 2, "g0", "a b"),
            ("one has recovered meanwhile", "acknowledge", 5, "0 5", "a"),
            ("another rule has the same ID", "acknowledge", 5, "3", "d also disk"),
            ("both rules are selected", "acknowledge", 5, "3 4", "d"),
            ("nothing is acknowledged", "unacknowledge", 5, "0", ""),
            ("one silence for each rule", "silence", 5, "0 2 4", "ac d"),
            ("one silence for a group", "silence", 5, "g0 1 3", "abc d"),
            ("the silence of the group would match more", "silence", 2, "g0", "ab"),
            ("no row", "silence", 5, "", "refused"),
            ("a row is gone", "acknowledge", 5, "0 gone", "refused"),
        ] {
            assert_eq!(submit(change, shown, rows), expect, "{case}");
        }
    }
}
