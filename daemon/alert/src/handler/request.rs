//! What the process is asked to do to hand an event over.

use model::Duration;
use serde_json::Value;

/// A request that delivers an event. It may contain secrets, so it does not implement `Debug`.
pub enum HandlerRequest {
    /// A POST.
    Http(Http),
    /// Bytes over a fresh connection to `host:port`.
    Tcp {
        /// Where to.
        address: String,
        /// What.
        data: String,
        /// What the other side answers when it took it; `None`: it answers nothing.
        answer: Option<&'static str>,
    },
    /// A packet over UDP to `host:port`.
    Udp {
        /// Where to.
        address: String,
        /// What.
        packet: Vec<u8>,
    },
    /// A message for an MQTT broker.
    Mqtt(MqttMessage),
    /// A record for the Kafka cluster of the section.
    Kafka(KafkaRecord),
    /// A run of a program.
    Exec {
        /// The program.
        program: String,
        /// Its arguments, as they are.
        arguments: Vec<String>,
        /// What it reads.
        input: String,
    },
    /// A mail.
    Mail(Mail),
    /// Text at the end of a file.
    File {
        /// Absolute path.
        path: String,
        /// Permission bits, if it is created.
        mode: u32,
        /// Ends with a newline.
        text: String,
    },
}

/// A message and the MQTT broker that takes it.
pub struct MqttMessage {
    /// Name or address of the broker.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// Whether the connection is encrypted.
    pub is_encrypted: bool,
    /// The client id.
    pub client: String,
    /// User and password.
    pub login: Option<(String, String)>,
    /// The topic.
    pub topic: String,
    /// Quality of service: 0, 1 or 2.
    pub quality: u8,
    /// Whether the broker keeps it for those who subscribe later.
    pub is_retained: bool,
    /// The text.
    pub payload: String,
}

/// A record of a Kafka topic.
pub struct KafkaRecord {
    /// The topic.
    pub topic: String,
    /// The key.
    pub key: String,
    /// The value.
    pub value: String,
    /// Chooses the partition, modulo their number; `None`: each in turn.
    pub hash: Option<u32>,
}

/// A mail and the server that takes it.
pub struct Mail {
    /// Name or address of the server.
    pub host: String,
    /// Its port. On 465 all is encrypted, on others what comes after STARTTLS, where the server offers it.
    pub port: u16,
    /// User and password.
    pub login: Option<(String, String)>,
    /// Whether any certificate is accepted.
    pub any_certificate: bool,
    /// Address of the sender.
    pub from: String,
    /// Addresses of the receivers.
    pub to: Vec<String>,
    /// The subject.
    pub subject: String,
    /// The text, HTML.
    pub html: String,
}

/// A POST. Any 2xx is success; the answer decides what else is tried again.
pub struct Http {
    /// The address.
    pub url: String,
    /// Sent as they are; a later one replaces an earlier one of the same name.
    pub headers: Vec<(String, String)>,
    /// User and password of basic authentication.
    pub login: Option<(String, String)>,
    /// What is sent.
    pub body: String,
    /// Longest time; 0: that of the daemon.
    pub timeout: Duration,
    /// Whether any certificate is accepted.
    pub any_certificate: bool,
    /// What the service is called in errors.
    pub service: &'static str,
    /// The words for a refusal, made of service, status and body.
    pub refusal: fn(&str, u16, &str) -> String,
    /// What is sent instead, once, if the service refuses this one with these words.
    pub instead: Option<(&'static str, Box<Http>)>,
}

impl Http {
    /// Text to an address.
    pub fn text(service: &'static str, url: &str, body: String) -> Self {
        Self {
            url: url.to_owned(),
            headers: Vec::new(),
            login: None,
            body,
            timeout: Duration(0),
            any_certificate: false,
            service,
            refusal,
            instead: None,
        }
    }

    /// JSON to an address.
    pub fn json(service: &'static str, url: &str, body: &Value) -> Self {
        Self::text(service, url, body.to_string()).header("Content-Type", "application/json")
    }

    /// The fields of a form.
    pub fn form(service: &'static str, url: &str, fields: &[(&str, &str)]) -> Self {
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        let kind = "application/x-www-form-urlencoded";
        Self::text(service, url, body).header("Content-Type", kind)
    }

    /// With a login, if there is one.
    pub fn login(mut self, user: &str, password: &str) -> Self {
        self.login = (!user.is_empty()).then(|| (user.to_owned(), password.to_owned()));
        self
    }

    /// With a header more.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// With a token, if there is one.
    pub fn bearer(self, token: &str) -> Self {
        match token {
            "" => self,
            token => self.header("Authorization", &format!("Bearer {token}")),
        }
    }
}

/// The text that most services give as `error` or `message` of a JSON answer; else the whole answer.
pub(super) fn refusal(service: &str, status: u16, body: &str) -> String {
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
