//! What a member serves on port 9092: the HTTP API, and the status page.
//!
//! This crate reads requests and renders responses. The crates below it do the work. A module
//! imports only those above it.

pub mod api;
pub mod ui;

/// The value of `X-Kapacitor-Version`: the release of the original whose API is implemented, then
/// our release after the `+`. Chronograf uses the first part to decide which features it can use.
pub const API_VERSION: &str = concat!("1.8.0+clustered.", env!("CARGO_PKG_VERSION"));
