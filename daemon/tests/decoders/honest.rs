//! Valid inputs with many small items, which use the most memory per byte.

use std::sync::Arc;

use alert::{
    Body, Data, Details, Event, EventState, Insertions, Level, Position, RowValues, Series,
    SeriesRow, Source,
};
use dedup::{Message, Offer, Progress, QueueId};
use gossip::{Addresses, KeyRing, Location, Output, Roster};
use model::line_protocol::Precision;
use model::{BootGeneration, ClusterId, Duration, MemberId, Str, Time, Value};
use rpc::{
    AnnouncedTask, Call, Frame, Header, PastWrite, Pull, PullPage, RangeDigest, RegisterKey,
    RegisterState, Reply, Request, SharedRows, SharedTable, Stamp, TaskList, TopicState, Write,
};
use uuid::Uuid;

use crate::decoders::{KEY, SPEAKER, gossip};

const POSITION: Position = Position::at(Time(1_600_000_000_000_000_000));

/// Valid inputs for the named decoder.
pub(crate) fn inputs(name: &str) -> Vec<Vec<u8>> {
    match name {
        "request" => requests().iter().map(request).collect(),
        "answer" => replies().into_iter().map(answer).collect(),
        "roster" => vec![Roster::new().to_bytes(), roster(3).to_bytes(), roster(500).to_bytes()],
        "envelope" => vec![push_pull(KeyRing::plain()), push_pull(KeyRing::sealed(vec![KEY]))],
        "packet" => vec![[&[1], &push_pull(KeyRing::plain())[PLAIN_HEADER..]].concat()],
        "digests" => vec![plain(&rpc::Digests::default())],
        "event" => events().iter().map(plain).collect(),
        "record" => records(),
        "line" => texts(&["m f=1\n", "cpu,host=a usage=1.5,idle=2i,on=t,s=\"x\" 1000\n"]),
        "script" => texts(&["stream|from()|alert()\n", "var a = 1 + 2 * (3 - 4)\n"]),
        "template" => texts(&["{{ .ID }} is {{ if .X }}{{ .Level }}{{ end }}"]),
        "handler" => vec![
            br#"{"id":"h","kind":"log","match":"level() == CRITICAL","options":{"path":"/x"}}"#
                .to_vec(),
        ],
        "matchers" => {
            vec![br#"full team!=db host=~db[0-9]+ {path="/a b"} level=CRITICAL"#.to_vec()]
        }
        _ => unreachable!("{name} has no honest input: add it"),
    }
}

fn texts(lines: &[&str]) -> Vec<Vec<u8>> {
    lines.iter().flat_map(|line| [1, 300].map(|times| line.repeat(times).into_bytes())).collect()
}

pub(crate) fn plain<T: serde::Serialize>(value: &T) -> Vec<u8> {
    model::wire::encode(value)
}

/// The `n`th pseudo-random hash.
fn hash(n: usize) -> u128 {
    (n as u128 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
}

fn member(n: usize) -> MemberId {
    MemberId::from_uuid(Uuid::from_u128(hash(n)))
}

fn names(count: usize) -> Vec<Str> {
    (0..count).map(|n| format!("h{n}").into()).collect()
}

/// The messages in frames.
fn messages() -> Vec<Vec<Message>> {
    let progress = |n| Progress {
        queue: QueueId(hash(n)),
        position: POSITION,
        worker: None,
        is_passed_on: false,
        level: None,
    };
    let offer =
        |event: Event| Offer { event: event.into(), handler: "h".into(), is_sending: false };
    vec![
        vec![],
        (0..3000).map(|n| Message::Progress(progress(n))).collect(),
        events().into_iter().map(|event| Message::Offer(offer(event))).collect(),
        (0..100).map(|_| Message::Offer(offer(events().remove(0)))).collect(),
    ]
}

fn header() -> Header {
    let cluster = ClusterId::from_uuid(Uuid::from_u128(5));
    Header { from: member(1), boot: BootGeneration(7), cluster, to: Some(member(2)) }
}

fn state(n: usize) -> TopicState {
    TopicState {
        topic: "t".into(),
        id: format!("{n}").into(),
        after_deletion: None,
        position: POSITION,
        state: EventState {
            level_since: None,
            reading: None,
            why_ended: None,
            insertions: Insertions::default(),
            time: Time(1_600_000_000_000_000_000),
            level: Level::Warning,
            message: "m".into(),
            details: "".into(),
            duration: Duration(0),
            origin: alert::EventOrigin {
                tags: ('a'..='z').map(|name| (name.to_string().into(), "1".into())).collect(),
                ..alert::EventOrigin::default()
            },
        },
    }
}

fn register(n: usize) -> (RegisterKey, RegisterState) {
    let stamp = Stamp { version: n as u64, member: member(1) };
    let past_writes = (1..=n as u64 % 16)
        .map(|version| PastWrite { stamp: Stamp { version, ..stamp }, file: None, value: 0 })
        .collect();
    let key = RegisterKey::Handler { topic: "t".into(), id: format!("{n}").into() };
    (key, RegisterState { stamp, value: None, written: 0, past_writes, lost: None })
}

fn roster(members: usize) -> Roster {
    let address = Addresses { gossip: "a:1".into(), rpc: "a:2".into(), api: "a:3".into() };
    let mut roster = Roster::new();
    for n in 0..members {
        roster.update_own(member(n), &address, &["worker".into()], &Location::default());
    }
    roster
}

fn write(lines: String) -> Write {
    Write {
        database: "d".into(),
        retention_policy: "r".into(),
        precision: Precision::Nanos,
        time: Time(1_600_000_000_000_000_000),
        packed: false,
        lines: lines.into(),
    }
}

/// Many rows of each table.
fn rows() -> [SharedRows; 4] {
    let task = |n: usize| AnnouncedTask {
        id: format!("t{n}").into(),
        version: hash(n) as u64,
        progress: rpc::TaskProgress::READY,
    };
    let tasks = TaskList {
        version: (BootGeneration(7), 1),
        tasks: (0..500).map(task).collect(),
        ..TaskList::default()
    };
    [
        SharedRows {
            positions: (0..1000).map(|n| (QueueId(hash(n)), POSITION)).collect(),
            ..SharedRows::default()
        },
        SharedRows { registers: (0..500).map(register).collect(), ..SharedRows::default() },
        SharedRows { tasks: Some(tasks), ..SharedRows::default() },
        SharedRows { states: (0..2000).map(state).collect(), ..SharedRows::default() },
    ]
}

fn requests() -> Vec<Request> {
    let ranges = (0..2000).map(|n| RangeDigest { last: hash(n) >> 64, digest: hash(n) as u64 });
    let entries = roster(300).live_members().map(|(id, entry)| (*id, entry.clone())).collect();
    let frames = messages()
        .into_iter()
        .map(|messages| Request::Frame(Frame { messages, is_handover: false }));
    [
        Request::Hello,
        Request::Roster(entries),
        Request::Pull(Pull { table: SharedTable::States, from: 0, ranges: ranges.collect() }),
        Request::Write(write("cpu,host=a usage=1.5 1000\n".repeat(300))),
    ]
    .into_iter()
    .chain(rows().map(|rows| Request::Push(Box::new(rows))))
    .chain(frames)
    .collect()
}

fn request(request: &Request) -> Vec<u8> {
    let call = Call::ALL.iter().position(|call| *call == request.call()).expect("one of all");
    [vec![call as u8], rpc::encode_request(&header(), request)].concat()
}

fn replies() -> Vec<(Call, Reply)> {
    let pages =
        rows().map(|rows| (Call::Pull, Reply::Page(Box::new(PullPage { rows, next: None }))));
    [(Call::Push, Reply::Ok)].into_iter().chain(pages).collect()
}

fn answer((call, reply): (Call, Reply)) -> Vec<u8> {
    let at = Call::ALL.iter().position(|one| *one == call).expect("one of all");
    [vec![at as u8], rpc::encode_answer(&Ok(reply))].concat()
}

/// Version, flags, sender, boot generation, counter and cluster of a plain packet.
const PLAIN_HEADER: usize = 36;

/// The requests that a member sends soon after it starts.
fn push_pull(keys: KeyRing) -> Vec<u8> {
    let mut speaker = gossip(SPEAKER, keys);
    speaker.handle_timeout(std::time::Duration::from_secs(1));
    std::iter::from_fn(|| speaker.poll_output())
        .find_map(|output| match output {
            Output::Sync { bytes, .. } => Some(bytes),
            _ => None,
        })
        .expect("it asks within half a second")
}

fn body() -> Body {
    Body {
        id: "h=a".into(),
        message: "h=a is CRITICAL".into(),
        details: Details::from_html("d".into()),
        time: Time(1_600_000_000_000_000_000),
        duration: Duration(0),
        level: Level::Critical,
        data: Data {
            name: "m".into(),
            task: "t".into(),
            category: "".into(),
            inhibits: Arc::default(),
            group: "h=a".into(),
            tags: [("h".into(), "a".into())].into_iter().collect(),
            fields: [("f".into(), Value::Int(1))].into_iter().collect(),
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
        position: POSITION,
    }
}

/// A point, a point of many fields, and rows that hold hardly a value.
fn events() -> Vec<Event> {
    let mut wide = body();
    wide.data.fields = (0..500).map(|n| (format!("{n}").into(), Value::Bool(true))).collect();
    let mut sparse = body();
    let values = RowValues { time: Time(0), cells: vec![Value::Nil; 300] };
    let row = SeriesRow {
        name: "m".into(),
        tags: sparse.data.tags.clone(),
        columns: names(300).into(),
        values: vec![values; 30],
    };
    sparse.data.series = Series::Rows(Arc::new([row]));
    [body(), wide, sparse].map(|body| Event::new("t".into(), Arc::new(body))).into()
}

/// Records of the journal: which record it is, and what it holds.
fn records() -> Vec<Vec<u8>> {
    let record = |number: u32, content: Vec<u8>| plain(&(number, content));
    let event = |event: &Event| record(0, plain(&(event, names(200), true)));
    let done = record(2, plain(&(QueueId(hash(1)), POSITION)));
    events().iter().map(event).chain([record(1, plain(&state(1))), done]).collect()
}
