//! Finds the alerts whose topics have another level than the node, and proposes corrections.
//!
//! A correction changes no saved state and is not passed to child nodes, so the task stays the same
//! on all members. The member decides if it is sent.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{Body, Correction, Details, Insertions, Level, TopicLevel, TopicLevels};
use model::{Fields, Group, Str};
use rustc_hash::FxHashMap;

use super::{AlertNode, Subject};
use crate::Agreement;
use crate::effect::Effect;
use crate::graph::{Doubt, Out, Sending};
use crate::message::PointView;

/// After this many comparisons, a difference is not due to an event that is under way.
const LASTING: u8 = 2;
/// After this many comparisons, a difference is corrected without waiting for data.
const OVERDUE: u8 = 4;
/// Maximum number of differences per node and topic. The rest wait until these are corrected.
const MAX_DIFFERENCES: usize = 10_000;

/// The result of a node's last comparison.
pub(super) struct Differences {
    agreement: Agreement,
    /// See [`AlertNode::correct_only_to_ok`].
    only_to_ok: bool,
    /// By topic and alert id.
    alerts: BTreeMap<(Str, Str), Difference>,
}

struct Difference {
    group: Group,
    /// The level in the topic.
    level: Level,
    /// The number of comparisons in a row that have found it.
    count: u8,
}

impl AlertNode {
    /// See [`crate::Task::compare_levels`].
    pub(crate) fn compare_levels(
        &mut self,
        levels: &TopicLevels,
        agreement: Agreement,
        out: &mut Out<'_>,
    ) {
        // A group that is unknown here may be writing to another member.
        if agreement != Agreement::FedLocally || levels.are_all_own {
            self.watch_orphans(levels, out);
        }

        let before = self.differences.take().map_or_default(|before| before.alerts);
        let mut alerts = BTreeMap::new();
        for topic in self.evaluator.topics() {
            let firing = levels.for_source(&self.evaluator.source, topic);
            for (id, group, level) in self.differing(&firing).into_iter().take(MAX_DIFFERENCES) {
                let id = Str::from(id);
                let key = (topic.clone(), id.clone());
                let same = before.get(&key).filter(|before| before.level == level);
                let count = same.map_or(1, |before| before.count.saturating_add(1));
                let difference = Difference { group: group.clone(), level, count };
                if count >= OVERDUE && agreement == Agreement::Always {
                    self.correct_without_data(topic, &id, &difference, out);
                } else {
                    alerts.insert(key, difference);
                }
            }
        }
        self.differences = (!alerts.is_empty())
            .then(|| Box::new(Differences { agreement, only_to_ok: false, alerts }));
    }

    /// Until the next comparison, proposes a correction only if the node's level is OK.
    pub(in crate::node) fn correct_only_to_ok(&mut self) {
        if let Some(differences) = &mut self.differences {
            differences.only_to_ok = true;
        }
    }

    /// Compares the node with its `firing` alerts in one topic. Returns the id, the group and
    /// the topic's level of those that may differ. Groups that the node does not know are left out.
    fn differing<'a>(&'a self, firing: &[TopicLevel<'a>]) -> Vec<(&'a str, &'a Group, Level)> {
        let mut unmatched: FxHashMap<_, _> =
            firing.iter().map(|alert| ((alert.group, alert.id), alert.level)).collect();
        let by_id: FxHashMap<_, _> = firing.iter().map(|alert| (alert.id, alert.level)).collect();
        let mut differing = Vec::new();
        for (group, tracked) in self.states.iter() {
            let Some(state) = &tracked.slot else { continue };
            let Some(id) = state.values.id() else { continue };
            let own_event = unmatched.remove(&(&*state.texts.group, &**id));
            let level = own_event.unwrap_or(Level::Ok);
            // Another group with the same ID may have raised this level, or a higher one.
            let is_covered = |own: Level| {
                own_event.is_none() && by_id.get(&**id).is_some_and(|sent| own <= *sent)
            };
            if tracked.sent_level().is_some_and(|own| own != level && !is_covered(own)) {
                differing.push((&**id, group, level));
            }
        }
        // The state of an alert that is OK does not have its id.
        let mut by_group: FxHashMap<&str, Vec<_>> = FxHashMap::default();
        for ((group, id), level) in BTreeMap::from_iter(unmatched) {
            by_group.entry(group).or_default().push((id, level));
        }
        for (group, _) in self.states.iter() {
            if by_group.is_empty() {
                break;
            }
            let alerts = by_group.remove(group.id().as_str()).unwrap_or_default();
            differing.extend(alerts.into_iter().map(|(id, level)| (id, group, level)));
        }
        differing
    }

    /// Corrects a lasting difference with the data that the node has just evaluated.
    #[inline]
    pub(super) fn correct_with(&mut self, subject: Subject<'_>, out: &mut Out<'_>) {
        if self.differences.is_some() && !subject.is_late && out.sending() == Sending::All {
            self.correct_differences(subject, out);
        }
    }

    #[cold]
    fn correct_differences(&mut self, subject: Subject<'_>, out: &mut Out<'_>) {
        let Some(mut differences) = self.differences.take_if(|_| !out.has_deferred()) else {
            return;
        };
        let is_fed_locally = differences.agreement == Agreement::FedLocally;
        let id = self.evaluator.id(subject.point);
        for topic in self.evaluator.topics() {
            let key = (topic.clone(), id.clone());
            let Some(difference) = differences.alerts.get(&key) else { continue };
            if difference.count < LASTING || difference.group != *subject.point.group {
                continue;
            }
            let is_certain = |body: &Body| match out.doubt() {
                Doubt::None => body.level == Level::Ok || !differences.only_to_ok,
                Doubt::LowerBound => body.level > difference.level,
                Doubt::Incomplete => false,
            };
            if let Some(body) = self.correction(difference, subject, out).filter(is_certain) {
                let body = Arc::new(body);
                out.effect(Effect::Correct(Correction {
                    topic: topic.clone(),
                    body,
                    is_fed_locally,
                }));
            }
            differences.alerts.remove(&key);
        }
        self.differences = Some(differences);
    }

    /// Corrects an overdue difference. The event has no fields, so it gets the default message.
    fn correct_without_data(
        &self,
        topic: &Str,
        id: &Str,
        difference: &Difference,
        out: &mut Out<'_>,
    ) {
        let group = &difference.group;
        let origin = self.evaluator.topic_state(topic, id, out).map(|state| state.origin);
        let origin = origin.filter(|origin| origin.source == self.evaluator.source);
        let (name, tags) = match (&origin, &self.states.name) {
            (Some(origin), _) => (&origin.name, &origin.tags),
            (None, Some(name)) => (name, group.tags()),
            (None, None) => return,
        };
        let point = PointView { name, group, tags, fields: &Fields::empty(), time: out.now() };
        let subject = Subject::from_point(point);
        let body = self.correction(difference, subject, out);
        let Some(mut body) = body.filter(|body| body.id == *id) else { return };
        body.message = format!("{id} is {}", body.level).into();
        body.insertions = Insertions::default();
        body.details = Details::from_plain_text(&body.message);
        if let Some(origin) = origin {
            body.data.annotations = origin.annotations;
        }
        let body = Arc::new(body);
        out.effect(Effect::Correct(Correction {
            topic: topic.clone(),
            body,
            is_fed_locally: false,
        }));
    }

    /// The event with the node's level, if that still differs and may be sent.
    fn correction(
        &self,
        difference: &Difference,
        subject: Subject<'_>,
        out: &Out<'_>,
    ) -> Option<Body> {
        let evaluator = &self.evaluator;
        let tracked = self.states.get(subject.point, evaluator)?;
        let level = tracked.sent_level()?;
        let mut state = evaluator.new_state(subject.point, out.now());
        if level != Level::Ok
            && let Some(own) = tracked.slot.as_ref()
        {
            state.tracker = own.tracker.clone();
            state.gained = own.gained.clone();
            state.kept.clone_from(&own.kept);
        } else {
            let id = evaluator.id(subject.point);
            let sent = evaluator.topics().find_map(|topic| evaluator.topic_state(topic, &id, out));
            state.gained = sent.map_or_default(|sent| sent.origin.gained_tags);
        }
        let is_outranked = level < self.highest_beside(subject.point.group);
        if is_outranked
            || level == difference.level
            || (level != Level::Ok && evaluator.is_inhibited(&state))
        {
            return None;
        }
        let duration = state.tracker.duration(out.plausible(subject.point.time));
        let (body, _) = evaluator.render(&mut state, duration, subject);
        Some(Body { quiet: level == Level::Ok && evaluator.alert.no_recoveries, ..body })
    }
}
