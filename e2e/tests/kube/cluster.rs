//! A KapacitorCluster of a test: what its user does and sees.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use e2e::http::{self, Answer};
use e2e::{Influx, until};
use ed25519_dalek::{Signer as _, SigningKey};
use serde_json::{Value as Json, json};

use crate::kubectl::kubectl;
use crate::namespace::{Namespace, must};

/// A cleanup policy with a short deadline.
pub(crate) const BEST_EFFORT: &str = "{policy: BestEffort, deadline: 10s}";

/// A spec of `n` members that subscribe to the InfluxDB of their namespace, `main`, with its
/// `cleanup`, and `more` fields.
pub(crate) fn subscribing(n: usize, cleanup: &str, more: &str) -> String {
    format!(
        "{{replicas: {n}, storage: {{size: 64Mi}}, influxdb: [{{name: main, default: true, \
         urls: ['http://influxdb:8086'], subscriptionsSyncInterval: 2s, cleanup: {cleanup}}}], {more}}}"
    )
}

/// Members keep their tasks to themselves.
pub(crate) const UNSHARED: &str = r#"extraConfig: "[cluster]\nshare-definitions = false""#;

/// A task that raises an alert of topic `hot` for each point of `smoke.autogen.m` with `v` over 9,
/// with the tag `host` as id.
pub(crate) fn hot() -> Json {
    let script = "stream|from().measurement('m')|alert().id('{{ index .Tags \"host\" }}')\
                  .crit(lambda: \"v\" > 9).topic('hot')";
    json!({
        "id": "hot", "type": "stream", "status": "enabled", "script": script,
        "dbrps": [{"db": "smoke", "rp": "autogen"}],
    })
}

/// A resource in a namespace.
#[derive(Clone, Copy)]
pub(crate) struct Cluster<'a> {
    pub(crate) namespace: &'a Namespace,
    pub(crate) name: &'static str,
}

impl<'a> Cluster<'a> {
    /// Applies a resource named `demo` with this spec (YAML flow style).
    pub(crate) fn apply(namespace: &'a Namespace, spec: &str) -> Self {
        let cluster = Self { namespace, name: "demo" };
        must(cluster.apply_spec(spec));
        cluster
    }

    /// Applies the resource with this spec; what the API server says.
    pub(crate) fn apply_spec(&self, spec: &str) -> Result<String, String> {
        let manifest = format!(
            "apiVersion: kapacitor.dev/v1alpha1\nkind: KapacitorCluster\n\
             metadata: {{name: {}}}\nspec: {spec}\n",
            self.name
        );
        self.namespace.apply(&manifest)
    }

    /// The resource.
    pub(crate) fn resource(&self) -> Json {
        self.namespace.get("kc", self.name)
    }

    /// Changes the spec by a merge patch.
    pub(crate) fn patch(&self, spec: &Json) {
        let patch = json!({ "spec": spec }).to_string();
        self.namespace.kubectl(&["patch", "kc", self.name, "--type=merge", "-p", &patch]);
    }

    /// Annotates the resource: `name=value`, or `name-` to take it away.
    pub(crate) fn annotate(&self, annotation: &str) {
        self.namespace.kubectl(&["annotate", "--overwrite", "kc", self.name, annotation]);
    }

    /// `kubectl scale`.
    pub(crate) fn scale(&self, replicas: usize) {
        self.namespace.kubectl(&["scale", "kc", self.name, &format!("--replicas={replicas}")]);
    }

    /// A condition: (status, reason).
    pub(crate) fn condition(&self, kind: &str) -> (String, String) {
        let resource = self.resource();
        let all = resource["status"]["conditions"].as_array().cloned().unwrap_or_default();
        let found = all.iter().find(|c| c["type"] == kind).cloned().unwrap_or(Json::Null);
        let text = |key: &str| found[key].as_str().unwrap_or("?").to_owned();
        (text("status"), text("reason"))
    }

    /// Waits for a condition's status and, unless it is empty, its reason.
    pub(crate) fn await_condition(&self, kind: &str, status: &str, reason: &str) {
        until(&format!("{kind} is {status} for {reason}"), || {
            let seen = self.condition(kind);
            let as_expected = seen.0 == status && (reason.is_empty() || seen.1 == reason);
            if as_expected { Ok(()) } else { Err(format!("{seen:?}")) }
        });
    }

    /// Waits until a condition has this status, and its message contains `part`.
    pub(crate) fn await_message(&self, kind: &str, status: &str, part: &str) {
        until(&format!("{kind} is {status} and mentions {part}"), || {
            let conditions = self.resource()["status"]["conditions"].clone();
            let found = conditions.as_array().into_iter().flatten().any(|condition| {
                condition["type"] == kind
                    && condition["status"] == status
                    && text(&condition["message"]).contains(part)
            });
            if found { Ok(()) } else { Err(conditions.to_string()) }
        });
    }

    /// Waits until the condition `Ready` recommends this `kubectl` command, and runs it.
    pub(crate) fn follow_advice(&self, command: &str) {
        let command = format!("-n {} {command}", self.namespace.name);
        self.await_message("Ready", "False", &format!("`kubectl {command}`"));
        must(kubectl(&command.split(' ').collect::<Vec<_>>()));
    }

    /// Waits until exactly `n` volume claims exist.
    pub(crate) fn await_claims(&self, n: usize) {
        until(&format!("there are {n} claims"), || {
            let claims = self.namespace.names("pvc");
            if claims.len() == n { Ok(()) } else { Err(format!("{claims:?}")) }
        });
    }

    /// `kubectl wait --for=condition=Ready`.
    pub(crate) fn wait_ready(&self) {
        self.namespace.kubectl(&[
            "wait",
            "--for=condition=Ready",
            "kc",
            self.name,
            "--timeout=240s",
        ]);
    }

    /// Waits until the resource says that it is stopped.
    pub(crate) fn await_stopped(&self) {
        until("the resource says that it is stopped", || {
            let seen = self.condition("Ready").1;
            if seen == "Stopped" { Ok(()) } else { Err(seen) }
        });
    }

    /// Waits until `n` members are ready and in sync, as the resource and each member say.
    pub(crate) fn await_sync(&self, n: usize) {
        until(&format!("{n} members are in sync"), || {
            let resource = self.resource();
            let status = &resource["status"];
            let seen = (
                status["observedGeneration"] == resource["metadata"]["generation"],
                status["readyReplicas"].as_u64(),
                self.condition("Ready"),
            );
            let ready = ("True".to_owned(), "InSync".to_owned());
            if seen == (true, Some(n as u64), ready) { Ok(()) } else { Err(format!("{seen:?}")) }
        });
        until(&format!("each of {n} members lists all"), || {
            (0..n).try_for_each(|ordinal| self.lists_all(ordinal, n))
        });
    }

    /// This member's list holds exactly the first `n` pods, by their stable names, alive.
    fn lists_all(&self, ordinal: usize, n: usize) -> Result<(), String> {
        let view = self.view(ordinal)?;
        let members = view["members"].as_array().cloned().unwrap_or_default();
        let seen: BTreeSet<(String, String)> =
            members.iter().map(|m| (text(&m["rpc-address"]), text(&m["status"]))).collect();
        let expected: BTreeSet<(String, String)> =
            (0..n).map(|o| (format!("{}:9091", self.host(o)), "alive".to_owned())).collect();
        if seen == expected { Ok(()) } else { Err(format!("member {ordinal} lists {seen:?}")) }
    }

    /// The stable host name of a member.
    pub(crate) fn host(&self, ordinal: usize) -> String {
        let name = self.name;
        let namespace = &self.namespace.name;
        format!("{name}-{ordinal}.{name}-members.{namespace}.svc.cluster.local")
    }

    /// The pod of a member.
    pub(crate) fn pod(&self, ordinal: usize) -> String {
        format!("{}-{ordinal}", self.name)
    }

    /// Pods of this cluster.
    pub(crate) fn pods(&self) -> BTreeSet<String> {
        let ours = format!("{}-", self.name);
        let digits = |p: &String| {
            p.strip_prefix(&ours).is_some_and(|rest| rest.bytes().all(|b| b.is_ascii_digit()))
        };
        self.namespace.names("pods").into_iter().filter(digits).collect()
    }

    /// Waits until exactly the first `n` pods exist.
    pub(crate) fn await_pods(&self, n: usize) {
        let expected: BTreeSet<String> = (0..n).map(|o| self.pod(o)).collect();
        until(&format!("there are {n} pods"), || {
            let seen = self.pods();
            if seen == expected { Ok(()) } else { Err(format!("{seen:?}")) }
        });
    }

    /// Asks a member's HTTP API. It logs in as an admin, except to write points.
    pub(crate) fn http(
        &self,
        ordinal: usize,
        method: &str,
        path: &str,
        body: &str,
    ) -> Result<Answer, String> {
        let to = SocketAddr::new(self.namespace.pod_ip(&self.pod(ordinal))?, 9092);
        let login = match path {
            "/cluster" => self.signed_login(&self.host(ordinal))?,
            _ if path.starts_with("/write") => format!("Token {}", self.write_token()?),
            _ => self.signed_login(&text(&self.view(ordinal)?["cluster-id"]))?,
        };
        let headers = [("Authorization", &*login)];
        let path = format!("/kapacitor/v1{path}");
        http::request(to, method, &path, &headers, body.as_bytes())
            .map_err(|e| format!("{to}: {e}"))
    }

    /// The token in the Secret that the operator generates.
    pub(crate) fn write_token(&self) -> Result<String, String> {
        let secret = self.namespace.get("secret", &format!("{}-write-token", self.name));
        let token = STANDARD.decode(secret["data"]["token"].as_str().ok_or("there is no token")?);
        Ok(String::from_utf8_lossy(&token.map_err(|e| e.to_string())?).into_owned())
    }

    /// A token that is signed with the operator's key. With a member's host name as its audience it
    /// can read, and with the ID of the cluster it can do everything.
    fn signed_login(&self, audience: &str) -> Result<String, String> {
        let decode = |text: &str| STANDARD.decode(text).map_err(|e| e.to_string());
        let secret = self.namespace.get("secret", &format!("{}-admin-key", self.name));
        let pem = decode(secret["data"]["private-key.pem"].as_str().ok_or("there is no key")?)?;
        let der = decode(String::from_utf8_lossy(&pem).lines().nth(1).unwrap_or_default())?;
        let key = SigningKey::from_bytes(der.last_chunk().ok_or("the key is too short")?);
        let claims = json!({"aud": audience, "exp": 4_000_000_000_u64});
        let parts =
            [json!({"alg": "EdDSA"}), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
        let signed = parts.join(".");
        Ok(format!(
            "Bearer {signed}.{}",
            URL_SAFE_NO_PAD.encode(key.sign(signed.as_bytes()).to_bytes())
        ))
    }

    /// The metrics of a member.
    pub(crate) fn metrics(&self, ordinal: usize) -> Result<String, String> {
        let to = SocketAddr::new(self.namespace.pod_ip(&self.pod(ordinal))?, 9092);
        let answer = http::request(to, "GET", "/metrics", &[], b"").map_err(|e| e.to_string())?;
        Ok(answer.success()?.text())
    }

    /// A member's view of its cluster.
    pub(crate) fn view(&self, ordinal: usize) -> Result<Json, String> {
        Ok(self.http(ordinal, "GET", "/cluster", "")?.success()?.json())
    }

    /// Member IDs by ordinal, as the members say; those that answer.
    pub(crate) fn member_ids(&self, n: usize) -> BTreeMap<usize, String> {
        let id = |o: usize| Some((o, text(&self.view(o).ok()?["member-id"])));
        (0..n).filter_map(id).collect()
    }

    /// Waits until a member has another ID than this, and gives it.
    pub(crate) fn await_other_id(&self, ordinal: usize, old: &str) -> String {
        until(&format!("member {ordinal} is another one"), || {
            let id = text(&self.view(ordinal)?["member-id"]);
            if id == old || id == "?" { Err(id) } else { Ok(id) }
        })
    }

    /// The cluster ID that all `n` members agree on.
    pub(crate) fn cluster_id(&self, n: usize) -> String {
        let ids: BTreeSet<String> =
            (0..n).map(|o| text(&must(self.view(o))["cluster-id"])).collect();
        assert_eq!(ids.len(), 1, "members of one cluster: {ids:?}");
        let id = ids.into_iter().next().expect("there is one");
        assert_eq!(self.resource()["status"]["clusterID"], json!(id), "as the resource says");
        id
    }

    /// `kubectl exec` of one of our programs in a member.
    pub(crate) fn exec(&self, ordinal: usize, command: &[&str]) -> Result<String, String> {
        self.namespace.try_kubectl(&[&["exec", &self.pod(ordinal), "--"], command].concat())
    }

    /// Defines [`hot`]; returns when these members run it.
    pub(crate) fn define_hot(&self, members: usize) {
        self.define(0, &hot());
        self.await_task("hot", members);
    }

    /// Defines a task on a member.
    pub(crate) fn define(&self, ordinal: usize, task: &Json) {
        must(self.http(ordinal, "POST", "/tasks", &task.to_string()).and_then(Answer::success));
    }

    /// Waits until the first `members` run a task.
    pub(crate) fn await_task(&self, id: &str, members: usize) {
        until(&format!("{members} members run {id}"), || {
            (0..members).try_for_each(|ordinal| {
                let path = format!("/tasks/{id}");
                let task: Json = self.http(ordinal, "GET", &path, "")?.success()?.json();
                if task["executing"] == true { Ok(()) } else { Err(task.to_string()) }
            })
        });
    }

    /// Defines the handler `tell` of topic `hot`, which posts to `url`, on one member.
    pub(crate) fn define_handler(&self, ordinal: usize, url: &str) {
        let body = json!({"id": "tell", "kind": "post", "options": {"url": url}});
        let answer = self.http(ordinal, "POST", "/alerts/topics/hot/handlers", &body.to_string());
        must(answer.and_then(Answer::success));
    }

    /// Writes lines to a member.
    pub(crate) fn write(&self, ordinal: usize, lines: &str) -> Result<(), String> {
        self.http(ordinal, "POST", "/write?db=smoke&rp=autogen", lines)?.success().map(drop)
    }

    /// `status.members`: pod name to (state, Member ID).
    pub(crate) fn recorded(&self) -> BTreeMap<String, (String, String)> {
        let resource = self.resource();
        let members = resource["status"]["members"].as_array().cloned().unwrap_or_default();
        let entry = |m: &Json| (text(&m["name"]), (text(&m["state"]), text(&m["memberID"])));
        members.iter().map(entry).collect()
    }

    /// Waits until `status.members` has exactly the first `n` pods.
    pub(crate) fn await_recorded(&self, n: usize) {
        let expected: BTreeSet<String> = (0..n).map(|o| self.pod(o)).collect();
        until(&format!("the status has {n} members"), || {
            let seen = self.recorded();
            if seen.keys().cloned().collect::<BTreeSet<_>>() == expected {
                Ok(())
            } else {
                Err(format!("{seen:?}"))
            }
        });
    }

    /// Waits until an event about the resource has this reason.
    pub(crate) fn await_event(&self, reason: &str) {
        until(&format!("an event tells {reason}"), || {
            let reasons = self.reasons();
            if reasons.iter().any(|r| r == reason) { Ok(()) } else { Err(format!("{reasons:?}")) }
        });
    }

    /// Reasons of the events about the resource, in order.
    pub(crate) fn reasons(&self) -> Vec<String> {
        let about = format!("KapacitorCluster/{}", self.name);
        let events = self.namespace.events().into_iter();
        events.filter(|(object, ..)| *object == about).map(|(_, reason, _)| reason).collect()
    }

    /// Waits until the InfluxDB's database `smoke` has subscriptions of exactly the first `n`
    /// members.
    pub(crate) fn await_subscriptions(&self, influx: &Influx, n: usize) {
        let expected: BTreeSet<String> =
            (0..n).map(|o| format!("http://{}:9092/subscription", self.host(o))).collect();
        until(&format!("{n} subscriptions"), || {
            let all = influx.subscriptions("");
            let ours = all
                .iter()
                .filter(|((db, name), _)| db == "smoke" && name.starts_with("kapacitor-"));
            let seen: Vec<String> = ours.flat_map(|(_, to)| to.clone()).collect();
            let set: BTreeSet<String> = seen.iter().cloned().collect();
            if set == expected && seen.len() == n { Ok(()) } else { Err(format!("{seen:?}")) }
        });
    }

    /// `kubectl delete`, and waits until resource and pods are gone.
    pub(crate) fn delete(&self) {
        self.namespace.kubectl(&["delete", "kc", self.name, "--wait=false"]);
        self.await_gone();
    }

    /// Waits until resource and pods are gone.
    pub(crate) fn await_gone(&self) {
        until("the resource is gone", || {
            if self.resource().is_null() { Ok(()) } else { Err(self.condition("Ready").1) }
        });
        self.await_pods(0);
    }
}

/// Text of a JSON string, `?` for anything else.
pub(crate) fn text(json: &Json) -> String {
    json.as_str().unwrap_or("?").to_owned()
}

/// The node's address, on which pods reach what a test runs beside the Kubernetes.
pub(crate) fn node() -> std::net::Ipv4Addr {
    std::net::Ipv4Addr::new(10, 244, 0, 1)
}
