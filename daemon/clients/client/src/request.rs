//! Sends requests to one member: builds the URL, adds credentials, and turns error statuses into
//! [`Error`].

use std::time::Duration;

use connect::response::{Body, LARGEST, ReadError, read};
use connect::{Trust, causes, http_client};
use reqwest::header::HeaderMap;
use reqwest::{Method, RequestBuilder, Response};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json};

use crate::address::{Address, Login};
use crate::error::Error;

/// Maximum length of a response body that is quoted in an error.
const QUOTED_BODY_CHARS: usize = 200;

/// Segments of a URL path below `/kapacitor/v1`. The client percent-encodes them.
pub(crate) type ApiPath<'a> = &'a [&'a str];

pub(crate) type UrlQuery<'a> = &'a [(&'a str, &'a str)];

/// Connection options of a [`Client`].
#[derive(Clone, Debug)]
pub struct Options {
    /// `http://host:9092`. Credentials go in front of the host, or in the query as `?u=…&p=…`.
    pub url: String,
    pub trust: Trust,
    /// Sent as `Authorization: Bearer …`. Credentials from the URL are then sent in the query.
    pub token: Option<String>,
    /// Limit for a whole request. If too small, adding a member (which waits for both clusters) is
    /// reported as failed while it is still in progress. If too large, a hung member blocks the
    /// caller for that long.
    pub timeout: Duration,
    /// Memory limit for a response, in bytes. If too small, long lists fail. If too large, a
    /// malicious server can make the caller run out of memory.
    pub memory: usize,
    pub user_agent: String,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            url: "http://localhost:9092".to_owned(),
            trust: Trust::default(),
            token: None,
            timeout: Duration::from_mins(2),
            memory: LARGEST,
            user_agent: concat!("KapacitorClient/", env!("CARGO_PKG_VERSION")).to_owned(),
        }
    }
}

/// A client for one member. Cheap to clone; clones share connections.
///
/// # Errors
/// Any request can fail in these ways:
/// - [`Error::Unreachable`] or [`Error::Untrusted`] if there is no connection, or no response in
///   time.
/// - [`Error::Interrupted`] if the connection breaks.
/// - [`Error::NotTheApi`] if the response is not that of a member, or exceeds [`Options::memory`].
/// - [`Error::Refused`] if the member returns an error status, such as 401 without a valid login
///   or 403 without the permission. A status that a method names is that of this variant.
///
/// After a timeout or a broken connection, the member may have carried out the request.
#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    pub(crate) memory: usize,
    address: Address,
    login: Option<Login>,
    token: Option<String>,
    login_hint: Option<String>,
    declines_exec: bool,
}

/// A response that has been read to its end.
pub(crate) struct ApiResponse<'a> {
    address: &'a Address,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Body,
}

impl Client {
    /// Creates a client. Does not connect yet.
    ///
    /// # Errors
    /// [`Error::Address`] if the URL is invalid, and [`Error::Setup`] if the certificates to trust
    /// cannot be used.
    pub fn new(options: Options) -> Result<Self, Error> {
        let Options { url, trust, token, timeout, memory, user_agent } = options;
        let (address, login) = Address::parse(&url)?;
        let http = http_client(&trust.into(), &user_agent, Some(timeout));
        let http = http.map_err(|e| Error::Setup(causes(&e)))?;
        Ok(Self { http, memory, address, login, token, login_hint: None, declines_exec: false })
    }

    pub fn address(&self) -> &Address {
        &self.address
    }

    /// True if the URL contained a user name.
    pub fn has_login(&self) -> bool {
        self.login.is_some()
    }

    pub fn with_token(self, token: Option<String>) -> Self {
        Self { token, ..self }
    }

    /// Appends `hint` to 401 and 403 errors, to explain why no credentials were sent.
    pub fn with_login_hint(self, hint: String) -> Self {
        Self { login_hint: Some(hint), ..self }
    }

    /// Gives up the `exec` permission, even for admins: the member rejects definitions that need
    /// it.
    pub fn without_exec(self) -> Self {
        Self { declines_exec: true, ..self }
    }

    /// Sends a request with an optional JSON body, and reads the response.
    pub(crate) async fn call(
        &self,
        method: Method,
        path: ApiPath<'_>,
        query: UrlQuery<'_>,
        body: Option<Json>,
    ) -> Result<ApiResponse<'_>, Error> {
        let mut request = self.request(method, path).query(query);
        if let Some(body) = body {
            request = request.json(&body);
        }
        match self.send(request).await {
            Ok(response) => self.read(response).await,
            // An id that contains a slash matches no route, and the router's error does not name
            // it.
            Err(Error::Refused { status: 404, .. }) if path.iter().any(|id| id.contains('/')) => {
                let text = format!("{:?} does not exist", path.last().unwrap_or(&""));
                Err(Error::Refused { status: 404, text })
            }
            Err(error) => Err(error),
        }
    }

    pub(crate) fn request(&self, method: Method, path: ApiPath<'_>) -> RequestBuilder {
        let mut url = self.address.0.clone();
        let mut segments = url.path_segments_mut().expect("an http URL has a path");
        segments.pop_if_empty().extend(["kapacitor", "v1"]).extend(path);
        drop(segments);
        let mut request = self.http.request(method, url);
        if self.declines_exec {
            request = request.header("X-Kapacitor-Without-Exec", "true");
        }
        match (&self.token, &self.login) {
            (Some(token), Some(login)) => {
                request.bearer_auth(token).query(&[("u", &login.user), ("p", &login.password)])
            }
            (Some(token), None) => request.bearer_auth(token),
            (None, Some(login)) => request.basic_auth(&login.user, Some(&login.password)),
            (None, None) => request,
        }
    }

    /// Sends a request. Any status other than 2xx is an error.
    pub(crate) async fn send(&self, request: RequestBuilder) -> Result<Response, Error> {
        let (http, request) = request.build_split();
        let sent = async { connect::send(&http, request?).await };
        let response = sent.await.map_err(|e| Error::from_transport(&self.address, e))?;
        let status = response.status();
        let code = response.status().as_u16();
        if status.is_success() {
            return Ok(response);
        }
        let response = self.read(response).await?;
        let json: Json = response.decode().unwrap_or_default();
        if let Some(error) = json["error"].as_str().filter(|error| !error.is_empty()) {
            let text = match &self.login_hint {
                Some(hint) if matches!(code, 401 | 403) => format!("{error}\n{hint}"),
                _ => error.to_owned(),
            };
            return Err(Error::Refused { status: code, text });
        }
        let body = String::from_utf8_lossy(&response.body.text);
        let body: String = body.trim().chars().take(QUOTED_BODY_CHARS).collect();
        // A proxy in front of a member may send 5xx and these statuses, so they do not mean that
        // the address is wrong.
        let is_other_server = !response.headers.contains_key("x-kapacitor-version")
            && status.is_client_error()
            && !matches!(code, 401 | 403 | 407 | 408 | 429);
        if is_other_server || status.is_redirection() {
            return Err(Error::not_the_api(&self.address, format!("returned {status} ({body})")));
        }
        let text = format!("invalid response: code {code}: body: {body}");
        Err(Error::Refused { status: code, text })
    }

    pub(crate) async fn read(&self, response: Response) -> Result<ApiResponse<'_>, Error> {
        let headers = response.headers().clone();
        let body = read(response, self.memory).await.map_err(|error| self.read_error(error))?;
        Ok(ApiResponse { address: &self.address, headers, body })
    }

    pub(crate) fn read_error(&self, error: ReadError) -> Error {
        match error {
            ReadError::Connection(error) => Error::from_transport(&self.address, error),
            _ => Error::not_the_api(&self.address, format!("sent too much data ({error})")),
        }
    }
}

impl ApiResponse<'_> {
    /// Warnings about a definition that was accepted, such as a database that InfluxDB does not
    /// have.
    pub(crate) fn notes(&self) -> Vec<String> {
        let notes = self.headers.get_all("x-kapacitor-note").iter();
        notes.map(|note| String::from_utf8_lossy(note.as_bytes()).into_owned()).collect()
    }

    pub(crate) fn decode<T: DeserializeOwned>(&self) -> Result<T, Error> {
        serde_json::from_slice(&self.body.text).map_err(|e| self.invalid(&e))
    }

    /// Decodes `{"KEY": [...]}`. The original sends `null` for an empty list.
    pub(crate) fn decode_list<T: DeserializeOwned>(&self, key: &str) -> Result<Vec<T>, Error> {
        let list = self.decode::<Map<String, Json>>()?.remove(key).unwrap_or_default();
        serde_json::from_value(list).map(Option::unwrap_or_default).map_err(|e| self.invalid(&e))
    }

    fn invalid(&self, error: &serde_json::Error) -> Error {
        Error::not_the_api(self.address, format!("sent an invalid response ({error})"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_encoded_and_a_path_before_the_api_is_kept() {
        let options = Options { url: "http://proxy/member/1/".to_owned(), ..Options::default() };
        let client = Client::new(options).expect("a client");
        let request = client.request(Method::GET, &["tasks", "a/b ü"]).query(&[("pattern", "x&*")]);
        assert_eq!(
            request.build().expect("a request").url().as_str(),
            "http://proxy/member/1/kapacitor/v1/tasks/a%2Fb%20%C3%BC?pattern=x%26*"
        );
    }
}
