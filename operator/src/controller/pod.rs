//! The state of a member's pod, as Kubernetes reports it.

use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodCondition};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt as _;

use super::build::{CONFIG_VERSION, CONTAINER};
use super::canary::SettingsVersion;
use crate::context::shorten;
use crate::name;

/// Time until an unscheduled pod counts as stuck. A node or a volume may be on its way.
const SCHEDULE_TIME: SignedDuration = SignedDuration::from_mins(2);
/// Time until a pod that is not ready counts as stuck.
const START_TIME: SignedDuration = SignedDuration::from_mins(5);
/// Time after its grace period until a pod that still exists counts as lost.
const CONFIRM_TIME: SignedDuration = SignedDuration::from_secs(10);
/// Reasons for which a healthy container waits.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];
/// Lines, and bytes of each, that are quoted from the end of the log of a container that failed.
const LOG_LINES: usize = 3;
const LOG_LINE_BYTES: usize = 300;

/// The facts about a pod that the controller uses.
#[derive(Clone, Debug, Default)]
pub(super) struct PodState {
    pub(super) uid: Option<String>,
    pub(super) created: Option<Timestamp>,
    pub(super) image: Option<String>,
    /// The name of its node; empty until it is scheduled.
    pub(super) node: String,
    /// The revision of the StatefulSet that it was created from.
    pub(super) revision: Option<String>,
    /// The version of the kapacitor.conf that it mounts.
    pub(super) config_version: Option<String>,
    /// The InfluxDB settings of its template.
    pub(super) settings: Option<SettingsVersion>,
    pub(super) is_running: bool,
    pub(super) is_ready: bool,
    /// How long it has been ready without a break; zero if it isn't ready.
    pub(super) ready_for: SignedDuration,
    /// `None` unless the pod was told to stop.
    pub(super) termination: Option<Termination>,
    /// True if the pod has the annotation `kapacitor.dev/replace`.
    pub(super) replace: bool,
    /// True if the pod has the annotation `kapacitor.dev/update-now`.
    pub(super) update_now: bool,
    /// The scheduler's reason, while it finds no node for the pod.
    pub(super) unscheduled: Option<String>,
    /// The reason why the pod will not become ready without help.
    pub(super) stuck: Option<String>,
}

/// How far a pod is with stopping.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Termination {
    /// The time since it was told to stop.
    pub(super) elapsed: SignedDuration,
    pub(super) grace_period: SignedDuration,
}

impl Termination {
    fn from_pod(pod: &Pod, now: Timestamp) -> Option<Self> {
        // The timestamp of a pod's deletion is the end of its grace period.
        let end = pod.metadata.deletion_timestamp.as_ref()?.0;
        let seconds = pod.metadata.deletion_grace_period_seconds.unwrap_or_default();
        let grace_period = SignedDuration::from_secs(seconds);
        Some(Self { elapsed: now.duration_since(end).saturating_add(grace_period), grace_period })
    }
}

impl PodState {
    pub(super) fn from_pod(pod: &Pod, now: Timestamp) -> Self {
        let is_terminating = pod.metadata.deletion_timestamp.is_some();
        let ready = condition(pod, "Ready").filter(|ready| ready.status == "True");
        let is_ready = ready.is_some();
        let ready_since = ready.and_then(|ready| ready.last_transition_time.as_ref());
        let container = containers(pod).find(|container| container.name == CONTAINER);
        let spec = pod
            .spec
            .iter()
            .flat_map(|spec| &spec.containers)
            .find(|container| container.name == CONTAINER);
        Self {
            uid: pod.uid(),
            created: pod.creation_timestamp().map(|time| time.0),
            image: spec.and_then(|container| container.image.clone()),
            node: pod.spec.as_ref().and_then(|spec| spec.node_name.clone()).unwrap_or_default(),
            revision: pod.labels().get("controller-revision-hash").cloned(),
            config_version: pod.annotations().get(CONFIG_VERSION).cloned(),
            settings: SettingsVersion::from_metadata(&pod.metadata),
            is_running: container
                .and_then(|container| container.state.as_ref()?.running.as_ref())
                .is_some(),
            is_ready: is_ready && !is_terminating,
            ready_for: ready_since.map_or_default(|since| now.duration_since(since.0)),
            termination: Termination::from_pod(pod, now),
            replace: name::is_set(pod, name::REPLACE),
            update_now: name::is_set(pod, name::UPDATE_NOW),
            unscheduled: condition(pod, "PodScheduled")
                .filter(|scheduled| scheduled.status == "False")
                .and_then(|scheduled| scheduled.message.as_ref())
                .map(|why| format!("the pod isn't scheduled: {why}")),
            stuck: if is_ready || is_terminating { None } else { why_stuck(pod, now) },
        }
    }

    pub(super) fn is_terminating(&self) -> bool {
        self.termination.is_some()
    }

    /// True if the pod's node should have killed it by now, but has not said so. The node is down
    /// or cut off, and Kubernetes would wait for it for ever.
    pub(super) fn is_lost(&self) -> bool {
        self.termination.is_some_and(|termination| {
            termination.elapsed >= termination.grace_period.saturating_add(CONFIRM_TIME)
        })
    }
}

fn why_stuck(pod: &Pod, now: Timestamp) -> Option<String> {
    let false_for = |type_, time| {
        let condition = condition(pod, type_).filter(|condition| condition.status == "False")?;
        let since = condition.last_transition_time.as_ref()?.0;
        (now.duration_since(since) >= time).then(|| condition.message.clone().unwrap_or_default())
    };
    let unscheduled =
        || false_for("PodScheduled", SCHEDULE_TIME).map(|why| format!("not scheduled: {why}"));
    let late = || false_for("Ready", START_TIME).map(|why| format!("not ready in time: {why}"));
    containers(pod).find_map(failure).or_else(unscheduled).or_else(late)
}

/// Describes a container that cannot start or has crashed.
fn failure(container: &ContainerStatus) -> Option<String> {
    let state = container.state.as_ref()?;
    let waiting = state.waiting.as_ref();
    let reason = waiting.and_then(|waiting| waiting.reason.as_deref());
    let reason = reason.filter(|reason| !STARTING.contains(reason));
    let last_exit = || container.last_state.as_ref()?.terminated.as_ref();
    let exit = match reason {
        Some("CrashLoopBackOff") => last_exit(),
        _ => state.terminated.as_ref().filter(|exit| exit.exit_code != 0),
    };
    let Some(exit) = exit else {
        return Some(format!("{}: {}", reason?, waiting?.message.as_deref().unwrap_or_default()));
    };
    let name = &container.name;
    // The log of a process that was killed does not say why.
    if exit.reason.as_deref() == Some("OOMKilled") {
        return Some(format!("{name} ran out of memory (OOMKilled): raise its memory limit"));
    }
    // With `terminationMessagePolicy: FallbackToLogsOnError`, the message is the end of the log.
    let log = exit.message.as_ref().or(exit.reason.as_ref()).map_or("", |text| text.trim());
    let lines: Vec<String> = log.lines().map(|line| shorten(line, LOG_LINE_BYTES)).collect();
    let tail = lines[lines.len().saturating_sub(LOG_LINES)..].join("\n");
    Some(format!("{name} exited with code {}: {tail}", exit.exit_code))
}

fn condition<'a>(pod: &'a Pod, type_: &str) -> Option<&'a PodCondition> {
    pod.status.as_ref()?.conditions.as_ref()?.iter().find(|condition| condition.type_ == type_)
}

fn containers(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    let lists = pod
        .status
        .iter()
        .flat_map(|status| [&status.init_container_statuses, &status.container_statuses]);
    lists.flatten().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_pod_is_lost_soon_after_its_grace_period() {
        let pod = json!({"metadata":
            {"deletionTimestamp": "2026-01-01T00:01:00Z", "deletionGracePeriodSeconds": 60}});
        let pod = serde_json::from_value(pod).expect("a pod");
        for (time, elapsed, is_lost) in
            [("00:05", 5, false), ("01:09", 69, false), ("01:10", 70, true)]
        {
            let state =
                PodState::from_pod(&pod, format!("2026-01-01T00:{time}Z").parse().expect("a time"));
            assert_eq!(state.termination.expect("it stops").elapsed.as_secs(), elapsed);
            assert_eq!(state.is_lost(), is_lost, "{time}");
        }
    }

    #[test]
    fn a_stuck_pod_gives_its_reason() {
        let container = |state: Value, last: Value| {
            json!({"containerStatuses": [{"name": CONTAINER, "image": "i", "imageID": "", "ready": false,
                "restartCount": 0, "state": state, "lastState": last}]})
        };
        let waiting = |reason: &str| json!({"waiting": {"reason": reason, "message": "details"}});
        let crashed =
            json!({"terminated": {"exitCode": 1, "message": "a\nb\nc\nunknown section\n"}});
        let killed = json!({"terminated": {"exitCode": 137, "reason": "OOMKilled", "message": "http request"}});
        let no_memory = Some("kapacitord ran out of memory (OOMKilled): raise its memory limit");
        let condition = |type_: &str, minute: u8| {
            json!({"conditions": [{"type": type_, "status": "False", "message": "why",
                "lastTransitionTime": format!("2026-01-01T00:{minute:02}:00Z")}]})
        };
        let crash = Some("kapacitord exited with code 1: b\nc\nunknown section");
        for (status, expect) in [
            (Value::Null, None),
            (container(waiting("ContainerCreating"), Value::Null), None),
            (container(waiting("ErrImagePull"), Value::Null), Some("ErrImagePull: details")),
            (container(waiting("CrashLoopBackOff"), crashed.clone()), crash),
            (container(crashed.clone(), Value::Null), crash),
            (container(waiting("CrashLoopBackOff"), killed.clone()), no_memory),
            (container(killed, Value::Null), no_memory),
            (container(json!({"running": {}}), crashed), None),
            (condition("PodScheduled", 9), None),
            (condition("PodScheduled", 8), Some("not scheduled: why")),
            (condition("Ready", 6), None),
            (condition("Ready", 5), Some("not ready in time: why")),
        ] {
            let pod =
                serde_json::from_value(json!({"metadata": {}, "status": status})).expect("a pod");
            let state = PodState::from_pod(&pod, "2026-01-01T00:10:00Z".parse().expect("a time"));
            assert_eq!(state.stuck.as_deref(), expect, "{status}");
            let is_unscheduled = status["conditions"][0]["type"] == "PodScheduled";
            assert_eq!(state.unscheduled.is_some(), is_unscheduled, "{status}");
        }
    }
}
