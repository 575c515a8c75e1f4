//! The client: ping, query and write. Requests go to one of the configured servers until it fails,
//! and then to the next.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use connect::response::{LARGEST, MemoryReservation, head, read};
use connect::{Guard, Tls, TlsError, http_client_builder};
use reqwest::{RequestBuilder, Response};
use serde::Deserialize;
use serde_json::Value;

use crate::error::{Error, Refusal};
use crate::parts::{Parts, SeriesList};
use crate::rate_limits::RateLimits;

/// Memory limit for the response to a statement other than `SELECT`, in bytes.
const STATEMENT_MEMORY: usize = 64 << 20;

/// Maximum number of bytes read from an error response. InfluxDB 3 lists each invalid line of a
/// write.
const ERROR_BYTES: usize = 4 << 20;

const USER_AGENT: &str = "KapacitorInfluxDBClient";

/// Default request timeout, so that a hung server counts as down.
const REQUEST_LIMIT: Duration = Duration::from_secs(30);

const PING_LIMIT: Duration = Duration::from_secs(5);

/// Default timeout of [`Client::select`], which may read a lot of data.
const SELECT_LIMIT: Duration = Duration::from_mins(5);

/// Timeout for all chunks of a chunked response together.
const PARTS_LIMIT: Duration = Duration::from_hours(24);

/// A chunk of this size is a small response, so the queries of tasks do not wait for it.
const SMALL_CHUNK_ROWS: &str = "1000";

/// Connection settings for one InfluxDB.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Base URLs such as `http://host:8086`.
    pub urls: Vec<String>,
    pub login: Login,
    pub tls: Tls,
    /// Request timeout. The default is 30 s, or 5 min for [`Client::select`].
    pub timeout: Option<Duration>,
    /// Compress written bodies with gzip.
    pub gzip: bool,
    /// Networks that the client must not connect to.
    pub guard: Guard,
    /// Bytes of memory that the result of [`Client::select`] may take, if less than the usual.
    pub result_memory: Option<usize>,
}

/// Credentials. `Debug` hides them.
#[derive(Clone, Default)]
pub enum Login {
    /// No authentication.
    #[default]
    Open,
    /// `Authorization: Basic`.
    Basic { user: String, password: String },
    /// `Authorization: Token …`, without the whitespace around it, such as the newline from `echo`.
    Token(String),
}

impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("[REDACTED]")
    }
}

/// The major version of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// Also a server that does not say. Only this version has subscriptions.
    One,
    Two,
    Three,
}

impl Version {
    fn parse(header: &str) -> Self {
        match header.trim_start_matches('v').split('.').next() {
            Some("2") => Self::Two,
            Some("3") => Self::Three,
            _ => Self::One,
        }
    }
}

/// The target and parameters of a write.
#[derive(Clone, Copy, Debug, Default)]
pub struct Destination<'a> {
    pub database: &'a str,
    /// Empty for the database's default.
    pub retention_policy: &'a str,
    /// `any`, `one`, `quorum` or `all` nodes of an InfluxDB cluster. Empty for the server's
    /// default.
    pub consistency: &'a str,
    /// Unit of the times: `ns`, `u`, `ms`, `s`, `m`, `h`.
    pub precision: &'a str,
}

impl Destination<'_> {
    /// The precision as InfluxDB 3 names it.
    fn unit(&self) -> &str {
        match self.precision {
            "" | "n" | "ns" => "nanosecond",
            "u" | "us" => "microsecond",
            "ms" => "millisecond",
            "s" => "second",
            other => other,
        }
    }
}

/// InfluxDB 3 has no retention policies. Any but the default one is part of the database's name.
pub(crate) fn joined_name(database: &str, policy: &str) -> String {
    match policy {
        "" | "autogen" | "default" => database.to_owned(),
        _ => format!("{database}/{policy}"),
    }
}

/// One series of a query result.
#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(default)]
pub struct Series {
    /// Empty for `SHOW DATABASES` on some versions.
    pub name: String,
    pub tags: BTreeMap<String, String>,
    pub columns: Vec<String>,
    pub values: Vec<Vec<Value>>,
}

/// A client for one InfluxDB (cluster). Cheap to share behind an `Arc`.
///
/// # Errors
/// Any request can fail in these ways:
/// - With an [outage](Error::is_outage), once every URL has been tried.
/// - [`Error::Refused`] if InfluxDB rejects the login, the statement or the points.
/// - [`Error::Read`], [`Error::Truncated`], [`Error::NotUtf8`] or [`Error::Malformed`] if the
///   response is unusable.
///
/// [`Error::is_transient`] tells whether a retry may succeed.
#[derive(Debug)]
pub struct Client {
    http: reqwest::Client,
    settings: Settings,
    /// The index of the URL that responded last.
    current: AtomicUsize,
    rate_limits: RateLimits,
}

impl Client {
    /// Does not connect yet.
    ///
    /// # Errors
    /// [`Error::NoUrl`] if the settings have no URL, and [`Error::Tls`] if their certificates
    /// cannot be used.
    pub fn new(settings: Settings) -> Result<Self, Error> {
        if settings.urls.is_empty() {
            return Err(Error::NoUrl);
        }
        let limit = settings.timeout.unwrap_or(REQUEST_LIMIT);
        let http = http_client_builder(&settings.tls, USER_AGENT, &settings.guard)?.timeout(limit);
        // Compressing responses costs both sides more than it saves on the network.
        let http = http.no_gzip().build().map_err(TlsError::from)?;
        Ok(Self {
            http,
            settings,
            current: AtomicUsize::new(0),
            rate_limits: RateLimits::default(),
        })
    }

    /// Returns the version of the first server that responds.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn ping(&self) -> Result<Version, Error> {
        let ping = |url: &str| self.http.get(format!("{url}/ping")).timeout(PING_LIMIT);
        let response = self.send(ping).await?;
        let version =
            response.headers().get("x-influxdb-version").and_then(|value| value.to_str().ok());
        Ok(Version::parse(version.unwrap_or_default()))
    }

    /// Like [`Self::ping`], but a server that doesn't allow pings counts as one that doesn't say.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn version(&self) -> Result<Version, Error> {
        match self.ping().await {
            Err(Error::Refused { status: 403..=405, .. }) => Ok(Version::One),
            result => result,
        }
    }

    /// Runs one or more statements and returns the series of all results, in order. A long series
    /// may come in pieces. `database` may be empty.
    ///
    /// # Errors
    /// The [errors of any request](Self#errors). One statement that is refused fails the whole
    /// call, although those before it have run.
    pub async fn query(&self, database: &str, statement: &str) -> Result<Vec<Series>, Error> {
        let mut query = vec![("q", statement)];
        if !database.is_empty() {
            query.push(("db", database));
        }
        let limit = self.settings.timeout.unwrap_or(REQUEST_LIMIT);
        let response = self.start_query(&query, limit).await?;
        let (series, _memory) = Parts::from(response).within(STATEMENT_MEMORY).whole().await?;
        Ok(series)
    }

    /// Runs a `SHOW` statement and returns its first column.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn names(&self, statement: &str) -> Result<BTreeSet<String>, Error> {
        let rows = self.query("", statement).await?.into_iter().flat_map(|series| series.values);
        Ok(rows.filter_map(|row| Some(row.first()?.as_str()?.to_owned())).collect())
    }

    /// Lists the databases that the login may read.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn databases(&self, version: Version) -> Result<BTreeSet<String>, Error> {
        let shown = self.names("SHOW DATABASES").await;
        let is_cut_off = matches!(shown, Err(Error::Read(_) | Error::Unreachable { .. }));
        if version != Version::Three || !is_cut_off {
            return shown;
        }

        // InfluxDB 3 before 3.7 closes the connection instead of answering that statement.
        let list =
            |url: &str| self.http.get(format!("{url}/api/v3/configure/database?format=json"));
        let body = read(self.send(list).await?, STATEMENT_MEMORY).await?;
        let rows: Vec<Value> = serde_json::from_slice(&body.text)?;
        Ok(rows.iter().filter_map(|row| Some(row["iox::database"].as_str()?.to_owned())).collect())
    }

    /// Runs one read-only statement. Returns its series decoded as `S`, and their memory
    /// reservation. Times are nanoseconds since 1970.
    ///
    /// # Errors
    /// The [errors of any request](Self#errors), with [`Error::Read`] if the result exceeds its
    /// memory limit.
    pub async fn select<S: SeriesList>(
        &self,
        statement: &str,
    ) -> Result<(S, MemoryReservation), Error> {
        let query = [("q", statement), ("epoch", "ns")];
        let limit = self.settings.timeout.unwrap_or(SELECT_LIMIT);
        let response = self.start_query(&query, limit).await?;
        Parts::from(response).within(self.settings.result_memory.unwrap_or(LARGEST)).whole().await
    }

    /// Like [`Self::select`], but reads a response of any size in chunks.
    ///
    /// # Errors
    /// The [errors of any request](Self#errors), until the response begins. An error inside the
    /// result comes from [`Parts`].
    pub async fn select_in_parts(&self, statement: &str) -> Result<Parts, Error> {
        let query = [("q", statement), ("epoch", "ns")];
        Ok(self.start_query(&query, PARTS_LIMIT).await?.into())
    }

    /// Sends a read-only statement, and returns the response unread. [`Parts`] reads it.
    ///
    /// # Errors
    /// The [errors of any request](Self#errors), until the response begins. An error inside the
    /// result comes from [`Parts`].
    pub async fn start_select(&self, statement: &str) -> Result<Response, Error> {
        let query = [("q", statement), ("epoch", "ns"), ("chunk_size", SMALL_CHUNK_ROWS)];
        self.start_query(&query, PARTS_LIMIT).await
    }

    /// Always asks for chunks. Otherwise InfluxDB 1 truncates the result at its `max-row-limit`, and
    /// doesn't say so if that limit is reached at the end of a series.
    async fn start_query(
        &self,
        query: &[(&str, &str)],
        limit: Duration,
    ) -> Result<Response, Error> {
        let form = [query, &[("chunked", "true")]].concat();
        self.send(|url| self.http.post(format!("{url}/query")).form(&form).timeout(limit)).await
    }

    /// Writes line protocol.
    ///
    /// # Errors
    /// The [errors of any request](Self#errors). After
    /// [`Refusal::PartialWrite`](crate::Refusal::PartialWrite), the valid points have been written.
    pub async fn write(&self, to: &Destination<'_>, lines: &[u8]) -> Result<(), Error> {
        let query = [
            ("consistency", to.consistency),
            ("db", to.database),
            ("precision", to.precision),
            ("rp", to.retention_policy),
        ];
        let packed = self.settings.gzip.then(|| {
            let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            packed.write_all(lines).expect("writing to memory");
            packed.finish().expect("writing to memory")
        });
        let write = |url: &str, path: &str, query: &[(&str, &str)]| {
            let request = self.http.post(format!("{url}{path}")).query(query);
            let request = request.header("Content-Type", "application/octet-stream");
            match &packed {
                Some(packed) => request.header("Content-Encoding", "gzip").body(packed.clone()),
                None => request.body(lines.to_vec()),
            }
        };
        let refusal = match self.send(|url| write(url, "/write", &query)).await {
            Err(error @ Error::Refused { reason: Refusal::InvalidLine, .. }) => error,
            result => return result.map(drop),
        };

        // InfluxDB 3 keeps the valid lines only on its own route.
        let database = joined_name(to.database, to.retention_policy);
        let query = [("db", &*database), ("precision", to.unit()), ("accept_partial", "true")];
        match self.send(|url| write(url, "/api/v3/write_lp", &query)).await {
            // A proxy or the kind of login may not allow that route.
            Err(Error::Refused { status: 401..=405, .. }) => Err(refusal),
            result => result.map(drop),
        }
    }

    /// Tries each server at most once. `request` builds the request from a base URL.
    async fn send(&self, request: impl Fn(&str) -> RequestBuilder) -> Result<Response, Error> {
        let urls = &self.settings.urls;
        let first = self.current.load(Ordering::Relaxed);
        let mut result = Err(Error::NoUrl);
        for at in (first..urls.len()).chain(0..first) {
            let url = urls[at].trim_end_matches('/');
            result = self.send_to(url, request(url)).await;
            if !result.as_ref().is_err_and(Error::is_outage) {
                self.current.store(at, Ordering::Relaxed);
                break;
            }
        }
        result
    }

    /// Any status other than 2xx is an error.
    async fn send_to(&self, url: &str, request: RequestBuilder) -> Result<Response, Error> {
        let blocked = |why| Error::Blocked { url: without_login(url), why };
        self.settings.guard.check_url(url).await.map_err(blocked)?;
        let request = match &self.settings.login {
            Login::Open => request,
            Login::Basic { user, password } => request.basic_auth(user, Some(password)),
            Login::Token(token) => {
                request.header("Authorization", format!("Token {}", token.trim()).into_bytes())
            }
        };
        let (client, request) = request.build_split();
        let unreachable = |error: reqwest::Error| Error::Unreachable {
            url: without_login(url),
            source: error.without_url(),
        };
        let request = request.map_err(unreachable)?;
        let route = request.url().path().to_owned();
        self.rate_limits.check(&route)?;

        let mut response = connect::send(&client, request).await.map_err(unreachable)?;
        if response.status().is_success() {
            return Ok(response);
        }
        let body = head(&mut response, ERROR_BYTES).await;
        let error = Error::from_response(response.status(), &body);
        self.rate_limits.note(route, response.headers(), &error);
        Err(error)
    }
}

/// Removes the user name and password from a URL.
pub(crate) fn without_login(url: &str) -> String {
    match (url.find("://"), url.rfind('@')) {
        (Some(scheme), Some(at)) if at > scheme => {
            format!("{}{}", &url[..scheme + 3], &url[at + 1..])
        }
        _ => url.to_owned(),
    }
}

#[cfg(test)]
mod tests;
