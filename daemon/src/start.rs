//! Starts a member and stops it: the one place that knows how its parts are put together.
//!
//! Order of a start: disk, identity, listeners, member, tasks, subscriptions, and the HTTP API last,
//! so that a client that gets an answer finds a complete member. A stop goes the other way.

mod sockets;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use alert::ServerInfo;
use anyhow::Context as _;
use gossip::{Addresses, KeyRing};
use member::{Identity, Input, Member, NewCluster, Readiness, Stored};
use model::{BootGeneration, ClusterId, MemberId, Str};
use rpc::{ClusterState, Header};
use tokio::runtime::Handle as Runtime;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use crate::app::App;
use crate::auth::Auth;
use crate::auth::admin::AdminAccess;
use crate::auth::host::HostRight;
use crate::auth::origin::Origins;
use crate::clock;
use crate::config::{Config, Environment};
use crate::deliver::Deliverer;
use crate::deliver::crash_guard::CrashGuard;
use crate::deliver::http::Clients;
use crate::deliver::kafka::Producers;
use crate::deliver::log::Files;
use crate::deliver::mqtt::Publisher;
use crate::deliver::services::Services;
use crate::health::DiskHealth;
use crate::history::{Recorder, chronograf};
use crate::http::router;
use crate::influxdb::turn::Outlet;
use crate::influxdb::write::Writer;
use crate::influxdb::{InfluxDbs, outage};
use crate::ingest::Ingest;
use crate::keys::{self, Keys, new_cluster};
use crate::listener::bodies::Bodies;
use crate::listener::rejections::{Rejections, Tally};
use crate::listener::{ListenerLimits, serve};
use crate::load::Loader;
use crate::logging::Log;
use crate::member_handle::{self, Disk, MemberHandle};
use crate::member_notices::MemberNotices;
use crate::net;
use crate::net::credentials::Credentials;
use crate::net::forward::Forwarder;
use crate::outputs::OutputExecutor;
use crate::overrides::Overrides;
use crate::problems::Problems;
use crate::recordings::Recordings;
use crate::replays::Replays;
use crate::rpc_port;
use crate::sideload::Sideloads;
use crate::store::Store;
use crate::subscribe::{Here, Names, SubscriptionSyncs, Subscriptions, Tokens, warn_of_mode};
use crate::task_host::TaskHost;
use crate::tasks::{ClusterInfo, Runner, TaskContext, Tasks, shared};
use crate::tls;
use crate::udf::Functions;
use crate::udp::{Listener, Packets};
use crate::workers::Worker;
use sockets::Sockets;

/// Threads that run tasks, unless the machine has fewer cores.
const MAX_WORKERS: usize = 8;

/// Longest time that the start waits for subscriptions, and for user-defined functions.
const FIRST_PASS: Duration = Duration::from_secs(3);

/// Pause between two looks whether threads and connections have let go of the store.
const RELEASE: Duration = Duration::from_millis(2);

/// Where a member listens; real ports, also when 0 was configured.
#[derive(Clone, Copy, Debug)]
pub struct Addrs {
    /// Gossip, UDP and TCP.
    pub gossip: SocketAddr,
    /// Calls of other members.
    pub rpc: SocketAddr,
    /// The HTTP API.
    pub http: SocketAddr,
}

/// A running member. Dropping it without [`Handle::stop`] leaves its threads to the process's end.
pub struct Handle {
    addrs: Addrs,
    member: MemberId,
    app: Arc<App>,
    keys: Arc<Keys>,
    http_stop: watch::Sender<bool>,
    http: JoinHandle<()>,
    rpc_stop: watch::Sender<bool>,
    /// The sockets of `[[udp]]`.
    inputs: Vec<Listener>,
    background: Vec<JoinHandle<()>>,
    stopped: oneshot::Receiver<()>,
    store: Arc<Store>,
    shutdown_timeout: Duration,
}

/// Starts a member; returns when it serves.
pub async fn start(config: Config, log: Log) -> anyhow::Result<Handle> {
    let config = Arc::new(config);
    let (store, stored) = open_store(&config)?;
    let identity = identify(&store, &stored)?;
    let sockets = Sockets::bind(&config).await?;
    let addrs = sockets.addrs()?;
    let addresses = addresses(&config, &addrs);
    let rpc_address = addresses.rpc.clone();
    let member_config = member_config(&config, addresses)?;
    let member =
        Member::new(member_config, identity.clone(), &stored, nonces(), member_handle::now())
            .context("the data directory cannot be read; restore it from a backup")?;
    let (cluster, state, key) = (member.cluster(), member.state(), member.key().clone());
    let joining = member.readiness() == Readiness::Joining;
    anyhow::ensure!(
        !joining || !config.cluster.keys.is_empty(),
        "[cluster] seeds: members join only those with the same key: write one with `kapacitorctl keys generate`, and \
         set keys-file on all members"
    );
    store.identity().write(identity.member, cluster, &key)?;

    let runtime = Runtime::current();
    let disk_health = Arc::new(DiskHealth::default());
    let overrides = Arc::new(Overrides::open(config.clone(), store.clone(), &member)?);
    let guard = config.guard.clone();
    let services = Arc::new(Services {
        overrides: overrides.clone(),
        clients: Clients::new(&guard)?,
        guard,
        hostname: config.hostname.clone(),
        kafka: Producers::default(),
        mqtt: Publisher::default(),
        crashes: CrashGuard::open(&config.data_dir, Instant::now())?,
        files: Arc::new(Files::new(&config.data_dir)),
        history: Recorder::start(&config.data_dir, &config.alert),
        api: api_root(&config, &addrs),
    });
    let (handle, mailbox) = MemberHandle::mailbox();
    let ingest = Arc::new(Ingest::new(&config.default_retention_policy));
    let influxdbs = Arc::new(InfluxDbs::new());
    runtime.spawn(outage::watch(Arc::downgrade(&influxdbs)));
    let writer = Writer::new(influxdbs.clone(), runtime.clone());
    let outlet = Arc::new(Outlet::new(handle.clone(), writer.clone(), &runtime));
    let task_host = Arc::new(TaskHost::new(
        handle.clone(),
        services.clone(),
        influxdbs.clone(),
        outlet.clone(),
        runtime.clone(),
        &ingest,
        &store,
    ));
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let workers: Vec<Worker> =
        (0..cores.min(MAX_WORKERS)).map(|n| Worker::start(n, task_host.clone())).collect();

    let (notices, notice_inbox) = mpsc::unbounded_channel();
    let udp = Arc::new(sockets.udp);
    let configured = keys::configured(&config.cluster);
    let credentials = Arc::new(Credentials::new(configured, key.clone())?);
    let refused = Arc::new(Rejections::new("rpc"));
    let refused_http = Arc::new(Rejections::new("http"));
    let dialer = net::probe::Dialer {
        caller: net::call::Caller { credentials: credentials.clone(), refused: refused.clone() },
        api: net::probe::api_client()?,
        header: Header { from: identity.member, boot: identity.boot, cluster, to: None },
    };
    let shared = config.cluster.share_definitions.then(Arc::default);
    let executor = OutputExecutor {
        member: handle.clone(),
        runtime: runtime.clone(),
        disk: Disk::start(store.clone(), handle.clone(), disk_health.clone()),
        packets: net::datagram::Sender::new(runtime.clone(), udp.clone()),
        dialer: dialer.clone(),
        deliverer: Deliverer {
            runtime: runtime.clone(),
            member: handle.clone(),
            services: services.clone(),
            disabled: config.disabled_handlers.clone(),
        },
        workers: workers.clone(),
        notices,
        shared: shared.clone(),
        key,
    };
    let written = shared::written(&member);
    member_handle::start(member, mailbox, executor);

    let server = |cluster: ClusterId| {
        Arc::new(ServerInfo {
            hostname: config.hostname.as_str().into(),
            cluster_id: cluster.to_string().into(),
            server_id: identity.member.to_string().into(),
        })
    };
    let in_cluster = state == ClusterState::Initialized;
    let functions = Functions::open(
        &config.functions,
        !config.disabled_handlers.contains("exec"),
        config.snapshot_interval,
        store.clone(),
    );
    let disabled = config.disabled_handlers.iter();
    let runner = Runner::new(
        workers,
        ingest.clone(),
        handle.clone(),
        ClusterInfo {
            server: server(cluster),
            align_windows: in_cluster && config.cluster.align_windows,
        },
        TaskContext {
            services: services.clone(),
            influxdbs: influxdbs.clone(),
            disabled_handlers: disabled.map(|kind| Str::from(kind.as_str())).collect(),
            zone: clock::zone(),
            functions: functions.clone(),
            deadman: config.deadman.clone(),
            history_influxdb: config.alert.history_influxdb,
            sideloads: Arc::new(Sideloads::new(services.clone(), runtime.clone())),
        },
    );
    let tasks = Arc::new(Tasks::open(store.clone(), runner, shared)?);
    let recordings = Recordings::open(&config.replay.dir, store.clone(), tasks.clone())?;
    let recordings = Arc::new(recordings);
    let replays = Replays::open(store.clone(), tasks.clone(), recordings.clone(), task_host)?;
    let names = Names { cluster, member: identity.member, in_cluster, joining };
    warn_of_mode(&config, state);
    let auth = Arc::new(Auth::open(&config, &store)?);
    let tokens = Tokens { subscribers: auth.subscribers.clone(), needed: auth.required };
    let packets = Packets::new(ingest.clone());
    let subscriptions = Arc::new(Subscriptions::new(names));
    let here = Here {
        hostname: config.hostname.clone(),
        port: addrs.http.port(),
        guard: config.guard.clone(),
    };
    let all = subscriptions.clone();
    let subscription_syncs = SubscriptionSyncs::new(all, influxdbs, here, tokens, packets.clone());
    let change = subscription_syncs.prepare(&overrides.in_effect().influxdb).or_else(|error| {
        // What the API changed must not keep the API from coming up: it could not be taken back.
        let prepared = subscription_syncs.prepare(&config.influxdb)?;
        let error = connect::causes(&*error);
        tracing::warn!(
            service = "config",
            error,
            "what the API changed of [[influxdb]] has no effect"
        );
        anyhow::Ok(prepared)
    })?;
    let linked = subscription_syncs.follow(change).await;

    if config.alert.history_influxdb {
        writer.create_database(&chronograf::DESTINATION);
    }

    let permission = Arc::new(AdminAccess {
        token: store.identity().admin_token()?,
        token_file: config.data_dir.join("admin.token"),
        admin_keys: config.cluster.admin_keys.clone().into(),
        open: config.cluster.allow_unauthenticated_changes,
    });
    let keys = Keys::new(&config, handle.clone(), credentials.clone(), permission.clone());
    let keys = Arc::new(keys);
    let limits = ListenerLimits::default();
    let bodies = Arc::<Bodies>::default();
    let forwarder = Forwarder::new(handle.clone(), dialer.caller.clone());
    let app = Arc::new(App {
        config: config.clone(),
        member: handle.clone(),
        tasks: tasks.clone(),
        recordings,
        replays,
        ingest: ingest.clone(),
        packets: packets.clone(),
        subscriptions: subscriptions.clone(),
        subscription_syncs,
        writer,
        outlet,
        overrides,
        services,
        auth: auth.clone(),
        permission,
        host: HostRight::new(&config),
        keys: keys.clone(),
        credentials: credentials.clone(),
        refused: refused.clone(),
        refused_http: refused_http.clone(),
        dialer,
        bodies: bodies.clone(),
        forwarder,
        ended: limits.ended.clone(),
        responses: Tally::default(),
        origins: Origins::new(&config),
        log,
        disk: disk_health,
        loader: Arc::new(Loader::new(&config, tasks.clone(), handle.clone())),
        member_id: identity.member,
    });
    let problems = Arc::<Problems>::default();
    let (stopped_sender, stopped) = oneshot::channel();
    let member_notices = MemberNotices {
        config: config.clone(),
        store: store.clone(),
        handle: handle.clone(),
        tasks: tasks.clone(),
        subscriptions,
        member: identity.member,
    };

    let (http_stop, http_stops) = watch::channel(false);
    let (rpc_stop, rpc_stops) = watch::channel(false);
    let rpc_tls = Some(credentials.acceptor());
    let rpc_router = rpc_port::router(rpc_port::Port {
        member: handle.clone(),
        credentials,
        refused: refused.clone(),
        bodies,
        ingest: ingest.clone(),
        app: app.clone(),
        problems: problems.clone(),
    });
    let mut background = vec![
        tokio::spawn(member_notices.run(notice_inbox, stopped_sender)),
        tokio::spawn(net::datagram::receive(udp, handle.clone())),
        tokio::spawn(net::stream::serve(sockets.gossip, handle.clone(), limits.ended.clone())),
        tokio::spawn(keys.clone().watch()),
        tokio::spawn(serve(
            sockets.rpc,
            rpc_router,
            limits.clone(),
            rpc_tls,
            refused,
            rpc_stops,
            Duration::from_secs(1),
        )),
        tokio::spawn(auth.watch()),
    ];
    background.push(tokio::spawn(net::seeds::join(
        handle.clone(),
        app.dialer.clone(),
        rpc_address,
        config.cluster.seeds.clone(),
    )));
    background.push(tokio::spawn(app.overrides.clone().follow(handle.clone())));
    functions.wait(FIRST_PASS).await;
    tasks.start_enabled().await;
    background.push(tokio::spawn(tasks.clone().start_when_functions_answer()));
    let loaded = crate::load::fingerprint(&config.load);
    crate::load::load(&app.loader).await;
    background.push(tokio::spawn(crate::load::watch(app.loader.clone(), loaded)));
    tasks.compare_with_shared(Some(written)).await;
    background.push(tokio::spawn(crate::statistics::feed(app.clone())));
    background.push(tokio::spawn(app.tasks.runner.common.sideloads.clone().watch()));
    let inputs = config.udp.iter().map(|udp| {
        let listener = packets.listen(udp);
        listener.map_err(|e| anyhow::anyhow!("[[udp]]: failed to listen on {}: {e}", udp.bind))
    });
    let inputs = inputs.collect::<anyhow::Result<_>>()?;
    linked.done(FIRST_PASS).await;
    background.push(tokio::spawn(crate::problems::watch(app.clone(), problems.clone()).await));
    let http_tls = tls::http_server(&config)?.map(|acceptor| watch::channel(acceptor).1);
    let http_grace = config.http.shutdown_timeout / 2;
    let http = tokio::spawn(serve(
        sockets.http,
        router(app.clone(), problems),
        limits,
        http_tls,
        refused_http,
        http_stops,
        http_grace,
    ));
    addrs.announce(identity.member, cluster, state);
    if let Some(old) = app.old_database() {
        tracing::warn!(service = "run", "{old}");
    }
    Ok(Handle {
        addrs,
        member: identity.member,
        app,
        keys,
        http_stop,
        http,
        rpc_stop,
        inputs,
        background,
        stopped,
        store,
        shutdown_timeout: config.http.shutdown_timeout,
    })
}

impl Handle {
    /// Where it listens.
    pub fn addrs(&self) -> Addrs {
        self.addrs
    }

    /// Its identity.
    pub fn member(&self) -> MemberId {
        self.member
    }

    /// Reads again what may change while the member runs (SIGHUP): the log level of the
    /// configuration, the log file, the key files, and the load directory. What is wrong stays as it
    /// was and is logged.
    pub async fn reload(&self) {
        if let Err(error) = self.app.log.reopen() {
            tracing::error!(service = "run", %error, "failed to open the log file again");
        }
        match crate::config::load(&self.app.config.flags, &Environment::of_process()) {
            Ok(config) => {
                self.app.log.set_level(config.logging.level);
                self.keys.set(&config);
                self.app.auth.set(&config);
                let changed = self.app.config.settings.need_restart(&config.settings);
                if !changed.is_empty() {
                    let changed = changed.join(", ");
                    tracing::warn!(service = "run", "changed, but needs a restart: {changed}");
                }
            }
            Err(problems) => {
                tracing::error!(service = "run", %problems, "the configuration stays as it is");
            }
        }
        crate::load::reload(&self.app.loader).await;
        // What fails stands in the log.
        let _ = tokio::task::block_in_place(|| self.app.tasks.runner.common.sideloads.reload());
    }

    /// Stops: no more requests, tasks drain, pending events are handed over and what is in flight
    /// ends, all within `[http] shutdown-timeout`. Each part has its share of that time, so that one
    /// that does not end leaves the others theirs.
    pub async fn stop(self) {
        let began = tokio::time::Instant::now();
        let by = |tenths| began + self.shutdown_timeout * tenths / 10;
        self.app.services.crashes.stop();
        let _ = self.http_stop.send(true);
        self.app.log.end_followers();
        drop(self.inputs);
        let _ = tokio::time::timeout_at(by(4), self.http).await;
        tokio::task::block_in_place(|| {
            self.app.recordings.runs.stop_all(self.shutdown_timeout / 20);
            self.app.replays.runs.stop_all(self.shutdown_timeout / 20);
        });
        let _ = tokio::time::timeout_at(by(6), self.app.tasks.stop_all()).await;
        let _ = tokio::time::timeout_at(by(7), self.app.outlet.flush()).await;
        self.app.writer.stop(by(7)).await;
        self.app.member.tell(Input::Stop);
        if tokio::time::timeout_at(by(8), self.stopped).await.is_err() {
            tracing::warn!(
                service = "run",
                "stopped with events still in flight; they are on disk"
            );
        }
        let _ = self.rpc_stop.send(true);
        let written = self.app.member.command(member::Command::Barrier);
        if !matches!(tokio::time::timeout_at(by(9), written).await, Ok(Ok(_))) {
            tracing::error!(service = "run", "what was written last is not on disk");
        }
        self.app.services.history.flush().await;
        self.app.tasks.runner.end_workers();
        self.app.member.end();
        self.app.subscription_syncs.stop().await;
        for task in self.background {
            task.abort();
            let _ = task.await;
        }
        drop(self.keys);
        drop(self.app);
        close(self.store, by(10)).await;
        tracing::info!(service = "run", "stopped");
    }
}

/// Closes the store as soon as nobody else holds it: another start may open it then. Threads and
/// connections that were told to end need a moment.
async fn close(mut store: Arc<Store>, deadline: tokio::time::Instant) {
    loop {
        match Arc::try_unwrap(store) {
            Ok(store) => {
                if let Err(error) = tokio::task::block_in_place(|| store.close()) {
                    tracing::error!(service = "run", %error, "failed to close the store");
                }
                return;
            }
            Err(held) if tokio::time::Instant::now() < deadline => store = held,
            Err(_) => {
                tracing::warn!(
                    service = "run",
                    "the store is still in use; the next start checks it"
                );
                return;
            }
        }
        tokio::time::sleep(RELEASE).await;
    }
}

fn open_store(config: &Config) -> anyhow::Result<(Arc<Store>, Stored)> {
    let mut journal = Vec::new();
    let store = Store::open(&config.data_dir, &config.storage.database, &mut |_, kind, record| {
        if kind == member_handle::RECORD_KIND {
            journal.push(record.to_vec());
        }
    })?;
    let mut stored = Stored { rows: Vec::new(), journal };
    for table in member::TABLES {
        for (key, value) in store.rows(table)? {
            stored.rows.push((member::StoreKey { table, key }, value));
        }
    }
    Ok((Arc::new(store), stored))
}

/// Who this member is: the database is the truth, the text files are adopted without one.
fn identify(store: &Store, stored: &Stored) -> anyhow::Result<Identity> {
    let files = store.identity();
    let member = match member::stored_member(stored)? {
        Some(id) => id,
        None => files.member()?.unwrap_or_else(|| MemberId::from_uuid(uuid::Uuid::new_v4())),
    };
    let fresh = new_cluster();
    let cluster = NewCluster {
        id: match member::stored_cluster(stored)? {
            Some(id) => id,
            None => files.cluster()?.unwrap_or(fresh.id),
        },
        key: match member::stored_key(stored)? {
            Some(key) => key,
            None => files.key()?.unwrap_or(fresh.key),
        },
    };
    let unix_ms = u64::try_from(clock::now().0 / 1_000_000).unwrap_or(0);
    let boot = BootGeneration::next(member::stored_boot(stored)?, unix_ms);
    Ok(Identity { member, cluster, next_cluster: new_cluster(), boot })
}

/// The random part of the nonces of sealed packets.
fn nonces() -> Box<dyn gossip::NonceSource> {
    Box::new(|| {
        let mut random = [0; 8];
        getrandom::fill(&mut random).expect("the system gives random bytes while it runs");
        random
    })
}

/// Where others reach the HTTP API.
fn api_root(config: &Config, addrs: &Addrs) -> String {
    let scheme = if config.http.https.is_some() { "https" } else { "http" };
    format!("{scheme}://{}/kapacitor/v1", addresses(config, addrs).api)
}

fn addresses(config: &Config, addrs: &Addrs) -> Addresses {
    let host = &config.hostname;
    let (gossip, rpc, api) = (&config.cluster, &config.rpc, &config.http);
    Addresses {
        gossip: gossip.bind.advertised(&gossip.advertise, host, addrs.gossip.port()).into(),
        rpc: rpc.bind.advertised(&rpc.advertise, host, addrs.rpc.port()).into(),
        api: api.bind.advertised(&api.advertise, host, addrs.http.port()).into(),
    }
}

fn member_config(config: &Config, addresses: Addresses) -> anyhow::Result<member::Config> {
    let mut seed = [0; 8];
    getrandom::fill(&mut seed).map_err(|e| anyhow::anyhow!("failed to get random bytes: {e}"))?;
    Ok(member::Config {
        release: crate::VERSION.into(),
        roles: config.cluster.roles.iter().map(|r| Str::from(r.as_str())).collect(),
        gossip_members: u32::try_from(config.cluster.gossip_members).unwrap_or(u32::MAX),
        gossip_interval: config.cluster.gossip_interval,
        gossip_sync_interval: config.cluster.gossip_sync_interval,
        keys: KeyRing::sealed(keys::configured(&config.cluster)),
        has_seeds: !config.cluster.seeds.is_empty(),
        redundancy: config.alert.redundancy,
        delay_per_member: config.alert.delay_per_member,
        full_sync_interval: config.alert.full_sync_interval,
        delivery_timeout: config.alert.delivery_timeout,
        deduplicate_inline: config.alert.deduplicate_inline,
        persist_topics: config.alert.persist_topics,
        seed: u64::from_ne_bytes(seed),
        ..member::Config::new(addresses)
    })
}
