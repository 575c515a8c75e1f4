//! The course of a backtest, for a preview: its values, alerts and messages.
//!
//! The time range is divided into [`SLOTS`], so a week takes no more memory than a day.

use std::collections::BTreeMap;

use alert::{Body, Level};
use engine::{AlertPath, Plan};
use model::{Duration, Fields, Group, Str, Tags, Time};
use rustc_hash::FxHashMap;

/// The number of slots in a timeline. For a range of one day, each is five minutes long.
pub const SLOTS: usize = 288;

/// Fields of a task that are plotted.
const MAX_PLOTS: usize = 3;

/// Groups with a curve of their own in each plot.
const MAX_CURVES: usize = 1_000;

/// Messages that are kept for each handler, and their length in characters.
const MAX_MESSAGES: usize = 10;
const MAX_MESSAGE_LENGTH: usize = 300;

/// An estimate of what a track and the topics hold for an alert, without its texts.
const ALERT_BYTES: usize = 2 << 10;

pub struct Timeline {
    pub range: (Time, Time),
    /// The plots of the fields that have had values.
    pub plots: Vec<Plot>,
    /// By the id of the alert.
    pub tracks: BTreeMap<Str, Track>,
    /// The first messages, by [`crate::Receiver::label`].
    pub messages: BTreeMap<String, Vec<Message>>,
    /// An estimate of the timeline's memory.
    pub(crate) bytes: usize,
    /// The fields that the conditions refer to and that have had no number yet.
    candidates: Vec<Plot>,
    /// See [`Timeline::for_group`].
    only: Option<Tags>,
}

/// The values of a field that an alert node has judged.
pub struct Plot {
    node: usize,
    pub field: Str,
    pub thresholds: Vec<(Level, f64)>,
    /// The values of all groups together.
    pub all: Curve,
    pub curves: Vec<(Tags, Curve)>,
    /// Indexes into `curves`.
    by_group: FxHashMap<Group, usize>,
}

/// The lowest and the highest value in each slot. In an empty slot, the lowest is the greater one.
pub struct Curve(Vec<(f32, f32)>);

/// The levels of one alert.
pub struct Track {
    pub tags: Tags,
    /// The highest level in each slot.
    pub levels: Vec<Level>,
    /// How often the alert has left OK.
    pub fired: u64,
    pub time_firing: Duration,
    /// The current level, which is recorded up to this time.
    current: (Level, Time),
}

pub struct Message {
    pub at: Time,
    pub level: Level,
    pub text: String,
}

impl Timeline {
    pub fn new(plan: &Plan, range: (Time, Time)) -> Self {
        Self::for_paths(plan.alert_paths(), range)
    }

    fn for_paths(paths: impl Iterator<Item = AlertPath>, range: (Time, Time)) -> Self {
        let mut candidates: Vec<Plot> = Vec::new();
        for path in paths {
            let node = path.alert.id;
            let conditions = &path.options.conditions;
            for field in conditions.iter().flat_map(|(_, condition)| condition.references()) {
                if candidates.iter().any(|plot| plot.node == node && plot.field == *field) {
                    continue;
                }
                let thresholds = conditions.iter().flat_map(|(level, condition)| {
                    condition.thresholds(field).into_iter().map(|number| (*level, number))
                });
                candidates.push(Plot {
                    node,
                    field: field.clone(),
                    thresholds: thresholds.collect(),
                    all: Curve(Vec::new()),
                    curves: Vec::new(),
                    by_group: FxHashMap::default(),
                });
            }
        }
        Self {
            range,
            plots: Vec::new(),
            tracks: BTreeMap::new(),
            messages: BTreeMap::new(),
            bytes: 0,
            candidates,
            only: None,
        }
    }

    /// A timeline with nothing but the values behind one alert, which has these tags. If the plan
    /// has no such node, it has the values of all alert nodes.
    pub fn for_group(plan: &Plan, range: (Time, Time), node: &str, tags: Tags) -> Self {
        let own = Self::for_paths(plan.alert_paths_for(&tags), range);
        let mut timeline = Self { only: Some(tags), ..own };
        if let Some(path) = plan.alert_paths().find(|path| *path.alert.name == *node) {
            timeline.candidates.retain(|plot| plot.node == path.alert.id);
        }
        timeline
    }

    /// The highest level in each slot, for an alert that has reached these levels at these times.
    pub fn levels_of(&self, changes: &[(Time, Level)]) -> Vec<Level> {
        let (_, end) = self.range;
        let mut track = Track::new(Tags::empty());
        for (at, level) in changes.iter().chain([&(end, Level::Ok)]) {
            track.change(self.range, *at, *level);
        }
        track.levels
    }

    pub(crate) fn add_values(&mut self, node: usize, group: &Group, time: Time, fields: &Fields) {
        if let Some(tags) = &self.only {
            let (start, _) = self.range;
            let has_tag = |(name, value): &(Str, Str)| {
                tags.get(name).map_or(value.is_empty(), |own| own == value)
            };
            if time < start || !group.tags().iter().all(has_tag) {
                return;
            }
        }
        let value_for = |plot: &Plot| {
            if plot.node != node {
                return None;
            }
            let value = fields.get(&plot.field)?.as_float()?;
            Some(value as f32).filter(|value| value.is_finite())
        };
        let numeric = self.candidates.extract_if(.., |plot| value_for(plot).is_some());
        self.plots.extend(numeric.take(MAX_PLOTS - self.plots.len()));
        let slot = slot_of(self.range, time);
        for plot in &mut self.plots {
            let Some(value) = value_for(plot) else { continue };
            plot.all.add(slot, value);
            if plot.curves.len() < MAX_CURVES && !plot.by_group.contains_key(group) {
                plot.by_group.insert(group.clone(), plot.curves.len());
                plot.curves.push((group.tags().clone(), Curve(Vec::new())));
                self.bytes += SLOTS * size_of::<(f32, f32)>();
            }
            if let Some(index) = plot.by_group.get(group) {
                let (_, curve) = &mut plot.curves[*index];
                curve.add(slot, value);
            }
        }
    }

    pub(crate) fn add_event(&mut self, at: Time, body: &Body) {
        if self.only.is_some() {
            return;
        }
        let track = self.tracks.entry(body.id.clone()).or_insert_with(|| {
            self.bytes += ALERT_BYTES + body.id.len() + body.message.len();
            Track::new(body.data.tags.clone())
        });
        track.change(self.range, at, body.level);
    }

    pub(crate) fn add_message(&mut self, receiver: String, at: Time, body: &Body) {
        let messages = self.messages.entry(receiver).or_default();
        if messages.len() < MAX_MESSAGES && self.only.is_none() {
            let text = body.message.chars().take(MAX_MESSAGE_LENGTH).collect();
            messages.push(Message { at, level: body.level, text });
        }
    }

    /// Extends the alerts that are still firing to the end of the range.
    pub(crate) fn finish(mut self) -> Self {
        let (_, end) = self.range;
        for track in self.tracks.values_mut() {
            track.change(self.range, end, Level::Ok);
        }
        self.plots.sort_by_key(|plot| plot.node);
        self
    }
}

impl Curve {
    /// Each slot that has values, with the lowest and the highest of them.
    pub fn slots(&self) -> impl Iterator<Item = (usize, f64, f64)> {
        let filled = self.0.iter().enumerate().filter(|(_, (low, high))| low <= high);
        filled.map(|(slot, (low, high))| (slot, f64::from(*low), f64::from(*high)))
    }

    fn add(&mut self, slot: usize, value: f32) {
        self.0.resize(SLOTS, (f32::MAX, f32::MIN));
        let (low, high) = self.0[slot];
        self.0[slot] = (low.min(value), high.max(value));
    }
}

impl Track {
    fn new(tags: Tags) -> Self {
        let levels = vec![Level::Ok; SLOTS];
        Self { tags, levels, fired: 0, time_firing: Duration(0), current: (Level::Ok, Time(0)) }
    }

    fn change(&mut self, range: (Time, Time), at: Time, level: Level) {
        let (before, since) = self.current;
        // Points that were held back are judged after the end of the range.
        let at = at.max(since);
        if before == Level::Ok {
            self.fired += u64::from(level != Level::Ok);
        } else {
            self.time_firing.0 += at.since(since).0;
            for highest in &mut self.levels[slot_of(range, since)..=slot_of(range, at)] {
                *highest = before.max(*highest);
            }
        }
        self.current = (level, at);
    }
}

/// The slot that a time falls into. A time outside the range belongs to the nearest slot.
fn slot_of(range: (Time, Time), time: Time) -> usize {
    let (from, to) = range;
    let width = (to.since(from).0 / SLOTS as i64).max(1);
    (time.since(from).0 / width).clamp(0, SLOTS as i64 - 1) as usize
}
