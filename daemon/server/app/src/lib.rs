//! A running member as a whole. [`App`] holds its parts for the HTTP API and the RPC port, and the
//! modules answer the questions that need several of those parts.
//!
//! Nothing here knows HTTP. A module imports only those above it.

pub mod status;

pub mod explain;

use std::sync::Arc;

use host::access::auth::Auth;
use host::access::auth::admin::AdminAccess;
use host::access::auth::exec_permission::HostRight;
use host::access::auth::origin::Origins;
use host::access::listener::ClosedConnections;
use host::access::listener::bodies::Bodies;
use host::access::listener::rejections::{Rejections, Tally};
use host::access::listener::unread_responses::UnreadResponses;
use host::config::Config;
use host::store::crashes::CrashFile;
use host::store::disk_health::DiskHealth;
use host::system::logging::Log;
use rules::deploy::load_directory::Loader;
use rules::preview::Previews;
use rules::recordings::Recordings;
use rules::replays::Replays;
use rules::tasks::Tasks;
use runtime::cluster::credentials::Credentials;
use runtime::cluster::forward_writes::Forwarder;
use runtime::cluster::keys::Keys;
use runtime::cluster::member_handle::MemberHandle;
use runtime::cluster::overrides::Overrides;
use runtime::cluster::probe::Dialer;
use runtime::influxdb::InfluxDbs;
use runtime::influxdb::cluster_writer::ClusterWriter;
use runtime::influxdb::write::Writer;
use runtime::input::catch_up::Reader;
use runtime::input::ingest::Ingest;
use runtime::input::subscriptions::{SubscriptionSyncs, Subscriptions};
use runtime::input::udp::UdpInputs;
use runtime::output::deliver::services::Services;
use runtime::runner::Runner;
use runtime::runner::sideload::Sideloads;

pub struct App {
    pub config: Arc<Config>,
    pub member: MemberHandle,
    pub tasks: Arc<Tasks>,
    pub runner: Arc<Runner>,
    pub influxdbs: Arc<InfluxDbs>,
    /// Reads past points from InfluxDB.
    pub reader: Arc<Reader>,
    pub sideloads: Arc<Sideloads>,
    pub recordings: Arc<Recordings>,
    pub replays: Replays,
    pub previews: Previews,
    pub ingest: Arc<Ingest>,
    pub udp_inputs: Arc<UdpInputs>,
    pub subscriptions: Arc<Subscriptions>,
    pub subscription_syncs: SubscriptionSyncs,
    pub influxdb_writer: Arc<Writer>,
    pub cluster_writer: Arc<ClusterWriter>,
    pub overrides: Arc<Overrides>,
    pub services: Arc<Services>,
    pub auth: Arc<Auth>,
    pub admin_access: Arc<AdminAccess>,
    /// The rights that every API user has on this host.
    pub host_right: HostRight,
    pub keys: Arc<Keys>,
    pub credentials: Arc<Credentials>,
    pub rpc_rejections: Arc<Rejections>,
    /// Rejected TLS connections to the HTTP API.
    pub http_rejections: Arc<Rejections>,
    pub dialer: Dialer,
    pub bodies: Arc<Bodies>,
    pub unread: Arc<UnreadResponses>,
    pub forwarder: Forwarder,
    pub responses: Tally<u16>,
    pub origins: Origins,
    /// Counts closed connections on both ports.
    pub closed_connections: Arc<ClosedConnections>,
    pub log: Log,
    pub disk_health: Arc<DiskHealth>,
    pub crash_file: CrashFile,
    pub loader: Arc<Loader>,
    pub member_id: model::MemberId,
}

impl App {
    /// Returns migration advice if a database of the original Kapacitor exists and no tasks are
    /// defined yet.
    pub fn old_database(&self) -> Option<String> {
        let file = &self.config.storage.boltdb;
        if self.tasks.has_any() || !file.is_file() {
            return None;
        }
        let file = file.display();
        Some(format!(
            "{file} belongs to an earlier Kapacitor installation and is ignored: start that Kapacitor \
             on another port and import its data with `kapacitor import http://HOST:PORT` \
             (docs/coming-from-kapacitor.md)"
        ))
    }

    /// The current error from writing events or definitions, if any.
    pub fn disk_trouble(&self) -> Option<String> {
        self.disk_health.trouble().or_else(|| self.tasks.store().trouble())
    }
}
