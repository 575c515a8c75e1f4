//! What became of an alert at one handler, in words.

use maud::{Html, html};
use notify::{DeliveryRecord, DeliveryState};

use super::text::{LINE, NAME, cut, time_of_day};

/// An item of a list, with a dot in the colour of the outcome.
pub(super) fn delivery(record: &DeliveryRecord) -> Html {
    let DeliveryRecord { topic, handler, state, at, member, attempts, reason, .. } = record;
    let at = time_of_day(*at);
    let (tone, outcome) = match state {
        DeliveryState::Sent => ("ok", html! { "sent at " (at) " by " (member) }),
        DeliveryState::Done => {
            ("", html! { "handled at " (at) " by another member, result unknown" })
        }
        DeliveryState::Waiting if !reason.is_empty() => ("", html! { "waiting" }),
        DeliveryState::Waiting => ("warning", html! { "waiting to be sent" }),
        DeliveryState::Failing => ("critical", html! { "failing since " (at) ", still retrying" }),
        DeliveryState::Refused => ("critical", html! { "rejected by the receiver at " (at) }),
        DeliveryState::GivenUp => ("critical", html! { "gave up at " (at) }),
        DeliveryState::Silenced => ("", html! { "not sent: silenced" }),
        DeliveryState::Filtered if record.is_withdrawn => ("", html! { "not sent" }),
        DeliveryState::Filtered => ("", html! { "not sent: the alert didn't match" }),
        DeliveryState::Inhibited => ("", html! { "not sent: inhibited by another alert" }),
        DeliveryState::Published => ("", html! { "published to topic" }),
        DeliveryState::Unchanged if !reason.is_empty() => ("", html! { "not sent" }),
        DeliveryState::Unchanged => ("", html! { "not sent: nothing has changed" }),
        DeliveryState::Unhandled => ("warning", html! { "not sent: the topic has no handler" }),
        DeliveryState::Unknown => ("", html! { "recorded at " (at) " by a newer version" }),
    };
    html! {
        li .dot .(tone) {
            @if handler.is_empty() { "Topic " b { (cut(topic, NAME)) } } @else { b { (cut(handler, NAME)) } }
            " " (outcome)
            @if *attempts > 1 { ", after " (attempts) " attempts" }
            @if !reason.is_empty() && *state != DeliveryState::Silenced { ": " (cut(reason, LINE)) }
        }
    }
}
