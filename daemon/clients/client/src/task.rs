//! `/tasks` and `/templates`.

use std::collections::BTreeMap;

use model::Dbrp;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::overrides::Override;
use crate::resource::Notes;
use crate::{Client, Error, Level};

/// A task as the API returns it. Fields that were not requested are empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Task {
    pub id: String,
    /// Empty for a task without a template.
    pub template_id: String,
    /// `stream` or `batch`.
    #[serde(rename = "type")]
    pub kind: String,
    pub dbrps: Vec<Dbrp>,
    /// The TICKscript, formatted.
    pub script: String,
    pub vars: Vars,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<Override>,
    /// The task's graph in the DOT language.
    pub dot: String,
    /// `enabled` or `disabled`.
    pub status: String,
    pub executing: bool,
    /// Why it does not run.
    pub error: String,
    /// Why it may not work although it runs, from the list of problems.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub problem: String,
    /// RFC 3339, like the other times.
    pub created: String,
    pub modified: String,
    /// The user or address that changed it last; empty if that is not known.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub modified_by: String,
    /// The year 1 if the task was never enabled.
    pub last_enabled: String,
    /// The tag conditions by which the member routes points to the running task.
    pub index: Vec<String>,
    /// In a cluster: the API addresses of the members that run it.
    pub members: Vec<String>,
    /// With `?memory=true`: the estimated bytes that the state of a running task takes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<usize>,
    /// With `?arrivals=true`: how the points of a running stream task reach its member.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub arrivals: Arrivals,
    /// `None` unless the task runs, and delays results or has dropped points.
    #[serde(rename = "event-time", skip_serializing_if = "Option::is_none")]
    pub event_time: Option<EventTime>,
    /// With `?usage=true`, if the task runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub usage: Option<Usage>,
    /// With `?health=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health: Option<Health>,
    /// For a single task: the alerts that wait because of `.for()`, the next one first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<PendingAlert>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingAlert {
    pub id: String,
    /// The level that it waits for.
    pub level: Level,
    /// When it fires. The time has passed if the alert waits for data.
    pub due: String,
}

/// Whether a task is doing its job. This is for display only, and raises no alert.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Health {
    pub state: HealthState,
    /// The cause of the state, for people. Empty if the task is OK or disabled.
    pub reason: String,
    /// When its source last delivered data, in RFC 3339. `None` if it has yet to.
    pub last_data: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HealthState {
    Ok,
    /// Its source has delivered nothing recently, allowing for its usual interval.
    NoData,
    /// Data arrives, but none of it reaches an alert or an output.
    NoMatches,
    /// It works, but drops some points or has another problem.
    Degraded,
    /// It runs, but can't evaluate its data.
    Failing,
    /// It is enabled, but isn't running.
    Stopped,
    Disabled,
    /// The member that runs it didn't respond, or reported a state of a later release.
    #[default]
    #[serde(other)]
    Unknown,
}

impl HealthState {
    /// Its name in the API and in `kapacitor list tasks`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::NoData => "no-data",
            Self::NoMatches => "no-matches",
            Self::Degraded => "degraded",
            Self::Failing => "failing",
            Self::Stopped => "stopped",
            Self::Disabled => "disabled",
            Self::Unknown => "unknown",
        }
    }
}

/// How the points of each `database.policy` arrive.
pub type Arrivals = BTreeMap<String, Arrival>;

/// The way in which the points of a database reach a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Arrival {
    Subscription,
    Pushed,
    Polled,
    PolledAndPushed,
    #[serde(other)]
    None,
}

impl Arrival {
    /// A text for people, which follows the name of the database.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Subscription => "arrives through an InfluxDB subscription",
            Self::Pushed => "is pushed to Kapacitor by the clients that write it",
            Self::Polled => "is polled from InfluxDB every 10s",
            Self::PolledAndPushed => {
                "is both pushed and polled, until every series is being pushed"
            }
            Self::None => "has not sent any points yet",
        }
    }
}

/// What a running task takes on one member, and how well it keeps up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Usage {
    /// The part of a core that it has used in about the last minute.
    pub cpu_cores: f64,
    /// The size of its state when it was last measured.
    pub memory_bytes: usize,
    /// The age of the oldest write in its queue.
    pub delay_seconds: f64,
}

impl Usage {
    /// The CPU, the memory and the delay as texts for people.
    pub fn describe(self) -> [String; 3] {
        [
            format!("{:.1}%", 100.0 * self.cpu_cores),
            model::ByteSize(self.memory_bytes).to_string(),
            format!("{:.1}s", self.delay_seconds),
        ]
    }
}

/// The delay and the dropped points that result from putting a task's points in the order of their
/// times.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct EventTime {
    /// How long results wait for late points, such as `30s`.
    pub delay: Option<String>,
    /// The points that the task has left out since it started, by reason. No count is zero.
    pub dropped: BTreeMap<String, u64>,
    /// A sentence about the last dropped point that was not a repeat.
    pub last_dropped: Option<String>,
    /// A setting that the task seems to need for its data.
    pub advice: Option<String>,
}

impl EventTime {
    /// Labels and texts for people.
    pub fn describe(&self) -> Vec<(&'static str, String)> {
        let mut lines = Vec::new();
        if let Some(delay) = &self.delay {
            lines.push((
                "Delay",
                format!("results are delayed by {delay} to allow for late points"),
            ));
        }
        if !self.dropped.is_empty() {
            let counts = self.dropped.iter().map(|(reason, count)| format!("{count} {reason}"));
            lines.push(("Dropped points", counts.collect::<Vec<_>>().join(", ")));
        }
        lines.extend(self.last_dropped.clone().map(|text| ("Last dropped", text)));
        lines.extend(self.advice.clone().map(|text| ("Advice", text)));
        lines
    }
}

/// A template as the API returns it. The fields mean the same as in [`Task`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Template {
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub script: String,
    /// The variables with their default values.
    pub vars: Vars,
    pub dot: String,
    pub error: String,
    pub created: String,
    pub modified: String,
}

pub type Vars = BTreeMap<String, Var>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Var {
    /// One of `bool int float string regex duration lambda list star`.
    #[serde(rename = "type")]
    pub kind: String,
    /// `null` if a template has no default. A duration is nanoseconds or a string such as `"10s"`.
    #[serde(default)]
    pub value: Json,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
}

/// Creates or updates a task or template. Fields that are `None` or empty are left unchanged. A
/// template has only `id`, `kind` and `script`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct DefinitionChange {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template_id: Option<String>,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dbrps: Vec<Dbrp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub script: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// Replaces all variables. Each is a plain value or a [`Var`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub vars: BTreeMap<String, Json>,
    /// Replaces all overrides, also if the list is empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overrides: Option<Vec<Override>>,
}

impl Client {
    /// The tasks whose ids match a glob pattern, sorted by id. See [`Client::list`].
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn tasks(&self, pattern: &str, fields: &[&str]) -> Result<Vec<Task>, Error> {
        self.list("tasks", pattern, fields).await
    }

    /// # Errors
    /// Status 404 if the task does not exist, besides the [errors of any request](Self#errors).
    pub async fn task(&self, id: &str) -> Result<Task, Error> {
        self.get(&["tasks", id], &[]).await
    }

    /// Enables a task, and starts it without its state. Its alerts keep their levels until it can
    /// judge them.
    ///
    /// # Errors
    /// Status 404 if the task does not exist, and another [`Error::Refused`] if it cannot start.
    /// See also the [errors of any request](Self#errors).
    pub async fn reload_task(&self, id: &str) -> Result<Notes, Error> {
        Ok(self.post(&["tasks", id, "reload"], json!({})).await?.notes())
    }

    /// # Errors
    /// Status 404 if the task does not exist, and another [`Error::Refused`] if it cannot start.
    /// See also the [errors of any request](Self#errors).
    pub async fn set_task_enabled(&self, id: &str, enabled: bool) -> Result<Notes, Error> {
        let status = if enabled { "enabled" } else { "disabled" };
        self.update(&["tasks", id], &json!({"status": status})).await
    }
}
