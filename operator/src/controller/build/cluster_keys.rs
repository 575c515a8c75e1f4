//! The Secret with the keys that encrypt traffic between members, for a resource that names none.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::api::core::v1::Secret;
use serde_json::json;

use super::super::desired::Desired;

/// Key of the Secret with all keys, one a line.
pub(in super::super) const KEYS: &str = "keys";

/// The Secret is created once with one key, and never applied again; users may add keys.
pub fn cluster_keys(desired: &Desired, key: [u8; 32]) -> Secret {
    let keys = k8s_openapi::ByteString(format!("{}\n", STANDARD.encode(key)).into_bytes());
    super::typed(json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": super::metadata(desired, &desired.names.cluster_keys()),
        "type": "Opaque",
        "data": {KEYS: keys},
    }))
}
