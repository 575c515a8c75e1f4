//! Parses the body of `POST /api/v2/alerts`: `postableAlerts` in Alertmanager's OpenAPI
//! specification.

use std::borrow::Cow;
use std::fmt;

use model::{Str, Time};
use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::{InvalidAlert, ReceivedAlert};
use crate::{ALERT_NAME, head};

/// Maximum number of alerts in one request.
pub const MAX_ALERTS: usize = 50_000;

/// An error names this many invalid alerts, and counts the others.
const MAX_NAMED: usize = 20;

/// An error quotes this many bytes of a name or of a parser's message.
const MAX_QUOTED: usize = 200;

/// Go's clients send a time that isn't set as the first second of the year 1.
const UNSET_SECOND: i64 = -62_135_596_800;

/// One alert of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PostedAlert {
    pub alert: ReceivedAlert,
    pub starts_at: Option<Time>,
    /// When the alert was resolved or, if that is in the future, when this copy of it expires.
    pub ends_at: Option<Time>,
}

/// The alerts of a request.
#[derive(Debug, Default)]
pub struct Request {
    pub valid: Vec<PostedAlert>,
    /// The first invalid alerts, each with its reason.
    named: Vec<String>,
    invalid_count: usize,
}

/// The reason why no alert of a request is accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRequest {
    #[error("the body must be a JSON array of alerts: {0}")]
    NotAList(Str),
    #[error("the request has {0} alerts, but the limit is {MAX_ALERTS}: send smaller requests")]
    TooManyAlerts(usize),
}

impl Request {
    /// # Errors
    /// If the body as a whole is invalid. For single alerts, see [`Self::error`].
    pub fn parse(body: &[u8]) -> Result<Self, InvalidRequest> {
        let items: Vec<&RawValue> = serde_json::from_slice(body)
            .map_err(|error| InvalidRequest::NotAList(quote(&error.to_string())))?;
        if items.len() > MAX_ALERTS {
            return Err(InvalidRequest::TooManyAlerts(items.len()));
        }

        let mut request = Self { valid: Vec::with_capacity(items.len()), ..Self::default() };
        for (index, item) in items.into_iter().enumerate() {
            match parse_alert(item) {
                Ok(alert) => request.valid.push(alert),
                Err(why) => request.note_invalid(index, item, &why),
            }
        }
        Ok(request)
    }

    /// Names the invalid alerts, if there are any.
    pub fn error(&self) -> Option<String> {
        let invalid = self.invalid_count;
        let total = invalid + self.valid.len();
        let more = match invalid - self.named.len() {
            0 => String::new(),
            more => format!("; and {more} more"),
        };
        (invalid > 0).then(|| {
            format!("rejected {invalid} of {total} alerts: {}{more}", self.named.join("; "))
        })
    }

    fn note_invalid(&mut self, index: usize, item: &RawValue, why: &InvalidAlert) {
        self.invalid_count += 1;
        if self.named.len() < MAX_NAMED {
            let json: serde_json::Value = serde_json::from_str(item.get()).unwrap_or_default();
            let name = json["labels"][ALERT_NAME].as_str();
            let name = name.map_or_default(|name| format!(" ({})", quote(name)));
            self.named.push(format!("alert {}{name}: {why}", index + 1));
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object with labels")]
struct Fields<'a> {
    labels: Option<Pairs>,
    annotations: Option<Pairs>,
    #[serde(borrow)]
    starts_at: Option<Text<'a>>,
    #[serde(borrow)]
    ends_at: Option<Text<'a>>,
    #[serde(borrow, rename = "generatorURL")]
    generator_url: Option<Text<'a>>,
}

/// A string that is copied only if it has escapes.
#[derive(Default, Deserialize)]
#[serde(transparent)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

/// An object of strings.
#[derive(Default)]
struct Pairs(Vec<(Str, Str)>);

impl<'de> Deserialize<'de> for Pairs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::with_capacity(16)))
    }
}

impl<'de> Visitor<'de> for Pairs {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of strings")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some((Text(name), Text(value))) = map.next_entry()? {
            self.0.push((name.into(), value.into()));
        }
        Ok(self)
    }
}

fn parse_alert(item: &RawValue) -> Result<PostedAlert, InvalidAlert> {
    let fields: Fields<'_> = serde_json::from_str(item.get()).map_err(|error| {
        // The line and the column count from the start of the alert, so they would mislead.
        let text = error.to_string();
        let reason = text.rsplit_once(" at line ").map_or(&*text, |(reason, _)| reason);
        InvalidAlert::Malformed(quote(reason).to_string())
    })?;
    let starts_at = parse_time("startsAt", fields.starts_at)?;
    let ends_at = parse_time("endsAt", fields.ends_at)?;
    if starts_at.zip(ends_at).is_some_and(|(start, end)| end < start) {
        return Err(InvalidAlert::EndsBeforeStart);
    }
    let alert = ReceivedAlert::new(
        fields.labels.unwrap_or_default().0,
        fields.annotations.unwrap_or_default().0,
        &fields.generator_url.unwrap_or_default().0,
    )?;
    Ok(PostedAlert { alert, starts_at, ends_at })
}

fn parse_time(field: &'static str, text: Option<Text<'_>>) -> Result<Option<Time>, InvalidAlert> {
    let Some(Text(text)) = text.filter(|Text(text)| !text.is_empty()) else { return Ok(None) };
    let time: jiff::Timestamp = text.parse().map_err(|_| InvalidAlert::Time(field))?;
    let nanoseconds = time.as_nanosecond().clamp(0, i64::MAX.into());
    Ok((time.as_second() != UNSET_SECOND).then_some(Time(nanoseconds as i64)))
}

fn quote(text: &str) -> Str {
    head(&text.into(), MAX_QUOTED)
}
