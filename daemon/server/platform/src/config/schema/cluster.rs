//! Sections that configure a cluster: `[cluster]`, `[rpc]`, `[alert]`.

use receiver::keys;
use receiver::schema::ConfigSection;

pub(super) static SECTIONS: &[ConfigSection] = &[
    ConfigSection::table("cluster", "Membership. A new member is a cluster of one.").with(keys! {
        /// Listen address for gossip (UDP and TCP), host:port. With only a port, it listens on all
        /// interfaces. Only other members need to reach it.
        "bind-address" = Text(":9090");
        /// Gossip address for other members, host:port. Empty: the bind address, with `hostname` if
        /// it has no host.
        "advertise-address" = Text("");
        /// Roles of this member. The only role is "worker".
        "roles" = List(&["worker"]);
        /// Number of members that each gossip message is sent to, at most 100; 0 means 3. More
        /// converges faster and costs bandwidth.
        "gossip-members" = Int(0), Between(0, 100);
        /// Interval between gossip messages, 20ms to 1m; 0s means 200ms. Shorter detects failures
        /// sooner and costs bandwidth and CPU.
        "gossip-interval" = Duration("0s"), ZeroOrWithin("20ms", "1m");
        /// Interval between full state exchanges with another member over TCP, 1s to 1h; 0s means
        /// 30s. Shorter repairs differences sooner and costs bandwidth.
        "gossip-sync-interval" = Duration("0s"), ZeroOrWithin("1s", "1h");
        /// Keys that authenticate members and encrypt their traffic, each 32 bytes in base64
        /// (kapacitorctl keys generate). The first key encrypts, all keys decrypt. Empty: the
        /// cluster generates a key.
        "keys" = Secrets;
        /// File with one key per line; they follow those of `keys`. It is reloaded when it changes,
        /// so keys can be rotated without a restart.
        "keys-file" = Text("");
        /// Advertised RPC addresses (host:port) of the initial members, the same list on all
        /// members. A member without a cluster asks them to add it. If none of them is in a
        /// cluster, the first one creates it. Requires `keys`. Empty: form the cluster with
        /// `kapacitorctl member add`.
        "seeds" = List(&[]);
        /// In a cluster, align unaligned windows and batch schedules to multiples of their period.
        /// Otherwise members compute different times and alerts are delivered twice.
        "align-windows" = Bool(true);
        /// Share tasks and templates that are defined through the API with all members that have
        /// this option, including new ones. Definitions from a load directory are never shared.
        "share-definitions" = Bool(true);
        /// Number of members that run each shared task; 0 means all. With 2 or more, a task goes on
        /// without interruption when a member fails. Fewer lets the cluster carry more tasks.
        "task-members" = Int(0), Between(0, 1000);
        /// Name of the zone that this member is in, such as a data centre or a rack. With
        /// `task-members`, the members of a task are in different zones. Members without a zone
        /// count as one zone.
        "zone" = Text("");
        /// Name of the machine that this member runs on, if members may share one. Members of a
        /// task that have to be in the same zone are on different nodes.
        "node" = Text("");
        /// Ed25519 public keys (32 bytes in base64) whose tokens may add and remove members. The
        /// Kubernetes operator uses one.
        "admin-keys" = List(&[]);
        /// File with more admin keys, one per line or as PEM. It is reloaded when it changes.
        "admin-keys-file" = Text("");
    }),
    ConfigSection::table("rpc", "Calls between members: events, handlers, joining.").with(keys! {
        /// Listen address for RPC (TCP), host:port. With only a port, it listens on all interfaces.
        "bind-address" = Text(":9091");
        /// RPC address for other members, host:port. Empty: the bind address, with `hostname` if it
        /// has no host.
        "advertise-address" = Text("");
        /// Has no effect.
        "enable-grpc-logging" = Bool(false);
    }),
    ConfigSection::table("alert", "Topics, and the delivery of alerts in a cluster.").with(keys! {
        /// Store the state of topics on disk, so that a restart neither forgets nor repeats an
        /// alert.
        "persist-topics" = Bool(true);
        /// Has no effect: a member holds up to 200000 waiting events across all topics.
        "topic-buffer-length" = Int(5000);
        /// Number of members that get a copy of an event they did not raise themselves; 0 means
        /// all. Fewer saves traffic if members receive different points.
        "redundancy" = Int(0), Between(0, 1000);
        /// Time that a member has to deliver an event before the next member takes over, 100ms to
        /// 1h. Shorter delays alerts less after a crash, but causes more duplicates when members
        /// are slow.
        "delay-per-member" = Duration("10s"), Within("100ms", "1h");
        /// Interval between full comparisons of topic state with the other members, 1s to 24h. This
        /// is the longest time that two members can differ. Shorter costs bandwidth.
        "full-sync-interval" = Duration("5m0s"), Within("1s", "24h");
        /// How long a failing delivery is retried before it is given up and logged; at least 1s.
        /// Shorter loses alerts when a receiver is down, longer delivers stale ones.
        "delivery-timeout" = Duration("1h0m0s"), Within("1s", "8760h");
        /// Also deduplicate handlers that are defined in TICKscripts. The original only
        /// deduplicates topic handlers.
        "deduplicate-inline" = Bool(true);
        /// How long alerts are kept for `kapacitor history`, 1h to 10 years.
        "history-time" = Duration("720h0m0s"), Within("1h", "87600h");
        /// Maximum size of the history in data_dir, in MiB. The oldest records are deleted first. 0
        /// disables the history.
        "history-size" = Int(64), Between(0, 1 << 20);
        /// Also write every alert to the measurement `alerts` of the database `chronograf` in the
        /// default InfluxDB, where Chronograf's alert history reads it.
        "history-influxdb" = Bool(false);
        /// One member sends a POST request to this URL every minute while the cluster can raise and
        /// deliver alerts, for a dead man's switch such as healthchecks.io. Empty: no heartbeat.
        "heartbeat-url" = Secret("");
        /// Allow anyone who may define tasks and handlers to run programs (exec) and write to any
        /// file (log) on the member's host. Otherwise this requires a login with the permission
        /// `exec`, or the member's admin.token.
        "allow-exec" = Bool(false);
    }),
];
