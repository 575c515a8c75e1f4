//! Reads the tags of a series back from an alert's ID.
//!
//! The template of the ID is rendered with a marker in the place of each value, and the result is
//! matched against the ID. A template that transforms a value gives the transformed value.

use model::{Fields, Group, Str, Tags, Time};

use super::Alert;
use super::templates::{GroupTexts, TemplateData, Templates};
use crate::message::PointView;
use crate::task::Settings;

/// The markers are characters for private use. Those of tags follow these two.
const NAME: char = '\u{f0000}';
const GROUP: char = '\u{f0001}';

/// Maximum number of values that are tried in matching one pattern.
const MAX_STEPS: usize = 1_000;

/// An ID with a marker for each value.
pub(crate) struct IdPattern {
    text: Str,
    /// The marker of each tag.
    markers: Vec<(char, Str)>,
    /// The tags that the data is grouped by, if the script names them.
    grouping: Option<Vec<Str>>,
}

impl Alert {
    /// The pattern for data with all tags, and one for the lack of each tag, because a template may
    /// leave out a part then. `name` is the measurement, if it's known.
    pub(crate) fn id_patterns(
        &self,
        settings: &Settings,
        name: Option<Str>,
        grouping: Option<Vec<Str>>,
    ) -> Vec<IdPattern> {
        let mut alert = self.clone();
        if let Some(deadman) = &self.deadman {
            alert.id.get_or_insert_with(|| deadman.fill_in(&settings.deadman.id));
        }
        let Ok(templates) = Templates::parse(&alert, &settings.zone) else { return Vec::new() };
        let name = &name.unwrap_or_else(|| NAME.to_string().into());
        let names = templates.id_tags.iter().filter(|tag| !tag.is_empty());
        let all: Vec<(char, Str)> =
            (GROUP..).skip(1).zip(names.map(|tag| (&**tag).into())).collect();

        let render = |omitted: Option<char>| {
            let mut markers = all.clone();
            markers.retain(|(marker, _)| Some(*marker) != omitted);
            let marked = |(marker, tag): &(char, Str)| (tag.clone(), marker.to_string().into());
            let tags: &Tags = &markers.iter().map(marked).collect();
            let group = &Group::none();
            let data = TemplateData {
                point: PointView { name, group, tags, fields: &Fields::empty(), time: Time(0) },
                task: &settings.task_id,
                group: &GROUP.to_string(),
                server: &settings.server,
                event: None,
                message: None,
            };
            let text = templates.id(&data, &mut GroupTexts::new(group), &mut Vec::new());
            IdPattern { text, markers, grouping: grouping.clone() }
        };
        [None].into_iter().chain(all.iter().map(|(marker, _)| Some(*marker))).map(render).collect()
    }
}

impl IdPattern {
    /// The number of characters that all IDs of the pattern have in common.
    pub(crate) fn fixed_chars(&self) -> usize {
        self.text.chars().filter(|c| !is_marker(*c)).count()
    }

    /// The tags of each series that would have this ID. There are several if a value may contain the
    /// text that follows it.
    pub(crate) fn read(&self, id: &str) -> Vec<Tags> {
        let mut found = Vec::new();
        let mut open = vec![(&*self.text, id, Tags::empty())];
        let mut steps = 0..MAX_STEPS;
        while let Some((pattern, id, tags)) = open.pop() {
            let Some((at, marker)) = pattern.char_indices().find(|(_, c)| is_marker(*c)) else {
                found.extend((pattern == id).then_some(tags));
                continue;
            };
            let Some(id) = id.strip_prefix(&pattern[..at]) else { continue };
            let rest = &pattern[at + marker.len_utf8()..];
            let next_text = rest.split(is_marker).next().unwrap_or_default();
            let can_end = |end: &usize| {
                id.get(*end..).is_some_and(|after| {
                    after.starts_with(next_text) && after.is_empty() == rest.is_empty()
                })
            };
            // The shortest value is tried first.
            for (end, _) in (1..=id.len()).rev().filter(can_end).zip(&mut steps) {
                let tags = self.with_value(&tags, marker, &id[..end]);
                open.extend(tags.map(|tags| (rest, &id[end..], tags)));
            }
        }
        found
    }

    /// Adds the tags that the text in the place of a marker stands for. Returns `None` if it can't
    /// stand there.
    fn with_value(&self, tags: &Tags, marker: char, text: &str) -> Option<Tags> {
        let pairs = match marker {
            NAME => Vec::new(),
            GROUP => self.read_group(text)?,
            _ => {
                let (_, name) = self.markers.iter().find(|(own, _)| *own == marker)?;
                vec![(&**name, text.to_owned())]
            }
        };
        let known = pairs.into_iter().filter(|(_, value)| !value.is_empty());
        Some(known.fold(tags.clone(), |tags, (name, value)| tags.with(name.into(), value.into())))
    }

    /// Reads `cpu=cpu0,host=db1`, or `nil`.
    fn read_group<'a>(&self, text: &'a str) -> Option<Vec<(&'a str, String)>> {
        let mut pairs = Vec::<(&str, String)>::new();
        // A line with the measurement comes first if that is part of the group.
        let text = text.split_once('\n').map_or(text, |(_, tags)| tags);
        for part in text.split(',').filter(|_| text != "nil") {
            match part.split_once('=') {
                Some((name, value)) => pairs.push((name, value.to_owned())),
                None => pairs.last_mut()?.1.extend([",", part]),
            }
        }
        let names = pairs.iter().map(|(name, _)| *name);
        let is_expected = |expected: &Vec<Str>| expected.iter().map(|name| &**name).eq(names);
        self.grouping.as_ref().is_none_or(is_expected).then_some(pairs)
    }
}

fn is_marker(c: char) -> bool {
    c >= NAME
}
