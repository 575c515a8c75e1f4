//! The errors of the client. InfluxDB itself reports only texts, and [`Refusal::parse`] is the one
//! place that reads them.

use std::str::Utf8Error;

use connect::response::{ReadError, error_text};
use connect::{TlsError, causes};
use model::Time;
use reqwest::StatusCode;
use serde_json::Value;

/// A failed request, or invalid settings. URLs have no credentials.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("must specify at least one InfluxDB URL")]
    NoUrl,
    /// The guard does not allow a connection.
    #[error("failed to reach InfluxDB at {url}: {why}")]
    Blocked { url: String, why: String },
    /// The connection failed, or ended before the response began.
    #[error("failed to reach InfluxDB at {url}: {}", causes(source))]
    Unreachable { url: String, source: reqwest::Error },
    #[error("InfluxDB returned {status}: {text}")]
    Refused {
        /// 200 if the error was inside a query result.
        status: u16,
        reason: Refusal,
        /// The words of InfluxDB, only to be shown.
        text: String,
    },
    /// Even the shortest slice of a range has [too much data](Refusal::TooMuchData).
    #[error("InfluxDB rejected a query for just one minute of data at {time}: {text}")]
    TooDense { time: Time, text: String },
    /// The error of a member that was to pass the query on, only to be shown.
    #[error("{0}")]
    Relay(String),
    /// The response is too large, too slow, or cut off.
    #[error("failed to read the response from InfluxDB: {}", causes(.0))]
    Read(#[from] ReadError),
    /// The server has ignored the request for chunks, or has stopped before the last one.
    #[error(
        "InfluxDB returned only part of the result; if it is behind a proxy that doesn't support \
         chunked queries, set max-row-limit = 0 in its configuration"
    )]
    Truncated,
    #[error("failed to read the response from InfluxDB: {0}")]
    NotUtf8(#[from] Utf8Error),
    /// The response is not in the format of InfluxDB 1.x.
    #[error("failed to read the response from InfluxDB: {0}")]
    Malformed(#[from] serde_json::Error),
}

impl Error {
    pub(crate) fn refused(status: u16, mut text: String) -> Self {
        let reason = Refusal::parse(&text);
        // InfluxDB 3 Core adds a paragraph that advertises its other edition.
        if reason == Refusal::TooMuchData
            && let Some(end) = text.find("\n\n")
        {
            text.truncate(end);
        }
        Self::Refused { status, reason, text }
    }

    /// For the body of a response with an error status.
    pub(crate) fn from_response(status: StatusCode, body: &[u8]) -> Self {
        let json: Value = serde_json::from_slice(body).unwrap_or_default();
        // InfluxDB 2 uses `message`.
        let text = json["error"].as_str().or(json["message"].as_str());
        let text = text.map_or_else(|| error_text(status, body), str::to_owned);

        // InfluxDB 3 describes the invalid lines of a write separately.
        let (reason, first) = match &json["data"] {
            Value::Array(lines) => {
                (Refusal::PartialWrite { dropped: Some(lines.len() as u64) }, &json["data"][0])
            }
            line => (Refusal::InvalidLine, line),
        };
        let status = status.as_u16();
        match first["error_message"].as_str() {
            Some(cause) => Self::Refused { status, reason, text: format!("{text}: {cause}") },
            None => Self::refused(status, text),
        }
    }

    /// True if a retry may succeed: the server is down or overloaded, or it rejects credentials
    /// that an admin can still fix.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Blocked { .. } | Self::Unreachable { .. } => true,
            Self::Refused { status: 401 | 403 | 408 | 429, .. } => true,
            // InfluxDB 3 before 3.7 returns 500 for these.
            Self::Refused { reason: Refusal::NotImplemented | Refusal::TooMuchData, .. } => false,
            // Some versions return 500 for a retention policy that does not exist.
            Self::Refused { status, reason, .. } => *status >= 500 && !reason.is_not_found(),
            Self::Tls(_) | Self::NoUrl | Self::TooDense { .. } | Self::Relay(_) => false,
            Self::Read(_) | Self::Truncated | Self::NotUtf8(_) | Self::Malformed(_) => false,
        }
    }

    /// True if the server did not respond. 502 to 504 come from a proxy.
    pub fn is_outage(&self) -> bool {
        matches!(
            self,
            Self::Blocked { .. }
                | Self::Unreachable { .. }
                | Self::Refused { status: 502..=504, .. }
        )
    }

    /// True if InfluxDB does not accept the user, password or token.
    pub fn is_wrong_login(&self) -> bool {
        matches!(self, Self::Refused { status: 401, .. })
    }

    /// True if the login is accepted, but the statement is reserved for admins or unknown to this
    /// edition of InfluxDB.
    pub fn is_unavailable_statement(&self) -> bool {
        matches!(self, Self::Refused { reason: Refusal::NotAdmin | Refusal::NotImplemented, .. })
    }

    /// True if InfluxDB did not answer in time.
    pub fn is_timeout(&self) -> bool {
        matches!(self, Self::Unreachable { source, .. } if source.is_timeout())
    }

    /// For a partial write, the number of points that InfluxDB dropped.
    pub fn dropped(&self) -> Option<u64> {
        match self {
            Self::Refused { reason: Refusal::PartialWrite { dropped }, .. } => *dropped,
            _ => None,
        }
    }
}

/// The reason why InfluxDB refused a statement or a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    DatabaseNotFound,
    RetentionPolicyNotFound,
    /// Something else does not exist, such as a subscription or a bucket.
    OtherNotFound,
    AlreadyExists,
    NotAdmin,
    /// The database exists, with another default retention policy.
    RetentionPolicyConflict,
    /// A field has another type already, and nothing was written.
    FieldTypeConflict,
    /// The valid points were written. Old versions do not count the others.
    PartialWrite {
        dropped: Option<u64>,
    },
    /// InfluxDB 3 has written nothing, because one line is invalid.
    InvalidLine,
    /// A statement or a line cannot be parsed.
    Syntax,
    /// InfluxDB 2 or 3 lacks this part of InfluxQL.
    NotImplemented,
    /// A query would read more files than InfluxDB 3 allows. A shorter range may pass.
    TooMuchData,
    Other,
}

impl Refusal {
    /// True if the request names something that does not exist.
    pub fn is_not_found(self) -> bool {
        matches!(self, Self::DatabaseNotFound | Self::RetentionPolicyNotFound | Self::OtherNotFound)
    }

    /// The phrase that comes first decides, because the rest may quote names and points.
    fn parse(text: &str) -> Self {
        // The hosted editions of InfluxDB 3 put the name in the middle.
        if text.starts_with("Database ") && text.ends_with(" not found") {
            return Self::DatabaseNotFound;
        }

        let phrases = [
            ("database not found", Self::DatabaseNotFound),
            ("retention policy not found", Self::RetentionPolicyNotFound),
            ("not found", Self::OtherNotFound),
            ("already exists", Self::AlreadyExists),
            ("requires admin privilege", Self::NotAdmin),
            ("retention policy conflicts", Self::RetentionPolicyConflict),
            ("field type conflict", Self::FieldTypeConflict),
            ("partial write:", Self::PartialWrite { dropped: parse_dropped(text) }),
            ("unable to parse", Self::Syntax),
            ("error parsing query", Self::Syntax),
            ("not implemented", Self::NotImplemented),
            ("invalid SHOW statement", Self::NotImplemented),
            ("must specify a 'db' parameter", Self::NotImplemented),
            ("Query would scan", Self::TooMuchData),
            ("Query would exceed file limit", Self::TooMuchData),
            ("Query would process more than", Self::TooMuchData),
        ];
        let found =
            phrases.into_iter().filter_map(|(phrase, reason)| Some((text.find(phrase)?, reason)));
        found.min_by_key(|(position, _)| *position).map_or(Self::Other, |(_, reason)| reason)
    }
}

fn parse_dropped(text: &str) -> Option<u64> {
    let (_, count) = text.rsplit_once(" dropped=")?;
    count.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_texts_of_influxdb_become_reasons() {
        let conflict = "field type conflict: input field \"v\" on measurement \"m\" is type float, \
                        already exists as type integer";
        let partial = |dropped| Refusal::PartialWrite { dropped };
        for (text, expect) in [
            ("database not found: x", Refusal::DatabaseNotFound),
            ("database not found: \"x\"", Refusal::DatabaseNotFound),
            ("retention policy not found: x", Refusal::RetentionPolicyNotFound),
            ("subscription not found", Refusal::OtherNotFound),
            ("subscription already exists", Refusal::AlreadyExists),
            ("retention policy already exists", Refusal::AlreadyExists),
            (
                "retention policy conflicts with an existing policy",
                Refusal::RetentionPolicyConflict,
            ),
            (conflict, Refusal::FieldTypeConflict),
            (&format!("partial write: {conflict}"), partial(None)),
            (&format!("partial write: {conflict} dropped=1"), partial(Some(1))),
            ("partial write: points beyond retention policy dropped=20", partial(Some(20))),
            ("unable to parse 'm': missing fields", Refusal::Syntax),
            ("error parsing query: found SELEC, expected SELECT, DELETE, SHOW", Refusal::Syntax),
            ("invalid subscription URL: ftp://a", Refusal::Other),
            // InfluxDB 1.12 and 2.
            (
                "partial write: x dropped=2 for database: d for retention policy: r",
                partial(Some(2)),
            ),
            ("failure writing points to database: partial write: x dropped=3", partial(Some(3))),
            // InfluxDB 3.
            ("Database x not found", Refusal::DatabaseNotFound),
            ("This feature is not implemented: SLIMIT or SOFFSET", Refusal::NotImplemented),
            ("error in InfluxQL statement: invalid SHOW statement", Refusal::NotImplemented),
            ("must specify a 'db' parameter, or provide the database", Refusal::NotImplemented),
            ("External error: Query would scan 432 Parquet files", Refusal::TooMuchData),
            ("Query would exceed file limit of 432 parquet files", Refusal::TooMuchData),
            ("Query would process more than 9 partitions", Refusal::TooMuchData),
            // Names and points may contain any phrase.
            ("database not found: \"partial write: dropped=3\"", Refusal::DatabaseNotFound),
            ("unable to parse 'log text=\"not found': unbalanced quotes", Refusal::Syntax),
        ] {
            assert_eq!(Refusal::parse(text), expect, "{text}");
        }
    }

    #[test]
    fn only_what_may_pass_is_transient() {
        for (status, text, expect) in [
            (400, "partial write: points beyond retention policy dropped=20", false),
            (404, "database not found: \"x\"", false),
            (500, "retention policy not found: x", false),
            (500, "This feature is not implemented: SLIMIT or SOFFSET", false),
            (500, "timeout", true),
            (401, "authorization failed", true),
            (503, "", true),
        ] {
            assert_eq!(Error::refused(status, text.to_owned()).is_transient(), expect, "{text}");
        }
    }
}
