//! `kapacitorctl keys generate`

use base64::prelude::{BASE64_STANDARD, Engine as _};

use crate::command::{Command, CommandResult, Output};

const KEY_BYTES: usize = 32;

pub(crate) const COMMAND: Command = Command {
    name: "keys generate",
    arguments: "",
    about: "Prints a new cluster key, for [cluster] keys-file.",
    flags: &[],
    run: |_| Box::pin(async { run() }),
};

fn run() -> CommandResult {
    let mut key = [0; KEY_BYTES];
    getrandom::fill(&mut key).map_err(|e| format!("failed to get random bytes: {e}"))?;
    let note = "Use the same key on all members, and keep it secret: it gives full access to the cluster.\n";
    Ok(Output { out: BASE64_STANDARD.encode(key) + "\n", note: note.to_owned() })
}
