//! Points that one member forwards to the others.

use bytes::Bytes;
use model::line_protocol::Precision;
use model::{Str, Time};
use serde::{Deserialize, Serialize};

/// A write request as the member received it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    pub database: Str,
    /// If empty, the receiving member uses its default.
    pub retention_policy: Str,
    pub precision: Precision,
    /// The timestamp for points that have none, so that all members use the same one.
    pub time: Time,
    /// True if `lines` is compressed with gzip.
    pub packed: bool,
    /// Line protocol.
    pub lines: Bytes,
}
