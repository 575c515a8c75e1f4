//! Ends the alerts of the groups that have expired.

use alert::{Body, Level, TopicLevels};
use model::{Duration, Fields, Group, Time};
use rustc_hash::FxHashSet;

use super::life_cycle::{Ending, Input};
use super::{AlertNode, Evaluator, Subject};
use crate::graph::Out;
use crate::message::PointView;
use crate::node::SourceActivity;
use crate::node::alert::states::AlertState;

impl AlertNode {
    /// Notes that a group has data, which restarts its timer.
    #[inline]
    pub(super) fn note_data(&mut self, group: &Group, time: Time, out: &Out<'_>) {
        if out.is_silence() {
            return;
        }
        if self.rejections.is_some() {
            self.note_accepted(group);
        }
        if let Some(limit) = self.evaluator.alert.expire {
            let expiry = self.expiry.get_or_insert_default();
            expiry.note_data(group, out.plausible(time), out.now(), limit);
        }
    }

    /// Tells the node that its source is working, even if none of that data gets here. This lets
    /// the timers of all groups run, if the activity counts for the alert.
    pub(crate) fn note_source(&mut self, activity: SourceActivity, now: Time) {
        let counts = activity == SourceActivity::Data || self.is_endless;
        if counts
            && let Some((expiry, limit)) = self.expiry.as_mut().zip(self.evaluator.alert.expire)
        {
            expiry.advance(now, limit);
        }
    }

    /// The wall-clock time at which to call [`Self::expire`].
    pub(super) fn next_expiry(&self) -> Option<Time> {
        let expiry = self.expiry.as_ref()?;
        let limit = if self.watched_dbrps.is_some() { self.evaluator.alert.expire } else { None };
        expiry.due().or_else(|| expiry.next_check(limit?))
    }

    /// Adapts the timers to an edit, which may have added, changed or removed `.expire()`.
    pub(super) fn adapt_expiry(&mut self) {
        if self.evaluator.alert.expire.is_none() {
            self.expiry = None;
            return;
        }
        let expiry = self.expiry.get_or_insert_default();
        expiry.search_soon();
        for (group, tracked) in self.states.iter() {
            expiry.watch(group, tracked.slot.as_ref().map_or(Time(0), |state| state.last.time));
        }
    }

    /// Starts the timers of the alerts that only the topics know, because the task has lost its
    /// state. Their groups may never have data again.
    pub(super) fn watch_orphans(&mut self, levels: &TopicLevels, out: &mut Out<'_>) {
        let Self { states, evaluator, expiry: Some(expiry), .. } = self else { return };
        let Some(example) = states.iter().next().map(|(group, _)| group.clone()) else { return };
        let all = states.iter().filter_map(|(_, tracked)| tracked.slot.as_ref());
        let known: FxHashSet<_> = all.map(|state| &*state.texts.group).collect();
        let orphans = evaluator.topics().flat_map(|topic| {
            let firing = levels.for_source(&evaluator.source, topic).into_iter();
            firing.filter(|alert| !known.contains(alert.group)).map(move |alert| (topic, alert))
        });
        for (topic, alert) in orphans.collect::<Vec<_>>() {
            let Some(state) = evaluator.topic_state(topic, alert.id, out) else { continue };
            let name = &state.origin.name;
            let tags = &state.origin.tags;
            let group = &Group::new(example.dimensions(), name, tags);
            if state.level != Level::Ok && group.id() == alert.group {
                let fields = &Fields::empty();
                let point = PointView { name, group, tags, fields, time: state.time };
                if let Some(Some(orphan)) = states.slot_mut(point, evaluator, out) {
                    orphan.last.forget_arrival();
                }
                expiry.watch(group, state.time);
            }
        }
    }

    /// Ends the alerts of the expired groups, and asks the task to forget these.
    pub(super) fn expire(&mut self, out: &mut Out<'_>) {
        let Self { evaluator, expiry: Some(expiry), watched_dbrps, .. } = self else { return };
        let Some(limit) = evaluator.alert.expire else { return };
        if let Some(dbrps) = watched_dbrps {
            expiry.check_database(out.now(), limit, |since| out.has_write_since(dbrps, since));
        }
        if expiry.due().is_none() {
            return;
        }

        for (group, newest) in expiry.search(limit) {
            self.end_group(&group, newest.plus(limit), Ending::NoData(limit), out);
            out.forget_group(group);
        }
    }

    /// Ends the alerts of a group at this time, without any data.
    pub(super) fn end_group(&mut self, group: &Group, time: Time, why: Ending, out: &mut Out<'_>) {
        self.among_groups(group, |Self { states, evaluator, .. }| {
            let alerts = states.in_group_mut(group).filter_map(|tracked| tracked.slot.as_ref());
            for last in alerts.map(|state| state.last.clone()).collect::<Vec<_>>() {
                let (name, tags, fields) = (&last.name, &last.tags, &Fields::empty());
                let point = PointView { name, group, tags, fields, time };
                if let Some(slot) = states.slot_mut(point, evaluator, out) {
                    evaluator.advance(slot, Input::End(why), Subject::from_point(point), out);
                    *slot = None;
                }
            }
        });
    }
}

impl Evaluator {
    /// Stops an alert from inhibiting, and ends it in the topics if it is firing there.
    pub(super) fn end(
        &mut self,
        state: &mut AlertState,
        point: PointView<'_>,
        why: Ending,
        out: &mut Out<'_>,
    ) {
        self.inhibit(state, false);
        if state.tracker.published() == Level::Ok {
            return;
        }
        let time = point.time.max(state.tracker.last());
        state.tracker.step(&self.rules, time, Level::Ok);
        let subject = Subject::from_point(PointView { time, ..point });
        // The templates may fail without fields, and their texts are replaced.
        let (body, _) = self.render(state, state.tracker.duration(time), subject);
        let (why, position_time) = match why {
            Ending::NoData(limit) => (format!("no data received for {limit}"), time),
            // Members apply an edit at different times, but must agree on the position.
            Ending::Rejected => {
                let why = format!("an edit of the task {} has filtered out its points", self.task);
                (why, state.tracker.last().plus(Duration(1)))
            }
        };
        let mut body = body.ended(&why);
        if let Some(sent) = self.topics().find_map(|topic| self.topic_state(topic, &body.id, out)) {
            body.data.annotations = sent.origin.annotations;
        }
        self.raise_at(position_time, Body { quiet: self.alert.no_recoveries, ..body }, out);
    }
}
