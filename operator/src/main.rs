//! The program kapacitor-operator.

use std::process::ExitCode;

fn main() -> ExitCode {
    kapacitor_operator::command::run()
}
