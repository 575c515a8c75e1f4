//! The requests that handlers ask the daemon to send.

use model::Duration;
use serde_json::Value;

/// A request that delivers an event. It may contain secrets, so it does not implement `Debug`.
pub enum HandlerRequest {
    Http(Http),
    /// Data over a new connection to `host:port`.
    Tcp {
        address: String,
        data: String,
        /// The response that confirms receipt; `None` if there is none.
        answer: Option<&'static str>,
    },
    /// A UDP packet to `host:port`.
    Udp {
        address: String,
        packet: Vec<u8>,
    },
    Mqtt(MqttMessage),
    /// A record for the Kafka cluster of the section.
    Kafka(KafkaRecord),
    /// Runs a program.
    Exec {
        program: String,
        arguments: Vec<String>,
        /// Written to its standard input.
        input: String,
    },
    Mail(Mail),
    /// Appends to a file.
    File {
        path: String,
        /// Permission bits of a new file.
        mode: u32,
        /// Ends with a newline.
        text: String,
    },
}

/// A message and its broker.
pub struct MqttMessage {
    pub host: String,
    pub port: u16,
    pub is_encrypted: bool,
    pub client: String,
    pub login: Option<(String, String)>,
    pub topic: String,
    /// Quality of service: 0, 1 or 2.
    pub quality: u8,
    pub is_retained: bool,
    pub payload: String,
}

pub struct KafkaRecord {
    pub topic: String,
    pub key: String,
    pub value: String,
    /// The partition is this value modulo the number of partitions. `None`: round robin.
    pub hash: Option<u32>,
    /// Fetches the access token for OAUTHBEARER.
    pub token_request: Option<Box<Http>>,
}

/// An email and its SMTP server.
pub struct Mail {
    pub host: String,
    /// Port 465 uses implicit TLS. Other ports use STARTTLS if the server offers it.
    pub port: u16,
    pub login: Option<MailLogin>,
    /// How long the connection stays open for another email.
    pub idle_timeout: Duration,
    pub any_certificate: bool,
    pub from: String,
    /// Recipient addresses.
    pub to: Vec<String>,
    pub subject: String,
    pub html: String,
    /// The same content as plain text. Without it, the mail has only the HTML.
    pub text: Option<String>,
}

pub struct MailLogin {
    pub user: String,
    pub password: String,
    /// Fetches the OAuth 2 access token that is sent in place of the password.
    pub token_request: Option<Box<Http>>,
}

/// An HTTP request. A 2xx status means success, unless `check` objects.
pub struct Http {
    pub method: Method,
    pub url: String,
    /// A later header replaces an earlier one with the same name.
    pub headers: Vec<(String, String)>,
    /// User name and password for basic authentication.
    pub login: Option<(String, String)>,
    pub body: String,
    /// 0 means the daemon's default.
    pub timeout: Duration,
    pub any_certificate: bool,
    /// The name of the service in error messages.
    pub service: &'static str,
    /// Builds an error message from service name, status and response body.
    pub refusal: fn(&str, u16, &str) -> String,
    /// The status with which the service limits the rate of requests.
    pub rate_limited: u16,
    /// For a service that reports failures in the body of a 2xx response.
    pub check: Option<BodyCheck>,
    /// Texts in such a failure that blame the credentials or the destination, not the content.
    pub unavailable: &'static [&'static str],
    /// For a request that closes an incident: true if the body of a 404 response comes from the
    /// service itself, and says that there is no such incident. That counts as success.
    pub already_closed: Option<fn(&str) -> bool>,
    /// A fallback request, sent once if the error message contains the given text.
    pub instead: Option<(&'static str, Box<Http>)>,
    /// Requests to the same host that follow this one, and add to it. The delivery is retried if
    /// one of them fails temporarily, but it succeeds even if the service rejects them.
    pub then: Vec<Http>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    Post,
    Put,
}

/// Returns the failure in a response body, if there is one. The body may be cut off.
pub type BodyCheck = fn(&str) -> Option<Rejection>;

/// A failure that a service has reported with a 2xx status.
#[derive(Debug, PartialEq, Eq)]
pub struct Rejection {
    pub text: String,
    pub is_temporary: bool,
}

impl Http {
    pub fn text(service: &'static str, url: &str, body: String) -> Self {
        Self {
            method: Method::Post,
            url: url.to_owned(),
            headers: Vec::new(),
            login: None,
            body,
            timeout: Duration(0),
            any_certificate: false,
            service,
            refusal,
            rate_limited: 429,
            check: None,
            unavailable: &[],
            already_closed: None,
            instead: None,
            then: Vec::new(),
        }
    }

    pub fn json(service: &'static str, url: &str, body: &Value) -> Self {
        Self::text(service, url, body.to_string()).header("Content-Type", "application/json")
    }

    pub fn form(service: &'static str, url: &str, fields: &[(&str, &str)]) -> Self {
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        let kind = "application/x-www-form-urlencoded";
        Self::text(service, url, body).header("Content-Type", kind)
    }

    /// Asks for an OAuth 2 access token with client credentials (RFC 6749, section 4.4). Empty
    /// fields are left out.
    pub(crate) fn token_request(url: &str, fields: &[(&str, &str)]) -> Box<Self> {
        let mut form = vec![("grant_type", "client_credentials")];
        form.extend(fields.iter().copied().filter(|(_, value)| !value.is_empty()));
        Box::new(Self::form("OAuth", url, &form))
    }

    /// Adds basic authentication, unless `user` is empty.
    pub fn login(mut self, user: &str, password: &str) -> Self {
        self.login = (!user.is_empty()).then(|| (user.to_owned(), password.to_owned()));
        self
    }

    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Adds a bearer token, unless it is empty.
    pub fn bearer(self, token: &str) -> Self {
        match token {
            "" => self,
            token => self.header("Authorization", &format!("Bearer {token}")),
        }
    }
}

/// The `error` or `message` of a JSON response, or else the whole response.
pub(crate) fn refusal(service: &str, status: u16, body: &str) -> String {
    let answer: Value = serde_json::from_str(body).unwrap_or_default();
    let text = ["error", "message"].iter().find_map(|name| answer.get(name)?.as_str());
    let body = body.trim();
    let raw = || format!("failed to understand {service} response. code: {status} content: {body}");
    text.map_or_else(raw, str::to_owned)
}

impl From<Http> for HandlerRequest {
    fn from(http: Http) -> Self {
        Self::Http(http)
    }
}
