//! The schema of `kapacitor.conf`: every section and key with its type, default, limits and
//! documentation. The sections of handlers are declared with the handlers, in `receiver`.
//!
//! To add an option, declare it here and read it into a field of `typed.rs` in `build.rs`.

mod cluster;
mod influxdb;
mod server;

use receiver::schema::{ConfigKey, ConfigSection};

pub(super) use server::TOP;

/// All sections in the order of the sample. The first one is the top level.
pub fn sections() -> impl Iterator<Item = &'static ConfigSection> + Clone {
    let own = [server::SECTIONS, cluster::SECTIONS, influxdb::SECTIONS].into_iter().flatten();
    [&TOP].into_iter().chain(own).chain(receiver::sections())
}

pub fn section(name: &str) -> Option<&'static ConfigSection> {
    sections().find(|section| section.name == name)
}

/// True if the HTTP API may change the section.
pub fn is_overridable(section: &ConfigSection) -> bool {
    ["influxdb", "kubernetes"].contains(&section.name) || is_handler_section(section.name)
}

pub(super) fn is_handler_section(name: &str) -> bool {
    receiver::sections().any(|section| section.name == name)
}

/// The name of a key in the HTTP API. The original spells one key of `[smtp]` differently there.
pub fn api_name(key: &ConfigKey) -> &'static str {
    if key.name == "toTemplates" { "to-templates" } else { key.name }
}
