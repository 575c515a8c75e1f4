//! The procedures of `docs/backups.md`, with the commands as the page has them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use e2e::cluster::{all_received, all_run, cluster_of, define, everyone_lists, join, prepare};
use e2e::program::{need, root};
use e2e::{Influxd, Member, Receiver, holds, until};
use serde_json::json;

use crate::problems::{RESTORED, follow, reported};
use crate::tutorial_and_library::blocks;

const BACK_UP: &str = "Back up and restore";
const REBUILD: &str = "Rebuild a member";

/// Long enough for a member to ask its seeds, to subscribe, and to run a batch task.
const QUIET: Duration = Duration::from_secs(4);

const STREAM: &str = "stream|from().measurement('cpu').groupBy('host')\
    |alert().id('{{ index .Tags \"host\" }}').crit(lambda: \"value\" > 90.0).stateChangesOnly().topic('cpu')";

/// The commands in the first block under a heading.
fn commands(heading: &str) -> Vec<String> {
    let page = fs::read_to_string(root().join("docs/backups.md")).expect("the page");
    let (_, section) = page.split_once(&format!("# {heading}\n")).expect("the heading");
    let (_, block) = blocks(section).next().expect("a block");
    block.lines().map(str::to_owned).collect()
}

/// Runs a command on the host of a member, and returns its output. `safe` is the folder of the
/// backup.
fn run(command: &str, member: &mut Member, safe: &Path) -> String {
    let command = command.strip_prefix("sudo ").expect("it is run as root");
    match command {
        "systemctl stop kapacitor" => assert!(member.stop().success()),
        "systemctl start kapacitor" => member.run(),
        _ => return run_in_shell(command, member, safe),
    }
    String::new()
}

fn run_in_shell(command: &str, member: &Member, safe: &Path) -> String {
    let command = command
        .replace(" -o kapacitor -g kapacitor", "")
        .replace("/var/lib/kapacitor", &member.data_dir().to_string_lossy())
        .replace("/safe/place", &safe.to_string_lossy());
    let programs = need("kapacitor").with_file_name("");
    let output = Command::new("bash")
        .args(["-ec", &command])
        .env_clear()
        .env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").expect("a PATH")))
        .env("KAPACITOR_URL", member.url())
        .env("KAPACITOR_CONFIG_PATH", member.config())
        .output()
        .expect("bash runs");
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn follow_section(heading: &str, member: &mut Member, safe: &Path) -> String {
    commands(heading).iter().map(|command| run(command, member, safe)).collect()
}

/// Returns the folder of the backup.
fn back_up(member: &mut Member) -> PathBuf {
    let safe = member.directory().to_owned();
    follow_section(BACK_UP, member, &safe);
    safe
}

fn add(to: &mut Member, rebuilt: &mut Member) {
    let [invite, add] = &commands("Rejoin a running cluster")[..] else { panic!("two commands") };
    let printed = run(invite, rebuilt, Path::new(""));
    let (_, code) = printed.trim().rsplit_once(' ').expect("a code");
    let add = add.replace("host-b:9091", &rebuilt.rpc().to_string()).replace("9rYd…=", code);
    run(&add, to, Path::new(""));
}

fn tasks(member: &Member) -> Vec<String> {
    let list = member.json("/tasks?fields=status").expect("listed");
    let tasks = list["tasks"].as_array().expect("a list").iter();
    tasks.map(|task| task["id"].as_str().expect("an ID").to_owned()).collect()
}

/// A cluster with the task `cpu`, whose alerts go to `pager`.
fn site(size: usize, pager: &Receiver, prepare: impl Fn(&mut Member)) -> Vec<Member> {
    let members = cluster_of(size, prepare);
    members[0].define_post_handler("cpu", "pager", &pager.url("/")).expect("defined");
    define(&members, "cpu", STREAM);
    members
}

/// Makes a host critical, and checks which hosts have been paged for so far.
fn page(members: &[Member], pager: &Receiver, host: &str, expected: &[&str]) {
    all_run(members, "cpu");
    for member in members {
        member.write(&format!("cpu,host={host} value=99 1700000000000000000")).expect("written");
    }
    pager.wait_for(expected.len());
    let sent: Vec<_> = all_received(pager, members).into_iter().map(|alert| alert.id).collect();
    assert_eq!(sent, expected);
}

fn one_cluster(members: &[Member]) {
    everyone_lists(&members.iter().collect::<Vec<_>>(), members.len());
}

#[test]
fn a_deleted_task_comes_back() {
    let mut members = site(2, &Receiver::start(), |_| ());
    let safe = back_up(&mut members[0]);
    assert_eq!(members[0].cli(&["delete", "tasks", "cpu"]).code, Some(0));
    follow_section("Undo a deletion", &mut members[0], &safe);
    all_run(&members, "cpu");
}

#[test]
fn a_rebuilt_member_keeps_its_users_and_revives_no_deleted_rule() {
    let pager = Receiver::start();
    let mut members = site(2, &pager, |member| _ = member.set("[auth]", "enabled", "true"));
    let user = json!({"name": "ann", "password": "correct horse battery", "type": "admin"});
    members[1].send("POST", "/users", &user).expect("created");
    // The cluster has no trace of this rule, as when it was deleted days ago.
    let mut old = Member::start();
    old.define("deleted", STREAM);
    old.define_post_handler("cpu", "deleted", &pager.url("/")).expect("defined");
    let other_backup = back_up(&mut old);
    let own_backup = back_up(&mut members[1]);
    define(&members, "later", "stream|from()|log()");
    let problems = Receiver::start();
    members[0].define_post_handler("kapacitor", "ops", &problems.url("/")).expect("defined");
    page(&members, &pager, "a", &["a"]);

    for safe in [own_backup, other_backup] {
        let before = members[1].id();
        follow_section(REBUILD, &mut members[1], &safe);
        assert_ne!(members[1].id(), before);
        let [first, second] = &mut members[..] else { panic!("two members") };
        add(first, second);
        one_cluster(&members);
        all_run(&members, "later");
        for member in &members {
            assert_eq!(tasks(member), ["cpu", "later"]);
            assert_eq!(member.handlers("cpu"), Ok(vec!["pager".to_owned()]));
        }
        // Users are shared, so the cluster has her even if the backup doesn't.
        members[1].json("/users/ann").expect("the member has her");
    }
    page(&members, &pager, "b", &["a", "b"]);
    assert!(problems.alerts().iter().all(|alert| !alert.id.starts_with("restored")));
}

#[test]
fn a_lost_cluster_comes_back_as_one() {
    let pager = Receiver::start();
    let mut members = site(3, &pager, |_| ());
    let safe = back_up(&mut members[0]);
    for member in &mut members {
        member.kill();
        fs::remove_dir_all(member.data_dir()).expect("removed");
        member.run();
        follow_section(REBUILD, member, &safe);
    }
    let [first, others @ ..] = &mut members[..] else { panic!("members") };
    let refused = first.ctl(&["member", "add", &others[0].rpc().to_string()]);
    assert!(refused.err.contains("member confirm"), "{refused:?}");
    follow_section("Recover a lost cluster", first, &safe);
    all_run(std::slice::from_ref(first), "cpu");
    first.kill();
    first.run();
    for other in others {
        add(first, other);
    }
    one_cluster(&members);
    page(&members, &pager, "a", &["a"]);
}

#[test]
fn a_confirmed_member_sends_no_incident_that_is_over() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let pager = Receiver::start();
    let mut members = site(1, &pager, |member| follow(member, &influxd));
    until("it has subscribed", || {
        let has_subscribed =
            influxd.subscriptions("").keys().any(|(database, _)| database == "telegraf");
        if has_subscribed { Ok(()) } else { Err("not yet") }
    });
    let safe = back_up(&mut members[0]);
    members[0].kill();
    influxd.write("telegraf", "cpu,host=repaired value=99");
    influxd.write("telegraf", "cpu,host=repaired value=1");

    members[0].run();
    pager.settle(QUIET);
    let before = pager.count();
    follow_section(REBUILD, &mut members[0], &safe);
    follow_section("Recover a lost cluster", &mut members[0], &safe);
    all_run(&members, "cpu");
    until("a new incident is paged", || {
        influxd.write("telegraf", "cpu,host=new value=99");
        if pager.count() > before { Ok(()) } else { Err("not yet") }
    });
    let sent: Vec<_> =
        pager.settled(QUIET).into_iter().skip(before).map(|alert| alert.id).collect();
    assert_eq!(sent, ["new"]);
}

#[test]
fn mistakes_with_a_backup_are_refused() {
    let shared_key = |member: &mut Member| _ = member.set_shared_key();
    let mut members = site(1, &Receiver::start(), shared_key);
    let production = &mut members[0];
    let database = production.data_dir().join("kapacitor.redb");
    let refused = production.cli(&["backup", &database.to_string_lossy()]);
    assert!(refused.err.contains("is a member's database"), "{refused:?}");

    let safe = back_up(production);
    let [mut copy, empty] = [(); 2].map(|()| cluster_of(1, shared_key).remove(0));
    copy.set("[cluster]", "seeds", &format!("[\"{}\"]", production.rpc()));
    follow_section(REBUILD, &mut copy, &safe);
    let refused = empty.ctl(&["member", "add", &copy.rpc().to_string()]);
    assert!(refused.err.contains("would lose its tasks"), "{refused:?}");

    // The backup of a copy is still one of production.
    let safe = back_up(&mut copy);
    follow_section(REBUILD, &mut copy, &safe);
    follow_section("Recover a lost cluster", &mut copy, &safe);
    let refused = copy.ctl(&["member", "add", &production.rpc().to_string()]);
    assert!(refused.err.contains("must not overwrite that cluster's definitions"), "{refused:?}");
    holds(QUIET, "it does not join through its seeds", || match production.roster()?.len() {
        1 => Ok(()),
        count => Err(format!("{count} members")),
    });
}

#[test]
fn empty_members_wait_for_a_rebuilt_seed() {
    let pager = Receiver::start();
    let mut lost = site(1, &pager, |_| ());
    let safe = back_up(&mut lost[0]);
    let mut members = prepare(2);
    let seeds = format!("[\"{}\", \"{}\"]", members[0].rpc(), members[1].rpc());
    for member in &mut members {
        member.set_shared_key().set("[cluster]", "seeds", &seeds);
    }
    members[1].run();
    follow_section(REBUILD, &mut members[1], &safe);
    members[0].run();
    members[0].wait_for_log("member confirm");
    follow_section("Recover a lost cluster", &mut members[1], &safe);
    one_cluster(&members);
    page(&members, &pager, "a", &["a"]);
}

#[test]
fn a_drill_with_the_configuration_of_production_has_no_effect() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let outside = Receiver::start();
    let mut members = prepare(2);
    let seeds = format!("[\"{}\"]", members[0].rpc());
    let configure = |member: &mut Member| {
        follow(member, &influxd);
        member.set_shared_key().set("[cluster]", "seeds", &seeds);
    };
    members.iter_mut().for_each(configure);
    members.iter_mut().for_each(Member::run);
    one_cluster(&members);
    define(&members, "cpu", STREAM);
    let subscriptions = until("both members have subscribed", || {
        let all = influxd.subscriptions("");
        let is_own = |member: &Member| {
            all.contains_key(&("telegraf".to_owned(), format!("kapacitor-{}", member.id())))
        };
        if all.len() == 2 && members.iter().all(is_own) { Ok(all) } else { Err(format!("{all:?}")) }
    });

    // These reach the outside without any point. Only the backup keeps them.
    let script = format!("stream|from()|stats(100ms)|httpPost('{}')", outside.url("/task"));
    members[0].define("restless", &script);
    members[0].define_post_handler("kapacitor", "problems", &outside.url("/")).expect("defined");
    let safe = back_up(&mut members[0]);
    assert_eq!(members[0].cli(&["delete", "tasks", "restless"]).code, Some(0));
    assert_eq!(members[0].cli(&["delete", "topic-handlers", "kapacitor", "*"]).code, Some(0));
    outside.settle(Duration::from_secs(1));
    let before = outside.count();

    let mut spare = Member::start();
    configure(&mut spare);
    spare.set("[alert]", "heartbeat-url", &format!("{:?}", outside.url("/heartbeat")));
    follow_section(REBUILD, &mut spare, &safe);
    spare.kill();
    spare.run();
    reported(std::slice::from_ref(&spare), &RESTORED, || {});
    let written =
        spare.ask("POST", "/cluster/write?db=telegraf", b"cpu value=1").expect("a response");
    assert_eq!(written.status, 503);
    assert_eq!(spare.cli(&["reload", "restless"]).code, Some(0));
    assert_eq!(spare.cli(&["delete", "tasks", "cpu"]).code, Some(0));
    holds(QUIET, "production and the outside notice nothing", || {
        let sent = outside.received().into_iter().skip(before);
        let sent: Vec<_> =
            sent.map(|sent| String::from_utf8_lossy(&sent.body).into_owned()).collect();
        let seen = (sent, influxd.subscriptions(""), members[0].roster()?.len());
        let expected = (Vec::new(), subscriptions.clone(), 2);
        if seen == expected { Ok(()) } else { Err(format!("{seen:?}")) }
    });
    let listed = follow_section("Test a backup", &mut spare, &safe);
    assert!(listed.contains("restless") && listed.contains("problems"), "{listed}");
    assert_eq!(tasks(&members[1]), ["cpu"]);
}

#[test]
fn going_back_after_an_upgrade_ends_in_one_cluster_and_repeats_no_alert() {
    let new = need("kapacitord");
    let old = std::env::var_os("UPGRADE_FROM").map_or(new.clone(), PathBuf::from);
    let pager = Receiver::start();
    let mut members = site(3, &pager, |member| _ = member.set_program(&old));
    let backups: Vec<_> = members.iter_mut().map(back_up).collect();
    for member in &mut members {
        assert!(member.stop().success());
        member.set_program(&new).run();
    }
    one_cluster(&members);
    page(&members, &pager, "a", &["a"]);

    for safe in &backups {
        members.rotate_left(1);
        let [to, _, rebuilt] = &mut members[..] else { panic!("three members") };
        follow_section(REBUILD, rebuilt.set_program(&old), safe);
        add(to, rebuilt);
        one_cluster(&members);
        all_run(&members, "cpu");
    }
    for member in &members {
        member.write("cpu,host=a value=99 1700000001000000000").expect("written");
    }
    page(&members, &pager, "b", &["a", "b"]);
}

#[test]
fn a_file_that_is_moved_away_comes_back_from_the_cluster() {
    let pager = Receiver::start();
    let mut members = prepare(2);
    join(&mut members);
    members[0].define_post_handler("cpu", "pager", &pager.url("/")).expect("defined");
    define(&members, "cpu", STREAM);
    page(&members, &pager, "a", &["a"]);
    for file in ["kapacitor.redb", "journal", "server.id", "cluster.id"] {
        let member = &mut members[1];
        assert!(member.stop().success());
        fs::rename(member.data_dir().join(file), member.directory().join(file)).expect(file);
        member.run();
        one_cluster(&members);
        until("it has the task", || members[1].json("/tasks/cpu"));
    }
    page(&members, &pager, "b", &["a", "b"]);
}
