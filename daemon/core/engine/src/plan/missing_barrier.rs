//! Finds the outer joins that need a `barrier`.

use tick::TaskType;

use super::{Plan, PlannedNode};
use crate::node::join::Join;

impl Plan {
    /// Returns advice if the node is an outer join that would wait for the next point of a silent
    /// input.
    pub(super) fn join_without_barrier(&self, node: &PlannedNode) -> Option<String> {
        let needs_barrier = node.get::<Join>()?.is_outer()
            && self.task_type() == TaskType::Stream
            && self.barrier_intervals(&node.name).iter().all(Option::is_none);
        let text = "this join only fills in for an idle input when that input's next point \
                    arrives, so results can be hours late (add |barrier().idle(1m) to the end of \
                    each input that can go idle, with a duration longer than its usual gap \
                    between points)";
        needs_barrier.then(|| text.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use crate::tests::plan;

    #[test]
    fn an_outer_join_needs_a_barrier() {
        for (input, fill, expected) in [
            ("", ".fill(0.0)", true),
            ("", ".fill('null')", true),
            ("", ".fill('none')", false),
            ("", "", false),
            ("|barrier().idle(1m)", ".fill(0.0)", false),
        ] {
            let script =
                format!("stream|from('a')|join(stream|from('b'){input}).as('a', 'b'){fill}");
            let program = tick::parse(&script).expect(&script);
            let found = plan(&script, &BTreeMap::new()).expect(&script).likely_mistakes(&program);
            assert_eq!(found.concat().contains("|barrier().idle(1m)"), expected, "{script}");
        }
    }
}
