//! Log lines: logfmt or JSON to a file, STDERR or STDOUT, with a level that can change while the
//! member runs.
//!
//! Code logs with the `tracing` macros: `tracing::info!(service = "http", "http request")`. Without
//! a `service` field, the top-level module name is used. A [`Secret`] prints as `[REDACTED]`.
//! Third-party crates are logged at level warn and above. A field such as `json.tag = %value` is a
//! JSON list or object named `tag`.

mod follow;
mod line;
mod secret;
mod writer_thread;

use std::fs::{File, OpenOptions};
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{fmt, io};

use parking_lot::{Mutex, RwLock};
use tokio::sync::mpsc;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::Registry;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;

pub use follow::Filter;
pub use secret::Secret;

use follow::Followers;
use line::{Fields, Line};
use writer_thread::Pipe;

/// `[logging]`.
#[derive(Clone, Debug)]
pub struct Logging {
    pub target: Target,
    pub level: Level,
    pub format: Format,
}

/// Where log lines go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    Stderr,
    Stdout,
    File(std::path::PathBuf),
}

/// How long an exiting process waits for its log to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The target of the audit trail, which is written at every log level.
pub(crate) const AUDIT: &str = "audit";

/// The crates that make up the daemon. They are logged at the configured level, and libraries only
/// from warnings on.
const DAEMON_CRATES: [&str; 6] = ["platform", "dataplane", "rules", "app", "web", "kapacitord"];

/// The minimum severity to log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Debug,
    Info,
    Warn,
    Error,
}

/// Not one of DEBUG, INFO, WARN, ERROR.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid log level")]
pub struct InvalidLevel;

impl FromStr for Level {
    type Err = InvalidLevel;

    fn from_str(text: &str) -> Result<Self, InvalidLevel> {
        match text.to_ascii_uppercase().as_str() {
            "DEBUG" => Ok(Self::Debug),
            "INFO" => Ok(Self::Info),
            "WARN" => Ok(Self::Warn),
            "ERROR" => Ok(Self::Error),
            _ => Err(InvalidLevel),
        }
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Debug => "DEBUG",
            Self::Info => "INFO",
            Self::Warn => "WARN",
            Self::Error => "ERROR",
        })
    }
}

impl Level {
    fn filter(self) -> LevelFilter {
        match self {
            Self::Debug => LevelFilter::DEBUG,
            Self::Info => LevelFilter::INFO,
            Self::Warn => LevelFilter::WARN,
            Self::Error => LevelFilter::ERROR,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Logfmt,
    Json,
}

/// The log of this process; clones share it.
#[derive(Clone)]
pub struct Log {
    shared: Arc<Shared>,
}

struct Shared {
    level: RwLock<Level>,
    format: Format,
    target: Target,
    sink: Mutex<Pipe>,
    lost: AtomicU64,
    followers: Followers,
}

/// The log file cannot be opened.
#[derive(Debug, thiserror::Error)]
#[error("failed to open log file {}: {source}", path.display())]
pub struct LogError {
    path: std::path::PathBuf,
    source: io::Error,
}

/// Opens the log and installs it for the whole process, including panics. A second call installs
/// nothing, and its handle has no effect.
///
/// # Errors
/// If the log's target cannot be opened. Nothing is installed then.
pub fn start(config: &Logging) -> Result<Log, LogError> {
    let (subscriber, log) = open(config)?;
    if tracing::subscriber::set_global_default(subscriber).is_ok() {
        let panic_log = log.clone();
        std::panic::set_hook(Box::new(move |info| {
            log_panic(info);
            panic_log.flush();
        }));
    }
    Ok(log)
}

/// Returns a `tracing` subscriber and the handle that controls it.
///
/// # Errors
/// If the log's target cannot be opened.
pub fn open(config: &Logging) -> Result<(impl Subscriber + Send + Sync + use<>, Log), LogError> {
    let shared = Shared {
        level: RwLock::new(config.level),
        format: config.format,
        target: config.target.clone(),
        sink: Mutex::new(open_sink(&config.target)?),
        lost: AtomicU64::new(0),
        followers: Followers::default(),
    };
    let log = Log { shared: Arc::new(shared) };
    Ok((Registry::default().with(log.clone()), log))
}

impl Log {
    pub fn level(&self) -> Level {
        *self.shared.level.read()
    }

    /// Changes the level at once, for every thread.
    pub fn set_level(&self, level: Level) {
        *self.shared.level.write() = level;
        tracing::callsite::rebuild_interest_cache();
    }

    /// Reopens the log file after a rotation.
    ///
    /// # Errors
    /// If the file cannot be opened. The old file then stays in use.
    pub fn reopen(&self) -> Result<(), LogError> {
        if matches!(self.shared.target, Target::File(_)) {
            let sink = open_sink(&self.shared.target)?;
            let old = std::mem::replace(&mut *self.shared.sink.lock(), sink);
            self.shared.lost.fetch_add(old.lost(), Ordering::Relaxed);
        }
        Ok(())
    }

    /// Streams the lines that match the filter, regardless of the log level, until the receiver is
    /// dropped.
    pub fn follow(&self, format: Format, filter: Filter) -> mpsc::Receiver<String> {
        let lines = self.shared.followers.add(format, filter);
        tracing::callsite::rebuild_interest_cache();
        lines
    }

    /// Ends all streams from [`Log::follow`].
    pub fn end_followers(&self) {
        self.shared.followers.clear();
    }

    /// Lines lost since start-up.
    pub fn lost(&self) -> u64 {
        self.shared.lost.load(Ordering::Relaxed) + self.shared.sink.lock().lost()
    }

    /// Waits briefly for pending lines to be written. Call it before the process exits.
    pub fn flush(&self) {
        let flush = self.shared.sink.lock().flush();
        flush(FLUSH_TIMEOUT);
    }
}

fn open_sink(target: &Target) -> Result<Pipe, LogError> {
    let (name, opened) = match target {
        Target::Stderr => (Path::new("STDERR"), Pipe::start(io::stderr())),
        Target::Stdout => (Path::new("STDOUT"), Pipe::start(io::stdout())),
        Target::File(path) => (path.as_path(), open_file(path).and_then(Pipe::start)),
    };
    opened.map_err(|source| LogError { path: name.to_owned(), source })
}

fn open_file(path: &Path) -> io::Result<File> {
    if let Some(directory) = path.parent() {
        std::fs::create_dir_all(directory)?;
    }
    OpenOptions::new().create(true).append(true).open(path)
}

impl Log {
    /// The most verbose level that the log or a follower needs.
    fn seen_level(&self) -> LevelFilter {
        if self.shared.followers.is_active() { LevelFilter::DEBUG } else { self.level().filter() }
    }

    fn shows(metadata: &Metadata<'_>, level: LevelFilter) -> bool {
        let root = metadata.target().split("::").next().unwrap_or("");
        let is_ours = DAEMON_CRATES.contains(&root);
        let most = match root {
            AUDIT => LevelFilter::INFO,
            _ if is_ours => level,
            _ => level.min(LevelFilter::WARN),
        };
        if metadata.is_span() {
            // Lines of any level need the fields of their span.
            return is_ours;
        }
        *metadata.level() <= most
    }
}

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Log {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if Self::shows(metadata, self.seen_level()) {
            Interest::always()
        } else {
            Interest::never()
        }
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        Self::shows(metadata, self.seen_level())
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.seen_level().max(LevelFilter::INFO))
    }

    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let span = context.span(id).expect("the registry has just created it");
        span.extensions_mut().insert(Fields::from_span(attributes));
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = model::Time(i64::try_from(now.as_nanos()).unwrap_or(i64::MAX));
        let span = context.event_span(event);
        let inherited = span.and_then(|span| span.extensions().get::<Fields>().cloned());
        let line = Line::from_event(event, inherited.unwrap_or_default());
        if self.shared.followers.is_active() {
            let has_followers = self.shared.followers.give(&line, now);
            if !has_followers {
                // Disable the call sites that only followers needed.
                tracing::callsite::rebuild_interest_cache();
            }
        }
        if !Self::shows(event.metadata(), self.level().filter()) {
            return;
        }
        let line = line.render(self.shared.format, now);
        if self.shared.sink.lock().write(line.as_bytes()).is_err() {
            self.shared.lost.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// The store catches panics on this thread and reports them as errors, so they are not logged.
pub(crate) const QUIET_THREAD: &str = "store-check";

fn log_panic(info: &std::panic::PanicHookInfo<'_>) {
    let thread = std::thread::current();
    if thread.name() == Some(QUIET_THREAD) {
        return;
    }
    let text = info.payload_as_str().unwrap_or("no message");
    let place = info.location().map_or_default(ToString::to_string);
    tracing::error!(target: "panic", thread = thread.name().unwrap_or("?"), place, "panic: {text}");
}

#[cfg(test)]
mod tests;
