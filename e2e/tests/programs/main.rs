//! The programs as processes, as far as plain `cargo test` can run them on Linux and macOS: with
//! only Python's standard library, on 127.0.0.1, and without root. Nothing here asserts real time.

mod conformance;
mod emptied_member;
mod full_store;
mod interrupted_apply;
mod lost_member;
