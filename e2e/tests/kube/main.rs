//! Scenarios on a real Kubernetes: what a user does with kubectl and helm, and what must come of
//! it.
//!
//! `e2e/kube/run.sh` starts the Kubernetes, loads the images, installs the operator and runs these:
//! first those below `shared`, side by side, with one operator that watches all namespaces; then
//! those below `nodes`, which add nodes; then those below `own`, each with a separate operator.
//! Each test has a separate namespace under Pod Security `restricted`.
//!
//! Letter and number of a test name its subject, and its namespace: a the life of
//! a cluster, b growing, c failures of the operator, d InfluxDB, e later changes, f packaging, g
//! load, h tasks that change the Kubernetes cluster. A failure prints the timeline: events, member
//! lists, what the operator said.

mod cluster;
mod kubectl;
mod node;
mod nodes;
mod operator;
mod own;
mod prometheus;
mod shared;
mod space;
