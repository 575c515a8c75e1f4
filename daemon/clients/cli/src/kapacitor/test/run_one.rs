//! Runs one test and compares the result with its expectations.

use std::path::Path;
use std::sync::Arc;

use alert::{Event, HandlerSpec};
use model::line_protocol::Interner;
use model::{Dbrp, Duration, Point, Str, Time, nearest};
use notify::{InhibitionRule, Silence};
use replay::{LogLine, Simulation};

use super::compare::{self, TimelineRow};
use super::data_reached::{self, InputSummary};
use super::input_points;
use super::point_line::Line;
use super::query_answers::Answers;
use super::received::Schedule;
use super::script::Script;
use super::suite::{Alert, Named, Suite, Test};
use super::timing::When;
use crate::kapacitor::dbrp;

/// A Monday at midnight, so that the start is a multiple of weeks, days and hours.
const START: &str = "2024-01-01T00:00:00Z";

/// The definitions that decide where the alerts of all tests in a file go.
pub(super) struct Routing {
    pub(super) handlers: Vec<HandlerSpec>,
    pub(super) silences: Vec<Silence>,
    pub(super) inhibitions: Vec<InhibitionRule>,
}

impl Routing {
    /// Adds what holds alerts back: its own silences and rules, and the silences of the test.
    fn mute(&self, simulation: &mut Simulation, test: &Test, start: Time) -> Result<(), String> {
        for silence in &self.silences {
            simulation.add_silence(Silence { begin: silence.begin.max(start), ..silence.clone() });
        }
        for (number, planned) in (1..).zip(&test.silences) {
            simulation.add_silence(planned.to_silence(number, start)?);
        }
        for rule in &self.inhibitions {
            simulation.add_inhibition_rule(rule.clone());
        }
        Ok(())
    }
}

/// The result of a test that ran.
#[derive(Debug, Default)]
pub(super) struct Verdict {
    /// In order of time.
    pub(super) rows: Vec<TimelineRow>,
    /// Reasons why the test proves nothing, even if all rows match.
    pub(super) causes: Vec<String>,
    /// Possible explanations of a failure.
    pub(super) hints: Vec<String>,
    pub(super) log: Vec<LogLine>,
}

impl Verdict {
    pub(super) fn is_match(&self) -> bool {
        self.causes.is_empty() && self.rows.iter().all(|row| row.is_match)
    }
}

/// Fails if the test itself is invalid.
pub(super) fn check(
    suite: &Suite,
    test: &Test,
    script: &Script,
    routing: &Routing,
    folder: &Path,
) -> Result<Verdict, String> {
    if test.is_empty() {
        return Err(
            "the test has neither `points` nor `alerts`: add one of them, or `until`".to_owned()
        );
    }
    let start = suite.start.unwrap_or_else(|| START.parse().expect("a time"));
    let mut given = InputSummary::default();
    let mut points = Vec::new();
    let mut length = test.until.unwrap_or_default();
    for (place, sources) in &test.points.0 {
        let place = place_of(place.as_deref(), script)?;
        let (more, end) = input_points::read(sources, folder, start, &place)?;
        points.extend(more);
        length = length.max(end);
    }
    points.sort_by_key(|arrival| arrival.at);
    let input: Vec<_> = points.iter().map(|arrival| arrival.point.clone()).collect();
    given.points(&input);
    let mut answers = Answers::default();
    for (part, sources) in &test.answers.0 {
        let (lines, end) = input_points::read(sources, folder, start, &script.dbrps()[0])?;
        let lines: Vec<_> = lines.into_iter().map(|arrival| arrival.point).collect();
        given.answers(&lines);
        answers.add(part.clone(), lines);
        length = length.max(end);
    }
    let last = |when: When| when.times().last().unwrap_or_default();
    length = test.alerts.iter().map(|alert| alert.due.last()).fold(length, Duration::max);
    let written = test.written.iter().flat_map(|written| &written.0).flat_map(|(_, lines)| lines);
    length = written.map(|line| last(line.when)).fold(length, Duration::max);
    length = test.acknowledge.iter().map(|ack| ack.at).fold(length, Duration::max);
    let received = Schedule::new(&test.received, start)?;
    length = received.events.iter().map(|(at, _)| *at).fold(length, Duration::max);
    let checks = checks(test, script, start, &mut length)?;

    let sideloads = Arc::new(suite.sideload.with(&test.sideload));
    let (player, receivers) = script.start(&routing.handlers, sideloads, start)?;
    let answers = Box::new(move |statement: &str| answers.to(statement));
    let mut simulation = Simulation::new(player, receivers, Some(answers));
    simulation.preview(&input);
    let points = input_points::merge_parts(&points, &mut simulation);
    routing.mute(&mut simulation, test, start)?;
    let mut rows = Vec::new();
    let mut points = points.iter().peekable();
    for (at, step) in steps(test, &received, &checks) {
        // A received alert can inhibit those that points of the same time raise.
        let last = start.plus(at).minus(Duration(matches!(step, Step::Receive(_)).into()));
        while let Some(arrival) = points.next_if(|arrival| arrival.at <= last) {
            simulation.point(arrival.at, &arrival.point)?;
        }
        match step {
            Step::Receive(event) => simulation.receive(start.plus(at), event.clone())?,
            Step::Acknowledge(id) => simulation.acknowledge(start.plus(at), id)?,
            Step::Check(check) => {
                simulation.pass(start.plus(at))?;
                let served = simulation.served(&check.name).unwrap_or_default();
                rows.extend(compare::served(at, &check.name, &check.expected, &served));
            }
        }
    }
    points.try_for_each(|arrival| simulation.point(arrival.at, &arrival.point))?;
    simulation.pass(start.plus(length))?;
    let (observed, stats) = simulation.end();

    let with_full_id = |alert: &Alert| Alert {
        id: alert.id.as_deref().map(|id| received.full_id(id).to_owned()),
        ..alert.clone()
    };
    let expected: Vec<_> = test.alerts.iter().map(with_full_id).collect();
    rows.extend(compare::alerts(&expected, &observed.alerts));
    if let Some(written) = &test.written {
        rows.extend(compare_written(written, script, &observed.written, start)?);
    }
    rows.sort_by_key(|row| row.at);
    let is_silent = rows.is_empty();
    let causes = data_reached::causes(&given, script, &observed, &stats, is_silent);
    let hints =
        if causes.is_empty() { data_reached::hints(script, &observed, &stats) } else { Vec::new() };
    Ok(Verdict { rows, causes, hints, log: observed.log })
}

/// Parses the database and retention policy that a test names. Defaults to those of the script.
fn place_of(name: Option<&str>, script: &Script) -> Result<Dbrp, String> {
    let Some(name) = name else { return Ok(script.dbrps()[0].clone()) };
    dbrp::parse(name).map_err(|why| format!("{name:?} {why}"))
}

/// Something that a test does between its points.
enum Step<'a> {
    Receive(&'a Event),
    Acknowledge(&'a str),
    Check(&'a HttpOutCheck),
}

/// All steps, in order of time.
fn steps<'a>(
    test: &'a Test,
    received: &'a Schedule,
    checks: &'a [HttpOutCheck],
) -> Vec<(Duration, Step<'a>)> {
    let mut steps = Vec::new();
    steps.extend(received.events.iter().map(|(at, event)| (*at, Step::Receive(event))));
    steps.extend(checks.iter().map(|check| (check.at, Step::Check(check))));
    let acknowledgements = test.acknowledge.iter();
    steps
        .extend(acknowledgements.map(|ack| (ack.at, Step::Acknowledge(received.full_id(&ack.id)))));
    steps.sort_by_key(|(at, _)| *at);
    steps
}

/// The expected content of an `httpOut` at one time.
struct HttpOutCheck {
    at: Duration,
    name: Str,
    /// Empty if it should serve nothing.
    expected: Vec<Arc<Point>>,
}

/// The checks of `httpOut` nodes, in order of time. Lines without a time are checked at the end of
/// the test. Extends `length` to the last check.
fn checks(
    test: &Test,
    script: &Script,
    start: Time,
    length: &mut Duration,
) -> Result<Vec<HttpOutCheck>, String> {
    let served = script.served();
    let last = |line: &Line| line.when.times().last().unwrap_or_default();
    *length = test.served.values().flatten().map(last).fold(*length, Duration::max);
    let mut checks: Vec<HttpOutCheck> = Vec::new();
    for (name, lines) in &test.served {
        let Some(name) = served.iter().find(|served| ***served == **name) else {
            let near = nearest(name, served.iter().map(|name| &**name));
            let hint = near.map_or_default(|near| format!(": did you mean {near}?"));
            return Err(format!("the script has no httpOut('{name}'){hint}"));
        };
        if lines.is_empty() {
            checks.push(HttpOutCheck { at: *length, name: name.clone(), expected: Vec::new() });
        }
        for line in lines {
            let is_timed = line.when != When::default();
            let nowhere = Dbrp::default();
            for point in line.points(start, &mut Interner::default(), &nowhere)? {
                let at = if is_timed { point.time.since(start) } else { *length };
                match checks.iter_mut().find(|check| check.at == at && check.name == *name) {
                    Some(check) => check.expected.push(point),
                    None => {
                        checks.push(HttpOutCheck { at, name: name.clone(), expected: vec![point] });
                    }
                }
            }
        }
    }
    checks.sort_by_key(|check| check.at);
    Ok(checks)
}

fn compare_written(
    written: &Named<Line>,
    script: &Script,
    got: &[Arc<Point>],
    start: Time,
) -> Result<Vec<TimelineRow>, String> {
    let mut rows = Vec::new();
    for (place, lines) in &written.0 {
        let place = place.as_deref().map(|name| place_of(Some(name), script)).transpose()?;
        rows.extend(compare::points(lines, place.as_ref(), got, start)?);
    }
    Ok(rows)
}
