//! Sections of the server itself: top level, HTTP, TLS, users, logging, storage, statistics.

use receiver::keys;
use receiver::schema::ConfigSection;

pub(in crate::config) static TOP: ConfigSection = ConfigSection::table("", "").with(keys! {
    /// DNS name or IP address that InfluxDB and the other members use to reach this member.
    "hostname" = Text("localhost");
    /// Directory for all persistent data: the member's identity, journal and database. It is
    /// created if needed, but its parent directory must exist. Only one process can use it at a
    /// time.
    "data_dir" = Text("/var/lib/kapacitor");
    /// Ignore configuration overrides set through the HTTP API.
    "skip-config-overrides" = Bool(false);
    /// Retention policy for points written without one. If empty, it's the database's default in
    /// InfluxDB, or else autogen.
    "default-retention-policy" = Text("");
});

pub(super) static SECTIONS: &[ConfigSection] = &[
    ConfigSection::table("http", "The HTTP API. Clients only need this port.").with(keys! {
        /// Address to listen on for the HTTP API, as host:port. If you omit the host, the member
        /// listens on all interfaces.
        "bind-address" = Text(":9092");
        /// Require authentication even from local clients, and for /metrics and /ping (see [auth]
        /// anonymous). Requires [auth] enabled = true.
        "auth-enabled" = Bool(false);
        /// Origins that are allowed to call the API from a browser, as http://HOST:PORT. If empty,
        /// only the member's own address is allowed, as an IP address, localhost or `hostname`.
        /// Doesn't affect clients other than browsers.
        "allowed-origins" = List(&[]);
        /// Template for the link from an alert in the web UI to its dashboard, such as
        /// https://grafana/d/hosts?var-host={{ index .Tags "host" }}&from={{ .From }}. The template
        /// can use .ID, .TaskName, .Topic and .Tags, which are already URL-encoded, and .From,
        /// which is one hour before the alert started, in Unix milliseconds. If empty, no link is
        /// shown.
        "alert-link" = Text("");
        /// URL that users open to reach the web UI, such as https://kapacitor.example.com.
        /// Notifications from handlers with `notify` link to this URL, and pages served from it are
        /// allowed to make changes. If it includes a path, the web UI and the API are also served
        /// under that path. If empty, notifications don't link to the web UI. If its host isn't
        /// localhost, no client counts as local (see [auth] anonymous).
        "external-url" = Text("");
        /// Log one line per request. Successful reads and point writes are logged at DEBUG level.
        "log-enabled" = Bool(true);
        /// Serve the API over HTTPS.
        "https-enabled" = Bool(false);
        /// PEM file with the certificate chain. It must also contain the private key, unless
        /// https-private-key is set.
        "https-certificate" = Text("/etc/ssl/kapacitor.pem");
        /// PEM file with the private key. If empty, the key is read from https-certificate.
        "https-private-key" = Text("");
        /// How long to wait at shutdown for open requests, queued points and pending events, up to
        /// 10m. If the timeout expires, requests are aborted and events wait until the next
        /// startup.
        "shutdown-timeout" = Duration("10s"), Within("0s", "10m");
        /// Secret used to sign bearer tokens (JWT). If empty, bearer tokens are rejected.
        "shared-secret" = Secret("");
        /// HTTP API address to advertise to other members and show in `member list`, as host:port.
        /// Defaults to the bind address, using `hostname` if that has no host.
        "advertise-address" = Text("");
    }),
    ConfigSection::table("tls", "TLS versions for the API and outgoing connections.").with(keys! {
        /// Has no effect. Only secure cipher suites are used.
        "ciphers" = List(&[]);
        /// Minimum TLS version: tls1.2 or tls1.3. Defaults to tls1.2.
        "min-version" = Text("");
        /// Maximum TLS version: tls1.2 or tls1.3. Defaults to tls1.3.
        "max-version" = Text("");
    }),
    ConfigSection::table("auth", "Authentication and permissions for the HTTP API.").with(keys! {
        /// Read users-file, and allow [http] auth-enabled. The write token and the users from
        /// `kapacitorctl user add` work without this option.
        "enabled" = Bool(false);
        /// YAML file with a list of users, each with a name, a password or password-hash (bcrypt),
        /// a type (normal or admin) and permissions. The file is reloaded when it changes. These
        /// users can't be changed through the API, and take precedence over API users with the same
        /// name. Use the same file on all members of a cluster.
        "users-file" = Text("");
        /// How long to cache a verified password, up to 24h. A longer time saves CPU. 0s verifies
        /// the password on every request.
        "cache-expiration" = Duration("10m0s"), Within("0s", "24h");
        /// The bcrypt cost for password hashes, from 4 to 31. Each step doubles the CPU time needed
        /// to log in, and to crack a password.
        "bcrypt-cost" = Int(10);
        /// Permissions for unauthenticated requests: read, silence, write_points, api, config_api
        /// or all. Listed permissions apply to every client. "default" allows /metrics and /ping,
        /// and gives only local clients read, write_points and silence. It allows nothing if [http]
        /// auth-enabled is set. With all, anyone who can reach the API can read and change
        /// everything.
        "anonymous" = List(&["default"]);
        /// Token that can only write points: 16 to 256 characters, without spaces or colons. Use the
        /// same token on all members. If this and write-tokens-file are empty, the cluster generates
        /// a token, which `kapacitorctl write-token show` prints.
        "write-token" = Secret("");
        /// File with one write token per line. All of them are accepted, along with write-token. The
        /// file is reloaded when it changes.
        "write-tokens-file" = Text("");
        /// HTTP header that a single sign-on proxy uses to pass the authenticated username, such as
        /// X-Forwarded-User. These users get their permissions from the users-file.
        "user-header" = Text("");
        /// Addresses or networks of the proxies that set user-header on every request. Their
        /// X-Forwarded-For header is also trusted.
        "sign-on-proxies" = List(&[]);
        /// Addresses or networks of the load balancers whose X-Forwarded-For header is trusted.
        "trusted-proxies" = List(&[]);
    }),
    ConfigSection::table("config-override", "Configuration changes through the API.").with(keys! {
        /// Allow the HTTP API to change [[influxdb]], [[kubernetes]] and the alert handler
        /// sections.
        "enabled" = Bool(true);
    }),
    ConfigSection::table("logging", "Log output.").with(keys! {
        /// Path to the log file, or STDERR or STDOUT.
        "file" = Text("STDERR");
        /// Minimum level to log: DEBUG, INFO, WARN or ERROR. Under load, DEBUG uses more CPU and
        /// disk space.
        "level" = Text("INFO");
        /// Log format: logfmt or json.
        "format" = Choice(&["logfmt", "json"]);
    }),
    ConfigSection::table("load", "Loading definitions from files.").with(keys! {
        /// Load templates, tasks and handlers from files at startup and on SIGHUP.
        "enabled" = Bool(false);
        /// Directory that contains templates/, tasks/ and handlers/. Must be an absolute path.
        "dir" = Text("./load");
        /// Reload within 2s when a file changes. Intended for directories that are replaced
        /// atomically, such as mounted ConfigMaps. With other directories, a partially written file
        /// may be loaded.
        "watch" = Bool(false);
    }),
    ConfigSection::table("replay", "Recordings and replays.").with(keys! {
        /// Directory for recordings. Relative paths are resolved against data_dir.
        "dir" = Text("./replay");
    }),
    ConfigSection::table("task", "Task execution.").with(keys! {
        /// Has no effect. Very old releases of upstream Kapacitor stored tasks in this directory.
        "dir" = Text("./tasks");
        /// Interval between snapshots of task state. After a crash, tasks resume from the latest
        /// snapshot. With 0s, a snapshot is only taken at shutdown.
        "snapshot-interval" = Duration("1m0s"), ZeroOrWithin("1s", "24h");
        /// How far back tasks read from InfluxDB, both to catch up on missed points and to load the
        /// history that a new rule needs. If that history has few points, a task may read further
        /// back. Higher values mean more queries at startup. 0s disables catch-up, and also
        /// polling.
        "catch-up" = Duration("1h0m0s"), ZeroOrWithin("1s", "168h");
        /// How late a point can arrive and still be processed as if it were in order. Results that
        /// combine several series are delayed by this amount. If it is shorter than the time that
        /// writers take to flush and retry, sums across hosts will miss points. With 0s, points are
        /// processed in arrival order.
        "lateness" = Duration("30s"), ZeroOrWithin("1ms", "1h");
        /// Total memory limit for the state of all tasks, in MiB. Close to the limit, large tasks
        /// reject new groups. If the limit is too high, a single task can exhaust the member's
        /// memory. 0 means half of the memory allowed by the cgroup, the process limits and the
        /// host, or a quarter if that is less than 512 MiB.
        "memory-limit" = Int(0), Between(0, 1 << 24);
    }),
    ConfigSection::table("storage", "Database storage.").with(keys! {
        /// Path to the database file. Relative paths are resolved against data_dir. The file on
        /// disk has the extension .redb instead of .db, so an existing BoltDB file from upstream
        /// Kapacitor is left untouched.
        "boltdb" = Text("./kapacitor.db");
    }),
    ConfigSection::table("deadman", "Deadman alerts, which detect missing data.").with(keys! {
        /// Interval for the global deadman. If it is shorter than the time between points, the
        /// deadman raises false alerts.
        "interval" = Duration("10s"), Within("100ms", "8760h");
        /// The global deadman fires when the number of points per interval is at or below this
        /// threshold.
        "threshold" = Float(0.0);
        /// Default event ID template for every deadman. NODE_NAME is replaced with the name of the
        /// monitored node.
        "id" = Text(engine::DeadmanTexts::ID);
        /// Default message template. NODE_NAME and INTERVAL are replaced with their values.
        "message" = Text(engine::DeadmanTexts::MESSAGE);
        /// Add a deadman to every task: at the root of a stream task, and at each query of a batch
        /// task.
        "global" = Bool(false);
    }),
    ConfigSection::table("stats", "Internal statistics.").with(keys! {
        /// Send the statistics from /debug/vars as points to the tasks that read the database
        /// below.
        "enabled" = Bool(true);
        /// How often to collect statistics, from 100ms to 24h. A shorter interval uses more CPU.
        "stats-interval" = Duration("10s"), Within("100ms", "24h");
        /// Database to assign to the statistics.
        "database" = Text("_kapacitor");
        /// Retention policy to assign to the statistics.
        "retention-policy" = Text("autogen");
        /// Fraction of points whose processing time is measured, from 0 to 1. Higher values use
        /// more CPU.
        "timing-sample-rate" = Float(0.1), Between(0, 1);
        /// Number of samples in the moving average of processing times, from 1 to 1,000,000. With
        /// more samples, the average reacts more slowly.
        "timing-movavg-size" = Int(1000), Between(1, 1_000_000);
    }),
    ConfigSection::table("udf", "User-defined functions, called as @NAME().").with(keys! {
        /// One [udf.functions.NAME] table per function. Each needs a timeout, and either socket, or
        /// prog with optional args and env.
        "functions" = Tables(keys! {
            /// How long the function can be unresponsive. Required. The function is sent two
            /// keepalive requests during this time. A short timeout can kill a busy function, and a
            /// long one lets a hung function block its task.
            "timeout" = Duration("0s"), Within("2ms", "24h");
            /// Unix socket of a function that is already running, as an alternative to prog.
            "socket" = Text("");
            /// Executable to start. Each use of the function in a running task starts a separate
            /// process.
            "prog" = Text("");
            /// Arguments to pass to prog.
            "args" = List(&[]);
            /// Additional environment variables for prog.
            "env" = Map;
        });
    }),
];
