//! Sections that configure a cluster: `[cluster]`, `[rpc]`, `[alert]`.

use receiver::keys;
use receiver::schema::ConfigSection;

pub(super) static SECTIONS: &[ConfigSection] = &[
    ConfigSection::table("cluster", "Membership. A new member is a cluster of one.").with(keys! {
        /// Address to listen on for gossip (UDP and TCP), as host:port. If you omit the host, the
        /// member listens on all interfaces. Only other members need access to this port.
        "bind-address" = Text(":9090");
        /// Gossip address to advertise to other members, as host:port. Defaults to the bind
        /// address, using `hostname` if that has no host.
        "advertise-address" = Text("");
        /// This member's roles. The only supported role is "worker".
        "roles" = List(&["worker"]);
        /// Number of members that each gossip message is sent to, up to 100. 0 means 3. Higher
        /// values converge faster but use more bandwidth.
        "gossip-members" = Int(0), Between(0, 100);
        /// Interval between gossip messages, from 20ms to 1m. 0s means 200ms. A shorter interval
        /// detects failures sooner but uses more bandwidth and CPU.
        "gossip-interval" = Duration("0s"), ZeroOrWithin("20ms", "1m");
        /// Interval between full state exchanges with another member over TCP, from 1s to 1h. 0s
        /// means 30s. A shorter interval repairs differences sooner but uses more bandwidth.
        "gossip-sync-interval" = Duration("0s"), ZeroOrWithin("1s", "1h");
        /// Keys that authenticate members and encrypt their traffic. Each key is 32 bytes,
        /// base64-encoded; create one with `kapacitorctl keys generate`. The first key is used to
        /// encrypt, and any key can decrypt. If empty, the cluster generates a key.
        "keys" = Secrets;
        /// File with one key per line. These keys come after those in `keys`. The file is reloaded
        /// when it changes, so you can rotate keys without a restart.
        "keys-file" = Text("");
        /// Advertised RPC addresses (host:port) of the initial members. Use the same list on all
        /// members. A member that isn't in a cluster asks the seeds to add it. If no seed is in a
        /// cluster yet, the first seed creates one. Requires `keys`. If empty, form the cluster
        /// with `kapacitorctl member add`.
        "seeds" = List(&[]);
        /// In a cluster, align unaligned windows and batch schedules to multiples of their period.
        /// Without this, members compute different timestamps and send duplicate alerts.
        "align-windows" = Bool(true);
        /// Share tasks and templates defined through the API with all members that have this option
        /// enabled, including members that join later. Definitions from a load directory are never
        /// shared.
        "share-definitions" = Bool(true);
        /// Number of members that run each shared task. 0 means all members. With 2 or more, a task
        /// keeps running without interruption when a member fails. Lower values let the cluster run
        /// more tasks.
        "task-members" = Int(0), Between(0, 1000);
        /// This member's zone, such as a data centre or a rack. With `task-members`, each task is
        /// spread across different zones. Members without a zone count as a single zone.
        "zone" = Text("");
        /// Name of the machine that this member runs on. Set it if several members may share a
        /// machine. When a task has to run more than once in the same zone, it is spread across
        /// different nodes.
        "node" = Text("");
        /// Ed25519 public keys (32 bytes, base64-encoded). Tokens signed with these keys can add
        /// and remove members. The Kubernetes operator uses an admin key.
        "admin-keys" = List(&[]);
        /// File with additional admin keys, either one per line or in PEM format. The file is
        /// reloaded when it changes.
        "admin-keys-file" = Text("");
    }),
    ConfigSection::table("rpc", "RPC between members: events, handlers and joins.").with(keys! {
        /// Address to listen on for RPC (TCP), as host:port. If you omit the host, the member
        /// listens on all interfaces.
        "bind-address" = Text(":9091");
        /// RPC address to advertise to other members, as host:port. Defaults to the bind address,
        /// using `hostname` if that has no host.
        "advertise-address" = Text("");
        /// Has no effect.
        "enable-grpc-logging" = Bool(false);
    }),
    ConfigSection::table("alert", "Topics and alert delivery in a cluster.").with(keys! {
        /// Persist topic state to disk, so that alerts aren't lost or repeated after a restart.
        "persist-topics" = Bool(true);
        /// Has no effect. A member queues up to 200,000 events across all topics.
        "topic-buffer-length" = Int(5000);
        /// Number of members that receive a copy of an event that they didn't raise themselves. 0
        /// means all members. Lower values reduce traffic if members receive different points.
        "redundancy" = Int(0), Between(0, 1000);
        /// How long a member has to deliver an event before delivery fails over to the next member,
        /// from 100ms to 1h. A shorter delay speeds up failover after a crash, but causes more
        /// duplicates when members are slow.
        "delay-per-member" = Duration("10s"), Within("100ms", "1h");
        /// Interval between full syncs of topic state with the other members, from 1s to 24h. This
        /// is the longest that two members can stay out of sync. A shorter interval uses more
        /// bandwidth.
        "full-sync-interval" = Duration("5m0s"), Within("1s", "24h");
        /// How long every event is kept for an unavailable receiver. After that, it gets only the
        /// alerts that are still firing and the recoveries that it needs, and exec gets nothing.
        /// The minimum is 1s. A short timeout loses brief alerts, and a long one sends stale ones.
        "delivery-timeout" = Duration("1h0m0s"), Within("1s", "8760h");
        /// Also deduplicate handlers defined in TICKscripts. Upstream Kapacitor only deduplicates
        /// topic handlers.
        "deduplicate-inline" = Bool(true);
        /// How long to keep alerts for `kapacitor history`, from 1h to 10 years.
        "history-time" = Duration("720h0m0s"), Within("1h", "87600h");
        /// Maximum size of the alert history in data_dir, in MiB. The oldest records are deleted
        /// first. 0 disables the history.
        "history-size" = Int(64), Between(0, 1 << 20);
        /// Also write every alert to the `alerts` measurement of the `chronograf` database in the
        /// default InfluxDB, so that it appears in Chronograf's alert history.
        "history-influxdb" = Bool(false);
        /// URL of a dead man's switch, such as healthchecks.io. One member sends a POST request to
        /// this URL every minute, as long as the cluster can raise and deliver alerts. If empty, no
        /// heartbeat is sent.
        "heartbeat-url" = Secret("");
        /// Allow anyone who can define tasks and handlers to run commands (exec) and write to any
        /// file (log) on the member's host. If false, this requires a user with the `exec`
        /// permission, or the member's admin.token.
        "allow-exec" = Bool(false);
    }),
];
