//! Finds the nodes whose results differ between members, although these get the same points.

use dataplane::definition::script::CheckedScript;
use model::Str;

use crate::tasks::Tasks;

/// Maximum number of disagreements that are reported.
const MAX_DISAGREEMENTS: usize = 1000;

/// A node whose results differ between members that received the same points.
#[derive(Debug)]
pub struct Disagreement {
    pub task: String,
    pub node: Str,
    pub why: &'static str,
}

/// Returns the nodes of enabled tasks whose results differ between members.
pub fn find(tasks: &Tasks) -> Vec<Disagreement> {
    let aligns = tasks.runner.cluster().align_windows;
    let mut found = Vec::new();
    for task in tasks.enabled() {
        let Ok(CheckedScript { plan, .. }) = tasks.check_without_overrides(&task) else { continue };
        let mut nodes = plan.disagreeing();
        if !aligns {
            let why = "its windows are not aligned: add .align(), or set align-windows";
            nodes.extend(plan.unaligned_windows().into_iter().map(|(node, _)| (node, why)));
        }
        for (node, why) in nodes {
            found.push(Disagreement { task: task.id.clone(), node, why });
        }
        found.truncate(MAX_DISAGREEMENTS);
    }
    found
}
