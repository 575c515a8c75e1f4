//! Tests of complete members on an in-memory network.

mod beliefs;
mod corrections;
mod cut_off;
mod days;
mod direct_probe;
mod emptied;
mod ending;
mod forwarding;
mod future;
mod handler_changes;
mod handover;
mod history_records;
mod limits;
mod membership;
mod model;
mod once;
mod pace;
mod placement;
mod releases;
mod reports;
mod restart;
mod silences;
mod staging;
mod states;
mod stopped;
pub(crate) mod world;
mod writes;
