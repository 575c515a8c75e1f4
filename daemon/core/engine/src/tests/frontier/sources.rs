//! What each kind of source writes before it falls silent. Times are in seconds.

use super::at;

pub(super) const ERROR: &str = "error";

#[derive(Clone, Copy)]
pub(super) struct Sample {
    /// Only host `a` is judged.
    pub(super) host: &'static str,
    /// A second tag, unless it is empty. An [`ERROR`] also has a field with a message.
    pub(super) result: &'static str,
    pub(super) time: i64,
    pub(super) arrival: i64,
    pub(super) value: i64,
}

impl Sample {
    pub(super) fn is_bad(&self) -> bool {
        self.value > 5
    }

    pub(super) fn line(&self) -> String {
        let Self { host, result, value, .. } = self;
        let message = if *result == ERROR { r#",message="failed""# } else { "" };
        let result = if result.is_empty() { String::new() } else { format!(",result={result}") };
        format!("m,host={host}{result} v={value}{message} {}", at(self.time).0)
    }
}

/// What it means that a source sends no point.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Silence {
    Unknown,
    NoEvents,
    NoChange,
}

pub(super) struct Source {
    pub(super) name: &'static str,
    pub(super) silence: Silence,
    /// In order of time.
    pub(super) samples: Vec<Sample>,
    /// How long after its time an event may be sent.
    pub(super) max_delay: i64,
}

/// The lateness, and a flush.
const USUAL_DELAY: i64 = 40;

/// A source whose writer flushes every 10 seconds.
fn source(
    name: &'static str,
    silence: Silence,
    values: impl IntoIterator<Item = (i64, i64)>,
) -> Source {
    let sample = |(time, value): (i64, i64)| Sample {
        host: "a",
        result: "",
        time,
        arrival: (time / 10 + 1) * 10,
        value,
    };
    let samples = values.into_iter().map(sample).collect();
    Source { name, silence, samples, max_delay: USUAL_DELAY }
}

/// The time between two samples of a host.
pub(super) const INTERVAL: i64 = 10;

/// One value in each interval until `end`, which is bad within these minutes.
pub(super) fn samples(end: i64, bad: &[(i64, i64)]) -> Vec<(i64, i64)> {
    let is_bad = |time| bad.iter().any(|(from, to)| (from * 60..to * 60).contains(&time));
    (0..end)
        .step_by(INTERVAL as usize)
        .map(|time| (time, if is_bad(time) { 9 } else { 1 }))
        .collect()
}

/// Uneven times, beginning with this one.
fn lines(first: i64, count: usize, value: i64) -> impl Iterator<Item = (i64, i64)> {
    [1, 9, 2, 1, 14, 3, 11, 1].into_iter().cycle().take(count).scan(first, move |time, step| {
        *time += step;
        Some((*time, value))
    })
}

pub(super) fn log() -> Source {
    let errors = lines(0, 6, 1).chain(lines(120, 8, 9)).chain(lines(3_000, 2, 1));
    source("a log that falls silent", Silence::NoEvents, errors.chain(lines(3_600, 20, 9)))
}

pub(super) fn door() -> Source {
    let changes = [(5, 9), (65, 0), (900, 9), (1_030, 0), (4_000, 9), (6_400, 0), (9_000, 9)];
    source("a door", Silence::NoChange, changes)
}

/// Adds the values of a series that isn't judged.
fn beside(
    mut source: Source,
    host: &'static str,
    values: impl IntoIterator<Item = (i64, i64)>,
) -> Source {
    let sample = |(time, value)| Sample { host, result: "", time, arrival: time + 1, value };
    source.samples.extend(values.into_iter().map(sample));
    source
}

/// Doors that repeat a value now and then, and the logs and pods that resemble them.
fn repeating() -> Vec<Source> {
    use Silence::{NoChange, NoEvents, Unknown};
    let door = |name, values: &[(i64, i64)]| source(name, NoChange, values.iter().copied());
    let opens = |name| door(name, &[(40_000, 9)]);
    let changes = [(5, 9), (65, 0), (900, 9), (930, 0)];
    let heartbeats = || (0..8).map(|hour| (hour * 3_600, 0));
    let twice = changes.into_iter().chain([(4_000, 9)]);
    let twice = twice.flat_map(|(time, value)| [(time, value), (time + 2, value)]);
    let slow = |name, values: &[(i64, i64)]| source(name, NoEvents, values.iter().copied());
    let among_logs = |log| beside(beside(log, "b", lines(0, 9, 1)), "b2", lines(3, 9, 1));
    let pod = source("a pod with a single sample", Unknown, [(600, 9)]);

    vec![
        source("a new host with two samples", Unknown, [(5, 9), (65, 9)]),
        door("a door that retransmits", &[(5, 9), (7, 9)]),
        door("a door that reconnects while it's open", &[(5, 0), (900, 9), (960, 9)]),
        door("a door that reconnects twice", &[(5, 9), (65, 0), (900, 9), (903, 9), (960, 9)]),
        source("a door that sends everything twice", NoChange, twice),
        source(
            "a door with a heartbeat that retransmits",
            NoChange,
            heartbeats().chain([(26_000, 9), (26_002, 9)]),
        ),
        source(
            "a door with a heartbeat that reconnects while it's closed",
            NoChange,
            heartbeats().chain([(25_500, 0), (26_000, 9)]),
        ),
        beside(
            door("a new door that retransmits among heartbeats", &[(26_000, 9), (26_002, 9)]),
            "b",
            heartbeats(),
        ),
        beside(opens("a new door beside one that has repeated"), "b", [(5, 0), (9, 0)]),
        beside(opens("a new door beside a chatty one"), "b", lines(0, 20, 0)),
        beside(
            beside(opens("a new door beside a quiet and a periodic one"), "b", changes),
            "b2",
            (100..140).map(|step| (step * 10, 0)),
        ),
        slow("a short log whose last request was slow", &[(1, 1), (9, 1), (11, 1), (700, 9)]),
        slow(
            "a log whose last two requests were slow",
            &[(1, 1), (9, 1), (11, 1), (70, 9), (72, 9)],
        ),
        among_logs(slow("an endpoint whose only request was slow", &[(700, 9)])),
        among_logs(slow("an endpoint with two slow requests", &[(3, 1), (700, 9), (704, 9)])),
        beside(beside(pod, "b", [(0, 1), (10, 1)]), "b2", [(100, 1), (110, 1)]),
    ]
}

/// Logs whose lines come at even intervals, or nearly so.
fn retry_loops() -> Vec<Source> {
    let errors = |name, times: Vec<i64>| {
        source(name, Silence::NoEvents, times.into_iter().map(|time| (time, 9)))
    };
    let mut slow = errors("a slow retry loop that logs a message", (0..300).step_by(10).collect());
    slow.samples.iter_mut().for_each(|sample| sample.result = ERROR);
    vec![
        errors("a short retry loop", (20..26).collect()),
        errors("errors that are almost even by chance", vec![31, 33, 34, 36, 38, 41]),
        errors(
            "errors that end in a retry loop",
            vec![20, 27, 31, 52, 90, 100, 102, 104, 106, 108],
        ),
        slow,
    ]
}

pub(super) fn all() -> Vec<Source> {
    use Silence::{NoChange, NoEvents, Unknown};
    let host = |name, end, bad| source(name, Unknown, samples(end, bad));
    let change = |mut source: Source, change: &dyn Fn(&mut Sample)| {
        source.samples.iter_mut().for_each(change);
        source
    };

    let mut pods = source("a pod that lives for 20 seconds", Unknown, [(600, 9), (610, 9)]);
    for (result, time) in [("x", 0), ("x", 10), ("y", 100), ("y", 110)] {
        pods.samples.insert(0, Sample { host: "b", result, time, arrival: time + 1, value: 1 });
    }
    let heartbeats = (0..8).map(|hour| (hour * 3_600, 0));
    let with_result =
        |sample: &mut Sample| sample.result = if sample.is_bad() { "failed" } else { "ok" };
    let flapping = [(2, 3), (5, 9), (10, 11), (12, 13), (14, 30)];
    let upload = |sample: &mut Sample| sample.arrival = (sample.time / 3_600 + 1) * 3_600;

    let mut all = vec![
        log(),
        door(),
        pods,
        source(
            "a quiet endpoint whose last request was slow",
            NoEvents,
            lines(0, 9, 1).chain([(700, 9)]),
        ),
        source(
            "a sensor with an hourly heartbeat",
            NoChange,
            heartbeats.chain([(26_000, 9), (27_000, 0)]),
        ),
        host("a host that is switched off while it's busy", 640, &[(10, 99)]),
        host("a host that is switched off while its alert is firing", 930, &[(10, 99)]),
        host("a host that is switched off after one healthy sample", 910, &[(10, 15)]),
        host("a host that is switched off while it's recovering", 930, &[(10, 15)]),
        source("a failing host that is down for a while", Unknown, {
            samples(1_230, &[(5, 99)]).into_iter().filter(|(time, _)| !(600..900).contains(time))
        }),
        host("a check that stops failing", 1_500, &[(10, 15)]),
        change(host("a check with its result in a tag", 1_500, &[(10, 15)]), &with_result),
        change(host("a flapping check whose collector crashes", 910, &flapping), &with_result),
        Source {
            max_delay: 3_600 + USUAL_DELAY,
            ..change(host("an hourly upload", 7_200, &[(50, 59), (60, 70), (118, 120)]), &upload)
        },
    ];
    all.extend(repeating());
    all.extend(retry_loops());
    all
}
