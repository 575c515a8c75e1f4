//! Receivers of alerts whose protocols consist of lines: SMTP, Sensu and plain TCP.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};

/// Chooses the response to a line.
type Answer = fn(&str) -> &'static str;

/// A running receiver on loopback, which records the lines of all connections.
#[derive(Debug)]
pub struct LineReceiver {
    address: SocketAddr,
    text: Arc<Mutex<String>>,
}

impl LineReceiver {
    /// Accepts every mail.
    pub fn smtp() -> Self {
        Self::start("220 here\r\n", |line| match line.split(' ').next().unwrap_or_default() {
            "EHLO" | "MAIL" | "RCPT" | "." => "250 fine\r\n",
            "DATA" => "354 go on\r\n",
            "QUIT" => "221 bye\r\n",
            _ => "",
        })
    }

    /// Acknowledges every line, as the socket of a Sensu client does.
    pub fn sensu() -> Self {
        Self::start("", |_| "ok")
    }

    /// Never responds.
    pub fn silent() -> Self {
        Self::start("", |_| "")
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// All lines so far, without their ends.
    pub fn text(&self) -> String {
        self.text.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn start(greeting: &'static str, answer: Answer) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let address = listener.local_addr().expect("it is bound");
        let text = Arc::<Mutex<String>>::default();
        let for_thread = Arc::clone(&text);
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let text = Arc::clone(&for_thread);
                std::thread::spawn(move || converse(stream, greeting, answer, &text));
            }
        });
        Self { address, text }
    }
}

fn converse(
    mut stream: TcpStream,
    greeting: &str,
    answer: Answer,
    text: &Mutex<String>,
) -> io::Result<()> {
    stream.write_all(greeting.as_bytes())?;
    for line in BufReader::new(stream.try_clone()?).lines() {
        let line = line?;
        text.lock().unwrap_or_else(PoisonError::into_inner).push_str(&line);
        stream.write_all(answer(&line).as_bytes())?;
    }
    Ok(())
}
