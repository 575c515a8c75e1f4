//! Sections that make a cluster: `[cluster]`, `[rpc]`, `[alert]`.

use super::Kind::{Bool, Duration, Int, List, Secrets, Text};
use super::Section;

pub(super) static CLUSTER: Section = Section::table(
    "cluster",
    "Membership: who is there, told by gossip over UDP and TCP. A member that was never added to a cluster is a cluster of one.",
    keys! {
        /// Gossip listener, host:port, UDP and TCP. With a port only it listens on all interfaces.
        /// Other members must reach it, nobody else needs to.
        "bind-address" = Text(":9090");
        /// Gossip address told to the other members, host:port. Empty: the bind address, with
        /// `hostname` for a missing host.
        "advertise-address" = Text("");
        /// Roles of this member. Only "worker" exists.
        "roles" = List(&["worker"]);
        /// Members that each gossip message goes to; 0 means 3. More converges faster and costs
        /// bandwidth; at most 100.
        "gossip-members" = Int(0);
        /// Time between gossip messages; 0s means 200ms. Shorter converges faster and costs
        /// bandwidth and CPU; longer finds failures later. 20ms to 1m.
        "gossip-interval" = Duration("0s");
        /// Time between full exchanges of state with one other member over TCP; 0s means 30s.
        /// Shorter costs bandwidth, longer lets two members differ for longer. 1s to 1h.
        "gossip-sync-interval" = Duration("0s");
        /// Keys that members prove to each other and that seal what they say, each base64 of 32
        /// bytes (kapacitorctl keys generate). The first seals, all open. Empty: the cluster makes
        /// its own.
        "keys" = Secrets(&[]);
        /// File with one key per line, after those of `keys`. Read again when it changes, so that
        /// keys are rolled without a restart.
        "keys-file" = Text("");
        /// RPC addresses host:port, the same on all members, as those advertise them. A member
        /// without a cluster asks them to add it. If none of them has a cluster, the first one
        /// makes it. Needs `keys`. Empty: `kapacitorctl member add` forms the cluster.
        "seeds" = List(&[]);
        /// In a cluster, anchor windows and batch schedules that have no alignment of their own to
        /// multiples of their period. Without it members compute different times and alerts are
        /// delivered twice.
        "align-windows" = Bool(true);
        /// Tasks and templates that are defined on one member over the API are on all members that
        /// have this set, on new ones too. Those of a load directory stay with their member.
        "share-definitions" = Bool(true);
        /// Ed25519 public keys, base64 of 32 bytes, whose tokens may add and remove members (the
        /// Kubernetes operator).
        "admin-keys" = List(&[]);
        /// File with further admin keys, one per line or as PEM. Read again when it changes.
        "admin-keys-file" = Text("");
        /// Let everyone who reaches the HTTP API add and remove members, as the original did.
        "allow-unauthenticated-changes" = Bool(false);
    },
)
.ours();

pub(super) static RPC: Section = Section::table(
    "rpc",
    "What members say to each other beside gossip: events, handlers, joining.",
    keys! {
        /// RPC listener, host:port, TCP. With a port only it listens on all interfaces.
        "bind-address" = Text(":9091");
        /// RPC address told to the other members, host:port. Empty: the bind address, with
        /// `hostname` for a missing host.
        "advertise-address" = Text("");
        /// Log every RPC message at level debug. The name is the original's; there is no gRPC in
        /// here.
        "enable-grpc-logging" = Bool(false);
    },
)
.ours();

pub(super) static ALERT: Section = Section::table(
    "alert",
    "Topics, and who delivers their events when several members run the same task.",
    keys! {
        /// Keep the state of topics on disk, so that a restart neither forgets nor repeats an
        /// alert.
        "persist-topics" = Bool(true);
        /// Has no effect: a member keeps up to 200000 events that wait, whatever their topic.
        "topic-buffer-length" = Int(5000);
        /// Members to which an event is offered that they have not raised themselves; 0 means every
        /// member. Fewer saves traffic where members do not get the same points.
        "redundancy" = Int(0);
        /// Time a member gets to deliver an event before the next in line does. Shorter: later
        /// alerts only shortly after a crash, more duplicates when members are slow. 100ms to 1h.
        "delay-per-member" = Duration("10s");
        /// Time between full comparisons of topic state with the other members: the longest time
        /// two members may differ. Shorter costs bandwidth. 1s to 24h.
        "full-sync-interval" = Duration("5m0s");
        /// How long a delivery that keeps failing is tried before it is given up, counted and
        /// logged. Shorter loses alerts in an outage of the receiver, longer delivers stale ones.
        /// At least 1s.
        "delivery-timeout" = Duration("1h0m0s");
        /// De-duplicate handlers written in TICKscripts as well. The original did so only for
        /// handlers of topics.
        "deduplicate-inline" = Bool(true);
        /// How long `kapacitor history` knows what became of each alert. 1h to 10 years.
        "history-time" = Duration("720h0m0s");
        /// Most MiB that this takes in data_dir, of which the oldest are forgotten first. 0: no
        /// history.
        "history-size" = Int(64);
        /// Also write every alert to the measurement `alerts` of the database `chronograf` in the
        /// default InfluxDB, where Chronograf's alert history reads it.
        "history-influxdb" = Bool(false);
        /// Let everybody who may define tasks and handlers define such as run programs (exec) or
        /// write to any file (log) of the member's host. Without it that takes a login with the
        /// permission `exec`, or the member's admin.token.
        "allow-exec" = Bool(false);
    },
);
