//! The format of a test file: a script, its input, and the expected output. See
//! `docs/testing-rules.md`.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::path::PathBuf;

use alert::Level;
use client::SyntaxError;
use client::overrides::{self, Override};
use client::yaml::{self, Limit};
use model::{Dbrp, Duration, Time, nearest};
use notify::{Matchers, Selector, Silence};
use replay::Receiver;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::point_line::Line;
use super::received::Received;
use super::sideload::SideloadFiles;
use super::subject::Origin;
use super::timing::{self, When};
use crate::kapacitor::dbrp;

/// A test file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "keys such as `script:` and `tests:`")]
pub(super) struct Suite {
    /// A script, a task file or a file of resources, relative to the test file.
    pub(super) script: Option<PathBuf>,
    /// With `script`, the id that its task gets, or the name of one of its resources. Otherwise a
    /// task file, or the id of a running task.
    pub(super) task: Option<String>,
    /// The database and retention policy of the points, if the script declares none.
    #[serde(default, deserialize_with = "read_dbrp")]
    pub(super) dbrp: Option<Dbrp>,
    /// Values for the `var`s of the script.
    #[serde(default)]
    pub(super) vars: Vars,
    /// These replace the overrides of the task.
    #[serde(default, deserialize_with = "read_overrides")]
    pub(super) overrides: Option<Vec<Override>>,
    /// The files that `sideload` nodes read.
    #[serde(default)]
    pub(super) sideload: SideloadFiles,
    /// Files that define topic handlers, or folders of them.
    #[serde(default)]
    pub(super) handlers: Vec<PathBuf>,
    /// Files that define silences, or folders of them. They apply to every test.
    #[serde(default)]
    pub(super) silences: Vec<PathBuf>,
    /// Files that define inhibition rules, or folders of them.
    #[serde(default)]
    pub(super) inhibitions: Vec<PathBuf>,
    /// The time at which each test begins.
    #[serde(default, deserialize_with = "read_time")]
    pub(super) start: Option<Time>,
    /// Never empty.
    pub(super) tests: Vec<Test>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "keys such as `name:` and `points:`")]
pub(super) struct Test {
    pub(super) name: String,
    /// These override the vars of the file.
    #[serde(default)]
    pub(super) vars: Vars,
    /// These replace the overrides of the file.
    #[serde(default, deserialize_with = "read_overrides")]
    pub(super) overrides: Option<Vec<Override>>,
    /// These replace the files of the same path in [`Suite::sideload`].
    #[serde(default)]
    pub(super) sideload: SideloadFiles,
    /// Input points, by database.
    #[serde(default)]
    pub(super) points: Named<Source>,
    /// Query results for a batch task, keyed by a part of the statement.
    #[serde(default)]
    pub(super) answers: Named<Source>,
    /// Alerts from another sender, such as Prometheus.
    #[serde(default)]
    pub(super) received: Vec<Received>,
    /// The minimum length of the test.
    #[serde(default, deserialize_with = "read_duration")]
    pub(super) until: Option<Duration>,
    /// Alerts that someone acknowledges.
    #[serde(default)]
    pub(super) acknowledge: Vec<Acknowledge>,
    #[serde(default)]
    pub(super) silences: Vec<PlannedSilence>,
    /// All expected alerts.
    #[serde(default)]
    pub(super) alerts: Vec<Alert>,
    /// Points that the script must write, by database. An empty list means that it must write none.
    pub(super) written: Option<Named<Line>>,
    /// The expected content of `httpOut` nodes, by name.
    #[serde(default, rename = "httpOut")]
    pub(super) served: BTreeMap<String, Vec<Line>>,
}

/// Values as users write them.
pub(super) type Vars = serde_json::Map<String, serde_json::Value>;

/// One list, or a map of named lists.
#[derive(Debug)]
pub(super) struct Named<T>(pub(super) Vec<(Option<String>, Vec<T>)>);

/// A source of input points.
#[derive(Debug)]
pub(super) enum Source {
    Line(Line),
    File(File),
}

/// A line protocol file or a recording. Its points are shifted so that the first one is `at` that
/// time.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct File {
    pub(super) file: PathBuf,
    #[serde(default, deserialize_with = "read_duration")]
    pub(super) at: Option<Duration>,
}

/// An expected alert. Fields that are `None` match anything.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Alert {
    pub(super) level: Level,
    pub(super) id: Option<String>,
    pub(super) due: Due,
    pub(super) message: Option<String>,
    pub(super) details: Option<String>,
    /// The complete list of receivers.
    pub(super) to: Option<Vec<String>>,
}

/// When an alert is expected.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Due {
    /// At each of these times.
    At(When),
    /// Once, at or before this time.
    By(Duration),
}

impl Due {
    /// The last time at which the alert is expected.
    pub(super) fn last(self) -> Duration {
        match self {
            Self::At(when) => when.times().last().unwrap_or_default(),
            Self::By(deadline) => deadline,
        }
    }
}

/// `ID at TIME`
#[derive(Debug)]
pub(super) struct Acknowledge {
    pub(super) id: String,
    pub(super) at: Duration,
}

impl<'de> Deserialize<'de> for Acknowledge {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let read = |text: &str| match timing::read(text)? {
            (id, When { at: Some(at), range: None }) => Ok(Self { id: id.to_owned(), at }),
            _ => {
                Err(format!("{text:?} needs an alert ID and one time, such as `cpu:host=a at 5m`"))
            }
        };
        deserializer.deserialize_any(Word(read))
    }
}

/// A silence, as for `kapacitor silence add`. Its times count from the start of the test.
#[derive(Debug, Default, Deserialize)]
#[serde(
    default,
    deny_unknown_fields,
    expecting = "keys such as `match:` and `for:` (list silence files next to `script:`)"
)]
pub(super) struct PlannedSilence {
    topic: String,
    task: String,
    alert: String,
    #[serde(rename = "match")]
    matchers: Matchers,
    tags: BTreeMap<String, String>,
    level: Option<Level>,
    #[serde(deserialize_with = "read_duration")]
    from: Option<Duration>,
    #[serde(rename = "for", deserialize_with = "read_duration")]
    length: Option<Duration>,
    during: Vec<String>,
}

impl PlannedSilence {
    pub(super) fn to_silence(&self, number: usize, start: Time) -> Result<Silence, String> {
        let length =
            self.length.ok_or(format!("silence {number} needs a duration, such as `for: 2h`"))?;
        let begin = start.plus(self.from.unwrap_or_default());
        let mut matchers = self.matchers.clone();
        matchers.add_patterns(&self.tags).map_err(|error| format!("silence {number}: {error}"))?;
        let silence = Silence {
            id: number.to_string(),
            selector: Selector {
                topic: self.topic.clone(),
                task: self.task.clone(),
                alert: self.alert.clone(),
                matchers,
                level: self.level,
            },
            begin,
            end: begin.plus(length),
            during: self.during.clone(),
            ..Silence::default()
        };
        silence.validate().map_err(|error| format!("silence {number}: {error}"))?;
        Ok(silence)
    }
}

/// An error in a test file.
#[derive(Debug)]
pub(super) struct FileError {
    pub(super) line: Option<usize>,
    /// Includes the path of the key.
    pub(super) text: String,
}

impl Suite {
    pub(super) fn read(text: &str) -> Result<Self, FileError> {
        let suite: Self = yaml::parse(text, Limit::File).map_err(|error| explain(&error))?;
        if suite.tests.is_empty() {
            // An empty file would always pass.
            let line = text.lines().position(|line| line.starts_with("tests")).map(|at| at + 1);
            let text = "the file has no tests: add one, or delete the file".to_owned();
            return Err(FileError { line, text });
        }
        let needs_rule = |test: &Test| test.received.is_empty() || !test.points.0.is_empty();
        if suite.origin().is_none() && suite.tests.iter().any(needs_rule) {
            let text = "missing key `script` or `task`".to_owned();
            return Err(FileError { line: Some(1), text });
        }
        find_lost_target(text).map_or(Ok(suite), Err)
    }

    /// Where the rule under test comes from. Tests of received alerts need none.
    pub(super) fn origin(&self) -> Option<Origin<'_>> {
        match &self.script {
            Some(path) => Some(Origin::File(path)),
            None => self.task.as_deref().map(Origin::from_name),
        }
    }
}

impl Test {
    /// True if the test has neither input nor expectations, so that it would always pass.
    pub(super) fn is_empty(&self) -> bool {
        let mut data = self.points.0.iter().chain(&self.answers.0);
        data.all(|(_, sources)| sources.is_empty())
            && self.received.is_empty()
            && self.until.is_none()
            && self.alerts.is_empty()
            && self.written.is_none()
            && self.served.is_empty()
    }

    /// The data files that it reads.
    pub(super) fn files(&self) -> impl Iterator<Item = &PathBuf> {
        let sources = self.points.0.iter().chain(&self.answers.0).flat_map(|(_, sources)| sources);
        sources.filter_map(|source| match source {
            Source::File(file) => Some(&file.file),
            Source::Line(_) => None,
        })
    }
}

impl Alert {
    /// Parses `CRITICAL cpu:host=a at 5m` or `… by 5m`. `by_key` is the value of the key `by`.
    fn read(sentence: &str, by_key: Option<Duration>) -> Result<Self, String> {
        // `by` is looked for on both sides of `at`, so that neither becomes a part of the id.
        let (what, by_after) = timing::read_deadline(sentence);
        let (what, when) = timing::read(what)?;
        let (what, by_before) = timing::read_deadline(what);

        let form = "an alert is written as `CRITICAL ID at 5m` or `CRITICAL ID by 5m`";
        let (word, id) = what.split_once(char::is_whitespace).unwrap_or((what, ""));
        let level = Level::ALL.into_iter().find(|level| level.name() == word).ok_or_else(|| {
            let names = Level::ALL.map(Level::name);
            let hint = nearest(word, names.into_iter()).map_or_else(
                || format!("expected one of {}", names.join(", ")),
                |near| format!("did you mean {near}?"),
            );
            format!("unknown level {word:?}: {hint} ({form})")
        })?;

        let has_times = when != When::default();
        let deadlines: Vec<_> = [by_key, by_after, by_before].into_iter().flatten().collect();
        let due = match (has_times, deadlines.as_slice()) {
            (true, []) => Due::At(when),
            (false, [deadline]) => Due::By(*deadline),
            (false, []) => return Err(format!("{sentence:?} has no time: {form}")),
            (false, _) => return Err("`by` appears twice".to_owned()),
            (true, _) => return Err("`by` cannot be combined with `at` or `every`".to_owned()),
        };
        let id = Some(id.trim().to_owned()).filter(|id| !id.is_empty());
        Ok(Self { level, id, due, message: None, details: None, to: None })
    }
}

/// Detects `to: slack #ops`. YAML treats the channel as a comment, so it would not be checked.
fn find_lost_target(text: &str) -> Option<FileError> {
    let lost = |line: &str| {
        let (_, to) = line.split_once("to: ").filter(|(before, _)| before.trim().is_empty())?;
        let (kind, target) = to.split_once(" #")?;
        let is_lost = !to.contains(['"', '\'']) && target.starts_with(char::is_alphanumeric);
        is_lost.then(|| {
            format!(
                "#{target} is read as a comment: write `to: {}:#{target}`, or add a space after # \
                 if you meant a comment",
                kind.trim()
            )
        })
    };
    let mut lines = text.lines().enumerate();
    lines.find_map(|(at, line)| Some(FileError { line: Some(at + 1), text: lost(line)? }))
}

/// Rewords serde's error, and suggests the closest valid key for an unknown one.
fn explain(error: &SyntaxError) -> FileError {
    let text = error.to_string();
    let Some(at) = error.position else { return FileError { line: None, text } };
    let place = format!(" at line {} column {}", at.line, at.column);
    let text = text.replacen(&place, "", 1);
    let is_cut = |wrong: &str| wrong.contains(char::is_whitespace);
    let quote = "a string that contains a colon and a space must be in 'single quotes'";
    let text = match text.split_once("unknown field `") {
        Some((place, rest)) => {
            let mut words = rest.split('`').step_by(2);
            let wrong = words.next().unwrap_or_default();
            match nearest(wrong, words) {
                _ if is_cut(wrong) => format!("{place}{quote}"),
                Some(near) => format!("{place}unknown key `{wrong}`: did you mean `{near}`?"),
                None => format!("{place}unknown key `{rest}"),
            }
        }
        None if text.contains("mapping values are not allowed") => format!("{text}: {quote}"),
        None => text.replace("missing field", "missing key").replace(
            "expected a sequence",
            "expected a list, in which each entry begins with `- `",
        ),
    };
    FileError { line: Some(at.line), text }
}

pub(super) fn read_duration<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Duration>, D::Error> {
    let wrong =
        |text: &str| format!("invalid duration {text:?}: expected a value such as 10s or 1h30m");
    let read = |text: &str| timing::duration(text).ok_or_else(|| wrong(text));
    deserializer.deserialize_any(Word(read)).map(Some)
}

fn read_time<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Time>, D::Error> {
    let wrong = |text: &str| {
        format!("invalid time {text:?}: expected a value such as 2026-03-01T08:00:00Z")
    };
    let read = |text: &str| text.parse::<Time>().map_err(|_| wrong(text));
    deserializer.deserialize_any(Word(read)).map(Some)
}

fn read_overrides<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<Override>>, D::Error> {
    let list = Option::<serde_json::Value>::deserialize(deserializer)?;
    list.as_ref().map(overrides::from_json).transpose().map_err(de::Error::custom)
}

fn read_dbrp<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Dbrp>, D::Error> {
    let read = |text: &str| dbrp::parse(text).map_err(|why| format!("{text:?} {why}"));
    deserializer.deserialize_any(Word(read)).map(Some)
}

/// Parses a string inside a visitor, so that errors have the right line number. Also accepts a
/// number, such as `0`.
struct Word<F>(F);

impl<T, F: Fn(&str) -> Result<T, String>> Visitor<'_> for Word<F> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        (self.0)(text).map_err(E::custom)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }
}

/// Visits an [`Entry`].
struct SentenceOrKeys<T>(&'static str, PhantomData<T>);

/// A list entry that may be a string or a map.
trait Entry: Sized {
    type Keys: for<'de> Deserialize<'de>;
    fn from_sentence(sentence: &str) -> Result<Self, String>;
    fn from_keys(keys: Self::Keys) -> Result<Self, String>;
}

impl<'de, T: Entry> Visitor<'de> for SentenceOrKeys<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        T::from_sentence(text).map_err(E::custom)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<T, A::Error> {
        let keys = T::Keys::deserialize(MapAccessDeserializer::new(map))?;
        T::from_keys(keys).map_err(de::Error::custom)
    }
}

impl Entry for Source {
    type Keys = File;

    fn from_sentence(sentence: &str) -> Result<Self, String> {
        Line::read(sentence).map(Self::Line)
    }

    fn from_keys(file: File) -> Result<Self, String> {
        Ok(Self::File(file))
    }
}

impl<'de> Deserialize<'de> for Source {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let expected = "a point such as `cpu,host=a usage_idle=5 at 5m`, or `file: NAME`";
        deserializer.deserialize_any(SentenceOrKeys(expected, PhantomData))
    }
}

/// The map form of an alert.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AlertKeys {
    alert: String,
    #[serde(default, deserialize_with = "read_duration")]
    by: Option<Duration>,
    message: Option<String>,
    details: Option<String>,
    to: Option<OneOrMore>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum OneOrMore {
    One(String),
    More(Vec<String>),
}

impl Entry for Alert {
    type Keys = AlertKeys;

    fn from_sentence(sentence: &str) -> Result<Self, String> {
        Self::read(sentence, None)
    }

    fn from_keys(keys: AlertKeys) -> Result<Self, String> {
        let AlertKeys { alert, by, message, details, to } = keys;
        let to = to.map(|to| match to {
            OneOrMore::One(one) => vec![one],
            OneOrMore::More(more) => more,
        });
        to.iter().flatten().try_for_each(|name| Receiver::check_name(name))?;
        Ok(Self { message, details, to, ..Self::read(&alert, by)? })
    }
}

impl<'de> Deserialize<'de> for Alert {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let expected = "an alert such as `CRITICAL cpu:host=a at 5m`, or `alert:` with other keys";
        deserializer.deserialize_any(SentenceOrKeys(expected, PhantomData))
    }
}

impl<T> Default for Named<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Named<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ListOrNames(PhantomData))
    }
}

struct ListOrNames<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for ListOrNames<T> {
    type Value = Named<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list, in which each entry begins with `- `, or a map of named lists")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Named<T>, A::Error> {
        let mut all = Vec::new();
        while let Some(one) = seq.next_element()? {
            all.push(one);
        }
        Ok(Named(vec![(None, all)]))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Named<T>, A::Error> {
        let mut all = Vec::new();
        while let Some((name, list)) = map.next_entry::<String, Vec<T>>()? {
            all.push((Some(name), list));
        }
        Ok(Named(all))
    }
}

#[cfg(test)]
mod tests;
