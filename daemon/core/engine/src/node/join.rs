//! `join`: merges data from several inputs with the same time into one point with all their fields.
//!
//! Within a group, messages with the same (rounded) time form *sets* with one slot per input. A set
//! is emitted when it is complete, or when every input has moved past its time. In that case the
//! missing fields are filled, or the set is dropped. A silent input therefore holds the others
//! back, up to a limit, unless it has [`barriers`] or the join [fills](silence) it. With `on`, inputs
//! grouped by more tags are matched with inputs grouped by exactly those tags.

mod barriers;
mod matching;
mod merge;
mod short_sets;
mod silence;
mod stalled;
mod waiting;

use std::collections::{BTreeMap, VecDeque};

use model::{Batch, Duration, Group, Str, Time};
use smallvec::SmallVec;
use tick::{ArgType, Signature};

use self::barriers::Barriers;
use self::matching::Matching;
use self::merge::Merger;
pub(crate) use self::short_sets::ShortSets;
pub(crate) use self::silence::Progress;
use self::silence::Silence;
pub use self::stalled::StalledInput;
use self::waiting::Waiting;
use super::clocks::Clocks;
use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext, prefixes};
use crate::ClockStep;
use crate::graph::{Doubt, Out};
use crate::group::Groups;
use crate::message::{GroupedPoint, Message};
use crate::plan::Ordering;
use crate::size::Measurement;
use crate::snapshot::SavedFields;
use crate::snapshot::codec::{Codec as _, Decoded, Decoder, codec};
use crate::task::DropReason;
use crate::timers::Timer;

/// Messages held back for a silent input. Beyond this, the group that grows emits its incomplete
/// sets, and an error is counted.
const MAX_HELD: usize = 1_000_000;

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |args| {
        Ok(Box::new(Join { inputs: args.0.len() + 1, delimiter: ".".into(), ..Join::default() }))
    },
    ..NodeKind::new(Signature::variadic("join", &[], ArgType::Node), "JoinNode")
};

const PROPERTIES: &[Property<Join>] = &[
    Property::Texts("as", |node| &mut node.names),
    Property::Texts("on", |node| &mut node.on),
    Property::Text("delimiter", |node| &mut node.delimiter),
    Property::Text("streamName", |node| &mut node.stream_name),
    Property::Duration("tolerance", |node| &mut node.tolerance),
    Property::Any("fill", |node| &mut node.fill),
    Property::Bool("deleteAll", |node| &mut node.delete_all),
];

#[derive(Clone, Default)]
pub(crate) struct Join {
    inputs: usize,
    names: Vec<Str>,
    on: Vec<Str>,
    delimiter: Str,
    /// Measurement of the result. If empty, that of the first input present.
    stream_name: Str,
    pub(crate) tolerance: Duration,
    fill: Option<tick::Value>,
    delete_all: bool,
}

impl Join {
    /// True if the join fills in the fields of a missing input.
    pub(crate) fn is_outer(&self) -> bool {
        match &self.fill {
            Some(tick::Value::String(word)) => &**word == "null",
            Some(tick::Value::Int(_) | tick::Value::Float(_)) => true,
            _ => false,
        }
    }

    /// What the names of an input's fields begin with.
    pub(crate) fn prefix(&self, input: usize) -> Option<String> {
        Some(format!("{}{}", self.names.get(input)?, self.delimiter))
    }

    /// Without lateness, the join waits for a group that an input has never had, as in the
    /// original.
    fn barriers(&self, start: &StartContext<'_>) -> Barriers {
        let lateness = start.lateness();
        let applies = self.is_outer() && lateness.0 > 0;
        let intervals = start.plan.barrier_intervals(start.name).into_iter();
        let waits = intervals.map(|interval| match interval {
            Some(interval) if applies => Some(interval.max(lateness)),
            _ => None,
        });
        Barriers(waits.collect())
    }
}

impl NodeDefinition for Join {
    fn ordering(&self) -> Ordering {
        Ordering::Combines
    }

    fn validate(&self) -> Result<(), String> {
        let rules = prefixes::Rules {
            node: "join",
            count: self.inputs,
            prefixed: "joined streams",
            delimiter: &self.delimiter,
            // The original's message ends with a tab.
            shown_delimiter: &format!("{:?}\t", &*self.delimiter),
        };
        rules.check(&self.names)
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let silence = Silence::new(self, start);
        let first_name = silence.as_ref().and_then(|_| start.plan.name_in_ids(start.name));
        Ok(Box::new(JoinNode {
            join: self.clone(),
            merger: Merger::new(self, first_name)?,
            matching: (!self.on.is_empty())
                .then(|| Matching::new(&self.on, self.inputs, start.lateness())),
            barriers: self.barriers(start),
            silence,
            groups: Groups::default(),
            held: 0,
            doubts: vec![Doubt::None; self.inputs],
            follows_clocks: start.lateness().0 > 0 && !start.plan.regroups_after(start.name),
            clocks: Clocks::default(),
            short_sets: ShortSets::default(),
        }))
    }
}

/// A point or batch that arrived on one input.
#[derive(Clone)]
struct Arrival {
    /// Rounded to the tolerance.
    time: Time,
    input: usize,
    group: Group,
    message: Message,
}

codec!(Arrival { time, input, group, message });

/// Messages that belong together, by input.
#[derive(Clone)]
struct Set {
    slots: SmallVec<Option<Message>, 2>,
}

codec!(Set { slots });

impl Set {
    fn len(&self) -> usize {
        self.slots.iter().flatten().count()
    }
}

/// The sets of one time.
#[derive(Clone)]
struct TimeSlot {
    sets: VecDeque<Set>,
    /// By input: how many sets, from the front, have its message.
    filled: SmallVec<usize, 2>,
}

codec!(TimeSlot { sets, filled });

/// The sets of one group.
#[derive(Clone)]
struct Pending {
    times: BTreeMap<Time, TimeSlot>,
    /// By input: the time of its last message. It can move backwards.
    heads: SmallVec<Option<Time>, 2>,
    /// The time of the last set that was emitted.
    emitted: Option<Time>,
}

codec!(Pending { times, heads, emitted });

impl Pending {
    fn new(inputs: usize) -> Self {
        Self { times: BTreeMap::new(), heads: smallvec::from_elem(None, inputs), emitted: None }
    }

    fn insert(&mut self, time: Time, input: usize, message: Message) {
        let inputs = self.heads.len();
        let empty = || TimeSlot { sets: VecDeque::new(), filled: smallvec::from_elem(0, inputs) };
        let TimeSlot { sets, filled } = self.times.entry(time).or_insert_with(empty);
        if filled[input] == sets.len() {
            sets.push_back(Set { slots: smallvec::from_elem(None, inputs) });
        }
        sets[filled[input]].slots[input] = Some(message);
        filled[input] += 1;
        self.heads[input] = Some(time);
    }

    /// Takes the oldest set if it is complete, if every input has moved past its time, or if it
    /// is no later than `until`. The flag is true if the caller should go on to the next set.
    fn pop(&mut self, until: Option<Time>, barriers: &Barriers) -> Option<(Time, Set, bool)> {
        let mut oldest = self.times.first_entry()?;
        let time = *oldest.key();
        let passed = Some(time) <= until || barriers.low_mark(&self.heads) > Some(time);
        let TimeSlot { sets, filled } = oldest.get_mut();
        let set = sets.pop_front_if(|set| passed || set.len() == set.slots.len())?;
        filled.iter_mut().for_each(|filled| *filled = filled.saturating_sub(1));
        let has_more = !sets.is_empty();
        if !has_more {
            oldest.remove();
        }
        self.emitted = Some(time);
        Some((time, set, passed || has_more))
    }
}

struct JoinNode {
    join: Join,
    merger: Merger,
    matching: Option<Matching>,
    barriers: Barriers,
    silence: Option<Silence>,
    groups: Groups<Pending>,
    held: usize,
    /// The doubt in the last message of each input.
    doubts: Vec<Doubt>,
    /// False if all data from the far future is dropped.
    follows_clocks: bool,
    /// With `on`, by the groups of those tags.
    clocks: Clocks,
    short_sets: ShortSets,
}

impl JoinNode {
    /// False for data from the far future, unless its group follows that clock.
    fn accepts_time(&mut self, group: &Group, time: Time, out: &mut Out<'_>) -> bool {
        let is_ahead = out.is_ahead(time);
        if !is_ahead && self.clocks.is_empty() {
            return true;
        }
        let group = &self.matching.as_mut().map_or_else(|| group.clone(), |all| all.on(group));
        if !is_ahead {
            self.clocks.remove(group);
            return true;
        }
        if !self.follows_clocks || !out.acts_on_silence() {
            return false;
        }
        if self.clocks.follows(group, time, out) {
            return true;
        }

        let heads = match &self.matching {
            Some(matching) => matching.marks(group),
            None => self.groups.get(group).map_or(&[][..], |pending| &pending.heads),
        };
        let other_span = heads.iter().any(Option::is_some).then_some(Duration(0));
        // The inputs overtake each other, so only one can show that the clock is steady.
        out.input() == 0 && self.clocks.begin_following(group, time, other_span, out)
    }

    /// Returns false if the data comes too late for its set.
    fn receive(&mut self, group: &Group, time: Time, message: Message, out: &mut Out<'_>) -> bool {
        let Some(silence) = &mut self.silence else {
            self.collect(group, time, message, out);
            return true;
        };
        let is_late = silence.is_late(group, time, out);
        silence.add(group, time, out);
        let on = self.matching.as_mut().map(|matching| matching.on(group)).filter(|on| on != group);
        if let Some(on) = &on {
            silence.add(on, time, out);
        }
        if !is_late {
            self.collect(group, time, message, out);
        }
        self.set_timer(on.as_ref().unwrap_or(group), out);
        !is_late
    }

    fn collect(&mut self, group: &Group, time: Time, message: Message, out: &mut Out<'_>) {
        let time = time.round(self.join.tolerance);
        if out.is_short() {
            self.short_sets.add(group, time);
        }
        let group = group.clone();
        let arrival = Arrival { time, input: out.input(), group, message };
        self.doubts[out.input()] = out.doubt();
        let doubt = self.doubts.iter().copied().max().unwrap_or_default();
        out.with_doubt(doubt, |out| {
            self.release_unmatched(&arrival.group, arrival.input, time, out);
            match self.matching.as_mut() {
                None => self.insert(arrival, out),
                Some(matching) => {
                    matching.receive(arrival).into_iter().for_each(|ready| self.insert(ready, out));
                }
            }
        });
    }

    /// With `on`: moves an input of a group to `time`, and joins the data that has waited in vain.
    fn release_unmatched(&mut self, group: &Group, input: usize, time: Time, out: &mut Out<'_>) {
        let Some(matching) = &mut self.matching else { return };
        for arrival in matching.advance(group, input, time, &self.barriers) {
            // The barriers of a matched input never name the group of specific data.
            let pending = self.groups.entry(&arrival.group, || Pending::new(self.join.inputs));
            self.barriers.pass(&mut pending.heads, arrival.time);
            self.insert(arrival, out);
        }
    }

    fn insert(&mut self, arrival: Arrival, out: &mut Out<'_>) {
        let Arrival { time, input, group, message } = arrival;
        let pending = self.groups.entry(&group, || Pending::new(self.join.inputs));
        pending.insert(time, input, message);
        self.held += 1;
        self.emit_ready(&group, None, out);
    }

    /// The time of the oldest data that waits in a group. With `on`, the group is one of those tags.
    fn oldest(&self, group: &Group) -> Option<Time> {
        match &self.matching {
            Some(matching) => matching.oldest(group),
            None => self.groups.get(group)?.times.keys().next().copied(),
        }
    }

    /// The [oldest](Self::oldest) time, and the timer that fills it.
    fn next_fill(&self, group: &Group, out: &Out<'_>) -> Option<(Time, Timer)> {
        let time = self.oldest(group)?;
        Some((time, self.silence.as_ref()?.timer(group, time, out)?))
    }

    fn set_timer(&self, group: &Group, out: &mut Out<'_>) {
        out.set_timer(group, self.next_fill(group, out).map(|(_, timer)| timer));
    }

    /// Stops waiting for the data of a group up to this time.
    fn fill(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        let mut groups = Vec::new();
        match &mut self.matching {
            None => groups.push(group.clone()),
            Some(matching) => {
                for Waiting { arrival, is_sent, .. } in matching.give_up(group, time) {
                    groups.push(arrival.group.clone());
                    if !is_sent {
                        self.insert(arrival, out);
                    }
                }
            }
        }
        for group in &groups {
            self.silence.iter_mut().for_each(|silence| silence.note_filled(group, time));
            self.emit_ready(group, Some(time), out);
        }
    }

    /// The sets up to `until` are emitted even if they are incomplete.
    fn emit_ready(&mut self, group: &Group, mut until: Option<Time>, out: &mut Out<'_>) {
        let Some(pending) = self.groups.get_mut(group) else { return };
        if self.held > MAX_HELD {
            until = Some(Time(i64::MAX));
            out.error(format_args!(
                "an input has stopped sending data: {MAX_HELD} messages are waiting for it"
            ));
        }
        while let Some((time, set, go_on)) = pending.pop(until, &self.barriers) {
            self.held -= set.len();
            let is_short = self.short_sets.includes(group, time, self.matching.as_mut());
            out.with_short(is_short, |out| self.merger.emit(&set, time, group, out));
            if !go_on {
                break;
            }
        }
    }
}

impl RunningNode for JoinNode {
    fn measure(&self, measurement: &mut Measurement) {
        self.groups.measure(measurement);
        self.clocks.measure(measurement);
        self.short_sets.measure(measurement);
        self.silence.iter().for_each(|silence| silence.progress.measure(measurement));
        self.matching.iter().for_each(|matching| matching.measure(measurement));
    }

    fn save(&self) -> SavedFields {
        let matching = self.matching.as_ref().map(|matching| matching.state.clone());
        vec![
            Box::new(self.groups.clone()),
            Box::new(self.held),
            Box::new(matching),
            Box::new(self.clocks.clone()),
            Box::new(self.short_sets.clone()),
            Box::new(self.silence.as_ref().map_or_default(|silence| silence.progress.clone())),
        ]
    }

    fn restore(&mut self, from: &mut Decoder<'_>) -> Decoded<()> {
        self.groups = from.read()?;
        self.held = from.read()?;
        let state = from.read()?;
        if let (Some(matching), Some(state)) = (&mut self.matching, state) {
            matching.state = state;
        }
        self.clocks = from.read()?;
        self.short_sets = from.read()?;
        let progress: Progress = from.read()?;
        if let Some(silence) = &mut self.silence {
            silence.progress = progress;
        }
        Ok(())
    }

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let time = point.point.time;
        if !self.accepts_time(&point.group, time, out) {
            out.report_ahead(&point.point.name, &point.point.tags, time);
            return;
        }
        let pending = if out.timing().is_late() { self.groups.get(&point.group) } else { None };
        let emitted = pending.and_then(|pending| pending.emitted);
        if emitted.is_some_and(|emitted| time.round(self.join.tolerance) < emitted)
            || !self.receive(&point.group, time, Message::Point(point.clone()), out)
        {
            out.report_late(point.view());
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        if !self.accepts_time(&batch.group, batch.tmax, out) {
            out.report_ahead(&batch.name, batch.group.tags(), batch.tmax);
            return;
        }
        if !self.receive(&batch.group, batch.tmax, Message::Batch(batch.clone()), out) {
            out.report_dropped(DropReason::Late, &batch.name, batch.group.tags(), batch.tmax);
        }
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        let input = out.input();
        let rounded = time.round(self.join.tolerance);
        self.release_unmatched(group, input, rounded, out);
        self.groups.entry(group, || Pending::new(self.join.inputs)).heads[input] = Some(rounded);
        self.emit_ready(group, None, out);
        out.barrier(group, time);
    }

    fn awaited_time(&self, group: &Group) -> Option<Time> {
        Some(self.oldest(group)?.plus(self.join.tolerance))
    }

    fn pass_silence(&mut self, group: &Group, due: Time, out: &mut Out<'_>) {
        let doubt = self.doubts.iter().copied().max().unwrap_or_default();
        while let Some((time, timer)) = self.next_fill(group, out)
            && timer.due <= due
        {
            out.with_doubt(doubt, |out| self.fill(group, time, out));
        }
        self.set_timer(group, out);
    }

    fn query_answered(&mut self, input: usize, next: Time, out: &mut Out<'_>) {
        let Some(silence) = &mut self.silence else { return };
        silence.note_answer(input, next);
        let groups: Vec<_> =
            silence.progress.groups.iter().map(|(group, _)| group.clone()).collect();
        for group in &groups {
            while let Some(time) = self.oldest(group)
                && self.silence.as_ref().is_some_and(|silence| silence.is_answered(group, time))
            {
                self.fill(group, time, out);
            }
        }
    }

    fn set_timers(&mut self, out: &mut Out<'_>) {
        for (group, _) in self.silence.iter().flat_map(|silence| silence.progress.groups.iter()) {
            self.set_timer(group, out);
        }
    }

    fn clock_stepped(&mut self, step: ClockStep) {
        self.silence.iter_mut().for_each(|silence| silence.clock_stepped(step.by));
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        if let Some(pending) = self.groups.remove(group) {
            self.held -=
                pending.times.values().flat_map(|slot| &slot.sets).map(Set::len).sum::<usize>();
        }
        if let Some(matching) = &mut self.matching {
            matching.delete(group, self.join.delete_all);
        }
        self.clocks.remove(group);
        self.short_sets.remove(group);
        if let Some(silence) = &mut self.silence {
            silence.progress.groups.remove(group);
        }
        out.delete_group(group);
    }

    fn finish(&mut self, out: &mut Out<'_>) {
        let unmatched = self.matching.as_mut().map(Matching::finish);
        unmatched.into_iter().flatten().for_each(|arrival| self.insert(arrival, out));
        let mut rest = Vec::new();
        for (group, pending) in self.groups.take() {
            rest.extend(
                pending.times.into_iter().map(|(time, slot)| (time, group.clone(), slot.sets)),
            );
        }
        rest.sort_by_key(|(time, ..)| *time);
        for (time, group, sets) in rest {
            for set in &sets {
                self.merger.emit(set, time, &group, out);
            }
        }
        self.held = 0;
    }

    fn stalled_inputs(&self) -> Vec<StalledInput> {
        let names = &self.join.names;
        let own = self.groups.iter().filter_map(|(group, Pending { times, heads, .. })| {
            StalledInput::find(group, names, heads, |last| stalled::first_after(times, last))
        });
        own.chain(self.matching.iter().flat_map(|on| on.stalled_inputs(names))).collect()
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }
}
