//! `kapacitorctl user (add|list|password|remove)`

use std::path::Path;

use client::login::User;
use serde_json::json;

use crate::command::{Call, Command, CommandResult, FORMAT, Failure, Output};
use crate::file;
use crate::flags::Flag;
use crate::table::left;

/// What an on-call engineer needs.
const DEFAULT_PERMISSIONS: &str = "read,silence";

/// Easy to type on a phone, and without letters that look like digits. There are 32, so that a
/// random byte favours none.
const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";

const MAX_PASSWORD_FILE_BYTES: u64 = 4 << 10;

const PASSWORD_FILE: Flag = Flag::value(
    "password-file",
    "FILE",
    "read the password from this file, or from standard input if it is -\n\
     (default: generate a password and print it)",
);

pub(crate) const ADD: Command = Command {
    name: "user add",
    arguments: "<name>",
    about: "Creates a user who can log in on every member.",
    flags: &[
        Flag::switch("admin", "allow everything, including managing users and members"),
        Flag::value(
            "permissions",
            "LIST",
            "any of read, silence, write_points, api, config_api, all and exec,\n\
             separated by commas (default: read,silence)",
        ),
        PASSWORD_FILE,
    ],
    run: |call| Box::pin(add(call)),
};

pub(crate) const LIST: Command = Command {
    name: "user list",
    arguments: "",
    about: "Lists the users and their permissions.",
    flags: &[FORMAT],
    run: |call| Box::pin(list(call)),
};

pub(crate) const PASSWORD: Command = Command {
    name: "user password",
    arguments: "<name>",
    about: "Changes a user's password.",
    flags: &[PASSWORD_FILE],
    run: |call| Box::pin(change_password(call)),
};

pub(crate) const REMOVE: Command = Command {
    name: "user remove",
    arguments: "<name>",
    about: "Deletes a user.",
    flags: &[],
    run: |call| Box::pin(remove(call)),
};

const NO_NAME: &str = "Must provide the name of one user";

async fn add(call: Call) -> CommandResult {
    let [name] = call.exactly(NO_NAME)?;
    let (kind, permissions) = match (call.line.is_on("admin"), call.value("permissions")) {
        (true, Some(_)) => return Err(Failure::usage("Use -admin or -permissions, not both")),
        (true, None) => ("admin", Vec::new()),
        (false, list) => {
            ("normal", list.unwrap_or(DEFAULT_PERMISSIONS).split(',').map(str::trim).collect())
        }
    };
    let (password, shown) = password(&call)?;
    let user =
        json!({"name": name, "type": kind, "permissions": permissions, "password": password});
    call.client()?.create(&["users"], &user).await?;
    let rights = if permissions.is_empty() { kind.to_owned() } else { permissions.join(", ") };
    let note = format!("Created user {name} ({rights}){}\n", announcement(&shown));
    Ok(Output { note, ..Output::data(shown) })
}

async fn list(call: Call) -> CommandResult {
    let users: Vec<User> = call.client()?.list("users", "", &[]).await?;
    let columns = [left("Name", 0), left("Type", 0), left("Permissions", 0)];
    let row = |User { name, kind, permissions }| [name, kind, permissions.join(",")];
    Ok(call.show_list("users", users, columns, row))
}

async fn change_password(call: Call) -> CommandResult {
    let [name] = call.exactly(NO_NAME)?;
    let (password, shown) = password(&call)?;
    call.client()?.update(&["users", name], &json!({"password": password})).await?;
    let note = format!("Changed the password of {name}{}\n", announcement(&shown));
    Ok(Output { note, ..Output::data(shown) })
}

async fn remove(call: Call) -> CommandResult {
    let [name] = call.exactly(NO_NAME)?;
    let client = call.client()?;
    // The API ignores an unknown name, so a typo would look like success.
    if client.find::<User>(&["users", name]).await?.is_none() {
        return Err(format!("unknown user {name:?}: see `kapacitorctl user list`").into());
    }
    client.delete(&["users", name]).await?;
    Ok(format!("Removed user {name}.\n").into())
}

/// Returns the password, and the line that shows it if it was generated.
fn password(call: &Call) -> Result<(String, String), Failure> {
    let text = match call.value(PASSWORD_FILE.name) {
        Some("-") => file::read_input()?,
        Some(path) => file::read_at_most(Path::new(path), MAX_PASSWORD_FILE_BYTES)?,
        None => return generate().map(|password| (password.clone(), password + "\n")),
    };
    Ok((parse_password(&text)?.to_owned(), String::new()))
}

/// On Windows, `echo secret > file` writes a space after the password.
fn parse_password(text: &str) -> Result<&str, String> {
    match text.trim_end() {
        "" => Err("the password is empty".to_owned()),
        password => Ok(password),
    }
}

/// Four groups of five letters, which make 100 bits.
fn generate() -> Result<String, Failure> {
    let mut random = [0; 20];
    getrandom::fill(&mut random).map_err(|e| format!("failed to get random bytes: {e}"))?;
    let letter = |byte: &u8| char::from(LETTERS[usize::from(*byte) % LETTERS.len()]);
    let groups: Vec<String> =
        random.chunks(5).map(|group| group.iter().map(letter).collect()).collect();
    Ok(groups.join("-"))
}

fn announcement(shown: &str) -> &'static str {
    if shown.is_empty() { "." } else { ". The generated password won't be shown again." }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whitespace_at_the_end_of_a_file_is_not_part_of_the_password() {
        assert_eq!(parse_password("open sesame \r\n\r\n"), Ok("open sesame"));
        assert!(parse_password(" \n").is_err());
    }
}
