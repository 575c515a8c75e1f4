//! `alertmanager`: sends alerts to Prometheus Alertmanager, using its v2 API.
//!
//! Alertmanager identifies an alert by its labels, keeps it only in memory, and ends it at its
//! `endsAt` unless it is sent again. So this kind always has `notify`, and exists only as a topic
//! handler.

use std::sync::Arc;

use alert::{ALERT_NAME, Body, Event, Level};
use model::{Duration, Time};
use serde_json::{Map, Value, json};

use crate::context::optional::without_empty;
use crate::layout::Page;
use crate::parameter::option;
use crate::{Context, Form, HandlerKind, HandlerRequest, Http, Options};

const PATH: &str = "/api/v2/alerts";

/// How long an alert keeps firing without being sent again: an hour of downtime, and some minutes
/// for the last refresh before it and the first one after it.
const LIFETIME: Duration = Duration::from_secs(65 * 60);

/// How far an end lies in the past, at least. Alertmanager takes one in its own future for a
/// refresh, and keeps the rest of the [`LIFETIME`], so this allows for a clock that is ahead.
const CLOCK_ALLOWANCE: Duration = Duration::from_secs(60);

pub(super) static ALERTMANAGER: HandlerKind = HandlerKind {
    options: &[
        option("url", Form::Text).destination(),
        option("labels", Form::Values),
        option("username", Form::Text),
        option("password", Form::Text),
        option("token", Form::Text),
    ],
    check,
    // The same as Prometheus' `--rules.alert.resend-delay`.
    refresh: Some(Duration::from_secs(60)),
    ..HandlerKind::sender("alertmanager", render)
};

fn check(options: &Options) -> Result<(), String> {
    options.need("url", "url is required, for example http://alertmanager:9093")?;
    options.check_url("url")?;
    let is_wrong = |name: &&String| name.is_empty() || label_name(name) != **name;
    match options.map("labels").map(|(name, _)| name).find(is_wrong) {
        Some(name) => Err(format!(
            "invalid label name {name:?}: use letters, digits and _, and do not begin with a digit"
        )),
        None => Ok(()),
    }
}

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let events = match &c.event.group {
        Some(group) if group.key.is_some() => {
            group.alerts.iter().map(|alert| &alert.event).collect()
        }
        _ => vec![c.event],
    };
    let mut alerts = Vec::new();
    for event in events {
        alerts.extend(alerts_of(&Context { event, ..*c })?);
    }
    let base = c.text("url").trim().trim_end_matches('/').trim_end_matches(PATH);
    let http = Http::json("Alertmanager", &format!("{base}{PATH}"), &alerts.into());
    Ok(http.login(c.text("username"), c.text("password")).bearer(c.text("token")).into())
}

/// Up to two alerts for Alertmanager: one for the current level unless that is OK, and the end of
/// the previous level's alert if that had other labels.
fn alerts_of(c: &Context<'_>) -> Result<Vec<Value>, String> {
    let body = c.body();
    let current = labels(c, body.level)?;
    let previous = labels(c, c.event.previous)?.filter(|labels| Some(labels) != current.as_ref());
    let alert = |labels, start: Option<Time>, end: Time| {
        without_empty(json!({
            "labels": labels,
            "annotations": without_empty(annotations(body).into()),
            "startsAt": start.map(|start| start.to_string()),
            "endsAt": end.to_string(),
            "generatorURL": Page::from_context(c).alert(body),
        }))
    };
    // Alertmanager refuses an alert that starts after its end.
    let start = body.time.minus(body.duration).min(c.now);
    let firing = current.map(|labels| alert(labels, Some(start), c.now.plus(LIFETIME)));
    let end = body.time.min(c.now.minus(CLOCK_ALLOWANCE));
    let ended = previous.map(|labels| alert(labels, None, end));
    Ok(firing.into_iter().chain(ended).collect())
}

/// The labels of the alert at a level. `None` for OK.
fn labels(c: &Context<'_>, level: Level) -> Result<Option<Map<String, Value>>, String> {
    if level == Level::Ok {
        return Ok(None);
    }
    let Body { id, data, .. } = c.body();
    let tags = data.tags.iter().map(|(name, value)| (label_name(name), Value::from(&**value)));
    let mut labels: Map<String, Value> = tags.collect();
    let name = if data.task.is_empty() { id } else { &data.task };
    labels.entry(ALERT_NAME).or_insert_with(|| (&**name).into());
    labels.insert("alert_id".to_owned(), (&**id).into());
    labels.insert("severity".to_owned(), level.name().to_lowercase().into());
    let body = Arc::new(Body { level, ..c.body().clone() });
    let event = &Arc::new(Event { body, ..Event::clone(c.event) });
    for (name, value) in (Context { event, ..*c }).values("labels")? {
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        labels.insert(name, text.into());
    }
    labels.retain(|_, value| value != "");
    Ok(Some(labels))
}

fn annotations(body: &Body) -> Map<String, Value> {
    let own = &body.data.annotations;
    let mut all = Map::from_iter([("summary".to_owned(), Value::from(&*body.message))]);
    all.extend(own.notes().map(|(name, text)| (label_name(name), Value::from(&**text))));
    for name in ["runbook", "dashboard"] {
        all.extend(own.link(name).map(|url| (format!("{name}_url"), Value::from(url))));
    }
    all
}

/// Makes a name consist of letters, digits and `_`, and not begin with a digit. Before version
/// 0.27, Alertmanager refuses an alert with any other label name.
fn label_name(name: &str) -> String {
    let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    if name.starts_with(|c: char| c.is_ascii_digit()) { format!("_{name}") } else { name }
}

#[cfg(test)]
mod tests {
    use alert::sample::body;

    use super::*;
    use crate::tests::{NOW, parse, sent_event};

    fn sent(labels: Value, previous: Level, body: Body) -> Vec<Value> {
        let options = json!({"url": "http://am:9093/", "labels": labels});
        let event = Event { previous, ..Event::new("t".into(), Arc::new(body)) };
        let sent = sent_event("alertmanager", options, &Value::Null, event);
        assert!(sent.starts_with("http://am:9093/api/v2/alerts\n"), "{sent}");
        serde_json::from_str(sent.lines().last().expect("a body")).expect("a list")
    }

    fn time_of(alert: &Value, name: &str) -> jiff::Timestamp {
        alert[name].as_str().expect(name).parse().expect("a time")
    }

    #[test]
    fn an_alert_keeps_firing_through_an_hour_of_downtime() {
        let refresh = ALERTMANAGER.refresh.expect("it is refreshed");
        let back = NOW.plus(refresh).plus(Duration::from_secs(3600)).plus(refresh);
        let alerts = sent(json!({}), Level::Critical, body());
        assert!(time_of(&alerts[0], "endsAt") > back.to_timestamp(), "{alerts:?}");
    }

    #[test]
    fn the_name_of_the_alert_wins_over_its_task() {
        let mut body = body();
        body.data.tags = body.data.tags.with(ALERT_NAME.into(), "DiskFull".into());
        assert_eq!(sent(json!({}), Level::Ok, body)[0]["labels"][ALERT_NAME], "DiskFull");
    }

    #[test]
    fn tags_become_labels_with_valid_names() {
        let mut body = body();
        let tags = [("1st.bay", "a"), ("none", "")];
        body.data.tags =
            tags.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        let expect = json!({
            "labels": {
                "_1st_bay": "a", "alertname": "al", "alert_id": "kiln:bay=a", "severity": "critical",
                "team": "kiln-ops", "floor": "2",
            },
            "annotations": {"summary": "kiln:bay=a is CRITICAL"},
            "startsAt": "1970-01-01T00:00:01Z",
            "endsAt": NOW.plus(LIFETIME).to_string(),
            "generatorURL": "https://k.example.com/ui/alert?topic=t&id=kiln%3Abay%3Da&at=1970-01-01T00%3A00%3A01Z",
        });
        assert_eq!(sent(json!({"team": "{{ .Name }}-ops", "floor": 2}), Level::Ok, body), [expect]);
    }

    #[test]
    fn a_change_of_level_ends_the_alert_with_the_previous_labels() {
        use Level::{Critical, Ok, Warning};
        let own = "{{ if eq .Level \"CRITICAL\" }}page{{ else }}ticket{{ end }}";
        for (labels, previous, level, expect) in [
            (json!({}), Warning, Warning, "warning"),
            (json!({}), Warning, Critical, "critical, warning ends"),
            (json!({}), Critical, Ok, "critical ends"),
            (json!({"severity": own}), Critical, Warning, "ticket, page ends"),
            (json!({"severity": "page"}), Warning, Critical, "page"),
        ] {
            let show = |alert: &Value| {
                let ends = if time_of(alert, "endsAt") < NOW.to_timestamp() { " ends" } else { "" };
                format!("{}{ends}", alert["labels"]["severity"].as_str().expect("a severity"))
            };
            let alerts = sent(labels, previous, Body { level, ..body() });
            assert_eq!(alerts.iter().map(show).collect::<Vec<_>>().join(", "), expect);
        }
    }

    #[test]
    fn no_start_or_recovery_lies_in_the_future() {
        let time = NOW.plus(Duration::from_secs(3600));
        let alerts = sent(json!({}), Level::Warning, Body { time, ..body() });
        assert_eq!(time_of(&alerts[0], "startsAt"), NOW.to_timestamp());
        let slow_clock = NOW.minus(Duration::from_secs(30));
        assert!(time_of(&alerts[1], "endsAt") < slow_clock.to_timestamp(), "{alerts:?}");
    }

    #[test]
    fn a_login_or_a_token_is_sent() {
        for (mut options, expect) in [
            (json!({}), &[][..]),
            (json!({"username": "ann", "password": "sesame"}), &["ann:sesame"]),
            (json!({"token": "sesame"}), &["Authorization: Bearer sesame"]),
        ] {
            options["url"] = "http://am".into();
            let event = Event::new("t".into(), Arc::new(body()));
            let sent = sent_event("alertmanager", options, &Value::Null, event);
            let is_login =
                |line: &&str| line.starts_with("Authorization") || line.contains("sesame");
            assert_eq!(sent.lines().filter(is_login).collect::<Vec<_>>(), expect);
        }
    }

    #[test]
    fn mistakes_are_refused() {
        for (options, expect) in [
            (json!({}), "url is required"),
            (json!({"url": "am:9093"}), "url must start with http://"),
            (json!({"url": "http://am", "labels": {"on-call": "x"}}), "invalid label name"),
        ] {
            let error = parse("alertmanager", options).expect_err(expect);
            assert!(error.starts_with(expect), "{error}");
        }
    }
}
