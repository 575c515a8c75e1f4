//! The frame around every view: head, navigation and footer. Also splits long lists into pages.

use app::App;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{DOCTYPE, Html, html};
use member::Member;
use platform::system::clock;

use super::text::{NAME, PARAGRAPH, address, cut, moment, number};
use super::viewer::Viewer;
use super::{PageResult, with_headers};
use crate::api::request::Params;
use crate::api::response::ApiError;

/// Maximum rows on one page of a list.
pub(super) const PAGE_ROWS: usize = 50;

/// A list ends at the first row beyond this many bytes of HTML.
const PAGE_BYTES: usize = 48 << 10;

/// The sections of the navigation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tab {
    Alerts,
    Incidents,
    Silences,
    Tasks,
    Handlers,
    Members,
}

/// Renders a view as a complete page.
pub(super) async fn page(
    app: &App,
    viewer: &Viewer,
    tab: Tab,
    title: &str,
    content: Html,
) -> PageResult {
    let now = clock::now();
    let look = move |member: &Member| {
        (member.cluster_view(), member.silences().filter(|silence| silence.is_active(now)).count())
    };
    let (cluster, silences) = app.member.look(look).await?;
    let down = cluster.members.iter().filter(|member| !member.status.is_active()).count();
    let failing = app.tasks.find(0, |_| false).failing;
    let me = cluster.members.iter().find(|member| member.id == cluster.member);
    let tabs = [
        (Tab::Alerts, "alerts", "Alerts", 0, ""),
        (Tab::Incidents, "incidents", "Incidents", 0, ""),
        (Tab::Silences, "silences", "Silences", silences, "active"),
        (Tab::Tasks, "tasks", "Tasks", failing, "failing"),
        (Tab::Handlers, "handlers", "Handlers", 0, ""),
        (Tab::Members, "members", "Members", down, "down"),
    ];
    let navigation = html! {
        nav aria-label="Sections" {
            @for (section, view, name, count, meaning) in tabs {
                a href=(view) aria-current=[(section == tab).then_some("page")] {
                    (name)
                    @if count > 0 {
                        " " span .count .critical[section != Tab::Silences] {
                            (count) span .unseen { " " (meaning) }
                        }
                    }
                }
            }
        }
        (who(viewer))
    };
    let footer = html! {
        footer {
            (who(viewer))
            "Updated " (moment(now))
            @if let Some(me) = me { " · " (me.addresses.api) }
            " · version " (platform::VERSION)
            @if viewer.is_at_unknown_address { p { (unknown_address_note()) } }
        }
    };
    Ok(document(title, &navigation, &content, &footer))
}

/// A wide screen shows it in the header, and a narrow one in the footer.
fn who(viewer: &Viewer) -> Html {
    html! {
        p .who {
            @if viewer.is_anonymous() { a href="login" { "Log in" } }
            @else { "Logged in as " b { (cut(viewer.caller.name(), NAME)) } }
        }
    }
}

/// Says why a page offers no changes.
pub(super) fn unknown_address_note() -> Html {
    html! {
        "Nothing can be changed from this address. Use the member's IP address or " code { "hostname" }
        ", or add this address to " code { "[http] allowed-origins" } "."
    }
}

pub(super) fn error(error: &ApiError) -> Response {
    let needs_login = error.status == StatusCode::UNAUTHORIZED;
    let reason = error.status.canonical_reason().unwrap_or("Error");
    let title = if needs_login { "Login required" } else { reason };
    let content = html! {
        h1 { (title) }
        p .notice .critical .sentence .verbatim { (cut(&error.text, PARAGRAPH)) }
        @if needs_login { p { "Reload this page to log in." } }
        p { a href="alerts" { "Back to alerts" } }
    };
    // Without a footer, `page.js` does not refresh it.
    document(title, &html! {}, &content, &html! {})
}

fn document(title: &str, navigation: &Html, content: &Html, footer: &Html) -> Response {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " – Kapacitor" }
                link rel="icon" href="icon.svg";
                link rel="stylesheet" href="page.css";
                script src="page.js" defer {}
            }
            body {
                header {
                    a .skip href="#content" { "Skip to content" }
                    a .brand href="alerts" {
                        img src="icon.svg" alt="" width="26" height="26"; span { "Kapacitor" }
                    }
                    (navigation)
                }
                p #stale .notice .warning role="alert" hidden {}
                main #content { (content) }
                (footer)
            }
        }
    };
    with_headers("text/html; charset=utf-8", page.into_string())
}

/// The index of the first row to show, from the parameter `from`.
pub(super) fn first_row(params: &Params, total: usize) -> usize {
    params.get("from").parse().ok().filter(|from| *from < total).unwrap_or(0)
}

/// Renders one page of a list of `total` rows. `rows` begins at index `from`. `base` is the address
/// of the first page.
pub(super) fn paged(
    rows: impl Iterator<Item = Html>,
    from: usize,
    total: usize,
    base: &str,
) -> Html {
    paged_in(|rows| html! { ul .rows .card { (rows) } }, rows, from, total, base)
}

/// Like [`paged`], but `container` renders the element around the rows.
pub(super) fn paged_in(
    container: impl FnOnce(&Html) -> Html,
    rows: impl Iterator<Item = Html>,
    from: usize,
    total: usize,
    base: &str,
) -> Html {
    let mut bytes = 0;
    let has_room = |row: &Html| {
        let before = bytes;
        bytes += row.clone().into_string().len();
        before < PAGE_BYTES
    };
    let rows: Vec<Html> = rows.take(PAGE_ROWS).take_while(has_room).collect();
    let end = from + rows.len();
    let separator = if base.contains('?') { '&' } else { '?' };
    html! {
        (container(&html! { @for row in &rows { (row) } }))
        @if rows.len() < total {
            nav .pages aria-label="Pages" {
                span { (number(from as u64 + 1)) "–" (number(end as u64)) " of " (number(total as u64)) }
                @if from > 0 { a .button href=(base) { "First" } }
                @if end < total { a .button href={ (base) (separator) "from=" (end) } { "Next" } }
            }
        }
    }
}

/// A titled box.
pub(super) fn card(title: &str, content: &Html) -> Html {
    html! { section .card .padded { h2 { (title) } (content) } }
}

pub(super) fn task_address(task: &str) -> String {
    address("task", [("id", task)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_is_limited_in_rows_and_bytes() {
        for (row_bytes, from, expect) in [
            (10, 0, "1–50 of 120"),
            (10, 100, "101–120 of 120"),
            (10_000, 0, "1–5 of 120"),
            (100_000, 7, "8–8 of 120"),
        ] {
            let rows = (from..120).map(|_| html! { ("x".repeat(row_bytes)) });
            let page = paged(rows, from, 120, "alerts?q=a").into_string();
            assert!(page.contains(expect), "{row_bytes} {from}");
            assert_eq!(page.contains("alerts?q=a&amp;from="), from < 100);
        }
    }
}
