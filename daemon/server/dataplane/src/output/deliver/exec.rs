//! Runs a program with alert data on its standard input.
//!
//! A program may be halfway through a repair, so it is never killed, and never run again for the
//! same event unless it asks for that.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use notify::Outcome;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::timeout;
use tracing::Instrument as _;

use super::secrets::Secrets;
use super::shared_by_key::SharedByKey;
use super::{ATTEMPT_LIMIT, retryable};

/// The exit status with which a program asks for a retry: see `sysexits.h`.
const EX_TEMPFAIL: i32 = 75;

/// Maximum number of running processes with the same program and arguments.
const MAX_PROCESSES: usize = 128;

/// Bytes of stdout and of stderr to keep for the log.
const OUTPUT_LIMIT: usize = 4096;
/// How long to wait for remaining output after the program has exited.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);

/// The programs that are running.
pub struct Programs {
    /// Each command line has its own limit, so that a program that hangs can't block the others.
    slots: SharedByKey<(String, Vec<String>), Semaphore>,
    max_processes: usize,
    /// The event counts as delivered once its program has run this long.
    patience: Duration,
}

impl Default for Programs {
    fn default() -> Self {
        let slots = SharedByKey::default();
        Self { slots, max_processes: MAX_PROCESSES, patience: ATTEMPT_LIMIT }
    }
}

impl Programs {
    /// A failure is retryable only if the program didn't start, or exited with [`EX_TEMPFAIL`].
    pub(super) async fn attempt(
        &self,
        program: String,
        args: Vec<String>,
        input: String,
    ) -> Outcome {
        let max = self.max_processes;
        let slots = self.slots.get((program.clone(), args.clone()), || Semaphore::new(max));
        let Ok(slot) = slots.try_acquire_owned() else {
            return retryable(format!("failed to run {program}: {max} earlier runs haven't ended"));
        };
        let child = match spawn(&program, &args) {
            Ok(child) => child,
            Err(error) => return retryable(format!("failed to run {program}: {error}")),
        };

        let (report, reported) = oneshot::channel();
        let supervisor = async move {
            let (status, output) = wait(child, input, slot).await;
            let outcome = judge(&program, status, &Secrets::from_arguments(&args).screen(&output));
            if let Err(Outcome::Failed { text, .. }) = report.send(outcome) {
                tracing::error!(error = %text, "a program failed after its event counted as delivered");
            }
        };
        tokio::spawn(supervisor.in_current_span());
        timeout(self.patience, reported)
            .await
            .ok()
            .and_then(Result::ok)
            .unwrap_or(Outcome::Delivered)
    }
}

fn spawn(program: &str, args: &[String]) -> io::Result<Child> {
    Command::new(program)
        .args(args)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        // Ctrl-C in the member's terminal must not reach the program.
        .process_group(0)
        .spawn()
}

/// Returns the exit status and the beginning of the output. `slot` is held until the program has
/// exited and its background processes have closed its pipes.
async fn wait(
    mut child: Child,
    input: String,
    slot: OwnedSemaphorePermit,
) -> (io::Result<ExitStatus>, String) {
    let mut stdin = child.stdin.take().expect("it is piped");
    let feed = async move {
        // The program does not have to read its input.
        let _ = stdin.write_all(input.as_bytes()).await;
    };
    let out = child.stdout.take();
    let err = child.stderr.take();
    let output: [Arc<Mutex<Vec<u8>>>; 2] = Default::default();
    let buffers = output.clone();
    let slot = Arc::new(slot);
    let slot_of_pipes = Arc::clone(&slot);
    // Background processes may write after the program has exited. A closed pipe would kill them.
    let pipes = tokio::spawn(async move {
        tokio::join!(feed, capture(out, &buffers[0]), capture(err, &buffers[1]));
        drop(slot_of_pipes);
    });

    let status = child.wait().await;
    let _ = timeout(OUTPUT_TIMEOUT, pipes).await;
    let output = output.map(|output| String::from_utf8_lossy(&output.lock()).trim().to_owned());
    (status, output.join(" ").trim().to_owned())
}

fn judge(program: &str, status: io::Result<ExitStatus>, output: &str) -> Outcome {
    match status {
        Ok(status) if status.success() => Outcome::Delivered,
        Ok(status) => Outcome::Failed {
            retryable: status.code() == Some(EX_TEMPFAIL),
            text: format!("{program} failed with {status}: {output}"),
        },
        Err(error) => super::permanent(format!("failed to wait for {program}: {error}")),
    }
}

/// Keeps the beginning of the output. The rest is read and discarded, so that the program does not
/// block.
async fn capture(stream: Option<impl AsyncRead + Unpin>, output: &Mutex<Vec<u8>>) {
    let Some(mut stream) = stream else { return };
    let mut chunk = vec![0; OUTPUT_LIMIT];
    while let Ok(read @ 1..) = stream.read(&mut chunk).await {
        let mut output = output.lock();
        let kept = read.min(OUTPUT_LIMIT - output.len());
        output.extend_from_slice(&chunk[..kept]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DEADLINE;

    async fn shell(programs: &Programs, script: &str) -> Outcome {
        let args = vec!["-c".to_owned(), script.to_owned()];
        let attempt = programs.attempt("sh".to_owned(), args, "alert".to_owned());
        timeout(DEADLINE, attempt).await.expect("an outcome")
    }

    async fn until(mut holds: impl AsyncFnMut() -> bool) {
        let poll = async {
            while !holds().await {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(DEADLINE, poll).await.expect("the condition holds");
    }

    #[tokio::test]
    async fn only_a_program_that_did_not_start_or_exits_with_75_is_retried() {
        let programs = Programs::default();
        for (script, expect) in [("exit 1", false), ("kill $$", false), ("exit 75", true)] {
            let outcome = shell(&programs, script).await;
            let Outcome::Failed { retryable, .. } = outcome else { panic!("{outcome:?}") };
            assert_eq!(retryable, expect, "{script}");
        }
        let outcome = programs.attempt("/no/program".to_owned(), Vec::new(), String::new()).await;
        assert!(matches!(outcome, Outcome::Failed { retryable: true, .. }), "{outcome:?}");
    }

    #[tokio::test]
    async fn a_slow_program_counts_as_delivered_and_runs_to_its_end() {
        let patience = Duration::from_millis(1);
        let programs = Programs { max_processes: 2, patience, ..Programs::default() };
        let directory = tempfile::tempdir().expect("a directory");
        let hold = directory.path().join("hold");
        let ends = directory.path().join("ends");
        std::fs::write(&hold, "").expect("writable");
        // Its output would kill it if the pipe were closed.
        let script = format!(
            "while [ -f '{}' ]; do sleep 0.05; done; echo awake; cat >> '{}'",
            hold.display(),
            ends.display()
        );
        assert_eq!(shell(&programs, &script).await, Outcome::Delivered);
        assert_eq!(shell(&programs, &script).await, Outcome::Delivered);
        let too_many = retryable("failed to run sh: 2 earlier runs haven't ended");
        assert_eq!(shell(&programs, &script).await, too_many);
        assert_eq!(shell(&programs, "true").await, Outcome::Delivered);

        std::fs::remove_file(hold).expect("removable");
        until(async || std::fs::read(&ends).is_ok_and(|input| input == b"alertalert")).await;
        until(async || shell(&programs, &script).await == Outcome::Delivered).await;
    }

    #[tokio::test]
    async fn background_processes_are_not_waited_for() {
        // The background process runs until this directory is removed.
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().display();
        let script = format!("while [ -d '{path}' ]; do sleep 1; done & exit 3");
        let outcome = shell(&Programs::default(), &script).await;
        assert!(matches!(outcome, Outcome::Failed { retryable: false, .. }), "{outcome:?}");
    }

    #[tokio::test]
    async fn only_the_beginning_of_long_output_is_kept() {
        let script = "head -c 50000000 /dev/zero | tr '\\0' x; echo why >&2; exit 3";
        let outcome = shell(&Programs::default(), script).await;
        let Outcome::Failed { text, .. } = outcome else { panic!("{outcome:?}") };
        assert!(text.ends_with("x why") && text.contains("exit status: 3"), "{text}");
        assert!((OUTPUT_LIMIT..2 * OUTPUT_LIMIT).contains(&text.len()), "{}", text.len());
    }
}
