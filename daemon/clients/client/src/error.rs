//! Errors of the client, worded for the person who typed the command.

use std::error::Error as StdError;
use std::io;

use connect::error_chain;

use crate::address::{Address, InvalidAddress};

/// The default port of gossip.
const GOSSIP_PORT: u16 = 9090;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Address(#[from] InvalidAddress),
    #[error("failed to set up the HTTP client: {0}")]
    Setup(String),
    /// The connection failed, or the request timed out.
    #[error("cannot reach {address}: {why}")]
    Unreachable { address: String, why: String },
    #[error("cannot reach {address}: its certificate is not trusted ({why})")]
    Untrusted { address: String, why: String },
    /// The connection was made, but broke before the response was complete.
    #[error(
        "lost the connection to {address}: the member may have stopped, and the request may or \
         may not have been carried out"
    )]
    Interrupted { address: String, source: reqwest::Error },
    /// A server responded, but not the way a member's HTTP API does.
    #[error(
        "{address} {why}; is this the address of a member's HTTP API (port 9092 by default; 9091 \
         is RPC and 9090 is gossip)?"
    )]
    NotTheApi { address: String, why: String },
    /// The member returned an error status. `text` is its error message, or else the response body.
    #[error("{text}")]
    Refused { status: u16, text: String },
}

impl Error {
    /// The HTTP status, if the member returned an error.
    pub fn status(&self) -> Option<u16> {
        if let Self::Refused { status, .. } = self { Some(*status) } else { None }
    }

    pub fn is_missing(&self) -> bool {
        self.status() == Some(404)
    }

    pub(crate) fn not_the_api(address: &Address, why: impl Into<String>) -> Self {
        Self::NotTheApi { address: address.to_string(), why: why.into() }
    }

    pub(crate) fn from_transport(address: &Address, error: reqwest::Error) -> Self {
        let root = error_chain(&error).last().map_or_default(plain);
        let tls = error_chain(&error).find_map(|cause| cause.downcast_ref());
        let http = error_chain(&error).filter_map(|cause| cause.downcast_ref()).last();
        let is_closed = |http: &hyper::Error| {
            http.is_incomplete_message() || http.is_canceled() || http.is_closed()
        };
        let is_broken =
            http.is_some_and(is_closed) || error_chain(&error).any(<dyn StdError>::is::<io::Error>);
        let unreachable = |why| Self::Unreachable { address: address.to_string(), why };
        match tls {
            Some(rustls::Error::InvalidMessage(_)) if address.scheme() == "https" => {
                Self::not_the_api(address, "does not use TLS (try http://)")
            }
            Some(rustls::Error::InvalidCertificate(why)) => {
                Self::Untrusted { address: address.to_string(), why: why.to_string() }
            }
            Some(other) => unreachable(other.to_string()),
            None if error.is_timeout() => unreachable("the request timed out".to_owned()),
            // The system's reason may be as unhelpful as "Try again".
            None if error.is_dns() => unreachable("the hostname cannot be resolved".to_owned()),
            None if error.is_connect() || error.is_redirect() => unreachable(root),
            // The file that was being sent cannot be read.
            None if http.is_some_and(hyper::Error::is_user) => unreachable(root),
            None if !is_broken => {
                Self::not_the_api(address, format!("is not an HTTP server ({root})"))
            }
            // Gossip hangs up on a request, just as a member that stops does.
            None if address.0.port() == Some(GOSSIP_PORT) => {
                Self::not_the_api(address, "closed the connection without responding")
            }
            // The URL may contain a password.
            None => Self::Interrupted { address: address.to_string(), source: error.without_url() },
        }
    }
}

/// The message in lower case and without the error number: `connection refused`.
fn plain(error: &(dyn StdError + 'static)) -> String {
    let text = error.to_string();
    text.split_once(" (os error").map_or_else(|| text.clone(), |(text, _)| text.to_lowercase())
}
