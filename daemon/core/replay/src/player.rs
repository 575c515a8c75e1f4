//! A task in virtual time.
//!
//! Inputs: [`Player::points`], [`Player::advance`], [`Player::at`], [`Player::answer`] and
//! [`Player::finish`]. Each advances the time, applies the input, and passes every effect to the
//! [`Executor`] before it returns.

use std::sync::Arc;

use engine::{
    Answer, Effect, Feature, Index, Plan, Rollout, Sending, Settings, Task, TaskKey, Token, World,
};
use model::line_protocol::Wanted as _;
use model::{Duration, Point, Time};

/// The environment of a replayed task. It carries out the task's effects.
pub trait Executor: World {
    /// Handles an effect that occurred at `at`. A returned response reaches the task immediately.
    /// `None` leaves a request open for [`Player::answer`]: its node waits while the others
    /// continue.
    fn handle_effect(&mut self, at: Time, effect: Effect) -> Option<Answer>;
}

/// The only task in the index.
const KEY: TaskKey = TaskKey(0);

/// The history for a script that doesn't tell how much it needs.
const USUAL_HISTORY: Duration = Duration::from_secs(3_600);

/// A task driven by the times of its data instead of a clock.
pub struct Player {
    task: Task,
    index: Index,
    now: Time,
    /// The arrival and the time of the last point. Points that share both form one write.
    write: Option<(Time, Time)>,
    has_rolling_aggregates: bool,
}

impl Player {
    /// Starts a task at `now`.
    ///
    /// # Errors
    /// Those of [`Task::start`], which are shown to the user as they are.
    pub fn start(plan: &Plan, settings: &Settings, now: Time) -> Result<Self, String> {
        // Past data is complete, and all members of the cluster would judge it alike.
        let settings =
            &Settings { queries_past: true, rollout: Rollout::default(), ..settings.clone() };
        let mut index = Index::default();
        index.insert(KEY, &settings.dbrps, &plan.measurements());
        let task = Task::start(plan, settings)?;
        let has_rolling_aggregates = plan.features().contains(&Feature::RollingAggregates);
        Ok(Self { task, index, now, write: None, has_rolling_aggregates })
    }

    /// Goes back in time by the history without which rolling aggregates would be unknown, and
    /// withholds all events. Returns false if the task has none. Call it before any input.
    pub(crate) fn rewind_for_history(&mut self, world: &dyn World) -> bool {
        if self.has_rolling_aggregates {
            self.now = self.now.minus(self.task.limited_lookback(USUAL_HISTORY));
            self.task.set_sending(Sending::Nothing, self.now, world);
        }
        self.has_rolling_aggregates
    }

    /// The virtual time. It never moves backwards once there has been an input.
    pub fn now(&self) -> Time {
        self.now
    }

    pub fn task(&self) -> &Task {
        &self.task
    }

    /// Plays points at their times, in the given order. Points that the task does not want only
    /// advance the time. A point older than the previous one arrives late, at the previous one's
    /// time.
    pub fn points(&mut self, points: &[Arc<Point>], executor: &mut impl Executor) {
        let merged = self.merge_parts(points);
        for point in merged.as_deref().unwrap_or(points) {
            self.point_at(point.time, point, executor);
        }
    }

    /// See [`Task::merge_parts`].
    pub fn merge_parts(&mut self, write: &[Arc<Point>]) -> Option<Vec<Arc<Point>>> {
        self.task.merge_parts(self.now.max(write.first()?.time), write)
    }

    /// Plays a point that arrives at this time.
    pub fn point_at(&mut self, arrival: Time, point: &Arc<Point>, executor: &mut impl Executor) {
        let write = Some((arrival.max(self.now), point.time));
        if self.write != write {
            self.write = write;
            self.advance(arrival, executor);
            self.task.begin_write();
        }
        if self.wants(point) {
            self.task.continue_write(self.now, std::slice::from_ref(point), &*executor);
            self.drain(executor);
        }
    }

    /// See [`Task::preview`].
    pub fn preview(&mut self, points: &[Arc<Point>]) {
        let end = points.iter().map(|point| point.time).fold(self.now, Time::max);
        self.task.preview(end, points);
    }

    /// True if the task reads the point's database, retention policy and measurement.
    pub fn wants(&self, point: &Point) -> bool {
        let matches = self.index.matches(&point.database, &point.retention_policy);
        matches.is_some_and(|matches| {
            let depends = || matches.series(&point.name, &point.tags);
            matches.measurement(&point.name).unwrap_or_else(depends)
        })
    }

    /// Advances the time to `to`, firing each timeout of the task at its own time.
    pub fn advance(&mut self, to: Time, executor: &mut impl Executor) {
        while let Some(due) = self.task.poll_timeout().filter(|due| *due <= self.now.max(to)) {
            self.now = self.now.max(due);
            self.task.handle_timeout(self.now, &*executor);
            self.drain(executor);
        }
        self.now = self.now.max(to);
    }

    /// Advances the time to `time`, then applies any other kind of input.
    pub fn at<E: Executor>(
        &mut self,
        time: Time,
        executor: &mut E,
        input: impl FnOnce(&mut Task, Time, &dyn World),
    ) {
        self.advance(time, executor);
        input(&mut self.task, self.now, &*executor);
        self.drain(executor);
    }

    /// Passes the response to a request that the executor left open.
    pub fn answer(&mut self, token: Token, answer: Answer, executor: &mut impl Executor) {
        self.task.handle_answer(self.now, token, answer, &*executor);
        self.drain(executor);
    }

    /// Ends the input: each point that is still held goes on when it is due. No other timer fires,
    /// because a `deadman` would take the end for silence.
    pub fn release_held(&mut self, executor: &mut impl Executor) {
        while let Some(due) = self.task.next_release() {
            self.now = self.now.max(due);
            self.task.release_held(self.now, &*executor);
            self.drain(executor);
        }
    }

    /// Stops the task, so that nodes emit their buffered data. Returns false while it waits for an
    /// open request.
    pub fn finish(&mut self, executor: &mut impl Executor) -> bool {
        self.task.stop(self.now, &*executor);
        self.drain(executor);
        self.task.is_finished()
    }

    fn drain(&mut self, executor: &mut impl Executor) {
        while let Some(effect) = self.task.poll_effect() {
            let token = match &effect {
                Effect::Request { token, .. } => Some(*token),
                _ => None,
            };
            let answer = executor.handle_effect(self.now, effect);
            if let Some((token, answer)) = token.zip(answer) {
                self.task.handle_answer(self.now, token, answer, &*executor);
            }
        }
    }
}

#[cfg(test)]
mod tests;
