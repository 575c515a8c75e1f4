//! An alert node at work.

use std::sync::Arc;

use alert::{
    Body, Data, HandlerSpec, Inhibitor, Inhibitors, Level, Position, Positions, Series, SeriesRow,
    ServerInfo, Source,
};
use model::{Batch, Duration, Fields, Group, Str, Tags, Time};
use rustc_hash::FxHashMap;

use super::forward::{Adds, Fired};
use super::history::{History, LevelChange, Rules};
use super::ladder::{Ladder, LadderState};
use super::outage::SourceWatch;
use super::text::{Facts, Happened, Known, Mistakes, Texts};
use super::{Alert, Inhibit, handlers};
use crate::effect::Effect;
use crate::graph::{Grouped, Out};
use crate::group::Groups;
use crate::node::{Run, Start};

/// The machine.
pub(super) struct Alerter {
    levels: Levels,
    /// For a dead-man switch.
    source: Option<SourceWatch>,
    node: Node,
}

/// What is kept of a level: nothing while it is OK, until it is not or a condition has something to remember.
type Kept = Option<Box<GroupState>>;

/// Levels by group, and by id where a group has several.
#[derive(Default)]
struct Levels {
    /// The measurement of the first data.
    name: Option<Str>,
    groups: Groups<Kept>,
    /// By id, for data whose id does not follow from its group.
    ids: Groups<FxHashMap<Str, Kept>>,
}

/// What all groups share.
struct Node {
    ladder: Ladder,
    rules: Rules,
    texts: Texts,
    all: bool,
    no_recoveries: bool,
    category: Str,
    inhibits: Vec<Inhibit>,
    adds: Adds,
    task: Str,
    server: Arc<ServerInfo>,
    source: Source,
    /// The anonymous topic, when there are inline handlers.
    anonymous: Option<Str>,
    /// The named topic.
    named: Option<Str>,
    handlers: Vec<HandlerSpec>,
    inhibitors: Inhibitors,
    positions: Positions,
    triggered: [i64; 4],
    inhibited: i64,
}

/// What is kept per group.
struct GroupState {
    ladder: LadderState,
    history: History,
    known: Known,
    inhibitors: Vec<Inhibitor>,
}

impl GroupState {
    /// Whether nothing of it is needed any more: the group was OK before, too, and everybody knows.
    fn is_over(&self, step: LevelChange) -> bool {
        step.previous == Level::Ok && self.history.is_settled() && self.ladder.is_empty()
    }
}

/// The data behind an event, of a point or a batch.
struct Subject<'a> {
    name: &'a Str,
    group: &'a Group,
    tags: &'a Tags,
    fields: &'a Fields,
    time: Time,
}

impl Alerter {
    /// Compiles conditions and templates and checks the handlers.
    pub(super) fn start(alert: &Alert, start: &Start<'_>) -> Result<Self, String> {
        let settings = start.settings;
        let source = Source::of_node(settings.replay.as_deref(), &settings.task_id, start.name);
        let ladder = Ladder::compile(alert, settings)?;
        let texts = Texts::parse(alert, &settings.zone)?;
        if alert.flapping && (alert.flap_low > 1.0 || alert.flap_high > 1.0) {
            let text = "alert flap thresholds are percentages and should be between 0 and 1";
            return Err(text.to_owned());
        }
        let handlers = handlers::specs(&alert.handlers, &source.0, settings)?;
        let rules = Rules {
            history: usize::try_from(alert.history).unwrap_or(0).clamp(2, MAX_HISTORY),
            flapping: alert.flapping.then_some((alert.flap_low, alert.flap_high)),
            state_changes_only: alert.state_changes_only || settings.sections.state_changes_only(),
            interval: alert.interval,
        };
        let node = Node {
            ladder,
            rules,
            texts,
            all: alert.all,
            no_recoveries: alert.no_recoveries,
            category: alert.category.clone(),
            inhibits: alert.inhibits.clone(),
            adds: alert.adds.clone(),
            task: settings.task_id.clone(),
            server: Arc::clone(&settings.server),
            anonymous: (!handlers.is_empty()).then(|| source.0.clone()),
            named: (!alert.topic.is_empty()).then(|| alert.topic.clone()),
            source,
            handlers,
            inhibitors: settings.inhibitors.clone(),
            positions: Positions::default(),
            triggered: [0; 4],
            inhibited: 0,
        };
        let source = alert.watched.as_ref();
        let source = source.map(|watched| SourceWatch::start(alert, watched, start)).transpose()?;
        Ok(Self { levels: Levels::default(), source, node })
    }
}

/// Ids that are remembered for a group. One more clears them; their levels come back from the topics.
const MAX_IDS: usize = 100_000;

impl Levels {
    /// The state behind the id of this data.
    fn of(&mut self, subject: &Subject<'_>, node: &Node, out: &mut Out<'_, '_>) -> &mut Kept {
        let Subject { name, group, tags, .. } = *subject;
        let first = self.name.get_or_insert_with(|| name.clone());
        if node.texts.has_id_of_group(group, first, (name, tags)) {
            return self.groups.entry(group, || node.meet(subject, out));
        }
        let id = node.id(subject);
        let ids = self.ids.entry(group, FxHashMap::default);
        if ids.len() >= MAX_IDS && !ids.contains_key(&id) {
            ids.clear();
        }
        ids.entry(id).or_insert_with(|| node.meet(subject, out))
    }

    /// Forgets a group; whether there was something to forget.
    fn remove(&mut self, group: &Group) -> bool {
        let ids = self.ids.remove(group).is_some();
        self.groups.remove(group).is_some() || ids
    }

    fn len(&self) -> usize {
        self.groups.len() + self.ids.iter().map(|(_, ids)| ids.len()).sum::<usize>()
    }
}

/// Longest history for flapping; more costs time with every point.
const MAX_HISTORY: usize = 100_000;

impl Run for Alerter {
    fn point(&mut self, point: &Grouped, out: &mut Out<'_, '_>) {
        let Self { levels, source, node } = self;
        if let Some(source) = source
            && !source.counts(point, out)
        {
            // Another member may have judged this one: the topics know.
            levels.remove(&point.group);
            return;
        }
        let p = &*point.point;
        let subject = Subject {
            name: &p.name,
            group: &point.group,
            tags: &p.tags,
            fields: &p.fields,
            time: p.time,
        };
        let kept = levels.of(&subject, node, out);
        let Some(level) = node.judge(p, kept, &subject, out) else { return };
        let Some(state) = kept else { return };
        let step = state.history.step(&node.rules, out.reached(p.time), level);
        let fires = step.fires_on_stream();
        if let Some(fired) = node.follow(state, step, fires, &subject, || Series::Point, out) {
            if node.adds.is_empty() {
                out.point(point);
            } else {
                out.point(&point.with(node.adds.to_point(p, &fired)));
            }
        } else if state.is_over(step) {
            *kept = None;
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_, '_>) {
        let Self { levels, node, .. } = self;
        let Some(first) = batch.points.first() else { return };
        let mut subject = Subject {
            name: &batch.name,
            group: &batch.group,
            tags: batch.group.tags(),
            fields: &first.fields,
            time: batch.tmax,
        };
        let kept = levels.of(&subject, node, out);
        let (mut lowest, mut highest, mut worst) = (None, Level::Ok, first);
        for point in &*batch.points {
            let Some(level) = node.judge(point, kept, &subject, out) else { continue };
            lowest = Some(lowest.map_or(level, |lowest: Level| lowest.min(level)));
            if level > highest {
                (highest, worst) = (level, point);
            }
        }
        let (Some(lowest), Some(state)) = (lowest, &mut *kept) else { return };
        let level = if node.all { lowest } else { highest };
        subject.fields = &worst.fields;
        if !node.all && level != Level::Ok {
            subject.time = worst.time;
        }
        let step = state.history.step(&node.rules, out.reached(subject.time), level);
        let series = || Series::Rows(Arc::new([SeriesRow::of_batch(batch)]));
        let fires = step.fires_on_batch();
        if let Some(fired) = node.follow(state, step, fires, &subject, series, out) {
            if node.adds.is_empty() {
                out.batch(batch);
            } else {
                out.batch(&node.adds.to_batch(batch, &fired));
            }
        } else if state.is_over(step) {
            *kept = None;
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_, '_>) {
        if self.levels.remove(group) {
            out.delete_group(group);
        }
    }

    fn cardinality(&self) -> usize {
        self.levels.len()
    }

    fn counters(&self) -> Vec<(&'static str, i64)> {
        let [oks, infos, warns, crits] = self.node.triggered;
        vec![
            ("alerts_inhibited", self.node.inhibited),
            ("alerts_triggered", oks + infos + warns + crits),
            ("crits_triggered", crits),
            ("infos_triggered", infos),
            ("oks_triggered", oks),
            ("warns_triggered", warns),
        ]
    }

    fn handlers(&self) -> Option<(Str, Vec<HandlerSpec>)> {
        let topic = self.node.anonymous.clone()?;
        Some((topic, self.node.handlers.clone()))
    }
}

impl Node {
    /// The id of an event about this data. The event itself says what is wrong with it.
    fn id(&self, subject: &Subject<'_>) -> Str {
        let mut known = Known::new(subject.group);
        let group = known.group.clone();
        self.texts.id(&self.facts(subject, &group), &mut known, &mut Mistakes::default())
    }

    /// The state of a level that is met first: it is read back from the topics.
    fn meet(&self, subject: &Subject<'_>, out: &mut Out<'_, '_>) -> Kept {
        let restored = self.restore(&self.id(subject), out)?;
        let known = Known::new(subject.group);
        Some(self.state(LadderState::default(), known, Some(restored), subject))
    }

    /// The state of a group that is not OK any more, or was not when the task ran last.
    fn state(
        &self,
        ladder: LadderState,
        known: Known,
        restored: Option<(Level, Time)>,
        subject: &Subject<'_>,
    ) -> Box<GroupState> {
        let tags = |names: &[Str]| -> Tags {
            let value = |name: &Str| subject.tags.get(name).cloned().unwrap_or_default();
            names.iter().map(|name| (name.clone(), value(name))).collect()
        };
        let inhibitors = self.inhibits.iter().map(|inhibit| {
            let mut inhibitor =
                self.inhibitors.register(inhibit.category.clone(), tags(&inhibit.tags));
            // Restored as not OK, it may not fire for long.
            inhibitor.set(restored.is_some());
            inhibitor
        });
        let inhibitors = inhibitors.collect();
        let history = History::new(&self.rules, restored);
        Box::new(GroupState { ladder, history, known, inhibitors })
    }

    /// What the topics know of an event id; the anonymous topic wins, and topics that differ are set
    /// to the same state.
    fn restore(&self, id: &Str, out: &mut Out<'_, '_>) -> Option<(Level, Time)> {
        let stored = |topic: &Option<Str>, out: &Out<'_, '_>| {
            topic.as_ref().and_then(|topic| out.topic_state(topic, id))
        };
        let anonymous = stored(&self.anonymous, out);
        let named = stored(&self.named, out);
        let (state, other) = match (anonymous, named) {
            (Some(anonymous), Some(named)) => {
                let differs = anonymous.level != named.level;
                (anonymous, self.named.as_ref().filter(|_| differs))
            }
            (Some(anonymous), None) => (anonymous, None),
            (None, Some(named)) => (named, self.anonymous.as_ref()),
            (None, None) => return None,
        };
        let restored = (state.level, out.reached(state.time));
        if let Some(topic) = other {
            out.effect(Effect::Restore { topic: topic.clone(), id: id.clone(), state });
        }
        (restored.0 != Level::Ok).then_some(restored)
    }

    /// The level after a point; none when it cannot be judged.
    fn judge(
        &self,
        point: &impl crate::lambda::Source,
        state: &mut Kept,
        subject: &Subject<'_>,
        out: &mut Out<'_, '_>,
    ) -> Option<Level> {
        let (now, mut new) = (out.now(), None);
        let (current, ladder) = match state {
            Some(state) => (state.history.level(), &mut state.ladder),
            None => (Level::Ok, new.insert(LadderState::default())),
        };
        let level = self.ladder.judge(point, now, current, ladder, |failure| {
            out.error(format_args!("error evaluating expression for level: {failure}"));
        })?;
        if let Some(ladder) = new
            && (level != Level::Ok || !ladder.is_empty())
        {
            *state = Some(self.state(ladder, Known::new(subject.group), None, subject));
        }
        Some(level)
    }

    /// What follows from a message that `fires` or does not. Gives what is forwarded.
    fn follow(
        &mut self,
        state: &mut GroupState,
        step: LevelChange,
        fires: bool,
        subject: &Subject<'_>,
        series: impl FnOnce() -> Series,
        out: &mut Out<'_, '_>,
    ) -> Option<Fired> {
        let fires = fires || (state.history.holds_back(step) && !self.is_inhibited(subject));
        if fires {
            let duration = state.history.fire(step, out.reached(subject.time));
            for inhibitor in &mut state.inhibitors {
                inhibitor.set(step.level != Level::Ok);
            }
            if !self.no_recoveries || step.level != Level::Ok {
                return Some(self.fire(state, step.level, duration, subject, series, out));
            }
        }
        if state.history.is_over_unheard() {
            let duration = state.history.duration(out.reached(subject.time));
            let body = self.body(&mut state.known, step.level, duration, subject, series, out);
            self.raise(Body { quiet: true, ..body }, out);
            state.history.tell(self.no_recoveries);
        }
        None
    }

    /// Raises an event; while it is inhibited, its topics learn no more than that it is over.
    fn fire(
        &mut self,
        state: &mut GroupState,
        level: Level,
        duration: Duration,
        subject: &Subject<'_>,
        series: impl FnOnce() -> Series,
        out: &mut Out<'_, '_>,
    ) -> Fired {
        let mut body = self.body(&mut state.known, level, duration, subject, series, out);
        let fired = Fired { id: body.id.clone(), message: body.message.clone(), level, duration };
        body.quiet = self.is_inhibited(subject);
        if body.quiet {
            self.inhibited += 1;
            if let Some(topic) = self.named.as_ref().or(self.anonymous.as_ref()) {
                let (topic, body) = (topic.clone(), Arc::new(body.clone()));
                out.effect(Effect::Inhibited { topic, body });
            }
        } else {
            self.triggered[level as usize] += 1;
        }
        if !body.quiet || state.history.is_over_unheard() {
            state.history.tell(!body.quiet);
            self.raise(body, out);
        }
        fired
    }

    fn is_inhibited(&self, subject: &Subject<'_>) -> bool {
        self.inhibitors.is_inhibited(&self.category, subject.tags)
    }

    /// Renders the texts and puts the event together.
    fn body(
        &self,
        known: &mut Known,
        level: Level,
        duration: Duration,
        subject: &Subject<'_>,
        series: impl FnOnce() -> Series,
        out: &mut Out<'_, '_>,
    ) -> Body {
        let mut mistakes = Mistakes::default();
        let group = known.group.clone();
        let mut facts = self.facts(subject, &group);
        let id = self.texts.id(&facts, known, &mut mistakes);
        let (fields, time) = (subject.fields, subject.time);
        let event = Happened { id: &id, fields, level, time, duration };
        facts.event = Some(event);
        let message = self.texts.message(&facts, &event, &mut mistakes);
        facts.message = Some(&message);
        let details = self.texts.details(&facts, &mut mistakes);
        for mistake in mistakes.0 {
            out.error(mistake);
        }
        let data = Data {
            name: subject.name.clone(),
            task: self.task.clone(),
            category: self.category.clone(),
            group,
            tags: subject.tags.clone(),
            fields: fields.clone(),
            recoverable: !self.no_recoveries,
            series: series(),
        };
        Body {
            id,
            message,
            details,
            time,
            duration,
            level,
            data,
            quiet: false,
            source: self.source.clone(),
            position: Position::default(),
        }
    }

    /// Gives an event to the topics.
    fn raise(&mut self, mut body: Body, out: &mut Out<'_, '_>) {
        if self.anonymous.is_none() && self.named.is_none() {
            return;
        }
        body.position = self.positions.next(&body.id, body.time);
        let body = Arc::new(body);
        let partial = out.is_partial();
        for topic in self.anonymous.iter().chain(&self.named) {
            let (topic, body) = (topic.clone(), Arc::clone(&body));
            out.effect(Effect::Raise { topic, body, partial });
        }
    }

    fn facts<'a>(&'a self, subject: &'a Subject<'_>, group: &'a str) -> Facts<'a> {
        Facts {
            name: subject.name,
            task: &self.task,
            group,
            tags: subject.tags,
            server: &self.server,
            event: None,
            message: None,
        }
    }
}
