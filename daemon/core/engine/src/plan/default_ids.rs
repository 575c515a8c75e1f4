//! Works out what the default IDs of an alert node consist of, so that members can tell which rules
//! may have the same ones.

use alert::DefaultId;
use model::Str;

use super::{Plan, PlannedNode};
use crate::group::Grouping;
use crate::node::alert::Alert;
use crate::node::from::FromDefinition;
use crate::node::query::QueryDefinition;

impl Plan {
    /// Returns `None` unless the node with this name keeps the default ID of `alert`. That of a
    /// `deadman` names its task, so no other rule has it.
    pub(crate) fn default_id(&self, task: &Str, name: &str) -> Option<DefaultId> {
        let keeps_default = |node: &&PlannedNode| {
            node.get::<Alert>().is_some_and(|alert| alert.id_template() == (None, false))
        };
        let nodes = || self.nodes.iter().filter(keeps_default);
        let node = nodes().find(|node| *node.name == *name)?;
        Some(DefaultId {
            task: task.clone(),
            node: (nodes().count() > 1).then(|| name.into()),
            measurement: self.name_at(node),
            tags: self.group_tags_at(node),
        })
    }

    /// The measurement of a join's first input, if the IDs of a later alert contain that name.
    pub(crate) fn name_in_ids(&self, join: &str) -> Option<Str> {
        let join = self.node_named(join)?;
        let reads_name = |node: &PlannedNode| {
            node.get().is_some_and(Alert::id_has_measurement)
                && self.ancestors(node).any(|before| before.id == join.id)
        };
        self.name_at(join).filter(|_| self.nodes.iter().any(reads_name))
    }

    /// The node, and the nodes before each `|` that leads to it.
    pub(super) fn ancestors<'a>(
        &'a self,
        node: &'a PlannedNode,
    ) -> impl Iterator<Item = &'a PlannedNode> {
        std::iter::successors(Some(node), |node| Some(&self.nodes[*node.inputs.first()?]))
    }

    /// The measurement of a node's data. `None` if a node renames it, or the data decides.
    pub(super) fn name_at(&self, node: &PlannedNode) -> Option<Str> {
        for node in self.ancestors(node) {
            if let Some(from) = node.get::<FromDefinition>() {
                return Some(from.filter.measurement.clone()).filter(|name| !name.is_empty());
            }
            if let Some(query) = node.get::<QueryDefinition>() {
                return queried_name(query.measurements()?);
            }
            if node.kind.label == "stats" {
                return Some("stats".into());
            }
            if node.calls.measurement.is_some() {
                break;
            }
        }
        None
    }

    pub(super) fn group_tags_at(&self, node: &PlannedNode) -> Option<Vec<Str>> {
        match self.grouping_at(node)? {
            Grouping::Tags(names) => Some(names),
            Grouping::Star(_) => None,
        }
    }

    /// How the data that reaches a node is grouped.
    pub(super) fn grouping_at(&self, node: &PlannedNode) -> Option<Grouping> {
        self.ancestors(node).find_map(|node| {
            if let Some(query) = node.get::<QueryDefinition>() {
                let names = query.tag_names().map(|names| Grouping::tags(names.collect()));
                return names.or(Some(Grouping::Star(Vec::new())));
            }
            let from_grouping = node.get().and_then(FromDefinition::own_grouping);
            from_grouping.or_else(|| node.definition.grouping())
        })
    }
}

/// The measurement in `"telegraf"."autogen"."cpu"`. `None` for a pattern, a list or a subquery.
fn queried_name(source: &str) -> Option<Str> {
    if source.contains(['/', ',', '(']) {
        return None;
    }
    let name = match source.strip_suffix('"') {
        Some(quoted) => quoted.rsplit('"').next(),
        None => source.rsplit('.').next(),
    };
    name.map(Str::from)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tick::TaskType;

    use super::*;
    use crate::{Definition, Functions};

    fn plan(script: &str) -> Plan {
        let definition = Definition {
            task_type: if script.starts_with("batch") { TaskType::Batch } else { TaskType::Stream },
            vars: &BTreeMap::new(),
            template: false,
            functions: &Functions::new(),
            deadman: None,
        };
        Plan::build(script, definition).expect(script)
    }

    fn default_ids(task: &str, script: &str) -> Vec<DefaultId> {
        let plan = plan(script);
        plan.nodes.iter().filter_map(|node| plan.default_id(&task.into(), &node.name)).collect()
    }

    #[test]
    fn ids_collide_if_the_measurement_and_the_tags_can_be_equal() {
        let query = r#"batch|query('SELECT v FROM "d"."r"."system"').period(1m).every(1m)"#;
        let system = "stream|from('system').groupBy('host')";
        let load = default_ids("a", &format!("{system}|alert()")).remove(0);
        for (start, end, collides) in [
            (system, "|window().period(1m)|min('v')|alert()", true),
            ("stream|from('system')", "|groupBy('host')|alert()", true),
            ("stream|from()", ".groupBy(*)|alert()", true),
            (query, ".groupBy('host')|alert()", true),
            (query, "|alert()", false),
            ("stream|from('cpu')", ".groupBy('host')|alert()", false),
            (system, "|groupBy('host', 'cpu')|alert()", false),
            (system, "|alert().id('a')", false),
            (system, "|deadman(0.0, 1m)", false),
        ] {
            let found = default_ids("b", &format!("{start}{end}"));
            assert_eq!(found.iter().any(|id| id.collides_with(&load)), collides, "{start}{end}");
        }
        assert_eq!(load.node, None);

        let two = default_ids("a", &format!("{system}|alert()\n{system}|alert()"));
        assert!(two[0].collides_with(&two[1]));
    }
}
