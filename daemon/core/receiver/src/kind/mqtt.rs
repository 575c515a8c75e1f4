//! `mqtt`: publishes the alert message to an MQTT topic.

use tick::{ArgType, Signature};

use crate::parameter::{option, template, text};
use crate::service_test::{Sets, empty, sample};
use crate::{
    ConfigSection, Context, Form, HandlerKind, HandlerRequest, MqttMessage, Options, Script,
};

/// The names of the QoS levels, by number. The last is the original's spelling of the third.
const QUALITIES: &[&str] = &["at-most-once", "at-least-once", "exactly-once", "exactly-one"];

pub(super) static MQTT: HandlerKind = HandlerKind {
    script: Some(Script {
        method: Signature::method("mqtt", &[ArgType::String]),
        arguments: &["topic"],
        go_type: "MQTTHandler",
    }),
    options: &[
        text("broker-name", "brokerName").destination(),
        template("topic", "topic").destination(),
        option("qos", Form::Choice(QUALITIES)).called(Signature::field("qos", ArgType::Int)),
        option("retained", Form::Bool).called(Signature::field("retained", ArgType::Bool)),
    ],
    check: |options| options.need("topic", "missing MQTT topic"),
    section: Some(ConfigSection {
        selector: "broker-name",
        may_be_table: true,
        check: |element| address(element).map(drop),
        keys: keys! {
            [ENABLED, SSL_CA, SSL_CERT, SSL_KEY, INSECURE_SKIP_VERIFY]
            /// Name of this broker, used in scripts and handlers.
            "name" = Text("default");
            /// Use this entry when a handler doesn't select one. Only one enabled entry can be the
            /// default.
            "default" = Bool(false);
            /// Broker URL: tcp://host:1883 or ssl://host:8883.
            "url" = Text(""), Required("must specify url");
            /// MQTT client ID. If empty, the name is used. Use a different ID on each cluster
            /// member, because a broker disconnects a client when another one connects with the
            /// same ID.
            "client-id" = Text("");
            /// Username.
            "username" = Text("");
            /// Password.
            "password" = Secret("");
        },
        ..ConfigSection::list("mqtt", "name", "Alerts to MQTT brokers.")
    }),
    test: &[
        // Empty selects the default broker.
        empty("broker-name", "broker-name"),
        sample("topic", "test", Sets::Option("topic")),
        sample("message", "test MQTT message", Sets::Message),
        sample("qos", "at-most-once", Sets::Option("qos")),
        sample("retained", "false", Sets::Option("retained")),
    ],
    ..HandlerKind::sender("mqtt", render)
};

const DEFAULT_PORT: u16 = 1883;
const DEFAULT_TLS_PORT: u16 = 8883;

/// Maximum size of a topic, in bytes.
const MAX_TOPIC: usize = 65_535;

/// Returns host, port, and true for TLS.
fn address(section: &Options) -> Result<(String, u16, bool), String> {
    let url = section.text("url");
    // The message omits the URL, which may contain a password.
    if url.contains('@') {
        return Err("url must not contain credentials: use username and password".to_owned());
    }
    let wrong = || format!("invalid url {url:?}: expected tcp://host:1883 or ssl://host:8883");
    let (scheme, rest) = url.split_once("://").ok_or_else(wrong)?;
    let is_encrypted = match scheme {
        "tcp" | "mqtt" => false,
        "ssl" | "tls" | "mqtts" | "tcps" => true,
        "ws" | "wss" => {
            return Err(
                "MQTT over WebSockets is not supported: use the broker's tcp:// or ssl:// \
                        listener"
                    .to_owned(),
            );
        }
        _ => return Err(wrong()),
    };
    let place = rest.trim_end_matches('/');
    let (host, port) = match place.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, port.parse().map_err(|_| wrong())?),
        _ if is_encrypted => (place, DEFAULT_TLS_PORT),
        _ => (place, DEFAULT_PORT),
    };
    let host = host.trim_matches(['[', ']']);
    if host.is_empty() { Err(wrong()) } else { Ok((host.to_owned(), port, is_encrypted)) }
}

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let (host, port, is_encrypted) = address(c.section)?;
    let [client, name, user, password] =
        ["client-id", "name", "username", "password"].map(|key| c.section.text(key));
    Ok(HandlerRequest::Mqtt(MqttMessage {
        host,
        port,
        is_encrypted,
        client: if client.is_empty() { name } else { client }.to_owned(),
        login: (!user.is_empty()).then(|| (user.to_owned(), password.to_owned())),
        topic: publishable(&c.rendered("topic")?, c.text("topic")),
        quality: c.options.int("qos").min(2) as u8,
        is_retained: c.options.flag("retained"),
        payload: c.body().message.to_string(),
    }))
}

/// Replaces with `_` whatever makes a broker refuse a topic: see sections 1.5.3 and 4.7 of the
/// MQTT 3.1.1 specification.
fn publishable(topic: &str, template: &str) -> String {
    let is_noncharacter =
        |c: char| matches!(c, '\u{fdd0}'..='\u{fdef}') || u32::from(c) & 0xfffe == 0xfffe;
    let is_refused = |c: char| matches!(c, '#' | '+') || c.is_control() || is_noncharacter(c);
    let topic = topic[..topic.floor_char_boundary(MAX_TOPIC)].replace(is_refused, "_");
    match topic.strip_prefix('$') {
        // Such topics are the broker's own. An author may mean one, but a tag can't.
        Some(rest) if !template.starts_with('$') => format!("_{rest}"),
        _ if topic.is_empty() => "_".to_owned(),
        _ => topic,
    }
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use crate::tests::markup::custom;
    use crate::tests::{sent, sent_event};

    #[test]
    fn no_tag_makes_a_topic_that_a_broker_refuses() {
        let section = json!({"enabled": true, "default": true, "url": "tcp://b"});
        for (start, tag, expect) in [
            ("alerts/", "Pump #2+3", "alerts/Pump _2_3"),
            ("", "a\0b\n\u{ffff}é/c", "a_b__é/c"),
            ("", "$SYS/a", "_SYS/a"),
            ("$aws/", "a", "$aws/a"),
            ("", "", "_"),
            ("", &"é".repeat(40_000), &"é".repeat(32_767)),
        ] {
            let options = json!({"topic": format!("{start}{{{{ .Tags.host }}}}")});
            let request = sent_event("mqtt", options, &section, custom("m", tag));
            assert_eq!(request.lines().nth(1), Some(&*format!("{expect} 0")));
        }
    }

    #[test]
    fn the_message_goes_to_the_broker_under_the_rendered_topic() {
        let section = json!({"enabled": true, "default": true, "name": "yard", "url": "ssl://[::1]", "username": "u", "password": "p"});
        let sent = |options| sent("mqtt", options, &section, Level::Ok);
        let options = json!({"topic": "a/{{ .Level }}", "qos": "exactly-one", "retained": true});
        assert_eq!(
            sent(options),
            "u:p@::1:8883 encrypted as yard\na/OK 2 retained\nkiln:bay=a is OK"
        );
        let plain = sent(json!({"topic": "a", "qos": 1}));
        assert_eq!(plain, "u:p@::1:8883 encrypted as yard\na 1\nkiln:bay=a is OK");
    }
}
