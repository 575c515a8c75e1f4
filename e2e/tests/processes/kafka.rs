//! Alerts as Kafka records, with librdkafka's mock cluster in the consumer's process and with a
//! real cluster.

use std::path::Path;
use std::process::Command;

use e2e::cluster::{all_have_raised_and_sent, cluster_of, define};
use e2e::program::{need, root};
use e2e::{Member, Process, host, until};
use serde_json::json;

/// The consumer's output for one record.
const RECORD: &str = "record %k: %s\n";

#[test]
fn an_alert_is_a_record_with_its_id_as_key() {
    let kcat = need("kcat");
    let directory = tempfile::tempdir().expect("a directory");
    let mut command = Command::new(kcat);
    command.args(["-C", "-u", "-q", "-b", "none", "-X", "test.mock.num.brokers=1", "-d", "mock"]);
    command.args(["-t", "alerts", "-f", RECORD]);
    let log = directory.path().join("kcat.log");
    let consumer = Process::start(command, "kcat", &log).expect("it starts");
    let mut brokers = String::new();
    until("the cluster prints its address", || {
        let said = consumer.log();
        let address = said.split("bootstrap.servers=").nth(1).and_then(|s| s.split('\n').next());
        brokers = address.ok_or(said.clone())?.to_owned();
        Ok::<_, String>(())
    });
    takes_an_alert(&brokers, &consumer);

    // Chronograf's test button names only the cluster. It writes to the topic `test`, which does
    // not exist yet.
    let member = Member::start();
    let form = json!({"set": {"enabled": true, "brokers": [brokers]}});
    member.send("POST", "/config/kafka/default", &form).expect("saved");
    let tested = member.send("POST", "/service-tests/kafka", &json!({"cluster": "default"}));
    assert_eq!(tested.expect("a response").json(), json!({"success": true, "message": ""}));
}

#[test]
#[ignore = "fetches 46 MB of jars"]
fn a_real_kafka_accepts_the_alert() {
    let java = need("java");
    let mvn = need("mvn");
    let kcat = need("kcat");
    let jars = root().join("target/kafka");
    let mut fetch = Command::new(mvn);
    fetch.args(["-q", "-B", "dependency:copy-dependencies", "-f"]);
    fetch.arg(root().join("e2e/install/kafka/pom.xml"));
    fetch.arg(format!("-DoutputDirectory={}", jars.display()));
    assert!(fetch.status().expect("maven runs").success(), "the jars are there");

    let host = host::fresh();
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    let brokers = format!("{host}:9192");
    let settings = directory.join("kafka.properties");
    let text = format!(
        "process.roles=broker,controller\nnode.id=1\nlog.dirs={}\n\
         listeners=PLAINTEXT://{brokers},CONTROLLER://{host}:9193\n\
         controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@{host}:9193\n",
        directory.join("kafka").display()
    );
    std::fs::write(&settings, text).expect("written");
    let run = |class: &str| {
        let mut command = Command::new(&java);
        command.arg("-cp").arg(jars.join("*")).arg(class);
        command
    };
    let mut format = run("kafka.tools.StorageTool");
    format.args(["format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c"]).arg(&settings);
    assert!(format.output().expect("java runs").status.success(), "the storage is made");
    let mut server = run("kafka.Kafka");
    server.arg(&settings);
    let server = Process::start(server, "kafka", &directory.join("kafka.log")).expect("java runs");
    until("kafka has started", || {
        let said = server.log();
        if said.contains("Kafka Server started") { Ok(()) } else { Err(said) }
    });
    produce_first(&kcat, &brokers, &settings);
    let mut command = Command::new(kcat);
    command.args(["-C", "-u", "-q", "-b", &brokers, "-t", "alerts", "-f", RECORD]);
    let consumer = Process::start(command, "kcat", &directory.join("kcat.log")).expect("it starts");
    takes_an_alert(&brokers, &consumer);
}

/// The first record creates the topic.
fn produce_first(kcat: &Path, brokers: &str, file: &Path) {
    let mut command = Command::new(kcat);
    command.args(["-P", "-b", brokers, "-t", "alerts"]).arg(file);
    assert!(command.status().expect("kcat runs").success(), "a record is written");
}

/// Three members raise an alert for these brokers, and the consumer gets it once.
fn takes_an_alert(brokers: &str, consumer: &Process) {
    let prepare = |member: &mut Member| {
        member.set("[[kafka]]", "enabled", "true").set("[[kafka]]", "id", "\"yard\"");
        member.set("[[kafka]]", "brokers", &format!("[{brokers:?}]"));
    };
    let members = cluster_of(3, prepare);
    let handler = ".kafka().cluster('yard').kafkaTopic('alerts').template('{{ .Level }}')";
    let alert = "|alert().id('load').crit(lambda: \"value\" > 90.0)";
    define(&members, "load", &format!("stream|from().measurement('cpu'){alert}{handler}"));
    for member in &members {
        member.write("cpu value=95 1700000000000000000").expect("written");
    }
    // A debug line of kcat can begin in the middle of a record.
    let records = || {
        let log = consumer.log();
        let printed = log.split_inclusive('\n').filter_map(|line| line.split("%7|").next());
        printed.collect::<String>().lines().filter(|line| *line == "record load: CRITICAL").count()
    };
    until("the record is there", || if records() > 0 { Ok(()) } else { Err(consumer.log()) });
    all_have_raised_and_sent(&members);
    assert_eq!(records(), 1);
}
