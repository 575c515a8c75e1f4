//! `kapacitorctl`: cluster members, silences and credentials. Exit codes: 0 success, 1 failure, 2
//! invalid command line.

mod cluster_status;
pub(crate) mod doctor;
mod health;
mod keys_generate;
mod member;
mod user;
mod write_token;

#[cfg(test)]
mod tests;

use crate::tool::{ExitCodes, Tool};
use crate::{completion, silence, version};

pub static KAPACITORCTL: Tool = Tool {
    name: "kapacitorctl",
    product: "kapacitorctl",
    about: "Manages the members, silences and users of a Kapacitor cluster.",
    everyday: &[
        member::LIST,
        member::ADD,
        member::INVITE,
        member::REMOVE,
        member::CONFIRM,
        cluster_status::COMMAND,
        silence::ADD,
        silence::LIST,
        silence::EXTEND,
        silence::EDIT,
        silence::END,
        user::ADD,
        user::LIST,
        user::PASSWORD,
        user::REMOVE,
        write_token::SHOW,
        write_token::ROTATE,
        doctor::COMMAND,
        health::COMMAND,
        keys_generate::COMMAND,
        completion::COMMAND,
        version::COMMAND,
    ],
    groups: &[],
    codes: ExitCodes { unknown_command: 2, failed: 1, invalid_url: 2 },
};
