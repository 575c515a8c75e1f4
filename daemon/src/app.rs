//! The parts of a running member, shared by the HTTP API, the RPC port and problem detection.

use std::sync::Arc;

use crate::access::auth::Auth;
use crate::access::auth::admin::AdminAccess;
use crate::access::auth::exec_permission::HostRight;
use crate::access::auth::origin::Origins;
use crate::access::listener::ClosedConnections;
use crate::access::listener::bodies::Bodies;
use crate::access::listener::rejections::{Rejections, Tally};
use crate::access::listener::unread_responses::UnreadResponses;
use crate::cluster::credentials::Credentials;
use crate::cluster::forward_writes::Forwarder;
use crate::cluster::keys::Keys;
use crate::cluster::member_handle::MemberHandle;
use crate::cluster::overrides::Overrides;
use crate::cluster::probe::Dialer;
use crate::config::Config;
use crate::deploy::load_directory::Loader;
use crate::influxdb::cluster_writer::ClusterWriter;
use crate::influxdb::write::Writer;
use crate::input::ingest::Ingest;
use crate::input::subscriptions::{SubscriptionSyncs, Subscriptions};
use crate::input::udp::UdpInputs;
use crate::output::deliver::services::Services;
use crate::preview::Previews;
use crate::recordings::Recordings;
use crate::replays::Replays;
use crate::store::crashes::CrashFile;
use crate::store::disk_health::DiskHealth;
use crate::system::logging::Log;
use crate::tasks::Tasks;

pub(crate) struct App {
    pub(crate) config: Arc<Config>,
    pub(crate) member: MemberHandle,
    pub(crate) tasks: Arc<Tasks>,
    pub(crate) recordings: Arc<Recordings>,
    pub(crate) replays: Replays,
    pub(crate) previews: Previews,
    pub(crate) ingest: Arc<Ingest>,
    pub(crate) udp_inputs: Arc<UdpInputs>,
    pub(crate) subscriptions: Arc<Subscriptions>,
    pub(crate) subscription_syncs: SubscriptionSyncs,
    pub(crate) influxdb_writer: Arc<Writer>,
    pub(crate) cluster_writer: Arc<ClusterWriter>,
    pub(crate) overrides: Arc<Overrides>,
    pub(crate) services: Arc<Services>,
    pub(crate) auth: Arc<Auth>,
    pub(crate) admin_access: Arc<AdminAccess>,
    /// The rights that every API user has on this host.
    pub(crate) host_right: HostRight,
    pub(crate) keys: Arc<Keys>,
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) rpc_rejections: Arc<Rejections>,
    /// Rejected TLS connections to the HTTP API.
    pub(crate) http_rejections: Arc<Rejections>,
    pub(crate) dialer: Dialer,
    pub(crate) bodies: Arc<Bodies>,
    pub(crate) unread: Arc<UnreadResponses>,
    pub(crate) forwarder: Forwarder,
    pub(crate) responses: Tally<u16>,
    pub(crate) origins: Origins,
    /// Counts closed connections on both ports.
    pub(crate) closed_connections: Arc<ClosedConnections>,
    pub(crate) log: Log,
    pub(crate) disk_health: Arc<DiskHealth>,
    pub(crate) crash_file: CrashFile,
    pub(crate) loader: Arc<Loader>,
    pub(crate) member_id: model::MemberId,
}

impl App {
    /// Returns migration advice if a database of the original Kapacitor exists and no tasks are
    /// defined yet.
    pub(crate) fn old_database(&self) -> Option<String> {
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
    pub(crate) fn disk_trouble(&self) -> Option<String> {
        self.disk_health.trouble().or_else(|| self.tasks.store().trouble())
    }
}
