//! Probes a member's advertised address, before the member is added or when a user checks
//! connectivity.

use std::io;
use std::time::Duration;

use connect::{Guard, Trust, http_client_builder};
use gossip::Service;
use member::{CallError, Unanswered};
use model::MemberId;
use rpc::{Header, Refusal, Reply, Request};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::call::Caller;
use super::resolve;

/// A port counts as served if a connection stays open for this long.
const MIN_OPEN_TIME: Duration = Duration::from_millis(20);
/// Maximum number of connection attempts.
const MAX_DIALS: usize = 5;

const API_TIMEOUT: Duration = Duration::from_secs(3);

/// The clients for probes.
#[derive(Clone)]
pub struct Dialer {
    pub caller: Caller,
    /// For API addresses.
    pub api: reqwest::Client,
    /// Identifies this member in a hello.
    pub header: Header,
}

impl Dialer {
    /// Succeeds if the expected member responds at the address.
    ///
    /// # Errors
    /// [`Unanswered`] says why it did not: [`Unanswered::Silent`] if `deadline` passed.
    pub async fn probe(
        &self,
        service: Service,
        address: &str,
        member: MemberId,
        deadline: Duration,
    ) -> Result<(), Unanswered> {
        let dial = async {
            match service {
                Service::Gossip => gossip(address).await,
                Service::Rpc => self.hello(address, member, deadline).await,
                Service::Api => http(&self.api, address).await.map_err(Unanswered::Failed),
            }
        };
        let late = |_| Err(Unanswered::Silent(format!("no response within {deadline:?}")));
        timeout(deadline, dial).await.unwrap_or_else(late)
    }

    async fn hello(
        &self,
        address: &str,
        member: MemberId,
        deadline: Duration,
    ) -> Result<(), Unanswered> {
        let why = match self.caller.call(address, &self.header, &Request::Hello, deadline).await {
            Ok(Ok(Reply::Hello(reply))) if reply.hello.member == member => return Ok(()),
            Ok(Err(refusal @ Refusal::Unauthenticated)) => {
                return Err(Unanswered::WrongKey(refusal.to_string()));
            }
            Ok(Ok(Reply::Hello(reply))) => {
                let why = format!("the address belongs to member {}", reply.hello.member);
                if !reply.hello.initialized {
                    return Err(Unanswered::Replaced(why));
                }
                why
            }
            Ok(Ok(_)) => "unexpected response type".to_owned(),
            Ok(Err(refusal)) => refusal.to_string(),
            Err(CallError::Unreachable(why) | CallError::Lost(why) | CallError::NotRpc(why)) => why,
        };
        Err(Unanswered::Failed(why))
    }
}

/// The client for probing other members' HTTP APIs. Like all traffic between members, it bypasses
/// proxies.
///
/// # Errors
/// If the HTTP client cannot be built.
pub fn api_client() -> Result<reqwest::Client, connect::TlsError> {
    let client = http_client_builder(&Trust::All.into(), "kapacitord", &Guard::default())?;
    Ok(client.no_proxy().timeout(API_TIMEOUT).build()?)
}

async fn gossip(address: &str) -> Result<(), Unanswered> {
    let unanswered = |error: io::Error| match error.kind() {
        io::ErrorKind::ConnectionRefused => Unanswered::Refused(error.to_string()),
        _ => Unanswered::Failed(error.to_string()),
    };
    let address = resolve(address).await.map_err(unanswered)?;
    // An exiting process closes its ports one by one, so retry if the connection is dropped
    // immediately.
    for _ in 0..MAX_DIALS {
        let mut stream = TcpStream::connect(address).await.map_err(unanswered)?;
        if timeout(MIN_OPEN_TIME, stream.read_u8()).await.is_err() {
            break;
        }
    }
    Ok(())
}

async fn http(api: &reqwest::Client, address: &str) -> Result<(), String> {
    let mut why = String::new();
    for scheme in ["http", "https"] {
        match api.get(format!("{scheme}://{address}/kapacitor/v1/ping")).send().await {
            // 401 comes from a member that requires authentication.
            Ok(answer) if answer.status().is_success() || answer.status() == 401 => return Ok(()),
            Ok(answer) => why = format!("it returned HTTP {}", answer.status().as_u16()),
            Err(error) if why.is_empty() => why = connect::causes(&error.without_url()),
            Err(_) => {}
        }
    }
    Err(why)
}
