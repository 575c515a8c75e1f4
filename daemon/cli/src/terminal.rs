//! All output goes through this module. It may contain text from points and from other servers, so
//! control characters are escaped: they could clear the terminal, write to the clipboard, or hide
//! earlier output.

use std::fs::File;
use std::io::{self, IsTerminal, Write as _};
use std::os::fd::AsFd;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// Words that are highlighted on a terminal, with their ANSI colours.
const COLOURS: [(&str, u8); 4] = [("CRITICAL", 31), ("FAILED", 31), ("✗", 31), ("WARNING", 33)];

/// Commands that finish sooner show no progress.
const PROGRESS_DELAY: Duration = Duration::from_secs(2);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// Returns to the start of the line and erases it.
const CLEAR_LINE: &str = "\r\x1b[K";

/// The start time of the command and the text of its progress line. `None` if progress is not
/// shown.
static PROGRESS: Mutex<Option<(Instant, String)>> = Mutex::new(None);

pub(crate) fn print(text: &str) -> io::Result<()> {
    let mut out = io::stdout();
    let no_colour = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let text = escape(text);
    let text = if out.is_terminal() && !no_colour { coloured(text) } else { text };
    out.write_all(text.as_bytes())?;
    out.flush()
}

fn coloured(text: String) -> String {
    let colour =
        |text: String, (word, code)| text.replace(word, &format!("\x1b[{code}m{word}\x1b[0m"));
    COLOURS.into_iter().fold(text, colour)
}

pub(crate) fn print_error(text: &str) {
    let _ = io::stderr().write_all(escape(text).as_bytes());
}

/// Standard output for data that cannot be escaped. Fails if it is a terminal.
pub(crate) fn binary_output() -> Result<File, String> {
    redirected(&io::stdout())
}

/// Standard input for data that a terminal would corrupt. Fails if it is one.
pub(crate) fn binary_input() -> Result<File, String> {
    redirected(&io::stdin())
}

fn redirected(stream: &(impl AsFd + IsTerminal)) -> Result<File, String> {
    if stream.is_terminal() {
        return Err("the data is binary: use a pipe or a file, and kubectl exec without -t".into());
    }
    stream.as_fd().try_clone_to_owned().map(File::from).map_err(|error| error.to_string())
}

/// If standard error is a terminal, shows a progress line there while the command runs. It has its
/// own thread, so it also works for commands that block.
pub(crate) fn start_progress() {
    if !io::stderr().is_terminal() {
        return;
    }
    *progress_state() = Some((Instant::now(), "working".to_owned()));
    thread::spawn(|| {
        thread::sleep(PROGRESS_DELAY);
        loop {
            // The lock is held while writing, so nothing is written after `stop_progress`.
            if let Some((start, text)) = &*progress_state() {
                let _ =
                    write!(io::stderr(), "{CLEAR_LINE}{text} ({} s)", start.elapsed().as_secs());
            }
            thread::sleep(PROGRESS_INTERVAL);
        }
    });
}

/// Sets the text of the progress line.
pub(crate) fn progress(text: &str) {
    if let Some((_, current)) = &mut *progress_state() {
        *current = escape(text);
    }
}

/// Removes the progress line for good. Commands that print as they run call this first.
pub(crate) fn stop_progress() {
    let stopped = progress_state().take();
    if stopped.is_some_and(|(start, _)| start.elapsed() >= PROGRESS_DELAY) {
        let _ = write!(io::stderr(), "{CLEAR_LINE}");
    }
}

fn progress_state() -> MutexGuard<'static, Option<(Instant, String)>> {
    PROGRESS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Escapes control characters other than newlines and tabs. The escapes are those of JSON, so JSON
/// output stays valid.
pub(crate) fn escape(text: &str) -> String {
    let escaped = |c: char| match c {
        c if c.is_control() && !matches!(c, '\n' | '\t') => format!("\\u{:04x}", u32::from(c)),
        c => c.into(),
    };
    text.replace("\r\n", "\n").chars().map(escaped).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_coloured() {
        let text = "a OK\nb CRITICAL\n✗ c\n".to_owned();
        assert_eq!(coloured(text), "a OK\nb \x1b[31mCRITICAL\x1b[0m\n\x1b[31m✗\x1b[0m c\n");
    }

    #[test]
    fn no_control_character_reaches_the_terminal() {
        for (text, expect) in [
            ("a\tb\r\nc\n", "a\tb\nc\n"),
            ("\u{1b}[2Jx\u{7f}", r"\u001b[2Jx\u007f"),
            ("bad\rgood\u{8}", r"bad\u000dgood\u0008"),
            // The one-character form of `ESC [`.
            ("\u{9b}2J", r"\u009b2J"),
            ("längst ✗", "längst ✗"),
        ] {
            assert_eq!(escape(text), expect);
            let json = escape(&serde_json::to_string(text).expect("JSON"));
            assert_eq!(serde_json::from_str::<String>(&json).expect("JSON"), text);
        }
    }
}
