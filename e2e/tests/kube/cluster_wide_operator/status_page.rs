//! The status page under an external name and path. The test plays the ingress controller: it
//! follows the chart's Ingress to the Service, and sends the headers of a browser's request whose
//! TLS has ended there.

use std::net::SocketAddr;
use std::time::UNIX_EPOCH;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use e2e::http::{self, Answer};
use e2e::until;

use super::chart::upgrade;
use crate::cluster::{node, text};
use crate::namespace::{Namespace, must};

/// Browsers leave the default port out of `Origin`.
const VALUES: &str = "
replicas: 2
persistence: {size: 64Mi}
externalUrl: https://kapacitor.example.com:443/kapacitor
service: {type: NodePort}
ingress: {enabled: true}
";

/// A browser that has opened the page at `https://HOST/PREFIX`.
#[derive(Clone)]
struct Browser {
    service: SocketAddr,
    host: String,
    prefix: String,
    /// The `Authorization` header.
    login: String,
}

impl Browser {
    fn send(&self, method: &str, path: &str, form: &str) -> Result<Answer, String> {
        let origin = format!("https://{}", self.host);
        let headers = [
            ("Host", &*self.host),
            ("Origin", &origin),
            ("Authorization", &self.login),
            ("Sec-Fetch-Site", "same-origin"),
            ("Content-Type", "application/x-www-form-urlencoded"),
            ("X-Forwarded-Proto", "https"),
            ("X-Forwarded-For", "192.0.2.1"),
        ];
        let path = format!("{}{path}", self.prefix);
        http::request(self.service, method, &path, &headers, form.as_bytes())
            .map_err(|error| error.to_string())
    }

    /// Opens a page, and submits its form.
    fn submit(&self, page: &str, action: &str, fields: &str) -> Answer {
        let token = until(&format!("{page} has a form"), || {
            let html = self.send("GET", page, "")?.success()?.text();
            let (_, rest) = html.split_once(r#"name="token" value=""#).ok_or("it has no token")?;
            Ok::<_, String>(rest.split('"').next().unwrap_or_default().to_owned())
        });
        must(self.send("POST", action, &format!("token={token}&{fields}")))
    }
}

#[test]
fn silences_and_acknowledgements_work_under_the_external_name() {
    let namespace = Namespace::new("page");
    let cluster = upgrade(&namespace, VALUES);
    cluster.await_sync(2);
    cluster.define_hot(2);
    let now = UNIX_EPOCH.elapsed().expect("it is after 1970").as_nanos();
    for ordinal in 0..2 {
        must(cluster.write(ordinal, &format!("m,host=a v=10 {now}")));
    }

    let rule = &namespace.get("ingress", "demo")["spec"]["rules"][0];
    let backend = &rule["http"]["paths"][0]["backend"]["service"];
    let port = &namespace.get("service", &text(&backend["name"]))["spec"]["ports"][0];
    assert_eq!(port["name"], backend["port"]["name"]);
    let service = format!("{}:{}", node(), port["nodePort"]).parse().expect("an address");
    let prefix = text(&rule["http"]["paths"][0]["path"]);
    assert_eq!(prefix, "/kapacitor");
    let password = must(cluster.exec(0, &["kapacitorctl", "user", "add", "ann"]));
    let login = format!("Basic {}", STANDARD.encode(format!("ann:{}", password.trim())));
    let browser = Browser { service, host: text(&rule["host"]), prefix, login };
    let stranger = Browser { host: "evil.example".to_owned(), ..browser.clone() };
    let anonymous = Browser { login: String::new(), ..browser.clone() };

    for (path, status) in [("", 307), ("/", 303), ("/kapacitor/v1/ping", 204)] {
        until(&format!("{path:?} below the external path has the status {status}"), || {
            let answer = browser.send("GET", path, "")?;
            if answer.status == status { Ok(()) } else { Err(answer.status.to_string()) }
        });
    }

    assert_eq!(must(anonymous.send("GET", "/ui/alert?topic=hot&id=a", "")).status, 401);
    for (page, action, fields, list) in [
        ("/ui/alert?topic=hot&id=a", "/ui/acknowledge", "topic=hot&id=a", "acknowledgements"),
        ("/ui/new-silence?task=hot", "/ui/new-silence", "task=hot&for=2h", "silences"),
    ] {
        assert_eq!(stranger.submit(page, action, fields).status, 403, "{action}");
        let answer = browser.submit(page, action, fields);
        assert_eq!(answer.status, 303, "{action}: {}", answer.text());
        until(&format!("both members list one of {list}"), || {
            (0..2).try_for_each(|ordinal| {
                let all = cluster.http(ordinal, "GET", &format!("/{list}"), "")?.success()?.json();
                let count = all[list].as_array().map(Vec::len);
                if count == Some(1) { Ok(()) } else { Err(all.to_string()) }
            })
        });
    }

    upgrade(&namespace, &VALUES.replace("NodePort", "ClusterIP"));
    until("the port on the node is closed again", || {
        let spec = &namespace.get("service", "demo")["spec"];
        if spec["ports"][0]["nodePort"].is_null() { Ok(()) } else { Err(spec.to_string()) }
    });
}
