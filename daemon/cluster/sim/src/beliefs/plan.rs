//! Invents the steps of a run.

use std::collections::BTreeSet;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

use super::receivers::{Address, Behaviour};
use super::site::{Filter, Notify, Route, Rule, Site};

const STEPS: usize = 30;
const TOPICS: [&str; 2] = ["north", "south"];
/// The pagers in scripts. Several rules can have the same one.
const SCRIPT_PAGERS: [Option<Address>; 3] = [None, Some(0), Some(1)];
/// A member has exited, or has taken its place again, after this time.
const TRANSITION: Duration = Duration::from_secs(15);

pub(super) enum Step {
    Wait(Duration),
    /// One `apply`.
    Deploy(Site),
    Behave(Address, Behaviour),
    Kill(usize),
    Stop(usize),
    Start(usize),
}

impl Step {
    pub(super) fn length(&self) -> Duration {
        if let Self::Wait(time) = self { *time } else { Duration::ZERO }
    }
}

struct Planner<'a> {
    rng: &'a mut StdRng,
    site: Site,
    /// The highest address so far.
    last_address: Address,
}

/// Returns the first definitions, and the steps. At most one member is down at a time, and in the
/// end all failures are over.
pub(super) fn random(rng: &mut StdRng, members: usize) -> (Site, Vec<Step>) {
    let mut planner = Planner { rng, site: Site::default(), last_address: 1 };
    planner.define();
    let first = planner.site.clone();

    let mut steps = vec![Step::Wait(Duration::from_mins(1))];
    let mut down = None;
    let mut failing = BTreeSet::new();
    for _ in 0..STEPS {
        match planner.rng.random_range(0..10) {
            0..6 if members > 1 || down.is_none() => {
                planner.edit();
                steps.push(Step::Deploy(planner.site.clone()));
            }
            6 | 7 => {
                let address = planner.address_in_use();
                let failures = [Behaviour::Refuses, Behaviour::Fails, Behaviour::LosesResponses];
                failing.insert(address);
                steps.push(Step::Behave(address, planner.pick(&failures)));
            }
            8 => {
                let repair = |address| Step::Behave(address, Behaviour::Accepts);
                steps.extend(std::mem::take(&mut failing).into_iter().map(repair));
            }
            _ => {
                steps.push(if let Some(member) = down.take() {
                    Step::Start(member)
                } else {
                    let member = *down.insert(planner.rng.random_range(0..members));
                    if planner.rng.random() { Step::Kill(member) } else { Step::Stop(member) }
                });
                steps.push(Step::Wait(TRANSITION));
            }
        }
        steps.push(Step::Wait(Duration::from_secs(planner.pick(&[1, 5, 20, 20, 60, 60, 400]))));
    }
    steps.extend(down.map(Step::Start));
    steps.extend(failing.into_iter().map(|address| Step::Behave(address, Behaviour::Accepts)));
    (first, steps)
}

impl Planner<'_> {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        *choices.choose(self.rng).expect("there are some")
    }

    fn new_address(&mut self) -> Address {
        self.last_address += 1;
        self.last_address
    }

    fn address_in_use(&mut self) -> Address {
        let Site { rules, routes } = &self.site;
        let in_scripts = rules.iter().flat_map(|rule| rule.pager.into_iter().chain([rule.webhook]));
        let all: Vec<_> = routes.iter().map(|route| route.address).chain(in_scripts).collect();
        self.pick(&all)
    }

    fn define(&mut self) {
        for task in ["busy", "idle", "rack"] {
            let rule = Rule {
                task,
                is_deleted: false,
                has_default_id: true,
                is_strict: self.rng.random(),
                filter: Filter::None,
                repeats: task == "idle" && self.rng.random_bool(0.3),
                topic: TOPICS[0],
                webhook: self.new_address(),
                pager: self.pick(&SCRIPT_PAGERS),
            };
            self.site.rules.push(rule);
        }
        for (topic, is_pager) in
            TOPICS.into_iter().flat_map(|topic| [(topic, true), (topic, false)])
        {
            let address = self.new_address();
            let notify = self.pick(&[Notify::Off, Notify::Off, Notify::Single, Notify::Grouped]);
            let name = format!("h{address}");
            let (is_deleted, is_only_critical) = (false, false);
            let route =
                Route { topic, name, is_deleted, is_pager, address, notify, is_only_critical };
            self.site.routes.push(route);
        }
    }

    fn edit(&mut self) {
        let choice = self.rng.random_range(0..5);
        if choice <= 2 {
            let index = self.rng.random_range(0..self.site.rules.len());
            self.site.rules[index] = self.edited_rule(self.site.rules[index].clone());
        }
        if choice >= 2 {
            let index = self.rng.random_range(0..self.site.routes.len());
            self.site.routes[index] = self.edited_route(self.site.routes[index].clone());
        }
    }

    fn edited_rule(&mut self, old: Rule) -> Rule {
        let filters = [Filter::None, Filter::Harmless, Filter::Tag, Filter::Field];
        match self.rng.random_range(0..8) {
            _ if old.is_deleted => Rule { is_deleted: false, ..old },
            0 => Rule { is_deleted: true, ..old },
            1 => Rule { has_default_id: !old.has_default_id, ..old },
            2 => Rule { is_strict: !old.is_strict, ..old },
            3 => Rule { topic: self.pick(&TOPICS), ..old },
            4 => Rule { webhook: self.new_address(), ..old },
            5 => Rule { pager: self.pick(&SCRIPT_PAGERS), ..old },
            _ => Rule { filter: self.pick(&filters), ..old },
        }
    }

    /// A webhook without `notify` is only a filter of events, so it promises nothing about alerts
    /// that its `match` or its absence has kept from it, or that it now sends as a group.
    fn edited_route(&mut self, old: Route) -> Route {
        match self.rng.random_range(0..6) {
            _ if old.is_deleted => Route { is_deleted: false, ..old },
            0 if old.is_pager || old.notify != Notify::Off => Route { is_deleted: true, ..old },
            1 if old.is_pager => Route { is_only_critical: !old.is_only_critical, ..old },
            2 => Route { name: format!("h{}", self.new_address()), ..old },
            3 if !old.is_pager && old.notify == Notify::Off => {
                Route { notify: Notify::Single, ..old }
            }
            3 => {
                Route { notify: self.pick(&[Notify::Off, Notify::Single, Notify::Grouped]), ..old }
            }
            _ => Route { address: self.new_address(), ..old },
        }
    }
}
