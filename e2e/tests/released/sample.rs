//! An unpacked sample, with a member that is configured like the one that wrote it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use e2e::program::{need, root};
use e2e::{Member, Received, Receiver};
use serde_json::{Value as Json, json};

/// The member's clock starts this many seconds after the sample's has stopped, so that nothing in a
/// sample ever expires.
const DOWNTIME: i64 = 5;

const NANOSECONDS: i64 = 1_000_000_000;

pub(crate) struct Sample {
    pub(crate) member: Member,
    pub(crate) manifest: Json,
    /// Serves every `[[httppost]]` endpoint at `/NAME`, and the Kubernetes API.
    pub(crate) receiver: Receiver,
    pub(crate) influxdb: Receiver,
}

/// The short hashes of the released commits, oldest first.
pub(crate) fn commits() -> Vec<String> {
    let list = std::fs::read_to_string(root().join("release/released-commits.txt"));
    let list = list.expect("the list is readable");
    let commits: Vec<String> = list.lines().map(|hash| hash.chars().take(8).collect()).collect();
    assert!(!commits.is_empty(), "there are released commits");
    commits
}

/// Runs a check on a copy of every sample, whose member isn't started yet. Each check has a thread
/// with the name of its commit, which a failure shows.
pub(crate) fn for_each(check: impl Fn(Sample) + Sync) {
    std::thread::scope(|scope| {
        for commit in commits() {
            let check = &check;
            let thread = std::thread::Builder::new().name(commit.clone());
            thread.spawn_scoped(scope, move || check(Sample::unpack(&commit))).expect("a thread");
        }
    });
}

impl Sample {
    pub(crate) fn unpack(commit: &str) -> Self {
        let archive = root().join(format!("e2e/released/samples/{commit}.tar.gz"));
        assert!(archive.is_file(), "{commit} has no sample: see e2e/released/README.md");
        let member = Member::prepare_on_localhost();
        let mut tar = Command::new(need("tar"));
        let status = tar.arg("-xzf").arg(&archive).arg("-C").arg(member.directory()).status();
        assert!(status.expect("tar runs").success(), "{} can be unpacked", archive.display());

        let manifest = std::fs::read(member.directory().join("manifest.json"));
        let manifest = serde_json::from_slice(&manifest.expect("a manifest")).expect("JSON");
        let influxdb = start_influxdb(&manifest);
        let receiver = Receiver::start_with_body(scale_workload);
        let mut sample = Self { member, manifest, receiver, influxdb };
        sample.configure();
        sample
    }

    /// Sets the options of `e2e/released/write_sample.py`, and the clock.
    fn configure(&mut self) {
        let now = SystemTime::UNIX_EPOCH.elapsed().expect("a clock").as_secs().cast_signed();
        let skew = self.seconds("stopped") + DOWNTIME - now;
        std::fs::write(self.path("clock"), skew.to_string()).expect("written");

        let endpoints =
            ["rows", "plain", "notify", "inline", "down-plain", "down-notify", "secret"];
        let endpoints = endpoints.map(|name| {
            format!("{{endpoint = {name:?}, url = {:?}}}", self.receiver.url(&format!("/{name}")))
        });
        let load = quoted(&self.path("load"));
        let agent = quoted(&root().join("e2e/conformance/udf/agent.py"));
        self.member
            .set_faulty()
            .set("", "httppost", &format!("[{}]", endpoints.join(", ")))
            .set("[auth]", "enabled", "true")
            .set("[load]", "enabled", "true")
            .set("[load]", "dir", &load)
            .set("[task]", "lateness", "\"3s\"")
            .set("[udf.functions.count]", "prog", &quoted(&need("python3")))
            .set("[udf.functions.count]", "args", &format!("[{agent}, \"count\"]"))
            .set("[udf.functions.count]", "timeout", "\"4m\"")
            .set("[[influxdb]]", "enabled", "true")
            .set("[[influxdb]]", "urls", &format!("[{:?}]", self.influxdb.url("")))
            .set("[[influxdb]]", "subscriptions", "{subscribed = [\"autogen\"]}")
            .set("[[kubernetes]]", "enabled", "true")
            .set("[[kubernetes]]", "id", "\"test\"")
            .set("[[kubernetes]]", "api-servers", &format!("[{:?}]", self.receiver.url("")));
    }

    /// Starts the member, and waits until it has started its tasks.
    pub(crate) fn run(&mut self) {
        self.spawn();
        e2e::until("the member is ready", || self.member.get("/kapacitor/v1/ready"));
    }

    /// Starts the member, and waits until its API responds.
    pub(crate) fn spawn(&mut self) {
        let clock = self.path("clock");
        self.member.set_variable("KAPACITOR_FAULT_CLOCK", &clock.to_string_lossy()).run();
    }

    pub(crate) fn restart(&mut self) {
        assert!(self.member.stop().success());
        self.run();
    }

    /// A file or directory of the sample.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.member.directory().join(name)
    }

    /// A time in the manifest, in seconds since 1970.
    pub(crate) fn seconds(&self, name: &str) -> i64 {
        self.manifest[name].as_i64().expect("the manifest has the time")
    }

    /// Writes points whose times are in seconds after the sample's origin.
    pub(crate) fn write(&self, points: &[&str]) {
        let line = |point: &&str| {
            let (start, seconds) = point.rsplit_once(' ').expect("the point has a time");
            let seconds = self.seconds("origin") + seconds.parse::<i64>().expect("a number");
            format!("{start} {}\n", seconds * NANOSECONDS)
        };
        self.member.write(&points.iter().map(line).collect::<String>()).expect("accepted");
    }

    /// Waits until the task's `httpOut('out')` has these rows of tags and fields.
    pub(crate) fn shows(&self, task: &str, expected: &Json) {
        e2e::until(&format!("{task} shows {expected}"), || {
            let output = self.member.json(&format!("/tasks/{task}/out"))?;
            let rows: Json = items(&output["series"]).iter().flat_map(rows_of).collect();
            if rows == *expected { Ok(()) } else { Err(rows.to_string()) }
        });
    }

    /// The IDs in a list of the API, such as the `tasks` of `/tasks`.
    pub(crate) fn ids(&self, path: &str, list: &str) -> Vec<String> {
        let response = self.member.json(path).expect("a list");
        items(&response[list]).iter().map(|item| text(&item["id"]).to_owned()).collect()
    }
}

/// The items of an array. Anything else has none.
pub(crate) fn items(list: &Json) -> &[Json] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn text(json: &Json) -> &str {
    json.as_str().expect("a string")
}

fn rows_of(series: &Json) -> impl Iterator<Item = Json> {
    items(&series["values"]).iter().map(move |values| {
        let mut row = series["tags"].as_object().cloned().unwrap_or_default();
        let columns = items(&series["columns"]).iter().map(|column| text(column).to_owned());
        row.extend(columns.zip(items(values).iter().cloned()));
        row.remove("time");
        row.into()
    })
}

fn quoted(path: &Path) -> String {
    format!("{:?}", path.display().to_string())
}

/// A workload has 5 replicas, or as many as the request sets.
fn scale_workload(request: &Received) -> Json {
    let patch: Json = serde_json::from_slice(&request.body).unwrap_or_default();
    json!({"spec": {"replicas": patch["spec"]["replicas"].as_i64().unwrap_or(5)}})
}

/// An InfluxDB with the points that the released server has polled, and one more from the downtime.
fn start_influxdb(manifest: &Json) -> Receiver {
    let stopped = manifest["stopped"].as_i64().expect("a time");
    let mut points = items(&manifest["polled"]).to_vec();
    points.push(json!([(stopped + 1) * NANOSECONDS, 4]));

    Receiver::start_with_body(move |request| {
        let query = form_urlencoded::parse(&request.body).find(|(name, _)| name == "q");
        let query = query.map_or_default(|(_, query)| query);
        let (columns, rows): (&[&str], _) = if query == "SHOW DATABASES" {
            (&["name"], vec![json!(["telegraf"]), json!(["stored"]), json!(["results"])])
        } else if query.starts_with("SHOW RETENTION POLICIES") {
            (&["name"], vec![json!(["autogen"])])
        } else if query.starts_with(r#"SHOW FIELD KEYS ON "stored""#) {
            (&["fieldKey", "fieldType"], vec![json!(["v", "float"])])
        } else if query.starts_with("SELECT") && query.contains(r#""meter""#) {
            (&["time", "v"], select(&points, &query))
        } else {
            (&[], Vec::new())
        };
        if rows.is_empty() {
            return json!({"results": [{}]});
        }
        json!({"results": [{"series": [{"name": "meter", "columns": columns, "values": rows}]}]})
    })
}

fn select(points: &[Json], query: &str) -> Vec<Json> {
    let bound = |operator: &str| query.split_once(operator)?.1.split(' ').next()?.parse().ok();
    let times = bound("time >= ").unwrap_or(i64::MIN)..bound("time < ").unwrap_or(i64::MAX);
    let is_in_range = |point: &&Json| point[0].as_i64().is_some_and(|time| times.contains(&time));
    let mut found = points.iter().filter(is_in_range).cloned();
    if query.ends_with("DESC LIMIT 1") {
        found.next_back().into_iter().collect()
    } else {
        found.collect()
    }
}
