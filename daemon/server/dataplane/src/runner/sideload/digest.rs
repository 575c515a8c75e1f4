//! Hashes of the values that a member has loaded from a source. Members compare them, so they must
//! never change. The layout of a file and its comments don't count.

use std::collections::BTreeMap;

use model::Value;
use serde_json::json;
use xxhash_rust::xxh3::xxh3_64;

use super::Values;

/// The hash of each file's values, by its path within the source.
pub type FileHashes = BTreeMap<String, u64>;

#[derive(Debug)]
pub struct Digest {
    /// The name of the source, without any secret.
    pub source: String,
    /// The hash of `files`.
    pub hash: u64,
    pub files: FileHashes,
}

impl Digest {
    pub(super) fn new(source: String, values: &Values) -> Self {
        let files: FileHashes =
            values.iter().map(|(path, keys)| (path.clone(), hash_of(keys))).collect();
        Self { source, hash: xxh3_64(json!(files).to_string().as_bytes()), files }
    }
}

fn hash_of(keys: &BTreeMap<String, Value>) -> u64 {
    let plain = |value: &Value| match value {
        Value::Bool(flag) => json!(flag),
        Value::Int(number) => json!(number),
        Value::Float(number) => json!(number),
        Value::Str(text) => json!(&**text),
        _ => json!(null),
    };
    let pairs: Vec<_> = keys.iter().map(|(key, value)| (key, plain(value))).collect();
    xxh3_64(json!(pairs).to_string().as_bytes())
}
