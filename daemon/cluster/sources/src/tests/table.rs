//! The table of `docs/time.md`: each kind of source against each kind of rule, pushed and polled.
//!
//! The right result of a cell follows from the samples in their true order, without the engine.

mod polled;
mod pushed;
mod rules;
mod samples;

use self::polled::Options;
use self::rules::{Rule, Run, Script};
use self::samples::{MINUTE, Source};

/// What the script of a cell needs in order to be right.
#[derive(Clone, Copy, Debug)]
enum Cell {
    Right,
    /// The `stream.lateness()` that the task advises.
    Lateness,
    /// The rule makes no sense for the source.
    Omitted,
}

/// What else a cell needs if its points are polled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Polled {
    /// It is right with the default options.
    Same,
    /// It is right only with the longer options of its row.
    Longer,
    /// It is wrong even with those, so the points must be pushed.
    Push,
}

use self::Cell::{Lateness, Omitted, Right};
use self::Polled::{Longer, Push, Same};

const RULES: [Rule; 7] = [
    Rule::EachPoint,
    Rule::Threshold,
    Rule::For,
    Rule::Sum,
    Rule::Max,
    Rule::Expire,
    Rule::Deadman,
];

struct Row {
    source: Source,
    cells: [Cell; 7],
    /// The entries for omitted cells are ignored.
    polled: [Polled; 7],
    /// Options with which polls go back far enough for every sample.
    longer: Options,
}

#[rustfmt::skip]
fn table() -> [Row; 11] {
    let row = |source, cells, polled, longer| Row { source, cells, polled, longer };
    let default = Options::DEFAULT;
    let lateness = |minutes| Options { lateness: minutes * MINUTE, ..default };
    let events = [Right, Right, Omitted, Lateness, Lateness, Right, Right];
    let changes = [Right, Right, Right, Omitted, Omitted, Omitted, Omitted];
    // A `deadman` is right as long as some points of each interval are read.
    let but_deadman = |need| [need, need, need, need, need, need, Same];
    // Checks find the slow requests, but too late for the changes of a level to be in order.
    let changes_need = |need| [Same, need, need, Same, Same, need, Same];
    [
        row(samples::steady_fleet(),     [Right; 7], [Same; 7],           default),
        row(samples::uneven_fleet(),     [Right; 7], [Same; 7],           default),
        row(samples::clock_set_back(),   [Right; 7], [Push; 7],           lateness(6)),
        row(samples::access_log(1),      events,     changes_need(Longer), lateness(3)),
        row(samples::access_log(1_000),  events,     but_deadman(Push),   lateness(3)),
        row(samples::cloudwatch(),       [Right; 7], [Same; 7],           default),
        row(samples::builds(),           events,     but_deadman(Longer), lateness(41)),
        row(samples::hourly_upload(),    [Right; 7], [Same; 7],           default),
        row(samples::resending_source(), [Right; 7], [Same; 7],           default),
        row(samples::door_sensor(),      changes,    [Same; 7],           default),
        row(samples::daily_check(),      [Right; 7], [Same; 7],           default),
    ]
}

/// The lateness that the task has advised last.
fn advised_lateness(run: &Run) -> Option<i64> {
    let mut advice = run.advice.iter().rev();
    let (_, rest) = advice.find_map(|text| text.split_once("stream.lateness("))?;
    let (minutes, _) = rest.split_once("m)")?;
    Some(minutes.parse::<i64>().ok()? * MINUTE)
}

/// Returns the script with which the cell is right.
fn check_pushed(source: &Source, rule: Rule, cell: Cell) -> Result<Script, String> {
    let mut script = Script::plain(rule);
    let plain = pushed::run(source, script);
    match cell {
        Right | Omitted => return plain.check().map(|()| script),
        _ if plain.judge().is_ok() => return Err("it needs no setting".to_owned()),
        Lateness => {
            script.lateness = Some(advised_lateness(&plain).ok_or("no lateness is advised")?);
        }
    }
    pushed::run(source, script).check().map(|()| script)
}

/// `longer` is the run with the longer options, if the row has any.
fn check_polled(cell: Polled, default: &Run, longer: Option<&Run>) -> Result<(), String> {
    if cell == Same {
        default.check()?;
        return longer.map_or(Ok(()), Run::check);
    }
    if default.judge().is_ok() {
        return Err("it is right with the default options".to_owned());
    }
    let longer = longer.ok_or("the row has no longer options")?;
    match cell {
        Push if longer.judge().is_ok() => Err("it is right with longer options".to_owned()),
        Push => Ok(()),
        Same | Longer => longer.check(),
    }
}

/// Returns what is wrong with the cells of a row.
fn check_row(Row { source, cells, polled, longer }: &Row) -> Vec<String> {
    let mut wrong = Vec::new();
    let mut scripts = Vec::new();
    let mut expected = Vec::new();
    for (n, rule) in RULES.into_iter().enumerate().filter(|(n, _)| !matches!(cells[*n], Omitted)) {
        match check_pushed(source, rule, cells[n]) {
            Ok(script) => {
                scripts.push(script);
                expected.push(polled[n]);
            }
            Err(why) => wrong.push(format!("{}, {rule:?}, pushed: {why}", source.name)),
        }
    }

    let default = polled::run(source, &scripts, Options::DEFAULT);
    let longer = (*longer != Options::DEFAULT).then(|| polled::run(source, &scripts, *longer));
    for (n, Script { rule, .. }) in scripts.iter().enumerate() {
        let longer = longer.as_ref().map(|runs| &runs[n]);
        if let Err(why) = check_polled(expected[n], &default[n], longer) {
            wrong.push(format!("{}, {rule:?}, polled: {why}", source.name));
        }
    }
    wrong
}

#[test]
fn each_rule_is_right_for_each_source_with_just_the_settings_that_the_table_names() {
    let wrong: Vec<_> = table().iter().flat_map(check_row).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
