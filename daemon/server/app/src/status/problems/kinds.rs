//! The kinds of problems. A new kind needs a function here, a line in [`KINDS`], a row in
//! `docs/troubleshooting.md`, and a cause in `e2e/tests/processes/problems.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{Dbrp, Str, Time};
use replica::{Cause, Gap};
use rpc::RegisterKey;
use rules::deploy::load_directory::LoadError;
use rules::inspect::findings::{Finding, FindingKind};
use rules::tasks::restart_crashed::TaskCrashes;
use sources::{Arrival, PollError};

use super::REMEMBERED;
use super::clocks::Skew;
use super::losses::Loss;
use super::observer::Observation;

/// Long enough to ignore a failure that the next attempt fixes.
const RETRY: Duration = Duration::from_secs(5);

/// Long enough to ignore a failure that the next poll fixes.
pub(super) const POLL_RETRY: Duration = Duration::from_secs(15);

/// Long enough to restart or upgrade a member.
pub(super) const RESTART: Duration = Duration::from_secs(90);

/// Long enough to copy a file to every member, and for each to notice it.
const FILE_COPY: Duration = Duration::from_secs(30);

/// An invalid line is a problem for this long. A writer that has a fault repeats it.
const INVALID_LINE_SHOWN: Duration = Duration::from_mins(10);

pub(super) struct ProblemKind {
    pub(super) name: &'static str,
    /// A problem is reported only after it has lasted this long.
    pub(super) delay: Duration,
    pub(super) find: Find,
}

type Find = fn(&Observation<'_>) -> Vec<Symptom>;

/// Something that is wrong at this moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Symptom {
    /// The affected object. It becomes part of an alert ID, so it never contains an error message.
    pub(super) subject: String,
    /// With a task, it also appears in the `Problem:` line of `kapacitor show ID`.
    pub(super) task: Option<Str>,
    /// See [`Problem::topic`](super::Problem::topic).
    pub(super) topic: Option<Str>,
    pub(super) count: u64,
    pub(super) text: String,
    pub(super) remedy: String,
    /// True if waiting cannot undo it. It is then reported without the delay of its kind.
    pub(super) is_final: bool,
}

/// The kind for handlers that fail to deliver.
pub const RECEIVER: &str = "receiver";
/// The kind for silences that match all alerts.
pub(super) const MUTED: &str = "muted";
/// The kind for a member that has started from a backup.
pub(super) const RESTORED: &str = "restored";
/// The kind for handlers whose service is not set up.
pub const SECTION: &str = "section";
/// The kind for tasks that fail on every input.
pub const TASK_FAILS: &str = "task-fails";
/// The kind for enabled tasks that aren't running.
const TASK_STOPPED: &str = "task-stopped";
/// The kind for tasks that can't alert until their windows have filled.
const NO_PAST_POINTS: &str = "no-history";

/// The kinds that keep a task from evaluating its data.
pub(super) const FATAL_TO_TASKS: [&str; 3] = [TASK_STOPPED, TASK_FAILS, NO_PAST_POINTS];

/// The state of a member that has started from a backup.
pub const UNCONFIRMED: &str =
    "this member was restored from a backup, so it isn't running tasks or sending alerts";
/// The remedy for [`UNCONFIRMED`].
pub const CONFIRM: &str = "add it to its cluster, or run `kapacitorctl member confirm` if it's the \
    only member left; if you're only testing the backup, do neither";

const fn kind(name: &'static str, delay: Duration, find: Find) -> ProblemKind {
    ProblemKind { name, delay, find }
}

/// All kinds, the worst first.
pub(super) const KINDS: [ProblemKind; 47] = [
    kind(RESTORED, Duration::ZERO, restored),
    kind(RECEIVER, RETRY, receivers),
    kind(MUTED, Duration::ZERO, super::routing::mutings),
    kind("crash", Duration::ZERO, crashes),
    kind("member-crashed", Duration::ZERO, crashed_member),
    kind("task-crashed", Duration::ZERO, crashed_tasks),
    kind(SECTION, Duration::ZERO, sections),
    kind("duplicate-id", Duration::ZERO, super::members::duplicate_id),
    kind("disk", Duration::ZERO, super::storage::disk),
    kind("influxdb", RETRY, influxdbs),
    kind("subscription", Duration::ZERO, subscriptions),
    kind("refused-writes", Duration::ZERO, super::refused_writes::find),
    kind("polling", POLL_RETRY, failing_polls),
    kind("no-source", RESTART, unconnected_databases),
    kind("no-points", Duration::ZERO, silent_databases),
    kind("watchdog", Duration::ZERO, super::watchdog::find),
    kind("memory", Duration::ZERO, super::memory::find),
    kind(TASK_STOPPED, RETRY, stopped_tasks),
    kind(TASK_FAILS, Duration::ZERO, failing_tasks),
    kind("task-definition", Duration::ZERO, definitions),
    kind("task-missing", RESTART, missing_tasks),
    kind("older-member", Duration::ZERO, super::members::older),
    kind("lost", Duration::ZERO, losses),
    kind("damaged", Duration::ZERO, super::storage::damaged_files),
    kind("invalid-lines", Duration::ZERO, invalid_lines),
    kind("cpu", Duration::ZERO, cpu),
    kind("no-handler", RETRY, super::routing::unrouted_alerts),
    kind("matchers", Duration::ZERO, super::routing::contradictions),
    kind("shared-id", Duration::ZERO, super::routing::shared_ids),
    kind(NO_PAST_POINTS, Duration::ZERO, lacking_past_points),
    kind("gap", Duration::ZERO, gaps),
    kind("behind", Duration::ZERO, lagging_tasks),
    kind("point-time", Duration::ZERO, point_times),
    kind("clock", Duration::ZERO, clocks),
    kind("time-zone", Duration::ZERO, time_zones),
    kind("member-away", RESTART, members_away),
    kind("member-not-ready", RESTART, super::members::not_ready),
    kind("shared-node", RESTART, super::members::shared_node),
    kind("options", Duration::ZERO, options),
    kind("file", Duration::ZERO, files),
    kind("two-sources", Duration::ZERO, two_sources),
    kind("sideload", FILE_COPY, super::sideloads::find),
    kind("logins", Duration::ZERO, logins),
    kind("users", Duration::ZERO, users),
    kind("waiting-points", RETRY, waiting_points),
    kind("old-database", Duration::ZERO, old_database),
    kind("disagreement", Duration::ZERO, disagreements),
];

pub(super) fn symptom(
    subject: impl Into<String>,
    text: impl Into<String>,
    remedy: &str,
) -> Symptom {
    let remedy = remedy.to_owned();
    Symptom {
        subject: subject.into(),
        task: None,
        topic: None,
        count: 1,
        text: text.into(),
        remedy,
        is_final: false,
    }
}

pub(super) fn task_symptom(id: &str, text: String, remedy: &str) -> Symptom {
    Symptom { task: Some(id.into()), ..symptom(format!("task {id}"), text, remedy) }
}

fn finding_symptom((id, finding): &(Str, Finding)) -> Symptom {
    task_symptom(id, format!("task {id}: {}", finding.text), &finding.remedy)
}

fn restored(seen: &Observation<'_>) -> Vec<Symptom> {
    Vec::from_iter(seen.member.is_unconfirmed.then(|| symptom("backup", UNCONFIRMED, CONFIRM)))
}

fn receivers(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check the handler's options and the receiver; this clears when the next alert is \
        delivered";
    let found = seen.member.failing_handlers.iter().map(|(handler, counters)| {
        let lost = counters.lost;
        let given_up =
            if lost > 0 { format!(" ({lost} rejected or abandoned)") } else { String::new() };
        let text = format!("{handler} cannot deliver alerts{given_up}: {}", counters.error);
        Symptom {
            count: lost.max(1),
            is_final: counters.is_final,
            topic: Some(counters.topic.clone()),
            ..symptom(handler, text, remedy)
        }
    });
    found.collect()
}

fn crashes(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "look up the alert in its topic, and report this as a bug, attaching the log";
    let alerts = seen.app.services.crash_guard.reported(seen.now, REMEMBERED);
    let text = |alert| format!("{alert} crashed this member twice and is no longer retried");
    alerts.iter().map(|alert| symptom(alert, text(alert), remedy)).collect()
}

fn crashed_member(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check the member's log for a panic, and the kernel log for an OOM kill; a clean \
        restart clears this";
    let crashes = seen.app.crash_file.crashes;
    let count = crashes.count(seen.now);
    let own =
        seen.member.members.iter().filter(|member| member.id == seen.app.member_id && count > 0);
    let found = own.map(|member| {
        let name = format!("member {}", member.addresses.api);
        let text = format!(
            "{name} crashed or was killed {}, and last started at {}",
            times(count),
            crashes.last.truncate(model::Duration::from_secs(1))
        );
        Symptom { count, ..symptom(name, text, remedy) }
    });
    found.collect()
}

fn crashed_tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "report this as a bug, attaching the script and the log; disabling the task clears this";
    let found =
        seen.app.tasks.crashed(seen.now).into_iter().map(|(id, TaskCrashes { crashes, panic })| {
            let count = crashes.count(seen.now);
            let text = format!(
                "task {id} crashed {} and lost its state, most recently at {}: {panic}",
                times(count),
                crashes.last.truncate(model::Duration::from_secs(1))
            );
            Symptom { count, ..task_symptom(&id, text, remedy) }
        });
    found.collect()
}

fn times(count: u64) -> String {
    if count == 1 { "once".to_owned() } else { format!("{count} times") }
}

fn sections(seen: &Observation<'_>) -> Vec<Symptom> {
    let tasks =
        seen.audit.tasks.iter().filter(|(_, finding)| finding.kind == FindingKind::MissingSection);
    let handlers = seen.audit.handlers.iter().map(|(subject, finding)| {
        symptom(subject, format!("{subject}: {}", finding.text), &finding.remedy)
    });
    tasks.map(finding_symptom).chain(handlers).collect()
}

fn influxdbs(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check that InfluxDB is running, and check the urls, credentials and permissions \
        for [[influxdb]]";
    let health = seen.app.subscriptions.health().into_iter();
    let refusing = health.filter_map(|(name, health)| Some((name.into(), health.trouble?.into())));
    let sources = seen.app.ingest.sources.read();
    let all = sources.unreachable().into_iter().chain(refusing);
    let failing = all.map(|(name, why)| {
        symptom(format!("InfluxDB {name}"), format!("InfluxDB {name:?}: {why}"), remedy)
    });
    let logins = sources.rejections().into_iter().map(|(name, why)| {
        let text = format!("InfluxDB {name:?} rejected the credentials: {why}");
        let remedy = "correct the token, or the username and password, in [[influxdb]]";
        symptom(format!("InfluxDB {name}"), text, remedy)
    });
    failing.chain(logins).collect()
}

fn failing_polls(seen: &Observation<'_>) -> Vec<Symptom> {
    let sources = seen.app.ingest.sources.read();
    let mut reported: Vec<_> = sources.rejections().into_keys().collect();
    reported.extend(sources.unreachable().into_iter().map(|(name, _)| name));
    let mut troubles = sources.poll_errors();
    troubles.retain(|target, _| {
        !sources.servers_of(&target.dbrp).iter().any(|name| reported.contains(name))
    });

    let found = troubles.into_iter().map(|(target, error)| {
        let (what, remedy) = match error {
            PollError::Query(_) => (
                "fails",
                "check that it exists, that the InfluxDB user can read it, and that InfluxDB isn't \
                 overloaded; or have Telegraf push its points (docs/telegraf.md)",
            ),
            PollError::Unreadable(_) => (
                "fails",
                "check InfluxDB's log and its query limits; only \
                the tasks that read this measurement are affected",
            ),
            PollError::ClockBehind => {
                ("fails", "correct the clock, and keep it synchronised with NTP")
            }
            PollError::TooLarge | PollError::TooSlow => (
                "cannot keep up",
                "have Telegraf push its points to the members: see docs/telegraf.md",
            ),
        };
        let kind = if target.measurement.is_none() { "database " } else { "" };
        symptom(format!("{kind}{target}"), format!("polling {target} {what}: {error}"), remedy)
    });
    found.collect()
}

/// Finds the databases whose points have no way to come here, because polling is off. Some get
/// points only once a day, so a restart alone reports none.
fn unconnected_databases(seen: &Observation<'_>) -> Vec<Symptom> {
    if !seen.app.config.catch_up.is_zero() {
        return Vec::new();
    }
    let remedy = "remove catch-up = \"0s\" from [task] so that members can poll the database, or \
        have Telegraf push its points";
    let mut dbrps = seen.app.ingest.wanted_dbrps();
    let sources = seen.app.ingest.sources.read();
    let now = platform::system::clock::instant();
    dbrps.retain(|dbrp| {
        seen.audit.newly_read.contains(dbrp)
            && sources.needs_polling(now, dbrp)
            && sources.arrival(now, dbrp) == Arrival::None
    });
    let found = dbrps.iter().map(|Dbrp { db: database, rp: policy }| {
        let text = format!(
            "tasks read from {database}.{policy}, but it has no subscription and no points have \
             arrived"
        );
        symptom(format!("database {database}.{policy}"), text, remedy)
    });
    found.collect()
}

fn subscriptions(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check that InfluxDB can reach the address in SHOW SUBSCRIPTIONS and trusts the \
        certificate; the error is in InfluxDB's log";
    let found = seen.app.subscriptions.unheard().into_iter().map(|source| {
        let text = format!(
            "InfluxDB is receiving points for {source}, but failing to send them to this member"
        );
        symptom(format!("subscription to {source}"), text, remedy)
    });
    found.collect()
}

fn silent_databases(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check InfluxDB and the clients that write to it, such as Telegraf";
    let found = seen.audit.silent.iter().map(|(database, last)| {
        let text = format!(
            "database {database:?} was receiving points steadily, but they stopped at {last}"
        );
        symptom(format!("database {database}"), text, remedy)
    });
    found.collect()
}

fn stopped_tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.app.tasks.stopped().into_iter().map(|(id, why)| {
        let text = format!("task {id} is not running: {why}");
        task_symptom(&id, text, "fix the error, then enable the task again")
    });
    found.collect()
}

fn failing_tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "fix the script, or the client that writes the points; if a point's fields arrive \
        on separate lines, merge them with |flatten()";
    let found = seen.failing_tasks.iter().map(|(id, failure)| {
        let text = format!("task {id} fails on every input to {}: {}", failure.node, failure.error);
        Symptom { count: failure.messages, ..task_symptom(id, text, remedy) }
    });
    found.collect()
}

fn definitions(seen: &Observation<'_>) -> Vec<Symptom> {
    let others = [FindingKind::MissingSection, FindingKind::NoDataYet];
    let all = seen.audit.tasks.iter().filter(|(_, finding)| !others.contains(&finding.kind));
    all.map(finding_symptom).collect()
}

fn missing_tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "define and enable it there too, or remove share-definitions = false from [cluster]";
    let found = seen.member.missing_tasks.iter().map(|(id, members)| {
        let text = format!("task {id} is not running on {}", members.join(", "));
        task_symptom(id, text, remedy)
    });
    found.collect()
}

fn losses(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "see docs/alerts.md for the metric that counts them";
    let found = seen.losses.iter().map(|Loss { what, lost, why }| {
        let text = format!("{lost} {what} were lost, most recently within the last hour: {why}");
        Symptom { count: *lost, ..symptom(what, text, remedy) }
    });
    found.collect()
}

fn invalid_lines(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "fix the client that writes them; this clears 10 minutes after the last invalid line";
    let last = seen.app.ingest.invalid_lines.last();
    let found =
        last.filter(|last| seen.now.since(last.at).to_std() < INVALID_LINE_SHOWN).map(|last| {
            let text = format!(
                "invalid lines are being dropped ({} so far); the latest came {}",
                last.total, last.text
            );
            Symptom { count: last.total, ..symptom("invalid lines", text, remedy) }
        });
    found.into_iter().collect()
}

fn cpu(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.cpu.iter();
    found.map(|shortage| symptom("CPU", shortage.to_string(), shortage.remedy())).collect()
}

fn lacking_past_points(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "wait, or shorten the task's period; if InfluxDB has the points, increase [task] \
        catch-up and reload the task";
    let found = seen.lacking_past_points.iter().map(|(id, until)| {
        let text =
            format!("task {id} cannot alert until {until}, because it doesn't have enough history");
        task_symptom(id, text, remedy)
    });
    found.collect()
}

fn gaps(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check InfluxDB for incidents during that period, and make sure this member has \
        permission to query it; this clears after an hour";
    let mut by_reason = BTreeMap::<&str, Vec<_>>::new();
    for (task, gap) in &seen.gaps {
        by_reason.entry(&gap.why).or_default().push((task, gap));
    }
    let describe = |(why, gaps): (&str, Vec<(&Str, &Gap)>)| {
        let second = |time: Time| time.truncate(model::Duration::from_secs(1));
        let from = second(gaps.iter().map(|(_, gap)| gap.from).min()?);
        let until = second(gaps.iter().map(|(_, gap)| gap.until).max()?);
        let missed = format!("missed the points from {from} to {until}: {why}");
        let found = match gaps[..] {
            [(task, _)] => task_symptom(task, format!("task {task} has {missed}"), remedy),
            _ => {
                let first = gaps.iter().map(|(task, _)| task).min()?;
                let text = format!("{} tasks have {missed}", gaps.len());
                symptom(format!("task {first} and others"), text, remedy)
            }
        };
        Some(Symptom { count: gaps.len() as u64, ..found })
    };
    by_reason.into_iter().filter_map(describe).collect()
}

fn lagging_tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.lagging_tasks.iter().map(|(cause, tasks)| {
        let (subject, remedy) = match cause {
            Cause::MissedWrite(database) | Cause::Gap(database) => (
                format!("database {database}"),
                "check the database's subscription (SHOW SUBSCRIPTIONS), replication or Telegraf \
                 output, and the network between the writer and this member",
            ),
            Cause::Stall => (
                "stalls".to_owned(),
                "check the member's host for VM snapshots, swapping and CPU limits",
            ),
            Cause::CutOff => ("network".to_owned(), "check the network between the members"),
            Cause::DroppedPoints => (
                "load".to_owned(),
                "give the member more CPU, or distribute the tasks with task-members",
            ),
        };
        let text = match &tasks[..] {
            [task] => format!("task {task} keeps falling behind: {cause}"),
            _ => format!("{} tasks keep falling behind: {cause}", tasks.len()),
        };
        Symptom { count: tasks.len() as u64, ..symptom(subject, text, remedy) }
    });
    found.collect()
}

fn point_times(seen: &Observation<'_>) -> Vec<Symptom> {
    let describe = |series: &engine::DroppedSeries| {
        let minutes = (series.ahead().as_secs_f64() / 60.0).round();
        let side = if minutes > 0.0 { "ahead" } else { "behind" };
        format!("{series} (about {} min {side})", minutes.abs().max(1.0))
    };
    let found = seen.mistimed.iter().map(|(id, dropped)| {
        let oldest = dropped.iter().min_by_key(|series| series.ahead());
        let remedy = match oldest.and_then(engine::DroppedSeries::remedy) {
            Some(remedy) => {
                format!("if the sending host's clock is wrong, correct it; otherwise {remedy}")
            }
            None => "correct the clock or time zone on the host that writes them".to_owned(),
        };
        let series: BTreeSet<String> = dropped.iter().map(describe).collect();
        let series = series.into_iter().collect::<Vec<_>>().join("; ");
        let text = format!("task {id} keeps dropping points because of their timestamps: {series}");
        Symptom { count: dropped.len() as u64, ..task_symptom(id, text, &remedy) }
    });
    found.collect()
}

fn clocks(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "synchronise the clocks with NTP: deadman, barrier, queries and now() depend on them";
    let found = seen.skews.iter().map(|Skew { fast, slow, seconds }| {
        let text = format!("the clock on {fast} is {seconds}s ahead of the clock on {slow}");
        symptom(format!("members {fast} and {slow}"), text, remedy)
    });
    found.collect()
}

fn time_zones(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "set TZ to the same value on all members and restart them: hour() and cron depend on it";
    let found = seen.zones.iter().map(|[(a, zone_a), (b, zone_b)]| {
        let text = format!(
            "members are in different time zones: {a} uses {zone_a}, and {b} uses {zone_b}"
        );
        symptom(format!("members {a} and {b}"), text, remedy)
    });
    found.collect()
}

fn members_away(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "start the member or check the network; if it's permanently gone, run \
        kapacitorctl member remove";
    let away = seen.member.members.iter().filter(|member| !member.status.is_active());
    let away = away.filter(|member| member.id != seen.app.member_id);
    let names = away.map(|member| format!("member {}", member.addresses.api));
    names.map(|name| symptom(&name, format!("{name} is not responding"), remedy)).collect()
}

fn options(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "fix kapacitor.conf and restart the member";
    let found = seen.audit.options.iter();
    found.map(|(name, text)| symptom(format!("InfluxDB {name}"), text, remedy)).collect()
}

fn files(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "fix the error, then send SIGHUP unless [load] watch is enabled; the previous \
        definitions remain in effect";
    let found = |LoadError { file, error }| {
        symptom(&file, format!("failed to load {file}: {error}"), remedy)
    };
    seen.app.loader.errors().into_iter().map(found).collect()
}

fn two_sources(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "remove the file and send SIGHUP, or delete the definition on a member that \
        doesn't have the file and then copy the file to every member";
    let found = seen.audit.two_sources.iter().map(|key| {
        let text = format!(
            "{key} is defined both in a load directory and for the whole cluster, \
            so members may use different scripts"
        );
        match key {
            RegisterKey::Task { id } => task_symptom(id, text, remedy),
            _ => symptom(key.to_string(), text, remedy),
        }
    });
    found.collect()
}

fn logins(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "search the log for login=failed, then correct the password on those hosts or \
        block them; this clears two minutes after the last failure";
    let found = seen.app.auth.failing_logins().map(|series| {
        let text = format!(
            "repeated authentication failures ({} so far); the latest came from {}",
            series.count, series.last_from
        );
        Symptom { count: series.count, ..symptom("logins", text, remedy) }
    });
    found.into_iter().collect()
}

fn users(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = |why| {
        symptom(
            "users",
            format!("still using the previous list of users: {why}"),
            "fix the users-file",
        )
    };
    let tokens = seen.app.auth.write_tokens.trouble().map(|why| {
        let text = format!("still using the previous write tokens: {why}");
        symptom("write tokens", text, "fix the write-tokens-file")
    });
    seen.app.auth.trouble().map(found).into_iter().chain(tokens).collect()
}

fn waiting_points(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check that InfluxDB is running, and that the InfluxDB user has write permission";
    let found = seen.app.influxdb_writer.status().into_iter().filter_map(|(database, status)| {
        let text = format!("points are waiting to be written to {database}: {}", status.trouble?);
        Some(symptom(database.to_string(), text, remedy))
    });
    found.collect()
}

fn old_database(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = |text| symptom("old database", text, "or remove that file");
    seen.app.old_database().map(found).into_iter().collect()
}

fn disagreements(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.audit.disagreements.iter().map(|found| {
        let subject = format!("{} of task {}", found.node, found.task);
        let text = format!(
            "members may raise the alerts of task {} at different times, causing duplicates: {}: {}",
            found.task, found.node, found.why
        );
        symptom(subject, text, "base the node on point timestamps instead")
    });
    found.collect()
}
