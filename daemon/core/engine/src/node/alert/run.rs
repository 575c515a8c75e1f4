//! The running alert node: keeps the level of each alert ID and raises events.
//!
//! [`AlertNode`] receives the messages and holds the state of all alerts. For each point or batch,
//! it looks up the state of one alert and passes it to the [`Evaluator`], which takes these steps:
//!
//! 1. [`evaluator`] judges the data by the conditions.
//! 2. [`life_cycle`] moves the alert to its next phase.
//! 3. [`publish`] decides what the topics are told: an event, a [`refresh`], or nothing.
//! 4. [`event`] renders the event, sends it, and forwards its data.
//!
//! Each of the other modules adds one feature to these two types.

mod barrier;
mod compare_levels;
mod edit;
mod evaluator;
mod event;
mod expire;
mod former_ids;
mod gained_tags;
mod inhibit;
pub(super) mod inspect;
mod last_values;
pub(super) mod life_cycle;
mod mistakes;
mod old_events;
mod overrides;
mod publish;
pub(super) mod refresh;
mod rejected;
mod shared_ids;
mod silence;
mod topics;
mod withheld;

use std::sync::Arc;

use alert::HandlerSpec;
use model::{Batch, Dbrp, Duration, Group, Str, Time};
use tick::TaskType;

use self::compare_levels::Differences;
pub(super) use self::evaluator::Evaluator;
use self::life_cycle::Input;
use self::mistakes::Mistakes;
use self::rejected::Rejections;
pub(crate) use self::rejected::WatchedGroups;
use self::shared_ids::SharedIds;
use super::Alert;
use super::expiry::Expiry;
use super::states::{StateSlot, States};
use crate::graph::Out;
use crate::group::Grouper;
use crate::message::{GroupedPoint, PointView, views};
use crate::node::{RunningNode, StartContext};
use crate::size::Measurement;
use crate::snapshot::codec::{Codec as _, Decoded, Decoder};
use crate::snapshot::{Resumption, SavedFields, SnapshotOrigin};
use crate::task::StateVisitor;
use crate::{ClockStep, Failure};

/// A running `alert`. Besides the methods of [`RunningNode`], a task calls these, which it reaches
/// through [`RunningNode::as_alert`]:
///
/// | Purpose | Methods |
/// |---|---|
/// | Report data that doesn't reach the node | [`Self::observe`], [`Self::note_source`], [`Self::note_rejected`] |
/// | Continue after an edit | [`Self::adapt_to_edit`], [`Self::keep_silent_alerts`] |
/// | Begin with the last values of sensors | [`Self::hold_last_values`], [`Self::take_last_values`] |
/// | Keep the topics correct | [`Self::sending_changed`], [`Self::compare_levels`] |
/// | Register the inline handlers | [`Self::handlers`] |
/// | Describe the alerts to users | those in [`inspect`] |
pub(crate) struct AlertNode {
    evaluator: Evaluator,
    states: States,
    /// The alerts that have another level in their topics; `None` if there are none. They concern
    /// only this member, and are not saved.
    differences: Option<Box<Differences>>,
    /// `None` unless an edit has changed a filter, and an alert has had no data since.
    rejections: Option<Box<Rejections>>,
    /// `None` until a group fires whose ID other groups can have too.
    shared_ids: Option<Box<SharedIds>>,
    /// `None` without `.expire()`.
    expiry: Option<Box<Expiry>>,
    /// See [`Alert::is_endless`].
    is_endless: bool,
    /// For an endless alert in a stream task: the databases whose writes let `.expire()` run.
    watched_dbrps: Option<Arc<[Dbrp]>>,
    mistakes: Option<Box<Mistakes>>,
    /// The node gets computed results, and observes the points behind them.
    is_observer: bool,
    /// Finds the group of an observed point, if a `groupBy` lies in between.
    grouper: Option<Box<Grouper>>,
    /// Barriers let the time of `.for()` and `.keepFor()` pass. False if the only barriers are
    /// those that delete their group.
    follows_barriers: bool,
}

/// The data behind an event.
#[derive(Clone, Copy)]
struct Subject<'a> {
    /// For a batch: the tags of its group, and the fields of its worst point.
    point: PointView<'a>,
    batch: Option<&'a Batch>,
    /// The alert has had newer data, so this data can only raise its level.
    is_late: bool,
}

impl<'a> Subject<'a> {
    /// A single point that is not late.
    fn from_point(point: PointView<'a>) -> Self {
        Self { point, batch: None, is_late: false }
    }
}

impl AlertNode {
    pub(in crate::node) fn start(
        alert: Arc<Alert>,
        start: &StartContext<'_>,
    ) -> Result<Self, String> {
        let is_endless = alert.is_endless();
        let is_stream = start.plan.task_type() == TaskType::Stream;
        let has_timers = alert.delay.is_some() || alert.keep.is_some();
        Ok(Self {
            evaluator: Evaluator::new(alert, start)?,
            states: States::default(),
            differences: None,
            rejections: None,
            shared_ids: None,
            expiry: None,
            is_endless,
            watched_dbrps: (is_endless && is_stream).then(|| Arc::clone(&start.settings.dbrps)),
            mistakes: None,
            is_observer: start.plan.is_observer(start.name),
            grouper: start.plan.regrouping(start.name).map(|by| Box::new(Grouper::new(by))),
            follows_barriers: has_timers && start.plan.gets_lasting_barriers(start.name),
        })
    }

    /// Judges a point and advances its alert. Unlike [`RunningNode::point`], this doesn't restart
    /// the timer of `.expire()`.
    pub(in crate::node) fn evaluate(&mut self, grouped: &GroupedPoint, out: &mut Out<'_>) {
        self.evaluator.overrides.iter_mut().for_each(|all| all.note_group(&grouped.group));
        if !self.evaluator.may_share_ids() {
            return self.judge_point(grouped, out);
        }
        self.restore_owner(grouped.view(), out);
        self.drop_overdue_groups(&grouped.group, grouped.point.time, out);
        self.among_groups(&grouped.group, |node| node.judge_point(grouped, out));
    }

    fn judge_point(&mut self, grouped: &GroupedPoint, out: &mut Out<'_>) {
        let Self { states, evaluator, .. } = self;
        let point = grouped.view();
        let is_late = states.is_late(point, evaluator, out.timing());
        let subject = Subject { point, batch: None, is_late };
        let Some((tracked, shared)) = states.tracked_mut(point, evaluator, out) else { return };

        let judgement = evaluator.judge(point, &mut tracked.slot, point, out);
        // The count of a `deadman` that has had no points lacks all tags.
        if self.is_observer && !point.tags.is_empty() {
            Mistakes::note_judgement(&mut self.mistakes, point.group, out);
        }
        let Some(judgement) = judgement else { return };

        let has_timers = evaluator.silence.is_some() && !is_late;
        if has_timers {
            evaluator.note_judgement(tracked, shared, point, judgement, out);
        } else if evaluator.withheld.is_some() && !is_late {
            // The last values of sensors are told from logs even if the node has no timers.
            let state = evaluator.conditions_for(point.group).state_of(point);
            tracked.repeats.add(judgement.level, state, point.time, shared);
        }

        // Most alerts have no state, because they are OK and stay OK.
        let slot = &mut tracked.slot;
        if slot.is_some() {
            let had_timer = has_timer(slot);
            let had_point = silence::has_point(slot);
            if let Some(event) = evaluator.advance(slot, Input::Judged(judgement), subject, out) {
                evaluator.forward(grouped, &event, out);
            }
            if (self.follows_barriers || has_timers) && !is_late {
                barrier::remember(slot, grouped, judgement);
            }
            let has_turned = had_timer != has_timer(slot);
            if has_timers {
                evaluator.drop_passing_value(tracked, *shared, out);
                if had_point || silence::has_point(&tracked.slot) {
                    self.set_timer(point.group, out);
                }
            }
            if has_turned {
                self.note_turn(point, out);
            }
        }
        self.correct_with(subject, out);
    }

    fn judge_batch(&mut self, batch: &Batch, first: PointView<'_>, out: &mut Out<'_>) {
        let Self { states, evaluator, .. } = self;
        let whole = PointView { tags: batch.group.tags(), time: batch.tmax, ..first };
        let Some(slot) = states.slot_mut(whole, evaluator, out) else { return };
        let Some((judgement, point)) = evaluator.judge_batch(batch, slot, whole, out) else {
            return;
        };

        let subject = Subject { point, batch: Some(batch), is_late: out.timing().is_late() };
        let event = evaluator.advance(slot, Input::Judged(judgement), subject, out);
        self.correct_with(subject, out);
        if let Some(event) = event {
            self.evaluator.forward_batch(batch, &event, out);
        }
    }

    /// Drops the state of a group, so that its next data takes the level from the topics.
    pub(in crate::node) fn forget_level(&mut self, group: &Group) {
        self.states.remove(group);
        self.note_level(group);
    }

    /// The anonymous topic and its inline handlers, if there are any.
    pub(crate) fn handlers(&self) -> Option<(Str, Vec<HandlerSpec>)> {
        Some((self.evaluator.anonymous()?.clone(), self.evaluator.handlers.to_vec()))
    }

    /// See [`crate::Task::default_ids`].
    pub(crate) fn default_id(&self) -> Option<Arc<alert::DefaultId>> {
        self.evaluator.topics().next().and(self.evaluator.default_id.clone())
    }
}

/// True if a timer of `.for()` is running.
fn has_timer(slot: &StateSlot) -> bool {
    slot.as_ref().is_some_and(|state| state.pending.is_some())
}

// `DeadmanNode` wraps this node, so a method that is added here must be forwarded there. Only
// the timers of groups need not, because its counts never stop.
impl RunningNode for AlertNode {
    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        self.note_data(&point.group, point.point.time, out);
        self.evaluate(point, out);
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let Some(first) = views(batch).next() else { return };
        self.note_data(&batch.group, batch.tmax, out);
        self.evaluator.overrides.iter_mut().for_each(|all| all.note_group(&batch.group));
        self.restore_owner(PointView { tags: batch.group.tags(), ..first }, out);
        self.drop_overdue_groups(&batch.group, batch.tmax, out);
        self.among_groups(&batch.group, |node| node.judge_batch(batch, first, out));
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        self.among_groups(group, |node| {
            for tracked in node.states.in_group_mut(group) {
                node.evaluator.pass_time(&mut tracked.slot, time, out);
            }
        });
        out.barrier(group, time);
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        out.set_timer(group, None);
        self.expiry.iter_mut().for_each(|expiry| expiry.remove(group));
        self.evaluator.overrides.iter_mut().for_each(|all| all.remove(group));
        self.evaluator.shared_tags.iter_mut().for_each(|shared| shared.remove(group));
        if let Some(mistakes) = &mut self.mistakes {
            mistakes.take_failure(group);
        }
        if self.states.remove(group) {
            self.note_level(group);
            out.delete_group(group);
        }
    }

    fn wakes_at(&self) -> Option<Time> {
        self.next_expiry().into_iter().chain(self.next_exclusion()).min()
    }

    fn wake(&mut self, out: &mut Out<'_>) {
        self.end_excluded(out);
        self.expire(out);
    }

    fn pass_silence(&mut self, group: &Group, due: Time, out: &mut Out<'_>) {
        self.among_groups(group, |node| node.complete_waits(group, due, out));
    }

    fn set_timers(&mut self, out: &mut Out<'_>) {
        let waiting = self.states.iter().filter(|(_, tracked)| silence::has_point(&tracked.slot));
        for group in waiting.map(|(group, _)| group.clone()).collect::<Vec<_>>() {
            self.set_timer(&group, out);
        }
    }

    fn clock_stepped(&mut self, step: ClockStep) {
        self.expiry.iter_mut().for_each(|expiry| expiry.clock_stepped(step));
    }

    fn rewind(&mut self, group: &Group, by: Duration) {
        for state in self.states.in_group_mut(group).filter_map(|tracked| tracked.slot.as_mut()) {
            state.tracker.rewind(by);
            state.pending.iter_mut().for_each(|pending| pending.rewind(by));
            state.kept.iter_mut().for_each(|kept| kept.rewind(by));
        }
    }

    fn save(&self) -> SavedFields {
        vec![
            Box::new(self.states.clone()),
            Box::new(self.evaluator.positions.clone()),
            Box::new(self.expiry.clone()),
            Box::new(self.evaluator.shared_tags.clone()),
            Box::new(self.watched_groups()),
        ]
    }

    fn restore(&mut self, from: &mut Decoder<'_>) -> Decoded<()> {
        self.states = from.read()?;
        self.evaluator.positions = from.read()?;
        self.expiry = from.read()?;
        self.evaluator.shared_tags = from.read()?;
        self.watch(from.read()?);
        Ok(())
    }

    fn measure(&self, measurement: &mut Measurement) {
        self.states.measure(measurement);
        self.expiry.measure(measurement);
        self.evaluator.shared_tags.measure(measurement);
        self.grouper.iter().for_each(|grouper| grouper.measure(measurement));
        self.evaluator.positions.measure(measurement);
        self.evaluator.overrides.iter().for_each(|all| all.measure(measurement));
    }

    fn resume(&mut self, resumption: &Resumption<'_>) {
        // The topics are newer than a snapshot on disk, but may lag behind another member's task.
        if resumption.origin != SnapshotOrigin::Peer {
            self.states.iter_mut().for_each(|tracked| tracked.has_level = false);
        }
        self.schedule_exclusions(resumption.now);
        self.register_inhibitions();
        self.index_shared_ids();
    }

    fn forget_group(&mut self, id: &str, out: &mut Out<'_>) -> Option<Time> {
        let newest = self.states.forget(id)?;
        self.index_shared_ids();
        Some(out.plausible(newest))
    }

    fn needs_group(&self, group: &Group) -> bool {
        self.states.is_firing_or_pending(group)
    }

    /// The memory that the member's topics and handlers need for firing or pending alerts.
    fn reserved(&self) -> usize {
        self.states.count_firing_or_pending() * crate::node::stats::ALERT_BYTES
    }

    fn drop_caches(&mut self) {
        self.states.drop_settled_ids();
        self.evaluator.overrides.iter_mut().for_each(|all| all.drop_cache());
        self.grouper.iter_mut().for_each(|grouper| grouper.forget_unused());
    }

    fn cardinality(&self) -> usize {
        self.states.len()
    }

    fn counters(&self) -> Vec<(&'static str, i64)> {
        let [oks, infos, warns, crits] = self.evaluator.triggered;
        vec![
            ("alerts_inhibited", self.evaluator.inhibited),
            ("alerts_triggered", oks + infos + warns + crits),
            ("crits_triggered", crits),
            ("infos_triggered", infos),
            ("oks_triggered", oks),
            ("warns_triggered", warns),
        ]
    }

    fn visit_states(&self, now: Time, visit: StateVisitor<'_>) {
        for (group, tracked) in self.states.iter() {
            visit(group.tags(), self.evaluator.group_state(group, tracked.slot.as_deref(), now));
        }
    }

    fn failure(&self, _: &Str) -> Option<Failure> {
        self.mistakes.as_ref()?.unjudged.as_ref().map(|(_, failure)| failure.clone())
    }

    fn as_alert(&self) -> Option<&Self> {
        Some(self)
    }

    fn as_alert_mut(&mut self) -> Option<&mut Self> {
        Some(self)
    }
}
