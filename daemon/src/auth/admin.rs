//! Admins that are no users: programs that can read `data_dir/admin.token`, or have an admin key.
//! Without `[http] auth-enabled` only changes of membership, backups and the permission `exec` ask for it.
//!
//! An admin key signs a JWT (EdDSA) whose `aud` is the cluster id and whose `exp` lies ahead.

use std::path::PathBuf;
use std::sync::{PoisonError, RwLock};

use axum::http::{HeaderMap, header};
use ed25519_dalek::{Signature, Verifier as _, VerifyingKey};
use model::{ClusterId, Time};
use serde::Deserialize;

use crate::auth::jwt::Jwt;
use crate::config::keys::AdminKey;
use crate::logging::Secret;

/// What permits changes.
pub(crate) struct AdminAccess {
    pub(crate) token: Secret,
    pub(crate) token_file: PathBuf,
    pub(crate) admin_keys: RwLock<Vec<AdminKey>>,
    pub(crate) open: bool,
}

#[derive(Deserialize)]
struct Claims {
    /// Who only looks need not name the cluster.
    #[serde(default)]
    aud: Audience,
    exp: i64,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Audience {
    One(String),
    Many(Vec<String>),
}

impl Default for Audience {
    fn default() -> Self {
        Self::Many(Vec::new())
    }
}

impl AdminAccess {
    /// The keys of the configuration have changed.
    pub(crate) fn set_admin_keys(&self, keys: Vec<AdminKey>) {
        *self.admin_keys.write().unwrap_or_else(PoisonError::into_inner) = keys;
    }

    /// Checks the bearer token. The error says how to get one.
    pub(crate) fn check(
        &self,
        headers: &HeaderMap,
        cluster: ClusterId,
        now: Time,
    ) -> Result<(), String> {
        if self.open {
            return Ok(());
        }
        let bearer = headers
            .get(header::AUTHORIZATION)
            .and_then(|v| v.to_str().ok())
            .and_then(|v| v.strip_prefix("Bearer "));
        let refuse = |why: &str| {
            format!(
                "{why}: this needs the token of this member's file {} (kapacitor and \
                     kapacitorctl on the same host find it through the daemon's configuration; \
                     elsewhere set KAPACITOR_ADMIN_TOKEN), or a token signed by one of [cluster] \
                     admin-keys",
                self.token_file.display()
            )
        };
        match bearer {
            None => Err(refuse("no permission")),
            Some(given) if self.is_own(given) => Ok(()),
            Some(given) => {
                let jwt = Jwt::parse(given).map_err(|_| refuse("wrong token"))?;
                self.signed(&jwt, now).and_then(|signed| signed.check(cluster)).map_err(refuse)
            }
        }
    }

    /// Whether it is the token of the data directory.
    pub(crate) fn is_own(&self, bearer: &str) -> bool {
        self.token.is(bearer)
    }

    /// A token that an admin key has signed and that has not expired.
    pub(crate) fn signed(&self, jwt: &Jwt<'_>, now: Time) -> Result<Signed, &'static str> {
        let signature = Signature::from_slice(&jwt.signature).map_err(|_| "wrong token")?;
        let verifies = |key: &AdminKey| {
            VerifyingKey::from_bytes(&key.0)
                .is_ok_and(|key| key.verify(jwt.signed.as_bytes(), &signature).is_ok())
        };
        let keys = self.admin_keys.read().unwrap_or_else(PoisonError::into_inner);
        if !keys.iter().any(verifies) {
            return Err("the token is signed by no admin key");
        }
        let claims: Claims = jwt.claims().ok_or("the token's claims are unreadable")?;
        if claims.exp.saturating_mul(1_000_000_000) <= now.0 {
            return Err("the token has expired");
        }
        Ok(Signed(claims.aud))
    }
}

/// For whom an admin key has signed.
pub(crate) struct Signed(Audience);

impl Signed {
    /// Refuses what was meant for another cluster.
    pub(crate) fn check(&self, cluster: ClusterId) -> Result<(), &'static str> {
        let cluster = cluster.to_string();
        let meant = match &self.0 {
            Audience::One(aud) => *aud == cluster,
            Audience::Many(all) => all.contains(&cluster),
        };
        if meant { Ok(()) } else { Err("the token is for another cluster") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use ed25519_dalek::{Signer as _, SigningKey};

    fn jwt(key: &SigningKey, claims: &str) -> String {
        let head = URL_SAFE_NO_PAD.encode(r#"{"alg":"EdDSA","typ":"JWT"}"#);
        let signed = format!("{head}.{}", URL_SAFE_NO_PAD.encode(claims));
        let signature = key.sign(signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature.to_bytes()))
    }

    #[test]
    fn the_token_or_a_signed_one_for_this_cluster_permits_changes() {
        let key = SigningKey::from_bytes(&[7; 32]);
        let other = SigningKey::from_bytes(&[8; 32]);
        let cluster: ClusterId = "876ddfb4-1879-4f40-87e2-4080c04d3096".parse().unwrap();
        let permission = AdminAccess {
            token: Secret::new("sesame"),
            token_file: "/data/admin.token".into(),
            admin_keys: RwLock::new(vec![AdminKey(key.verifying_key().to_bytes())]),
            open: false,
        };
        let good = format!(r#"{{"aud":"{cluster}","exp":100}}"#);
        for (token, refused) in [
            (Some("sesame".to_owned()), None),
            (Some("sesam".to_owned()), Some("wrong token")),
            (None, Some("no permission")),
            (Some(jwt(&key, &good)), None),
            (Some(jwt(&other, &good)), Some("signed by no admin key")),
            (Some(jwt(&key, r#"{"aud":"x","exp":100}"#)), Some("for another cluster")),
            (Some(jwt(&key, &good.replace("100", "9"))), Some("expired")),
        ] {
            let mut headers = HeaderMap::new();
            if let Some(token) = &token {
                headers.insert(header::AUTHORIZATION, format!("Bearer {token}").parse().unwrap());
            }
            let got = permission.check(&headers, cluster, Time(10_000_000_000)).err();
            match (got, refused) {
                (None, None) => {}
                (Some(got), Some(why)) => assert!(got.contains(why), "{got}"),
                (got, _) => panic!("{token:?}: {got:?}"),
            }
        }
    }
}
