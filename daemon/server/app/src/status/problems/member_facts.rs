//! The facts that the observer collects on the member thread: peers, deliveries and silences.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use dataplane::output::deliver::ATTEMPT_LIMIT;
use gossip::Status;
use member::{DuplicateId, FormerPeers, Member, MemberView, Readiness};
use model::{MemberId, Str, Time};
use platform::system::clock;

use super::alerts;
use super::observer::Audit;
use super::partitions::Connectivity;

/// Facts from the member thread.
pub(super) struct MemberFacts {
    pub(super) members: Vec<MemberView>,
    pub(super) readiness: Readiness,
    pub(super) is_unconfirmed: bool,
    pub(super) duplicate_id: Option<DuplicateId>,
    pub(super) former_peers: Option<FormerPeers>,
    /// Handlers whose last attempt failed, by subject.
    pub(super) failing_handlers: BTreeMap<String, HandlerFailure>,
    /// The last delivery of handlers that work here and fail on other members.
    pub(super) delivered: BTreeMap<String, Time>,
    pub(super) missing_tasks: Vec<(Str, Vec<Str>)>,
    /// For each topic: one alert that none of its handlers matches, and the number of them.
    pub(super) unrouted: BTreeMap<Str, (Str, u64)>,
    pub(super) shared_ids: Vec<member::SharedId>,
    pub(super) silent_watchdogs: Vec<member::ReceivedView>,
    /// The active silences that match all alerts.
    pub(super) mutings: Vec<notify::Silence>,
    pub(super) overflowed: u64,
    /// True if this member raises the alerts about problems, and sends the heartbeat.
    pub(super) is_first: bool,
}

pub(super) struct HandlerFailure {
    pub(super) at: Time,
    pub(super) topic: Str,
    pub(super) error: String,
    /// Alerts that were refused or given up.
    pub(super) lost: u64,
    /// True if the error has lost an alert, and no retry is pending.
    pub(super) is_final: bool,
}

impl MemberFacts {
    /// `reconnected` is the last time at which the member ceased to be cut off.
    pub(super) fn observe(
        member: &Member,
        failing_elsewhere: &BTreeSet<String>,
        audit: &Audit,
        reconnected: Option<Duration>,
    ) -> Self {
        let missing_tasks = audit.missing_tasks.iter().filter_map(|(task, members)| {
            let lacking = members.iter().filter(|(id, _)| !member.runs_on(task, *id));
            let names: Vec<Str> = lacking.map(|(_, name)| name.clone()).collect();
            (!names.is_empty()).then(|| (task.clone(), names))
        });

        let now = clock::now();
        let elapsed = clock::elapsed();
        let mut failing_handlers = BTreeMap::new();
        let mut delivered = BTreeMap::new();
        for (name, counters) in member.deliveries() {
            let subject = || super::handler_subject(name);
            let age = elapsed.saturating_sub(counters.last_attempt);
            let at = now.minus(model::Duration(age.as_nanos() as i64));
            if let Some(error) = counters.last_error {
                let lost = counters.refused + counters.given_up;
                // Attempts from the time without a network say nothing about the receiver.
                let was_cut_off =
                    reconnected.is_some_and(|end| counters.last_attempt <= end + ATTEMPT_LIMIT);
                if !was_cut_off || lost > 0 || counters.pending > 0 {
                    let is_final = lost > 0 && counters.pending == 0;
                    let topic = name.topic.clone();
                    failing_handlers
                        .insert(subject(), HandlerFailure { at, topic, error, lost, is_final });
                }
            } else if counters.delivered > 0
                && !failing_elsewhere.is_empty()
                && failing_elsewhere.contains(&subject())
            {
                delivered.insert(subject(), at);
            }
        }

        let mut unrouted = BTreeMap::new();
        for (topic, key) in member.unrouted_alerts() {
            let (id, _) = alert::split_key(key);
            let (_, count) = unrouted.entry(topic.clone()).or_insert_with(|| (id.into(), 0));
            *count += 1;
        }

        Self {
            unrouted,
            shared_ids: member.shared_ids(),
            silent_watchdogs: member.silent_watchdogs(),
            mutings: member
                .silences()
                .filter(|silence| {
                    silence.is_active(now)
                        && crate::status::alerts::selects_all(member, &silence.selector)
                })
                .cloned()
                .collect(),
            is_first: member.is_first_for(alerts::TOPIC) && !member.is_unconfirmed(),
            is_unconfirmed: member.is_unconfirmed(),
            duplicate_id: member.duplicate_id(),
            former_peers: member.former_peers(),
            members: member.cluster_view().members,
            readiness: member.readiness(),
            failing_handlers,
            delivered,
            missing_tasks: missing_tasks.collect(),
            overflowed: member.counters().dedup.overflowed,
        }
    }
}

/// Describes which members this one can reach, and whether its problem alerts get through.
pub(super) fn connectivity(member: &Member, is_isolated: bool) -> Connectivity {
    let mut seen = Connectivity { is_isolated, ..Connectivity::default() };
    for view in member.cluster_view().members {
        let name = view.addresses.api.clone();
        if view.id == member.id() {
            seen.me = name;
        } else if view.status.is_active() {
            seen.up.insert(name);
        } else {
            seen.down.insert(name);
        }
    }
    for (_, counters) in member.deliveries().filter(|(name, _)| *name.topic == *alerts::TOPIC) {
        seen.delivered += counters.delivered;
        seen.has_undelivered |= counters.last_error.is_some() || counters.pending > 0;
    }
    seen
}

/// Finds the tasks that do not run on all ready members that should run them.
pub(super) fn missing_tasks(
    member: &Member,
    members: &[MemberView],
    spread: &BTreeSet<String>,
) -> Vec<(Str, Vec<(MemberId, Str)>)> {
    let placement = member.placement();
    let ready = members.iter().filter(|member| member.status == Status::Alive && member.ready);
    let running = member.tasks_view(usize::MAX).shown.into_iter().map(|task| task.id);
    let tasks: BTreeSet<Str> = running.chain(spread.iter().map(|id| id.as_str().into())).collect();
    let missing = tasks.into_iter().filter_map(|task| {
        let should_run = |id| !spread.contains(&*task) || placement.is_assigned(&task, id);
        let lacking =
            ready.clone().filter(|other| !member.runs_on(&task, other.id) && should_run(other.id));
        let lacking: Vec<_> =
            lacking.map(|other| (other.id, other.addresses.api.clone())).collect();
        (!lacking.is_empty()).then_some((task, lacking))
    });
    missing.collect()
}
