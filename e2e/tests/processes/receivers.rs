//! Alerts to services: one fake receiver stands in for all HTTP services; the others are real.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use e2e::cluster::{all_have_raised_and_sent, all_received, cluster_of, define};
use e2e::program::need;
use e2e::{LineReceiver, Member, Process, Receiver, host, until};

/// The section of `kapacitor.conf`, its address key, other required options, the secrets among
/// them, and the handler in a script.
type Service =
    (&'static str, &'static str, &'static [&'static str], &'static [&'static str], &'static str);

const SERVICES: &[Service] = &[
    ("[alerta]", "url", &[], &["token"], "alerta().environment('yard')"),
    ("[bigpanda]", "url", &["app-key"], &["token"], "bigPanda()"),
    ("[[discord]]", "url", &[], &[], "discord()"),
    ("[hipchat]", "url", &["room"], &["token"], "hipChat()"),
    ("[opsgenie]", "url", &[], &["api-key"], "opsGenie()"),
    ("[opsgenie2]", "url", &[], &["api-key"], "opsGenie2()"),
    ("[pagerduty]", "url", &[], &["service-key"], "pagerDuty()"),
    ("[pagerduty2]", "url", &[], &["routing-key"], "pagerDuty2()"),
    ("[pushover]", "url", &[], &["token", "user-key"], "pushover()"),
    ("[servicenow]", "url", &["username"], &["password"], "serviceNow()"),
    ("[[slack]]", "url", &["channel"], &["token"], "slack()"),
    ("[talk]", "url", &[], &[], "talk()"),
    ("[teams]", "channel-url", &[], &[], "teams()"),
    ("[telegram]", "url", &["chat-id"], &["token"], "telegram()"),
    ("[victorops]", "url", &["routing-key"], &["api-key"], "victorOps()"),
    ("[zenoss]", "url", &["username"], &["password", "api-key"], "zenoss()"),
];

/// The value of every secret. It may appear only in the file and in requests.
const SECRET: &str = "hush-5f2c";

#[test]
fn every_service_gets_an_alert_once_from_three_members() {
    let receiver = Receiver::start();
    let prepare = |member: &mut Member| {
        for (section, address, others, secrets, _) in SERVICES {
            let url = receiver.url(&format!("/{}/", section.trim_matches(['[', ']'])));
            member.set(section, "enabled", "true").set(section, address, &format!("{url:?}"));
            for key in *others {
                member.set(section, key, "\"yard\"");
            }
            for key in *secrets {
                member.set(section, key, &format!("{SECRET:?}"));
            }
        }
    };
    let members = cluster_of(3, prepare);
    let handlers: Vec<&str> = SERVICES.iter().map(|(.., handler)| *handler).collect();
    let handlers = handlers.join(".");
    let alert = format!("|alert().id('load').crit(lambda: \"value\" > 90.0).{handlers}");
    define(&members, "load", &format!("stream|from().measurement('cpu'){alert}"));
    for member in &members {
        member.write("cpu value=95 1700000000000000000").expect("written");
    }
    let heard = || {
        let mut heard: BTreeMap<String, usize> = BTreeMap::new();
        for request in receiver.received() {
            let service = request.path.split('/').nth(1).unwrap_or_default();
            *heard.entry(service.to_owned()).or_default() += 1;
        }
        heard
    };
    until("every service gets it", || {
        let heard = heard();
        if heard.len() == SERVICES.len() { Ok(()) } else { Err(format!("{heard:?}")) }
    });
    all_received(&receiver, &members);
    let heard = heard();
    assert!(heard.values().all(|times| *times == 1), "{heard:?}");
    for member in &members {
        let task = member.cli(&["show", "load"]).out;
        let config = member.get("/kapacitor/v1/config").expect("a response").text();
        for (place, text) in [("log", member.log()), ("task", task), ("configuration", config)] {
            assert!(!text.contains(SECRET), "a secret appears in the {place}: {text}");
        }
    }
}

/// The text that each of the other receivers gets, once.
const MESSAGE: &str = "load is CRITICAL";

#[test]
fn every_receiver_without_http_gets_an_alert_once_from_three_members() {
    let broker = need("mosquitto");
    let subscriber = need("mosquitto_sub");
    let traps = need("snmptrapd");
    let host = host::fresh().to_string();
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    let start = |program: PathBuf, arguments: &[&str]| {
        let name = program.file_name().expect("a file").to_string_lossy().into_owned();
        let mut command = Command::new(program);
        command.args(arguments);
        let log = directory.join(format!("{name}.log"));
        Process::start(command, &name, &log).expect("it starts")
    };
    let says = |process: &Process, words: &str| {
        until(words, || {
            let said = process.log();
            if said.contains(words) { Ok(()) } else { Err(said) }
        });
    };
    let conf = directory.join("mosquitto.conf");
    // Under `e2e/wrappers/rootless.sh`, root is the only user.
    let text = format!("user root\nlistener 1883 {host}\nallow_anonymous true\nlog_type all\n");
    std::fs::write(&conf, text).expect("written");
    let broker = start(broker, &["-c", &conf.display().to_string()]);
    says(&broker, "running");
    let subscriber = start(subscriber, &["-h", &host, "-t", "#"]);
    says(&broker, "Sending SUBACK");
    let place = format!("udp:{host}:1620");
    let open = "--disableAuthorization=yes";
    let traps = start(traps, &["-f", "-C", "-Lo", "-On", "-m", "", open, &place]);
    says(&traps, "NET-SNMP version");
    let mail = LineReceiver::smtp();
    let sensu = LineReceiver::sensu();
    let tcp = LineReceiver::silent();
    let tcp_at = tcp.address();
    let prepare = |member: &mut Member| {
        for (section, key, value) in [
            ("[[mqtt]]", "url", format!("\"tcp://{host}\"")),
            ("[snmptrap]", "addr", format!("\"{host}:1620\"")),
            ("[sensu]", "addr", format!("\"{}\"", sensu.address())),
            ("[smtp]", "host", "\"127.0.0.1\"".to_owned()),
            ("[smtp]", "port", mail.address().port().to_string()),
            ("[smtp]", "from", "\"kapacitor@yard\"".to_owned()),
        ] {
            member.set(section, "enabled", "true").set(section, key, &value);
        }
    };
    let members = cluster_of(3, prepare);
    let [log, program] = ["alerts.log", "program"].map(|name| directory.join(name));
    let handlers = format!(
        ".mqtt('alerts/{{{{ .ID }}}}').qos(1)\
         .snmpTrap('1.3.6.1.4.1.55555').data('1.3.6.1.4.1.55555.1', 's', '{{{{ .Message }}}}')\
         .sensu().email('ann@yard').tcp('{tcp_at}').log('{}').exec('tee', '-a', '{}')",
        log.display(),
        program.display()
    );
    let alert = "|alert().id('load').details('at once').crit(lambda: \"value\" > 90.0)";
    define(&members, "load", &format!("stream|from().measurement('cpu'){alert}{handlers}"));
    for member in &members {
        member.write("cpu value=95 1700000000000000000").expect("written");
    }
    let read = |file: &Path| std::fs::read_to_string(file).unwrap_or_default();
    let heard = || {
        [
            ("mqtt", subscriber.log()),
            ("snmptrap", traps.log()),
            ("sensu", sensu.text()),
            ("smtp", mail.text()),
            ("tcp", tcp.text()),
            ("log", read(&log)),
            ("exec", read(&program)),
        ]
        .map(|(receiver, text)| (receiver, text.matches(MESSAGE).count()))
    };
    until("every receiver gets it", || {
        let heard = heard();
        if heard.iter().all(|(_, times)| *times > 0) { Ok(()) } else { Err(format!("{heard:?}")) }
    });
    all_have_raised_and_sent(&members);
    let heard = heard();
    assert!(heard.iter().all(|(_, times)| *times == 1), "{heard:?}");
}

#[test]
fn a_service_configured_on_one_member_gets_every_alert() {
    let receiver = Receiver::start();
    let is_first = Cell::new(true);
    let prepare = |member: &mut Member| {
        if is_first.replace(false) {
            let url = format!("{:?}", receiver.url("/"));
            member.set("[[slack]]", "enabled", "true").set("[[slack]]", "url", &url);
        }
    };
    let members = cluster_of(3, prepare);
    // A different member comes first for each task.
    let tasks = ["a", "b", "c", "d", "e"];
    for task in tasks {
        define(&members, task, "stream|from()|alert().crit(lambda: TRUE).slack()");
    }
    for member in &members {
        member.write("cpu value=95 1700000000000000000").expect("written");
    }
    until("an alert of each task is sent", || {
        let heard = receiver.count();
        if heard >= tasks.len() { Ok(()) } else { Err(format!("{heard} are")) }
    });
    assert_eq!(all_received(&receiver, &members).len(), tasks.len(), "once");
}
