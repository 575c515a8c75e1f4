//! Scenarios that each install an operator for their namespace only.

mod cert_manager;
mod dashboards;
mod deleted_namespace;
mod helm_and_rights;
mod leadership;
mod undecodable;
