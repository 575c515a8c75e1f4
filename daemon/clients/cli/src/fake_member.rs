//! Test support: a fake member with canned responses, and a way to run a tool against it.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use jiff::tz::TimeZone;

use crate::environment::Environment;
use crate::tool::{Outcome, Tool};

#[derive(Clone, Debug, Default)]
pub(crate) struct ReceivedRequest {
    /// `GET /kapacitor/v1/tasks?…`
    pub(crate) line: String,
    pub(crate) authorization: String,
    pub(crate) declines_exec: bool,
    pub(crate) body: String,
}

/// Returns the status, extra header lines and body of the response. Status 0 closes the connection
/// instead.
pub(crate) type Responder = fn(&ReceivedRequest) -> (u16, &'static str, String);

/// An HTTP server on a free port that runs until the test process ends.
pub(crate) struct FakeMember {
    pub(crate) address: SocketAddr,
    request: Arc<Mutex<Vec<ReceivedRequest>>>,
}

impl FakeMember {
    pub(crate) fn start(responder: Responder) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("bound");
        let request = Arc::new(Mutex::new(Vec::new()));
        let log = request.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                respond(stream, responder, &log);
            }
        });
        Self { address, request }
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The requests so far, one per line, with their bodies.
    pub(crate) fn transcript(&self) -> String {
        let request = self.request.lock().expect("no panic");
        request
            .iter()
            .map(|request| {
                format!("{} {}", request.line, request.body).trim_end().to_owned() + "\n"
            })
            .collect()
    }

    pub(crate) fn last(&self) -> ReceivedRequest {
        self.request.lock().expect("no panic").last().expect("at least one request").clone()
    }

    /// Runs a tool against this member.
    pub(crate) fn run(&self, tool: &'static Tool, words: &[&str]) -> Outcome {
        run(tool, words, &[("KAPACITOR_URL", &self.url())])
    }
}

fn respond(stream: TcpStream, responder: Responder, log: &Mutex<Vec<ReceivedRequest>>) {
    let mut reader = BufReader::new(stream);
    let mut request = ReceivedRequest::default();
    let mut length = 0;
    let mut line = String::new();
    while reader.read_line(&mut line).is_ok_and(|n| n > 2) {
        let (name, value) = line.trim_end().split_once(": ").unwrap_or((line.trim_end(), ""));
        match name.to_ascii_lowercase().as_str() {
            "content-length" => length = value.parse().unwrap_or(0),
            "authorization" => value.clone_into(&mut request.authorization),
            "x-kapacitor-without-exec" => request.declines_exec = true,
            _ if request.line.is_empty() => {
                request.line = line.trim_end().trim_end_matches(" HTTP/1.1").to_owned();
            }
            _ => {}
        }
        line.clear();
    }
    let mut body = vec![0; length];
    if reader.read_exact(&mut body).is_err() {
        return;
    }
    request.body = String::from_utf8_lossy(&body).into_owned();
    let (status, headers, body) = responder(&request);
    log.lock().expect("no panic").push(request);
    if status == 0 {
        return;
    }
    let length = body.len();
    let text = format!(
        "HTTP/1.1 {status} Status\r\n{headers}Content-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    );
    let _ = reader.into_inner().write_all(text.as_bytes());
}

/// Runs a tool with only these environment variables.
pub(crate) fn run(tool: &'static Tool, words: &[&str], vars: &[(&str, &str)]) -> Outcome {
    let vars = vars.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let environment =
        Environment { vars, zone: TimeZone::UTC, config_places: Vec::new(), commit: None };
    let words = words.iter().map(|word| (*word).to_owned()).collect();
    tool.run(words, environment)
}
