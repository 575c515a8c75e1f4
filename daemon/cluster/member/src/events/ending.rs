//! Ends alerts that no task will end.
//!
//! The position and the queue of such a recovery follow from the state that it ends. So all members
//! may raise it, at any time, and it is still sent once. It comes before any event of a later
//! point.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{
    Body, ConditionValues, CurrentAlert, Data, Details, Event, EventOrigin, Forced, HandlerSpec,
    Insertions, Level, Series,
};
use model::{Fields, Str, Time};

use super::Events;
use super::state_index::row_key;
use crate::input::Ending;
use crate::output::Output;

/// The time at which an alert was ended, if that is its last event.
pub(super) fn ended_at(alert: &CurrentAlert) -> Option<Time> {
    alert.why_ended.is_some().then_some(alert.time)
}

impl Events {
    /// Call this when a firing alert has ended without an event of its task, which would otherwise
    /// write it to InfluxDB's copy of the history.
    pub(super) fn announce_ending(&mut self, body: &Arc<Body>) {
        if !body.quiet
            && body.data.recoverable
            && self.order.first_ready(&body.data.task) == Some(self.me)
        {
            self.output(Output::Ended(Arc::clone(body)));
        }
    }

    pub(crate) fn end(&mut self, Ending { alerts, inline, reason }: &Ending) {
        let alerts = self.states.firing_alerts(|CurrentAlert { topic, id, origin, .. }| {
            let has = |source| alerts.contains(&(topic.clone(), id.clone(), source));
            has(Some(origin.source.clone())) || has(None)
        });
        self.end_alerts(&alerts, inline, reason);
    }

    /// Raises a recovery for each alert. `inline` has the handlers of their anonymous topics, and
    /// `reason` completes the sentence "ID has ended: …".
    pub(super) fn end_alerts(
        &mut self,
        alerts: &[CurrentAlert],
        inline: &BTreeMap<Str, Vec<HandlerSpec>>,
        reason: &str,
    ) {
        let encode = |spec: &HandlerSpec| (spec.id.as_str().into(), spec.to_json().into());
        let forced: BTreeMap<&Str, Forced> = inline
            .iter()
            .map(|(topic, specs)| {
                (topic, Forced { inline: specs.iter().map(encode).collect(), ..Forced::default() })
            })
            .collect();
        for alert in alerts {
            let forced = Some(forced.get(&alert.topic).cloned().unwrap_or_default());
            let event = Event::new(alert.topic.clone(), Arc::new(self.recovery(alert, reason)));
            self.accept(Event { version: alert.origin.version, forced, ..event });
        }
        // An alert that was published to another topic has just ended there, too.
        let ended: BTreeSet<_> =
            alerts.iter().map(|alert| row_key(&alert.topic, &alert.key_in_topic())).collect();
        self.publisher.discard(|event| ended.contains(&row_key(&event.topic, event.body.key())));
    }

    fn recovery(&self, alert: &CurrentAlert, reason: &str) -> Body {
        let EventOrigin {
            source,
            task,
            name,
            group,
            tags,
            no_recoveries,
            annotations,
            gained_tags,
            ..
        } = alert.origin.clone();
        let last = self.states.position(&alert.topic, &alert.key_in_topic());
        let time = self.now.wall;
        let body = Body {
            id: alert.id.clone(),
            details: Details::from_html(Str::default()),
            message: Str::default(),
            time,
            duration: time.since(alert.since),
            level: Level::Ok,
            data: Data {
                name,
                task,
                category: alert.origin.category.clone(),
                inhibits: Arc::default(),
                group,
                tags,
                fields: Fields::default(),
                recoverable: !no_recoveries,
                series: Series::Point,
                annotations,
                gained_tags,
                condition_values: ConditionValues::default(),
            },
            quiet: no_recoveries,
            source,
            position: last.next(last.time),
            reading: None,
            why_ended: None,
            insertions: Insertions::default(),
            key_with_rule: None,
            default_id: None,
            count_interval: None,
        };
        body.with_key(alert.key_in_topic()).ended(reason)
    }
}
