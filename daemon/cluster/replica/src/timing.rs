//! The timings of the protocol, and the relations between them on which it relies.

use std::time::Duration;

// Comparing writes

/// Call [`crate::WriteLog::tick`] at this interval. A write that comes later than this after its
/// arrival at another member is *late*.
pub const COMPARE_INTERVAL: Duration = Duration::from_millis(250);
/// A comparison is good for this long, and a write is under way for no longer among healthy
/// members.
pub(crate) const GRACE: Duration = Duration::from_secs(1);
/// A write is missed if neither it nor another late one comes for this
/// long, and a member is cut off if no other one answers for this long.
pub(crate) const NO_ANSWER: Duration = Duration::from_secs(3);
/// A member forgets its late ticks when none has been late for this long.
pub(crate) const CALM: Duration = Duration::from_secs(10);
/// Nothing is awaited for longer: a late write, a slow comparison, or the state of a member that
/// answers. It is also the time for which InfluxDB tries to send a write.
pub const MAX_WAIT: Duration = Duration::from_secs(30);
/// Writes stay in the log for this long. Members go on comparing for as long after their last one.
pub const RETENTION: Duration = Duration::from_mins(1);
/// After a stall or an absence, the writes that were delayed arrive within this time.
pub(crate) const ARRIVAL_TIME: Duration = Duration::from_millis(500);
/// A member that is being isolated may get writes for this long after it has lost another one.
pub(crate) const LAST_WRITES: Duration = Duration::from_secs(10);

// Copying

/// The back-off between two rounds of a search doubles from this to [`COMPARE_INTERVAL`].
/// While members keep the search waiting, it grows further, to [`NO_ANSWER`].
pub(crate) const MIN_ROUND_BACK_OFF: Duration = Duration::from_millis(10);
/// While a task keeps falling behind, the back-off between its copies doubles from [`GRACE`] to
/// this.
pub(crate) const MAX_COPY_BACK_OFF: Duration = Duration::from_secs(16);
/// A task that has stalled waits this much longer for a state. The others may have forgotten the
/// writes that were delayed, so they wait for them, and only then choose the best of themselves.
pub(crate) const STALL_EXTRA_WAIT: Duration = NO_ANSWER.saturating_mul(3);

// Reading from InfluxDB

/// The bounds of the time between a write or a probe and the next probe.
pub(crate) const MIN_PROBE_INTERVAL: Duration = Duration::from_millis(1500);
pub(crate) const MAX_PROBE_INTERVAL: Duration = Duration::from_mins(1);
/// In a gap, probes find newer points within this time, unless the writers have stopped. Telegraf
/// collects every 10 s by default.
pub(crate) const NEXT_READ: Duration = Duration::from_secs(15);
/// After a restart, live points wait no longer than this for the other writers to return.
pub(crate) const MAX_WAIT_FOR_WRITERS: Duration = Duration::from_mins(1);
/// Live points wait no longer than this for a read of a gap that makes no progress.
pub(crate) const GAP_BUDGET: Duration = Duration::from_secs(20);
/// Live points wait no longer than this for the history of new nodes, or for the points of a gap.
pub(crate) const STAGE_BUDGET: Duration = Duration::from_mins(2);
/// After a restart, a task that reads the results of another one lets that task catch up for this
/// long.
pub(crate) const HEAD_START: Duration = Duration::from_secs(10);

const _: () = {
    let compare = COMPARE_INTERVAL.as_millis();
    assert!(2 * compare < GRACE.as_millis(), "one slow comparison must not hold up tasks");
    assert!(
        2 * rpc::Call::Compare.deadline().as_millis() < NO_ANSWER.as_millis(),
        "one lost call must not cut a member off"
    );
    assert!(
        MAX_COPY_BACK_OFF.as_millis() + MAX_WAIT.as_millis() + STALL_EXTRA_WAIT.as_millis()
            < RETENTION.as_millis(),
        "the log must still know the writes that have waited for a copy"
    );
    assert!(
        GAP_BUDGET.as_millis() < MAX_WAIT.as_millis(),
        "members must outwait the one whose read hangs, or they would all read its gap"
    );
};
