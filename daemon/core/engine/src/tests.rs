//! Runs scripts over line protocol and compares the output as text.
//!
//! The text lists what each `httpPost` sent (`o <row>`, named after the last part of its URL),
//! followed by other effects and the errors of nodes.

mod advice;
mod alerts;
mod cadence;
mod chains;
mod clock;
mod columns;
mod data_flow;
mod edited_filters;
mod edited_totals;
mod edits;
mod expiry;
mod explain;
mod fast_clocks;
mod first_windows;
mod fleet;
mod flow;
mod forget;
mod frontier;
mod gained_tags;
mod index;
mod influxdb_out;
mod inhibition;
mod inputs;
mod k8s_autoscale;
mod last_values;
mod levels;
mod library;
mod life_cycle;
mod memory;
mod mistakes;
mod nodes;
mod numbers;
mod order;
mod outline;
mod overrides;
mod pace;
mod past_points;
mod pending;
mod query;
mod recorded;
mod rolling;
mod shared_ids;
mod shedding;
mod silence;
mod silent_inputs;
mod snapshots;
mod split;
mod trends;
mod udf;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use model::{Dbrp, Fields, Hashes, Point, Str, Tags, Time, Value};
use tick::{TaskType, Var};

use crate::{
    Answer, DeadmanTexts, Definition, Destination, Effect, Functions, Index, NodeRequest, Plan,
    Resource, Settings, SnapshotOrigin, SnapshotTimes, Task, TaskKey, ToAgent, Token, World,
};

/// A world without topic states or outages.
struct Nowhere;

impl World for Nowhere {}

/// The events that a task has raised.
#[derive(Default)]
struct Topics {
    raised: Vec<(Str, Arc<alert::Body>)>,
    refreshes: Vec<Arc<alert::Body>>,
    corrections: Vec<Arc<alert::Body>>,
    /// The first so many are visible to the task, as after a restart.
    stored: usize,
    /// The time of the last write to the database.
    last_write: Option<Time>,
}

impl World for Topics {
    fn topic_state(
        &self,
        topic: &str,
        id: &str,
        _: Option<&alert::DefaultId>,
    ) -> Option<alert::EventState> {
        let mut stored = self.raised[..self.stored].iter();
        stored
            .rfind(|(raised_in, body)| **raised_in == *topic && *body.id == *id)
            .map(|(_, body)| body.state())
    }

    fn has_write_since(&self, _: &[Dbrp], since: Time) -> bool {
        self.last_write >= Some(since)
    }
}

/// Without lateness, so that nodes get points just as a test writes them.
fn settings() -> Settings {
    Settings {
        lateness: model::Duration(0),
        influxdbs: ["".into(), "far".into()].into(),
        deadman: Arc::new(DeadmanTexts {
            id: "{{ .Group }}:NODE_NAME".into(),
            message: "{{ .ID }} {{ .Level }} after INTERVAL".into(),
        }),
        ..Settings::new("t".into(), vec![Dbrp::new("d", "r")])
    }
}

/// With the default lateness.
fn ordered_settings() -> Settings {
    Settings { lateness: crate::DEFAULT_LATENESS, ..settings() }
}

pub(crate) fn plan(script: &str, vars: &BTreeMap<String, Var>) -> Result<Plan, String> {
    plan_of(TaskType::Stream, script, vars)
}

pub(crate) fn plan_of(
    task_type: TaskType,
    script: &str,
    vars: &BTreeMap<String, Var>,
) -> Result<Plan, String> {
    let functions = &Functions::new();
    let definition = Definition { task_type, vars, template: false, functions, deadman: None };
    Plan::build(script, definition).map_err(|e| e.to_string())
}

/// Parses one line of line protocol, as far as the tests need it.
fn point(line: &str) -> Arc<Point> {
    let cut = |text: &str, at: char| -> Vec<String> {
        let mut parts = vec![String::new()];
        let mut quoted = false;
        let mut escaped = false;
        for c in text.chars() {
            if escaped {
                let last = parts.last_mut().unwrap();
                let special = c == at || matches!(c, ',' | '=' | ' ' | '"' | '\\');
                if at == ' ' || quoted || !special {
                    last.push('\\');
                }
                last.push(c);
                escaped = false;
            } else if c == '\\' {
                escaped = true;
            } else if c == at && !quoted {
                parts.push(String::new());
            } else {
                quoted ^= c == '"';
                parts.last_mut().unwrap().push(c);
            }
        }
        parts
    };
    let parts = cut(line, ' ');
    let pairs = |text: &str| -> Vec<(String, String)> {
        let pair = |part: &String| {
            let mut sides = cut(part, '=').into_iter();
            (sides.next().unwrap(), sides.collect::<Vec<_>>().join("="))
        };
        cut(text, ',').iter().map(pair).collect()
    };
    let (name, tags) = parts[0].split_once(',').map_or((&*parts[0], None), |(n, t)| (n, Some(t)));
    let tags: Tags = tags.map_or_else(Tags::empty, |tags| {
        pairs(tags).into_iter().map(|(k, v)| (k.into(), v.into())).collect()
    });
    let fields: Fields =
        pairs(&parts[1]).into_iter().map(|(k, v)| (Str::from(k), value(&v))).collect();
    Arc::new(Point {
        database: "d".into(),
        retention_policy: "r".into(),
        name: name.into(),
        tags,
        fields,
        time: Time(parts[2].parse().unwrap()),
        hashes: Hashes::default(),
    })
}

fn value(text: &str) -> Value {
    if let Some(text) = text.strip_prefix('"') {
        let text = text.strip_suffix('"').unwrap();
        return Value::Str(text.replace("\\\"", "\"").replace("\\\\", "\\").into());
    }
    match text {
        "t" | "T" | "true" | "True" | "TRUE" => return Value::Bool(true),
        "f" | "F" | "false" | "False" | "FALSE" => return Value::Bool(false),
        _ => {}
    }
    match text.strip_suffix('i') {
        Some(int) => Value::Int(int.parse().unwrap()),
        None => Value::Float(text.parse().unwrap()),
    }
}

/// A started task with all of its output.
struct Bench {
    task: Task,
    index: Index,
    /// The wall clock when points are written.
    clock: Time,
    /// Body of each post, by the last part of its URL.
    posts: Vec<(String, String)>,
    /// Requests not answered yet.
    open: Vec<Token>,
    answers: bool,
    log: String,
    /// Messages sent to the agents of user-defined functions.
    sent: Vec<(Str, ToAgent)>,
    topics: Topics,
    plan: Plan,
    settings: Settings,
}

impl Bench {
    fn start(script: &str, settings: &Settings) -> Result<Self, String> {
        Self::from_plan(&plan(script, &BTreeMap::new())?, settings)
    }

    fn from_plan(plan: &Plan, settings: &Settings) -> Result<Self, String> {
        let mut index = Index::default();
        index.insert(TaskKey(1), &settings.dbrps, &plan.wanted());
        Ok(Self {
            task: Task::start(plan, settings)?,
            index,
            clock: Time(0),
            posts: Vec::new(),
            open: Vec::new(),
            answers: true,
            log: String::new(),
            sent: Vec::new(),
            topics: Topics::default(),
            plan: plan.clone(),
            settings: settings.clone(),
        })
    }

    /// Encodes the task's state.
    fn snapshot(&self) -> Vec<u8> {
        self.task.snapshot(SnapshotTimes::at(self.clock)).encode()
    }

    /// Replaces the task with one that continues from a snapshot.
    fn restore(&mut self, snapshot: &[u8], origin: SnapshotOrigin) {
        let task = Task::start(&self.plan, &self.settings).expect("it started before");
        self.task = task.restore(snapshot, origin, self.clock).expect("a snapshot of this task");
        self.topics.stored = self.topics.raised.len();
    }

    /// A planned restart that takes this long.
    fn restart(&mut self, downtime: model::Duration) {
        self.task.suspend(self.clock, &Nowhere);
        self.drain();
        assert!(self.task.is_finished());
        let snapshot = self.snapshot();
        self.clock = self.clock.plus(downtime);
        self.restore(&snapshot, SnapshotOrigin::Stop);
    }

    fn write(&mut self, lines: &[&str]) {
        for line in lines {
            self.point(point(line));
        }
    }

    fn point(&mut self, point: Arc<Point>) {
        self.topics.last_write = Some(self.clock);
        let matches = self.index.matches(&point.database, &point.retention_policy);
        let shares = matches.map_or_else(Vec::new, |matches| matches.share(vec![point]));
        for (_, points) in shares {
            self.task.handle_points(self.clock, &points, &self.topics);
            self.drain();
        }
    }

    /// Moves the clock forward, and fires each timer when it is due.
    fn pass_until(&mut self, time: Time) {
        while let Some(due) = self.task.poll_timeout().filter(|due| *due <= time) {
            self.clock = self.clock.max(due);
            self.task.handle_timeout(self.clock, &self.topics);
            self.drain();
        }
        self.clock = time;
    }

    /// One write of these lines, which arrives at this time.
    fn write_at(&mut self, time: Time, lines: &[String]) {
        self.pass_until(time);
        let mut points = lines.iter().map(|line| point(line)).collect();
        self.task.prepare_write(self.clock, &mut points);
        self.task.handle_points(self.clock, &points, &self.topics);
        self.drain();
    }

    fn drain(&mut self) {
        while let Some(effect) = self.task.poll_effect() {
            match effect {
                Effect::Request { token, request: NodeRequest::HttpPost(request) } => {
                    let name = request.url.rsplit('/').next().unwrap_or_default();
                    self.posts.push((name.to_owned(), request.body.trim_end().to_owned()));
                    if self.answers {
                        let answer = Answer::Http { status: 200, body: String::new() };
                        self.task.handle_answer(self.clock, token, answer, &Nowhere);
                    } else {
                        self.open.push(token);
                    }
                }
                Effect::Request { token, request: NodeRequest::Query(query) } => {
                    let _ = writeln!(self.log, "query {:?} {}", query.influxdb, query.statement);
                    self.open.push(token);
                }
                Effect::Request { token, request: NodeRequest::Scale(scale) } => {
                    let to = &scale.resource;
                    let replicas = scale.replicas;
                    let cluster = &scale.cluster;
                    let Resource { namespace, kind, name } = to;
                    let asked = replicas.map_or("read".to_owned(), |n| format!("set {n}"));
                    let _ = writeln!(self.log, "{asked} {cluster:?} {namespace}/{kind}/{name}");
                    self.open.push(token);
                }
                Effect::Log { node, level, prefix, entry } => {
                    let _ = writeln!(self.log, "{level:?} {node} {prefix}{entry}");
                }
                Effect::Raise { topic, body } => {
                    let _ = writeln!(self.log, "raise {topic} {} {}", body.id, body.level);
                    self.topics.raised.push((topic, body));
                }
                Effect::Loopback { database, retention_policy, points } => {
                    for p in points {
                        let fields = &p.fields;
                        let tags = &p.tags;
                        let time = p.time.0;
                        let name = &p.name;
                        let _ = writeln!(
                            self.log,
                            "loopback {database} {retention_policy} {name} {tags:?} {fields:?} {time}"
                        );
                    }
                }
                Effect::Agent { node, message } => self.sent.push((node, message)),
                Effect::Write(write) => {
                    let Destination {
                        influxdb,
                        database,
                        retention_policy,
                        consistency,
                        precision,
                    } = &*write.to;
                    let _ = writeln!(
                        self.log,
                        "write {influxdb:?} {database}.{retention_policy} {consistency:?} {precision} {}\n{}",
                        write.points, write.lines
                    );
                }
                Effect::CreateDatabase(to) => {
                    let _ = writeln!(self.log, "create {}.{}", to.database, to.retention_policy);
                }
                Effect::Correct(correction) => self.topics.corrections.push(correction.body),
                Effect::Refresh { body, .. } => self.topics.refreshes.push(body),
                Effect::Inhibited { .. } => {}
                Effect::Restore { topic, id, state } => {
                    let _ = writeln!(self.log, "restore {topic} {id} {}", state.level);
                }
            }
        }
    }

    /// Node names with their errors, where there are any.
    fn errors(&self) -> BTreeMap<String, u64> {
        let nodes = self.task.stats(Time(0)).nodes;
        nodes.iter().filter(|n| n.errors > 0).map(|n| (n.name.to_string(), n.errors)).collect()
    }

    /// All output as text.
    fn text(&self) -> String {
        let mut text = String::new();
        for (name, body) in &self.posts {
            let body = body.strip_prefix("{\"series\":[").and_then(|b| b.strip_suffix("]}"));
            let body = body.unwrap_or("?");
            let _ = writeln!(text, "{name} {body}");
        }
        text.push_str(&self.log);
        text
    }
}

/// Runs a script over lines and returns its output.
fn run(script: &str, lines: &[&str]) -> String {
    match Bench::start(script, &settings()) {
        Ok(mut bench) => {
            bench.write(lines);
            bench.text()
        }
        Err(error) => format!("error: {error}\n"),
    }
}

#[test]
fn every_node_is_documented() {
    let page = include_str!("../../../../docs/tickscript.md");
    let names = crate::node::kinds().map(|kind| kind.signature.name);
    let missing: Vec<_> = names.filter(|name| !page.contains(&format!("`{name}"))).collect();
    assert!(missing.is_empty(), "docs/tickscript.md does not name {missing:?}");
}
