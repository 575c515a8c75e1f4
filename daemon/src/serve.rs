//! Runs a member until a signal ends it.

use tokio::signal::unix::{SignalKind, signal};

use crate::command::pidfile::Pidfile;
use crate::config::Config;
use crate::logging::Log;
use crate::start::start;

/// Runs a member until SIGTERM or SIGINT. A second signal ends it immediately. SIGHUP reloads the load
/// directory and the key files, and reopens the log file.
pub fn serve(config: Config, log: Log) -> anyhow::Result<()> {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().enable_all().thread_name("async").build()?;
    runtime.block_on(async {
        let mut term = signal(SignalKind::terminate())?;
        let mut int = signal(SignalKind::interrupt())?;
        let mut hup = signal(SignalKind::hangup())?;
        let pidfile = config.flags.pidfile.clone();
        let member = start(config, log).await?;
        // Write it only now: until the data directory is locked, the file may belong to another process.
        let _pidfile = match pidfile.as_deref().map(Pidfile::write).transpose() {
            Ok(file) => file,
            Err(error) => {
                member.stop().await;
                return Err(error);
            }
        };
        loop {
            tokio::select! {
                _ = term.recv() => break,
                _ = int.recv() => break,
                _ = hup.recv() => member.reload().await,
            }
        }
        tracing::info!(service = "run", "stopping");
        tokio::select! {
            () = member.stop() => {}
            _ = term.recv() => tracing::warn!(service = "run", "second signal, stopping immediately"),
            _ = int.recv() => tracing::warn!(service = "run", "second signal, stopping immediately"),
        }
        anyhow::Ok(())
    })?;
    // Threads that are blocked on I/O must not delay the exit.
    runtime.shutdown_background();
    Ok(())
}
