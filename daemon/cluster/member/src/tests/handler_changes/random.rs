//! Random edits of a pager's handler, between level changes and restarts. After each step, the open
//! incidents are exactly the alerts that the handler is meant to have, and no incident that should
//! stay open was resolved on the way.

use std::collections::BTreeMap;
use std::ops::Range;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use super::*;

const STEPS: usize = 25;

/// The level of each open incident, by routing key and ID.
type Incidents = BTreeMap<(String, Str), Level>;

fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    choices[rng.next_u32() as usize % choices.len()]
}

fn random_handler(rng: &mut StdRng) -> String {
    let key = pick(rng, &["a", "a", "b", ""]);
    let notify = pick(rng, &["", "", " notify", " grouped"]);
    let matcher = pick(rng, &["", " level=CRITICAL", " alert=~x|y"]);
    if key.is_empty() { String::new() } else { format!("pager {key}{notify}{matcher}") }
}

fn expected(handler: &str, levels: &BTreeMap<&str, Level>) -> Incidents {
    let mut incidents = Incidents::new();
    let Some(key) = handler.split(' ').nth(1) else { return incidents };
    for (id, level) in levels {
        let is_meant = *level != Level::Ok
            && (*level == Critical || !handler.contains("CRITICAL"))
            && (*id != "z" || !handler.contains("alert="));
        if is_meant {
            let id = if handler.contains("grouped") { "cpu/h" } else { id };
            let known = incidents.entry((key.to_owned(), id.into())).or_default();
            *known = (*level).max(*known);
        }
    }
    incidents
}

fn check(members: usize, seeds: Range<u64>) {
    for seed in seeds {
        let rng = &mut StdRng::seed_from_u64(seed);
        let mut world = World::cluster(members);
        let mut handler = String::new();
        let mut levels = BTreeMap::new();
        let mut down = None;
        let mut open = Incidents::new();
        let mut story = vec![format!("{members} members, seed {seed}")];
        for _ in 0..STEPS {
            match rng.next_u32() % 10 {
                0..4 => {
                    handler = random_handler(rng);
                    let member = (0..members).find(|member| Some(*member) != down);
                    define(&mut world, member.expect("one is up"), "h", &handler);
                    story.push(format!("handler: {handler}"));
                }
                4..9 => {
                    let id = pick(rng, &["x", "y", "z"]);
                    let level = pick(rng, &[Level::Ok, Warning, Critical, Critical]);
                    levels.insert(id, level);
                    raise(&mut world, id, level);
                    story.push(format!("{id} is {level}"));
                }
                _ => {
                    if down.is_none() {
                        down = Some(rng.next_u32() as usize % members);
                        world.kill(down.expect("just set"));
                    } else {
                        world.start(down.take().expect("it is down"));
                    }
                    if members == 1 {
                        world.start(down.take().expect("it was killed"));
                    }
                    story.push(format!("down: {down:?}"));
                }
            }
            world.run(15 * SECOND);

            let before = open.clone();
            let expect = expected(&handler, &levels);
            for (address, id, level) in requests(&mut world) {
                story.push(format!("  {id} {level} to {address}"));
                let key = (address, id);
                let stays_open = before.contains_key(&key) && expect.contains_key(&key);
                assert!(level != Level::Ok || !stays_open, "{}", story.join("\n"));
                open.insert(key, level);
            }
            open.retain(|_, level| *level != Level::Ok);
            assert_eq!(open, expect, "{}", story.join("\n"));
        }
    }
}

#[test]
fn a_pager_has_exactly_the_alerts_that_are_meant_for_it() {
    check(1, 0..30);
    check(3, 0..8);
}

#[test]
#[ignore = "takes a minute"]
fn many_more_runs_leave_the_right_incidents_open() {
    for members in 1..=3 {
        check(members, 1_000..1_200);
    }
}
