//! kapacitord: one member.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let commit = option_env!("KAPACITOR_GIT_COMMIT");
    kapacitord::command::run(std::env::args().skip(1), commit, kapacitord::serve)
}
