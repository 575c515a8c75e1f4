//! Installs and controls an operator that belongs to one test.

use e2e::until;
use serde_json::{Value as Json, json};

use crate::kubectl::helm;
use crate::namespace::{Namespace, must};

/// Where `run.sh` installed the operator that watches all namespaces.
pub(crate) const SYSTEM: &str = "kapacitor-system";

/// An operator that watches the namespace of a test only, and lives in it. Tests with one are below
/// `namespaced_operator`; they run when the one that watches all namespaces is gone.
pub(crate) struct Operator<'a> {
    namespace: &'a Namespace,
    release: String,
}

impl<'a> Operator<'a> {
    /// Installs one; `set` are `helm --set` values.
    pub(crate) fn install(namespace: &'a Namespace, set: &[&str]) -> Self {
        let operator = Self { namespace, release: format!("operator-{}", namespace.name) };
        operator.upgrade(set);
        operator
    }

    /// `helm upgrade --install` with these values.
    pub(crate) fn upgrade(&self, set: &[&str]) {
        let namespace = &self.namespace.name;
        let chart = e2e::program::root().join("charts/kapacitor-operator");
        let chart = chart.to_string_lossy().into_owned();
        let watch = format!("watchNamespaces={{{namespace}}}");
        let mut arguments = vec!["upgrade", "--install", &self.release, &chart, "-n", namespace];
        arguments.extend(["--wait", "--timeout", "120s", "--set", &watch]);
        arguments.extend(["--set", "crds.install=false"]);
        arguments.extend(
            IMAGES.into_iter().chain(set.iter().copied()).flat_map(|value| ["--set", value]),
        );
        must(helm(&arguments));
    }

    /// `helm uninstall`.
    pub(crate) fn uninstall(&self) {
        must(helm(&["uninstall", &self.release, "-n", &self.namespace.name, "--wait"]));
    }

    /// `helm test`: what it says of itself.
    pub(crate) fn test(&self) -> Result<String, String> {
        helm(&["test", &self.release, "-n", &self.namespace.name, "--timeout", "60s"])
    }

    /// The installed manifest.
    pub(crate) fn manifest(&self) -> String {
        must(helm(&["get", "manifest", &self.release, "-n", &self.namespace.name]))
    }

    /// Name of its Deployment, account and lease.
    pub(crate) fn name(&self) -> String {
        format!("{}-kapacitor-operator", self.release)
    }

    /// Name of its Helm release.
    pub(crate) fn release(&self) -> &str {
        &self.release
    }

    /// Its pods.
    fn pods(&self) -> Vec<Json> {
        let mut pods = self.namespace.list("pods");
        pods.retain(|p| p["metadata"]["labels"]["app.kubernetes.io/instance"] == self.release);
        pods
    }

    /// The holder of the lease; empty once it is released.
    pub(crate) fn holder(&self) -> String {
        let lease = self.namespace.get("lease", &self.name());
        lease["spec"]["holderIdentity"].as_str().unwrap_or_default().to_owned()
    }

    /// The pod that holds the lease.
    pub(crate) fn leader(&self) -> Option<String> {
        let holder = self.holder();
        let mut names =
            self.pods().into_iter().map(|p| crate::cluster::text(&p["metadata"]["name"]));
        names.find(|pod| holder.starts_with(pod.as_str()))
    }

    /// Starts another one beside it with a separate lease, so that both lead.
    pub(crate) fn start_rival(&self) {
        let mut deployment = self.namespace.get("deployment", &self.name());
        let rival = format!("{}-rival", self.release);
        deployment["metadata"] = json!({"name": rival});
        deployment["status"].take();
        for labels in ["/spec/selector/matchLabels", "/spec/template/metadata/labels"] {
            let labels = deployment.pointer_mut(labels).expect("it has labels");
            labels["app.kubernetes.io/instance"] = json!(rival);
        }
        let container = &mut deployment["spec"]["template"]["spec"]["containers"][0];
        let arguments = container["args"].as_array_mut().expect("it has arguments");
        arguments.retain(|a| !a.as_str().is_some_and(|a| a.starts_with("--lease-name")));
        arguments.push(json!(format!("--lease-name={rival}")));
        must(self.namespace.apply(&deployment.to_string()));
        let deployment = format!("deployment/{rival}");
        self.namespace.kubectl(&["rollout", "status", &deployment, "--timeout=120s"]);
        until("the rival leads, too", || {
            let lease = self.namespace.get("lease", &rival);
            if lease["spec"]["holderIdentity"].is_string() { Ok(()) } else { Err(lease) }
        });
    }
}

/// The images of the run.
const IMAGES: [&str; 4] = [
    "image.repository=localhost/kapacitor-operator",
    "image.tag=e2e",
    "memberImage.repository=localhost/kapacitord",
    "memberImage.tag=e2e",
];
