//! Sections of the systems that tasks work with: `[[influxdb]]`, `[[udp]]`, `[[kubernetes]]`.

use receiver::keys;
use receiver::schema::ConfigSection;

pub(super) static SECTIONS: &[ConfigSection] = &[
    ConfigSection::list("influxdb", "name", "InfluxDB servers, one section each.").with(keys! {
        [SSL_CA, SSL_CERT, SSL_KEY, INSECURE_SKIP_VERIFY]
        /// Use this InfluxDB. Without any [[influxdb]] section, the one at http://localhost:8086 is
        /// used.
        "enabled" = Bool(true);
        /// Unique name, used in scripts.
        "name" = Text("default");
        /// Use this InfluxDB when a script does not name one. Required if several are enabled.
        "default" = Bool(false);
        /// URLs of the server. The next is used when one fails.
        "urls" = List(&["http://localhost:8086"]);
        /// User name.
        "username" = Text("");
        /// Password.
        "password" = Secret("");
        /// Authentication token, instead of user name and password.
        "token" = Secret("");
        /// Must be false: JWT authentication is not supported. Use username and password, or token.
        "http-shared-secret" = Bool(false);
        /// Timeout of one request. 0s means 30s, or 5m for batch queries. A short timeout aborts
        /// long queries.
        "timeout" = Duration("0s"), Within("0s", "24h");
        /// Leave subscriptions alone. Setting this over the API also drops those of this member.
        "disable-subscriptions" = Bool(false);
        /// Protocol by which InfluxDB sends points: http, https or udp. If it is not set, it
        /// follows [http] https-enabled.
        "subscription-protocol" = Text("http");
        /// Name subscriptions after the cluster ID (cluster) or the member ID (server). With more
        /// than one member, cluster works like server, so that every member receives every write.
        /// With none, the member leaves subscriptions alone, so its login need not be an admin.
        "subscription-mode" = Choice(&["cluster", "server", "none"]);
        /// Databases and their retention policies to subscribe to. Empty: all.
        "subscriptions" = Lists(&[]);
        /// Databases and their retention policies never to subscribe to.
        "excluded-subscriptions" = Lists(&[("_kapacitor", &["autogen"])]);
        /// Host that InfluxDB sends points to. Empty: hostname.
        "kapacitor-hostname" = Text("");
        /// Port that InfluxDB sends points to; 0 means the port of [http].
        "http-port" = Int(0), Between(0, 65_535);
        /// Host to listen on for UDP subscriptions. Empty: all interfaces.
        "udp-bind" = Text("");
        /// Number of packets to queue per UDP subscription. Too few drops packets in bursts; each
        /// one takes up to 64 KiB of memory.
        "udp-buffer" = Int(1000), Between(0, 1_000_000);
        /// Size of the socket buffer in bytes; 0 means the system default. A small buffer loses
        /// packets in bursts.
        "udp-read-buffer" = Int(0), Between(0, 1 << 30);
        /// Has no effect: the member starts without InfluxDB and keeps trying to connect.
        "startup-timeout" = Duration("5m0s");
        /// Interval between checks for new databases to subscribe to, 100ms to 24h; 0s means 1m.
        /// Shorter finds them sooner and costs queries.
        "subscriptions-sync-interval" = Duration("1m0s"), ZeroOrWithin("100ms", "24h");
        /// Path prefix before /subscription/write in the subscription URL, for use behind a proxy.
        "subscription-path" = Text("");
        /// Compression of writes: gzip or none.
        "compression" = Text("gzip");
    }),
    ConfigSection::list("udp", "bind-address", "Line protocol over UDP.").with(keys! {
        [ENABLED]
        /// Listen address, host:port.
        "bind-address" = Text("");
        /// Size of the socket buffer in bytes; 0 means the system default. A small buffer loses
        /// packets in bursts.
        "read-buffer" = Int(0), Between(0, 1 << 30);
        /// Number of packets to queue. More costs memory, fewer drops packets in bursts.
        "buffer" = Int(1000), Between(0, 1_000_000);
        /// Database of the received points.
        "database" = Text("");
        /// Retention policy of the received points. Empty: default-retention-policy.
        "retention-policy" = Text("");
    }),
    ConfigSection {
        may_be_table: true,
        keys: keys! {
            [ENABLED]
            /// Name of this cluster, used in scripts.
            "id" = Text("");
            /// Use the cluster that this member runs in, with the service account of its pod.
            "in-cluster" = Bool(false);
            /// URLs of the cluster's API servers. The first one that responds is used.
            "api-servers" = List(&[]);
            /// Authentication token for api-servers.
            "token" = Secret("");
            /// PEM file with the CA certificate of the API servers.
            "ca-path" = Text("");
        },
        ..ConfigSection::list("kubernetes", "id", "Kubernetes clusters for k8sAutoscale nodes.")
    },
];
