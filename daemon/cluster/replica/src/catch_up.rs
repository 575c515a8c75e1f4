//! Gives a task the past that it lacks, from InfluxDB: first the history of its new nodes, then the
//! last values of sensors, then the points of a gap.
//!
//! All run in virtual time, so that timers fire between the same points as they would have. A
//! batch task reads no points, but makes the queries that fall due.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use engine::{
    Answer, MAX_VALUE_AGE, READ_OVERLAP, Seen, Sending, SeriesKey, SnapshotOrigin, Task, Token,
    USUAL_AGE, World,
};
use model::{Duration, Point, Str, Time};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::fast_clocks::FastClocks;
use crate::shared_downtime::SharedDowntime;
use crate::state::{CompiledTask, Missed, State};

/// Points whose times are this close to each other are handled at the same virtual time.
const SAME_MOMENT: Duration = Duration(100_000_000);

/// The points of a host with a fast clock may be this much further ahead than its last point was.
const SKEW_MARGIN: Duration = Duration::from_secs(30);

/// Maximum number of points that wait for later slices. Those slices may have points that arrived
/// earlier, from hosts with fast clocks.
const MAX_WAITING: usize = 50_000;

/// A request for the points of the task between two times, in order of time. Each is answered by a
/// [`Slice`], and the same request asks for the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Read {
    pub from: Time,
    pub until: Time,
}

/// The next part of a [`Read`].
#[derive(Clone, Debug)]
pub enum Slice {
    /// A history has too many points, so it begins only at this time. Only the first slice can say
    /// so.
    Begins(Time),
    Points(Arc<[Arc<Point>]>),
    End,
    Failed(String),
}

/// A span of time whose points the task has not got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub from: Time,
    pub until: Time,
    pub why: String,
}

impl Gap {
    /// The part of a gap that is too old to be read.
    pub(crate) fn too_old(from: Time, until: Time) -> Self {
        Self { from, until, why: "the gap is older than [task] catch-up".to_owned() }
    }
}

enum Stage {
    /// A second task gets the history, because nodes that have kept their state must not get those
    /// points again.
    PastPoints {
        past: Box<Task>,
        /// The points that those nodes have had.
        had: Seen,
        /// See [`CompiledTask::lags`].
        lags: BTreeMap<Str, Duration>,
        fast_clocks: FastClocks,
        has_points: bool,
        /// True if users are told that the task lacks history. False for a new task that reads all
        /// that it needs, because nobody expects it to alert before its series are old enough.
        reports_wait: bool,
        /// False if the read doesn't reach as far back as the nodes need.
        is_whole: bool,
    },
    /// See [`Task::take_last_values`].
    LastValues {
        past: Box<Task>,
        /// The points of the slices so far.
        found: Vec<Arc<Point>>,
    },
    Gap(Missed),
}

/// The result of [`CatchUp::step`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    Stepped,
    Waiting,
    /// Fetch the next slice.
    Needs(Read),
    Done,
}

/// A point from InfluxDB that the task lacks.
struct Lacking {
    point: Arc<Point>,
    series: SeriesKey,
    /// The virtual time at which the task gets it: its own time, corrected for its host's clock or
    /// its lag.
    arrival: Time,
    /// True if the point has also arrived live, and waits in the inbox.
    is_live: bool,
}

/// One stage of catching up.
pub(crate) struct CatchUp {
    stage: Stage,
    read: Read,
    /// Older points are wanted only if they lag.
    usual_from: Time,
    /// The virtual time ends here. The read goes further if a host's clock is ahead.
    present: Time,
    /// All points that arrive until this virtual time have been read.
    known_until: Time,
    /// The virtual time.
    clock: Time,
    sending: Sending,
    downtime: Option<SharedDowntime>,
    /// The points that were read but not yet handled, latest arrival first.
    points: Vec<Lacking>,
    /// True while a request for a slice is open.
    is_reading: bool,
    /// True if no more slices will come.
    has_all: bool,
    /// The reason why the stage ends early, if it does.
    failure: Option<String>,
}

impl CatchUp {
    /// Begins the next stage that the state needs. `gaps` gets the part that is too long ago.
    pub(crate) fn begin(
        state: &mut State,
        compiled: &CompiledTask,
        now: Time,
        gaps: &mut Vec<Gap>,
    ) -> Option<Self> {
        // The history comes first. It ends where the gap begins, so that old and new nodes go
        // through the gap together. Its length is the *lookback*: how far back the nodes without
        // state need points. The second task has the plan and the settings of the first, so its
        // start is not expected to fail.
        let present = state.missed.map_or(state.began, |missed| missed.clock);
        let lookback = state.task.limited_lookback(compiled.usual_lookback());
        if lookback.0 > 0
            && let Ok(mut past) = compiled.start()
        {
            past.handle_outage(now, state.task.outage(), false);
            // A measurement that lags has its history earlier. One read covers all measurements,
            // and `arrival` picks the part of each.
            let from = present.minus(lookback);
            let lag = compiled.lags.values().copied().max().unwrap_or_default();
            let read = Read { from: from.minus(lag), until: present };
            let stage = Stage::PastPoints {
                past: Box::new(past),
                had: state.task.seen.clone(),
                lags: compiled.lags.clone(),
                fast_clocks: FastClocks::new(now),
                has_points: false,
                reports_wait: compiled.settings.has_run || lookback < state.task.lookback(),
                is_whole: lookback >= state.task.lookback(),
            };
            return Some(Self { usual_from: from, ..Self::new(stage, read, from, compiled) });
        }

        // There is no history to read, or no way to read it. The new nodes must stop asking for
        // one, because no member can copy the task while they do.
        state.task.take_past_points(None);
        if state.task.lacks_last_values()
            && let Ok(mut past) = compiled.start()
        {
            past.expect_last_values();
            // The last value of a sensor with a fast clock is in the future.
            let from = present.minus(MAX_VALUE_AGE);
            let read = Read { from, until: present.plus(MAX_VALUE_AGE) };
            let stage = Stage::LastValues { past: Box::new(past), found: Vec::new() };
            return Some(Self { present, ..Self::new(stage, read, from, compiled) });
        }
        state.task.forgo_last_values();
        let mut missed = state.missed?;

        // The part of the gap that is too old to read is skipped. It is reported only if the task
        // was down. If it was running meanwhile, it may lack only some of those points, and the
        // report would overstate the loss.
        let earliest = now.minus(compiled.catch_up);
        if missed.since < earliest {
            if missed.was_down() {
                gaps.push(Gap::too_old(missed.since, earliest));
            }
            state.task.skip(missed.origin, missed.clock, earliest);
            missed.since = earliest;
            missed.clock = missed.clock.max(earliest);
        }

        // A series that lags lacks points with times from before the gap. A host whose clock is
        // ahead, by its *skew*, has written points with times after the present.
        let oldest = earliest.minus(READ_OVERLAP);
        let usual_from = missed.from.max(oldest);
        let lagging = state.task.seen.lagging_from(missed.since);
        let from = lagging.map_or(usual_from, |from| from.clamp(oldest, usual_from));
        let until = match state.task.seen.max_skew() {
            Duration(0) => now,
            ahead => now.plus(ahead).plus(SKEW_MARGIN),
        };
        let stage = Self::new(Stage::Gap(missed), Read { from, until }, missed.clock, compiled);
        let downtime = SharedDowntime::new(&compiled.plan, missed.clock, state.began)
            .filter(|_| missed.was_down() && !compiled.is_batch());
        Some(Self { usual_from, present: now, downtime, ..stage })
    }

    /// Skips the beginning of a history, so that no `deadman` takes that time for silence.
    fn begin_later(&mut self, time: Time) {
        if let Stage::PastPoints { reports_wait, is_whole, .. } = &mut self.stage {
            *is_whole = false;
            *reports_wait = true;
            self.clock = time;
        }
    }

    fn new(stage: Stage, read: Read, clock: Time, compiled: &CompiledTask) -> Self {
        Self {
            stage,
            read,
            usual_from: read.from,
            present: read.until,
            known_until: read.from,
            clock,
            sending: Sending::All,
            downtime: None,
            points: Vec::new(),
            is_reading: false,
            has_all: compiled.is_batch(),
            failure: None,
        }
    }

    /// The task that gets the points.
    pub(crate) fn task<'a>(&'a mut self, state: &'a mut State) -> &'a mut Task {
        match &mut self.stage {
            Stage::PastPoints { past, .. } | Stage::LastValues { past, .. } => past,
            Stage::Gap(_) => &mut state.task,
        }
    }

    /// The second task, if the stage has one.
    pub(crate) fn past(&self) -> Option<&Task> {
        match &self.stage {
            Stage::PastPoints { past, .. } | Stage::LastValues { past, .. } => Some(past),
            Stage::Gap(_) => None,
        }
    }

    pub(crate) fn past_mut(&mut self) -> Option<&mut Task> {
        match &mut self.stage {
            Stage::PastPoints { past, .. } | Stage::LastValues { past, .. } => Some(past),
            Stage::Gap(_) => None,
        }
    }

    /// See [`crate::Replica::needs_only_last_points`].
    pub(crate) fn needs_only_last_points(&self) -> bool {
        match &self.stage {
            Stage::PastPoints { fast_clocks, .. } => fast_clocks.search().is_some(),
            Stage::LastValues { .. } => true,
            Stage::Gap(_) => false,
        }
    }

    /// True if [`CatchUp::step`] may have work.
    pub(crate) fn is_busy(&self) -> bool {
        !self.is_reading || self.failure.is_some()
    }

    /// Takes the points of a slice that the task lacks. `queued` are the live points that wait
    /// meanwhile.
    pub(crate) fn handle_slice<'a>(
        &mut self,
        slice: Slice,
        state: &State,
        queued: impl Iterator<Item = &'a Arc<Point>>,
    ) {
        self.is_reading = false;
        if self.take_fast_clocks(&slice) {
            return;
        }
        let points = match slice {
            Slice::Points(points) => points,
            Slice::Begins(time) => {
                // A history with too many points is cut short at its old end.
                self.begin_later(time);
                return;
            }
            Slice::Failed(why) => {
                self.fail(&why);
                return;
            }
            Slice::End => {
                // The stage goes on until `step` has handled the points that still wait.
                self.has_all = true;
                self.take_last_points(state, queued);
                return;
            }
        };

        if let Stage::LastValues { found, .. } = &mut self.stage {
            found.extend_from_slice(&points);
            return;
        }

        // The newest points may be both in InfluxDB and in the inbox.
        let first = points.first().map_or(Time(i64::MAX), |point| point.time);
        let last = points.last().map_or(first, |point| point.time);
        let queued = queued.filter(|point| (first..=last).contains(&point.time));
        let live: FxHashMap<_, _> =
            queued.map(|point| ((SeriesKey::from_point(point), point.time), point)).collect();

        // The slice is added in reverse, and before the points of earlier slices. `step` takes
        // points from the end, so those with the same arrival stay in the order of the read.
        let mut earlier = std::mem::take(&mut self.points);
        for point in points.iter().rev() {
            let series = SeriesKey::from_point(point);
            // The read is wide enough for the series with the largest lag or skew, so it has more
            // than the others need.
            let Some(arrival) = self.arrival(point, state.task.seen.skew(series)) else {
                continue;
            };

            // A query may see only some fields of a point that is being written.
            let live = live.get(&(series, point.time)).copied();
            let point = live.unwrap_or(point);
            let is_live = live.is_some();

            // The history ends at the last point that the nodes with state have had, so that all
            // nodes go on from the same point.
            let is_wanted = match &self.stage {
                // A live point is left to the inbox, which gives it to all nodes, unless it's a
                // retry that the task will skip. If no node has had a series, as in a new task, all
                // its points belong to the history.
                Stage::PastPoints { had, .. } if is_live => {
                    had.lacks(series, point.time) == Some(false)
                }
                Stage::PastPoints { had, .. } => {
                    had.last(series).is_none_or(|last| point.time <= last)
                }
                // The read begins before the gap in order to find late points, so the task has had
                // some of its points. A live point is kept, so that it comes in order with those
                // that were read. The task later skips its copy in the inbox.
                Stage::LastValues { .. } | Stage::Gap(_) => {
                    state.lacks(series, point.time).unwrap_or(true)
                }
            };
            if is_wanted {
                self.points.push(Lacking { point: point.clone(), series, arrival, is_live });
            }
        }
        self.points.append(&mut earlier);
        self.points.sort_by_key(|lacking| Reverse(lacking.arrival));

        // The read goes beyond the present by as much as a host's clock may be ahead. A point in
        // the next slice can therefore arrive that much earlier than its time.
        if let Some(last) = points.last() {
            self.known_until = last.time.minus(self.read.until.since(self.present));
        }
    }

    /// Returns true if the slice answers the search for them. The read then includes their points.
    fn take_fast_clocks(&mut self, slice: &Slice) -> bool {
        let Stage::PastPoints { fast_clocks, .. } = &mut self.stage else { return false };
        match slice {
            _ if fast_clocks.search().is_none() => return false,
            Slice::Begins(_) | Slice::Failed(_) => return false,
            Slice::Points(points) => fast_clocks.handle_points(points),
            Slice::End => {
                if let Some(skew) = fast_clocks.complete() {
                    self.read.until = self.present.plus(skew).plus(SKEW_MARGIN);
                }
            }
        }
        true
    }

    /// A series that also has live points is left to those, which may be older than its last one.
    fn take_last_points<'a>(
        &mut self,
        state: &State,
        queued: impl Iterator<Item = &'a Arc<Point>>,
    ) {
        let Stage::LastValues { found, .. } = &mut self.stage else { return };
        let points = &std::mem::take(found);
        let live: FxHashSet<_> = queued.map(|point| SeriesKey::from_point(point)).collect();
        for point in state.task.possible_sensors(points, self.present).into_iter().rev() {
            let series = SeriesKey::from_point(&point);
            if !live.contains(&series) {
                self.points.push(Lacking { arrival: point.time, point, series, is_live: false });
            }
        }
    }

    /// See [`Lacking::arrival`]. Returns `None` for a point that is not part of the read.
    fn arrival(&self, point: &Point, skew: Duration) -> Option<Time> {
        let (from, skew) = match &self.stage {
            Stage::PastPoints { lags, fast_clocks, .. } => {
                let lag = lags.get(&point.name).copied().unwrap_or_default();
                let ahead = fast_clocks.part_of(SeriesKey::from_point(point), self.usual_from);
                ahead.unwrap_or((self.usual_from.minus(lag), Duration(-lag.0)))
            }
            Stage::Gap(_) if skew.0 < 0 => (self.read.from, skew),
            Stage::LastValues { .. } | Stage::Gap(_) => (self.usual_from, skew),
        };
        let until = if skew.0 > 0 { self.read.until } else { self.present };
        (from..=until).contains(&point.time).then(|| point.time.minus(skew).min(self.present))
    }

    pub(crate) fn handle_answer(
        &mut self,
        state: &mut State,
        token: Token,
        answer: Answer,
        is_batch: bool,
        world: &dyn World,
    ) {
        match (&answer, &mut self.stage) {
            (Answer::Failed(why), _) if is_batch => self.failure = Some(why.clone()),
            (Answer::Series(found), Stage::PastPoints { has_points, .. }) => {
                *has_points |= !found.is_empty();
            }
            _ => {}
        }
        let clock = self.clock;
        self.task(state).handle_answer(clock, token, answer, world);
    }

    /// Ends the stage early.
    pub(crate) fn fail(&mut self, why: &str) {
        self.failure.get_or_insert_with(|| why.to_owned());
    }

    /// Handles the next timeout, or at most `limit` points.
    pub(crate) fn step(&mut self, state: &mut State, limit: usize, world: &dyn World) -> Progress {
        if self.failure.is_some() {
            return Progress::Done;
        }

        // Slices are ordered by the times of points, and not by their arrivals. So the next slice
        // may have a point that comes first.
        let next = self.points.last().map(|next| (next.arrival, next.is_live));
        let may_have_earlier = next.is_none_or(|(arrival, _)| arrival > self.known_until);
        if may_have_earlier && !self.has_all && self.points.len() < MAX_WAITING {
            if self.is_reading {
                return Progress::Waiting;
            }
            self.is_reading = true;
            let search = match &self.stage {
                Stage::PastPoints { fast_clocks, .. } => fast_clocks.search(),
                Stage::LastValues { .. } | Stage::Gap(_) => None,
            };
            return Progress::Needs(search.unwrap_or(self.read));
        }

        // The virtual time stands still while a node waits for a response, such as that to a query.
        if limit == 0 || self.task(state).is_waiting() {
            return Progress::Waiting;
        }

        let reached = next.map_or(self.present, |(time, _)| time);
        if let Some(outage) = self.downtime.as_mut().and_then(|down| down.outage_before(reached))
            && state.task.outage().is_none_or(|known| !known.lasts_beyond(outage.since))
        {
            state.task.handle_outage(self.present, Some(&outage), true);
        }

        // Last values are too sparse for timers, and most nodes of the task never get them.
        let is_continuous = !matches!(self.stage, Stage::LastValues { .. });
        let timeout = self.task(state).poll_timeout().filter(|_| is_continuous);
        if let Some(due) = timeout.filter(|due| *due <= reached) {
            let clock = self.advance(due, false, state, world);
            self.task(state).handle_timeout(clock, world);
        } else if let Some((time, is_live)) = next {
            let clock = self.advance(reached, is_live, state, world);
            // A run has only live points or none, because `advance` sends differently for them.
            let is_next =
                |next: &&Lacking| next.is_live == is_live && next.arrival < time.plus(SAME_MOMENT);
            let run = self.points.iter().rev().take(limit).take_while(is_next);
            let run: Vec<_> = run.map(|next| next.point.clone()).collect();
            let arrival = time..clock.min(time.plus(USUAL_AGE));
            let done = self.task(state).handle_stored(clock, arrival, &run, world);

            // The task must skip these points if they also come live.
            for Lacking { point, series, .. } in self.points.drain(self.points.len() - done..).rev()
            {
                if is_continuous {
                    state.task.seen.add_read(series, point.time, clock);
                }
            }
            if let Stage::PastPoints { has_points, .. } = &mut self.stage {
                *has_points = true;
            }
        } else {
            return Progress::Done;
        }
        Progress::Stepped
    }

    /// Moves the virtual time forward, and returns it.
    fn advance(&mut self, to: Time, is_live: bool, state: &mut State, world: &dyn World) -> Time {
        self.clock = self.clock.max(to);
        let sending = match &mut self.stage {
            Stage::PastPoints { .. } | Stage::LastValues { .. } => Sending::Nothing,
            Stage::Gap(missed) => {
                missed.since = missed.since.max(to);
                missed.clock = self.clock;
                state.missed = Some(*missed);
                let end = if missed.was_down() { state.began } else { self.present };
                match is_live {
                    // The task must not report incidents that were over when it was enabled. The
                    // read begins before the gap, so its points can be older than the clock.
                    _ if self.clock < state.enabled => Sending::Nothing,
                    false if to < state.enabled => Sending::Nothing,
                    // What has happened since the task restarted has only been delayed, so it
                    // counts as usual. So does a live point.
                    _ if missed.was_down() && state.began < self.clock => Sending::All,
                    true if !missed.has_crashed() => Sending::All,
                    // Other points may have raised events already, elsewhere or before a crash.
                    // The clock doesn't tell their age, because it skips an outage of InfluxDB.
                    _ => Sending::in_gap(missed.since, end),
                }
            }
        };

        let clock = self.clock;
        if self.sending != sending {
            self.sending = sending;
            self.task(state).set_sending(sending, clock, world);
        }
        clock
    }

    /// Ends the stage. Returns the time that the task still lacks.
    pub(crate) fn end(self, state: &mut State, now: Time, world: &dyn World) -> Option<Gap> {
        let Self { stage, read, present, failure, .. } = self;
        let from = match stage {
            Stage::PastPoints { past, has_points, reports_wait, is_whole, .. } => {
                // Without points, InfluxDB may not be the source of the task, and a `deadman` must
                // not count that time.
                let mut past = (has_points && failure.is_none()).then_some(*past);

                // An empty read shows that there is no history only if it has succeeded, and
                // InfluxDB stores the task's input.
                let is_unread = failure.is_some() || state.task.seen.is_fed_directly;
                let since = match &past {
                    Some(past) => reports_wait.then(|| past.first_input().unwrap_or(read.from)),
                    None => is_unread.then_some(present),
                };
                if let Some(since) = since {
                    state.task.lack_points_before(since, now);
                }
                // Only a task that has run knows whether InfluxDB stores its input.
                if is_whole && !is_unread && (has_points || state.is_inherited) {
                    past.iter_mut().for_each(Task::note_whole_history);
                    state.task.note_whole_history();
                }
                state.task.take_past_points(past);
                read.from
            }
            // A failure is no gap: the task then judges each sensor at its next point.
            Stage::LastValues { past, .. } => {
                if failure.is_none() {
                    state.task.take_last_values(*past, present, world);
                }
                state.task.forgo_last_values();
                state.task.set_sending(Sending::All, now, world);
                return None;
            }
            Stage::Gap(missed) => {
                state.missed = None;
                // The unread rest counts as downtime, even if the task was running.
                if failure.is_some() {
                    let origin =
                        if missed.was_down() { missed.origin } else { SnapshotOrigin::Loss };
                    state.task.skip(origin, missed.clock, present);
                }
                missed.since
            }
        };

        state.task.seen.end_read(now);
        state.task.set_sending(Sending::All, now, world);
        failure.map(|why| Gap { from, until: present, why })
    }
}
