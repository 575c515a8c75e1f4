//! Polls of a store in virtual time. Whatever the writers do, a task that skips what it has had must
//! get each point once, and soon.

use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use futures::FutureExt as _;
use model::{Hashes, Value};

use super::*;

const LIMITS: PollLimits = PollLimits {
    overlap: Duration::from_secs(30),
    catch_up: Duration::from_secs(3600),
    points: 100_000,
};

fn at(second: i64) -> Time {
    Time(0).plus(Duration::from_secs(86_400 + second))
}

/// The measurement is the part of `host` before a slash, or else `m`.
fn point(host: &str, second: i64) -> Arc<Point> {
    Arc::new(Point {
        database: "d".into(),
        retention_policy: "r".into(),
        name: host.split_once('/').map_or("m", |(name, _)| name).into(),
        tags: [("host".into(), host.into())].into_iter().collect(),
        fields: [("a".into(), Value::Int(1)), ("b".into(), Value::Int(2))].into_iter().collect(),
        time: at(second),
        hashes: Hashes::default(),
    })
}

fn host(point: &Point) -> Str {
    point.tags.iter().map(|(_, host)| host.clone()).next().expect("it has a tag")
}

#[derive(Default)]
struct Stored {
    now: i64,
    /// The points of each series, with the seconds at which they are stored.
    series: Vec<Vec<(i64, Arc<Point>)>>,
    /// The first query that finds a point with this time sees only one of its fields.
    torn: Mutex<Option<Time>>,
    /// Any query for one of these measurements fails.
    unreadable: BTreeSet<Str>,
    queries: AtomicUsize,
    points_read: AtomicUsize,
}

impl Store for Stored {
    fn measurements(&self) -> BTreeSet<Str> {
        self.series.iter().map(|series| series[0].1.name.clone()).collect()
    }

    async fn read(
        &self,
        measurements: &[Str],
        extent: Extent<'_>,
        limit: usize,
    ) -> Result<Vec<Arc<Point>>, PollError> {
        self.queries.fetch_add(1, Relaxed);
        if measurements.iter().any(|name| self.unreadable.contains(name)) {
            return Err(PollError::Unreadable("a corrupt block".into()));
        }
        let mut found = Vec::new();
        for series in self.series.iter().filter(|series| measurements.contains(&series[0].1.name)) {
            if !extent.series.is_empty() && !extent.series.contains(&series[0].1.tags) {
                continue;
            }
            let stored = series.iter().filter(|(stored, _)| *stored <= self.now);
            let mut points =
                stored.map(|(_, point)| point).filter(|point| extent.times.contains(&point.time));
            if extent.only_latest {
                found.extend(points.next_back().cloned());
            } else {
                found.extend(points.cloned());
            }
        }
        found.truncate(limit + 1);

        for point in &mut found {
            if self
                .torn
                .lock()
                .expect("no test panics with the lock")
                .take_if(|time| *time == point.time)
                .is_some()
            {
                Arc::make_mut(point).fields = point.fields.iter().take(1).cloned().collect();
            }
        }
        self.points_read.fetch_add(found.len(), Relaxed);
        Ok(found)
    }
}

struct Lab {
    store: Stored,
    cursor: Cursor,
    wanted: BTreeSet<Option<Str>>,
    /// The points that a new task has taken of each host, with the seconds of their polls.
    taken: BTreeMap<Str, BTreeMap<Time, (i64, Arc<Point>)>>,
}

impl Lab {
    /// Polling begins at second 0. The `steady` hosts flush every 10 s, each at its own moment.
    fn new(steady: i64, limits: PollLimits) -> Self {
        let cursor = Cursor::new(at(0), limits);
        let wanted = [Some("m".into())].into();
        let mut lab = Self { store: Stored::default(), cursor, wanted, taken: BTreeMap::new() };
        for n in 0..steady {
            lab.add(&format!("steady{n}"), 0..2400, |second| second + 1 + n % 10);
        }
        lab
    }

    /// Adds a host with a point every 10 s. `stored` maps their times to those of their writes.
    fn add(&mut self, host: &str, times: Range<i64>, stored: impl Fn(i64) -> i64) {
        self.add_points(host, times.step_by(10), stored);
    }

    fn add_points(
        &mut self,
        host: &str,
        times: impl Iterator<Item = i64>,
        stored: impl Fn(i64) -> i64,
    ) {
        let points = times.map(|second| (stored(second), point(host, second)));
        self.store.series.push(points.collect());
    }

    fn poll(&mut self, second: i64) -> Result<Vec<Found>, PollError> {
        self.store.now = second;
        let poll = async {
            self.cursor.begin_poll(&self.store, self.wanted.clone(), at(second))?;
            let mut parts = Vec::new();
            while let Some(part) = self.cursor.next_part(&self.store).await? {
                parts.push(part);
            }
            Ok(parts)
        };
        poll.now_or_never().expect("the store answers at once")
    }

    fn run(&mut self, seconds: Range<i64>) {
        for second in seconds.step_by(10) {
            let parts = self.poll(second).expect("it fits");
            let points: Vec<_> = parts
                .into_iter()
                .flat_map(|part| [part.behind, part.current, part.ahead].concat())
                .collect();
            for point in points {
                let taken = self.taken.entry(host(&point)).or_default();
                taken.entry(point.time).or_insert((second, point));
            }
        }
    }

    /// Checks that the task has all points, and returns their longest wait in the store.
    #[track_caller]
    fn longest_delay(&self, case: &str) -> i64 {
        let mut longest = 0;
        for series in &self.store.series {
            let taken = &self.taken[&host(&series[0].1)];
            assert_eq!(taken.len(), series.len(), "{case}");
            for ((stored, point), (polled, found)) in series.iter().zip(taken.values()) {
                assert_eq!(found, point, "{case}");
                longest = longest.max(polled - stored);
            }
        }
        longest
    }
}

#[test]
fn each_point_of_an_uneven_writer_is_found() {
    type Case = (&'static str, i64, Range<i64>, fn(i64) -> i64, i64);
    // The number of steady hosts, the times of the writer's points and writes, the longest delay.
    let cases: [Case; 9] = [
        ("a slow clock", 3, -200..2000, |time| time + 301, 60),
        ("a very slow clock", 3, -2000..0, |time| time + 2101, 900),
        ("a fast clock", 3, 100..2000, |time| time - 45, 10),
        ("a flush every 60 s", 3, 0..2000, |time| time / 60 * 60 + 61, 10),
        (
            "a backlog in one write",
            3,
            0..2000,
            |time| if (100..1500).contains(&time) { 1501 } else { time + 1 },
            10,
        ),
        (
            "a backlog bit by bit",
            3,
            0..2000,
            |time| if (100..900).contains(&time) { 721 + time / 5 } else { time + 1 },
            60,
        ),
        ("CloudWatch", 0, -600..1200, |time| time.div_euclid(300) * 300 + 901, 10),
        (
            "CloudWatch among other hosts",
            3,
            -600..1200,
            |time| time.div_euclid(300) * 300 + 901,
            60,
        ),
        ("a host that dies", 3, 0..500, |time| time + 1, 10),
    ];
    for (case, steady, times, stored, limit) in cases {
        let mut lab = Lab::new(steady, LIMITS);
        lab.add("uneven", times, stored);
        lab.run(0..2500);
        let delay = lab.longest_delay(case);
        assert!(delay <= limit, "{case}: {delay} s");
    }
}

/// When the points of three writers are stored, if they take turns and are 1, 13 and 25s late.
fn three_writers(time: i64) -> i64 {
    time + 1 + time % 3 * 12
}

#[test]
fn points_that_are_stored_out_of_order_are_found_by_the_next_poll() {
    for steady in [0, 3] {
        let mut lab = Lab::new(steady, LIMITS);
        lab.add_points("shared", 0..600, three_writers);
        lab.run(0..2500);
        assert!(lab.longest_delay("three writers") <= 10);
    }
}

#[test]
fn a_point_that_is_stored_after_the_first_poll_is_current_even_if_its_time_is_earlier() {
    let mut lab = Lab::new(0, PollLimits { overlap: Duration::from_secs(120), ..LIMITS });
    let stored = |time| if time == -65 { 25 } else { time + 1 };
    lab.add_points("shared", [-65, -20, -10, 10].into_iter(), stored);
    lab.run(0..100);
    assert!(lab.longest_delay("a long lateness") <= 20);
}

#[test]
fn new_series_are_read_from_their_first_points_with_shared_queries() {
    let mut lab = Lab::new(3, LIMITS);
    for n in 0..500 {
        lab.add_points(&format!("new{n}"), [30, 100, 198].into_iter(), |_| 199);
    }
    lab.run(0..200);
    lab.store.queries.store(0, Relaxed);
    lab.run(200..210);
    assert_eq!(lab.store.queries.load(Relaxed), 3, "the window, the last hour and the last day");
    lab.run(210..2500);
    assert!(lab.longest_delay("a backlog that ends with a fresh point") <= 10);
}

#[test]
fn the_last_points_of_a_dead_host_are_not_returned_forever() {
    let mut lab = Lab::new(0, LIMITS);
    lab.add_points("dead", 0..50, three_writers);
    lab.run(0..100);
    assert!(lab.poll(100).expect("it works").iter().all(|found| found.current.is_empty()));
}

#[test]
fn a_measurement_that_fails_holds_up_no_other_and_is_made_up_for() {
    let wanted: [&[Option<&str>]; 3] =
        [&[Some("bad"), Some("m"), Some("worse")], &[None], &[None, Some("m")]];
    for (wanted, from) in wanted.into_iter().flat_map(|wanted| [(wanted, 0), (wanted, 100)]) {
        let case = format!("{wanted:?} from {from}s");
        let mut lab = Lab::new(2, LIMITS);
        lab.wanted = wanted.iter().map(|name| name.map(Str::from)).collect();
        lab.add("bad/a", -20..2400, |time| time + 1);
        lab.add("worse/a", -20..2400, |time| time + 1);
        lab.run(0..from);

        lab.store.unreadable = ["bad".into(), "worse".into()].into();
        lab.run(from..300);
        let failed = || lab.cursor.failed().iter().map(|(name, _)| name.clone());
        assert_eq!(failed().collect::<BTreeSet<_>>(), lab.store.unreadable, "{case}");
        assert_eq!(lab.taken["steady0"].len(), 29, "{case}");

        lab.store.unreadable.remove("worse");
        lab.run(300..320);
        assert_eq!(lab.cursor.failed().len(), 1, "{case}");
        lab.store.unreadable.clear();
        lab.run(320..2500);
        assert_eq!(lab.cursor.failed(), [], "{case}");
        lab.longest_delay(&case);
    }
}

#[test]
fn a_slow_clock_has_points_in_each_poll() {
    let mut lab = Lab::new(3, LIMITS);
    lab.add("slow", -900..0, |time| time + 601);
    lab.run(0..600);
    let polls: Vec<_> = lab.taken["slow"].values().map(|(second, _)| *second).collect();
    assert_eq!(polls, (10..600).step_by(10).collect::<Vec<_>>());
}

#[test]
fn steady_hosts_cost_one_query_for_each_poll_and_less_than_five_reads_of_each_point() {
    let mut lab = Lab::new(150, LIMITS);
    lab.add("dead", 0..50, |time| time + 1);
    lab.run(5..305);
    lab.store.queries.store(0, Relaxed);
    lab.store.points_read.store(0, Relaxed);
    lab.run(305..605);
    assert_eq!(lab.store.queries.load(Relaxed), 30 + 5, "and a sweep each minute");
    assert!(lab.store.points_read.load(Relaxed) < 5 * 30 * 150);
}

#[test]
fn a_task_that_misses_one_poll_gets_its_points_with_the_next() {
    for missed in (0..130).step_by(10) {
        let mut lab = Lab::new(2, LIMITS);
        lab.add("late", 0..600, |time| time / 60 * 60 + 61);
        lab.add_points("shared", 0..600, three_writers);
        lab.run(0..missed);
        lab.poll(missed).expect("it fits");
        lab.run(missed + 10..2500);
        assert!(lab.longest_delay(&format!("{missed}")) <= 20);
    }
}

#[test]
fn the_first_poll_has_the_past_only_for_tasks_that_know_its_series() {
    let mut lab = Lab::new(0, LIMITS);
    lab.add("old", -900..0, |time| time + 1);
    let [found] = &lab.poll(0).expect("it fits")[..] else { panic!("it has one part") };
    let times = |points: &[Arc<Point>]| points[0].time..=points[points.len() - 1].time;
    assert_eq!(times(&found.earlier), at(-330)..=at(-30));
    assert_eq!(times(&found.current), at(-20)..=at(-10));
}

#[test]
fn the_points_of_an_outage_are_read_in_parts_that_fit() {
    let mut lab = Lab::new(20, PollLimits { points: 300, ..LIMITS });
    for n in 0..20 {
        let back = 1505 + 2 * n;
        lab.add(&format!("h{n}"), 0..2400, |time| {
            if (100..back).contains(&time) { back } else { time + 1 }
        });
    }
    lab.run(0..100);
    lab.run(1500..2500);
    lab.longest_delay("an outage");
}

#[test]
fn a_measurement_that_does_not_fit_holds_up_no_other() {
    let wanted: [&[Option<&str>]; 2] = [&[Some("huge"), Some("m")], &[None]];
    for (wanted, hosts) in wanted.into_iter().flat_map(|wanted| [(wanted, 100), (wanted, 500)]) {
        let mut lab = Lab::new(2, PollLimits { points: 150, ..LIMITS });
        lab.wanted = wanted.iter().map(|name| name.map(Str::from)).collect();
        for n in 0..hosts {
            lab.add(&format!("huge/{n}"), 50..300, |time| time + 1);
        }
        lab.run(0..300);
        let case = format!("{wanted:?}, {hosts} hosts");
        assert_eq!(lab.cursor.failed(), [("huge".into(), PollError::TooLarge)], "{case}");
        assert_eq!(lab.taken["steady0"].len(), 29, "{case}");
    }
}

#[test]
fn a_point_that_is_being_written_is_read_again() {
    let mut lab = Lab::new(2, LIMITS);
    *lab.store.torn.lock().expect("no test panics with the lock") = Some(at(100));
    lab.run(0..2500);
    assert!(lab.longest_delay("a torn point") <= 10);
}
