//! `kapacitor flux` exists only to tell users of the original that Flux tasks are not supported.

use crate::command::Command;

pub(crate) const COMMAND: Command = Command {
    name: "flux",
    arguments: "task ...",
    about: "Not supported.",
    flags: &[],
    run: |_| Box::pin(async { Err(ERROR.to_owned().into()) }),
};

const ERROR: &str = "Flux tasks are not supported: use a batch task, or run them in InfluxDB";
