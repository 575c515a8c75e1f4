//! Problems with the members themselves: clones, those that are restored, away, not ready or too
//! old for some tasks, and too many on one node.

use std::collections::BTreeMap;

use gossip::Status;
use member::{DuplicateId, FormerPeers, RESET_CLONE, Readiness};

use super::kinds::{CONFIRM, UNCONFIRMED};
use super::observer::Observation;
use super::symptom::{Symptom, symptom};

pub(super) fn duplicate_id(seen: &Observation<'_>) -> Vec<Symptom> {
    let id = seen.app.member_id;
    let own = seen.member.members.iter().find(|member| member.id == id);
    let (Some(duplicate), Some(own)) = (&seen.member.duplicate_id, own) else { return Vec::new() };
    let name = &own.addresses.api;
    let text = match duplicate {
        DuplicateId::InCluster { other: Some(other) } => {
            format!("members {name} and {other} have the same ID, {id}, so alerts may arrive twice")
        }
        DuplicateId::InCluster { other: None } => {
            format!(
                "another process has the same ID as member {name} ({id}), so alerts may arrive \
                 twice"
            )
        }
        DuplicateId::Refused { seed } => format!(
            "member {name} cannot join, because the seed {seed} or another member of its cluster \
             has the same ID, {id}"
        ),
    };
    vec![symptom(format!("member ID {id}"), text, RESET_CLONE)]
}

pub(super) fn not_ready(seen: &Observation<'_>) -> Vec<Symptom> {
    let facts = &seen.member;
    if facts.duplicate_id.is_some() {
        return Vec::new();
    }
    if let Some(symptom) = emptied(seen) {
        return vec![symptom];
    }
    let has_peers = facts.members.len() > 1;
    let found = facts.members.iter().filter_map(|member| {
        let why = if member.id == seen.app.member_id {
            why_not_ready(facts.readiness, has_peers, facts.is_unconfirmed)?
        } else {
            (member.status == Status::Alive && !member.ready).then_some("it has not synced yet")?
        };
        let name = format!("member {}", member.addresses.api);
        let remedy = "run kapacitorctl doctor, which checks the ports between members";
        Some(symptom(&name, format!("{name} is not ready: {why}"), remedy))
    });
    found.collect()
}

/// Reports this member if its former peers are looking for it. One that has seeds or has started
/// from a backup is expected to join.
fn emptied(seen: &Observation<'_>) -> Option<Symptom> {
    let facts = &seen.member;
    let former_peers = facts.former_peers.filter(|_| facts.readiness != Readiness::Joining)?;
    let own = facts.members.iter().find(|member| member.id == seen.app.member_id)?;
    let name = format!("member {}", own.addresses.api);
    let text = format!(
        "{name} isn't in the cluster that keeps calling it, probably because it has lost its data \
         directory"
    );
    let remedy = if former_peers == FormerPeers::Calling || seen.app.credentials.are_configured() {
        format!("on a member of that cluster, run: kapacitorctl member add {}", own.addresses.rpc)
    } else {
        "run `kapacitorctl member invite` here, then run the printed `kapacitorctl member add` \
         command on a member of that cluster"
            .to_owned()
    };
    Some(Symptom { is_final: true, ..symptom(name, text, &remedy) })
}

fn why_not_ready(
    readiness: Readiness,
    has_peers: bool,
    is_unconfirmed: bool,
) -> Option<&'static str> {
    match readiness {
        Readiness::Ready | Readiness::Leaving => None,
        Readiness::Joining if is_unconfirmed => None,
        // The members that it was waiting for have been removed.
        Readiness::Unsynced if !has_peers => None,
        Readiness::Unsynced => Some("it has not synced with any other member"),
        Readiness::Joining => Some("none of its [cluster] seeds has added it yet"),
        Readiness::Syncing => Some("it is waiting for its first sync with another member"),
    }
}

pub(super) fn older(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "upgrade that member or remove it; until then, it may use the default thresholds";
    let found = seen.audit.unsupported.iter().map(|(member, tasks)| {
        let name = format!("member {member}");
        let text = format!(
            "{name} runs an older release, which lacks features that these tasks use: {}",
            tasks.join(", ")
        );
        symptom(name, text, remedy)
    });
    found.collect()
}

/// Members on the same node still reach each other when it loses its network, so they don't notice
/// that they are isolated.
pub(super) fn shared_node(seen: &Observation<'_>) -> Vec<Symptom> {
    let members = seen.member.members.iter();
    let nodes: Vec<&str> = members.map(|member| &*member.location.node).collect();
    let Some((node, count)) = node_with_majority(&nodes) else { return Vec::new() };
    let text = format!(
        "{count} of {} members run on node {node}: if that node loses connectivity, they may \
         report healthy hosts as down",
        nodes.len()
    );
    let remedy = "if there is a node for each member and their volumes can move between nodes, set \
        spec.antiAffinity to Required; otherwise add nodes, replace a member whose volume is \
        local, or run only as many members as there are nodes";
    vec![symptom(format!("node {node}"), text, remedy)]
}

/// The node that has most of the members but not all, and their number. `nodes` has the node of
/// each member, which is empty if it's unknown.
fn node_with_majority<'a>(nodes: &[&'a str]) -> Option<(&'a str, usize)> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for node in nodes.iter().filter(|node| !node.is_empty()) {
        *counts.entry(node).or_default() += 1;
    }
    let has_several_nodes = counts.len() > 1;
    counts.into_iter().find(|(_, count)| has_several_nodes && 2 * count > nodes.len())
}

pub(super) fn restored(seen: &Observation<'_>) -> Vec<Symptom> {
    Vec::from_iter(seen.member.is_unconfirmed.then(|| symptom("backup", UNCONFIRMED, CONFIRM)))
}

pub(super) fn away(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "start the member or check the network; if it's permanently gone, run \
        kapacitorctl member remove";
    let away = seen.member.members.iter().filter(|member| !member.status.is_active());
    let away = away.filter(|member| member.id != seen.app.member_id);
    let names = away.map(|member| format!("member {}", member.addresses.api));
    names.map(|name| symptom(&name, format!("{name} is not responding"), remedy)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_member_needs_no_sync() {
        for (readiness, has_peers, is_problem) in [
            (Readiness::Unsynced, true, true),
            (Readiness::Unsynced, false, false),
            (Readiness::Joining, false, true),
            (Readiness::Ready, true, false),
        ] {
            let why = why_not_ready(readiness, has_peers, false);
            assert_eq!(why.is_some(), is_problem, "{readiness:?}, peers: {has_peers}");
        }
    }

    #[test]
    fn a_node_is_reported_if_it_is_one_of_several_and_has_most_members() {
        for (nodes, expect) in [
            ("a,b,b", Some(("b", 2))),
            ("a,a,a,b,c", Some(("a", 3))),
            ("a,b,c", None),
            ("a,b", None),
            ("a,a,b,b", None),
            ("a,a,a", None),
            ("a,a,", None),
            (",,a", None),
        ] {
            let nodes: Vec<&str> = nodes.split(',').collect();
            assert_eq!(node_with_majority(&nodes), expect, "{nodes:?}");
        }
    }
}
