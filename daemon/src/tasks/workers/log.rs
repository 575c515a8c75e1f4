//! Log lines of tasks.

/// Logs a line for a task. `master` is `main`, or the replay that the task runs in.
pub(crate) fn log_line(
    master: &str,
    task: &str,
    node: &str,
    level: engine::LogLevel,
    prefix: &str,
    text: &str,
) {
    let prefix = Some(prefix).filter(|prefix| !prefix.is_empty());
    macro_rules! line {
        ($level:ident) => {
            tracing::$level!(
                service = "kapacitor",
                task_master = master,
                task,
                node,
                prefix,
                "{text}"
            )
        };
    }
    match level {
        engine::LogLevel::Debug => line!(debug),
        engine::LogLevel::Info => line!(info),
        engine::LogLevel::Warn => line!(warn),
        engine::LogLevel::Error => line!(error),
    }
}
