//! Checks that the data of a test reached its alerts. A rule that gets no data is as silent as a
//! correct one, so a test that expects no alerts would pass without proving anything.

use std::collections::BTreeSet;
use std::sync::Arc;

use engine::{LogLevel, NodeStats, TaskStats};
use model::{Point, Str, nearest};
use replay::{LogLine, Observations};
use tick::TaskType;

use super::script::Script;

/// A summary of the data that a test feeds to its script.
#[derive(Default)]
pub(super) struct InputSummary {
    has_points: bool,
    has_answers: bool,
    /// The names of all fields and tags.
    names: BTreeSet<Str>,
}

impl InputSummary {
    /// Records points that are written to the task.
    pub(super) fn points(&mut self, points: &[Arc<Point>]) {
        self.has_points |= !points.is_empty();
        self.note_names(points);
    }

    /// Records lines that queries can return.
    pub(super) fn answers(&mut self, lines: &[Arc<Point>]) {
        self.has_answers |= !lines.is_empty();
        self.note_names(lines);
    }

    fn note_names(&mut self, points: &[Arc<Point>]) {
        for point in points {
            let tags = point.tags.iter().map(|(name, _)| name);
            for name in point.fields.iter().map(|(name, _)| name).chain(tags) {
                if !self.names.contains(name) {
                    self.names.insert(name.clone());
                }
            }
        }
    }
}

/// Returns the reasons why a test proves nothing. `is_silent`: no output was expected, and there
/// was none.
pub(super) fn causes(
    given: &InputSummary,
    script: &Script,
    observed: &Observations,
    stats: &TaskStats,
    is_silent: bool,
) -> Vec<String> {
    let is_read = stats.nodes.iter().any(|node| node.kind == "stream" && node.collected > 0);
    let cause = match script.task_type() {
        TaskType::Batch if given.has_points => Some(
            "a batch task doesn't receive points: put the query results under `answers`".to_owned(),
        ),
        TaskType::Stream if given.has_answers => {
            Some("a stream task doesn't run queries: put its data under `points`".to_owned())
        }
        TaskType::Batch if given.has_answers && !observed.has_answered => Some(
            "no query matched a line in `answers`: a query runs once per `every`, and returns the \
             lines for its measurement that fall within the last `period`"
                .to_owned(),
        ),
        TaskType::Stream if given.has_points && !is_read => {
            let [read, came] = both_sides(script, &observed.unread);
            Some(format!(
                "no point reached the rule: it reads {read}, but the points are in {came}"
            ))
        }
        _ => None,
    };
    if let Some(cause) = cause {
        return vec![cause];
    }
    let errors = errors(given, &observed.log, stats);
    if errors.is_empty()
        && is_silent
        && observed.raised.is_empty()
        && (given.has_points || given.has_answers)
    {
        let without_handler = without_handler(stats);
        return if without_handler.is_empty() {
            never_evaluated(stats).into_iter().collect()
        } else {
            without_handler
        };
    }
    errors
}

/// Reports alert nodes that raised alerts but have no handler or topic.
fn without_handler(stats: &TaskStats) -> Vec<String> {
    let has_triggered = |node: &&NodeStats| {
        node.extra.iter().any(|(name, count)| *name == "alerts_triggered" && *count > 0)
    };
    let text = |node: &NodeStats| {
        format!(
            "{} raised alerts, but has nowhere to send them: add a handler, such as .log('/tmp/alerts.log'), or \
             a .topic('NAME')",
            node.name
        )
    };
    stats.nodes.iter().filter(has_triggered).map(text).collect()
}

/// Returns possible explanations for unexpected results.
pub(super) fn hints(script: &Script, observed: &Observations, stats: &TaskStats) -> Vec<String> {
    let mut hints = Vec::new();
    if !observed.unread.is_empty() {
        let [read, came] = both_sides(script, &observed.unread);
        hints.push(format!("the rule does not receive the points in {came}: it reads {read}"));
    }
    if observed.alerts.is_empty() {
        hints.extend(without_handler(stats));
    }
    if observed.alerts.iter().any(|sent| sent.event.group.is_none() && !sent.event.changed()) {
        let text = "an alert is repeated for every point, unless it uses .stateChangesOnly() or \
                    .for(), or its handler has `notify`";
        hints.push(text.to_owned());
    }
    if stats.nodes.iter().any(|node| node.kind == "window") {
        hints.push(
            "a window with a `period` emits after its end, and emits partial windows unless the \
             script uses .fillPeriod()"
                .to_owned(),
        );
    }
    hints
}

/// Describes the measurements that the script reads, and those of the points. Includes databases
/// and retention policies if they differ.
fn both_sides(script: &Script, points: &[Arc<Point>]) -> [String; 2] {
    let place = |point: &Arc<Point>| {
        (point.database.clone(), point.retention_policy.clone(), point.name.clone())
    };
    let sides = [script.measurements(), points.iter().map(place).collect()];
    let places: BTreeSet<_> = sides.iter().flatten().map(|(db, rp, _)| (db, rp)).collect();
    let shown = |(db, rp, name): &(Str, Str, Str)| {
        let name = if name.is_empty() { "everything".to_owned() } else { format!("`{name}`") };
        if places.len() > 1 { format!("{name} in {db}.{rp}") } else { name }
    };
    sides.each_ref().map(|side| side.iter().map(shown).collect::<Vec<_>>().join(", "))
}

/// Returns the errors of nodes, without duplicates.
fn errors(given: &InputSummary, log: &[LogLine], stats: &TaskStats) -> Vec<String> {
    // The output of a `log` node is not an error, regardless of its level.
    let loggers: Vec<&Str> =
        stats.nodes.iter().filter(|node| node.kind == "log").map(|node| &node.name).collect();
    let is_error =
        |logged: &&LogLine| logged.level == LogLevel::Error && !loggers.contains(&&logged.node);
    let mut errors: Vec<String> = Vec::new();
    for logged in log.iter().filter(is_error) {
        let error = match missing(&logged.text) {
            Some(name) => {
                let names = given.names.iter().map(|name| &**name);
                let near = nearest(name, names).filter(|near| *near != name);
                let near = near.map_or_default(|near| format!(": did you mean `{near}`?"));
                format!("`{name}` is missing from the points that {} receives{near}", logged.node)
            }
            None if logged.node.is_empty() => logged.text.clone(),
            None => format!("{} had errors: see the log below", logged.node),
        };
        if !errors.contains(&error) {
            errors.push(error);
        }
    }
    errors
}

/// Extracts the name of a missing field or tag from a node's error message.
fn missing(text: &str) -> Option<&str> {
    let text = text.split_once(" (did you mean ").map_or(text, |(error, _)| error);
    let after = |word| Some(text.split_once(word)?.1.split(' ').next().unwrap_or_default());
    let is_missing =
        text.contains(" missing ") || text.contains(" missing:") || text.ends_with(" not found");
    if !is_missing {
        return None;
    }
    let quoted = text.split('"').nth(1);
    quoted.or_else(|| after(" field ")).or_else(|| after(" tag "))
}

/// If no alert node evaluated any data, explains where the data stopped. Alerts on point counts,
/// such as `deadman`, run without data, so they count only if there is no other alert.
fn never_evaluated(stats: &TaskStats) -> Option<String> {
    let alerts = stats.nodes.iter().filter(|node| node.kind == "alert");
    let lines = alerts.map(|alert| (alert, ancestors(alert, stats)));
    let (counts, data): (Vec<_>, Vec<_>) =
        lines.partition(|(_, line)| line.iter().any(|node| node.kind == "stats"));
    let alerts = if data.is_empty() { &counts } else { &data };
    if alerts.iter().any(|(alert, _)| alert.collected > 0) {
        return None;
    }
    let (alert, line) = alerts.first()?;
    let last = line.iter().find(|node| node.collected > 0);
    let why = match last.map(|node| (&node.name, node.kind)) {
        _ if data.is_empty() => {
            "points are counted from one multiple of the interval to the next: add `until`"
                .to_owned()
        }
        Some((name, "from")) => {
            format!(
                "{name} filtered out all points: add one that matches its measurement and `where`"
            )
        }
        Some((name, "where")) => {
            format!("{name} filtered out all points: add one that matches its condition")
        }
        Some((name, "window")) => {
            format!(
                "{name} hasn't closed: add a point after its end, or a later `until` if the points \
                 come at irregular times"
            )
        }
        Some((name, _)) => format!("{name} emitted nothing"),
        None => "no upstream node received any data".to_owned(),
    };
    Some(format!("{} received no data: {why}", alert.name))
}

/// The ancestors of a node, nearest first.
fn ancestors<'a>(node: &NodeStats, stats: &'a TaskStats) -> Vec<&'a NodeStats> {
    let mut line: Vec<&NodeStats> = Vec::new();
    // Parents are listed before their children.
    for one in stats.nodes.iter().rev() {
        let leads_to = |child: &Str| {
            *child == node.name || line.iter().any(|ancestor| ancestor.name == *child)
        };
        if stats.edges.iter().any(|edge| edge.parent == one.name && leads_to(&edge.child)) {
            line.push(one);
        }
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_missing_field_is_found_in_the_errors_of_all_nodes() {
        for (text, expect) in [
            (
                "alert2: error evaluating expression for level: left reference value \"v\" is missing value",
                Some("v"),
            ),
            ("where2: error while evaluating expression: missing value: \"v\"", Some("v")),
            ("mean3: field v missing from point cannot aggregate", Some("v")),
            ("derivative2: cannot perform derivative: field v is missing from point", Some("v")),
            (
                "mean3: line 4: field v missing from point cannot aggregate (did you mean \"w\"?)",
                Some("v"),
            ),
            ("flatten2: tag host is missing from point", Some("host")),
            ("changeDetect2: expected field v not found", Some("v")),
            ("eval2: error evaluating expression: division by zero", None),
        ] {
            assert_eq!(missing(text), expect, "{text}");
        }
    }
}
