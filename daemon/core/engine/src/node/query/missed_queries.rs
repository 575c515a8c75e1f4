//! Makes up the queries that fell due while InfluxDB was unreachable.
//!
//! The node makes no query during an outage, nor until writers have had the time to deliver their
//! buffers. Then it makes the missed queries in order. If one of them fails, or they take too long,
//! it skips to the present.

use model::{Duration, Time};

use super::Next;
use super::schedule::Schedule;
use crate::Rollout;
use crate::graph::{Out, Sending};
use crate::node::StartContext;

/// How often the node checks whether an outage has ended.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The longest time that the node spends on missed queries before it skips to the present. Late is
/// better than lost, so it is as long as a queue may make a stream task wait.
const BUDGET: Duration = Duration::from_secs(300);

/// Chooses the next query.
pub(super) struct Recovery {
    /// See [`crate::Plan::writer_delay`].
    writer_delay: Duration,
    /// See [`super::QueryDefinition::delay`].
    delay: Duration,
    rollout: Rollout,
    /// Older queries are not made up.
    max_age: Duration,
    /// While queries are made up: when the [`BUDGET`] is spent.
    deadline: Option<Time>,
}

impl Recovery {
    pub(super) fn new(
        delay: Duration,
        StartContext { plan, settings, .. }: &StartContext<'_>,
    ) -> Self {
        Self {
            writer_delay: plan.writer_delay(settings),
            delay,
            rollout: settings.rollout.clone(),
            max_age: settings.catch_up,
            deadline: None,
        }
    }

    /// How long after its scheduled time a query runs. Members must query together, or they would get
    /// different rows.
    pub(super) fn delay(&self) -> Duration {
        if self.rollout.is_complete() { self.delay } else { Duration(0) }
    }

    /// The scheduled time of a query that runs `now`.
    pub(super) fn last_due(&self, now: Time) -> Time {
        now.minus(self.delay())
    }

    pub(super) fn is_making_up(&self) -> bool {
        self.deadline.is_some()
    }

    /// What the query for `tick` sends, if it was missed. One that has only waited for the writers
    /// was not.
    pub(super) fn sending_if_missed(&self, tick: Time, out: &Out<'_>) -> Option<Sending> {
        let outage = out.outage(tick.minus(self.writer_delay));
        let has_only_waited = outage.as_ref().is_some_and(|outage| !outage.lasts_beyond(tick));
        let end = outage.and_then(|outage| outage.end).unwrap_or(out.now());
        (self.is_making_up() && !has_only_waited).then(|| Sending::in_gap(tick, end))
    }

    /// The time at which to look again, if queries have to wait.
    pub(super) fn wait(&self, out: &Out<'_>) -> Option<Time> {
        // In virtual time, the task has already waited.
        if self.max_age.0 == 0 || out.sending() != Sending::All {
            return None;
        }
        let now = out.now();
        let outage = out.outage(now.minus(self.writer_delay))?;
        Some(outage.end.map_or(now.plus(CHECK_INTERVAL), |end| end.plus(self.writer_delay)))
    }

    pub(super) fn after_failure(
        &mut self,
        schedule: &Schedule,
        tick: Time,
        sent: Time,
        out: &Out<'_>,
    ) -> Next {
        let was_live = !self.is_making_up() && out.sending() == Sending::All;
        self.deadline = None;
        if was_live && self.max_age.0 > 0 && out.outage(sent).is_some() {
            return Next::Influxdb { tick, check_at: out.now() };
        }
        schedule.next(tick, self.last_due(out.now())).map_or(Next::Never, Next::At)
    }

    /// Begins with the query for `tick` if InfluxDB has been back for long enough.
    pub(super) fn check(&mut self, schedule: &Schedule, tick: Time, out: &mut Out<'_>) -> Next {
        let now = out.now();
        if let Some(check_at) = self.wait(out) {
            return Next::Influxdb { tick, check_at };
        }
        self.deadline = Some(now.plus(BUDGET));
        let oldest = now.minus(self.max_age);
        let later = schedule.next(tick, oldest).filter(|later| *later <= oldest);
        if let Some(later) = later {
            out.error(format_args!(
                "skipped the queries from {tick} to {later}: they are older than [task] catch-up"
            ));
        }
        Next::At(later.unwrap_or(tick))
    }

    pub(super) fn after_success(
        &mut self,
        schedule: &Schedule,
        tick: Time,
        out: &mut Out<'_>,
    ) -> Next {
        let now = out.now();
        let deadline = self.deadline.take();
        let Some(next) = schedule.after(tick) else { return Next::Never };
        if next <= self.last_due(now) && deadline.is_some_and(|deadline| now < deadline) {
            self.deadline = deadline;
            return Next::At(next);
        }
        let chosen = schedule.unless_too_late(next, self.last_due(now));
        if chosen > next {
            out.error(format_args!(
                "skipped the queries since {next}: InfluxDB is too slow for the task to catch up"
            ));
        }
        Next::At(chosen)
    }
}
