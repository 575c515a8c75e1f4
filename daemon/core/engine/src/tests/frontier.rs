//! Sources that fall silent, against the rules that depend on time.
//!
//! The right alerts of each cell follow from the samples, without the engine.

mod joins;
mod logs;
mod queries;
mod reference;
mod returns;
mod sensors;
mod sources;

use std::collections::BTreeMap;
use std::ops::Range;

use alert::Level;
use model::{BatchPoint, Duration, Tags, Time, Value};
use tick::TaskType;

use self::reference::{Change, RULES, Rule};
use self::sources::{ERROR, Sample, Source};
use super::{Bench, ordered_settings, plan_of};
use crate::{Answer, ClockStep, Hold, Outage, Series, Settings, SnapshotOrigin};

/// Times are in seconds since this one, which is a multiple of every period.
const START: Time = Time(1_800_000_000_000_000_000);

fn at(second: i64) -> Time {
    START.plus(Duration::from_secs(second))
}

fn second(time: Time) -> i64 {
    time.since(START).0 / 1_000_000_000
}

/// A task, and an InfluxDB that has the samples that have arrived.
struct Site {
    bench: Bench,
    stored: Vec<Sample>,
    /// The level of each event of host `a`, and when it was sent.
    sent: Vec<(Level, i64)>,
    outage: Range<i64>,
    /// The queries with this text fail.
    refused: Option<&'static str>,
    /// If true, the task continues from a snapshot whenever it has asked for a host's last points.
    moves_while_asking: bool,
}

impl Site {
    fn start(script: &str, settings: &Settings) -> Self {
        let kind = if script.contains("batch") { TaskType::Batch } else { TaskType::Stream };
        let plan = plan_of(kind, script, &BTreeMap::new()).expect(script);
        let mut bench = Bench::from_plan(&plan, settings).expect(script);
        bench.clock = START;
        let (stored, sent) = (Vec::new(), Vec::new());
        Self { bench, stored, sent, outage: 0..0, refused: None, moves_while_asking: false }
    }

    fn pass_until(&mut self, end: i64) {
        for (second, has_ended) in [(self.outage.start, false), (self.outage.end, true)] {
            if !self.outage.is_empty() && self.bench.clock < at(second) && second <= end {
                self.fire_timers(second);
                let begun = Outage::begin(at(self.outage.start), "refused".into());
                let outage = Outage { end: has_ended.then(|| at(second)), ..begun };
                self.bench.task.handle_outage(at(second), Some(&outage), has_ended);
            }
        }
        self.fire_timers(end);
    }

    fn fire_timers(&mut self, end: i64) {
        while let Some(due) = self.bench.task.poll_timeout().filter(|due| *due <= at(end)) {
            self.bench.clock = self.bench.clock.max(due);
            self.bench.task.handle_timeout(self.bench.clock, &self.bench.topics);
            self.collect();
        }
        self.bench.clock = at(end);
    }

    fn write(&mut self, samples: &[Sample]) {
        self.pass_until(samples[0].arrival);
        self.stored.extend_from_slice(samples);
        if self.bench.plan.task_type() == TaskType::Stream {
            let lines: Vec<_> = samples.iter().map(Sample::line).collect();
            self.bench.write_at(self.bench.clock, &lines);
        }
        self.collect();
    }

    fn collect(&mut self) {
        self.bench.drain();
        while !self.bench.open.is_empty() {
            let is_asking = self.bench.log.lines().last().is_some_and(|q| q.contains("SELECT *"));
            if self.moves_while_asking && is_asking {
                self.bench.open.clear();
                self.bench.restore(&self.bench.snapshot(), SnapshotOrigin::Peer);
                self.bench.task.handle_timeout(self.bench.clock, &self.bench.topics);
                self.bench.drain();
            }
            let tokens = std::mem::take(&mut self.bench.open).into_iter().rev();
            let statements = self.bench.log.lines().rev().filter(|line| line.starts_with("query"));
            let answers = statements.map(|statement| match self.refused {
                Some(text) if statement.contains(text) => Answer::Failed("timeout".into()),
                _ => Answer::Series(self.answer(statement)),
            });
            for (token, answer) in tokens.zip(answers).collect::<Vec<_>>() {
                self.bench.task.handle_answer(self.bench.clock, token, answer, &self.bench.topics);
            }
            self.bench.drain();
        }
        let now = second(self.bench.clock);
        let of_a = self.bench.topics.raised.iter().filter(|(_, body)| !body.id.contains("host=b"));
        let levels: Vec<_> =
            of_a.skip(self.sent.len()).map(|(_, body)| (body.level, now)).collect();
        self.sent.extend(levels);
    }

    /// Knows the samples of each host, their count and mean, and the last points of each series.
    fn answer(&self, statement: &str) -> Vec<Series> {
        let times: Vec<Time> = statement.split('\'').filter_map(|text| text.parse().ok()).collect();
        let is_count = statement.contains("count(");
        let name = if statement.contains("d.r.all") { "all" } else { "m" };
        let is_filtered = statement.contains("v > 5");
        let limit = statement
            .split_once("LIMIT ")
            .and_then(|(_, rest)| rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok());
        let limit = limit.unwrap_or(usize::MAX);
        let is_mean = statement.contains("mean(v) AS n");
        let mut rows = BTreeMap::<_, Vec<&Sample>>::new();
        for sample in self.stored.iter().filter(|sample| sample.is_bad() || !is_filtered) {
            if (times[0]..times[1]).contains(&at(sample.time)) {
                let result = if statement.contains("SELECT *") { sample.result } else { "" };
                let host = if statement.contains("GROUP BY") { sample.host } else { "" };
                rows.entry((host, result)).or_default().push(sample);
            }
        }
        let series = |((host, result), found): ((&str, &str), Vec<&Sample>)| {
            let tags = [("host", host), ("result", result)].into_iter();
            let tags = tags.filter(|(_, value)| !value.is_empty());
            let tags: Tags = tags.map(|(key, value)| (key.into(), value.into())).collect();
            let (count, sum) = (found.len() as f64, found.iter().map(|s| s.value).sum::<i64>());
            let n = ("n".into(), Value::Float(if is_mean { sum as f64 / count } else { count }));
            let message =
                (result == ERROR).then(|| ("message".into(), Value::Str("failed".into())));
            let fields = || -> model::Fields { message.iter().chain([&n]).cloned().collect() };
            let row = |time| BatchPoint { fields: fields(), tags: tags.clone(), time };
            let raw = |sample: &&Sample| BatchPoint {
                fields: fields().with("v".into(), Value::Float(sample.value as f64)),
                ..row(at(sample.time))
            };
            let points = if is_count || is_mean {
                vec![row(times[0])]
            } else {
                found.iter().rev().take(limit).map(raw).collect()
            };
            Series { name: name.into(), tags: tags.clone(), points }
        };
        rows.into_iter().map(series).collect()
    }

    /// With `moves`, the task continues from a snapshot after each write, as on another member.
    fn play(mut self, samples: &[Sample], moves: bool) -> Self {
        let mut samples = samples.to_vec();
        samples.sort_by_key(|sample| sample.arrival);
        for write in samples.chunk_by(|a, b| a.arrival == b.arrival) {
            self.write(write);
            if moves {
                self.bench.restore(&self.bench.snapshot(), SnapshotOrigin::Peer);
            }
        }
        self.pass_until(second(self.bench.clock) + 3 * 3_600);
        self
    }
}

/// Returns what is wrong with the events, if anything.
fn check(source: &Source, rule: Rule, moves: bool) -> Option<String> {
    let site = Site::start(&rule.script(), &ordered_settings()).play(&source.samples, moves);
    let expected = rule.changes(source);
    let is_right = |(&(level, sent), change): (&(Level, i64), &Change)| {
        level == change.level && (change.time..=change.time + source.max_delay).contains(&sent)
    };
    let Site { sent, bench, .. } = site;
    let is_idle =
        bench.task.poll_timeout().is_none_or(|due| second(due) > second(bench.clock) + 600);
    let is_right = sent.len() == expected.len() && sent.iter().zip(&expected).all(is_right);
    (!is_right || !(is_idle || rule == Rule::Query))
        .then(|| format!("{}, {rule:?}: {sent:?} instead of {expected:?}", source.name))
}

#[test]
fn each_rule_fires_and_recovers_on_time_without_a_barrier_or_a_fill_or_an_offset() {
    let mut wrong = Vec::new();
    for source in sources::all() {
        for rule in RULES.into_iter().filter(|rule| rule.suits(&source)) {
            wrong.extend([false, true].into_iter().find_map(|moves| check(&source, rule, moves)));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

const DOOR: &str = r#"|alert().crit(lambda: "v" > 5).for(2m).topic('t')"#;

fn point(time: i64, arrival: i64, value: i64) -> Sample {
    Sample { host: "a", result: "", time, arrival, value }
}

#[test]
fn a_sensor_with_several_healthy_states_is_no_log() {
    let states = [(0, 1), (420, 2), (1_140, 1), (1_380, 2), (1_500, 3), (2_400, 9)];
    let samples = states.map(|(time, state)| point(time, time + 1, state));
    for (state, condition, expected) in [
        ("'s'", r#""v" == 9"#, 1),
        ("'s'", r#""v" > 5"#, 0),
        ("'state_'", r#""text" =~ /9|8/"#, 1),
        ("'GET /'", r#""text" =~ /9|8/"#, 0),
    ] {
        let script = format!(
            r#"stream|from().groupBy('host')|eval(lambda: {state} + string("v")).as('text').keep()
               |alert().crit(lambda: {condition}).for(5m).topic('t')"#
        );
        let Site { sent, .. } = Site::start(&script, &ordered_settings()).play(&samples, true);
        assert_eq!(sent.len(), expected, "{state} {condition}: {sent:?}");
    }
}

#[test]
fn a_pending_sensor_is_listed_with_the_time_at_which_it_fires() {
    let script = format!("stream|from().groupBy('host'){DOOR}");
    let mut site = Site::start(&script, &ordered_settings());
    site.write(&[point(1, 6, 9)]);
    for _ in 0..2 {
        let holds: Vec<_> = site.bench.task.held_alerts(at(6)).map(|held| held.hold).collect();
        assert_eq!(holds, [Hold::Pending(at(156))]);
        site.bench.restore(&site.bench.snapshot(), SnapshotOrigin::Peer);
    }
    site.pass_until(200);
    assert_eq!(site.sent, [(Level::Critical, 156)]);
}

#[test]
fn a_sensor_with_states_may_have_an_uneven_heartbeat() {
    let script =
        r#"stream|from().groupBy('host')|alert().crit(lambda: "v" == 9).for(5m).topic('t')"#;
    let samples = [(0, 1), (55, 1), (107, 1), (166, 1), (180, 9)]
        .map(|(minute, state)| point(60 * minute, 60 * minute + 1, state));
    let Site { sent, .. } = Site::start(script, &ordered_settings()).play(&samples, true);
    assert_eq!(sent, [(Level::Critical, 185 * 60 + 31)]);
}

#[test]
fn an_outage_is_not_taken_for_silence() {
    for barrier in ["", "|barrier().idle(10s)"] {
        let script = format!("stream|from().groupBy('host'){barrier}{DOOR}");
        let play = |samples: &[Sample]| {
            let site = Site { outage: 20..600, ..Site::start(&script, &ordered_settings()) };
            site.play(samples, true).sent
        };
        assert_eq!(play(&[point(1, 1, 9), point(30, 610, 0)]), [], "{barrier}");
        let [(Level::Critical, 630..=750)] = play(&[point(1, 1, 9)])[..] else {
            panic!("{barrier}: a door that stays open fires after the outage");
        };
    }
}

#[test]
fn a_step_of_the_clock_or_a_downtime_is_no_silence() {
    let script = format!("stream|from().groupBy('host'){DOOR}");
    let mut site = Site::start(&script, &ordered_settings());
    site.write(&[point(1, 1, 9)]);
    site.bench.task.handle_clock_step(ClockStep { by: Duration::from_secs(600), now: at(601) });
    assert_eq!(site.bench.task.poll_timeout(), Some(at(751)));

    site.bench.clock = at(601);
    site.bench.restart(Duration::from_secs(1_000));
    assert_eq!(site.bench.task.poll_timeout(), Some(at(1_631)));
}

#[test]
fn a_filter_that_hides_the_end_of_a_condition_does_not_complete_it() {
    let script = format!(r#"stream|from().where(lambda: "v" > 5).groupBy('host'){DOOR}"#);
    let play =
        |samples: &[Sample]| Site::start(&script, &ordered_settings()).play(samples, false).sent;
    assert_eq!(play(&[point(1, 1, 9), point(60, 60, 0)]), []);
    assert_eq!(play(&[point(1, 1, 9)]), [(Level::Critical, 151)]);
}

#[test]
fn nothing_changes_until_all_members_are_upgraded() {
    for (rule, source) in [(Rule::For, sources::door()), (Rule::Count, sources::log())] {
        let settings = ordered_settings();
        settings.rollout.set_complete(false);
        let last_bad = source.samples.iter().rposition(Sample::is_bad).expect("an incident");
        let samples = &source.samples[..=last_bad];
        let mut site = Site::start(&rule.script(), &settings).play(samples, false);
        let original = Settings { lateness: Duration(0), ..ordered_settings() };
        assert_eq!(site.sent, Site::start(&rule.script(), &original).play(samples, false).sent);

        let before = site.sent.len();
        assert!(settings.rollout.set_complete(true));
        site.pass_until(second(site.bench.clock));
        assert!(site.sent.len() > before, "{rule:?}");
    }
}

/// Three lines at uneven times in the first minute.
fn few_lines() -> Vec<Sample> {
    [2, 3, 20].map(|time| point(time, time, 1)).into()
}

#[test]
fn only_windows_with_points_are_written_and_late_points_correct_them() {
    let script = "stream|from()|window().period(1m).every(1m).align()|sum('v')|httpPost('x/o')";
    let mut samples = few_lines();
    samples.extend([point(50, 400, 4), point(1_000, 1_000, 5)]);
    let Site { bench, .. } = Site::start(script, &ordered_settings()).play(&samples, true);
    let sum =
        |(_, body): &(String, String)| body.rsplit(',').next().expect("a sum")[..1].to_owned();
    assert_eq!(bench.posts.iter().map(sum).collect::<Vec<_>>(), ["3", "7", "5"]);
    assert_eq!(bench.task.dropped().counts().map(|(_, count)| count).sum::<u64>(), 0);
}

#[test]
fn an_empty_window_raises_a_level_only_in_a_rule_without_groups() {
    for (grouping, properties, expected) in [
        ("", r#".crit(lambda: "count" < 1)"#, vec![(Level::Critical, 150)]),
        ("'host'", r#".crit(lambda: "count" < 1)"#, vec![]),
        ("", r#".crit(lambda: "count" < 1).for(2m)"#, vec![(Level::Critical, 270)]),
        ("", ".crit(lambda: TRUE)", vec![(Level::Critical, 90)]),
        (
            "'host'",
            r#".crit(lambda: "count" > 1).keepFor(2m)"#,
            vec![(Level::Critical, 90), (Level::Ok, 270)],
        ),
    ] {
        let script = format!(
            "stream|from().groupBy({grouping})|window().period(1m).every(1m).align()|count('v')
             |alert(){properties}.topic('t')"
        );
        let Site { sent, bench, .. } =
            Site::start(&script, &ordered_settings()).play(&few_lines(), true);
        assert_eq!(sent, expected, "{grouping} {properties}");
        assert_eq!(bench.task.poll_timeout(), None, "the group sleeps");
    }
}

#[test]
fn a_query_waits_for_the_rest_of_the_lateness_after_its_offset() {
    for (offset, due) in [("0s", 30), ("10s", 20), ("1m", 60), ("-1h", 30)] {
        let script = format!(
            "batch|query('SELECT v FROM d.r.m').period(1m).every(1m).align().offset({offset})|log()"
        );
        let mut site = Site::start(&script, &ordered_settings());
        site.bench.clock = at(1);
        site.pass_until(1);
        assert_eq!(site.bench.task.poll_timeout(), Some(at(due)), "{offset}");
    }
}
