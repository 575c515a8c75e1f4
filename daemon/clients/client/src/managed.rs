//! `/managed`: the definitions that a controller, such as the Kubernetes operator, keeps up to
//! date.
//!
//! The controller gives each definition a revision. A change through the rest of the API clears the
//! revision, which shows the controller that it must send the definition again. Other definitions
//! cannot be changed here.

use alert::HandlerSpec;
use model::Dbrp;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use crate::overrides::Override;
use crate::{Client, Error};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DefinitionKind {
    Template,
    Task,
    Handler,
    Inhibition,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DefinitionKey {
    pub kind: DefinitionKind,
    pub id: String,
    /// Empty except for handlers.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub topic: String,
}

/// A managed definition on one member.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ManagedState {
    pub key: DefinitionKey,
    pub revision: String,
    /// False for an enabled task that is not running.
    #[serde(rename = "ready")]
    pub is_ready: bool,
    /// True for a task that other members run instead of this one.
    #[serde(default, rename = "elsewhere")]
    pub is_elsewhere: bool,
    /// Set if it does not work on this member.
    #[serde(default)]
    pub fault: Option<Fault>,
    /// The details of the fault, or else its entry in this member's list of problems.
    pub error: String,
    /// The number of alerts that are not OK: those of a task, or those in the topic of a handler.
    pub firing: usize,
    /// The databases whose points a stream task gets.
    pub databases: Vec<String>,
    /// [`ManagedTask::influxdb`], if the task queries or writes.
    pub influxdb: Option<String>,
}

/// The reason why a valid task or handler does not work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// The task failed to start, or was stopped.
    NotRunning,
    /// It sends to a service that is not set up in the member's configuration.
    NotConfigured,
    /// The last attempt of the handler failed.
    CannotDeliver,
    /// The task fails on every input. Also a fault that only a later release knows.
    #[serde(other)]
    Failing,
}

impl ManagedState {
    /// The state of a definition that works.
    pub fn new(key: DefinitionKey, revision: String) -> Self {
        Self {
            key,
            revision,
            is_ready: true,
            is_elsewhere: false,
            fault: None,
            error: String::new(),
            firing: 0,
            databases: Vec::new(),
            influxdb: None,
        }
    }
}

/// Creates, replaces or deletes a definition.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ManagedChange {
    /// Does not change the template's tasks.
    Template {
        id: String,
        revision: String,
        script: String,
    },
    Task(ManagedTask),
    /// [`HandlerSpec::owner`] has the revision.
    Handler(HandlerSpec),
    Inhibition {
        id: String,
        revision: String,
        /// The rule applies only to the topics and tasks whose names begin with this.
        prefix: String,
        /// The keys of a file of [`crate::folder::INHIBITIONS`].
        fields: Map<String, Json>,
    },
    Delete(DefinitionKey),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct ManagedTask {
    pub id: String,
    pub revision: String,
    /// Put before the topics and categories in the script. A task with a prefix cannot use
    /// `kapacitorLoopback` or `k8sAutoscale`.
    pub prefix: String,
    /// The only `[[influxdb]]` through which a task with a prefix queries and writes. Without one,
    /// it can do neither.
    pub influxdb: Option<String>,
    /// The template that `script` comes from, if any.
    pub template_id: String,
    pub script: String,
    /// Plain values, such as `{"warn": 80}`. The script determines their types.
    pub vars: Map<String, Json>,
    /// Also with plain values.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<Override>,
    pub dbrps: Vec<Dbrp>,
    pub enabled: bool,
}

/// A change that was not made. The previous definition stays in effect.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Rejection {
    pub key: DefinitionKey,
    pub kind: RejectionKind,
    pub error: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RejectionKind {
    Invalid,
    Forbidden,
    /// A definition with this key exists, and is not managed.
    Conflict,
}

impl ManagedChange {
    /// The feature that it needs, and the key with which a member announces that in the response of
    /// `GET /managed`. An earlier release would drop overrides, and refuse a whole request that has
    /// an inhibition rule.
    fn feature(&self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Task(task) if !task.overrides.is_empty() => {
                Some(("overrides", "takes-overrides"))
            }
            Self::Inhibition { .. } => Some(("inhibition rules", "takes-inhibitions")),
            _ => None,
        }
    }

    pub fn key(&self) -> DefinitionKey {
        let (kind, id, topic) = match self {
            Self::Template { id, .. } => (DefinitionKind::Template, id, ""),
            Self::Task(task) => (DefinitionKind::Task, &task.id, ""),
            Self::Handler(spec) => (DefinitionKind::Handler, &spec.id, &*spec.topic),
            Self::Inhibition { id, .. } => (DefinitionKind::Inhibition, id, ""),
            Self::Delete(key) => return key.clone(),
        };
        DefinitionKey { kind, id: id.clone(), topic: topic.to_owned() }
    }
}

impl Client {
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn managed(&self) -> Result<Vec<ManagedState>, Error> {
        self.get_list(&["managed"], &[]).await
    }

    /// Makes all valid changes, and returns the others.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors). An invalid change is a [`Rejection`], not an
    /// error.
    pub async fn change_managed(&self, changes: &[ManagedChange]) -> Result<Vec<Rejection>, Error> {
        let mut announced = Json::Null;
        if changes.iter().any(|change| change.feature().is_some()) {
            announced = self.get(&["managed"], &[]).await?;
        }
        let lacking = |change: &ManagedChange| {
            change.feature().filter(|(_, key)| announced[*key] != true).map(|(feature, _)| feature)
        };
        let sent: Vec<_> = changes.iter().filter(|change| lacking(change).is_none()).collect();
        let response = self.post(&["managed"], json!({"changes": sent})).await?;
        let mut rejections: Vec<Rejection> = response.decode_list("rejections")?;
        rejections.extend(changes.iter().filter_map(|change| {
            let feature = lacking(change)?;
            let error = format!("every member must support {feature} first: upgrade the cluster");
            Some(Rejection { key: change.key(), kind: RejectionKind::Invalid, error })
        }));
        Ok(rejections)
    }
}
