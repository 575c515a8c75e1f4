//! `GET /metrics` for Prometheus. Read when asked for; nothing is counted twice.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use alert::HandlerName;
use axum::extract::{Extension, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use engine::NodeStats;
use model::Str;

use super::answer::text;
use super::families::Families;
use super::limits;
use super::vars::memory;
use crate::app::App;
use crate::clock;
use crate::influxdb::write::Status;
use crate::problems::Problems;
use crate::subscribe::Health;
use crate::tasks::TaskSnapshot;
use crate::udp::Counts;

/// What a member holds of alerts.
const HELD: [(&str, &str); 4] = [
    ("kapacitor_alert_pending", "Events that this member holds and that are not done."),
    (
        "kapacitor_alert_done",
        "Alert ids, for each handler, of which this member knows up to which event they are done.",
    ),
    ("kapacitor_alert_states", "Event ids whose last state is known."),
    ("kapacitor_alert_handlers", "Topic handlers of the cluster."),
];

/// A counter of each UDP socket.
type OfSocket = (&'static str, &'static str, fn(&Counts) -> &AtomicU64);

/// What came in over UDP.
const UDP: [OfSocket; 3] = [
    ("kapacitor_udp_packets_total", "Packets of points received over UDP.", |c| &c.packets),
    (
        "kapacitor_udp_packets_refused_total",
        "Packets that held a line that is no point; nothing of them was taken.",
        |c| &c.refused,
    ),
    (
        "kapacitor_udp_packets_dropped_total",
        "Packets that found the queue of their socket full.",
        |c| &c.dropped,
    ),
];

/// All families.
pub(crate) async fn metrics(
    State(app): State<Arc<App>>,
    Extension(problems): Extension<Arc<Problems>>,
) -> Response {
    let mut families = Families::default();
    process(&mut families, &app, &problems);
    ingest(&mut families, &app);
    packets(&mut families, &app);
    tasks(&mut families, &app).await;
    subscriptions(&mut families, &app);
    writes(&mut families, &app);
    answers(&mut families, &app);
    logins(&mut families, &app);
    let looked = async {
        deliveries(&mut families, &app).await?;
        cluster(&mut families, &app).await
    };
    if looked.await.is_err() {
        return (StatusCode::SERVICE_UNAVAILABLE, "this member is going down\n").into_response();
    }
    text("text/plain; version=0.0.4; charset=utf-8", families.encode())
}

fn process(families: &mut Families, app: &App, problems: &Problems) {
    families.gauges(
        "kapacitor_build_info",
        "Version of this member; always 1.",
        ["version"],
        [([crate::VERSION], 1)],
    );
    families.gauge("kapacitor_resident_memory_bytes", "Resident memory of the process.", memory());
    families.gauge(
        "kapacitor_uptime_seconds",
        "Seconds since the process started.",
        clock::elapsed().as_secs_f64(),
    );
    families.gauge(
        "kapacitor_disk_failing",
        "1 while the disk does not take writes.",
        u8::from(app.disk_trouble().is_some()),
    );
    families.gauge(
        "kapacitor_load_errors",
        "Files of the load directory that were not taken.",
        app.loader.count(),
    );
    families.gauges(
        "kapacitor_problems",
        "Problems of this member, by kind.",
        ["kind"],
        problems.counts().into_iter().map(|(kind, n)| ([kind], n)),
    );
    families.counter(
        "kapacitor_log_lines_lost_total",
        "Log lines that could not be written.",
        app.log.lost(),
    );
}

fn ingest(families: &mut Families, app: &App) {
    let series = app.ingest.received().into_iter();
    families.counters(
        "kapacitor_points_received_total",
        "Points taken in by write requests.",
        ["database", "measurement", "retention_policy"],
        series.map(|((database, policy, measurement), n)| ([database, measurement, policy], n)),
    );
    families.counters(
        "kapacitor_points_missed_total",
        "Points of writes for all members that another member did not take.",
        ["member"],
        app.forwarder.missed().into_iter().map(|(member, n)| ([member.to_string()], n)),
    );
}

fn packets(families: &mut Families, app: &App) {
    let all = app.packets.counts();
    for (name, help, of) in UDP {
        let value = |counts: &Counts| of(counts).load(Ordering::Relaxed);
        let series = all.iter().map(|(address, counts)| ([address.to_string()], value(counts)));
        families.counters(name, help, ["address"], series);
    }
}

async fn tasks(families: &mut Families, app: &App) {
    let (executing, all) = app.tasks.counts();
    families.gauges(
        "kapacitor_tasks",
        "Tasks by whether they run.",
        ["executing"],
        [(["true"], executing), (["false"], all - executing)],
    );
    let ids = app.tasks.runner.running();
    let tasks = app.tasks.runner.look_at(&ids, TaskSnapshot::of).await;
    tokio::task::block_in_place(|| running(families, &tasks));
}

/// What each running task tells.
fn running(families: &mut Families, tasks: &BTreeMap<Str, TaskSnapshot>) {
    let of_tasks =
        |value: fn(&TaskSnapshot) -> u64| tasks.iter().map(move |(id, task)| ([id], value(task)));
    families.counters(
        "kapacitor_task_points_dropped_total",
        "Points dropped because the task's queue was full.",
        ["task"],
        of_tasks(|task| task.dropped),
    );
    families.gauges(
        "kapacitor_task_queue_bytes",
        "Bytes of points that wait for the task.",
        ["task"],
        of_tasks(|task| task.waiting as u64),
    );
    families.gauges(
        "kapacitor_task_warming_up",
        "1 until the task's windows have filled since it started.",
        ["task"],
        of_tasks(|task| task.warming_up.into()),
    );
    let of_nodes = |value: fn(&NodeStats) -> u64| {
        tasks.iter().flat_map(move |(id, task)| {
            task.stats.nodes.iter().map(move |node| ([&node.name, id], value(node)))
        })
    };
    families.counters(
        "kapacitor_node_collected_total",
        "Messages a node took.",
        ["node", "task"],
        of_nodes(|node| node.collected),
    );
    families.counters(
        "kapacitor_node_errors_total",
        "Errors of a node.",
        ["node", "task"],
        of_nodes(|node| node.errors),
    );
    families.gauges(
        "kapacitor_node_groups",
        "Groups a node keeps state of.",
        ["node", "task"],
        of_nodes(|node| node.working_cardinality),
    );
}

fn subscriptions(families: &mut Families, app: &App) {
    let all = app.subscriptions.health();
    let series = |value: fn(&Health) -> u64| all.iter().map(move |(name, h)| ([name], value(h)));
    families.gauges(
        "kapacitor_influxdb_up",
        "1 when the last pass over the InfluxDB went well.",
        ["influxdb"],
        series(|health| (health.trouble.is_none() && health.passes > 0).into()),
    );
    families.gauges(
        "kapacitor_subscriptions",
        "Subscriptions of this member.",
        ["influxdb"],
        series(|health| health.linked as u64),
    );
    families.counters(
        "kapacitor_subscription_passes_failed_total",
        "Passes over the InfluxDB that failed.",
        ["influxdb"],
        series(|health| health.failures),
    );
}

/// What `influxDBOut` nodes write.
fn writes(families: &mut Families, app: &App) {
    let all = app.writer.status();
    let series = |value: fn(&Status) -> u64| {
        all.iter().map(move |(of, status)| ([&of.name, &of.influxdb], value(status)))
    };
    families.gauges(
        "kapacitor_influxdb_waiting_bytes",
        "Bytes of points that wait to be written.",
        ["database", "influxdb"],
        series(|status| status.waiting as u64),
    );
    families.counters(
        "kapacitor_influxdb_points_written_total",
        "Points that InfluxDB has taken.",
        ["database", "influxdb"],
        series(|status| status.written),
    );
    families.counters(
        "kapacitor_influxdb_points_lost_total",
        "Points that InfluxDB refused, or that had to go because too many waited.",
        ["database", "influxdb"],
        series(|status| status.lost),
    );
}

fn answers(families: &mut Families, app: &App) {
    families.counters(
        "kapacitor_http_responses_total",
        "Answers of the HTTP API, by status.",
        ["code"],
        app.responses.counts().into_iter().map(|(code, n)| ([code.to_string()], n)),
    );
}

fn logins(families: &mut Families, app: &App) {
    families.counters(
        "kapacitor_logins_refused_total",
        "Requests to the HTTP API that were refused for their login, by reason.",
        ["reason"],
        app.auth.refusals().into_iter().map(|(reason, n)| ([reason], n)),
    );
}

/// What became of the events of each handler.
async fn deliveries(families: &mut Families, app: &App) -> Result<(), crate::member_handle::Gone> {
    let look = |m: &member::Member| {
        let all = m.deliveries().map(|(name, counters)| (name.clone(), counters));
        all.collect::<Vec<_>>()
    };
    let all = app.member.look(look).await?;
    let ended = all.iter().flat_map(|(HandlerName { topic, handler }, counters)| {
        [
            ("delivered", counters.delivered),
            ("refused", counters.refused),
            ("given-up", counters.given_up),
            ("cancelled", counters.cancelled),
        ]
        .map(|(outcome, n)| ([&**handler, outcome, &**topic], n))
    });
    families.counters(
        "kapacitor_alert_deliveries_total",
        "Deliveries of this member that ended, by how.",
        ["handler", "outcome", "topic"],
        ended,
    );
    let series = |value: fn(&alert::DeliveryCounters) -> u64| {
        all.iter().map(move |(name, counters)| ([&name.handler, &name.topic], value(counters)))
    };
    families.counters(
        "kapacitor_alert_delivery_retries_total",
        "Attempts of this member after a failed one.",
        ["handler", "topic"],
        series(|counters| counters.retries),
    );
    families.gauges(
        "kapacitor_alert_deliveries_pending",
        "Events that this member has yet to deliver.",
        ["handler", "topic"],
        series(|counters| counters.pending as u64),
    );
    families.counter(
        "kapacitor_alert_deliveries_set_aside_total",
        "Deliveries that this member does not try, because it crashed with them twice.",
        app.services.crashes.set_aside(),
    );
    Ok(())
}

async fn cluster(families: &mut Families, app: &App) -> Result<(), crate::member_handle::Gone> {
    let look = |m: &member::Member| {
        let held = [m.pending_count(), m.done_count(), m.state_count(), m.handler_count()];
        (m.cluster_view(), m.counters(), held)
    };
    let (view, counters, held) = app.member.look(look).await?;
    let mut by_status = BTreeMap::from(["alive", "failed", "leaving", "left"].map(|s| (s, 0)));
    for member in &view.members {
        *by_status.entry(member.status.as_str()).or_default() += 1;
    }
    families.gauges(
        "kapacitor_cluster_members",
        "Members as this one sees them, by status.",
        ["status"],
        by_status.into_iter().map(|(status, n)| ([status], n)),
    );
    families.gauge(
        "kapacitor_member_ready",
        "1 when this member takes its full part.",
        u8::from(view.ready),
    );
    families.counters(
        "kapacitor_refused_total",
        "What was refused at a port before it was a request, by port and reason.",
        ["port", "reason"],
        refused(app, &counters),
    );
    let apart =
        view.members.iter().filter(|member| member.sync.as_ref().is_some_and(|sync| !sync.equal));
    families.gauge(
        "kapacitor_cluster_members_differing",
        "Members that differ in handlers, states or finished events and could not sync since.",
        apart.count(),
    );
    let alive = view.members.iter().filter(|member| member.status.is_active());
    let ages = alive.filter_map(|member| Some(member.sync.as_ref()?.ago.as_secs_f64()));
    families.gauge(
        "kapacitor_cluster_sync_age_seconds",
        "Seconds since the last full sync with the member that has waited for one longest.",
        ages.fold(0.0, f64::max),
    );
    families.gauge(
        "kapacitor_handler_conflicts",
        "Handlers of which a concurrent edit was lost and nobody has edited them since.",
        view.conflicts.len(),
    );
    families.counters(
        "kapacitor_dedup_decisions_total",
        "What became of events that did not simply go to the first in line, by what.",
        ["what"],
        detours(&counters),
    );
    families.counters(
        "kapacitor_limits_reached_total",
        "What was dropped, cut or refused because a limit was reached.",
        ["what"],
        limits::reached(app, &counters).map(|(what, n)| ([what], n)),
    );
    for ((name, help), value) in HELD.iter().zip(held) {
        families.gauge(name, help, value);
    }
    let keys = app.keys.snapshot();
    families.gauge("kapacitor_cluster_keys", "Cluster keys in use.", keys.keys);
    families.counters(
        "kapacitor_rpc_messages_total",
        "What this member said to others about alert events, by message.",
        ["message"],
        counters.messages.iter().map(|(name, n)| ([name], *n)),
    );
    families.counter(
        "kapacitor_key_changes_total",
        "Changes of cluster keys or admin keys that were taken while running.",
        keys.changes,
    );
    families.counter(
        "kapacitor_key_changes_failed_total",
        "Changes of a key file that could not be taken; the keys stayed.",
        keys.failures,
    );
    families.counter(
        "kapacitor_alert_events_raised_total",
        "Events raised by tasks, publish and aggregate.",
        counters.events.raised,
    );
    families.counter(
        "kapacitor_alert_primary_handled_total",
        "Events this member handled as the first in line.",
        counters.dedup.primary_handled,
    );
    families.counter(
        "kapacitor_alert_secondary_handled_total",
        "Events this member handled after the first in line did not.",
        counters.dedup.secondary_handled,
    );
    families.counter(
        "kapacitor_alert_notifications_dropped_total",
        "Completion notices that came too late.",
        counters.dedup.notification_dropped,
    );
    families.counter(
        "kapacitor_alert_match_errors_total",
        "Events whose match failed with an error.",
        counters.events.match_errors,
    );
    families.counter(
        "kapacitor_alert_hops_exceeded_total",
        "Events that were not published to a topic: they had been there, or in too many others.",
        counters.events.too_many_hops,
    );
    families.counter(
        "kapacitor_rpc_calls_total",
        "Calls made to other members.",
        counters.calls_out,
    );
    families.counter(
        "kapacitor_rpc_calls_failed_total",
        "Calls without an answer.",
        counters.calls_failed,
    );
    families.counter(
        "kapacitor_rpc_calls_served_total",
        "Calls of other members answered.",
        counters.calls_in,
    );
    families.counter(
        "kapacitor_rpc_calls_refused_total",
        "Calls of other members refused.",
        counters.calls_refused,
    );
    families.counter(
        "kapacitor_rpc_messages_dropped_total",
        "Messages dropped because a peer's queue was full.",
        counters.messages_dropped,
    );
    let gossip = &counters.gossip;
    families.counter(
        "kapacitor_gossip_sent_bytes_total",
        "Bytes of packets sent.",
        gossip.bytes_out,
    );
    families.counter(
        "kapacitor_gossip_received_bytes_total",
        "Bytes of packets read.",
        gossip.bytes_in,
    );
    families.counter(
        "kapacitor_gossip_probes_failed_total",
        "Members that did not answer a probe, directly or through others.",
        gossip.probes_failed,
    );
    families.counter(
        "kapacitor_gossip_refutations_total",
        "Times that others held this member for dead and it said that it is not.",
        gossip.renewals,
    );
    families.counter(
        "kapacitor_gossip_syncs_failed_total",
        "Comparisons of rosters that were broken off.",
        gossip.syncs_failed,
    );
    families.counter("kapacitor_syncs_total", "Full syncs that ran to their end.", counters.syncs);
    families.counter(
        "kapacitor_syncs_failed_total",
        "Full syncs broken off.",
        counters.syncs_failed,
    );
    families.counter(
        "kapacitor_handler_conflicts_total",
        "Concurrent edits of handlers that came to light.",
        counters.conflicts,
    );
    Ok(())
}

/// What became of events that were not simply sent by the first in line.
fn detours(counters: &member::Counters) -> [([&'static str; 1], u64); 4] {
    [
        ("partial-dropped", counters.events.partial_dropped),
        ("handed-on", counters.dedup.handed_on),
        ("offered", counters.events.offered),
        ("suppressed", counters.dedup.suppressed),
    ]
    .map(|(what, n)| ([what], n))
}

/// Each reason once, those that did not happen as 0: an alert needs the series before the attack.
fn refused(app: &App, counters: &member::Counters) -> Vec<([&'static str; 2], u64)> {
    let gossip = &counters.gossip;
    let of_gossip = [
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
    ];
    let mut of_rpc = BTreeMap::from(
        ["busy", "certificate", "key", "malformed", "no-tls", "removed", "undecodable"]
            .map(|reason| (reason, 0)),
    );
    of_rpc.extend(app.refused.counts());
    let mut of_http = BTreeMap::from([("certificate", 0), ("no-tls", 0)]);
    of_http.extend(app.refused_http.counts());
    let gossip = of_gossip.into_iter().map(|(reason, n)| (["gossip", reason], n));
    let rpc = of_rpc.into_iter().map(|(reason, n)| (["rpc", reason], n));
    gossip.chain(rpc).chain(of_http.into_iter().map(|(reason, n)| (["http", reason], n))).collect()
}
