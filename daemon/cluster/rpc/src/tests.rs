//! The wire format: limits, and no panics on any input.

mod releases;

use alert::{Body, Data, Details, Event, EventState, Insertions, Level, Position, Series, Source};
use dedup::{Message, Offer, Progress, QueueId};
use gossip::{Addresses, Entry};
use model::line_protocol::Precision;
use model::wire::PROTOCOLS;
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

fn location() -> gossip::Location {
    gossip::Location { zone: "a".into(), node: "n".into() }
}

fn entry() -> Entry {
    Entry {
        epoch: 1,
        removed: false,
        stamp: gossip::Stamp { version: 3, by: member(1) },
        joined: 2,
        addresses: addresses(),
        roles: vec!["worker".into()],
        protocols: PROTOCOLS,
        location: location(),
    }
}

fn hello() -> gossip::Hello {
    gossip::Hello {
        member: member(2),
        boot: BootGeneration(1),
        cluster: cluster(),
        initialized: true,
        addresses: addresses(),
        roles: vec!["worker".into()],
        protocols: PROTOCOLS,
        location: location(),
    }
}

const PLACE: LogPosition = LogPosition { log: 7, number: 4 };

fn register() -> (RegisterKey, RegisterState) {
    let stamp = Stamp { version: 5, member: member(1) };
    (
        RegisterKey::Handler { topic: "cpu".into(), id: "h".into() },
        RegisterState {
            stamp,
            value: Some("{}".into()),
            written: 9,
            past_writes: vec![PastWrite { stamp, file: Some(6), value: 8 }],
            lost: Some(Stamp { version: 4, member: member(2) }),
        },
    )
}

fn position() -> Position {
    Position { round: 0, time: Time(1), number: 2 }
}

fn state() -> TopicState {
    TopicState {
        topic: "cpu".into(),
        id: "host=a".into(),
        after_deletion: None,
        position: position(),
        state: EventState {
            level_since: None,
            reading: None,
            why_ended: None,
            insertions: Insertions::default(),
            time: Time(1),
            level: Level::Warning,
            message: "m".into(),
            details: "d".into(),
            duration: Duration(2),
            origin: event().body.origin(),
        },
    }
}

fn event() -> Event {
    let body = Body {
        id: "host=a".into(),
        message: "m".into(),
        details: Details::from_html("d".into()),
        time: Time(1),
        duration: Duration(2),
        level: Level::Warning,
        data: Data {
            name: "cpu".into(),
            task: "t".into(),
            category: "".into(),
            inhibits: [].into(),
            group: "host=a".into(),
            tags: [("host".into(), "a".into())].into_iter().collect(),
            fields: [("usage".into(), Value::Int(91))].into_iter().collect(),
            recoverable: true,
            annotations: alert::Annotations::default(),
            gained_tags: model::Tags::empty(),
            condition_values: alert::ConditionValues::default(),
            series: Series::Point,
        },
        quiet: false,
        reading: None,
        why_ended: None,
        insertions: Insertions::default(),
        key_with_rule: None,
        default_id: None,
        count_interval: None,
        source: Source::for_node(None, "t", "alert2"),
        position: position(),
    };
    Event::new("cpu".into(), body.into())
}

/// One message of each kind.
fn frame() -> Frame {
    let progress = Progress {
        queue: QueueId(7),
        position: position(),
        worker: Some(member(1)),
        is_passed_on: false,
        level: None,
    };
    let offer = Offer { event: event().into(), handler: "h".into(), is_sending: true };
    let messages = vec![Message::Progress(progress), Message::Offer(offer)];
    Frame { messages, is_handover: false }
}

/// One row of each table.
fn rows() -> SharedRows {
    let tasks = vec![AnnouncedTask { id: "t".into(), version: 3, progress: TaskProgress::READY }];
    let failed = vec!["u".into()];
    let is_leaving = true;
    SharedRows {
        reports: Vec::new(),
        leases: Vec::new(),
        positions: vec![(QueueId(7), position())],
        registers: vec![register()],
        tasks: Some(TaskList {
            version: (BootGeneration(7), 1),
            tasks,
            failed,
            is_leaving,
            ..TaskList::default()
        }),
        states: vec![state()],
    }
}

fn requests() -> Vec<Request> {
    vec![
        Request::Hello,
        Request::Join(Box::new(Join {
            cluster: cluster(),
            key: gossip::Key::new([9; 32]),
            roster: vec![(member(1), entry())],
            registers: vec![register()],
            highest: 5,
        })),
        Request::TakeKey(gossip::Key::new([9; 32])),
        Request::AddMe("a:9091".into()),
        Request::Roster(vec![(member(1), entry())]),
        Request::Drain,
        Request::Frame(frame()),
        Request::Sync {
            digests: Digests { registers: 1, ready: true, ..Digests::default() },
            pull_back: true,
            has_dropped: false,
        },
        Request::Pull(Pull {
            table: SharedTable::States,
            from: 4,
            ranges: vec![RangeDigest { last: 9, digest: 2 }],
        }),
        Request::Push(Box::new(rows())),
        Request::Write(Write {
            database: "telegraf".into(),
            retention_policy: "autogen".into(),
            precision: Precision::Seconds,
            time: Time(1),
            packed: false,
            lines: "cpu,host=a usage=91".into(),
        }),
        Request::Ask(Question { about: "history".into(), json: "{}".into() }),
        Request::State(StateRequest {
            task: "t".into(),
            key: 3,
            needs: Some(PLACE),
            read: None,
            since: Some(Time(4)),
        }),
        Request::Compare(CompareRequest { after: Some(PLACE), is_writing: true }),
    ]
}

fn answers() -> Vec<Answer> {
    vec![
        Ok(Reply::Ok),
        Ok(Reply::Hello(Box::new(HelloReply {
            hello: hello(),
            release: "0.1.0".into(),
            epoch: 2,
        }))),
        Ok(Reply::Joined(vec![register()])),
        Ok(Reply::Digests(Digests::default())),
        Ok(Reply::Page(Box::new(PullPage { rows: rows(), next: Some(1) }))),
        Ok(Reply::Text("[]".into())),
        Ok(Reply::State(StateReply::State(Box::new(TaskState {
            snapshot: "s".into(),
            agents: vec![("f2".into(), "a".into())],
            offers: vec!["o".into()],
            includes: vec![PLACE],
            page: LogPage::default(),
        })))),
        Ok(Reply::State(StateReply::NotReady(Standing {
            got_apart: std::cmp::Reverse(2),
            since: Time(4),
            is_starting: false,
            missed: 2,
            has_stalled: true,
            member: member(2),
        }))),
        Ok(Reply::Log(LogPage {
            last: PLACE,
            dbrps: vec![("telegraf".into(), "autogen".into())],
            writes: vec![LoggedWrite {
                fingerprint: u64::MAX,
                dbrp: 0,
                kind: WriteKind::Subscription,
                age_ms: 20,
            }],
            is_slow: false,
            influxdb_up_for: std::time::Duration::from_secs(90),
            uptime: std::time::Duration::from_secs(110),
            running_for: std::time::Duration::from_secs(100),
        })),
        Ok(Reply::State(StateReply::Absent)),
        Ok(Reply::State(StateReply::Running)),
        Err(Refusal::Removed { epoch: 3 }),
        Err(Refusal::AddedAgain),
        Err(Refusal::OtherCluster { cluster: cluster() }),
        Err(Refusal::OtherMember { id: member(2) }),
        Err(Refusal::UnknownCaller),
        Err(Refusal::Busy { retry_after_ms: 5 }),
        Err(Refusal::Version { got: 2 }),
        Err(Refusal::Malformed("m".into())),
        Err(Refusal::Unauthenticated),
        Err(Refusal::NotNow("n".into())),
        Err(Refusal::Disk("d".into())),
        Err(Refusal::NoCluster),
        Err(Refusal::Unsupported("u".into())),
    ]
}

#[test]
fn every_call_comes_back_as_it_was_sent() {
    let requests = requests();
    assert_eq!(requests.len(), Call::ALL.len());
    for (request, call) in requests.iter().zip(Call::ALL) {
        assert_eq!(request.call(), call);
        assert_eq!(Call::from_path(call.path()), Some(call));
        let body = encode_request(&header(), request);
        assert_eq!(decode_request(call.path(), &body), Ok((header(), request.clone())));
    }
    for answer in answers() {
        let body = encode_answer(&answer);
        assert_eq!(decode_answer(Call::Join, &body), Ok(answer));
    }
}

/// Changes some bytes of a body, which may be numbers, texts, lengths or tags.
fn changed(mut body: Vec<u8>, changes: &[(prop::sample::Index, u8)]) -> Vec<u8> {
    for (at, byte) in changes {
        let at = at.index(body.len());
        body[at] = *byte;
    }
    body
}

proptest! {
    #[test]
    fn decoded_input_round_trips(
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

#[test]
fn oversized_unknown_and_truncated_requests_are_refused_with_a_reason() {
    let hello = encode_request(&header(), &requests()[0]);
    let path = Call::Hello.path();
    let mut newer = hello.clone();
    newer[0] = 2;
    let mut longer = hello.clone();
    longer.push(0);
    let large = vec![1; Call::Hello.request_limit() + 1];
    for (path, body, text) in [
        (path, &hello[..0], "it is empty"),
        (path, &newer[..], "it has protocol version 2, but this release speaks protocol version 1"),
        (path, &longer[..], "the data is corrupt: 1 unexpected bytes after the message"),
        (path, &large[..], "the body is too large: 4097 bytes, the limit for this call is 4096"),
        (Call::Join.path(), &hello[..], "a request for /rpc/v1/hello was sent to /rpc/v1/join"),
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
fn members_of_different_releases_get_a_clear_error() {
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
        "protocol version 2 is not supported by both members; upgrade one release at a time"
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
