//! Both sides of `member add`: greet the new member, check its addresses, make it join, and inform
//! the others.

use std::time::Duration;

use gossip::{AddError, AddStep, Admission, Dialled, Key, Roster, Service, plan_add};
use model::{ClusterId, Str};
use rpc::{
    Answer, ClusterState, HelloReply, Join, Refusal, RegisterKey, RegisterState, Reply, Request,
    SharedTable,
};

use super::Change;
use super::roster::all_entries;
use crate::error::CommandError;
use crate::input::{CallError, Ticket};
use crate::member::Member;
use crate::member::calls::{CallResult, Purpose};
use crate::output::{Done, Output, Severity};
use crate::registers::{has_task, row_key};

/// The timeout for checking one advertised address.
const PROBE_WAIT: Duration = Duration::from_secs(5);

/// The remedy for a wrong key if the cluster generated its key.
const INVITE: &str = "run `kapacitorctl member invite` on it, then run the printed command here; \
                      the code is single-use and expires after an hour";
/// The remedy if keys are configured.
const SAME_KEYS: &str = "set the same [cluster] keys-file on it";

/// The refusal of a member whose backup has the only copy of the tasks.
const CLUSTER_IS_EMPTY: &str = "it was restored from a backup and would lose its tasks by \
                                joining a cluster that has none: run `kapacitorctl member \
                                confirm` on it, then add the other members from there";

/// The progress of a `member add`. The steps fill in the fields from top to bottom.
#[derive(Clone, Debug, Default)]
pub(super) struct Add {
    address: Str,
    hello: Option<HelloReply>,
    /// The address being checked.
    dialling: Option<Service>,
    dialled: Dialled,
    admission: Option<Admission>,
}

impl Member {
    pub(super) fn add_member(&mut self, ticket: Ticket, address: Str) {
        let add = Add { address: address.clone(), ..Add::default() };
        self.membership.change = Some((ticket, Change::Add(Box::new(add))));
        self.call_address(address, None, Request::Hello, Purpose::Add);
    }

    fn current_add(&self) -> Option<Box<Add>> {
        if let Some(Change::Add(add)) = self.membership.step() { Some(add.clone()) } else { None }
    }

    pub(in crate::member) fn add_call_ended(&mut self, result: CallResult) {
        let Some(mut add) = self.current_add() else { return };
        let address = add.address.clone();
        let error = match (result, add.admission.take()) {
            (Ok(Ok(Reply::Hello(hello))), None)
                if self.membership.identity.restored_from == Some(hello.hello.cluster) =>
            {
                CommandError::BackupOf { address }
            }
            (Ok(Ok(Reply::Hello(hello))), None) => {
                add.hello = Some(*hello);
                self.next_add_step(add);
                return;
            }
            (Ok(Ok(Reply::Joined(registers))), Some(admission)) => {
                self.admit(*add, &admission, registers);
                return;
            }
            (Ok(Err(Refusal::Unauthenticated)), _) => {
                let remedy = if self.config.keys.all().is_empty() { INVITE } else { SAME_KEYS };
                CommandError::Unauthenticated { address, remedy }
            }
            (Err(CallError::NotRpc(reason)), None) => CommandError::NotRpc { address, reason },
            (Err(CallError::Unreachable(reason) | CallError::Lost(reason)), None) => {
                CommandError::Unreachable { address, reason }
            }
            (Err(error), _) => CommandError::JoinFailed { address, reason: error.to_string() },
            (Ok(Err(why)), _) => CommandError::JoinFailed { address, reason: why.to_string() },
            (Ok(Ok(_)), _) => {
                CommandError::JoinFailed { address, reason: "unexpected response".into() }
            }
        };
        self.finish_change(Err(error));
    }

    pub(in crate::member) fn add_probe_ended(&mut self, result: Result<(), String>) {
        let Some(mut add) = self.current_add() else { return };
        if let Some(service) = add.dialling.take() {
            add.dialled.insert(service, result);
        }
        self.next_add_step(add);
    }

    fn next_add_step(&mut self, mut add: Box<Add>) {
        let Some(HelloReply { hello, epoch, .. }) = add.hello.clone() else { return };
        let member = hello.member;
        // A member that has merely moved is no longer active at its old address.
        if let Some(entry) = self.gossip.roster().live(&member)
            && entry.addresses.rpc != hello.addresses.rpc
            && self.is_active(member)
        {
            let other = entry.addresses.rpc.clone();
            let error = CommandError::DuplicateId { address: add.address, other, id: member };
            self.finish_change(Err(error));
            return;
        }
        match plan_add(self.gossip.roster(), self.id, self.cluster(), &hello, &add.dialled) {
            Ok(AddStep::AlreadyMember) => {
                if !self.is_active(member) {
                    // Each of the two members may have only the other's old address.
                    self.send_own_entry_to_address(add.address);
                }
                self.finish_change(Ok(Done::Unchanged));
                return;
            }
            Ok(AddStep::Dial(service, address)) => {
                add.dialling = Some(service);
                let id = self.calls.open(None, Purpose::Add);
                let deadline = PROBE_WAIT;
                self.outputs.push_back(Output::Probe { id, service, address, member, deadline });
            }
            Ok(AddStep::Admit(mut admission)) => {
                admission.entry.epoch = admission.entry.epoch.max(epoch.saturating_add(1));
                let request = Request::Join(Box::new(self.join_request(&admission)));
                self.call_address(add.address.clone(), Some(member), request, Purpose::Add);
                add.admission = Some(admission);
            }
            Err(why) => {
                if let AddError::NotYetReset { member } = why {
                    self.notify_removed(member, true);
                }
                self.finish_change(Err(CommandError::CannotAdd { address: add.address, why }));
                return;
            }
        }
        self.membership.set_step(Change::Add(add));
    }

    fn join_request(&self, admission: &Admission) -> Join {
        let mut roster = self.gossip.roster().clone();
        roster.merge(admission.records());
        let registers = self.registers.for_new_member();
        let highest = self.registers.highest();
        Join {
            cluster: self.cluster(),
            key: self.key().clone(),
            roster: all_entries(&roster),
            registers,
            highest,
        }
    }

    /// Puts the new member into the roster, and spreads its entry and the registers that it
    /// contributes.
    fn admit(
        &mut self,
        add: Add,
        admission: &Admission,
        registers: Vec<(RegisterKey, RegisterState)>,
    ) {
        let member = admission.member;
        self.gossip.admit(self.now.elapsed, admission);
        self.roster_changed();
        self.peers.entry(member).or_default().release = add.hello.map(|hello| hello.release);
        self.push_roster(&admission.records(), member);
        for (key, state) in registers {
            self.merge_register(&key, state);
            self.push_to_all(SharedTable::Registers, row_key(&key));
        }
        self.push_row(member, SharedTable::Tasks, 0);
        self.log(
            Severity::Info,
            "added a member",
            &[("member", &self.name_of(member)), ("id", &member)],
        );
        self.finish_change(Ok(Done::Added(member)));
    }

    /// Joins the caller's cluster.
    pub(in crate::member) fn serve_join(&mut self, join: Join) -> Answer {
        let Join { cluster, key, roster: entries, registers, highest } = join;
        // The call is repeated if its response was lost.
        let is_repeated = self.state() == ClusterState::Initialized && self.cluster() == cluster;
        self.check_may_join(is_repeated)?;
        if !entries.iter().any(|(id, entry)| *id == self.id && !entry.removed) {
            return Err(Refusal::Malformed("the roster does not include the new member".into()));
        }
        if is_repeated {
            self.gossip.merge_roster(self.now.elapsed, entries);
            for (key, state) in registers {
                self.merge_register(&key, state);
            }
            return Ok(Reply::Joined(Vec::new()));
        }
        self.give_up_backup(cluster, &registers)?;
        let contributed = self.join_registers(registers, highest);
        let mut roster = Roster::new();
        roster.merge(entries);
        self.switch_cluster(cluster, key, ClusterState::Initialized, roster);
        self.start_syncing();
        self.push_to_all(SharedTable::Tasks, 0);
        self.log(Severity::Info, "joined a cluster", &[("cluster", &cluster)]);
        Ok(Reply::Joined(contributed))
    }

    /// Drops the registers that came from a backup, before a join. The cluster may have deleted
    /// some since, and no longer remember that.
    fn give_up_backup(
        &mut self,
        cluster: ClusterId,
        theirs: &[(RegisterKey, RegisterState)],
    ) -> Result<(), Refusal> {
        let is_origin = self.membership.identity.restored_from == Some(cluster);
        if !is_origin && !self.is_unconfirmed() {
            return Ok(());
        }
        let cluster_has_task = has_task(theirs.iter().map(|(key, state)| (key, state)));
        if !is_origin && !cluster_has_task && has_task(self.registers.iter()) {
            return Err(Refusal::NotNow(CLUSTER_IS_EMPTY.into()));
        }
        self.drop_registers();
        Ok(())
    }

    /// Accepts the key of the cluster that is about to add this member.
    pub(in crate::member) fn serve_key(&mut self, key: Key) -> Answer {
        self.check_may_join(false)?;
        self.set_key(key);
        self.persist_identity();
        Ok(Reply::Ok)
    }

    fn check_may_join(&self, is_repeated: bool) -> Result<(), Refusal> {
        if self.state() == ClusterState::Initialized && !is_repeated {
            return Err(Refusal::OtherCluster { cluster: self.cluster() });
        }
        self.membership.check_idle().map_err(|why| Refusal::NotNow(why.to_string().into()))
    }
}
