//! Builds the state of a task: from another member's copy, from the disk, or from nothing.
//!
//! This takes long for a large state, so it is not part of [`crate::Replica`], and any thread can
//! do it.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::{
    Plan, READ_OVERLAP, SeriesKey, Settings, Snapshot, SnapshotError, SnapshotOrigin,
    SnapshotTimes, Task,
};
use model::{MemberId, Str, Time};
use rpc::{LogPosition, TaskState};

/// Members that start within this time of each other have been down together.
const TOGETHER: model::Duration = model::Duration::from_secs(300);
/// Members that stop within this time of each other have about the same state.
const ABOUT_EQUAL: model::Duration = model::Duration::from_secs(60);

/// A read begins at most this long before the task was enabled, because the task must not report
/// incidents that were over by then.
const USUAL_LATENESS: model::Duration = model::Duration::from_secs(60);

/// A task as it is to run on this member.
pub struct CompiledTask {
    pub plan: Plan,
    pub settings: Settings,
    /// Hash of everything that the state depends on. Only members with the same key copy from each
    /// other.
    pub key: u64,
    pub member: MemberId,
    /// How long the task waits for a member that does not answer: `[alert] delay-per-member`.
    pub peer_timeout: Duration,
    /// `[task] catch-up`, or zero if InfluxDB does not have the input of the task.
    pub catch_up: model::Duration,
    /// The measurements whose points keep arriving late, each with the age of its newest point.
    /// Their history begins and ends that much earlier.
    pub lags: BTreeMap<Str, model::Duration>,
    /// True if the task reads what another task writes to InfluxDB. That other task has to catch up
    /// first.
    pub reads_results: bool,
    /// When the task was last enabled, or restarted by an edit.
    pub enabled: Time,
}

impl CompiledTask {
    /// A task that waits for no other member, and reads nothing from InfluxDB.
    pub fn new(plan: Plan, settings: Settings, member: MemberId) -> Self {
        Self {
            plan,
            settings,
            key: 0,
            member,
            peer_timeout: Duration::ZERO,
            catch_up: model::Duration(0),
            lags: BTreeMap::new(),
            reads_results: false,
            enabled: Time::default(),
        }
    }

    /// Starts the task without state.
    ///
    /// # Errors
    /// Those of [`Task::start`].
    pub fn start(&self) -> Result<Task, String> {
        Task::start(&self.plan, &self.settings)
    }

    /// The length of history that the task may read regardless of the number of its points.
    pub fn usual_lookback(&self) -> model::Duration {
        model::Duration(self.catch_up.0.saturating_add(READ_OVERLAP.0))
    }

    /// See [`Plan::writer_delay`].
    pub(crate) fn writer_delay(&self) -> model::Duration {
        self.plan.writer_delay(&self.settings)
    }

    pub(crate) fn is_batch(&self) -> bool {
        self.plan.task_type() == tick::TaskType::Batch
    }
}

/// A snapshot from the disk.
pub struct StoredSnapshot {
    pub bytes: bytes::Bytes,
    pub times: SnapshotTimes,
    pub origin: SnapshotOrigin,
}

/// A task that is ready to go on.
pub struct State {
    pub(crate) task: Task,
    /// See [`SnapshotTimes::gap`].
    pub(crate) gap: (Time, Time),
    /// See [`TaskState::includes`].
    pub(crate) includes: Vec<LogPosition>,
    /// When the task began to get live points. Its history ends there, unless it has missed some.
    pub(crate) began: Time,
    /// See [`SnapshotTimes::enabled`]. The task sends nothing about earlier times.
    pub(crate) enabled: Time,
    /// Set if InfluxDB has points that the task should have got.
    pub(crate) missed: Option<Missed>,
    /// True if it comes from the task's previous version on this member.
    pub(crate) is_inherited: bool,
}

/// Where a task stands that has missed points.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Missed {
    /// The task has all points that were written until this time.
    pub(crate) since: Time,
    /// The time of the oldest point that the task may lack.
    pub(crate) from: Time,
    /// The task's timers have run until this time.
    pub(crate) clock: Time,
    /// Why the task has missed the points: [`SnapshotOrigin::Peer`] if it was running meanwhile.
    pub(crate) origin: SnapshotOrigin,
}

impl Missed {
    /// The task lacks all points since this time, and their events may have been sent.
    fn after_crash(since: Time) -> Self {
        Self { since, from: since, clock: since, origin: SnapshotOrigin::Crash }
    }

    /// False if the task was running while it missed the points.
    pub(crate) fn was_down(self) -> bool {
        self.origin != SnapshotOrigin::Peer
    }

    pub(crate) fn has_crashed(self) -> bool {
        self.origin == SnapshotOrigin::Crash
    }
}

impl State {
    fn new(task: Task, gap: (Time, Time), enabled: Time, now: Time) -> Self {
        Self {
            task,
            gap,
            includes: Vec::new(),
            began: now,
            enabled,
            missed: None,
            is_inherited: false,
        }
    }

    /// The state of a task that has just started.
    pub(crate) fn empty(task: Task, compiled: &CompiledTask, now: Time) -> Self {
        Self::new(task, (Time(0), now), compiled.enabled, now)
    }

    /// Continues a task that has just started from its snapshot on the disk.
    ///
    /// # Errors
    /// Those of [`Task::restore`]: the snapshot is unreadable, or belongs to another script.
    pub fn restore(
        task: Task,
        compiled: &CompiledTask,
        stored: &StoredSnapshot,
        now: Time,
    ) -> Result<Self, SnapshotError> {
        let taken = stored.times.taken;
        let task = task.restore(&stored.bytes, SnapshotOrigin::Peer, taken.min(now))?;
        // The task may have been disabled between an older snapshot and its last start.
        let is_current = stored.times.saved >= compiled.enabled;
        let enabled = if is_current { stored.times.enabled } else { compiled.enabled };
        let mut state = Self::new(task, (taken, now), enabled, now);
        let will_read = state.miss(compiled, taken.min(now), taken.min(now), stored.origin);
        if !will_read {
            state.task.skip(stored.origin, taken, now);
        }
        Ok(state)
    }

    /// The state of a task that crashed before its first snapshot. Returns `None` if InfluxDB
    /// cannot make up for that.
    pub fn recover(task: Task, compiled: &CompiledTask, now: Time) -> Option<Self> {
        let since =
            Some(compiled.enabled).filter(|at| (now.minus(compiled.catch_up)..now).contains(at))?;
        let mut state = Self::empty(task, compiled, now);
        state.missed = Some(Missed::after_crash(since));
        Some(state)
    }

    /// Makes a task without a snapshot read the points after this time as a gap.
    pub(crate) fn end_past_points_at(&mut self, since: Time) {
        if since < self.began {
            self.missed.get_or_insert(Missed::after_crash(since));
        }
    }

    /// Continues a task that has just started from the state of its previous version.
    pub fn inherit(mut task: Task, old: &Self, now: Time) -> Self {
        task.inherit(&old.task, old.missed.map_or(now, |missed| missed.clock));
        Self { task, includes: old.includes.clone(), began: now, is_inherited: true, ..*old }
    }

    /// The time since which some member has kept this state up to date.
    pub(crate) fn unbroken_since(&self) -> Time {
        let (_, gap_end) = self.gap;
        gap_end
    }

    /// True if the task should get this point from InfluxDB. Returns `None` for an unknown series.
    pub(crate) fn lacks(&self, series: SeriesKey, time: Time) -> Option<bool> {
        let seen = &self.task.seen;
        // The points from before the task was enabled are not missing from the start of a series.
        let is_expected = self.enabled <= time || seen.last(series)? < time;
        Some(seen.lacks(series, time)? && is_expected)
    }

    /// See [`Task::watermark`]. A batch task keeps track of its missed queries itself.
    pub(crate) fn watermark(&self, compiled: &CompiledTask, clock: Time) -> Time {
        if compiled.is_batch() {
            clock
        } else {
            self.task.watermark(clock, compiled.writer_delay())
        }
    }

    /// Notes that the task has missed the points since that time, and all past its watermark.
    /// Returns false if InfluxDB does not have them.
    pub(crate) fn miss(
        &mut self,
        compiled: &CompiledTask,
        since: Time,
        clock: Time,
        origin: SnapshotOrigin,
    ) -> bool {
        let is_stored = compiled.catch_up.0 > 0 && !self.task.seen.is_fed_directly;
        if is_stored {
            let since = self.watermark(compiled, since);
            let from =
                self.task.seen.read_from(since).max(since.min(self.enabled).minus(USUAL_LATENESS));
            self.missed.get_or_insert(Missed { since, from, clock, origin });
        }
        is_stored
    }

    /// Takes a snapshot of a task whose timers have run until `clock`.
    pub fn snapshot(&self, clock: Time, now: Time) -> Snapshot {
        let taken = self.missed.map_or(clock, |missed| missed.since.min(missed.clock));
        let Self { gap, enabled, .. } = *self;
        self.task.snapshot(SnapshotTimes { gap, taken, saved: now, enabled })
    }

    /// Continues a task that has just started from the state of another member.
    ///
    /// Returns `None` if the snapshot on the disk, which was `taken` at that time, is better. Then
    /// the other member has just started without that history: it is a stand-in, or it had been
    /// down for longer.
    ///
    /// # Errors
    /// Those of [`Task::restore`]: the snapshot is unreadable, or belongs to another script.
    pub fn adopt(
        task: Task,
        copy: &TaskState,
        taken: Option<Time>,
        now: Time,
    ) -> Result<Option<Self>, SnapshotError> {
        let SnapshotTimes { gap, enabled, .. } = SnapshotTimes::from_snapshot(&copy.snapshot)?;
        let (from, to) = gap;
        let lacks =
            |taken| from.plus(ABOUT_EQUAL) < taken && taken < to && now.since(to) < TOGETHER;
        if taken.is_some_and(lacks) {
            return Ok(None);
        }
        let task = task.restore(&copy.snapshot, SnapshotOrigin::Peer, now)?;
        Ok(Some(Self { includes: copy.includes.clone(), ..Self::new(task, gap, enabled, now) }))
    }
}
