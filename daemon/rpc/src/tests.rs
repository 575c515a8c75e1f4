//! The wire: golden bytes, limits, and that nothing from outside panics.

use alert::{Body, Data, Details, Event, EventState, Level, Position, Series, Source};
use dedup::{Message, Offer, Progress, QueueId};
use expect_test::{Expect, expect};
use gossip::{Addresses, Entry};
use model::line::Precision;
use model::{BootGeneration, ClusterId, Duration, MemberId, Time, Value};
use proptest::prelude::*;

use super::*;

fn member(n: u8) -> MemberId {
    format!("00000000-0000-4000-8000-0000000000{n:02x}").parse().expect("valid")
}

fn cluster() -> ClusterId {
    "11111111-1111-4111-8111-111111111111".parse().expect("valid")
}

fn header() -> Header {
    Header { from: member(1), boot: BootGeneration(7), cluster: cluster(), to: Some(member(2)) }
}

fn addresses() -> Addresses {
    Addresses { gossip: "a:9090".into(), rpc: "a:9091".into(), api: "a:9092".into() }
}

fn entry() -> Entry {
    Entry {
        epoch: 1,
        removed: false,
        stamp: gossip::Stamp { version: 3, by: member(1) },
        joined: 2,
        addresses: addresses(),
        roles: vec!["worker".into()],
    }
}

fn spec() -> (SpecKey, SpecState) {
    let stamp = Stamp { version: 5, member: member(1) };
    (
        SpecKey::Handler { topic: "cpu".into(), id: "h".into() },
        SpecState {
            stamp,
            value: Some("{}".into()),
            written: 9,
            history: vec![Past { stamp, file: Some(6), value: 8 }],
            lost: Some(Stamp { version: 4, member: member(2) }),
        },
    )
}

fn position() -> Position {
    Position { time: Time(1), number: 2 }
}

fn state() -> TopicState {
    TopicState {
        topic: "cpu".into(),
        id: "host=a".into(),
        born: None,
        position: position(),
        state: EventState {
            time: Time(1),
            level: Level::Warning,
            message: "m".into(),
            details: "d".into(),
            duration: Duration(2),
        },
    }
}

fn event() -> Event {
    let body = Body {
        id: "host=a".into(),
        message: "m".into(),
        details: Details::of_text("d".into()),
        time: Time(1),
        duration: Duration(2),
        level: Level::Warning,
        data: Data {
            name: "cpu".into(),
            task: "t".into(),
            category: "".into(),
            group: "host=a".into(),
            tags: [("host".into(), "a".into())].into_iter().collect(),
            fields: [("usage".into(), Value::Int(91))].into_iter().collect(),
            recoverable: true,
            series: Series::Point,
        },
        quiet: false,
        source: Source::of_node(None, "t", "alert2"),
        position: position(),
    };
    Event::new("cpu".into(), body.into())
}

/// One message of each kind, and a topic state.
fn frame() -> Frame {
    let progress = Progress { queue: QueueId(7), position: position(), worker: Some(member(1)) };
    let offer = Offer { event: event().into(), handler: "h".into() };
    let messages = vec![Message::Progress(progress), Message::Offer(offer)];
    Frame { messages, states: vec![state()] }
}

fn requests() -> Vec<Request> {
    vec![
        Request::Hello,
        Request::Join(Box::new(Join {
            cluster: cluster(),
            key: gossip::Key::new([9; 32]),
            roster: vec![(member(1), entry())],
            specs: vec![spec()],
            highest: 5,
        })),
        Request::PushRoster(PushRoster { entries: vec![(member(1), entry())] }),
        Request::PushSpecs(vec![spec()]),
        Request::PullSpecs(vec![1, 2]),
        Request::Frame(frame()),
        Request::Sync(Digests { specs: 1, ready: true, ..Digests::default() }),
        Request::EventKeys { buckets: vec![1], ok: Some(vec![2]), after: Some(4) },
        Request::PullEvents(vec![1, 2, 3]),
        Request::PushEvents(vec![state()]),
        Request::PullDone(Some(QueueId(7))),
        Request::PushTasks(vec![Task { id: "t".into(), version: 3, ready: true }]),
        Request::Drain(Drain { within_ms: 10_000 }),
        Request::Removed(Box::new(Removed {
            cluster: cluster(),
            roster: vec![(member(1), entry())],
        })),
        Request::HandOver(frame()),
        Request::Write(Write {
            database: "telegraf".into(),
            retention_policy: "autogen".into(),
            precision: Precision::Seconds,
            time: Time(1),
            packed: false,
            lines: "cpu,host=a usage=91".into(),
        }),
        Request::AddMe("a:9091".into()),
        Request::TakeKey(gossip::Key::new([9; 32])),
        Request::Ask(Question { about: "history".into(), json: "{}".into() }),
    ]
}

fn answers() -> Vec<Answer> {
    vec![
        Ok(Reply::Ok),
        Ok(Reply::Hello(Box::new(HelloReply {
            hello: gossip::Hello {
                member: member(2),
                boot: BootGeneration(1),
                cluster: cluster(),
                initialized: true,
                addresses: addresses(),
                roles: vec!["worker".into()],
            },
            release: "0.1.0".into(),
            ready: true,
            epoch: 2,
        }))),
        Ok(Reply::Joined(Joined { specs: vec![spec()], lost: 1 })),
        Ok(Reply::Specs { differing: vec![7], states: vec![spec()] }),
        Ok(Reply::Digests(Digests::default())),
        Ok(Reply::EventKeys(EventKeys {
            keys: vec![(1, StateMark { position: position(), level: Level::Info })],
            buckets: vec![3],
            next: Some(1),
        })),
        Ok(Reply::Events(vec![state()])),
        Ok(Reply::Done(vec![(QueueId(7), position())])),
        Ok(Reply::Drained(Drained { complete: true })),
        Ok(Reply::Text("[]".into())),
        Err(Refusal::Removed { epoch: 3, cluster: cluster() }),
        Err(Refusal::Busy { retry_after_ms: 5 }),
        Err(Refusal::Version { got: 2 }),
    ]
}

fn hex(bytes: &[u8]) -> String {
    use std::fmt::Write as _;
    bytes.iter().fold(String::new(), |mut text, b| {
        let _ = write!(text, "{b:02x}");
        text
    })
}

#[test]
fn every_call_comes_back_as_it_was_sent() {
    let requests = requests();
    assert_eq!(requests.len(), Call::ALL.len());
    for (request, call) in requests.iter().zip(Call::ALL) {
        assert_eq!(request.call(), call);
        assert_eq!(Call::of_path(call.path()), Some(call));
        let body = encode_request(&header(), request);
        assert_eq!(decode_request(call.path(), &body), Ok((header(), request.clone())));
    }
    for answer in answers() {
        let body = encode_answer(&answer);
        assert_eq!(decode_answer(Call::Join, &body), Ok(answer));
    }
}

/// Some bytes of a body are others: numbers, texts, lengths, kinds.
fn changed(mut body: Vec<u8>, changes: &[(prop::sample::Index, u8)]) -> Vec<u8> {
    for (at, byte) in changes {
        let at = at.index(body.len());
        body[at] = *byte;
    }
    body
}

proptest! {
    #[test]
    fn whatever_is_read_is_written_so_that_it_reads_the_same(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..4)
    ) {
        for request in requests() {
            let path = request.call().path();
            let body = changed(encode_request(&header(), &request), &changes);
            if let Ok((header, request)) = decode_request(path, &body) {
                let body = encode_request(&header, &request);
                let (header, request) = decode_request(path, &body).unwrap();
                prop_assert_eq!(encode_request(&header, &request), body);
            }
        }
        for answer in answers() {
            let body = changed(encode_answer(&answer), &changes);
            if let Ok(answer) = decode_answer(Call::Join, &body) {
                let body = encode_answer(&answer);
                let answer = decode_answer(Call::Join, &body).unwrap();
                prop_assert_eq!(encode_answer(&answer), body);
            }
        }
    }
}

/// A digest instead of the bytes: they are long, and any change of them needs a new version.
#[test]
fn the_bytes_of_this_version_do_not_change() {
    fn check(bytes: Vec<Vec<u8>>, expected: Expect) {
        let lines: Vec<String> = bytes
            .iter()
            .map(|b| format!("{:<4} {:016x}", b.len(), xxhash_rust::xxh3::xxh3_64(b)))
            .collect();
        expected.assert_eq(&lines.join("\n"));
    }
    check(
        requests().iter().map(|r| encode_request(&header(), r)).collect(),
        expect![[r#"
            55   2769a6db4d8f605d
            245  e6cf06ba8165cda3
            123  db716c856615561b
            127  ce09e7be0dd4b155
            58   6c48c65b99490b07
            176  c762e9096170bc72
            61   d2584319c7d0f310
            62   a7b951f457439de5
            59   6eb3a3088aa33c3a
            77   f2b339157448f82c
            57   0fd1061b66919fe1
            60   547ed7e511641267
            57   7395c8e64bb874b9
            140  ea5e287ef8bb4019
            176  b98ec18e6388602c
            95   bbe397c1641864ec
            62   fb5b7946392cffba
            87   ded569c8f9deb4c9
            66   9d1d2284da593af0"#]],
    );
    check(
        answers().iter().map(encode_answer).collect(),
        expect![[r#"
            3    bac0c69c15810e04
            76   28d283ddadc0bbd7
            76   3a7854a70c08b05d
            77   c720591b82be27fb
            9    8cdd91bc9c38af66
            12   2909f2b6e891833b
            25   5d722e289f5227da
            7    88b225e72c16cdd4
            4    66067da4db291e74
            6    c0823146d3482bcd
            21   b6321af1368fa3e5
            4    346afce7a8af1572
            4    69c5f76e6a66d15d"#]],
    );
    let hello = encode_request(&header(), &requests()[0]);
    expect!["01100000000000004000800000000000000107101111111111114111811111111111111101100000000000004000800000000000000200"].assert_eq(&hex(&hello));
}

#[test]
fn what_is_too_large_unknown_or_cut_is_refused_by_name() {
    let hello = encode_request(&header(), &requests()[0]);
    let path = Call::Hello.path();
    let mut newer = hello.clone();
    newer[0] = 2;
    let mut longer = hello.clone();
    longer.push(0);
    let large = vec![1; Call::Hello.request_limit() + 1];
    for (path, body, text) in [
        (path, &hello[..0], "it is empty"),
        (
            path,
            &newer[..],
            "it comes from a newer release: its version is 2, but this release supports 1",
        ),
        (path, &longer[..], "1 bytes follow the message"),
        (path, &large[..], "the body has 4097 bytes, the limit of this call is 4096"),
        (Call::Join.path(), &hello[..], "a body of /rpc/v1/hello came to /rpc/v1/join"),
        ("/rpc/v1/x", &hello[..], "no such call: /rpc/v1/x"),
    ] {
        let error = decode_request(path, body).expect_err("refused");
        assert_eq!(error.to_string(), text);
    }
    for end in 1..hello.len() {
        assert!(decode_request(path, &hello[..end]).is_err());
    }
}

#[test]
fn members_of_different_releases_hear_what_is_wrong() {
    let refusal = Refusal::Version { got: 2 };
    let mut request = encode_request(&header(), &Request::Hello);
    request[0] = 2;
    let read = decode_request(Call::Hello.path(), &request).map_err(Refusal::from);
    assert_eq!(read, Err(refusal.clone()));
    let mut answer = encode_answer(&Ok(Reply::Ok));
    answer[0] = 2;
    assert_eq!(decode_answer(Call::Hello, &answer), Ok(Err(refusal.clone())));
    assert_eq!(
        refusal.to_string(),
        "version 2 is known to one of us only; run the same release on all members"
    );
}

proptest! {
    #[test]
    fn random_bytes_never_panic(body in prop::collection::vec(any::<u8>(), 0..512), first in any::<bool>()) {
        let mut body = body;
        if first && !body.is_empty() {
            body[0] = 1;
        }
        for call in Call::ALL {
            let _ = decode_request(call.path(), &body);
            let _ = decode_answer(call, &body);
        }
    }

    #[test]
    fn damaged_calls_never_panic(which in 0..Call::ALL.len(), at in any::<prop::sample::Index>(), with in any::<u8>()) {
        let request = &requests()[which];
        let mut body = encode_request(&header(), request);
        let at = at.index(body.len());
        body[at] = with;
        let _ = decode_request(request.call().path(), &body);
    }
}
