//! What each kind of source measures, and when it writes that. Times are in milliseconds.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use model::line_protocol::{self, Interner, Precision};
use model::{Dbrp, Point, Time};

use crate::tests::dbrp;

pub(super) const SECOND: i64 = 1_000;
pub(super) const MINUTE: i64 = 60 * SECOND;
pub(super) const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// The time from which all others are counted. It is a multiple of every period.
const START: i64 = 20_000 * DAY;

pub(super) fn wall(millis: i64) -> Time {
    Time((START + millis) * 1_000_000)
}

pub(super) fn millis(wall: Time) -> i64 {
    wall.0 / 1_000_000 - START
}

/// A value above this is bad. No two bad samples of a source have the same value.
pub(super) const LIMIT: i64 = 900;

/// One measurement of a host.
#[derive(Clone, Copy)]
pub(super) struct Sample {
    /// The true time, which gives the right order.
    pub(super) time: i64,
    /// The time by the host's clock.
    pub(super) stamp: i64,
    pub(super) value: i64,
    /// When its write first arrives.
    pub(super) arrival: i64,
}

impl Sample {
    pub(super) fn is_bad(&self) -> bool {
        self.value > LIMIT
    }
}

pub(super) struct Source {
    pub(super) name: &'static str,
    /// In the order of their true times. The last ones are bad, and then the host falls silent.
    pub(super) samples: Vec<Sample>,
    /// The samples of each write, by its arrival.
    pub(super) writes: BTreeMap<i64, Vec<Sample>>,
    /// The duration of `for`, and the period of a window.
    pub(super) period: i64,
    /// The longest usual time between two writes.
    pub(super) pause: i64,
    /// Each sample comes with another point of the same time, which has other fields.
    pub(super) is_split: bool,
    /// A value holds until the next sample.
    pub(super) sends_only_changes: bool,
    /// The samples are events at random times.
    pub(super) is_log: bool,
}

impl Source {
    fn new(name: &'static str, mut samples: Vec<Sample>, period: i64, pause: i64) -> Self {
        samples.sort_by_key(|sample| sample.time);
        let mut writes = BTreeMap::<_, Vec<_>>::new();
        for sample in &samples {
            writes.entry(sample.arrival).or_default().push(*sample);
        }
        Self {
            name,
            samples,
            writes,
            period,
            pause,
            is_split: false,
            sends_only_changes: false,
            is_log: false,
        }
    }

    pub(super) fn last_arrival(&self) -> i64 {
        *self.writes.keys().next_back().expect("a write")
    }

    /// The points of two hosts by their arrival. Host `a` writes the samples. Host `b` is healthy,
    /// and goes on until `a` has been silent for eight pauses and `extra_wait`.
    pub(super) fn points(&self, extra_wait: i64) -> BTreeMap<i64, Vec<Arc<Point>>> {
        let mut bodies = BTreeMap::<_, String>::new();
        let mut add = |arrival, line: &str, stamp| {
            let _ = writeln!(bodies.entry(arrival).or_default(), "m,{line} {}", wall(stamp).0);
        };
        for (arrival, samples) in &self.writes {
            for Sample { stamp, value, .. } in samples {
                add(*arrival, &format!("host=a v={value}i"), *stamp);
                if self.is_split {
                    add(*arrival, "host=a other=1i", *stamp);
                }
            }
        }
        let first = *self.writes.keys().next().expect("a write");
        let end = self.last_arrival() + 8 * self.pause + extra_wait;
        for time in (first + 1..end).step_by(self.pause as usize / 2) {
            add(time, "host=b v=0i", time);
        }

        let Dbrp { db: database, rp: policy } = dbrp("d");
        let interner = &mut Interner::new();
        let mut parse = |body: &[u8]| {
            line_protocol::parse(body, Time(0), Precision::Nanos, interner, &database, &policy)
        };
        bodies.into_iter().map(|(at, body)| (at, parse(body.as_bytes()).expect("valid"))).collect()
    }
}

/// A number below `limit` that looks random, and is the same in each run.
fn scatter(n: i64, limit: i64) -> i64 {
    let mixed = (n + 1).cast_unsigned().wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let mixed = (mixed ^ (mixed >> 29)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    (mixed >> 33).cast_signed() % limit
}

/// Samples at even steps. Of each 40, one is bad alone and twelve are bad in a row.
fn regular(step: i64, count: i64, arrival: impl Fn(i64) -> i64) -> Vec<Sample> {
    let sample = |n| {
        let time = n * step;
        let value = if n % 40 == 13 || n % 40 >= 28 { LIMIT + 1 + n } else { scatter(n, 10) };
        Sample { time, stamp: time, value, arrival: arrival(time) }
    };
    (0..count).map(sample).collect()
}

/// The moment just after the end of the interval that has this time.
fn flush(time: i64, interval: i64) -> i64 {
    (time / interval + 1) * interval + 300
}

pub(super) fn steady_fleet() -> Source {
    let samples = regular(10 * SECOND, 480, |time| flush(time, 10 * SECOND));
    Source::new("a steady fleet", samples, MINUTE, 10 * SECOND)
}

/// Hosts with jitter, missed samples and split points. Each seventh write comes again after 100 s.
pub(super) fn uneven_fleet() -> Source {
    let mut samples = regular(10 * SECOND, 480, |time| flush(time, 10 * SECOND));
    samples.retain(|sample| scatter(sample.time + 1, 20) > 0);
    // The second half has no jitter, so its times are even between the missed samples.
    for sample in samples.iter_mut().filter(|sample| sample.time < 40 * MINUTE) {
        sample.time += scatter(sample.time, 3) * SECOND;
        sample.stamp = sample.time;
    }
    let mut source = Source::new("an uneven fleet", samples, MINUTE, 30 * SECOND);
    let resent = source.samples.iter().step_by(7).filter(|sample| sample.time < 75 * MINUTE);
    for sample in resent {
        source.writes.insert(sample.arrival + 101 * SECOND, vec![*sample]);
    }
    Source { is_split: true, ..source }
}

/// The clock goes back by five minutes, just before a single bad sample.
pub(super) fn clock_set_back() -> Source {
    let mut samples = regular(10 * SECOND, 240, |time| flush(time, 10 * SECOND));
    for sample in &mut samples[91..] {
        sample.stamp -= 5 * MINUTE;
    }
    // Its points count again only after a minute, so a shorter `expire` would end its alerts.
    Source::new("a clock that is set back", samples, MINUTE, 20 * SECOND)
}

/// Three requests a second, each with the time at which it began, to this precision. A line is
/// written when its request ends, which for a bad one is after 15 s to 2 minutes. At a precision of
/// one millisecond, no two lines have the same time.
pub(super) fn access_log(precision: i64) -> Source {
    const END: i64 = 22 * MINUTE;
    let request = |time: i64, value, takes: i64| Sample {
        time,
        stamp: time / precision * precision,
        value,
        arrival: flush(time + takes, 10 * SECOND),
    };
    let quick = (0..3 * END / SECOND).map(|n| request(scatter(n, END), scatter(n + 1, LIMIT), 0));
    let slow = [15, 60, 120, 60, 45].into_iter().zip(1..).map(|(seconds, n)| {
        request(n * 200 * SECOND + scatter(n, SECOND), LIMIT + n, seconds * SECOND)
    });
    let last = request(END + SECOND, LIMIT + 99, 0);
    let mut samples: Vec<_> = quick.chain(slow).chain([last]).collect();
    if precision > 1 {
        let source = Source::new("an access log in whole seconds", samples, MINUTE, 10 * SECOND);
        return Source { is_log: true, ..source };
    }
    samples.sort_by_key(|sample| sample.stamp);
    samples.dedup_by_key(|sample| sample.stamp);
    Source {
        is_log: true,
        ..Source::new("an access log with unique times", samples, MINUTE, 10 * SECOND)
    }
}

/// Five minutes at once, ten minutes late, and newest first.
pub(super) fn cloudwatch() -> Source {
    let samples = regular(MINUTE, 120, |time| flush(time, 5 * MINUTE) + 10 * MINUTE);
    let mut source = Source::new("CloudWatch", samples, 5 * MINUTE, 5 * MINUTE);
    source.writes.values_mut().for_each(|write| write.reverse());
    source
}

/// Builds of one job, each with the time of its start. They take 3 to 8 minutes, but those that
/// fail take 40, so later ones overtake them.
pub(super) fn builds() -> Source {
    let build = |n: i64| {
        let time = n * 15 * MINUTE + scatter(n, 10 * MINUTE);
        let (value, takes) = match n % 8 {
            7 => (LIMIT + n, 40 * MINUTE),
            _ => (scatter(n, 10), 3 * MINUTE + scatter(n + 1, 5 * MINUTE)),
        };
        Sample { time, stamp: time, value, arrival: time + takes }
    };
    Source::new("long builds", (0..40).map(build).collect(), 30 * MINUTE, HOUR)
}

/// It uploads at 13 minutes past the hour, so the oldest sample of some uploads is a bad one.
pub(super) fn hourly_upload() -> Source {
    let samples = regular(MINUTE, 360, |time| flush(time + 47 * MINUTE, HOUR) - 47 * MINUTE);
    Source::new("an hourly upload", samples, 5 * MINUTE, HOUR)
}

/// Each write also has the three samples before its own.
pub(super) fn resending_source() -> Source {
    let samples = regular(20 * SECOND, 240, |time| time + SECOND);
    let mut source = Source::new("a source that resends", samples, 2 * MINUTE, 20 * SECOND);
    for (n, sample) in source.samples.iter().enumerate() {
        source.writes.insert(sample.arrival, source.samples[n.saturating_sub(3)..=n].to_vec());
    }
    source
}

/// A door that is open for a minute or for 40, and writes only when it opens or closes.
pub(super) fn door_sensor() -> Source {
    let changes = |n: i64| {
        let opens = n * 2 * HOUR + scatter(n, HOUR);
        let closes = opens + if n % 2 == 0 { MINUTE } else { 40 * MINUTE };
        let sample = |time, value| Sample { time, stamp: time, value, arrival: time + SECOND };
        [sample(opens, LIMIT + 1 + n), sample(closes, 0)]
    };
    let samples = (0..6).flat_map(changes).collect();
    Source { sends_only_changes: true, ..Source::new("a door", samples, 5 * MINUTE, 3 * HOUR) }
}

pub(super) fn daily_check() -> Source {
    Source::new("a daily check", regular(DAY, 120, |time| time + SECOND), 2 * DAY, DAY)
}
