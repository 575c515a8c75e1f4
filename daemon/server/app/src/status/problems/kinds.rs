//! The kinds of problems. A new kind needs a function in the file of its subject, a line in
//! [`KINDS`], a row in `docs/troubleshooting.md`, and a cause in
//! `e2e/tests/processes/problems.rs`.

use std::time::Duration;

use super::observer::Observation;
use super::symptom::Symptom;

/// Long enough to ignore a failure that the next attempt fixes.
const RETRY: Duration = Duration::from_secs(5);

/// Long enough to ignore a failure that the next poll fixes.
pub(super) const POLL_RETRY: Duration = Duration::from_secs(15);

/// Long enough to restart or upgrade a member.
pub(super) const RESTART: Duration = Duration::from_secs(90);

/// Long enough to copy a file to every member, and for each to notice it.
const FILE_COPY: Duration = Duration::from_secs(30);

pub(super) struct ProblemKind {
    pub(super) name: &'static str,
    /// A problem is reported only after it has lasted this long.
    pub(super) delay: Duration,
    pub(super) find: Find,
}

type Find = fn(&Observation<'_>) -> Vec<Symptom>;

/// The kind for handlers that fail to deliver.
pub const RECEIVER: &str = "receiver";
/// The kind for silences that match all alerts.
pub(super) const MUTED: &str = "muted";
/// The kind for a member that has started from a backup.
pub(super) const RESTORED: &str = "restored";
/// The kind for handlers whose service is not set up.
pub const SECTION: &str = "section";
/// The kind for tasks that fail on every input.
pub const TASK_FAILS: &str = "task-fails";
/// The kind for enabled tasks that aren't running.
const TASK_STOPPED: &str = "task-stopped";
/// The kind for tasks that can't alert until their windows have filled.
const NO_PAST_POINTS: &str = "no-history";

/// The kinds that keep a task from evaluating its data.
pub(super) const FATAL_TO_TASKS: [&str; 3] = [TASK_STOPPED, TASK_FAILS, NO_PAST_POINTS];

/// The state of a member that has started from a backup.
pub const UNCONFIRMED: &str =
    "this member was restored from a backup, so it isn't running tasks or sending alerts";
/// The remedy for [`UNCONFIRMED`].
pub const CONFIRM: &str = "add it to its cluster, or run `kapacitorctl member confirm` if it's the \
    only member left; if you're only testing the backup, do neither";

const fn kind(name: &'static str, delay: Duration, find: Find) -> ProblemKind {
    ProblemKind { name, delay, find }
}

/// All kinds, the worst first.
pub(super) const KINDS: [ProblemKind; 47] = [
    kind(RESTORED, Duration::ZERO, super::members::restored),
    kind(RECEIVER, RETRY, super::routing::receivers),
    kind(MUTED, Duration::ZERO, super::routing::mutings),
    kind("crash", Duration::ZERO, super::crashes::alerts),
    kind("member-crashed", Duration::ZERO, super::crashes::member),
    kind("task-crashed", Duration::ZERO, super::crashes::tasks),
    kind(SECTION, Duration::ZERO, super::configuration::sections),
    kind("duplicate-id", Duration::ZERO, super::members::duplicate_id),
    kind("disk", Duration::ZERO, super::storage::disk),
    kind("influxdb", RETRY, super::influxdb::influxdbs),
    kind("subscription", Duration::ZERO, super::influxdb::subscriptions),
    kind("refused-writes", Duration::ZERO, super::refused_writes::find),
    kind("polling", POLL_RETRY, super::influxdb::failing_polls),
    kind("no-source", RESTART, super::influxdb::unconnected_databases),
    kind("no-points", Duration::ZERO, super::silent_databases::find),
    kind("watchdog", Duration::ZERO, super::watchdog::find),
    kind("memory", Duration::ZERO, super::memory::find),
    kind(TASK_STOPPED, RETRY, super::tasks::stopped_tasks),
    kind(TASK_FAILS, Duration::ZERO, super::tasks::failing_tasks),
    kind("task-definition", Duration::ZERO, super::configuration::definitions),
    kind("task-missing", RESTART, super::tasks::missing_tasks),
    kind("older-member", Duration::ZERO, super::members::older),
    kind("lost", Duration::ZERO, super::losses::find),
    kind("damaged", Duration::ZERO, super::storage::damaged_files),
    kind("invalid-lines", Duration::ZERO, super::invalid_lines::find),
    kind("cpu", Duration::ZERO, super::cpu::find),
    kind("no-handler", RETRY, super::routing::unrouted_alerts),
    kind("matchers", Duration::ZERO, super::routing::contradictions),
    kind("shared-id", Duration::ZERO, super::routing::shared_ids),
    kind(NO_PAST_POINTS, Duration::ZERO, super::tasks::lacking_past_points),
    kind("gap", Duration::ZERO, super::tasks::gaps),
    kind("behind", Duration::ZERO, super::tasks::lagging_tasks),
    kind("point-time", Duration::ZERO, super::tasks::point_times),
    kind("clock", Duration::ZERO, super::clocks::clocks),
    kind("time-zone", Duration::ZERO, super::clocks::time_zones),
    kind("member-away", RESTART, super::members::away),
    kind("member-not-ready", RESTART, super::members::not_ready),
    kind("shared-node", RESTART, super::members::shared_node),
    kind("options", Duration::ZERO, super::configuration::options),
    kind("file", Duration::ZERO, super::configuration::files),
    kind("two-sources", Duration::ZERO, super::configuration::two_sources),
    kind("sideload", FILE_COPY, super::sideloads::find),
    kind("logins", Duration::ZERO, super::logins::failures),
    kind("users", Duration::ZERO, super::logins::users),
    kind("waiting-points", RETRY, super::influxdb::waiting_points),
    kind("old-database", Duration::ZERO, super::configuration::old_database),
    kind("disagreement", Duration::ZERO, super::tasks::disagreements),
];
