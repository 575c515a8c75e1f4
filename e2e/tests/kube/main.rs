//! Scenarios on a real Kubernetes: what a user does with kubectl and helm, and what must come of
//! it.
//!
//! `e2e/kube/run.sh` starts the Kubernetes, loads the images, and runs three groups in turn:
//! - [`cluster_wide_operator`]: all tests use one operator, which watches all namespaces.
//! - [`node_failures`]: with the same operator, each test adds nodes, and drains or loses them.
//! - [`namespaced_operator`]: each test installs an operator, so that it can change or kill it.
//!
//! With `UPGRADE_FROM`, it runs [`upgrade`] instead, which needs a Kubernetes without our CRDs.
//!
//! The other modules are what these tests work with. Each test has a separate namespace under Pod
//! Security `restricted`. A failure prints its events, the member lists and the operator's log.

mod alert_stream;
mod cluster;
mod cluster_wide_operator;
mod kubectl;
mod namespace;
mod namespaced_operator;
mod node;
mod node_failures;
mod operator;
mod prometheus;
mod upgrade;
mod volume;
