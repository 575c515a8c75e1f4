//! Upgrades while incidents are open in a pager, and kills a member in the middle.

use std::collections::BTreeSet;
use std::path::PathBuf;

use e2e::cluster::{all_warm, cluster_of, define, everyone_lists};
use e2e::program::need;
use e2e::{Member, Receiver, until};
use serde_json::json;

/// Both rules keep the default ID. `space` has the pager in its script, and `inodes` on its topic.
const RULES: [(&str, &str); 2] =
    [("space", ".pagerDuty2().routingKey('k')"), ("inodes", ".topic('disks')")];

#[test]
#[ignore = "needs the previous release: make soak PART=upgrade"]
fn a_rolling_upgrade_with_a_failover_leaves_no_incident_open() {
    let old = std::env::var_os("UPGRADE_FROM").map(PathBuf::from);
    let old = old.expect("UPGRADE_FROM names the kapacitord of the previous release");
    let pager = Receiver::start();
    let url = format!("{:?}", pager.url("/"));
    let members = cluster_of(3, |member| {
        member.set_program(&old).set("[pagerduty2]", "enabled", "true");
        member.set("[pagerduty2]", "url", &url);
    });
    let handler = json!({"id": "pager", "kind": "pagerduty2", "options": {"routing-key": "k"}});
    members[0].send("POST", "/alerts/topics/disks/handlers", &handler).expect("defined");
    for (field, handler) in RULES {
        let condition = format!(".crit(lambda: \"{field}\" > 90).stateChangesOnly()");
        let script = format!("stream|from('disk').groupBy('host')|alert(){condition}{handler}");
        define(&members, field, &script);
    }
    let mut site = Site { members, pager, second: 1_700_000_000 };

    site.has("a:space b:inodes c:space", &["a", "b", "c"]);
    site.upgrade(0);
    site.has("b:inodes c:space d:inodes", &["b", "c", "d"]);
    site.members[1].kill();
    site.set_levels(&[0, 2], "c:space d:inodes e:space");
    site.pager_has(&["c", "d", "e"]);
    site.members[1].set_program(&need("kapacitord")).run();
    site.has("c:space d:inodes e:space", &["c", "d", "e"]);
    site.upgrade(2);

    // From here on, new incidents name their rule, and the old ones keep their keys.
    site.has("c:space c:inodes d:inodes f:space", &["c", "c@inodes", "d", "f@space"]);
    site.has("c:space f:space", &["c", "f@space"]);
    site.has("", &[]);
}

struct Site {
    members: Vec<Member>,
    pager: Receiver,
    /// The time of the last points.
    second: u64,
}

impl Site {
    fn upgrade(&mut self, n: usize) {
        assert!(self.members[n].stop().success());
        self.members[n].set_program(&need("kapacitord")).run();
    }

    /// Sets the levels once all members are ready, and waits for the `open` incidents.
    fn has(&mut self, firing: &str, open: &[&str]) {
        everyone_lists(&self.members.iter().collect::<Vec<_>>(), 3);
        all_warm(&self.members, RULES.len(), 3);
        self.set_levels(&[0, 1, 2], firing);
        self.pager_has(open);
    }

    /// `firing` lists the alerts as `HOST:RULE`.
    fn set_levels(&mut self, members: &[usize], firing: &str) {
        self.second += 1;
        let line = |host: char| {
            let [space, inodes] = RULES
                .map(|(rule, _)| if firing.contains(&format!("{host}:{rule}")) { 99 } else { 1 });
            format!("disk,host={host} space={space},inodes={inodes} {}000000000\n", self.second)
        };
        let lines: String = ('a'..='f').map(line).collect();
        for n in members {
            self.members[*n].write(&lines).expect("accepted");
        }
    }

    fn pager_has(&self, expect: &[&str]) {
        until(&format!("the open incidents are {expect:?}"), || {
            let mut open = BTreeSet::new();
            self.pager.each(|request| {
                let key = request["dedup_key"].as_str().expect("a key").replace("disk:host=", "");
                match request["event_action"].as_str() {
                    Some("trigger") => open.insert(key),
                    _ => open.remove(&key),
                };
            });
            if open.iter().eq(expect) { Ok(()) } else { Err(format!("{open:?}")) }
        });
    }
}
