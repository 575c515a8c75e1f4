//! Connects task workers to the rest of the daemon: the async runtime for requests, the member for
//! events and topic states, and ingest for loopback points.

use std::sync::{Arc, Weak};
use std::time::Duration;

use alert::{Event, EventState, TopicReader};
use connect::response::{MemoryReservation, head};
use engine::{Answer, Destination, HttpPost, Inhibitors, NodeRequest, TaskInput, World, Write};
use member::{Input, Member};
use model::{Dbrp, Str, Tags, Time};
use notify::{AlertUpdate, DeliveryRecord, DeliveryState};
use platform::system::{clock, fault_injection, panics};
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::workers::{Backend, CrashedTask, Job, RequestId, RunningTask, Worker};
use crate::PROBLEMS_TOPIC;
use crate::cluster::member_handle::{MemberHandle, QueuedEvents};
use crate::influxdb::cluster_writer::{ClusterWriter, is_writer_of};
use crate::influxdb::query::query;
use crate::influxdb::{InfluxDbs, SharedSources};
use crate::input::ingest::Ingest;
use crate::input::loopback::LoopbackPoints;
use crate::input::loopback::quota::LoopbackQuota;
use crate::input::refused_writes::RefusedWrites;
use crate::input::write_log::SharedLog;
use crate::output::deliver::http::{CAPTURE_LIMIT, build, limit};
use crate::output::deliver::secrets::Secrets;
use crate::output::deliver::services::Services;
use crate::output::history_recorder::chronograf;
use crate::output::kubernetes;

/// How often a blocked replay checks the write queues.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone)]
pub struct TaskBackend {
    member: MemberHandle,
    topics: TopicReader,
    services: Arc<Services>,
    influxdbs: Arc<InfluxDbs>,
    pub cluster_writer: Arc<ClusterWriter>,
    runtime: Handle,
    loopback: mpsc::UnboundedSender<(LoopbackPoints, usize)>,
    loopback_quota: Arc<LoopbackQuota>,
    write_log: Arc<SharedLog>,
    refused: Arc<RefusedWrites>,
    /// Reports tasks that have panicked. The number of tasks bounds this channel.
    crashed: mpsc::UnboundedSender<CrashedTask>,
}

impl TaskBackend {
    pub fn new(
        member: MemberHandle,
        topics: TopicReader,
        services: Arc<Services>,
        influxdbs: Arc<InfluxDbs>,
        cluster_writer: Arc<ClusterWriter>,
        ingest: &Arc<Ingest>,
        crashed: mpsc::UnboundedSender<CrashedTask>,
    ) -> Self {
        let runtime = Handle::current();
        // Bounded by the loopback quota.
        let (loopback, coming) = mpsc::unbounded_channel();
        let loopback_quota = Arc::clone(&ingest.loopback_quota);
        let write_log = Arc::clone(&ingest.write_log);
        let refused = Arc::clone(&ingest.refused);
        // Ingest holds the workers, which hold this backend, so a strong reference would form a
        // cycle.
        let ingest = Arc::downgrade(ingest);
        runtime.spawn(take_back(coming, ingest));
        Self {
            member,
            topics,
            services,
            influxdbs,
            cluster_writer,
            runtime,
            loopback,
            loopback_quota,
            write_log,
            refused,
            crashed,
        }
    }

    /// A registry for all tasks of the member, which also knows the alerts in its topics.
    pub fn new_inhibitors(&self) -> Inhibitors {
        Inhibitors::with_topics(self.topics.clone())
    }

    /// Performs a task's request. Keep the reservation for as long as the result is in use.
    async fn answer(&self, request: NodeRequest) -> (Answer, MemoryReservation) {
        let answer = match request {
            NodeRequest::HttpPost(request) => post(&self.services, *request).await,
            NodeRequest::Query(request) => match query(&self.influxdbs, *request).await {
                Ok((series, reservation)) => return (Answer::Series(series), reservation),
                Err(error) => Err(error.to_string()),
            },
            // Only the member that writes the task's points sets replica counts.
            NodeRequest::Scale(scale)
                if scale.replicas.is_some() && !is_writer_of(&self.member, &scale.task).await =>
            {
                Ok(Answer::Replicas(None))
            }
            NodeRequest::Scale(scale) => {
                let clusters = &self.services.overrides.in_effect().kubernetes;
                let count = kubernetes::scale(clusters, &scale).await;
                count.map(|count| Answer::Replicas(Some(count)))
            }
        };
        (answer.unwrap_or_else(Answer::Failed), MemoryReservation::default())
    }
}

/// Passes loopback points to ingest, in order.
async fn take_back(
    mut coming: mpsc::UnboundedReceiver<(LoopbackPoints, usize)>,
    ingest: Weak<Ingest>,
) {
    while let Some((written, bytes)) = coming.recv().await {
        let Some(ingest) = ingest.upgrade() else { return };
        ingest.take_back(written, bytes).await;
        ingest.loopback_quota.arrived(bytes);
    }
}

/// Blocking calls for replays, whose threads may wait.
impl TaskBackend {
    pub fn wait_for_answer(&self, request: NodeRequest) -> Answer {
        let (answer, _reservation) = self.runtime.block_on(self.answer(request));
        answer
    }

    /// Raises an event, and waits if too many are queued.
    pub fn wait_to_raise(&self, event: Event, queued_events: &Arc<QueuedEvents>) {
        self.member.raise(vec![event], Arc::clone(queued_events));
        if !queued_events.has_room() {
            self.wait_until_raised();
        }
    }

    /// Waits until the member has handled all events.
    pub fn wait_until_raised(&self) {
        self.runtime.block_on(self.member.raised());
    }

    /// Writes points to InfluxDB, then waits until the queues have room or `is_over` returns true.
    pub fn wait_to_write(&self, task: &Str, write: Write, is_over: impl Fn() -> bool) {
        self.cluster_writer.write(task, write);
        self.runtime.block_on(async {
            self.cluster_writer.flush().await;
            while !self.cluster_writer.has_room() && !is_over() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        });
    }

    /// Writes points of a task back into the member, in order.
    pub fn write_back(&self, task: &str, written: LoopbackPoints) {
        let bytes = written.bytes();
        if self.loopback_quota.admit(task, written.points.len(), bytes) {
            // The receiver lives as long as the member does.
            let _ = self.loopback.send((written, bytes));
        }
    }

    /// Notifies the member that a task has started, stopped or changed a topic.
    pub fn tell(&self, input: Input) {
        self.member.tell(input);
    }
}

/// Sends a request of an `httpPost` node.
async fn post(services: &Services, request: HttpPost) -> Result<Answer, String> {
    let (client, http) = services.prepare_http_post(request).await?;
    let limit = limit(&http);
    let exchange = async {
        let request = build(&client, http)?;
        let secrets = Secrets::default().with_request(&request);
        let mut response =
            connect::send(&client, request).await.map_err(|e| secrets.describe(e))?;
        let status = response.status().as_u16();
        let body = head(&mut response, CAPTURE_LIMIT).await;
        let body = secrets.screen(&String::from_utf8_lossy(&body));
        Ok(Answer::Http { status, body })
    };
    let late = |_| Err(format!("no response within {limit:?}"));
    tokio::time::timeout(limit, exchange).await.unwrap_or_else(late)
}

impl World for TaskBackend {
    fn topic_state(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<EventState> {
        self.member.topic_state(&self.topics, topic, id, rule)
    }

    fn last_position(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<alert::Position> {
        let topic = topic.to_owned();
        let id = id.to_owned();
        let rule = rule.cloned();
        let look = move |member: &Member| member.last_position(&topic, &id, rule.as_ref());
        let last = self.member.look_blocking(look);
        // An event from the future must not hold back those with a correct time.
        last.ok().flatten().filter(|position| position.time <= clock::now())
    }

    fn claim_outage_alert(&self, audience: &Str, id: &Str) -> bool {
        let has_handler = |member: &Member| member.handlers_of(PROBLEMS_TOPIC).next().is_some();
        let is_reported_as_problem = self.member.look_blocking(has_handler).unwrap_or(false);
        !is_reported_as_problem && self.influxdbs.sources.write().claim_outage_alert(audience, id)
    }

    fn has_refused_points(&self, input: &TaskInput, tags: &Tags, since: Time) -> bool {
        self.refused.has_points(input, tags, since)
    }

    fn has_write_since(&self, dbrps: &[Dbrp], since: Time) -> bool {
        let since = replica::Instant::from_wall(since, clock::both());
        self.write_log.read().has_write_since(dbrps, since)
    }

    fn note_recovered(&self, task: &Str, id: &Str, values: &dyn Fn() -> engine::JudgedValues) {
        self.services.history.record_values(task, id, values);
    }

    fn clock(&self) -> Duration {
        clock::elapsed()
    }
}

impl Backend for TaskBackend {
    fn request(&self, request_id: RequestId, request: NodeRequest, reply: Worker) {
        let backend = self.clone();
        self.runtime.spawn(async move {
            let failed = |panic: panics::Panic| {
                (Answer::Failed(panic.to_string()), MemoryReservation::default())
            };
            let (answer, reservation) =
                panics::catch_async(backend.answer(request)).await.unwrap_or_else(failed);
            reply.give(Job::Answer { request_id, answer, reservation });
        });
    }

    fn has_room(&self, task: &RunningTask) -> bool {
        task.queued_events.has_room()
    }

    fn raise(&self, task: &RunningTask, events: Vec<Event>) {
        fault_injection::point("task");
        if task.writes_history
            && let Some(write) = chronograf::points(&events)
        {
            self.cluster_writer.write(task.id(), write);
        }
        self.member.raise(events, task.queued_events.clone());
    }

    fn inhibited(&self, topic: &Str, body: Arc<alert::Body>) {
        let state = DeliveryState::Inhibited;
        let deliveries = vec![DeliveryRecord::new(topic, "".into(), state, clock::now())];
        self.services.history.record(AlertUpdate {
            body,
            is_raised: false,
            is_forced: false,
            deliveries,
        });
    }

    fn loopback(&self, task: &RunningTask, written: LoopbackPoints) {
        self.write_back(task.id(), written);
    }

    fn write(&self, task: &RunningTask, write: Write) {
        self.cluster_writer.write(task.id(), write);
    }

    fn create_database(&self, to: &Arc<Destination>) {
        self.cluster_writer.create_database(to);
    }

    fn restore(&self, topic: Str, id: Str, state: EventState) {
        self.member.tell(Input::RestoreState { topic, id, state });
    }

    fn tell(&self, input: Input) {
        self.member.tell(input);
    }

    fn copied(&self, task: &RunningTask) {
        self.cluster_writer.forget(task.id());
    }

    fn caught_up(&self, task: &RunningTask) {
        let member = self.member.clone();
        let id = task.id().clone();
        self.runtime.spawn(async move {
            // Events wait for the disk, so an input could overtake them.
            member.raised().await;
            member.tell(Input::TaskCaughtUp(id));
        });
    }

    fn sources(&self) -> &SharedSources {
        &self.influxdbs.sources
    }

    fn log(&self) -> &SharedLog {
        &self.write_log
    }

    fn crashed(&self, task: CrashedTask) {
        // The receiver is gone only during shutdown.
        let _ = self.crashed.send(task);
    }
}
