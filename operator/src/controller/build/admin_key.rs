//! The Secret with the key that signs membership changes.

use k8s_openapi::api::core::v1::Secret;
use serde_json::json;

use super::super::desired::Desired;
use crate::admin_key::{AdminKey, PRIVATE, PUBLIC};

/// The Secret is created once and never applied again.
pub fn admin_key(desired: &Desired, key: &AdminKey) -> Secret {
    // Secrets hold bytes: `stringData` would be lost in a typed round trip of the answer.
    let data = |text: String| k8s_openapi::ByteString(text.into_bytes());
    super::typed(json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": super::metadata(desired, &desired.names.admin_key()),
        "type": "Opaque",
        "immutable": true,
        "data": {PRIVATE: data(key.to_pem()), PUBLIC: data(key.public())},
    }))
}
