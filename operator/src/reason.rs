//! The outcome of a reconcile: one reason and a message, shown in the conditions `Ready`,
//! `Reconciling` and `Stalled`.

use std::time::Duration;

/// The reason of the condition `Ready`. docs/kubernetes-operator.md explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    InSync,
    Stopped,
    Paused,
    Scaling,
    Updating,
    WaitingForMembers,
    WaitingForInfluxDB,
    Deleting,
    ReconcileFailed,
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
            Self::Scaling
            | Self::Updating
            | Self::WaitingForMembers
            | Self::WaitingForInfluxDB
            | Self::Deleting
            | Self::ReconcileFailed => Phase::Reconciling,
            Self::InvalidSpec
            | Self::MissingDependency
            | Self::PodStuck
            | Self::MembershipBlocked => Phase::Stalled,
        }
    }

    /// Time until the next reconcile, if no watched object changes. Members and Secrets are not
    /// watched.
    pub fn retry_after(self) -> Duration {
        Duration::from_secs(match (self, self.phase()) {
            (Self::Scaling | Self::WaitingForMembers, _) => 1,
            (_, Phase::Reconciling | Phase::Stalled) => 5,
            (_, Phase::Ready | Phase::Paused) => 30,
        })
    }

    pub fn because(self, message: impl Into<String>) -> Outcome {
        Outcome { reason: self, message: message.into() }
    }
}

/// The point that a reconcile reached. A step returns it as `Err` to skip the steps after it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Outcome {
    pub reason: Reason,
    pub message: String,
}

impl Outcome {
    /// Describes a failed request to Kubernetes; `action` completes "failed to".
    pub fn from_error(action: &str, error: &kube::Error) -> Self {
        let kube::Error::Api(status) = error else {
            return Reason::ReconcileFailed.because(format!("failed to {action}: {error}"));
        };
        let reason = match status.code {
            // The object changed since it was read, which is normal while pods come and go.
            409 => Reason::Updating,
            400 | 422 => Reason::InvalidSpec,
            _ => Reason::ReconcileFailed,
        };
        reason.because(format!("failed to {action}: {}", status.message))
    }
}

/// Turns the error of a request to Kubernetes into an [`Outcome`], for `map_err`.
pub fn failed_to(action: impl AsRef<str>) -> impl FnOnce(kube::Error) -> Outcome {
    move |error| Outcome::from_error(action.as_ref(), &error)
}
