//! Forwards cluster-wide writes to the other members. A member that is down or too slow misses the
//! points, as it would with a subscription. Misses are counted, and logged at most once a minute.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use gossip::LogRateLimit;
use member::Callee;
use model::MemberId;
use parking_lot::Mutex;
use platform::config::Config;
use platform::system::clock;
use rpc::{Call, Refusal, Request, Write};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::call::Caller;
use super::member_handle::{Gone, MemberHandle};

/// Maximum total size of the writes that are under way to members that seem down. No request waits
/// for these writes.
const UNAWAITED_BYTES: usize = 2 << 20;
/// What each of those writes counts in addition to its lines.
const CALL_BYTES: usize = 8 << 10;

/// See [`replica::Contact::may_be_up`].
type MayBeUp = Arc<dyn Fn(MemberId) -> bool + Send + Sync>;

#[derive(Clone)]
pub struct Forwarder {
    member: MemberHandle,
    caller: Caller,
    may_be_up: MayBeUp,
    unawaited: Arc<Semaphore>,
    missed: Arc<Mutex<Missed>>,
}

/// Another member has refused a write, because this one has been removed from the cluster.
#[derive(Debug, PartialEq, Eq)]
pub struct Removed;

/// Points that other members did not accept.
#[derive(Default)]
struct Missed {
    points: BTreeMap<MemberId, u64>,
    log_limit: LogRateLimit<MemberId>,
}

impl Forwarder {
    pub fn new(member: MemberHandle, caller: Caller, may_be_up: MayBeUp) -> Self {
        let unawaited = Arc::new(Semaphore::new(UNAWAITED_BYTES));
        Self { member, caller, may_be_up, unawaited, missed: Arc::default() }
    }

    /// The members to forward writes to. Returns `None` if this one was removed from its cluster.
    ///
    /// # Errors
    /// [`Gone`] if this member is shutting down.
    pub async fn others(&self, config: &Config) -> Result<Option<Arc<[Callee]>>, Gone> {
        if let Some(peers) = self.member.peers() {
            return Ok(Some(peers));
        }
        let shares = config.cluster.share_definitions;
        let others = move |member: &member::Member| {
            (!member.is_out_of_service(shares)).then(|| member.others().into())
        };
        self.member.look(others).await
    }

    /// Returns once every member that is up has accepted or missed the write.
    ///
    /// # Errors
    /// [`Removed`] if this member has been removed without knowing it yet. The writer must then
    /// repeat the write elsewhere.
    pub async fn forward(
        &self,
        others: &[Callee],
        write: &Write,
        points: usize,
    ) -> Result<(), Removed> {
        let mut calls = Vec::new();
        for callee in others {
            if callee.is_up {
                calls.push(self.send(callee, write.clone(), points));
            } else if let Some(permit) = self.permit_for_down(callee.member, write) {
                let this = self.clone();
                let callee = callee.clone();
                let write = write.clone();
                tokio::spawn(async move {
                    let _ = this.send(&callee, write, points).await;
                    drop(permit);
                });
            } else {
                self.miss(callee, points, "it is down");
            }
        }
        join_all(calls).await.into_iter().collect()
    }

    fn permit_for_down(&self, member: MemberId, write: &Write) -> Option<OwnedSemaphorePermit> {
        if !(self.may_be_up)(member) {
            return None;
        }
        let bytes = u32::try_from(CALL_BYTES + write.lines.len()).ok()?;
        self.unawaited.clone().try_acquire_many_owned(bytes).ok()
    }

    async fn send(&self, callee: &Callee, write: Write, points: usize) -> Result<(), Removed> {
        let Callee { address, header, .. } = callee;
        let request = Request::Write(write);
        match self.caller.call(address, header, &request, Call::Write.deadline()).await {
            Ok(Ok(_)) => {}
            Ok(Err(Refusal::Removed { .. })) => return Err(Removed),
            Ok(Err(refusal)) => self.miss(callee, points, &refusal.to_string()),
            Err(error) => self.miss(callee, points, &error.to_string()),
        }
        Ok(())
    }

    fn miss(&self, callee: &Callee, points: usize, problem: &str) {
        let member = callee.member;
        let writes = {
            let mut missed = self.missed.lock();
            *missed.points.entry(member).or_default() += points as u64;
            missed.log_limit.note(clock::elapsed(), member)
        };
        if let Some(writes) = writes {
            tracing::warn!(service = "cluster", member = %callee.address, writes, problem, "failed to forward points to a member");
        }
    }

    /// How many points each member has missed.
    pub fn missed(&self) -> BTreeMap<MemberId, u64> {
        self.missed.lock().points.clone()
    }
}

#[cfg(test)]
mod tests {
    use gossip::Key;
    use model::line_protocol::Precision;
    use model::{BootGeneration, ClusterId, Time};
    use platform::access::listener::rejections::Rejections;
    use rpc::Header;
    use tokio::net::TcpListener;

    use super::*;
    use crate::DEADLINE;
    use crate::cluster::credentials::Credentials;

    #[tokio::test]
    async fn an_unresponsive_member_misses_the_points_and_the_write_ends() {
        let credentials = Credentials::new(Vec::new(), Key::new([7; 32])).expect("made");
        let caller = Caller {
            credentials: Arc::new(credentials),
            rejections: Arc::new(Rejections::new("rpc")),
        };
        let forwarder = Forwarder::new(MemberHandle::mailbox().0, caller, Arc::new(|_| false));
        // The kernel accepts connections, but there is never a response.
        let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = silent.local_addr().expect("bound").to_string();
        let member = |n| MemberId::from_uuid(uuid::Uuid::from_u128(n));
        let callee = |n, is_up| {
            let cluster = ClusterId::from_uuid(uuid::Uuid::from_u128(9));
            let boot = BootGeneration(1);
            let header = Header { from: member(1), boot, cluster, to: Some(member(n)) };
            Callee { member: member(n), address: address.as_str().into(), header, is_up }
        };
        let write = Write {
            database: "d".into(),
            retention_policy: "r".into(),
            precision: Precision::Nanos,
            time: Time(0),
            packed: false,
            lines: "m f=1\nm f=2".into(),
        };
        let others = [callee(2, true), callee(3, false)];
        let forwarded = forwarder.forward(&others, &write, 2);
        assert_eq!(tokio::time::timeout(DEADLINE, forwarded).await.expect("it gives up"), Ok(()));
        assert_eq!(forwarder.missed(), BTreeMap::from([(member(2), 2), (member(3), 2)]));
    }
}
