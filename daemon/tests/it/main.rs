//! Tests of in-process members on free ports, through their HTTP API. They cover what the daemon
//! adds to the state machines. Tests that need a separate process (signals, kill, a real InfluxDB)
//! are in `e2e`.

mod alert_tags;
mod auth;
mod backup;
mod chronograf;
mod cluster;
mod daemon;
mod ending;
mod event_time;
mod forward;
mod front;
mod history;
mod http;
mod influxdb;
mod influxdb_versions;
mod join;
mod limits;
mod load;
mod managed;
mod outgoing;
mod pending;
mod permission;
mod problems;
mod receivers;
mod restart;
mod rights;
mod sealed;
mod selector;
mod server;
mod shared;
mod silences;
mod statistics;
mod tasks;
mod templates;
mod topics;
mod write;
