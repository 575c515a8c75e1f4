//! Who was notified of an incident: one line for each handler that has had anything to do with it.

use std::collections::BTreeMap;

use alert::Level;
use app::status::incidents::story::Story;
use app::status::incidents::timeline::{is_unmatched, unsent};
use maud::{Html, html};
use notify::{DeliveryRecord, DeliveryState};

use super::MAX_ITEMS;
use crate::ui::sentences;
use crate::ui::text::{NAME, cut, moment};

pub(super) fn told(story: &Story) -> Html {
    let outcomes = outcomes(story);
    let is_told = outcomes.iter().any(|outcome| outcome.state == DeliveryState::Sent);
    let unknown =
        |open: &DeliveryRecord| open.state == DeliveryState::Done || !story.may_wait(open);
    let is_unknown = !story.unanswered.is_empty() || story.incident.open_deliveries().any(unknown);
    let mut deliveries = story.incident.records().iter().flat_map(|record| &record.deliveries);
    html! {
        @if !story.unanswered.is_empty() {
            p #unanswered .notice .warning {
                "No response from " (story.unanswered.join(", ")) ": some deliveries may be missing."
            }
        }
        ul #told {
            @if story.incident.records().iter().all(|record| record.deliveries.is_empty()) {
                li .meta { "This incident isn't in the alert history." }
            } @else if !is_told && is_unknown {
                li .dot .warning { "It's " b { "unknown" } " whether anyone was notified." }
            } @else if deliveries.all(is_unmatched) {
                li .dot .warning { b { "No handler" } " matched this alert, so nobody was notified." }
            } @else if !is_told {
                li .dot .warning { b { "Nobody" } @if story.is_ongoing() { " has been notified." } @else { " was notified." } }
            }
            @for outcome in outcomes.iter().take(MAX_ITEMS) {
                @if outcome.state == DeliveryState::Sent {
                    li .dot .ok { b { (cut(&outcome.handler, NAME)) } " at " (moment(outcome.at)) }
                } @else {
                    (sentences::outcome(&unsent(story, outcome)))
                }
            }
            @for (handler, reason) in story.present.waiting.iter().take(MAX_ITEMS) {
                li .dot { b { (cut(handler, NAME)) } " is waiting: " (reason) }
            }
        }
    }
}

/// For each handler: its first message, or else why it has sent none. Messages come first.
fn outcomes(story: &Story) -> Vec<&DeliveryRecord> {
    let mut by_handler = BTreeMap::<_, &DeliveryRecord>::new();
    for record in story.incident.records().iter().filter(|record| record.level != Level::Ok) {
        let current = record.deliveries.iter().filter(|new| !story.is_outdated(record, new));
        for new in current.filter(|new| is_of_interest(new)) {
            let known = by_handler.entry((&new.topic, &new.handler)).or_insert(new);
            if known.state != DeliveryState::Sent {
                *known = new;
            }
        }
    }
    let mut outcomes: Vec<_> = by_handler.into_values().collect();
    outcomes.sort_by_key(|outcome| (outcome.state != DeliveryState::Sent, outcome.at));
    // A topic without handlers matters only if no other topic has one.
    if outcomes.iter().any(|outcome| outcome.state != DeliveryState::Unhandled) {
        outcomes.retain(|outcome| outcome.state != DeliveryState::Unhandled);
    }
    outcomes
}

/// False for the handlers of other teams, and for events that only repeat a level.
fn is_of_interest(delivery: &DeliveryRecord) -> bool {
    match delivery.state {
        DeliveryState::Published => false,
        DeliveryState::Filtered | DeliveryState::Unchanged => !delivery.reason.is_empty(),
        _ => true,
    }
}
