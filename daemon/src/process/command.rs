//! The command line of kapacitord: `run` (the default), `config`, `version`, `health`, `help`.
//!
//! Flags follow Go's syntax: `-name value` or `-name=value`, with one or two dashes, anywhere after
//! the command.

mod arguments;
mod health;
pub(crate) mod pidfile;

use std::io::Write as _;
use std::process::ExitCode;

pub use arguments::{Command, Invalid, parse};
use platform::config::{self, Config, Environment};
use platform::system::logging::{self, Log};

const USAGE: &str = "\
Usage: kapacitord [command] [flags]

Commands:
  run       start the member (default)
  config    print the default configuration with comments, or the one loaded with -config
  health    check that the local member is ready; `health ping` checks that it is alive
  version   print the version
  help      print this help

Flags for run:
  -config F              configuration file, or /dev/null for none. Defaults to the first of
                         KAPACITOR_CONFIG_PATH, ~/.kapacitor/kapacitor.conf and
                         /etc/kapacitor/kapacitor.conf
  -hostname H            override the hostname option
  -pidfile F             write the process ID to this file
  -log-file F            override [logging] file
  -log-level L           override [logging] level: DEBUG, INFO, WARN or ERROR
  -disable-handlers K,K  handler kinds to disable
  -blacklist-cidrs C,C   networks to block for addresses set through the API; use `private`
                         to block all private networks

You can also set any configuration option with the environment variable KAPACITOR_SECTION_KEY.
";

/// Runs the command in `args` (without the program name). `serve` runs a member until it is
/// stopped. It is called with a validated configuration and an open log. `commit` is the Git commit
/// that `version` shows.
pub fn run(
    args: impl IntoIterator<Item = String>,
    commit: Option<&str>,
    serve: impl FnOnce(Config, Log) -> anyhow::Result<()>,
) -> ExitCode {
    match parse(args) {
        Ok(Command::Run { flags }) => match config::load(&flags, &Environment::from_process()) {
            Ok(config) => start(config, serve),
            Err(problems) => fail("run", &format!("invalid configuration:\n{problems}")),
        },
        Ok(Command::Config { flags }) => print_config(&flags),
        Ok(Command::Health { flags, question }) => health::ask_configured(&flags, question),
        Ok(Command::Version) => print(&version(commit)),
        Ok(Command::Help) => print(USAGE),
        Err(invalid) => {
            let _ = writeln!(std::io::stderr(), "{invalid}\nRun 'kapacitord help' for usage.");
            ExitCode::from(2)
        }
    }
}

/// The original's format. The branch is always `HEAD`, so that a commit builds to the same bytes on
/// any branch.
fn version(commit: Option<&str>) -> String {
    format!(
        "Kapacitor OSS version {} (git: HEAD {})\n",
        platform::VERSION,
        commit.unwrap_or("unknown")
    )
}

fn start(config: Config, serve: impl FnOnce(Config, Log) -> anyhow::Result<()>) -> ExitCode {
    let log = match logging::start(&config.logging) {
        Ok(log) => log,
        Err(e) => return fail("run", &connect::causes(&e)),
    };
    let file = config
        .source
        .as_ref()
        .map_or("none, using defaults".to_owned(), |p| p.display().to_string());
    tracing::info!(service = "run", version = env!("CARGO_PKG_VERSION"), config = %file, "starting");
    for warning in &config.warnings {
        tracing::warn!(service = "run", "{warning}");
    }
    let to_file = matches!(config.logging.target, logging::Target::File(_));
    let served = serve(config, log.clone()).map_err(|e| connect::causes(&*e));
    if let Err(error) = &served {
        tracing::error!(service = "run", error, "exiting after an error");
    }
    log.flush();
    match served {
        Ok(()) => ExitCode::SUCCESS,
        // Also print the error to the terminal if the log goes to a file.
        Err(error) if to_file => fail("run", &error),
        Err(_) => ExitCode::FAILURE,
    }
}

fn print_config(flags: &config::Flags) -> ExitCode {
    if flags.config.is_none() {
        return print(&config::render(&config::Settings::default()));
    }
    match config::load(flags, &Environment::from_process()) {
        Ok(config) => {
            for warning in &config.warnings {
                let _ = writeln!(std::io::stderr(), "warning: {warning}");
            }
            print(&config::render(&config.settings))
        }
        Err(problems) => fail("config", &format!("invalid configuration:\n{problems}")),
    }
}

fn print(text: &str) -> ExitCode {
    match std::io::stdout().write_all(text.as_bytes()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

fn fail(command: &str, text: &str) -> ExitCode {
    let _ = writeln!(std::io::stderr(), "{command}: {text}");
    ExitCode::FAILURE
}
