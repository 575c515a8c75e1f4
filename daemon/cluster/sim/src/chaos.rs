//! A chaos run: random writes, edits and faults from one seed, then a calm period, then the checks.

mod fault;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::builder::RangedU64ValueParser;
use member::Command;
use model::{ClusterId, MemberId};
use rand::rngs::StdRng;
use rand::{Rng, RngExt, SeedableRng};

pub(crate) use fault::FaultKind;

use crate::agenda::Agenda;
use crate::check::{Campaign, RECOVERY};
use crate::counts::Counts;
use crate::machine::running;
use crate::network::random_below;
use crate::rules::{DELETED_TOPIC, TOPICS};
use crate::world::{COMES_AND_GOES, Settings, World, handler};
use crate::write::{Destination, SPREADS};
use fault::Undo;

/// The number of tasks if they are spread. Otherwise there is one.
const SPREAD_TASKS: usize = 3;
/// Longest time between full syncs (5 min ± 10 %), which repair anything that retries missed.
const FULL_SYNC: Duration = Duration::from_secs(330);
/// Members that were removed while they were away learn of it within this time.
const REMOVAL_NOTICED: Duration = Duration::from_mins(5);
/// By this time all series are old enough to be ordered, and all windows are full.
const FIRST_FAULT: Duration = Duration::from_mins(1);
const MAX_OPEN_FAULTS: usize = 2;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ChaosPlan {
    #[arg(long, value_enum, default_value_t)]
    pub(crate) campaign: Campaign,
    /// Number of members, which start as one cluster.
    #[arg(long, default_value_t = 3)]
    #[arg(value_parser = RangedU64ValueParser::<usize>::from(1..=1000))]
    pub(crate) members: usize,
    /// Minutes of chaos before the calm period.
    #[arg(long, default_value_t = 10)]
    pub(crate) minutes: u64,
    /// `[alert] redundancy`; 0 means every member. Default: 0, 1 or 2, depending on the seed.
    #[arg(long)]
    pub(crate) redundancy: Option<usize>,
    /// `[cluster] task-members`; 0 means every member.
    #[arg(long, default_value_t = 0)]
    pub(crate) task_members: usize,
    /// Number of zones, which the hosts are in by turns. A power cut hits one zone.
    #[arg(long, default_value_t = 1)]
    #[arg(value_parser = RangedU64ValueParser::<usize>::from(1..=1000))]
    pub(crate) zones: usize,
    /// Where the writers send their points. Default: each in turn, depending on the seed.
    #[arg(long)]
    pub(crate) destination: Option<Destination>,
    /// `[alert] delay-per-member`, in seconds.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) delay: u64,
    /// Mean time between events, in milliseconds.
    #[arg(long, default_value_t = 5000, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) every: u64,
    /// The number of the only host that faults begin at. Default: any.
    #[arg(long = "host", value_name = "HOST")]
    pub(crate) machine: Option<usize>,
    /// Print everything that happens in the first seed.
    #[arg(long)]
    pub(crate) story: bool,
    /// Faults that may happen.
    #[arg(skip)]
    pub(crate) kinds: Vec<FaultKind>,
}

impl ChaosPlan {
    pub(crate) fn redundancy(&self, seed: u64) -> usize {
        self.redundancy.unwrap_or([0, 1, 0, 2][(seed / 2 % 4) as usize])
    }

    pub(crate) fn destination(&self, seed: u64) -> Destination {
        // The offset combines each destination with each spread and redundancy.
        let all =
            [Destination::Influxdb, Destination::Both, Destination::Cluster, Destination::Polled];
        self.destination.unwrap_or(all[((seed + seed / 4) % 4) as usize])
    }
}

enum Action {
    Edit,
    Undo(Undo),
    Throttle(usize),
    /// The administrator checks that an added member has joined.
    VerifyAdded(usize),
    /// Runs the periodic checks.
    Check,
}

pub(crate) struct ChaosRun<'a> {
    plan: &'a ChaosPlan,
    pub(crate) world: World,
    /// Faults by kind.
    pub(crate) counts: Counts,
    rng: StdRng,
    agenda: Agenda<Action>,
    end: Duration,
    open_faults: usize,
    /// The machines with the fault [`FaultKind::Throttle`].
    throttled: BTreeSet<usize>,
    /// Members that were removed or had their disk replaced. Their latest edits may be lost.
    forgiven: Vec<MemberId>,
    /// Machines and members whose disk was lost and that still have to be removed.
    lost: Vec<(usize, MemberId)>,
    /// Time of the last `member add` for each machine.
    added: BTreeMap<usize, Duration>,
    edits: u64,
}

impl<'a> ChaosRun<'a> {
    /// Runs one seed. The results are in `world.checks`.
    pub(crate) fn run(seed: u64, plan: &'a ChaosPlan) -> Self {
        let mut run = Self::new(seed, plan);
        run.chaos();
        run.settle();
        run
    }

    /// Forms the cluster and defines its handlers.
    fn new(seed: u64, plan: &'a ChaosPlan) -> Self {
        let settings = Settings {
            redundancy: plan.redundancy(seed),
            delay: Duration::from_secs(plan.delay),
            task_members: plan.task_members,
            zones: plan.zones,
            destination: plan.destination(seed),
            spread: SPREADS[(seed % 2) as usize],
            narrate: plan.story,
            ..Settings::default()
        };
        let mut world = World::formed(seed, plan.members, settings);
        world.checks.campaign = plan.campaign;
        for (topic, id) in TOPICS.map(|topic| (topic, "h")).into_iter().chain([(TOPICS[0], "i")]) {
            let defined = world.define(0, topic, id, None);
            assert!(matches!(defined, Some(Ok(_))), "failed to define a handler: {defined:?}");
        }
        world.define_reporting_handlers();
        world.run(Duration::from_secs(12));
        world.define_tasks(if plan.task_members > 0 { SPREAD_TASKS } else { 1 });
        Self {
            plan,
            end: world.now + Duration::from_mins(plan.minutes),
            world,
            counts: Counts::default(),
            rng: StdRng::seed_from_u64(seed ^ 0x0063_6861_6f73),
            agenda: Agenda::new(),
            open_faults: 0,
            throttled: BTreeSet::new(),
            forgiven: Vec::new(),
            lost: Vec::new(),
            added: BTreeMap::new(),
            edits: 0,
        }
    }

    /// Schedules an action after a random delay with the given mean.
    fn schedule(&mut self, mean: Duration, action: Action) {
        self.agenda.add(self.world.now + random_below(&mut self.rng, 2 * mean), action);
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.rng.random::<f64>() < probability
    }

    /// Picks a random machine that meets a condition.
    fn pick(&mut self, condition: impl Fn(&World, usize) -> bool) -> Option<usize> {
        let machines = self.world.machines(condition);
        let at = self.rng.next_u64() as usize;
        (!machines.is_empty()).then(|| machines[at % machines.len()])
    }

    fn chaos(&mut self) {
        self.world.set_pace(Some(Duration::from_millis(self.plan.every)));
        self.schedule(Duration::from_secs(1), Action::Check);
        if self.plan.kinds.is_empty() {
            self.run_for(self.end.saturating_sub(self.world.now));
            return;
        }
        self.schedule(Duration::from_secs(40), Action::Edit);
        self.run_for(FIRST_FAULT);
        while self.world.now < self.end {
            match self.plan.campaign {
                Campaign::Single => self.run_single_fault(),
                Campaign::Several => {
                    if self.open_faults < MAX_OPEN_FAULTS {
                        self.fault();
                    }
                    self.run_for_about(Duration::from_secs(20));
                }
            }
        }
    }

    /// Runs one fault, and the recovery from it.
    fn run_single_fault(&mut self) {
        self.run_for_about(Duration::from_secs(5));
        self.fault();
        if self.open_faults == 0 {
            return;
        }
        while self.open_faults > 0 {
            self.step(Duration::MAX);
        }
        self.repair();
        if self.world.now < self.end {
            self.run_for(RECOVERY);
            self.world.check_states();
        }
    }

    fn run_for_about(&mut self, mean: Duration) {
        let time = random_below(&mut self.rng, 2 * mean);
        self.run_for(time);
    }

    fn run_for(&mut self, time: Duration) {
        let until = self.world.now + time;
        while self.step(until) {}
        self.world.run(until.saturating_sub(self.world.now));
    }

    /// Runs the next action. Returns false if none is due by `until`.
    fn step(&mut self, until: Duration) -> bool {
        let Some((at, action)) = self.agenda.pop(until) else { return false };
        self.world.run(at.saturating_sub(self.world.now));
        self.act(action);
        true
    }

    fn act(&mut self, action: Action) {
        match action {
            Action::Edit => {
                self.edit();
                self.schedule(Duration::from_secs(40), Action::Edit);
            }
            Action::Throttle(n) => self.throttle(n),
            Action::Undo(undo) => self.undo(undo),
            Action::VerifyAdded(n) => self.verify_added(n),
            Action::Check => {
                self.world.check_limits();
                self.world.check_registers();
                self.world.check_readiness();
                if self.chance(0.1)
                    && let Some(n) = self.pick(World::is_in_cluster)
                {
                    self.world.copy_disk(n);
                }
                self.schedule(Duration::from_secs(5), Action::Check);
            }
        }
    }

    /// Defines or deletes a handler, or deletes a topic.
    fn edit(&mut self) {
        let Some(n) = self.pick(World::is_serving) else { return };
        self.edits += 1;
        let id = format!("x{}", self.rng.next_u64() % 4);
        let command = match self.rng.next_u64() % 10 {
            0..2 => Command::DeleteHandler { topic: "edited".into(), id: id.as_str().into() },
            2 => Command::DeleteHandler { topic: TOPICS[2].into(), id: COMES_AND_GOES.into() },
            3..5 => Command::DeleteTopic { topic: DELETED_TOPIC.into() },
            5..7 => handler(TOPICS[2], COMES_AND_GOES, None),
            _ => handler("edited", &id, Some(&format!("t{}", self.edits))),
        };
        self.world.command(n, command);
    }

    /// Ends all faults, and checks the levels a minute later. Then waits until every pending event
    /// must have arrived, even if each owner waits for its turn, and runs the final checks.
    fn settle(&mut self) {
        self.end = self.world.now;
        // New events would repair a wrong level by chance.
        self.world.set_pace(None);
        while let Some((_, action)) = self.agenda.pop(Duration::MAX) {
            if let Action::Undo(undo) = action {
                self.undo(undo);
            }
        }
        self.repair();
        let main = self.main_cluster();
        let world = &mut self.world;
        world.run(RECOVERY);
        world.check_levels();
        world.check_states();
        world.check_reports();
        world.calm(&main, FULL_SYNC + Duration::from_secs(self.plan.delay * main.len() as u64));
        world.check_events();
        if self.plan.campaign == Campaign::Single {
            world.check_limits();
            world.check_registers();
            world.check_resurrection(&main, &self.forgiven);
            self.delete_topic_during_absence(&main);
        }
    }

    /// Makes one running cluster of all machines, as an administrator would. The faults end with
    /// that.
    fn repair(&mut self) {
        let members = self.plan.members;
        (0..members).for_each(|n| self.world.resume(n));
        let stopped = |world: &World| world.machines.iter().all(|machine| !machine.stopping);
        self.world.run_until(Duration::from_mins(1), stopped);
        (0..members).for_each(|n| self.world.start(n));
        self.world.poll(Duration::from_secs(1), Duration::from_secs(30), is_one_cluster);
        self.replace_lost_members();
        self.remove_ghosts();
        // Members that were removed while they were away are notified one per minute.
        let deadline = self.world.now + REMOVAL_NOTICED;
        while !self.members_list_each_other() && self.world.now < deadline {
            self.world.run(Duration::from_secs(5));
        }
        self.add_standalone_members();
        for fault in &mut self.world.observed.faults {
            fault.to = fault.to.min(self.world.now);
        }
        self.world.say(|| "all faults have ended".to_owned());
    }

    /// Deletes a topic while a member that holds event states of it is stopped.
    fn delete_topic_during_absence(&mut self, members: &[usize]) {
        let [by, .., away] = *members else { return };
        let world = &mut self.world;
        world.stop(away);
        world.run_until(Duration::from_mins(1), |world| world.machines[away].member.is_none());
        let deleted = world.command_now(by, Command::DeleteTopic { topic: DELETED_TOPIC.into() });
        world.start(away);
        if matches!(deleted, Some(Ok(_))) {
            world.run(Duration::from_secs(15));
            world.check_deleted(DELETED_TOPIC, members);
        }
    }

    fn members_list_each_other(&self) -> bool {
        let main = self.main_cluster();
        main.iter().all(|n| main.iter().all(|other| self.world.lists(*n, *other) == Some(true)))
    }

    /// Returns the machines of the largest cluster.
    fn main_cluster(&self) -> Vec<usize> {
        let mut by_cluster: BTreeMap<ClusterId, Vec<usize>> = BTreeMap::new();
        for (n, member) in running(&self.world.machines) {
            by_cluster.entry(member.cluster()).or_default().push(n);
        }
        // If every member is alone, the one that stayed in the cluster holds the cluster's data.
        let size = |machines: &Vec<usize>| (machines.len(), self.world.is_in_cluster(machines[0]));
        by_cluster.into_values().max_by_key(size).unwrap_or_default()
    }
}

/// True if the roster of each machine lists the members of all machines, and no others.
fn is_one_cluster(world: &World) -> bool {
    let all: BTreeSet<_> = world.machines.iter().map(|machine| machine.id).collect();
    running(&world.machines)
        .all(|(_, member)| member.roster().live_members().map(|(id, _)| id).eq(&all))
}
