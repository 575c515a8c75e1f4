//! `version`, for both tools.

use crate::command::{Call, Command};

pub(crate) const COMMAND: Command = Command {
    name: "version",
    arguments: "",
    about: "Prints the version of this tool.",
    flags: &[],
    run: |call| Box::pin(async move { Ok(version(&call).into()) }),
};

fn version(call: &Call) -> String {
    let commit = call.environment.commit.unwrap_or("unknown");
    format!("{} {} (git: HEAD {commit})\n", call.tool.product, env!("CARGO_PKG_VERSION"))
}
