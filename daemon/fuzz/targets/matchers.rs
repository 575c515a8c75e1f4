//! Matchers, as in searches, silences and handlers.
#![no_main]

mod decoders;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    decoders::feed("matchers", bytes);
});
