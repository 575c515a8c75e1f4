//! Makes sure that only one member writes a task's points, although every member that runs the task
//! produces them.
//!
//! [`member::Member::writes_points_of`] picks the writer. The others buffer the last minute of
//! points and write them if they take over, because the previous writer may have failed before
//! writing them. They also write them when they stop, because the writer may have stopped just
//! before. InfluxDB ignores duplicate points.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use engine::{Destination, Write};
use model::Str;
use platform::system::memory::Share;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, interval, timeout_at};

use super::write::Writer;
use crate::cluster::member_handle::MemberHandle;

/// How long a standby member buffers points. To avoid loss, it must cover the time to detect a
/// failed member plus the node's `flushInterval`.
const BUFFER_TIME: Duration = Duration::from_mins(1);

/// Buffer limit for all tasks together, in bytes. Beyond it the oldest points are dropped.
fn max_buffered() -> usize {
    Share::Output.bytes().min(64 << 20)
}

/// How often to check if this member has become the writer.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

enum Message {
    Write(Str, Write),
    CreateDatabase(Arc<Destination>),
    /// Write the buffered points of a task, even if another member is its writer.
    WriteBuffered(Str),
    /// Write the buffered points of all tasks.
    WriteAllBuffered,
    /// Drop the buffered points of a task.
    Forget(Str),
    /// Replies once all earlier messages have been handled.
    Flush(oneshot::Sender<()>),
}

/// Accepts the points of all tasks and passes them to the [`Writer`] if this member is responsible.
pub struct ClusterWriter {
    messages: mpsc::UnboundedSender<Message>,
    writer: Arc<Writer>,
}

impl ClusterWriter {
    pub fn new(member: MemberHandle, writer: Arc<Writer>) -> Self {
        let (messages, inbox) = mpsc::unbounded_channel();
        let gate =
            WriteGate { member, writer: Arc::clone(&writer), buffered: BTreeMap::new(), bytes: 0 };
        tokio::spawn(gate.run(inbox));
        Self { messages, writer }
    }

    /// False while the write queues are so full that callers that can wait should do so.
    pub(crate) fn has_room(&self) -> bool {
        self.writer.has_room()
    }

    pub(crate) fn write(&self, task: &Str, write: Write) {
        // The receiver lives as long as the member does.
        let _ = self.messages.send(Message::Write(task.clone(), write));
    }

    /// Writes the buffered points of a task whose state another member has copied from here. That
    /// member may be the writer, and will not produce the points that led to this state.
    pub(crate) fn write_buffered(&self, task: &Str) {
        let _ = self.messages.send(Message::WriteBuffered(task.clone()));
    }

    /// Drops the buffered points of a task that has copied a better state, because they may be
    /// wrong.
    pub(crate) fn forget(&self, task: &Str) {
        let _ = self.messages.send(Message::Forget(task.clone()));
    }

    /// Creates a database before any later write to it.
    pub fn create_database(&self, to: &Arc<Destination>) {
        let _ = self.messages.send(Message::CreateDatabase(Arc::clone(to)));
    }

    /// Waits until all earlier points have been passed to the writer or buffered.
    pub(crate) async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        let _ = self.messages.send(Message::Flush(done));
        let _ = flushed.await;
    }

    /// Saves the earlier points that this member has yet to write.
    pub(crate) async fn save(&self) {
        self.flush().await;
        self.writer.save().await;
    }

    /// Writes all points, including the buffered ones, or saves them for the next start. Call it
    /// after the tasks have stopped.
    pub async fn stop(&self, deadline: Instant) {
        let _ = self.messages.send(Message::WriteAllBuffered);
        // The flush waits for the member, and must leave the writer time to save.
        let halfway = deadline - deadline.saturating_duration_since(Instant::now()) / 2;
        let _ = timeout_at(halfway, self.flush()).await;
        self.writer.stop(deadline).await;
    }
}

/// True if this member performs the task's side effects on behalf of the cluster.
pub(crate) async fn is_writer_of(member: &MemberHandle, task: &Str) -> bool {
    let task = task.clone();
    member.look(move |member| member.writes_points_of(&task)).await.unwrap_or(true)
}

struct WriteGate {
    member: MemberHandle,
    writer: Arc<Writer>,
    /// Points that another member is writing, by task, oldest first.
    buffered: BTreeMap<Str, VecDeque<(Instant, Write)>>,
    bytes: usize,
}

impl WriteGate {
    async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<Message>) {
        let mut polls = interval(POLL_INTERVAL);
        loop {
            tokio::select! {
                message = inbox.recv() => match message {
                    None => return,
                    Some(Message::Write(task, write)) => self.take(task, write).await,
                    Some(Message::CreateDatabase(to)) => self.writer.create_database(&to),
                    Some(Message::WriteBuffered(task)) => self.write_buffered(&task),
                    Some(Message::WriteAllBuffered) => self.write_all_buffered(),
                    Some(Message::Forget(task)) => drop(self.take_buffered(&task)),
                    Some(Message::Flush(done)) => drop(done.send(())),
                },
                _ = polls.tick(), if !self.buffered.is_empty() => self.check_writers().await,
            }
        }
    }

    async fn take(&mut self, task: Str, write: Write) {
        if is_writer_of(&self.member, &task).await {
            self.write_buffered(&task);
            self.writer.write(&task, write);
            return;
        }
        write.counters.note_accepted();
        self.bytes += write.lines.len();
        self.buffered.entry(task).or_default().push_back((Instant::now(), write));
        self.expire();
    }

    /// Writes the buffered points of the tasks whose writer this member has become.
    async fn check_writers(&mut self) {
        self.expire();
        let tasks: Vec<Str> = self.buffered.keys().cloned().collect();
        for task in tasks {
            if is_writer_of(&self.member, &task).await {
                self.write_buffered(&task);
            }
        }
    }

    fn write_buffered(&mut self, task: &Str) {
        for (_, write) in self.take_buffered(task) {
            self.writer.write(task, write);
        }
    }

    fn write_all_buffered(&mut self) {
        while let Some(task) = self.buffered.keys().next().cloned() {
            self.write_buffered(&task);
        }
    }

    fn take_buffered(&mut self, task: &Str) -> VecDeque<(Instant, Write)> {
        let writes = self.buffered.remove(task).unwrap_or_default();
        self.bytes -= writes.iter().map(|(_, write)| write.lines.len()).sum::<usize>();
        writes
    }

    /// Drops expired points, and the oldest ones while the buffer is over its limit.
    fn expire(&mut self) {
        let now = Instant::now();
        let Self { buffered, bytes, .. } = self;
        for writes in buffered.values_mut() {
            while let Some((_, write)) =
                writes.pop_front_if(|(at, _)| *bytes > max_buffered() || now - *at > BUFFER_TIME)
            {
                *bytes -= write.lines.len();
            }
        }
        buffered.retain(|_, writes| !writes.is_empty());
    }
}
