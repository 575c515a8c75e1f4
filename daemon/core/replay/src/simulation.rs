//! Runs a task with its handlers, and records its output. Nothing is sent or written.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use alert::Event;
use engine::{
    Answer, Destination, Effect, LogEntry, LogLevel, NodeError, NodeRequest, Query, Resource,
    Sending, Series, Task, TaskStats, Token, World, Write,
};
use model::line_protocol::{Interner, Precision, parse};
use model::{Duration, Fields, Group, Point, Str, Time};
use notify::{InhibitionRule, Silence};

use crate::{Executor, Notification, Player, Receiver, Receivers, Timeline};

/// Returns the result of a query's statement.
pub type Answers = Box<dyn FnMut(&str) -> Vec<Series> + Send>;

/// Maximum number of points that a script may feed back to itself.
const MAX_LOOPED: usize = 100_000;

/// The output of a script.
#[derive(Default)]
pub struct Observations {
    pub alerts: Vec<SentAlert>,
    /// Points from `influxDBOut` and `kapacitorLoopback`.
    pub written: Vec<Arc<Point>>,
    pub log: Vec<LogLine>,
    /// One point of each input measurement that the script does not read.
    pub unread: Vec<Arc<Point>>,
    /// True if any query returned data.
    pub has_answered: bool,
    /// The events that have reached a topic, whether or not a handler sent them.
    pub raised: Vec<(Time, Event)>,
}

/// An alert and the receivers that it was sent to.
pub struct SentAlert {
    pub at: Duration,
    pub event: Arc<Event>,
    pub to: Vec<Receiver>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct LogLine {
    pub at: Duration,
    /// Empty if the line is not from a node.
    pub node: Str,
    pub level: LogLevel,
    pub text: String,
    /// The error of a node that `text` reports, if any.
    pub error: Option<NodeError>,
}

/// A running script and its simulated environment.
pub struct Simulation {
    player: Player,
    executor: SimulatedExecutor,
    /// The number of points that the script has fed back to itself.
    looped: usize,
}

impl Simulation {
    /// Without `answers`, the queries of the task wait for [`Self::answer`].
    pub fn new(player: Player, receivers: Receivers, answers: Option<Answers>) -> Self {
        let executor = SimulatedExecutor {
            start: player.now(),
            receivers,
            answers,
            open: VecDeque::new(),
            looped: VecDeque::new(),
            observed: Observations::default(),
            scaled: BTreeMap::new(),
            is_over: false,
            is_in_history: false,
            timeline: RefCell::new(None),
        };
        Self { player, executor, looped: 0 }
    }

    /// Begins earlier if the task needs history. At the start, it then sends the levels that have
    /// resulted from that, as a new task does.
    pub(crate) fn with_history(mut self) -> Self {
        self.executor.is_in_history = self.player.rewind_for_history(&self.executor);
        self
    }

    pub(crate) fn now(&self) -> Time {
        self.player.now()
    }

    pub(crate) fn is_in_history(&self) -> bool {
        self.executor.is_in_history
    }

    pub fn add_silence(&mut self, silence: Silence) {
        self.executor.receivers.add_silence(silence);
    }

    pub fn add_inhibition_rule(&mut self, rule: InhibitionRule) {
        self.executor.receivers.add_inhibition_rule(rule);
    }

    /// Advances to a time, and raises an event that doesn't come from the script.
    ///
    /// # Errors
    /// As [`Self::pass`].
    pub fn receive(&mut self, at: Time, event: Event) -> Result<(), String> {
        self.pass(at)?;
        let told = self.executor.receivers.raise(at, event);
        self.executor.record_deliveries(told);
        Ok(())
    }

    /// Advances the time to `to`, or until a query needs a result.
    ///
    /// # Errors
    /// If the script feeds too many points back to itself with `kapacitorLoopback`.
    pub fn pass(&mut self, to: Time) -> Result<(), String> {
        let start = self.executor.start;
        if self.executor.is_in_history && start <= to {
            self.pass_timers(start)?;
            if self.executor.open.is_empty() {
                self.executor.is_in_history = false;
                self.player.at(start, &mut self.executor, |task, now, world| {
                    task.set_sending(Sending::All, now, world);
                });
            }
        }
        self.pass_timers(to)
    }

    fn pass_timers(&mut self, to: Time) -> Result<(), String> {
        while self.executor.open.is_empty() {
            let due = self.player.task().poll_timeout().filter(|due| *due <= to);
            self.player.advance(due.unwrap_or(to), &mut self.executor);
            self.loop_back()?;
            if due.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Advances to the time at which a point arrives, then feeds it to the script.
    ///
    /// # Errors
    /// As [`Self::pass`].
    pub fn point(&mut self, arrival: Time, point: &Arc<Point>) -> Result<(), String> {
        self.pass(arrival)?;
        if !self.player.wants(point) {
            self.executor.note_unread(point);
            return Ok(());
        }
        self.player.point_at(arrival, point, &mut self.executor);
        self.loop_back()
    }

    pub(crate) fn task(&self) -> &Task {
        self.player.task()
    }

    /// The timeline, if any, that gets the values which alert nodes judge.
    pub(crate) fn timeline(&self) -> &RefCell<Option<Timeline>> {
        &self.executor.timeline
    }

    pub(crate) fn reads(&self, point: &Point) -> bool {
        self.player.wants(point)
    }

    /// See [`engine::Task::merge_parts`].
    pub fn merge_parts(&mut self, write: &[Arc<Point>]) -> Option<Vec<Arc<Point>>> {
        self.player.merge_parts(write)
    }

    /// See [`engine::Task::preview`].
    pub fn preview(&mut self, points: &[Arc<Point>]) {
        self.player.preview(points);
    }

    /// Advances to a time, and acknowledges an alert.
    ///
    /// # Errors
    /// If no such alert is firing at that time, or as [`Self::pass`]. The time has advanced all the
    /// same.
    pub fn acknowledge(&mut self, at: Time, id: &str) -> Result<(), String> {
        self.pass(at)?;
        let due = self.executor.receivers.advance(at);
        self.executor.record_deliveries(due);
        let at_offset = at.since(self.executor.start);
        let is_firing = self.executor.receivers.acknowledge(at, &id.into());
        if !is_firing {
            return Err(format!(
                "cannot acknowledge {id} at {at_offset}: no such alert is firing at that time"
            ));
        }
        Ok(())
    }

    fn loop_back(&mut self) -> Result<(), String> {
        while let Some(point) = self.executor.looped.pop_front() {
            self.looped += 1;
            if self.looped > MAX_LOOPED {
                return Err(format!(
                    "the script fed more than {MAX_LOOPED} points back to itself with kapacitorLoopback"
                ));
            }
            self.player.points(&[point], &mut self.executor);
        }
        Ok(())
    }

    /// Takes the next query that needs a result.
    pub fn take_query(&mut self) -> Option<(Token, Query)> {
        self.executor.open.pop_front()
    }

    /// # Errors
    /// As [`Self::pass`].
    pub fn answer(&mut self, token: Token, answer: Answer) -> Result<(), String> {
        self.player.answer(token, answer, &mut self.executor);
        self.loop_back()
    }

    /// The current JSON of an `httpOut` node. `None` if there is no such node.
    pub fn served(&self, name: &str) -> Option<String> {
        self.player.task().http_out(name)
    }

    /// Takes the output since the last call.
    pub fn take_observations(&mut self) -> Observations {
        let at = self.player.now().since(self.executor.start);
        for mistake in self.executor.receivers.take_mistakes() {
            self.executor.log(at, "", LogLevel::Error, mistake);
        }
        std::mem::take(&mut self.executor.observed)
    }

    /// Ends the run. Returns the remaining output and the statistics of the nodes.
    pub fn end(mut self) -> (Observations, TaskStats) {
        let stats = self.stop();
        (self.take_observations(), stats)
    }

    pub(crate) fn stop(&mut self) -> TaskStats {
        self.player.release_held(&mut self.executor);
        let now = self.player.now();
        let summaries = self.executor.receivers.advance(now);
        self.executor.record_deliveries(summaries);
        let stats = self.player.task().stats(now);
        // Flush `influxDBOut`: the author of the script thinks of buffered points as written.
        self.executor.is_over = true;
        self.player.finish(&mut self.executor);
        stats
    }
}

/// Stands in for the member, InfluxDB and all other services.
struct SimulatedExecutor {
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
    /// True while the task gets the points from before `start`.
    is_in_history: bool,
    timeline: RefCell<Option<Timeline>>,
}

impl World for SimulatedExecutor {
    fn topic_state(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<alert::EventState> {
        self.receivers.state(topic, id, rule)
    }

    fn note_judged(&self, node: usize, group: &Group, time: Time, fields: &Fields) {
        if let Some(timeline) = &mut *self.timeline.borrow_mut()
            && !self.is_in_history
        {
            timeline.add_values(node, group, time, fields);
        }
    }
}

impl Executor for SimulatedExecutor {
    fn handle_effect(&mut self, now: Time, effect: Effect) -> Option<Answer> {
        let at = now.since(self.start);
        match effect {
            Effect::Write(write) => self.write(now, &write),
            Effect::Request { token, request } => return self.request(at, token, request),
            _ if self.is_over => {}
            Effect::Raise { topic, body } => {
                let event = Event::new(topic, body);
                self.observed.raised.push((now, event.clone()));
                let told = self.receivers.raise(now, event);
                self.record_deliveries(told);
            }
            Effect::Refresh { topic, body } => {
                let told = self.receivers.refresh(now, &topic, &body);
                self.record_deliveries(told);
            }
            Effect::Restore { topic, id, state } => self.receivers.restore(&topic, id, *state),
            Effect::Loopback { points, .. } => {
                self.observed.written.extend(points.iter().cloned());
                self.looped.extend(points);
            }
            Effect::Log { node, level, prefix, entry } => {
                let text = format!("{node}: {prefix}{entry}");
                let error = if let LogEntry::Error(error) = entry { Some(error) } else { None };
                self.observed.log.push(LogLine { at, node, level, text, error });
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

impl SimulatedExecutor {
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
                let Some(answers) = &mut self.answers else {
                    self.open.push_back((token, *query));
                    return None;
                };
                let series = answers(&query.statement);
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
                let count = self.scaled.entry(scale.resource).or_insert(1);
                *count = scale.replicas.unwrap_or(*count);
                Some(Answer::Replicas(Some(*count)))
            }
        }
    }

    fn log(&mut self, at: Duration, node: &str, level: LogLevel, text: String) {
        self.observed.log.push(LogLine { at, node: node.into(), level, text, error: None });
    }

    /// Records deliveries. An alert that goes to a topic and to handlers in the script counts as
    /// one alert.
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
