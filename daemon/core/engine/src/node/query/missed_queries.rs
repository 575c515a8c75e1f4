//! Makes up the queries that fell due while InfluxDB was unreachable.
//!
//! If a query fails in an outage, the node waits until the outage is over. Then it makes the missed
//! queries in order. If one of them fails, or they take too long, it skips to the present.

use model::{Duration, Str, Time};

use super::Next;
use super::schedule::Schedule;
use crate::TaskInput;
use crate::graph::{Out, Sending};

/// Writers get this long to send their buffers when InfluxDB is back: three flushes of Telegraf.
const REFILL: Duration = Duration::from_secs(30);

/// The longest time that the node spends on missed queries before it skips to the present. Late is
/// better than lost, so it is as long as a queue may make a stream task wait.
const BUDGET: Duration = Duration::from_secs(300);

/// Chooses the next query.
pub(super) struct Recovery {
    influxdb: Str,
    /// Older queries are not made up.
    max_age: Duration,
    /// While queries are made up: when the [`BUDGET`] is spent.
    deadline: Option<Time>,
}

impl Recovery {
    pub(super) fn new(influxdb: &Str, max_age: Duration) -> Self {
        Self { influxdb: influxdb.clone(), max_age, deadline: None }
    }

    pub(super) fn is_making_up(&self) -> bool {
        self.deadline.is_some()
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
        if was_live && self.max_age.0 > 0 && out.outage(&self.input(), sent).is_some() {
            return Next::Influxdb { tick, check_at: out.now() };
        }
        latest(schedule, tick, out.now())
    }

    /// Begins with the query for `tick` if InfluxDB has been back for long enough.
    pub(super) fn check(&mut self, schedule: &Schedule, tick: Time, out: &mut Out<'_>) -> Next {
        let now = out.now();
        // A `deadman` would take a wait of more than one interval for silence.
        let wait = schedule.after(tick).map_or(REFILL, |next| next.since(tick).min(REFILL));
        if let Some(outage) = out.outage(&self.input(), now.minus(wait)) {
            return Next::Influxdb { tick, check_at: outage.end.unwrap_or(now).plus(wait) };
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
        if let Some(deadline) = self.deadline.take()
            && let Some(missed) = schedule.after(tick).filter(|next| *next <= now)
        {
            if now < deadline {
                self.deadline = Some(deadline);
                return Next::At(missed);
            }
            out.error(format_args!(
                "skipped the queries since {missed}: InfluxDB is too slow to make them up"
            ));
        }
        latest(schedule, tick, now)
    }

    fn input(&self) -> TaskInput {
        TaskInput::Queries(vec![self.influxdb.clone()])
    }
}

fn latest(schedule: &Schedule, tick: Time, now: Time) -> Next {
    schedule.next(tick, now).map_or(Next::Never, Next::At)
}
