//! The rows of a list of alerts: single alerts, and groups that open.

use std::collections::BTreeSet;

use alert::{CurrentAlert, Level};
use app::status::alerts::{AlertSnapshot, ListedAlert};
use maud::{Html, html};
use model::Time;

use super::filter::AlertFilter;
use super::groups::{GroupedBy, ListedGroup, data_tags};
use super::layout::task_address;
use super::narrowing::{self, Condition};
use super::new_silence_view::preview_address;
use super::selected_rows::{alert_box, group_box, group_id};
use super::text::{
    LINE, NAME, address, badge, count, cut, element_id, level_word, literal, moment, number,
    period, tag_pair,
};

/// Alerts shown in an open group. A link leads to all of them.
const GROUP_PREVIEW: usize = 4;

/// Tags, and rules of a group, that are shown in a row.
const ROW_TAGS: usize = 8;

/// A row outside the list of alerts. It has no buttons, and its tags lead to that list.
pub(super) fn alert_row(listed: &ListedAlert<'_>, now: Time) -> Html {
    let filter = AlertFilter { state: listed.hold.map(|_| listed.state()), ..<_>::default() };
    html! { li .row id=(row_id(listed.alert)) { (alert_line(listed, &filter, &[], now)) } }
}

/// A row of the list. A group of one alert is shown as that alert. Unless the viewer `may_silence`,
/// it has neither boxes nor buttons.
pub(super) fn group_row(
    group: &ListedGroup<'_>,
    filter: &AlertFilter,
    may_silence: bool,
    now: Time,
) -> Html {
    let ListedGroup { key, alerts } = group;
    let first = &alerts[0];
    if alerts.len() == 1 {
        return actionable_row(first, filter, &[], may_silence, now);
    }

    let shared = group.shared_tags();
    let mut other_tags = shared.clone();
    other_tags.retain(|tag| key.tag() != Some(*tag));
    let shown_tags = [&other_tags[..other_tags.len().min(ROW_TAGS)], key.tag().as_slice()].concat();
    let mut other_tasks: BTreeSet<&str> =
        alerts.iter().map(|listed| &*listed.alert.origin.task).collect();
    other_tasks.retain(|task| key.task() != Some(*task));
    let acknowledged = alerts.iter().filter(|listed| listed.acknowledged_by.is_some()).count();

    let selector = narrowing::group_selector(&filter.selector, *key);
    let all = AlertFilter { selector, group: "none".to_owned(), ..filter.clone() };
    let silence =
        preview_address(&narrowing::silence_of_group(&filter.selector_with_search(), group));
    let label = title_text(*key);

    html! {
        li .row .group id=(group_id(group)) {
            @if may_silence && first.is_active() { (group_box(group, &label)) }
            div .line {
                span .state {
                    @if first.hold.is_some() { span .badge { (number(alerts.len() as u64)) " " (first.state().name().to_uppercase()) } }
                    @else { (level_counts(alerts)) }
                }
                span .what {
                    span .title .tags .large { (title(*key, filter)) }
                    span .meta {
                        @if acknowledged > 0 { span .badge { (number(acknowledged as u64)) " acknowledged" } " " }
                        @for task in other_tasks.iter().take(ROW_TAGS) { (rule_link(task, filter)) }
                        @if other_tasks.len() > ROW_TAGS { span { "and " (count(other_tasks.len() - ROW_TAGS, "more rule")) } " " }
                        (tag_links(&other_tags, filter))
                    }
                }
                (age(group.level(), group.since(), now))
            }
            @if may_silence && first.is_active() { (silence_button(&silence, &label)) }
            details {
                summary { span .title { (headline(first.alert)) ", and " (number(alerts.len() as u64 - 1)) " more" } }
                ul .rows {
                    @for listed in alerts.iter().take(GROUP_PREVIEW) { (actionable_row(listed, filter, &shown_tags, may_silence, now)) }
                    li .more { a href=(all.address()) { "Show all " (count(alerts.len(), "alert")) } }
                }
            }
        }
    }
}

fn actionable_row(
    listed: &ListedAlert<'_>,
    filter: &AlertFilter,
    group_tags: &[(&str, &str)],
    may_silence: bool,
    now: Time,
) -> Html {
    let alert = listed.alert;
    html! {
        li .row id=(row_id(alert)) {
            @if may_silence && listed.is_active() { (alert_box(listed)) }
            (alert_line(listed, filter, group_tags, now))
            @if may_silence && listed.is_active() { (silence_button(&silence_address(alert), &cut(&alert.id, NAME))) }
        }
    }
}

/// Identifies an alert, whichever of its topics it is listed with.
pub(super) fn row_id(alert: &CurrentAlert) -> String {
    element_id(&format!("{:?}", alert.key()))
}

/// Leaves out the `group_tags`, which the row of its group shows.
fn alert_line(
    listed: &ListedAlert<'_>,
    filter: &AlertFilter,
    group_tags: &[(&str, &str)],
    now: Time,
) -> Html {
    let ListedAlert {
        alert,
        hold,
        silenced_until,
        inhibited_by,
        is_disabled,
        acknowledged_by,
        comment,
    } = *listed;
    let own =
        address("alert", [("topic", &*alert.topic), ("id", &*alert.id), ("rule", &*alert.rule)]);
    let link = if hold.is_some() { task_address(&alert.origin.task) } else { own };
    let tags = data_tags(alert).map(|(name, value)| (&**name, &**value));
    let tags: Vec<_> = tags.filter(|tag| !group_tags.contains(tag)).collect();
    html! {
        div .line {
            span .state { @if hold.is_some() { span .badge { (listed.state().name().to_uppercase()) } } @else { (badge(alert.level)) } }
            span .what {
                a .title href=(link) { (headline(alert)) }
                span .meta {
                    (rule_link(&alert.origin.task, filter))
                    (tag_links(&tags, filter))
                    @if alert.is_recovering { span .badge { "recovering" } " " }
                    @if let Some(due) = listed.due() {
                        span { "becomes " (alert.level.name()) @if due > now { " at " (moment(due)) } @else { " when more data confirms it" } } " "
                    }
                    @if let Some(end) = silenced_until {
                        span { "silence ends in " (period(end.since(now))) } " "
                    }
                    @if let Some(cause) = inhibited_by { span { "inhibited by " (cut(cause, LINE)) } " " }
                    @if let Some(author) = acknowledged_by {
                        span { "acknowledged by " (cut(author, NAME)) @if !comment.is_empty() { ": " (cut(comment, LINE)) } } " "
                    }
                    @if is_disabled && alert.level > Level::Ok { span { "task is disabled" } " " }
                }
            }
            (age(alert.level, alert.since, now))
        }
    }
}

fn title(key: GroupedBy<'_>, filter: &AlertFilter) -> Html {
    html! {
        (tag_links(key.tag().as_slice(), filter))
        @if let Some(task) = key.task() { (rule_link(task, filter)) }
        @if let Some(name) = key.missing_tag() {
            (filter_link(Condition::Lacks(name), filter, &html! { span .key { "without " } (cut(name, NAME)) }))
        }
    }
}

/// The title of a group, for the labels of its controls.
fn title_text(key: GroupedBy<'_>) -> String {
    let parts = [
        key.tag().map(|(name, value)| format!("{name}={value}")),
        key.task().map(|task| format!("rule {task}")),
        key.missing_tag().map(|name| format!("without {name}")),
    ];
    parts.iter().flatten().map(|part| cut(part, NAME)).collect::<Vec<_>>().join(", ")
}

/// Empty for an alert that no task has raised.
fn rule_link(task: &str, filter: &AlertFilter) -> Html {
    let text = html! { span .key { "rule " } b { (cut(task, NAME)) } };
    html! { @if !task.is_empty() { (filter_link(Condition::Task(task), filter, &text)) } }
}

fn tag_links(tags: &[(&str, &str)], filter: &AlertFilter) -> Html {
    html! {
        @for (name, value) in tags.iter().take(ROW_TAGS) {
            (filter_link(Condition::Tag(name, value), filter, &tag_pair(name, value)))
        }
        @if tags.len() > ROW_TAGS { span { "and " (count(tags.len() - ROW_TAGS, "more tag")) } " " }
    }
}

/// A link that adds a condition to the filter, or only its text if that fits into no address.
fn filter_link(condition: Condition<'_>, filter: &AlertFilter, text: &Html) -> Html {
    let selector = narrowing::with(&filter.selector, condition);
    let narrowed = selector.map(|selector| AlertFilter { selector, ..filter.clone() });
    html! {
        @if let Some(narrowed) = narrowed { a .tag href=(narrowed.address()) { (text) } }
        @else { span .tag { (text) } }
        " "
    }
}

/// A notice if alerts may be missing.
pub(super) fn incomplete_notice(snapshot: &AlertSnapshot) -> Html {
    html! {
        @if snapshot.is_incomplete {
            p #cut .notice .warning {
                "The list and counts are incomplete: there are too many alerts, or a member did not respond."
            }
        }
    }
}

/// A badge for each level that occurs, with its number of alerts.
pub(super) fn level_counts(alerts: &[ListedAlert<'_>]) -> Html {
    html! {
        @for level in Level::ALL.into_iter().rev() {
            @let count = alerts.iter().filter(|listed| listed.alert.level == level).count();
            @if count > 0 {
                span .badge .(level_word(level)) { (number(count as u64)) " " (level.name()) } " "
            }
        }
    }
}

/// The message, or the id if the message is empty.
pub(super) fn headline(alert: &CurrentAlert) -> String {
    cut(if alert.message.trim().is_empty() { &alert.id } else { &alert.message }, LINE)
}

/// The address of the preview of a silence for one alert, in all of its topics.
pub(super) fn silence_address(alert: &CurrentAlert) -> String {
    let task = &*alert.origin.task;
    let (scope, name) = if task.is_empty() { ("topic", &*alert.topic) } else { ("task", task) };
    address("new-silence", [(scope, &*literal(name)), ("id", &*alert.id)])
}

fn silence_button(address: &str, subject: &str) -> Html {
    html! { a .button .action href=(address) aria-label={ "Silence " (subject) } { "Silence" } }
}

fn age(level: Level, since: Time, now: Time) -> Html {
    let period = period(now.since(since));
    html! { span .age { @if level == Level::Ok { (period) " ago" } @else { "for " (period) } } }
}
