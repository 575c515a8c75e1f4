//! Stand-ins for Telegraf, and for the replication of InfluxDB 2. They buffer, retry and give up
//! as the source code of those programs does.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant, SystemTime};

use e2e::http;

/// The interval at which Telegraf collects and flushes.
const INTERVAL: Duration = Duration::from_millis(500);

/// The replication sends so many writes in an interval. A backlog thus takes as long as it would
/// with a busy InfluxDB.
const REPLICATED_WRITES: usize = 4;

/// How points reach the members.
pub(super) enum Way {
    /// Nothing sends them.
    Polling,
    /// A second output of the kind `influxdb`. It tries each of its URLs until one works.
    Output(Vec<SocketAddr>),
    /// InfluxDB passes on each write that it has accepted completely.
    Replication(SocketAddr),
}

/// Collects points and writes them to InfluxDB and the members, until it is dropped.
pub(super) struct Telegraf(Sender<&'static str>);

impl Telegraf {
    /// `lines` have no timestamps.
    pub(super) fn start(influxdb: SocketAddr, way: Way, mut lines: &'static str) -> Self {
        let (sender, changes) = channel();
        std::thread::spawn(move || {
            let mut for_influxdb = String::new();
            let mut for_members = String::new();
            let mut replication = Replication::default();
            loop {
                let points = collect(lines);
                for_influxdb.push_str(&points);
                let status = post(influxdb, "/write?db=telegraf", &for_influxdb);
                let written = status.map(|_| std::mem::take(&mut for_influxdb));
                match &way {
                    Way::Polling => {}
                    Way::Output(urls) => {
                        for_members.push_str(&points);
                        let path = "/cluster/write?db=telegraf&rp=autogen";
                        if urls.iter().any(|url| post(*url, path, &for_members).is_some()) {
                            for_members.clear();
                        }
                    }
                    Way::Replication(remote) => {
                        if status == Some(204) {
                            replication.queue.extend(written);
                        }
                        replication.send(*remote);
                    }
                }
                match changes.recv_timeout(INTERVAL) {
                    Ok(changed) => lines = changed,
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return,
                }
            }
        });
        Self(sender)
    }

    pub(super) fn collect(&self, lines: &'static str) {
        self.0.send(lines).expect("it runs");
    }
}

fn collect(lines: &str) -> String {
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_nanos();
    let end = format!(" {now}\n");
    lines.lines().flat_map(|line| [line, &end]).collect()
}

/// Returns `None` if the writer would try again.
fn post(to: SocketAddr, path: &str, lines: &str) -> Option<u16> {
    let status = http::request(to, "POST", path, &[], lines.as_bytes()).ok()?.status;
    [204, 400].contains(&status).then_some(status)
}

/// Sends writes one by one and in order. Its back-off doubles with each failure.
#[derive(Default)]
struct Replication {
    queue: VecDeque<String>,
    failures: u32,
    retry_at: Option<Instant>,
}

impl Replication {
    fn send(&mut self, remote: SocketAddr) {
        if self.retry_at > Some(Instant::now()) {
            return;
        }
        for _ in 0..REPLICATED_WRITES {
            let Some(write) = self.queue.front() else { return };
            if post(remote, "/api/v2/write?bucket=telegraf&org=0000000000000001", write).is_none() {
                let back_off = Duration::from_millis(250) * 2_u32.pow(self.failures);
                self.retry_at = Some(Instant::now() + back_off);
                self.failures += 1;
                return;
            }
            self.failures = 0;
            self.queue.pop_front();
        }
    }
}
