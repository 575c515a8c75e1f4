//! The messages of `examples/udf.proto`: [`Request`] goes to an agent,
//! [`Response`] comes from it.

use std::collections::BTreeMap;

use prost::{Enumeration, Message, Oneof};

#[derive(Clone, PartialEq, Message)]
pub(super) struct Request {
    #[prost(oneof = "Ask", tags = "1, 2, 3, 4, 5, 16, 17, 18")]
    pub(super) message: Option<Ask>,
}

#[derive(Clone, PartialEq, Oneof)]
pub(super) enum Ask {
    #[prost(message, tag = "1")]
    Info(Empty),
    #[prost(message, tag = "2")]
    Init(Init),
    #[prost(message, tag = "3")]
    Keepalive(Keepalive),
    #[prost(message, tag = "4")]
    Snapshot(Empty),
    #[prost(message, tag = "5")]
    Restore(Snapshot),
    #[prost(message, tag = "16")]
    Begin(Begin),
    #[prost(message, tag = "17")]
    Point(Point),
    #[prost(message, tag = "18")]
    End(End),
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Response {
    #[prost(oneof = "Answer", tags = "1, 2, 3, 4, 5, 6, 16, 17, 18")]
    pub(super) message: Option<Answer>,
}

#[derive(Clone, PartialEq, Oneof)]
pub(super) enum Answer {
    #[prost(message, tag = "1")]
    Info(Info),
    #[prost(message, tag = "2")]
    Init(Outcome),
    #[prost(message, tag = "3")]
    Keepalive(Keepalive),
    #[prost(message, tag = "4")]
    Snapshot(Snapshot),
    #[prost(message, tag = "5")]
    Restore(Outcome),
    #[prost(message, tag = "6")]
    Error(Failure),
    #[prost(message, tag = "16")]
    Begin(Begin),
    #[prost(message, tag = "17")]
    Point(Point),
    #[prost(message, tag = "18")]
    End(End),
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct Empty {}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Info {
    #[prost(enumeration = "EdgeType", tag = "1")]
    pub(super) wants: i32,
    #[prost(enumeration = "EdgeType", tag = "2")]
    pub(super) provides: i32,
    #[prost(btree_map = "string, message", tag = "3")]
    pub(super) options: BTreeMap<String, OptionInfo>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Enumeration)]
#[repr(i32)]
pub(super) enum EdgeType {
    Stream = 0,
    Batch = 1,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct OptionInfo {
    #[prost(enumeration = "ValueType", repeated, tag = "1")]
    pub(super) value_types: Vec<i32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Enumeration)]
#[repr(i32)]
pub(super) enum ValueType {
    Bool = 0,
    Int = 1,
    Double = 2,
    String = 3,
    Duration = 4,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Init {
    #[prost(message, repeated, tag = "1")]
    pub(super) options: Vec<SetOption>,
    #[prost(string, tag = "2")]
    pub(super) task_id: String,
    #[prost(string, tag = "3")]
    pub(super) node_id: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct SetOption {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(message, repeated, tag = "2")]
    pub(super) values: Vec<OptionValue>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct OptionValue {
    #[prost(enumeration = "ValueType", tag = "1")]
    pub(super) kind: i32,
    #[prost(oneof = "Value", tags = "2, 3, 4, 5, 6")]
    pub(super) value: Option<Value>,
}

#[derive(Clone, PartialEq, Oneof)]
pub(super) enum Value {
    #[prost(bool, tag = "2")]
    Bool(bool),
    #[prost(int64, tag = "3")]
    Int(i64),
    #[prost(double, tag = "4")]
    Double(f64),
    #[prost(string, tag = "5")]
    String(String),
    #[prost(int64, tag = "6")]
    Duration(i64),
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Outcome {
    #[prost(bool, tag = "1")]
    pub(super) success: bool,
    #[prost(string, tag = "2")]
    pub(super) error: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Failure {
    #[prost(string, tag = "1")]
    pub(super) error: String,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct Keepalive {
    #[prost(int64, tag = "1")]
    pub(super) time: i64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Snapshot {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) snapshot: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Begin {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    pub(super) group: String,
    #[prost(btree_map = "string, string", tag = "3")]
    pub(super) tags: BTreeMap<String, String>,
    #[prost(int64, tag = "4")]
    pub(super) size: i64,
    #[prost(bool, tag = "5")]
    pub(super) by_name: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Point {
    #[prost(int64, tag = "1")]
    pub(super) time: i64,
    #[prost(string, tag = "2")]
    pub(super) name: String,
    #[prost(string, tag = "3")]
    pub(super) database: String,
    #[prost(string, tag = "4")]
    pub(super) retention_policy: String,
    #[prost(string, tag = "5")]
    pub(super) group: String,
    #[prost(string, repeated, tag = "6")]
    pub(super) dimensions: Vec<String>,
    #[prost(btree_map = "string, string", tag = "7")]
    pub(super) tags: BTreeMap<String, String>,
    /// Doubles as raw bits, which have the same wire format. As a double, -0.0 would count as zero
    /// and be omitted.
    #[prost(btree_map = "string, fixed64", tag = "8")]
    pub(super) fields_double: BTreeMap<String, u64>,
    #[prost(btree_map = "string, int64", tag = "9")]
    pub(super) fields_int: BTreeMap<String, i64>,
    #[prost(btree_map = "string, string", tag = "10")]
    pub(super) fields_string: BTreeMap<String, String>,
    #[prost(bool, tag = "11")]
    pub(super) by_name: bool,
    #[prost(btree_map = "string, bool", tag = "12")]
    pub(super) fields_bool: BTreeMap<String, bool>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct End {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    pub(super) group: String,
    #[prost(int64, tag = "3")]
    pub(super) tmax: i64,
    #[prost(btree_map = "string, string", tag = "4")]
    pub(super) tags: BTreeMap<String, String>,
    #[prost(bool, tag = "5")]
    pub(super) by_name: bool,
}
