//! Scaling down while writers use the Service: each write that is accepted raises its alert.

use std::collections::BTreeSet;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::PoisonError;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use e2e::{Receiver, until};

use super::scale_under_load::TURN;
use crate::cluster::{Cluster, node, text};
use crate::namespace::{Namespace, must};

/// With this many connections, nearly always some lead to each member that leaves.
const WRITERS: usize = 12;
/// Time between two writes of one writer.
const PERIOD: Duration = Duration::from_millis(200);
/// Telegraf's default.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Writes as Telegraf does: it keeps its connection until a write fails.
struct Writer {
    service: SocketAddr,
    token: String,
    connection: Option<BufReader<TcpStream>>,
}

impl Writer {
    /// Returns true if the write was accepted.
    fn write(&mut self, line: &str) -> bool {
        let is_accepted = self.send(line).is_ok_and(|status| status.starts_with("HTTP/1.1 204"));
        if !is_accepted {
            self.connection = None;
        }
        is_accepted
    }

    /// Returns the head of the response.
    fn send(&mut self, line: &str) -> io::Result<String> {
        let connection = match &mut self.connection {
            Some(connection) => connection,
            none => {
                let stream = TcpStream::connect_timeout(&self.service, TIMEOUT)?;
                stream.set_read_timeout(Some(TIMEOUT))?;
                none.insert(BufReader::new(stream))
            }
        };
        let request = format!(
            "POST /cluster/write?db=smoke&rp=autogen HTTP/1.1\r\nHost: demo:9092\r\n\
             Authorization: Token {}\r\nContent-Length: {}\r\n\r\n{line}",
            self.token,
            line.len()
        );
        connection.get_mut().write_all(request.as_bytes())?;

        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") && connection.read_line(&mut head)? > 0 {}
        Ok(head)
    }
}

/// Stops the writers, also when the test fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn scaling_down_loses_no_write_that_the_service_has_accepted() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let namespace = Namespace::new("service-writes");
    let receiver = Receiver::start_on(node());
    let cluster = Cluster::apply(&namespace, "{replicas: 4, storage: {size: 64Mi}}");
    cluster.await_sync(4);
    cluster.define_hot(4);
    cluster.define_handler(0, &receiver.url("/"));
    until("the handler is on every member", || {
        (0..4).try_for_each(|ordinal| {
            cluster
                .http(ordinal, "GET", "/alerts/topics/hot/handlers/tell", "")?
                .success()
                .map(drop)
        })
    });
    let address = text(&namespace.get("service", "demo")["spec"]["clusterIP"]);
    let service = SocketAddr::new(address.parse().expect("an address"), 9092);

    let token = must(cluster.write_token());
    let is_stopped = AtomicBool::new(false);
    let next = AtomicU64::new(0);
    let write_until_stopped = || {
        let mut writer = Writer { service, token: token.clone(), connection: None };
        let mut accepted = Vec::new();
        while !is_stopped.load(Ordering::Relaxed) {
            let host = format!("h{}", next.fetch_add(1, Ordering::Relaxed));
            if writer.write(&format!("m,host={host} v=10")) {
                accepted.push(host);
            }
            thread::sleep(PERIOD);
        }
        accepted
    };
    let accepted: Vec<String> = thread::scope(|scope| {
        let stop = StopOnDrop(&is_stopped);
        let writers: Vec<_> = (0..WRITERS).map(|_| scope.spawn(write_until_stopped)).collect();
        receiver.wait_for(5 * WRITERS);
        cluster.scale(1);
        cluster.await_sync(1);
        cluster.await_pods(1);
        receiver.wait_for(receiver.count() + 5 * WRITERS);
        drop(stop);
        writers.into_iter().flat_map(|writer| writer.join().expect("it does not panic")).collect()
    });

    until("each accepted write has raised its alert", || {
        let received: BTreeSet<String> =
            receiver.alerts().into_iter().map(|alert| alert.id).collect();
        let lost: Vec<_> = accepted.iter().filter(|host| !received.contains(*host)).collect();
        if lost.is_empty() { Ok(()) } else { Err(format!("of {}, not {lost:?}", accepted.len())) }
    });
}
