//! Ending, acknowledging and silencing have the same result, whether the request comes from the
//! API, from the list of alerts or from the page of an incident.
//!
//! Each entry point acts on a host of its own, and each form is sent twice.

use model::Time;
use serde_json::{Value as Json, json};

use crate::daemon::Daemon;
use crate::form::{Form, first_row, link};
use crate::wait::{same, until};

#[derive(Clone, Copy, Debug)]
enum Entry {
    Api,
    /// The buttons above a list that is filtered by a matcher.
    Matcher,
    /// The same buttons, after a search for a word.
    Word,
    SelectedRow,
    IncidentPage,
}

use Entry::{Api, IncidentPage, Matcher, SelectedRow, Word};

const ENTRIES: [Entry; 5] = [Api, Matcher, Word, SelectedRow, IncidentPage];

/// 250 characters, which take twice as many bytes.
fn comment() -> String {
    "ж".repeat(250)
}

impl Entry {
    fn host(self) -> String {
        format!("{self:?}-1").to_lowercase()
    }

    /// The page that shows the host's alert of the rule `cpu`, and no other.
    fn page(self) -> String {
        let host = self.host();
        match self {
            IncidentPage => format!("/ui/alert?topic=cpu&id=cpu/{host}"),
            Word => format!("/ui/alerts?task=cpu&q={host}"),
            Api | Matcher | SelectedRow => format!("/ui/alerts?task=cpu&q=host%3D{host}"),
        }
    }

    /// Returns `None` for the API.
    async fn acknowledgement_form(self, member: &Daemon) -> Option<Form> {
        let form = match self {
            Api => return None,
            Matcher | Word => Form::open(member, &self.page(), "acknowledge-alerts").await,
            SelectedRow => first_row(member, &self.page()).await.with("change", "acknowledge"),
            IncidentPage => Form::open(member, &self.page(), "acknowledge").await,
        };
        Some(form.with("comment", &comment()))
    }
}

/// Each rule is a task and the prefix of its IDs. All of them fire for all hosts, and a deadman
/// watches the hosts.
async fn firing(rules: &[(&str, &str)]) -> Daemon {
    let member = Daemon::start().await;
    let define = async |task: &str, node: &str, prefix: &str| {
        let id = format!("{prefix}/{{{{ index .Tags \"host\" }}}}");
        let script = format!("stream|from().groupBy('host')|{node}.id('{id}').topic('{task}')");
        member.define(task, &script).await;
    };
    for (task, prefix) in rules {
        define(task, "alert().crit(lambda: TRUE)", prefix).await;
    }
    define("host-down", "deadman(0.0, 1h)", "down").await;
    member.write(&ENTRIES.map(|entry| format!("m,host={} v=1", entry.host())).join("\n")).await;
    let expect = rules.len() * ENTRIES.len();
    until("all alerts fire", async || same(&states(&member, "").await.len(), &expect)).await;
    member
}

/// The task and the state of each alert that is firing.
async fn states(member: &Daemon, query: &str) -> Vec<String> {
    let list = member.get(&format!("/alerts?{query}")).await;
    let text = |json: &Json| json.as_str().expect("a text").to_owned();
    let alerts = list["alerts"].as_array().expect("a list").iter();
    let mut states: Vec<_> =
        alerts.map(|alert| format!("{} {}", text(&alert["task"]), text(&alert["state"]))).collect();
    states.sort();
    states
}

async fn states_of(member: &Daemon, entry: Entry) -> Vec<String> {
    states(member, &format!("tag=host={}", entry.host())).await
}

async fn acknowledgement_of(member: &Daemon, entry: Entry) -> Option<(Json, Json)> {
    let all = member.get("/acknowledgements").await;
    let id = format!("cpu/{}", entry.host());
    let found = all["acknowledgements"].as_array()?.iter().find(|one| one["alert"] == id)?;
    Some((found["author"].clone(), found["comment"].clone()))
}

#[tokio::test(flavor = "multi_thread")]
async fn ending_a_host_ends_its_silenced_alerts_and_retires_it() {
    let member = firing(&[("cpu", "cpu"), ("disk", "disk")]).await;
    member.send("POST", "/silences", &json!({"task": "disk", "end": "2100-01-01T00:00:00Z"})).await;
    let delete = async |entry: Entry| {
        member.ask("DELETE", &format!("/alerts?tag=host={}", entry.host()), "").await.json()
    };
    for (entry, search) in [(Api, ""), (Matcher, "host%3Dmatcher-1"), (Word, "word")] {
        if let Api = entry {
            assert_eq!(delete(entry).await["forgotten"], json!(["down/api-1"]));
        } else {
            let path = format!("/ui/alerts?q={search}");
            assert!(member.page(&path).await.contains("End 2 alerts"), "{entry:?}");
            Form::open(&member, &path, "end-alerts").await.submit_twice(&member).await;
        }
        assert_eq!(states_of(&member, entry).await, [""; 0], "{entry:?}");
        assert_eq!(delete(entry).await, json!({"ended": [], "forgotten": []}), "{entry:?}");
    }
    assert_eq!(states(&member, "").await.len(), 4, "the other hosts keep their alerts");
}

#[tokio::test(flavor = "multi_thread")]
async fn end_affects_only_what_its_confirmation_named() {
    for path in ["/ui/alerts?q=word-1", "/ui/alerts?q=word", "/ui/alerts?q=cpu/word-1"] {
        let member = firing(&[("cpu", "cpu")]).await;
        let form = Form::open(&member, path, "end-alerts").await;
        member.write("m,host=word-10 v=1").await;
        member.shows(path, "cpu/word-10").await;
        let page = member.page("/ui/alerts?q=word-1").await;
        assert!(page.contains("forget <code>host=word-1</code>"), "{page}");
        assert!(page.contains("End 1 alert<"), "{page}");

        form.submit_twice(&member).await;
        assert_eq!(states_of(&member, Word).await, [""; 0], "{path}");
        assert_eq!(states(&member, "tag=host=word-10").await, ["cpu firing"], "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn end_retires_a_host_at_all_levels_or_does_not_suggest_it() {
    let member = firing(&[("cpu", "cpu")]).await;
    let script = "stream|from('d').groupBy('host')|alert().warn(lambda: TRUE).topic('disk')";
    member.define("disk", script).await;
    member.write("d,host=word-1 v=1").await;
    let path = "/ui/alerts?q=word-1&level=CRITICAL";
    let page = member.shows(path, "End 2 alerts").await;
    assert!(page.contains("gone for good"), "{page}");
    for query in ["q=cpu/word-1", "q=word-1&task=cpu"] {
        let other = member.shows(&format!("/ui/alerts?{query}"), "End 1 alert").await;
        assert!(!other.contains("gone for good"), "{query}");
    }

    Form::find(&page, "end-alerts").submit_twice(&member).await;
    let left = member.ask("DELETE", "/alerts?tag=host=word-1", "").await.json();
    assert_eq!(left, json!({"ended": [], "forgotten": []}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_without_alerts_can_be_retired() {
    let member = firing(&[]).await;
    let form = Form::open(&member, "/ui/alerts?q=host%3Dmatcher-1", "end-alerts").await;
    form.submit_twice(&member).await;
    let answer = member.ask("DELETE", "/alerts?match=host=~api-1|matcher-1", "").await;
    assert_eq!(answer.json()["forgotten"], json!(["down/api-1"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn ending_one_alert_leaves_the_others_of_its_host() {
    let member = firing(&[("cpu", "cpu"), ("disk", "disk")]).await;
    for entry in [Api, Matcher, Word, IncidentPage] {
        let event = format!("/alerts/topics/cpu/events/cpu/{}", entry.host());
        if let Api = entry {
            member.ask("DELETE", &event, "").await.success();
        } else {
            let action = if let IncidentPage = entry { "end-alert" } else { "end-alerts" };
            Form::open(&member, &entry.page(), action).await.submit_twice(&member).await;
        }
        assert_eq!(states_of(&member, entry).await, ["disk firing"], "{entry:?}");
        let ended = format!("cpu/{} has ended: admin ended it", entry.host());
        assert_eq!(member.get(&event).await["state"]["message"], ended);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acknowledgement_has_a_comment_and_never_replaces_that_of_a_colleague() {
    let member = firing(&[("cpu", "cpu"), ("disk", "disk")]).await;
    for entry in ENTRIES {
        let id = format!("cpu/{}", entry.host());
        let form = entry.acknowledgement_form(&member).await;
        let acknowledge = async || match &form {
            Some(form) => form.submit_twice(&member).await,
            None => {
                let body = json!({"alert": id, "comment": comment()});
                member.send("POST", "/acknowledgements", &body).await;
            }
        };

        // A colleague is quicker than the reader of the page.
        let colleague = json!({"alert": id, "author": "bob", "comment": "mine"}).to_string();
        member.ask_anonymously("POST", "/acknowledgements", &colleague).await.success();
        if let Some(form) = &form {
            let page = form.submit(&member).await.text();
            let told = format!("{id} is already acknowledged by bob (localhost): mine");
            assert!(page.contains(&told) && page.contains(&comment()), "{entry:?}: {page}");
        } else {
            acknowledge().await;
        }
        let expect = (json!("bob (localhost)"), json!("mine"));
        assert_eq!(acknowledgement_of(&member, entry).await, Some(expect), "{entry:?}");

        member.ask("DELETE", &format!("/acknowledgements?alert={id}"), "").await.success();
        acknowledge().await;
        let expect = (json!("admin"), json!(comment()));
        assert_eq!(acknowledgement_of(&member, entry).await, Some(expect), "{entry:?}");
        assert_eq!(states_of(&member, entry).await, ["cpu acknowledged", "disk firing"]);
    }
    let again = member.send("POST", "/acknowledgements", &json!({"alert": "*/api-1"})).await;
    assert_eq!(again.json()["kept"], json!(["cpu/api-1"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_form_asks_before_it_acknowledges_another_rule_with_the_same_id() {
    let member = firing(&[("cpu", "cpu"), ("twin", "cpu")]).await;
    for (entry, action) in [
        (Matcher, "acknowledge-alerts"),
        (SelectedRow, "selected-rows"),
        (IncidentPage, "acknowledge"),
    ] {
        let form = entry.acknowledgement_form(&member).await.expect("a form");
        let question = form.submit(&member).await.text();
        assert!(question.contains("This also affects 1 other alert"), "{entry:?}: {question}");
        assert_eq!(acknowledgement_of(&member, entry).await, None, "{entry:?}");

        Form::find(&question, action).with("confirmed", "true").submit_twice(&member).await;
        assert_eq!(states_of(&member, entry).await, ["cpu acknowledged", "twin acknowledged"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn silencing_an_alert_creates_one_silence() {
    let member = firing(&[("cpu", "cpu"), ("disk", "disk")]).await;
    for entry in [Api, Matcher, SelectedRow, IncidentPage] {
        let comment = entry.host();
        let form = match entry {
            Api => None,
            // The Enter key names no button.
            SelectedRow => Some(first_row(&member, &entry.page()).await),
            _ => {
                let preview = link(&member.page(&entry.page()).await, "new-silence?");
                Some(Form::open(&member, &preview, "new-silence").await)
            }
        };
        if let Some(form) = form {
            form.with("for", "1h").with("comment", &comment).submit_twice(&member).await;
        } else {
            let begin = platform::system::clock::now();
            let [begin, end] = [begin, begin.plus(HOUR)].map(|time| time.to_string());
            let body =
                json!({"alert": "cpu/api-1", "begin": begin, "end": end, "comment": comment});
            member.send("POST", "/silences", &body).await;
        }

        let all = member.get("/silences").await["silences"].take();
        let own = all.as_array().expect("a list").iter().filter(|one| one["comment"] == comment);
        let own: Vec<_> = own.map(|one| (one["author"].clone(), length(one))).collect();
        assert_eq!(own, [(json!("admin"), HOUR)], "{entry:?}");
        assert_eq!(states_of(&member, entry).await, ["cpu silenced", "disk firing"], "{entry:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn silencing_a_row_that_has_recovered_says_so_and_leads_back_to_the_list() {
    let member = firing(&[("cpu", "cpu")]).await;
    let form = first_row(&member, &SelectedRow.page()).await.with("for", "1h");
    member.ask("DELETE", "/alerts?tag=host=selectedrow-1", "").await.success();
    let page = form.submit(&member).await.text();
    assert!(page.contains("The selected alerts have recovered"), "{page}");
    assert_eq!(link(&page, "Continue"), SelectedRow.page());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_enter_key_acknowledges_rows_if_no_duration_is_chosen() {
    let member = firing(&[("cpu", "cpu")]).await;
    first_row(&member, &SelectedRow.page()).await.with("for", "").submit_twice(&member).await;
    assert_eq!(states_of(&member, SelectedRow).await, ["cpu acknowledged"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_silence_of_a_critical_group_also_covers_its_lower_levels() {
    let member = firing(&[("cpu", "cpu")]).await;
    let form = first_row(&member, "/ui/alerts?level=critical&group=task").await;
    form.with("for", "1h").submit_twice(&member).await;
    let silence = &member.get("/silences").await["silences"][0];
    assert_eq!((&silence["task"], &silence["level"]), (&json!("cpu"), &Json::Null));
}

const HOUR: model::Duration = model::Duration::from_secs(3600);

pub(crate) fn length(silence: &Json) -> model::Duration {
    let time =
        |name: &str| silence[name].as_str().expect("a text").parse::<Time>().expect("a time");
    time("end").since(time("begin"))
}
