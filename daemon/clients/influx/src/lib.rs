//! The HTTP API of InfluxDB 1, which versions 2 and 3 serve, too: ping, query, write, quoting,
//! reading [`stored_points`], and the subscriptions a member keeps.
//!
//! This crate knows HTTP and TLS, but nothing about tasks or clusters. [`subscription_plan::plan`]
//! is pure: it compares the desired subscriptions with the existing ones and returns the changes.
//! The daemon and the operator both use it.

mod client;
mod error;
mod parts;
mod quote;
mod rate_limits;
pub mod statistics;
pub mod stored_points;
pub mod subscription_plan;

pub use client::{Client, Destination, Login, Series, Settings, Version};
pub use error::{Error, Refusal};
pub use parts::{Parts, SeriesList};
pub use quote::{ident, literal, measurement, tag_equals};
pub use reqwest::Url;
