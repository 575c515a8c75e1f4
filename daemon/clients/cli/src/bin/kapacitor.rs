//! `kapacitor`: tasks, templates, topics and handlers.

use std::process::ExitCode;

fn main() -> ExitCode {
    cli::KAPACITOR.main(option_env!("KAPACITOR_GIT_COMMIT"))
}
