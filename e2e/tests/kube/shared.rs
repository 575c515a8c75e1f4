//! Scenarios under the operator that watches all namespaces.

mod autoscale;
mod backup;
mod chart;
mod cleanup;
mod content;
mod converge;
pub(crate) mod day_two;
mod external;
mod influx;
mod lifecycle;
mod load;
mod logins;
mod rules;
mod scale;
mod spread;
mod status_page;
pub(crate) mod tls;
mod volumes;
