//! Sections of the server itself: top level, HTTP, TLS, users, logging, storage, statistics.

use receiver::keys;
use receiver::schema::ConfigSection;

pub(in crate::config) static TOP: ConfigSection = ConfigSection::table("", "").with(keys! {
    /// DNS name or IP address at which InfluxDB and the other members reach this member.
    "hostname" = Text("localhost");
    /// Directory for all persistent data: identity, journal and database. It is created if
    /// necessary, but its parent must exist. Only one process can use it at a time.
    "data_dir" = Text("/var/lib/kapacitor");
    /// Ignore configuration changes that were made through the HTTP API.
    "skip-config-overrides" = Bool(false);
    /// Retention policy of points that are written without one. Empty: such points only reach tasks
    /// with an empty retention policy.
    "default-retention-policy" = Text("");
});

pub(super) static SECTIONS: &[ConfigSection] = &[
    ConfigSection::table("http", "The HTTP API: the only port that clients need.").with(keys! {
        /// Listen address of the HTTP API, host:port. With only a port, it listens on all
        /// interfaces.
        "bind-address" = Text(":9092");
        /// Require a login even to look, write points and silence: see [auth] anonymous. Requires
        /// [auth] enabled = true.
        "auth-enabled" = Bool(false);
        /// Origins of web pages that may use the API from a browser, as http://HOST:PORT. Empty:
        /// only the member's own address, as an IP address, localhost or `hostname`. Does not
        /// affect other clients.
        "allowed-origins" = List(&[]);
        /// Template for the link from an alert on the status page to its dashboard, such as
        /// https://grafana/d/hosts?var-host={{ index .Tags "host" }}&from={{ .From }}. It can use
        /// .ID, .TaskName, .Topic and .Tags, which are already URL-encoded, and .From, an hour
        /// before the alert began in Unix milliseconds. Empty: no link.
        "alert-link" = Text("");
        /// The address at which people reach the status page, such as
        /// https://kapacitor.example.com. Messages of handlers with `notify` link to it, and its
        /// pages may make changes. If it has a path, the page and the API are served under that
        /// path, too. Empty: no links.
        "external-url" = Text("");
        /// Log one line per request. Successful reads and writes of points have the level DEBUG.
        "log-enabled" = Bool(true);
        /// Serve the API over HTTPS.
        "https-enabled" = Bool(false);
        /// PEM file with the certificate chain, and with the key unless https-private-key is set.
        "https-certificate" = Text("/etc/ssl/kapacitor.pem");
        /// PEM file with the private key. Empty: the key is in https-certificate.
        "https-private-key" = Text("");
        /// Time allowed at shutdown for open requests, queued points and pending events. If it is
        /// too short, requests are aborted and events wait for the next start. At most 10m.
        "shutdown-timeout" = Duration("10s"), Within("0s", "10m");
        /// Secret that bearer tokens (JWT) are signed with. Empty: bearer tokens are rejected.
        "shared-secret" = Secret("");
        /// Address of the HTTP API for other members and `member list`, host:port. Empty: the bind
        /// address, with `hostname` if it has no host.
        "advertise-address" = Text("");
    }),
    ConfigSection::table("tls", "TLS versions, for the HTTP API and for clients.").with(keys! {
        /// Has no effect: only secure cipher suites are used.
        "ciphers" = List(&[]);
        /// Minimum TLS version, tls1.2 or tls1.3. Empty: tls1.2.
        "min-version" = Text("");
        /// Maximum TLS version, tls1.2 or tls1.3. Empty: tls1.3.
        "max-version" = Text("");
    }),
    ConfigSection::table("auth", "Users and permissions of the HTTP API.").with(keys! {
        /// Store users and permissions. To require a login, also set [http] auth-enabled = true.
        "enabled" = Bool(false);
        /// YAML file with a list of users: name, password or password-hash (bcrypt), type (normal
        /// or admin) and permissions. It is reloaded when it changes. These users cannot be changed
        /// through the API, and take precedence over API users with the same name. Use the same
        /// file on all members of a cluster.
        "users-file" = Text("");
        /// How long a verified password is cached. Longer saves CPU; 0s verifies every request. At
        /// most 24h.
        "cache-expiration" = Duration("10m0s"), Within("0s", "24h");
        /// Cost of password hashes, 4 to 31. Each step doubles the CPU time of a login, and of an
        /// attack.
        "bcrypt-cost" = Int(10);
        /// Permissions of requests without a login: read, silence, write_points, api, config_api or
        /// all. "default" stands for read, write_points and silence, or for none with [http]
        /// auth-enabled. With all, anyone who can reach the API can read and change everything.
        "anonymous" = List(&["default"]);
        /// HTTP header in which a proxy names the user that it has logged in, such as
        /// X-Forwarded-User. Users get their permissions from the users-file.
        "user-header" = Text("");
        /// Addresses or networks of the proxies that set user-header in every request. Their
        /// X-Forwarded-For is believed, too.
        "sign-on-proxies" = List(&[]);
        /// Addresses or networks of the load balancers whose X-Forwarded-For is believed.
        "trusted-proxies" = List(&[]);
    }),
    ConfigSection::table("config-override", "Configuration changes through the API.").with(keys! {
        /// Allow the HTTP API to change [[influxdb]], [[kubernetes]] and the sections of alert
        /// handlers.
        "enabled" = Bool(true);
    }),
    ConfigSection::table("logging", "The log.").with(keys! {
        /// Path of the log file, or STDERR or STDOUT.
        "file" = Text("STDERR");
        /// Minimum level to log: DEBUG, INFO, WARN or ERROR. DEBUG costs CPU and disk space under
        /// load.
        "level" = Text("INFO");
        /// Log format: logfmt or json.
        "format" = Choice(&["logfmt", "json"]);
    }),
    ConfigSection::table("load", "Definitions from files.").with(keys! {
        /// Load templates, tasks and handlers from files at startup and on SIGHUP.
        "enabled" = Bool(false);
        /// Directory with templates/, tasks/ and handlers/. Must be an absolute path.
        "dir" = Text("./load");
        /// Reload within 2s when a file changes. Meant for directories that are replaced
        /// atomically, such as mounted ConfigMaps: otherwise a half-written file may be loaded.
        "watch" = Bool(false);
    }),
    ConfigSection::table("replay", "Recordings.").with(keys! {
        /// Directory of recordings. A relative path is relative to data_dir.
        "dir" = Text("./replay");
    }),
    ConfigSection::table("task", "Tasks.").with(keys! {
        /// Has no effect: very old releases of the original stored tasks there.
        "dir" = Text("./tasks");
        /// Interval between snapshots of the state of tasks. After a crash, tasks go on from the
        /// last one. 0s: take a snapshot only when the member stops.
        "snapshot-interval" = Duration("1m0s"), ZeroOrWithin("1s", "24h");
        /// How far back tasks read points from InfluxDB: those that they have missed, and the
        /// history that a new rule needs. A history with few points may be longer. A longer time
        /// costs more queries at a start. 0s: never, which also turns polling off.
        "catch-up" = Duration("1h0m0s"), ZeroOrWithin("1s", "168h");
        /// How late a point may arrive and still count as if it were in order. Results that combine
        /// several series are delayed by this time. If it is shorter than the writers take to flush
        /// and retry, sums over hosts lack points. 0s: points count in the order of their arrival.
        "lateness" = Duration("30s"), ZeroOrWithin("1ms", "1h");
        /// Memory that the state of all tasks may take together, in MiB. Near it, large tasks
        /// refuse new groups. If it is too high, one task can exhaust the member's memory. 0:
        /// half of what the cgroup, the limits of the process and the host allow,
        /// or a quarter if that is less than 512 MiB.
        "memory-limit" = Int(0), Between(0, 1 << 24);
    }),
    ConfigSection::table("storage", "The database.").with(keys! {
        /// Database file. A relative path is relative to data_dir. The file on disk has the
        /// extension .redb instead of .db; a BoltDB file of the original is not touched.
        "boltdb" = Text("./kapacitor.db");
    }),
    ConfigSection::table("deadman", "Dead man's switches.").with(keys! {
        /// Interval of the global deadman. It raises false alerts if this is shorter than the time
        /// between two points.
        "interval" = Duration("10s"), Within("100ms", "8760h");
        /// The global deadman fires at or below this number of points per interval.
        "threshold" = Float(0.0);
        /// Default template of the event ID, for every deadman. NODE_NAME is replaced by the
        /// monitored node.
        "id" = Text(engine::DeadmanTexts::ID);
        /// Default template of the message. NODE_NAME and INTERVAL are replaced.
        "message" = Text(engine::DeadmanTexts::MESSAGE);
        /// Add a deadman to every task: at the root of a stream task, and at each query of a batch
        /// task.
        "global" = Bool(false);
    }),
    ConfigSection::table("stats", "Internal statistics.").with(keys! {
        /// Send the statistics of /debug/vars as points to the tasks of this database.
        "enabled" = Bool(true);
        /// Interval between two sets of statistics, 100ms to 24h. Shorter costs CPU.
        "stats-interval" = Duration("10s"), Within("100ms", "24h");
        /// Database of the statistics.
        "database" = Text("_kapacitor");
        /// Retention policy of the statistics.
        "retention-policy" = Text("autogen");
        /// Fraction of points whose processing time is measured, 0 to 1. More costs CPU.
        "timing-sample-rate" = Float(0.1), Between(0, 1);
        /// Number of samples in the moving average of these times, 1 to 1000000. A larger average
        /// reacts more slowly.
        "timing-movavg-size" = Int(1000), Between(1, 1_000_000);
    }),
    ConfigSection::table("udf", "User-defined functions: @NAME() in scripts.").with(keys! {
        /// One table [udf.functions.NAME] per function, with timeout and either socket or prog,
        /// args and env.
        "functions" = Tables(keys! {
            /// How long the function may be unresponsive; required. It gets two keepalive requests
            /// in that time. Too short kills a busy function, too long lets a hanging one block its
            /// task.
            "timeout" = Duration("0s"), Within("2ms", "24h");
            /// Unix socket of a running function, instead of prog.
            "socket" = Text("");
            /// Program to start, once for each use in a running task.
            "prog" = Text("");
            /// Arguments of the program.
            "args" = List(&[]);
            /// Additional environment variables of the program.
            "env" = Map;
        });
    }),
];
