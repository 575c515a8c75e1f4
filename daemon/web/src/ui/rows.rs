//! The rows of a list of alerts: single alerts, and groups that open.

use alert::{CurrentAlert, Level};
use app::status::alerts::{AlertSnapshot, ListedAlert};
use maud::{Markup, html};
use model::Time;

use super::filter::{AlertFilter, MAX_TAGS};
use super::groups::{GroupedBy, ListedGroup, TagCounts, data_tags};
use super::layout::task_address;
use super::new_silence_view::preview_address;
use super::text::{
    LINE, NAME, address, badge, count, cut, element_id, exact_tag, level_word, literal, moment,
    number, pair, period,
};

/// Alerts shown in an open group. A link leads to all of them.
const GROUP_PREVIEW: usize = 5;

/// Tags shown in a row.
const ROW_TAGS: usize = 4;

/// `is_actionable` adds the button that silences it.
pub(super) fn alert_row(listed: &ListedAlert<'_>, now: Time, is_actionable: bool) -> Markup {
    let ListedAlert { alert, hold, silenced_until, is_disabled, acknowledged_by } = *listed;
    let own = address("alert", [("topic", &*alert.topic), ("id", &*alert.id)]);
    let link = if hold.is_some() { task_address(&alert.origin.task) } else { own.clone() };
    html! {
        li .row id=(element_id(&own)) {
            div .line {
                span .state { @if hold.is_some() { span .badge { (listed.state().name().to_uppercase()) } } @else { (badge(alert.level)) } }
                span .what {
                    a .title href=(link) { (headline(alert)) }
                    span .meta {
                        @if let Some(due) = listed.due() { span { "becomes " (alert.level.name()) " at " (moment(due)) } " " }
                        @if let Some(end) = silenced_until {
                            span { "silence ends in " (period(end.since(now))) } " "
                        }
                        @if let Some(author) = acknowledged_by { span { "acknowledged by " (cut(author, NAME)) } " " }
                        @if is_disabled && alert.level > Level::Ok { span { "task is disabled" } " " }
                        @for (name, value) in data_tags(alert).take(ROW_TAGS) {
                            span .tag { (pair(name, value)) } " "
                        }
                    }
                }
                (age(alert.level, alert.since, now))
            }
            @if is_actionable && listed.is_active() {
                (silence_button(&silence_address(alert), &cut(&alert.id, NAME)))
            }
        }
    }
}

pub(super) fn group_row(group: &ListedGroup<'_>, filter: &AlertFilter, now: Time) -> Markup {
    let ListedGroup { key, alerts } = group;
    let mut all = AlertFilter { group: "none".to_owned(), ..filter.clone() };
    let (name, value) = match *key {
        GroupedBy::Tag(name, value) if alerts.len() > 1 => {
            all.selector.matchers.push(exact_tag(name, value));
            (name, value)
        }
        GroupedBy::Task(task) if alerts.len() > 1 => ("task", task),
        _ => return alert_row(&alerts[0], now, true),
    };
    let shared = TagCounts::of(alerts).most_frequent().into_iter();
    let shared = shared.filter(|(tag, _, count)| *tag != name && *count == alerts.len());
    let task = group.task();
    if !task.is_empty() {
        all.selector.task = literal(task);
    }
    let mut silenced = all.selector_with_search();
    if !silenced.matcher()(alerts[0].alert) {
        // The selector has the id of a group's messages, by which a silence cannot select. The tags
        // that the alerts share come closest to it.
        silenced.alert.clear();
        let shared = shared.clone().take(MAX_TAGS);
        silenced.matchers.extend(shared.map(|(name, value, _)| exact_tag(name, value)));
    }
    let silence = preview_address(&silenced);
    let acknowledged = alerts.iter().filter(|listed| listed.acknowledged_by.is_some()).count();
    let label = cut(&format!("{name}={value}"), NAME);
    html! {
        li .row .group id=(element_id(&format!("{key:?} {task}"))) {
            details {
                summary .line {
                    span .state {
                        @if alerts[0].hold.is_some() { span .badge { (number(alerts.len() as u64)) " " (alerts[0].state().name().to_uppercase()) } }
                        @else { (level_counts(alerts)) }
                    }
                    span .what {
                        span .title { (pair(name, value)) }
                        span .meta {
                            span { (headline(alerts[0].alert)) ", and " (number(alerts.len() as u64 - 1)) " more" } " "
                            @if acknowledged > 0 { span .badge { (number(acknowledged as u64)) " acknowledged" } " " }
                            @for (name, value, _) in shared.take(ROW_TAGS) {
                                span .tag { (pair(name, value)) } " "
                            }
                        }
                    }
                    (age(group.level(), group.since(), now))
                }
                ul .rows {
                    @for listed in alerts.iter().take(GROUP_PREVIEW) { (alert_row(listed, now, true)) }
                    li .more { a href=(all.address()) { "Select all " (count(alerts.len(), "alert")) } }
                }
            }
            @if alerts[0].is_active() { (silence_button(&silence, &label)) }
        }
    }
}

/// A notice if alerts may be missing.
pub(super) fn incomplete_notice(snapshot: &AlertSnapshot) -> Markup {
    html! {
        @if snapshot.is_incomplete {
            p #cut .notice .warning {
                "Some alerts are not counted or shown: there are too many, or a member did not respond."
            }
        }
    }
}

/// A badge for each level that occurs, with its number of alerts.
pub(super) fn level_counts(alerts: &[ListedAlert<'_>]) -> Markup {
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

fn silence_button(address: &str, subject: &str) -> Markup {
    html! { a .button .action href=(address) aria-label={ "Silence " (subject) } { "Silence" } }
}

fn age(level: Level, since: Time, now: Time) -> Markup {
    let period = period(now.since(since));
    html! { span .age { @if level == Level::Ok { (period) " ago" } @else { "for " (period) } } }
}
