//! The compiled settings of an alert node, and how it judges a point or a batch.

use std::sync::Arc;

use alert::{DefaultId, EventState, HandlerSpec, Level, Position, Positions, ServerInfo, Source};
use model::{Batch, Duration, Str, Tags, Time};

use super::former_ids::FormerIds;
use super::old_events::OldEvents;
use super::overrides::Overrides;
use super::refresh::LastText;
use super::withheld::Withheld;
use crate::Inhibitors;
use crate::graph::Out;
use crate::message::{PointView, views};
use crate::node::alert::conditions::{ConditionState, Conditions, Judgement};
use crate::node::alert::judged_values::ValueLog;
use crate::node::alert::keep_for::Keeping;
use crate::node::alert::last_data::LastData;
use crate::node::alert::level_tracker::{LevelTracker, Rules};
use crate::node::alert::pending::Delay;
use crate::node::alert::resets::TimerResets;
use crate::node::alert::shared_tags::SharedTags;
use crate::node::alert::states::{AlertState, StateSlot};
use crate::node::alert::templates::{GroupTexts, TemplateData, Templates};
use crate::node::alert::{Alert, handlers};
use crate::node::{StartContext, ensure};
use crate::plan::AlertSilence;
use crate::size;
use crate::snapshot::codec::plain_codec;

/// The maximum `history`. Flapping detection walks it for every point.
const MAX_KEPT_LEVELS: i64 = 100_000;

/// The part of the node that all its alerts share. Its methods take the state of one alert.
pub(in crate::node::alert) struct Evaluator {
    pub(super) alert: Arc<Alert>,
    pub(super) conditions: Conditions,
    /// `None` if all groups have the task's own vars.
    pub(super) overrides: Option<Box<Overrides>>,
    /// An empty state, for the conditions of groups that have none.
    blank: Box<ConditionState>,
    pub(super) delay: Option<Delay>,
    pub(super) resets: TimerResets,
    pub(super) keeping: Option<Keeping>,
    /// `None` if only points and barriers let the time of `delay` and `keeping` pass.
    pub(in crate::node::alert) silence: Option<AlertSilence>,
    /// See [`crate::Plan::low_result_levels`].
    pub(super) low_result_levels: Option<[bool; 3]>,
    /// `None` until the node observes a point.
    pub(super) shared_tags: Option<Box<SharedTags>>,
    pub(super) rules: Rules,
    pub(in crate::node::alert) templates: Templates,
    pub(super) task: Str,
    server: Arc<ServerInfo>,
    pub(super) source: Source,
    /// `None` if the node has its own ID, or is a `deadman`.
    pub(super) default_id: Option<Arc<DefaultId>>,
    /// The interval of the `stats` node that feeds this one, if there is one.
    pub(super) count_interval: Option<Duration>,
    pub(super) handlers: Box<[HandlerSpec]>,
    pub(super) inhibitors: Inhibitors,
    /// See [`former_ids`](super::former_ids).
    pub(super) former_ids: FormerIds,
    /// Events below this level aren't sent: see [`shared_ids`](super::shared_ids).
    pub(super) floor: Level,
    /// `None` until the first event.
    pub(super) positions: Option<Box<Positions>>,
    /// The events that are held back while the task reads its history; otherwise `None`.
    pub(super) withheld: Option<Box<Withheld>>,
    /// `None` unless each event of the node is news, as with `crit(lambda: TRUE)` on a log.
    pub(super) old_events: Option<Box<OldEvents>>,
    /// The children that can get the data of a withheld event again without counting it twice.
    pub(super) stateless_children: Box<[usize]>,
    /// Events by level.
    pub(super) triggered: [i64; 4],
    pub(super) inhibited: i64,
}

plain_codec!(Positions => |positions| {
    let entry = |id: &Str| size_of::<(Str, Position)>() + id.heap_bytes();
    positions.ids().into_iter().map(|ids| size::sum(ids, entry)).sum()
});

impl Evaluator {
    /// Compiles conditions and templates, and checks the handlers.
    pub(super) fn new(alert: Arc<Alert>, start: &StartContext<'_>) -> Result<Self, String> {
        let settings = start.settings;
        let source = Source::for_node(settings.replay.as_deref(), &settings.task_id, start.name);
        let conditions = Conditions::start(&alert, start)?;
        let templates = Templates::parse(&alert, &settings.zone)?;
        let error = "alert flap thresholds are percentages and should be between 0 and 1";
        ensure(!alert.flapping || alert.flap_low.max(alert.flap_high) <= 1.0, error)?;
        let handlers = handlers::specs(&alert.handlers, source.name(), settings)?;

        let rules = Rules {
            kept_levels: alert.kept_levels.clamp(2, MAX_KEPT_LEVELS) as usize,
            flapping: alert.flapping.then_some((alert.flap_low, alert.flap_high)),
            state_changes_only: alert.state_changes_only || settings.sections.state_changes_only(),
            interval: alert.interval,
        };
        let reports_lines = alert.is_endless() && start.plan.task_type() == tick::TaskType::Stream;
        let is_used = alert.conditions.each_ref().map(Option::is_some);

        Ok(Self {
            conditions,
            overrides: Overrides::compile(&alert, start)?,
            blank: Box::default(),
            delay: alert.delay.map(|duration| Delay { duration, is_used }),
            resets: TimerResets::default(),
            keeping: alert.keep.map(|duration| Keeping { duration, is_used }),
            silence: start.plan.alert_silence(start.name).filter(|_| start.lateness().0 > 0),
            low_result_levels: start.plan.low_result_levels(start.name),
            shared_tags: None,
            rules,
            templates,
            task: settings.task_id.clone(),
            server: Arc::clone(&settings.server),
            alert,
            source,
            default_id: start.plan.default_id(&settings.task_id, start.name).map(Arc::new),
            count_interval: start.plan.count_interval(start.name),
            handlers: handlers.into(),
            inhibitors: settings.inhibitors.clone(),
            former_ids: FormerIds::default(),
            floor: Level::Ok,
            positions: None,
            withheld: None,
            old_events: reports_lines.then(Box::default),
            stateless_children: start.plan.stateless_children(start.name),
            triggered: [0; 4],
            inhibited: 0,
        })
    }

    /// The alert id of this data. Template errors are reported later, with the event.
    pub(in crate::node::alert) fn id(&self, point: PointView<'_>) -> Str {
        let mut texts = GroupTexts::new(point.group);
        let group = texts.group.clone();
        self.render_id(&self.template_data(point, &group), &mut texts, &mut Vec::new())
    }

    pub(super) fn render_id(
        &self,
        data: &TemplateData<'_>,
        texts: &mut GroupTexts,
        errors: &mut Vec<String>,
    ) -> Str {
        let former = self.former_ids.as_ref().and_then(|ids| ids.get(&texts.group));
        former.cloned().unwrap_or_else(|| self.templates.id(data, texts, errors))
    }

    pub(super) fn template_data<'a>(
        &'a self,
        point: PointView<'a>,
        group: &'a str,
    ) -> TemplateData<'a> {
        let Self { task, server, .. } = self;
        TemplateData { point, task, group, server, event: None, message: None }
    }

    pub(super) fn new_state(&self, point: PointView<'_>, now: Time) -> Box<AlertState> {
        Box::new(AlertState {
            conditions: ConditionState::default(),
            pending: None,
            kept: None,
            last: LastData::new(point, now),
            gained: Tags::empty(),
            tracker: LevelTracker::new(&self.rules, None),
            texts: GroupTexts::new(point.group),
            inhibition: None,
            values: ValueLog::default(),
            last_text: LastText::default(),
        })
    }

    /// Returns the level after a point, or `None` if it cannot be determined. Creates the state for
    /// `owner`, the point itself or its batch, once it is needed.
    pub(super) fn judge(
        &mut self,
        point: PointView<'_>,
        slot: &mut StateSlot,
        owner: PointView<'_>,
        out: &mut Out<'_>,
    ) -> Option<Judgement> {
        let overridden = self.overrides.as_ref().and_then(|all| all.conditions(point.group));
        let conditions = overridden.unwrap_or(&self.conditions);
        if let Some(state) = slot {
            return conditions.judge(point, state.tracker.level(), &mut state.conditions, out);
        }
        let judgement = conditions.judge(point, Level::Ok, &mut self.blank, out);
        if judgement.is_some_and(|judgement| judgement.level != Level::Ok) || !self.blank.is_empty()
        {
            let state = slot.insert(self.new_state(owner, out.now()));
            state.conditions = std::mem::take(&mut *self.blank);
        }
        judgement
    }

    /// Judges all points of a batch. Its level is their highest, or with `.all()` their lowest.
    /// Also returns the point that stands for the batch: `whole`, with the worst point's fields.
    pub(super) fn judge_batch<'a>(
        &mut self,
        batch: &'a Batch,
        slot: &mut StateSlot,
        whole: PointView<'a>,
        out: &mut Out<'_>,
    ) -> Option<(Judgement, PointView<'a>)> {
        let mut worst = whole;
        let mut lowest = None;
        let mut highest = Level::Ok;
        let mut undecided = [true; 3];
        for point in views(batch) {
            let Some(judgement) = self.judge(point, slot, whole, out) else { continue };
            undecided = std::array::from_fn(|i| undecided[i] && judgement.undecided[i]);
            let level = judgement.level;
            lowest = Some(level.min(lowest.unwrap_or(level)));
            if level > highest {
                highest = level;
                worst = point;
            }
        }

        let lowest = lowest?;
        let level = if self.alert.all { lowest } else { highest };
        let time = if self.alert.all || level == Level::Ok { batch.tmax } else { worst.time };
        Some((Judgement { level, undecided }, PointView { fields: worst.fields, time, ..whole }))
    }

    /// The anonymous topic, if there are inline handlers.
    pub(super) fn anonymous(&self) -> Option<&Str> {
        (!self.handlers.is_empty()).then(|| self.source.name())
    }

    /// Reads the state that this node has in a topic.
    pub(super) fn topic_state(&self, topic: &str, id: &str, out: &Out<'_>) -> Option<EventState> {
        out.topic_state(topic, id, self.default_id.as_deref())
    }

    /// See [`Out::has_passed`].
    pub(super) fn has_passed(&self, topic: &str, id: &str, at: Position, out: &Out<'_>) -> bool {
        out.has_passed(topic, id, self.default_id.as_deref(), at)
    }

    pub(super) fn last_position(&self, id: &str) -> Option<Position> {
        self.positions.as_ref()?.last(id)
    }

    pub(super) fn named(&self) -> Option<&Str> {
        Some(&self.alert.topic).filter(|topic| !topic.is_empty())
    }

    pub(super) fn topics(&self) -> impl Iterator<Item = &Str> {
        self.anonymous().into_iter().chain(self.named())
    }
}
