//! The outcome of a reconcile: one reason and a message, shown in the conditions `Ready`,
//! `Reconciling` and `Stalled`.
//!
//! A step that can't finish returns a [`Blocker`], which says whether it is waiting or has failed.

use std::time::Duration;

use strum::Display;

/// The reason of the condition `Ready`. It displays as its name in the API, which
/// docs/kubernetes-operator.md explains.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq)]
pub enum Reason {
    InSync,
    Stopped,
    Paused,
    #[strum(transparent)]
    Waiting(Wait),
    #[strum(transparent)]
    Failed(Failure),
}

/// Work in progress, which normally ends without help.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq)]
pub enum Wait {
    Scaling,
    Updating,
    #[strum(to_string = "WaitingForMembers")]
    Members,
    #[strum(to_string = "WaitingForInfluxDB")]
    Influxdb,
    Deleting,
}

/// Something that went wrong.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq)]
pub enum Failure {
    /// A request failed, and may succeed when it is retried. All other failures need a user's help.
    #[strum(to_string = "ReconcileFailed")]
    Request,
    InvalidSpec,
    MissingDependency,
    PodStuck,
    MembershipBlocked,
}

/// The state of a resource, as kstatus defines it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Nothing in the spec is left to do.
    Ready,
    Paused,
    /// The operator is working, or waiting for something that needs no help.
    Reconciling,
    /// A user must act.
    Stalled,
}

impl Reason {
    pub fn phase(self) -> Phase {
        match self {
            Self::InSync | Self::Stopped => Phase::Ready,
            Self::Paused => Phase::Paused,
            Self::Waiting(_) | Self::Failed(Failure::Request) => Phase::Reconciling,
            Self::Failed(_) => Phase::Stalled,
        }
    }

    /// Time until the next reconcile, if no watched object changes. Members and Secrets are not
    /// watched.
    pub fn retry_after(self) -> Duration {
        Duration::from_secs(match self {
            Self::Waiting(Wait::Scaling | Wait::Members) => 1,
            Self::Waiting(_) | Self::Failed(_) => 5,
            Self::InSync | Self::Stopped | Self::Paused => 30,
        })
    }

    pub fn because(self, message: impl Into<String>) -> Outcome {
        Outcome { reason: self, message: message.into() }
    }
}

impl Wait {
    pub fn because(self, message: impl Into<String>) -> Blocker {
        Blocker::Waiting(self, message.into())
    }
}

impl Failure {
    pub fn because(self, message: impl Into<String>) -> Blocker {
        Blocker::Failed(self, message.into())
    }
}

/// The point that a reconcile reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    pub reason: Reason,
    pub message: String,
}

impl From<Blocker> for Outcome {
    fn from(blocker: Blocker) -> Self {
        let reason = blocker.reason();
        let (Blocker::Waiting(_, message) | Blocker::Failed(_, message)) = blocker;
        Self { reason, message }
    }
}

/// Why a step of a reconcile didn't finish, with a message. The steps after it are skipped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Blocker {
    #[error("{1}")]
    Waiting(Wait, String),
    #[error("{1}")]
    Failed(Failure, String),
}

impl Blocker {
    /// Describes a failed request to Kubernetes; `action` completes "failed to".
    pub fn from_error(action: &str, error: &kube::Error) -> Self {
        let kube::Error::Api(status) = error else {
            return Failure::Request.because(format!("failed to {action}: {error}"));
        };
        let message = format!("failed to {action}: {}", status.message);
        match status.code {
            // The object changed since it was read, which is normal while pods come and go.
            409 => Wait::Updating.because(message),
            400 | 422 => Failure::InvalidSpec.because(message),
            _ => Failure::Request.because(message),
        }
    }

    /// The same blocker, with more text at the end of its message.
    #[must_use]
    pub fn followed_by(self, text: &str) -> Self {
        match self {
            Self::Waiting(wait, message) => wait.because(format!("{message}; {text}")),
            Self::Failed(failure, message) => failure.because(format!("{message}; {text}")),
        }
    }

    pub fn reason(&self) -> Reason {
        match self {
            Self::Waiting(wait, _) => Reason::Waiting(*wait),
            Self::Failed(failure, _) => Reason::Failed(*failure),
        }
    }
}

/// Turns the error of a request to Kubernetes into a [`Blocker`], for `map_err`.
pub fn failed_to(action: impl AsRef<str>) -> impl FnOnce(kube::Error) -> Blocker {
    move |error| Blocker::from_error(action.as_ref(), &error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_has_its_documented_name_and_phase() {
        use Phase::{Paused, Ready, Reconciling, Stalled};
        for (reason, name, phase) in [
            (Reason::InSync, "InSync", Ready),
            (Reason::Stopped, "Stopped", Ready),
            (Reason::Paused, "Paused", Paused),
            (Reason::Waiting(Wait::Scaling), "Scaling", Reconciling),
            (Reason::Waiting(Wait::Updating), "Updating", Reconciling),
            (Reason::Waiting(Wait::Members), "WaitingForMembers", Reconciling),
            (Reason::Waiting(Wait::Influxdb), "WaitingForInfluxDB", Reconciling),
            (Reason::Waiting(Wait::Deleting), "Deleting", Reconciling),
            (Reason::Failed(Failure::Request), "ReconcileFailed", Reconciling),
            (Reason::Failed(Failure::InvalidSpec), "InvalidSpec", Stalled),
            (Reason::Failed(Failure::MissingDependency), "MissingDependency", Stalled),
            (Reason::Failed(Failure::PodStuck), "PodStuck", Stalled),
            (Reason::Failed(Failure::MembershipBlocked), "MembershipBlocked", Stalled),
        ] {
            assert_eq!((&*reason.to_string(), reason.phase()), (name, phase));
        }
    }
}
