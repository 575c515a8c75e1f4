//! An isolated network whose links can be cut or made to lose packets.
//!
//! Each host is a network namespace. A bridge in one more namespace connects them, and the test's
//! thread enters that one. Anything that the thread starts (receivers, kapacitorctl) can always
//! reach all hosts, whichever links between them are cut. Any number of labs can run in parallel
//! with the same addresses. A lab needs root, at least in a user namespace
//! (`e2e/wrappers/rootless.sh`).

use std::fmt::Write as _;
use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

/// Number of labs that this test process has created.
static NEXT: AtomicU32 = AtomicU32::new(1);

/// Prefix of all namespace names. The process id follows it.
const PREFIX: &str = "kapacitor";

/// A running network; it is taken down when dropped.
#[derive(Debug)]
pub struct Lab {
    name: String,
    hosts: u8,
    /// The network namespace to which the thread returns.
    before: File,
}

/// A host of a lab, or of this machine.
#[derive(Clone, Debug)]
pub struct Host {
    pub address: Ipv4Addr,
    /// `None` for this machine's namespace.
    pub(crate) namespace: Option<PathBuf>,
}

impl Lab {
    /// Address of the test itself, for receivers.
    pub const HERE: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 254);

    /// Creates a network with this many hosts. The calling thread stays in it until the lab is
    /// dropped.
    pub fn enter(hosts: u8) -> Self {
        let is_root = rustix::process::geteuid().is_root();
        assert!(
            is_root,
            "only root can create networks: run the test with e2e/wrappers/rootless.sh"
        );
        delete_leftovers();
        let name =
            format!("{PREFIX}-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let before = File::open("/proc/thread-self/ns/net").expect("a thread has a network");
        let lab = Self { name, hosts, before };
        run("sh", &["-e"], &lab.script());
        enter(&path_of(&lab.name));
        lab
    }

    /// Host `n`, counted from 0.
    pub fn host(&self, n: usize) -> Host {
        assert!(n < usize::from(self.hosts), "the lab has {} hosts", self.hosts);
        Host { address: address(n), namespace: Some(path_of(&self.host_name(n))) }
    }

    /// Partitions the network into groups. A host that is in no group is cut off from all others.
    pub fn split(&self, groups: &[&[usize]]) {
        for n in 0..usize::from(self.hosts) {
            let group = groups.iter().find(|group| group.contains(&n));
            let hears = |other: &usize| group.is_some_and(|group| group.contains(other));
            let deaf: Vec<usize> =
                (0..usize::from(self.hosts)).filter(|o| *o != n && !hears(o)).collect();
            self.filter(n, "cut", &deaf, "drop");
        }
    }

    /// Drops all packets from `from` to `n`, but not those in the other direction.
    pub fn deafen(&self, n: usize, from: &[usize]) {
        self.filter(n, "cut", from, "drop");
    }

    /// Drops UDP packets from `from` to `n`.
    pub fn cut_udp(&self, n: usize, from: &[usize]) {
        self.filter(n, "cut", from, "meta l4proto udp drop");
    }

    /// Restores all links.
    pub fn heal(&self) {
        for n in 0..usize::from(self.hosts) {
            self.filter(n, "cut", &[], "drop");
        }
    }

    /// Makes every host drop this percentage of the UDP packets from other hosts.
    pub fn lose_udp(&self, percent: u8) {
        let all: Vec<usize> = (0..usize::from(self.hosts)).collect();
        for n in 0..usize::from(self.hosts) {
            let verdict =
                format!("meta l4proto udp numgen random mod 100 < {percent} counter drop");
            self.filter(n, "loss", &all, &verdict);
        }
    }

    /// Number of UDP packets that [`Lab::lose_udp`] has dropped.
    pub fn lost(&self, n: usize) -> u64 {
        let mut list = self.command_on(n, "nft");
        list.args(["list", "table", "inet", "loss"]);
        let text = String::from_utf8_lossy(&list.output().expect("nft runs").stdout).into_owned();
        let counts = text.split("packets ").skip(1);
        counts.filter_map(|c| c.split(' ').next()?.parse::<u64>().ok()).sum()
    }

    /// The bytes that [`Lab::meter`] has counted on host `n`.
    pub fn metered(&self, n: usize) -> u64 {
        let mut list = self.command_on(n, "nft");
        list.args(["list", "table", "inet", "metered"]);
        let text = String::from_utf8_lossy(&list.output().expect("nft runs").stdout).into_owned();
        let counts = text.split(" bytes ").skip(1);
        counts.filter_map(|c| c.split_whitespace().next()?.parse::<u64>().ok()).sum()
    }

    /// Starts counting the TCP bytes, including headers, between host `n` and the others, with this
    /// port on either side.
    pub fn meter(&self, n: usize, port: u16) {
        let rules = format!(
            "table inet metered\ndelete table inet metered\ntable inet metered {{\n\
             chain in {{\ntype filter hook input priority -1;\nip saddr 10.9.0.0/25 tcp sport {port} counter\n\
             ip saddr 10.9.0.0/25 tcp dport {port} counter\n}}\n\
             chain out {{\ntype filter hook output priority -1;\nip daddr 10.9.0.0/25 tcp sport {port} counter\n\
             ip daddr 10.9.0.0/25 tcp dport {port} counter\n}}\n}}\n"
        );
        self.nft(n, &rules);
    }

    /// Replaces an nftables table of the host with one that applies the verdict to packets from
    /// `from`.
    fn filter(&self, n: usize, table: &str, from: &[usize], verdict: &str) {
        let mut rules = format!("table inet {table}\ndelete table inet {table}\n");
        if !from.is_empty() {
            let from: Vec<String> = from.iter().map(|n| address(*n).to_string()).collect();
            let _ = write!(
                rules,
                "table inet {table} {{\nchain in {{\ntype filter hook input priority 0;\n\
                 ip saddr {{ {} }} {verdict}\n}}\n}}\n",
                from.join(", ")
            );
        }
        self.nft(n, &rules);
    }

    fn nft(&self, n: usize, rules: &str) {
        let name = self.host_name(n);
        run("ip", &["netns", "exec", &name, "nft", "-f", "-"], rules);
    }

    fn command_on(&self, n: usize, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.host_name(n), program]);
        command
    }

    fn host_name(&self, n: usize) -> String {
        format!("{}-{n}", self.name)
    }

    fn script(&self) -> String {
        let name = &self.name;
        let here = Self::HERE;
        let mut script = format!(
            "ip netns add {name}\nip -n {name} link set lo up\nip -n {name} link add br0 type bridge\n\
             ip -n {name} addr add {here}/24 dev br0\nip -n {name} link set br0 up\n"
        );
        for n in 0..usize::from(self.hosts) {
            let host = self.host_name(n);
            let address = address(n);
            let _ = write!(
                script,
                "ip netns add {host}\nip -n {host} link set lo up\n\
                 ip -n {name} link add port{n} type veth peer name eth0 netns {host}\n\
                 ip -n {name} link set port{n} master br0 up\n\
                 ip -n {host} addr add {address}/24 dev eth0\nip -n {host} link set eth0 up\n"
            );
        }
        script
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        let _ = move_thread_into(&self.before);
        for n in 0..usize::from(self.hosts) {
            delete(&self.host_name(n));
        }
        delete(&self.name);
    }
}

/// Runs `what` in a thread in the host's network. Processes that it starts inherit the network.
pub(crate) fn within<T: Send>(host: &Host, what: impl FnOnce() -> T + Send) -> T {
    let Some(namespace) = &host.namespace else { return what() };
    std::thread::scope(|scope| {
        let there = scope.spawn(|| {
            enter(namespace);
            what()
        });
        there.join().expect("the thread does not panic")
    })
}

fn enter(namespace: &Path) {
    let file = File::open(namespace).expect("the namespace exists");
    move_thread_into(&file).expect("root enters any network");
}

#[cfg(target_os = "linux")]
fn move_thread_into(namespace: &File) -> io::Result<()> {
    use std::os::fd::AsFd as _;

    use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

    Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
}

#[cfg(not(target_os = "linux"))]
fn move_thread_into(_namespace: &File) -> io::Result<()> {
    Err(io::Error::other("only Linux has network namespaces"))
}

fn address(n: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 9, 0, n as u8 + 1)
}

fn path_of(name: &str) -> PathBuf {
    Path::new("/run/netns").join(name)
}

fn delete(name: &str) {
    let _ = Command::new("ip").args(["netns", "delete", name]).stderr(Stdio::null()).status();
}

/// Removes the namespaces that killed test processes have left behind.
fn delete_leftovers() {
    for entry in std::fs::read_dir("/run/netns").into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let mut parts = name.split('-');
        let ours = parts.next() == Some(PREFIX);
        let alive = |pid: &str| Path::new("/proc").join(pid).exists();
        if ours && parts.next().is_some_and(|pid| !alive(pid)) {
            delete(&name);
        }
    }
}

fn run(program: &str, arguments: &[&str], input: &str) {
    use std::io::Write as _;
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap_or_else(|e| panic!("{program} starts: {e}"));
    let mut stdin = child.stdin.take().expect("stdin is piped");
    stdin.write_all(input.as_bytes()).expect("the command reads its input");
    drop(stdin);
    let output = child.wait_with_output().expect("the command exits");
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{program} {arguments:?} failed: {said}\n{input}");
}
