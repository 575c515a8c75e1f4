//! `/ui/handlers`: the topic handlers with their destinations and last results, and a button that
//! sends a test.

mod destination;

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{HandlerName, HandlerSpec};
use app::status::history;
use axum::Extension;
use maud::{Html, html};
use member::Member;
use notify::{AlertRecord, DeliveryRecord, DeliveryState, HistoryQuery};
use platform::access::auth::permissions::Caller;
use platform::system::clock;
use receiver::Sections;

use self::destination::destination;
use super::deliveries::delivery;
use super::layout::{self, Tab, first_row, paged};
use super::level_strip::DAY;
use super::text::{LINE, NAME, PARAGRAPH, cut, element_id};
use super::{PageResult, form};
use crate::api::request::Params;
use crate::api::{AppState, handler_tests};

/// The last results are taken from this many of the newest alerts.
const MAX_ALERTS: usize = 1_000;

pub(super) async fn show(app: AppState, caller: Extension<Caller>, params: Params) -> PageResult {
    let token = form::token_field(&app, &caller).await?;
    let handlers = app.member.look(Member::topic_handlers).await?;
    let now = clock::now();
    let query = HistoryQuery {
        since: now.minus(DAY),
        until: now,
        limit: MAX_ALERTS,
        ..HistoryQuery::default()
    };
    let history = history::read(&app, query).await?;
    let results = last_results(&history.history);
    let sections = app.services.sections();
    let from = first_row(&params, handlers.len());
    let content = html! {
        h1 { "Handlers" }
        @if handlers.is_empty() {
            p .card .empty {
                "No topic handlers yet. A handler sends a topic's alerts to a receiver. Create one with "
                code { "kapacitor apply" } "."
            }
        } @else {
            @let rows = handlers[from..].iter().map(|spec| row(spec, &sections, results.get(&spec.name()).copied(), &token));
            (paged(rows, from, handlers.len(), "handlers"))
        }
    };
    layout::page(&app, Tab::Handlers, "Handlers", content).await
}

/// `POST /ui/test-handler`
pub(super) async fn test(
    app: AppState,
    caller: Extension<Caller>,
    body: form::Submission,
) -> PageResult {
    let fields = form::read(&app, &caller, &body).await?;
    let name = HandlerName { topic: fields.get("topic").into(), handler: fields.get("id").into() };
    let failure = handler_tests::send(&app, &caller, name.clone()).await?;
    let content = html! {
        h1 { "Handler test: " (cut(&name.to_string(), LINE)) }
        @if let Some(why) = failure {
            p #result .notice .critical .sentence { "The test failed: " (cut(&why, PARAGRAPH)) }
        } @else {
            p #result .notice {
                "The receiver accepted a CRITICAL test alert and its recovery."
            }
        }
        p { a href="handlers" { "Back to handlers" } }
    };
    Ok(layout::result("Handler test", &content))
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
fn row(
    spec: &Arc<HandlerSpec>,
    sections: &Sections,
    last: Option<(&AlertRecord, &DeliveryRecord)>,
    token: &Html,
) -> Html {
    let name = spec.name().to_string();
    let destination = destination(spec, sections).join(", ");
    let sends = receiver::KINDS
        .iter()
        .any(|kind| kind.name == spec.kind && matches!(kind.work, receiver::Work::Send(_)));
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
                    @if let Some((alert, record)) = last {
                        ul .meta { (delivery(&DeliveryRecord { handler: alert.id.clone(), ..record.clone() })) }
                    } @else {
                        span .meta { "nothing sent recently" }
                    }
                }
            }
            @if sends {
                form .action method="post" action="test-handler" {
                    (token)
                    input type="hidden" name="topic" value=(spec.topic);
                    input type="hidden" name="id" value=(spec.id);
                    button .button aria-label={ "Send a test alert to " (cut(&name, LINE)) } { "Test" }
                }
            }
        }
    }
}
