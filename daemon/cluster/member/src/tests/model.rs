//! Checks complete members with stateright. Users change the membership concurrently, and the
//! resulting calls arrive in every order, are lost, or reach a dead member. Time passes only while
//! no such call is in flight; packets, disks and syncs are instant. From each final state, the
//! members run on for a few minutes, and must then agree.
//!
//! `make model` checks all configurations and prints their numbers of states. The quick ones run
//! with the unit tests. `MODEL=WORDS` selects the configurations with those words in their title.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "times the checks; the member never sees this clock"
)]

mod judge;
mod rows;
mod run;

use std::collections::HashMap;
use std::hash::{Hash, Hasher};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use stateright::{Checker, HasDiscoveries, Model, Property};

use rows::{Row, planted, rows};
use run::{Run, Step};

/// The time limit for one configuration.
const LIMIT: Duration = Duration::from_mins(5);

const AGREED: &str = "in the end all agree";

/// A state is the path that leads to it. Two paths are the same state if they have the same
/// fingerprint.
#[derive(Clone, Debug)]
struct State {
    way: Vec<Step>,
    print: u128,
    next: Vec<Step>,
    /// The violation found after the members have run on from here.
    wrong: Option<String>,
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.print.hash(hasher);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.print == other.print
    }
}

/// A configuration, and cached results for its final states, which many paths lead to.
struct Check {
    row: Row,
    ends: Mutex<HashMap<u128, Option<String>>>,
}

impl Check {
    fn after(&self, way: Vec<Step>) -> State {
        let mut run = Run::new(&self.row);
        for step in &way {
            run.take(step);
        }
        let print = run.print();
        let next = run.next();
        let mut wrong = None;
        if next.is_empty() {
            let known = self.ends.lock().expect("no panic").get(&print).cloned();
            wrong = known.unwrap_or_else(|| judge::calm(run));
            self.ends.lock().expect("no panic").insert(print, wrong.clone());
        }
        State { way, print, next, wrong }
    }
}

impl Model for Check {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![self.after(Vec::new())]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Step>) {
        actions.extend(state.next.iter().cloned());
    }

    fn next_state(&self, state: &State, step: Step) -> Option<State> {
        let way = state.way.iter().cloned().chain([step]).collect();
        Some(self.after(way))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always(AGREED, |_, state: &State| state.wrong.is_none())]
    }
}

/// Checks these configurations, prints a table row for each, and returns the violations.
fn check(rows: impl Iterator<Item = Row>) -> String {
    let words = std::env::var("MODEL").unwrap_or_default();
    let mut wrong = String::new();
    for row in rows.filter(|row| row.title().contains(&words)) {
        let title = row.title();
        let began = Instant::now();
        let checker = Check { row, ends: Mutex::default() }.checker().threads(2).timeout(LIMIT);
        let checker = checker.finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
        let states = checker.unique_state_count();
        let took = began.elapsed();
        let broken = checker.discovery(AGREED);
        let found = match broken {
            Some(_) => "broken",
            None if took < LIMIT => "hold",
            None => "hold as far as five minutes go",
        };
        println!("| {title} | {states} | {found} | <!-- {:.1} s -->", took.as_secs_f64());
        if let Some(path) = broken {
            let last = path.last_state();
            let steps: Vec<String> = last.way.iter().map(|step| format!("{step:?}")).collect();
            let why = last.wrong.as_deref().unwrap_or_default();
            let way = format!("{title}: {why}\n    {}\n", steps.join("\n    "));
            println!("{way}");
            wrong.push_str(&way);
        }
    }
    wrong
}

#[test]
fn members_that_cannot_agree_are_reported() {
    let wrong = check([planted()].into_iter());
    assert!(wrong.contains("differ on each other"), "{wrong}");
}

#[test]
#[ignore = "up to five minutes a configuration: make model"]
fn all_configurations_end_well() {
    let wrong = check(rows().into_iter());
    assert!(wrong.is_empty(), "{wrong}");
}

mod slow {
    use super::*;

    #[test]
    fn quick_changes_of_membership_end_well_in_every_order() {
        let wrong = check(rows().into_iter().filter(|row| row.quick));
        assert!(wrong.is_empty(), "{wrong}");
    }
}
