//! macOS, where people write and test rules. `docs/install.md` lists what it lacks.

use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::ClientBuilder;
use rustix::fs::{Mode, OFlags};
use sysinfo::{Pid, Process, ProcessRefreshKind, ProcessesToUpdate, System};
use tokio::net::TcpStream;

/// The process has only one `System`, because each takes a reference to a Mach port and never
/// returns it.
static SYSTEM: LazyLock<Option<Mutex<System>>> =
    LazyLock::new(|| System::new().ok().map(Mutex::new));

/// macOS has no such option, so its default timeouts apply.
pub(crate) fn set_tcp_user_timeout(_stream: &TcpStream, _timeout: Duration) {}

/// See `set_tcp_user_timeout`.
pub fn with_tcp_user_timeout(client: ClientBuilder, _timeout: Duration) -> ClientBuilder {
    client
}

/// Opens a directory, and returns the path without links of the very directory that was opened.
///
/// # Errors
/// If the path is not an accessible directory, or the system does not tell its real path.
pub fn open_directory(path: &Path) -> io::Result<(OwnedFd, PathBuf)> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let directory = rustix::fs::open(path, flags, Mode::empty())?;
    let real = OsString::from_vec(rustix::fs::getpath(&directory)?.into_bytes());
    Ok((directory, real.into()))
}

/// The cores that the host has.
pub fn available_cores() -> f64 {
    std::thread::available_parallelism().map_or(1, usize::from) as f64
}

/// Returns the resident memory of this process in bytes, or 0 if the system does not report it.
pub fn resident_memory() -> usize {
    measure(ProcessRefreshKind::nothing().with_memory(), Process::memory).unwrap_or(0) as usize
}

/// The same as [`resident_memory`]: mapped files are not told apart here.
pub fn anonymous_memory() -> usize {
    resident_memory()
}

/// The bytes of memory that the host has.
pub(crate) fn available_memory() -> Option<u64> {
    let mut system = SYSTEM.as_ref()?.lock();
    system.refresh_memory();
    Some(system.total_memory()).filter(|bytes| *bytes > 0)
}

/// Reads one figure of this process.
fn measure(kind: ProcessRefreshKind, read: fn(&Process) -> u64) -> Option<u64> {
    let pid = Pid::from_u32(std::process::id());
    let mut system = SYSTEM.as_ref()?.lock();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), false, kind);
    system.process(pid).map(read)
}

/// macOS uses huge pages only on request.
pub fn disable_huge_pages() {}
