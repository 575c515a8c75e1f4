//! Alert data: the JSON that `post`, `tcp`, `log` and `exec` send, and its form for templates.

use std::fmt::Write as _;
use std::iter::once;
use std::sync::Arc;

use model::{Duration, Tags};
use template::{Mode, Object, Template, Value};

use crate::{Body, Event, Level, RowValues, json};

/// Maximum number of alerts in the JSON of a group's message. `omitted` counts the rest.
const MAX_LISTED: usize = 10_000;

impl Event {
    /// The alert data as one line of JSON, with a trailing newline, as the original writes it.
    pub fn alert_data(&self) -> String {
        let mut out = String::with_capacity(1024);
        self.write_alert_data(&mut out);
        out.push('\n');
        out
    }

    fn write_alert_data(&self, out: &mut String) {
        let body = &*self.body;
        out.push_str("{\"id\":");
        json::write_string(out, &body.id);
        out.push_str(",\"message\":");
        json::write_string(out, &body.message);
        out.push_str(",\"details\":");
        json::write_string(out, &body.details());
        let Body { time, duration: Duration(nanos), level, .. } = body;
        let _ = write!(out, r#","time":"{time}","duration":{nanos},"level":"{level}","data":"#);
        self.write_result(out);
        let previous = self.previous;
        let recoverable = body.data.recoverable;
        let _ = write!(out, r#","previousLevel":"{previous}","recoverable":{recoverable}"#);
        if !body.data.annotations.is_empty() {
            out.push_str(",\"annotations\":");
            body.data.annotations.write_json(out);
        }
        if let Some(group) = &self.group {
            out.push_str(",\"alerts\":[");
            for (i, alert) in group.alerts.iter().take(MAX_LISTED).enumerate() {
                if i > 0 {
                    out.push(',');
                }
                alert.event.write_alert_data(out);
            }
            let _ = write!(out, r#"],"omitted":{}"#, group.alerts.len().saturating_sub(MAX_LISTED));
        }
        out.push('}');
    }

    /// Appends only the rows: `{"series":[…]}`.
    pub fn write_result(&self, out: &mut String) {
        out.push_str("{\"series\":[");
        for (i, row) in self.body.rows().iter().enumerate() {
            if i > 0 {
                out.push(',');
            }
            row.write_json(out);
        }
        out.push_str("]}");
    }
}

/// The alert data for templates of post URLs, endpoints and Kafka.
pub struct AlertData(pub Arc<Event>);

impl AlertData {
    /// Validates a template over alert data.
    ///
    /// # Errors
    /// If the template has a syntax error, or uses a field that alert data lacks.
    pub fn check_template(name: &str, text: &str, mode: Mode) -> Result<(), String> {
        let template = Template::parse(name, text, mode)?;
        Event::samples().try_for_each(|event| template.check(&Self(event)))
    }
}

/// In the original's alert data, a level is a number with a name.
fn named(level: Level) -> Value {
    Value::Named { number: level.number().into(), name: level.name(), type_name: "alert.Level" }
}

impl Object for AlertData {
    fn fields(&self) -> &'static [&'static str] {
        &[
            "ID",
            "Message",
            "Details",
            "Time",
            "Duration",
            "Level",
            "Data",
            "PreviousLevel",
            "Recoverable",
        ]
    }

    fn field(&self, name: &str) -> Option<Value> {
        let body = &self.0.body;
        Some(match name {
            "ID" => Value::Str(body.id.clone()),
            "Message" => Value::Str(body.message.clone()),
            "Details" => Value::Str(body.details()),
            "Time" => Value::Time(body.time.0),
            "Duration" => Value::Duration(body.duration.0),
            "Level" => named(body.level),
            "Data" => Value::Object(Arc::new(ResultData(Arc::clone(&self.0)))),
            "PreviousLevel" => named(self.0.previous),
            "Recoverable" => Value::Bool(body.data.recoverable),
            _ => return None,
        })
    }

    fn type_name(&self) -> &'static str {
        "alert.Data"
    }

    fn json_name(&self, name: &'static str) -> &'static str {
        match name {
            "ID" => "id",
            "Message" => "message",
            "Details" => "details",
            "Time" => "time",
            "Duration" => "duration",
            "Level" => "level",
            "Data" => "data",
            "PreviousLevel" => "previousLevel",
            _ => "recoverable",
        }
    }
}

/// `.Data`: the rows.
struct ResultData(Arc<Event>);

impl Object for ResultData {
    fn fields(&self) -> &'static [&'static str] {
        &["Series"]
    }

    fn field(&self, name: &str) -> Option<Value> {
        (name == "Series").then(|| {
            let rows = self.0.body.rows();
            let rows = (0..rows.len()).map(|at| RowData { rows: Arc::clone(&rows), at });
            Value::List(rows.map(|row| Value::Object(Arc::new(row))).collect())
        })
    }

    fn type_name(&self) -> &'static str {
        "models.Result"
    }

    fn json_name(&self, _: &'static str) -> &'static str {
        "series"
    }
}

/// An item of `.Data.Series`.
struct RowData {
    rows: Arc<[crate::SeriesRow]>,
    at: usize,
}

impl Object for RowData {
    fn fields(&self) -> &'static [&'static str] {
        &["Name", "Tags", "Columns", "Values"]
    }

    fn field(&self, name: &str) -> Option<Value> {
        let row = &self.rows[self.at];
        let columns = once("time".into()).chain(row.columns.iter().cloned());
        let line = |line: &RowValues| {
            let cells = line.cells.iter().map(template_value);
            Value::List(once(Value::Time(line.time.0)).chain(cells).collect())
        };
        Some(match name {
            "Name" => Value::Str(row.name.clone()),
            "Tags" => template_tags(&row.tags),
            "Columns" => Value::List(columns.map(Value::Str).collect()),
            "Values" => Value::List(row.values.iter().map(line).collect()),
            _ => return None,
        })
    }

    fn type_name(&self) -> &'static str {
        "models.Row"
    }

    fn json_name(&self, name: &'static str) -> &'static str {
        match name {
            "Name" => "name",
            "Tags" => "tags",
            "Columns" => "columns",
            _ => "values",
        }
    }

    fn json_omits(&self, name: &str) -> bool {
        name == "Tags" && self.rows[self.at].tags.is_empty()
    }
}

pub fn template_tags(tags: &Tags) -> Value {
    let tags = tags.iter().map(|(key, value)| (key.to_string(), Value::Str(value.clone())));
    Value::Tags(Arc::new(tags.collect()))
}

/// Converts a field value for templates.
pub fn template_value(value: &model::Value) -> Value {
    match value {
        model::Value::Float(f) => Value::Float(*f),
        model::Value::Int(i) => Value::Int(*i),
        model::Value::Str(s) => Value::Str(s.clone()),
        model::Value::Bool(b) => Value::Bool(*b),
        model::Value::Nil => Value::Nil,
        model::Value::Duration(d) => Value::Duration(d.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Series;
    use crate::sample::{body, event};

    #[test]
    fn alert_data_is_one_line_with_the_recorded_bytes() {
        let event = Event::new("t".into(), Arc::new(body()));
        let line = "{\"id\":\"kiln:bay=a\",\"message\":\"kiln:bay=a is CRITICAL\",\
            \"details\":\"d \\u0026lt;CRITICAL\\u003e\",\"time\":\"1970-01-01T00:00:01Z\",\"duration\":0,\
            \"level\":\"CRITICAL\",\"data\":{\"series\":[{\"name\":\"kiln\",\"tags\":{\"bay\":\"a\"},\
            \"columns\":[\"time\",\"t\"],\"values\":[[\"1970-01-01T00:00:01Z\",35]]}]},\
            \"previousLevel\":\"OK\",\"recoverable\":true}\n";
        assert_eq!(event.alert_data(), line);
        let mut rows = body();
        rows.data.series = Series::Rows(event.body.rows());
        assert_eq!(Event::new("t".into(), Arc::new(rows)).alert_data(), line);
    }

    #[test]
    fn an_event_survives_the_wire() {
        let mut event = event("t", "x", Level::Warning, 5);
        event.hops = 3;
        let wire = model::wire::encode(&event);
        assert!(wire.len() < 150, "{}", wire.len());
        assert_eq!(Event::from_wire(&wire).expect("wire"), event);
    }

    #[test]
    fn publishing_stops_after_the_hop_limit() {
        let mut event = event("a", "x", Level::Info, 1);
        for _ in 0..crate::MAX_HOPS {
            event = event.published_to("b".into()).expect("within the limit");
        }
        assert!(event.published_to("a".into()).is_none());
    }

    #[test]
    fn templates_see_the_rows() {
        let data = AlertData(Arc::new(Event::new("t".into(), Arc::new(body()))));
        let Some(Value::Object(result)) = data.field("Data") else { panic!("object") };
        let Some(Value::List(series)) = result.field("Series") else { panic!("list") };
        let Value::Object(row) = &series[0] else { panic!("row") };
        let Some(Value::Str(name)) = row.field("Name") else { panic!("name") };
        assert_eq!(&*name, "kiln");
        assert!(data.fields().iter().all(|name| data.field(name).is_some()));
        for (text, expect) in [
            (
                "{{ .ID }}|{{ .Duration }}|{{ range .Data.Series }}{{ .Name }}{{ end }}|{{ jsonCompact .Data }}",
                "kiln:bay=a|0s|kiln|{\"series\":[{\"name\":\"kiln\",\"tags\":{\"bay\":\"a\"},\
                 \"columns\":[\"time\",\"t\"],\"values\":[[\"1970-01-01T00:00:01Z\",35]]}]}",
            ),
            ("{{ .Level }} after {{ .PreviousLevel.String }}", "CRITICAL after OK"),
            (
                r#"{{ eq .Level 3 }} {{ eq .Level "OK" "CRITICAL" }} {{ ne "OK" .Level }}"#,
                "true true true",
            ),
            ("{{ gt .Level 1 }} {{ lt .Level .PreviousLevel }}", "true false"),
            ("{{ if .PreviousLevel }}worse{{ else }}new{{ end }}", "new"),
            (
                r#"{{ jsonCompact .Level }} {{ printf "%s %d" .Level .Level }}"#,
                r#""CRITICAL" CRITICAL 3"#,
            ),
        ] {
            let template = Template::parse("x", text, Mode::TextWithJson);
            let rendered = template.and_then(|template| template.render(&data));
            assert_eq!(rendered.as_deref(), Ok(expect), "{text}");
        }
    }

    #[test]
    fn a_template_is_refused_if_it_fails_whatever_the_alert() {
        let wrong = |field: &str, type_name: &str| {
            Err(format!("can't evaluate field {field} in type {type_name}"))
        };
        for (text, expect) in [
            ("{{ .Tags.host }}", wrong("Tags", "alert.Data")),
            ("{{ if eq .Level 2 }}{{ .Levl }}{{ end }}", wrong("Levl", "alert.Data")),
            ("{{ range .Data.Series }}{{ .Host }}{{ end }}", wrong("Host", "models.Row")),
            // These may be valid for other data.
            ("{{ index .Data.Series 1 }}", Ok(())),
            ("{{ range .Data.Series }}{{ gt (index (index .Values 0) 1) 5.0 }}{{ end }}", Ok(())),
        ] {
            let found = AlertData::check_template("x", text, Mode::TextWithJson);
            let found =
                found.map_err(|text| text.rsplit(">: ").next().unwrap_or_default().to_owned());
            assert_eq!(found, expect, "{text}");
        }
    }
}
