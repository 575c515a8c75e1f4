//! The title of a message of a handler with `notify`: what is wrong, and why the message comes.

use std::fmt::Write as _;

use jiff::tz::TimeZone;
use model::Str;

use super::{AlertGroup, GroupedAlert, Occasion};
use crate::received::{RESOLVED, SEVERITY};
use crate::{Body, Level};

/// A title has at most this many bytes of an alert's text. The rest follows below it.
const MAX_TITLE_TEXT: usize = 160;

/// A longer name of a person or of a label, or a label's value, is cut, in bytes.
const MAX_NAME: usize = 50;

/// The number of labels that tell a received alert from others with its text.
const MAX_LABELS: usize = 3;

/// A text, divided into its title and the rest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Title {
    /// `CRITICAL (reminder): db1 is down; 2 more are firing`
    pub line: String,
    /// The part of the text that `line` has no room for. It is usually empty.
    pub rest: String,
}

impl GroupedAlert {
    /// What a reader must know besides the alert's text. Titles and lists show it after that text.
    pub fn notes(&self, zone: &TimeZone) -> Vec<String> {
        let mut notes = Vec::new();
        if self.was_missed {
            notes.push("came and went".to_owned());
        }
        if self.is_recovering && !self.is_repaired() {
            notes.push("recovering".to_owned());
        }
        if let Some(time) = self.text_from {
            let time = time.to_timestamp().to_zoned_datetime(zone.clone());
            notes.push(time.strftime("as of %a %H:%M %Z").to_string());
        }
        if let Some(name) = &self.acknowledged_by {
            notes.push(format!("acknowledged by {}", crate::head(name, MAX_NAME)));
        }
        notes
    }

    /// The notes in parentheses after a space, or nothing.
    pub fn notes_suffix(&self, zone: &TimeZone) -> String {
        let notes = self.notes(zone);
        if notes.is_empty() { String::new() } else { format!(" ({})", notes.join(", ")) }
    }

    /// The alert's message, without a level at its start.
    pub fn text(&self) -> &str {
        let Body { id, message, level, .. } = &*self.event.body;
        match without_level(message, *level) {
            "" => id,
            text => text,
        }
    }
}

impl AlertGroup {
    /// Names the trouble of the first alert, which is the worst, and counts the others.
    pub fn title(&self, zone: &TimeZone) -> Title {
        let first = self.first();
        let mut title = self.title_of(first.text());
        title.line += &self.labels_suffix(first);
        title.line += &first.notes_suffix(zone);

        let others = &self.alerts[1..];
        let firing = others.iter().filter(|alert| alert.trouble() != Level::Ok).count();
        let repaired = others.iter().filter(|alert| alert.is_repaired()).count();
        let left = others.iter().filter(|alert| alert.has_left).count();
        let ended = others.len() - firing - repaired - left;
        let more_if = |is_like_first| if is_like_first { "more " } else { "" };
        let more = more_if(first.event.body.level == Level::Ok);
        for (count, more, one, several) in [
            (firing, "more ", "is firing", "are firing"),
            (repaired, more_if(first.is_repaired()), "is recovering", "are recovering"),
            (ended, more, "has ended", "have ended"),
            (left, more, "is no longer routed here", "are no longer routed here"),
        ] {
            if count > 0 {
                let state = if count == 1 { one } else { several };
                let _ = write!(title.line, "; {count} {more}{state}");
            }
        }
        title
    }

    /// The labels that tell a received alert from the others in the group, in brackets after a
    /// space. Empty unless another one has the same text, as is common with Prometheus's rules.
    pub fn labels_suffix(&self, alert: &GroupedAlert) -> String {
        let body = &alert.event.body;
        let others = self.alerts.iter().map(|other| &other.event.body);
        let others = others.filter(|other| other.id != body.id);
        let text = body.message.trim_start_matches(RESOLVED);
        let mut texts = others.clone().map(|other| other.message.trim_start_matches(RESOLVED));
        if !body.source.is_received() || !texts.any(|other| other == text) {
            return String::new();
        }
        let differing = body.data.tags.iter().filter(|(name, value)| {
            **name != *SEVERITY
                && others.clone().any(|other| other.data.tags.get(name) != Some(value))
        });
        let shown = differing.take(MAX_LABELS).map(|(name, value)| {
            format!("{}={}", crate::head(name, MAX_NAME), crate::head(value, MAX_NAME))
        });
        let labels = shown.collect::<Vec<_>>().join(", ").replace(char::is_control, " ");
        if labels.is_empty() { labels } else { format!(" [{labels}]") }
    }

    /// The title for a message that the handler's own template has written.
    pub fn title_of_own(&self, message: &str, zone: &TimeZone) -> Title {
        let mut title = match without_level(message, self.first().event.body.level) {
            "" => return self.title(zone),
            text => self.title_of(text),
        };
        if let [alert] = &self.alerts[..] {
            title.line += &alert.notes_suffix(zone);
        }
        title
    }

    /// The default message, for receivers that take only one text. That is the alert's own message
    /// if there is nothing to add to it.
    pub fn message(&self, zone: &TimeZone) -> Str {
        if let [alert] = &self.alerts[..]
            && self.occasion == Occasion::Change
            && alert.notes(zone).is_empty()
            && !alert.is_repaired()
        {
            return alert.event.body.message.clone();
        }
        let Title { line, rest } = self.title(zone);
        if rest.is_empty() { line.into() } else { format!("{line}\n{rest}").into() }
    }

    fn title_of(&self, text: &str) -> Title {
        let first = self.first();
        let level = first.trouble();
        let (start, rest) = split(text);
        // Only other alerts have changed, so this must not read like a new page.
        let is_unchanged = first.event.previous == first.event.body.level;
        let is_known = self.alerts.len() > 1 && level != Level::Ok && is_unchanged;
        let label = match (self.occasion, mentions(&start, level.name())) {
            // Its level only closes the incident here. The text has the true one.
            _ if first.has_left => String::new(),
            _ if first.is_repaired() => "Recovering: ".to_owned(),
            (Occasion::Reminder, true) => "Reminder: ".to_owned(),
            (Occasion::Reminder, false) => format!("{level} (reminder): "),
            (Occasion::Escalation(_), true) => "Escalated: ".to_owned(),
            (Occasion::Escalation(_), false) => format!("{level} (escalated): "),
            (Occasion::Change, true) => String::new(),
            (Occasion::Change, false) if is_known => format!("Still {level}: "),
            (Occasion::Change, false) => format!("{level}: "),
        };
        Title { line: label + &start, rest }
    }

    fn first(&self) -> &GroupedAlert {
        self.alerts.first().expect("a message has alerts")
    }
}

impl Body {
    /// A message from the rule, the group and the values that the conditions have read, such as
    /// `CRITICAL: load for host=db1: mean=50`. Returns `None` if the rule has written its own.
    pub fn built_message(&self) -> Option<String> {
        let Self { id, level, data, .. } = self;
        let rest = self.message.strip_prefix(&**id)?;
        let is_default = Level::ALL.iter().any(|any| rest.strip_prefix(" is ") == Some(any.name()));
        if data.task.is_empty() || !(is_default || self.has_plain_message()) {
            return None;
        }

        let rule = &data.task;
        let subject = if !data.group.is_empty() {
            format!("{rule} for {}", data.group.replace('\n', " "))
        } else if mentions(id, rule) {
            id.to_string()
        } else if id.ends_with(":nil") {
            rule.to_string()
        } else {
            // Without groups, only the id tells the alerts of a rule apart.
            format!("{rule} for {id}")
        };
        Some(if !is_default {
            format!("{level}: {subject}{rest}")
        } else if data.condition_values.is_empty() {
            format!("{level}: {subject}")
        } else {
            format!("{level}: {subject}: {}", data.condition_values)
        })
    }
}

/// True if `text` contains `word`, and not as part of a longer name.
pub fn mentions(text: &str, word: &str) -> bool {
    let continues = |c: char| c.is_alphanumeric() || c == '_' || c == '-';
    text.match_indices(word).any(|(at, _)| {
        !text[..at].ends_with(continues) && !text[at + word.len()..].starts_with(continues)
    })
}

fn without_level(message: &str, level: Level) -> &str {
    let message = message.trim();
    message.strip_prefix(level.name()).and_then(|rest| rest.strip_prefix(": ")).unwrap_or(message)
}

/// Divides a text after its first line. If that is too long, it is divided between two clauses, or
/// else between two words.
fn split(text: &str) -> (String, String) {
    let (line, below) = text.split_once('\n').unwrap_or((text, ""));
    if line.len() <= MAX_TITLE_TEXT {
        return (line.trim_end().to_owned(), below.trim().to_owned());
    }
    let room = &line[..line.floor_char_boundary(MAX_TITLE_TEXT)];
    if let Some(end) = room.rfind("; ").max(room.rfind(". ")) {
        return (text[..end].to_owned(), text[end + 2..].to_owned());
    }
    let end = room.rfind(' ').unwrap_or(room.len());
    (format!("{}…", &text[..end]), format!("…{}", text[end..].trim_start()))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::{Duration, Time};

    use super::*;
    use crate::{ConditionValues, Event, Reading, sample};

    /// Each alert is its previous level, its level, a mark, and its message. `!` means that it
    /// came and went, `~` that it is recovering, and `?` that its text is old. `~W` means that its
    /// conditions give WARNING.
    fn group(occasion: Occasion, alerts: &[&str]) -> AlertGroup {
        let alert = |text: &&str| {
            let (levels, message) = text.split_once(' ').expect("a message");
            let level = |at| Level::ALL["OIWC".find(&levels[at..=at]).expect("a level")];
            let body = Body { level: level(1), message: message.into(), ..sample::body() };
            let true_level = if levels.len() > 3 { level(3) } else { Level::Ok };
            let reading = Reading { level: true_level, ..Reading::from_body(&body) };
            let body = Body { reading: levels.contains('~').then(|| Arc::new(reading)), ..body };
            let event = Event { previous: level(0), ..Event::new("t".into(), Arc::new(body)) };
            GroupedAlert {
                was_missed: levels.ends_with('!'),
                is_recovering: levels.contains('~'),
                text_from: levels.ends_with('?').then_some(Time(0)),
                ..GroupedAlert::new(Arc::new(event))
            }
        };
        AlertGroup { occasion, alerts: alerts.iter().map(alert).collect(), ..AlertGroup::default() }
    }

    #[test]
    fn a_title_names_the_trouble_and_the_occasion_and_has_the_level_once() {
        use Occasion::{Change, Reminder};
        let escalation = Occasion::Escalation(Duration::from_secs(900));
        for (occasion, alerts, expected) in [
            (Change, &["OC a is down"][..], "CRITICAL: a is down"),
            (Change, &["OC CRITICAL: a is down"], "CRITICAL: a is down"),
            (Change, &["OC a is CRITICAL: 5 % idle"], "a is CRITICAL: 5 % idle"),
            (Change, &["CO OKD is back"], "OK: OKD is back"),
            (Change, &["OC "], "CRITICAL: kiln:bay=a"),
            (Change, &["OC! a is down"], "CRITICAL: a is down (came and went)"),
            (Change, &["OC~ a is down"], "CRITICAL: a is down (recovering)"),
            (Change, &["OC? a is down"], "CRITICAL: a is down (as of Thu 00:00 UTC)"),
            (Reminder, &["WW a is slow"], "WARNING (reminder): a is slow"),
            (Reminder, &["WW a is WARNING"], "Reminder: a is WARNING"),
            (escalation, &["OC a is down"], "CRITICAL (escalated): a is down"),
            (Change, &["OC a is down", "OW b", "OW c"], "CRITICAL: a is down; 2 more are firing"),
            (Change, &["CC a is down", "CO b"], "Still CRITICAL: a is down; 1 has ended"),
            (Reminder, &["CC~W a is slow"], "WARNING (reminder): a is slow (recovering)"),
            (Change, &["OW a is slow", "CC~ b"], "WARNING: a is slow; 1 is recovering"),
            (Change, &["CC~ a is back", "CO b"], "Recovering: a is back; 1 has ended"),
            (Change, &["CO a is back", "CO b"], "OK: a is back; 1 more has ended"),
        ] {
            assert_eq!(group(occasion, alerts).title(&TimeZone::UTC).line, expected);
        }
    }

    #[test]
    fn what_does_not_fit_into_the_title_follows_it() {
        let long = "x".repeat(155);
        for (text, line, rest) in [
            ("a is down\nsee the wiki".to_owned(), "a is down".to_owned(), "see the wiki"),
            (format!("{long}; start it again"), long.clone(), "start it again"),
            (format!("{long} started again"), format!("{long}…"), "…started again"),
        ] {
            assert_eq!(split(&text), (line, rest.to_owned()));
        }
    }

    #[test]
    fn a_rule_without_a_message_gets_one_from_its_name_its_group_and_its_values() {
        for (id, group, message, expected) in [
            ("k:bay=a", "bay=a", "k:bay=a is CRITICAL", Some("CRITICAL: al for bay=a: t=35")),
            ("k:nil", "", "k:nil is CRITICAL", Some("CRITICAL: al: t=35")),
            ("web", "", "web is CRITICAL", Some("CRITICAL: al for web: t=35")),
            ("al/web", "", "al/web is CRITICAL", Some("CRITICAL: al/web: t=35")),
            ("a", "bay=a", "a has ended: says its template", None),
            ("a", "bay=a", "a is hot", None),
        ] {
            let mut body = Body { id: id.into(), message: message.into(), ..sample::body() };
            body.data.group = group.into();
            body.data.condition_values =
                ConditionValues::from_fields(&body.data.fields, ["t".into()].iter());
            assert_eq!(body.built_message().as_deref(), expected);
        }

        let mut body = Body { id: "a".into(), level: Level::Ok, ..sample::body() }.ended("why");
        body.data.group = "bay=a".into();
        assert_eq!(body.built_message().as_deref(), Some("OK: al for bay=a has ended: why"));
    }
}
