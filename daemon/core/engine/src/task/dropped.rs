//! Counts the points that a task leaves out, and names their series.

use std::collections::VecDeque;
use std::fmt;

use model::{Duration, Str, Tags, Time};

use super::Task;
use crate::order::MAX_LATENESS;
use crate::trace::tags_agree;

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
    /// The point is older than all that its series remembers, so it may be a copy or an import.
    Stale,
    /// A result that the point belongs to was already computed.
    Late,
    /// The node has had a newer point, and cannot go back.
    OutOfOrder,
    /// The point is too far ahead of the clock.
    Ahead,
    /// The point would repeat a level from early in a long gap, is too old to scale by, or was
    /// written before its alert was ended on request.
    Past,
    /// The point's group or series is new, and memory is short.
    Refused,
}

impl DropReason {
    pub const ALL: [Self; 7] = [
        Self::Repeated,
        Self::Stale,
        Self::Late,
        Self::OutOfOrder,
        Self::Ahead,
        Self::Past,
        Self::Refused,
    ];

    /// Its name in the API and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Repeated => "repeated",
            Self::Stale => "stale",
            Self::Late => "late",
            Self::OutOfOrder => "out-of-order",
            Self::Ahead => "ahead",
            Self::Past => "past",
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
    /// The lateness with which the task would have waited for this point and for the recent ones
    /// like it. `None` if no lateness is that long.
    needed_lateness: Option<Duration>,
}

impl DroppedSeries {
    pub fn new(reason: DropReason, name: &Str, tags: &Tags, time: Time, at: Time) -> Self {
        let minutes = (at.since(time).0 / MINUTE.0).max(0) + 1;
        let needed_lateness = Some(Duration(minutes.saturating_mul(MINUTE.0)))
            .filter(|needed| *needed <= MAX_LATENESS);
        Self { reason, name: name.clone(), tags: tags.clone(), time, at, needed_lateness }
    }

    /// How far the point was ahead of the clock. Negative if it was behind.
    pub fn ahead(&self) -> Duration {
        self.time.since(self.at)
    }

    /// Names the series, says why its point was dropped, and gives the [`Self::remedy`].
    pub fn explain(&self) -> String {
        let distance = self.ahead().0.saturating_abs() / 1_000_000_000;
        let distance = Duration::from_secs(distance).to_go_string();
        let why = match self.reason {
            DropReason::Repeated => "duplicates an earlier point",
            DropReason::Stale => "is older than every point the task remembers for that series",
            DropReason::Late => "belongs to a result that was already computed",
            DropReason::OutOfOrder => {
                "arrived out of order, so the point can't lower an alert's level and is skipped \
                 by for(), rate() and differences"
            }
            DropReason::Ahead => &format!("is {distance} ahead of this member's clock"),
            DropReason::Past => {
                "is too old to repeat an event or trigger autoscaling, or is from before the \
                 alert was ended"
            }
            DropReason::Refused => return format!("{self}: not enough memory for a new series"),
        };
        let remedy = self.remedy().map(|remedy| format!(". To include these points, {remedy}"));
        format!("{self}: timestamp {} {why}{}", self.time, remedy.unwrap_or_default())
    }

    /// The change of the script with which points like this one count, if there is one.
    pub fn remedy(&self) -> Option<String> {
        match (self.reason, self.needed_lateness) {
            (DropReason::Stale | DropReason::Late, Some(lateness)) => {
                Some(format!("set stream.lateness({}m)", lateness.0 / MINUTE.0))
            }
            (DropReason::Late, None) => Some("use a batch task with an offset".to_owned()),
            (DropReason::Stale | DropReason::OutOfOrder, _) => {
                Some("set stream.lateness(0s), which processes them in arrival order".to_owned())
            }
            _ => None,
        }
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
        match self.last.reason {
            DropReason::Ahead => true,
            // The series advances, so these are most likely copies that its source sends again.
            DropReason::Stale => false,
            _ => self.minutes >= LASTING_MINUTES,
        }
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
    /// Counts and remembers a point. Returns it with the lateness that the recent ones need, too.
    pub(crate) fn count(&mut self, mut series: DroppedSeries) -> DroppedSeries {
        self.counts[series.reason as usize] += 1;
        let is_alike = |last: &&DroppedSeries| {
            last.reason == series.reason && series.at.since(last.at) < MAX_LATENESS
        };
        if series.needed_lateness.is_some()
            && let Some(last) = self.last.as_ref().filter(is_alike)
        {
            series.needed_lateness = series.needed_lateness.max(last.needed_lateness);
        }
        if self.recent.len() == MAX_RECENT {
            self.recent.pop_front();
        }
        self.recent.push_back(series.clone());
        series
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

    /// Forgets that the series with these tags were too far ahead. Their points stay counted.
    pub(crate) fn withdraw_ahead(&mut self, tags: &Tags) {
        let is_over = |series: &DroppedSeries| {
            series.reason == DropReason::Ahead && tags_agree(tags, &series.tags)
        };
        self.streaks.retain(|streak| !is_over(&streak.last));
        self.recent.retain(|series| !is_over(series));
    }

    /// The number of points and batches for each reason.
    pub fn counts(&self) -> impl Iterator<Item = (DropReason, u64)> + use<> {
        DropReason::ALL.into_iter().zip(self.counts)
    }

    /// The last point that was left out, not counting repeats, nodes with `.quiet()`, and losses
    /// that are intended.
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
            counts: [0; DropReason::ALL.len()],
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

    /// The time by which the task's results wait for late points, on the slowest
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
