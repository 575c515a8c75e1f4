//! Runs Kapacitor clusters on Kubernetes: one [`crd::KapacitorCluster`] is one cluster.
//!
//! The process ([`command`]) holds a lease and runs the controllers, which share a
//! [`context::Context`]. It talks to members only through their HTTP API ([`member`]).
//!
//! Start with [`controller`] for clusters, and with [`definitions`] for tasks, templates and
//! handlers.

pub mod admin_key;
pub mod command;
pub mod context;
pub mod controller;
pub mod crd;
pub mod decoded;
pub mod definitions;
mod health;
mod lease;
pub mod member;
pub mod metrics;
pub mod name;
pub mod optional_kinds;
pub mod quantity;
pub mod reason;
pub mod secret;
mod webhook;
