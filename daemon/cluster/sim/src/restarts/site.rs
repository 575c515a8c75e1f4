//! The hosts and the rules of a restart case. Incidents begin and end all the time: before the
//! outage, within it, and across both of its ends.

use std::ops::Range;
use std::time::Duration;

use tick::TaskType;

use crate::host::Sample;
use crate::rules;
use crate::world::World;

/// Stops reporting for good in the middle of the outage.
pub(super) const DYING_HOST: usize = 1;
/// Is silent for minutes, and reports again shortly before the outage.
pub(super) const RETURNING_HOST: usize = 2;
/// Always reports at a third of the usual rate.
pub(super) const SLOW_HOST: usize = 3;

/// The interval of both `deadman` rules.
pub(super) const DEADMAN_INTERVAL: Duration = Duration::from_mins(1);

/// Each rule is a task of its own, and has a topic with the same name. `verdict` computes the same
/// rules.
pub(super) const RULES: [(&str, &str); 6] = [
    ("threshold", r#"stream|from('load').groupBy('host')|alert().crit(lambda: "cpu" > 90)"#),
    (
        "for",
        r#"stream|from('load').groupBy('host')|alert().crit(lambda: "requests" < 10).for(20s)"#,
    ),
    (
        "sum",
        r#"stream|from('load')|window().period(30s).every(30s).fillPeriod()|sum('watts')
           |alert().crit(lambda: "sum" != 12000)"#,
    ),
    (
        "batch",
        r#"batch|query('SELECT sum(watts) FROM db.autogen.load').period(30s).every(30s).offset(15s)
           |alert().crit(lambda: "sum" != 12000)"#,
    ),
    ("silent", "stream|from('beat').groupBy('host')|deadman(0.0, 1m)"),
    ("slow", "stream|from('beat').groupBy('host')|deadman(7.0, 1m)"),
];

/// Defines the rules and their handlers, and starts the writers.
pub(super) fn define(world: &mut World, outage: Range<Duration>) {
    for (name, _) in RULES {
        let defined = world.define(0, name, "h", None);
        assert!(matches!(defined, Some(Ok(_))), "failed to define a handler: {defined:?}");
    }
    let plans = RULES.map(|(name, rule)| {
        let script = format!(
            r#"{rule}.id('{name}-{{{{ index .Tags "host" }}}}').details('').stateChangesOnly()
               .topic('{name}')"#
        );
        let task_type = if name == "batch" { TaskType::Batch } else { TaskType::Stream };
        (name.into(), rules::build(&script, task_type))
    });
    world.define_scripted_tasks(
        plans.into(),
        Box::new(move |host, time| sample(&outage, host, time)),
    );
}

fn sample(outage: &Range<Duration>, host: usize, time: Duration) -> Sample {
    // Each host goes through the same incidents, at other times.
    let second = time.as_secs() + 15 * host as u64;
    // That leaves time for a flush and a poll.
    let returned = outage.start.saturating_sub(Duration::from_secs(25));
    let has_beat = match host {
        DYING_HOST => time < (outage.start + outage.end) / 2,
        RETURNING_HOST => time < Duration::from_mins(2) || returned <= time,
        SLOW_HOST => time.as_secs().is_multiple_of(15),
        _ => true,
    };
    Sample {
        cpu: if second % 300 < 15 { 99 } else { 10 },
        written: 0,
        // The second dip is too short to alert.
        requests: if matches!(second % 300, 100..140 | 200..210) { 5 } else { 10 },
        watts: if host == 0 && second.is_multiple_of(125) { 101 } else { 100 },
        has_beat,
        errors: 0,
    }
}
