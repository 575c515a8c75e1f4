//! No input makes a decoder panic or use more memory than its size justifies.
//!
//! These are the decoders that `make fuzz` feeds, each with its limit. This is a separate test
//! binary, because it replaces the global allocator. It measures peak memory, including both
//! buffers of a growing list.

#[path = "../../fuzz/targets/decoders.rs"]
mod decoders;
mod honest;

use std::sync::LazyLock;

use decoders::{DECODERS, Decoder};
use proptest::prelude::*;
use proptest::sample::Index;

/// How a valid message is damaged.
#[derive(Clone, Debug)]
enum Damage {
    /// The whole message is replaced.
    Noise(Vec<u8>),
    /// One byte is changed.
    Flip(Index, u8),
    /// The tail is replaced by a length and at most that many identical bytes.
    Promise { at: Index, length: u64, kept: usize, filler: u8 },
    /// A part is repeated.
    Repeat { at: Index, length: usize, times: usize },
}

fn damages() -> impl Strategy<Value = Damage> {
    let noise = prop::collection::vec(any::<u8>(), 0..2048);
    let lengths = prop_oneof![0u64..300, 0u64..100_000, any::<u64>()];
    prop_oneof![
        1 => noise.prop_map(Damage::Noise),
        1 => (any::<Index>(), any::<u8>()).prop_map(|(at, byte)| Damage::Flip(at, byte)),
        4 => (any::<Index>(), lengths, 0usize..20_000, prop_oneof![0u8..3, any::<u8>()]).prop_map(
            |(at, length, kept, filler)| Damage::Promise { at, length, kept, filler },
        ),
        2 => (any::<Index>(), 1usize..40, 0usize..500)
            .prop_map(|(at, length, times)| Damage::Repeat { at, length, times }),
    ]
}

fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

fn damaged(mut bytes: Vec<u8>, damage: &Damage) -> Vec<u8> {
    match damage {
        Damage::Noise(noise) => return noise.clone(),
        Damage::Flip(at, byte) => {
            let at = at.index(bytes.len());
            bytes[at] = *byte;
        }
        Damage::Promise { at, length, kept, filler } => {
            bytes.truncate(at.index(bytes.len() + 1));
            bytes.extend(varint(*length));
            bytes.resize(bytes.len() + (*length as usize).min(*kept), *filler);
        }
        Damage::Repeat { at, length, times } => {
            let at = at.index(bytes.len());
            let end = (at + length).min(bytes.len());
            let part = bytes[at..end].repeat(*times);
            bytes.splice(at..at, part);
        }
    }
    bytes
}

/// Valid inputs for each decoder, to be damaged.
static HONEST: LazyLock<Vec<Vec<Vec<u8>>>> =
    LazyLock::new(|| DECODERS.iter().map(|decoder| honest::inputs(decoder.name)).collect());

/// Checks that decoding stays within the memory limit. Returns true if the input was decoded.
fn check(decoder: &Decoder, bytes: &[u8]) -> bool {
    check_within(decoder, decoder.factor, bytes)
}

fn check_within(decoder: &Decoder, factor: usize, bytes: &[u8]) -> bool {
    let mut read = false;
    let used = allocation_counter::measure(|| read = decoders::feed(decoder.name, bytes));
    let most = used.bytes_max as usize;
    let limit = factor * bytes.len() + decoder.allowance;
    assert!(most <= limit, "{}: {most} bytes for {}", decoder.name, bytes.len());
    read
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn damaged_bytes_cost_no_more_than_they_justify(
        which in any::<Index>(), more in any::<Index>(), damage in damages(), again in damages(),
    ) {
        let which = which.index(DECODERS.len());
        let decoder = &DECODERS[which];
        let honest = &HONEST[which];
        let once = damaged(honest[more.index(honest.len())].clone(), &damage);
        check(decoder, &once);
        if !once.is_empty() {
            check(decoder, &damaged(once, &again));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    /// `docs/decisions/009` explains why crafted input may use more.
    #[test]
    fn random_bytes_cost_sixteen_times_their_number_at_most(
        bytes in prop::collection::vec(any::<u8>(), 0..20_000),
    ) {
        for decoder in DECODERS {
            check_within(decoder, model::wire::FACTOR, &bytes);
        }
    }
}

/// Re-encodes decoded input. Calls, rosters and packets have this test in their own crates.
fn written_again(name: &str, bytes: &[u8]) -> Option<Vec<u8>> {
    match name {
        "event" => alert::Event::from_wire(bytes).map(|read| honest::plain(&read)),
        "handler" => alert::HandlerSpec::from_json(bytes)
            .ok()
            .map(|read| serde_json::to_vec(&read).expect("JSON")),
        _ => unreachable!("{name}"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn decoded_input_round_trips(
        more in any::<Index>(), damage in damages(),
    ) {
        for name in ["event", "handler"] {
            let honest = honest::inputs(name);
            let bytes = damaged(honest[more.index(honest.len())].clone(), &damage);
            let Some(written) = written_again(name, &bytes) else { continue };
            match written_again(name, &written) {
                Some(again) => prop_assert_eq!(again, written, "{}", name),
                // The memory budget depends on the length, and numbers may have padded encodings.
                None => prop_assert!(written.len() < bytes.len(), "{} is not read again", name),
            }
        }
    }
}

#[test]
fn valid_messages_are_decoded_within_the_limit() {
    for decoder in DECODERS {
        for (at, bytes) in honest::inputs(decoder.name).into_iter().enumerate() {
            assert!(check(decoder, &bytes), "{}: the {at}th is read", decoder.name);
        }
    }
}

#[test]
fn every_decoder_has_a_fuzz_target() {
    let manifest: toml::Table = include_str!("../../fuzz/Cargo.toml").parse().expect("TOML");
    let targets = manifest["bin"].as_array().expect("a list").iter();
    let targets = targets.map(|bin| bin["name"].as_str().expect("a name"));
    // The target for whole members reuses another target's decoder.
    let targets: Vec<_> = targets.filter(|name| *name != "member").collect();
    let names: Vec<_> = DECODERS.iter().map(|decoder| decoder.name).collect();
    assert_eq!(names, targets, "daemon/fuzz/targets/decoders.rs, daemon/fuzz/Cargo.toml");
}
