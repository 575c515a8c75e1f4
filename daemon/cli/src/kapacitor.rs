//! `kapacitor`: tasks, templates, topics and handlers. Flags, messages, tables and exit codes are those of the original:
//! 0 success, 1 unknown command, 2 invalid command line, 3 failure, 4 invalid URL.

mod ack;
mod alerts;
mod apply;
mod backup;
mod check;
mod define;
mod delete;
mod enable;
mod export;
mod flux;
mod fmt;
mod history;
mod import;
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

pub(crate) mod compile;
mod dbrp;
mod excerpt;
mod job;
mod search;
mod value;

#[cfg(test)]
mod tests;

use crate::tool::{ExitCodes, Tool};
use crate::{completion, silence, version};

pub static KAPACITOR: Tool = Tool {
    name: "kapacitor",
    product: "Kapacitor OSS",
    about: "Manages the tasks, templates, topics and handlers of Kapacitor.",
    commands: &[
        apply::COMMAND,
        define::TASK,
        define::TEMPLATE,
        define::HANDLER,
        enable::ENABLE,
        enable::DISABLE,
        enable::RELOAD,
        alerts::LIST,
        list::COMMAND,
        alerts::DELETE,
        delete::COMMAND,
        show::TASK,
        show::TEMPLATE,
        show_topic::TOPIC,
        show_topic::HANDLER,
        history::COMMAND,
        ack::COMMAND,
        silence::ADD,
        silence::LIST,
        silence::END,
        fmt::COMMAND,
        check::COMMAND,
        test::COMMAND,
        record::COMMAND,
        replay::RECORDING,
        replay::LIVE,
        service_tests::COMMAND,
        logs::WATCH,
        logs::LOGS,
        level::COMMAND,
        stats::STATS,
        stats::VARS,
        backup::BACKUP,
        backup::RESTORE,
        import::COMMAND,
        export::COMMAND,
        flux::COMMAND,
        completion::COMMAND,
        version::COMMAND,
    ],
    codes: ExitCodes { unknown_command: 1, failed: 3, invalid_url: 4 },
};
