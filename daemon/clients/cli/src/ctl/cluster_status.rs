//! `kapacitorctl cluster status`

use client::MemberId;
use client::cluster::{
    Cluster, Conflict, Member, Replication, TaskInstance, TaskPlacement, TopicOwners,
};
use jiff::tz::TimeZone;

use crate::command::{Call, Command, CommandResult, FORMAT};
use crate::dates;
use crate::table::{self, Column, left};

pub(crate) const COMMAND: Command = Command {
    name: "cluster status",
    arguments: "",
    about: "Shows the state of the members, topics and tasks.",
    flags: &[FORMAT],
    run: |call| Box::pin(run(call)),
};

/// Maximum number of topics and of tasks in the text output. `-o json` shows all that the member
/// sends.
const MAX_ROWS: usize = 50;

const MEMBERS: [Column; 8] = [
    left("Member ID", 38),
    left("API Address", 12),
    left("Status", 8),
    left("Since", 7),
    left("Ready", 8),
    left("Version", 8),
    left("Boot", 14),
    left("Last Sync", 10),
];

async fn run(call: Call) -> CommandResult {
    let cluster = call.client()?.cluster().await?;
    Ok(call.show(&cluster, || render(&cluster)))
}

pub(super) fn render(cluster: &Cluster) -> String {
    let Replication { specs, states, done, pending, syncs, syncs_failed, conflicts } =
        cluster.replication;
    let mut text = super::member::heading(cluster);
    text.extend([
        format!("Version: {}\nReady: {}\n", cluster.version, yes_or_no(cluster.ready)),
        format!("Replicated: {specs} definitions, {states} event states, {done} delivered, "),
        format!("{pending} pending; {syncs} syncs, {syncs_failed} failed; {conflicts} conflicts\n"),
    ]);
    text.extend(cluster.conflicts.iter().map(|conflict| conflict_line(cluster, conflict)));
    text += &table::render(MEMBERS, cluster.members.iter().map(member_row));

    let topics = cluster.topics.iter().map(|TopicOwners { topic, owners, pending }| {
        let owners: Vec<String> = owners.iter().map(|id| address_of(cluster, *id)).collect();
        [topic.clone(), pending.to_string(), owners.join(" ")]
    });
    let columns = [left("Topic", 20), left("Pending", 8), left("Owners", 0)];
    text += &short_table(columns, topics, cluster.topics_total);

    let instance = |TaskInstance { member, warm }: &TaskInstance| {
        address_of(cluster, *member) + if *warm { "" } else { " (warming up)" }
    };
    let tasks = cluster.tasks.iter().map(|TaskPlacement { id, runs }| {
        [id.clone(), runs.iter().map(instance).collect::<Vec<_>>().join(", ")]
    });
    text + &short_table([left("Task", 20), left("Runs On", 0)], tasks, cluster.tasks_total)
}

/// The first rows of a table with `total` rows, and the number of those left out.
fn short_table<const N: usize>(
    columns: [Column; N],
    rows: impl ExactSizeIterator<Item = [String; N]>,
    total: usize,
) -> String {
    let shown = rows.len().min(MAX_ROWS);
    let more =
        if total > shown { format!("… and {} more\n", total - shown) } else { String::new() };
    let table = table::render(columns, rows.take(shown));
    if shown == 0 { String::new() } else { format!("\n{table}{more}") }
}

fn conflict_line(cluster: &Cluster, conflict: &Conflict) -> String {
    let Conflict { kind, topic, .. } = conflict;
    let what = match &conflict.id {
        Some(id) if topic.is_empty() => format!("{kind} {id}"),
        Some(id) => format!("{kind} {id} of topic {topic}"),
        None => format!("deletion of topic {topic}"),
    };
    let winner = address_of(cluster, conflict.winner);
    let loser = address_of(cluster, conflict.loser);
    format!("Conflict: {what}: the edit on {winner} overrode the edit on {loser}\n")
}

/// The API address of a member, by which people know it. Falls back to the id.
pub(super) fn address_of(cluster: &Cluster, id: MemberId) -> String {
    let found = cluster.members.iter().find(|member| member.id == id);
    found.map_or_else(|| id.to_string(), |member| member.api_address.clone())
}

fn member_row(member: &Member) -> [String; 8] {
    let time = |text: &str| dates::reformat(text, "%Y-%m-%dT%H:%M:%SZ", &TimeZone::UTC);
    let or_dash = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
    let differs = if member.digest_equal == Some(false) { " (out of sync)" } else { "" };
    [
        member.id.to_string(),
        member.api_address.clone(),
        member.status.to_string(),
        time(&member.since),
        or_dash(member.ready.map(yes_or_no)),
        or_dash(member.version.clone()),
        or_dash(member.boot.map(|boot| boot.to_string())),
        or_dash(member.last_sync.as_ref().map(|at| time(at) + differs)),
    ]
}

fn yes_or_no(value: bool) -> String {
    if value { "yes" } else { "no" }.to_owned()
}
