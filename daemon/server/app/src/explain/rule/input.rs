//! Whether the alert's input is complete. While it isn't, the result of a condition is out of date,
//! and says nothing about why the alert doesn't fire.

use client::explain::Verdict;
use engine::{PathNode, StalledInput, Test, tags_agree};

use super::Walk;
use crate::explain::words::{self, age, sentence, time};

impl<'a> Walk<'a, '_> {
    pub(super) fn influxdb_outage(&self) -> Option<Verdict> {
        self.state.outage.as_deref().map(words::no_data)
    }

    pub(super) fn stalled_join(&self) -> Option<Verdict> {
        let waits = self.describe_join()?;
        // Queries for different periods never match, although both have results.
        let mistake = (!self.facts.is_judged).then(|| self.join_of_different_times()).flatten();
        Some(mistake.unwrap_or_else(|| {
            words::no_data(&waits).with_detail(
                "The condition isn't evaluated until all inputs have data. To be alerted when an \
                 input stops, add a deadman to it.",
            )
        }))
    }

    /// A sentence for a firing alert, if it can't change its level at present.
    pub(super) fn outdated_level(&self) -> Option<String> {
        let why = self.state.outage.clone().or_else(|| self.describe_join())?;
        Some(sentence(&format!("The level may be out of date, because {why}")))
    }

    /// The input that this node waits for, if it's a join.
    pub(super) fn stalled_input(&self, node: &PathNode) -> Option<&'a StalledInput> {
        let own = self.state.stalled_inputs.iter().filter(|(id, _)| *id == node.id);
        own.map(|(_, input)| input).find(|input| tags_agree(&input.group, &self.sample.tags))
    }

    /// `its input 'mem', which has had no data since 09:14:10 (5m0s ago)`
    pub(super) fn describe_input(&self, StalledInput { name, last, .. }: &StalledInput) -> String {
        let since = match *last {
            Some(last) => format!("since {} ({})", time(last), age(last, self.now)),
            None => "for this series".to_owned(),
        };
        format!("its input '{name}', which has had no data {since}")
    }

    /// True if a condition has tested the result of a join that is older than the series' own data.
    pub(super) fn is_behind_series(&self, test: &Test) -> bool {
        let has_join = self.path.before.iter().any(|node| node.kind == "join");
        has_join && self.sample.time().is_some_and(|latest| time(test.point.time) < time(latest))
    }

    fn describe_join(&self) -> Option<String> {
        let (join, input) = self.facts.stalled?;
        Some(format!(
            "the join on line {} is waiting for {}",
            join.line,
            self.describe_input(input)
        ))
    }
}
