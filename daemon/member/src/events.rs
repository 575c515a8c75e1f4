//! The alert events of this member: topics and their states, handlers, tasks, whose turn it is, and delivery.
//!
//! A machine of its own inside the member: it is told what happens, then [`Events::pump`] is called, and [`Events::poll`]
//! gives what is to be done. It knows nothing of gossip, calls and disks.

pub(crate) mod deliver;
pub(crate) mod handlers;
mod history;
pub(crate) mod journal;
pub(crate) mod lines;
pub(crate) mod raise;
pub(crate) mod states;
pub(crate) mod tasks;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use alert::{
    AlertUpdate, Attempt, Delivery, DeliveryLimits, Event, EventState, Handler, HandlerName, Level,
    Silence, Topics,
};
use dedup::{Dedup, Message, QueueId};
use model::{MemberId, Str, Time};
use rpc::{StateKey, TopicState};

use crate::config::Config;
use crate::input::Now;
use crate::output::{LogLine, Severity};
use crate::persist::Record;
use handlers::Handlers;
use lines::Lines;
use states::{Slot, States};
use tasks::OwnTask;

/// Another member gets the same points at most so much earlier.
const DATA_LAG: Duration = Duration::from_secs(10);

/// What is to be done.
#[derive(Debug)]
pub(crate) enum Effect {
    /// Write this to the journal.
    Write(Record),
    /// Tell a member something about an alert.
    Tell(MemberId, Message),
    /// Tell a member the state of an event id.
    Show(MemberId, TopicState),
    /// Make one attempt.
    Attempt(Attempt, Arc<Handler>),
    /// The tasks that run here have changed.
    TasksChanged,
    /// Record this.
    Record(AlertUpdate),
    /// Say this in the log.
    Log(LogLine),
}

/// Counts since the start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventCounters {
    /// Events raised by tasks here, and by `publish` and `aggregate`.
    pub raised: u64,
    /// Events that were larger than [`alert::MAX_EVENT_BYTES`] and were cut.
    pub cut: u64,
    /// Events of half-filled windows that were dropped: a member whose windows were full had not raised them.
    pub partial_dropped: u64,
    /// Events that another member offered and this one had not.
    pub offered: u64,
    /// Offers for a handler that is not known here.
    pub unhandled: u64,
    /// Events whose match failed with an error.
    pub match_errors: u64,
    /// Events that were not published to a further topic: they had been there, or in too many others.
    pub too_many_hops: u64,
    /// Events whose messages and rows a summary of `aggregate` left out.
    pub omitted: u64,
}

/// See the module.
pub(crate) struct Events {
    me: MemberId,
    pub(crate) now: Now,
    persist_topics: bool,
    limits: DeliveryLimits,
    seed: u64,
    pub(crate) topics: Topics,
    pub(crate) states: States,
    pub(crate) handlers: Handlers,
    tasks: BTreeMap<Str, OwnTask>,
    pub(crate) lines: Lines,
    pub(crate) dedup: Dedup,
    pub(crate) delivery: Delivery,
    /// Events of windows that were still filling, and when it is decided whether they count.
    partial: VecDeque<(Duration, Event)>,
    /// Events that `publish` and `aggregate` made, to be raised.
    raised: VecDeque<Event>,
    /// The topics in which these events have been, with the time and level of each event. With several ways from topic
    /// to topic, their number would grow with every step.
    published: BTreeSet<(QueueId, Time, Level)>,
    /// No other member is in the cluster, and from then on none can have sent what is raised here. None: there are others.
    alone_from: Option<Duration>,
    effects: VecDeque<Effect>,
    pub(crate) counters: EventCounters,
}

impl Events {
    pub(crate) fn new(me: MemberId, config: &Config, now: Now) -> Self {
        let limits =
            DeliveryLimits { timeout: config.delivery_timeout, ..DeliveryLimits::default() };
        let seed = config.seed ^ 0x0073_656e_6473;
        let mut lines = Lines::new(me, config.deduplicate_inline);
        lines.now = now;
        Self {
            me,
            now,
            persist_topics: config.persist_topics,
            delivery: Delivery::new(limits.clone(), seed),
            limits,
            seed,
            topics: Topics::new(config.persist_topics),
            states: States::default(),
            handlers: Handlers::default(),
            tasks: BTreeMap::new(),
            lines,
            dedup: Dedup::new(dedup_config(me, config)),
            partial: VecDeque::new(),
            raised: VecDeque::new(),
            published: BTreeSet::new(),
            alone_from: Some(Duration::ZERO),
            effects: VecDeque::new(),
            counters: EventCounters::default(),
        }
    }

    pub(crate) fn set_now(&mut self, now: Now) {
        (self.now, self.lines.now) = (now, now);
    }

    /// Puts, replaces or forgets a silence. What waits is looked at anew.
    pub(crate) fn set_silence(&mut self, id: &Str, silence: Option<Silence>) {
        match silence {
            Some(silence) => self.lines.silences.put(id, silence),
            None => self.lines.silences.remove(id),
        }
        self.cluster_changed();
    }

    /// Lets the machines inside work until none wants anything; whether one did.
    pub(crate) fn pump(&mut self) -> bool {
        let mut any = false;
        loop {
            let mut busy = self.pump_dedup();
            while let Some(event) = self.raised.pop_front() {
                busy = true;
                self.raise(event, false);
            }
            while let Some(finished) = self.delivery.poll_finished() {
                busy = true;
                self.finished(finished);
            }
            if !busy {
                break;
            }
            any = true;
        }
        self.published.clear();
        while let Some(attempt) = self.delivery.poll_attempt() {
            self.attempt(attempt);
        }
        any
    }

    /// The next thing to do, in order.
    pub(crate) fn poll(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// When [`Events::tick`] is due.
    pub(crate) fn timeout(&self) -> Option<Duration> {
        let partial = self.partial.front().map(|(until, _)| *until);
        [self.dedup.poll_timeout(), self.delivery.poll_timeout(), self.window_timeout(), partial]
            .into_iter()
            .flatten()
            .min()
    }

    /// Time has passed.
    pub(crate) fn tick(&mut self) {
        let now = self.now.elapsed;
        if self.delivery.poll_timeout().is_some_and(|at| at <= now) {
            self.delivery.handle_timeout(now);
        }
        if self.dedup.poll_timeout().is_some_and(|at| at <= now) {
            self.dedup.handle_timeout(now, &self.lines);
        }
        self.close_windows();
        self.take_partial();
    }

    /// The members that are up, with whether they are ready, this one among them.
    pub(crate) fn set_members(&mut self, members: BTreeMap<MemberId, bool>) {
        if members != self.lines.members {
            self.lines.members = members;
            self.cluster_changed();
        }
    }

    /// Whether this member is all of its cluster.
    pub(crate) fn set_alone(&mut self, alone: bool) {
        let from = self.alone_from.unwrap_or(self.now.elapsed + DATA_LAG);
        self.alone_from = alone.then_some(from);
    }

    /// Sends nothing before this moment.
    pub(crate) fn send_not_before(&mut self, at: Duration) {
        self.lines.not_before = at;
        self.cluster_changed();
    }

    /// It knows what the others have done: it may send as soon as they know its place in the line.
    pub(crate) fn knows_done(&mut self) {
        self.send_not_before(self.known_at().min(self.lines.not_before));
    }

    fn cluster_changed(&mut self) {
        self.dedup.cluster_changed(self.now.elapsed, &self.lines);
    }

    /// Lets requests end, begins nothing new, and hands over what waits.
    pub(crate) fn leave(&mut self) {
        self.dedup.leave(self.now.elapsed, &self.lines);
    }

    /// Goes on after [`Events::leave`].
    pub(crate) fn stay(&mut self) {
        self.dedup.stay(self.now.elapsed, &self.lines);
    }

    /// No request is on its way.
    pub(crate) fn is_idle(&self) -> bool {
        self.dedup.is_idle() && self.delivery.running() == 0
    }

    /// Forgets what the cluster knew and held. What waits for handlers in scripts that no other member runs goes on.
    pub(crate) fn leave_cluster(&mut self, config: &Config) {
        let own = self.dedup.waiting().filter(|waiting| {
            let line = dedup::Cluster::line(&self.lines, &waiting.event);
            line.iter().all(|id| *id == self.me)
        });
        let own: Vec<dedup::Status> = own.collect();
        self.dedup = Dedup::new(dedup_config(self.me, config));
        self.delivery = Delivery::new(self.limits.clone(), self.seed);
        for handler in self.handlers.iter() {
            let (topic, id) = (handler.spec().topic.as_str(), handler.spec().id.as_str());
            let name = HandlerName { topic: topic.into(), handler: id.into() };
            self.delivery.set_parallel(&name, handler.action().parallel());
        }
        self.lines.members = [(self.me, true)].into();
        self.effects.push_back(Effect::Write(Record::Forget));
        for dedup::Status { event, handler, .. } in own {
            self.add(&event, vec![handler], None);
        }
    }

    /// The state under a key, as far as it is known.
    pub(crate) fn state_of(&self, key: StateKey) -> Option<TopicState> {
        let Slot { topic, id, mark, .. } = self.states.get(key)?;
        let state = match self.topics.stored(topic, id) {
            Some(state) => state,
            // It is OK, and its texts were forgotten.
            None if mark.level == Level::Ok => EventState {
                time: mark.position.time,
                level: Level::Ok,
                message: "".into(),
                details: "".into(),
                duration: model::Duration(0),
            },
            None => return None,
        };
        let (topic, id) = (topic.clone(), id.clone());
        Some(TopicState { topic, id, born: None, position: mark.position, state })
    }

    /// Takes over a state of another member, if it is news.
    pub(crate) fn merge_state(&mut self, theirs: TopicState) {
        let TopicState { topic, id, state, .. } = &theirs;
        let (key, mark) = (states::key_of(topic, id), theirs.mark());
        if !self.states.is_news(key, mark) {
            return;
        }
        let is_forgotten =
            state.level == Level::Ok && state.message.is_empty() && state.details.is_empty();
        if !is_forgotten || self.topics.stored(topic, id).is_some() {
            if !self.topics.restore(topic, id.clone(), state.clone()) {
                return;
            }
            self.close_unless_it_runs(topic);
        }
        // The journal has this state already if only its message was missing here.
        let is_written = self.states.get(key).is_some_and(|own| own.mark == mark);
        self.states.put(topic, id, mark);
        if self.persist_topics && !is_written {
            self.effects.push_back(Effect::Write(Record::EventState(theirs)));
        }
    }

    /// Forgets the states of a topic.
    pub(crate) fn drop_topic(&mut self, topic: &Str) {
        self.topics.delete(topic);
        self.states.drop_topic(topic);
        self.effects.push_back(Effect::Write(Record::Dropped(topic.clone())));
    }

    fn log(
        &mut self,
        severity: Severity,
        message: &'static str,
        fields: Vec<(&'static str, String)>,
    ) {
        self.effects.push_back(Effect::Log(LogLine { severity, message, fields }));
    }
}

fn dedup_config(me: MemberId, config: &Config) -> dedup::Config {
    let Config { delay_per_member, redundancy, .. } = *config;
    dedup::Config { me, delay_per_member, redundancy }
}
