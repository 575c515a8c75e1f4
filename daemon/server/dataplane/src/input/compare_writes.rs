//! Compares this member's writes with those of the others. [`replica::WriteLog`] decides when, and
//! what follows.

use std::sync::Arc;
use std::time::Duration;

use member::{Callee, Input, Slowness};
use model::{Dbrp, MemberId};
use platform::system::clock;
use replica::COMPARE_INTERVAL;
use rpc::{Answer, CompareRequest, Refusal, Reply, Request};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

use super::write_log::SharedLog;
use crate::cluster::call::Caller;
use crate::cluster::member_handle::MemberHandle;
use crate::influxdb::SharedSources;

pub struct Comparison {
    pub log: Arc<SharedLog>,
    pub member: MemberHandle,
    pub caller: Caller,
    pub sources: SharedSources,
    /// Makes all tasks check whether they have missed writes.
    pub recheck_tasks: Box<dyn Fn() + Send + Sync>,
}

impl Comparison {
    /// Runs until it is aborted. It never waits for the member thread, because tasks wait for the
    /// next comparison.
    pub async fn run(self) {
        let mut ticks = interval(COMPARE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut calls = JoinSet::new();
        let mut was_cut_off = false;
        let mut slowness = Slowness::default();
        let mut needed_checks = false;
        loop {
            tokio::select! {
                _ = ticks.tick() => self.begin(&mut calls),
                Some(Ok((from, answer))) = calls.join_next() => self.end(from, answer),
            }
            self.log.compared();
            let found = self.log.read().contact.slowness();
            if found != slowness {
                slowness.clone_from(&found);
                self.member.tell(Input::Slow(found));
            }
            let (is_cut_off, needs_checks) = {
                let log = self.log.read();
                (log.contact.is_cut_off(), log.needs_checks(clock::instant()))
            };
            if was_cut_off != is_cut_off {
                self.member.tell(Input::CutOff(is_cut_off));
            }
            if needed_checks || needs_checks {
                (self.recheck_tasks)();
            }
            was_cut_off = is_cut_off;
            needed_checks = needs_checks;
        }
    }

    fn begin(&self, calls: &mut JoinSet<(MemberId, Option<Answer>)>) {
        let requests = self.log.write().tick(clock::instant());
        let deadline = self.log.read().contact.deadline();
        for (other, request) in requests {
            calls.spawn(compare(self.caller.clone(), other, request, deadline));
        }
    }

    fn end(&self, from: MemberId, answer: Option<Answer>) {
        let page = match answer {
            Some(Ok(Reply::Log(page))) => {
                self.sources.write().handle_up_elsewhere(clock::both(), page.influxdb_up_for);
                Some(page)
            }
            Some(Err(Refusal::Removed { .. })) => {
                self.log.write().contact.handle_removal(clock::instant(), from);
                return;
            }
            _ => None,
        };
        let sources = self.sources.read();
        let subscribes = |dbrp: &Dbrp| sources.selects(dbrp);
        let mut log = self.log.write();
        log.handle_page(clock::instant(), from, page, subscribes);
        // This happens under the same lock, so that no task goes on with only a part of the writes.
        if log.contact.is_outnumbered() {
            log.poll_forwarded();
        }
    }
}

async fn compare(
    caller: Caller,
    other: Callee,
    request: CompareRequest,
    deadline: Duration,
) -> (MemberId, Option<Answer>) {
    let request = Request::Compare(request);
    (other.member, caller.call(&other.address, &other.header, &request, deadline).await.ok())
}
