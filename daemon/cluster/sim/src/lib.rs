//! Simulated clusters: the production state machines of `member`, `replica`, `sources` and
//! `engine` run on a virtual network with virtual clocks, disks and InfluxDB, under faults, and are
//! checked against the invariants in `check.rs`. Members compute their events from the writes of
//! `fleet.rs`, by the TICKscript in `rules.rs`. They are judged by the events that follow from the
//! data, which `truth.rs` computes, and a `deadman` by the specification in `beats.rs`.
//!
//! This is a library for tests and for the program `simulate`. Start with [`World`]. `chaos.rs`
//! runs random faults from a seed, `restarts.rs` goes through all kinds of restarts, `beliefs.rs`
//! edits rules and handlers while receivers fail, `prometheus.rs` posts alerts from a pair of
//! replicas, and `scenario.rs` plays the transcripts in `scenarios/`.
//!
//! Invariant: the same seed gives the same trace on every platform.

mod agenda;
mod beats;
mod beliefs;
mod chaos;
mod check;
mod counts;
mod disk;
mod fleet;
pub mod forged;
mod host;
mod influxdb;
mod machine;
mod measure;
mod network;
mod observed;
mod prometheus;
mod receiver;
mod restarts;
mod rules;
mod runner;
mod scenario;
pub mod simulate;
mod truth;
mod world;
mod write;

pub use observed::EventName;
pub use world::{Settings, World};
pub use write::Destination;
