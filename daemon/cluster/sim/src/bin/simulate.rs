//! The simulator's command line: `simulate chaos`, `simulate measure`, `simulate play FILE`.

use std::io::Write as _;
use std::process::ExitCode;

use clap::Parser as _;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    match sim::simulate::SimulateCommand::parse().run() {
        Ok((text, passed)) => {
            let _ = std::io::stdout().write_all(text.as_bytes());
            if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "simulate: {error}");
            ExitCode::from(2)
        }
    }
}
