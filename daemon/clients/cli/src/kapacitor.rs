//! `kapacitor`: tasks, templates, topics and handlers. Flags, messages, tables and exit codes are
//! those of the original: 0 success, 1 unknown command, 2 invalid command line, 3 failure, 4
//! invalid URL. A test or check that finds something wrong exits with 1, too.

mod ack;
mod alerts;
mod apply;
mod backup;
mod check;
mod define;
mod delete;
mod enable;
mod explain;
mod export;
mod flux;
mod fmt;
mod history;
mod import;
mod incident;
mod level;
mod list;
mod logs;
mod record;
mod replay;
mod service_tests;
mod show;
mod show_topic;
mod stats;
mod test;

mod background_job;
pub(crate) mod compile;
mod dbrp;
mod error_excerpt;
mod find_files;
mod handler_file;
mod manifest;
mod var_format;

#[cfg(test)]
mod tests;

use crate::ctl::doctor;
use crate::tool::{ExitCodes, Group, Tool};
use crate::{completion, silence, version};

pub static KAPACITOR: Tool = Tool {
    name: "kapacitor",
    product: "Kapacitor OSS",
    about: "Manages Kapacitor tasks, templates, topics and handlers.",
    everyday: &[
        apply::COMMAND,
        test::COMMAND,
        explain::COMMAND,
        show::TASK,
        alerts::LIST,
        history::COMMAND,
        ack::COMMAND,
        silence::ADD,
    ],
    groups: &[
        Group {
            title: "Rules",
            commands: &[
                check::COMMAND,
                fmt::COMMAND,
                list::COMMAND,
                logs::WATCH,
                export::COMMAND,
                import::COMMAND,
            ],
        },
        Group {
            title: "Alerts",
            commands: &[
                silence::LIST,
                silence::EXTEND,
                silence::EDIT,
                silence::END,
                list::SILENCES,
                alerts::DELETE,
                incident::COMMAND,
                service_tests::COMMAND,
            ],
        },
        Group {
            title: "Operations",
            commands: &[
                doctor::COMMAND,
                backup::BACKUP,
                backup::RESTORE,
                logs::LOGS,
                level::COMMAND,
                stats::STATS,
                completion::COMMAND,
                version::COMMAND,
            ],
        },
        Group {
            title: "From 1.x",
            commands: &[
                define::TASK,
                define::TEMPLATE,
                define::HANDLER,
                enable::ENABLE,
                enable::DISABLE,
                enable::RELOAD,
                delete::COMMAND,
                show::TEMPLATE,
                show_topic::TOPIC,
                show_topic::HANDLER,
                record::COMMAND,
                replay::RECORDING,
                replay::LIVE,
                stats::VARS,
                flux::COMMAND,
            ],
        },
    ],
    codes: ExitCodes { unknown_command: 1, failed: 3, invalid_url: 4 },
};
