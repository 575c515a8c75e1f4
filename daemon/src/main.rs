//! kapacitord: one member.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // Return freed memory within a second, and in parts of any size. By default, the allocator waits
    // for four seconds and for whole huge pages, and a member with large windows needs much more.
    mimalloc::option_set(mimalloc::sys::mi_option_allow_thp, 1);
    mimalloc::option_set(mimalloc::sys::mi_option_arena_purge_mult, 1);

    let commit = option_env!("KAPACITOR_GIT_COMMIT");
    kapacitord::command::run(std::env::args().skip(1), commit, kapacitord::serve)
}
