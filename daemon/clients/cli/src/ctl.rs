//! `kapacitorctl`: cluster members and silences. Exit codes: 0 success, 1 failure, 2 invalid
//! command line.

mod cluster_status;
pub(crate) mod doctor;
mod keys_generate;
mod member;

#[cfg(test)]
mod tests;

use crate::tool::{ExitCodes, Tool};
use crate::{completion, silence, version};

pub static KAPACITORCTL: Tool = Tool {
    name: "kapacitorctl",
    product: "kapacitorctl",
    about: "Manages the members and silences of a Kapacitor cluster.",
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
        doctor::COMMAND,
        keys_generate::COMMAND,
        completion::COMMAND,
        version::COMMAND,
    ],
    groups: &[],
    codes: ExitCodes { unknown_command: 2, failed: 1, invalid_url: 2 },
};
