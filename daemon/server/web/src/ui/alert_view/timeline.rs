//! The timeline of an incident: levels, messages, silences, acknowledgements and edits of the rule.

use std::collections::{BTreeMap, BTreeSet};

use alert::{CurrentAlert, Level};
use maud::{Html, html};
use model::Time;
use notify::{
    Acknowledgement, Activity, AlertRecord, DeliveryRecord, DeliveryState, EditVerb, RuleEdit,
    Silence,
};

use super::story::Story;
use super::{MAX_ITEMS, told};
use crate::ui::deliveries::delivery;
use crate::ui::incidents_view::message_address;
use crate::ui::level_strip::DAY;
use crate::ui::text::{
    LINE, NAME, badge, count, cut, level_word, moment, time_of_day, weekday_and_time,
};

/// A longer timeline shows its first and its last entries.
const MAX_ENTRIES: usize = 40;

struct Entry {
    at: Time,
    /// The CSS class of its mark.
    tone: &'static str,
    content: Html,
}

/// `shows_script` is true for a reader who may see what an edit has changed.
pub(super) fn timeline(story: &Story, shows_script: bool) -> Html {
    let mut entries = levels(story);
    entries.extend(messages(story));
    entries.extend(reminders(story));
    entries.extend(acknowledgements(story));
    entries.extend(silences(story));
    entries.extend(edits(story, shows_script));
    entries.sort_by_key(|entry| entry.at);
    // Several members record the same activity.
    let mut seen = BTreeSet::new();
    entries.retain(|entry| seen.insert((entry.at, entry.content.clone().into_string())));

    let omitted = entries.len().saturating_sub(MAX_ENTRIES);
    let is_long = story.until().since(story.incident.start) > DAY;
    let time = if is_long { weekday_and_time } else { time_of_day };
    let item =
        |entry: &Entry| html! { li .(entry.tone) { (time(entry.at)) div { (entry.content) } } };
    let (first, last) = entries.split_at(entries.len().min(MAX_ENTRIES / 2));
    html! {
        ol #events {
            @for entry in first { (item(entry)) }
            @if omitted > 0 {
                li { span {} p .meta { (omitted) " more. " code { "kapacitor history" } " lists all events." } }
            }
            @for entry in &last[omitted..] { (item(entry)) }
        }
    }
}

/// True if the delivery has an entry of its own, at its own time.
fn is_attempt(delivery: &DeliveryRecord) -> bool {
    use DeliveryState::{Done, Failing, GivenUp, Refused, Sent};
    matches!(delivery.state, Sent | Done | Failing | Refused | GivenUp)
}

fn levels(story: &Story) -> Vec<Entry> {
    let entry = |record: &AlertRecord| {
        let unsent = record.deliveries.iter().filter(|outcome| !is_attempt(outcome));
        let unsent = unsent.filter(|outcome| !told::is_unmatched(outcome));
        let unsent = unsent.filter(|outcome| !story.is_outdated(record, outcome));
        let content = html! {
            p { (badge(record.level)) " " (cut(&record.message, LINE)) }
            ul .meta { @for outcome in unsent.take(MAX_ITEMS) { (told::unsent(story, outcome)) } }
        };
        Entry { at: record.time, tone: level_word(record.level), content }
    };
    let mut entries: Vec<_> = story.incident.changes().map(entry).collect();
    if story.incident.start < story.incident.first().time {
        let content = html! { "The incident started. This event isn't in the alert history." };
        entries.push(Entry { at: story.incident.start, tone: "", content });
    }
    entries
}

fn messages(story: &Story) -> impl Iterator<Item = Entry> {
    let entry = |record: &AlertRecord, attempt: &DeliveryRecord| {
        let DeliveryRecord { topic, handler, at, member, attempts, .. } = attempt;
        let content = html! {
            @if attempt.state == DeliveryState::Sent {
                p {
                    b { (cut(handler, NAME)) } " sent " (record.level.name())
                    @if let Some(group) = &attempt.group {
                        " in " a href=(message_address(topic, group, *at)) title=(cut(group, LINE)) { "a grouped notification" }
                    }
                    @if *attempts > 1 { ", after " (attempts) " attempts" }
                    " " span .meta { "by " (member) }
                }
            } @else {
                ul { (delivery(attempt)) }
            }
        };
        // The clock of the data may be ahead.
        Entry { at: record.time.max(*at), tone: "", content }
    };
    story.incident.records().iter().flat_map(move |record| {
        let attempts = record.deliveries.iter().filter(|delivery| is_attempt(delivery));
        attempts.take(MAX_ITEMS).map(move |attempt| entry(record, attempt))
    })
}

/// One entry for all reminders of each handler, at the time of the first.
fn reminders(story: &Story) -> Vec<Entry> {
    let mut times = BTreeMap::<_, BTreeSet<Time>>::new();
    for activity in &story.activities {
        let Activity::Reminder { topic, handler, at, .. } = activity else { continue };
        // A group may have had reminders before this alert was in its messages.
        let mut earlier = story.incident.sent().filter(|(_, sent)| sent.at < *at);
        if earlier.any(|(_, sent)| sent.topic == *topic && sent.handler == *handler) {
            times.entry((topic, handler)).or_default().insert(*at);
        }
    }
    let entry = |((_, handler), times): ((_, &model::Str), BTreeSet<Time>)| {
        let content = html! {
            b { (cut(handler, NAME)) } " sent " (count(times.len(), "reminder"))
            @if times.len() > 1 { ", most recently at " (moment(*times.last()?)) }
        };
        Some(Entry { at: *times.first()?, tone: "", content })
    };
    times.into_iter().filter_map(entry).collect()
}

fn acknowledgements(story: &Story) -> Vec<Entry> {
    let mut all = BTreeMap::<Time, (&Acknowledgement, Option<Time>)>::new();
    for activity in &story.activities {
        let Activity::Acknowledgement { acknowledgement, removed } = activity else { continue };
        let (_, first) = all.entry(acknowledgement.at).or_insert((acknowledgement, Some(*removed)));
        *first = (*first).min(Some(*removed));
    }
    let events = story.activity_query().events;
    if let Some(present) = &story.present.acknowledgement
        && events.contains(&present.event_time)
    {
        all.insert(present.at, (present, None));
    }

    let mut entries = Vec::new();
    for (acknowledgement, removed) in all.values() {
        let Acknowledgement { at, level, author, comment, .. } = acknowledgement;
        let content = html! { "Acknowledged" (by(author, comment)) };
        entries.push(Entry { at: *at, tone: "", content });

        // An acknowledgement is also removed when the alert gets worse or ends, and when someone
        // else takes it.
        let Some(removed) = *removed else { continue };
        let mut since = story.incident.changes().filter(|change| change.raised > *at);
        let is_void = since.any(|change| change.level > *level && change.raised <= removed);
        let is_replaced = all.keys().any(|other| at < other && *other <= removed);
        if !is_void && !is_replaced && removed < story.until() {
            let content = html! { "The acknowledgement was removed" };
            entries.push(Entry { at: removed, tone: "", content });
        }
    }
    entries
}

fn silences(story: &Story) -> Vec<Entry> {
    let recorded = story.activities.iter().filter_map(|activity| match activity {
        Activity::Silence(silence) => Some(silence),
        _ => None,
    });
    let all = recorded.chain(&story.present.silences);
    let by_id: BTreeMap<_, _> = all.map(|silence| (&silence.id, silence)).collect();

    let mut entries = Vec::new();
    for silence in by_id.into_values() {
        let Some((from, to)) = first_period(story, silence) else { continue };
        let content =
            html! { "Silenced until " (moment(to)) (by(&silence.author, &silence.comment)) };
        entries.push(Entry { at: from, tone: "", content });
        if to < story.until() {
            entries.push(Entry { at: to, tone: "", content: html! { "The silence ended" } });
        }
    }
    entries
}

/// When a silence has first applied to the incident, and until when.
fn first_period(story: &Story, silence: &Silence) -> Option<(Time, Time)> {
    let mut matches = silence.selector.matcher();
    let levels = story.levels();
    levels.iter().enumerate().find_map(|(index, (since, level))| {
        let until = match levels.get(index + 1) {
            Some((next, next_level)) if *next_level != Level::Ok => *next,
            _ => story.until(),
        };
        let from = silence.begin.max(*since);
        let alert = CurrentAlert { level: *level, ..story.alert.clone() };
        if *level == Level::Ok || from > until || !matches(&alert) {
            return None;
        }
        Some((from, silence.active_until(from)?))
    })
}

fn edits(story: &Story, shows_script: bool) -> impl Iterator<Item = Entry> {
    story.activities.iter().filter_map(move |activity| {
        let Activity::Edit(RuleEdit { at, author, verb, changes, .. }) = activity else {
            return None;
        };
        let verb = match verb {
            EditVerb::Edited => "edited",
            EditVerb::Enabled => "enabled",
            EditVerb::Disabled => "disabled",
        };
        let changes = if shows_script { changes.join(", ") } else { String::new() };
        Some(Entry {
            at: *at,
            tone: "",
            content: html! { "The rule was " (verb) (by(author, &changes)) },
        })
    })
}

/// ` by ann: a comment`
fn by(author: &str, comment: &str) -> Html {
    html! {
        @if !author.is_empty() { " by " b { (cut(author, NAME)) } }
        @if !comment.is_empty() { ": " (cut(comment, LINE)) }
    }
}
