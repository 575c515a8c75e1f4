//! A small Kubernetes with members in it: what can happen there, and how the operator sees it.

use k8s_openapi::api::apps::v1::{StatefulSet, StatefulSetSpec, StatefulSetStatus};
use k8s_openapi::jiff::SignedDuration;

use super::super::super::canary::{Hold, SettingsVersion};
use super::super::super::hand_over::Marks;
use super::super::super::pod::{PodState, Termination};
use super::super::super::snapshot::{Member, Snapshot};
use super::super::super::update::SETTLE_TIME;
use super::super::super::volumes::Claim;
use super::super::id;

const ORDINALS: [i32; 3] = [0, 1, 2];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct World {
    pub(super) spec: Spec,
    pub(super) set: Set,
    slots: [Slot; 3],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Spec {
    pub(super) replicas: i32,
    pub(super) template: Template,
    pub(super) partition: i32,
}

/// The StatefulSet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Set {
    pub(super) size: i32,
    template: Template,
    /// The template of the last update that Kubernetes saw finish.
    recorded: Template,
    pub(super) keeps_template: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, strum::Display)]
pub(super) enum Template {
    Old,
    New,
    /// Its pods never run.
    Broken,
    /// Its pods are ready, but can't read from InfluxDB.
    WrongLogin,
}

/// All that belongs to one ordinal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Slot {
    pub(super) pod: Option<Pod>,
    pub(super) volume: Option<Volume>,
    pub(super) listing: Listing,
    is_node_down: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Pod {
    pub(super) template: Template,
    pub(super) phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    Starting,
    Running,
    /// Running, and ready for long enough.
    Settled,
    Stopping,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Volume {
    pub(super) data: Data,
    pub(super) marks: Marks,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Data {
    New,
    /// Its member has left the cluster, and has dropped the data.
    HandedOver,
    Stale,
    Latest,
}

/// The entry of the member list for an ordinal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Listing {
    Absent,
    Member,
    /// The member whose volume was lost.
    Predecessor,
}

const NO_MARKS: Marks = Marks { has_handed_over: false, is_given_up: false };

impl World {
    pub(super) fn running(size: i32) -> Self {
        let template = Template::Old;
        let slots = ORDINALS.map(|ordinal| Slot {
            pod: (ordinal < size).then_some(Pod { template, phase: Phase::Settled }),
            volume: (ordinal < size).then_some(Volume { data: Data::Latest, marks: NO_MARKS }),
            listing: if ordinal < size { Listing::Member } else { Listing::Absent },
            is_node_down: false,
        });
        let set = Set { size, template, recorded: template, keeps_template: false };
        Self { spec: Spec { replicas: size, template, partition: 0 }, set, slots }
    }

    /// A cluster of three members that has been stopped.
    pub(super) fn stopped() -> Self {
        let mut world = Self::running(3);
        world.spec.replicas = 0;
        world.set.size = 0;
        world.settled()
    }

    pub(super) fn slot(&self, ordinal: i32) -> &Slot {
        &self.slots[ordinal as usize]
    }

    pub(super) fn slot_mut(&mut self, ordinal: i32) -> &mut Slot {
        &mut self.slots[ordinal as usize]
    }

    pub(super) fn pod_mut(&mut self, ordinal: i32) -> &mut Pod {
        self.slot_mut(ordinal).pod.as_mut().expect("the pod exists")
    }

    pub(super) fn volume_mut(&mut self, ordinal: i32) -> &mut Volume {
        self.slot_mut(ordinal).volume.as_mut().expect("the claim exists")
    }

    fn data(&self, ordinal: i32) -> Option<Data> {
        self.slot(ordinal).volume.map(|volume| volume.data)
    }

    pub(super) fn is_running(&self, ordinal: i32) -> bool {
        self.slot(ordinal)
            .pod
            .is_some_and(|pod| matches!(pod.phase, Phase::Running | Phase::Settled))
    }

    fn is_in_cluster(&self, ordinal: i32) -> bool {
        self.is_running(ordinal) && self.slot(ordinal).listing == Listing::Member
    }

    /// A new first member doesn't wait for the others.
    fn is_ready(&self, ordinal: i32) -> bool {
        self.is_in_cluster(ordinal)
            || ordinal == 0 && self.is_running(0) && self.data(0) == Some(Data::New)
    }

    pub(super) fn can_alert(&self, ordinal: i32) -> bool {
        self.is_ready(ordinal)
            && self.slot(ordinal).pod.is_some_and(|pod| pod.template != Template::WrongLogin)
    }

    pub(super) fn has_latest_data(&self) -> bool {
        self.slots.iter().any(|slot| {
            slot.listing == Listing::Member
                && slot
                    .volume
                    .is_some_and(|volume| volume.data == Data::Latest && !volume.marks.is_given_up)
        })
    }

    pub(super) fn is_as_specified(&self) -> bool {
        ORDINALS.into_iter().all(|ordinal| {
            let Slot { pod, volume, listing, .. } = *self.slot(ordinal);
            if ordinal < self.spec.replicas {
                pod == Some(Pod { template: self.spec.template, phase: Phase::Settled })
                    && volume == Some(Volume { data: Data::Latest, marks: NO_MARKS })
                    && self.set.recorded == self.spec.template
            } else {
                pod.is_none()
                    && (self.spec.replicas == 0 || volume.is_none() && listing == Listing::Absent)
            }
        })
    }

    /// Returns true if the StatefulSet has changed.
    pub(super) fn apply_set(&mut self, size: i32, keeps_template: bool) -> bool {
        let set = Set { size, keeps_template, template: self.spec.template, ..self.set };
        std::mem::replace(&mut self.set, set) != set
    }

    /// A member joins, and copies the data of the one that adds it.
    pub(super) fn add(&mut self, ordinal: i32, contact: i32) {
        if self.is_in_cluster(contact) {
            self.volume_mut(ordinal).data = self.volume_mut(contact).data;
            self.slot_mut(ordinal).listing = Listing::Member;
        }
    }

    fn after(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    /// The states after each step that Kubernetes or a member can take.
    pub(super) fn steps(&self) -> Vec<Self> {
        let mut steps = Vec::new();
        for ordinal in ORDINALS {
            steps.extend(self.pod_step(ordinal));
            if self.is_running(ordinal) {
                steps.extend(self.member_steps(ordinal));
            }
        }

        let is_updated = (0..self.set.size).all(|ordinal| {
            self.is_ready(ordinal)
                && self.slot(ordinal).pod.is_some_and(|pod| pod.template == self.set.template)
        });
        if is_updated && self.set.keeps_template && self.set.recorded != self.set.template {
            steps.push(self.after(|world| world.set.recorded = world.set.template));
        }
        steps
    }

    fn pod_step(mut self, ordinal: i32) -> Option<Self> {
        let Set { size, template, recorded, keeps_template } = self.set;
        let is_ready = self.is_ready(ordinal);
        let slot = self.slot_mut(ordinal);
        let Some(pod) = &mut slot.pod else {
            let template = if keeps_template { recorded } else { template };
            slot.pod = Some(Pod { template, phase: Phase::Starting });
            slot.volume.get_or_insert(Volume { data: Data::New, marks: NO_MARKS });
            return (ordinal < size).then_some(self);
        };
        match pod.phase {
            Phase::Stopping => slot.pod = None,
            _ if ordinal >= size => pod.phase = Phase::Stopping,
            Phase::Starting if pod.template != Template::Broken && !slot.is_node_down => {
                pod.phase = Phase::Running;
            }
            Phase::Running if is_ready => pod.phase = Phase::Settled,
            _ => return None,
        }
        Some(self)
    }

    fn member_steps(&self, ordinal: i32) -> Vec<Self> {
        let peers = ORDINALS.into_iter().filter(|peer| self.is_in_cluster(*peer));
        let with = |data| self.after(|world| world.volume_mut(ordinal).data = data);
        let step = |peer| match (self.data(ordinal)?, self.slot(ordinal).listing) {
            (Data::New, _) => Some(self.after(|world| world.add(ordinal, peer))),
            (Data::Stale | Data::Latest, Listing::Absent) => Some(with(Data::HandedOver)),
            (Data::Stale, _) if self.data(peer) == Some(Data::Latest) => Some(with(Data::Latest)),
            _ => None,
        };
        peers.filter_map(step).collect()
    }

    /// The state once Kubernetes and the members have nothing left to do.
    pub(super) fn settled(mut self) -> Self {
        while let Some(next) = self.steps().pop() {
            self = next;
        }
        self
    }

    /// The states after each failure, and after each thing that a user can do.
    pub(super) fn disturbances(&self) -> Vec<Self> {
        let mut all = Vec::new();
        all.extend((0..=3).map(|replicas| self.after(|world| world.spec.replicas = replicas)));
        for template in [Template::Old, Template::New, Template::Broken, Template::WrongLogin] {
            all.push(self.after(|world| world.spec.template = template));
        }
        all.push(self.after(|world| world.spec.partition = 2));

        for ordinal in ORDINALS {
            all.push(self.after(|world| {
                world.slot_mut(ordinal).is_node_down = true;
                if world.is_running(ordinal) {
                    world.pod_mut(ordinal).phase = Phase::Starting;
                }
            }));
            if ordinal >= self.spec.replicas && self.slot(ordinal).volume.is_some() {
                all.push(self.after(|world| world.volume_mut(ordinal).marks.is_given_up = true));
            }
            all.extend(self.with_damaged_volume(ordinal));
        }
        // The operator isn't to blame if the last copy is lost or given up.
        all.retain(Self::has_latest_data);
        all
    }

    /// The states in which a member that isn't running has lost its volume, or has an old copy.
    pub(super) fn with_damaged_volume(&self, ordinal: i32) -> Vec<Self> {
        let slot = self.slot(ordinal);
        if slot.pod.is_some() || slot.listing != Listing::Member {
            return Vec::new();
        }
        let lost = Slot { volume: None, listing: Listing::Predecessor, ..*slot };
        vec![
            self.after(|world| *world.slot_mut(ordinal) = lost),
            self.after(|world| world.volume_mut(ordinal).data = Data::Stale),
        ]
    }

    /// The state with working nodes, a good template and no partition.
    pub(super) fn healed(mut self) -> Self {
        self.spec.partition = 0;
        if self.spec.template != Template::Old {
            self.spec.template = Template::New;
        }
        for slot in &mut self.slots {
            slot.is_node_down = false;
        }
        self
    }

    pub(super) fn hold(&self) -> Hold {
        if self.spec.template == Template::WrongLogin {
            return Hold { untested: Some(Template::WrongLogin.settings()), ..Hold::default() };
        }
        let is_locked_out = |ordinal: &i32| self.is_ready(*ordinal) && !self.can_alert(*ordinal);
        Hold { locked_out: ORDINALS.into_iter().filter(is_locked_out).collect(), ..Hold::default() }
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        let set = StatefulSet {
            spec: Some(StatefulSetSpec { replicas: Some(self.set.size), ..Default::default() }),
            status: Some(StatefulSetStatus {
                current_revision: Some(self.set.recorded.to_string()),
                update_revision: Some(self.set.template.to_string()),
                ..Default::default()
            }),
            ..Default::default()
        };
        let mut snapshot = Snapshot {
            replicas: self.spec.replicas,
            partition: self.spec.partition,
            set: Some(set.into()),
            ..Snapshot::default()
        };
        for ordinal in ORDINALS {
            let slot = self.slot(ordinal);
            if let Some(Volume { marks, .. }) = slot.volume {
                snapshot.claims.insert(ordinal, Claim { marks, ..Claim::default() });
            }
            if let Some(pod) = slot.pod {
                snapshot.pods.insert(ordinal, self.pod_state(ordinal, pod));
            }
            if self.is_running(ordinal) {
                snapshot.members.insert(ordinal, self.member(ordinal));
            }
        }
        snapshot
    }

    fn pod_state(&self, ordinal: i32, Pod { template, phase }: Pod) -> PodState {
        let cannot_run = template == Template::Broken || self.slot(ordinal).is_node_down;
        PodState {
            revision: Some(template.to_string()),
            settings: Some(template.settings()),
            is_running: self.is_running(ordinal),
            is_ready: self.is_ready(ordinal),
            ready_for: if phase == Phase::Settled { SETTLE_TIME } else { SignedDuration::ZERO },
            termination: (phase == Phase::Stopping).then(Termination::default),
            stuck: (phase == Phase::Starting && cannot_run).then(String::new),
            ..PodState::default()
        }
    }

    fn member(&self, ordinal: i32) -> Member {
        let is_initialized = matches!(self.data(ordinal), Some(Data::Stale | Data::Latest));
        let mut member = Member {
            id: id(ordinal),
            cluster_id: if is_initialized { "main".to_owned() } else { ordinal.to_string() },
            is_initialized,
            is_ready: self.is_ready(ordinal),
            version: String::new(),
            api_address: String::new(),
            list: [].into(),
            unreachable: [].into(),
            synced: [].into(),
        };
        if !is_initialized {
            member.list.insert((ordinal, member.id));
            return member;
        }
        for peer in ORDINALS {
            match self.slot(peer).listing {
                Listing::Absent => continue,
                Listing::Member => member.list.insert((peer, id(peer))),
                Listing::Predecessor => member.list.insert((peer, id(peer + 10))),
            };
            if !self.is_in_cluster(peer) {
                member.unreachable.insert(peer);
            } else if self.data(peer) == self.data(ordinal) {
                member.synced.insert(peer);
            }
        }
        member
    }
}

impl Template {
    fn settings(self) -> SettingsVersion {
        SettingsVersion { changes: (self == Self::WrongLogin).into(), hash: 0 }
    }
}
