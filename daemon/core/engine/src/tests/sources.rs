//! The table of `docs/time.md`: each kind of source against each kind of rule, with default options.
//!
//! The right result of a cell follows from the samples in their true order, without the engine.

mod rules;
mod samples;

use model::Duration;

use self::rules::{Rule, Run};
use self::samples::Source;

/// What a cell of the table needs in order to be right.
#[derive(Clone, Copy, Debug)]
enum Cell {
    Right,
    /// The `stream.lateness()` that the task advises.
    Lateness,
    /// The `barrier` that the task advises.
    Barrier,
    /// The rule makes no sense for the source.
    Omitted,
}

use self::Cell::{Barrier, Lateness, Omitted, Right};

const RULES: [Rule; 7] = [
    Rule::EachPoint,
    Rule::Threshold,
    Rule::For,
    Rule::Sum,
    Rule::Max,
    Rule::Expire,
    Rule::Deadman,
];

#[rustfmt::skip]
fn table() -> [(Source, [Cell; 7]); 11] {
    [
        (samples::steady_fleet(),     [Right, Right, Right,   Right,    Right,    Right,   Right]),
        (samples::uneven_fleet(),     [Right, Right, Right,   Right,    Right,    Right,   Right]),
        (samples::clock_set_back(),   [Right, Right, Right,   Right,    Right,    Right,   Right]),
        (samples::access_log(1),      [Right, Right, Omitted, Lateness, Lateness, Right,   Right]),
        (samples::access_log(1_000),  [Right, Right, Omitted, Lateness, Lateness, Right,   Right]),
        (samples::cloudwatch(),       [Right, Right, Right,   Right,    Right,    Right,   Right]),
        (samples::builds(),           [Right, Right, Omitted, Lateness, Lateness, Right,   Right]),
        (samples::hourly_upload(),    [Right, Right, Right,   Right,    Right,    Right,   Right]),
        (samples::resending_source(), [Right, Right, Right,   Right,    Right,    Right,   Right]),
        (samples::door_sensor(),      [Right, Right, Barrier, Omitted,  Omitted,  Omitted, Omitted]),
        (samples::daily_check(),      [Right, Right, Right,   Right,    Right,    Right,   Right]),
    ]
}

/// The lateness that the task has advised last.
fn advised_lateness(run: &Run) -> Option<Duration> {
    let mut advice = run.advice.iter().rev();
    let (_, rest) = advice.find_map(|text| text.split_once("stream.lateness("))?;
    let (minutes, _) = rest.split_once("m)")?;
    Some(Duration::from_secs(60 * minutes.parse::<i64>().ok()?))
}

fn check(source: &Source, rule: Rule, cell: Cell) -> Result<(), String> {
    let plain = match cell {
        Omitted => return Ok(()),
        _ => rule.run(source, None, ""),
    };
    let run = match cell {
        Right | Omitted => plain,
        _ if plain.judge().is_ok() => return Err("it needs no setting".to_owned()),
        Lateness => {
            let lateness = advised_lateness(&plain).ok_or("no lateness is advised")?;
            rule.run(source, Some(lateness), "")
        }
        Barrier => {
            let barrier = "|barrier().idle(1m)";
            let is_advised = plain.advice.iter().any(|text| text.contains(barrier));
            is_advised.then(|| rule.run(source, None, barrier)).ok_or("no barrier is advised")?
        }
    };
    run.judge()?;
    match run.problems.first() {
        Some(series) => Err(format!("it is right, but there is a problem: {series}")),
        None => Ok(()),
    }
}

#[test]
fn each_rule_is_right_for_each_source_or_the_task_names_the_setting_that_it_needs() {
    let mut wrong = Vec::new();
    for (source, cells) in table() {
        for (rule, cell) in RULES.into_iter().zip(cells) {
            if let Err(why) = check(&source, rule, cell) {
                wrong.push(format!("{}, {rule:?}: {why}", source.name));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
