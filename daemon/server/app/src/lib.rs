//! A running member as a whole. [`App`] holds its parts for the HTTP API and the RPC port, and the
//! modules answer the questions that need several of those parts.
//!
//! Nothing here knows HTTP. A module imports only those above it.

pub mod status;

pub mod explain;
pub mod handler_tests;

use std::sync::Arc;

use dataplane::cluster::credentials::Credentials;
use dataplane::cluster::forward_writes::Forwarder;
use dataplane::cluster::keys::Keys;
use dataplane::cluster::logins::Logins;
use dataplane::cluster::member_handle::MemberHandle;
use dataplane::cluster::overrides::Overrides;
use dataplane::cluster::probe::Dialer;
use dataplane::influxdb::InfluxDbs;
use dataplane::influxdb::cluster_writer::ClusterWriter;
use dataplane::influxdb::write::Writer;
use dataplane::input::catch_up::Reader;
use dataplane::input::ingest::Ingest;
use dataplane::input::subscriptions::{SubscriptionSyncs, Subscriptions};
use dataplane::input::udp::UdpInputs;
use dataplane::output::deliver::services::Services;
use dataplane::runner::Runner;
use dataplane::runner::sideload::Sideloads;
use platform::access::auth::Auth;
use platform::access::auth::admin::AdminAccess;
use platform::access::auth::exec_permission::ExecRight;
use platform::access::auth::origin::Origins;
use platform::access::listener::ClosedConnections;
use platform::access::listener::bodies::Bodies;
use platform::access::listener::rejections::{Rejections, Tally};
use platform::access::listener::unread_responses::UnreadResponses;
use platform::config::Config;
use platform::store::crashes::CrashFile;
use platform::store::disk_health::DiskHealth;
use platform::system::logging::Log;
use rules::deploy::load_directory::Loader;
use rules::preview::Previews;
use rules::recordings::Recordings;
use rules::replays::Replays;
use rules::tasks::Tasks;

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
    pub handler_tests: handler_tests::HandlerTests,
    pub ingest: Arc<Ingest>,
    pub udp_inputs: Arc<UdpInputs>,
    pub subscriptions: Arc<Subscriptions>,
    pub subscription_syncs: SubscriptionSyncs,
    pub influxdb_writer: Arc<Writer>,
    pub cluster_writer: Arc<ClusterWriter>,
    pub overrides: Arc<Overrides>,
    pub services: Arc<Services>,
    pub auth: Arc<Auth>,
    pub logins: Arc<Logins>,
    pub admin_access: Arc<AdminAccess>,
    /// The rights that every API user has on this host.
    pub exec_right: ExecRight,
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
    pub problems: Arc<status::problems::Problems>,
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
