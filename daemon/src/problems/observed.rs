//! What a member knows of itself, gathered once for all kinds of problems.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use alert::HandlerSpec;
use alert::handler::Action;
use gossip::Status;
use member::{Member, MemberView, Readiness};
use model::{MemberId, Str, Time};
use tokio::time::Instant;

use super::kinds::KINDS;
use super::losses::Losses;
use super::traffic::Traffic;
use super::{Known, Problems, REMEMBERED};
use crate::app::App;
use crate::clock;
use crate::config::check_protocols;
use crate::load::Mistake;
use crate::member_handle::Gone;
use crate::tasks::Disagreement;
use crate::tasks::findings::{Finding, missing_section};
use crate::workers::Running;

/// Between two looks, and between two thorough ones.
const PAUSE: Duration = Duration::from_secs(1);
const THOROUGH: Duration = Duration::from_mins(1);

/// A pause is so many times as long as the look before it: looking takes 2 % of the time at most.
const SHARE: u32 = 50;

/// However long a quick look takes, the next one follows after this time.
const MAX_PAUSE: Duration = Duration::from_secs(10);

/// What may be a problem.
#[derive(Debug, Default)]
pub(super) struct Observed {
    pub(super) others: Vec<OtherMember>,
    /// This member's name, and why it does not take its full part.
    pub(super) not_ready: Option<(Str, &'static str)>,
    /// Handlers whose last attempt failed, with the reason and the number of alerts that were given up.
    pub(super) failing_handlers: Vec<(String, String, u64)>,
    /// Alerts that crashed this member.
    pub(super) deadly: Vec<String>,
    /// Tasks that do not run although they are enabled, and why.
    pub(super) stopped_tasks: Vec<(String, String)>,
    pub(super) failing_tasks: Vec<(Str, engine::Failure)>,
    pub(super) disk: Option<String>,
    pub(super) users: Option<String>,
    pub(super) files: Vec<Mistake>,
    pub(super) old_database: Option<String>,
    /// InfluxDBs that are away, or refuse subscriptions.
    pub(super) influxdbs: BTreeMap<String, String>,
    /// Databases for which points wait, and why.
    pub(super) waiting_points: Vec<(String, String)>,
    /// Databases and retention policies whose points InfluxDB fails to send here.
    pub(super) unheard: Vec<String>,
    /// Tasks that do not run on some members, and those.
    pub(super) missing: Vec<(Str, Vec<Str>)>,
    /// What was lost lately, how much, and why or what to do.
    pub(super) lost: Vec<(String, u64, String)>,
    pub(super) thorough: Arc<Thorough>,
}

/// Another member.
#[derive(Debug)]
pub(super) struct OtherMember {
    pub(super) name: Str,
    pub(super) status: Status,
    pub(super) ready: bool,
}

/// What takes longer to find out.
#[derive(Debug, Default)]
pub(super) struct Thorough {
    /// What is wrong with definitions of tasks, by id.
    pub(super) tasks: Vec<(String, Finding)>,
    /// Handlers of topics that lack a section.
    pub(super) handlers: Vec<(String, Finding)>,
    /// Tasks that may not run on some members, with ids and names of those.
    missing: Vec<(Str, Vec<(MemberId, Str)>)>,
    /// Nodes whose results differ between members.
    pub(super) disagreements: Vec<Disagreement>,
    pub(super) options: Vec<String>,
    /// Databases whose points have stopped, and since when.
    pub(super) silent: Vec<(Str, Time)>,
}

/// What only the member's thread knows.
struct MemberSeen {
    members: Vec<MemberView>,
    readiness: Readiness,
    /// Name, last attempt, error and number of alerts that were given up.
    failed: Vec<(String, Duration, String, u64)>,
    delivered: BTreeMap<String, Duration>,
    missing: Vec<(Str, Vec<Str>)>,
    overflowed: u64,
}

impl MemberSeen {
    /// `asked`: handlers that fail on other members.
    fn of(member: &Member, asked: &BTreeSet<String>, thorough: &Thorough) -> Self {
        let missing = thorough.missing.iter().filter_map(|(task, on)| {
            let lacks = |(id, _): &&(MemberId, Str)| !member.runs_on(task, *id);
            let on: Vec<Str> = on.iter().filter(lacks).map(|(_, name)| name.clone()).collect();
            (!on.is_empty()).then(|| (task.clone(), on))
        });
        let missing = missing.collect();
        let (mut failed, mut delivered) = (Vec::new(), BTreeMap::new());
        for (name, counters) in member.deliveries() {
            if let Some(error) = counters.last_error {
                let lost = counters.refused + counters.given_up;
                failed.push((subject(name), counters.last_attempt, error, lost));
            } else if counters.delivered > 0 && !asked.is_empty() && asked.contains(&subject(name))
            {
                delivered.insert(subject(name), counters.last_attempt);
            }
        }
        Self {
            members: member.cluster_view().members,
            readiness: member.readiness(),
            failed,
            delivered,
            missing,
            overflowed: member.counters().dedup.overflowed,
        }
    }
}

fn subject(name: &alert::HandlerName) -> String {
    format!("handler {} of topic {}", name.handler, name.topic)
}

/// Looks at the member again and again.
pub(super) struct Observer {
    app: Arc<App>,
    problems: Arc<Problems>,
    losses: Losses,
    traffic: Traffic,
    thorough: Arc<Thorough>,
    /// When the next thorough look is due; sooner after a change of tasks.
    next: [Instant; 2],
    /// The last change of a task that a thorough look has seen.
    changed: (usize, Option<Time>),
}

impl Observer {
    pub(super) fn new(app: Arc<App>, problems: Arc<Problems>) -> Self {
        let (losses, traffic, thorough) = Default::default();
        // The first look must not delay the start.
        let next = [Instant::now() + PAUSE; 2];
        Self { app, problems, losses, traffic, thorough, next, changed: (0, None) }
    }

    /// Looks until the member ends.
    pub(super) async fn run(mut self) {
        while let Ok(took) = self.look().await {
            tokio::time::sleep((took * SHARE).clamp(PAUSE, MAX_PAUSE)).await;
        }
    }

    /// Brings the list of problems up to date; how long that took, without a thorough look.
    pub(super) async fn look(&mut self) -> Result<Duration, Gone> {
        let app = self.app.clone();
        let mut began = Instant::now();
        let asked = self.problems.lock().fail_elsewhere();
        let thorough = self.thorough.clone();
        let look = move |member: &Member| MemberSeen::of(member, &asked, &thorough);
        let mut seen = app.member.look(look).await?;
        let changed = app.tasks.last_change();
        let now = Instant::now();
        if now >= self.next[1] || (now >= self.next[0] && changed != self.changed) {
            self.changed = changed;
            self.thorough = Arc::new(self.look_thoroughly(&seen.members).await?);
            let took = now.elapsed();
            self.next = [PAUSE, THOROUGH].map(|pause| now + took + pause.max(took * SHARE));
            began += took;
        }
        let now = clock::now();
        let at = |at: Duration| {
            now.minus(model::Duration(clock::elapsed().saturating_sub(at).as_nanos() as i64))
        };
        let up = seen.members.iter().filter(|member| member.status.is_active());
        let up = up.map(|member| (member.id, member.addresses.api.clone())).collect();
        let all: Vec<_> = seen.members.iter().map(|member| member.id).collect();
        let failed =
            seen.failed.iter().map(|(name, last, error, lost)| (name, at(*last), error, *lost));
        let failing_handlers = {
            let mut known = self.problems.lock();
            known.follow(app.member_id, up, &all);
            known.delivered =
                seen.delivered.iter().map(|(name, last)| (name.clone(), at(*last))).collect();
            let fails = |(name, last, ..): &(&String, Time, &String, u64)| {
                known.still_fails(name, *last, now)
            };
            let failing = failed.filter(fails);
            failing.map(|(name, _, error, lost)| (name.clone(), error.clone(), lost)).collect()
        };
        let missing = std::mem::take(&mut seen.missing);
        let observed = Observed { missing, ..self.observe(&seen, failing_handlers, now).await };
        let found = KINDS.iter().enumerate();
        let found =
            found.flat_map(|(n, kind)| (kind.find)(&observed).into_iter().map(move |it| (n, it)));
        self.problems.lock().find(now, found);
        app.tasks.set_problems(self.problems.of_tasks());
        Ok(began.elapsed())
    }

    async fn observe(
        &mut self,
        seen: &MemberSeen,
        failing_handlers: Vec<(String, String, u64)>,
        now: Time,
    ) -> Observed {
        let app = self.app.clone();
        let (failing_tasks, dropped) = self.tasks().await;
        let (me, others): (Vec<_>, Vec<_>) =
            seen.members.iter().partition(|member| member.id == app.member_id);
        let others = others.into_iter().map(|member| OtherMember {
            name: member.addresses.api.clone(),
            status: member.status,
            ready: member.ready,
        });
        let why = match seen.readiness {
            Readiness::Ready | Readiness::Leaving => None,
            Readiness::Unsynced => Some("it has not synced with any other member"),
            Readiness::Joining => Some("none of its [cluster] seeds has added it yet"),
            Readiness::Syncing => Some("it waits for its first sync with another member"),
        };
        let name = me.first().map(|member| member.addresses.api.clone()).unwrap_or_default();
        Observed {
            others: others.collect(),
            not_ready: why.map(|why| (name, why)),
            failing_handlers,
            deadly: app.services.crashes.reported(now, REMEMBERED),
            stopped_tasks: app.tasks.stopped(),
            failing_tasks,
            disk: app.disk_trouble(),
            users: app.auth.trouble(),
            files: app.loader.mistakes(),
            old_database: app.old_database(),
            influxdbs: self.influxdbs(),
            waiting_points: self.waiting_points(),
            unheard: app.subscriptions.unheard(),
            lost: self.lost(seen.overflowed, dropped, now),
            missing: Vec::new(),
            thorough: self.thorough.clone(),
        }
    }

    /// Tasks that fail, and those that have dropped points, with how many.
    async fn tasks(&self) -> (Vec<(Str, engine::Failure)>, Vec<(Str, u64)>) {
        let tasks = &self.app.tasks.runner;
        let look = |running: &Running| (running.task.failure(), running.feed.dropped());
        let seen = tasks.look_at(&tasks.running(), look).await;
        let influxdbs = &tasks.common.influxdbs;
        let now = clock::now();
        // A query that failed while InfluxDB was away says nothing of its task, nor does a point that another one follows.
        let is_own = |failure: &engine::Failure| {
            let is_certain = failure.messages >= 3 || now.since(failure.at).to_std() >= THOROUGH;
            let is_query = failure.node.starts_with("query");
            is_certain && !(is_query && influxdbs.outage(failure.at).is_some())
        };
        let (mut failing, mut dropping) = (Vec::new(), Vec::new());
        for (id, (failure, dropped)) in seen {
            failing.extend(failure.filter(is_own).map(|failure| (id.clone(), failure)));
            dropping.extend((dropped > 0).then_some((id, dropped)));
        }
        (failing, dropping)
    }

    fn influxdbs(&self) -> BTreeMap<String, String> {
        let health = self.app.subscriptions.health().into_iter();
        let mut all: BTreeMap<String, String> =
            health.filter_map(|(name, health)| Some((name, health.trouble?))).collect();
        all.extend(self.app.tasks.runner.common.influxdbs.away());
        all
    }

    fn waiting_points(&self) -> Vec<(String, String)> {
        let waiting = self.app.writer.status().into_iter();
        waiting
            .filter_map(|(database, status)| Some((database.to_string(), status.trouble?)))
            .collect()
    }

    /// What this member had to drop, by counters that only rise.
    fn lost(
        &mut self,
        overflowed: u64,
        dropped: Vec<(Str, u64)>,
        now: Time,
    ) -> Vec<(String, u64, String)> {
        let app = self.app.clone();
        let written = app.writer.status().into_iter().map(|(database, status)| {
            let why = status.loss.unwrap_or_default();
            (
                format!("points for {database}"),
                status.lost,
                format!("InfluxDB has not taken them: {why}"),
            )
        });
        let dropped = dropped.into_iter().map(|(id, points)| {
            (format!("points of task {id}"), points, "the task is too slow for them".to_owned())
        });
        let load = |counter: &std::sync::atomic::AtomicU64| counter.load(Ordering::Relaxed);
        let packets = app.packets.counts().into_iter().map(|(address, counts)| {
            let why = "more came than udp-buffer holds".to_owned();
            (format!("UDP packets at {address}"), load(&counts.dropped), why)
        });
        let others = [
            ("alerts", overflowed, "too many waited for receivers"),
            (
                "points of kapacitorLoopback",
                app.ingest.loopback_quota.lost(),
                "tasks write too many",
            ),
        ]
        .map(|(what, lost, why)| (what.to_owned(), lost, why.to_owned()));
        let all = written.chain(dropped).chain(packets).chain(others);
        all.filter(|(what, lost, _)| self.losses.rose(what, *lost, now)).collect()
    }

    async fn look_thoroughly(&mut self, members: &[MemberView]) -> Result<Thorough, Gone> {
        let app = self.app.clone();
        let (runs, specs) = app
            .member
            .look(|member| {
                let specs = member.specs().handlers().cloned().collect::<Vec<Str>>();
                (member.tasks_view(usize::MAX).shown, specs)
            })
            .await?;
        let ready: Vec<&MemberView> = members
            .iter()
            .filter(|member| member.status == Status::Alive && member.ready)
            .collect();
        let missing = runs.into_iter().filter_map(|task| {
            let lacks = |member: &&&MemberView| task.runs.iter().all(|run| run.member != member.id);
            let missing = ready.iter().filter(lacks);
            let missing: Vec<_> =
                missing.map(|member| (member.id, member.addresses.api.clone())).collect();
            (!missing.is_empty()).then_some((task.id, missing))
        });
        let missing = missing.collect();
        let mut tasks = app.tasks.tasks();
        tasks.retain(|(_, state)| state.executing);
        let databases =
            tasks.iter().flat_map(|(task, _)| &task.dbrps).map(|dbrp| &*dbrp.db).collect();
        let inventory = app.tasks.runner.common.influxdbs.inventory(&databases).await;
        let is_alone = members.len() < 2;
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
        Ok(tokio::task::block_in_place(|| Thorough {
            tasks: tasks
                .iter()
                .flat_map(|(task, _)| {
                    let findings = app.tasks.findings(task, inventory.as_ref()).into_iter();
                    findings.map(|finding| (task.id.clone(), finding))
                })
                .collect(),
            handlers: specs.into_iter().filter_map(handler).collect(),
            missing,
            disagreements: if is_alone { Vec::new() } else { app.tasks.disagreements() },
            options: check_protocols(&app.overrides.in_effect()),
            silent,
        }))
    }
}

impl Known {
    /// Handlers that fail on other members.
    pub(super) fn fail_elsewhere(&self) -> BTreeSet<String> {
        let problems = self.others.values().flat_map(|report| &report.problems);
        let handlers = problems.filter(|problem| problem.kind == super::kinds::RECEIVER);
        handlers.map(|problem| problem.subject.clone()).collect()
    }

    /// Whether a handler that failed at this time has delivered nothing since, on any member.
    pub(super) fn still_fails(&self, handler: &str, failed: Time, now: Time) -> bool {
        let delivered = self.delivered_by_others.get(handler);
        delivered.is_none_or(|delivered| *delivered < failed)
            && now.since(failed).to_std() < REMEMBERED
    }
}
