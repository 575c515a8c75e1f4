//! Creates the parts of a member, connects them and starts their threads.

use std::sync::Arc;
use std::time::Instant;

use alert::ServerInfo;
use app::App;
use dataplane::cluster::call::Caller;
use dataplane::cluster::forward_writes::Forwarder;
use dataplane::cluster::gossip_udp;
use dataplane::cluster::keys::Keys;
use dataplane::cluster::logins::Logins;
use dataplane::cluster::member_handle::{self, Disk, MemberHandle};
use dataplane::cluster::overrides::Overrides;
use dataplane::cluster::probe::{Dialer, api_client};
use dataplane::influxdb::InfluxDbs;
use dataplane::influxdb::cluster_writer::ClusterWriter;
use dataplane::influxdb::write::Writer;
use dataplane::input::catch_up::Reader;
use dataplane::input::catch_up::crash_guard::Attempts;
use dataplane::input::ingest::Ingest;
use dataplane::input::subscriptions::{SubscriberIdentity, SubscriptionSyncs, Subscriptions};
use dataplane::input::udp::UdpInputs;
use dataplane::input::write_log::SharedLog;
use dataplane::output::deliver::Deliverer;
use dataplane::output::deliver::acknowledge::Acknowledger;
use dataplane::output::deliver::crash_guard::CrashGuard;
use dataplane::output::deliver::exec::Programs;
use dataplane::output::deliver::http::Clients;
use dataplane::output::deliver::kafka::Producers;
use dataplane::output::deliver::latency::DeliveryLatency;
use dataplane::output::deliver::log_file::Files;
use dataplane::output::deliver::mail::Sessions;
use dataplane::output::deliver::mqtt::Publisher;
use dataplane::output::deliver::oauth::TokenCache;
use dataplane::output::deliver::services::Services;
use dataplane::output::deliver::throttle::Throttle;
use dataplane::output::history_recorder::Recorder;
use dataplane::runner::effects::TaskBackend;
use dataplane::runner::sideload::Sideloads;
use dataplane::runner::snapshot_files::SnapshotFiles;
use dataplane::runner::udf::Functions;
use dataplane::runner::workers::{CrashedTask, Worker};
use dataplane::runner::{ClusterInfo, Runner, TaskContext};
use engine::DeadmanTexts;
use member::{Member, Readiness};
use model::{Dbrp, Str};
use platform::access::auth::Auth;
use platform::access::auth::admin::AdminAccess;
use platform::access::auth::exec_permission::ExecRight;
use platform::access::auth::origin::Origins;
use platform::access::listener::rejections::{Rejections, Tally};
use platform::config::Config;
use platform::store::Store;
use platform::store::crashes::CrashFile;
use platform::store::disk_health::DiskHealth;
use platform::system::logging::Log;
use platform::system::{clock, memory};
use rpc::ClusterState;
use rules::deploy::load_directory::Loader;
use rules::preview::Previews;
use rules::recordings::Recordings;
use rules::replays::Replays;
use rules::tasks::Tasks;
use rules::tasks::shared::SharedChanges;
use sources::{PollLimits, Sources};
use tokio::net::UdpSocket;
use tokio::runtime::Handle as Runtime;
use tokio::sync::Notify;
use tokio::sync::mpsc::UnboundedSender;

use super::restore::{self, Restored};
use crate::process::member_outputs::{Notice, OutputExecutor, outbound_runtime};

/// Maximum number of task threads. There is at most one per core.
const MAX_WORKERS: usize = 8;

/// The parts that the member thread, the tasks and the API all build on.
pub(super) struct Base {
    config: Arc<Config>,
    store: Arc<Store>,
    member: MemberHandle,
    identity: SubscriberIdentity,
    services: Arc<Services>,
    dialer: Dialer,
    disk_health: Arc<DiskHealth>,
    ingest: Arc<Ingest>,
    influxdbs: Arc<InfluxDbs>,
    influxdb_writer: Arc<Writer>,
    task_backend: Arc<TaskBackend>,
    workers: Vec<Worker>,
    shared: Option<Arc<SharedChanges>>,
    logins_changed: Arc<Notify>,
}

impl Base {
    /// Starts the task workers, the disk thread and the member thread.
    pub(super) fn start(
        config: Arc<Config>,
        store: Arc<Store>,
        restored: Restored,
        gossip: Arc<UdpSocket>,
        notices: UnboundedSender<Notice>,
        crashed: UnboundedSender<CrashedTask>,
    ) -> anyhow::Result<Self> {
        let Restored { member, header, addresses } = restored;
        let (handle, mailbox) = MemberHandle::mailbox();
        let write_log = SharedLog::start();
        let services = services(&config, &store, &member, &addresses.api, write_log.clone())?;
        let caller = restore::caller(&config, &member)?;

        let influxdbs = Arc::new(InfluxDbs::new(Sources::new(poll_limits(&config))));
        let ingest = Ingest::new(&config.default_retention_policy, write_log)
            .with_sources(influxdbs.sources.clone())
            .with_cache_bytes(memory::Share::Caches.bytes());
        let ingest = Arc::new(ingest);
        let influxdb_writer = Writer::new(influxdbs.clone(), &config.data_dir, Runtime::current());
        let cluster_writer = Arc::new(ClusterWriter::new(handle.clone(), influxdb_writer.clone()));

        let backend = TaskBackend::new(
            handle.clone(),
            member.topic_reader(),
            services.clone(),
            influxdbs.clone(),
            cluster_writer,
            &ingest,
            crashed,
        );
        let task_backend = Arc::new(backend);
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let workers = (0..cores.min(MAX_WORKERS)).map(|n| Worker::start(n, task_backend.clone()));

        let base = Self {
            identity: SubscriberIdentity {
                cluster: header.cluster,
                member: header.from,
                in_cluster: member.state() == ClusterState::Initialized,
                joining: member.readiness() == Readiness::Joining,
            },
            dialer: Dialer { caller, api: api_client()?, header },
            workers: workers.collect(),
            shared: config.cluster.share_definitions.then(Arc::default),
            logins_changed: Arc::default(),
            disk_health: Arc::default(),
            member: handle,
            config,
            store,
            services,
            ingest,
            influxdbs,
            influxdb_writer,
            task_backend,
        };

        let executor = base.executor(&member, gossip, notices);
        member_handle::start(member, mailbox, executor);
        Ok(base)
    }

    fn executor(
        &self,
        member: &Member,
        gossip: Arc<UdpSocket>,
        notices: UnboundedSender<Notice>,
    ) -> OutputExecutor {
        OutputExecutor {
            member: self.member.clone(),
            runtime: outbound_runtime(),
            disk: Disk::start(self.store.clone(), self.member.clone(), self.disk_health.clone()),
            packets: gossip_udp::Sender::new(Runtime::current(), gossip),
            dialer: self.dialer.clone(),
            acknowledger: Acknowledger::default(),
            deliverer: Deliverer {
                runtime: outbound_runtime(),
                member: self.member.clone(),
                services: self.services.clone(),
                disabled: self.config.disabled_handlers.clone(),
            },
            attempts: Vec::new(),
            workers: self.workers.clone(),
            notices,
            shared: self.shared.clone(),
            logins_changed: self.logins_changed.clone(),
            key: member.key().clone(),
        }
    }

    /// Reads the task definitions without starting any task.
    fn open_tasks(&self) -> anyhow::Result<Arc<Tasks>> {
        let Self { config, store, services, identity, .. } = self;
        let server = Arc::new(ServerInfo {
            hostname: config.hostname.as_str().into(),
            cluster_id: identity.cluster.to_string().into(),
            server_id: identity.member.to_string().into(),
        });
        let cluster = ClusterInfo {
            server,
            align_windows: identity.in_cluster && config.cluster.align_windows,
        };

        let disabled = &config.disabled_handlers;
        let interval = config.snapshot_interval;
        let runs_programs = !disabled.contains("exec");
        let memory_limit = config.memory_limit.unwrap_or_else(|| memory::Share::State.bytes());
        let context = TaskContext {
            services: services.clone(),
            influxdbs: self.influxdbs.clone(),
            cluster_writer: self.task_backend.cluster_writer.clone(),
            reader: Arc::new(Reader::new(
                self.influxdbs.clone(),
                memory_limit,
                Attempts::open(&config.data_dir, clock::now()),
            )),
            catch_up: model::Duration(config.catch_up.as_nanos() as i64),
            saves_while_running: !interval.is_zero(),
            lateness: model::Duration(config.lateness.as_nanos() as i64),
            delay_per_member: config.alert.delay_per_member,
            disabled_handlers: Arc::new(
                disabled.iter().map(|kind| Str::from(kind.as_str())).collect(),
            ),
            zone: clock::zone(),
            functions: Functions::open(&config.functions, runs_programs, interval, store.clone()),
            global_deadman: config.deadman.global,
            deadman_texts: Arc::new(DeadmanTexts {
                id: config.deadman.id.clone(),
                message: config.deadman.message.clone(),
            }),
            memory_limit,
            history_influxdb: config.alert.history_influxdb,
            statistics: config.stats.enabled.then(|| {
                Dbrp::new(config.stats.database.as_str(), config.stats.retention_policy.as_str())
            }),
            sideloads: Arc::new(Sideloads::new(services.clone(), Runtime::current())),
            inhibitors: self.task_backend.new_inhibitors(),
        };

        let workers = self.workers.clone();
        let ingest = self.ingest.clone();
        let member = self.member.clone();
        let caller = self.dialer.caller.clone();
        let snapshots = SnapshotFiles::open(&config.data_dir);
        let runner = Runner::new(workers, ingest, member, caller, cluster, context, snapshots);
        let spreads = config.cluster.task_members > 0;
        Ok(Arc::new(Tasks::open(store.clone(), runner, self.shared.clone(), spreads)?))
    }

    /// Adds tasks, recordings, authentication and subscriptions. `port` is the port of the HTTP
    /// API.
    pub(super) fn into_app(
        self,
        port: u16,
        log: Log,
        crash_file: CrashFile,
    ) -> anyhow::Result<App> {
        let subscriptions = Arc::new(Subscriptions::new(self.identity));
        let tasks = self.open_tasks()?;
        let Self { config, store, member, services, dialer, ingest, task_backend, .. } = self;
        let recordings =
            Arc::new(Recordings::open(&config.replay.dir, store.clone(), tasks.clone())?);

        let auth = Arc::new(Auth::open(&config, &store)?);
        let admin_access = Arc::new(AdminAccess {
            token: store.identity().admin_token()?,
            token_file: config.data_dir.join("admin.token"),
            admin_keys: config.cluster.admin_keys.clone().into(),
        });

        let Caller { credentials, rejections: rpc_rejections } = dialer.caller.clone();
        let udp_inputs = UdpInputs::new(ingest.clone());
        let subscription_syncs = SubscriptionSyncs::new(
            member.clone(),
            subscriptions.clone(),
            self.influxdbs.clone(),
            port,
            auth.subscribers.clone(),
            udp_inputs.clone(),
        );

        let write_log = ingest.write_log.clone();
        let may_be_up = Arc::new(move |member| write_log.read().contact.may_be_up(member));
        let runner = tasks.runner.clone();
        Ok(App {
            cluster_writer: task_backend.cluster_writer.clone(),
            previews: Previews::new(runner.clone()),
            handler_tests: app::handler_tests::HandlerTests::default(),
            reader: runner.reader().clone(),
            sideloads: runner.sideloads().clone(),
            influxdbs: self.influxdbs,
            replays: Replays::open(store, tasks.clone(), recordings.clone(), task_backend)?,
            keys: Arc::new(Keys::new(
                &config,
                member.clone(),
                credentials.clone(),
                admin_access.clone(),
            )),
            logins: Arc::new(Logins::new(auth.clone(), member.clone(), self.logins_changed)),
            forwarder: Forwarder::new(member.clone(), dialer.caller.clone(), may_be_up),
            loader: Arc::new(Loader::new(&config, tasks.clone())),
            overrides: services.overrides.clone(),
            exec_right: ExecRight::new(&config),
            origins: Origins::new(&config),
            http_rejections: Arc::new(Rejections::new("http")),
            bodies: Arc::default(),
            unread: Arc::default(),
            problems: Arc::default(),
            closed_connections: Arc::default(),
            responses: Tally::default(),
            influxdb_writer: self.influxdb_writer,
            disk_health: self.disk_health,
            member_id: self.identity.member,
            config,
            member,
            tasks,
            runner,
            recordings,
            ingest,
            udp_inputs,
            subscriptions,
            subscription_syncs,
            services,
            auth,
            admin_access,
            credentials,
            rpc_rejections,
            dialer,
            log,
            crash_file,
        })
    }
}

/// Creates everything that deliveries need. `api` is the advertised address of the HTTP API.
fn services(
    config: &Arc<Config>,
    store: &Arc<Store>,
    member: &Member,
    api: &str,
    write_log: Arc<SharedLog>,
) -> anyhow::Result<Arc<Services>> {
    let scheme = if config.http.https.is_some() { "https" } else { "http" };
    Ok(Arc::new(Services {
        overrides: Arc::new(Overrides::open(config.clone(), store.clone(), member)?),
        clients: Clients::new(write_log.clone()),
        write_log,
        hostname: config.hostname.clone(),
        kafka: Producers::default(),
        mqtt: Publisher::default(),
        smtp: Sessions::default(),
        programs: Programs::default(),
        throttle: Throttle::default(),
        tokens: TokenCache::default(),
        crash_guard: CrashGuard::open(&config.data_dir, Instant::now())?,
        files: Arc::new(Files::new(&config.data_dir)),
        history: Recorder::start(&config.data_dir, &config.alert),
        latency: DeliveryLatency::default(),
        external_url: config.http.external_url.clone().unwrap_or_default(),
        api: format!("{scheme}://{api}/kapacitor/v1"),
    }))
}

/// Returns `None` if `[task] catch-up` is off, and with it polling.
fn poll_limits(config: &Config) -> Option<PollLimits> {
    let lateness = model::Duration(config.lateness.as_nanos() as i64);
    let catch_up = model::Duration(config.catch_up.as_nanos() as i64);
    (catch_up.0 > 0).then(|| PollLimits::new(lateness, catch_up, memory::Share::State.bytes()))
}
