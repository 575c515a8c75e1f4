//! What local clients may do by default, the audit trail, and single sign-on behind nginx.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use e2e::http::{self, Answer};
use e2e::{Member, Process, program, until};
use serde_json::json;

use crate::problems::{LOGINS, put, reported};

const SCRIPT: &str =
    "stream|from()|alert().message('KEY-IN-SCRIPT').crit(lambda: TRUE).topic('cpu')|httpOut('o')";
const MUTING: &str = r#"{"topic": "*", "end": "2200-01-01T00:00:00Z"}"#;
const SILENCE: &str = r#"{"task": "cpu", "author": "boss",
    "begin": "2200-01-01T00:00:00Z", "end": "2200-01-02T00:00:00Z"}"#;

/// The audit trail is written at every log level, so these tests choose the quietest.
fn member() -> Member {
    let mut member = Member::prepare();
    member.set("[logging]", "level", "\"ERROR\"");
    member
}

/// `line` is a method and a path. `login` is `USER:PASSWORD`, or empty.
pub(crate) fn ask(to: SocketAddr, login: &str, line: &str, body: &str) -> Answer {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    let basic = format!("Basic {}", STANDARD.encode(login));
    let headers = if login.is_empty() { Vec::new() } else { vec![("Authorization", &*basic)] };
    http::request(to, method, &path.replace("/v1", "/kapacitor/v1"), &headers, body.as_bytes())
        .expect("it responds")
}

/// Defines a task and a handler with the token as a password, as Chronograf would. Returns that
/// login.
fn define(member: &Member) -> String {
    let token = std::fs::read_to_string(member.data_dir().join("admin.token")).expect("a token");
    let login = format!("chronograf:{}", token.trim());
    let task = json!({"id": "cpu", "script": SCRIPT, "dbrps": [{"db": "d", "rp": "r"}], "status": "enabled"});
    let handler =
        json!({"id": "h", "kind": "post", "options": {"url": "http://127.0.0.1:1/KEY-IN-HANDLER"}});
    for (line, body) in [("POST /v1/tasks", task), ("POST /v1/alerts/topics/cpu/handlers", handler)]
    {
        let defined =
            ask(member.http(), &login, line, &body.to_string()).success().expect("it is defined");
        assert_eq!(defined.json()["modified-by"], "admin");
    }
    login
}

fn wait_for_audit(member: &Member, parts: &[&str]) {
    until(&format!("the audit trail has {parts:?}"), || {
        let log = member.log();
        let has_all = |line: &str| {
            line.contains("service=audit") && parts.iter().all(|part| line.contains(part))
        };
        if log.lines().any(has_all) { Ok(()) } else { Err(log) }
    });
}

#[test]
fn without_a_login_local_clients_can_look_write_points_and_silence() {
    let mut member = member();
    member.run();
    let login = define(&member);
    for (line, body, status) in [
        ("POST /write?db=d&rp=r&u=influx&p=its-password", "m v=1", 204),
        ("POST /v1/silences", SILENCE, 200),
        ("POST /v1/silences", MUTING, 401),
        ("GET /metrics", "", 200),
        ("GET /v1/tasks", "", 200),
        ("GET /v1/tasks/cpu", "", 200),
        ("GET /v1/alerts/topics/cpu/handlers", "", 200),
        ("GET /v1/history", "", 200),
        ("GET /v1/problems", "", 200),
        ("GET /v1/debug/vars", "", 200),
        ("GET /ui/task?id=cpu", "", 200),
        ("GET /v1/nothing", "", 404),
        ("GET /ui/script?id=cpu", "", 401),
        ("GET /ui/explain?task=cpu", "", 401),
        ("GET /v1/explain?task=cpu", "", 401),
        ("GET /v1/tasks?fields=script", "", 401),
        ("GET /v1preview/tasks/cpu/o", "", 401),
        ("GET /v1/alerts/topics/cpu/handlers/h", "", 401),
        ("GET /v1/templates", "", 401),
        ("GET /v1/config", "", 401),
        ("GET /v1/logs", "", 401),
        ("POST /v1/tasks", "{}", 401),
        ("POST /v1/loglevel", "{}", 401),
        ("POST /v1/managed", "{}", 401),
        ("DELETE /v1/tasks/cpu", "", 401),
    ] {
        let answer = ask(member.http(), "", line, body);
        let text = answer.text();
        assert_eq!(answer.status, status, "{line}: {text}");
        // The message of the alert is meant to be seen.
        assert!(
            !text.contains("KEY-IN")
                || line.contains("history") && !text.contains("KEY-IN-HANDLER"),
            "{line}: {text}"
        );
        if status == 401 && line.contains("/ui/") {
            assert!(text.contains("Login required") && text.contains("admin.token"), "{text}");
        } else if status == 401 {
            let error = answer.json()["error"].as_str().expect("an error").to_owned();
            let (_, shown) =
                error.rsplit_once(':').expect("Chronograf shows the part after the last colon");
            assert!(
                shown.contains("this requires") && shown.contains("admin.token"),
                "{line}: {error}"
            );
        }
    }
    assert!(
        ask(member.http(), &login, "GET /ui/script?id=cpu", "").text().contains("KEY-IN-SCRIPT")
    );
    let author = member.json("/silences").expect("listed")["silences"][0]["author"].to_string();
    assert_eq!(author, "\"boss (localhost)\"");

    assert_eq!(ask(member.http(), "mallory:guess", "GET /v1/config", "").status, 401);
    wait_for_audit(&member, &["user=admin", "address=127.", r#"verb=create object="task cpu""#]);
    wait_for_audit(&member, &[r#"verb=denied object="DELETE /kapacitor/v1/tasks/cpu""#]);
    assert_eq!(ask(member.http(), "ceo:guess", "POST /v1/silences", SILENCE).status, 200);
    wait_for_audit(&member, &["user=\"\" login=failed", "verb=create", "silence"]);
    wait_for_audit(&member, &["login=failed", "verb=log-in", "GET /kapacitor/v1/config"]);
    let (_, token) = login.split_once(':').expect("a password");
    assert_eq!(ask(member.http(), &format!("{token}:"), "GET /v1/logs", "").status, 401);
    wait_for_audit(&member, &["login=failed", "verb=log-in", "GET /kapacitor/v1/logs"]);
    assert!(!member.log().contains(token), "a name that no user has may be a secret");
    assert!(!member.log().contains("/write"), "points are no change");
}

#[test]
fn silences_without_a_login_leave_room_for_tasks() {
    let mut member = member();
    member.run();
    let silence = |tags: usize| {
        let tags: BTreeMap<_, _> = (0..tags).map(|n| (n.to_string(), "x".repeat(900))).collect();
        json!({"tags": tags, "begin": "2200-01-01T00:00:00Z", "end": "2200-01-02T00:00:00Z"})
            .to_string()
    };
    let add = |login: &str, tags| ask(member.http(), login, "POST /v1/silences", &silence(tags));
    assert!(add("", 20).text().contains("use fewer matchers"));
    let refused = (0..400).map(|_| add("", 8)).find(|answer| answer.status != 200);
    assert!(refused.expect("there is a limit").text().contains("too many silences"));
    assert_eq!(add(&define(&member), 1).status, 200);
}

#[test]
fn hosts_with_an_old_password_are_a_problem_and_lock_no_one_out() {
    let mut member = member();
    let users = put(&member, "users.yaml", "[{name: host, password: new, permissions: [all]}]");
    member.set("[http]", "auth-enabled", "true").set("[auth]", "enabled", "true");
    member.set("[auth]", "users-file", &format!("\"{}\"", users.display()));
    member.set("[auth]", "bcrypt-cost", "4").run();
    let write = |login: &str| ask(member.http(), login, "POST /write?db=d&rp=r", "m v=1").status;
    for _ in 0..100 {
        assert_eq!(["host:old", "deleted:old", "host:new"].map(write), [401, 401, 204]);
    }
    reported(std::slice::from_ref(&member), &LOGINS, || {});
    assert!((0..100).any(|guess| write(&format!("host:{guess}")) == 503), "guessing is throttled");
}

/// Under `e2e/wrappers/rootless.sh`, root is the only user.
const NGINX: &str = r#"
daemon off; master_process off; user root; pid nginx.pid; error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
    server {
        listen HOST:8080;
        auth_basic "people"; auth_basic_user_file people;
        location / {
            proxy_bind 127.0.0.77;
            proxy_pass http://HOST:9092;
            proxy_set_header X-Forwarded-User $remote_user;
            proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
            proxy_set_header Authorization "";
        }
    }
}"#;

#[test]
fn a_trusted_proxy_logs_people_in() {
    let nginx = program::need("nginx");
    let mut member = member();
    let directory = member.directory().to_owned();
    for (name, text) in [
        ("nginx.conf", &*NGINX.replace("HOST", &member.host().to_string())),
        ("people", "ann:{PLAIN}pw\nbob:{PLAIN}pw\neve:{PLAIN}pw\n"),
        ("users.yaml", "[{name: ann, permissions: [api]}, {name: bob, permissions: [read]}]"),
    ] {
        std::fs::write(directory.join(name), text).expect("the directory is writable");
    }
    member.set("[http]", "auth-enabled", "true").set("[auth]", "enabled", "true");
    member.set("[auth]", "users-file", &format!("\"{}\"", directory.join("users.yaml").display()));
    member.set("[auth]", "user-header", "\"X-Forwarded-User\"");
    // The test's own requests stand for those of a load balancer, which passes any header on.
    member.set("[auth]", "trusted-proxies", "[\"127.0.0.1\"]");
    member.set("[auth]", "sign-on-proxies", "[\"127.0.0.77\"]").run();
    define(&member);
    let mut command = Command::new(nginx);
    command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(&directory);
    let _nginx = Process::start(command, "nginx", &directory.join("nginx.log")).expect("it starts");
    let proxy = SocketAddr::from((member.host(), 8080));
    until("nginx listens", || std::net::TcpStream::connect(proxy));

    for (login, line, body, status) in [
        ("bob:pw", "GET /metrics", "", 200),
        ("bob:pw", "POST /v1/silences", SILENCE, 403),
        ("bob:pw", "GET /v1/tasks?fields=script", "", 403),
        ("eve:pw", "GET /v1/tasks", "", 403),
        ("ann:pw", "POST /v1/silences", SILENCE, 200),
        ("ann:pw", "PATCH /v1/tasks/cpu", r#"{"status": "disabled"}"#, 200),
        ("ann:pw", "POST /v1/managed", "{}", 403),
    ] {
        assert_eq!(ask(proxy, login, line, body).status, status, "{login} {line}");
    }
    assert_eq!(member.json("/silences").expect("listed")["silences"][0]["author"], "ann");
    assert_eq!(member.json("/tasks/cpu").expect("shown")["modified-by"], "ann");
    wait_for_audit(&member, &["user=ann", r#"verb=disable object="task cpu""#]);
    assert!(!member.log().contains("127.0.0.77"), "the address is that of the client");

    let users = "[{name: ann, permissions: [api]}, {name: bob, permissions: [silence]}, \
                 {name: '*', permissions: [read]}]";
    put(&member, "users.yaml", users);
    until("all colleagues may look", || ask(proxy, "eve:pw", "GET /ui/alerts", "").success());
    for (to, login, line, body, status) in [
        (proxy, "eve:pw", "POST /v1/silences", SILENCE, 403),
        (proxy, "bob:pw", "POST /v1/silences", SILENCE, 200),
        (proxy, "bob:pw", "GET /ui/alerts", "", 200),
        (member.http(), "", "GET /ui/alerts", "", 401),
        (member.http(), "*:", "GET /ui/alerts", "", 401),
    ] {
        assert_eq!(ask(to, login, line, body).status, status, "{login} {line}");
    }
    wait_for_audit(&member, &["user=eve", "verb=denied", "POST /kapacitor/v1/silences"]);
    wait_for_audit(&member, &[r#"login=internal verb=create object="user *" detail=[read]"#]);

    let forged =
        http::request(member.http(), "GET", "/metrics", &[("X-Forwarded-User", "ann")], b"");
    assert_eq!(forged.expect("it responds").status, 401);
    assert_eq!(ask(member.http(), "ann:", "GET /metrics", "").status, 401, "she has no password");
    wait_for_audit(&member, &["login=failed claimed=ann"]);
}
