//! The boxes that select rows of the list, and the form that acknowledges or silences those rows.
//!
//! The boxes belong to the form by their attribute `form`, so no script is needed. A group stands
//! for the alerts that it has when the form is submitted.

use std::collections::{BTreeMap, BTreeSet};

use alert::Level;
use app::status::alerts::{AlertSnapshot, ListedAlert, Selection};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Redirect};
use maud::{Html, html};
use model::Duration;
use notify::{Selector, Silence};
use tokio::task::block_in_place;

use super::acknowledging::{self, Submitted};
use super::filter::AlertFilter;
use super::groups::{Grouping, ListedGroup};
use super::layout::PAGE_ROWS;
use super::new_silence_view::durations;
use super::rows::row_id;
use super::text::{NAME, cut, element_id};
use super::viewer::Viewer;
use super::{PageResult, form, narrowing};
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};
use crate::api::{AppState, silences};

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
pub(super) fn controls(filter: &AlertFilter, best: Grouping<'_>, viewer: &Viewer) -> Html {
    html! {
        form #selected .card method="post" action="selected-rows" aria-label="Selected rows" {
            (viewer.token_field())
            span hidden { (form::hidden_fields(&filter.parameters())) }
            input type="hidden" name="best" value=(best.parameter());
            // The Enter key presses the first button: see `is_silence`.
            button .unseen formnovalidate tabindex="-1" aria-hidden="true" {}
            b #selected-count { "Selected rows" }
            button .button type="reset" { "Clear" }
            (form::comment_field("comment-on-selected"))
            div .buttons {
                button .button .primary name="change" value="acknowledge" formnovalidate { "Acknowledge" }
                button .button name="change" value="silence" { "Silence for" }
                select name="for" aria-label="Silence duration" required {
                    option value="" { "Duration…" }
                    @for (value, label) in durations(&viewer.caller) { option value=(value) { (label) } }
                }
                button #unacknowledge .button name="change" value="unacknowledge" formnovalidate { "Unacknowledge" }
            }
        }
    }
}

/// `POST /ui/selected-rows`
pub(super) async fn submit(app: AppState, viewer: Viewer, body: form::Submission) -> PageResult {
    let fields = form::read(&app, &viewer.caller, &body).await?;
    let filter = AlertFilter::parse(&fields)?;
    let selection = Selection::resolve(&app, &filter.selector).await?;
    let snapshot = AlertSnapshot::take(&app).await?;
    let back = filter.address();
    // If this form has been sent before, its rows are already silenced.
    if silences::look_up(&app, body.id(0)).await?.is_some() {
        return Ok(Redirect::to(&back).into_response());
    }

    let rows = block_in_place(|| {
        let mut shown = snapshot.listed(&selection);
        shown.retain(|listed| filter.shows(listed) && filter.finds(listed));
        SelectedRows::find(&fields, &shown, &snapshot.listed(&Selection::default()))
    });
    let form = Submitted { viewer: &viewer, fields: &fields, action: "selected-rows", back };
    let Some(rows) = rows else {
        let reason = html! {
            p { "The selected alerts have recovered, or have been silenced or regrouped, since you loaded the list." }
        };
        let page = form.notice(&app, "Nothing was changed", reason).await?;
        return Ok((StatusCode::CONFLICT, page).into_response());
    };
    if !is_silence(&fields) {
        let selected: Vec<_> = rows.alerts.into_values().collect();
        return acknowledging::submit(&app, form, &snapshot, &selected).await;
    }

    let length = Duration::parse_influx(fields.get("for"));
    let length = length.ok_or_else(|| ApiError::bad("select a duration for the silence"))?;
    let selectors = block_in_place(|| rows.selectors(&filter.selector_with_search()))?;
    let others = block_in_place(|| matching(&rows.others, &selectors));
    if form.needs_question(&others) {
        return form.question(&app, &others).await;
    }
    let silence = |(index, selector)| Silence {
        id: body.id(index),
        selector,
        begin: snapshot.now,
        end: snapshot.now.plus(length),
        comment: fields.get("comment").trim().to_owned(),
        ..Silence::default()
    };
    let new = selectors.into_iter().enumerate().map(silence).collect();
    silences::add(&app, &viewer.caller, new).await?;
    Ok(Redirect::to(&form.back).into_response())
}

/// The Enter key names no change. It silences the rows if a duration is chosen.
fn is_silence(fields: &Params) -> bool {
    match fields.get("change") {
        "" => !fields.get("for").is_empty(),
        change => change == "silence",
    }
}

impl<'a> SelectedRows<'a> {
    /// `shown` are the alerts of the form's list, and `all` includes the recovered ones. Returns
    /// `None` if a row is gone, or none of the selected alerts is still active.
    fn find(
        fields: &'a Params,
        shown: &[ListedAlert<'a>],
        all: &[ListedAlert<'a>],
    ) -> Option<Self> {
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

        (wanted.is_empty() && !alerts.is_empty()).then_some(Self { groups, alerts, others })
    }

    /// One selector for each group, and then by ID for the other alerts. A group gets none if
    /// it would match too much, as it may if search words have narrowed the list.
    ///
    /// `list` is the selector of the form's list.
    fn selectors(&self, list: &Selector) -> ApiResult<Vec<Selector>> {
        // A critical alert that drops to a lower level must stay silenced.
        let level = list.level.filter(|level| *level != Level::Critical);
        let list = &Selector { level, ..list.clone() };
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
    use alert::CurrentAlert;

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

        let Some(rows) = SelectedRows::find(&fields, &all[..shown], &all) else {
            return "refused".to_owned();
        };
        let host = |id: &str| id[5..6].to_owned();
        let hosts = |alerts: Vec<ListedAlert<'_>>| {
            alerts.iter().map(|listed| host(&listed.alert.id)).collect::<String>()
        };
        let (mut parts, others): (Vec<String>, _) = if is_silence(&fields) {
            let Ok(selectors) = rows.selectors(&Selector::default()) else { panic!("too many") };
            let parts = selectors.chunks(1).map(|one| hosts(matching(&all, one)));
            (parts.collect(), matching(&rows.others, &selectors))
        } else {
            let selected: Vec<_> = rows.alerts.into_values().collect();
            let (ids, others) = acknowledging::plan(&selected, &all, change == "unacknowledge");
            (ids.iter().map(|id| host(id)).collect(), others)
        };
        parts.sort();
        parts.extend(others.iter().map(|listed| format!("also {}", listed.alert.origin.task)));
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
