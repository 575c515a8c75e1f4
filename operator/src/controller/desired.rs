//! The desired state of a cluster: its resource, validated.
//!
//! The API server has checked single values with CEL. This module checks the rest, such as the TOML
//! in `extraConfig`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::Resource as _;
use toml::{Table, Value};

use super::build;
use crate::crd::{Image, KapacitorCluster, KapacitorClusterSpec, SecretKeyRef, SecretRef};
use crate::name::Names;

/// Options that the operator sets, `section.key` or a whole section.
const OWNED: [&str; 29] = [
    "hostname",
    "data_dir",
    "influxdb",
    "http.bind-address",
    "http.advertise-address",
    "http.https-enabled",
    "http.https-certificate",
    "http.https-private-key",
    "http.auth-enabled",
    "auth.enabled",
    "auth.users-file",
    "auth.write-tokens-file",
    "cluster.bind-address",
    "cluster.advertise-address",
    "cluster.admin-keys",
    "cluster.admin-keys-file",
    "cluster.seeds",
    "cluster.keys",
    "cluster.keys-file",
    "cluster.zone",
    "cluster.node",
    "rpc.bind-address",
    "rpc.advertise-address",
    "load",
    "alert.redundancy",
    "alert.delay-per-member",
    "alert.full-sync-interval",
    "alert.allow-exec",
    "skip-config-overrides",
];

/// Prefix of the environment variables that set options.
const PREFIX: &str = "KAPACITOR_";
/// Other variables that the operator sets.
const OWN_VARIABLES: [&str; 5] =
    ["POD_NAME", "POD_INDEX", "KAPACITOR_CONFIG_PATH", "KAPACITOR_URL", "KAPACITOR_CA_CERT"];
/// Options of an InfluxDB that users may set, after the prefix KAPACITOR_INFLUXDB_0_.
const INFLUXDB_OPTIONS: [&str; 4] =
    ["TIMEOUT", "STARTUP_TIMEOUT", "COMPRESSION", "SUBSCRIPTION_PATH"];

/// A validated resource.
#[derive(Clone, Debug, PartialEq)]
pub struct Desired {
    pub names: Names,
    /// Owner reference of all objects.
    pub owner: OwnerReference,
    /// The spec, with the names of generated Secrets filled in.
    pub spec: KapacitorClusterSpec,
    /// Image of the members.
    pub image: String,
    /// `extraConfig`, parsed.
    pub extra: Table,
    /// True if this Kubernetes is OpenShift. The resource does not say that, so the controller sets
    /// it.
    pub is_on_openshift: bool,
}

/// A mistake in a resource.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    #[error("spec.extraConfig is not valid TOML: {0}")]
    Toml(String),
    #[error("spec.extraConfig must not set {0}: it is managed by the operator")]
    Owned(&'static str),
    #[error("spec.env must not set {0}: it is managed by the operator")]
    Variable(String),
    /// `podTemplate` is invalid, or changes a field that the operator needs.
    #[error("spec.podTemplate: {0}")]
    PodTemplate(String),
    #[error(
        "spec.podTemplate: {0} gives access to the node and is not allowed: remove it, or set \
         allowUnsafePods in the operator chart's values"
    )]
    Unsafe(String),
}

impl Desired {
    /// Validates `resource`. `image` is the default image.
    ///
    /// # Errors
    /// If `extraConfig` is not TOML, the spec sets something that the operator owns, or the pod
    /// template is invalid. [`Invalid::Unsafe`] if the pods could reach the node, unless
    /// `allow_unsafe_pods`.
    pub fn from_resource(
        resource: &KapacitorCluster,
        image: &str,
        allow_unsafe_pods: bool,
    ) -> Result<Self, Invalid> {
        let extra: Table = resource
            .spec
            .extra_config
            .parse()
            .map_err(|e: toml::de::Error| Invalid::Toml(e.message().to_owned()))?;

        for owned in OWNED {
            let found = match owned.split_once('.') {
                None => extra.contains_key(owned),
                Some((section, key)) => extra
                    .get(section)
                    .and_then(Value::as_table)
                    .is_some_and(|section| section.contains_key(key)),
            };
            if found {
                return Err(Invalid::Owned(owned));
            }
        }
        if let Some(variable) =
            resource.spec.env.iter().find(|variable| is_owned_variable(&variable.name))
        {
            return Err(Invalid::Variable(variable.name.clone()));
        }

        let names = Names::from_resource(resource);
        let mut spec = resource.spec.clone();
        spec.tls = spec.tls.with_issued(&names.certificate());
        spec.cluster.keys_secret_ref.get_or_insert_with(|| SecretKeyRef {
            name: names.cluster_keys(),
            key: build::KEYS.to_owned(),
        });
        spec.http.write_token_secret_ref.get_or_insert(SecretRef { name: names.write_token() });
        let desired = Self {
            names,
            owner: resource.controller_owner_ref(&()).unwrap_or_default(),
            spec,
            image: image_of(&resource.spec, image),
            extra,
            is_on_openshift: false,
        };

        if let Some(why) = build::pod_problem(&desired) {
            return Err(Invalid::PodTemplate(why));
        }
        match build::unsafe_field(&desired) {
            Some(field) if !allow_unsafe_pods => Err(Invalid::Unsafe(field)),
            _ => Ok(desired),
        }
    }
}

/// True if the operator sets this variable.
fn is_owned_variable(name: &str) -> bool {
    if OWN_VARIABLES.contains(&name) {
        return true;
    }
    let Some(option) = name.strip_prefix(PREFIX) else { return false };
    if let Some(option) = option.strip_prefix("INFLUXDB_") {
        let option = option.trim_start_matches(|c: char| c.is_ascii_digit());
        return !INFLUXDB_OPTIONS.contains(&option.trim_start_matches('_'));
    }
    OWNED.iter().any(|owned| {
        let variable = owned.to_ascii_uppercase().replace(['.', '-'], "_");
        // A prefix covers all options of a section, and all elements of a list.
        option.strip_prefix(&variable).is_some_and(|rest| rest.is_empty() || rest.starts_with('_'))
    })
}

/// The image; each missing part is taken from `default`, `repository:tag`.
fn image_of(spec: &KapacitorClusterSpec, default: &str) -> String {
    let is_specified = |image: &&Image| {
        image.repository.is_some() || image.tag.is_some() || image.digest.is_some()
    };
    let Some(image) = spec.image.as_ref().filter(is_specified) else { return default.to_owned() };
    // A colon before the last slash is a registry's port.
    let default = default.split_once('@').map_or(default, |(name, _)| name);
    let cut = default.rfind(':').filter(|cut| !default[*cut..].contains('/'));
    let (repository, tag) = match cut {
        Some(cut) => (&default[..cut], &default[cut + 1..]),
        None => (default, env!("CARGO_PKG_VERSION")),
    };
    let repository = image.repository.as_deref().unwrap_or(repository);
    match &image.digest {
        Some(digest) => format!("{repository}@{digest}"),
        None => format!("{repository}:{}", image.tag.as_deref().unwrap_or(tag)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn validate(spec: KapacitorClusterSpec) -> Result<Desired, Invalid> {
        Desired::from_resource(&KapacitorCluster::new("demo", spec), "kapacitor:1", true)
    }

    #[test]
    fn extra_configuration_is_toml_without_what_the_operator_sets() {
        for (text, expect) in [
            ("", None),
            ("[logging]\nlevel = \"DEBUG\"\n[http]\nlog-enabled = false", None),
            ("[http", Some("spec.extraConfig is not valid TOML")),
            ("hostname = \"x\"", Some("must not set hostname")),
            ("[[influxdb]]\nname = \"x\"", Some("must not set influxdb")),
            ("[cluster]\nadmin-keys = []", Some("must not set cluster.admin-keys")),
        ] {
            let extra_config = text.to_owned();
            let got = validate(KapacitorClusterSpec { extra_config, ..Default::default() });
            match (got, expect) {
                (Ok(_), None) => {}
                (Err(why), Some(part)) => assert!(why.to_string().contains(part), "{why}"),
                (got, _) => panic!("{text:?}: {got:?}"),
            }
        }
    }

    #[test]
    fn missing_parts_of_the_image_come_from_the_operator() {
        let text = |s: &str| Some(s.to_owned());
        for (image, default, expect) in [
            (None, "r:5000/k:1", "r:5000/k:1"),
            (Some(Image::default()), "r:5000/k:1", "r:5000/k:1"),
            (Some(Image { tag: text("2"), ..Image::default() }), "r:5000/k:1", "r:5000/k:2"),
            (Some(Image { repository: text("x/k"), ..Image::default() }), "k:1", "x/k:1"),
            (Some(Image { digest: text("sha256:0"), ..Image::default() }), "k:1", "k@sha256:0"),
            (Some(Image::default()), "r:5000/k@sha256:0", "r:5000/k@sha256:0"),
            (Some(Image { tag: text("2"), ..Image::default() }), "r:5000/k@sha256:0", "r:5000/k:2"),
        ] {
            let spec = KapacitorClusterSpec { image, ..Default::default() };
            assert_eq!(image_of(&spec, default), expect);
        }
    }
}
