//! `/ui/alert?topic=…&id=…&at=…`: one incident, with its notifications, values and timeline.
//! `at` is any time within the incident. Without it, the page shows the latest one. `range=day` or
//! `range=week` changes the range of the plot. `rule` tells apart the alerts of rules that have the
//! same default ID.

mod timeline;
mod told;
mod values;

use alert::{AnonymousTopic, CurrentAlert, Level};
use app::App;
use app::status::alerts::AlertSnapshot;
use app::status::incidents::story::Story;
use axum::response::Redirect;
use dataplane::definition::TaskDefinition;
use maud::{Html, html};
use model::Time;
use notify::{Acknowledgement, AlertRecord};
use platform::access::auth::permissions::Needs;
use rules::inspect::overview::{InspectionRequest, TaskInspection};
use tokio::task::block_in_place;

use self::timeline::timeline;
use self::told::told;
use self::values::{Values, has_no_numbers, needs_login, parse_range, read_plot};
use super::acknowledging::{self, Submitted};
use super::incidents_view::incident_address;
use super::layout::{self, Tab, card, task_address};
use super::level_strip::{DAY, strip};
use super::rows::{headline, silence_address};
use super::text::{
    LINE, NAME, PARAGRAPH, address, badge, cut, exact_tag, literal, moment, pair, period, tag_pair,
};
use super::viewer::Viewer;
use super::{PageResult, form, inspect_task};
use crate::api::request::Params;
use crate::api::{AppState, alerts, incident};

/// Tags, handlers, and deliveries per event, that are shown.
const MAX_ITEMS: usize = 20;

pub(super) async fn show(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    let range = parse_range(params.get("range"))?;
    let story = incident::find(&app, params.get("id"), &params).await?;
    let task = app.tasks.task(&story.alert.origin.task).map(|(task, _)| task);
    let task = task.as_ref();
    let needs_login = needs_login(&app, &viewer.caller);
    let plotted = task.filter(|_| !needs_login);
    let (inspection, plot) =
        tokio::join!(inspect(&app, &story), read_plot(&app, &story, plotted, range));
    let shows_script = viewer.caller.has(Needs::Api);
    let modified = task.map(|task| task.modified);
    let has_no_numbers = !story.is_firing
        && task.is_some_and(|task| block_in_place(|| has_no_numbers(&app, &story, task)));
    let values = Values {
        story: &story,
        plot,
        range,
        inspection: &inspection,
        modified,
        has_no_numbers,
        shows_script,
        needs_login,
    };
    let range_address = |range: &str| {
        let incident = ["topic", "id", "rule", "at"].map(|name| (name, params.get(name)));
        address("alert", incident.into_iter().chain([("range", range)]))
    };
    let is_received = story.alert.origin.source.is_received();
    let content = block_in_place(|| {
        html! {
            (heading(&app, &story, task.is_some() || is_received, &viewer))
            @if let Some(since) = story.present.stale_since.filter(|_| story.is_firing) {
                p #stale .notice .warning { "This alert is stale: it hasn't arrived since " (moment(since)) "." }
            }
            @if let Some(since) = inspection.no_data_since {
                p #no-data .notice .warning { "No data since " (moment(since)) ", so this alert cannot recover." }
            }
            div #columns .columns {
                div {
                    (card("Notifications", &told(&story)))
                    @if !is_received { (values.card(range_address)) }
                    (card("Timeline", &timeline(&story, shows_script)))
                }
                div {
                    @if let Some(levels) = last_day(&story, task) { (card("Last 24 hours", &strip(&levels, story.now))) }
                    (card("About", &about(&story, !values.is_deadman())))
                    @if story.is_firing && viewer.may(Needs::Api) { (card("End this alert", &end_form(&story.alert, &viewer))) }
                    @else if story.is_firing { p { (viewer.login_link(Needs::Api, "end this alert")) } }
                }
            }
        }
    });
    layout::page(&app, &viewer, Tab::Incidents, &headline(&story.alert), content).await
}

/// `POST /ui/end-alert`
pub(super) async fn end(
    app: AppState,
    viewer: Viewer,
    body: form::Submission,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &viewer.caller, &body).await?;
    let [topic, id, rule] = ["topic", "id", "rule"].map(|name| fields.get(name));
    alerts::end_one(&app, &viewer.caller, topic.into(), id.into(), Some(rule)).await?;
    Ok(Redirect::to("alerts"))
}

/// `POST /ui/acknowledge`
pub(super) async fn acknowledge(
    app: AppState,
    viewer: Viewer,
    body: form::Submission,
) -> PageResult {
    let fields = form::read(&app, &viewer.caller, &body).await?;
    let name = ["topic", "id", "rule"].map(|name| (name, fields.get(name)));
    let snapshot = AlertSnapshot::take(&app).await?;
    let is_meant = |alert: &CurrentAlert| {
        [&*alert.topic, &*alert.id, &*alert.rule] == name.map(|(_, value)| value)
    };
    let selected = block_in_place(|| snapshot.matching(is_meant));
    let back = address("alert", name);
    let form = Submitted { viewer: &viewer, fields: &fields, action: "acknowledge", back };
    acknowledging::submit(&app, form, &snapshot, &selected).await
}

/// A task knows only about the alerts that are firing or inhibited.
async fn inspect(app: &App, story: &Story) -> TaskInspection {
    if !story.is_ongoing() {
        return TaskInspection::default();
    }
    let CurrentAlert { origin, id, .. } = &story.alert;
    let alert = Some((origin.source.node().into(), id.clone()));
    inspect_task(app, InspectionRequest { task: origin.task.to_string(), memory: false, alert })
        .await
}

/// The alert's changes of level, for the strip of the last day. `None` for an earlier incident.
fn last_day(story: &Story, task: Option<&TaskDefinition>) -> Option<Vec<(Time, Level)>> {
    if story.end().is_some_and(|end| story.now.since(end) > DAY) {
        return None;
    }
    let mut changes = story.levels();
    changes.extend(story.others.iter().flat_map(notify::Incident::levels));
    changes.sort_by_key(|(time, _)| *time);
    // An alert is OK until it first fires, as far as its rule and the history reach back.
    if let (Some(complete_since), Some(task)) = (story.complete_since, task)
        && let Some(&(first, level)) = changes.first()
        && level != Level::Ok
    {
        let known_since = complete_since.max(task.created);
        if known_since < first {
            changes.insert(0, (known_since, Level::Ok));
        }
    }
    changes.dedup_by_key(|(_, level)| *level);
    Some(changes)
}

fn heading(app: &App, story: &Story, offers_explain: bool, viewer: &Viewer) -> Html {
    let Story { alert, now, is_firing, .. } = story;
    let active = story.present.silences.iter().filter(|silence| silence.is_active(*now));
    let silence = active
        .filter(|silence| *is_firing && silence.selector.matcher()(alert))
        .max_by_key(|silence| silence.end);
    let annotations = &alert.origin.annotations;
    let configured = || app.config.http.alert_link.as_ref().map(|link| link.render(alert));
    let link = annotations.link("dashboard").map(Ok).or_else(configured);
    let latest = story.others.last().filter(|other| other.start > story.incident.start);

    html! {
        div #heading .heading {
            div { p { (state(story)) } h1 { (headline(alert)) } }
            div .buttons {
                @if let Some(runbook) = annotations.link("runbook") {
                    a #runbook .button href=(runbook) rel="noreferrer" { "Runbook" }
                }
                @if let Some(Ok(link)) = &link {
                    a #dashboard .button href=(cut(link, 4 * PARAGRAPH)) rel="noreferrer" { "Dashboard" }
                }
                @if let Some(source) = annotations.link(alert::GENERATOR_URL) {
                    a #source .button href=(source) rel="noreferrer" { "Source" }
                }
                @if offers_explain { a #why .button href=(explain_address(story)) { "Explain" } }
                @if viewer.may(Needs::Silence) {
                    @if silence.is_none() {
                        a #silence .button .primary[*is_firing] href=(silence_address(alert)) { "Silence" }
                    }
                    @if *is_firing { (acknowledge_form(alert, story.acknowledgement().is_some(), viewer)) }
                } @else if *is_firing {
                    (viewer.login_link(Needs::Silence, "acknowledge"))
                }
            }
        }
        @if let Some(latest) = latest {
            p #again .notice .warning {
                "This alert " a href=(incident_address(&alert.topic, latest)) { "fired again" }
                " at " (moment(latest.start)) "."
            }
        }
        @if let Some(Err(error)) = &link {
            p #link-error .notice .warning { "Fix [http] alert-link: " (cut(error, LINE)) }
        }
        @if *is_firing && app.tasks.is_disabled(&alert.origin.task) {
            p #disabled .notice .warning { "This alert cannot recover because its task is disabled." }
        }
        @if let Some(Acknowledgement { author, at, comment, .. }) = story.acknowledgement() {
            p #acknowledged .notice {
                "Acknowledged by " (cut(author, NAME)) " at " (moment(*at))
                @if !comment.is_empty() { ": " (comment) }
            }
        }
        @if let (true, Some(cause)) = (*is_firing, &story.present.inhibited_by) {
            p #inhibited .notice { a href="silences#inhibitions" { "Inhibited" } " by " (cut(cause, LINE)) }
        }
        @if let Some(silence) = silence {
            p #silenced .notice {
                a href="silences" { "Silenced" } " until " (moment(silence.active_until(*now).unwrap_or(silence.end)))
                @if !silence.author.is_empty() { " by " (silence.author) }
                @if !silence.comment.is_empty() { ": " (silence.comment) }
            }
        }
    }
}

/// The level, and for how long the incident has lasted.
fn state(Story { alert, incident, now, is_firing, is_inhibited, .. }: &Story) -> Html {
    let age = period(now.since(alert.since));
    html! {
        @if *is_firing {
            (badge(alert.level)) " "
            @if alert.is_recovering { span #recovering .badge { "recovering" } " " }
            span .meta {
                @if alert.level_since > alert.since { "for " (period(now.since(alert.level_since))) ", firing " }
                "for " (age) ", since " (moment(alert.since))
            }
        } @else if *is_inhibited {
            (badge(incident.last().level)) " " span .badge { "INHIBITED" } " "
            span .meta { "for " (age) ", since " (moment(alert.since)) }
        } @else if let Some(end) = incident.end() {
            @if incident.last().was_ended() { span .badge { "ENDED" } } @else { span .badge .ok { "RECOVERED" } }
            " "
            span .meta {
                (period(now.since(end))) " ago. "
                @if end > incident.start { "Lasted " (period(end.since(incident.start))) ", starting " (moment(incident.start)) }
            }
        } @else {
            span .badge { "ENDED" } " "
            span .meta { "without recovering. Started " (moment(incident.start)) }
        }
    }
}

/// Asks why the alert has reached its highest level.
fn explain_address(story: &Story) -> String {
    let AlertRecord { task, id, time, .. } = story.incident.peak();
    address("explain", [("task", &**task), ("alert", id), ("at", &time.to_string())])
}

fn acknowledge_form(alert: &CurrentAlert, is_acknowledged: bool, viewer: &Viewer) -> Html {
    html! {
        form #acknowledge method="post" action="acknowledge" {
            (alert_fields(alert, viewer))
            @if is_acknowledged {
                button .button name="change" value="unacknowledge" { "Unacknowledge" }
            } @else {
                (form::comment_field("comment"))
                button .button { "Acknowledge" }
            }
        }
    }
}

fn end_form(alert: &CurrentAlert, viewer: &Viewer) -> Html {
    html! {
        form #end method="post" action="end-alert" {
            p .meta {
                "Handlers receive a recovery event. The alert fires again if its condition is still "
                "true for the next point. To retire a whole host, click its tag, and then End."
            }
            (alert_fields(alert, viewer))
            p { button .button { "End alert" } }
        }
    }
}

fn alert_fields(alert: &CurrentAlert, viewer: &Viewer) -> Html {
    html! {
        (viewer.token_field())
        input type="hidden" name="topic" value=(alert.topic);
        input type="hidden" name="id" value=(alert.id);
        input type="hidden" name="rule" value=(alert.rule);
    }
}

fn about(story: &Story, shows_fields: bool) -> Html {
    let Story { alert, incident, is_firing, .. } = story;
    let origin = &alert.origin;
    // The details and the annotations are those of the alert's last event.
    let details = if *is_firing {
        plain_details(&cut(&story.present.details, PARAGRAPH))
    } else {
        String::new()
    };
    let (label, event) = if *is_firing {
        ("Latest fields", incident.records().iter().rfind(|record| !record.fields.is_empty()))
    } else {
        ("Fields at peak level", Some(incident.peak()))
    };
    let tags = origin.alert_tags().to_tags();
    let with_tag = |name: &str, value: &str| {
        address("alerts", [("tag", &*exact_tag(name, value).to_string())])
    };

    html! {
        dl {
            @if alert.message.chars().nth(LINE).is_some() { dt { "Message" } dd .text { (cut(&alert.message, PARAGRAPH)) } }
            @if !details.is_empty() { dt { "Details" } dd .text { (details) } }
            @if *is_firing || origin.source.is_received() {
                @for (name, text) in origin.annotations.notes() { dt { (cut(name, NAME)) } dd .text { (text) } }
            }
            @if !tags.is_empty() {
                dt { "Tags" }
                dd .tags {
                    @for (name, value) in tags.iter().take(MAX_ITEMS) {
                        a .tag href=(with_tag(name, value)) { (tag_pair(name, value)) } " "
                    }
                }
            }
            @if let Some(event) = event.filter(|event| shows_fields && !event.fields.is_empty()) {
                dt { (label) }
                dd .tags {
                    @for (name, value) in event.fields.iter().take(MAX_ITEMS) {
                        span .tag { (pair(name, &value.to_string())) } " "
                    }
                }
            }
            @if !origin.task.is_empty() {
                dt { "Task" } dd { a href=(task_address(&origin.task)) { (cut(&origin.task, LINE)) } }
            }
            @if !AnonymousTopic::is(&alert.topic) { dt { "Topic" } dd { (cut(&alert.topic, LINE)) } }
            dt { "Alert ID" }
            dd {
                code { (cut(&alert.id, LINE)) } " · "
                a href=(address("incidents", [("since", "30d"), ("alert", &literal(&alert.id))])) { "view incidents" }
            }
        }
    }
}

/// The text of details, without their HTML tags. Empty for the default, which repeats the event as
/// JSON.
fn plain_details(html: &str) -> String {
    const INLINE: [&str; 8] = ["a", "b", "code", "em", "font", "i", "span", "strong"];
    if html.starts_with("{&#34;Name&#34;:") {
        return String::new();
    }
    let mut parts = html.split('<');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for (tag, after) in parts.filter_map(|part| part.split_once('>')) {
        let name = tag.trim_start_matches('/').split([' ', '/']).next().unwrap_or_default();
        text.push_str(if INLINE.contains(&name) { "" } else { "\n" });
        text.push_str(after);
    }
    let entities = [
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&#34;", "\""),
        ("&#39;", "'"),
        ("&#43;", "+"),
        ("&amp;", "&"),
    ];
    let text = entities.iter().fold(text, |text, (entity, plain)| text.replace(entity, plain));
    text.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_lose_their_tags() {
        for (html, text) in [
            ("plain", "plain"),
            ("<h1>CPU</h1>5 &lt; 7 &amp;lt; <br", "CPU\n5 < 7 &lt;"),
            ("a <b class='x'>b</b>, c", "a b, c"),
            ("{&#34;Name&#34;:&#34;cpu&#34;}", ""),
        ] {
            assert_eq!(plain_details(html), text, "{html}");
        }
    }
}
