//! TICKscript: any script that parses must still parse after formatting. Formatting is not always
//! idempotent: as in the original, the line break in a binary operation depends on the position of
//! the operator in its left operand.
#![no_main]

mod decoders;

libfuzzer_sys::fuzz_target!(|text: &str| {
    decoders::feed("script", text.as_bytes());
    if tick::parse(text).is_ok() {
        let once = tick::format(text).expect("what parses is formatted");
        assert!(tick::format(&once).is_ok(), "what was formatted parses: {once}");
    }
});
