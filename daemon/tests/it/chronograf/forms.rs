//! The page "Configure Alert Endpoints", and the handlers that a rule can have.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::http::{HeaderMap, Uri};
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::rules::create_with_handler;
use super::{JSON, SCRIPTED, TEXT, from_page, page_reads, prepare};
use crate::daemon::{Daemon, alerts_in};
use crate::http_client::Answer;
use crate::wait::{same, until};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Form {
    section: String,
    /// What the form sends, besides `enabled`.
    set: Map<String, Json>,
    /// The options that the API shows in another way. A secret is `true` unless it is listed here.
    #[serde(default)]
    shown: Map<String, Json>,
    /// What the test button sends.
    #[serde(default)]
    test: Map<String, Json>,
    /// What the receiver gets, both from the test button and from a rule.
    heard: Vec<String>,
    /// What the rule builder adds to an alert node.
    handler: String,
}

/// All that the fake receivers have got.
#[derive(Clone, Default)]
struct Heard(Arc<Mutex<String>>);

impl Heard {
    fn add(&self, text: &str) {
        self.0.lock().expect("no panic").push_str(text);
    }

    /// Waits for these texts, then forgets everything.
    async fn wait_for(&self, texts: &[String]) {
        until(&format!("the receiver gets {texts:?}"), async || {
            let all = self.0.lock().expect("no panic").clone();
            if texts.iter().all(|text| all.contains(text.as_str())) { Ok(()) } else { Err(all) }
        })
        .await;
        self.0.lock().expect("no panic").clear();
    }

    /// Starts an HTTP server, and returns its URL.
    async fn over_http(&self) -> String {
        let heard = self.clone();
        let respond = move |uri: Uri, headers: HeaderMap, body: String| async move {
            heard.add(&format!("{uri} {headers:?} {body}\n"));
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        tokio::spawn(async { axum::serve(listener, Router::new().fallback(respond)).await });
        url
    }

    /// Starts a mail server, or else one that takes a line and responds like Sensu.
    async fn over_tcp(&self, is_mail: bool) -> SocketAddr {
        let heard = self.clone();
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(heard.clone().converse(stream, is_mail));
            }
        });
        address
    }

    async fn converse(self, stream: TcpStream, is_mail: bool) -> std::io::Result<()> {
        let (reader, mut writer) = stream.into_split();
        let mut lines = BufReader::new(reader).lines();
        if !is_mail {
            let line = lines.next_line().await?;
            self.add(&line.unwrap_or_default());
            return writer.write_all(b"ok").await;
        }
        writer.write_all(b"220 ready\r\n").await?;
        let mut is_in_text = false;
        while let Some(line) = lines.next_line().await? {
            self.add(&line);
            let reply = match (is_in_text, line.as_str()) {
                (false, "DATA") => "354 go on\r\n",
                (false, "QUIT") => "221 bye\r\n",
                (false, _) | (true, ".") => "250 ok\r\n",
                (true, _) => continue,
            };
            is_in_text = reply.starts_with("354");
            writer.write_all(reply.as_bytes()).await?;
        }
        Ok(())
    }
}

/// Posts a change to a path below `/config/`.
async fn change(member: &Daemon, path: &str, body: &Json) -> Answer {
    let path = format!("/kapacitor/v1/config/{path}");
    from_page(member, "POST", &path, &[JSON, SCRIPTED], body).await
}

async fn save(member: &Daemon, path: &str, body: &Json) {
    let answer = change(member, path, body).await;
    assert_eq!(answer.status, 204, "{path}: {}", answer.text());
}

/// The elements of a section. The page always reads the whole configuration.
async fn elements(member: &Daemon, section: &str) -> Json {
    let config = page_reads(member, "/kapacitor/v1/config").await.success().json();
    config["sections"][section]["elements"].clone()
}

/// Presses the test button, and returns the result.
async fn press_test(member: &Daemon, section: &str, options: &Json) -> Json {
    let list = page_reads(member, "/kapacitor/v1/service-tests").await.success().json();
    let service = list["services"].as_array().into_iter().flatten().find(|s| s["name"] == section);
    let href = service.and_then(|s| s["link"]["href"].as_str()).expect("a test of the section");
    from_page(member, "POST", href, &[TEXT, SCRIPTED], options).await.success().json()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_form_is_saved_read_back_tested_and_used_by_a_rule() {
    let heard = Heard::default();
    let url = heard.over_http().await;
    let forms = include_str!("forms.yaml")
        .replace("$URL", &url)
        .replace("$LINES", &heard.over_tcp(false).await.to_string())
        .replace("$MAIL_PORT", &heard.over_tcp(true).await.port().to_string());
    let forms: Vec<Form> = serde_yaml::from_str(&forms).expect("a list of forms");
    let mut member = prepare().await;
    for section in ["[opsgenie]", "[opsgenie2]", "[telegram]"] {
        member.set(section, "url", &format!("\"{url}/bot\""));
    }
    member.run().await;
    for Form { section, mut set, shown, test, heard: mut texts, handler } in forms {
        let path = format!("{section}/");
        assert_eq!(elements(&member, &section).await[0]["options"]["enabled"], false, "{section}");
        set.insert("enabled".to_owned(), Json::Bool(true));
        save(&member, &path, &json!({"set": set})).await;

        let element = elements(&member, &section).await[0].clone();
        let secrets = element["redacted"].as_array().cloned().unwrap_or_default();
        let is_secret = |key: &str| secrets.contains(&Json::from(key));
        for (key, value) in &set {
            let usual = if is_secret(key) { Json::Bool(true) } else { value.clone() };
            let expected = shown.get(key).unwrap_or(&usual);
            assert_eq!(element["options"].get(key), Some(expected), "{section}: {key}");
        }
        // When it is saved again, the form leaves out the secrets that are set.
        set.retain(|key, _| !(is_secret(key) && element["options"][key.as_str()] == true));
        save(&member, &path, &json!({"set": set})).await;

        let result = press_test(&member, &section, &Json::Object(test)).await;
        assert_eq!(result, json!({"success": true, "message": ""}), "{section}");
        heard.wait_for(&texts).await;

        create_with_handler(&member, &section, &handler).await;
        member.write(&format!("{section},host=a load=95")).await;
        texts.push(format!("{section}-is-CRITICAL"));
        heard.wait_for(&texts).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_handlers_without_a_form_get_the_alert_of_a_rule() {
    let heard = Heard::default();
    let url = heard.over_http().await;
    let address = heard.over_tcp(false).await;
    let mut member = prepare().await;
    member.run().await;
    let [log, copy] = ["alerts.log", "copy"].map(|name| member.path(name));
    for (name, handler) in [
        ("post", format!(".post('{url}').header('X-Team', 'ops')")),
        ("tcp", format!(".tcp('{address}')")),
        ("log", format!(".log('{}')", log.display())),
        ("exec", format!(".exec('tee', '{}')", copy.display())),
    ] {
        create_with_handler(&member, name, &handler).await;
        member.write(&format!("{name},host=a load=95")).await;
    }
    let texts = ["post-is-CRITICAL", "x-team", "tcp-is-CRITICAL"].map(str::to_owned);
    heard.wait_for(&texts).await;
    until("the file and the program have the alert", async || {
        let copied = std::fs::read_to_string(&copy).unwrap_or_default();
        same(&(alerts_in(&log).len(), copied.contains("exec-is-CRITICAL")), &(1, true))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_further_slack_workspace_is_added_changed_tested_and_deleted() {
    let heard = Heard::default();
    let url = heard.over_http().await;
    let mut member = prepare().await;
    member.run().await;
    let first = json!({"enabled": true, "url": format!("{url}/first"), "channel": "#a"});
    save(&member, "slack/", &json!({"set": first})).await;
    let second =
        json!({"enabled": true, "url": format!("{url}/second"), "channel": "", "workspace": "two"});
    save(&member, "slack/", &json!({"add": second})).await;
    save(&member, "slack/two", &json!({"set": {"enabled": true, "channel": "#b"}})).await;
    for (at, (workspace, hook)) in [("", "/first"), ("two", "/second")].into_iter().enumerate() {
        let options = elements(&member, "slack").await[at]["options"].clone();
        assert_eq!(options["workspace"], workspace);
        let test = json!({"workspace": workspace, "channel": options["channel"]});
        assert_eq!(press_test(&member, "slack", &test).await["success"], true);
        heard.wait_for(&[hook.to_owned(), format!("\"channel\":{}", options["channel"])]).await;
    }
    save(&member, "slack", &json!({"remove": ["two"]})).await;
    assert_eq!(elements(&member, "slack").await[1], Json::Null);
}

/// `e2e/tests/processes/kafka.rs` presses the test button with a broker.
#[tokio::test(flavor = "multi_thread")]
async fn kafka_clusters_are_saved_added_used_by_a_rule_and_deleted() {
    let mut member = prepare().await;
    member.run().await;
    assert_eq!(elements(&member, "kafka").await[0]["options"]["id"], "default");
    let mut form = json!({
        "enabled": true, "brokers": ["127.0.0.1:1"], "timeout": "5s", "batch-size": 0,
        "batch-timeout": "0s", "use-ssl": false, "ssl-ca": "", "ssl-cert": "", "ssl-key": "",
        "insecure-skip-verify": false,
    });
    save(&member, "kafka/default", &json!({"set": form})).await;
    let options = elements(&member, "kafka").await[0]["options"].clone();
    for (key, value) in form.as_object().expect("a form") {
        assert_eq!(options.get(key), Some(value), "{key}");
    }
    // The durations of a new form are empty.
    for (key, value) in [("id", "yard"), ("timeout", ""), ("batch-timeout", "")] {
        form[key] = Json::from(value);
    }
    save(&member, "kafka/", &json!({"add": form})).await;
    assert_eq!(elements(&member, "kafka").await[1]["options"]["id"], "yard");
    let handler = ".kafka().cluster('yard').kafkaTopic('alerts').template('{{ .Message }}')";
    create_with_handler(&member, "kafka", handler).await;
    save(&member, "kafka", &json!({"remove": ["yard"]})).await;
    assert_eq!(elements(&member, "kafka").await[1], Json::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mail_server_without_a_password_can_be_replaced() {
    let mut member = prepare().await;
    member.run().await;
    for host in ["a.example", "b.example"] {
        let password = elements(&member, "smtp").await[0]["options"]["password"].to_string();
        assert_eq!(password, "false");
        let form = json!({
            "enabled": true, "host": host, "port": "25", "from": "kap@example.com", "to": [],
            "username": "", "password": password,
        });
        save(&member, "smtp/", &json!({"set": form})).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_can_show_why_saving_or_testing_failed() {
    let mut member = prepare().await;
    member.run().await;
    let form = json!({"enabled": true, "routing-key": "s3cret", "url": "http://127.0.0.1:1"});
    save(&member, "pagerduty2/", &json!({"set": form})).await;
    for (path, form, shown) in [
        ("talk/", json!({"enabled": true, "url": "", "author_name": ""}), "must specify url"),
        (
            "pagerduty2/",
            json!({"enabled": true, "url": "http://127.0.0.1:2"}),
            "changing url requires setting routing-key again",
        ),
    ] {
        let error = change(&member, path, &json!({"set": form})).await.error();
        // The page shows only the part after the last colon.
        assert_eq!(error.rsplit(": ").next(), Some(shown), "{error}");
    }
    let result = press_test(&member, "pagerduty2", &json!({})).await;
    assert_eq!(result["success"], false);
    assert!(result["message"].as_str().is_some_and(|text| !text.is_empty()), "{result}");
}
