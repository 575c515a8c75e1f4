//! `version`, for both tools.

use serde_json::json;

use crate::command::{Call, Command, FORMAT, Output};

pub(crate) const COMMAND: Command = Command {
    name: "version",
    arguments: "",
    about: "Prints the version of this tool.",
    flags: &[FORMAT],
    run: |call| Box::pin(async move { Ok(run(&call)) }),
};

fn run(call: &Call) -> Output {
    let product = call.tool.product;
    let version = env!("CARGO_PKG_VERSION");
    let commit = call.environment.commit.unwrap_or("unknown");
    let data = json!({"product": product, "version": version, "commit": commit});
    call.show(&data, || format!("{product} {version} (git: HEAD {commit})\n"))
}
