//! All excuses for a deviation from the data. A deviation without one fails the run.
//!
//! Each excuse is a limit that the docs state, on the page that its comment names.

use std::time::Duration;

use super::RECOVERY;
use super::case::Case;
use super::case::Deviation::{False, Late, Level, Lost, Order, Report, Total, Twice, Unrepeated};
use crate::chaos::FaultKind::{
    self, Clock, ClockFarBehind, Edit, Influxdb, Kill, LateData, LostData, LostDisk, Offline,
    OldDisk, Overflow, Partition, Pause, Power, Receiver, RepeatedData, Subscriptions, Tcp,
    Throttle, Upgrade,
};
use crate::host::{COLLECT_INTERVAL, rack_of};
use crate::node::true_time;
use crate::observed::{EventName, Fault};
use crate::rules::{DEADMAN_INTERVAL, DEADMAN_TOPIC, EDITED_TOPIC, RACK_TOPIC};
use crate::world::{SNAPSHOT_INTERVAL, World};

/// An event is delivered and reported to the other members within this time after it is due.
const IN_FLIGHT: Duration = Duration::from_secs(2);
/// A fault affects events up to this long after its end, by their own time: writers retry for 20 s,
/// and rules remember as much.
const AFTERMATH: Duration = Duration::from_secs(40);

/// An excuse for what happens in a single fault.
struct Excuse {
    name: &'static str,
    faults: &'static [FaultKind],
    applies: fn(&Case, &Fault, &World) -> bool,
}

const EXCUSES: &[Excuse] = &[
    // Members that do not hear from each other both send (faults.md).
    Excuse {
        name: "both-sides-send",
        faults: &[Partition, Tcp, Offline, Throttle],
        applies: |case, _, _| matches!(case.deviation, Twice | Order),
    },
    // A member fails after the receiver has an event, and before the others know (faults.md).
    Excuse {
        name: "in-flight",
        faults: &[Kill, Power, OldDisk, LostDisk, Pause, Offline],
        applies: |case, fault, _| {
            matches!(case.deviation, Twice | Order)
                && case.arrivals[0].0.abs_diff(fault.from) < IN_FLIGHT
        },
    },
    // The old and the new version of a task both raise an event (faults.md).
    Excuse {
        name: "both-versions-send",
        faults: &[Edit],
        applies: |case, fault, _| case.deviation == Twice && case.at < fault.from + 2 * IN_FLIGHT,
    },
    // Events wait while no member can compute or deliver them (faults.md).
    Excuse {
        name: "nobody-can-send",
        faults: &[Power, Receiver, Overflow],
        applies: |case, _, _| case.deviation == Late,
    },
    // Members need a moment to notice a lost write, and the next point may come sooner (faults.md).
    Excuse {
        name: "not-yet-noticed",
        faults: &[LostData, LateData],
        applies: |case, fault, world| {
            let raised = world.observed.events.get(&case.name).and_then(|event| event.raised);
            case.deviation == False && raised.is_some_and(|(_, by)| by == fault.host)
        },
    },
    // A `deadman` counts points when they arrive, by the clock of its member. InfluxDB does not
    // know that time (changes-and-gaps.md, limits.md).
    Excuse {
        name: "deadman-by-arrival",
        faults: &[Power, Subscriptions, Influxdb, Overflow, RepeatedData, Clock],
        applies: |case, _, _| &*case.name.topic == DEADMAN_TOPIC,
    },
    // Only changes of level are sent for a gap (changes-and-gaps.md).
    Excuse {
        name: "repeat-in-gap",
        faults: &[Power, Subscriptions, Influxdb, Overflow],
        applies: |case, _, _| case.deviation == Unrepeated,
    },
    // The hosts of a sum lag behind each other by more than the lateness (time.md).
    Excuse {
        name: "hosts-lag",
        faults: &[Influxdb],
        applies: |case, _, _| &*case.name.topic == RACK_TOPIC,
    },
    // Without InfluxDB, no member may have all points, or the state that they led to (faults.md).
    Excuse {
        name: "no-influxdb",
        faults: &[Power, Overflow, Partition, Tcp, Upgrade],
        applies: |_, _, world| !world.settings.has_influxdb(),
    },
    // Without InfluxDB, a window that an edit replaces has to fill anew (changes-and-gaps.md).
    Excuse {
        name: "no-history",
        faults: &[Edit],
        applies: |case, _, world| {
            &*case.name.topic == EDITED_TOPIC && !world.settings.has_influxdb()
        },
    },
    // A gap shows only if the writers collect newer points during it (changes-and-gaps.md).
    Excuse {
        name: "brief-gap",
        faults: &[Subscriptions],
        applies: |_, fault, _| fault.to < fault.from + COLLECT_INTERVAL + IN_FLIGHT,
    },
    // A read skips the points before the newest that a series has had (changes-and-gaps.md).
    Excuse { name: "overtaken-at-gap", faults: &[Power, Overflow], applies: begins_within_burst },
    // A side of a partition that has no member of a task starts it from its history (faults.md).
    Excuse {
        name: "stand-in",
        faults: &[Partition, Tcp],
        applies: |case, _, world| case.deviation == False && world.settings.task_members > 0,
    },
    // A task that can read no state starts its totals over (faults.md).
    Excuse {
        name: "new-totals",
        faults: &[Upgrade],
        applies: |case, _, _| case.deviation == Total,
    },
    // Points that are over ten minutes ahead of the clock are not ordered, and windows drop them
    // (time.md).
    Excuse { name: "points-ahead", faults: &[ClockFarBehind], applies: |_, _, _| true },
];

/// Returns the name of the excuse for a case.
pub(super) fn excuse(world: &World, case: &Case) -> Option<&'static str> {
    match case.deviation {
        Lost => excuse_loss(world, case),
        Level | Report => excuse_level(world, case),
        // After a copy or a read, a task skips a write that its state includes (faults.md).
        _ if counts_only_repeats(world, case) => Some("deadman-by-repeat"),
        // The same alert has come from a clock that was ahead, and that time has yet to come
        // (limits.md).
        Twice if follows_the_future(world, case) => Some("time-ahead"),
        _ => {
            let mut faults =
                world.observed.faults.iter().filter(|fault| affects(world, fault, case));
            let excuse = faults.find_map(|fault| {
                let mut of_kind =
                    EXCUSES.iter().filter(|excuse| excuse.faults.contains(&fault.kind));
                of_kind.find(|excuse| (excuse.applies)(case, fault, world))
            });
            excuse.map(|excuse| excuse.name)
        }
    }
}

/// True if batches from the rack of an alert were overtaking each other when a gap began. After a
/// power cut, that was at the last snapshot.
fn begins_within_burst(case: &Case, fault: &Fault, world: &World) -> bool {
    let number = case.name.id.rsplit(['h', 'r']).next().and_then(|number| number.parse().ok());
    let mut starts = vec![fault.from];
    if fault.kind == Power {
        starts.clone_from(&world.observed.saved);
        starts.retain(|at| (*at..*at + SNAPSHOT_INTERVAL).contains(&fault.from));
    }
    world.observed.bursts.iter().any(|&(sent, host)| {
        number.map(rack_of) == Some(rack_of(host))
            && starts.iter().any(|start| (sent..sent + world.settings.spread).contains(start))
    })
}

fn follows_the_future(world: &World, case: &Case) -> bool {
    world.observed.of_id(&case.name).any(|(other, event)| {
        case.name.at < other.at && event.raised.is_some_and(|(raised, _)| raised < case.name.time())
    })
}

fn affects(world: &World, fault: &Fault, case: &Case) -> bool {
    let mut began = case.name.time().min(case.at);
    if &*case.name.topic == DEADMAN_TOPIC {
        // A `deadman` that loses its state knows a silent host again only after two counts.
        let at = true_time(began.saturating_sub(DEADMAN_INTERVAL)).0 - 1;
        let last = world.observed.last_expected(&EventName { at, ..case.name.clone() });
        began = last.filter(|last| last.level != alert::Level::Ok).map_or(began, EventName::time);
    }
    fault.from <= case.at + IN_FLIGHT && began.saturating_sub(fault.to) <= AFTERMATH
}

/// True if a repeated write was the only sign of life in this interval or the one before.
fn counts_only_repeats(world: &World, case: &Case) -> bool {
    let name = &case.name;
    let ends = (name.id.clone(), name.time().saturating_sub(DEADMAN_INTERVAL))
        ..=(name.id.clone(), name.time());
    let mut truths = world.data.iter().flat_map(|data| data.truths.values());
    &*name.topic == DEADMAN_TOPIC
        && truths.any(|truth| truth.only_repeats.range(ends.clone()).next().is_some())
}

fn excuse_loss(world: &World, case: &Case) -> Option<&'static str> {
    let event = &world.observed.events[&case.name];
    if event.is_lost_with_disk {
        // The only disk that held the event is gone (faults.md).
        return Some("disk-lost");
    }
    // A member that was cut off drops its events for the state of another one (faults.md).
    event.is_withdrawn.then_some("withdrawn")
}

fn excuse_level(world: &World, case: &Case) -> Option<&'static str> {
    let observed = &world.observed;
    let is_forgotten = |&(sent, by): &(Duration, usize)| {
        observed.lost_disks.iter().any(|(at, n)| *n == by && (sent..sent + RECOVERY).contains(at))
    };
    if case.arrivals.iter().any(is_forgotten) {
        // The sender of the wrong level lost its disk before a sync (LEVELS.md).
        return Some("disk-lost");
    }
    // A `deadman` that has lost its state does not know the hosts that stay silent (LEVELS.md).
    let is_silent = &*case.name.topic == DEADMAN_TOPIC && case.name.level != alert::Level::Ok;
    (is_silent && case.name.time() <= observed.loaded + 2 * DEADMAN_INTERVAL)
        .then_some("unknown-host")
}
