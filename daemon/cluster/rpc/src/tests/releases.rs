//! Messages of other releases: those of earlier ones mean the same, and those of later ones do no
//! harm.

use alert::{Details, Farewell, Forced, RowValues, Series, SeriesRow, ServerInfo};
use expect_test::expect_file;
use model::wire::{PROTOCOL, Recording, decode, encode, encode_after};

use super::*;

/// A variant of a later release: its number and its content.
fn later_variant() -> (u32, Vec<u8>) {
    (99, encode(&("its", "content")))
}

/// The content of a struct with these fields.
fn struct_of(fields: &impl serde::Serialize) -> Vec<u8> {
    encode(fields)
}

fn register_keys() -> Vec<RegisterKey> {
    vec![
        RegisterKey::handler("cpu", "h"),
        RegisterKey::Deletion { topic: "cpu".into() },
        RegisterKey::template("t"),
        RegisterKey::task("t"),
        RegisterKey::Silence { id: "s".into() },
        RegisterKey::Override { path: "slack/ops".into() },
    ]
}

/// A new sample goes at the end of its list. A new field keeps its default in the existing samples.
#[test]
fn what_earlier_releases_wrote_means_the_same() {
    use Precision::{Hours, Micros, Millis, Minutes, Nanos, Seconds};
    use SharedTable::{OkStates, Positions, Registers, States, Tasks};
    use WriteKind::{Cluster, Gap, Local, Subscription};

    let mut recording = Recording::new(include_str!("recorded.txt"));
    recording.check("header", &header());
    for request in requests() {
        recording.check(request.call().name(), &request);
    }
    for (number, answer) in answers().iter().enumerate() {
        recording.check(&format!("answer {number}"), answer);
    }
    for key in register_keys() {
        recording.check(&key.to_string(), &key);
    }
    // The variants and fields that the messages above leave out.
    recording.check("tables", &[Positions, Registers, Tasks, States, OkStates]);
    recording.check("kinds of writes", &[Local, Cluster, Subscription, Gap]);
    recording.check("precisions", &[Nanos, Micros, Millis, Seconds, Minutes, Hours]);
    recording.check("guessed precision", &Precision::Auto);
    recording.check("levels", &Level::ALL);
    recording.check(
        "forced",
        &Forced { inline: [("h".into(), "{}".into())].into(), ..Forced::default() },
    );
    let farewells = [Farewell::HandlerChanged, Farewell::HandlerDeleted, Farewell::TopicDeleted];
    let farewells = farewells.map(|why| Forced { farewell: Some(why), ..Forced::default() });
    recording.check("farewells", &farewells);
    let server = ServerInfo { hostname: "h".into(), cluster_id: "c".into(), server_id: "s".into() };
    recording.check("default details", &Details::Default(server.into()));
    recording.check("rows", &rows_with_all_kinds_of_values());
    let digests = Digests { registers: 1, ready: true, ..Digests::default() };
    let sync = Request::Sync { digests, pull_back: true, has_dropped: true };
    recording.check("sync after dropped messages", &sync);
    let body = Body { insertions: Insertions::whole(), ..(*event().body).clone() };
    recording.check("inserted values", &body);
    recording.check("inserted values in a state", &body.state());
    recording.check("inserted values in a reading", &alert::Reading::from_body(&body));
    recording.check("outdated", &Forced { is_outdated: true, ..Forced::default() });
    recording.check("key with a rule", &body.with_key(alert::join_key(&"cpu:nil".into(), "t")));
    let (node, measurement) = (Some("alert2".into()), Some("cpu".into()));
    let rule =
        alert::DefaultId { task: "t".into(), node, measurement, tags: Some(vec!["a".into()]) };
    let tasks = TaskList { behaviour: 1, default_ids: vec![rule], ..Default::default() };
    recording.check("default IDs", &tasks);
    recording.check("counted change", &Event { same_change_from: Some(Time(1)), ..event() });
    let labels = [("alertname".into(), "A".into()), ("host".into(), "a".into())];
    let alert = alert::received::ReceivedAlert::new(labels, [], "http://p").expect("valid");
    recording.check("ID of a received alert", &alert.id);
    let reading = alert::Reading::from_body(&alert.body(Time(1)));
    let reading = alert::Reading { stale_since: Some(Time(2)), valid_minutes: 10, ..reading };
    recording.check("stale reading", &reading);
    let lease = LeaseRow {
        key: 1,
        level: alert.level,
        stamp: Time(2),
        status: LeaseStatus::Disputed,
        left: Duration(3),
        valid_minutes: 5,
        resolved_at: Time(4),
        copy: Some(FiringCopy { topic: "t".into(), alert, starts_at: Time(1) }.into()),
    };
    recording.check("leases", &SharedRows { leases: vec![lease], ..Default::default() });
    expect_file!["recorded.txt"].assert_eq(recording.text());
}

fn rows_with_all_kinds_of_values() -> Series {
    let cells = vec![
        Value::Float(1.5),
        Value::Int(2),
        Value::Str("s".into()),
        Value::Bool(true),
        Value::Nil,
        Value::Duration(Duration(3)),
    ];
    let row = SeriesRow {
        name: "cpu".into(),
        tags: [("host".into(), "a".into())].into_iter().collect(),
        columns: ["a", "b", "c", "d", "e", "f"].map(Into::into).into(),
        values: vec![RowValues { time: Time(4), cells }],
    };
    Series::Rows([row].into())
}

#[test]
fn a_register_keeps_its_kind_and_name_even_if_they_are_unknown() {
    for key in register_keys() {
        assert_eq!(decode(&encode(&key)), Ok(key));
    }
    for (kind, name) in [("acknowledgement", vec!["cpu", "host=a/b"]), ("task", vec!["a", "b"])] {
        let bytes = encode(&(kind, name));
        let key: RegisterKey = decode(&bytes).unwrap();
        assert!(matches!(key, RegisterKey::Unknown { .. }), "{key:?}");
        assert_eq!(encode(&key), bytes);
    }
}

/// Decodes a call whose request holds one struct with this content.
fn request_of(call: Call, content: &[u8]) -> Result<Request, Refusal> {
    let number = Call::ALL.iter().position(|one| *one == call).unwrap();
    let body = encode_after(&[PROTOCOL], &(header(), number, encode(&content)));
    Ok(decode_request(call.path(), &body)?.1)
}

#[test]
fn an_unknown_message_does_not_hold_up_the_others_in_its_frame() {
    let [progress, offer] = frame().messages.try_into().unwrap();
    let messages = (3usize, &progress, later_variant(), &offer);
    let read = request_of(Call::Frame, &struct_of(&(messages, false)));
    let messages = vec![progress, Message::Unknown, offer];
    assert_eq!(read, Ok(Request::Frame(Frame { messages, is_handover: false })));
}

#[test]
fn unknown_calls_and_tables_are_unsupported() {
    let unknown_call = decode_request("/rpc/v1/later", &[PROTOCOL]).unwrap_err();
    assert_eq!(
        Refusal::from(unknown_call).to_string(),
        "its release is too old for this request: no such call: /rpc/v1/later"
    );
    let pull = struct_of(&(later_variant(), 0u128, Vec::<RangeDigest>::new()));
    assert_eq!(
        request_of(Call::Pull, &pull).unwrap_err().to_string(),
        "its release is too old for this request: variant 99 of SharedTable is from a newer \
         release"
    );
}

#[test]
fn an_unknown_refusal_is_still_a_refusal() {
    let body = encode_after(&[PROTOCOL], &Err::<(), _>(later_variant()));
    assert_eq!(decode_answer(Call::Sync, &body), Ok(Err(Refusal::Unknown)));
}
