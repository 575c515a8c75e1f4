//! Recognizes the notification with which a handler closes its incident, because the alert has
//! dropped below the handler's `match`.
//!
//! The history records it like any other delivery of the lower level, so the handler as it is now
//! has to tell the difference.

use std::collections::BTreeSet;
use std::sync::Arc;

use alert::{Body, CurrentAlert, Event, HandlerName, Level};
use member::Member;
use notify::{Handler, Incident};

/// The handlers that have closed their incident, each with the level at which it has done so.
pub(super) fn closings(member: &Member, incident: &Incident) -> BTreeSet<(HandlerName, Level)> {
    let peak = incident.peak();
    let mut found = BTreeSet::new();
    for (record, sent) in incident.sent().filter(|(record, _)| record.time > peak.time) {
        let name = HandlerName { topic: sent.topic.clone(), handler: sent.handler.clone() };
        let alert = CurrentAlert { level: record.level, ..incident.to_alert(&sent.topic) };
        let handler = member.handlers_of(&sent.topic).find(|handler| handler.name() == name);
        if handler.is_some_and(|handler| is_below_match(handler, &alert)) {
            found.insert((name, record.level));
        }
    }
    found
}

/// True if the alert is firing, and the handler matches it only at a higher level.
pub(crate) fn is_below_match(handler: &Handler, alert: &CurrentAlert) -> bool {
    let takes = |level: Level| {
        let mut body = Body::from_rows(&alert.id, "", alert.time, Vec::new());
        body.level = level;
        body.data.task = alert.origin.task.clone();
        body.data.tags = alert.origin.alert_tags().to_tags();
        handler.takes(&Event::new(handler.name().topic, Arc::new(body)))
    };
    // A handler that matches the recovery keeps its incident open until then.
    alert.level > Level::Ok
        && !takes(Level::Ok)
        && !takes(alert.level)
        && Level::ALL.into_iter().any(|level| level > alert.level && takes(level))
}
