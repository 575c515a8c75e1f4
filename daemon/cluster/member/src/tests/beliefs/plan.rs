//! Invents the steps of a run from a seed.

use std::time::Duration;

use alert::Level;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use super::receiver::Behaviour;
use super::{HANDLERS, MINUTE, SECOND, TIMEOUT};

const STEPS: usize = 60;
const ALERTS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

#[derive(Clone, Debug)]
pub(super) enum Step {
    Wait(Duration),
    /// The task raises an event on all members that are running.
    Raise(String, Level),
    /// The receiver of this handler changes its behaviour.
    Behave(&'static str, Behaviour),
    /// This handler gets another address.
    Move(&'static str),
    Kill(usize),
    Start(usize),
}

fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    choices[rng.next_u32() as usize % choices.len()]
}

/// At most one member is down at a time. In the end all faults are repaired, and things settle.
pub(super) fn random(seed: u64, members: usize) -> Vec<Step> {
    let rng = &mut StdRng::seed_from_u64(seed);
    let mut steps = Vec::new();
    let mut levels = [Level::Ok; ALERTS.len()];
    let mut down = None;
    let kills = seed % 4 != 3;
    for _ in 0..STEPS {
        match rng.next_u32() % 22 {
            0..11 if members > 1 || down.is_none() => {
                let alert = rng.next_u32() as usize % ALERTS.len();
                let level = match levels[alert] {
                    Level::Ok => pick(rng, &[Level::Warning, Level::Critical]),
                    _ => pick(rng, &[Level::Ok, Level::Ok, Level::Warning, Level::Critical]),
                };
                levels[alert] = level;
                steps.push(Step::Raise(ALERTS[alert].to_owned(), level));
            }
            11..17 => {
                let handler = pick(rng, &HANDLERS);
                steps.push(Step::Behave(handler, behaviour(rng)));
            }
            17 => steps.push(Step::Wait(TIMEOUT + 2 * MINUTE)),
            20.. if members > 1 || down.is_none() => {
                steps.push(Step::Move(pick(rng, &["plain", "notify"])));
            }
            _ if !kills => {}
            _ if down.is_some() => steps.extend(down.take().map(Step::Start)),
            _ => {
                down = Some(rng.next_u32() as usize % members);
                steps.extend(down.map(Step::Kill));
            }
        }
        steps.push(Step::Wait(pick(rng, &[1, 3, 10, 25, 60]) * SECOND));
    }
    steps.extend(down.map(Step::Start));
    steps.extend(HANDLERS.map(|handler| Step::Behave(handler, Behaviour::Accepts)));
    steps.push(Step::Wait(7 * MINUTE));
    steps
}

fn behaviour(rng: &mut StdRng) -> Behaviour {
    use Behaviour::{Accepts, Fails, LosesResponses, Refuses, RefusesAlert};
    let alert = pick(rng, &ALERTS);
    pick(rng, &[Accepts, Accepts, Refuses, Fails, LosesResponses, RefusesAlert(alert)])
}
