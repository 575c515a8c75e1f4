//! What clients can't get at by default: anything through a proxy, the values in an InfluxDB that
//! requires a login, and the tokens of subscriptions.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Command;

use e2e::{Influxd, Member, Process, http, program, until};
use serde_json::json;

use crate::logins::ask;
use crate::openapi::every_route;
use crate::problems::{CPU, REFUSED_WRITES, follow, problems, put, reported};

/// The routes that don't respond with 401. Those of the web UI are the same on every member.
const OPEN: [(&str, u16); 10] = [
    ("GET /kapacitor/v1/live", 204),
    ("GET /kapacitor/v1/ping", 204),
    ("GET /kapacitor/v1/ready", 200),
    ("GET /metrics", 200),
    ("GET /ui", 303),
    ("GET /ui/", 303),
    ("GET /ui/icon.svg", 200),
    ("GET /ui/page.css", 200),
    ("GET /ui/page.js", 200),
    ("GET /ui/x", 404),
];

/// Tries every route without a login.
pub(crate) fn assert_closed(api: SocketAddr) {
    let mut open = BTreeMap::new();
    for route in every_route() {
        let (method, path) = route.split_once(' ').expect("a method and a path");
        let answer = http::request(api, method, path, &[], b"").expect("it responds");
        if answer.status != 401 {
            assert!(!answer.text().contains("\"warnings\""), "{route}");
            open.insert(route, answer.status);
        } else if path.starts_with("/ui/") {
            assert!(answer.header("www-authenticate").is_some(), "{route} asks for a login");
        }
    }
    assert_eq!(open, OPEN.map(|(route, status)| (route.to_owned(), status)).into());
}

const NGINX: &str = "
daemon off; master_process off; user root; pid nginx.pid; error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
    server { listen HOST:8080; location / { proxy_pass http://HOST:9092; } }
}";

#[test]
fn a_bare_proxy_on_the_same_host_makes_no_client_local() {
    let member = Member::start();
    put(&member, "nginx.conf", &NGINX.replace("HOST", &member.host().to_string()));
    let mut command = Command::new(program::need("nginx"));
    command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(member.directory());
    let log = member.directory().join("nginx.log");
    let _nginx = Process::start(command, "nginx", &log).expect("it starts");
    let proxy = SocketAddr::from((member.host(), 8080));
    until("nginx listens", || std::net::TcpStream::connect(proxy));

    assert_closed(proxy);
    assert_eq!(ask(member.http(), "", "GET /ui/alerts", "").status, 200, "without the proxy");
}

#[test]
fn values_need_a_login_if_influxdb_does() {
    let mut influxd = Influxd::start();
    influxd
        .query("CREATE DATABASE telegraf; CREATE USER kap WITH PASSWORD 'pw' WITH ALL PRIVILEGES");
    influxd.write("telegraf", "cpu,host=a v=424242");
    influxd.kill();
    influxd.set_auth(true).run();
    let mut member = Member::prepare();
    follow(&mut member, &influxd);
    member.set("[[influxdb]]", "username", "'kap'").set("[[influxdb]]", "password", "'pw'").run();
    member.define("low", &format!("{CPU}|alert().id('a').crit(lambda: \"v\" < 1).topic('t')"));
    let ann = json!({"name": "ann", "password": "pw", "permissions": ["read"]});
    member.send("POST", "/users", &ann).expect("created");

    let page = |login: &str| ask(member.http(), login, "GET /ui/alert?topic=t&id=a", "").text();
    member.write("cpu,host=a v=0").expect("accepted");
    until("a user sees the stored value", || {
        let page = page("ann:pw");
        if page.contains("v over time, between 424.2k") { Ok(()) } else { Err(page) }
    });
    let token = member.ctl(&["write-token", "show"]).out;
    for login in ["", &format!("telegraf:{}", token.trim())] {
        let page = page(login);
        assert!(page.contains("Log in to see the values") && !page.contains("<figure"), "{page}");
    }
}

#[test]
fn refused_points_are_polled_if_influxdb_has_them() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    influxd.write("telegraf", "cpu,host=upgraded v=0");
    let mut member = Member::prepare();
    follow(&mut member, &influxd);
    member.set("[[influxdb]]", "disable-subscriptions", "true");
    member.set("[auth]", "trusted-proxies", "['127.0.0.1']").run();
    let alert = "alert().id('{{ .Tags.host }}').crit(lambda: \"v\" > 1).topic('t')";
    member.define("high", &format!("{CPU}|{alert}"));

    let push = |headers: &[(&str, &str)], line: &str| {
        let now = std::time::UNIX_EPOCH.elapsed().expect("after 1970").as_nanos();
        let line = format!("{line} {now}");
        influxd.write("telegraf", &line);
        let path = "/cluster/write?db=telegraf";
        http::request(member.http(), "POST", path, headers, line.as_bytes())
            .expect("a response")
            .status
    };
    let token = format!("Token {}", member.ctl(&["write-token", "show"]).out.trim());
    let both_hosts_report = || {
        assert_eq!(push(&[("Authorization", &token)], "cpu,host=upgraded v=0"), 204);
        assert_eq!(push(&[("X-Forwarded-For", "192.0.2.7")], "cpu,host=refused v=2"), 401);
    };
    reported(std::slice::from_ref(&member), &REFUSED_WRITES, both_hosts_report);
    assert!(json!(problems(&member)).to_string().contains("writes from 192.0.2.7 are"));
    until("the refused host raises its alert", || {
        both_hosts_report();
        member.events("t")?.remove("refused").ok_or_else(|| "no alert".to_owned())
    });
}

#[test]
fn authors_of_rules_cannot_read_the_tokens_of_subscriptions() {
    let mut influxd = Influxd::prepare();
    influxd.set_variable("INFLUXDB_MONITOR_STORE_ENABLED", "true");
    influxd.set_variable("INFLUXDB_MONITOR_STORE_INTERVAL", "1s").run();
    influxd.query("CREATE DATABASE telegraf");
    until("InfluxDB has _internal", || {
        let databases = influxd.query("SHOW DATABASES").to_string();
        if databases.contains("_internal") { Ok(()) } else { Err(databases) }
    });
    let mut member = Member::prepare();
    follow(&mut member, &influxd);
    member.run();
    until("InfluxDB has stored a token", || {
        let stored = influxd.query("SELECT * FROM _internal.monitor.subscriber").to_string();
        if stored.contains("~subscriber:") { Ok(()) } else { Err(stored) }
    });

    // The second task gets its points from InfluxDB's history first.
    let from = "stream|from().measurement('subscriber').groupBy(*)";
    for (id, node) in [("live", ""), ("past", "|window().period(10m).every(1s)")] {
        let script = format!("{from}{node}|httpOut('out')");
        let dbrps = json!([{"db": "_internal", "rp": "monitor"}]);
        let task = json!({"id": id, "script": script, "status": "enabled", "dbrps": dbrps});
        member.send("POST", "/tasks", &task).expect("defined");
        let shown = until("the task has the destination", || {
            let shown = member.json(&format!("/tasks/{id}/out"))?.to_string();
            if shown.contains("/subscription") { Ok(shown) } else { Err(shown) }
        });
        assert!(!shown.contains("~subscriber"), "{shown}");
    }
    for (query, status) in [
        ("SELECT+*+FROM+_internal.monitor.subscriber", 400),
        ("SELECT+*+FROM+_internal.monitor./sub/", 400),
        ("SELECT+*+FROM+_internal.monitor.runtime,/sub/", 200),
        ("SELECT+*+FROM+_internal.monitor.runtime,monitor./sub/", 200),
        ("SELECT+last(writeFailures)+FROM+_internal.monitor.subscriber", 200),
    ] {
        let path = format!("/kapacitor/v1/influxdb/query?q={query}");
        let answer = member.ask("GET", &path, b"").expect("a response");
        assert_eq!(
            (answer.status, answer.text().contains("~subscriber")),
            (status, false),
            "{query}"
        );
    }
}
