//! Tests of in-process members on free ports, through their HTTP API. They cover what the daemon
//! adds to the state machines. Tests that need a separate process (signals, kill, a real InfluxDB)
//! are in `e2e`.

mod alert_tags;
mod auth;
mod backup;
mod chronograf;
mod cluster;
mod cluster_keys;
mod daemon;
mod data_directory;
mod default_ids;
mod deploy_paths;
mod dry_runs;
mod ending_alerts;
mod event_time;
mod exec_permission;
mod external_path;
mod forward_writes;
mod history;
mod http_client;
mod influxdb;
mod influxdb_versions;
mod join;
mod limits;
mod load_directory;
mod managed;
mod membership_permission;
mod mistakes;
mod outgoing_requests;
mod pending;
mod placeholders;
mod problems;
mod proxy;
mod receivers;
mod restart;
mod selector;
mod server;
mod shared_definitions;
mod silences;
mod statistics;
mod task_health;
mod tasks;
mod templates;
mod topics;
mod wait;
mod write;
