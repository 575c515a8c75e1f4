//! Tracks the level of an alert, and decides when it fires.

use alert::Level;
use model::{Duration, Time};
use serde::{Deserialize, Serialize};

use crate::snapshot::codec::plain_codec;

/// The node's settings for firing.
#[derive(Clone, Debug)]
pub(super) struct Rules {
    /// The number of levels kept for flapping detection.
    pub(super) kept_levels: usize,
    /// Flapping ends when the share of changes falls below the first value, and starts above the
    /// second.
    pub(super) flapping: Option<(f64, f64)>,
    pub(super) state_changes_only: bool,
    /// With `state_changes_only`: fire again this long after the last event. Zero means never.
    pub(super) interval: Duration,
}

/// The weight of the first change in the share of changes. The weights rise towards 1.2.
const WEIGHT_MIN: f64 = 0.8;
const WEIGHT_RISE: f64 = 0.4;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct LevelTracker {
    level: Level,
    /// A ring buffer of the last levels; empty without flapping detection.
    ring: Box<[Level]>,
    newest: usize,
    flapping: bool,
    /// When the alert last left OK, if known.
    first: Option<Time>,
    /// The time of the last event.
    last: Time,
    /// Set if `last` is in the future: the time of the first later message that was not. Reminders
    /// count from this time instead.
    present: Option<Time>,
    /// The level that the alert has in its topics.
    published: Level,
    /// The topics have the level, but some receivers have not been notified.
    is_unsent: bool,
}

plain_codec!(LevelTracker => |tracker| size_of_val(&*tracker.ring));

/// The effect of one message on an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LevelChange {
    pub(super) previous: Level,
    pub(super) level: Level,
    /// Suppressed neither by flapping nor by `stateChangesOnly`.
    unsuppressed: bool,
    flapping: bool,
}

impl LevelChange {
    pub(super) fn fires_on_stream(self) -> bool {
        self.unsuppressed && (self.level > Level::Ok || self.level != self.previous)
    }

    /// On a batch edge, a recovery fires even while flapping.
    pub(super) fn fires_on_batch(self) -> bool {
        match self.level {
            Level::Ok => self.previous != Level::Ok,
            _ => self.unsuppressed,
        }
    }
}

impl LevelTracker {
    /// Starts at OK, or at the level and time restored from a topic.
    pub(super) fn new(rules: &Rules, restored: Option<(Level, Time)>) -> Self {
        let level = restored.map_or(Level::Ok, |(level, _)| level);
        let first = restored.map(|(_, time)| time);
        let length = if rules.flapping.is_some() { rules.kept_levels.max(2) } else { 0 };
        let ring = (0..length).map(|i| if i == 0 { level } else { Level::Ok }).collect();
        Self {
            level,
            ring,
            newest: 0,
            flapping: false,
            first,
            last: first.unwrap_or(Time(0)),
            present: None,
            published: level,
            is_unsent: false,
        }
    }

    pub(super) fn level(&self) -> Level {
        self.level
    }

    /// Updates a history from a snapshot with the level and time in its topics, which are newer.
    /// Returns true if it has to start over from there.
    pub(super) fn catch_up(&mut self, rules: &Rules, stored: Option<(Level, Time)>) -> bool {
        let differs = self.published != stored.map_or(Level::Ok, |(level, _)| level);
        if differs {
            *self = Self::new(rules, stored);
        } else if let Some((_, time)) = stored {
            self.last = self.last.max(time);
        }
        differs
    }

    /// Adapts the history to the rules of an edited node. If the node has a new topic, the level is
    /// sent again.
    pub(super) fn adapt(&mut self, rules: &Rules, has_new_topic: bool) {
        let length = if rules.flapping.is_some() { rules.kept_levels.max(2) } else { 0 };
        if self.ring.len() != length {
            self.ring = vec![self.level; length].into();
            self.newest = 0;
            self.flapping = false;
        }
        self.is_unsent |= has_new_topic && self.published != Level::Ok;
    }

    pub(super) fn rewind(&mut self, by: Duration) {
        self.first = self.first.map(|first| first.minus(by));
        self.last = self.last.minus(by);
        self.present = None;
    }

    /// The time of the alert's last event.
    pub(super) fn last(&self) -> Time {
        self.last
    }

    /// Notes the time of the next message, so that an event in the future holds up no reminder.
    pub(super) fn note_time(&mut self, time: Time, now: Time) {
        if time <= now && now < self.last {
            self.present.get_or_insert(time);
            self.first = self.first.map(|first| if now < first { time } else { first });
        }
    }

    /// Records the level of the next message.
    pub(super) fn step(&mut self, rules: &Rules, time: Time, level: Level) -> LevelChange {
        let previous = std::mem::replace(&mut self.level, level);
        let changed = previous != level;
        let last = match self.present {
            Some(present) if time < self.last => present,
            _ => self.last,
        };
        let expired = !changed && rules.interval.0 != 0 && time.since(last) >= rules.interval;
        if let Some((low, high)) = rules.flapping {
            self.newest = (self.newest + 1) % self.ring.len();
            self.ring[self.newest] = level;
            let share = self.share_of_changes();
            self.flapping = if self.flapping { share >= low } else { share > high };
        }
        let repeats = rules.state_changes_only && !changed && !expired;
        let flapping = self.flapping;
        LevelChange { previous, level, unsuppressed: !flapping && !repeats, flapping }
    }

    /// True if an event was suppressed and can be sent once no inhibitor is active.
    pub(super) fn holds_back(&self, step: LevelChange) -> bool {
        !step.flapping && (step.level != self.published || self.is_unsent)
    }

    /// True if the alert is OK but its topics still have another level.
    pub(super) fn recovery_is_unpublished(&self) -> bool {
        self.level == Level::Ok && self.published != Level::Ok
    }

    /// True if the alert is OK, but its topics or its receivers still have another level.
    pub(super) fn owes_recovery(&self) -> bool {
        self.level == Level::Ok && (self.published != Level::Ok || self.is_unsent)
    }

    /// True if the alert is OK, topics and receivers are up to date, and flapping is not tracked.
    pub(super) fn is_settled(&self) -> bool {
        let is_published = self.published == Level::Ok && !self.is_unsent;
        self.level == Level::Ok && is_published && self.ring.is_empty()
    }

    /// The level that the alert has in its topics.
    pub(super) fn published(&self) -> Level {
        self.published
    }

    /// True if topics and receivers already have this level.
    pub(super) fn has_sent(&self, level: Level) -> bool {
        level == self.published && !self.is_unsent
    }

    /// The level, unless events are being held back.
    pub(super) fn sent_level(&self) -> Option<Level> {
        (self.level == self.published && !self.is_unsent && !self.flapping).then_some(self.level)
    }

    /// Records that the topics have the current level and, if `sent`, that the receivers do too.
    pub(super) fn mark_published(&mut self, sent: bool) {
        self.published = self.level;
        self.is_unsent = !sent;
    }

    /// Lets the next data send the level again.
    pub(super) fn resend(&mut self) {
        self.is_unsent = true;
    }

    /// The time since the alert last left OK.
    pub(super) fn duration(&self, time: Time) -> Duration {
        time.since(self.first.unwrap_or(time))
    }

    /// Records an event and returns its duration.
    pub(super) fn fire(&mut self, step: LevelChange, time: Time) -> Duration {
        self.last = time;
        self.present = None;
        if step.previous == Level::Ok && step.level != Level::Ok {
            self.first = Some(time);
        }
        // An alert that left OK while flapping counts from its first event.
        time.since(*self.first.get_or_insert(time))
    }

    /// The weighted share of changes between neighbours in the ring. As in the original, the walk
    /// starts at the newest level and continues with the oldest. So the latest change weighs least,
    /// the pair of newest and oldest counts, and the pair before the newest does not (recorded case
    /// `alert__flapping_default_history`).
    fn share_of_changes(&self) -> f64 {
        let length = self.ring.len();
        let pairs = (length - 1) as f64;
        let mut weight = WEIGHT_MIN;
        let mut changes = 0.0;
        for i in 0..length - 1 {
            let at = (self.newest + i) % length;
            let before = (at + length - 1) % length;
            if self.ring[at] != self.ring[before] {
                changes += weight;
            }
            weight += WEIGHT_RISE / pairs;
        }
        changes / pairs
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use super::*;

    const RULES: Rules =
        Rules { kept_levels: 21, flapping: None, state_changes_only: false, interval: Duration(0) };

    /// Plays levels (`O I W C`), one per second. Returns those that fired, with their durations in
    /// seconds.
    fn play(rules: &Rules, levels: &str) -> String {
        let mut tracker = LevelTracker::new(rules, None);
        let mut fired = String::new();
        for (at, letter) in levels.chars().enumerate() {
            let level = match letter {
                'I' => Level::Info,
                'W' => Level::Warning,
                'C' => Level::Critical,
                _ => Level::Ok,
            };
            let time = Time(at as i64 * 1_000_000_000);
            let step = tracker.step(rules, time, level);
            if step.fires_on_stream() {
                let duration = tracker.fire(step, time).0 / 1_000_000_000;
                let _ = write!(fired, "{letter}{duration} ");
            }
        }
        fired
    }

    #[test]
    fn a_group_that_was_never_bad_is_silent_and_a_recovery_has_the_full_duration() {
        assert_eq!(play(&RULES, "OOCCWOOCO"), "C0 C1 W2 O3 C0 O1 ");
    }

    #[test]
    fn state_changes_only_fires_on_changes_or_after_the_interval() {
        let rules = Rules { state_changes_only: true, ..RULES };
        assert_eq!(play(&rules, "CCCWWOO"), "C0 W3 O5 ");
        let rules = Rules { interval: Duration::from_secs(3), ..rules };
        assert_eq!(play(&rules, "CCCCCCCCOOOO"), "C0 C3 C6 O8 ");
    }

    #[test]
    fn flapping_suppresses_after_the_recorded_number_of_changes() {
        let rules = Rules { flapping: Some((0.1, 0.2)), ..RULES };
        assert_eq!(play(&rules, "OCOCOCOCCCCCCCCOOOOOOOCCC"), "C0 O1 C0 O1 ");
    }

    #[test]
    fn what_left_ok_while_flapping_counts_from_its_first_event() {
        let rules = Rules { kept_levels: 2, flapping: Some((0.9, 0.0)), ..RULES };
        assert_eq!(play(&rules, "CCC"), "C0 C1 ");
    }

    #[test]
    fn flapping_ends_below_the_lower_share() {
        let rules = Rules { kept_levels: 5, flapping: Some((0.2, 0.5)), ..RULES };
        assert_eq!(play(&rules, "OCOCOCCCCCCC"), "C0 O1 C8 C9 C10 ");
    }

    #[test]
    fn a_restored_group_goes_on_from_the_stored_event() {
        let mut tracker = LevelTracker::new(&RULES, Some((Level::Critical, Time(1))));
        let step = tracker.step(&RULES, Time(30), Level::Ok);
        assert!(step.fires_on_stream());
        assert_eq!(tracker.fire(step, Time(30)), Duration(29));
    }

    #[test]
    fn a_group_is_settled_once_everybody_knows_that_it_is_ok() {
        let mut tracker = LevelTracker::new(&RULES, Some((Level::Critical, Time(1))));
        assert!(!tracker.is_settled(), "it is critical");
        tracker.step(&RULES, Time(2), Level::Ok);
        assert!(!tracker.is_settled(), "the topics do not have the recovery");
        tracker.mark_published(false);
        assert!(!tracker.is_settled(), "the receivers do not know");
        tracker.mark_published(true);
        assert!(tracker.is_settled());
    }

    #[test]
    fn a_batch_recovers_even_while_flapping() {
        let step = LevelChange {
            previous: Level::Critical,
            level: Level::Ok,
            unsuppressed: false,
            flapping: true,
        };
        assert!(step.fires_on_batch());
        assert!(!step.fires_on_stream());
        let step = LevelChange { level: Level::Critical, ..step };
        assert!(!step.fires_on_batch());
    }
}
