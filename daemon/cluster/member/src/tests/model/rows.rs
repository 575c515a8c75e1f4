//! The configurations to check.

use std::time::Duration;

use rpc::Call;

use super::judge::knows;
use super::run::Order;
use crate::Command;
use crate::tests::world::World;

/// The remaining budget of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Faults {
    pub(super) losses: u8,
    pub(super) deaths: u8,
    pub(super) starts: u8,
}

/// A configuration; MEMBERSHIP.md lists them.
#[derive(Clone, Copy)]
pub(super) struct Row {
    what: &'static str,
    /// Creates the members before any command.
    pub(super) begin: fn() -> World,
    /// The commands and the members that receive them, at any moment.
    pub(super) orders: &'static [(usize, Order)],
    /// Calls that arrive in any order.
    pub(super) free: &'static [Call],
    /// True if their responses also arrive in any order, instead of at once.
    pub(super) late_answers: bool,
    pub(super) faults: Faults,
    /// Maximum number of times the event is sent.
    pub(super) copies: usize,
    /// An additional check of each final state.
    pub(super) ends: fn(&World) -> Option<String>,
    /// True if it runs with the unit tests.
    pub(super) quick: bool,
}

/// The calls that change the membership.
const MEMBERSHIP: &[Call] = &[Call::Join, Call::Roster, Call::Drain];
/// The calls involved in delivering and handing over an event.
const EVENTS: &[Call] = &[Call::Drain, Call::Roster, Call::Frame];

const NONE: Faults = Faults { losses: 0, deaths: 0, starts: 0 };
const LOSS: Faults = Faults { losses: 1, ..NONE };
const DEATH: Faults = Faults { deaths: 1, ..NONE };
const REBIRTH: Faults = Faults { deaths: 1, starts: 1, ..NONE };

impl Row {
    pub(super) fn title(&self) -> String {
        let Faults { losses, deaths, starts } = self.faults;
        let faults = [(losses, "loss"), (deaths, "crash"), (starts, "restart")];
        let faults = faults.iter().filter(|(n, _)| *n > 0).map(|(n, what)| format!(", {n} {what}"));
        format!("{}{}", self.what, faults.collect::<String>())
    }
}

/// Creates `all` members, of which the first `cluster` form a cluster.
fn members(all: usize, cluster: usize) -> World {
    let mut world = World::new(all);
    for at in 1..cluster {
        let add = Command::AddMember { rpc_address: format!("m{at}:9091").into() };
        assert!(world.command(0, add).is_ok());
    }
    world.run(Duration::from_secs(5));
    world
}

fn with_handler() -> World {
    let mut world = members(2, 2);
    world.put_handler(0, "cpu", "h", "post");
    world
}

fn any(_: &World) -> Option<String> {
    None
}

/// Checks that these members list each other.
fn together(world: &World, members: &[usize]) -> Option<String> {
    let apart = members.iter().find(|at| !knows(world, members[0], **at));
    apart.map(|at| format!("{} does not have {at} in its cluster", members[0]))
}

/// Two members of one cluster, without commands.
const PAIR: Row = Row {
    what: "",
    begin: || members(2, 2),
    orders: &[],
    free: MEMBERSHIP,
    late_answers: false,
    faults: NONE,
    copies: 0,
    ends: any,
    quick: true,
};

/// A planted fault: the removed member never learns of its removal.
pub(super) fn planted() -> Row {
    let begin = || {
        let mut world = members(2, 2);
        world.cut.extend([(0, 1), (1, 0)]);
        world
    };
    Row { what: "cut off for ever", begin, orders: &[(0, Order::Remove(1))], ..PAIR }
}

pub(super) fn rows() -> Vec<Row> {
    use Order::{Add, Raise, Remove};
    let kinds = [
        Row {
            what: "two members add each other",
            begin: || members(2, 1),
            orders: &[(0, Add(1)), (1, Add(0))],
            late_answers: true,
            ..PAIR
        },
        Row {
            what: "two members add a third",
            begin: || members(3, 1),
            orders: &[(0, Add(2)), (1, Add(2))],
            ends: |world| {
                let free = !knows(world, 0, 2) && !knows(world, 1, 2);
                free.then(|| "neither has added it".to_owned())
            },
            ..PAIR
        },
        Row {
            what: "both of a cluster add a third",
            begin: || members(3, 2),
            orders: &[(0, Add(2)), (1, Add(2))],
            ends: |world| together(world, &[0, 1, 2]),
            ..PAIR
        },
        Row {
            what: "two remove each other",
            late_answers: true,
            orders: &[(0, Remove(1)), (1, Remove(0))],
            ends: |world| knows(world, 0, 1).then(|| "they are a cluster".to_owned()),
            ..PAIR
        },
        Row {
            what: "one is removed by both of the others",
            begin: || members(3, 3),
            orders: &[(0, Remove(2)), (1, Remove(2))],
            ends: |world| {
                let there = knows(world, 0, 2) || knows(world, 1, 2);
                there.then(|| "it is there".to_owned()).or_else(|| together(world, &[0, 1]))
            },
            ..PAIR
        },
        Row {
            what: "one is removed while it adds a third",
            begin: || members(3, 2),
            orders: &[(0, Remove(1)), (1, Add(2))],
            quick: false,
            ..PAIR
        },
        Row {
            what: "one is removed and added again",
            late_answers: true,
            orders: &[(0, Remove(1)), (0, Add(1))],
            ..PAIR
        },
        Row {
            what: "one is removed while an event is handled",
            begin: with_handler,
            orders: &[(0, Raise), (1, Raise), (0, Remove(1))],
            free: EVENTS,
            copies: 1,
            ..PAIR
        },
    ];
    let mut rows = Vec::new();
    for kind in kinds {
        rows.push(kind);
        for faults in [LOSS, DEATH, REBIRTH] {
            let copies = kind.copies * (1 + usize::from(faults.deaths));
            // With a fault, a command may fail, and the user would repeat it.
            rows.push(Row { faults, quick: false, copies, ends: any, ..kind });
        }
    }
    rows
}
