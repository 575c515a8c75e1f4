//! Rules that keep the project easy to navigate. These tests are quick, because they start no
//! server.

mod docs;
mod layers;
mod metrics;
mod skipped;
mod tidy;
mod workflows;
