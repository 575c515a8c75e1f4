//! kapacitord: one member.

use std::process::ExitCode;
use std::time::Duration;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // Return freed memory within a second, and in parts of any size. By default, the allocator waits
    // for four seconds and for whole huge pages, and a member with large windows needs much more.
    mimalloc::option_set(mimalloc::sys::mi_option_allow_thp, 1);
    mimalloc::option_set(mimalloc::sys::mi_option_arena_purge_mult, 1);
    platform::system::os::disable_huge_pages();
    std::thread::Builder::new()
        .name("memory".to_owned())
        .spawn(return_freed_memory)
        .expect("a thread can be started at start-up");

    let commit = option_env!("KAPACITOR_GIT_COMMIT");
    kapacitord::command::run(std::env::args().skip(1), commit, kapacitord::serve)
}

/// The allocator otherwise returns memory only while it's busy, and so keeps that of the last burst.
fn return_freed_memory() {
    loop {
        std::thread::sleep(Duration::from_secs(5));
        mimalloc::collect(true);
    }
}
