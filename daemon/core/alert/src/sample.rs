//! Events that no task raised: for validating templates, for summaries, and for tests.

use std::sync::Arc;

use model::{Duration, Fields, Tags, Time};

use crate::{
    Annotations, Body, ConditionValues, Data, Details, Event, Insertions, Level, Position, Reading,
    Series, SeriesRow, Source,
};

impl Event {
    /// One sample event per level, to validate templates.
    pub fn samples() -> impl Iterator<Item = Arc<Self>> {
        Level::ALL.into_iter().map(|level| {
            let body = Body { level, ..Body::sample("test", Time(0)) };
            Arc::new(Self::new("test".into(), Arc::new(body)))
        })
    }
}

impl Body {
    /// An event that no task raised. `name` is used as its measurement and task.
    pub fn from_rows(id: &str, name: &str, time: Time, rows: Vec<SeriesRow>) -> Self {
        let body = Self::sample(id, time);
        let series = Series::Rows(rows.into());
        Self { data: Data { name: name.into(), task: name.into(), series, ..body.data }, ..body }
    }

    /// A sample event of the node `alert2` of task `t`, for tests and simulations.
    pub fn sample(id: &str, time: Time) -> Self {
        Self {
            id: id.into(),
            message: format!("{id} is CRITICAL").into(),
            details: Details::from_html("".into()),
            time,
            duration: Duration(0),
            level: Level::Critical,
            data: Data {
                name: "cpu".into(),
                task: "t".into(),
                category: "".into(),
                inhibits: Arc::default(),
                group: "".into(),
                tags: Tags::empty(),
                fields: Fields::empty(),
                recoverable: true,
                annotations: Annotations::default(),
                gained_tags: Tags::empty(),
                condition_values: ConditionValues::default(),
                series: Series::Point,
            },
            quiet: false,
            source: Source::for_node(None, "t", "alert2"),
            position: Position::at(time),
            reading: None,
            why_ended: None,
            insertions: Insertions::default(),
            key_with_rule: None,
            default_id: None,
            count_interval: None,
        }
    }
}

/// A CRITICAL event of the task `al` over a point `kiln,bay=a t=35`.
pub fn body() -> Body {
    Body {
        id: "kiln:bay=a".into(),
        message: "kiln:bay=a is CRITICAL".into(),
        details: Details::from_html("d &lt;CRITICAL>".into()),
        time: Time(1_000_000_000),
        duration: Duration(0),
        level: Level::Critical,
        data: Data {
            name: "kiln".into(),
            task: "al".into(),
            category: "".into(),
            inhibits: Arc::default(),
            group: "bay=a".into(),
            tags: [("bay".into(), "a".into())].into_iter().collect(),
            fields: [("t".into(), 35.0.into())].into_iter().collect(),
            recoverable: true,
            annotations: Annotations::default(),
            gained_tags: Tags::empty(),
            condition_values: ConditionValues::default(),
            series: Series::Point,
        },
        quiet: false,
        source: Source::for_node(None, "al", "alert2"),
        position: Position::default(),
        reading: None,
        why_ended: None,
        insertions: Insertions::default(),
        key_with_rule: None,
        default_id: None,
        count_interval: None,
    }
}

/// An event of `topic` with id, level and time in seconds.
pub fn event(topic: &str, id: &str, level: Level, at: i64) -> Event {
    let time = Time(at * 1_000_000_000);
    let position = Position::at(time);
    let body = Body { id: id.into(), level, time, position, ..body() };
    Event::new(topic.into(), Arc::new(body))
}

/// A refresh of an alert at `level`, with a text such as `WARNING at 180` for its true level and its
/// time in seconds.
pub fn refresh(topic: &str, id: &str, level: Level, true_level: Level, at: i64) -> Event {
    let body = Body::clone(&event(topic, id, level, at).body);
    let message = format!("{true_level} at {at}").into();
    let reading = Reading::from_body(&Body { level: true_level, message, ..body.clone() });
    Event::refresh(topic.into(), Arc::new(Body { reading: Some(Arc::new(reading)), ..body }))
}
