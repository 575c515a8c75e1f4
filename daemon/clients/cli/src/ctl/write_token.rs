//! `kapacitorctl write-token (show|rotate)`

use crate::command::{Call, Command, CommandResult, Output};
use crate::flags::Flag;

const DEFAULT_OVERLAP: &str = "24h";

pub(crate) const SHOW: Command = Command {
    name: "write-token show",
    arguments: "",
    about: "Prints the token that Telegraf needs to push points.\n\
            Every member accepts it, and it can only write points. Use it as the password, with any\n\
            username, or as a token.",
    flags: &[],
    run: |call| Box::pin(show(call)),
};

pub(crate) const ROTATE: Command = Command {
    name: "write-token rotate",
    arguments: "",
    about: "Replaces the write token, and prints the new one.",
    flags: &[Flag::value(
        "overlap",
        "DURATION",
        "how long the previous token keeps working (default: 24h)",
    )],
    run: |call| Box::pin(rotate(call)),
};

async fn show(call: Call) -> CommandResult {
    Ok(Output::data(call.client()?.write_token().await? + "\n"))
}

async fn rotate(call: Call) -> CommandResult {
    let overlap = call.value("overlap").unwrap_or(DEFAULT_OVERLAP);
    let token = call.client()?.rotate_write_token(overlap).await?;
    let note = format!("Update your writers: the previous token stops working in {overlap}.\n");
    Ok(Output { note, ..Output::data(token + "\n") })
}
