//! The Secret with the token that writers need, for a resource that names none.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use k8s_openapi::api::core::v1::Secret;
use serde_json::json;

use super::super::desired::Desired;

/// Key of the Secret with the token that writers send.
const TOKEN: &str = "token";
/// Key of the Secret with all tokens that members accept, one per line.
pub(super) const ACCEPTED_TOKENS: &str = "accepted-tokens";

/// The Secret is created once, and never applied again, so users can rotate the token.
pub fn write_token(desired: &Desired, random: [u8; 32]) -> Secret {
    let token = URL_SAFE_NO_PAD.encode(random);
    let data = |text: String| k8s_openapi::ByteString(text.into_bytes());
    super::typed(json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": super::metadata(desired, &desired.names.write_token()),
        "type": "Opaque",
        "data": {ACCEPTED_TOKENS: data(format!("{token}\n")), TOKEN: data(token)},
    }))
}
