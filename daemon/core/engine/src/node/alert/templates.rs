//! Renders the id, message, details and annotations of an event. Default and constant templates
//! take a fast path.
//!
//! If a template fails, the event is sent with the default text, and the error is added to it.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;

use alert::{Annotations, Details, Insertions, Level, ServerInfo, template_value};
use jiff::tz::TimeZone;
use model::{Duration, Fields, Group, Str, Tags, Time};
use template::{Insertion, Mode, Object, Template, Value};

use super::Alert;
use crate::message::PointView;
use crate::snapshot::codec::codec;

const DEFAULT_ID: &str = "{{ .Name }}:{{ .Group }}";
const DEFAULT_MESSAGE: &str = "{{ .ID }} is {{ .Level }}";
const DEFAULT_DETAILS: &str = "{{ json . }}";

/// The data of the templates. Each of id, message and details sees more than the previous one.
pub(super) struct TemplateData<'a> {
    pub(super) point: PointView<'a>,
    pub(super) task: &'a Str,
    /// The group id; empty if ungrouped.
    pub(super) group: &'a str,
    pub(super) server: &'a Arc<ServerInfo>,
    /// Set for all but the id.
    pub(super) event: Option<EventData<'a>>,
    /// Set for the details and the annotations.
    pub(super) message: Option<&'a Str>,
}

#[derive(Clone, Copy)]
pub(super) struct EventData<'a> {
    pub(super) id: &'a Str,
    pub(super) level: Level,
    pub(super) duration: Duration,
}

pub(super) struct Templates {
    id: Text,
    /// The id depends on the measurement.
    id_has_name: bool,
    /// The tags that the id depends on. An empty name stands for all tags.
    pub(super) id_tags: Box<[String]>,
    /// The id depends on the whole group, or on all tags.
    pub(super) id_has_group: bool,
    message: Text,
    details: Text,
    annotations: Box<[(Str, Text)]>,
}

enum Text {
    Default,
    Constant(Str),
    Template(Box<Template>),
}

impl Text {
    /// Returns `None` if the default applies.
    fn render(&self, data: &TemplateData<'_>, errors: &mut Vec<String>) -> Option<Str> {
        match self {
            Self::Default => None,
            Self::Constant(text) => Some(text.clone()),
            Self::Template(template) => match template.render(data) {
                Ok(text) => Some(text.into()),
                Err(error) => {
                    errors.push(error);
                    None
                }
            },
        }
    }
}

/// Cached texts of a group.
#[derive(Clone)]
pub(super) struct GroupTexts {
    /// The group id; empty if ungrouped.
    pub(super) group: Str,
    /// A measurement and the default id for it.
    id: Option<(Str, Str)>,
}

codec!(GroupTexts { group, id });

impl GroupTexts {
    pub(super) fn new(group: &Group) -> Self {
        Self { group: group.id().into(), id: None }
    }

    fn default_id(&mut self, data: &TemplateData<'_>) -> Str {
        let name = data.point.name;
        self.id.take_if(|(cached, _)| !same(cached, name));
        let render = || (name.clone(), format!("{name}:{}", data.group()).into());
        let (_, id) = self.id.get_or_insert_with(render);
        id.clone()
    }
}

fn same(a: &Str, b: &Str) -> bool {
    Arc::ptr_eq(a, b) || a == b
}

impl Templates {
    /// Errors have Go's wording. `zone` is the zone of `.Time.Local`.
    pub(super) fn parse(alert: &Alert, zone: &TimeZone) -> Result<Self, String> {
        let parse = |name: &str, text: &Option<Str>, default: &str, mode| -> Result<Text, String> {
            Ok(match text.as_ref().filter(|text| ***text != *default) {
                None => Text::Default,
                Some(text) if !text.contains("{{") => Text::Constant(text.clone()),
                Some(text) => {
                    Text::Template(Template::parse(name, text, mode)?.in_zone(zone.clone()).into())
                }
            })
        };
        let id = parse("id", &alert.id, DEFAULT_ID, Mode::Text)?;
        let reads = match &id {
            Text::Constant(_) => Vec::new(),
            Text::Template(template) => template.reads(),
            Text::Default => vec![("Name".to_owned(), String::new())],
        };
        let annotations = alert.annotations.iter().map(|(name, text)| {
            Ok((name.clone(), parse(name, &Some(text.clone()), "", Mode::Text)?))
        });
        Ok(Self {
            id_has_group: matches!(id, Text::Default)
                || reads
                    .iter()
                    .any(|(field, key)| field == "Group" || (field == "Tags" && key.is_empty())),
            id,
            id_has_name: reads.iter().any(|(field, _)| field == "Name"),
            id_tags: reads
                .into_iter()
                .filter(|(field, _)| field == "Tags")
                .map(|(_, key)| key)
                .collect::<BTreeSet<_>>()
                .into_iter()
                .collect(),
            message: parse("message", &alert.message, DEFAULT_MESSAGE, Mode::Text)?,
            details: parse("details", &alert.details, DEFAULT_DETAILS, Mode::Html)?,
            annotations: annotations.collect::<Result<_, String>>()?,
        })
    }

    /// Renders each template with an empty point, and fails if one names an unknown field.
    pub(super) fn check_fields(&self) -> Result<(), String> {
        let text = &Str::default();
        let group = &Group::none();
        let tags = &Tags::empty();
        let fields = &Fields::empty();
        let point = PointView { name: text, group, tags, fields, time: Time(0) };
        let server = &Arc::default();
        let check = |template: &Text, event, message| match template {
            Text::Template(template) => template.check(&TemplateData {
                point,
                task: text,
                group: "",
                server,
                event,
                message,
            }),
            Text::Default | Text::Constant(_) => Ok(()),
        };
        let event = Some(EventData { id: text, level: Level::Critical, duration: Duration(0) });
        check(&self.id, None, None)?;
        check(&self.message, event, None)?;
        check(&self.details, event, Some(text))?;
        self.annotations.iter().try_for_each(|(_, annotation)| check(annotation, event, Some(text)))
    }

    /// Advice if a template reads a tag with a dot in its name as `.Tags.a.b`.
    pub(super) fn dotted_tag(&self) -> Option<String> {
        let annotations = self.annotations.iter().map(|(_, text)| text);
        let mut texts = [&self.id, &self.message, &self.details].into_iter().chain(annotations);
        let name = texts.find_map(|text| match text {
            Text::Template(template) => template.dotted_key("Tags"),
            Text::Default | Text::Constant(_) => None,
        })?;
        Some(format!(
            ".Tags.{name} can't read a tag with a dot in its name (write index .Tags {name:?})"
        ))
    }

    /// True if the point's group alone determines its id, so that the id need not be rendered.
    /// `usual` is the measurement of the node's first data.
    pub(super) fn group_determines_id(&self, point: PointView<'_>, usual: &Str) -> bool {
        let PointView { name, group, tags, .. } = point;
        let has_tag = |key: &String| match &**key {
            "" => tags.len() == group.tags().len(),
            key => group.tags().get(key).is_some(),
        };
        let is_named = !self.id_has_name || group.name().is_some() || same(usual, name);
        is_named && self.id_tags.iter().all(has_tag)
    }

    /// A hash of what the id takes from a group, if other groups can have the same id.
    #[inline(never)]
    pub(super) fn shared_key(&self, group: &Group) -> Option<u64> {
        let name = group.name().filter(|_| self.id_has_name);
        let tags = group.tags();
        let is_shared = (name != group.name() || tags.len() > self.id_tags.len())
            && self.id_tags.iter().all(|key| tags.get(key).is_some());
        let values = self.id_tags.iter().filter_map(|key| Some(&**tags.get(key)?));
        is_shared.then(|| Group::hash_of(name, values))
    }

    /// Renders the id, which is never blank. A template gives a blank one if the point lacks its
    /// tags, as the count of a `deadman` does that has had no points.
    pub(super) fn id(
        &self,
        data: &TemplateData<'_>,
        cache: &mut GroupTexts,
        errors: &mut Vec<String>,
    ) -> Str {
        match self.id.render(data, errors) {
            None => cache.default_id(data),
            Some(id) if id.trim().is_empty() => format!("{}:{}", data.task, data.group()).into(),
            Some(id) => id,
        }
    }

    /// Renders the message, followed by all errors so far, and marks the values in it.
    pub(super) fn message(
        &self,
        data: &TemplateData<'_>,
        event: EventData<'_>,
        errors: &mut Vec<String>,
    ) -> (Str, Insertions) {
        let rendered = match &self.message {
            Text::Default => None,
            Text::Constant(text) if errors.is_empty() => {
                return (text.clone(), Insertions::default());
            }
            Text::Constant(text) => Some((text.to_string(), Vec::new())),
            Text::Template(template) => {
                template.render_with_insertions(data).map_err(|error| errors.push(error)).ok()
            }
        };
        // The default needs no marks: see `Body::has_plain_message`.
        let (mut text, mut values) =
            rendered.unwrap_or_else(|| (format!("{} is {}", event.id, event.level), Vec::new()));
        if !errors.is_empty() {
            let start = text.len();
            text.extend([" (", &errors.join("; "), ")"]);
            values.push(Insertion { range: start..text.len(), is_html: false });
        }
        let insertions = Insertions::new(&text, &values);
        (text.into(), insertions)
    }

    /// An annotation whose template fails is left out.
    pub(super) fn annotations(
        &self,
        data: &TemplateData<'_>,
        errors: &mut Vec<String>,
    ) -> Annotations {
        let render = |(name, text): &(Str, Text)| Some((name.clone(), text.render(data, errors)?));
        self.annotations.iter().filter_map(render).collect()
    }

    pub(super) fn details(&self, data: &TemplateData<'_>, errors: &mut Vec<String>) -> Details {
        let before = errors.len();
        match (self.details.render(data, errors), errors.get(before)) {
            (Some(text), _) => Details::from_html(text),
            (None, Some(error)) => Details::from_plain_text(error),
            (None, None) => Details::Default(Arc::clone(data.server)),
        }
    }
}

impl TemplateData<'_> {
    fn group(&self) -> &str {
        if self.group.is_empty() { "nil" } else { self.group }
    }
}

impl Object for TemplateData<'_> {
    fn fields(&self) -> &'static [&'static str] {
        const ALL: &[&str] = &[
            "Name",
            "TaskName",
            "Group",
            "Tags",
            "ServerInfo",
            "ID",
            "Fields",
            "Level",
            "Time",
            "Duration",
            "Message",
        ];
        match (&self.event, self.message) {
            (None, _) => &ALL[..5],
            (Some(_), None) => &ALL[..10],
            (Some(_), Some(_)) => ALL,
        }
    }

    fn field(&self, name: &str) -> Option<Value> {
        let PointView { tags, fields, time, .. } = self.point;
        Some(match (name, self.event) {
            ("Name", _) => Value::Str(self.point.name.clone()),
            ("TaskName", _) => Value::Str(self.task.clone()),
            ("Group", _) => Value::Str(self.group().into()),
            ("Tags", _) => {
                let tags =
                    tags.iter().map(|(key, value)| (key.to_string(), Value::Str(value.clone())));
                Value::Tags(tags.collect::<BTreeMap<_, _>>().into())
            }
            ("ServerInfo", _) => Value::Object(Arc::new(Server(Arc::clone(self.server)))),
            ("Message", _) => Value::Str(self.message?.clone()),
            ("ID", Some(event)) => Value::Str(event.id.clone()),
            ("Fields", Some(_)) => {
                let fields =
                    fields.iter().map(|(name, value)| (name.to_string(), template_value(value)));
                Value::Map(fields.collect::<BTreeMap<_, _>>().into())
            }
            ("Level", Some(event)) => Value::Str(event.level.name().into()),
            ("Time", Some(_)) => Value::Time(time.0),
            ("Duration", Some(event)) => Value::Duration(event.duration.0),
            _ => return None,
        })
    }

    fn type_name(&self) -> &'static str {
        match (&self.event, self.message) {
            (None, _) => "kapacitor.idInfo",
            (Some(_), None) => "kapacitor.messageInfo",
            (Some(_), Some(_)) => "kapacitor.detailsInfo",
        }
    }
}

/// `.ServerInfo`
struct Server(Arc<ServerInfo>);

impl Object for Server {
    fn fields(&self) -> &'static [&'static str] {
        &["Hostname", "ClusterID", "ServerID"]
    }

    fn field(&self, name: &str) -> Option<Value> {
        Some(Value::Str(match name {
            "Hostname" => self.0.hostname.clone(),
            "ClusterID" => self.0.cluster_id.clone(),
            "ServerID" => self.0.server_id.clone(),
            _ => return None,
        }))
    }

    fn type_name(&self) -> &'static str {
        "kapacitor.serverInfo"
    }
}
