//! Rules that keep the project easy to navigate. These tests are quick, because they start no
//! program.

mod docs;
mod layers;
mod metrics;
mod tidy;
mod workflows;
