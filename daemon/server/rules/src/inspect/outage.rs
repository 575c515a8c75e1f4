//! Whether an outage of InfluxDB keeps a running task from getting its data.

use dataplane::influxdb::SharedSources;
use dataplane::runner::workers::RunningTask;
use model::Duration;
use platform::system::clock;

/// Describes the outage in a clause. Returns `None` if there is none, or if the task's points arrive
/// without InfluxDB.
pub(super) fn describe(sources: &SharedSources, running: &RunningTask) -> Option<String> {
    if running.task().seen.is_fed_directly {
        return None;
    }
    let replica = &running.replica;
    let status = sources.read().status(clock::both(), replica.input(), replica.copied_at());
    let outage = status.outage.filter(|outage| outage.end.is_none() && outage.resumed.is_none())?;
    let since = outage.since.truncate(Duration::from_secs(1));
    Some(format!("InfluxDB has been unavailable to the task since {since}: {}", outage.why))
}
