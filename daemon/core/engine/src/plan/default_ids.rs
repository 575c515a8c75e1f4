//! Finds the rules that can give their alerts the same default id. That id has only the measurement
//! and the group, so the recovery of one rule ends the incident of the other.

use std::collections::BTreeMap;

use model::Str;

use super::{Plan, PlannedNode};
use crate::group::Grouping;
use crate::node::alert::Alert;
use crate::node::from::FromDefinition;
use crate::node::query::QueryDefinition;

/// The default ids of some tasks.
#[derive(Default)]
pub struct DefaultIds {
    /// Each id with the first task that has it, by where the alerts go: `topic alerts`, or the kind
    /// of an inline handler that keeps incidents.
    by_place: BTreeMap<String, Vec<(DefaultId, Str)>>,
}

/// What the default ids of one alert node consist of. `None` is a part that depends on the data.
#[derive(Clone, PartialEq, Eq)]
struct DefaultId {
    name: Option<Name>,
    tags: Option<Vec<Str>>,
}

#[derive(Clone, PartialEq, Eq)]
enum Name {
    Measurement(Str),
    /// The hash of the call that renames the data, such as `streamName`.
    Renamed(u32),
}

impl DefaultIds {
    /// Adds the alerts of a task. Returns a warning if one can have the id of an earlier one.
    pub fn add(&mut self, task: &str, plan: &Plan) -> Option<String> {
        let mut warning = None;
        for (place, id) in plan.default_ids() {
            let known = self.by_place.entry(place.clone()).or_default();
            if let Some((_, other)) = known.iter().find(|(other, _)| other.may_equal(&id)) {
                warning.get_or_insert_with(|| describe(task, other, &place));
            }
            if known.iter().all(|(other, _)| *other != id) {
                known.push((id, task.into()));
            }
        }
        warning
    }
}

fn describe(task: &str, other: &str, place: &str) -> String {
    let (who, advice) = if task == other {
        ("two of its alerts send".to_owned(), "give each its own .id()")
    } else {
        (
            format!("this task and task {other} send"),
            "add .id('{{ .TaskName }}/{{ .Group }}') to the alert",
        )
    };
    format!(
        "{who} to {place} and can have the same default ID, so a recovery from one may resolve \
         the other's incident: {advice}"
    )
}

impl DefaultId {
    fn may_equal(&self, other: &Self) -> bool {
        let names = self.name.as_ref().zip(other.name.as_ref());
        let tags = self.tags.as_ref().zip(other.tags.as_ref());
        names.is_none_or(|(a, b)| a == b) && tags.is_none_or(|(a, b)| a == b)
    }
}

impl Plan {
    /// True if [`DefaultIds::add`] could warn about this task.
    pub fn has_default_id(&self) -> bool {
        !self.default_ids().is_empty()
    }

    fn default_ids(&self) -> Vec<(String, DefaultId)> {
        let mut all = Vec::new();
        for node in &*self.nodes {
            let Some(alert) = node.get::<Alert>() else { continue };
            // The default id of a `deadman` names its task.
            let (template, is_deadman) = alert.id_template();
            if template.is_some() || is_deadman {
                continue;
            }
            let id = DefaultId { name: self.name_at(node), tags: self.group_tags_at(node) };
            let kinds = alert.handlers.iter().map(|handler| handler.kind.name);
            let pagers = kinds.filter(|kind| receiver::keeps_incidents(kind));
            let mut places: Vec<String> = pagers.map(str::to_owned).collect();
            places.sort();
            places.dedup();
            if !alert.topic.is_empty() {
                places.push(format!("topic {}", alert.topic));
            }
            all.extend(places.into_iter().map(|place| (place, id.clone())));
        }
        all
    }

    /// The node, and the nodes before each `|` that leads to it.
    fn ancestors<'a>(&'a self, node: &'a PlannedNode) -> impl Iterator<Item = &'a PlannedNode> {
        std::iter::successors(Some(node), |node| Some(&self.nodes[*node.inputs.first()?]))
    }

    fn name_at(&self, node: &PlannedNode) -> Option<Name> {
        self.ancestors(node).find_map(|node| {
            if let Some(from) = node.get::<FromDefinition>() {
                let name = &from.filter.measurement;
                return (!name.is_empty()).then(|| Name::Measurement(name.clone()));
            }
            if let Some(query) = node.get::<QueryDefinition>() {
                return queried_name(query.measurements()?);
            }
            if node.kind.label == "stats" {
                return Some(Name::Measurement("stats".into()));
            }
            node.calls.measurement.map(Name::Renamed)
        })
    }

    fn group_tags_at(&self, node: &PlannedNode) -> Option<Vec<Str>> {
        let grouping = self.ancestors(node).find_map(|node| {
            if let Some(query) = node.get::<QueryDefinition>() {
                let names = query.tag_names().map(|names| Grouping::tags(names.collect()));
                return names.or(Some(Grouping::Star(Vec::new())));
            }
            let from_grouping = node.get().and_then(FromDefinition::own_grouping);
            from_grouping.or_else(|| node.definition.grouping())
        });
        match grouping? {
            Grouping::Tags(names) => Some(names),
            Grouping::Star(_) => None,
        }
    }
}

/// The measurement in `"telegraf"."autogen"."cpu"`. `None` for a pattern, a list or a subquery.
fn queried_name(source: &str) -> Option<Name> {
    if source.contains(['/', ',', '(']) {
        return None;
    }
    let name = match source.strip_suffix('"') {
        Some(quoted) => quoted.rsplit('"').next(),
        None => source.rsplit('.').next(),
    };
    name.map(|name| Name::Measurement(name.into()))
}

#[cfg(test)]
mod tests {
    use tick::TaskType;

    use super::*;
    use crate::{Definition, Functions};

    const LOAD: &str = "stream|from('system').groupBy('host')|alert().topic('t')";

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

    fn warning(scripts: &[&str]) -> Option<String> {
        let mut ids = DefaultIds::default();
        let mut tasks = ["a", "b"].into_iter().zip(scripts);
        tasks.find_map(|(id, script)| ids.add(id, &plan(script)))
    }

    #[test]
    fn ids_collide_if_the_measurement_the_tags_and_the_topic_can_be_equal() {
        let query = r#"batch|query('SELECT v FROM "d"."r"."system"').period(1m).every(1m)"#;
        let system = "stream|from('system').groupBy('host')";
        for (start, end, collides) in [
            (system, "|window().period(1m)|min('v')|alert().topic('t')", true),
            ("stream|from('system')", "|groupBy('host')|alert().topic('t')", true),
            ("stream|from()", ".groupBy(*)|alert().topic('t')", true),
            (query, ".groupBy('host')|alert().topic('t')", true),
            (query, "|alert().topic('t')", false),
            ("stream|from('cpu')", ".groupBy('host')|alert().topic('t')", false),
            (system, "|groupBy('host', 'cpu')|alert().topic('t')", false),
            (system, "|union(stream|from('m')).rename('all')|alert().topic('t')", false),
            (system, "|alert().topic('u')", false),
            (system, "|alert().id('a').topic('t')", false),
            (system, "|deadman(0.0, 1m).topic('t')", false),
        ] {
            let found = warning(&[LOAD, &format!("{start}{end}")]);
            assert_eq!(found.is_some(), collides, "{start}{end}");
            assert!(
                found.is_none_or(|text| text.starts_with("this task and task a send to topic t "))
            );
        }
    }

    #[test]
    fn pagers_in_scripts_and_the_alerts_of_one_task_count_too() {
        let with = |handler| LOAD.replace(".topic('t')", handler);
        let pager = with(".pagerDuty2().pagerDuty2()");
        assert_eq!(warning(&[&pager]), None);
        assert!(warning(&[&pager, &pager]).expect("a warning").contains("to pagerduty2"));
        assert_eq!(warning(&[&with(".slack()"), &with(".slack()")]), None);
        let twice = format!("{LOAD}\n{LOAD}");
        assert!(warning(&[&twice]).expect("a warning").starts_with("two of its alerts"));
    }
}
