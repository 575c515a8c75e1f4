//! The problems of alerts that are raised, but don't reach the right receiver.

use std::sync::Arc;

use alert::HandlerSpec;
use member::SharedId;
use model::Str;
use notify::{Contradiction, Handler, Silence};

use super::observer::Observation;
use super::symptom::{Symptom, symptom};

pub(super) fn mutings(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.member.mutings.iter().map(|Silence { id, author, end, selector, .. }| {
        let end = end.truncate(model::Duration::from_secs(1));
        let text = format!("the silence {selector} by {author} mutes all rules until {end}");
        let remedy = format!("end it with `kapacitor silence end {id}`");
        symptom(format!("silence {id}"), text, &remedy)
    });
    found.collect()
}

pub(super) fn unrouted_alerts(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check the topic name and each handler's match, or add a handler with \
        `notify: {fallback: true}`";
    let found = seen.member.unrouted.iter().map(|(topic, (example, count))| {
        let others = if *count > 1 { format!(" and {} more", count - 1) } else { String::new() };
        let text = format!("no handler on topic {topic} matches the alert {example}{others}");
        Symptom {
            count: *count,
            topic: Some(topic.clone()),
            ..symptom(format!("topic {topic}"), text, remedy)
        }
    });
    found.collect()
}

pub(super) fn shared_ids(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "give each task its own .id(), for example one that starts with {{ .TaskName }}";
    let found = seen.member.shared_ids.iter().map(|SharedId { tasks: [a, b], id }| {
        let text = format!(
            "tasks {a} and {b} both raise the alert {id}, so a recovery in one ends the other's \
             incident"
        );
        symptom(format!("tasks {a} and {b}"), text, remedy)
    });
    found.collect()
}

pub(super) fn contradictions(seen: &Observation<'_>) -> Vec<Symptom> {
    let found =
        seen.audit.contradictions.iter().map(|(subject, Contradiction { text, remedy })| {
            symptom(subject, format!("{subject} matches nothing, because {text}"), remedy)
        });
    found.collect()
}

/// Finds the handlers and silences that can match nothing, by subject. `handlers` are specs as
/// JSON. Only an earlier release can have accepted them.
pub(super) fn find_contradictions(
    handlers: &[Str],
    silences: &[Silence],
) -> Vec<(String, Contradiction)> {
    let in_handlers = handlers.iter().filter_map(|json| {
        let spec = HandlerSpec::from_json(json.as_bytes()).ok()?;
        let subject = format!("handler {} of topic {}", spec.id, spec.topic);
        Some((subject, Handler::compile(Arc::new(spec)).ok()?.contradiction()?))
    });
    let in_silences = silences.iter().filter_map(|silence| {
        Some((format!("silence {}", silence.id), silence.selector.contradiction()?))
    });
    in_handlers.chain(in_silences).collect()
}

pub(super) fn receivers(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check the handler's options and the receiver; this clears when the next alert is \
        delivered";
    let found = seen.member.failing_handlers.iter().map(|(handler, counters)| {
        let lost = counters.lost;
        let given_up =
            if lost > 0 { format!(" ({lost} rejected or abandoned)") } else { String::new() };
        let text = format!("{handler} cannot deliver alerts{given_up}: {}", counters.error);
        Symptom {
            count: lost.max(1),
            is_final: counters.is_final,
            topic: Some(counters.topic.clone()),
            ..symptom(handler, text, remedy)
        }
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use notify::Selector;
    use serde_json::json;

    use super::*;

    #[test]
    fn stored_handlers_and_silences_that_match_nothing_are_found() {
        let cases = [("wrong", "team=a team=b"), ("right", "team=~a|b")];
        let handlers = cases.map(|(id, matchers)| {
            let spec = json!({"id": id, "topic": "t", "kind": "slack", "match": [matchers]});
            Str::from(spec.to_string())
        });
        let silences = cases.map(|(id, matchers)| {
            let selector = Selector::parse([("match", matchers)]).expect(matchers);
            Silence { id: id.to_owned(), selector, ..Silence::default() }
        });
        let found = find_contradictions(&handlers, &silences);
        let subjects: Vec<&str> = found.iter().map(|(subject, _)| subject.as_str()).collect();
        assert_eq!(subjects, ["handler wrong of topic t", "silence wrong"]);
    }
}
