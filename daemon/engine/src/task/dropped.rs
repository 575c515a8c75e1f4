//! Counts the points that a task leaves out, and names their series.

use std::collections::VecDeque;
use std::fmt;

use model::{Duration, Str, Tags, Time};

use super::Task;

/// The number of series that a task names.
const MAX_NAMED: usize = 5;

/// The number of dropped points that a task remembers.
const MAX_RECENT: usize = 32;

const MINUTE: Duration = Duration::from_secs(60);

/// A series that is left out in so many minutes has a lasting cause, unlike one late write.
const LASTING_MINUTES: u32 = 3;

/// A series that was not left out for this long is no longer named.
const NAMED_FOR: Duration = Duration::from_secs(600);

/// Why a point is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum DropReason {
    /// An earlier write had the same point.
    Repeated,
    /// The point is older than the newest one of its series by more than the lateness.
    Stale,
    /// The result that the point belongs to was already computed.
    Late,
    /// The point is too far ahead of the clock.
    Ahead,
    /// The point's group or series is new, and memory is short.
    Refused,
}

impl DropReason {
    pub const ALL: [Self; 5] =
        [Self::Repeated, Self::Stale, Self::Late, Self::Ahead, Self::Refused];

    /// Its name in the API and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Repeated => "repeated",
            Self::Stale => "stale",
            Self::Late => "late",
            Self::Ahead => "ahead",
            Self::Refused => "refused",
        }
    }
}

/// A series, and the last of its points that a task has left out. Displays as `cpu,host=a`.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct DroppedSeries {
    pub reason: DropReason,
    name: Str,
    pub tags: Tags,
    pub time: Time,
    /// The wall-clock time at which the point was left out.
    pub at: Time,
}

impl DroppedSeries {
    pub fn new(reason: DropReason, name: &Str, tags: &Tags, time: Time, at: Time) -> Self {
        Self { reason, name: name.clone(), tags: tags.clone(), time, at }
    }

    /// How far the point was ahead of the clock. Negative if it was behind.
    pub fn ahead(&self) -> Duration {
        self.time.since(self.at)
    }

    /// Names the series, and says why its point was dropped.
    pub fn explain(&self) -> String {
        let distance = self.ahead().0.saturating_abs() / 1_000_000_000;
        let distance = Duration::from_secs(distance).to_go_string();
        let why = match self.reason {
            DropReason::Repeated => "came before with the same fields".to_owned(),
            DropReason::Stale => "is older than the newest point of that series by more than the \
                                  lateness. Write a newer time, or raise stream.lateness()"
                .to_owned(),
            DropReason::Late => "belongs to a result that was already computed. Write a newer \
                                 time, or raise stream.lateness()"
                .to_owned(),
            DropReason::Ahead => format!("is {distance} ahead of this member's clock"),
            DropReason::Refused => return format!("{self}: there was no memory for a new series"),
        };
        format!("{self}: its time {} {why}", self.time)
    }

    fn is_recent(&self, now: Time) -> bool {
        now.since(self.at).0.saturating_abs() < NAMED_FOR.0
    }
}

impl fmt::Display for DroppedSeries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)?;
        self.tags.iter().try_for_each(|(key, value)| write!(f, ",{key}={value}"))
    }
}

/// A series whose points are left out again and again at the same distance from the clock.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Streak {
    last: DroppedSeries,
    /// The first point of the last minute that was counted.
    counted: DroppedSeries,
    minutes: u32,
}

impl Streak {
    fn extend(&mut self, series: DroppedSeries) {
        if series.at.since(self.counted.at) >= MINUTE {
            // An import does not keep pace with the clock.
            let drift = series.ahead().0.abs_diff(self.counted.ahead().0);
            self.minutes = if drift < MINUTE.0.unsigned_abs() { self.minutes + 1 } else { 1 };
            self.counted = series.clone();
        }
        self.last = series;
    }

    fn is_lasting(&self) -> bool {
        self.minutes >= LASTING_MINUTES || self.last.reason == DropReason::Ahead
    }
}

/// The data that a task has left out since it started. Each node that leaves out a point counts it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dropped {
    counts: [u64; DropReason::ALL.len()],
    last: Option<DroppedSeries>,
    /// The wall-clock time at which the task last refused a group.
    pub refused_at: Option<Time>,
    streaks: Vec<Streak>,
    /// The last points that were left out, oldest first.
    recent: VecDeque<DroppedSeries>,
}

impl Dropped {
    pub(crate) fn count(&mut self, reason: DropReason) {
        self.counts[reason as usize] += 1;
    }

    pub(crate) fn remember(&mut self, series: DroppedSeries) {
        if self.recent.len() == MAX_RECENT {
            self.recent.pop_front();
        }
        self.recent.push_back(series);
    }

    /// The last points that were left out for any reason, and the last one of each named series.
    pub fn recent(&self, now: Time) -> impl Iterator<Item = &DroppedSeries> {
        let named = self.streaks.iter().map(|streak| &streak.last);
        named.chain(&self.recent).filter(move |series| series.is_recent(now))
    }

    pub(crate) fn note_refused(&mut self, series: DroppedSeries) {
        self.refused_at = Some(series.at);
        self.last = Some(series);
    }

    /// Returns true if the series is named from now on, and was not before.
    pub(crate) fn name(&mut self, series: DroppedSeries) -> bool {
        self.last = Some(series.clone());
        self.streaks.retain(|streak| streak.last.is_recent(series.at));
        let is_same = |streak: &&mut Streak| {
            streak.last.tags.is_equal(&series.tags) && streak.last.name == series.name
        };
        if let Some(streak) = self.streaks.iter_mut().find(is_same) {
            streak.extend(series);
            return false;
        }
        let has_room = self.streaks.len() < MAX_NAMED;
        if has_room {
            self.streaks.push(Streak { last: series.clone(), counted: series, minutes: 1 });
        }
        has_room
    }

    /// The number of points and batches for each reason.
    pub fn counts(&self) -> impl Iterator<Item = (DropReason, u64)> + use<> {
        DropReason::ALL.into_iter().zip(self.counts)
    }

    /// The last point that was left out, not counting repeats and nodes with `.quiet()`.
    pub fn last(&self) -> Option<&DroppedSeries> {
        self.last.as_ref()
    }

    /// Some of the series that keep being left out.
    pub fn lasting(&self, now: Time) -> impl Iterator<Item = &DroppedSeries> {
        let lasting = self.streaks.iter().filter(|streak| streak.is_lasting());
        lasting.map(|streak| &streak.last).filter(move |series| series.is_recent(now))
    }
}

impl Task {
    pub fn dropped(&self) -> &Dropped {
        static NOTHING: Dropped = Dropped {
            counts: [0; 5],
            last: None,
            refused_at: None,
            streaks: Vec::new(),
            recent: VecDeque::new(),
        };
        self.graph.context.dropped.as_deref().unwrap_or(&NOTHING)
    }

    /// Takes over the counts and named series of the task that this one replaces.
    pub fn keep_dropped(&mut self, replaced: &mut Self) {
        self.graph.context.dropped = replaced.graph.context.dropped.take();
    }

    /// The time by which the task's results wait for the points of other series, on the slowest
    /// path.
    pub fn delay(&self) -> Duration {
        let mut delays = vec![0; self.graph.slots.len()];
        for (node, slot) in self.plan.nodes.iter().zip(&self.graph.slots) {
            delays[node.id] += slot.stages().map(|stage| stage.delay().0).max().unwrap_or(0);
            for child in &*node.children {
                delays[child.node] = delays[child.node].max(delays[node.id]);
            }
        }
        Duration(delays.into_iter().max().unwrap_or(0))
    }
}
