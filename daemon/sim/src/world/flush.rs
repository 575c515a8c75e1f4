//! The requests of writers, and their way to all members: through the subscriptions of InfluxDB, or
//! through `/cluster` on one member.
//!
//! This does what `web::api::write` and `runtime::cluster::forward_writes` do in the daemon.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use rpc::WriteKind;

use super::{Happening, World};
use crate::fleet::{Batch, Fate};
use crate::network::random_below;
use crate::node::until_multiple;
use crate::rules::DEADMAN_INTERVAL;
use crate::runner::Job;
use crate::truth::Truth;
use crate::write::{Inflow, Write};

/// A write is repeated within this time.
const REPEAT_TIME: Duration = Duration::from_secs(10);

impl World {
    /// Sends the buffer of a writer until a request fails.
    pub(super) fn flush(&mut self, host: usize) {
        let now = self.now;
        let next = self.data_mut().fleet.begin_flush(host, now);
        self.schedule(next, Happening::Flush(host));
        let mut is_first = true;
        while let Some((batch, fate)) = self.data_mut().fleet.next_request(host, now) {
            if !is_first {
                self.observed.bursts.push((now, host));
            }
            is_first = false;
            let batch = Arc::new(batch);
            let is_accepted = match fate {
                Fate::Arrives => self.post(&batch),
                Fate::Lost => false,
                Fate::Abandoned(delay) => {
                    self.network.counts.add("request-abandoned", 1);
                    self.schedule(delay, Happening::Abandoned(batch));
                    return;
                }
            };
            if !is_accepted {
                self.network.counts.add("request-lost", 1);
                return;
            }
            self.data_mut().fleet.handle_accepted(&batch);
        }
    }

    /// Returns true if InfluxDB or a member has accepted a request.
    pub(super) fn post(&mut self, batch: &Arc<Batch>) -> bool {
        if self.settings.has_influxdb() {
            if self.influxdb.is_down {
                return false;
            }
            self.influxdb.write(batch);
            let write = self.accept(batch.clone(), WriteKind::Subscription);
            (0..self.nodes.len()).for_each(|n| self.send_write(n, &write));
            return true;
        }
        let mut members = self.hosts(|world, n| {
            world.has_cluster(n) && !world.nodes[n].stopping && !world.network.offline.contains(&n)
        });
        members.shuffle(&mut self.rng);
        // The writer abandons its request to a paused member, and tries the next one.
        for n in members {
            let answers = self.nodes[n].is_up();
            self.work(n, Job::Forward(batch.clone()));
            if answers {
                return true;
            }
        }
        false
    }

    /// Handles a request to `/cluster`.
    pub(super) fn forward(&mut self, n: usize, batch: Arc<Batch>) {
        let Some(member) = &self.nodes[n].member else { return };
        let mut others = member.others();
        let contact = &self.nodes[n].runner.log.contact;
        others.retain(|callee| callee.is_up || contact.may_be_up(callee.member));
        self.network.counts.add("request-forwarded", 1);
        let write = self.accept(batch, WriteKind::Cluster);
        for callee in others {
            if let Some(other) = self.host_of(callee.member)
                && self.network.connects(n, other)
                && self.lists(other, n) == Some(true)
            {
                self.send_write(other, &write);
            }
        }
        self.ingest(n, &write);
    }

    fn accept(&mut self, batch: Arc<Batch>, kind: WriteKind) -> Write {
        self.update_truths(|truth, now| truth.handle_batch(now, &batch));
        Write { kind, batch }
    }

    pub(super) fn count_beats(&mut self) {
        self.schedule(until_multiple(self.now, DEADMAN_INTERVAL), Happening::CountBeats);
        self.update_truths(Truth::count_beats);
    }

    /// Records the events that follow from an update of the truth about each task.
    fn update_truths(&mut self, update: impl Fn(&mut Truth, Duration)) {
        let now = self.now;
        let mut events = Vec::new();
        for truth in self.data_mut().truths.values_mut() {
            update(truth, now);
            events.append(&mut truth.events);
        }
        for (name, due) in events {
            self.say(|| format!("the data gives {name}"));
            self.observed.expected.insert(name, due);
        }
    }

    fn send_write(&mut self, n: usize, write: &Write) {
        // A `deadman` counts by arrival, so its truth needs each write to fall into one interval.
        let spread = self.settings.spread.min(until_multiple(self.now, DEADMAN_INTERVAL));
        let mut delay = random_below(&mut self.rng, spread);
        let mut count = |name| self.network.counts.add(name, 1);
        match self.nodes[n].inflow {
            Inflow::Lost(percent) if self.rng.random_ratio(percent, 100) => {
                count("data-missing");
                return;
            }
            Inflow::Repeated if self.rng.random() => {
                count("data-twice");
                let again = self.settings.spread + random_below(&mut self.rng, REPEAT_TIME);
                self.schedule(again, Happening::Write(n, write.clone()));
            }
            Inflow::Late(lag) => {
                count("data-late");
                delay += lag;
            }
            _ => {}
        }
        self.schedule(delay, Happening::Write(n, write.clone()));
    }
}
