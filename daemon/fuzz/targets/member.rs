//! Feeds arbitrary frames to a whole member.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| sim::forged::survive(bytes));
