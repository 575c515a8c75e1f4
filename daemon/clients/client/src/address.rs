//! Parses the value of `-url` into the address of a member's HTTP API and optional credentials.

use std::fmt;

use percent_encoding::percent_decode_str;
use reqwest::Url;

/// The base URL of a member's HTTP API, without credentials, query or trailing slash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address(pub(crate) Url);

#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    pub password: String,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidAddress {
    #[error("Unsupported protocol scheme: {0}, your address must start with http:// or https://")]
    Scheme(String),
    #[error("invalid address {text:?}: {why}")]
    Malformed {
        /// The input, without credentials.
        text: String,
        why: String,
    },
}

impl Address {
    /// Parses `http://host:9092`, `https://user:password@host` or `http://host?u=user&p=password`.
    ///
    /// Credentials in front of the host take precedence over those in the query. Other parameters
    /// are ignored.
    ///
    /// # Errors
    /// [`InvalidAddress::Scheme`] unless the text begins with `http://` or `https://`, and
    /// [`InvalidAddress::Malformed`] if the rest is not a URL with a host.
    pub fn parse(text: &str) -> Result<(Self, Option<Login>), InvalidAddress> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("", text));
        if !matches!(scheme.to_ascii_lowercase().as_str(), "http" | "https") {
            let named =
                if scheme.is_empty() { rest.split(':').next().unwrap_or("") } else { scheme };
            return Err(InvalidAddress::Scheme(named.to_owned()));
        }
        let malformed = |why: String| InvalidAddress::Malformed { text: without_login(text), why };
        let mut url = Url::parse(text).map_err(|e| malformed(e.to_string()))?;
        let login = login_of(&url);
        let cleared = url.set_username("").and_then(|()| url.set_password(None));
        cleared.map_err(|()| malformed("it has no host".to_owned()))?;
        url.set_query(None);
        url.set_fragment(None);
        Ok((Self(url), login))
    }

    /// A name or an IP address. IPv6 addresses have no brackets.
    pub fn host(&self) -> &str {
        self.0.host_str().unwrap_or("").trim_start_matches('[').trim_end_matches(']')
    }

    /// `http` or `https`.
    pub fn scheme(&self) -> &str {
        self.0.scheme()
    }

    /// Defaults to the port of the scheme.
    pub fn port(&self) -> u16 {
        self.0.port_or_known_default().unwrap_or(0)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.as_str().trim_end_matches('/'))
    }
}

/// Hides the password.
impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("user", &self.user).finish_non_exhaustive()
    }
}

/// Decodes percent-encoding. Invalid UTF-8 becomes U+FFFD.
fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

fn login_of(url: &Url) -> Option<Login> {
    if !url.username().is_empty() {
        let user = decoded(url.username());
        return Some(Login { user, password: decoded(url.password().unwrap_or("")) });
    }
    let find = |name: &str| {
        url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
    };
    find("u").map(|user| Login { user, password: find("p").unwrap_or_default() })
}

/// Removes the parts of an invalid URL that may contain a password.
fn without_login(text: &str) -> String {
    let (scheme, rest) = text.split_once("://").unwrap_or(("", text));
    let rest = rest.rsplit_once('@').map_or(rest, |(_, host)| host);
    let rest = rest.split('?').next().unwrap_or("");
    format!("{scheme}://{rest}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_split_from_the_address() {
        for (text, address, login) in [
            ("http://localhost:9092", "http://localhost:9092", None),
            ("http://localhost:9092/", "http://localhost:9092", None),
            ("HTTPS://Member-1", "https://member-1", None),
            ("http://proxy/member/1/", "http://proxy/member/1", None),
            ("http://ann:s%40me@h:1", "http://h:1", Some(("ann", "s@me"))),
            ("http://h:1?u=ann&p=s%26me", "http://h:1", Some(("ann", "s&me"))),
            ("http://bob@h:1/?u=ann&p=x", "http://h:1", Some(("bob", ""))),
            ("http://[::1]:9092", "http://[::1]:9092", None),
        ] {
            let (got, got_login) = Address::parse(text).expect(text);
            assert_eq!(got.to_string(), address, "{text}");
            let got_login = got_login.as_ref().map(|l| (l.user.as_str(), l.password.as_str()));
            assert_eq!(got_login, login, "{text}");
        }
        let (address, _) = Address::parse("https://[::1]").expect("valid");
        assert_eq!((address.host(), address.port()), ("::1", 443));
    }

    #[test]
    fn an_invalid_address_is_reported_without_its_password() {
        for (text, expect) in [
            (
                "nonsense://x",
                "Unsupported protocol scheme: nonsense, your address must start with http:// or https://",
            ),
            (
                "localhost:9092",
                "Unsupported protocol scheme: localhost, your address must start with http:// or https://",
            ),
            ("http://ann:secret@h:port", "invalid address \"http://h:port\": invalid port number"),
            ("http://", "invalid address \"http://\": empty host"),
        ] {
            assert_eq!(Address::parse(text).expect_err(text).to_string(), expect);
        }
        let (_, login) = Address::parse("http://ann:secret@h").expect("valid");
        assert!(!format!("{login:?}").contains("secret"));
    }
}
