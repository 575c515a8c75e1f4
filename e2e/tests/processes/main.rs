//! The programs as users run them, with a real InfluxDB where one is needed.

mod alerts;
mod apply;
mod cluster;
mod corpus;
mod durable;
mod faults;
mod influx;
mod input;
mod isolation;
mod kafka;
mod logins;
mod member;
mod memory;
mod moving;
mod nodes;
mod problems;
mod receivers;
mod replays;
mod rules;
mod sealed;
mod spread;
mod state;
mod teams;
mod udf;
mod upgrade;
