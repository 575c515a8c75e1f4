//! Tests of files, environment variables and flags.

use std::collections::BTreeSet;
use std::path::Path;

use super::*;

const FACTS: &str = include_str!("testdata/original.conf");

fn problems(text: &str) -> Vec<String> {
    match parse(Path::new("k.conf"), text) {
        Ok(_) => Vec::new(),
        Err(problems) => problems.0.iter().map(ToString::to_string).collect(),
    }
}

fn ok(text: &str) -> Config {
    parse(Path::new("k.conf"), &format!("data_dir = \"/d\"\n{text}")).expect(text)
}

fn with_env(text: &str, vars: &[(&str, &str)]) -> Result<Config, ConfigErrors> {
    let dir = tempfile::tempdir().expect("temp dir");
    let path = dir.path().join("k.conf");
    std::fs::write(&path, format!("data_dir = \"/d\"\n{text}")).expect("written");
    let vars = vars.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    let flags = Flags { config: Some(path), ..Flags::default() };
    load(&flags, &Environment { vars, ..Environment::default() })
}

#[test]
fn generated_sample_is_fresh_and_reads_back_to_the_defaults() {
    let text = render(&Settings::default());
    let config = parse(Path::new("sample"), &text).expect("the sample is valid");
    assert!(config.settings == Settings::default(), "every value survives");
    assert_eq!(config.data_dir, Path::new("/var/lib/kapacitor"));
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/config/sample.conf");
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&path, &text).expect("written");
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(committed, text, "run `make generated` and commit the file");
}

#[test]
fn rendered_settings_read_back_unchanged() {
    let config = ok(r#"
[[httppost]]
  endpoint = "a \"b\" \u007f\n"
  url = "http://x"
  headers = {"X Y" = "z"}
  basic-auth = {Username = "u", password = "p"}
[[httppost]]
  endpoint = "b"
  url = "http://x"
[udf.functions."f.1"]
  timeout = "1.5ms1ms"
  prog = "p"
  env = {A = "b", "${B}" = "$${B}"}
  args = ["$$${C}"]
[alert]
  redundancy = 1_0
[deadman]
  threshold = 1_0.5
"#);
    let again = parse(Path::new("k.conf"), &render(&config.settings)).expect("valid");
    assert_eq!(again.settings, config.settings);
    assert_eq!(again.alert.redundancy, 10);
}

#[test]
fn changed_sections_that_need_a_restart_are_named() {
    let before = ok("").settings;
    for (text, expect) in [
        ("", ""),
        ("[logging]\nlevel = \"ERROR\"\n[cluster]\nadmin-keys-file = \"\"", ""),
        ("[logging]\nlevel = \"ERROR\"\nformat = \"json\"", "[logging]"),
        (
            "hostname = \"a\"\n[[slack]]\nurl = \"http://s\"\n[smtp]\nport = 5",
            "top [[slack]] [smtp]",
        ),
    ] {
        let changed = before.need_restart(&ok(text).settings).join(" ");
        assert_eq!(changed.replace("the top-level options", "top"), expect, "{text}");
    }
}

#[test]
fn every_section_is_documented_and_named_once() {
    let mut names = BTreeSet::new();
    for section in schema::sections() {
        assert!(names.insert(section.name), "[{}] is declared twice", section.name);
        assert!(
            section.name.is_empty() || !section.doc.is_empty(),
            "[{}] lacks a doc",
            section.name
        );
        for key in section.keys {
            assert!(key.doc.len() > 4, "[{}] {} lacks a doc", section.name, key.name);
        }
    }
}

#[test]
fn a_file_of_the_original_with_every_default_starts() {
    for text in [FACTS, include_str!("testdata/packaged.conf")] {
        let config = parse(Path::new("k.conf"), text).unwrap_or_else(|p| panic!("{p}"));
        assert!(config.warnings.is_empty(), "{:?}", config.warnings);
        assert_eq!(config.influxdb.len(), 1);
    }
}

#[test]
fn every_problem_is_shown_at_once_with_its_place() {
    let text = r#"
hostname = "h"
[http]
  bind-adress = ":9092"
  log-enabled = "yes"
[clutser]
[[influxdb]]
  enabled = true
  urls = "http://x"
  timeout = 10
[opentsdb]
  enabled = true
[cluster]
  gossip-interval = "1ms"
  data_dir = "/d"
"#;
    assert_eq!(
        problems(text),
        [
            "k.conf:4: [http] bind-adress: unknown key; did you mean \"bind-address\"?",
            "k.conf:5: [http] log-enabled: expected true or false, got a string",
            "k.conf:6: [clutser]: unknown section; did you mean [cluster]?",
            "k.conf:9: [[influxdb]] urls: expected a list of strings, got a string",
            "k.conf:10: [[influxdb]] timeout: a duration must be a string with a unit, \
             such as \"10s\"",
            "k.conf:12: [opentsdb] enabled: this section is not supported; set enabled = false or remove it",
            "k.conf:14: [cluster] gossip-interval: must be between 20ms and 1m, got 1ms",
            "k.conf:15: [cluster] data_dir: unknown key; it belongs at the top of the file",
        ]
    );
}

#[test]
fn syntax_errors_are_shown_with_the_other_problems() {
    let found = problems("data_dir = \"/d\"\n[http\nlog-enabled = true\n[cluster]\nrole = 1\n");
    assert!(found.iter().any(|p| p.starts_with("k.conf:2: invalid TOML: ")), "{found:?}");
    assert!(
        found.iter().any(|p| p.starts_with("k.conf:5: [cluster] role: unknown key")),
        "{found:?}"
    );
}

#[test]
fn rules_between_values_have_the_original_texts() {
    let two = |a: &str, b: &str| format!("data_dir=\"/d\"\n[[influxdb]]\n{a}\n[[influxdb]]\n{b}\n");
    for (text, expect) in [
        ("hostname = \"\"\ndata_dir=\"/d\"".to_owned(), "must configure valid hostname"),
        (
            two("name=\"a\"", "name=\"a\"\nenabled=false"),
            "duplicate name \"a\" for influxdb configs",
        ),
        (
            two("name=\"a\"", "name=\"b\""),
            "at least one of the enabled InfluxDB clusters must be marked as default.",
        ),
        (
            two("name=\"a\"\ndefault=true", "name=\"b\"\ndefault=true"),
            "More than one InfluxDB default was specified: a b",
        ),
        (two("name=\"\"\ndefault=true", "name=\"b\""), "influxdb cluster must be given a name"),
        (
            two("name=\"a\"\ndefault=true", "name=\"b\"\nurls=[]"),
            "must specify at least one InfluxDB URL",
        ),
        (
            two("name=\"a\"\ndefault=true\nsubscription-protocol=\"ftp\"", "name=\"b\""),
            "invalid subscription protocol, must be one of 'udp', 'http' or 'https', got \"ftp\": a",
        ),
        (
            two("name=\"a\"\ndefault=true\ncompression=\"zip\"", "name=\"b\""),
            "Invalid compression, must be one of 'gzip' or 'none', got zip",
        ),
    ] {
        let found = problems(&text);
        assert!(found.len() == 1 && found[0].ends_with(expect), "{expect}: {found:?}");
    }
}

#[test]
fn templates_of_endpoints_are_checked_at_the_start() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), "{{ .Nope").expect("written");
    let in_file = format!("row-template-file = {:?}", file.path());
    let url = "url = \"http://x/\"";
    for (lines, expect) in [
        ([url, "row-template = \"{{ json .Values }}\""], ""),
        (["url = \"http://x/{{ json .ID }}\"", ""], ""),
        (
            ["url = \"http://x/{{ .Nope\"", ""],
            "invalid URL template: template: url:1: unclosed action",
        ),
        ([url, "row-template = \"{{ .Nope\""], "template: row-template:1: unclosed action"),
        ([url, &in_file], "template: row-template:1: unclosed action"),
        ([url, "row-template = \"{{ .Columns }}\""], "can't evaluate field Columns in type struct"),
        (
            [url, "alert-template = \"{{ .Tags.host }}\""],
            "can't evaluate field Tags in type alert.Data",
        ),
    ] {
        let lines = lines.join("\n");
        let found = problems(&format!("data_dir=\"/d\"\n[[httppost]]\nendpoint=\"e\"\n{lines}\n"));
        let fits = found.len() == usize::from(!expect.is_empty());
        assert!(fits && found.iter().all(|text| text.ends_with(expect)), "{lines}: {found:?}");
    }
}

#[test]
fn invalid_settings_prevent_the_start() {
    for text in [
        "[http]\nauth-enabled = true",
        "[auth]\nenabled = true\nusers-file = \"/nowhere/users\"",
        "[[influxdb]]\nhttp-shared-secret = true",
        "[[slack]]\nenabled = true\ndefault = true",
        "[slack]\nenabled = true",
        "[collectd]\nenabled = true",
        "[cluster]\nroles = [\"master\"]",
        "[cluster]\nkeys = [\"c2hvcnQ=\"]",
        "[load]\nenabled = true",
        "[http]\nbind-address = \"9092\"",
        "[logging]\nlevel = \"LOUD\"",
        "[tls]\nmin-version = \"tls1.1\"",
        "[storage]\nboltdb = \"\"",
        "[alert]\ndelay-per-member = \"0s\"",
        "[cluster]\nkeys-file = \"/nowhere/keys\"",
        "[deadman]\nid = \"{{ .Group\"",
        "[smtp]\nenabled = true\nfrom = \"a@x\"\ntoTemplates = [\"{{ .TaskName\"]",
    ] {
        let found = problems(&format!("data_dir = \"/d\"\n{text}\n"));
        assert!(!found.is_empty(), "{text}");
    }
}

#[test]
fn options_without_effect_are_named_if_they_ask_for_something() {
    let kafka = "[[kafka]]\nid = \"k\"\nbrokers = [\"k:9092\"]\nsasl-version = 1";
    for (text, expect) in [
        ("[http]\nwrite-tracing = false\n[reporting]\nenabled = true", ""),
        ("[enterprise]\nlicense-key = \"x\"\nwhatever = 1", ""),
        ("[opentsdb]\nenabled = false\ndatabase = \"d\"\n[fluxtask]", ""),
        // No warning, because it is disabled.
        (kafka, ""),
        (
            &format!("[http]\nwrite-tracing = true\n{kafka}\nenabled = true"),
            "these options have no effect: [[kafka]] sasl-version, [http] write-tracing",
        ),
        ("[rpc]\ntls-ca = \"/nowhere/ca.pem\"", "these options have no effect: [rpc] tls-ca"),
    ] {
        assert_eq!(ok(text).warnings.join("\n"), expect, "{text}");
    }
}

#[test]
fn defaults_are_resolved() {
    let config = ok("hostname = \"box\"\n");
    assert_eq!(config.cluster.gossip_members, 3);
    assert_eq!(config.cluster.gossip_interval.as_millis(), 200);
    assert_eq!(config.cluster.gossip_sync_interval.as_secs(), 30);
    assert_eq!(
        config.rpc.bind.advertised(&config.rpc.advertise, &config.hostname, 9091),
        "box:9091"
    );
    assert_eq!(config.alert.delay_per_member.as_secs(), 10);
    assert_eq!(config.alert.delivery_timeout.as_secs(), 3600);
    assert!(config.alert.deduplicate_inline && config.cluster.align_windows);
    assert_eq!(config.storage.database, Path::new("/d/kapacitor.redb"));
    assert_eq!(config.replay.dir, Path::new("/d/replay"));
    assert_eq!(config.influxdb[0].urls, ["http://localhost:8086"]);
    assert!(config.influxdb[0].default && config.influxdb[0].timeout.is_none());
    assert_eq!(config.influxdb[0].kapacitor_hostname, "box");
    assert_eq!(
        config.sections.endpoint("example").map(|e| e.text("url")),
        Some("http://example.com")
    );
}

/// Otherwise a task that writes task statistics to `_kapacitor` would receive its own points.
#[test]
fn excluded_subscriptions_add_to_the_default() {
    for (lines, expect) in
        [("", &["_kapacitor"][..]), ("telegraf = [\"x\"]", &["_kapacitor", "telegraf"])]
    {
        let config = ok(&format!("[[influxdb]]\n[influxdb.excluded-subscriptions]\n{lines}\n"));
        let excluded: Vec<&String> = config.influxdb[0].excluded_subscriptions.keys().collect();
        assert_eq!(excluded, expect, "{lines}");
    }
}

#[test]
fn the_environment_overrides_the_file() {
    let config = with_env(
        "[http]\nlog-enabled = true\n[[influxdb]]\nname = \"a\"\n[[httppost]]\nendpoint=\"e\"\nurl=\"http://x\"\n",
        &[
            ("KAPACITOR_HOSTNAME", "env-host"),
            ("KAPACITOR_HTTP_LOG_ENABLED", "f"),
            ("KAPACITOR_CLUSTER_BIND_ADDRESS", "127.0.0.1:0x"),
            ("KAPACITOR_ALERT_REDUNDANCY", "0x2"),
            ("KAPACITOR_ALERT_DELAY_PER_MEMBER", "250ms"),
            ("KAPACITOR_INFLUXDB_0_URLS_0", "http://influx:8086"),
            ("KAPACITOR_INFLUXDB_0_URLS_1", "http://second:8086"),
            ("KAPACITOR_INFLUXDB_1_NAME", "not there"),
            ("KAPACITOR_INFLUXDB_0_PASSWORD", "hunter2"),
            ("KAPACITOR_INFLUXDB_0_SUBSCRIPTION_MODE", "server"),
            ("KAPACITOR_INFLUXDB_0_SUBSCRIPTIONS_my_db_0", "autogen"),
            ("KAPACITOR_HTTPPOST_0_HEADERS_Authorization", "Bearer x"),
            ("KAPACITOR_CLUSTER_SEEDS_0", "a:9091"),
            ("KAPACITOR_CLUSTER_KEYS_0", "BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc="),
            ("KAPACITOR_HTTP_BIND_ADDRESS", ""),
            ("KAPACITOR_URL", "http://ignored"),
        ],
    );
    let found = config.expect_err("a bad address").0;
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(
        found[0]
            .to_string()
            .starts_with("KAPACITOR_CLUSTER_BIND_ADDRESS: [cluster] bind-address: ")
    );
}

#[test]
fn values_of_the_environment_have_the_types_of_the_table() {
    let config = with_env(
        "[[influxdb]]\nname = \"a\"\n[[httppost]]\nendpoint=\"e\"\nurl=\"http://x\"\n",
        &[
            ("KAPACITOR_HTTP_LOG_ENABLED", "f"),
            ("KAPACITOR_ALERT_REDUNDANCY", "0x2"),
            ("KAPACITOR_INFLUXDB_0_URLS_0", "http://influx:8086"),
            ("KAPACITOR_INFLUXDB_0_URLS_1", "http://second:8086"),
            ("KAPACITOR_INFLUXDB_0_PASSWORD", "hunter2"),
            ("KAPACITOR_INFLUXDB_0_SUBSCRIPTION_MODE", "server"),
            ("KAPACITOR_INFLUXDB_0_SUBSCRIPTIONS_my_db_0", "autogen"),
            ("KAPACITOR_HTTPPOST_0_HEADERS_Authorization", "Bearer x"),
            ("KAPACITOR_CLUSTER_SEEDS_0", "a:9091"),
            ("KAPACITOR_CLUSTER_KEYS_0", "BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc="),
            ("KAPACITOR_CLUSTER_SEEDS_1", "b:9091"),
        ],
    )
    .unwrap_or_else(|p| panic!("{p}"));
    assert!(!config.http.log_enabled);
    assert_eq!(config.alert.redundancy, 2);
    let influx = &config.influxdb[0];
    assert_eq!(influx.urls, ["http://influx:8086", "http://second:8086"]);
    assert_eq!(influx.password.expose(), "hunter2");
    assert_eq!(influx.subscription_mode, Mode::Server);
    assert_eq!(influx.subscriptions["my_db"], ["autogen"]);
    let endpoint = config.sections.endpoint("e").expect("the endpoint");
    assert_eq!(endpoint.get("headers").expect("headers")["Authorization"], "Bearer x");
    assert_eq!(config.cluster.seeds, ["a:9091", "b:9091"]);
    assert!(!format!("{config:?}").contains("hunter2"), "no secret is printed");
}

#[test]
fn the_environment_fills_an_empty_list() {
    let vars = [("KAPACITOR_SMTP_TO_0", "a@example.org"), ("KAPACITOR_SMTP_TO_1", "b@example.org")];
    let config = with_env("", &vars).unwrap_or_else(|p| panic!("{p}"));
    assert_eq!(config.settings.elements("smtp")[0].texts("to"), ["a@example.org", "b@example.org"]);
}

#[test]
fn a_bad_value_of_the_environment_has_the_message_of_the_original() {
    let found = with_env("", &[("KAPACITOR_HTTP_LOG_ENABLED", "y")]).expect_err("no bool");
    assert_eq!(
        found.to_string(),
        "KAPACITOR_HTTP_LOG_ENABLED: apply env config: failed to apply KAPACITOR_HTTP_LOG_ENABLED \
         to log-enabled using type bool and value 'y'"
    );
}

#[test]
fn variables_that_set_nothing_are_named() {
    let config = with_env(
        "[[influxdb]]\nname = \"a\"\n",
        &[
            ("KAPACITOR_ALERT_REDUNDANZY", "2"),
            ("KAPACITOR_CLUSTER_GOSSIP__INTERVAL", "1s"),
            ("KAPACITOR_INFLUXDB_URLS_0", "http://x"),
            ("KAPACITOR_INFLUXDB_0_URLS_3", "http://x"),
            ("KAPACITOR_INFLUXDB_7_KAPACITOR_HOSTNAME", "x"),
            // No warnings for variables of other tools, Kubernetes services, or empty ones.
            ("KAPACITOR_URL", "http://x"),
            ("KAPACITOR_ADMIN_TOKEN", "x"),
            ("KAPACITOR_SERVICE_HOST", "10.0.0.1"),
            ("KAPACITOR_PORT_9092_TCP", "tcp://10.0.0.1:9092"),
            ("KAPACITOR_HTTP_SERVICE_PORT_API", "9092"),
            ("KAPACITOR_HTTP_PORT", "tcp://10.0.0.1:9092"),
            ("KAPACITOR_HTTP_PORT_9092_TCP_ADDR", "10.0.0.1"),
            ("KAPACITOR_HTTP_BIND_ADDRES", ""),
        ],
    )
    .unwrap_or_else(|p| panic!("{p}"));
    assert_eq!(
        config.warnings,
        [
            "KAPACITOR_ALERT_REDUNDANZY does not match any option; did you mean \
             KAPACITOR_ALERT_REDUNDANCY?",
            "KAPACITOR_CLUSTER_GOSSIP__INTERVAL does not match any option; did you mean \
             KAPACITOR_CLUSTER_GOSSIP_INTERVAL?",
            "KAPACITOR_INFLUXDB_0_URLS_3 is ignored, because the list's next item is \
             KAPACITOR_INFLUXDB_0_URLS_1",
            "KAPACITOR_INFLUXDB_7_KAPACITOR_HOSTNAME does not match any option; did you mean \
             KAPACITOR_INFLUXDB_0_KAPACITOR_HOSTNAME?",
            "KAPACITOR_INFLUXDB_URLS_0 does not match any option; did you mean \
             KAPACITOR_INFLUXDB_0_URLS_0?",
        ]
    );
}

#[test]
fn one_element_of_a_single_section_needs_no_index() {
    let config = with_env("[kubernetes]\nid = \"k\"\n", &[("KAPACITOR_KUBERNETES_CA_PATH", "/ca")])
        .unwrap_or_else(|p| panic!("{p}"));
    assert_eq!(config.settings.elements("kubernetes")[0].text("ca-path"), "/ca");
}

#[test]
fn files_are_looked_for_in_order() {
    let dir = tempfile::tempdir().expect("temp dir");
    let write = |name: &str, text: &str| {
        let path = dir.path().join(name);
        std::fs::write(&path, text).expect("written");
        path
    };
    let by_flag = write("flag", "hostname = \"flag\"\ndata_dir = \"/d\"\n");
    let by_env = write("env", "hostname = \"env\"\ndata_dir = \"/d\"\n");
    let empty = write("empty", "");
    let place = write("place", "hostname = \"place\"\ndata_dir = \"/d\"\n");
    let environment = |var: Option<&Path>| Environment {
        vars: var
            .map(|p| (PATH_VARIABLE.to_owned(), p.to_string_lossy().into_owned()))
            .into_iter()
            .collect(),
        places: vec![empty.clone(), place.clone()],
        home: Some(dir.path().join(".kapacitor")),
    };
    let flags = |p: Option<&Path>| Flags { config: p.map(Path::to_owned), ..Flags::default() };
    let host = |f: Flags, e: Environment| load(&f, &e).expect("valid").hostname;
    assert_eq!(host(flags(Some(&by_flag)), environment(Some(&by_env))), "flag");
    assert_eq!(host(flags(None), environment(Some(&by_env))), "env");
    assert_eq!(host(flags(None), environment(None)), "place");
    let none =
        load(&flags(Some(Path::new("/dev/null"))), &environment(Some(&by_env))).expect("defaults");
    assert_eq!(none.source, None);
    assert_eq!(none.data_dir, dir.path().join(".kapacitor"));
    assert_eq!(none.storage.database, dir.path().join(".kapacitor/kapacitor.redb"));
    let missing =
        load(&flags(Some(Path::new("/nowhere.conf"))), &environment(None)).expect_err("missing");
    assert!(missing.to_string().starts_with("/nowhere.conf: failed to read: "), "{missing}");
}

#[test]
fn a_variable_in_the_file_is_an_error_that_names_the_one_to_set() {
    let endpoint = "[[httppost]]\nendpoint = 'e'\nurl = 'http://a'";
    for (text, variable) in [
        ("hostname = '${X}'", "KAPACITOR_HOSTNAME"),
        ("[pagerduty2]\nrouting-key = 'a${X}'", "KAPACITOR_PAGERDUTY2_ROUTING_KEY"),
        ("[[influxdb]]\nurls = ['http://a', '${X}']", "KAPACITOR_INFLUXDB_0_URLS_1"),
        (&format!("{endpoint}\nheaders = {{Key = '${{X}}'}}"), "KAPACITOR_HTTPPOST_0_HEADERS_Key"),
        (
            &format!("{endpoint}\nbasic-auth = {{username = 'u', password = '${{X}}'}}"),
            "KAPACITOR_HTTPPOST_0_BASIC_AUTH_PASSWORD",
        ),
    ] {
        let errors = problems(text).join("\n");
        assert!(errors.contains(&format!("variable {variable},")), "{text}: {errors}");
        let value = if variable.contains("URL") { "http://b" } else { "b" };
        let config = with_env(&text.replace("${X}", ""), &[(variable, value)]);
        assert_eq!(config.expect(text).warnings, [""; 0], "{text}");
    }
    for (written, meant) in [("$${KEY}", "${KEY}"), ("pa$${ss}${1}", "pa$${ss}${1}")] {
        let config = ok(&format!("[pagerduty2]\nrouting-key = '{written}'"));
        assert_eq!(config.settings.elements("pagerduty2")[0].text("routing-key"), meant);
    }
}

#[test]
fn an_unknown_kind_cannot_be_disabled() {
    for (kinds, expect) in [("Exec", "exec"), ("log, email", "smtp")] {
        let flags = Flags { disable_handlers: Some(kinds.to_owned()), ..Flags::default() };
        let error = load(&flags, &Environment::default()).expect_err(kinds).to_string();
        assert!(error.starts_with("-disable-handlers: "), "{error}");
        assert!(error.ends_with(&format!("did you mean {expect}?")), "{error}");
    }
}

#[test]
fn insecure_settings_get_a_warning() {
    for (text, expect) in [
        ("[auth]\nsign-on-proxies = ['10.0.0.1', '0.0.0.0/0']", Some("impersonate any user")),
        ("[auth]\nsign-on-proxies = ['::/0']", Some("impersonate any user")),
        ("[auth]\ntrusted-proxies = ['0.0.0.0/0']", Some("spoof their IP address")),
        ("[auth]\nsign-on-proxies = ['10.0.0.0/8']", None),
        ("[http]\nhttps-certificate = '/c'", Some("set https-enabled = true")),
        ("[http]\nhttps-private-key = '/k'", Some("set https-enabled = true")),
        ("[http]\nhttps-certificate = '/c'\nhttps-enabled = true", None),
        ("[http]\nhttps-certificate = '/etc/ssl/kapacitor.pem'", None),
    ] {
        let warnings = ok(text).warnings.join("\n");
        let is_expected = expect.map_or(warnings.is_empty(), |part| warnings.contains(part));
        assert!(is_expected, "{text}: {warnings}");
    }
}

#[test]
fn flags_win_over_everything() {
    let flags = Flags {
        config: Some("/dev/null".into()),
        hostname: Some("flagged".to_owned()),
        log_level: Some("error".to_owned()),
        disable_handlers: Some("exec,tcp".to_owned()),
        blacklist_cidrs: Some("private".to_owned()),
        ..Flags::default()
    };
    let vars = [("KAPACITOR_HOSTNAME".to_owned(), "env".to_owned())].into_iter().collect();
    let environment = Environment { vars, home: Some("/h".into()), places: Vec::new() };
    let config = load(&flags, &environment).expect("valid");
    assert_eq!(config.hostname, "flagged");
    assert_eq!(config.logging.level, crate::system::logging::Level::Error);
    assert!(config.disabled_handlers.contains("exec") && !config.guard.is_open());
    let bad = Flags { blacklist_cidrs: Some("10/8".to_owned()), ..flags };
    assert!(load(&bad, &environment).is_err());
}

#[test]
fn the_subscription_protocol_follows_the_http_api() {
    let https = "[http]\nhttps-enabled = true\nhttps-certificate = \"/c\"\n";
    for (text, protocol, warned) in [
        ("[[influxdb]]", Protocol::Http, false),
        ("[http]\nhttps-enabled = true\nhttps-certificate = \"/c\"", Protocol::Https, false),
        (&format!("{https}[[influxdb]]"), Protocol::Https, false),
        (&format!("{https}[[influxdb]]\nsubscription-protocol = \"http\""), Protocol::Http, true),
        (&format!("{https}[[influxdb]]\nsubscription-protocol = \"udp\""), Protocol::Udp, false),
        ("[[influxdb]]\nsubscription-protocol = \"https\"", Protocol::Https, true),
        // A proxy receives the points.
        (
            "[[influxdb]]\nsubscription-protocol = \"https\"\nhttp-port = 443",
            Protocol::Https,
            false,
        ),
    ] {
        let config = parse(Path::new("k.conf"), &format!("data_dir = \"/d\"\n{text}"));
        let config = config.unwrap_or_else(|p| panic!("{p}"));
        assert_eq!(config.influxdb[0].subscription_protocol, protocol, "{text}");
        let is_warned = config.warnings.iter().any(|w| w.contains("cannot receive points"));
        assert_eq!(is_warned, warned, "{text}: {:?}", config.warnings);
        let warns_of_udp = config.warnings.iter().any(|w| w.contains("1.9 to 1.12 truncate"));
        assert_eq!(warns_of_udp, protocol == Protocol::Udp, "{text}");
    }
}

#[test]
fn invalid_utf8_and_every_prefix_of_a_file_are_no_panic() {
    for end in (0..FACTS.len()).filter(|i| FACTS.is_char_boundary(*i)).step_by(17) {
        let _ = parse(Path::new("k.conf"), &FACTS[..end]);
    }
    let dir = tempfile::tempdir().expect("temp dir");
    let path = dir.path().join("k.conf");
    std::fs::write(&path, b"a = 1\nb = \"\xff\"\n").expect("written");
    let flags = Flags { config: Some(path.clone()), ..Flags::default() };
    let found = load(&flags, &Environment::default()).expect_err("no UTF-8");
    assert!(found.to_string().starts_with(&format!("{}:2: invalid UTF-8", path.display())));
}

#[test]
fn a_file_of_secrets_that_everybody_reads_is_named() {
    use std::os::unix::fs::PermissionsExt as _;
    let dir = tempfile::tempdir().expect("a directory");
    let users = dir.path().join("users.yaml");
    std::fs::write(&users, "").expect("written");
    let text = format!(
        "data_dir = \"/d\"\n[auth]\nenabled = true\nusers-file = \"{}\"\n",
        users.display()
    );
    for (mode, named) in [(0o644, true), (0o640, false), (0o600, false)] {
        std::fs::set_permissions(&users, std::fs::Permissions::from_mode(mode)).expect("changed");
        let config = parse(Path::new("k.conf"), &text).expect("valid");
        let warned = config.warnings.iter().any(|w| w.contains("chmod 600"));
        assert_eq!(warned, named, "{mode:o}: {:?}", config.warnings);
    }
}
