//! `/ui/alerts`: a headline, the problems of the cluster, and the alerts in groups.

use std::sync::Arc;

use alert::Level;
use app::status::alerts::{AlertSnapshot, ListedAlert, Selection};
use app::status::problems::{ClusterProblem, Idle, Problems};
use axum::Extension;
use client::alerts::AlertState;
use maud::{Html, html};
use member::Member;
use model::{Str, Time};
use notify::Selector;
use platform::access::auth::permissions::Needs;

use super::filter::AlertFilter;
use super::groups::{GroupedBy, Grouping, ListedGroup, TagCounts};
use super::layout::{self, Tab, first_row, paged};
use super::rows::{group_row, incomplete_notice};
use super::text::{
    NAME, PARAGRAPH, address, count, cut, element_id, level_word, number, period, tag_pair, term,
};
use super::viewer::Viewer;
use super::{PageResult, bulk_actions, form, selected_rows};
use crate::api::AppState;
use crate::api::request::Params;

/// Problems shown. `kapacitorctl doctor` lists all.
const MAX_PROBLEMS: usize = 10;

/// Tags offered for grouping.
const MAX_CHOICES: usize = 20;

/// The headline names a group that has at least this many alerts, and more than half of all that
/// are firing.
const FLOOD: usize = 10;

/// What is wrong with the cluster itself.
struct ClusterHealth {
    problems: Vec<ClusterProblem>,
    /// The API addresses of the members that are down.
    down: Vec<Str>,
    idle: Option<Idle>,
}

pub(super) async fn show(
    app: AppState,
    viewer: Viewer,
    problems: Extension<Arc<Problems>>,
    params: Params,
) -> PageResult {
    let filter = AlertFilter::parse(&params)?;
    // The chips count the other levels, too.
    let selector = Selector { level: None, ..filter.selector.clone() };
    let selection = Selection::resolve(&app, &selector).await?;
    let mut snapshot = AlertSnapshot::take(&app).await?;
    if filter.state.is_some_and(AlertState::is_held) {
        snapshot.ask_tasks(&app, &selector).await;
    }
    let members = app.member.look(Member::cluster_view).await?.members.into_iter();
    let down = members.filter(|member| !member.status.is_active());
    let health = ClusterHealth {
        problems: problems.all(),
        down: down.map(|member| member.addresses.api).collect(),
        idle: problems.idle(&app),
    };
    let render = || render(&snapshot, health, &filter, &selection, &params, &viewer);
    let (title, content) = tokio::task::block_in_place(render);
    layout::page(&app, &viewer, Tab::Alerts, &title, content).await
}

/// Returns the title and the content.
fn render(
    snapshot: &AlertSnapshot,
    ClusterHealth { problems, down, idle }: ClusterHealth,
    filter: &AlertFilter,
    selection: &Selection,
    params: &Params,
    viewer: &Viewer,
) -> (String, Html) {
    let now = snapshot.now;
    let all = snapshot.listed(&Selection::default());
    let firing: Vec<_> = all.iter().copied().filter(ListedAlert::is_active).collect();
    let silenced = all.iter().filter(|listed| listed.state() == AlertState::Silenced).count();
    let mut matching =
        if filter.selector.is_empty() { all.clone() } else { snapshot.listed(selection) };
    matching.retain(|listed| filter.finds(listed));
    let shown: Vec<_> = matching.iter().copied().filter(|listed| filter.shows(listed)).collect();

    let tags = TagCounts::from_alerts(&shown);
    let best = Grouping::best(&shown, &tags);
    let groups = best.apply_unless_chosen(&filter.group, &shown);
    let from = first_row(params, groups.len());

    let idle = if firing.is_empty() { idle } else { None };
    // A member that has just gone down is not yet among the problems.
    let problem_count = problems.len().max(down.len());
    let title = headline(&firing, problem_count, idle);
    let tone = match firing.first() {
        Some(worst) => level_word(worst.alert.level),
        None if problem_count > 0 => "warning",
        None if idle.is_some() => "info",
        None => "ok",
    };

    let may_silence = viewer.may(Needs::Silence);
    let content = html! {
        div #headline .(tone) role="status" {
            h1 { (title) }
            @if let Some(idle) = idle { p .sentence { (idle.text()) "; " (idle.remedy()) "." } }
            p { (explanation(&firing, silenced)) }
        }
        @if !down.is_empty() { (down_notice(&down)) }
        @if !problems.is_empty() { (problem_list(&problems, now)) }
        (incomplete_notice(snapshot))
        (controls(filter, &matching, &tags, best))
        (bulk_actions::buttons(snapshot, filter, selection, &matching, viewer))
        div #list {
            @if groups.is_empty() {
                p .card .empty {
                    @if matching.len() < all.len() { "No alerts match this filter." }
                    @else { "No " (chip_name(filter)) " alerts." }
                }
            } @else {
                @let rows = groups[from..].iter().map(|group| group_row(group, filter, may_silence, now));
                (paged(rows, from, groups.len(), &filter.address()))
            }
        }
        @if may_silence && shown.iter().any(ListedAlert::is_active) { (selected_rows::controls(filter, best, viewer)) }
    };
    (title, content)
}

/// `300 critical, 2 warnings`
fn headline(firing: &[ListedAlert<'_>], problems: usize, idle: Option<Idle>) -> String {
    let parts = Level::ALL.into_iter().rev().filter_map(|level| {
        match (firing.iter().filter(|listed| listed.alert.level == level).count(), level) {
            (0, _) => None,
            (n, Level::Warning) => Some(count(n, "warning")),
            (n, _) => Some(format!("{} {}", number(n as u64), level_word(level))),
        }
    });
    match (parts.collect::<Vec<_>>().join(", "), problems) {
        (levels, _) if !levels.is_empty() => levels,
        (_, 0) => match idle {
            Some(Idle::NoTasks) => "No enabled tasks".to_owned(),
            Some(Idle::NoData) => "Waiting for data".to_owned(),
            None => "All clear".to_owned(),
        },
        (_, problems) => format!("No alerts, but {}", count(problems, "problem")),
    }
}

/// The line below the headline. It does not depend on the filter.
fn explanation(firing: &[ListedAlert<'_>], silenced: usize) -> Html {
    let groups = Grouping::best(firing, &TagCounts::from_alerts(firing)).apply(firing);
    let is_flood = |group: &&ListedGroup<'_>| group.alerts.len() >= FLOOD.max(firing.len() / 2 + 1);
    let flood =
        groups.iter().find(is_flood).map(|group| (group.key, count(group.alerts.len(), "alert")));
    html! {
        @match flood {
            Some((GroupedBy::Tag(name, value), alerts)) => { (alerts) " share " b { (tag_pair(name, value)) } "." }
            Some((GroupedBy::Task(task), alerts)) => { (alerts) " come from task " b { (cut(task, NAME)) } "." }
            _ if !firing.is_empty() => {}
            _ if silenced > 0 => { "Nothing is firing, apart from " (count(silenced, "silenced alert")) "." }
            _ => "Nothing is firing.",
        }
    }
}

/// It stands apart from the list of problems, which is folded and has a limit.
fn down_notice(down: &[Str]) -> Html {
    html! {
        p #down .notice .critical {
            a href="members" { (count(down.len(), "member")) @if down.len() == 1 { " is" } @else { " are" } " down" }
            ": " (cut(&down.join(", "), PARAGRAPH))
        }
    }
}

/// The list of problems. It is short until it is opened, so that the alerts stay on the first
/// screen.
fn problem_list(problems: &[ClusterProblem], now: Time) -> Html {
    html! {
        details #problems .notice .warning {
            summary {
                b { (count(problems.len(), "problem")) } " "
                span { (first_words(&problems[0].problem.text)) }
            }
            ul {
                @for ClusterProblem { problem, members } in problems.iter().take(MAX_PROBLEMS) {
                    li {
                        p .sentence { (cut(&problem.text, PARAGRAPH)) }
                        p .meta {
                            "To fix: " (problem.remedy) ". Ongoing for "
                            (period(now.since(problem.since))) " on " (members.join(", ")) "."
                        }
                    }
                }
                @if problems.len() > MAX_PROBLEMS { li { code { "kapacitorctl doctor" } " lists all problems." } }
            }
        }
    }
}

/// The beginning of a text. It ends at a space, so that no number or time is cut in half.
fn first_words(text: &str) -> String {
    let short = cut(text, NAME);
    match short.rsplit_once(' ') {
        Some((words, _)) if short != text => format!("{words} …"),
        _ => short,
    }
}

/// `matching` are the alerts that pass the filter, at any level.
fn controls(
    filter: &AlertFilter,
    matching: &[ListedAlert<'_>],
    tags: &TagCounts<'_>,
    best: Grouping<'_>,
) -> Html {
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
            (chips(filter, matching))
            form #search role="search" action="alerts" {
                span hidden { (form::hidden_fields(&filter.fixed())) }
                input #q type="search" name="q" value=(filter.words) aria-label="Search alerts"
                    placeholder="Text or team=db" autocapitalize="off" autocomplete="off";
                select #group name="group" aria-label="Group by" {
                    (option("", &format!("By {} (auto)", cut(best, NAME))))
                    @for name in names { (option(&format!("tag:{name}"), &format!("By {name}"))) }
                    (option("task", "By task"))
                    (option("none", "Ungrouped"))
                }
                noscript { button .button { "Apply" } }
            }
            (active_terms(filter))
            @if let Some(error) = &filter.search.error { p #invalid .notice .warning .sentence { (error) } }
        }
    }
}

/// Links to the levels and states that have alerts. Pending alerts are only read when they are
/// shown, so their link is always there.
fn chips(filter: &AlertFilter, matching: &[ListedAlert<'_>]) -> Html {
    let with = |level, state| {
        let selector = Selector { level, ..filter.selector.clone() };
        AlertFilter { selector, state, ..filter.clone() }
    };
    let levels = [None, Some(Level::Critical), Some(Level::Warning), Some(Level::Info)];
    let levels = levels.map(|level| with(level, None));
    let states = AlertState::ALL.map(|state| with(None, Some(state)));
    let is_cause =
        |alert: &alert::CurrentAlert| alert.level > Level::Ok && !alert.origin.inhibits.is_empty();
    let has_cause = matching.iter().any(|listed| is_cause(listed.alert));
    let has_acknowledged = matching.iter().any(|listed| listed.state() == AlertState::Acknowledged);
    html! {
        nav .chips aria-label="Levels and states" {
            @for chip in levels.iter().chain(&states) {
                @let count = matching.iter().filter(|listed| chip.shows(listed)).count();
                @let is_current = chip_name(chip) == chip_name(filter);
                @let is_useful = match (chip.state, chip.selector.level) {
                    (None, None) | (Some(AlertState::Pending), _) => true,
                    (Some(AlertState::Inhibited), _) => has_cause || count > 0,
                    (Some(AlertState::Firing), _) => count > 0 && has_acknowledged,
                    _ => count > 0,
                };
                @if is_current || is_useful {
                    a .chip id=(chip_name(chip)) href=(chip.address()) aria-current=[is_current.then_some("true")] {
                        (chip_name(chip))
                        @if is_current || !chip.state.is_some_and(AlertState::is_held) { " " b { (number(count as u64)) } }
                    }
                }
            }
        }
    }
}

fn chip_name(filter: &AlertFilter) -> &'static str {
    let level = filter.selector.level.map(level_word);
    filter.state.map(AlertState::name).or(level).unwrap_or("active")
}

/// The patterns of the filter, each as a link that removes it.
fn active_terms(filter: &AlertFilter) -> Html {
    let mut patterns = filter.selector.parameters();
    patterns.retain(|(name, _)| *name != "level");
    let all = filter.parameters();
    html! {
        @if !patterns.is_empty() {
            p #terms .chips {
                @for pattern in &patterns {
                    @let others = all.iter().filter(|other| *other != pattern);
                    a .chip .term href=(address("alerts", others.map(|(name, value)| (*name, &**value)))) {
                        span .unseen { "Remove filter " } (term(pattern.0, &pattern.1, NAME)) span aria-hidden="true" { " ×" }
                    }
                }
            }
        }
    }
}
