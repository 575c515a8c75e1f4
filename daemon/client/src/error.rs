//! Errors of the client, worded for the person who typed the command.

use std::error::Error as StdError;
use std::{io, iter};

use crate::address::{Address, InvalidAddress};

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
    /// A server responded, but not the way a member's HTTP API does.
    #[error(
        "{address} {why}; is it the address of a member's HTTP API (port 9092 by default; \
         9091 is RPC, 9090 gossip)?"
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

    pub(crate) fn of_transport(address: &Address, error: &reqwest::Error) -> Self {
        let causes: Vec<Cause<'_>> = iter::successors(Some(error as _), next_cause).collect();
        let root = causes.last().map(|cause| plain(*cause)).unwrap_or_default();
        let is_closed = causes.iter().any(|cause| cause.is::<io::Error>())
            || root.contains("connection closed before message completed");
        let unreachable = |why| Self::Unreachable { address: address.to_string(), why };
        match causes.iter().find_map(|cause| cause.downcast_ref()) {
            Some(rustls::Error::InvalidMessage(_)) if address.scheme() == "https" => {
                Self::not_the_api(address, "does not use TLS, try http://")
            }
            Some(rustls::Error::InvalidCertificate(why)) => {
                Self::Untrusted { address: address.to_string(), why: why.to_string() }
            }
            Some(other) => unreachable(other.to_string()),
            None if error.is_timeout() => unreachable("the request timed out".to_owned()),
            None if error.is_connect() || error.is_redirect() => unreachable(root),
            None if is_closed => {
                Self::not_the_api(address, "closed the connection without responding")
            }
            None => Self::not_the_api(address, format!("is not an HTTP server ({root})")),
        }
    }
}

type Cause<'a> = &'a (dyn StdError + 'static);

/// Like `source`, but does not skip the error that an `io::Error` wraps. TLS errors arrive that
/// way.
fn next_cause<'a>(error: &Cause<'a>) -> Option<Cause<'a>> {
    let wrapped = error.downcast_ref().and_then(io::Error::get_ref);
    wrapped.map(|inner| inner as _).or_else(|| (*error).source())
}

/// The message in lower case and without the error number: `connection refused`.
fn plain(error: Cause<'_>) -> String {
    let text = error.to_string();
    if text.starts_with("failed to lookup address information") {
        // The system's reason may be as unhelpful as "Try again".
        return "its name cannot be resolved".to_owned();
    }
    text.split_once(" (os error").map_or_else(|| text.clone(), |(text, _)| text.to_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_of_the_system_are_plain() {
        for (text, expect) in [
            ("Connection refused (os error 111)", "connection refused"),
            ("failed to lookup address information: Try again", "its name cannot be resolved"),
        ] {
            assert_eq!(plain(&io::Error::other(text)), expect);
        }
    }
}
