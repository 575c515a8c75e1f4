//! `[http] alert-link`: a template for the link from an alert to its dashboard.
//!
//! Anyone who can write points chooses the values of tags. So the template itself must begin with
//! the scheme, and all values are percent-encoded before it sees them.

use std::sync::Arc;

use alert::CurrentAlert;
use model::{Tags, Time};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use template::{Mode, Object, Template, Value};

/// All characters except those that RFC 3986 calls unreserved.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

#[derive(Clone, Debug)]
pub struct AlertLink(Arc<Template>);

impl AlertLink {
    /// Returns `None` for an empty text.
    pub(super) fn parse(text: &str) -> Result<Option<Self>, String> {
        if text.is_empty() {
            return Ok(None);
        }
        if !text.starts_with("http://") && !text.starts_with("https://") {
            return Err("must begin with http:// or https://".to_owned());
        }
        let template = Template::parse("alert-link", text, Mode::Text)?;
        template.check(&LinkData::default())?;
        Ok(Some(Self(Arc::new(template))))
    }

    /// Renders the address.
    ///
    /// # Errors
    /// If the template fails on this alert.
    pub fn render(&self, alert: &CurrentAlert) -> Result<String, String> {
        let CurrentAlert { id, topic, origin, since, .. } = alert;
        let tags = origin.alert_tags().to_tags();
        self.0.render(&LinkData { id, topic, task: &origin.task, tags, since: *since })
    }
}

#[derive(Default)]
struct LinkData<'a> {
    id: &'a str,
    topic: &'a str,
    task: &'a str,
    tags: Tags,
    since: Time,
}

impl Object for LinkData<'_> {
    fn fields(&self) -> &'static [&'static str] {
        &["ID", "Topic", "TaskName", "Tags", "From"]
    }

    fn field(&self, name: &str) -> Option<Value> {
        let encode = |text: &str| Value::Str(utf8_percent_encode(text, ENCODED).to_string().into());
        Some(match name {
            "ID" => encode(self.id),
            "Topic" => encode(self.topic),
            "TaskName" => encode(self.task),
            "Tags" => {
                let tags = self.tags.iter().map(|(name, value)| (name.to_string(), encode(value)));
                Value::Tags(Arc::new(tags.collect()))
            }
            // Milliseconds, an hour before the alert began.
            "From" => Value::Int(self.since.0 / 1_000_000 - 3_600_000),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use alert::{EventOrigin, Level};

    use super::*;

    #[test]
    fn values_cannot_change_the_scheme_or_add_parameters() {
        let tags = [("host".into(), "a b&x=/@".into())].into_iter().collect();
        let alert = CurrentAlert {
            topic: "cpu".into(),
            id: "javascript:alert(1)".into(),
            rule: "".into(),
            level: Level::Critical,
            message: "".into(),
            since: Time(7_200_000_000_000),
            level_since: Time(0),
            is_recovering: false,
            why_ended: None,
            time: Time(0),
            origin: EventOrigin { task: "a-b".into(), tags, ..EventOrigin::default() },
        };
        for (text, expect) in [
            ("https://g/{{.TaskName}}?h={{.Tags.host}}", Ok("https://g/a-b?h=a%20b%26x%3D%2F%40")),
            (r#"http://g/?x={{index .Tags "x"}}&from={{.From}}"#, Ok("http://g/?x=&from=3600000")),
            ("http://g/{{.ID}}", Ok("http://g/javascript%3Aalert%281%29")),
            ("{{.ID}}", Err("must begin with http")),
            ("javascript:alert(1)", Err("must begin with http")),
            ("http://g/{{.Host}}", Err("can't evaluate field Host")),
            ("http://g/{{", Err("unclosed action")),
        ] {
            let link = AlertLink::parse(text).and_then(|link| link.expect("set").render(&alert));
            match expect {
                Ok(address) => assert_eq!(link.as_deref(), Ok(address)),
                Err(part) => assert!(link.as_ref().is_err_and(|e| e.contains(part)), "{link:?}"),
            }
        }
    }
}
