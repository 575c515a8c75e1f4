//! Starts and stops a member.
//!
//! The start order is: disk, sockets, member, subscriptions, tasks, and the HTTP API last, so that
//! a client never sees a half-started member. Stopping goes in reverse.

mod assemble;
mod restore;
mod sockets;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use app::App;
use app::status::problems::{self, Problems};
use app::status::statistics;
use assemble::Base;
use dataplane::cluster;
use dataplane::cluster::member_handle::Disk;
use dataplane::input::compare_writes::Comparison;
use dataplane::input::sources::SourcesDriver;
use dataplane::input::subscriptions::{FirstPasses, warn_of_mode};
use dataplane::input::udp::UdpListener;
use dataplane::output::history_recorder::chronograf;
use dataplane::runner::workers::Job;
use member::Input;
use model::MemberId;
use platform::access::listener::{ListenerLimits, serve};
use platform::access::tls;
use platform::config::{Config, Environment};
use platform::store::Store;
use platform::store::crashes::CrashFile;
use platform::system::logging::Log;
use platform::system::{clock, open_files};
use rules::deploy::load_directory;
use rules::tasks::shared;
use sockets::Sockets;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use web::{api, ui};

use super::member_notices::MemberNotices;
use crate::rpc_port;

/// How long the start waits for subscriptions, and for user-defined functions.
const STARTUP_WAIT: Duration = Duration::from_secs(3);
/// How often a stopping member checks if the store has been released.
const RELEASE_POLL: Duration = Duration::from_millis(2);

/// The addresses that a member listens on, with the actual ports if 0 was configured.
#[derive(Clone, Copy, Debug)]
pub struct Addrs {
    /// Both UDP and TCP.
    pub gossip: SocketAddr,
    pub rpc: SocketAddr,
    pub http: SocketAddr,
}

/// A running member. If it is dropped without [`Handle::stop`], its threads run until the process
/// ends.
pub struct Handle {
    addrs: Addrs,
    app: Arc<App>,
    http_stop: watch::Sender<bool>,
    http: JoinHandle<()>,
    rpc_stop: watch::Sender<bool>,
    /// The sockets of `[[udp]]`.
    inputs: Vec<UdpListener>,
    background: Vec<JoinHandle<()>>,
    stopped: oneshot::Receiver<()>,
    store: Arc<Store>,
}

/// Starts a member and returns once it serves requests.
pub async fn start(config: Config, log: Log) -> anyhow::Result<Handle> {
    #[cfg(debug_assertions)]
    super::later_release::imitate();
    open_files::raise_limit();
    let config = Arc::new(config);
    let (store, stored) = restore::open_store(&config)?;
    let crash_file = CrashFile::open(&config.data_dir, clock::now());
    let started = start_parts(config, log, store.clone(), stored, crash_file.clone()).await;
    started.inspect_err(|_| crash_file.start_failed())
}

async fn start_parts(
    config: Arc<Config>,
    log: Log,
    store: Arc<Store>,
    stored: member::Stored,
    crash_file: CrashFile,
) -> anyhow::Result<Handle> {
    let sockets = Sockets::bind(&config).await?;
    let addrs = sockets.addrs()?;
    let restored = restore::restore(&config, &store, &stored, addrs.advertised(&config))?;
    // The tasks need the memory of the rows and records that were read.
    drop(stored);
    restore::refuse_clone(&config, &restored).await?;
    let cluster = restored.member.cluster();
    let state = restored.member.state();
    let is_unconfirmed = restored.member.is_unconfirmed();
    let written = shared::WriteTimes::from_member(&restored.member);
    let rpc_address = restored.addresses.rpc.clone();

    let (notices, notice_inbox) = mpsc::unbounded_channel();
    let (crashed, crashed_tasks) = mpsc::unbounded_channel();
    let base = Base::start(
        config.clone(),
        store.clone(),
        restored,
        sockets.udp.clone(),
        notices,
        crashed,
    )?;
    let app = Arc::new(base.into_app(addrs.http.port(), log, crash_file)?);
    warn_of_mode(&config, state);
    // A member that was restored from a backup runs no tasks until it is confirmed or added.
    if is_unconfirmed {
        tracing::warn!(service = "run", "{}: {}", problems::UNCONFIRMED, problems::CONFIRM);
        app.tasks.hold();
    }
    app.logins.load().await;
    let first_passes = connect_influxdbs(&app).await?;

    let problems = app.problems.clone();
    let (stopped_sender, stopped) = oneshot::channel();
    let (rpc_stop, rpc) = serve_rpc(&app, &problems, sockets.rpc);
    let member = &app.member;
    let seeds = config.cluster.seeds.clone();
    let sources = SourcesDriver {
        influxdbs: app.influxdbs.clone(),
        ingest: app.ingest.clone(),
        member: member.clone(),
        recheck_tasks: recheck_tasks(&app),
    };
    let mut background = vec![
        tokio::spawn(MemberNotices { app: app.clone() }.run(notice_inbox, stopped_sender)),
        tokio::spawn(cluster::gossip_udp::receive(sockets.udp, member.clone())),
        tokio::spawn(cluster::gossip_tcp::serve(
            sockets.gossip,
            member.clone(),
            app.closed_connections.clone(),
        )),
        rpc,
        tokio::spawn(Disk::report_trouble(app.disk_health.clone(), member.clone())),
        tokio::spawn(app.keys.clone().watch()),
        tokio::spawn(app.auth.clone().watch()),
        tokio::spawn(app.logins.clone().follow()),
        tokio::spawn(app.ingest.refused.clone().share(member.clone(), app.dialer.caller.clone())),
        tokio::spawn(cluster::seeds::join(member.clone(), app.dialer.clone(), rpc_address, seeds)),
        tokio::spawn(app.overrides.clone().follow(member.clone())),
        tokio::spawn(comparison(&app).run()),
        tokio::spawn(sources.run()),
        tokio::spawn(app.reader.clone().run()),
        tokio::spawn(app.tasks.clone().restart_crashed(crashed_tasks)),
    ];

    #[cfg(debug_assertions)]
    background.push(tokio::spawn(super::later_release::exchange_registers(member.clone())));
    background.extend(start_tasks(&app).await);
    app.tasks.compare_with_shared(Some(written)).await;
    background.push(tokio::spawn(statistics::feed(app.clone())));
    let inputs = listen_on_udp(&app)?;
    first_passes.done(STARTUP_WAIT).await;
    let later_checks = problems::watch(app.clone(), problems.clone()).await;
    background.push(tokio::spawn(later_checks));

    let (http_stop, http) = serve_http(&app, problems, sockets.http)?;
    addrs.announce(app.member_id, cluster, state);
    if let Some(advice) = app.old_database() {
        tracing::warn!(service = "run", "{advice}");
    }
    Ok(Handle { addrs, app, http_stop, http, rpc_stop, inputs, background, stopped, store })
}

fn comparison(app: &App) -> Comparison {
    Comparison {
        log: app.ingest.write_log.clone(),
        member: app.member.clone(),
        caller: app.dialer.caller.clone(),
        sources: app.ingest.sources.clone(),
        recheck_tasks: recheck_tasks(app),
    }
}

fn recheck_tasks(app: &App) -> Box<dyn Fn() + Send + Sync> {
    let workers = app.runner.workers.clone();
    Box::new(move || workers.iter().for_each(|worker| worker.give(Job::Check)))
}

/// Creates the InfluxDB clients, starts syncing subscriptions, and resumes the saved writes.
async fn connect_influxdbs(app: &App) -> anyhow::Result<FirstPasses> {
    let syncs = &app.subscription_syncs;
    let change = syncs.prepare(&app.overrides.in_effect().influxdb).or_else(|error| {
        // A broken override must not prevent the start, because only the API can remove it.
        let change = syncs.prepare(&app.config.influxdb)?;
        let error = connect::causes(&*error);
        tracing::warn!(
            service = "config",
            error,
            "ignoring the [[influxdb]] overrides set through the API"
        );
        anyhow::Ok(change)
    })?;
    let first_passes = syncs.follow(change).await;
    tokio::task::block_in_place(|| app.influxdb_writer.restore());
    if !app.tasks.is_held() {
        create_history_database(app);
    }
    Ok(first_passes)
}

fn create_history_database(app: &App) {
    if app.config.alert.history_influxdb {
        app.influxdb_writer.create_database(&chronograf::DESTINATION);
    }
}

/// Does what the start of a member from a backup has left out, now that it is confirmed or added.
pub(super) async fn finish_after_restore(app: &App) {
    create_history_database(app);
    app.tasks.release().await;
    load_directory::reload(&app.loader).await;
}

/// Starts the enabled tasks and reads the load directory. Returns the watchers that keep them up to
/// date.
async fn start_tasks(app: &App) -> [JoinHandle<()>; 6] {
    app.runner.functions().wait(STARTUP_WAIT).await;
    app.tasks.start_enabled().await;
    let functions = tokio::spawn(app.tasks.clone().start_when_functions_answer());
    let loaded = load_directory::fingerprint(&app.config.load);
    load_directory::load(&app.loader).await;
    let files = tokio::spawn(load_directory::watch(app.loader.clone(), loaded));
    let placement = tokio::spawn(app.tasks.clone().follow_placement());
    let snapshots = tokio::spawn(app.tasks.clone().save_periodically(app.config.snapshot_interval));
    let memory = tokio::spawn(app.tasks.clone().enforce_memory_limit());
    let sideloads = tokio::spawn(app.sideloads.clone().watch());
    [functions, files, placement, snapshots, memory, sideloads]
}

fn listen_on_udp(app: &App) -> anyhow::Result<Vec<UdpListener>> {
    let inputs = app.config.udp.iter().map(|udp| {
        let listener = app.udp_inputs.listen(udp);
        listener.map_err(|e| anyhow::anyhow!("[[udp]]: failed to listen on {}: {e}", udp.bind))
    });
    inputs.collect()
}

/// The switch that stops a server, and the server's task.
type Server = (watch::Sender<bool>, JoinHandle<()>);

fn serve_rpc(app: &Arc<App>, problems: &Arc<Problems>, socket: TcpListener) -> Server {
    let responder = rpc_port::Server::new(rpc_port::Port {
        app: app.clone(),
        problems: problems.clone(),
        followers: Arc::default(),
        checks: Arc::default(),
    });
    let limits = ListenerLimits {
        closed_connections: app.closed_connections.clone(),
        ..ListenerLimits::default()
    };
    let tls = Some(app.credentials.acceptor());
    let grace = Duration::from_secs(1);
    let (stop, stops) = watch::channel(false);
    let rejections = app.rpc_rejections.clone();
    let server = serve(socket, responder, limits, tls, rejections, stops, grace);
    (stop, tokio::spawn(server))
}

fn serve_http(
    app: &Arc<App>,
    problems: Arc<Problems>,
    socket: TcpListener,
) -> anyhow::Result<Server> {
    let router = api::Api::new(app.clone(), problems, ui::routes(), ui::error_page);
    let limits = ListenerLimits {
        closed_connections: app.closed_connections.clone(),
        ..ListenerLimits::default()
    };
    let tls = tls::http_server(&app.config)?.map(|acceptor| watch::channel(acceptor).1);
    let refused = app.http_rejections.clone();
    let grace = app.config.http.shutdown_timeout / 2;
    let (stop, stops) = watch::channel(false);
    Ok((stop, tokio::spawn(serve(socket, router, limits, tls, refused, stops, grace))))
}

impl Handle {
    pub fn addrs(&self) -> Addrs {
        self.addrs
    }

    pub fn member(&self) -> MemberId {
        self.app.member_id
    }

    /// Handles SIGHUP: reopens the log file, and reloads the log level, keys, users, the load
    /// directory and sideload sources. Anything invalid is logged and keeps its previous value.
    pub async fn reload(&self) {
        if let Err(error) = self.app.log.reopen() {
            tracing::error!(service = "run", %error, "failed to reopen the log file");
        }
        match platform::config::load(&self.app.config.flags, &Environment::from_process()) {
            Ok(config) => {
                self.app.log.set_level(config.logging.level);
                self.app.keys.set(&config);
                self.app.auth.set(&config);
                let changed = self.app.config.settings.need_restart(&config.settings);
                if !changed.is_empty() {
                    let changed = changed.join(", ");
                    tracing::warn!(
                        service = "run",
                        "restart required to apply these changes: {changed}"
                    );
                }
            }
            Err(problems) => {
                tracing::error!(service = "run", %problems, "invalid configuration, keeping the previous one");
            }
        }
        load_directory::reload(&self.app.loader).await;
        // Failures are logged.
        let _ = tokio::task::block_in_place(|| self.app.sideloads.reload());
    }

    /// Stops accepting requests, saves the tasks, hands over pending events and finishes
    /// deliveries, all within `[http] shutdown-timeout`. Each step has a share of that time, so one
    /// that hangs cannot starve the rest.
    pub async fn stop(self) {
        let timeout = self.app.config.http.shutdown_timeout;
        let began = tokio::time::Instant::now();
        // The deadline of a step, in tenths of the whole timeout.
        let by = |tenths| began + timeout * tenths / 10;

        // This comes first, so that it does not count as a crash if the process is killed while it
        // stops.
        let crash_file = self.app.crash_file.clone();
        let crash_file_removed = tokio::task::spawn_blocking(move || crash_file.stop());
        self.app.services.crash_guard.stop(timeout / 20).await;
        let _ = tokio::time::timeout_at(by(1), crash_file_removed).await;

        // The inputs stay open meanwhile, because the tasks run here until others have taken them
        // over.
        if tokio::time::timeout_at(by(2), self.app.tasks.hand_over()).await.is_err() {
            tracing::warn!(
                service = "run",
                "stopping before other members have taken over all tasks: increase [http] \
                 shutdown-timeout"
            );
        }

        // The inputs end before the tasks are saved. Followers of the log and previews would keep
        // their requests open, and the server waiting.
        let _ = self.http_stop.send(true);
        self.app.log.end_followers();
        self.app.previews.stop();
        drop(self.inputs);
        let _ = tokio::time::timeout_at(by(4), self.http).await;
        tokio::task::block_in_place(|| {
            self.app.recordings.runs.stop_all(timeout / 20);
            self.app.replays.runs.stop_all(timeout / 20);
        });

        // Tasks handle their queued points as they stop, so the writers are flushed after them.
        let _ = tokio::time::timeout_at(by(6), self.app.tasks.suspend_all(by(5))).await;
        self.app.cluster_writer.stop(by(7)).await;

        // The tasks raise no more events, so the member can hand over the pending ones. The RPC
        // port stays open until then, for the reports of the other members.
        self.app.member.tell(Input::Stop);
        if tokio::time::timeout_at(by(8), self.stopped).await.is_err() {
            tracing::warn!(
                service = "run",
                "stopped with events still in flight; those that are on disk are \
                 sent after a restart"
            );
        }
        let _ = self.rpc_stop.send(true);

        let written = self.app.member.command(member::Command::Barrier);
        if !matches!(tokio::time::timeout_at(by(9), written).await, Ok(Ok(_))) {
            tracing::error!(service = "run", "failed to flush the last writes to disk");
        }
        self.app.services.history.flush().await;

        // The store can be closed only when everything that uses it has ended.
        self.app.runner.end_workers();
        self.app.member.end();
        self.app.subscription_syncs.stop().await;
        for task in self.background {
            task.abort();
            let _ = task.await;
        }
        drop(self.app);
        close(self.store, by(10)).await;
        tracing::info!(service = "run", "stopped");
    }
}

/// Closes the store once all other threads and connections have released it, so that it can be
/// opened again.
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
                    "the store is still in use; it will be checked at the next startup"
                );
                return;
            }
        }
        tokio::time::sleep(RELEASE_POLL).await;
    }
}
