//! `snmptrap`: sends an SNMP v2c trap, encoded with the ASN.1 Basic Encoding Rules.

use serde_json::Value;
use tick::{ArgType, Signature};

use crate::context::optional::is_blank;
use crate::parameter::{option, text};
use crate::service_test::{Sets, sample};
use crate::{ConfigSection, Context, Form, HandlerKind, HandlerRequest, Options, Script, fit};

const S: ArgType = ArgType::String;

pub(super) static SNMPTRAP: HandlerKind = HandlerKind {
    script: Some(Script {
        method: Signature::method("snmpTrap", &[S]),
        arguments: &["trap-oid"],
        go_type: "SNMPTrapHandler",
    }),
    options: &[
        text("trap-oid", "trapOid"),
        option("data-list", Form::Records(&["oid", "type", "value"]))
            .called(Signature::method("data", &[S, S, S])),
    ],
    check: |options| {
        check(options).map_err(|e| format!("invalid SNMP trap {:?}: {e}", options.text("trap-oid")))
    },
    check_new: check_constants,
    section: Some(ConfigSection {
        keys: keys! {
            [ENABLED]
            /// Address of the trap receiver, host:port.
            "addr" = Text("localhost:162"), Required("must specify addr");
            /// SNMP community.
            "community" = Secret("kapacitor");
            /// Has no effect: traps are not acknowledged. A trap that cannot be sent is retried
            /// like any other alert.
            "retries" = Int(1);
        },
        ..ConfigSection::table("snmptrap", "Alerts as SNMP traps.")
    }),
    test: &[
        sample("trap-oid", "1.1.1.1", Sets::Option("trap-oid")),
        sample(
            "data-list",
            r#"[{"oid":"1.1.1.1.2","type":"s","value":"test snmptrap message"}]"#,
            Sets::Option("data-list"),
        ),
    ],
    ..HandlerKind::sender("snmptrap", render)
};

/// ASN.1 and SNMP tags.
mod tag {
    pub(super) const INTEGER: u8 = 0x02;
    pub(super) const OCTET_STRING: u8 = 0x04;
    pub(super) const NULL: u8 = 0x05;
    pub(super) const OBJECT_IDENTIFIER: u8 = 0x06;
    pub(super) const SEQUENCE: u8 = 0x30;
    pub(super) const TIME_TICKS: u8 = 0x43;
    pub(super) const COUNTER64: u8 = 0x46;
    pub(super) const TRAP: u8 = 0xa7;
}

/// `sysUpTime.0`
const UP_TIME_OID: &str = "1.3.6.1.2.1.1.3.0";
/// The uptime that the original sends, in hundredths of a second.
const UP_TIME: i128 = 1000;
/// `snmpTrapOID.0`
const TRAP_OID: &str = "1.3.6.1.6.3.1.1.4.1.0";
/// The version number of v2c.
const VERSION: i128 = 1;
/// The most that a UDP packet can hold.
const MAX_PACKET_BYTES: usize = 65_507;

fn check(options: &Options) -> Result<(), String> {
    options.need("trap-oid", "you must supply a trap Oid")?;
    identifier(options.text("trap-oid"))?;
    for [oid, kind, _] in data(options) {
        identifier(oid)?;
        if !["c", "i", "n", "s", "t"].contains(&kind) {
            return Err(format!("unsupported data type {kind:?} for data entry {oid:?}"));
        }
    }
    Ok(())
}

/// Checks that the values without a template have their types.
fn check_constants(options: &Options) -> Result<(), String> {
    for [oid, kind, text] in data(options).into_iter().filter(|[.., text]| !text.contains("{{")) {
        typed(kind, text).map_err(|why| format!("{oid}: {text:?} {why}"))?;
    }
    Ok(())
}

/// The data entries: OID, type and value template.
fn data(options: &Options) -> Vec<[&str; 3]> {
    let list = options.get("data-list").and_then(Value::as_array);
    let entry = |entry| ["oid", "type", "value"].map(|name| text_of(entry, name));
    list.into_iter().flatten().map(entry).collect()
}

fn text_of<'a>(entry: &'a Value, name: &str) -> &'a str {
    entry[name].as_str().unwrap_or_default()
}

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let mut packet = trap(c, usize::MAX)?;
    if packet.len() > MAX_PACKET_BYTES {
        // A character takes up to three bytes, which leaves a quarter for everything else.
        packet = trap(c, (MAX_PACKET_BYTES / 4 / data(c.options).len().max(1)).max(1))?;
    }
    Ok(HandlerRequest::Udp { address: c.section.text("addr").to_owned(), packet })
}

/// Encodes the trap, with at most `most` characters of each value.
fn trap(c: &Context<'_>, most: usize) -> Result<Vec<u8>, String> {
    let ticks = element(tag::TIME_TICKS, &integer(UP_TIME));
    let mut values =
        vec![binding(UP_TIME_OID, ticks)?, binding(TRAP_OID, identifier(c.text("trap-oid"))?)?];
    for [oid, kind, template] in data(c.options) {
        let text = c.render("data", template)?;
        let value =
            typed(kind, &fit(&text, most)).map_err(|why| format!("{oid}: {text:?} {why}"))?;
        values.push(binding(oid, value)?);
    }
    // The request id only distinguishes traps in the receiver's log; traps have no response.
    let request = i128::from(c.body().time.0 & i64::from(i32::MAX));
    let pdu = [
        element(tag::INTEGER, &integer(request)),
        element(tag::INTEGER, &integer(0)),
        element(tag::INTEGER, &integer(0)),
        element(tag::SEQUENCE, &values.concat()),
    ];
    let message = [
        element(tag::INTEGER, &integer(VERSION)),
        element(tag::OCTET_STRING, c.section.text("community").as_bytes()),
        element(tag::TRAP, &pdu.concat()),
    ];
    Ok(element(tag::SEQUENCE, &message.concat()))
}

fn binding(oid: &str, value: Vec<u8>) -> Result<Vec<u8>, String> {
    Ok(element(tag::SEQUENCE, &[identifier(oid)?, value].concat()))
}

/// Encodes a rendered value. The error continues a sentence that starts with the value.
fn typed(kind: &str, text: &str) -> Result<Vec<u8>, String> {
    let number = |tag, least: i128, most: i128| {
        let number = text.trim().parse().ok().filter(|n| (least..=most).contains(n));
        let number = number.ok_or_else(|| format!("is not a number from {least} to {most}"))?;
        Ok(element(tag, &integer(number)))
    };
    match kind {
        "s" => Ok(element(tag::OCTET_STRING, text.as_bytes())),
        // A missing tag or field. Receivers find values by position, so NULL keeps its place.
        _ if is_blank(text) || text == "<no value>" => Ok(element(tag::NULL, &[])),
        "i" => number(tag::INTEGER, i32::MIN.into(), i32::MAX.into()),
        "c" => number(tag::COUNTER64, 0, u64::MAX.into()),
        "t" => number(tag::TIME_TICKS, 0, u32::MAX.into()),
        _ => Ok(element(tag::NULL, &[])),
    }
}

/// Tag, length and content.
fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut out = vec![tag];
    match content.len() {
        short @ 0..128 => out.push(short as u8),
        long => {
            let bytes = long.to_be_bytes();
            let bytes = &bytes[long.leading_zeros() as usize / 8..];
            out.push(0x80 | bytes.len() as u8);
            out.extend_from_slice(bytes);
        }
    }
    out.extend_from_slice(content);
    out
}

/// The shortest two's complement encoding.
fn integer(number: i128) -> Vec<u8> {
    let bytes = number.to_be_bytes();
    let is_spare = |pair: &&[u8]| matches!(pair, [0, 0..128] | [255, 128..=255]);
    let spare = bytes.windows(2).take_while(is_spare).count();
    bytes[spare..].to_vec()
}

/// Encodes an OID such as `1.3.6.1`.
fn identifier(text: &str) -> Result<Vec<u8>, String> {
    let wrong = || format!("invalid OID {text:?}: expected numbers and dots, such as 1.3.6.1");
    let parts = text.trim_start_matches('.').split('.').map(str::parse::<u32>);
    let parts = parts.collect::<Result<Vec<_>, _>>().map_err(|_| wrong())?;
    let [first @ 0..=2, second, rest @ ..] = &parts[..] else { return Err(wrong()) };
    if *first < 2 && *second > 39 {
        return Err(wrong());
    }
    let mut content = Vec::new();
    for part in std::iter::once(u64::from(first * 40) + u64::from(*second))
        .chain(rest.iter().map(|part| u64::from(*part)))
    {
        let groups = (64 - part.max(1).leading_zeros()).div_ceil(7);
        for group in (0..groups).rev() {
            let more = if group > 0 { 0x80 } else { 0 };
            content.push(more | (part >> (7 * group) & 0x7f) as u8);
        }
    }
    Ok(element(tag::OBJECT_IDENTIFIER, &content))
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use serde_json::json;

    use super::*;
    use crate::tests::{parse, sent};

    #[test]
    fn numbers_lengths_and_identifiers_take_the_fewest_bytes() {
        for (number, bytes) in [
            (0, &[0][..]),
            (127, &[127]),
            (128, &[0, 128]),
            (-1, &[255]),
            (-129, &[255, 127]),
            (i128::from(u64::MAX), &[0, 255, 255, 255, 255, 255, 255, 255, 255]),
        ] {
            assert_eq!(integer(number), bytes, "{number}");
        }
        assert_eq!(element(4, &[0; 200])[..3], [4, 0x81, 200]);
        assert_eq!(element(4, &[0; 300])[..4], [4, 0x82, 1, 44]);
        assert_eq!(identifier(".1.3.6.1.4.1.55555").unwrap()[2..], [43, 6, 1, 4, 1, 131, 178, 3]);
        assert_eq!(identifier("2.999.0").unwrap()[2..], [136, 55, 0]);
    }

    #[test]
    fn a_trap_carries_rendered_values() {
        let section = json!({"enabled": true, "addr": "nms:162", "community": "quay"});
        let data = |kind: &str, value: &str| {
            let options = json!({"trap-oid": "1.3.6.1", "data-list": [{"oid": "1.3", "type": kind, "value": value}]});
            sent("snmptrap", options, &section, Level::Critical)
        };
        let packet = data("s", "{{ .Level }}");
        let end = "300d06012b0408435249544943414c";
        assert!(packet.starts_with("nms:162\n30") && packet.ends_with(end), "{packet}");
        assert!(packet.contains("02010104047175617"), "{packet}");
        for missing in ["{{ index .Tags `rack` }}", "{{ index .Fields `load` }}"] {
            let packet = data("i", missing);
            assert!(packet.ends_with("300506012b0500"), "{packet}");
        }
        let hex_digits = data("s", &"磁".repeat(30_000)).len() - "nms:162\n".len();
        assert!((40_000..=MAX_PACKET_BYTES).contains(&(hex_digits / 2)), "{hex_digits}");
        let error = data("i", "{{ .Level }}");
        assert!(
            error.starts_with("error: 1.3: \"CRITICAL\" is not a number from -2147483648"),
            "{error}"
        );
    }

    #[test]
    fn invalid_traps_are_refused() {
        let entry = |oid: &str, kind: &str| json!([{"oid": oid, "type": kind, "value": ""}]);
        for (trap, data, expected) in [
            ("", json!([]), r#"invalid SNMP trap "": you must supply a trap Oid"#),
            ("1.x", json!([]), r#"invalid SNMP trap "1.x": invalid OID "1.x""#),
            ("1.3", entry("1", "s"), r#"invalid SNMP trap "1.3": invalid OID "1""#),
            ("1.3", entry("1.3", "x"), r#"unsupported data type "x" for data entry "1.3""#),
        ] {
            let error = parse("snmptrap", json!({"trap-oid": trap, "data-list": data}));
            let error = error.expect_err("refused");
            assert!(error.contains(expected), "{error}");
        }
    }
}
