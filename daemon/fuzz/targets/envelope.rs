//! Gossip: complete packets and push/pulls, before decryption.
#![no_main]

mod decoders;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    decoders::feed("envelope", bytes);
});
