//! Upgrades from the previous release, and back. `UPGRADE_FROM` names its `kapacitord`;
//! `make soak PART=upgrade` sets that. Without it, the test in this file only restarts the members.

mod alerts_flowing;
mod open_incidents;

use std::path::PathBuf;

use e2e::cluster::{all_received, cluster_of, everyone_lists};
use e2e::program::need;
use e2e::{Member, Receiver, until};
use serde_json::json;

const TASK: &str = "stream|from().measurement('cpu').groupBy('host')\
    |alert().id('{{ index .Tags \"host\" }}').crit(lambda: \"value\" > 90.0).stateChangesOnly().topic('cpu')";

/// Waits until a member runs the task and has the handler and the silence.
fn has_the_definitions(member: &Member) {
    until(&format!("{} has the definitions", member.host()), || {
        let seen = json!([
            member.json("/tasks/cpu")?["executing"],
            member.handlers("cpu")?,
            member.json("/silences")?["silences"][0]["match"],
        ]);
        if seen == json!([true, ["pager"], ["host=quiet"]]) {
            Ok(())
        } else {
            Err(seen.to_string())
        }
    });
}

#[test]
fn upgrades_and_a_downgrade_keep_all_state_and_send_each_alert_once() {
    let new = need("kapacitord");
    let old = std::env::var_os("UPGRADE_FROM").map_or(new.clone(), PathBuf::from);
    let mut members = cluster_of(3, |member| {
        member.set_program(&old);
    });
    let ids: Vec<String> = members.iter().map(Member::id).collect();
    let receiver = Receiver::start();
    members[0].define("cpu", TASK);
    members[0].define_post_handler("cpu", "pager", &receiver.url("/")).expect("defined");
    let silence = json!({"tags": {"host": "quiet"}, "end": "2100-01-01T00:00:00Z"});
    members[0].send("POST", "/silences", &silence).expect("defined");

    // In each step one more host is critical. The earlier ones stay critical, so a lost state would
    // send them again.
    let mut hosts = Vec::new();
    let mut step = |members: &[Member]| {
        everyone_lists(&members.iter().collect::<Vec<_>>(), 3);
        members.iter().for_each(has_the_definitions);
        hosts.push(format!("host{}", hosts.len()));
        let time = (1_700_000_000 + hosts.len()) * 1_000_000_000;
        let points: String =
            hosts.iter().map(|host| format!("cpu,host={host} value=99 {time}\n")).collect();
        for member in members {
            member.write(&points).expect("accepted");
        }
        receiver.wait_for(hosts.len());
        let sent: Vec<String> =
            all_received(&receiver, members).into_iter().map(|alert| alert.id).collect();
        assert_eq!(sent, hosts);
    };
    step(&members);
    // First all at once, so that the state can only come from the old release's files.
    for member in &mut members {
        assert!(member.stop().success());
    }
    for member in &mut members {
        member.set_program(&new).run();
    }
    step(&members);
    for program in [&old, &new] {
        for n in 0..members.len() {
            assert!(members[n].stop().success());
            members[n].set_program(program).run();
            step(&members);
        }
    }
    assert_eq!(members.iter().map(Member::id).collect::<Vec<_>>(), ids);
}
