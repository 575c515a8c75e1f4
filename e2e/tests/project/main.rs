//! Rules that keep the project easy to navigate. These tests are quick, because they start no program.

mod docs;
mod layers;
mod tidy;
mod workflows;
