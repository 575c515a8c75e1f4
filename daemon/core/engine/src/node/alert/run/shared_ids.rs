//! With `.stateChangesOnly()`, an ID that several groups share has the highest of their levels.
//!
//! Often one group replaces another, because a tag holds a state such as `active=failed`. The old
//! group never recovers. So it stops counting once it's overdue while another one reports.

use alert::{EventOrigin, Level};
use model::{Duration, Fields, Group, Time};
use rustc_hash::FxHashMap;

use super::{AlertNode, Evaluator};
use crate::graph::Out;
use crate::message::PointView;
use crate::node::alert::last_data::{LastData, MISSED_STEPS};

/// A group is overdue after this time at the earliest.
const MIN_SILENCE: Duration = Duration::from_secs(60);
/// The same for a group that has had data only once.
const MIN_FIRST_SILENCE: Duration = Duration::from_secs(120);

/// The groups of an ID are checked once in this much event time.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Maximum length of [`Firing::witnesses`].
const MAX_WITNESSES: usize = 16;

/// The firing groups of each shared ID, by its key. It follows from their states, and isn't saved.
pub(super) type SharedIds = FxHashMap<u64, SharedId>;

#[derive(Default)]
pub(super) struct SharedId {
    groups: FxHashMap<Group, Firing>,
    /// The number of `groups` at each level.
    counts: [usize; 4],
    /// The start of the interval of the last check.
    checked: Option<Time>,
}

struct Firing {
    level: Level,
    /// While the group has had data only once: the other groups that have reported since, and how
    /// often. They stand in for its own steps.
    witnesses: Vec<(Group, i64)>,
}

impl SharedId {
    fn set(&mut self, group: &Group, level: Level) {
        if self.groups.get(group).map_or(Level::Ok, |firing| firing.level) == level {
            return;
        }
        if let Some(old) = self.groups.remove(group) {
            self.counts[old.level as usize] -= 1;
        }
        if level != Level::Ok {
            self.counts[level as usize] += 1;
            self.groups.insert(group.clone(), Firing { level, witnesses: Vec::new() });
        }
    }

    fn highest_beside(&self, group: &Group) -> Level {
        let own = self.groups.get(group).map(|firing| firing.level);
        let has_other =
            |level: &Level| self.counts[*level as usize] > usize::from(own == Some(*level));
        Level::ALL.into_iter().rfind(has_other).unwrap_or_default()
    }
}

impl Firing {
    /// Call this when `reporter` has data of this time.
    fn is_overdue(&mut self, last: &LastData, reporter: &Group, time: Time, now: Time) -> bool {
        let mut limit = last.usual_silence().max(MIN_SILENCE);
        if last.usual_silence() == Duration(0) {
            if time <= last.time || self.count_witness(reporter) < MISSED_STEPS {
                return false;
            }
            limit = MIN_FIRST_SILENCE;
        }
        // Data that is only late, as from a host with a slow clock, isn't missing.
        time.since(last.time) >= limit && last.has_aged(Duration(limit.0 / 2), now)
    }

    fn count_witness(&mut self, reporter: &Group) -> i64 {
        if let Some((_, count)) = self.witnesses.iter_mut().find(|(group, _)| group == reporter) {
            *count += 1;
            return *count;
        }
        if self.witnesses.len() < MAX_WITNESSES {
            self.witnesses.push((reporter.clone(), 1));
        }
        1
    }
}

impl Evaluator {
    pub(super) fn may_share_ids(&self) -> bool {
        self.rules.state_changes_only && !self.templates.id_has_group
    }

    #[inline]
    pub(super) fn shared_key(&self, group: &Group) -> Option<u64> {
        self.may_share_ids().then(|| self.templates.shared_key(group))?
    }
}

impl AlertNode {
    #[inline]
    fn shared_key(&self, group: &Group) -> Option<u64> {
        self.evaluator.shared_key(group)
    }

    /// Call this before data is judged. If its ID is firing for a group that has had no data here,
    /// as after a crash or when another member has got that data first, that group gets its state
    /// from the topics. It then counts until it reports or is overdue.
    #[inline]
    pub(super) fn restore_owner(&mut self, point: PointView<'_>, out: &mut Out<'_>) {
        if self.shared_key(point.group).is_none() || self.states.has_level(point.group) {
            return;
        }
        let Some((owner, state)) = self.evaluator.other_owner(point, out) else { return };
        let is_unseen = state.level != Level::Ok && !self.states.has_level(&owner);
        if is_unseen && self.shared_key(&owner) == self.shared_key(point.group) {
            let EventOrigin { name, tags, .. } = &state.origin;
            let time = out.plausible(state.time);
            let last = PointView { name, group: &owner, tags, fields: &Fields::empty(), time };
            self.states.slot_mut(last, &self.evaluator, out);
            self.note_level(&owner);
        }
    }

    /// The highest level of the other groups that have the ID of this one.
    pub(super) fn highest_beside(&self, group: &Group) -> Level {
        let id = self.shared_ids.as_ref().and_then(|ids| ids.get(&self.shared_key(group)?));
        id.map_or(Level::Ok, |id| id.highest_beside(group))
    }

    /// Runs a step that may change the level of a group. If another group with its ID has a higher
    /// level, that one is sent instead.
    #[inline]
    pub(super) fn among_groups(&mut self, group: &Group, step: impl FnOnce(&mut Self)) {
        if self.shared_key(group).is_none() {
            return step(self);
        }
        let floor = self.highest_beside(group);
        let before = self.level_of(group);
        self.evaluator.floor = floor;
        step(self);
        self.evaluator.floor = Level::Ok;

        let after = self.level_of(group);
        if after != before {
            self.note_level(group);
        }
        if after < floor && floor < before {
            self.resend_highest(group);
        }
    }

    fn level_of(&self, group: &Group) -> Level {
        self.states.of_group(group).map_or(Level::Ok, |state| state.tracker.published())
    }

    /// Call this when the level of a group may have changed.
    pub(super) fn note_level(&mut self, group: &Group) {
        let Some(key) = self.shared_key(group) else { return };
        let level = self.level_of(group);
        let ids = self.shared_ids.get_or_insert_default();
        let id = ids.entry(key).or_default();
        id.set(group, level);
        if id.groups.is_empty() {
            ids.remove(&key);
        }
        self.shared_ids.take_if(|ids| ids.is_empty());
    }

    /// Call this when states were added or replaced.
    pub(super) fn index_shared_ids(&mut self) {
        self.shared_ids = None;
        if self.evaluator.may_share_ids() {
            let firing = self.states.iter().filter(|(_, tracked)| tracked.slot.is_some());
            for group in firing.map(|(group, _)| group.clone()).collect::<Vec<_>>() {
                self.note_level(&group);
            }
        }
    }

    /// Lets one of the highest groups with the ID of this one send its level with its next data.
    fn resend_highest(&mut self, group: &Group) {
        let id = self.shared_ids.as_ref().and_then(|ids| ids.get(&self.shared_key(group)?));
        let groups = id.into_iter().flat_map(|id| &id.groups);
        // All members choose the same one.
        let highest = groups.max_by_key(|(group, firing)| (firing.level, group.id()));
        let Some((highest, _)) = highest else { return };
        for state in self.states.in_group_mut(highest).filter_map(|tracked| tracked.slot.as_mut()) {
            state.tracker.resend();
        }
    }

    /// Call this before data of `reporter` is judged. That data then decides the level of the ID.
    #[inline]
    pub(super) fn drop_overdue_groups(&mut self, reporter: &Group, time: Time, out: &Out<'_>) {
        if self.shared_ids.is_none() {
            return;
        }
        let Some(key) = self.shared_key(reporter) else { return };
        let Some(id) = self.shared_ids.as_mut().and_then(|ids| ids.get_mut(&key)) else { return };
        let time = out.plausible(time);
        let interval = Some(time.truncate(CHECK_INTERVAL));
        let is_alone = id.groups.len() == 1 && id.groups.contains_key(reporter);
        if is_alone || interval <= id.checked {
            return;
        }
        id.checked = interval;

        let is_overdue = |(group, firing): &mut (&Group, &mut Firing)| {
            let state = self.states.of_group(group);
            *group != reporter
                && state
                    .is_none_or(|state| firing.is_overdue(&state.last, reporter, time, out.now()))
        };
        let overdue = id
            .groups
            .iter_mut()
            .filter_map(|mut entry| is_overdue(&mut entry).then(|| entry.0.clone()));
        let overdue: Vec<Group> = overdue.collect();
        let before = id.highest_beside(reporter);
        for group in &overdue {
            self.states.in_group_mut(group).for_each(|tracked| tracked.slot = None);
            self.note_level(group);
        }

        let after = self.highest_beside(reporter);
        if after < before && self.level_of(reporter) < before {
            if after == Level::Ok && self.level_of(reporter) == Level::Ok {
                // It takes over the level of the ID, so that its data can end the alert.
                self.defer_to_topics(reporter);
            } else {
                self.resend_highest(reporter);
            }
        }
    }
}
