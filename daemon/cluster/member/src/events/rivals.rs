//! Knows which rules in the cluster can have the same default ID, so that their alerts get separate
//! [keys](alert::join_key).
//!
//! One point often makes two such rules fire, in a different order on each member. So the choice
//! can't go by which alert came first. It goes by the rules that are running, which all members know.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{DefaultId, Event, EventOrigin, Rivalry};
use model::{MemberId, Str};
use rpc::TaskList;

use super::Events;

#[derive(Default)]
pub(super) struct Rivals {
    /// The rules of the local tasks that keep the default ID, by task.
    local: BTreeMap<Str, Vec<Arc<DefaultId>>>,
    /// What each peer has last announced.
    peers: BTreeMap<MemberId, Announcement>,
    /// The peers that are up. Only these count, because a member that has restarted knows no others.
    up: BTreeSet<MemberId>,
    /// The results of [`Rivals::rivalry`] since the last change of the other fields.
    results: BTreeMap<DefaultId, Rivalry>,
}

struct Announcement {
    behaviour: u32,
    rules: Vec<DefaultId>,
}

impl Rivals {
    /// `rules` is empty for a task that has stopped.
    pub(super) fn set_task(&mut self, task: &Str, rules: Vec<Arc<DefaultId>>) {
        if rules.is_empty() {
            self.local.remove(task);
        } else {
            self.local.insert(task.clone(), rules);
        }
        self.results.clear();
    }

    pub(super) fn set_peer(&mut self, peer: MemberId, behaviour: u32, rules: Vec<DefaultId>) {
        self.peers.insert(peer, Announcement { behaviour, rules });
        self.results.clear();
    }

    pub(super) fn remove_peer(&mut self, peer: MemberId) {
        self.peers.remove(&peer);
        self.results.clear();
    }

    pub(super) fn set_peers_up(&mut self, up: impl Iterator<Item = MemberId>) {
        self.up = up.collect();
        self.results.clear();
    }

    /// The local rules that other members need to know. Of those with the same IDs, two are enough
    /// to show any rule a rival.
    pub(super) fn announced(&self) -> Vec<DefaultId> {
        let mut counts = BTreeMap::new();
        let rules = self.local.values().flatten().filter(|rule| {
            let count = counts.entry((&rule.measurement, &rule.tags)).or_insert(0);
            *count += 1;
            *count <= 2
        });
        rules.map(|rule| DefaultId::clone(rule)).collect()
    }

    /// True unless a member that is up has announced an older behaviour.
    pub(super) fn all_are_upgraded(&self) -> bool {
        self.announcements().all(|peer| peer.behaviour >= TaskList::BEHAVIOUR)
    }

    /// The local rule with the default ID that has raised a state.
    pub(super) fn rule_of(&self, origin: &EventOrigin) -> Option<Arc<DefaultId>> {
        self.local.get(&origin.task)?.iter().find(|rule| rule.has_raised(origin)).cloned()
    }

    fn announcements(&self) -> impl Iterator<Item = &Announcement> {
        self.up.iter().filter_map(|peer| self.peers.get(peer))
    }

    fn rivalry(&mut self, rule: &DefaultId) -> Rivalry {
        if let Some(known) = self.results.get(rule) {
            return *known;
        }
        let local = self.local.values().flatten().map(|other| &**other);
        let remote = self.announcements().flat_map(|peer| &peer.rules);
        let has_rival = local.chain(remote).any(|other| other.collides_with(rule));
        let result = if !self.all_are_upgraded() {
            Rivalry::Ignored
        } else if has_rival {
            Rivalry::Contested
        } else {
            Rivalry::Alone
        };
        self.results.insert(rule.clone(), result);
        result
    }
}

impl Events {
    /// Gives the event of a local task the key of its alert.
    pub(super) fn assign_key(&mut self, event: &mut Event) {
        let rivalry = |rule: &DefaultId| self.rivals.rivalry(rule);
        let key = self.states.topics().key_for(&event.topic, &event.body, rivalry);
        event.set_key(key);
    }

    pub(crate) fn all_are_upgraded(&self) -> bool {
        self.rivals.all_are_upgraded()
    }

    /// The behaviour that a peer has last announced, even if it is down now.
    pub(crate) fn behaviour_of(&self, peer: MemberId) -> Option<u32> {
        self.rivals.peers.get(&peer).map(|announced| announced.behaviour)
    }
}
