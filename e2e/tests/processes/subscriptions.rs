//! A real InfluxDB 1.x: subscriptions are created, changed and dropped, and deliver points.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use e2e::cluster::{add, cluster_of, define, everyone_lists, has_status};
use e2e::{Influxd, Member, Receiver, holds, until};
use rustix::fs::{Mode, OFlags, open};
use rustix::process::Signal;
use serde_json::json;

use crate::single_member::EVERY;

/// A member that is not started yet and subscribes to this InfluxDB in mode `server`.
fn follower(influxd: &Influxd) -> Member {
    let mut member = Member::prepare();
    member.set("[[influxdb]]", "enabled", "true");
    member.set("[[influxdb]]", "urls", &format!("[{:?}]", influxd.url()));
    member.set("[[influxdb]]", "subscription-mode", "\"server\"");
    member.set("[[influxdb]]", "subscriptions-sync-interval", "\"1s\"");
    member
}

/// Waits until exactly these subscriptions exist.
fn has(influxd: &Influxd, login: &str, expect: &[(&str, &str, &str)]) {
    let expect: BTreeMap<_, _> = expect
        .iter()
        .map(|(db, name, to)| (((*db).to_owned(), (*name).to_owned()), vec![(*to).to_owned()]))
        .collect();
    until(&format!("subscriptions are {expect:?}"), || {
        let found = influxd.subscriptions(login);
        if found == expect { Ok(()) } else { Err(format!("{found:?}")) }
    });
}

fn destination(member: &Member) -> String {
    format!("{}/subscription", member.url())
}

fn own_name(member: &Member) -> String {
    format!("kapacitor-{}", member.id())
}

#[test]
fn each_member_subscribes_separately_to_databases_with_any_name() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    influxd.query(r#"CREATE DATABASE "a\"b""#);
    let mut first = follower(&influxd);
    let mut second = follower(&influxd);
    first.run();
    second.run();
    let one = own_name(&first);
    let two = own_name(&second);
    let to_one = destination(&first);
    let to_two = destination(&second);
    has(
        &influxd,
        "",
        &[
            ("telegraf", &one, &to_one),
            ("telegraf", &two, &to_two),
            ("a\"b", &one, &to_one),
            ("a\"b", &two, &to_two),
        ],
    );
    // The next pass finds a database created later. Points of the oddly named one arrive.
    influxd.query("CREATE DATABASE later");
    until("the new database is subscribed to", || {
        let found = influxd.subscriptions("");
        let mine = found.contains_key(&("later".to_owned(), one.clone()));
        if mine { Ok(()) } else { Err(format!("{found:?}")) }
    });
    influxd.write("a\"b", "cpu,host=odd value=1");
    until("the point of a\"b arrives", || {
        let text = first.get("/metrics")?.text();
        let counted = text.contains(r#"kapacitor_points_received_total{database="a\"b""#);
        if counted { Ok(()) } else { Err("not counted".to_owned()) }
    });
}

#[test]
fn over_udp_each_database_has_a_port_that_a_restart_keeps() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE one");
    influxd.query("CREATE DATABASE two");
    let mut member = follower(&influxd);
    member.set("[[influxdb]]", "subscription-protocol", "\"udp\"");
    member.run();
    let name = own_name(&member);
    let ports = || {
        until("both databases have a port", || {
            let found = influxd.subscriptions("");
            let port = |db: &str| {
                let to = found.get(&(db.to_owned(), name.clone()))?;
                to.first()?.strip_prefix("udp://")?.rsplit_once(':')?.1.parse::<u16>().ok()
            };
            match (port("one"), port("two")) {
                (Some(one), Some(two)) if one != two => Ok((one, two)),
                _ => Err(format!("{found:?}")),
            }
        })
    };
    let arrives = |member: &Member, db: &str| {
        until(&format!("a point of {db} arrives"), || {
            influxd.write(db, "cpu,host=a value=1");
            let text = member.get("/metrics")?.text();
            let counted = format!("kapacitor_points_received_total{{database={db:?}");
            if text.contains(&counted) { Ok(()) } else { Err("not counted".to_owned()) }
        });
    };
    let before = ports();
    arrives(&member, "one");
    arrives(&member, "two");
    member.kill();
    member.run();
    arrives(&member, "one");
    arrives(&member, "two");
    assert_eq!(ports(), before);
    influxd.query("DROP DATABASE two");
    until("the socket of the dropped database is closed", || {
        let text = member.get("/metrics")?.text();
        let open = text.matches("kapacitor_udp_packets_total{").count();
        if open == 1 { Ok(()) } else { Err(format!("{open} are open")) }
    });
}

#[test]
fn subscriptions_of_others_are_never_touched() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let foreign = "kapacitor-13eeefdd-41b5-453f-928e-cb9c55fd2a5d";
    let create = |name: &str, to: &str| {
        let on = "\"telegraf\".\"autogen\"";
        influxd.query(&format!("CREATE SUBSCRIPTION \"{name}\" ON {on} DESTINATIONS ALL '{to}'"));
    };
    create(foreign, "http://127.0.0.1:1");
    create("archive", "udp://127.0.0.1:1");
    let mut member = follower(&influxd);
    member.run();
    let name = own_name(&member);
    let url = destination(&member);
    let others =
        [("telegraf", foreign, "http://127.0.0.1:1"), ("telegraf", "archive", "udp://127.0.0.1:1")];
    let with_mine: Vec<_> = others.into_iter().chain([("telegraf", &*name, &*url)]).collect();
    has(&influxd, "", &with_mine);
    member.kill();
    // Another section may name the same InfluxDB, so the option in the file drops nothing.
    member.set("[[influxdb]]", "disable-subscriptions", "true").run();
    let passed = || member.metric("kapacitor_influxdb_up").and_then(|up| same(up, 1.0));
    until("a pass over InfluxDB has ended", passed);
    has(&influxd, "", &with_mine);
    for is_disabled in [false, true] {
        let change = json!({"set": {"disable-subscriptions": is_disabled}});
        member.send("POST", "/config/influxdb/default", &change).expect("accepted");
    }
    has(&influxd, "", &others);
}

#[test]
fn a_replaced_member_leaves_the_subscription_of_its_successor_alone() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let mut peer = Member::prepare();
    peer.set_shared_key().run();
    let mut old = follower(&influxd);
    old.set_shared_key().set("[cluster]", "seeds", &format!("[\"{}\"]", peer.rpc())).run();
    everyone_lists(&[&peer, &old], 2);
    let address = destination(&old);
    has(&influxd, "", &[("telegraf", &own_name(&old), &address)]);

    peer.kill();
    has_status(&old, &peer, "failed");
    let successor = "kapacitor-00000000-0000-4000-8000-000000000001";
    influxd.query(&format!(
        "CREATE SUBSCRIPTION \"{successor}\" ON telegraf.autogen DESTINATIONS ANY '{address}'"
    ));
    influxd.query(&format!("DROP SUBSCRIPTION \"{}\" ON telegraf.autogen", own_name(&old)));
    let is_left_alone = || {
        let names: Vec<String> = influxd.subscriptions("").into_keys().map(|key| key.1).collect();
        if names == [successor] { Ok(()) } else { Err(format!("{names:?}")) }
    };
    holds(Duration::from_secs(3), "it changes nothing while it is cut off", is_left_alone);

    old.signal(Signal::STOP);
    peer.run();
    has_status(&peer, &old, "failed");
    assert_eq!(peer.ctl(&["member", "remove", old.id().trim()]).code, Some(0));
    old.signal(Signal::CONT);
    has_status(&old, &peer, "absent");
    holds(Duration::from_secs(3), "nor when it has learned of its removal", is_left_alone);
}

#[test]
fn a_subscription_that_still_sends_to_its_previous_destination_is_replaced() {
    let mut influxd = Influxd::prepare();
    let directory = tempfile::tempdir().unwrap();
    let ca_certs = directory.path().join("ca.pem");
    assert!(std::process::Command::new("mkfifo").arg(&ca_certs).status().unwrap().success());
    influxd.set_ca_certs(&ca_certs).run();
    influxd.query("CREATE DATABASE telegraf");
    let mut member = follower(&influxd);
    member.run();
    let subscription = format!("SUBSCRIPTION {:?} ON telegraf.autogen", own_name(&member));
    // With any other token, the member would replace the subscription for that reason.
    let valid = until("the member has subscribed", || {
        influxd.subscriptions_with_tokens("").into_values().flatten().next().ok_or("not yet")
    });
    member.kill();
    let sends = |expect: bool| {
        let stats = influxd.query("SHOW STATS FOR 'subscriber'").to_string();
        if stats.contains(&valid) == expect { Ok(()) } else { Err(stats) }
    };
    until("InfluxDB has noticed the subscription", || sends(true));
    influxd.query(&format!("DROP {subscription}"));
    until("InfluxDB has noticed its end", || sends(false));

    // While InfluxDB waits for the certificates of the first destination, it misses the change to
    // the second.
    influxd.query(&format!("CREATE {subscription} DESTINATIONS ANY 'https://127.0.0.1:1'"));
    let pipe = until("InfluxDB reads its certificates", || {
        open(&ca_certs, OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty())
    });
    influxd.query(&format!("DROP {subscription}"));
    influxd.query(&format!("CREATE {subscription} DESTINATIONS ANY '{valid}'"));
    drop(pipe);

    member.run();
    until("points arrive", || {
        influxd.write("telegraf", "cpu value=1");
        member.metric("kapacitor_points_received_total{database=\"telegraf\"")
    });
}

#[test]
fn a_changed_destination_is_replaced_and_exclusions_are_honoured() {
    let influxd = Influxd::start();
    for name in ["telegraf", "other", "third"] {
        influxd.query(&format!("CREATE DATABASE {name}"));
    }
    let mut member = follower(&influxd);
    member.set("[influxdb.excluded-subscriptions]", "other", "[\"autogen\"]").run();
    let name = own_name(&member);
    let url = destination(&member);
    has(&influxd, "", &[("telegraf", &name, &url), ("third", &name, &url)]);
    member.kill();
    member.set("[influxdb.subscriptions]", "telegraf", "[\"autogen\"]");
    member.set("[[influxdb]]", "http-port", "19092").run();
    let moved = format!("http://{}:19092/subscription", member.host());
    until("the destination of telegraf is replaced", || {
        let found = influxd.subscriptions("");
        let to = found.get(&("telegraf".to_owned(), name.clone())).cloned();
        if to == Some(vec![moved.clone()]) { Ok(()) } else { Err(format!("{found:?}")) }
    });
    assert!(!influxd.subscriptions("").contains_key(&("other".to_owned(), name)));
}

#[test]
fn an_unreachable_influxdb_stops_nothing_and_is_used_when_it_returns() {
    let mut influxd = Influxd::prepare();
    let mut member = follower(&influxd);
    member.run();
    let warned = until("/ready says what is wrong", || {
        let ready = member.json("/ready")?;
        let warning = ready["warnings"][0].as_str().map(str::to_owned);
        warning.ok_or_else(|| ready.to_string())
    });
    assert!(warned.contains("InfluxDB") && warned.contains("default"), "{warned}");
    assert_eq!(member.metric("kapacitor_influxdb_up"), Ok(0.0));
    influxd.run();
    influxd.query("CREATE DATABASE telegraf");
    let name = own_name(&member);
    let url = destination(&member);
    has(&influxd, "", &[("telegraf", &name, &url)]);
    until("the warning is gone", || match member.metric("kapacitor_influxdb_up")? {
        1.0 => Ok(()),
        other => Err(format!("up is {other}")),
    });
    influxd.kill();
    until("a later outage is detected", || match member.metric("kapacitor_influxdb_up")? {
        0.0 => Ok(()),
        other => Err(format!("up is {other}")),
    });
    member.write("cpu value=1").expect("points are accepted from elsewhere");
    assert!(member.process().ended().is_none());
}

#[test]
fn credentials_are_used_and_wrong_ones_are_reported() {
    let mut influxd = Influxd::prepare();
    influxd.run();
    influxd.query("CREATE DATABASE telegraf");
    influxd.query("CREATE USER ann WITH PASSWORD 'it\\'s \"secret\"' WITH ALL PRIVILEGES");
    influxd.kill();
    influxd.set_auth(true).run();
    let login = "&u=ann&p=it%27s%20%22secret%22";
    let mut member = follower(&influxd);
    member.set("[[influxdb]]", "username", "\"ann\"");
    member.set("[[influxdb]]", "password", "\"wrong\"").run();
    until("the refusal is reported", || {
        let ready = member.json("/ready")?;
        let said = ready["warnings"].to_string().contains("auth");
        if said { Ok(()) } else { Err(ready.to_string()) }
    });
    member.kill();
    member.set("[[influxdb]]", "password", "\"it's \\\"secret\\\"\"").run();
    let name = own_name(&member);
    let url = destination(&member);
    has(&influxd, login, &[("telegraf", &name, &url)]);
    assert!(!member.log().contains("secret"), "the password is not logged");
}

#[test]
fn points_written_once_to_influxdb_raise_one_alert_in_a_cluster_of_two() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let mut first = follower(&influxd);
    let mut second = follower(&influxd);
    // Without any option for clusters, as in an old kapacitor.conf.
    for member in [&mut first, &mut second] {
        member.set("[[influxdb]]", "subscription-mode", "\"cluster\"").run();
    }
    add(&first, &second);
    let receiver = Receiver::start();
    first.define_post_handler("cpu", "one", &receiver.url("/alerts")).expect("defined");
    first.define("every", EVERY);
    for member in [&first, &second] {
        until("both members are ready, and know the handler and the task", || {
            let ready = member.cluster()?["members"].as_array().is_some_and(|all| {
                all.len() == 2 && all.iter().all(|m| m["ready"] == true && m["status"] == "alive")
            });
            let runs = member.json("/tasks/every")?["executing"] == true;
            if ready && runs && member.handlers("cpu")? == ["one"] {
                Ok(())
            } else {
                Err("not yet".to_owned())
            }
        });
    }
    let one = own_name(&first);
    let two = own_name(&second);
    has(
        &influxd,
        "",
        &[("telegraf", &one, &destination(&first)), ("telegraf", &two, &destination(&second))],
    );
    influxd.write("telegraf", "cpu,host=a value=99");
    let raised = "kapacitor_alert_events_raised_total";
    for member in [&first, &second] {
        until("both raise it", || match member.metric(raised)? {
            1.0 => Ok(()),
            other => Err(format!("raised {other}")),
        });
    }
    receiver.wait_for(1);
    holds(Duration::from_millis(2500), "one copy is delivered", || {
        let n = receiver.received().len();
        if n == 1 { Ok(()) } else { Err(format!("{n} copies")) }
    });
}

#[test]
fn each_subscription_logs_in_with_a_separate_token() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    influxd.query("CREATE DATABASE other");
    let mut member = follower(&influxd);
    member.run();
    let name = own_name(&member);
    let url = destination(&member);
    has(&influxd, "", &[("telegraf", &name, &url), ("other", &name, &url)]);
    let token = |database: &str| {
        let found = influxd.subscriptions_with_tokens("");
        let to = found.get(&(database.to_owned(), name.clone())).and_then(|to| to.first()).cloned();
        let login =
            to.as_deref().and_then(|to| to.strip_prefix("http://~subscriber:")?.split_once('@'));
        login.map(|(token, _)| token.to_owned()).ok_or_else(|| format!("{to:?}"))
    };
    let first = until("the subscription has a token", || token("telegraf"));
    until("each has its own", || match token("other")? {
        other if other != first => Ok(()),
        _ => Err("the same".to_owned()),
    });
    until("points arrive through it", || {
        influxd.write("telegraf", "cpu value=1");
        member.metric("kapacitor_points_received_total{database=\"telegraf\"").map(|_| ())
    });
    let api = member.http();
    let post = |path: &str| {
        let login = format!("Basic {}", STANDARD.encode(format!("~subscriber:{first}")));
        let headers = [("Authorization", &*login)];
        e2e::http::request(api, "POST", path, &headers, b"cpu value=1").expect("a response")
    };
    let path = "/subscription/write?db=telegraf";
    assert_eq!(post(path).status, 204);
    assert_eq!(post("/subscription/write?db=other").status, 401);
    for headers in [&[][..], &[("Authorization", "Token ~subscriber:guess")]] {
        let forged = e2e::http::request(api, "POST", path, headers, b"cpu value=1");
        let forged = forged.expect("a response");
        assert_eq!((forged.status, forged.text().contains("/cluster/write")), (401, true));
    }
    member.kill();
    member.set("[auth]", "enabled", "true").set("[http]", "auth-enabled", "true").run();
    assert_eq!(post("/write?db=telegraf").status, 204);
    let refused = post("/write?db=other");
    assert_eq!(refused.status, 401);
    assert!(
        refused.text().contains("is not authorized to write to database"),
        "{}",
        refused.text()
    );
    assert_eq!(post("/kapacitor/v1/tasks").status, 403);
    let log = member.log();
    assert!(!log.contains(&first) && !log.contains("~subscriber:"), "no destination is logged");
    member.kill();
    member.run();
    let linked = || member.metric("kapacitor_subscriptions").and_then(|n| same(n, 2.0));
    until("a pass over InfluxDB has ended", linked);
    assert_eq!(token("telegraf").as_ref(), Ok(&first), "it outlives a restart");
}

#[test]
fn a_change_over_the_api_links_and_unlinks_at_once_and_outlives_a_crash() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let mut member = follower(&influxd);
    member.run();
    let name = own_name(&member);
    let url = destination(&member);
    has(&influxd, "", &[("telegraf", &name, &url)]);
    let change = |member: &Member, path: &str, body: serde_json::Value| {
        member.send("POST", path, &body).expect("accepted");
        influxd.subscriptions("").len()
    };
    let element = "/config/influxdb/default";
    let off = json!({"set": {"disable-subscriptions": true}});
    assert_eq!(change(&member, element, off.clone()), 0, "gone after the response");
    member.kill();
    member.run();
    let passed = || member.metric("kapacitor_influxdb_up").and_then(|up| same(up, 1.0));
    until("a pass over InfluxDB has ended", passed);
    assert_eq!(influxd.subscriptions("").len(), 0, "a restart changes nothing");
    let on = json!({"delete": ["disable-subscriptions"]});
    assert_eq!(change(&member, element, on.clone()), 1, "there after the response");
    assert_eq!(change(&member, element, json!({"set": {"enabled": false}})), 0);
    assert!(member.metric("kapacitor_influxdb_up").is_err(), "it is no longer polled");
    assert_eq!(change(&member, "/config/influxdb", json!({"remove": ["default"]})), 1);
    // The settings of an InfluxDB can be changed while it is unreachable.
    drop(influxd);
    member.send("POST", element, &off).expect("accepted");
    member.send("POST", element, &on).expect("accepted");
}

fn same(seen: f64, wanted: f64) -> Result<(), String> {
    if seen == wanted { Ok(()) } else { Err(seen.to_string()) }
}

#[test]
fn chronograf_finds_each_alert_in_the_history_once() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let members = cluster_of(2, |member| {
        member.set("[[influxdb]]", "enabled", "true");
        member.set("[[influxdb]]", "urls", &format!("[{:?}]", influxd.url()));
        member.set("[alert]", "history-influxdb", "true");
    });
    let alert = "stream|from().groupBy('host')|alert().crit(lambda: \"load\" > 90).topic('cpu')";
    let own = "|default().field('value', 1.5)|influxDBOut().database('chronograf')\
               .measurement('alerts').tag('alertName', 'own').flushInterval(100ms)";
    define(&members, "plain", &format!("{alert}.log('/dev/null').id('two\nlines\\\\ ')"));
    define(&members, "own", &format!("{alert}{own}"));
    for member in &members {
        member
            .write("cpu,host=a load=99i 1000000000\ncpu,host=a load=5i 2000000000")
            .expect("accepted");
    }
    let expect = json!([
        ["1970-01-01T00:00:01Z", "a", 1.5, null, "own"],
        ["1970-01-01T00:00:01Z", "a", 99, "CRITICAL", "plain"],
        ["1970-01-01T00:00:02Z", "a", 1.5, null, "own"],
        ["1970-01-01T00:00:02Z", "a", 5, "OK", "plain"],
    ]);
    until("Chronograf's query returns the alerts", || {
        let query = "q=SELECT+host,value,level,alertName+FROM+alerts&db=chronograf";
        let found = e2e::http::request(influxd.http(), "GET", &format!("/query?{query}"), &[], b"");
        let found = found.map_err(|e| e.to_string())?.json();
        let rows = found["results"][0]["series"][0]["values"].as_array();
        let mut rows = rows.cloned().unwrap_or_default();
        rows.sort_by_key(|row| format!("{}{}", row[0], row[4]));
        if json!(rows) == expect { Ok(()) } else { Err(found.to_string()) }
    });
}

#[test]
fn define_notes_a_field_that_the_measurement_lacks() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    influxd.write("telegraf", "cpu,host=a usage_idle=1\nmem,host=a used=1");
    let mut member = follower(&influxd);
    member.run();
    let typo = r#"InfluxDB has no field or tag "usage_idel" (line 2) in measurement "cpu": did you mean "usage_idle"?"#;
    let other = r#"InfluxDB has no field or tag "used" (line 2) in measurement "cpu": found only usage_idle, host"#;
    let no_input = r#"InfluxDB has no measurement "net" in database "telegraf": the task won't alert until Telegraf sends it"#;
    let cases = [
        ("cpu", r#"alert().crit(lambda: "usage_idle" < 10 AND "host" != 'b')"#, None),
        ("cpu", r#"alert().crit(lambda: "usage_idel" < 10)"#, Some(typo)),
        ("cpu", "window().period(1m).every(1m).align()|mean('used')", Some(other)),
        ("net", r#"where(lambda: "err_in" > 0)"#, Some(no_input)),
    ];
    for (n, (measurement, nodes, expected)) in cases.into_iter().enumerate() {
        let task = json!({
            "id": format!("t{n}"),
            "dbrps": [{"db": "telegraf", "rp": "autogen"}],
            "script": format!("stream|from().measurement('{measurement}')\n|{nodes}|log()"),
        });
        let answer = member.send("POST", "/tasks", &task).expect("defined");
        assert_eq!(answer.header("x-kapacitor-note"), expected, "{nodes}");
    }
}

#[test]
fn similar_definitions_share_their_queries_and_still_see_a_new_field() {
    const TASKS: usize = 20;
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    influxd.write("telegraf", "cpu old=1");
    let mut member = follower(&influxd);
    member.run();
    let define = |n: usize, field: &str| {
        let task = json!({
            "id": format!("t{n}"),
            "dbrps": [{"db": "telegraf", "rp": "autogen"}],
            "script": format!("stream|from('cpu')|where(lambda: {field:?} > 0)|log()"),
        });
        let answer = member.send("POST", "/tasks", &task).expect("defined");
        assert_eq!(answer.header("x-kapacitor-note"), None, "{field}");
    };
    (0..TASKS).for_each(|n| define(n, "old"));
    let queries = influxd.statements(|line| line.contains("SHOW TAG KEYS"));
    assert!(queries < TASKS / 2, "{queries} queries for {TASKS} tasks");
    influxd.write("telegraf", "cpu new=1");
    define(TASKS, "new");
}
