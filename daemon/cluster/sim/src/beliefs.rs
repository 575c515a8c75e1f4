//! Random edits of rules and handlers, between failures of receivers and members.
//!
//! Each receiver believes what it was last told. Once things have settled, that must be exactly the
//! alerts that are firing and meant for it, and it must never have been told of an end while the
//! alert was still meant for it. `site` computes that from the definitions and the data, without the
//! engine. `plan` invents the steps of a run, and `verdict` judges it.

mod plan;
pub(crate) mod receivers;
mod site;
mod verdict;

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use member::Command;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use self::plan::Step;
use self::receivers::{Behaviour, Receivers};
use self::site::{Measurements, Site};
use self::verdict::Course;
use crate::simulate::parse_seeds;
use crate::world::{Settings, World};

/// The time between the last step and the verdict.
const SETTLING: Duration = Duration::from_mins(8);

#[derive(Clone, Debug, clap::Args)]
pub struct BeliefOptions {
    /// One seed, or a range A..B that excludes B. The seed also chooses one to three members.
    #[arg(long, default_value = "0..30", value_parser = parse_seeds)]
    seeds: Range<u64>,
    /// Print everything that happens.
    #[arg(long)]
    story: bool,
}

impl BeliefOptions {
    pub(crate) fn runs(&self) -> Vec<Run> {
        self.seeds.clone().map(|seed| Run { seed, story: self.story }).collect()
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Run {
    seed: u64,
    story: bool,
}

/// Shows the command that repeats the run.
impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "simulate beliefs --seeds {}", self.seed)
    }
}

impl Run {
    /// Returns the story, which is empty unless it was asked for, and all that went wrong.
    pub(crate) fn run(self) -> (String, Vec<String>) {
        let Self { seed, story } = self;
        let members = 1 + (seed % 3) as usize;
        let mut rng = StdRng::seed_from_u64(seed);
        let (site, steps) = plan::random(&mut rng, members);
        let measurements = Measurements::random(&mut rng, steps.iter().map(Step::length).sum());

        // With the short timeout, events expire within a run.
        let delivery_timeout = Duration::from_mins(if rng.random() { 8 } else { 60 });
        let settings = Settings { delivery_timeout, narrate: story, ..Settings::default() };
        let mut world = World::formed(seed, members, settings);
        world.receivers = Some(Receivers::default());
        share(&mut world, site.handlers_since(&Site::default()));
        let script = measurements.clone();
        world
            .define_scripted_tasks(site.plans(), Box::new(move |host, at| script.sample(host, at)));

        let mut course = Course::new(site, measurements);
        for step in steps {
            take(step, &mut world, &mut course);
        }
        world.run(SETTLING);
        (world.story_text(), course.judge(&world))
    }
}

fn take(step: Step, world: &mut World, course: &mut Course) {
    let now = world.now;
    match step {
        Step::Wait(time) => world.run(time),
        Step::Deploy(site) => {
            let old = course.site();
            world.say(|| format!("deploy {}", site.changes_since(old)));
            let mut registers = site.handlers_since(old);
            for (task, plan) in site.plans_since(old) {
                registers.push(world.task_register(&task, plan));
            }
            course.deploy(now, site);
            share(world, registers);
        }
        Step::Behave(address, behaviour) => {
            world.say(|| format!("receiver {address}: {behaviour:?}"));
            course.set_failing(now, Some(address), behaviour != Behaviour::Accepts);
            world.receivers.as_mut().expect("they were set").behave(address, behaviour);
        }
        Step::Kill(member) => {
            course.set_failing(now, None, true);
            world.kill(member);
        }
        Step::Stop(member) => {
            course.set_failing(now, None, true);
            world.stop(member);
        }
        Step::Start(member) => {
            course.set_failing(now, None, false);
            world.start(member);
        }
    }
}

fn share(world: &mut World, registers: site::Registers) {
    let up = world.machines(|world, n| world.machines[n].is_up());
    // The member that has run the longest is up to date.
    let by = up.into_iter().min_by_key(|n| world.machines[*n].since).expect("a member is up");
    let shared = world.command_now(by, Command::Share(registers));
    assert!(matches!(shared, Some(Ok(_))), "failed to deploy: {shared:?}");
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each run has a rare order of edits and outages, which the seeds in CI lack.
    #[test]
    fn receivers_end_up_right_after_rare_edits() {
        for (case, seed) in [
            ("a recovery waits for a handler that no member has", 26_059),
            ("an alert ends while its handler moves", 27_190),
            ("a former rule's backlog overwrites another rule's incident", 28_145),
            ("a handler is deleted while its message is on the way", 30_120),
            ("a returning member's event may have arrived, and its end has expired", 31_075),
            ("a farewell follows the alert's return under another key", 32_148),
        ] {
            let (_, faults) = Run { seed, story: false }.run();
            assert_eq!(faults, Vec::<String>::new(), "{case}");
        }
    }
}
