//! A pair of Prometheus replicas that send their alerts to a cluster, while any of the replicas or
//! members fails.
//!
//! Receivers must get each change of level once and in time, and never a lower level than an alert
//! has. `replica` follows Prometheus's rules for sending, and `verdict` judges a run by the
//! conditions alone.

mod conditions;
mod replica;
mod verdict;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use alert::received::{DEFAULT_TOPIC, PostedAlert};
use member::Command;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rpc::RegisterKey;
use serde_json::json;

use self::conditions::Conditions;
use self::replica::Replica;
use crate::beliefs::receivers::Receivers;
use crate::network::random_below;
use crate::simulate::parse_seeds;
use crate::world::{Settings, World};

/// Conditions change and failures begin during this time.
const LENGTH: Duration = Duration::from_mins(90);

/// The longest time between the requests of one replica to different members.
const SPREAD: Duration = Duration::from_millis(400);

/// The addresses of a webhook without `notify`, and of a pager with it.
const RECEIVERS: [u32; 2] = [1, 2];

#[derive(Clone, Debug, clap::Args)]
pub struct PrometheusOptions {
    /// One seed, or a range A..B that excludes B. The seed also chooses the number of members, and
    /// whether they share one address.
    #[arg(long, default_value = "0..30", value_parser = parse_seeds)]
    seeds: Range<u64>,
    /// Print everything that happens.
    #[arg(long)]
    story: bool,
}

impl PrometheusOptions {
    pub(crate) fn runs(&self) -> Vec<PrometheusRun> {
        self.seeds.clone().map(|seed| PrometheusRun { seed, story: self.story }).collect()
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct PrometheusRun {
    seed: u64,
    story: bool,
}

/// Shows the command that repeats the run.
impl fmt::Display for PrometheusRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "simulate prometheus --seeds {}", self.seed)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    ReplicaRestarts(usize),
    /// Its requests arrive a minute and a half late.
    ReplicaLags(usize),
    BothReplicasRestart,
    Killed(usize),
    Stopped(usize),
    Paused(usize),
    /// The member reaches neither the other members nor the replicas.
    Offline(usize),
    /// The member still gets the replicas' requests.
    Partitioned(usize),
    AllMembersDown,
}

/// The replicas, and their requests on the way to the cluster.
struct Senders {
    replicas: [Replica; 2],
    has_one_address: bool,
    conditions: Conditions,
    /// By time of arrival. A request without a member goes to the shared address.
    requests: BTreeMap<(Duration, u64), (Option<usize>, Vec<PostedAlert>)>,
    sent: u64,
    rng: StdRng,
}

impl PrometheusRun {
    /// Returns the story, which is empty unless it was asked for, and all that went wrong.
    pub(crate) fn run(self) -> (String, Vec<String>) {
        let Self { seed, story } = self;
        let members = [3, 3, 3, 3, 2, 2, 1][(seed % 7) as usize];
        let mut world =
            World::formed(seed, members, Settings { narrate: story, ..Settings::default() });
        world.receivers = Some(Receivers::default());
        define_handlers(&mut world);

        let mut rng = StdRng::seed_from_u64(seed);
        let mut senders = Senders {
            replicas: Replica::pair(&mut rng, world.now),
            has_one_address: seed % 2 == 1,
            conditions: Conditions::random(&mut rng, LENGTH),
            requests: BTreeMap::new(),
            sent: 0,
            rng,
        };
        let mut failures = Vec::new();
        while world.now < LENGTH {
            let calm =
                Duration::from_mins(7) + random_below(&mut senders.rng, Duration::from_mins(8));
            senders.run(&mut world, calm);
            let (failure, length) = senders.choose_failure(members);
            failures.push((failure, world.now..world.now + length));
            senders.suffer(&mut world, failure, length);
        }
        senders.run(&mut world, verdict::SETTLING);
        (world.story_text(), verdict::judge(&world, &senders.conditions, &failures))
    }
}

fn define_handlers(world: &mut World) {
    let [webhook, pager] = RECEIVERS;
    let handlers = [
        json!({"id": "webhook", "kind": "post", "options": {"url": format!("http://r{webhook}")}}),
        json!({
            "id": "pager", "kind": "pagerduty2", "options": {"routing-key": pager.to_string()},
            "notify": {},
        }),
    ];
    let registers = handlers.map(|mut spec| {
        spec["topic"] = DEFAULT_TOPIC.into();
        let key = RegisterKey::handler(DEFAULT_TOPIC, spec["id"].as_str().unwrap_or_default());
        (key, Some(spec.to_string().into()))
    });
    let shared = world.command_now(0, Command::Share(registers.into()));
    assert!(matches!(shared, Some(Ok(_))), "failed to deploy: {shared:?}");
}

impl Senders {
    fn choose_failure(&mut self, members: usize) -> (Failure, Duration) {
        let replica = self.rng.random_range(0..2);
        let member = self.rng.random_range(0..members);
        let mut possible = vec![
            Failure::ReplicaRestarts(replica),
            Failure::ReplicaLags(replica),
            Failure::BothReplicasRestart,
            Failure::AllMembersDown,
            Failure::Killed(member),
            Failure::Stopped(member),
            Failure::Paused(member),
        ];
        // A member without peers can't tell its isolation from the end of its senders.
        possible.extend((members > 1).then_some(Failure::Offline(member)));
        possible
            .extend((members > 1 && !self.has_one_address).then_some(Failure::Partitioned(member)));
        let failure = *possible.choose(&mut self.rng).expect("there are some");

        // The longest failures outlast a lease and its stale time.
        let is_short = failure == Failure::BothReplicasRestart || self.rng.random();
        let longest = Duration::from_mins(if is_short { 5 } else { 30 });
        (failure, Duration::from_secs(10) + random_below(&mut self.rng, longest))
    }

    fn suffer(&mut self, world: &mut World, failure: Failure, length: Duration) {
        world.say(|| format!("{failure:?} for {length:?}"));
        let all: Vec<usize> = (0..world.machines.len()).collect();
        let end = world.now + length;
        match failure {
            Failure::ReplicaRestarts(n) => self.replicas[n].restart(end),
            Failure::ReplicaLags(n) => self.replicas[n].lags_until = end,
            Failure::BothReplicasRestart => {
                self.replicas.iter_mut().for_each(|one| one.restart(end));
            }
            Failure::Killed(n) => world.kill(n),
            Failure::Stopped(n) => world.stop(n),
            Failure::Paused(n) => world.pause(n),
            Failure::Offline(n) => {
                world.network.offline.insert(n);
            }
            Failure::Partitioned(n) => {
                let others: Vec<usize> = all.iter().copied().filter(|other| *other != n).collect();
                world.network.partition(&[n], &others);
            }
            Failure::AllMembersDown => all.iter().for_each(|n| world.kill(*n)),
        }

        self.run(world, length);

        world.say(|| "the failure ends".to_owned());
        world.network.heal();
        world.network.offline.clear();
        for n in all {
            world.resume(n);
            if world.machines[n].member.is_none() {
                world.start(n);
            }
        }
    }

    /// Runs the replicas and the cluster.
    fn run(&mut self, world: &mut World, time: Duration) {
        let end = world.now + time;
        while world.now < end {
            let evaluations = self.replicas.iter().map(|replica| replica.next_evaluation);
            let arrival = self.requests.keys().next().map(|(at, _)| *at);
            let next = evaluations.chain(arrival).fold(end, Duration::min);
            world.run(next.saturating_sub(world.now));
            self.evaluate(world);
            while let Some(request) =
                self.requests.first_entry().filter(|one| one.key().0 <= world.now)
            {
                let (member, alerts) = request.remove();
                let serving = world.machines(World::takes_alerts);
                if let Some(member) = member.or_else(|| serving.choose(&mut self.rng).copied()) {
                    world.post_alerts(member, alerts);
                }
            }
        }
    }

    fn evaluate(&mut self, world: &World) {
        let targets: Vec<Option<usize>> = if self.has_one_address {
            vec![None]
        } else {
            (0..world.machines.len()).map(Some).collect()
        };
        for replica in self.replicas.iter_mut().filter(|one| one.next_evaluation <= world.now) {
            let (departure, requests) = replica.evaluate(world.now, &self.conditions);
            for target in &targets {
                // The requests of one replica to one address arrive in order.
                let mut at = departure;
                for alerts in &requests {
                    at += random_below(&mut self.rng, SPREAD);
                    self.sent += 1;
                    self.requests.insert((at, self.sent), (*target, alerts.clone()));
                }
            }
        }
    }
}
