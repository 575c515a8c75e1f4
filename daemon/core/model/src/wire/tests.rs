//! Valid messages are decoded; lists and strings beyond the budget are rejected.

mod releases;

use std::sync::Arc;

use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use super::*;
use crate::Str;

/// Contains every construct that messages use.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Part {
    Unit,
    Tuple(u8, Option<i64>),
    List { names: Vec<Str>, shared: Arc<[u64]>, bytes: Vec<u8> },
    Nested(Vec<(bool, Part)>),
}

fn parts() -> impl Strategy<Value = Part> {
    let leaf = prop_oneof![
        Just(Part::Unit),
        any::<(u8, Option<i64>)>().prop_map(|(a, b)| Part::Tuple(a, b)),
        (prop::collection::vec("[a-z]{3,9}", 0..4), any::<Vec<u64>>(), any::<Vec<u8>>()).prop_map(
            |(names, shared, bytes)| Part::List {
                names: names.into_iter().map(Into::into).collect(),
                shared: shared.into(),
                bytes,
            }
        ),
    ];
    leaf.prop_recursive(3, 20, 4, |part| {
        prop::collection::vec((any::<bool>(), part), 0..4).prop_map(Part::Nested)
    })
}

#[test]
fn ranges_of_protocol_versions_overlap_if_they_share_one() {
    let range = |oldest, newest| Protocols { oldest, newest };
    for (a, b, overlap) in [
        (range(1, 1), range(1, 1), true),
        (range(1, 1), range(1, 2), true),
        (range(1, 2), range(2, 3), true),
        (range(1, 1), range(2, 3), false),
        (range(1, 3), range(3, 1), false),
    ] {
        assert_eq!(a.overlaps(b), overlap, "{a} and {b}");
        assert_eq!(b.overlaps(a), overlap, "{b} and {a}");
    }
    assert!(PROTOCOLS.contains(PROTOCOL));
}

#[test]
fn a_length_of_any_size_comes_before_the_content_of_a_variant() {
    for count in [0, 120, 125, 126, 127, 128, 16_381, 16_382, 3_000_000] {
        let text = "x".repeat(count);
        let content = postcard::to_vec(&text).expect("plain data");
        let expected = postcard::to_vec(&(1u8, content)).expect("plain data");
        assert!(encode(&Err::<(), _>(text)) == expected, "{count}");
    }
}

#[test]
fn tuples_of_plain_values_are_postcard() {
    let tuple =
        (u128::MAX, i128::MIN, -1.5, true, '€', "text", Some(7u8), [1u64, 300], vec![-1i64]);
    assert_eq!(encode(&tuple), postcard::to_vec(&tuple).expect("plain data"));
}

#[test]
fn maps_are_rejected_because_their_memory_is_not_metered() {
    assert!(decode::<std::collections::BTreeMap<u8, u8>>(&[1, 2, 3]).is_err());
}

proptest! {
    #[test]
    fn values_round_trip(part in parts()) {
        prop_assert_eq!(decode::<Part>(&encode(&part)), Ok(part));
    }

    #[test]
    fn a_message_that_is_cut_or_has_more_bytes_is_rejected(part in parts()) {
        let bytes = encode(&part);
        for end in 0..bytes.len() {
            prop_assert!(decode::<Part>(&bytes[..end]).is_err(), "{}", end);
        }
        let longer = [bytes, vec![0]].concat();
        prop_assert!(decode::<Part>(&longer).is_err());
    }
}

/// Reads `count` elements of one zero byte each.
fn zeros<'de, T: Deserialize<'de>>(bytes: &'de mut Vec<u8>, count: usize) -> bool {
    *bytes = postcard::to_vec(&count).expect("plain data");
    bytes.resize(bytes.len() + count, 0);
    decode::<T>(bytes).is_ok()
}

#[test]
fn a_list_is_read_as_far_as_its_bytes_pay_for_its_elements() {
    const MANY: usize = 100_000;
    let bytes = &mut Vec::new();
    assert!(zeros::<Vec<u8>>(bytes, MANY), "a byte in memory for a byte");
    assert!(!zeros::<Vec<Vec<u8>>>(bytes, MANY), "24 for one, and more as the list grows");
    assert!(!zeros::<Vec<Str>>(bytes, MANY), "a name costs its slot and its content");
    assert!(!zeros::<Arc<[Option<[u64; 8]>]>>(bytes, MANY), "72 for one");
    assert!(zeros::<Vec<Str>>(bytes, 40), "a few fit in the allowance");
}

#[test]
fn a_length_without_elements_is_rejected() {
    for length in [1usize, 1000, usize::MAX] {
        let bytes = postcard::to_vec(&length).expect("plain data");
        assert!(decode::<Vec<u64>>(&bytes).is_err());
        assert!(decode::<Str>(&bytes).is_err());
    }
}
