//! Types of a member's HTTP API, and a small client for it.
//!
//! The client talks to one member. It keeps no state, does not fail over to other members, and does
//! not retry. Every request is limited in time and memory ([`Options::timeout`],
//! [`Options::memory`]).
//!
//! Start with [`Client::new`]. Calls that work alike for all resources, such as [`Client::list`]
//! and [`Client::delete`], take a path. Each module adds the calls that are specific to its
//! resource.

mod address;
mod error;
mod json;
mod repeated_key;
mod request;
mod resource;
mod syntax_error;

pub mod alerts;
pub mod apply;
pub mod backup;
pub mod cluster;
pub mod config;
pub mod definition;
pub mod document;
pub mod download;
pub mod explain;
pub mod folder;
pub mod handler_resource;
pub mod handler_values;
pub mod incident;
pub mod login;
pub mod lost_value;
pub mod managed;
pub mod overrides;
pub mod problem;
pub mod recording;
pub mod secrets;
pub mod server;
pub mod service_test;
pub mod task;
pub mod text_file;
pub mod topic;
pub mod vars;
pub mod yaml;

#[cfg(test)]
mod tests;

pub use address::{Address, InvalidAddress, Login};
pub use connect::Trust;
pub use error::Error;
pub use request::{Client, Options};
pub use syntax_error::{Position, SyntaxError};

pub use alert::{HandlerSpec, Level};
pub use model::{ClusterId, Dbrp, MemberId};
