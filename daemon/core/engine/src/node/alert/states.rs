//! The state of each alert id of a node.

use alert::Level;
use model::{Group, Str, Tags, Time};
use rustc_hash::FxHashMap;

use super::conditions::ConditionState;
use super::inhibition::Inhibition;
use super::judged_values::ValueLog;
use super::keep_for::Kept;
use super::last_data::LastData;
use super::level_tracker::LevelTracker;
use super::pending::{Pending, Presence};
use super::repeats::{Repeats, SharedRepeats};
use super::run::Evaluator;
use super::run::refresh::LastText;
use super::templates::GroupTexts;
use crate::graph::{Out, Sending};
use crate::group::Groups;
use crate::message::{PointView, with_tags};
use crate::order::Timing;
use crate::snapshot::codec::codec;
use crate::task::DropReason;

/// Alert ids kept per group. One more clears them all; their levels are then restored from the
/// topics.
const MAX_IDS: usize = 100_000;

/// The state of one alert id.
#[derive(Clone)]
pub(super) struct AlertState {
    pub(super) conditions: ConditionState,
    pub(super) pending: Option<Box<Pending>>,
    pub(super) kept: Option<Box<Kept>>,
    pub(super) last: LastData,
    /// The tags that the alert has gained. While it is firing, they change only when its level
    /// rises.
    pub(super) gained: Tags,
    pub(super) tracker: LevelTracker,
    pub(super) texts: GroupTexts,
    /// `None` if the node inhibits nothing.
    pub(super) inhibition: Option<Inhibition>,
    pub(super) values: ValueLog,
    pub(super) last_text: LastText,
}

codec!(AlertState {
    conditions,
    pending,
    kept,
    last,
    gained,
    tracker,
    texts,
    inhibition,
    values,
    last_text
});

impl AlertState {
    /// The level that the conditions give. It is below the alert's while only `keepFor` holds that.
    pub(super) fn true_level(&self) -> Level {
        let level = self.tracker.level();
        self.kept.as_ref().map_or(level, |kept| kept.judged().min(level))
    }

    /// True if the alert is OK, and the state holds nothing that its next data would need.
    pub(super) fn is_idle(&self) -> bool {
        self.tracker.is_settled() && self.conditions.is_empty() && self.pending.is_none()
    }

    /// The tags of its last data, and those that it has gained.
    pub(super) fn alert_tags(&self) -> Tags {
        with_tags(&self.last.tags, self.gained.iter().as_slice())
    }
}

/// `None` while the alert is OK and its conditions have no state, which saves memory.
pub(super) type StateSlot = Option<Box<AlertState>>;

#[derive(Clone, Default)]
pub(super) struct Tracked {
    pub(super) slot: StateSlot,
    /// False while the state is new or comes from the disk. The topics have its level then.
    pub(super) has_level: bool,
    presence: Presence,
    pub(super) repeats: Repeats,
}

codec!(Tracked { slot, has_level, presence, repeats });

impl Tracked {
    /// The level that topics and receivers should have. `None` while that is unknown, or while
    /// flapping or an inhibitor holds events back.
    pub(super) fn sent_level(&self) -> Option<Level> {
        if !self.has_level {
            return None;
        }
        self.slot.as_ref().map_or(Some(Level::Ok), |state| state.tracker.sent_level())
    }
}

#[derive(Clone, Default)]
pub(super) struct States {
    /// The measurement of the first data.
    pub(super) name: Option<Str>,
    groups: Groups<Tracked>,
    /// By alert id, for data whose id is not determined by its group.
    ids: Option<Box<Groups<StatesById>>>,
    pub(super) repeats: SharedRepeats,
}

impl Tracked {
    fn is_firing_or_pending(&self) -> bool {
        self.slot.as_deref().is_some_and(|state| {
            let level = state.tracker.level().max(state.tracker.published());
            level != Level::Ok || state.pending.is_some()
        })
    }
}

type StatesById = FxHashMap<Str, Tracked>;

codec!(States { name, groups, ids, repeats });

impl States {
    /// Returns the state for the alert id of this data. An interruption before the data resets
    /// `.for()`. Returns `None` for data from before the alert was ended on request.
    pub(super) fn slot_mut(
        &mut self,
        point: PointView<'_>,
        node: &Evaluator,
        out: &mut Out<'_>,
    ) -> Option<&mut StateSlot> {
        self.tracked_mut(point, node, out).map(|(tracked, _)| &mut tracked.slot)
    }

    /// Like [`Self::slot_mut`], with what else is known about the alert and its node.
    #[inline]
    pub(super) fn tracked_mut(
        &mut self,
        point: PointView<'_>,
        node: &Evaluator,
        out: &mut Out<'_>,
    ) -> Option<(&mut Tracked, &mut SharedRepeats)> {
        let first = self.name.get_or_insert_with(|| point.name.clone());
        let id = (!node.templates.group_determines_id(point, first)).then(|| node.id(point));
        let has_level = self.entry(point.group, id.clone()).has_level;
        if !has_level && out.is_alert_forgotten(point.group, &|| node.id(point), point.time) {
            if out.sending() == Sending::All {
                out.count_dropped(DropReason::Past, point);
            }
            return None;
        }

        // Two groups may share an alert id. A new group must not take over and end the alert of the
        // other one, which sends only changes and would not raise it again.
        let reads_topics = !has_level
            && !node
                .other_owner(point, out)
                .is_some_and(|(owner, _)| self.is_firing_or_pending(&owner));
        let tracked = entry(&mut self.groups, &mut self.ids, point.group, id);
        tracked.has_level = true;
        if reads_topics {
            node.read_topics(&mut tracked.slot, point, out);
        }
        if let Some(delay) = node.delay_for(point.group)
            && delay.is_interrupted(&mut tracked.presence, out.plausible(point.time))
            && let Some(state) = &mut tracked.slot
        {
            // A sensor that reports changes has no interruptions.
            state.pending.take_if(|pending| node.silence.is_none() || pending.point.is_none());
        }
        Some((tracked, &mut self.repeats))
    }

    /// Returns the state of an alert id, and creates it if it is new. `id` is `None` if the group
    /// determines it.
    #[inline]
    fn entry(&mut self, group: &Group, id: Option<Str>) -> &mut Tracked {
        entry(&mut self.groups, &mut self.ids, group, id)
    }

    /// The state for the alert id of this data, if there is one.
    pub(super) fn get(&self, point: PointView<'_>, node: &Evaluator) -> Option<&Tracked> {
        if node.templates.group_determines_id(point, self.name.as_ref()?) {
            self.groups.get(point.group)
        } else {
            self.ids.as_ref()?.get(point.group)?.get(&node.id(point))
        }
    }

    /// The state of a group that determines its alert id.
    pub(super) fn of_group(&self, group: &Group) -> Option<&AlertState> {
        self.groups.get(group)?.slot.as_deref()
    }

    /// See [`Tracked::has_level`]. Only for a group that determines its alert id.
    pub(super) fn has_level(&self, group: &Group) -> bool {
        self.groups.get(group).is_some_and(|tracked| tracked.has_level)
    }

    /// True if the alert of this point has had newer data. Other alerts of its group do not count.
    pub(super) fn is_late(&self, point: PointView<'_>, node: &Evaluator, timing: Timing) -> bool {
        let first = self.name.as_ref().unwrap_or(point.name);
        match timing {
            Timing::LateInSeries => true,
            Timing::LateInGroup => node.templates.group_determines_id(point, first),
            Timing::InOrder | Timing::Backfill => false,
        }
    }

    /// The states of all alert ids in a group.
    pub(super) fn in_group_mut(&mut self, group: &Group) -> impl Iterator<Item = &mut Tracked> {
        let ids = self.ids.as_mut().and_then(|ids| ids.get_mut(group));
        let by_id = ids.into_iter().flat_map(FxHashMap::values_mut);
        self.groups.get_mut(group).into_iter().chain(by_id)
    }

    /// True if an alert of this group is firing, here or in its topics, or waits for `.for()`.
    pub(super) fn is_firing_or_pending(&self, group: &Group) -> bool {
        let ids = self.ids.as_ref().and_then(|ids| ids.get(group));
        let by_id = ids.into_iter().flat_map(FxHashMap::values);
        self.groups.get(group).into_iter().chain(by_id).any(Tracked::is_firing_or_pending)
    }

    pub(super) fn count_firing_or_pending(&self) -> usize {
        let by_group = self.groups.iter().map(|(_, tracked)| tracked);
        let by_id =
            self.ids.iter().flat_map(|groups| groups.iter()).flat_map(|(_, ids)| ids.values());
        by_group.chain(by_id).filter(|tracked| tracked.is_firing_or_pending()).count()
    }

    /// See [`super::AlertNode::keep_silent_alerts`]. Returns true if there were any.
    pub(super) fn keep_silent(&mut self, old: &Self) -> bool {
        let mut has_added = false;
        for (group, id, before) in old.entries() {
            let Some(firing) = before.slot.as_ref().filter(|state| state.values.id().is_some())
            else {
                continue;
            };
            self.name = self.name.take().or_else(|| old.name.clone());
            let tracked = self.entry(group, id.cloned());
            // The last points may have been too few for the conditions to judge any.
            let is_unjudged = tracked.slot.as_ref().is_some_and(|state| {
                state.tracker.level() != Level::Ok && state.last.time < firing.last.time
            });
            if !tracked.has_level || is_unjudged {
                *tracked = before.clone();
                has_added = true;
            }
        }
        has_added
    }

    /// Copies the alerts of `other` that have a state, if `is_taken` prefers that to the own one.
    pub(super) fn take_from(
        &mut self,
        other: &Self,
        is_taken: &mut dyn FnMut(Option<&AlertState>, &AlertState) -> bool,
    ) {
        for (group, id, found) in other.entries() {
            let Some(state) = &found.slot else { continue };
            self.name = self.name.take().or_else(|| other.name.clone());
            let tracked = self.entry(group, id.cloned());
            if is_taken(tracked.slot.as_deref(), state) {
                *tracked = found.clone();
            }
        }
    }

    /// Each alert with its group, and with its id unless the group determines that.
    fn entries(&self) -> impl Iterator<Item = (&Group, Option<&Str>, &Tracked)> {
        let by_group = self.groups.iter().map(|(group, tracked)| (group, None, tracked));
        let by_id = self.ids().flat_map(|(group, ids)| {
            ids.iter().map(move |(id, tracked)| (group, Some(id), tracked))
        });
        by_group.chain(by_id)
    }

    /// Drops the ids that have no state. One group can have any number of them.
    pub(super) fn drop_settled_ids(&mut self) {
        for (_, ids) in self.ids.iter_mut().flat_map(|groups| groups.iter_mut()) {
            ids.retain(|_, tracked| tracked.slot.is_some());
            ids.shrink_to_fit();
        }
    }

    /// Returns true if the group was known.
    pub(super) fn remove(&mut self, group: &Group) -> bool {
        let had_ids = self.ids.as_mut().is_some_and(|ids| ids.remove(group).is_some());
        self.groups.remove(group).is_some() || had_ids
    }

    /// Removes the group with this id. Returns the time of the newest data of its alerts.
    pub(super) fn forget(&mut self, id: &str) -> Option<Time> {
        let groups = self.groups.iter().map(|(group, _)| group);
        let mut groups = groups.chain(self.ids().map(|(group, _)| group));
        let group = groups.find(|group| group.id() == id).cloned();
        drop(groups);
        let group = group?;
        let states = self.in_group_mut(&group).filter_map(|tracked| tracked.slot.as_ref());
        let newest = states.map(|state| state.last.time).max();
        self.remove(&group);
        newest
    }

    pub(super) fn len(&self) -> usize {
        self.groups.len() + self.ids().map(|(_, ids)| ids.len()).sum::<usize>()
    }

    /// The states that may belong to this alert id.
    pub(super) fn candidates(&self, id: &str) -> impl Iterator<Item = &AlertState> {
        let by_id = self.ids().filter_map(move |(_, ids)| ids.get(id));
        let all = self.groups.iter().map(|(_, tracked)| tracked).chain(by_id);
        all.filter_map(|tracked| tracked.slot.as_deref())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Group, &Tracked)> {
        let by_id = self.ids().flat_map(|(group, ids)| std::iter::repeat(group).zip(ids.values()));
        self.groups.iter().chain(by_id)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Tracked> {
        let ids = self.ids.iter_mut().flat_map(|groups| groups.iter_mut());
        let by_id = ids.flat_map(|(_, ids)| ids.values_mut());
        self.groups.iter_mut().map(|(_, tracked)| tracked).chain(by_id)
    }

    fn ids(&self) -> impl Iterator<Item = (&Group, &StatesById)> {
        self.ids.iter().flat_map(|groups| groups.iter())
    }
}

/// [`States::entry`], for a caller that borrows the other fields, too.
#[inline(always)]
#[expect(
    clippy::inline_always,
    reason = "every point passes it twice, nearly always without an id"
)]
fn entry<'a>(
    groups: &'a mut Groups<Tracked>,
    ids: &'a mut Option<Box<Groups<StatesById>>>,
    group: &Group,
    id: Option<Str>,
) -> &'a mut Tracked {
    match id {
        None => groups.entry(group, Tracked::default),
        Some(id) => entry_with_id(ids, group, id),
    }
}

#[inline(never)]
fn entry_with_id<'a>(
    ids: &'a mut Option<Box<Groups<StatesById>>>,
    group: &Group,
    id: Str,
) -> &'a mut Tracked {
    let ids = ids.get_or_insert_default().entry(group, FxHashMap::default);
    if ids.len() >= MAX_IDS && !ids.contains_key(&id) {
        ids.clear();
    }
    ids.entry(id).or_default()
}
