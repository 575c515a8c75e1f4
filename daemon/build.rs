//! Links the functions that a usual site runs next to each other, in the static release program.
//!
//! `docs/decisions/028-hot-functions-together.md` gives the reason.

use std::env;

const LINKER_SCRIPT: &str = "../release/hot_functions.ld";

fn main() {
    let variable = |name| env::var(name).expect("Cargo sets this variable");
    println!("cargo::rerun-if-changed={LINKER_SCRIPT}");
    if variable("PROFILE") == "release" && variable("CARGO_CFG_TARGET_ENV") == "musl" {
        let package = variable("CARGO_MANIFEST_DIR");
        println!("cargo::rustc-link-arg-bins=-T{package}/{LINKER_SCRIPT}");
    }
}
