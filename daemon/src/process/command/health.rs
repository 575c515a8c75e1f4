//! `kapacitord health`: checks the local member over HTTP or HTTPS and exits with 0 or 1.

use std::process::ExitCode;
use std::time::Duration;

use connect::response::head;
use connect::{Guard, Trust};
use platform::config::{self, Environment, Flags, address};

const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of response bytes to read and print.
const ANSWER_LIMIT: usize = 64 * 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// Readiness.
    Ready,
    /// Liveness.
    Ping,
}

impl Question {
    fn path(self) -> &'static str {
        match self {
            Self::Ready => "/kapacitor/v1/ready",
            Self::Ping => "/kapacitor/v1/live",
        }
    }
}

/// Checks the member that the configuration describes.
pub(super) fn ask_configured(flags: &Flags, question: Question) -> ExitCode {
    let config = match config::load(flags, &Environment::from_process()) {
        Ok(config) => config,
        Err(problems) => {
            return super::fail("health", &format!("invalid configuration:\n{problems}"));
        }
    };
    let bind = &config.http.bind;
    let host = match bind.host.as_deref() {
        None | Some("0.0.0.0") => "127.0.0.1",
        Some("::") => "::1",
        Some(host) => host,
    };
    let target = address::join(host, bind.port);
    let scheme = if config.http.https.is_some() { "https" } else { "http" };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a runtime can be created at start-up");
    let result = runtime.block_on(ask(&format!("{scheme}://{target}"), question));
    match result {
        Ok(text) if text.is_empty() => super::print(""),
        Ok(text) => super::print(&format!("{}\n", text.trim_end())),
        Err(text) => super::fail("health", &format!("{target}: {text}")),
    }
}

/// Returns the body of a 2xx response, or an error message. The certificate is not verified.
async fn ask(url: &str, question: Question) -> Result<String, String> {
    let client =
        connect::http_client_builder(&Trust::All.into(), "kapacitord health", &Guard::default());
    let client = client.and_then(|builder| Ok(builder.no_proxy().timeout(CALL_TIMEOUT).build()?));
    let client = client.map_err(|e| connect::causes(&e))?;
    let answer = client.get(format!("{url}{}", question.path())).send().await;
    let mut answer = answer.map_err(|e| format!("request failed: {}", connect::causes(&e)))?;
    let body = head(&mut answer, ANSWER_LIMIT).await;
    let body = String::from_utf8_lossy(&body).into_owned();
    if answer.status().is_success() {
        Ok(body)
    } else {
        Err(format!("status {}: {}", answer.status().as_u16(), body.trim()))
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    use super::*;

    async fn answering(answer: &'static str) -> Result<String, String> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bound");
        let target = listener.local_addr().expect("an address").to_string();
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a connection");
            let mut request = [0; 512];
            let n = stream.read(&mut request).expect("a request");
            stream.write_all(answer.as_bytes()).expect("sent");
            String::from_utf8_lossy(&request[..n]).into_owned()
        });
        let result = ask(&format!("http://{target}"), Question::Ready).await;
        let request = server.join().expect("served");
        assert!(request.starts_with("GET /kapacitor/v1/ready HTTP/1.1\r\n"), "{request}");
        result
    }

    #[tokio::test]
    async fn only_a_2xx_answer_is_healthy() {
        for (answer, expect) in [
            ("HTTP/1.1 200 OK\r\nA: b\r\n\r\n{}", Ok("{}")),
            ("HTTP/1.1 204 No Content\r\n\r\n", Ok("")),
            ("HTTP/1.1 503 Busy\r\n\r\nsyncing\n", Err("status 503: syncing")),
            ("SSH-2.0-x\r\n", Err("request failed: ")),
        ] {
            match (answering(answer).await, expect) {
                (Ok(text), expect) => assert_eq!(Ok(&*text), expect),
                (Err(text), expect) => {
                    assert!(expect.is_err_and(|start| text.starts_with(start)), "{text}");
                }
            }
        }
    }

    #[tokio::test]
    async fn a_refused_connection_is_unhealthy() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bound");
        let target = listener.local_addr().expect("an address").to_string();
        drop(listener);
        let asked = ask(&format!("http://{target}"), Question::Ping).await;
        assert!(asked.expect_err("no server").contains("refused"));
    }
}
