//! `kapacitor level LEVEL`

use crate::command::{Call, Command, CommandResult, Output};

pub(crate) const COMMAND: Command = Command {
    name: "level",
    arguments: "(debug|info|error)",
    about: "Sets the member's log level until it restarts.",
    flags: &[],
    run: |call| Box::pin(run(call)),
};

async fn run(call: Call) -> CommandResult {
    let [level] = call.exactly("Must pass a log level")?;
    call.client()?.set_log_level(level).await?;
    Ok(Output::default())
}
