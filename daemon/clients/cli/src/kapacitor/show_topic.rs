//! `kapacitor show-topic` and `kapacitor show-topic-handler`, in the layout of the original.

use client::topic::{Topic, TopicEvent};
use client::{HandlerSpec, Level};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::json;

use crate::command::{Call, Command, CommandResult, FORMAT};
use crate::dates::rfc822;
use crate::table::{self, left};

pub(crate) const TOPIC: Command = Command {
    name: "show-topic",
    arguments: "<topic ID>",
    about: "Shows a topic with its handlers and events.",
    flags: &[FORMAT],
    run: |call| Box::pin(topic(call)),
};

pub(crate) const HANDLER: Command = Command {
    name: "show-topic-handler",
    arguments: "<topic ID> <handler ID>",
    about: "Shows a topic handler.",
    flags: &[FORMAT],
    run: |call| Box::pin(handler(call)),
};

async fn topic(call: Call) -> CommandResult {
    let [id] = call.exactly("Must specify one topic ID")?;
    let client = call.client()?;
    let topic = client.get(&["alerts", "topics", id], &[]).await?;
    let handlers = client.handlers(id, "").await?;
    let events = client.events(id, Level::Ok).await?;
    let Topic { id, level, collected } = &topic;
    let data = json!({"id": id, "level": level, "collected": collected, "handlers": handlers, "events": events});
    Ok(call.show(&data, || render(&topic, &handlers, events, &call.environment.zone)))
}

/// Lists the events oldest first.
pub(super) fn render(
    Topic { id, level, collected }: &Topic,
    handlers: &[HandlerSpec],
    mut events: Vec<TopicEvent>,
    zone: &TimeZone,
) -> String {
    events
        .sort_by_cached_key(|event| (event.state.time.parse::<Timestamp>().ok(), event.id.clone()));
    let rows = events.into_iter().map(|TopicEvent { id, state }| {
        [id, state.level.to_string(), state.message, rfc822(&state.time, zone)]
    });
    let columns = [left("Event", 6), left("Level", 9), left("Message", 8), left("Date", 23)];
    let events = table::render(columns, rows);
    let handlers = handlers.iter().map(|handler| &*handler.id).collect::<Vec<_>>().join(", ");
    format!(
        "ID: {id}\nLevel: {level}\nCollected: {collected}\nHandlers: [{handlers}]\nEvents:\n{events}"
    )
}

async fn handler(call: Call) -> CommandResult {
    let [topic, id] = call.exactly("Must specify both topic and handler IDs")?;
    let spec = call.client()?.get(&["alerts", "topics", topic, "handlers", id], &[]).await?;
    let spec = HandlerSpec { topic: topic.to_owned(), ..spec };
    let HandlerSpec { id, kind, matching, .. } = &spec;
    let options = json!(spec.options);
    let notify =
        spec.notify.as_ref().map_or_default(|notify| format!("Notify: {}\n", json!(notify)));
    Ok(call.show(&spec, || {
        format!("ID: {id}\nTopic: {topic}\nKind: {kind}\nMatch: {matching}\nOptions: {options}\n{notify}")
    }))
}
