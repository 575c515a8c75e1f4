//! `doctor`, for both tools: shows the problems that the members report, runs the health check on
//! each member, and compares the results.

use std::collections::BTreeMap;

use client::cluster::{Cluster, Member, MemberCheck, PortCheck, Status};
use client::problem::{Idle, Problem, ProblemList};
use jiff::{SignedDuration, Timestamp};
use serde::Serialize;
use serde_json::json;

use super::cluster_status::address_of;
use crate::command::{Call, Command, CommandResult, FORMAT, Failure};
use crate::terminal;

/// The largest acceptable difference between clocks. It is far below `delay-per-member`.
const MAX_SKEW: SignedDuration = SignedDuration::from_secs(1);

const OPEN_UDP: &str = "open the gossip port for UDP between the two members, in both directions";
const OPEN_GOSSIP: &str = "start the member, or open the gossip port (9090, TCP and UDP)";
const OPEN_RPC: &str = "start the member, or open the RPC port (9091, TCP)";
const OPEN_API: &str = "start the member, or open the API port (9092, TCP) and check its address";
const FIX_NAME: &str = "give that member a `hostname` or `advertise-address` that every member \
                        can resolve";
const SAME_KEYS: &str = "use the same [cluster] keys and keys-file on all members";
const INVITE: &str = "if the member has lost its data directory, run `kapacitorctl member invite` \
                      on it, then run the printed `kapacitorctl member add` command on another \
                      member; otherwise use the same [cluster] keys and keys-file on all members";

pub(crate) const COMMAND: Command = Command {
    name: "doctor",
    arguments: "",
    about: "Finds problems in the cluster and explains how to fix them.\n\
            Shows the problems that members report, such as a receiver rejecting alerts, and \
            checks\n\
            hostnames, ports, clocks and keys. Exits with code 1 if it finds a problem.",
    flags: &[FORMAT],
    run: |call| Box::pin(run(call)),
};

/// One member's health check.
struct Checked {
    check: MemberCheck,
    /// The member's clock minus ours. The member reads its clock at the end of its check, so ours
    /// is read when the response arrives.
    skew: Option<SignedDuration>,
    /// The duration of the request, which is the margin of error of `skew`.
    took: SignedDuration,
}

#[derive(Debug, Serialize)]
struct Finding {
    text: String,
    remedy: String,
}

impl Finding {
    fn new(text: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { text: text.into(), remedy: remedy.into() }
    }
}

async fn run(call: Call) -> CommandResult {
    let client = call.client()?;
    let cluster = client.cluster().await?;
    let ProblemList { mut problems, idle } = client.problem_list().await?;
    let are_clocks_reported = problems.iter().any(|problem| problem.kind == "clock");

    let mut checked = Vec::new();
    let mut unchecked = Vec::new();
    for member in &cluster.members {
        terminal::progress(&format!("checking {}", member.api_address));
        let start = Timestamp::now();
        match client.check(member.id).await {
            Ok(check) => {
                let end = Timestamp::now();
                let skew = check.time.parse().ok().map(|time: Timestamp| time.duration_since(end));
                checked.push(Checked { check, skew, took: end.duration_since(start) });
            }
            Err(error) => unchecked.push((member, error)),
        }
    }

    let mut findings = Vec::new();
    for (member, error) in unchecked {
        let finding = replaced(member, &checked)
            .or_else(|| is_silent(member, &checked).then(|| not_responding(member, &error)));
        if let Some(finding) = finding {
            // One finding replaces all symptoms.
            let subject = format!("member {}", member.api_address);
            problems.retain(|problem| problem.kind != "member-away" || problem.subject != subject);
            for Checked { check, .. } in &mut checked {
                check.ports.retain(|port| port.member != member.id);
            }
            findings.push(finding);
        } else {
            findings.push(not_checked(member, &error));
        }
    }

    findings.extend(problems.into_iter().map(reported));
    findings.extend(ports(&cluster, &checked));
    if !are_clocks_reported {
        findings.extend(clocks(&cluster, &checked));
    }
    let pairs = || checked.windows(2).map(|pair| (&pair[0].check, &pair[1].check));
    if pairs().any(|(a, b)| a.key_names != b.key_names) {
        findings.push(Finding::new("members have different cluster keys", SAME_KEYS));
    }
    if pairs().any(|(a, b)| a.share_definitions != b.share_definitions) {
        let remedy = "set [cluster] share-definitions to the same value on all members";
        findings.push(Finding::new("some members share their tasks, and others do not", remedy));
    }

    let responded = checked.len();
    let members = cluster.members.len();
    let data =
        json!({"members": members, "responded": responded, "findings": findings, "idle": idle});
    let output = call.show(&data, || {
        let list = findings
            .iter()
            .map(|finding| format!("\n✗ {}\n  → {}\n", finding.text, finding.remedy));
        let list = match &idle {
            _ if !findings.is_empty() => list.collect(),
            Some(Idle { text, remedy }) => format!("\n! {text}\n  → {remedy}\n"),
            None => "no problems found\n".to_owned(),
        };
        let scope = "known problems, hostnames, ports, clocks, keys";
        format!("{responded} of {members} members responded; checked: {scope}\n{list}")
    });
    if findings.is_empty() { Ok(output) } else { Err(Failure::TestsFailed(output)) }
}

fn reported(Problem { text, remedy, since, members, .. }: Problem) -> Finding {
    Finding::new(format!("{text} (on {}, since {since})", members.join(", ")), remedy)
}

/// The finding for a member that has restarted with an empty data directory.
fn replaced(member: &Member, checked: &[Checked]) -> Option<Finding> {
    let mut all = checked.iter().flat_map(|checked| &checked.check.ports);
    let PortCheck { address, .. } =
        all.find(|port| port.member == member.id && port.problem.as_deref() == Some("replaced"))?;
    Some(Finding::new(
        format!(
            "member {} has restarted with a new ID and without its data, so it's no longer in the \
             cluster",
            member.api_address
        ),
        format!("add it again: kapacitorctl member add {address}"),
    ))
}

/// True if others have probed this member, and none got an answer. The gossip port does not count:
/// its probe only connects, which also succeeds while the process hangs.
fn is_silent(member: &Member, checked: &[Checked]) -> bool {
    let all = checked.iter().flat_map(|checked| &checked.check.ports);
    let probes: Vec<_> =
        all.filter(|port| port.member == member.id && port.service != "gossip").collect();
    !probes.is_empty() && probes.iter().all(|port| port.problem.is_some() && !is_wrong_key(port))
}

fn not_responding(member: &Member, error: &client::Error) -> Finding {
    let Member { id, api_address, status, since, .. } = member;
    Finding::new(
        format!(
            "member {api_address} ({status} since {since}) is not responding to any other member: \
             {error}"
        ),
        format!(
            "start the member, or check its hostname and ports (9090 to 9092); to remove it \
             permanently, run: kapacitorctl member remove {id}"
        ),
    )
}

fn not_checked(Member { id, api_address, status, .. }: &Member, error: &client::Error) -> Finding {
    let remedy = match status {
        Status::Failed | Status::Left => &format!(
            "if the member is running, see the findings about its ports; to remove it \
             permanently, run: kapacitorctl member remove {id}"
        ),
        Status::Alive | Status::Leaving => {
            "see the findings about the member's ports, and check its log"
        }
    };
    Finding::new(format!("member {api_address} ({status}) cannot be checked: {error}"), remedy)
}

/// Findings about connections between members. If several members report the same error, it is one
/// finding.
fn ports(cluster: &Cluster, checked: &[Checked]) -> Vec<Finding> {
    let checks = checked.iter().map(|checked| &checked.check);
    let all = checks.flat_map(|check| check.ports.iter().map(|port| (check.member_id, port)));
    // A member with the wrong key is ignored by gossip, too. That is not a problem with UDP.
    let is_locked_out = |from, to| {
        all.clone().any(|(id, port)| (id, port.member) == (from, to) && is_wrong_key(port))
    };
    let has_generated_key = checked.iter().any(|checked| checked.check.generated_key);
    let mut found_by: BTreeMap<(String, &str), Vec<String>> = BTreeMap::new();
    for (from, port) in all.clone() {
        let PortCheck { member, address, service, status, .. } = port;
        let error = port.error.as_deref().unwrap_or_default();
        let name = address_of(cluster, *member);
        let cannot =
            |verb| format!("cannot {verb} {address} ({service} of member {name}): {error}");
        let finding = match (port.problem.as_deref(), service.as_str()) {
            (None, "rpc") if *status == Status::Failed && !is_locked_out(*member, from) => (
                format!("can reach the RPC port of member {name}, but gossip marks it as failed"),
                OPEN_UDP,
            ),
            (None, _) => continue,
            (Some("name"), _) => (cannot("resolve"), FIX_NAME),
            (Some("udp"), _) => (cannot("receive UDP from"), OPEN_UDP),
            _ if is_wrong_key(port) && has_generated_key => (cannot("reach"), INVITE),
            _ if is_wrong_key(port) => (cannot("reach"), SAME_KEYS),
            (_, "gossip") => (cannot("reach"), OPEN_GOSSIP),
            (_, "rpc") => (cannot("reach"), OPEN_RPC),
            _ => (cannot("reach"), OPEN_API),
        };
        found_by.entry(finding).or_default().push(address_of(cluster, from));
    }
    let all = found_by.into_iter();
    all.map(|((text, remedy), by)| Finding::new(format!("{} {text}", by.join(", ")), remedy))
        .collect()
}

fn is_wrong_key(port: &PortCheck) -> bool {
    port.problem.as_deref() == Some("key")
}

/// Compares each clock with the one that is furthest behind.
fn clocks(cluster: &Cluster, checked: &[Checked]) -> Vec<Finding> {
    let known = checked
        .iter()
        .filter_map(|checked| Some((checked.skew?, checked.took, checked.check.member_id)));
    let Some((base, base_error, slowest)) = known.clone().min() else { return Vec::new() };
    let remedy = "synchronise the clocks with NTP: tasks that use now(), deadman or barrier need \
                  accurate time";
    let ahead = known.filter(|(skew, error, _)| *skew - base > MAX_SKEW + *error + base_error);
    let finding = |(skew, _, id): (SignedDuration, _, _)| {
        let [fast, slow] = [id, slowest].map(|id| address_of(cluster, id));
        let seconds = (skew - base).as_secs_f64();
        Finding::new(
            format!("the clock on {fast} is {seconds:.1}s ahead of the clock on {slow}"),
            remedy,
        )
    };
    ahead.map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ctl::tests::cluster;

    #[test]
    fn a_clock_is_reported_if_it_is_off_by_more_than_the_requests_took() {
        let cluster = cluster(["a", "b"]);
        for (clocks_ms, expect) in [
            ([(0, 10), (1_020, 10)], None),
            (
                [(0, 10), (1_100, 10)],
                Some("the clock on b:9092 is 1.1s ahead of the clock on a:9092"),
            ),
            (
                [(60_000, 10), (0, 10)],
                Some("the clock on a:9092 is 60.0s ahead of the clock on b:9092"),
            ),
            ([(-1_700, 400), (0, 400)], None),
        ] {
            let checked = cluster.members.iter().zip(clocks_ms).map(|(member, (ahead, took))| {
                let check = format!(r#"{{"member-id":"{}","time":"","keys":0}}"#, member.id);
                let check = serde_json::from_str(&check).expect("a check");
                let [skew, took] = [ahead, took].map(SignedDuration::from_millis);
                Checked { check, skew: Some(skew), took }
            });
            let found = clocks(&cluster, &checked.collect::<Vec<_>>());
            assert_eq!(found.first().map(|finding| &*finding.text), expect);
        }
    }

    #[test]
    fn the_same_error_from_several_members_is_one_finding() {
        let cluster = cluster(["a", "b"]);
        let [one, other] = [&cluster.members[0], &cluster.members[1]];
        for (problem, then) in [("key", "[cluster] keys"), ("port", "start the member")] {
            let checked = [one, other].map(|member| {
                let check = serde_json::json!({"member-id": member.id, "time": "", "keys": 0, "ports": [{
                    "member": other.id, "status": "failed", "service": "rpc", "address": "c:1",
                    "problem": problem, "error": "any text",
                }]});
                let check = serde_json::from_value(check).expect("a check");
                Checked { check, skew: None, took: SignedDuration::ZERO }
            });
            let found = ports(&cluster, &checked);
            let [finding] = &found[..] else { panic!("{found:?}") };
            assert!(finding.text.starts_with("a:9092, b:9092 cannot reach c:1"), "{finding:?}");
            assert!(finding.remedy.contains(then), "{finding:?}");
        }
    }
}
