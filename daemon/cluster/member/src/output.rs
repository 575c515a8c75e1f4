//! The outputs of a member.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use gossip::{Destination, Key, Service};
use model::{ClusterId, MemberId, Str};
use notify::{Activity, AlertUpdate, Attempt, Handler, Token};
use rpc::{Answer, ClusterState, Header, RegisterKey, Request};

use crate::error::CommandError;
use crate::input::{CallId, InboundId, Ticket};
use crate::persist::{Write, WriteNumber};

/// An effect for the driver to execute, in order. Host names are resolved again on every use.
#[derive(Clone, Debug)]
pub enum Output {
    /// Start this write now, and report it with [`crate::Input::Committed`].
    Persist { number: WriteNumber, write: Write },
    /// Send a UDP packet from the gossip port.
    Datagram { to: Destination, bytes: Vec<u8> },
    /// Run a gossip push/pull over TCP, and report it with [`crate::Input::GossipSyncReply`].
    GossipSync { to: Destination, bytes: Vec<u8> },
    /// Respond to a push/pull, and close its stream.
    GossipSyncReply { id: InboundId, bytes: Vec<u8> },
    /// Call the RPC port at `to`, and report the result with [`crate::Input::Answer`].
    Call { id: CallId, to: Str, header: Header, request: Box<Request>, deadline: Duration },
    /// Respond to a call.
    Answer { id: InboundId, answer: Answer },
    /// Check an advertised address, and report the result with [`crate::Input::Probed`]. For the
    /// gossip port, connect. For the RPC port, call `hello` and compare the id with `member`. For
    /// the API, `GET /kapacitor/v1/ping`.
    Probe { id: CallId, service: Service, address: Str, member: MemberId, deadline: Duration },
    /// Try once to deliver an event, and report the result with [`crate::Input::Attempted`].
    Attempt { attempt: Attempt, handler: Arc<Handler> },
    /// Try once to acknowledge an incident in the handler's pager, and report the result with
    /// [`crate::Input::Acknowledged`].
    Acknowledge { token: Token, handler: Arc<Handler>, event: Arc<alert::Event> },
    /// Abort an [`Output::Acknowledge`] immediately. Its result is ignored.
    CancelAcknowledge(Token),
    /// A command has finished, and its writes are durable.
    Completed { ticket: Ticket, result: Result<Done, CommandError> },
    /// The cluster's generated key changed. Use it for all later calls, in both directions.
    ClusterKey(Key),
    /// This member's cluster changed: rewrite `cluster.id`, and recreate the subscriptions.
    ClusterChanged { cluster: ClusterId, state: ClusterState },
    /// A shared task, template or setting was changed or deleted. Read it from
    /// [`crate::Member::registers`].
    DefinitionChanged(RegisterKey),
    /// [`crate::Member::placement`] may have changed. It also changes with time, without this
    /// output.
    PlacementChanged,
    /// Let all local tasks compare their levels with these. They report a difference that lasts
    /// with [`crate::Input::Correct`].
    CompareLevels(Arc<alert::TopicLevels>),
    /// An alert has ended without an event of its task. Only one member gets this.
    Ended(Arc<alert::Body>),
    /// This member was removed: save the cluster's shared definitions in the data directory. Send
    /// [`crate::Input::SharedTasksStopped`] once the earlier [`Output::DefinitionChanged`] have
    /// been applied.
    SaveRegisters(Vec<(RegisterKey, Str)>),
    /// This member has used up its spare cluster id. Supply another with
    /// [`crate::Input::NextCluster`].
    NeedCluster,
    /// Follows [`crate::Input::Stop`] once nothing is in flight.
    Stopped,
    /// Add this to the alert history.
    Record(AlertUpdate),
    /// Add this to the timelines of incidents.
    Activity(Box<Activity>),
    /// Write this to the log.
    Log(LogLine),
}

/// The result of a successful command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    /// The change was made.
    Ok,
    /// There was nothing to change.
    Unchanged,
    /// The member was added.
    Added(MemberId),
    /// The member was removed. `handed_over` is true if it handed over its pending events first.
    Removed { handed_over: bool },
    /// A file was skipped because a later edit replaced its definition.
    FileReplaced,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Debug,
    Info,
    Warn,
    Error,
}

/// A structured log line. It never contains secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    pub severity: Severity,
    pub message: &'static str,
    pub fields: Vec<(&'static str, String)>,
}

pub(crate) type LogFields<'a> = &'a [(&'static str, &'a dyn Display)];

impl Output {
    pub(crate) fn log(severity: Severity, message: &'static str, fields: LogFields) -> Self {
        let fields = fields.iter().map(|(name, value)| (*name, value.to_string())).collect();
        Self::Log(LogLine { severity, message, fields })
    }
}
