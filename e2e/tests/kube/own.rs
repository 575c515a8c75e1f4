//! Scenarios that need a separate operator.

mod certificate;
mod crash;
mod metrics;
mod packaging;
