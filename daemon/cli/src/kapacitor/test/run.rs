//! Runs a script on the data of a test, and records its output.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use alert::{Event, HandlerSpec};
use engine::{
    Answer, Destination, Effect, LogLevel, NodeRequest, Query, Resource, Sideloads, TaskStats,
    Token, World, Write,
};
use model::line_protocol::{Interner, Precision, parse};
use model::{Duration, Point, Str, Time};
use notify::Silence;
use replay::{Host, Notification, Player, Receiver, Receivers};

use super::answers::Answers;
use super::script::Script;

/// Maximum number of points that a script may feed back to itself.
const MAX_LOOPED: usize = 100_000;

/// The output of a script.
#[derive(Default)]
pub(super) struct Observations {
    pub(super) alerts: Vec<SentAlert>,
    /// Points from `influxDBOut` and `kapacitorLoopback`.
    pub(super) written: Vec<Arc<Point>>,
    pub(super) log: Vec<LogLine>,
    /// One point of each input measurement that the script does not read.
    pub(super) unread: Vec<Arc<Point>>,
    /// True if any query returned data.
    pub(super) has_answered: bool,
    /// True if any event has reached a topic, whether or not a handler sent it.
    pub(super) has_raised: bool,
}

/// An alert and the receivers that it was sent to.
pub(super) struct SentAlert {
    pub(super) at: Duration,
    pub(super) event: Arc<Event>,
    pub(super) to: Vec<Receiver>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct LogLine {
    pub(super) at: Duration,
    /// Empty if the line is not from a node.
    pub(super) node: Str,
    pub(super) level: LogLevel,
    pub(super) text: String,
}

/// A running script and its simulated environment.
pub(super) struct Simulation {
    player: Player,
    host: TestHost,
    /// The number of points that the script has fed back to itself.
    looped: usize,
}

impl Simulation {
    /// Starts a script. Without `answers`, its queries wait for [`Self::answer`].
    pub(super) fn start(
        script: &Script,
        handlers: &[HandlerSpec],
        sideloads: Arc<dyn Sideloads>,
        start: Time,
        answers: Option<Answers>,
    ) -> Result<Self, String> {
        let (player, receivers) = script.start(handlers, sideloads, start)?;
        let host = TestHost {
            start,
            receivers,
            answers,
            open: VecDeque::new(),
            looped: VecDeque::new(),
            observed: Observations::default(),
            scaled: BTreeMap::new(),
            is_over: false,
        };
        Ok(Self { player, host, looped: 0 })
    }

    pub(super) fn add_silence(&mut self, silence: Silence) {
        self.host.receivers.add_silence(silence);
    }

    /// Advances the time to `to`, or until a query needs a result.
    pub(super) fn pass(&mut self, to: Time) -> Result<(), String> {
        while self.host.open.is_empty() {
            let due = self.player.task().poll_timeout().filter(|due| *due <= to);
            self.player.advance(due.unwrap_or(to), &mut self.host);
            self.loop_back()?;
            if due.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Advances to the time at which a point arrives, then feeds it to the script.
    pub(super) fn point(&mut self, arrival: Time, point: &Arc<Point>) -> Result<(), String> {
        self.pass(arrival)?;
        if !self.player.wants(point) {
            self.host.note_unread(point);
            return Ok(());
        }
        self.player.point_at(arrival, point, &mut self.host);
        self.loop_back()
    }

    /// See [`engine::Task::preview`].
    pub(super) fn preview(&mut self, points: &[Arc<Point>]) {
        self.player.preview(points);
    }

    /// Advances to a time, and acknowledges an alert.
    pub(super) fn acknowledge(&mut self, at: Time, id: &str) -> Result<(), String> {
        self.pass(at)?;
        let due = self.host.receivers.advance(at);
        self.host.record_deliveries(due);
        let at_offset = at.since(self.host.start);
        let is_on = self.host.receivers.acknowledge(at, &id.into());
        is_on.then_some(()).ok_or_else(|| {
            format!("cannot acknowledge {id} at {at_offset}: no such alert is on then")
        })
    }

    fn loop_back(&mut self) -> Result<(), String> {
        while let Some(point) = self.host.looped.pop_front() {
            self.looped += 1;
            if self.looped > MAX_LOOPED {
                return Err(format!(
                    "the script fed more than {MAX_LOOPED} points back to itself with kapacitorLoopback"
                ));
            }
            self.player.points(&[point], &mut self.host);
        }
        Ok(())
    }

    /// Takes the next query that needs a result.
    pub(super) fn take_query(&mut self) -> Option<(Token, Query)> {
        self.host.open.pop_front()
    }

    pub(super) fn answer(&mut self, token: Token, answer: Answer) -> Result<(), String> {
        self.player.answer(token, answer, &mut self.host);
        self.loop_back()
    }

    /// The current JSON of an `httpOut` node. `None` if there is no such node.
    pub(super) fn served(&self, name: &str) -> Option<String> {
        self.player.task().http_out(name)
    }

    /// Takes the output since the last call.
    pub(super) fn take_observations(&mut self) -> Observations {
        std::mem::take(&mut self.host.observed)
    }

    /// Lets the points go on that still wait for others, because none will come.
    pub(super) fn release_held(&mut self) {
        self.player.release_held(&mut self.host);
    }

    /// Ends the run. Returns the remaining output and the statistics of the nodes.
    pub(super) fn end(mut self) -> (Observations, TaskStats) {
        self.release_held();
        let now = self.player.now();
        let summaries = self.host.receivers.advance(now);
        self.host.record_deliveries(summaries);
        let stats = self.player.task().stats(now);
        // Flush `influxDBOut`: the author of the script thinks of buffered points as written.
        self.host.is_over = true;
        self.player.finish(&mut self.host);
        for mistake in self.host.receivers.take_mistakes() {
            self.host.log(now.since(self.host.start), "", LogLevel::Error, mistake);
        }
        (self.host.observed, stats)
    }
}

/// Stands in for the member, InfluxDB and all other services.
struct TestHost {
    start: Time,
    receivers: Receivers,
    answers: Option<Answers>,
    /// Queries that need a result.
    open: VecDeque<(Token, Query)>,
    looped: VecDeque<Arc<Point>>,
    observed: Observations,
    /// The replica counts that the script has set.
    scaled: BTreeMap<Resource, i64>,
    /// True while the task shuts down. Only writes to InfluxDB are recorded then.
    is_over: bool,
}

impl World for TestHost {
    fn topic_state(&self, topic: &str, id: &str) -> Option<alert::EventState> {
        self.receivers.state(topic, id)
    }
}

impl Host for TestHost {
    fn handle_effect(&mut self, now: Time, effect: Effect) -> Option<Answer> {
        let at = now.since(self.start);
        match effect {
            Effect::Write(write) => self.write(now, &write),
            Effect::Request { token, request } => return self.request(at, token, request),
            _ if self.is_over => {}
            Effect::Raise { topic, body } => {
                self.observed.has_raised = true;
                let told = self.receivers.raise(now, Event::new(topic, body));
                self.record_deliveries(told);
            }
            Effect::Restore { topic, id, state } => self.receivers.restore(&topic, id, state),
            Effect::Loopback { points, .. } => {
                self.observed.written.extend(points.iter().cloned());
                self.looped.extend(points);
            }
            Effect::Log { node, level, prefix, entry } => {
                self.log(at, &node, level, format!("{node}: {prefix}{entry}"));
            }
            // Scripts with UDFs are rejected, and the other effects matter only to a member.
            Effect::Agent { .. }
            | Effect::Correct(_)
            | Effect::Inhibited { .. }
            | Effect::CreateDatabase(_) => {}
        }
        None
    }
}

impl TestHost {
    fn note_unread(&mut self, point: &Arc<Point>) {
        let is_same = |known: &Arc<Point>| {
            known.name == point.name
                && known.database == point.database
                && known.retention_policy == point.retention_policy
        };
        if !self.observed.unread.iter().any(is_same) {
            self.observed.unread.push(Arc::clone(point));
        }
    }

    /// Parses a write as InfluxDB would.
    fn write(&mut self, now: Time, write: &Write) {
        let Destination { precision, database, retention_policy, .. } = &*write.to;
        let precision = Precision::from_param(precision);
        let lines = write.lines.as_bytes();
        let interner = &mut Interner::default();
        match parse(lines, now, precision, interner, database, retention_policy) {
            Ok(points) => self.observed.written.extend(points),
            Err(errors) => {
                let text = format!("{}: {errors}", write.node);
                self.log(now.since(self.start), &write.node, LogLevel::Error, text);
            }
        }
    }

    fn request(&mut self, at: Duration, token: Token, request: NodeRequest) -> Option<Answer> {
        match request {
            NodeRequest::HttpPost(post) => {
                self.log(at, "", LogLevel::Info, format!("POST {}", post.url));
                Some(Answer::Http { status: 200, body: String::new() })
            }
            NodeRequest::Query(query) => {
                let Some(answers) = &self.answers else {
                    self.open.push_back((token, *query));
                    return None;
                };
                let series = answers.to(&query.statement);
                self.observed.has_answered |= !series.is_empty();
                if series.is_empty() {
                    let text = format!("no result for {}", query.statement);
                    self.log(at, "", LogLevel::Info, text);
                }
                Some(Answer::Series(series))
            }
            NodeRequest::Scale(scale) => {
                let Resource { namespace, kind, name } = &scale.resource;
                if let Some(replicas) = scale.replicas {
                    let text = format!("{kind} {namespace}/{name}: {replicas} replicas");
                    self.log(at, "", LogLevel::Info, text);
                }
                let now = self.scaled.entry(scale.resource).or_insert(1);
                *now = scale.replicas.unwrap_or(*now);
                Some(Answer::Replicas(Some(*now)))
            }
        }
    }

    fn log(&mut self, at: Duration, node: &str, level: LogLevel, text: String) {
        self.observed.log.push(LogLine { at, node: node.into(), level, text });
    }

    /// Records deliveries. An alert that goes to a topic and to handlers in the script counts as one alert.
    fn record_deliveries(&mut self, told: Vec<Notification>) {
        for Notification { at, event, receiver } in told {
            let at = at.since(self.start);
            let latest = self.observed.alerts.iter_mut().rev().take_while(|alert| alert.at == at);
            let mut same = latest.filter(|alert| Arc::ptr_eq(&alert.event.body, &event.body));
            match same.next() {
                Some(known) => known.to.push(receiver),
                None => self.observed.alerts.push(SentAlert { at, event, to: vec![receiver] }),
            }
        }
    }
}
