//! `kapacitor backup FILE`: copies the database of a running member.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;

use client::Client;

use crate::command::{Call, Command, CommandResult, Output};
use crate::{file, terminal};

pub(crate) const COMMAND: Command = Command {
    name: "backup",
    arguments: "<output file>",
    about: "Saves a backup of the member's database.\n\
            Recordings are not included. To restore it, stop the member and replace kapacitor.redb with the file.",
    flags: &[],
    run: |call| Box::pin(run(call)),
};

async fn run(call: Call) -> CommandResult {
    let [path] = call.exactly("Must provide file path for backup.")?;
    let partial = format!("{path}.part");
    save(&call.client()?, &partial, path).await.inspect_err(|_| drop(fs::remove_file(&partial)))
}

/// Writes to `partial`, and renames it to `path` once it is complete.
async fn save(client: &Client, partial: &str, path: &str) -> CommandResult {
    let failed = |error| format!("{partial}: {}", file::plain(&error));
    // A backup contains keys and passwords.
    let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(partial);
    let mut file = file.map_err(failed)?;
    let mut download = client.download(&["storage", "backup"], &[]).await?;
    let mut written = 0;
    while let Some(chunk) = download.next_chunk().await? {
        file.write_all(&chunk).map_err(failed)?;
        written += chunk.len() as u64;
        terminal::progress(&format!("{} MB", written / 1_000_000));
    }
    if download.length.is_some_and(|length| length != written) {
        return Err(format!("the backup was cut off after {written} bytes").into());
    }
    file.sync_all().and_then(|()| fs::rename(partial, path)).map_err(failed)?;
    Ok(Output::default())
}
