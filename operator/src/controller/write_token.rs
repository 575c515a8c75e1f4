//! Provides the token that writers need, and keeps members open until the chart's Telegraf has it.

use k8s_openapi::api::core::v1::{Pod, PodSpec, Secret};
use kube::ResourceExt as _;
use kube::api::ListParams;

use super::desired::Desired;
use super::objects::random;
use super::snapshot::Snapshot;
use super::{Reconciler, build};
use crate::name::{APP, INSTANCE};
use crate::reason::{Blocker, Failure, failed_to};

/// The variables in which the chart passes credentials to its Telegraf.
const TELEGRAF_CREDENTIALS: [&str; 2] = ["KAPACITOR_WRITE_TOKEN", "KAPACITOR_PASSWORD"];

impl Reconciler<'_> {
    /// Creates the Secret with the write token, unless it exists. A deleted one is put back,
    /// because writers still send its token.
    pub(super) async fn provide_write_token(&self, desired: &Desired) -> Result<(), Blocker> {
        if let Some(live) = self.read::<Secret>(&self.names.write_token()).await? {
            self.check_owner(&live)?;
            *self.memory.write_token.lock() = live.data;
            return Ok(());
        }
        let mut secret = build::write_token(desired, random()?);
        secret.data = self.memory.write_token.lock().clone().or(secret.data);
        self.create(&secret).await
    }

    /// Fails if members that need no write token would be replaced while the chart's Telegraf has
    /// none. The operator and the chart are upgraded separately, and Telegraf drops refused writes.
    pub(super) async fn check_telegraf_can_write(
        &self,
        desired: &Desired,
        snapshot: &Snapshot,
    ) -> Result<(), Blocker> {
        let live = snapshot.set.as_ref().and_then(|set| set.spec.as_ref()?.template.spec.as_ref());
        if !live.is_some_and(|members| closes(members, desired)) {
            return Ok(());
        }
        let labels = format!("{APP}=kapacitor-telegraf,{INSTANCE}={}", self.names.cluster);
        let api = self.context.api::<Pod>(&self.names.namespace);
        let pods = api.list(&ListParams::default().labels(&labels)).await;
        let pods = pods.map_err(failed_to("list the pods of Telegraf"))?;
        let Some(pod) = pods.iter().find(|pod| writes_anonymously(pod)) else { return Ok(()) };
        Err(Failure::MissingDependency.because(format!(
            "updated members would refuse the writes of Pod {}, which has no write token: run \
             `helm upgrade` on this cluster's release, with the new kapacitor chart",
            pod.name_any()
        )))
    }
}

/// True if these members accept anonymous writes by default, and the desired ones don't.
fn closes(members: &PodSpec, desired: &Desired) -> bool {
    let is_default = desired.extra.get("auth").and_then(|auth| auth.get("anonymous")).is_none();
    is_default && !has_variable(members, &[build::WRITE_TOKENS_FILE])
}

/// A pod that has ended, or is being deleted on a lost node, can stay around indefinitely.
fn writes_anonymously(pod: &Pod) -> bool {
    let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
    let is_gone =
        pod.metadata.deletion_timestamp.is_some() || matches!(phase, Some("Failed" | "Succeeded"));
    !is_gone && pod.spec.as_ref().is_some_and(|spec| !has_variable(spec, &TELEGRAF_CREDENTIALS))
}

fn has_variable(pod: &PodSpec, names: &[&str]) -> bool {
    let mut variables = pod.containers.iter().flat_map(|container| container.env.iter().flatten());
    variables.any(|variable| names.contains(&variable.name.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crd::{KapacitorCluster, KapacitorClusterSpec};

    fn desired(extra_config: &str) -> Desired {
        let spec = KapacitorClusterSpec { extra_config: extra_config.into(), ..Default::default() };
        Desired::from_resource(&KapacitorCluster::new("demo", spec), "k:1", true).expect("valid")
    }

    #[test]
    fn only_the_first_update_with_default_permissions_closes_the_members() {
        let set = build::children(&desired(""), "key", 3, "system").set;
        let current = set.spec.and_then(|spec| spec.template.spec).expect("a pod");
        let earlier = PodSpec::default();
        assert!(closes(&earlier, &desired("")));
        assert!(!closes(&current, &desired("")));
        assert!(!closes(&earlier, &desired("[auth]\nanonymous = ['write_points']")));
    }

    #[test]
    fn a_telegraf_without_credentials_counts_until_it_ends() {
        for (variable, rest, expected) in [
            ("NODE_NAME", "status: {phase: Running}", true),
            ("KAPACITOR_WRITE_TOKEN", "", false),
            ("KAPACITOR_PASSWORD", "", false),
            ("NODE_NAME", "status: {phase: Failed}", false),
            ("NODE_NAME", "metadata: {deletionTimestamp: '2026-01-01T00:00:00Z'}", false),
        ] {
            let text =
                format!("spec: {{containers: [{{name: t, env: [name: {variable}]}}]}}\n{rest}");
            let pod: Pod = serde_yaml::from_str(&text).expect("a pod");
            assert_eq!(writes_anonymously(&pod), expected, "{text}");
        }
    }
}
