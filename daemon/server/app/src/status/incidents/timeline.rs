//! The timeline of an incident: levels, messages, silences, acknowledgements and edits of the rule.

use std::collections::{BTreeMap, BTreeSet};

use alert::{CurrentAlert, HandlerName, Level};
use client::incident::{EntryKind, IncidentReport, TimelineEntry};
use model::Time;
use notify::{
    Acknowledgement, Activity, AlertRecord, DeliveryRecord, DeliveryState, EditVerb, RuleEdit,
    Silence,
};

use super::story::Story;
use super::wording::{Outcome, Phrase, Sentence, Tone, in_seconds};

pub struct Entry {
    pub at: Time,
    pub kind: EntryKind,
    pub tone: Tone,
    pub sentence: Sentence,
    /// For a change of level: the handlers that have not sent it.
    pub unsent: Vec<Outcome>,
}

impl Entry {
    fn new(at: Time, kind: EntryKind, sentence: Sentence) -> Self {
        Self { at, kind, tone: Tone::Neutral, sentence, unsent: Vec::new() }
    }
}

/// Oldest first. `shows_script` is true for a reader who may see what an edit has changed.
pub fn entries(story: &Story, shows_script: bool) -> Vec<Entry> {
    let mut entries = levels(story);
    entries.extend(messages(story));
    entries.extend(reminders(story));
    entries.extend(acknowledgements(story));
    entries.extend(silences(story));
    entries.extend(edits(story, shows_script));
    entries.sort_by_key(|entry| entry.at);
    // Several members record the same activity.
    let mut seen = BTreeSet::new();
    entries.retain(|entry| seen.insert((entry.at, entry.sentence.to_string())));
    entries
}

/// The incident with its [`entries`], for the API.
pub fn report(story: &Story, shows_script: bool) -> IncidentReport {
    let describe = |entry: Entry| TimelineEntry {
        time: in_seconds(entry.at),
        kind: entry.kind,
        text: entry.sentence.to_string(),
        notes: entry.unsent.iter().map(|outcome| outcome.sentence.to_string()).collect(),
    };
    let peak = story.incident.peak();
    IncidentReport {
        id: peak.id.clone(),
        task: peak.task.clone(),
        topic: story.alert.topic.clone(),
        level: peak.level,
        message: peak.message.clone(),
        start: in_seconds(story.incident.start),
        end: story.end().map(in_seconds),
        timeline: entries(story, shows_script).into_iter().map(describe).collect(),
        unanswered: story.unanswered.clone(),
    }
}

/// True if the handler's `match` rejected the event. A `match` that failed has a reason instead.
pub fn is_unmatched(delivery: &DeliveryRecord) -> bool {
    delivery.state == DeliveryState::Filtered && delivery.reason.is_empty()
}

/// Describes a delivery that is not recorded as sent.
pub fn unsent(story: &Story, delivery: &DeliveryRecord) -> Outcome {
    if delivery.state != DeliveryState::Waiting || story.may_wait(delivery) {
        return Outcome::from_delivery(delivery);
    }
    let sentence = Sentence::about(&delivery.handler).text(" has no recorded delivery");
    Outcome { tone: Tone::Neutral, sentence }
}

/// True if the delivery has an entry of its own, at its own time.
fn is_attempt(delivery: &DeliveryRecord) -> bool {
    use DeliveryState::{Done, Failing, GivenUp, Refused, Sent};
    matches!(delivery.state, Sent | Done | Failing | Refused | GivenUp)
}

fn levels(story: &Story) -> Vec<Entry> {
    let entry = |record: &AlertRecord| {
        let deliveries = record.deliveries.iter().filter(|delivery| {
            !is_attempt(delivery) && !is_unmatched(delivery) && !story.is_outdated(record, delivery)
        });
        let level = Sentence::default().with(Phrase::Level(record.level));
        Entry {
            at: record.time,
            kind: EntryKind::Level,
            tone: Tone::Like(record.level),
            sentence: level.text(" ").text(&*record.message),
            unsent: deliveries.map(|delivery| unsent(story, delivery)).collect(),
        }
    };
    let mut entries: Vec<_> = story.incident.changes().map(entry).collect();
    if story.incident.start < story.incident.first().time {
        let text = "The incident started. This event isn't in the alert history.";
        entries.push(Entry::new(story.incident.start, EntryKind::Level, Sentence::new(text)));
    }
    entries
}

fn messages(story: &Story) -> impl Iterator<Item = Entry> {
    story.incident.records().iter().flat_map(move |record| {
        let attempts = record.deliveries.iter().filter(|delivery| is_attempt(delivery));
        attempts.map(move |attempt| message(story, record, attempt))
    })
}

fn message(story: &Story, record: &AlertRecord, attempt: &DeliveryRecord) -> Entry {
    let DeliveryRecord { topic, handler, at, member, attempts, group, .. } = attempt;
    // The clock of the data may be ahead.
    let entry = |sentence| Entry::new(record.time.max(*at), EntryKind::Notification, sentence);
    if attempt.state != DeliveryState::Sent {
        let Outcome { tone, sentence } = Outcome::from_delivery(attempt);
        return Entry { tone, ..entry(sentence) };
    }

    let level = record.level;
    let name = HandlerName { topic: topic.clone(), handler: handler.clone() };
    let action = if story.present.closings.contains(&(name, level)) {
        format!(" closed its incident (it doesn't match {level})")
    } else {
        format!(" sent {level}")
    };
    let mut sentence = Sentence::about(handler).text(action);
    if let Some(group) = group.clone() {
        let message = Phrase::GroupMessage { topic: topic.clone(), group, at: *at };
        sentence = sentence.text(" in ").with(message);
    }
    entry(sentence.after_attempts(*attempts).text(" ").with(Phrase::Aside(format!("by {member}"))))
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
        let handler = Sentence::about(handler);
        let sentence = match times.len() {
            1 => handler.text(" sent 1 reminder"),
            count => handler
                .text(format!(" sent {count} reminders, most recently at "))
                .with(Phrase::Moment(*times.last()?)),
        };
        Some(Entry::new(*times.first()?, EntryKind::Reminder, sentence))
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
        let sentence = Sentence::new("Acknowledged").by(author, comment);
        entries.push(Entry::new(*at, EntryKind::Acknowledgement, sentence));

        // An acknowledgement is also removed when the alert gets worse or ends, and when someone
        // else takes it.
        let Some(removed) = *removed else { continue };
        let mut since = story.incident.changes().filter(|change| change.raised > *at);
        let is_void = since.any(|change| change.level > *level && change.raised <= removed);
        let is_replaced = all.keys().any(|other| at < other && *other <= removed);
        if !is_void && !is_replaced && removed < story.until() {
            let sentence = Sentence::new("The acknowledgement was removed");
            entries.push(Entry::new(removed, EntryKind::Acknowledgement, sentence));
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
        let until = Sentence::new("Silenced until ").with(Phrase::Moment(to));
        entries.push(Entry::new(
            from,
            EntryKind::Silence,
            until.by(&silence.author, &silence.comment),
        ));
        if to < story.until() {
            entries.push(Entry::new(to, EntryKind::Silence, Sentence::new("The silence ended")));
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
        let sentence = Sentence::new(format!("The rule was {verb}")).by(author, &changes);
        Some(Entry::new(*at, EntryKind::Edit, sentence))
    })
}
