//! The memory that this process uses, and the memory that it may use.

use std::path::Path;

use rustix::process::{Resource, getrlimit};

/// With less memory than this, a member needs more than half of it for its threads and buffers.
const SMALL_BYTES: usize = 512 << 20;

/// The default of `[task] memory-limit`, in bytes.
pub(crate) fn for_tasks() -> usize {
    let allowed = allowed();
    allowed / if allowed < SMALL_BYTES { 4 } else { 2 }
}

/// The bytes that the parser's caches of names and series may take.
pub(crate) fn for_caches() -> usize {
    allowed() / 6
}

/// True if the process has used two thirds of the memory that it may.
pub(crate) fn is_running_out() -> bool {
    resident() > allowed() / 3 * 2
}

/// Returns the resident memory of this process in bytes, or 0 if the system does not report it.
pub(crate) fn resident() -> usize {
    // `statm` counts pages, and asking rustix for their size crashes under valgrind.
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let kilobytes = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    kilobytes.and_then(|it| it.trim_end_matches("kB").trim().parse().ok()).unwrap_or(0) << 10
}

/// Returns the bytes that the host, the cgroups and the resource limits of this process all allow.
fn allowed() -> usize {
    let of_process = [Resource::Data, Resource::As].map(|it| getrlimit(it).current);
    let of_system = system_limit(|path| std::fs::read_to_string(path).ok());
    let least = of_process.into_iter().chain([of_system]).flatten().min();
    least.map_or(usize::MAX, |bytes| bytes as usize)
}

/// The memory of the host, or the limit of a cgroup if that is lower. `read` returns the text of a file.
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
                    files.iter().find(|it| path == Path::new(it.0)).map(|it| it.1.to_owned())
                }
            };
            assert_eq!(system_limit(read), Some(expected), "{groups:?} {files:?}");
        }
    }
}
