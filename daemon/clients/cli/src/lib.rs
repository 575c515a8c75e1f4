//! The command-line tools: `kapacitorctl` manages the cluster, `kapacitor` manages tasks and
//! alerts.
//!
//! Each is a [`Tool`]: a list of commands. The tool parses the command line, runs one command, and
//! turns its result into output and an exit code. Commands return their output instead of printing
//! it (unless they run until interrupted), and get the environment as a value, so tests can run
//! them in-process.
//!
//! Flags follow Go's syntax: one dash or two, `-name value` or `-name=value`. They are accepted in
//! any position. A command line written for the original tools means the same here.

mod admin_token;
mod command;
mod completion;
mod connection;
mod dates;
mod environment;
mod file;
mod flags;
mod selector;
mod silence;
mod table;
mod terminal;
mod tool;
mod version;

mod ctl;
mod kapacitor;

#[cfg(test)]
mod example_tests;
#[cfg(test)]
mod fake_member;
#[cfg(test)]
mod library_tests;
#[cfg(test)]
mod schemas;

pub use ctl::KAPACITORCTL;
pub use kapacitor::KAPACITOR;
pub use tool::Tool;
