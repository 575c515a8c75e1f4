//! Scenarios under the operator that watches all namespaces.

mod autoscale;
mod backup;
mod chart;
mod config_maps;
mod deployments;
mod drift;
mod external_influxdb;
mod last_copy;
mod lifecycle;
mod logins;
pub(crate) mod maintenance;
mod replace_alertmanager;
mod rollouts;
mod rule_resources;
mod scale;
mod scale_behind_service;
mod scale_under_load;
mod status_page;
mod subscription_cleanup;
mod subscriptions;
mod task_placement;
pub(crate) mod tls;
mod updates;
mod volumes;
mod watch_kubernetes;
