//! `kafka`: writes a record to Kafka, with the event ID as the key and the alert data or a rendered
//! template as the value.

use alert::AlertData;
use crc32fast::hash as crc32;
use template::Mode;

use crate::parameter::{flag, text};
use crate::service_test::{Sets, sample};
use crate::{
    ConfigSection, Context, HandlerKind, HandlerRequest, Http, KafkaRecord, Options, Script,
};

pub(super) static KAFKA: HandlerKind = HandlerKind {
    script: Some(Script::plain("kafka", "KafkaHandler")),
    options: &[
        text("cluster", "cluster").destination(),
        text("topic", "kafkaTopic").destination(),
        text("template", "template"),
        flag("disablePartitionById", "disablePartitionById"),
        text("partitionAlgorithm", "partitionHashAlgorithm"),
    ],
    check: |options| AlertData::check_template("template", options.text("template"), Mode::Text),
    check_new: check_topic,
    section: Some(ConfigSection {
        selector: "cluster",
        check: check_cluster,
        keys: keys! {
            [ENABLED, SSL_CA, SSL_CERT, SSL_KEY, INSECURE_SKIP_VERIFY]
            /// Name of this cluster, used in scripts and handlers.
            "id" = Text("default"), Required("id must not be empty");
            /// Broker addresses, host:port.
            "brokers" = List(&[]);
            /// Timeout for each attempt, up to 30s. 0s means 10s.
            "timeout" = Duration("0s");
            /// Has no effect: alerts are sent immediately.
            "batch-size" = Int(0);
            /// Has no effect: alerts are sent immediately.
            "batch-timeout" = Duration("0s");
            /// Connect with TLS.
            "use-ssl" = Bool(false);
            /// SASL username.
            "sasl-username" = Text("");
            /// SASL password.
            "sasl-password" = Secret("");
            /// SASL extensions for OAUTHBEARER.
            "sasl_extensions" = Map;
            /// PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER. Defaults to PLAIN if
            /// sasl-username is set.
            "sasl-mechanism" = Text("");
            /// A fixed access token for OAUTHBEARER. Without one, tokens are fetched with client
            /// credentials.
            "sasl-access-token" = Secret("");
            /// Token provider: custom, auth0 or azuread. All except azuread require
            /// sasl-oauth-token-url.
            "sasl-oauth-service" = Text("");
            /// URL to fetch tokens from.
            "sasl-oauth-token-url" = Text("");
            /// Tenant ID, for azuread.
            "sasl-oauth-tenant-id" = Text("");
            /// Client ID.
            "sasl-oauth-client-id" = Text("");
            /// Client secret.
            "sasl-oauth-client-secret" = Secret("");
            /// Scopes to request.
            "sasl-oauth-scopes" = List(&[]);
            /// Additional token request parameters, such as audience.
            "sasl-oauth-parameters" = Map;
        },
        ..ConfigSection::list("kafka", "id", "Alerts to Kafka.")
    }),
    test: &[
        sample("cluster", "example", Sets::Option("cluster")),
        sample("topic", "test", Sets::Option("topic")),
        sample("key", "key", Sets::Id),
        sample("message", "test kafka message", Sets::Option("template")),
    ],
    ..HandlerKind::sender("kafka", render)
};

/// Supported SASL mechanisms.
const MECHANISMS: &[&str] = &["", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];

/// Kafka's own rule for the name of a topic.
fn check_topic(options: &Options) -> Result<(), String> {
    options.need("topic", "topic must not be empty")?;
    let topic = options.text("topic");
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if topic.len() > 249 || !topic.chars().all(is_allowed) {
        return Err(format!("invalid topic {topic:?}: use up to 249 letters, digits, ., _ and -"));
    }
    Ok(())
}

fn check_cluster(element: &Options) -> Result<(), String> {
    if element.texts("brokers").is_empty() {
        return Err("no brokers specified, must provide at least one broker URL".to_owned());
    }
    let mechanism = element.text("sasl-mechanism");
    if !MECHANISMS.contains(&mechanism) {
        let known = MECHANISMS[1..].join(", ");
        return Err(format!("unsupported sasl-mechanism {mechanism:?}: expected one of {known}"));
    }
    if fetches_tokens(element) {
        let issuer =
            if is_azure(element) { "sasl-oauth-tenant-id" } else { "sasl-oauth-token-url" };
        for key in [issuer, "sasl-oauth-client-id", "sasl-oauth-client-secret"] {
            element.need(key, &format!("OAUTHBEARER requires {key} or sasl-access-token"))?;
        }
    }
    element.check_url("sasl-oauth-token-url")
}

fn fetches_tokens(element: &Options) -> bool {
    element.text("sasl-mechanism") == "OAUTHBEARER" && element.text("sasl-access-token").is_empty()
}

fn is_azure(element: &Options) -> bool {
    element.text("sasl-oauth-service").eq_ignore_ascii_case("azuread")
}

fn token_request(element: &Options) -> Box<Http> {
    let url = if is_azure(element) {
        let tenant = element.text("sasl-oauth-tenant-id");
        format!("https://login.microsoftonline.com/{tenant}/oauth2/v2.0/token")
    } else {
        element.text("sasl-oauth-token-url").to_owned()
    };
    let scope = element.texts("sasl-oauth-scopes").join(" ");
    let mut fields = vec![
        ("client_id", element.text("sasl-oauth-client-id")),
        ("client_secret", element.text("sasl-oauth-client-secret")),
        ("scope", &scope),
    ];
    let further = element.map("sasl-oauth-parameters");
    fields.extend(further.map(|(name, value)| (&**name, value.as_str().unwrap_or_default())));
    Http::token_request(&url, &fields)
}

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    c.options.need("topic", "topic must not be empty")?;
    let value = match c.options.text("template") {
        "" => c.event.alert_data(),
        text => {
            let data = AlertData(c.event.clone());
            c.template("template", text, Mode::Text)?.render(&data)?
        }
    };
    let key = c.body().id.to_string();
    let is_by_id = !c.options.flag("disablePartitionById");
    let hash = is_by_id.then(|| hash(c.options.text("partitionAlgorithm"), key.as_bytes()));
    Ok(HandlerRequest::Kafka(KafkaRecord {
        topic: c.options.text("topic").to_owned(),
        key,
        value,
        hash,
        token_request: fetches_tokens(c.section).then(|| token_request(c.section)),
    }))
}

/// The partition of a key is this hash modulo the number of partitions.
fn hash(algorithm: &str, key: &[u8]) -> u32 {
    match algorithm {
        "murmur2" => murmur2(key) & 0x7fff_ffff,
        "murmur3" => (murmur3(key) as i32).unsigned_abs(),
        "fnv-1a" => (fnv_1a(key) as i32).unsigned_abs(),
        _ => crc32(key),
    }
}

fn fnv_1a(bytes: &[u8]) -> u32 {
    let step = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
    bytes.iter().fold(0x811c_9dc5, step)
}

/// The hash that Kafka's own clients use.
fn murmur2(bytes: &[u8]) -> u32 {
    const M: u32 = 0x5bd1_e995;
    let (words, rest) = bytes.as_chunks::<4>();
    let mut hash = words.iter().fold(0x9747_b28c ^ bytes.len() as u32, |hash, word| {
        let k = u32::from_le_bytes(*word).wrapping_mul(M);
        hash.wrapping_mul(M) ^ (k ^ k >> 24).wrapping_mul(M)
    });
    if !rest.is_empty() {
        hash = (hash ^ little_endian(rest)).wrapping_mul(M);
    }
    hash = (hash ^ hash >> 13).wrapping_mul(M);
    hash ^ hash >> 15
}

/// The 32-bit variant.
fn murmur3(bytes: &[u8]) -> u32 {
    let mix = |k: u32| k.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
    let (words, rest) = bytes.as_chunks::<4>();
    let hash = words.iter().fold(0_u32, |hash, word| {
        let hash = hash ^ mix(u32::from_le_bytes(*word));
        hash.rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64)
    });
    let hash = hash ^ mix(little_endian(rest)) ^ bytes.len() as u32;
    let hash = (hash ^ hash >> 16).wrapping_mul(0x85eb_ca6b);
    let hash = (hash ^ hash >> 13).wrapping_mul(0xc2b2_ae35);
    hash ^ hash >> 16
}

fn little_endian(bytes: &[u8]) -> u32 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u32::from(*byte))
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use super::*;
    use crate::tests::{element, sent};

    #[test]
    fn hashes_are_those_of_other_clients() {
        for (hash, text, expected) in [
            (crc32 as fn(&[u8]) -> u32, "123456789", 0xcbf4_3926),
            (fnv_1a, "foobar", 0xbf9c_f968),
            (murmur2, "21", -973_932_308_i32 as u32),
            (murmur2, "foobar", -790_332_482_i32 as u32),
            (murmur2, "a-little-bit-long-string", -985_981_536_i32 as u32),
            (murmur3, "test", 0xba6b_d213),
            (murmur3, "Hello, world!", 0xc036_3e43),
        ] {
            assert_eq!(hash(text.as_bytes()), expected, "{text}");
        }
    }

    #[test]
    fn murmur3_chooses_the_partitions_of_the_original() {
        let partition = |host| hash("murmur3", format!("m:h={host}").as_bytes()) % 5;
        assert_eq!(["host1", "host2", "host3"].map(partition), [3, 3, 2]);
    }

    #[test]
    fn tokens_are_fetched_from_the_url_or_from_azure() {
        let mut section = json!({
            "sasl-oauth-token-url": "https://id/token", "sasl-oauth-tenant-id": "t",
            "sasl-oauth-client-id": "c", "sasl-oauth-client-secret": "s",
            "sasl-oauth-scopes": ["a", "b"], "sasl-oauth-parameters": {"audience": "k"},
        });
        let azure = "https://login.microsoftonline.com/t/oauth2/v2.0/token";
        let form = "grant_type=client_credentials&client_id=c&client_secret=s&scope=a+b&audience=k";
        for (service, url) in [("", "https://id/token"), ("AzureAD", azure)] {
            section["sasl-oauth-service"] = service.into();
            let request = token_request(&element(&section));
            assert_eq!([request.url, request.body], [url, form]);
        }
    }

    #[test]
    fn a_record_has_the_id_as_key() {
        let section = json!({"enabled": true, "id": "yard", "brokers": ["k:9092"]});
        let sent = |options| sent("kafka", options, &section, Level::Ok);
        let template = "{{ .ID }} {{ .Level }}";
        let options = json!({"cluster": "yard", "topic": "a", "template": template});
        assert_eq!(sent(options), format!("a {}\nkiln:bay=a\nkiln:bay=a OK", crc32(b"kiln:bay=a")));
        let round =
            json!({"cluster": "yard", "topic": "a", "template": "x", "disablePartitionById": true});
        assert_eq!(sent(round), "a\nkiln:bay=a\nx");
        assert_eq!(sent(json!({"cluster": "yard"})), "error: topic must not be empty");
    }
}
