//! Works out which receivers an event reaches, without delivering it.
//!
//! Inputs: [`Receivers::raise`] and [`Receivers::advance`]. Levels, matches, `publish`,
//! `aggregate`, `notify`, silences and inhibition rules are evaluated by the same code as in a
//! member. The events that a member would send are returned instead.

mod silenced;

use std::fmt;
use std::sync::Arc;

use alert::{
    AnonymousTopic, Body, DefaultId, Event, EventState, HandlerName, HandlerSpec, Position,
    Reading, Refreshed, Rivalry, Topics,
};
use model::{Str, Time, nearest};
use notify::{
    Acknowledgement, Acknowledgements, Facts, Handler, HandlerError, Handlers, InhibitionRule,
    InhibitionRules, Muting, Publisher, Reporter, ReporterOutput, Route, Silence, Silences,
    Unpublished, Verdict,
};
use receiver::{HandlerKind, KINDS, Work};

use self::silenced::HeldEvents;

/// Topics with their states and handlers.
pub struct Receivers {
    topics: Topics,
    handlers: Handlers,
    publisher: Publisher,
    reporter: Reporter,
    acknowledgements: Acknowledgements,
    silences: Silences,
    inhibition_rules: InhibitionRules,
    held: HeldEvents,
    mistakes: Vec<String>,
}

/// An event sent to one receiver.
#[derive(Clone, Debug)]
pub struct Notification {
    pub at: Time,
    pub event: Arc<Event>,
    pub receiver: Receiver,
}

/// The recipient of an event. Displays as `slack:#ops`, `log:/tmp/alerts.log` or `topic:cpu`.
#[derive(Clone, Debug)]
pub enum Receiver {
    Handler(Arc<Handler>),
    /// A topic without known handlers.
    Topic(Str),
}

impl Receivers {
    /// `specs` holds both topic handlers and inline handlers (see [`engine::Task::handlers`]).
    ///
    /// # Errors
    /// The error of the first spec that does not compile.
    pub fn new(specs: impl IntoIterator<Item = HandlerSpec>) -> Result<Self, HandlerError> {
        let mut handlers = Handlers::default();
        let mut reporter = Reporter::default();
        for spec in specs {
            let name = spec.name();
            handlers.put(&name, spec)?;
            reporter.set_handlers(Time::default(), &handlers, &name.topic);
        }
        Ok(Self {
            topics: Topics::new(true),
            handlers,
            publisher: Publisher::default(),
            reporter,
            acknowledgements: Acknowledgements::default(),
            silences: Silences::default(),
            inhibition_rules: InhibitionRules::default(),
            held: HeldEvents::default(),
            mistakes: Vec::new(),
        })
    }

    /// The state of an event in a topic, for [`engine::World::topic_state`].
    pub fn state(&self, topic: &str, id: &str, rule: Option<&DefaultId>) -> Option<EventState> {
        self.topics.state_of_rule(topic, id, rule)
    }

    /// Applies an [`engine::Effect::Restore`].
    pub fn restore(&mut self, topic: &Str, id: Str, state: EventState) {
        let mut known = self.topics.alerts_with_id(topic, &id).into_iter();
        let own = known.find(|known| known.origin.source == state.origin.source);
        self.topics.restore(topic, own.map_or(id, |own| own.key_in_topic()), state);
    }

    /// Raises an event. Returns its notifications, after those of any summaries that were due.
    pub fn raise(&mut self, now: Time, mut event: Event) -> Vec<Notification> {
        let mut sent = self.advance(now);
        event.set_key(self.topics.key_for(&event.topic, &event.body, |_| Rivalry::Alone));
        self.collect(now, event, &mut sent);
        self.collect_published(now, &mut sent);
        self.send_due_messages(now, &mut sent);
        sent
    }

    /// Applies an [`engine::Effect::Refresh`]. Returns the notifications that are due, which
    /// include those that have waited for a condition to be true again.
    pub fn refresh(&mut self, now: Time, topic: &Str, body: &Body) -> Vec<Notification> {
        let mut sent = self.advance(now);
        let key_with_rule = self.topics.key_for(topic, body, |_| Rivalry::Alone);
        let body = &Body { key_with_rule, ..body.clone() };
        for topic in self.handlers.with_publish_targets(topic) {
            let Some(refreshed) = self.topics.refresh(now, &topic, body) else { continue };
            let state = self.topics.last_event(&topic, body.key(), Position::FIRST);
            let state = state.expect("the topic has just refreshed it");
            let reading = state.body.reading.as_ref().expect("a refresh leaves a reading");
            let muting =
                Muting { silences: &self.silences, inhibition_rules: &self.inhibition_rules };
            for handler in self.handlers.for_topic(&topic) {
                let key = (handler.name(), body.key().clone());
                self.held.refresh(now, muting, &key, reading, &mut sent);
            }
            if refreshed == Refreshed::TrueLevel {
                self.report(now, |reporter, facts| reporter.observe(facts, &state));
            }
        }
        self.send_due_messages(now, &mut sent);
        sent
    }

    /// Advances the time. Returns the notifications that are due: summaries of `aggregate`,
    /// messages of `notify`, and events whose silence has ended.
    pub fn advance(&mut self, now: Time) -> Vec<Notification> {
        let mut sent = Vec::new();
        loop {
            let timeouts = [
                Publisher::poll_timeout(&self.handlers),
                self.reporter.poll_timeout(now),
                self.held.poll_timeout(),
            ];
            let Some(due) = timeouts.into_iter().flatten().min().filter(|due| *due <= now) else {
                return sent;
            };
            let muting =
                Muting { silences: &self.silences, inhibition_rules: &self.inhibition_rules };
            self.held.handle_timeout(due, muting, &mut sent);
            self.publisher.handle_timeout(&mut self.handlers, due);
            self.collect_published(due, &mut sent);
            self.send_due_messages(due, &mut sent);
        }
    }

    /// Acknowledges an alert. Returns false if no topic has it as firing. Call [`Self::advance`]
    /// first.
    pub fn acknowledge(&mut self, now: Time, id: &Str) -> bool {
        let Some(acknowledgement) = Acknowledgement::for_alert(&self.topics, id, now) else {
            return false;
        };
        self.acknowledgements.set(id, Some(acknowledgement));
        self.reporter.reconsider(now);
        true
    }

    /// Adds a silence. Call it before the first event.
    pub fn add_silence(&mut self, silence: Silence) {
        self.silences.put(&silence.id.as_str().into(), silence);
    }

    /// Adds an inhibition rule. Call it before the first event.
    pub fn add_inhibition_rule(&mut self, rule: InhibitionRule) {
        self.inhibition_rules.set_rule(&rule.id.as_str().into(), Some(rule));
    }

    /// Returns the errors of `match` expressions since the last call.
    pub fn take_mistakes(&mut self) -> Vec<String> {
        std::mem::take(&mut self.mistakes)
    }

    /// Gives an input to the reporter.
    fn report<T>(&mut self, now: Time, input: impl FnOnce(&mut Reporter, &Facts<'_>) -> T) -> T {
        let facts = Facts {
            handlers: &self.handlers,
            inhibitions: self.topics.inhibitions(),
            inhibition_rules: &self.inhibition_rules,
            now,
            silences: &self.silences,
            acknowledgements: &self.acknowledgements,
            state: &|topic, id| self.topics.last_event(topic, id, Position::FIRST),
            catch_up_deadline: &|_| None,
        };
        input(&mut self.reporter, &facts)
    }

    /// Sends the messages of handlers with `notify` that are due. Every receiver takes them at
    /// once.
    fn send_due_messages(&mut self, now: Time, sent: &mut Vec<Notification>) {
        self.report(now, Reporter::handle_timeout);
        while let Some(output) = self.reporter.poll_output() {
            let ReporterOutput::Due { key, handler, .. } = output else { continue };
            let message = self.report(now, |reporter, facts| reporter.compose(facts, key));
            let Some((message, handler)) = message.zip(self.handlers.get(&handler)) else {
                continue;
            };
            self.reporter.merge(now, message.report(now));
            let receiver = Receiver::Handler(Arc::clone(handler));
            sent.push(Notification { at: now, event: Arc::new(message.event), receiver });
        }
    }

    fn collect_published(&mut self, now: Time, sent: &mut Vec<Notification>) {
        while let Some(event) = self.publisher.poll_event() {
            self.collect(now, event, sent);
        }
    }

    fn collect(&mut self, now: Time, event: Event, sent: &mut Vec<Notification>) {
        let inhibitions_before = self.topics.inhibitions().version();
        let before = self.topics.last_event(&event.topic, event.body.key(), Position::FIRST);
        let event = self.topics.collect(event).event;
        if self.topics.inhibitions().version() != inhibitions_before {
            self.reporter.inhibitions_changed(now);
        }
        self.inhibition_rules.observe(now, &event.topic, event.body.key(), Some(&event));
        while let Some((topic, key)) = self.inhibition_rules.poll_changed() {
            self.reporter.inhibition_changed(now, &topic, &key);
        }
        self.report(now, |reporter, facts| reporter.observe(facts, &event));
        self.publisher.end_copies(&self.handlers, &self.topics, &event);
        if event.body.quiet {
            return;
        }
        if self.handlers.for_topic(&event.topic).next().is_none() && !event.is_unpublished {
            let receiver = Receiver::Topic(event.topic.clone());
            sent.push(Notification { at: now, event: Arc::clone(&event), receiver });
        }
        for Route { handler, verdict, .. } in notify::route(&self.handlers, &event) {
            let muting =
                Muting { silences: &self.silences, inhibition_rules: &self.inhibition_rules };
            let ends = before.as_ref().is_some_and(|before| handler.ends_incident(before, &event));
            match verdict {
                _ if ends => {
                    let end = handler.outgoing(&event);
                    self.held.pass(now, muting, handler, &end, sent);
                }
                Verdict::Matched if handler.policy().is_some() => {}
                Verdict::Matched => self.held.pass(now, muting, handler, &event, sent),
                Verdict::Filtered => {
                    let key = (handler.name(), event.body.key().clone());
                    let reading = Arc::new(Reading::from_body(&event.body));
                    self.held.refresh(now, muting, &key, &reading, sent);
                }
                Verdict::MatchFailed(why) => self.note_mistake(&handler.name(), &why),
            }
        }
        let muting = Muting { silences: &self.silences, inhibition_rules: &self.inhibition_rules };
        let is_silenced = muting.holds(&event, now);
        for reason in self.publisher.publish(&mut self.handlers, now, &event, is_silenced) {
            if let Unpublished::MatchFailed(handler, why) = reason {
                self.note_mistake(&handler, &why);
            }
        }
        // Nothing restarts here, so nothing is saved.
        while self.publisher.poll_collected().is_some() {}
    }

    fn note_mistake(&mut self, HandlerName { topic, handler }: &HandlerName, why: &str) {
        self.mistakes
            .push(format!("match expression of handler {handler} on topic {topic}: {why}"));
    }
}

/// The options that name a handler's destination, most specific first. None of them is a secret.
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
    /// Names a topic handler as `TOPIC/ID`, which reveals none of its options. Other receivers
    /// have no ID that users know, and are named as they display.
    pub fn label(&self) -> String {
        match self {
            Self::Handler(handler) if !AnonymousTopic::is(&handler.spec().topic) => {
                handler.name().to_string()
            }
            _ => self.to_string(),
        }
    }

    /// Returns its kind and its destination names, most specific first.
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

    /// True if the text refers to this receiver. `slack` matches any handler of that kind, and
    /// `slack:#ops` only one with that destination. Script names of kinds work too: `email` means
    /// `smtp`.
    pub fn is_called(&self, text: &str) -> bool {
        let (kind, target) = split(text);
        let is_kind = match self {
            Self::Topic(_) => kind == TOPIC,
            Self::Handler(handler) => kind_names(handler.action().kind).any(|name| name == kind),
        };
        let (_, targets) = self.names();
        is_kind && target.is_none_or(|target| targets.contains(&target))
    }

    /// Checks that a text names a known kind of receiver.
    ///
    /// # Errors
    /// If the kind is unknown, or sends nothing. The error suggests a correction.
    pub fn check_name(text: &str) -> Result<(), String> {
        let (kind, _) = split(text);
        let sends = KINDS.iter().filter(|kind| matches!(kind.work, Work::Send(_)));
        let known = || sends.clone().flat_map(|kind| kind_names(kind)).chain([TOPIC]);
        if known().any(|name| name == kind) {
            return Ok(());
        }
        let near = nearest(kind, known());
        let hint = near.map_or_else(
            || "use a handler such as `slack:#ops`, or `topic:NAME`".to_owned(),
            |near| format!("did you mean `{near}`?"),
        );
        Err(format!("unknown receiver `{kind}`: {hint}"))
    }
}

/// The kind of a [`Receiver::Topic`].
const TOPIC: &str = "topic";

/// Splits `slack:#ops` into kind and destination.
fn split(text: &str) -> (&str, Option<&str>) {
    text.split_once(':').map_or((text, None), |(kind, target)| (kind, Some(target)))
}

/// The names of a kind in topic handlers and in scripts.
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
