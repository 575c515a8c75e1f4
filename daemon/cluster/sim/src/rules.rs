//! The TICKscript of the simulated tasks, and what the engine needs to run it.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use engine::{Definition, Functions, Plan, Settings, Task};
use model::{Dbrp, Str, Time};
use replica::CompiledTask;
use serde_json::Value;
use tick::TaskType;

/// The topics that have handlers.
pub(crate) const TOPICS: [&str; 6] =
    ["cpu", "disk", EDITED_TOPIC, "errors", RACK_TOPIC, DEADMAN_TOPIC];
/// The topic of the rule whose window an edit replaces.
pub(crate) const EDITED_TOPIC: &str = "web";
/// The topic of the rule that combines the hosts of a rack.
pub(crate) const RACK_TOPIC: &str = "power";
pub(crate) const DEADMAN_TOPIC: &str = "beat";
pub(crate) const DEADMAN_INTERVAL: Duration = Duration::from_secs(10);
/// A topic without handlers that is deleted repeatedly.
pub(crate) const DELETED_TOPIC: &str = "gone";
/// No event depends on points that are more than this older than itself.
pub(crate) const MEMORY: Duration = Duration::from_secs(20);

/// A point that a node misses, or gets twice or out of order, gives wrong levels. A window that
/// lacks points gives a false alert. The totals never forget, so they show if a state includes each
/// point exactly once. `truth.rs` computes the same rules.
const SCRIPT: &str = r#"
var id = '{{ .TaskName }}-{{ index .Tags "host" }}'
var load = stream|from().measurement('load').groupBy('host')

load|stateCount(lambda: "cpu" > 90)
    |alert().id(id).details('').crit(lambda: "state_count" >= 3).stateChangesOnly().topic('cpu') INLINE
load|difference('written').as('step')
    |alert().id(id).details('').crit(lambda: "step" > 15).stateChangesOnly().topic('disk')
load|where(lambda: "requests" > -FILTER)|window().period(15s).every(5s)|sum('requests')
    |alert().id(id).details('').crit(lambda: "sum" < 30).stateChangesOnly().topic('web')
load|cumulativeSum('written')|httpOut('total')

stream|from().measurement('load').groupBy('rack')
    |window().period(15s).every(5s)|sum('watts')
    |alert().id('{{ .TaskName }}-{{ index .Tags "rack" }}').details('')
        .crit(lambda: "sum" != 1500).stateChangesOnly().topic('power')

stream|from().measurement('errors').groupBy('host')
    |alert().id(id).details('').message('#{{ index .Fields "occurrence" }}').crit(lambda: "count" > 0).topic('errors')
    |alert().id(id).details('').crit(lambda: "count" > 0).topic('gone')

stream|from().measurement('beat').groupBy('host')
    |deadman(0.0, 10s).id(id).details('').stateChangesOnly().topic('beat')
"#;

pub(crate) static DBRP: LazyLock<Dbrp> = LazyLock::new(|| Dbrp::new("db", "autogen"));

/// The plan of all tasks. With `has_inline`, one rule also has a handler of its own.
///
/// All versions give the same alerts. Every second one changes a node before a window, which then
/// needs its history again.
pub(crate) fn plan(version: u64, has_inline: bool) -> Plan {
    let script = SCRIPT.replace("INLINE", if has_inline { ".post('http://receiver')" } else { "" });
    let script = script.replace("FILTER", &(version / 2).to_string());
    build(&script, TaskType::Stream)
}

pub(crate) fn build(script: &str, task_type: TaskType) -> Plan {
    let vars = &BTreeMap::new();
    let functions = &Functions::new();
    let definition = Definition { task_type, vars, template: false, functions, deadman: None };
    Plan::build(script, definition).expect("the script is valid")
}

pub(crate) fn settings(task: &Str, has_run: bool, catch_up: model::Duration) -> Settings {
    Settings {
        align_windows: true,
        has_run,
        influxdbs: ["".into()].into(),
        catch_up,
        ..Settings::new(task.clone(), vec![DBRP.clone()])
    }
}

pub(crate) fn start(compiled: &CompiledTask) -> Task {
    compiled.start().expect("the script needs no configuration")
}

/// The sum of all points that a task has handled, and the time of the last one, by host.
pub(crate) fn totals(task: &Task) -> BTreeMap<String, (u64, Time)> {
    let served = task.http_out("total").expect("the script has this endpoint");
    let served: Value = serde_json::from_str(&served).expect("the endpoint serves JSON");
    let total = |series: &Value| {
        let row = &series["values"][0];
        let time = row[0].as_str()?.parse().ok()?;
        Some((series["tags"]["host"].as_str()?.to_owned(), (row[1].as_u64()?, time)))
    };
    let all = served["series"].as_array().into_iter().flatten();
    all.map(|series| total(series).expect("each series has a host and a sum")).collect()
}
