//! The rules, the handlers and the data of a run, and the alerts that follow from them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use alert::Level;
use engine::Plan;
use model::Str;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rpc::RegisterKey;
use serde_json::json;
use tick::TaskType;

use super::receivers::{Address, Belief, Subject};
use crate::fleet::FLUSH_INTERVAL;
use crate::host::{COLLECT_INTERVAL, Sample, rack_of};
use crate::rules;

/// The hosts that have trouble at times. The first two share their racks with the last two.
const ACTIVE_HOSTS: usize = 6;
/// [`Filter::Tag`] excludes this host.
const TAGGED_HOST: usize = 1;
/// [`Filter::Field`] rejects all points of this host.
const FRUGAL_HOST: usize = 2;
/// A point can overtake this many collections of another host.
const OVERTAKEN: u32 = FLUSH_INTERVAL.end.as_secs().div_ceil(COLLECT_INTERVAL.as_secs()) as u32;

pub(super) type Registers = Vec<(RegisterKey, Option<Str>)>;

/// All definitions at one time.
#[derive(Clone, Debug, Default)]
pub(super) struct Site {
    pub(super) rules: Vec<Rule>,
    pub(super) routes: Vec<Route>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Rule {
    /// `busy` and `rack` read the CPU, and `idle` the requests. The hosts of a rack share the ID
    /// of `rack`, and the other two share their default IDs.
    pub(super) task: &'static str,
    pub(super) is_deleted: bool,
    pub(super) has_default_id: bool,
    pub(super) is_strict: bool,
    pub(super) filter: Filter,
    pub(super) repeats: bool,
    pub(super) topic: &'static str,
    /// The receivers of the handlers in its script.
    pub(super) webhook: Address,
    pub(super) pager: Option<Address>,
}

/// A node before the alert, which also changes the alert node's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Filter {
    None,
    Harmless,
    Tag,
    Field,
}

/// A topic handler.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) topic: &'static str,
    pub(super) name: String,
    pub(super) is_deleted: bool,
    pub(super) is_pager: bool,
    pub(super) address: Address,
    pub(super) notify: Notify,
    pub(super) is_only_critical: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Notify {
    Off,
    Single,
    Grouped,
}

/// The CPU and the requests of each active host, by the time at which they begin.
#[derive(Clone)]
pub(super) struct Measurements(Vec<BTreeMap<Duration, (u64, u64)>>);

impl Measurements {
    /// Nothing changes after `end`.
    pub(super) fn random(rng: &mut StdRng, end: Duration) -> Self {
        let mut host = || {
            let mut values = BTreeMap::new();
            let mut at = Duration::ZERO;
            while at < end {
                let cpu = *[10, 85, 99].choose(rng).expect("there are some");
                values.insert(at, (cpu, if rng.random() { 5 } else { 10 }));
                at += Duration::from_secs(rng.random_range(20..900));
            }
            values
        };
        Self((0..ACTIVE_HOSTS).map(|_| host()).collect())
    }

    pub(super) fn sample(&self, host: usize, at: Duration) -> Sample {
        let last = self.0.get(host).and_then(|values| values.range(..=at).next_back());
        let (cpu, requests) = last.map_or((10, 10), |(_, values)| *values);
        let watts = if host == FRUGAL_HOST { 50 } else { 100 };
        Sample { cpu, written: 0, requests, watts, has_beat: false, errors: 0 }
    }
}

impl Rule {
    fn plan(&self) -> Plan {
        let mut script = "stream|from('load').groupBy('host', 'rack')".to_owned();
        let filter = match self.filter {
            Filter::None => String::new(),
            Filter::Harmless => r#"|where(lambda: "rack" != 'none')"#.to_owned(),
            Filter::Tag => format!(r#"|where(lambda: "host" != 'h{TAGGED_HOST}')"#),
            Filter::Field => r#"|where(lambda: "watts" > 60)"#.to_owned(),
        };
        script += &filter;
        let _ = match self.task {
            "idle" if self.is_strict => write!(script, r#"|alert().crit(lambda: "requests" < 10)"#),
            "idle" => write!(script, r#"|alert().warn(lambda: "requests" < 10)"#),
            _ => write!(
                script,
                r#"|alert().warn(lambda: "cpu" > 80).crit(lambda: "cpu" > {})"#,
                self.cpu_limit()
            ),
        };
        if self.task == "rack" {
            script += ".id('{{ .Tags.rack }}')";
        } else if !self.has_default_id {
            script += ".id('{{ .TaskName }}/{{ .Tags.host }}')";
        }
        if !self.repeats {
            script += ".stateChangesOnly()";
        }
        let _ = write!(script, ".details('').topic('{}')", self.topic);
        if let Some(pager) = self.pager {
            let _ = write!(script, ".pagerDuty2().routingKey('{pager}')");
        }
        let _ = write!(script, ".post('http://r{}')", self.webhook);
        rules::build(&script, TaskType::Stream)
    }

    fn cpu_limit(&self) -> u64 {
        if self.is_strict { 82 } else { 90 }
    }

    fn level(&self, host: usize, Sample { cpu, requests, .. }: Sample) -> Level {
        match (self.task, self.filter) {
            _ if self.is_deleted => Level::Ok,
            (_, Filter::Tag) if host == TAGGED_HOST => Level::Ok,
            (_, Filter::Field) if host == FRUGAL_HOST => Level::Ok,
            ("idle", _) if requests >= 10 => Level::Ok,
            ("idle", _) if self.is_strict => Level::Critical,
            ("idle", _) => Level::Warning,
            _ if cpu > self.cpu_limit() => Level::Critical,
            _ if cpu > 80 => Level::Warning,
            _ => Level::Ok,
        }
    }

    /// The level of each firing alert, by its ID. One host's point can arrive a flush interval
    /// after another's, so an alert is certain only of what one host has shown for that long.
    fn alerts(&self, measurements: &Measurements, at: Duration) -> BTreeMap<String, Level> {
        let mut alerts = BTreeMap::new();
        for host in 0..ACTIVE_HOSTS {
            let level_at = |at| self.level(host, measurements.sample(host, at));
            let earlier =
                (1..=OVERTAKEN).map(|n| level_at(at.saturating_sub(COLLECT_INTERVAL * n)));
            let level = earlier.fold(level_at(at), Level::min);
            if level == Level::Ok {
                continue;
            }
            let rack = rack_of(host);
            let id = match self.task {
                "rack" => format!("r{rack}"),
                _ if self.has_default_id => format!("load:host=h{host},rack=r{rack}"),
                task => format!("{task}/h{host}"),
            };
            let highest = alerts.entry(id).or_insert(level);
            *highest = level.max(*highest);
        }
        alerts
    }
}

impl Route {
    fn json(&self) -> Str {
        let Self { topic, name, address, .. } = self;
        let (kind, options) = if self.is_pager {
            ("pagerduty2", json!({"routing-key": address.to_string()}))
        } else {
            ("post", json!({"url": format!("http://r{address}")}))
        };
        let mut spec = json!({"id": name, "topic": topic, "kind": kind, "options": options});
        match self.notify {
            Notify::Off => {}
            Notify::Single => spec["notify"] = json!({}),
            Notify::Grouped => {
                spec["notify"] = json!({"group-by": [], "wait": "2s", "interval": "10s"});
            }
        }
        if self.is_only_critical {
            spec["match"] = json!(["level=CRITICAL"]);
        }
        spec.to_string().into()
    }
}

impl Site {
    pub(super) fn plans(&self) -> BTreeMap<Str, Plan> {
        self.rules.iter().map(|rule| (rule.task.into(), rule.plan())).collect()
    }

    /// The tasks that have changed. `None` is a deletion.
    pub(super) fn plans_since(&self, old: &Self) -> Vec<(Str, Option<Plan>)> {
        let changed = self.rules.iter().filter(|rule| !old.rules.contains(rule));
        changed.map(|rule| (rule.task.into(), (!rule.is_deleted).then(|| rule.plan()))).collect()
    }

    /// The handlers that have changed, and then those that are gone, in the order of `apply`.
    pub(super) fn handlers_since(&self, old: &Self) -> Registers {
        let defined = |site: &Self| {
            let routes = site.routes.iter().filter(|route| !route.is_deleted);
            let entry =
                |route: &Route| (RegisterKey::handler(route.topic, &route.name), route.json());
            routes.map(entry).collect::<BTreeMap<_, _>>()
        };
        let (old, new) = (defined(old), defined(self));
        let gone = old.keys().filter(|key| !new.contains_key(key)).map(|key| (key.clone(), None));
        let changed = new.iter().filter(|(key, json)| old.get(key) != Some(json));
        changed.map(|(key, json)| (key.clone(), Some(json.clone()))).chain(gone).collect()
    }

    pub(super) fn changes_since(&self, old: &Self) -> String {
        let rules = self.rules.iter().filter(|rule| !old.rules.contains(rule));
        let routes = self.routes.iter().filter(|route| !old.routes.contains(route));
        format!("{:?} {:?}", rules.collect::<Vec<_>>(), routes.collect::<Vec<_>>())
    }

    /// The receivers of the `old` site that now have a successor, and its deleted webhooks.
    pub(super) fn moved_from(&self, old: &Self) -> Vec<Address> {
        let mut pairs = Vec::new();
        for (old, new) in old.routes.iter().zip(&self.routes) {
            let is_deleted_webhook = !old.is_pager && !old.is_deleted && new.is_deleted;
            pairs.push((old.address, if is_deleted_webhook { Address::MAX } else { new.address }));
        }
        for (old, new) in old.rules.iter().zip(&self.rules) {
            pairs.push((old.webhook, new.webhook));
            pairs.extend(old.pager.zip(new.pager));
        }
        pairs.into_iter().filter(|(old, new)| old != new).map(|(old, _)| old).collect()
    }

    /// The alerts that are firing at a time, and are meant for a receiver.
    pub(super) fn meant_for(
        &self,
        address: Address,
        measurements: &Measurements,
        at: Duration,
    ) -> Belief {
        let mut meant = Belief::new();
        for rule in &self.rules {
            let routes = self.routes.iter().filter(|route| {
                !route.is_deleted && route.address == address && route.topic == rule.topic
            });
            for (id, level) in rule.alerts(measurements, at) {
                let subject = |group| Subject { group, task: rule.task.into(), id: id.clone() };
                if rule.webhook == address || rule.pager == Some(address) {
                    meant.insert(subject(None), level);
                }
                for route in routes.clone() {
                    if level == Level::Critical || !route.is_only_critical {
                        let is_grouped = route.notify == Notify::Grouped;
                        let group = is_grouped.then(|| format!("{}/{}", route.topic, route.name));
                        meant.insert(subject(group), level);
                    }
                }
            }
        }
        meant
    }
}
