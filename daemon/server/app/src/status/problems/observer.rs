//! Collects the facts in which [`KINDS`] look for problems: a quick check every second, and an
//! audit of all definitions every minute or after a task has changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use alert::HandlerSpec;
use dataplane::cluster::member_handle::Gone;
use dataplane::runner::workers::RunningTask;
use member::{Input, Member};
use model::{Dbrp, MemberId, Str, Time};
use platform::config::check_protocols;
use platform::system::{clock, fault_injection};
use receiver::Action;
use rpc::RegisterKey;
use rules::deploy::older_members::OlderMembers;
use rules::inspect;
use rules::inspect::disagreements::Disagreement;
use rules::inspect::findings::{Finding, missing_section};
use sources::{PollError, PollTarget};
use tokio::time::Instant;

use super::Problems;
use super::alerts::{self, ProblemAlerts};
use super::clocks::Skew;
use super::cpu::{CpuWatch, Shortage};
use super::heartbeat::Heartbeat;
use super::kinds::KINDS;
use super::list::Halt;
use super::losses::{Loss, Losses};
use super::member_facts::{MemberFacts, connectivity, missing_tasks};
use super::partitions::Partitions;
use super::routing::find_contradictions;
use super::sideloads::{Difference, SideloadWatch};
use super::silent_databases::Traffic;
use crate::App;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const MAX_CHECK_INTERVAL: Duration = Duration::from_secs(10);
const AUDIT_INTERVAL: Duration = Duration::from_mins(1);

/// The observer waits this many times as long as its last check or audit took, which caps that work
/// at 2 % of the time.
const DELAY_FACTOR: u32 = 50;

/// A task that failed on fewer inputs is reported only if no input succeeds for [`AUDIT_INTERVAL`].
const CERTAIN_FAILURES: u64 = 3;

/// A gap is a problem for this long after its end.
const GAP_SHOWN: Duration = Duration::from_hours(1);

/// The result of one check.
pub(super) struct Observation<'a> {
    pub(super) app: &'a App,
    pub(super) now: Time,
    pub(super) member: MemberFacts,
    pub(super) failing_tasks: Vec<(Str, engine::Failure)>,
    /// The tasks that have been behind for long or often, by cause.
    pub(super) lagging_tasks: BTreeMap<replica::Cause, Vec<Str>>,
    /// The recent times whose points tasks could not read from InfluxDB.
    pub(super) gaps: Vec<(Str, replica::Gap)>,
    /// Tasks that lack history, and the time until which they cannot alert.
    pub(super) lacking_past_points: Vec<(Str, Time)>,
    /// The losses of the last hour.
    pub(super) losses: Vec<Loss>,
    /// Tasks that have recently dropped data because of its times.
    pub(super) mistimed: Vec<(Str, Vec<engine::DroppedSeries>)>,
    /// Pairs of members whose clocks differ.
    pub(super) skews: Vec<Skew>,
    /// Pairs of members with different time zones.
    pub(super) zones: Vec<[(Str, String); 2]>,
    pub(super) cpu: Option<Shortage>,
    pub(super) sideloads: Vec<Difference>,
    pub(super) audit: &'a Audit,
}

/// Facts that are expensive to collect.
#[derive(Default)]
pub(super) struct Audit {
    /// Findings in task definitions, by task.
    pub(super) tasks: Vec<(Str, Finding)>,
    /// Topic handlers that lack a section of the configuration, by subject.
    pub(super) handlers: Vec<(String, Finding)>,
    /// Handlers and silences that can match nothing, by subject.
    pub(super) contradictions: Vec<(String, notify::Contradiction)>,
    /// Tasks and the members that did not run them. Each check confirms these.
    pub(super) missing_tasks: Vec<(Str, Vec<(MemberId, Str)>)>,
    pub(super) disagreements: Vec<Disagreement>,
    /// Definitions that are in the load directory, and are shared, too.
    pub(super) two_sources: Vec<RegisterKey>,
    /// The members of an older release, and the tasks whose features they lack.
    pub(super) unsupported: Vec<(Str, Vec<String>)>,
    /// Contradictions between options, by the name of their InfluxDB.
    pub(super) options: Vec<(String, String)>,
    /// Databases whose points have stopped, and the time of the last ones.
    pub(super) silent: Vec<(Str, Time)>,
    /// The databases of the tasks that were enabled while this member was running.
    pub(super) newly_read: BTreeSet<Dbrp>,
}

/// Facts from the workers.
#[derive(Default)]
struct TaskFacts {
    /// True if any task has had data.
    has_data: bool,
    halted: Vec<(Str, Halt)>,
    failing: Vec<(Str, engine::Failure)>,
    query_failures: BTreeMap<String, String>,
    lagging: BTreeMap<replica::Cause, Vec<Str>>,
    gaps: Vec<(Str, replica::Gap)>,
    lacking_past_points: Vec<(Str, Time)>,
    /// The number of points that each task has dropped because it could not keep up.
    dropped: Vec<(Str, u64)>,
    mistimed: Vec<(Str, Vec<engine::DroppedSeries>)>,
}

/// What is wrong with one running task.
struct TaskSymptoms {
    failure: Option<engine::Failure>,
    query_failure: Option<String>,
    /// Why it has been behind for long or often.
    cause: Option<replica::Cause>,
    /// The number of points that its queue has dropped.
    dropped: u64,
    /// The series that it keeps dropping because of their times.
    mistimed: Vec<engine::DroppedSeries>,
    gap: Option<replica::Gap>,
    /// The time until which it lacks the history to alert.
    ready: Option<Time>,
}

/// Finds the tasks whose data may be pushed without being in InfluxDB, although none has arrived
/// since this member started. Only the states of tasks remember earlier pushes.
async fn tasks_awaiting_pushes(app: &App) -> BTreeSet<Str> {
    let look = |running: &RunningTask| {
        let task = running.task();
        let was_pushed = task.seen.is_fed_directly && !task.has_had_data();
        let may_be_pushed = was_pushed || !running.replica.has_state();
        (may_be_pushed, running.replica.compiled().clone())
    };
    let tasks = app.runner.look_at(&app.runner.running(), look).await;

    // Other tasks may read the same databases, and never have had a point.
    let pushed = tasks.iter().filter(|(_, (may_be_pushed, _))| *may_be_pushed);
    let mut awaited: BTreeSet<Dbrp> =
        pushed.flat_map(|(_, (_, compiled))| compiled.settings.dbrps.iter().cloned()).collect();
    for (database, policy, _) in app.ingest.received().into_keys() {
        awaited.remove(&Dbrp::new(database, policy));
    }

    let waiting = tasks.into_iter().filter(|(_, (may_be_pushed, compiled))| {
        *may_be_pushed || compiled.settings.dbrps.iter().any(|dbrp| awaited.contains(dbrp))
    });
    waiting.map(|(id, _)| id).collect()
}

/// Finds out why a running task with this input cannot raise alerts. Slow polls only delay them.
pub(super) fn find_halt(
    is_live: bool,
    input: &engine::TaskInput,
    poll_errors: &BTreeMap<PollTarget, PollError>,
) -> Option<Halt> {
    let mut errors = poll_errors.iter().filter(|(target, _)| target.affects(input));
    if errors.any(|(_, error)| *error != PollError::TooSlow) {
        return Some(Halt::PollsFail);
    }
    (!is_live).then_some(Halt::NotLive)
}

/// Keeps this member's problems up to date.
pub(super) struct Observer {
    app: Arc<App>,
    problems: Arc<Problems>,
    losses: Losses,
    traffic: Traffic,
    alerts: ProblemAlerts,
    partitions: Partitions,
    heartbeat: Heartbeat,
    cpu: CpuWatch,
    sideloads: SideloadWatch,
    audit: Arc<Audit>,
    /// The earliest time for the next audit, if a task has changed.
    earliest_audit: Instant,
    next_audit: Instant,
    /// The state of the tasks at the last audit.
    audited: (usize, Option<Time>),
    started: Time,
}

impl Observer {
    pub(super) fn new(app: Arc<App>, problems: Arc<Problems>) -> Self {
        // The first audit must not delay the start.
        let soon = Instant::now() + CHECK_INTERVAL;
        Self {
            app,
            problems,
            losses: Losses::default(),
            traffic: Traffic::default(),
            alerts: ProblemAlerts::default(),
            partitions: Partitions::default(),
            heartbeat: Heartbeat::default(),
            cpu: CpuWatch::default(),
            sideloads: SideloadWatch::default(),
            audit: Arc::default(),
            earliest_audit: soon,
            next_audit: soon,
            audited: (0, None),
            started: clock::now(),
        }
    }

    /// Runs until the member stops.
    pub(super) async fn run(mut self) {
        while self.audit_if_due().await.is_ok() {
            let began = Instant::now();
            let Ok(()) = self.check().await else { return };
            let delay = began.elapsed() * DELAY_FACTOR;
            tokio::time::sleep(delay.clamp(CHECK_INTERVAL, MAX_CHECK_INTERVAL)).await;
        }
    }

    pub(super) async fn check(&mut self) -> Result<(), Gone> {
        fault_injection::point("observe");
        let failing = self.problems.lock().failing_elsewhere();
        let audit = self.audit.clone();
        let reconnected = self.app.ingest.write_log.read().contact.reconnected();
        let reconnected = reconnected.map(|at| at.since(replica::Instant::START));
        let facts =
            move |member: &Member| MemberFacts::observe(member, &failing, &audit, reconnected);
        let mut member = self.app.member.look(facts).await?;

        let now = clock::now();
        let TaskFacts {
            has_data,
            halted,
            failing: failing_tasks,
            query_failures,
            lagging: lagging_tasks,
            gaps,
            lacking_past_points,
            dropped,
            mistimed,
        } = self.tasks(now).await;
        let losses = self.losses(member.overflowed, dropped, now);
        let cpu = self.cpu.check(&self.app.runner.workers).await;

        let up = member.members.iter().filter(|member| member.status.is_active());
        let up = up.map(|member| (member.id, member.addresses.api.clone())).collect();
        let all: Vec<_> = member.members.iter().map(|member| member.id).collect();
        {
            let mut list = self.problems.lock();
            list.set_members(self.app.member_id, up, &all);
            list.has_data = has_data;
            list.delivered = std::mem::take(&mut member.delivered);
            member.failing_handlers.retain(|name, failure| list.still_fails(name, failure.at, now));
        }

        self.follow_partitions().await?;
        let sideloads = self.sideloads.check(&self.app, &self.problems).await;

        let app = &*self.app;
        let audit = &*self.audit;
        let (skews, zones) = {
            let list = self.problems.lock();
            (list.skews(), list.zones())
        };
        let seen = Observation {
            app,
            now,
            member,
            failing_tasks,
            lagging_tasks,
            gaps,
            lacking_past_points,
            losses,
            mistimed,
            skews,
            zones,
            cpu,
            sideloads,
            audit,
        };

        let is_first = seen.member.is_first;
        let found: Vec<_> = KINDS.iter().map(|kind| (kind.find)(&seen)).collect();
        let found = found.into_iter().enumerate();
        let found =
            found.flat_map(|(kind, all)| all.into_iter().map(move |symptom| (kind, symptom)));
        self.problems.lock().update(now, found);
        let stopped = app.tasks.stopped().into_iter().map(|(id, _)| (id.into(), Halt::NotLive));
        self.problems.lock().set_halted(stopped.chain(halted));
        app.tasks.set_problems(self.problems.by_task());
        app.tasks.set_query_failures(query_failures);

        // All members find problems, but only the first one for their topic raises the alerts.
        if !is_first {
            self.alerts = ProblemAlerts::default();
            return Ok(());
        }
        self.heartbeat.beat(app, &self.problems).await?;
        self.alerts.update(app, &self.problems.all(), &self.partitions).await
    }

    async fn follow_partitions(&mut self) -> Result<(), Gone> {
        let is_isolated = self.app.ingest.write_log.read().contact.is_cut_off();
        let seen = self.app.member.look(move |member| connectivity(member, is_isolated)).await?;
        if let Some(confirmation) = self.partitions.update(clock::elapsed(), seen) {
            self.app.member.tell(Input::TaskConfirmed(alerts::TASK.into(), confirmation));
        }
        Ok(())
    }

    async fn tasks(&self, now: Time) -> TaskFacts {
        let tasks = &self.app.runner;
        let poll_errors = Arc::new(self.app.ingest.sources.read().poll_errors());
        let look = move |running: &RunningTask| {
            let failure = running.task().failure();
            let query_failure = running.task().query_failure();
            let cause = running.replica.lag().lasting_cause(clock::instant()).cloned();
            let dropped = running.queue.dropped();
            let mistimed: Vec<_> = running.task().dropped().lasting(now).cloned().collect();
            let gap = running.gap.as_deref().cloned();
            let ready = running.task().cannot_alert_until(now);
            let is_well = failure.is_none()
                && query_failure.is_none()
                && cause.is_none()
                && dropped == 0
                && mistimed.is_empty()
                && gap.is_none()
                && ready.is_none();
            let symptoms = (!is_well).then(|| {
                Box::new(TaskSymptoms {
                    failure,
                    query_failure,
                    cause,
                    dropped,
                    mistimed,
                    gap,
                    ready,
                })
            });
            let halt = find_halt(running.replica.is_live(), running.replica.input(), &poll_errors);
            (running.task().has_had_data(), halt, symptoms)
        };
        let seen = tasks.look_at(&tasks.running(), look).await;

        // A query that fails during an outage of InfluxDB says nothing about its task.
        let is_tasks_fault = |failure: &engine::Failure| {
            let is_certain = failure.messages >= CERTAIN_FAILURES
                || now.since(failure.at).to_std() >= AUDIT_INTERVAL;
            let is_query = failure.node.starts_with("query");
            is_certain
                && !(is_query && tasks.influxdbs().sources.read().was_unreachable_after(failure.at))
        };

        let mut facts = TaskFacts::default();
        for (id, (has_data, halt, symptoms)) in seen {
            facts.has_data |= has_data;
            if let Some(halt) = halt {
                facts.halted.push((id.clone(), halt));
            }

            let Some(symptoms) = symptoms else { continue };
            let TaskSymptoms { failure, query_failure, cause, dropped, mistimed, gap, ready } =
                *symptoms;
            facts.query_failures.extend(query_failure.map(|why| (id.to_string(), why)));
            if let Some(until) = ready {
                facts.lacking_past_points.push((id.clone(), until));
            }
            if let Some(gap) = gap.filter(|gap| now.since(gap.until).to_std() < GAP_SHOWN) {
                facts.gaps.push((id.clone(), gap));
            }
            if let Some(cause) = cause {
                facts.lagging.entry(cause).or_default().push(id.clone());
            }
            if !mistimed.is_empty() {
                facts.mistimed.push((id.clone(), mistimed));
            }
            if let Some(failure) = failure.filter(is_tasks_fault) {
                facts.failing.push((id.clone(), failure));
            }
            if dropped > 0 {
                facts.dropped.push((id, dropped));
            }
        }
        facts
    }

    fn losses(&mut self, overflowed: u64, dropped: Vec<(Str, u64)>, now: Time) -> Vec<Loss> {
        let mut recent = Vec::new();
        let mut count = |what: String, lost: u64, why: &str| {
            if self.losses.is_recent(&what, lost, now) {
                recent.push(Loss { what, lost, why: why.to_owned() });
            }
        };
        for (database, status) in self.app.influxdb_writer.status() {
            let why = format!("InfluxDB did not accept them: {}", status.loss.unwrap_or_default());
            count(format!("points for {database}"), status.lost, &why);
        }
        for (id, points) in dropped {
            count(format!("points of task {id}"), points, "the task cannot keep up");
        }
        for (address, counts) in self.app.udp_inputs.counts() {
            let packets = counts.dropped.load(Ordering::Relaxed);
            count(format!("UDP packets at {address}"), packets, "udp-buffer was full");
        }
        count("alerts".to_owned(), overflowed, "too many were queued for delivery");
        count(
            "requests".to_owned(),
            self.app.bodies.refused(),
            "they were too large, or too much was being written at once",
        );
        let looped = self.app.ingest.loopback_quota.lost();
        count("points of kapacitorLoopback".to_owned(), looped, "tasks wrote too many points");
        recent
    }

    async fn audit_if_due(&mut self) -> Result<(), Gone> {
        let began = Instant::now();
        let state = self.app.tasks.last_change();
        let due = if state == self.audited { self.next_audit } else { self.earliest_audit };
        if began >= due {
            self.audited = state;
            self.audit = Arc::new(self.audit().await?);
            let after =
                |delay: Duration| Instant::now() + delay.max(began.elapsed() * DELAY_FACTOR);
            self.earliest_audit = after(CHECK_INTERVAL);
            self.next_audit = after(AUDIT_INTERVAL);
        }
        Ok(())
    }

    async fn audit(&mut self) -> Result<Audit, Gone> {
        let app = &*self.app;
        let spread = app.tasks.spread();
        let facts = move |member: &Member| {
            let specs: Vec<Str> = member.registers().handlers().cloned().collect();
            let members = member.cluster_view().members;
            let missing_tasks = missing_tasks(member, &members, &spread);
            let now = clock::now();
            let silences: Vec<_> =
                member.silences().filter(|silence| now < silence.end).cloned().collect();
            (members, missing_tasks, specs, silences)
        };
        let (members, missing_tasks, specs, silences) = app.member.look(facts).await?;

        let tasks = app.tasks.select(|_, state| state.executing);
        let databases = tasks.iter().flat_map(|task| &task.dbrps).map(|dbrp| &*dbrp.db).collect();
        let inventory = app.influxdbs.inventory(&databases).await;
        let awaiting_pushes = tasks_awaiting_pushes(app).await;
        let findings = tasks.iter().flat_map(|task| {
            let inventory = inventory.as_ref().filter(|_| !awaiting_pushes.contains(&*task.id));
            let findings = inspect::findings::examine(&app.tasks, task, inventory).into_iter();
            findings.map(|finding| (Str::from(&*task.id), finding))
        });

        let sections = app.services.sections();
        let handler = |text: Str| {
            let spec: HandlerSpec = serde_json::from_str(&text).ok()?;
            let action = Action::parse(&spec.kind, &spec.options).ok()?;
            let finding = missing_section(&sections, &action)?;
            Some((format!("handler {} of topic {}", spec.id, spec.topic), finding))
        };

        let mut totals = BTreeMap::<Str, u64>::new();
        for ((database, policy, _), points) in app.ingest.received() {
            if app.ingest.is_wanted(&database, &policy) {
                *totals.entry(database).or_default() += points;
            }
        }
        let silent = self.traffic.stopped(clock::now(), totals);

        let new_tasks = tasks.iter().filter(|task| task.last_enabled >= Some(self.started));
        let dbrps = new_tasks.flat_map(|task| &task.dbrps);
        let newly_read = dbrps.cloned().collect();
        let two_sources =
            if members.len() < 2 { Vec::new() } else { app.tasks.loaded_and_shared().await };

        let older = OlderMembers::find(&app.tasks).await.certain();

        Ok(tokio::task::block_in_place(|| Audit {
            unsupported: older.unsupported_tasks(&app.tasks),
            two_sources,
            tasks: findings.collect(),
            contradictions: find_contradictions(&specs, &silences),
            handlers: specs.into_iter().filter_map(handler).collect(),
            missing_tasks,
            disagreements: if members.len() < 2 {
                Vec::new()
            } else {
                inspect::disagreements::find(&app.tasks)
            },
            options: check_protocols(&app.overrides.in_effect()),
            silent,
            newly_read,
        }))
    }
}
