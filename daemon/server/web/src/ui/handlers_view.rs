//! `/ui/handlers`: the topic handlers with their destinations and last results, and a button that
//! sends a test.

mod destination;

use std::collections::BTreeMap;

use alert::{HandlerName, HandlerSpec};
use app::handler_tests::{self, HandlerTest, TestResult};
use app::status::history;
use app::status::incidents::wording::Outcome;
use axum::response::Redirect;
use maud::{Html, html};
use member::Member;
use notify::{AlertRecord, DeliveryRecord, DeliveryState, HistoryQuery};
use platform::access::auth::permissions::Needs;
use platform::system::clock;
use receiver::Sections;

use self::destination::destination;
use super::layout::{self, Tab, first_row, paged};
use super::level_strip::DAY;
use super::text::{LINE, NAME, PARAGRAPH, address, cut, element_id, moment};
use super::viewer::Viewer;
use super::{PageResult, form, sentences};
use crate::api::request::Params;
use crate::api::{self, AppState};

/// The last results are taken from this many of the newest alerts.
const MAX_ALERTS: usize = 1_000;

pub(super) async fn show(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    let handlers = app.member.look(Member::topic_handlers).await?;
    let now = clock::now();
    let query = HistoryQuery {
        since: now.minus(DAY),
        until: now,
        limit: MAX_ALERTS,
        ..HistoryQuery::default()
    };
    let (history, tests) = tokio::join!(history::read(&app, query), handler_tests::read(&app));
    let history = history?;
    let results = last_results(&history.history);
    let sections = app.services.sections();
    let from = first_row(&params, handlers.len());
    let rows = handlers[from..].iter().map(|spec| {
        let last_test = tests.iter().rfind(|test| test.is_of(spec));
        let results = results_of(results.get(&spec.name()).copied(), last_test);
        row(spec, &sections, &results, &test_button(spec, from, &viewer))
    });
    let content = html! {
        div .heading {
            h1 { "Handlers" }
            @if !handlers.is_empty() { (viewer.login_link(Needs::Api, "send a test")) }
        }
        @if handlers.is_empty() {
            p .card .empty {
                "No topic handlers yet. A handler sends a topic's alerts to a receiver. Create one with "
                code { "kapacitor apply" } "."
            }
        } @else {
            (paged(rows, from, handlers.len(), "handlers"))
        }
    };
    layout::page(&app, &viewer, Tab::Handlers, "Handlers", content).await
}

/// `POST /ui/test-handler`: returns to the handler's row, which shows the result.
pub(super) async fn test(
    app: AppState,
    viewer: Viewer,
    body: form::Submission,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &viewer.caller, &body).await?;
    let name = HandlerName { topic: fields.get("topic").into(), handler: fields.get("id").into() };
    let row = element_id(&name.to_string());
    api::handler_tests::send(&app, &viewer.caller, name, body.id(0)).await?;
    Ok(Redirect::to(&format!("{}#{row}", address("handlers", [("from", fields.get("from"))]))))
}

/// The last time that each handler has tried to send, and the alert.
fn last_results(alerts: &[AlertRecord]) -> BTreeMap<HandlerName, (&AlertRecord, &DeliveryRecord)> {
    use DeliveryState::{Failing, GivenUp, Published, Refused, Sent};
    let all =
        alerts.iter().flat_map(|alert| alert.deliveries.iter().map(move |record| (alert, record)));
    let mut tried: Vec<_> = all
        .filter(|(_, record)| {
            matches!(record.state, Failing | GivenUp | Published | Refused | Sent)
        })
        .collect();
    tried.sort_by_key(|(_, record)| record.at);
    let name = |record: &DeliveryRecord| HandlerName {
        topic: record.topic.clone(),
        handler: record.handler.clone(),
    };
    tried.into_iter().map(|(alert, record)| (name(record), (alert, record))).collect()
}

/// Of the options, only the destination is shown: the others may hold the keys of receivers.
fn row(spec: &HandlerSpec, sections: &Sections, results: &Html, action: &Html) -> Html {
    let name = spec.name().to_string();
    let destination = destination(spec, sections).join(", ");
    html! {
        li .row id=(element_id(&name)) {
            div .line {
                span .state { span .badge { (cut(&spec.kind, NAME)) } }
                div .what {
                    span .title {
                        (cut(&name, LINE))
                        @if !destination.is_empty() { span .key { " to " } span .destination { (cut(&destination, LINE)) } }
                    }
                    span .meta {
                        @if spec.matching.is_empty() { span { "all alerts" } } @else { code { (cut(&spec.matching.to_string(), LINE)) } } " "
                        @for (option, value) in spec.notify.iter().flatten() {
                            @let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                            span .tag { span .key { (cut(option, NAME)) ": " } (cut(&value, LINE)) } " "
                        }
                    }
                    (results)
                }
            }
            (action)
        }
    }
}

fn results_of(sent: Option<(&AlertRecord, &DeliveryRecord)>, test: Option<&HandlerTest>) -> Html {
    html! {
        @if let Some((alert, record)) = sent {
            @let record = DeliveryRecord { handler: alert.id.clone(), ..record.clone() };
            ul .meta { (sentences::outcome(&Outcome::from_delivery(&record))) }
        } @else {
            span .meta { "no alerts sent recently" }
        }
        @if let Some(HandlerTest { at, author, result, .. }) = test {
            @let (tone, text) = match result {
                TestResult::Running => ("", "still running".to_owned()),
                TestResult::Passed => ("ok", "the receiver accepted a CRITICAL alert and its recovery".to_owned()),
                TestResult::Failed(why) => ("critical", format!("failed: {}", cut(why, PARAGRAPH))),
            };
            ul .meta .test { li .dot .(tone) { b { "Test" } " by " (cut(author, NAME)) " at " (moment(*at)) ": " (text) } }
        }
    }
}

/// `from` is the first row of the page.
fn test_button(spec: &HandlerSpec, from: usize, viewer: &Viewer) -> Html {
    let sends = receiver::KINDS
        .iter()
        .any(|kind| kind.name == spec.kind && matches!(kind.work, receiver::Work::Send(_)));
    html! {
        @if sends && viewer.may(Needs::Api) {
            form .action method="post" action="test-handler" {
                (viewer.token_field())
                input type="hidden" name="topic" value=(spec.topic);
                input type="hidden" name="id" value=(spec.id);
                @if from > 0 { input type="hidden" name="from" value=(from); }
                button .button aria-label={ "Send a test alert to " (cut(&spec.name().to_string(), LINE)) } { "Test" }
            }
        }
    }
}
