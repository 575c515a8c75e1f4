//! Tests of configuration updates through the API.

use std::path::Path;

use serde_json::json;

use super::*;
use crate::config::parse;

const FILE: &str = r#"
data_dir = "/d"
[[influxdb]]
  enabled = true
  name = "main"
  default = true
  urls = ["http://a:8086"]
  [influxdb.excluded-subscriptions]
    _internal = ["monitor"]
[smtp]
  host = "file.example"
"#;

fn file(text: &str) -> Config {
    parse(Path::new("k.conf"), text).expect("a configuration")
}

/// The overrides and the configuration after one more update.
fn change(
    base: &Config,
    kept: &Overrides,
    path: &str,
    asked: &Json,
) -> Result<(Overrides, Config), String> {
    let asked = Update::deserialize(asked).expect("an update");
    let (kept, _) = update(kept, &base.settings, path, asked)?;
    let (config, unfit) = base.overridden(&kept);
    match unfit.into_iter().next() {
        None => Ok((kept, config)),
        Some((path, why)) => Err(format!("{path}: {why}")),
    }
}

#[test]
fn wrong_updates_are_refused_with_the_words_of_the_original() {
    let base = file(FILE);
    for (path, asked, expect) in [
        (
            "telegram",
            json!({}),
            "invalid update action: element not specified, are you missing a trailing '/'?",
        ),
        (
            "telegram/",
            json!({"set": {"a": 1}, "remove": ["b"]}),
            "invalid update action: cannot provide both set/delete and add/remove actions in the same update",
        ),
        (
            "slack/w",
            json!({"add": {"workspace": "v"}}),
            "invalid update action: add and remove apply to a section, not to an element",
        ),
        ("nosuch/", json!({"set": {"a": 1}}), "nosuch/: unknown section nosuch"),
        ("http/", json!({"set": {"auth-enabled": false}}), "http/: unknown section http"),
        ("nosuch", json!({"add": {"a": 1}}), "unknown section \"nosuch\""),
        (
            "telegram",
            json!({"add": {"x": 1}}),
            "section \"telegram\" is not a list, cannot add new element",
        ),
        ("slack", json!({"add": {"channel": "#a"}}), "missing key \"workspace\" in \"add\" map"),
        (
            "slack",
            json!({"add": {"workspace": 5}}),
            "expected \"workspace\" key to be a string, got float64",
        ),
        (
            "influxdb",
            json!({"add": {"name": "main"}}),
            "influxdb/main already exists in the configuration file; use \"set\"",
        ),
        (
            "telegram/",
            json!({"set": {"colour": "red"}}),
            "telegram/: unknown options [colour] in section telegram",
        ),
        (
            "telegram/el",
            json!({"set": {"enabled": true}}),
            "telegram/el: unknown options [enabled] in section telegram",
        ),
        (
            "slack/ghost",
            json!({"set": {"channel": "x"}}),
            "slack/ghost: unknown options [channel] in section slack",
        ),
        (
            "telegram/",
            json!({"set": {"enabled": "maybe"}}),
            "telegram/: cannot set option enabled: wrong kind string, expected value of kind bool: false",
        ),
        (
            "telegram/",
            json!({"set": {"chat-id": 5}}),
            "telegram/: cannot set option chat-id: wrong kind float64, expected value of kind string: false",
        ),
        (
            "smtp/",
            json!({"set": {"port": 1.5}}),
            "smtp/: cannot set option port: wrong kind float64, expected value of kind int: false",
        ),
        (
            "smtp/",
            json!({"set": {"to": ["a", 1]}}),
            "smtp/: cannot set option to: wrong kind slice, expected value of kind slice: false",
        ),
        (
            "httppost/example",
            json!({"set": {"row-template-file": "/etc/passwd"}}),
            "httppost/example: cannot set option row-template-file: set row-template instead",
        ),
        (
            "influxdb/main",
            json!({"set": {"name": "b"}}),
            "influxdb/main: cannot override element key name",
        ),
        (
            "influxdb/main",
            json!({"set": {"urls": []}}),
            "influxdb/main: failed validation: must specify at least one InfluxDB URL",
        ),
        (
            "influxdb/main",
            json!({"set": {"timeout": "soon"}}),
            "influxdb/main: cannot set option timeout: expected a duration such as \"10s\" or \"1h30m\", got \"soon\"",
        ),
        (
            "telegram/",
            json!({"set": {"enabled": true}}),
            "telegram/: failed validation: must specify token",
        ),
    ] {
        let refused = change(&base, &Overrides::new(), path, &asked).err();
        assert_eq!(refused.as_deref(), Some(expect), "{path} {asked}");
    }
}

#[test]
fn options_are_set_over_the_file_and_given_back_to_it() {
    let base = file(FILE);
    let set = json!({"set": {
        "disable-subscriptions": true, "timeout": "5s", "http-port": "9000",
        "subscriptions": {"plant": ["raw"]}, "excluded-subscriptions": {},
    }});
    let (kept, config) = change(&base, &Overrides::new(), "influxdb/main", &set).expect("taken");
    let main = &config.influxdb[0];
    assert!(main.disable_subscriptions && main.excluded_subscriptions.is_empty());
    assert_eq!((main.http_port, main.timeout.map(|t| t.as_secs())), (Some(9000), Some(5)));
    assert_eq!(main.subscriptions["plant"], ["raw"]);
    assert_eq!(main.urls, ["http://a:8086"], "other options are unchanged");
    let delete = json!({"delete": ["disable-subscriptions", "http-port", "nosuch"]});
    let (kept, config) = change(&base, &kept, "influxdb/main", &delete).expect("taken");
    assert!(!config.influxdb[0].disable_subscriptions && config.influxdb[0].timeout.is_some());
    let (kept, config) =
        change(&base, &kept, "influxdb", &json!({"remove": ["main", "x"]})).expect("taken");
    assert!(kept.is_empty() && config.influxdb == base.influxdb, "the file's values are back");
}

#[test]
fn the_last_default_wins() {
    let base = file(FILE);
    let add =
        json!({"add": {"name": "a", "enabled": true, "urls": ["http://b:8086"], "default": true}});
    let (kept, config) = change(&base, &Overrides::new(), "influxdb", &add).expect("taken");
    let defaults = |config: &Config| {
        let all = config.influxdb.iter().filter(|influxdb| influxdb.default);
        all.map(|influxdb| influxdb.name.clone()).collect::<Vec<_>>()
    };
    assert_eq!(defaults(&config), ["a"]);
    let back = json!({"set": {"default": true}});
    let (kept, config) = change(&base, &kept, "influxdb/main", &back).expect("taken");
    assert_eq!(defaults(&config), ["main"]);
    let (_, config) = change(&base, &kept, "influxdb/a", &back).expect("taken");
    assert_eq!(defaults(&config), ["a"]);
}

#[test]
fn secrets_are_sent_to_no_new_address() {
    let text = FILE.replace(
        "  default = true\n",
        "  default = true\n  username = \"u\"\n  password = \"p\"\n",
    );
    let text =
        text.replace("[smtp]", "[smtp]\n  port = 25\n  username = \"u\"\n  password = \"p\"");
    let more = r#"
[alerta]
  url = "http://a"
  token = "t"
[[httppost]]
  endpoint = "pager"
  url = "http://a"
  headers = {X-Key = "k"}
  basic-auth = {username = "u", password = "p"}
[[httppost]]
  endpoint = "open"
  url = "http://a"
[[slack]]
  workspace = "w"
  url = "http://a"
  token = "t"
"#;
    let base = file(&(text + more));
    let elsewhere = "http://b";
    let headers = json!({"X-Key": "own"});
    let login = json!({"username": "me", "password": "mine"});
    for (path, options, lacks) in [
        ("influxdb/main", json!({"urls": [elsewhere]}), "password"),
        ("influxdb/main", json!({"urls": [elsewhere], "username": "x"}), "password"),
        ("influxdb/main", json!({"urls": [elsewhere], "password": ""}), ""),
        ("influxdb/main", json!({"urls": ["http://a:8086"], "timeout": "5s"}), ""),
        ("influxdb/main", json!({"kapacitor-hostname": "elsewhere"}), "password"),
        ("influxdb/main", json!({"http-port": 8000}), "password"),
        ("influxdb/main", json!({"insecure-skip-verify": true}), "password"),
        ("smtp/", json!({"host": "elsewhere"}), "password"),
        ("smtp/", json!({"port": 2525}), "password"),
        ("smtp/", json!({"host": "file.example", "port": "25", "from": "a@b"}), ""),
        ("alerta/", json!({"url": elsewhere}), "token"),
        ("slack/w", json!({"url": elsewhere}), "token"),
        ("slack/w", json!({"insecure-skip-verify": true, "token": "own"}), "url"),
        ("httppost/pager", json!({"url": elsewhere}), "headers"),
        ("httppost/pager", json!({"url": elsewhere, "headers": headers}), "basic-auth"),
        (
            "httppost/pager",
            json!({"url": elsewhere, "headers": headers, "basic-auth": {"username": "me"}}),
            "basic-auth",
        ),
        ("httppost/pager", json!({"url": elsewhere, "headers": {}, "basic-auth": login}), ""),
        ("httppost/open", json!({"url": elsewhere}), ""),
    ] {
        let refused = change(&base, &Overrides::new(), path, &json!({"set": options})).err();
        let wanted = format!("requires setting {lacks} again");
        match refused {
            None => assert_eq!(lacks, "", "{path} {options}"),
            Some(text) => {
                assert!(!lacks.is_empty() && text.ends_with(&wanted), "{options}: {text}");
            }
        }
    }
    // Secrets that were set through the API are protected too.
    let own = json!({"set": {"urls": ["http://b"], "password": "q"}});
    let (kept, _) = change(&base, &Overrides::new(), "influxdb/main", &own).expect("taken");
    let again = change(&base, &kept, "influxdb/main", &json!({"set": {"urls": ["http://c"]}}));
    assert!(again.err().is_some_and(|text| text.contains("setting password")));
    let same = json!({"set": {"urls": ["http://b"], "timeout": "5s"}});
    assert!(change(&base, &kept, "influxdb/main", &same).is_ok());
    // So is the file's secret, which returns when the override is deleted.
    let bare = change(&base, &kept, "influxdb/main", &json!({"delete": ["password"]}));
    assert!(bare.err().is_some_and(|text| text.contains("setting password")));
}

#[test]
fn elements_are_added_and_removed() {
    let base = file(FILE);
    let add = json!({"add": {"name": "b", "enabled": true, "urls": ["http://b:8086"]}});
    let (kept, config) = change(&base, &Overrides::new(), "influxdb", &add).expect("taken");
    let names = |config: &Config| {
        config.influxdb.iter().map(|influxdb| influxdb.name.clone()).collect::<Vec<_>>()
    };
    assert_eq!(names(&config), ["main", "b"]);
    assert_eq!(config.influxdb[1].excluded_subscriptions["_kapacitor"], ["autogen"], "a default");
    let (_, config) = change(&base, &kept, "influxdb", &json!({"remove": ["b"]})).expect("taken");
    assert_eq!(names(&config), ["main"]);
    let add = json!({"add": {"workspace": "w", "channel": "#a"}});
    let (_, config) = change(&base, &kept, "slack", &add).expect("taken");
    let added = config.settings.elements("slack").last().expect("one");
    assert_eq!((added.text("channel"), added.text("username")), ("#a", ""));
}

#[test]
fn overrides_that_conflict_with_a_changed_file_are_skipped_and_reported() {
    let base = file(FILE);
    let set = json!({"set": {"disable-subscriptions": true}});
    let (kept, _) = change(&base, &Overrides::new(), "influxdb/main", &set).expect("taken");
    let (kept, _) = change(&base, &kept, "smtp/", &json!({"set": {"host": "b"}})).expect("taken");
    let (config, unfit) = file(&FILE.replace("\"main\"", "\"renamed\"")).overridden(&kept);
    assert_eq!(
        unfit["influxdb/main"],
        "unknown options [disable-subscriptions] in section influxdb"
    );
    assert_eq!(config.settings.elements("smtp")[0].text("host"), "b", "the others still apply");
    let rows = serde_json::to_string(&kept).expect("it is kept as JSON");
    assert!(serde_json::from_str::<Overrides>(&rows).expect("and read") == kept);
}
