//! Cluster keys, which encrypt traffic between members, admin keys, which sign membership changes,
//! and write tokens.
//!
//! A cluster key is 32 random bytes in base64 (`kapacitorctl keys generate`). An admin key is an
//! Ed25519 public key, in base64 or PEM. A key file has one key per line or PEM block; empty lines
//! and lines that start with `#` are skipped.

use std::fmt;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::system::logging::Secret;

pub const KEY_BYTES: usize = 32;

/// Maximum size of a key file, in bytes.
const FILE_LIMIT: u64 = 64 * 1024;

/// The prefix of the 32 bytes in the DER form of an Ed25519 public key (RFC 8410).
const ED25519_DER_PREFIX: [u8; 12] =
    [0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00];

/// A symmetric key of the cluster. It is never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterKey([u8; KEY_BYTES]);

impl ClusterKey {
    /// Parses 32 bytes in base64.
    ///
    /// # Errors
    /// If the text is not base64, or has another length.
    pub fn parse(text: &str) -> Result<Self, String> {
        decode(text).map(Self)
    }

    pub fn expose(&self) -> &[u8; KEY_BYTES] {
        &self.0
    }
}

impl fmt::Debug for ClusterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[REDACTED]")
    }
}

/// The Ed25519 public key of an administrator who may change membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdminKey(pub [u8; KEY_BYTES]);

impl AdminKey {
    /// Parses the raw key or its DER form in base64, or a PEM block.
    ///
    /// # Errors
    /// If the text is not an Ed25519 public key in one of these forms.
    pub fn parse(text: &str) -> Result<Self, String> {
        let body: String =
            text.lines().filter(|l| !l.starts_with("-----")).map(str::trim).collect();
        if let Ok(der) = STANDARD.decode(&body)
            && let Some(key) = der.strip_prefix(&ED25519_DER_PREFIX)
            && let Ok(key) = key.try_into()
        {
            return Ok(Self(key));
        }
        decode(&body).map(Self)
    }
}

/// Reads the file of `[cluster] keys-file`.
///
/// # Errors
/// If the file cannot be read, or has an invalid key. The error names the file, and the line of the
/// key.
pub fn read_cluster_keys(path: &Path) -> Result<Vec<ClusterKey>, String> {
    each_key(path, ClusterKey::parse)
}

/// Reads the file of `[cluster] admin-keys-file`.
///
/// # Errors
/// If the file cannot be read, or has an invalid key. The error names the file, and the line of the
/// key.
pub fn read_admin_keys(path: &Path) -> Result<Vec<AdminKey>, String> {
    each_key(path, AdminKey::parse)
}

/// Reads the file of `[auth] write-tokens-file`. Emptying it by mistake must not lock writers out.
pub(crate) fn read_write_tokens(path: &Path) -> Result<Vec<Secret>, String> {
    let tokens = each_key(path, parse_write_token)?;
    if tokens.is_empty() {
        return Err(format!("{} contains no tokens", path.display()));
    }
    Ok(tokens)
}

/// Guessing a token isn't throttled, so it must be long. In a header, a colon would make it
/// `USER:PASSWORD`.
pub(super) fn parse_write_token(text: &str) -> Result<Secret, String> {
    let is_allowed = |byte: u8| byte.is_ascii_graphic() && byte != b':';
    if (16..=256).contains(&text.len()) && text.bytes().all(is_allowed) {
        return Ok(Secret::new(text));
    }
    Err("invalid write token: expected 16 to 256 ASCII characters without spaces or colons; \
         `openssl rand -hex 32` generates one"
        .to_owned())
}

fn decode(text: &str) -> Result<[u8; KEY_BYTES], String> {
    // The key is secret, so errors must not contain it.
    let not_base64 = "invalid key: expected base64, as printed by `kapacitorctl keys generate`";
    let bytes = STANDARD.decode(text.trim()).map_err(|_| not_base64)?;
    let wrong_size = |_| format!("invalid key: expected {KEY_BYTES} bytes, got {}", bytes.len());
    bytes.as_slice().try_into().map_err(wrong_size)
}

fn each_key<K>(path: &Path, parse: impl Fn(&str) -> Result<K, String>) -> Result<Vec<K>, String> {
    let about = |e: &dyn fmt::Display| format!("failed to read key file {}: {e}", path.display());
    let text = client::text_file::read(path, FILE_LIMIT).map_err(|e| about(&e))?;
    let mut lines = text.lines().map(str::trim).zip(1..);
    let mut keys = Vec::new();
    while let Some((line, number)) =
        lines.find(|(line, _)| !line.is_empty() && !line.starts_with('#'))
    {
        let about = |e: &str| about(&format!("line {number}: {e}"));
        let mut key = vec![line];
        while line.starts_with("-----BEGIN") && !key[key.len() - 1].starts_with("-----END") {
            key.push(lines.next().ok_or_else(|| about("the PEM block has no END line"))?.0);
        }
        keys.push(parse(&key.join("\n")).map_err(|e| about(&e))?);
    }
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_from_base64_and_pem() {
        let raw = [7u8; KEY_BYTES];
        let plain = STANDARD.encode(raw);
        let pem = format!(
            "-----BEGIN PUBLIC KEY-----\n{}\n-----END PUBLIC KEY-----\n",
            STANDARD.encode([&ED25519_DER_PREFIX[..], &raw[..]].concat())
        );
        let dir = tempfile::tempdir().expect("temp dir");
        let path = dir.path().join("keys");
        std::fs::write(&path, format!("# ours\n\n{plain}\n{pem}")).expect("written");
        assert_eq!(read_admin_keys(&path), Ok(vec![AdminKey(raw), AdminKey(raw)]));
        std::fs::write(&path, format!("{plain}\n{}\n", STANDARD.encode([8u8; 32])))
            .expect("written");
        assert_eq!(read_cluster_keys(&path).expect("two").len(), 2);
    }

    #[test]
    fn a_file_of_write_tokens_has_at_least_one_and_all_are_long() {
        let dir = tempfile::tempdir().expect("temp dir");
        let path = dir.path().join("tokens");
        for (text, expect) in [
            ("# new\r\n0123456789abcdef \r\n\r\nBwcHBwcHBwcH+/cHBwc=", Ok(2)),
            ("# none\n", Err("contains no tokens")),
            ("hunter2\n", Err("line 1: invalid write token")),
            ("hunter2:0123456789abcdef\n", Err("line 1: invalid write token")),
        ] {
            std::fs::write(&path, text).expect("written");
            match (read_write_tokens(&path), expect) {
                (Ok(tokens), Ok(count)) => assert_eq!(tokens.len(), count),
                (Err(error), Err(part)) => {
                    assert!(error.contains(part) && !error.contains("hunter2"), "{error}");
                }
                (read, _) => panic!("{text:?}: {read:?}"),
            }
        }
    }

    #[test]
    fn a_bad_key_is_named_by_file_and_line_but_not_shown() {
        let dir = tempfile::tempdir().expect("temp dir");
        let path = dir.path().join("keys");
        std::fs::write(&path, "\nc2hvcnQ=\n").expect("written");
        let error = read_cluster_keys(&path).expect_err("too short");
        assert!(error.contains("line 2: invalid key: expected 32 bytes, got 5"), "{error}");
        std::fs::write(&path, "hunter2!\n").expect("written");
        assert!(!read_cluster_keys(&path).expect_err("no base64").contains("hunter2"));
    }
}
