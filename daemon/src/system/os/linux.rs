//! Linux: `/proc`, cgroups and `TCP_USER_TIMEOUT`.

use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

use reqwest::ClientBuilder;
use rustix::fs::{Mode, OFlags};
use tokio::net::TcpStream;

/// Makes the kernel close the connection if the peer is gone, or reads nothing, for this long.
pub(crate) fn set_tcp_user_timeout(stream: &TcpStream, timeout: Duration) {
    let _ = rustix::net::sockopt::set_tcp_user_timeout(stream, timeout.as_millis() as u32);
}

/// Like [`set_tcp_user_timeout`], for all connections of a client.
pub(crate) fn with_tcp_user_timeout(client: ClientBuilder, timeout: Duration) -> ClientBuilder {
    client.tcp_user_timeout(timeout)
}

/// Opens a directory, and returns the path without links of the very directory that was opened.
pub(crate) fn open_directory(path: &Path) -> io::Result<(OwnedFd, PathBuf)> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let directory = rustix::fs::open(path, flags, Mode::empty())?;
    let real = std::fs::read_link(format!("/proc/self/fd/{}", directory.as_raw_fd()))?;
    Ok((directory, real))
}

/// The user and system time in `/proc/self/stat`, or 0 if it cannot be read.
pub(crate) fn cpu_seconds() -> f64 {
    // `USER_HZ` on amd64 and arm64. Asking rustix for it crashes under valgrind.
    const TICKS_PER_SECOND: f64 = 100.0;
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    let ticks: u64 = fields.skip(11).take(2).filter_map(|field| field.parse::<u64>().ok()).sum();
    ticks as f64 / TICKS_PER_SECOND
}

/// Returns the resident memory of this process in bytes, or 0 if the system does not report it.
pub(crate) fn resident_memory() -> usize {
    // `statm` counts pages, and asking rustix for their size crashes under valgrind.
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let kilobytes = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    kilobytes.and_then(|text| text.trim_end_matches("kB").trim().parse().ok()).unwrap_or(0) << 10
}

/// The bytes of memory that the host has, or the limit of a cgroup if that is lower.
pub(crate) fn available_memory() -> Option<u64> {
    system_limit(|path| std::fs::read_to_string(path).ok())
}

/// `read` returns the text of a file.
fn system_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let host = read("/proc/meminfo".as_ref()).and_then(|text| {
        let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
        total.trim_end_matches("kB").trim().parse::<u64>().ok()
    });
    let mut limits = Vec::from_iter(host.map(|kib| kib << 10));
    for line in read("/proc/self/cgroup".as_ref()).unwrap_or_default().lines() {
        let [_, controllers, group] = line.splitn(3, ':').collect::<Vec<_>>()[..] else { continue };
        let (mount, file) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            "memory" => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => continue,
        };
        // The limits of its parents apply, too. A container sees its own cgroup as the root.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let text = read(&Path::new(mount).join(group).join(file));
            limits.extend(text.and_then(|text| text.trim().parse::<u64>().ok()));
        }
    }
    limits.into_iter().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Paths below `/sys/fs/cgroup`, and their content.
    type Files = &'static [(&'static str, &'static str)];

    #[test]
    fn the_lowest_limit_of_the_host_and_the_cgroups_applies() {
        let v1 = "5:cpu,cpuacct:/a\n4:memory:/docker/1\n0::/\n";
        let cases: [(&str, Files, u64); 7] = [
            ("", &[], 8192),
            ("0::/\n", &[("memory.max", "512\n")], 512),
            ("0::/a/b\n", &[("a/b/memory.max", "max\n")], 8192),
            ("0::/a/b\n", &[("a/b/memory.max", "700\n"), ("a/memory.max", "600\n")], 600),
            (v1, &[("memory/docker/1/memory.limit_in_bytes", "512\n")], 512),
            (v1, &[("memory/memory.limit_in_bytes", "512\n")], 512),
            (v1, &[("memory/docker/1/memory.limit_in_bytes", "9223372036854771712\n")], 8192),
        ];
        for (groups, files, expected) in cases {
            let read = |path: &Path| match path.to_str()? {
                "/proc/meminfo" => Some("MemTotal:       8 kB\nMemFree:   1 kB\n".to_owned()),
                "/proc/self/cgroup" => Some(groups.to_owned()),
                _ => {
                    let path = path.strip_prefix("/sys/fs/cgroup").ok()?;
                    files
                        .iter()
                        .find(|file| path == Path::new(file.0))
                        .map(|file| file.1.to_owned())
                }
            };
            assert_eq!(system_limit(read), Some(expected), "{groups:?} {files:?}");
        }
    }
}
