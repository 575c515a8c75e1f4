//! Who is told of an event: topics with their handlers, without any delivery.
//!
//! Inputs: [`Receivers::raise`], [`Receivers::advance`]. Levels, matches, `publish` and `aggregate` are judged by the
//! code that judges them in a member; what a member would hand to a receiver comes back.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;

use alert::handler::{HandlerKind, KINDS, Work};
use alert::{Aggregate, Event, EventState, Handler, HandlerError, HandlerSpec, Topics};
use model::{Str, Time, nearest};

/// Topics, what they remember, and the handlers that listen to them.
pub struct Receivers {
    topics: Topics,
    listeners: BTreeMap<Str, Vec<Listener>>,
    mistakes: Vec<String>,
}

struct Listener {
    handler: Arc<Handler>,
    aggregate: Option<Aggregate>,
}

/// An event on its way to one receiver.
#[derive(Clone, Debug)]
pub struct Told {
    /// When.
    pub at: Time,
    /// What; the same event may go to several receivers.
    pub event: Arc<Event>,
    /// Whom.
    pub receiver: Receiver,
}

/// Who gets an event. Prints as `slack:#ops`, `log:/tmp/alerts.log`, `topic:cpu`.
#[derive(Clone, Debug)]
pub enum Receiver {
    /// A handler that sends it.
    Handler(Arc<Handler>),
    /// A topic of which no handler is known.
    Topic(Str),
}

impl Receivers {
    /// With handlers of topics and of scripts (see [`engine::Task::handlers`]).
    pub fn new(specs: impl IntoIterator<Item = HandlerSpec>) -> Result<Self, HandlerError> {
        let mut listeners: BTreeMap<Str, Vec<Listener>> = BTreeMap::new();
        for spec in specs {
            let handler = Arc::new(Handler::compile(Arc::new(spec))?);
            let spec = handler.spec();
            let aggregate = Aggregate::of(&handler);
            let topic = spec.topic.as_str().into();
            listeners.entry(topic).or_default().push(Listener { handler, aggregate });
        }
        Ok(Self { topics: Topics::new(true), listeners, mistakes: Vec::new() })
    }

    /// What a topic remembers of an event, for [`engine::World::topic_state`].
    pub fn state(&self, topic: &str, id: &str) -> Option<EventState> {
        self.topics.stored(topic, id)
    }

    /// Gives a topic the state that another one has, for [`engine::Effect::Restore`].
    pub fn restore(&mut self, topic: &Str, id: Str, state: EventState) {
        self.topics.restore(topic, id, state);
    }

    /// Takes an event; who is told of it, and of the summaries that were due before.
    pub fn raise(&mut self, now: Time, event: Event) -> Vec<Told> {
        let mut told = self.advance(now);
        self.collect(now, event, &mut told);
        told
    }

    /// Lets the time pass; who is told of the summaries of `aggregate` handlers that are due.
    pub fn advance(&mut self, now: Time) -> Vec<Told> {
        let mut told = Vec::new();
        loop {
            let all = self.listeners.values_mut().flatten();
            let windows = all.filter_map(|listener| listener.aggregate.as_mut());
            let first = windows.filter_map(|a| Some((a.poll_timeout()?, a))).min_by_key(|w| w.0);
            let Some((due, aggregate)) = first.filter(|(due, _)| *due <= now) else { return told };
            if let Some(summary) = aggregate.handle_timeout(due) {
                self.collect(due, summary, &mut told);
            }
        }
    }

    /// Handlers whose match could not be judged, since this was asked last.
    pub fn take_mistakes(&mut self) -> Vec<String> {
        std::mem::take(&mut self.mistakes)
    }

    fn collect(&mut self, now: Time, event: Event, told: &mut Vec<Told>) {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let event = self.topics.collect(event).event;
            if event.body.quiet {
                continue;
            }
            let tell = |receiver| Told { at: now, event: Arc::clone(&event), receiver };
            let Some(listeners) = self.listeners.get_mut(&event.topic) else {
                told.push(tell(Receiver::Topic(event.topic.clone())));
                continue;
            };
            for Listener { handler, aggregate } in listeners {
                match handler.wants(&event) {
                    Ok(true) => {}
                    Ok(false) => continue,
                    Err(why) => {
                        let spec = handler.spec();
                        let text = format!("match of {} on topic {}: {why}", spec.id, spec.topic);
                        self.mistakes.push(text);
                        continue;
                    }
                }
                if let Some(aggregate) = aggregate {
                    events.extend(aggregate.collect(now, &event));
                } else if handler.action().is_internal() {
                    let targets = handler.action().targets();
                    events.extend(targets.iter().filter_map(|t| event.published_to((*t).into())));
                } else {
                    told.push(tell(Receiver::Handler(Arc::clone(handler))));
                }
            }
        }
    }
}

/// The options that say where a handler sends, the most telling ones first. None of them is a secret.
const TARGETS: &[&str] = &[
    "channel",
    "to",
    "path",
    "url",
    "endpoint",
    "address",
    "prog",
    "room",
    "chat-id",
    "topic",
    "recipients-list",
    "teams-list",
    "workspace",
    "resource",
    "source",
];

impl Receiver {
    /// Its kind, and the names by which it is known, the most telling one first.
    fn names(&self) -> (&str, Vec<&str>) {
        match self {
            Self::Topic(topic) => (TOPIC, vec![topic]),
            Self::Handler(handler) => {
                let options = &handler.action().options;
                let text = |name| Some(options.text(name)).filter(|text| !text.is_empty());
                let texts = |name| options.texts(name).into_iter().chain(text(name));
                (handler.action().kind.name, TARGETS.iter().copied().flat_map(texts).collect())
            }
        }
    }

    /// Whether a text means it: `slack` is any handler of that kind, `slack:#ops` the one that sends there. A kind may
    /// have the name that scripts give it: `email` is `smtp`.
    pub fn is_called(&self, text: &str) -> bool {
        let (kind, target) = split(text);
        let is_kind = match self {
            Self::Topic(_) => kind == TOPIC,
            Self::Handler(handler) => kind_names(handler.action().kind).any(|name| name == kind),
        };
        is_kind && target.is_none_or(|target| self.names().1.contains(&target))
    }

    /// Whether a text can mean any receiver; the error says what to write.
    pub fn check_name(text: &str) -> Result<(), String> {
        let (kind, _) = split(text);
        let sends = KINDS.iter().filter(|kind| matches!(kind.work, Work::Send(_)));
        let known = || sends.clone().flat_map(|kind| kind_names(kind)).chain([TOPIC]);
        if known().any(|name| name == kind) {
            return Ok(());
        }
        let near = nearest(kind, known());
        let hint = near.map_or_else(
            || "write a handler such as `slack:#ops`, or `topic:NAME`".to_owned(),
            |near| format!("did you mean `{near}`?"),
        );
        Err(format!("unknown receiver `{kind}`: {hint}"))
    }
}

/// What a topic is called, where handlers are called by their kind.
const TOPIC: &str = "topic";

/// `slack:#ops`: the kind, and where it sends.
fn split(text: &str) -> (&str, Option<&str>) {
    text.split_once(':').map_or((text, None), |(kind, target)| (kind, Some(target)))
}

/// Its name in topic handlers, and in scripts.
fn kind_names(kind: &HandlerKind) -> impl Iterator<Item = &'static str> {
    [kind.name].into_iter().chain(kind.script.as_ref().map(|script| script.method.name))
}

impl fmt::Display for Receiver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, names) = self.names();
        f.write_str(kind)?;
        names.first().map_or(Ok(()), |name| write!(f, ":{name}"))
    }
}

#[cfg(test)]
mod tests;
