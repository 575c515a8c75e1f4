//! The data model: points, batches, groups, values, times and durations, line
//! protocol, and the identities of members and clusters.
//!
//! Layer 0. Imports no other crate of the project. The types are immutable values that are cheap to
//! clone, and use no clocks, files or sockets. Start with [`Point`] and [`Value`].
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod batch;
mod byte_order_mark;
mod byte_size;
mod dbrp;
mod duration;
mod extent;
mod fields;
mod group;
mod hashes;
mod ids;
pub mod line_protocol;
mod name;
mod point;
mod spelling;
mod text;
mod time;
mod value;
pub mod wire;
mod yaml_boolean;

pub use batch::{Batch, BatchPoint};
pub use byte_order_mark::{BYTE_ORDER_MARK, without_byte_order_mark};
pub use byte_size::ByteSize;
pub use dbrp::Dbrp;
pub use duration::Duration;
pub use extent::Extent;
pub use fields::{Fields, SortedMap, Tags};
pub use group::{Dimensions, Group};
pub use hashes::Hashes;
pub use ids::{BootGeneration, ClusterId, MemberId};
pub use name::check_name;
pub use point::Point;
pub use spelling::{missing_space, nearest, unknown_key};
pub use text::{compare_texts, same_text};
pub use time::Time;
pub use value::{Value, ValueKind, format_float, parse_int};
pub use yaml_boolean::yaml_boolean;

/// Shared immutable text: measurement, tag and field names and values.
pub type Str = std::sync::Arc<str>;
