//! Points that InfluxDB has stored, and that don't arrive in the usual way. Each must reach the
//! tasks once, and cause no false alert or recovery.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use engine::{DEFAULT_LATENESS, Definition, DropReason, Effect, Functions, Plan};
use member::Now;
use model::line_protocol::{self, Interner, Precision, Selection};
use model::{Dbrp, Duration, Point, Time};
use rpc::WriteKind;
use tick::TaskType;

use super::dbrp;
use super::influxdb::InfluxDb;
use super::standalone::Member;

/// The time of second 0. It is a multiple of every interval.
const START: i64 = 20_000 * 86_400;

const EACH_POINT: &str = r#"|alert().crit(lambda: "v" > 0).noRecoveries()"#;
const THRESHOLD: &str = r#"|alert().crit(lambda: "v" > 0).stateChangesOnly()"#;
const DEADMAN: &str = "|deadman(0.0, 30s).stateChangesOnly()";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Subscription,
    Push,
    Poll,
}

struct Site {
    way: Way,
    member: Member,
    influxdb: InfluxDb,
    second: i64,
    /// The events of each task, as a host and a level, and the second of the last one.
    events: Vec<(Vec<String>, i64)>,
}

impl Site {
    fn new(way: Way, rules: &[&str]) -> Self {
        let mut member = Member::new(DEFAULT_LATENESS, Duration::from_secs(3600));
        if way == Way::Subscription {
            member.subscribe();
        }
        let mut site =
            Self { way, member, influxdb: InfluxDb::default(), second: 0, events: Vec::new() };
        for rule in rules {
            site.start_task("stream", rule);
        }
        site
    }

    fn start_task(&mut self, stream: &str, rule: &str) {
        let script =
            format!("{stream}|from().groupBy('host'){rule}.id('{{{{ .Group }}}}').topic('t')");
        let definition = Definition {
            task_type: TaskType::Stream,
            vars: &BTreeMap::new(),
            template: false,
            functions: &Functions::new(),
            deadman: None,
        };
        self.member.start_task(self.now(), Plan::build(&script, definition).expect(&script));
        self.events.push((Vec::new(), 0));
    }

    fn now(&self) -> Now {
        let elapsed = Duration::from_secs(self.second + 20).to_std();
        Now { elapsed, wall: Time(0).plus(Duration::from_secs(START + self.second)) }
    }

    fn parse(&self, lines: &str) -> Selection {
        let Dbrp { db: database, rp: policy } = dbrp("d");
        let (now, interner) = (self.now().wall, &mut Interner::new());
        let all = &|_: &model::Str| true;
        let precision = Precision::Seconds;
        line_protocol::select(lines.as_bytes(), now, precision, interner, &database, &policy, all)
    }

    fn store(&mut self, lines: &str) {
        self.influxdb.write(self.parse(lines).points);
    }

    fn deliver(&mut self, lines: &str) {
        let kind = match self.way {
            Way::Subscription => WriteKind::Subscription,
            Way::Push => WriteKind::Cluster,
            Way::Poll => return,
        };
        self.member.push(self.now(), kind, &self.parse(lines));
    }

    fn write(&mut self, lines: &str) {
        self.store(lines);
        self.deliver(lines);
    }

    /// Runs up to a second. Every five seconds, a healthy host writes, and `others` is called.
    fn run(&mut self, until: i64, mut others: impl FnMut(&mut Self, i64)) {
        while self.second < until {
            if self.second % 5 == 0 {
                self.write(&line("steady", 0, self.second));
                others(self, self.second);
            }
            let now = self.now();
            self.member.tick(now, &self.influxdb);
            for (n, (events, last)) in self.events.iter_mut().enumerate() {
                for effect in self.member.run_task(now, n) {
                    if let Effect::Raise { body, .. } = effect
                        && !body.quiet
                    {
                        events.push(format!("{} {}", body.id.replace("host=", ""), body.level));
                        *last = self.second;
                    }
                }
            }
            self.second += 1;
        }
    }

    fn events(&self) -> Vec<String> {
        self.events.iter().map(|(events, _)| events.join(", ")).collect()
    }

    fn is_polling(&self) -> bool {
        self.member.sources.polled_count() > 0
    }

    /// The queries and the rows since the last call.
    fn take_cost(&self) -> (usize, usize) {
        (self.influxdb.queries.swap(0, Relaxed), self.influxdb.rows.swap(0, Relaxed))
    }
}

fn line(host: &str, value: i64, second: i64) -> String {
    format!("m,host={host} v={value}i {}\n", START + second)
}

#[test]
fn a_point_that_is_lost_or_stored_late_raises_its_alert_once() {
    // The second at which the point is stored, its time, and the longest delay of its alert.
    let cases = [(100, 100, 110), (200, 140, 75), (1000, 200, 75), (3000, 100, 915)];
    for way in [Way::Subscription, Way::Push, Way::Poll] {
        for (stored, time, delay) in cases {
            let mut site = Site::new(way, &[EACH_POINT, DEADMAN]);
            site.run(stored + 1900, |site, second| {
                if second == stored {
                    site.store(&line("a", 1, time));
                }
                if second != time {
                    site.write(&line("a", 0, second));
                }
            });
            let case = format!("{way:?}, stored at {stored}s");
            assert_eq!(site.events(), ["a CRITICAL", ""], "{case}");
            assert!(site.events[0].1 <= stored + delay, "{case}: {}s", site.events[0].1);
            assert_eq!(site.is_polling(), way == Way::Poll, "{case}");
        }
    }
}

#[test]
fn a_recovered_point_does_not_resolve_an_alert_that_newer_points_have_raised() {
    let mut site = Site::new(Way::Subscription, &[THRESHOLD]);
    site.start_task("stream.lateness(0s)", THRESHOLD);
    site.run(400, |site, second| match second {
        100 => site.store(&line("a", 0, second)),
        _ => site.write(&line("a", (second > 100).into(), second)),
    });
    assert_eq!(site.events(), ["a CRITICAL", "a CRITICAL"]);
    let dropped: Vec<_> = site.member.replicas[1].task().dropped().counts().collect();
    assert!(dropped.contains(&(DropReason::Stale, 1)), "{dropped:?}");
}

#[test]
fn the_recovered_last_point_of_a_host_does_not_revive_it() {
    let mut site = Site::new(Way::Subscription, &[EACH_POINT, DEADMAN]);
    site.run(400, |site, second| match second {
        ..110 => site.write(&line("a", 0, second)),
        110 => site.store(&line("a", 1, second)),
        _ => {}
    });
    assert_eq!(site.events(), ["a CRITICAL", "a CRITICAL"]);
}

#[test]
fn a_task_gets_no_recovered_point_from_before_its_start_and_none_twice() {
    let mut site = Site::new(Way::Push, &[EACH_POINT]);
    let lose_one = |site: &mut Site, second| {
        site.write(&line("a", 0, second));
        match second {
            50 => site.store(&line("a", 1, 51)),
            140 => site.deliver(&line("a", 1, 51)),
            _ => {}
        }
    };
    site.run(60, lose_one);
    site.start_task("stream", EACH_POINT);
    site.run(139, lose_one);
    assert_eq!(site.events(), ["a CRITICAL", ""]);
    site.run(400, lose_one);
    assert_eq!(site.events()[0], "a CRITICAL");
}

#[test]
fn a_host_that_does_not_push_is_polled_until_it_does() {
    let mut site = Site::new(Way::Push, &[THRESHOLD, DEADMAN]);
    // The tasks know the host, as they would from their history.
    site.deliver(&line("a", 0, -5));
    site.run(1000, |site, second| site.store(&line("a", (second >= 500).into(), second)));
    assert_eq!(site.events(), ["a CRITICAL", ""]);
    assert!(site.events[0].1 <= 510 && site.is_polling());

    site.run(1200, |site, second| site.write(&line("a", 0, second)));
    assert_eq!(site.events(), ["a CRITICAL, a OK", ""]);
    assert!(!site.is_polling());
}

#[test]
fn a_job_that_does_not_push_keeps_polling_on_between_its_runs() {
    let mut site = Site::new(Way::Push, &[EACH_POINT, "|deadman(0.0, 20m).stateChangesOnly()"]);
    site.run(3620, |site, second| {
        if second % 600 == 0 {
            site.store(&line("job", 1, second));
        }
    });
    assert_eq!(site.events(), [["job CRITICAL"; 7].join(", "), String::new()]);
}

#[test]
fn points_whose_stored_copies_have_other_timestamps_count_once() {
    let untimed = |_| "m,host=a v=1i".to_owned();
    let rounded = |second| line("a", 1, second - 1);
    let cases: [&dyn Fn(i64) -> String; 2] = [&untimed, &rounded];
    for (case, pushed) in cases.into_iter().enumerate() {
        let mut site = Site::new(Way::Push, &[EACH_POINT]);
        site.run(1000, |site, second| {
            site.store(&line("a", 1, second - 3));
            site.deliver(&pushed(second));
        });
        assert_eq!((site.events[0].0.len(), site.is_polling()), (200, false), "case {case}");
    }
}

#[test]
fn a_loss_is_found_whichever_fields_its_series_has() {
    // The fields of the healthy points in turn. The lost point has only `v`.
    for fields in [["v=0i", "other=0i"], ["other=0i", "other=0i,v=0i"], ["other=0i", "other=0i"]] {
        let mut site = Site::new(Way::Subscription, &[EACH_POINT]);
        site.run(200, |site, second| match second {
            100 => site.store(&line("a", 1, second)),
            _ => {
                let fields = fields[(second / 5 % 2) as usize];
                site.write(&format!("m,host=a {fields} {}", START + second));
            }
        });
        assert_eq!(site.events(), ["a CRITICAL"], "{fields:?}");
    }
}

#[test]
fn a_check_rereads_only_what_differs() {
    let fleet = |site: &mut Site, second| {
        site.write(&(0..20).map(|host| line(&format!("h{host}"), 0, second)).collect::<String>());
    };
    let mut site = Site::new(Way::Subscription, &[EACH_POINT]);
    site.run(70, fleet);
    site.take_cost();
    site.run(610, fleet);
    assert_eq!(site.take_cost(), (9, 0), "one sum each minute");
    site.store(&line("h7", 1, 601));
    site.run(890, fleet);
    assert_eq!(site.take_cost(), (4 + 2, 21 + 131), "the counts of all series, and one series");
    assert_eq!(site.events(), ["h7 CRITICAL"]);
}

#[test]
fn the_past_of_a_series_that_no_task_has_read_is_not_missing() {
    let mut site = Site::new(Way::Subscription, &[EACH_POINT]);
    site.run(70, |_, _| {});
    site.store(&(line("unread", 1, 62) + &line("steady", 1, 62)));
    site.member.sources.handle_more_series(site.now().wall, &dbrp("d"), None);
    site.run(250, |site, second| site.write(&line("unread", 0, second)));
    assert_eq!(site.events(), ["steady CRITICAL"]);
}

#[test]
fn a_dense_series_is_reread_only_around_its_loss() {
    let mut site = Site::new(Way::Subscription, &[EACH_POINT]);
    site.run(890, |site, second| {
        let points = site.parse(&line("log", 0, second - 5)).points;
        let later = |n: i64| {
            let time = points[0].time.plus(Duration(n * 25_000_000));
            Arc::new(Point { time, ..Point::clone(&points[0]) })
        };
        let mut write = Selection::default();
        write.points.extend((1..200).map(later));
        site.influxdb.write(write.points.clone());
        site.member.push(site.now(), WriteKind::Subscription, &write);
        if second == 800 {
            site.store(&line("log", 1, second));
        }
    });
    assert_eq!(site.events(), ["log CRITICAL"]);
    let (_, rows) = site.take_cost();
    assert!(rows < 10_000, "{rows} of 33,000 points");
}

#[test]
fn a_polled_host_whose_clock_steps_stays_up_and_raises_its_alert() {
    for step in [-483, -183, -38, 18, 183, 483] {
        let mut site = Site::new(Way::Poll, &[THRESHOLD, DEADMAN]);
        site.store(&(-600..0).step_by(5).map(|second| line("a", 0, second)).collect::<String>());
        site.run(1500, |site, second| {
            let time = if second < 300 { second } else { second + step };
            site.store(&line("a", (second >= 400).into(), time));
        });
        assert_eq!(site.events(), ["a CRITICAL", ""], "{step}s");
        assert!(site.events[0].1 <= 420, "{step}s: at {}s", site.events[0].1);
    }
}

#[test]
fn a_polled_series_that_comes_back_is_read_from_its_last_point() {
    // The time of a point that was stored before polling began, and when the series comes back.
    for (last, back) in [(None, 100), (Some(-7000), 100), (Some(-100), 9000)] {
        let mut site = Site::new(Way::Poll, &[EACH_POINT]);
        site.store(&last.map_or_default(|last| line("ship", 1, last)));
        site.run(back + 1000, |site, second| {
            if second == back {
                site.store(&(line("ship", 1, back - 5400) + &line("ship", 0, back)));
            }
        });
        assert_eq!(site.events(), ["ship CRITICAL"], "{last:?}");
    }
}
