//! Makes members a cluster, and waits until it has settled.

use std::time::Duration;

use serde_json::Value as Json;

use crate::member::Member;
use crate::receiver::{Alert, Receiver};
use crate::wait::until;

/// Time for a member to raise the alerts of a write.
const RAISED: Duration = Duration::from_secs(1);

/// A cluster of `n` running members, added one by one to the first.
pub fn cluster(n: usize) -> Vec<Member> {
    cluster_of(n, |_| ())
}

/// A cluster of `n` running members, configured by `prepare`.
pub fn cluster_of(n: usize, prepare: impl Fn(&mut Member)) -> Vec<Member> {
    let start = |_| {
        let mut member = Member::prepare();
        prepare(&mut member);
        member.run();
        member
    };
    let members: Vec<Member> = (0..n).map(start).collect();
    form(&members);
    members
}

/// Prepares `n` members for [`join`].
pub fn prepare(n: usize) -> Vec<Member> {
    (0..n).map(|_| Member::prepare()).collect()
}

/// Starts prepared members, all at once, and makes them a cluster.
pub fn join(members: &mut [Member]) {
    members.iter_mut().for_each(Member::spawn);
    members.iter_mut().for_each(Member::wait_until_it_serves);
    form(members);
}

/// Adds running members to the first one, and waits until all are ready.
fn form(members: &[Member]) {
    for joiner in &members[1..] {
        add(&members[0], joiner);
    }
    everyone_lists(&members.iter().collect::<Vec<_>>(), members.len());
}

/// Adds `joiner` to the cluster of `to` with an invitation, as `docs/operate.md` describes.
pub fn add(to: &Member, joiner: &Member) {
    let command = joiner.ctl(&["member", "invite"]);
    assert_eq!(command.code, Some(0), "{command:?}");
    let words: Vec<&str> = command.out.split_whitespace().skip(1).collect();
    let said = to.ctl(&words);
    assert_eq!((said.code, said.err.as_str()), (Some(0), ""));
}

/// Adds `joiner`, which has the key already, to the cluster of `to`.
pub fn add_by_address(to: &Member, joiner: &Member) {
    let said = to.ctl(&["member", "add", &joiner.rpc().to_string()]);
    assert_eq!((said.code, said.err.as_str()), (Some(0), ""));
}

/// Waits until each of `members` lists `n` members, all alive and ready, of one cluster.
pub fn everyone_lists(members: &[&Member], n: usize) {
    for member in members {
        until(&format!("{} lists {n} ready members", member.host()), || {
            let cluster = member.cluster()?;
            let all = cluster["members"].as_array().expect("a list");
            let well = all.iter().filter(|m| m["status"] == "alive" && m["ready"] == true).count();
            let one = cluster["cluster-id"] == members[0].cluster()?["cluster-id"];
            let whole = all.len() == n && well == n && one && cluster["ready"] == true;
            if whole { Ok(()) } else { Err(cluster.to_string()) }
        });
    }
}

/// Defines a stream task on the first member, and waits until all have it and run it.
pub fn define(members: &[Member], id: &str, script: &str) {
    members[0].define(id, script);
    all_run(members, id);
}

/// Waits until each member runs this task.
pub fn all_run(members: &[Member], id: &str) {
    for member in members {
        until(&format!("{} runs {id}", member.host()), || {
            let task = member.json(&format!("/tasks/{id}"))?;
            if task["executing"] == true { Ok(()) } else { Err(task.to_string()) }
        });
    }
}

/// Waits until all members agree that the tasks run where they should.
pub fn all_warm(members: &[Member], tasks: usize, each_on: usize) {
    for member in members {
        until("all tasks run where they should", || {
            let cluster = member.cluster()?;
            let all = cluster["tasks"].as_array().cloned().unwrap_or_default();
            let is_placed = |task: &Json| {
                let runs = task["runs"].as_array().cloned().unwrap_or_default();
                runs.len() == each_on && runs.iter().all(|run| run["warm"] == true)
            };
            let is_done = all.len() == tasks && all.iter().all(is_placed);
            if is_done { Ok(()) } else { Err(cluster["tasks"].to_string()) }
        });
    }
}

/// Returns all received alerts, once none of `members` holds an event that it could still send.
pub fn all_received<'a>(
    receiver: &Receiver,
    members: impl IntoIterator<Item = &'a Member>,
) -> Vec<Alert> {
    receiver.settle(RAISED);
    members.into_iter().for_each(holds_nothing);
    receiver.alerts()
}

/// Waits until each member has raised an alert, and holds none that it could still send.
pub fn all_have_raised_and_sent(members: &[Member]) {
    for member in members {
        until(&format!("{} raises an alert", member.host()), || {
            let raised = member.metric("kapacitor_alert_events_raised_total")?;
            if raised > 0.0 { Ok(()) } else { Err("not yet".to_owned()) }
        });
        holds_nothing(member);
    }
}

/// Waits until a member has no pending events.
pub fn holds_nothing(member: &Member) {
    until(&format!("{} holds no event", member.host()), || {
        let pending = member.metric("kapacitor_alert_pending")?;
        if pending == 0.0 { Ok(()) } else { Err(pending.to_string()) }
    });
}

/// Waits until `asked` lists `about` with this status, or not at all for "absent".
pub fn has_status(asked: &Member, about: &Member, status: &str) {
    let address = about.rpc().to_string();
    until(&format!("{address} is {status}"), || {
        let roster = asked.roster()?;
        let found = roster.get(&address).map_or("absent", String::as_str);
        if found == status { Ok(()) } else { Err(format!("{roster:?}")) }
    });
}
