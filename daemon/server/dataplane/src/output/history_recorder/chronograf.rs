//! Alerts as points for Chronograf's alert history (`[alert] history-influxdb`).
//!
//! Chronograf reads `SELECT host, value, level, alertName FROM alerts` in the database
//! `chronograf`. Tags and fields have the names and types that its own rules write, so that both
//! can share the measurement.

use std::sync::{Arc, LazyLock};

use alert::Body;
use engine::{Destination, Write};
use model::line_protocol::{LineParts, Precision, render_row};
use model::{Str, Value};
use notify::AlertRecord;

use crate::influxdb::write::Writer;

pub(crate) const DATABASE: &str = "chronograf";

pub static DESTINATION: LazyLock<Arc<Destination>> = LazyLock::new(|| {
    Arc::new(Destination {
        influxdb: "".into(),
        database: DATABASE.into(),
        retention_policy: "autogen".into(),
        consistency: "".into(),
        precision: "ns".into(),
    })
});

/// Returns one point for each alert among `events`, or `None` if there is no alert.
pub(crate) fn points(events: &[alert::Event]) -> Option<Write> {
    let raised = events.iter().filter(|event| !event.is_refresh);
    let mut bodies: Vec<_> = raised.map(|event| &event.body).collect();
    // An alert with inline handlers and a topic is two events.
    bodies.dedup_by(|a, b| Arc::ptr_eq(a, b));
    let mut lines = String::new();
    let mut points = 0;
    for body in bodies.iter().filter(|body| !body.quiet) {
        let is_rendered = render(body, &mut lines);
        points += u64::from(is_rendered);
    }
    let node = "history".into();
    let to = DESTINATION.clone();
    (points > 0).then(|| Write { node, to, lines, points, counters: Arc::default() })
}

/// Writes the end of an alert that its task hasn't raised. The task may be gone, so it isn't up to
/// the task's writer.
pub fn write_ending(writer: &Arc<Writer>, body: Arc<Body>) {
    let task = body.data.task.clone();
    if let Some(write) = points(&[alert::Event::new(Str::default(), body)]) {
        writer.write(&task, write);
    }
}

fn render(body: &Body, lines: &mut String) -> bool {
    let AlertRecord { id, task, message, mut tags, fields, .. } =
        AlertRecord::new(body, Vec::new());
    let own = [("alertID", id), ("alertName", task), ("level", body.level.to_string().into())];
    tags.extend(own.map(|(name, value)| (name.into(), value)));
    // The line protocol cannot escape a line break in a tag, or a backslash at its end.
    let safe = |text: Str| Str::from(text.replace(['\n', '\r'], " ").trim_end_matches('\\'));
    let tags = tags.into_iter().map(|(name, value)| (safe(name), safe(value))).collect();
    let value =
        fields.get("value").into_iter().chain(fields.values()).find_map(serde_json::Value::as_f64);
    let fields = [
        ("duration", Value::Int(body.duration.0)),
        ("message", Value::Str(message)),
        ("value", value.map_or(Value::Nil, Value::Float)),
    ];
    let fields = fields.into_iter().map(|(name, value)| (name.into(), value)).collect();
    let row = LineParts { name: &"alerts".into(), tags: &tags, fields: &fields, time: body.time };
    render_row(&row, Precision::Nanos, lines)
}
