//! The running alert node: keeps the level of each alert id and raises events.

mod barrier;
mod compare;
mod topics;

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{
    Body, Data, HandlerSpec, Level, Position, Positions, Series, SeriesRow, ServerInfo, Source,
    TopicLevels,
};
use model::{Batch, Duration, Group, Str, Time};

use self::compare::Differences;
use super::forward::Additions;
use super::inhibition::Inhibition;
use super::judged::{JudgedValues, ValueLog};
use super::level_history::{LevelHistory, Rules};
use super::levels::{ConditionState, Conditions, Judgement};
use super::outage::OutageWatch;
use super::pending::{Delay, PendingAlert};
use super::states::{AlertState, StateSlot, States};
use super::text::{EventData, GroupTexts, TemplateData, Templates};
use super::{Alert, handlers};
use crate::effect::Effect;
use crate::graph::{Doubt, Out, Sending};
use crate::message::{GroupedPoint, PointView, views};
use crate::node::{RunningNode, StartContext, ensure};
use crate::order::Timing;
use crate::size::{self, Measurement};
use crate::snapshot::codec::{Codec as _, Decoded, Decoder, plain_codec};
use crate::snapshot::{Resumption, SavedFields, SnapshotOrigin};
use crate::{Agreement, Inhibitors};

/// The maximum `history`. Flapping detection walks it for every point.
const MAX_HISTORY: i64 = 100_000;

pub(super) struct AlertNode {
    states: States,
    /// `None` while the topics have the same levels. It concerns only this member, and is not saved.
    differences: Option<Box<Differences>>,
    outage: Option<Box<OutageWatch>>,
    /// It belongs to a `deadman`, and its next count has to look for an alert that there is no data at all.
    checks_no_data: bool,
    /// Barriers let the time of `.for()` pass. Those that end their group do not.
    follows_barriers: bool,
    evaluator: Evaluator,
}

/// The part of the node that all groups share.
pub(super) struct Evaluator {
    alert: Arc<Alert>,
    conditions: Conditions,
    /// An empty state, for the conditions of groups that have none.
    blank: Box<ConditionState>,
    pub(super) delay: Option<Delay>,
    rules: Rules,
    pub(super) templates: Templates,
    task: Str,
    server: Arc<ServerInfo>,
    source: Source,
    handlers: Box<[HandlerSpec]>,
    inhibitors: Inhibitors,
    /// `None` until the first event.
    positions: Option<Box<Positions>>,
    /// While the task sends nothing: the last event of each id.
    withheld: Option<BTreeMap<Str, Arc<Body>>>,
    /// Events by level.
    triggered: [i64; 4],
    inhibited: i64,
}

plain_codec!(Positions => |positions| {
    let entry = |id: &Str| size_of::<(Str, Position)>() + id.heap_bytes();
    positions.ids().into_iter().map(|ids| size::sum(ids, entry)).sum()
});

/// The data behind an event.
#[derive(Clone, Copy)]
struct Subject<'a> {
    /// For a batch: the tags of its group, and the fields of its worst point.
    point: PointView<'a>,
    batch: Option<&'a Batch>,
    /// The alert has had newer data, so this can only raise its level.
    is_late: bool,
}

impl AlertNode {
    /// Compiles conditions and templates, and checks the handlers.
    pub(super) fn start(alert: Arc<Alert>, start: &StartContext<'_>) -> Result<Self, String> {
        let settings = start.settings;
        let source = Source::of_node(settings.replay.as_deref(), &settings.task_id, start.name);
        let conditions = Conditions::compile(&alert, settings)?;
        let templates = Templates::parse(&alert, &settings.zone)?;
        let error = "alert flap thresholds are percentages and should be between 0 and 1";
        ensure(!alert.flapping || alert.flap_low.max(alert.flap_high) <= 1.0, error)?;
        let handlers = handlers::specs(&alert.handlers, source.name(), settings)?;
        let rules = Rules {
            history: alert.history.clamp(2, MAX_HISTORY) as usize,
            flapping: alert.flapping.then_some((alert.flap_low, alert.flap_high)),
            state_changes_only: alert.state_changes_only || settings.sections.state_changes_only(),
            interval: alert.interval,
        };
        let outage = OutageWatch::start(&alert, start)?.map(Box::new);
        let is_used = alert.conditions.each_ref().map(Option::is_some);
        let evaluator = Evaluator {
            conditions,
            blank: Box::default(),
            delay: alert.delay.map(|duration| Delay { duration, is_used }),
            rules,
            templates,
            task: settings.task_id.clone(),
            server: Arc::clone(&settings.server),
            alert,
            source,
            handlers: handlers.into(),
            inhibitors: settings.inhibitors.clone(),
            positions: None,
            withheld: None,
            triggered: [0; 4],
            inhibited: 0,
        };
        Ok(Self {
            states: States::default(),
            differences: None,
            checks_no_data: outage.is_some(),
            follows_barriers: evaluator.delay.is_some()
                && start.plan.gets_lasting_barriers(start.name),
            outage,
            evaluator,
        })
    }

    fn register_inhibitions(&mut self) {
        for state in self.states.iter_mut().filter_map(|tracked| tracked.slot.as_mut()) {
            let is_on = state.inhibition.as_ref().is_some_and(|it| it.is_on);
            self.evaluator.inhibit(state, is_on);
        }
    }
}

impl RunningNode for AlertNode {
    fn measure(&self, measurement: &mut Measurement) {
        self.outage.iter().for_each(|outage| outage.alert.measure(measurement));
        self.states.measure(measurement);
        self.evaluator.positions.measure(measurement);
    }

    fn save(&self) -> SavedFields {
        let mut fields = self.outage.as_ref().map(|it| it.alert.save()).unwrap_or_default();
        fields.push(Box::new((self.states.clone(), self.evaluator.positions.clone())));
        fields
    }

    fn restore(&mut self, from: &mut Decoder<'_>) -> Decoded<()> {
        self.outage.iter_mut().try_for_each(|outage| outage.alert.restore(from))?;
        (self.states, self.evaluator.positions) = from.read()?;
        Ok(())
    }

    fn resume(&mut self, resumption: &Resumption<'_>) {
        self.outage.iter_mut().for_each(|outage| outage.alert.resume(resumption));
        // The topics are newer than a snapshot on disk, but may lag behind another member's task.
        if resumption.origin != SnapshotOrigin::Peer {
            self.states.iter_mut().for_each(|tracked| tracked.has_level = false);
        }
        self.register_inhibitions();
    }

    fn succeed(&mut self, old: &Alert) {
        let Evaluator { alert, rules, .. } = &self.evaluator;
        let calls = alert.function_calls().into_iter().zip(old.function_calls());
        let keeps: Vec<bool> = calls.map(|(new, old)| new == old).collect();
        let has_new_topic = !alert.topic.is_empty() && alert.topic != old.topic;
        for state in self.states.iter_mut().filter_map(|tracked| tracked.slot.as_mut()) {
            state.conditions.retain(&keeps);
            state.pending.take_if(|_| alert.delay.is_none());
            state.history.adapt(rules, has_new_topic);
            state.inhibition.take_if(|_| alert.inhibits.is_empty());
        }
    }

    fn sending_changed(&mut self, out: &mut Out<'_>) {
        self.outage.iter_mut().for_each(|outage| outage.alert.sending_changed(out));
        if out.sending() == Sending::Nothing {
            self.evaluator.withheld.get_or_insert_default();
        } else if let Some(withheld) = self.evaluator.withheld.take() {
            for body in withheld.values() {
                self.evaluator.send_if_change(body, out);
            }
            self.register_inhibitions();
        }
    }

    fn compare_levels(&mut self, levels: &TopicLevels, agreement: Agreement, out: &mut Out<'_>) {
        self.compare(levels, agreement, out);
    }

    fn point(&mut self, grouped: &GroupedPoint, out: &mut Out<'_>) {
        let Self { states, outage, checks_no_data, follows_barriers, evaluator, .. } = self;
        if outage.as_mut().is_some_and(|outage| !outage.admits(grouped, out)) {
            // Another member may have evaluated this count, so restore the level from the topics later.
            states.remove(&grouped.group);
            return;
        }
        let point = grouped.view();
        if *checks_no_data && !point.tags.is_empty() {
            *checks_no_data = false;
            evaluator.end_no_data(point, out);
        }
        let is_late = states.is_late(point, evaluator, out.timing());
        let slot = states.of(point, evaluator, out);
        let Some(judgement) = evaluator.judge(point, slot, point, out) else { return };
        let subject = Subject { point, batch: None, is_late };
        if let Some(event) = evaluator.advance(slot, judgement, subject, out) {
            evaluator.forward(grouped, &event, out);
        }
        if *follows_barriers && !is_late {
            barrier::remember(slot, grouped, judgement);
        }
        self.correct_with(subject, out);
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        for tracked in self.states.of_group(group) {
            self.evaluator.pass_time(&mut tracked.slot, time, out);
        }
        out.barrier(group, time);
    }

    fn rewind(&mut self, group: &Group, by: Duration) {
        for state in self.states.of_group(group).filter_map(|tracked| tracked.slot.as_mut()) {
            state.history.rewind(by);
            state.pending.iter_mut().for_each(|pending| pending.rewind(by));
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let Self { states, evaluator, .. } = self;
        let Some(mut worst) = views(batch).next() else { return };
        let whole = PointView { tags: batch.group.tags(), time: batch.tmax, ..worst };
        let slot = states.of(whole, evaluator, out);
        let mut lowest = None;
        let mut highest = Level::Ok;
        let mut undecided = [true; 3];
        for point in views(batch) {
            let Some(judgement) = evaluator.judge(point, slot, whole, out) else { continue };
            undecided = std::array::from_fn(|i| undecided[i] && judgement.undecided[i]);
            let level = judgement.level;
            lowest = Some(level.min(lowest.unwrap_or(level)));
            if level > highest {
                highest = level;
                worst = point;
            }
        }
        let Some(lowest) = lowest else { return };
        let level = if evaluator.alert.all { lowest } else { highest };
        let time = if evaluator.alert.all || level == Level::Ok { batch.tmax } else { worst.time };
        let point = PointView { fields: worst.fields, time, ..whole };
        let judgement = Judgement { level, undecided };
        let subject = Subject { point, batch: Some(batch), is_late: out.timing().is_late() };
        let event = evaluator.advance(slot, judgement, subject, out);
        self.correct_with(subject, out);
        let Some(event) = event else { return };
        match self.evaluator.additions() {
            Some(additions) => out.batch(&additions.to_batch(batch, &event)),
            None => out.batch(batch),
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        if self.states.remove(group) {
            out.delete_group(group);
        }
    }

    fn forget_group(&mut self, id: &str, _: &mut Out<'_>) {
        self.states.forget(id);
    }

    fn needs_group(&self, group: &Group) -> bool {
        self.states.is_on_or_pending(group)
    }

    /// The topics and handlers of the member need this memory.
    fn reserved(&self) -> usize {
        self.states.count_on_or_pending() * crate::node::stats::ALERT_BYTES
    }

    fn drop_caches(&mut self) {
        self.states.drop_settled_ids();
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

    fn judged_values(&self, alert: &str) -> Option<JudgedValues> {
        let state = self.states.candidates(alert).find(|state| state.values.is_of(alert))?;
        Some(state.values.explain(&self.evaluator.alert.conditions))
    }

    fn pending_alerts(&self) -> Vec<PendingAlert> {
        let Some(delay) = &self.evaluator.delay else { return Vec::new() };
        self.states.pending().filter_map(|pending| delay.describe(pending)).collect()
    }

    fn handlers(&self) -> Option<(Str, Vec<HandlerSpec>)> {
        Some((self.evaluator.anonymous()?.clone(), self.evaluator.handlers.to_vec()))
    }
}

impl Evaluator {
    /// The alert id of this data. Template errors are reported later, with the event.
    pub(super) fn id(&self, point: PointView<'_>) -> Str {
        let mut texts = GroupTexts::new(point.group);
        let group = texts.group.clone();
        self.templates.id(&self.template_data(point, &group), &mut texts, &mut Vec::new())
    }

    /// Passes on the point that has raised an event.
    fn forward(&self, grouped: &GroupedPoint, event: &Body, out: &mut Out<'_>) {
        match self.additions() {
            Some(additions) => out.point(&grouped.with(additions.to_point(grouped.view(), event))),
            None => out.point(grouped),
        }
    }

    fn additions(&self) -> Option<&Additions> {
        self.alert.additions.as_deref().filter(|it| !it.is_empty())
    }

    fn template_data<'a>(&'a self, point: PointView<'a>, group: &'a str) -> TemplateData<'a> {
        let Self { task, server, .. } = self;
        TemplateData { point, task, group, server, event: None, message: None }
    }

    fn new_state(&self, point: PointView<'_>) -> Box<AlertState> {
        let inhibits = !self.alert.inhibits.is_empty();
        Box::new(AlertState {
            conditions: ConditionState::default(),
            pending: None,
            history: LevelHistory::new(&self.rules, None),
            texts: GroupTexts::new(point.group),
            inhibition: inhibits.then(|| Inhibition::new(point.tags.clone())),
            values: ValueLog::default(),
        })
    }

    fn inhibit(&self, state: &mut AlertState, on: bool) {
        match &mut state.inhibition {
            // An alert of the past must not inhibit one of the present.
            Some(inhibition) if self.withheld.is_some() => inhibition.is_on = on,
            Some(inhibition) => inhibition.set(on, &self.alert.inhibits, &self.inhibitors),
            None => {}
        }
    }

    /// Returns the level after a point, or `None` if it cannot be determined. Creates the state for
    /// `owner`, the point itself or its batch, once it is needed.
    fn judge(
        &mut self,
        point: PointView<'_>,
        slot: &mut StateSlot,
        owner: PointView<'_>,
        out: &mut Out<'_>,
    ) -> Option<Judgement> {
        if let Some(state) = slot {
            return self.conditions.judge(point, state.history.level(), &mut state.conditions, out);
        }
        let judgement = self.conditions.judge(point, Level::Ok, &mut self.blank, out);
        if judgement.is_some_and(|it| it.level != Level::Ok) || !self.blank.is_empty() {
            slot.insert(self.new_state(owner)).conditions = std::mem::take(&mut *self.blank);
        }
        judgement
    }

    /// Records the new level and raises the resulting event. Returns it if the data is to be forwarded.
    fn advance(
        &mut self,
        slot: &mut StateSlot,
        judgement: Judgement,
        subject: Subject<'_>,
        out: &mut Out<'_>,
    ) -> Option<Arc<Body>> {
        let state = slot.as_mut()?;
        let mut time = out.plausible(subject.point.time);
        let current = state.history.level();
        let mut level = judgement.level;
        match out.doubt() {
            Doubt::Incomplete if level != current => return None,
            Doubt::LowerBound if level < current => return None,
            _ => {}
        }
        let point = subject.point;
        if subject.is_late {
            if level < current && out.timing() == Timing::LateInSeries {
                out.report_late(point);
            }
            if level < current || self.delay.as_ref().is_some_and(|delay| delay.duration.0 > 0) {
                return None;
            }
            time = time.max(state.history.last());
        } else if let Some(delay) = &self.delay {
            let end = subject.batch.map_or(time, |batch| out.plausible(batch.tmax));
            let id = || self.id(point);
            level = delay.apply(&mut state.pending, current, (judgement, end), id, out);
        }
        let names = self.conditions.references();
        if state.inhibition.is_none() && !self.alert.inhibits.is_empty() {
            // An edit has added `inhibit`.
            state.inhibition = Some(Inhibition::new(point.tags.clone()));
            self.inhibit(state, current != Level::Ok);
        }
        state.values.record(level, point, names, || self.id(point));
        state.history.note_time(time, out.now());
        let change = state.history.step(&self.rules, time, level);
        let fires = if subject.batch.is_some() {
            change.fires_on_batch()
        } else {
            change.fires_on_stream()
        };
        if fires || (state.history.holds_back(change) && !self.is_inhibited(subject)) {
            let duration = state.history.fire(change, time);
            self.inhibit(state, level != Level::Ok);
            if !self.alert.no_recoveries || level != Level::Ok {
                let body = self.body(state, duration, subject, out);
                return Some(self.fire(
                    state,
                    Body { quiet: self.is_inhibited(subject), ..body },
                    out,
                ));
            }
        }
        if state.history.recovery_is_unpublished() {
            let body = self.body(state, state.history.duration(time), subject, out);
            self.raise(Body { quiet: true, ..body }, out);
            state.history.mark_published(self.alert.no_recoveries);
        }
        let is_idle = state.conditions.is_empty() && state.pending.is_none();
        if change.previous == Level::Ok && state.history.is_settled() && is_idle {
            *slot = None;
        }
        None
    }

    /// Raises an event. An inhibited (`quiet`) event reaches its topics only if it is a recovery.
    fn fire(&mut self, state: &mut AlertState, body: Body, out: &mut Out<'_>) -> Arc<Body> {
        if body.quiet {
            self.inhibited += 1;
            if let Some(topic) = self.named().or(self.anonymous()).cloned() {
                out.effect(Effect::Inhibited { topic, body: Arc::new(body.clone()) });
            }
            if !state.history.recovery_is_unpublished() {
                return Arc::new(body);
            }
        } else if self.withheld.is_none() {
            self.triggered[body.level as usize] += 1;
        }
        let is_repeat = body.level == state.history.published();
        state.history.mark_published(!body.quiet);
        if is_repeat
            && matches!(out.sending(), Sending::Late | Sending::Changes)
            && body.level != Level::Ok
        {
            return Arc::new(body);
        }
        self.raise(body, out)
    }

    fn is_inhibited(&self, subject: Subject<'_>) -> bool {
        self.inhibitors.is_inhibited(&self.alert.category, subject.point.tags)
    }

    /// The event for the current level. Errors in its templates are reported.
    fn body(
        &self,
        state: &mut AlertState,
        duration: Duration,
        of: Subject<'_>,
        out: &mut Out<'_>,
    ) -> Body {
        let (body, errors) = self.render(state, duration, of, out);
        for error in errors {
            out.error(error);
        }
        body
    }

    /// Renders the templates and assembles the event.
    fn render(
        &self,
        state: &mut AlertState,
        duration: Duration,
        of: Subject<'_>,
        out: &Out<'_>,
    ) -> (Body, Vec<String>) {
        let PointView { name, tags, fields, time, .. } = of.point;
        let level = state.history.level();
        let group = state.texts.group.clone();
        let mut errors = Vec::new();
        let mut data = self.template_data(of.point, &group);
        let id = self.templates.id(&data, &mut state.texts, &mut errors);
        let event = EventData { id: &id, level, duration };
        data.event = Some(event);
        let message = self.templates.message(&data, event, &mut errors);
        data.message = Some(&message);
        let details = self.templates.details(&data, &mut errors);
        let annotations = self.templates.annotations(&data, &mut errors);
        let data = Data {
            name: name.clone(),
            task: self.task.clone(),
            category: self.alert.category.clone(),
            group,
            tags: tags.clone(),
            fields: fields.clone(),
            recoverable: !self.alert.no_recoveries,
            series: of
                .batch
                .map_or(Series::Point, |it| Series::Rows(Arc::new([SeriesRow::of_batch(it)]))),
            annotations,
            window_tags: out.window_tags(of.point),
        };
        let source = self.source.clone();
        let position = Position::default();
        let quiet = false;
        (
            Body { id, message, details, time, duration, level, data, quiet, source, position },
            errors,
        )
    }

    /// Sends an event to the node's topics.
    fn raise(&mut self, mut body: Body, out: &mut Out<'_>) -> Arc<Body> {
        if self.topics().next().is_some() {
            body.position =
                self.positions.get_or_insert_default().next(&body.id, body.time, out.now());
        }
        let body = Arc::new(body);
        match &mut self.withheld {
            Some(withheld) => _ = withheld.insert(body.id.clone(), Arc::clone(&body)),
            None => self.topics().for_each(|topic| send(topic, &body, out)),
        }
        body
    }

    /// The anonymous topic, if there are inline handlers.
    fn anonymous(&self) -> Option<&Str> {
        (!self.handlers.is_empty()).then(|| self.source.name())
    }

    fn last_position(&self, id: &str) -> Option<Position> {
        self.positions.as_ref()?.last(id)
    }

    fn named(&self) -> Option<&Str> {
        Some(&self.alert.topic).filter(|topic| !topic.is_empty())
    }

    fn topics(&self) -> impl Iterator<Item = &Str> {
        self.anonymous().into_iter().chain(self.named())
    }

    /// Sends the last event of the history to the topics that have another level.
    fn send_if_change(&self, body: &Arc<Body>, out: &mut Out<'_>) {
        for topic in self.topics() {
            let level = out.topic_state(topic, &body.id).map_or(Level::Ok, |state| state.level);
            if level != body.level && !out.has_passed(topic, &body.id, body.time) {
                send(topic, body, out);
            }
        }
    }
}

fn send(topic: &Str, body: &Arc<Body>, out: &mut Out<'_>) {
    // After a crash, the task has to handle points again whose events were already sent.
    if out.sending() != Sending::Changes || !out.has_passed(topic, &body.id, body.time) {
        out.effect(Effect::Raise { topic: topic.clone(), body: Arc::clone(body) });
    }
}
