//! Assembles the events of an alert node, sends them to its topics, and passes their data on.

use std::sync::Arc;

use alert::{Body, ConditionValues, Data, Level, Position, Series, SeriesRow};
use model::{Batch, Duration, Str, Time};

use super::{Evaluator, Subject};
use crate::effect::Effect;
use crate::graph::Out;
use crate::message::{GroupedPoint, MessageRef, PointView};
use crate::node::alert::output_fields::Additions;
use crate::node::alert::states::AlertState;
use crate::node::alert::templates::EventData;

impl Evaluator {
    /// The event for the current level. Errors in its templates are reported.
    pub(super) fn body(
        &self,
        state: &mut AlertState,
        duration: Duration,
        subject: Subject<'_>,
        out: &mut Out<'_>,
    ) -> Body {
        let (body, errors) = self.render(state, duration, subject);
        for error in errors {
            out.error(error);
        }
        body
    }

    /// Renders the templates and assembles the event.
    pub(super) fn render(
        &self,
        state: &mut AlertState,
        duration: Duration,
        subject: Subject<'_>,
    ) -> (Body, Vec<String>) {
        let (body, errors) = self.render_level(state, state.tracker.level(), duration, subject);
        (Body { reading: self.reading_if_recovering(state, subject), ..body }, errors)
    }

    pub(super) fn render_level(
        &self,
        state: &mut AlertState,
        level: Level,
        duration: Duration,
        subject: Subject<'_>,
    ) -> (Body, Vec<String>) {
        let PointView { name, tags, fields, time, .. } = subject.point;
        let group = state.texts.group.clone();

        // The order matters: the message can use the id, and the details and annotations can use
        // both.
        let mut errors = Vec::new();
        let mut data = self.template_data(subject.point, &group);
        let id = self.render_id(&data, &mut state.texts, &mut errors);
        let event = EventData { id: &id, level, duration };
        data.event = Some(event);
        let templates = self.templates_for(subject.point.group);
        let (message, insertions) = templates.message(&data, event, &mut errors);
        data.message = Some(&message);
        let details = templates.details(&data, &mut errors);
        let annotations = templates.annotations(&data, &mut errors);

        let data = Data {
            name: name.clone(),
            task: self.task.clone(),
            category: self.alert.category.clone(),
            inhibits: Arc::clone(&self.alert.inhibits),
            group,
            tags: tags.clone(),
            fields: fields.clone(),
            recoverable: !self.alert.no_recoveries,
            series: subject.batch.map_or(Series::Point, |batch| {
                Series::Rows(Arc::new([SeriesRow::from_batch(batch)]))
            }),
            annotations,
            gained_tags: state.gained.clone(),
            condition_values: match self.alert.message {
                Some(_) => ConditionValues::default(),
                None => {
                    let conditions = self.conditions_for(subject.point.group);
                    ConditionValues::from_fields(fields, conditions.references())
                }
            },
        };

        let body = Body {
            id,
            message,
            details,
            time,
            duration,
            level,
            data,
            quiet: false,
            source: self.source.clone(),
            position: Position::default(),
            reading: None,
            why_ended: None,
            insertions,
            key_with_rule: None,
            default_id: self.default_id.clone(),
            count_interval: None,
        };
        (body, errors)
    }

    /// Sends an event to the node's topics.
    pub(super) fn raise(&mut self, body: Body, out: &mut Out<'_>) -> Arc<Body> {
        self.raise_at(body.time, body, out)
    }

    /// Like [`Self::raise`], for an event whose position may have an earlier time than its data.
    pub(super) fn raise_at(&mut self, time: Time, mut body: Body, out: &mut Out<'_>) -> Arc<Body> {
        if body.level < self.floor {
            return Arc::new(body);
        }
        body.position = self.next_position(&body.id, time, out);
        let body = Arc::new(body);
        match &mut self.withheld {
            Some(withheld) => withheld.add(&body),
            None => self.topics().for_each(|topic| send(topic, &body, out)),
        }
        body
    }

    /// Assigns a position to the next event of an id. A node without topics keeps no positions.
    pub(super) fn next_position(&mut self, id: &Str, time: Time, out: &Out<'_>) -> Position {
        if self.topics().next().is_none() {
            return Position::default();
        }
        self.positions.get_or_insert_default().next(id, time, out.now())
    }

    /// Passes on the point that has raised an event.
    pub(super) fn forward(&mut self, point: &GroupedPoint, event: &Body, out: &mut Out<'_>) {
        let extended =
            self.additions().map(|added| point.with(added.to_point(point.view(), event)));
        let point = extended.as_ref().unwrap_or(point);
        self.withhold_data(&event.id, MessageRef::Point(point));
        out.point(point);
    }

    pub(super) fn forward_batch(&mut self, batch: &Batch, event: &Body, out: &mut Out<'_>) {
        let extended = self.additions().map(|added| added.to_batch(batch, event));
        let batch = extended.as_ref().unwrap_or(batch);
        self.withhold_data(&event.id, MessageRef::Batch(batch));
        out.batch(batch);
    }

    fn additions(&self) -> Option<&Additions> {
        self.alert.additions.as_deref().filter(|additions| !additions.is_empty())
    }
}

pub(super) fn send(topic: &Str, body: &Arc<Body>, out: &mut Out<'_>) {
    // After a crash, the task has to handle points again whose events were already sent. Times
    // can't tell which: a new event may come from a late point, or have the time of the last one.
    let rule = body.default_id.as_deref();
    if !out.sending().is_gap() || !out.has_passed(topic, &body.id, rule, body.position) {
        out.effect(Effect::Raise { topic: topic.clone(), body: Arc::clone(body) });
    }
}
