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

/// Like `set_tcp_user_timeout`, for all connections of a client.
pub fn with_tcp_user_timeout(client: ClientBuilder, timeout: Duration) -> ClientBuilder {
    client.tcp_user_timeout(timeout)
}

/// Opens a directory, and returns the path without links of the very directory that was opened.
///
/// # Errors
/// If the path is not an accessible directory, or the system does not tell its real path.
pub fn open_directory(path: &Path) -> io::Result<(OwnedFd, PathBuf)> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let directory = rustix::fs::open(path, flags, Mode::empty())?;
    let real = std::fs::read_link(format!("/proc/self/fd/{}", directory.as_raw_fd()))?;
    Ok((directory, real))
}

/// The cores that this process may run on, or the quota of a cgroup if that is lower.
pub fn available_cores() -> f64 {
    let cores = rustix::thread::sched_getaffinity(None).map_or(u32::MAX, |cores| cores.count());
    cpu_quota(|path| std::fs::read_to_string(path).ok()).min(cores.into())
}

/// The lowest quota in cores, or infinity. `read` returns the text of a file.
fn cpu_quota(read: impl Fn(&Path) -> Option<String>) -> f64 {
    let quotas = cgroups("cpu", &read).into_iter().filter_map(|group| {
        let file = |name| read(&group.join(name));
        let read_v1_quota = || Some(file("cpu.cfs_quota_us")? + &file("cpu.cfs_period_us")?);
        let text = file("cpu.max").or_else(read_v1_quota)?;
        // A group without a quota has `max` or `-1`.
        let mut numbers = text.split_whitespace().map_while(|word| word.parse::<u32>().ok());
        Some(f64::from(numbers.next()?) / f64::from(numbers.next()?))
    });
    quotas.fold(f64::INFINITY, f64::min)
}

/// Returns the resident memory of this process in bytes, or 0 if the system does not report it.
pub fn resident_memory() -> usize {
    status_bytes("VmRSS:")
}

/// The resident memory without mapped files, which the system can drop when memory is short.
pub fn anonymous_memory() -> usize {
    status_bytes("RssAnon:")
}

fn status_bytes(label: &str) -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let kilobytes = status.lines().find_map(|line| line.strip_prefix(label));
    kilobytes.and_then(|text| text.trim_end_matches("kB").trim().parse().ok()).unwrap_or(0) << 10
}

/// The bytes of memory that the host has, or the limit of a cgroup if that is lower.
pub(crate) fn available_memory() -> Option<u64> {
    system_limit(|path| std::fs::read_to_string(path).ok())
}

/// The lowest of the host's memory and the cgroups' limits. `read` returns the text of a file.
fn system_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let host = read("/proc/meminfo".as_ref()).and_then(|text| {
        let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
        total.trim_end_matches("kB").trim().parse::<u64>().ok()
    });
    let limits = cgroups("memory", &read).into_iter().filter_map(|group| {
        let file = |name| read(&group.join(name));
        file("memory.max").or_else(|| file("memory.limit_in_bytes"))?.trim().parse().ok()
    });
    limits.chain(host.map(|kib| kib << 10)).min()
}

/// The directories of the cgroups, of both versions, in which `controller` may limit this process.
fn cgroups(controller: &str, read: impl Fn(&Path) -> Option<String>) -> Vec<PathBuf> {
    let root = Path::new("/sys/fs/cgroup");
    let mut directories = Vec::new();
    for line in read("/proc/self/cgroup".as_ref()).unwrap_or_default().lines() {
        let [_, controllers, group] = line.splitn(3, ':').collect::<Vec<_>>()[..] else { continue };
        let mount = match controllers {
            "" => root.to_owned(),
            _ if controllers.split(',').any(|name| name == controller) => root.join(controller),
            _ => continue,
        };
        // The limits of its parents apply, too. A container sees its own cgroup as the root.
        let groups = Path::new(group.trim_start_matches('/')).ancestors();
        directories.extend(groups.map(|group| mount.join(group)));
    }
    directories
}

/// Makes this process and its children use small pages. A huge page stays in memory as long as any
/// part of it is used.
pub fn disable_huge_pages() {
    let _ = rustix::thread::disable_transparent_huge_pages(true);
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
            assert_eq!(system_limit(reader(groups, files)), Some(expected), "{groups:?} {files:?}");
        }
    }

    #[test]
    fn the_lowest_quota_of_the_cgroups_applies() {
        const PERIOD: (&str, &str) = ("cpu/a/cpu.cfs_period_us", "100000\n");
        let v1 = "5:cpu,cpuacct:/a\n3:cpuset:/b\n0::/\n";
        let cases: [(&str, Files, &str); 5] = [
            ("0::/\n", &[("cpu.max", "max 100000\n")], "inf"),
            ("0::/\n", &[("cpu.max", "150000 100000\n")], "1.5"),
            ("0::/a\n", &[("a/cpu.max", "2000 1000\n"), ("cpu.max", "5000 10000\n")], "0.5"),
            (v1, &[("cpu/a/cpu.cfs_quota_us", "5000\n"), PERIOD], "0.05"),
            (v1, &[("cpu/a/cpu.cfs_quota_us", "-1\n"), PERIOD], "inf"),
        ];
        for (groups, files, expected) in cases {
            assert_eq!(cpu_quota(reader(groups, files)).to_string(), expected, "{files:?}");
        }
    }

    fn reader(groups: &str, files: Files) -> impl Fn(&Path) -> Option<String> {
        move |path| match path.to_str()? {
            "/proc/meminfo" => Some("MemTotal:       8 kB\nMemFree:   1 kB\n".to_owned()),
            "/proc/self/cgroup" => Some(groups.to_owned()),
            _ => {
                let path = path.strip_prefix("/sys/fs/cgroup").ok()?;
                files.iter().find(|file| path == Path::new(file.0)).map(|file| file.1.to_owned())
            }
        }
    }
}
