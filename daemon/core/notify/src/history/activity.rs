//! What happens around an incident, besides its events: the entries of its timeline that a member
//! would otherwise forget.

use std::ops::RangeInclusive;

use model::{Duration, Str, Time};
use serde::{Deserialize, Serialize};

use crate::silence::time;
use crate::{Acknowledgement, Silence};

/// An edit that is this much older than an incident may have caused it.
const EDIT_LEAD: Duration = Duration::from_secs(3600);

/// A line of the history that is about no single event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Activity {
    /// Recorded when it is removed. Until then, the member has it.
    Acknowledgement {
        acknowledgement: Acknowledgement,
        #[serde(with = "time")]
        removed: Time,
    },
    /// Recorded when it is removed, so with its final end.
    Silence(Silence),
    Edit(RuleEdit),
    /// A message that repeated the previous one.
    Reminder {
        topic: Str,
        handler: Str,
        /// The id of a group, or of an alert that is sent by itself.
        message: Str,
        #[serde(with = "time")]
        at: Time,
    },
}

/// A change of a task's script, vars or status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleEdit {
    pub task: Str,
    #[serde(with = "time")]
    pub at: Time,
    /// Empty for a task from a file.
    pub author: Str,
    pub verb: EditVerb,
    /// Such as `crit: 90 → 95`. They are part of the script, which not everyone may see.
    pub changes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EditVerb {
    Edited,
    Enabled,
    Disabled,
}

/// Selects the activities of one incident.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ActivityQuery {
    pub task: Str,
    pub id: Str,
    /// The ids of the messages that have reported the incident.
    pub messages: Vec<Str>,
    /// The times of its events.
    pub events: RangeInclusive<Time>,
    /// From its start until the members knew of its end, which late data delays.
    pub span: RangeInclusive<Time>,
}

impl ActivityQuery {
    /// No activity that was recorded earlier matches.
    pub fn since(&self) -> Time {
        self.span.start().minus(EDIT_LEAD)
    }

    /// True for all silences of that time, whichever alerts they select.
    pub fn matches(&self, activity: &Activity) -> bool {
        match activity {
            Activity::Acknowledgement { acknowledgement, .. } => {
                acknowledgement.alert == self.id
                    && self.events.contains(&acknowledgement.event_time)
            }
            Activity::Silence(silence) => {
                silence.begin <= *self.span.end() && *self.span.start() < silence.end
            }
            Activity::Edit(edit) => {
                edit.task == self.task && (self.since()..=*self.span.end()).contains(&edit.at)
            }
            Activity::Reminder { message, at, .. } => {
                self.messages.contains(message) && self.span.contains(at)
            }
        }
    }
}
