//! `/ui/alerts`: a headline, the problems of the cluster, and the alerts in groups.

use std::sync::Arc;

use alert::Level;
use axum::Extension;
use maud::{Markup, html};
use model::{Duration, Time};

use super::PageResult;
use super::filter::{AlertFilter, Shown};
use super::groups::{GroupedBy, Grouping, ListedGroup, TagCounts};
use super::layout::{self, Tab, first_row, paged};
use super::rows::group_row;
use super::snapshot::{AlertSnapshot, ListedAlert};
use super::text::{NAME, PARAGRAPH, count, cut, element_id, level_word, number, pair, period};
use crate::api::AppState;
use crate::api::request::Params;
use crate::status::problems::{ClusterProblem, Problems};

/// Problems shown. `kapacitorctl doctor` lists all.
const MAX_PROBLEMS: usize = 10;

/// Tags offered for grouping.
const MAX_CHOICES: usize = 20;

/// The headline names a group that has this many alerts, and most of all.
const FLOOD: usize = 10;

/// How long a recovered alert is listed.
const RECENT: Duration = Duration::from_secs(24 * 3600);

pub(super) async fn show(
    app: AppState,
    problems: Extension<Arc<Problems>>,
    params: Params,
) -> PageResult {
    let snapshot = AlertSnapshot::take(&app).await?;
    let render = || render(&snapshot, &problems.all(), &params);
    let (title, content) = tokio::task::block_in_place(render);
    layout::page(&app, Tab::Alerts, &title, content).await
}

/// Returns the title and the content.
fn render(
    snapshot: &AlertSnapshot,
    problems: &[ClusterProblem],
    params: &Params,
) -> (String, Markup) {
    let filter = AlertFilter::parse(params);
    let now = snapshot.now;
    let mut all = snapshot.listed();
    all.retain(|it| it.alert.level > Level::Ok || now.since(it.alert.since) <= RECENT);
    let firing: Vec<_> = all.iter().copied().filter(|it| Shown::Firing.includes(it)).collect();
    let silenced = all.iter().filter(|it| Shown::Silenced.includes(it)).count();
    let matching: Vec<_> = all.iter().copied().filter(|it| filter.matches(it)).collect();
    let shown: Vec<_> = matching.iter().copied().filter(|it| filter.show.includes(it)).collect();
    let tags = TagCounts::of(&shown);
    let best = Grouping::best(&shown, &tags);
    let groups = Grouping::parse(&filter.group).unwrap_or(best).apply(&shown);
    let from = first_row(params, groups.len());
    let title = headline(&firing, problems.len());
    let tone = match firing.first() {
        Some(worst) => level_word(worst.alert.level),
        None if problems.is_empty() => "ok",
        None => "warning",
    };
    let content = html! {
        div #headline .(tone) role="status" {
            h1 { (title) }
            p { (explanation(&firing, silenced)) }
        }
        @if !problems.is_empty() { (problem_list(problems, now)) }
        (snapshot.warning())
        (controls(&filter, &matching, &tags, best))
        div #list {
            @if groups.is_empty() {
                p .card .empty {
                    @if matching.len() < all.len() { "No alert matches this filter." }
                    @else { "No " (filter.show.word()) " alerts." }
                }
            } @else {
                @let rows = groups[from..].iter().map(|group| group_row(group, &filter, now));
                (paged(rows, from, groups.len(), &filter.address()))
            }
        }
    };
    (title, content)
}

/// `300 critical, 2 warnings`
fn headline(firing: &[ListedAlert<'_>], problems: usize) -> String {
    let parts = Level::ALL.into_iter().rev().filter_map(|level| {
        match (firing.iter().filter(|it| it.alert.level == level).count(), level) {
            (0, _) => None,
            (n, Level::Warning) => Some(count(n, "warning")),
            (n, _) => Some(format!("{} {}", number(n as u64), level_word(level))),
        }
    });
    match (parts.collect::<Vec<_>>().join(", "), problems) {
        (levels, _) if !levels.is_empty() => levels,
        (_, 0) => "All clear".to_owned(),
        (_, problems) => format!("No alerts, but {}", count(problems, "problem")),
    }
}

/// The line below the headline. It does not depend on the filter.
fn explanation(firing: &[ListedAlert<'_>], silenced: usize) -> Markup {
    let groups = Grouping::best(firing, &TagCounts::of(firing)).apply(firing);
    let is_flood = |it: &&ListedGroup<'_>| it.alerts.len() >= FLOOD.max(firing.len() / 2 + 1);
    let flood = groups.iter().find(is_flood).map(|it| (it.key, count(it.alerts.len(), "alert")));
    html! {
        @match flood {
            Some((GroupedBy::Tag(name, value), alerts)) => { (alerts) " share " b { (pair(name, value)) } "." }
            Some((GroupedBy::Task(task), alerts)) => { (alerts) " come from task " b { (cut(task, NAME)) } "." }
            _ if !firing.is_empty() => {}
            _ if silenced > 0 => { "Nothing is firing, apart from " (count(silenced, "silenced alert")) "." }
            _ => "Nothing is firing.",
        }
    }
}

/// One line until it is opened, so that the alerts stay on the first screen.
fn problem_list(problems: &[ClusterProblem], now: Time) -> Markup {
    html! {
        details #problems .notice .warning {
            summary {
                b { (count(problems.len(), "problem")) } " "
                span { (cut(&problems[0].problem.text, PARAGRAPH)) }
            }
            ul {
                @for ClusterProblem { problem, members } in problems.iter().take(MAX_PROBLEMS) {
                    li {
                        p .sentence { (cut(&problem.text, PARAGRAPH)) }
                        p .meta {
                            "Remedy: " (problem.remedy) ". Seen for "
                            (period(now.since(problem.since))) " on " (members.join(", ")) "."
                        }
                    }
                }
                @if problems.len() > MAX_PROBLEMS { li { code { "kapacitorctl doctor" } " lists all problems." } }
            }
        }
    }
}

/// `matching` are the alerts that pass the filter, at any level.
fn controls(
    filter: &AlertFilter,
    matching: &[ListedAlert<'_>],
    tags: &TagCounts<'_>,
    best: Grouping<'_>,
) -> Markup {
    let chosen = filter.group.strip_prefix("tag:");
    let names = tags.most_frequent().into_iter().map(|(name, ..)| name).take(MAX_CHOICES);
    let mut names: Vec<&str> = names.filter(|name| name.len() <= NAME).chain(chosen).collect();
    names.sort_unstable();
    names.dedup();
    let option = |value: &str, label: &str| {
        html! { option id=(element_id(value)) value=(value) selected[filter.group == value] { (label) } }
    };
    let best = if let Grouping::Tag(name) = best { name } else { "task" };
    html! {
        div #controls {
            nav .chips aria-label="Levels" {
                @for show in Shown::ALL {
                    @let count = matching.iter().filter(|it| show.includes(it)).count();
                    @if count > 0 || show == filter.show || show == Shown::Firing {
                        a .chip id=(show.word()) href=(AlertFilter { show, ..filter.clone() }.address())
                            aria-current=[(show == filter.show).then_some("true")] {
                            (show.word()) " " b { (number(count as u64)) }
                        }
                    }
                }
            }
            form #search role="search" action="alerts" {
                span hidden { @for (name, value) in filter.fixed() { input type="hidden" name=(name) value=(value); } }
                input #q type="search" name="q" value=(filter.words) aria-label="Search alerts"
                    placeholder="Search" autocapitalize="off" autocomplete="off";
                select #group name="group" aria-label="Group by" {
                    (option("", &format!("By {} (auto)", cut(best, NAME))))
                    @for name in names { (option(&format!("tag:{name}"), &format!("By {name}"))) }
                    (option("task", "By task"))
                    (option("none", "Ungrouped"))
                }
                noscript { button .button { "Apply" } }
            }
            (active_terms(filter))
        }
    }
}

/// The tags and the task of the filter, each as a link that removes it.
fn active_terms(filter: &AlertFilter) -> Markup {
    let term = |name: &str, value: &str, without: AlertFilter| {
        html! {
            a .chip .term href=(without.address()) {
                span .unseen { "Remove filter " } (pair(name, value)) span aria-hidden="true" { " ×" }
            }
        }
    };
    html! {
        @if !filter.task.is_empty() || !filter.tags.is_empty() {
            p #terms .chips {
                @if !filter.task.is_empty() {
                    (term("task", &filter.task, AlertFilter { task: String::new(), ..filter.clone() }))
                }
                @for tag in &filter.tags {
                    @let (name, value) = tag.split_once('=').unwrap_or_default();
                    @let tags = filter.tags.iter().filter(|it| *it != tag).cloned().collect();
                    (term(name, value, AlertFilter { tags, ..filter.clone() }))
                }
            }
        }
    }
}
