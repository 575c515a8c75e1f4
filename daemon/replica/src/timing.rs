//! The timings of the protocol, and the relations between them on which it relies.

use std::time::Duration;

// Comparing writes

/// Call [`crate::WriteLog::tick`] at this interval.
pub const COMPARE_INTERVAL: Duration = Duration::from_millis(250);
/// Healthy members agree within this time. A write that takes longer is late, a comparison that
/// is older has expired, and a process that does not run for longer has stalled.
pub(crate) const GRACE: Duration = Duration::from_secs(1);
/// A member is cut off after its comparisons have failed for this long. When its network returns,
/// it gives the others as long to answer.
pub(crate) const NO_ANSWER: Duration = Duration::from_secs(3);
/// Writes are remembered for this long, which is twice as long as InfluxDB tries to send one.
/// Members go on comparing for as long after their last write.
pub const RETENTION: Duration = Duration::from_mins(1);
/// After a stall or an absence, the writes that were held up arrive within this time.
pub(crate) const HELD_UP: Duration = Duration::from_millis(500);

// Copying

/// The pause between two rounds of a search doubles from this to [`COMPARE_INTERVAL`].
pub(crate) const MIN_ROUND_PAUSE: Duration = Duration::from_millis(10);
/// A search ends after this time if members answer, but none of them sends its state.
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(30);
/// While a task keeps falling behind, the pause between its copies doubles from [`GRACE`] to this.
pub(crate) const MAX_COPY_PAUSE: Duration = Duration::from_secs(16);

// Reading from InfluxDB

/// A database is probed when it has been silent for this long.
pub(crate) const PROBE_AFTER: Duration = Duration::from_millis(1500);
/// Timers run for this long after the last write or probe. Then they wait for the next one.
pub(crate) const TRUSTED: Duration = Duration::from_secs(2);
/// A longer time without a write or a probe means that the process did not run.
pub(crate) const UNWATCHED: Duration = Duration::from_secs(15);
/// Live points wait no longer than this for a read.
pub(crate) const MAX_READ_TIME: Duration = Duration::from_mins(2);
/// After a restart, a task that reads the results of another one lets that catch up for this long.
pub(crate) const HEAD_START: Duration = Duration::from_secs(10);

const _: () = {
    let compare = COMPARE_INTERVAL.as_millis();
    assert!(2 * compare < GRACE.as_millis(), "one slow comparison must not hold up tasks");
    assert!(
        2 * rpc::Call::Compare.deadline().as_millis() < NO_ANSWER.as_millis(),
        "one lost call must not cut a member off"
    );
    assert!(
        MAX_COPY_PAUSE.as_millis() + MAX_WAIT.as_millis() < RETENTION.as_millis(),
        "the log must still know the writes that have waited for a copy"
    );
    assert!(
        PROBE_AFTER.as_millis() + compare < TRUSTED.as_millis(),
        "a quick probe must not hold up timers"
    );
};
