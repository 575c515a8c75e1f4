//! `kapacitor test cpu.tick -since 24h -from URL`: runs a script on past data from InfluxDB, shows the alerts it would
//! have sent, and optionally compares them with those of another script.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use alert::Level;
use client::{Address, Login};
use engine::NoSideloads;
use influx::{Client, Settings};
use model::{Duration, Str, Time};

use super::past::{Past, answer};
use super::run::{SentAlert, Simulation};
use super::script::Script;
use super::sentence;
use super::suite::Vars;
use crate::command::{Call, CommandResult, Failure, Output};
use crate::kapacitor::{define, excerpt};
use crate::table::{left, render, right};
use crate::{dates, file, terminal};

/// Maximum number of alerts shown in full.
const MAX_SHOWN: usize = 5;

/// Maximum number of ids in the table of counts.
const MAX_IDS: usize = 100;

/// Maximum number of alerts kept for comparing two scripts.
const MAX_COMPARED: usize = 1_000_000;

/// The progress line is updated after this many points.
const PROGRESS: u64 = 10_000;

/// Identifies an alert when two scripts are compared. Messages may differ.
type Key = (Duration, Str, Level);

/// A script that runs on past data, and its results so far.
struct Rule {
    name: String,
    simulation: Simulation,
    start: Time,
    counts: BTreeMap<Str, [u64; 4]>,
    /// The first alerts, as text.
    first: Vec<String>,
    keys: BTreeSet<Key>,
    errors: BTreeMap<String, u64>,
    /// The number of all errors, including those not kept in `errors`.
    failures: u64,
    queries: u64,
}

pub(super) async fn run(call: &Call, name: &str) -> CommandResult {
    let flag = |name| call.value(name);
    let from = flag("from").ok_or_else(|| {
        Failure::Usage(format!(
            "{name} is a script: write tests for it in a *.test.yaml file, or add -from http://influxdb:8086 to run it \
             on data from InfluxDB"
        ))
    })?;
    let since = flag("since").unwrap_or("24h");
    let length = sentence::duration(since).filter(|length| length.0 > 0).ok_or_else(|| {
        Failure::Usage(format!(
            "invalid value {since:?} for flag -since: expected a duration such as 24h or 7d"
        ))
    })?;
    let influx = connect(call, from)?;
    let now = dates::now().truncate(Duration::from_secs(1));
    let range = (now.minus(length), now);

    let mut vars = match flag("vars") {
        Some(file) => read_vars(file)?,
        None => Vars::new(),
    };
    let mut rules = Vec::new();
    let mut scripts = Vec::new();
    scripts.push((name, plan(call, name, &vars)?));
    if let Some(old) = flag("against") {
        // The old script does not declare the new variables.
        let known = tick::parse(&file::read(old)?).map(|program| program.declared_vars());
        let known = known.unwrap_or_default();
        vars.retain(|name, _| known.iter().any(|var| *var.name == **name));
        scripts.push((old, plan(call, old, &vars)?));
    }
    for (name, script) in &scripts {
        rules.push(Rule::start(name, script, range.0)?);
    }
    let read: Vec<&Script> = scripts.iter().map(|(_, script)| script).collect();
    let mut past = Past::open(&influx, &read, range).await.map_err(|why| {
        let is_guess = why.contains("not found") && flag("dbrp").is_none();
        let hint = if is_guess { "; name the database to read with -dbrp DB.RP" } else { "" };
        Failure::Error(why + hint)
    })?;
    let mut points = 0_u64;
    while let Some(point) = past.next().await? {
        points += 1;
        if points.is_multiple_of(PROGRESS) {
            terminal::progress(&format!("{points} points, up to {}", point.time));
        }
        for rule in &mut rules {
            rule.pass(point.time, &influx).await?;
            rule.simulation.point(point.time, &point)?;
            rule.count();
        }
    }
    for rule in &mut rules {
        rule.pass(now, &influx).await?;
        rule.simulation.release_held();
        rule.count();
    }
    let read = scripts.iter().flat_map(|(_, script)| script.measurements());
    let read: BTreeSet<String> = read.map(|(db, rp, name)| format!("{db}.{rp}.{name}")).collect();
    let note = if points == 0 && !read.is_empty() {
        let read: Vec<String> = read.into_iter().collect();
        format!("Note: InfluxDB has no points of {} in this time range.\n", read.join(", "))
    } else {
        String::new()
    };
    let out = show(&rules, range, points);
    // A script that fails on every point raises no alerts, and would otherwise look fine.
    let is_broken =
        |rule: &Rule| rule.alerts() == 0 && rule.failures >= points.max(rule.queries).max(1);
    if rules.first().is_some_and(is_broken) {
        Err(Failure::TestsFailed(out))
    } else {
        Ok(Output { out, note })
    }
}

fn connect(call: &Call, url: &str) -> Result<Client, Failure> {
    let (address, login) =
        Address::parse(url).map_err(|error| Failure::InvalidUrl(error.to_string()))?;
    let login = login.map_or(influx::Login::Open, |Login { user, password }| {
        // InfluxDB 2 accepts an API token only in its own scheme.
        if user == "token" {
            influx::Login::Token(password)
        } else {
            influx::Login::Basic { user, password }
        }
    });
    let settings = Settings {
        urls: vec![address.to_string()],
        login,
        tls: call.trust()?.into(),
        ..Settings::default()
    };
    Client::new(settings).map_err(|error| Failure::Error(error.to_string()))
}

fn read_vars(name: &str) -> Result<Vars, Failure> {
    let vars = define::read_vars(name)?.into_iter();
    let vars = vars.map(|(name, var)| serde_yaml::to_value(var).map(|var| (name, var)));
    vars.collect::<Result<_, _>>().map_err(|why| Failure::Error(format!("{name}: {why}")))
}

fn plan(call: &Call, name: &str, vars: &Vars) -> Result<Script, Failure> {
    let text = file::read(name)?;
    let task = Path::new(name).file_stem().map(|stem| stem.to_string_lossy()).unwrap_or_default();
    let script = Script::plan(&task, &text, vars, &define::dbrp_flags(call)?);
    script.map_err(|error| Failure::Error(excerpt::describe(name, &text, &error)))
}

impl Rule {
    fn start(name: &str, script: &Script, start: Time) -> Result<Self, String> {
        Ok(Self {
            name: name.to_owned(),
            simulation: Simulation::start(script, &[], Arc::new(NoSideloads), start, None)?,
            start,
            counts: BTreeMap::new(),
            first: Vec::new(),
            keys: BTreeSet::new(),
            errors: BTreeMap::new(),
            failures: 0,
            queries: 0,
        })
    }

    /// Advances the time, and sends the task's queries to InfluxDB as they become due.
    async fn pass(&mut self, to: Time, influx: &Client) -> Result<(), String> {
        loop {
            self.simulation.pass(to)?;
            let Some((token, query)) = self.simulation.take_query() else { return Ok(()) };
            self.queries += 1;
            terminal::progress(&format!("{} queries", self.queries));
            let answer = answer(influx, &query).await?;
            self.simulation.answer(token, answer)?;
            self.count();
        }
    }

    /// Records the alerts and errors since the last call.
    fn count(&mut self) {
        let observed = self.simulation.take_observations();
        for alert in observed.alerts {
            let body = &alert.event.body;
            self.counts.entry(body.id.clone()).or_default()[body.level as usize] += 1;
            if self.first.len() < MAX_SHOWN {
                self.first.push(in_full(&alert, self.start));
            }
            if self.keys.len() < MAX_COMPARED {
                self.keys.insert((alert.at, body.id.clone(), body.level));
            }
        }
        for logged in
            observed.log.into_iter().filter(|logged| logged.level == engine::LogLevel::Error)
        {
            self.failures += 1;
            if self.errors.len() < MAX_SHOWN || self.errors.contains_key(&logged.text) {
                *self.errors.entry(logged.text).or_default() += 1;
            }
        }
    }

    fn alerts(&self) -> u64 {
        self.counts.values().flatten().sum()
    }
}

fn in_full(alert: &SentAlert, start: Time) -> String {
    let body = &alert.event.body;
    let to: Vec<String> = alert.to.iter().map(ToString::to_string).collect();
    format!(
        "{}  {} {}\n    message: {}\n    to: {}\n",
        start.plus(alert.at),
        body.level,
        body.id,
        body.message,
        to.join(", ")
    )
}

fn show(rules: &[Rule], (from, to): (Time, Time), points: u64) -> String {
    let mut text = String::new();
    let Some((rule, other)) = rules.split_first() else { return text };
    let read = match rule.queries {
        0 => format!("{points} points"),
        queries => format!("{queries} queries"),
    };
    let alerts = rule.alerts();
    let _ = writeln!(text, "{} from {from} to {to}: {read}, {alerts} alerts", rule.name);
    if alerts > 0 {
        text.push('\n');
        text.push_str(&table(&rule.counts));
        text.push_str(if alerts > MAX_SHOWN as u64 { "\nFirst alerts:\n" } else { "\n" });
        text.extend(rule.first.iter().map(String::as_str));
    }
    for (error, times) in &rule.errors {
        let _ = writeln!(text, "Error, {times} times: {error}");
    }
    for other in other {
        text.push('\n');
        text.push_str(&differences(rule, other));
    }
    text
}

/// The number of alerts by id and level.
fn table(counts: &BTreeMap<Str, [u64; 4]>) -> String {
    let id = left("ID", 3).gap(2);
    let columns = [id, right("CRITICAL", 8), right("WARNING", 9), right("INFO", 6), right("OK", 6)];
    let row = |(id, counts): (&Str, &[u64; 4])| {
        let [ok, info, warning, critical] = counts.map(|count| count.to_string());
        [id.to_string(), critical, warning, info, ok]
    };
    let mut text = render(columns, counts.iter().take(MAX_IDS).map(row));
    if counts.len() > MAX_IDS {
        let _ = writeln!(text, "and {} more", counts.len() - MAX_IDS);
    }
    text
}

/// Lists the alerts that only one of the scripts would have sent.
fn differences(new: &Rule, old: &Rule) -> String {
    let more: Vec<&Key> = new.keys.difference(&old.keys).collect();
    let less: Vec<&Key> = old.keys.difference(&new.keys).collect();
    let mut text = format!(
        "Compared with {} ({} alerts): {} are new, {} are gone\n",
        old.name,
        old.alerts(),
        more.len(),
        less.len()
    );
    let marked = |mark, keys: &[&Key]| {
        keys.iter().map(|key| (*key).clone()).map(|key| (key, mark)).collect::<Vec<_>>()
    };
    let mut all = marked('+', &more);
    all.extend(marked('-', &less));
    all.sort();
    for ((at, id, level), mark) in all.iter().take(4 * MAX_SHOWN) {
        let _ = writeln!(text, "{mark} {}  {level} {id}", new.start.plus(*at));
    }
    if all.len() > 4 * MAX_SHOWN {
        let _ = writeln!(text, "and {} more", all.len() - 4 * MAX_SHOWN);
    }
    if new.keys.len().max(old.keys.len()) >= MAX_COMPARED {
        let _ = writeln!(text, "Only the first {MAX_COMPARED} alerts of each were compared.");
    }
    text
}
