//! `GET /metrics` for Prometheus. Each part of the member keeps its counts, and a scrape reads
//! them.
//!
//! `make generated` copies the names, help texts and labels into `docs/metrics.md`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use alert::HandlerName;
use app::App;
use app::status::alert_counts;
use app::status::alerts::selects_all;
use app::status::problems::Problems;
use axum::Extension;
use dataplane::influxdb::write::WriteStatus;
use dataplane::input::task_queue::TaskQueue;
use dataplane::input::udp::UdpCounts;
use dataplane::runner::workers::RunningTask;
use engine::{DropReason, NodeStats};
use member::{ClusterView, Counters, Member};
use platform::system::{clock, cpu, memory};

use super::AppState;
use super::prometheus_format::Families;
use super::response::{ApiResult, text};

pub(super) async fn metrics(app: AppState, problems: Extension<Arc<Problems>>) -> ApiResult {
    let mut out = Families::default();
    let (view, counters) =
        app.member.look(|member| (member.cluster_view(), member.counters())).await?;
    process(&mut out, &app, &problems);
    points(&mut out, &app);
    tasks(&mut out, &app).await;
    influxdb(&mut out, &app);
    alerts(&mut out, &app, &counters).await?;
    deliveries(&mut out, &app).await?;
    cluster(&mut out, &app, &view, &counters);
    traffic(&mut out, &counters);
    rejections(&mut out, &app, &counters);
    limits(&mut out, &app, &counters);
    Ok(text("text/plain; version=0.0.4; charset=utf-8", out.0))
}

fn process(out: &mut Families, app: &App, problems: &Problems) {
    out.gauge("kapacitor_build_info", "Version of this member; always 1.")
        .by("version", [(platform::VERSION, 1)]);
    out.gauge("kapacitor_resident_memory_bytes", "Resident memory of the process.")
        .value(memory::resident());
    out.counter("kapacitor_cpu_seconds_total", "CPU time of the process.")
        .value(cpu::process_time().as_secs_f64());
    out.gauge("kapacitor_cpu_limit_cores", "CPU cores available to the process.")
        .value(cpu::allowed_cores());
    out.gauge("kapacitor_uptime_seconds", "Seconds since the process started.")
        .value(clock::elapsed().as_secs_f64());
    out.gauge(
        "kapacitor_member_crashes",
        "Crashes since the last clean shutdown or crash-free day.",
    )
    .value(app.crash_file.crashes.count(clock::now()));
    out.gauge("kapacitor_disk_failing", "1 while disk writes are failing or hanging.")
        .value(u8::from(app.disk_trouble().is_some()));
    out.gauge("kapacitor_load_errors", "Files in the load directory that failed to load.")
        .value(app.loader.error_count());
    out.gauge("kapacitor_problems", "Current problems on this member.")
        .by("kind", problems.counts());
    out.counter("kapacitor_log_lines_lost_total", "Log lines that could not be written.")
        .value(app.log.lost());
    out.counter("kapacitor_http_responses_total", "HTTP API responses.")
        .by("code", app.responses.counts());
}

fn points(out: &mut Families, app: &App) {
    let received = app.ingest.received().into_iter().map(|((db, rp, name), n)| ([db, name, rp], n));
    out.counter("kapacitor_points_received_total", "Points received in write requests.")
        .series(["database", "measurement", "retention_policy"], received);
    out.counter("kapacitor_points_missed_total", "Forwarded points that a member did not accept.")
        .by("member", app.forwarder.missed());
    let sockets = app.udp_inputs.counts();
    let udp = |count: fn(&UdpCounts) -> &AtomicU64| {
        sockets.iter().map(move |(address, counts)| (address, count(counts).load(Relaxed)))
    };
    out.counter("kapacitor_udp_packets_total", "Packets of points received over UDP.")
        .by("address", udp(|counts| &counts.packets));
    out.counter("kapacitor_udp_packets_refused_total", "Packets rejected due to an invalid line.")
        .by("address", udp(|counts| &counts.refused));
    out.counter("kapacitor_udp_packets_dropped_total", "Packets dropped because of a full queue.")
        .by("address", udp(|counts| &counts.dropped));
}

/// What the metrics need of a running task.
struct TaskSample {
    nodes: Vec<NodeStats>,
    queue: Arc<TaskQueue>,
    cpu_seconds: f64,
    delay_seconds: f64,
    is_behind: bool,
    is_warming_up: bool,
    left_out: Vec<(DropReason, u64)>,
}

async fn tasks(out: &mut Families, app: &App) {
    let (executing, all) = app.tasks.counts();
    out.gauge("kapacitor_tasks", "Tasks, by whether they are running on this member.")
        .by("executing", [(true, executing), (false, all - executing)]);

    let look = |RunningTask { replica, queue, account, .. }: &RunningTask| {
        let task = replica.task();
        TaskSample {
            nodes: task.stats(clock::now()).nodes,
            queue: queue.clone(),
            cpu_seconds: account.total.as_secs_f64(),
            delay_seconds: replica.delay(clock::instant()).as_secs_f64(),
            is_behind: replica.is_behind(),
            is_warming_up: task.is_warming_up(),
            left_out: task.dropped().counts().collect(),
        }
    };
    let tasks = app.runner.look_at(&app.runner.running(), look).await;
    let nodes = |value: fn(&NodeStats) -> u64| {
        tasks.iter().flat_map(move |(id, task)| {
            task.nodes.iter().map(move |node| ([&node.name, id], value(node)))
        })
    };

    tokio::task::block_in_place(|| {
        out.counter(
            "kapacitor_task_points_dropped_total",
            "Points dropped because the task's queue was full.",
        )
        .by("task", tasks.iter().map(|(id, task)| (id, task.queue.dropped())));
        let left_out = tasks.iter().flat_map(|(id, task)| {
            task.left_out.iter().map(move |(reason, count)| ([reason.name(), &**id], *count))
        });
        out.counter(
            "kapacitor_task_points_left_out_total",
            "Points dropped because of their timestamps, as duplicates, or for lack of memory.",
        )
        .series(["reason", "task"], left_out);

        out.counter("kapacitor_task_cpu_seconds_total", "CPU time of the task.")
            .by("task", tasks.iter().map(|(id, task)| (id, task.cpu_seconds)));
        out.gauge("kapacitor_task_delay_seconds", "Age of the oldest write in the task's queue.")
            .by("task", tasks.iter().map(|(id, task)| (id, task.delay_seconds)));
        out.gauge("kapacitor_task_queue_bytes", "Bytes of points in the task's queue.")
            .by("task", tasks.iter().map(|(id, task)| (id, task.queue.waiting())));
        out.counter(
            "kapacitor_task_processed_bytes_total",
            "Bytes processed from the task's queue.",
        )
        .by("task", tasks.iter().map(|(id, task)| (id, task.queue.released())));
        out.gauge("kapacitor_task_memory_bytes", "Estimated memory used by the task's state.")
            .by("task", app.tasks.sizes());
        out.gauge("kapacitor_task_memory_limit_bytes", "Memory limit for all tasks combined.")
            .value(app.runner.memory_limit());

        out.gauge("kapacitor_task_warming_up", "1 until the task's windows have filled.")
            .by("task", tasks.iter().map(|(id, task)| (id, u8::from(task.is_warming_up))));
        out.gauge(
            "kapacitor_tasks_behind",
            "Tasks that are paused because they may have missed points.",
        )
        .value(tasks.values().filter(|task| task.is_behind).count());
        out.counter("kapacitor_task_copies_total", "Task states copied from other members.")
            .value(app.runner.state_copies());

        out.counter("kapacitor_node_collected_total", "Messages received by a node.")
            .series(["node", "task"], nodes(|node| node.collected));
        out.counter("kapacitor_node_errors_total", "Errors in a node.")
            .series(["node", "task"], nodes(|node| node.errors));
        out.gauge("kapacitor_node_groups", "Groups for which a node keeps state.")
            .series(["node", "task"], nodes(|node| node.working_cardinality));
    });
}

fn influxdb(out: &mut Families, app: &App) {
    let health = app.subscriptions.health();
    let refusals = app.ingest.sources.read().rejections();
    let up = health.iter().map(|(name, health)| {
        let is_synced = health.trouble.is_none() && health.passes > 0;
        (name, u8::from(is_synced && !refusals.contains_key(name.as_str())))
    });
    out.gauge(
        "kapacitor_influxdb_up",
        "1 if authentication and the last subscription sync succeeded.",
    )
    .by("influxdb", up);
    let subscribed = health.iter().filter(|(_, health)| !health.is_query_only);
    out.gauge(
        "kapacitor_subscriptions",
        "This member's subscriptions, for each InfluxDB that it should subscribe to.",
    )
    .by("influxdb", subscribed.map(|(name, health)| (name, health.linked)));
    out.counter("kapacitor_subscription_passes_failed_total", "Failed subscription syncs.")
        .by("influxdb", health.iter().map(|(name, health)| (name, health.failures)));

    let polls = &app.ingest.poll_counts;
    out.gauge("kapacitor_polled_databases", "Databases and retention policies that are polled.")
        .value(app.ingest.sources.read().polled_count());
    out.counter("kapacitor_poll_queries_total", "Polling queries sent to InfluxDB.")
        .value(polls.queries.load(Relaxed));
    out.counter(
        "kapacitor_poll_points_read_total",
        "Points read by polling, including those already seen.",
    )
    .value(polls.points_read.load(Relaxed));
    out.counter("kapacitor_check_queries_total", "Queries that check InfluxDB for missed points.")
        .value(app.ingest.check_counts.queries.load(Relaxed));
    out.counter("kapacitor_points_recovered_total", "Missed points that checks found in InfluxDB.")
        .value(app.ingest.points_recovered.load(Relaxed));

    let databases = app.influxdb_writer.status();
    let writes = |value: fn(&WriteStatus) -> u64| {
        databases.iter().map(move |(to, status)| ([&to.name, &to.influxdb], value(status)))
    };
    out.gauge("kapacitor_influxdb_waiting_bytes", "Bytes of points waiting to be written.")
        .series(["database", "influxdb"], writes(|status| status.waiting as u64));
    out.counter("kapacitor_influxdb_points_written_total", "Points that InfluxDB accepted.")
        .series(["database", "influxdb"], writes(|status| status.written));
    out.counter(
        "kapacitor_influxdb_points_lost_total",
        "Points rejected or dropped from the queue.",
    )
    .series(["database", "influxdb"], writes(|status| status.lost));
}

async fn alerts(out: &mut Families, app: &App, counters: &Counters) -> ApiResult<()> {
    let counts = alert_counts::read(app).await?;
    let counts =
        counts.iter().map(|((task, level, state), n)| ([level.name(), state, &**task], *n));
    out.gauge("kapacitor_alerts", "Alerts that are pending or firing, by their state.")
        .series(["level", "state", "task"], counts);

    let look = |member: &Member| {
        (member.pending_count(), member.done_count(), member.state_count(), member.handler_count())
    };
    let (pending, done, states, handlers) = app.member.look(look).await?;
    out.gauge("kapacitor_alert_pending", "Events on this member that are not fully handled yet.")
        .value(pending);
    out.gauge("kapacitor_alert_done", "Known delivery positions, one per alert ID and handler.")
        .value(done);
    out.gauge("kapacitor_alert_states", "Event IDs with a known last state.").value(states);
    out.gauge("kapacitor_alert_handlers", "Topic handlers in the cluster.").value(handlers);

    let look = |member: &Member| {
        let active = || member.silences().filter(|silence| silence.is_active(clock::now()));
        let selecting_all =
            active().filter(|silence| selects_all(member, &silence.selector)).count();
        [("all", selecting_all), ("some", active().count().saturating_sub(selecting_all))]
    };
    let silences = app.member.look(look).await?;
    out.gauge("kapacitor_silences", "Active silences, by whether they match all alerts.")
        .by("alerts", silences);

    let Counters { events, dedup, .. } = counters;
    out.counter("kapacitor_alert_events_raised_total", "Events from tasks, publish and aggregate.")
        .value(events.raised);
    out.counter(
        "kapacitor_alert_primary_handled_total",
        "Events that this member sent as the first in the delivery order.",
    )
    .value(dedup.primary_handled);
    out.counter(
        "kapacitor_alert_secondary_handled_total",
        "Events taken over from another member.",
    )
    .value(dedup.secondary_handled);
    out.counter(
        "kapacitor_alert_notifications_dropped_total",
        "Alerts that another member sent while this one was sending them.",
    )
    .value(dedup.notification_dropped);
    out.counter("kapacitor_alert_match_errors_total", "Events for which a handler's match failed.")
        .value(events.match_errors);
    out.counter(
        "kapacitor_alert_hops_exceeded_total",
        "Events stopped by a loop or the hop limit.",
    )
    .value(events.too_many_hops);
    out.counter(
        "kapacitor_received_alerts_refused_total",
        "Posted alerts that were refused because too many were firing.",
    )
    .value(events.received_refused);

    let decisions = [
        ("warming-up", events.warming_up),
        ("withdrawn", events.withdrawn),
        ("handed-on", dedup.handed_on),
        ("offered", events.offered),
        ("suppressed", dedup.suppressed),
    ];
    out.counter(
        "kapacitor_dedup_decisions_total",
        "Events that were not simply sent by the first member in the delivery order.",
    )
    .by("what", decisions);
    Ok(())
}

async fn deliveries(out: &mut Families, app: &App) -> ApiResult<()> {
    let look = |member: &Member| {
        member.deliveries().map(|(name, counters)| (name.clone(), counters)).collect()
    };
    let all: Vec<_> = app.member.look(look).await?;
    let outcomes = all.iter().flat_map(|(HandlerName { topic, handler }, counters)| {
        [
            ("delivered", counters.delivered),
            ("refused", counters.refused),
            ("given-up", counters.given_up),
            ("cancelled", counters.cancelled),
        ]
        .map(|(outcome, n)| ([&**handler, outcome, &**topic], n))
    });
    out.counter("kapacitor_alert_deliveries_total", "Deliveries completed by this member.")
        .series(["handler", "outcome", "topic"], outcomes);
    let handlers = || all.iter().map(|(name, counters)| ([&name.handler, &name.topic], counters));
    let retries = handlers().map(|(labels, counters)| (labels, counters.retries));
    let pending = handlers().map(|(labels, counters)| (labels, counters.pending));
    out.counter("kapacitor_alert_delivery_retries_total", "Retries of failed deliveries.")
        .series(["handler", "topic"], retries);
    out.gauge("kapacitor_alert_deliveries_pending", "Events that this member has yet to deliver.")
        .series(["handler", "topic"], pending);
    out.counter(
        "kapacitor_alert_deliveries_set_aside_total",
        "Deliveries not retried after two crashes.",
    )
    .value(app.services.crash_guard.set_aside());
    app.services.latency.families().into_iter().for_each(|family| out.add(family));
    Ok(())
}

fn cluster(out: &mut Families, app: &App, view: &ClusterView, counters: &Counters) {
    let mut by_status = BTreeMap::from(["alive", "failed", "leaving", "left"].map(|s| (s, 0)));
    for member in &view.members {
        *by_status.entry(member.status.as_str()).or_default() += 1;
    }
    out.gauge("kapacitor_cluster_members", "Cluster members, as seen by this member.")
        .by("status", by_status);
    out.gauge("kapacitor_member_ready", "1 if this member is ready.").value(u8::from(view.ready));
    let differing =
        view.members.iter().filter(|member| member.sync.is_some_and(|sync| !sync.equal));
    out.gauge(
        "kapacitor_cluster_members_differing",
        "Members whose data differed at the last sync.",
    )
    .value(differing.count());
    let active = view.members.iter().filter(|member| member.status.is_active());
    let ages = active.filter_map(|member| Some(member.sync?.ago.as_secs_f64()));
    out.gauge(
        "kapacitor_cluster_sync_age_seconds",
        "Longest time since a member's last full sync.",
    )
    .value(ages.fold(0.0, f64::max));
    out.counter("kapacitor_syncs_total", "Completed full syncs.").value(counters.syncs);
    out.counter("kapacitor_syncs_failed_total", "Aborted full syncs.").value(counters.syncs_failed);
    out.gauge(
        "kapacitor_handler_conflicts",
        "Handlers that lost an edit in a conflict and have not been changed since.",
    )
    .value(view.conflicts.len());
    out.counter("kapacitor_handler_conflicts_total", "Concurrent handler edits.")
        .value(counters.conflicts);
    let keys = app.keys.snapshot();
    out.gauge("kapacitor_cluster_keys", "Cluster keys in use.").value(keys.keys);
    out.counter("kapacitor_key_changes_total", "Applied changes to cluster or admin keys.")
        .value(keys.changes);
    out.counter("kapacitor_key_changes_failed_total", "Rejected changes to a key file.")
        .value(keys.failures);
}

fn traffic(out: &mut Families, counters: &Counters) {
    out.counter("kapacitor_rpc_messages_total", "Messages sent to other members about events.")
        .by("message", counters.messages.iter().map(|(name, n)| (name, *n)));
    out.counter(
        "kapacitor_rpc_messages_dropped_total",
        "Messages dropped because the queue for a peer was full.",
    )
    .value(counters.messages_dropped);
    out.counter("kapacitor_rpc_calls_total", "Calls to other members.").value(counters.calls_out);
    out.counter("kapacitor_rpc_calls_failed_total", "Calls that got no response.")
        .value(counters.calls_failed);
    out.counter("kapacitor_rpc_calls_served_total", "Calls from other members that were served.")
        .value(counters.calls_in);
    out.counter("kapacitor_rpc_calls_refused_total", "Calls from other members that were refused.")
        .value(counters.calls_refused);
    let gossip = &counters.gossip;
    out.counter("kapacitor_gossip_sent_bytes_total", "Gossip bytes sent.").value(gossip.bytes_out);
    out.counter("kapacitor_gossip_received_bytes_total", "Gossip bytes received.")
        .value(gossip.bytes_in);
    out.counter("kapacitor_gossip_probes_failed_total", "Probes that got no response by any path.")
        .value(gossip.probes_failed);
    out.counter("kapacitor_gossip_refutations_total", "Refuted claims that this member is dead.")
        .value(gossip.renewals);
    out.counter("kapacitor_gossip_syncs_failed_total", "Aborted exchanges of the member list.")
        .value(gossip.syncs_failed);
}

/// Every reason has a series from the start, because an alert needs it before the first increase.
fn rejections(out: &mut Families, app: &App, counters: &Counters) {
    let gossip = &counters.gossip;
    let gossip = BTreeMap::from([
        ("cluster", gossip.dropped_cluster),
        ("key", gossip.dropped_key),
        ("malformed", gossip.dropped_malformed + counters.unread_digests),
        ("misdirected", gossip.dropped_not_for_us),
        ("old-boot", gossip.dropped_old_boot),
        ("own", gossip.dropped_own),
        ("removed", gossip.dropped_removed),
        ("replay", gossip.dropped_replay),
        ("too-long", gossip.dropped_too_long),
        ("unknown-sender", gossip.dropped_unknown_sender),
        ("unsealed", gossip.dropped_unsealed),
        ("version", gossip.dropped_version),
    ]);
    let rpc = ["busy", "certificate", "key", "malformed", "no-tls", "removed", "undecodable"];
    let rpc = with_zeros(&rpc, app.rpc_rejections.counts());
    let http = with_zeros(&["certificate", "no-tls"], app.http_rejections.counts());
    let series = [("gossip", gossip), ("rpc", rpc), ("http", http)]
        .into_iter()
        .flat_map(|(port, counts)| counts.into_iter().map(move |(reason, n)| ([port, reason], n)));
    out.counter("kapacitor_refused_total", "Packets and connections rejected at a port.")
        .series(["port", "reason"], series);
    let logins = ["busy", "none", "password", "permission", "token"];
    out.counter(
        "kapacitor_logins_refused_total",
        "API requests that failed authentication or authorisation.",
    )
    .by("reason", with_zeros(&logins, app.auth.refusals.counts()));
}

fn with_zeros<'a>(keys: &[&'a str], counts: BTreeMap<&'a str, u64>) -> BTreeMap<&'a str, u64> {
    keys.iter().map(|key| (*key, 0)).chain(counts).collect()
}

/// Limits that have no separate metric. `docs/limits.md` explains each label.
fn limits(out: &mut Families, app: &App, counters: &Counters) {
    let gossip = &counters.gossip;
    let load = app.member.load();
    let reached = [
        ("bodies", app.bodies.refused()),
        ("broadcasts", gossip.dropped_broadcast),
        ("connections", app.closed_connections.evicted.load(Relaxed)),
        ("event-states", counters.unremembered),
        ("headers", app.closed_connections.headers.load(Relaxed)),
        ("history", app.services.history.lost()),
        ("large-events", counters.events.cut),
        ("loopback-points", app.ingest.loopback_quota.lost()),
        ("notices", gossip.dropped_notices),
        ("ok-states", counters.forgotten),
        ("packets-received", load.packets_dropped.load(Relaxed)),
        ("packets-sent", load.packets_unsent.load(Relaxed)),
        ("records", app.tasks.store().journal().refused()),
        ("responses", app.unread.refused()),
        ("roster-entries", gossip.dropped_entries),
        ("silent-clients", app.closed_connections.timed_out.load(Relaxed)),
        ("summary-rows", counters.events.omitted),
        ("waiting-events", counters.dedup.overflowed),
    ];
    out.counter(
        "kapacitor_limits_reached_total",
        "Items dropped, truncated or rejected because of a limit.",
    )
    .by("what", reached);
}
