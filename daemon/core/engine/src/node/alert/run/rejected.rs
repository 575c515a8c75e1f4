//! Ends the alerts whose points keep arriving after an edit, but are all rejected by its filters.
//!
//! A filter on a field can't be decided from an alert's tags, so only later points can tell.
//! Silence decides nothing. A group that its tags exclude ends at once. That is left to this module
//! if it shares its ID, because only the node knows whether other groups keep the alert firing.

use model::{Dimensions, Duration, Group, Tags, Time};
use rustc_hash::FxHashMap;

use super::AlertNode;
use super::life_cycle::Ending;
use crate::graph::Out;
use crate::message::PointView;
use crate::node::alert::last_data::MISSED_STEPS;
use crate::snapshot::codec::codec;

/// The points of a group must be rejected for this long, and for three of its usual steps.
const MIN_TIME: Duration = Duration::from_secs(45);

#[derive(Clone)]
pub(super) struct Rejections {
    /// The ids of the nodes that filter the alert's points.
    filters: Vec<usize>,
    /// The ways in which `groups` are grouped. There are several only with `groupBy(*)`.
    dimensions: Vec<Dimensions>,
    /// The groups that were firing at the edit, and have had no data since.
    groups: FxHashMap<Group, Rejected>,
    /// The wall-clock time at which to end the groups that need no rejected points.
    due: Option<Time>,
}

#[derive(Clone, Default)]
struct Rejected {
    /// The wall-clock time at which the first point was rejected.
    since: Option<Time>,
    /// The time of the newest rejected point.
    newest: Option<Time>,
    /// The number of different times.
    count: i64,
    /// How long the rejections must last. Zero if the group's tags exclude it.
    limit: Duration,
}

impl Rejected {
    fn is_excluded(&self) -> bool {
        self.limit == Duration(0)
    }
}

/// What a snapshot keeps of [`Rejections`]. The counting starts again after a restart.
#[derive(Clone, Default)]
pub(crate) struct WatchedGroups {
    filters: Vec<usize>,
    limits: Vec<(Group, Duration)>,
}

codec!(
    #[versioned]
    WatchedGroups { filters, limits }
);

impl AlertNode {
    /// Starts to watch which points of the firing alerts these nodes reject.
    pub(crate) fn watch_rejections(
        &mut self,
        filters: Vec<usize>,
        is_excluded: &dyn Fn(&Tags) -> bool,
    ) {
        let firing = self.states.iter().filter_map(|(group, tracked)| {
            let state = tracked.slot.as_ref().filter(|state| state.values.id().is_some())?;
            let limit = if is_excluded(&state.alert_tags()) {
                Duration(0)
            } else {
                state.last.usual_silence().max(MIN_TIME)
            };
            Some((group.clone(), limit))
        });
        self.watch(WatchedGroups { filters, limits: firing.collect() });
    }

    pub(super) fn watch(&mut self, WatchedGroups { filters, limits }: WatchedGroups) {
        let mut watch =
            Rejections { filters, dimensions: Vec::new(), groups: FxHashMap::default(), due: None };
        for (group, limit) in limits {
            if !watch.dimensions.contains(group.dimensions()) {
                watch.dimensions.push(group.dimensions().clone());
            }
            watch.groups.insert(group, Rejected { limit, ..Rejected::default() });
        }
        self.rejections = (!watch.groups.is_empty()).then(|| Box::new(watch));
    }

    pub(super) fn watched_groups(&self) -> WatchedGroups {
        self.rejections.as_ref().map_or_default(|watch| {
            let groups = self.states.iter().map(|(group, _)| group);
            let limits =
                groups.filter_map(|group| Some((group.clone(), watch.groups.get(group)?.limit)));
            WatchedGroups { filters: watch.filters.clone(), limits: limits.collect() }
        })
    }

    /// Call this when the node resumes.
    pub(super) fn schedule_exclusions(&mut self, now: Time) {
        if let Some(watch) = &mut self.rejections {
            watch.due = watch.groups.values().any(Rejected::is_excluded).then_some(now);
        }
    }

    /// The wall-clock time at which to call [`Self::end_excluded`].
    pub(super) fn next_exclusion(&self) -> Option<Time> {
        self.rejections.as_ref()?.due
    }

    /// Ends the groups that their tags exclude.
    pub(super) fn end_excluded(&mut self, out: &mut Out<'_>) {
        let Some(watch) = self.rejections.as_mut().filter(|watch| watch.due.is_some()) else {
            return;
        };
        watch.due = None;
        // The states have the same order on all members.
        let groups = self.states.iter().map(|(group, _)| group);
        let excluded =
            groups.filter(|group| watch.groups.get(group).is_some_and(Rejected::is_excluded));
        for group in excluded.cloned().collect::<Vec<_>>() {
            self.note_accepted(&group);
            self.end_group(&group, out.now(), Ending::Rejected, out);
        }
    }

    pub(crate) fn watches_rejections(&self) -> bool {
        self.rejections.is_some()
    }

    /// Stops watching a group.
    pub(super) fn note_accepted(&mut self, group: &Group) {
        self.rejections.take_if(|watch| {
            watch.groups.remove(group);
            watch.groups.is_empty()
        });
    }

    /// Call this when the condition of the node with the id `filter` is false for a point.
    pub(crate) fn note_rejected(&mut self, filter: usize, point: PointView<'_>, out: &mut Out<'_>) {
        let Some(watch) = self.rejections.as_mut().filter(|watch| watch.filters.contains(&filter))
        else {
            return;
        };
        let mut groups = watch.dimensions.iter().map(|by| Group::new(by, point.name, point.tags));
        let Some(group) = groups.find(|group| watch.groups.contains_key(group)) else { return };
        let rejected = watch.groups.get_mut(&group).expect("it was just found");
        let since = *rejected.since.get_or_insert(out.now());
        if rejected.newest < Some(point.time) {
            rejected.newest = Some(point.time);
            rejected.count += 1;
        }
        if rejected.count >= MISSED_STEPS && out.now().since(since) >= rejected.limit {
            self.note_accepted(&group);
            self.end_group(&group, out.plausible(point.time), Ending::Rejected, out);
        }
    }
}
