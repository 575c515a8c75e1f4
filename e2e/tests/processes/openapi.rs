//! The OpenAPI description has all routes, its examples work, and the responses fit its schemas.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use e2e::http::{self, Answer};
use e2e::{Influxd, Member, until};
use serde_json::Value as Json;

use crate::problems::follow;

/// The operations in an order in which their examples work. `NAME:TEXT` is repeated until its
/// response has the text. `NAME=STATUS` is expected to fail.
const TOUR: &str = "
    ping live ready getDescription getTask=404 syncSubscriptions createDatabase queryInfluxdb
    createTemplate createTemplate=400 updateTemplate getTemplate listTemplates createTask
    createHandler write getTaskOutput:db1 listAlerts:db1 getHistory:failing getIncident explain:place
    writeV1 writeV2 writeV3 writeToCluster writeToClusterV2 writeToClusterV3 writeAsSubscription
    getTask listTasks listTopics getTopic listEvents importEvent getEvent listProblems:remedy
    replaceHandler patchHandler getHandler listHandlers testHandler
    acknowledge listAcknowledgements:db1 withdrawAcknowledgements createSilence listSilences
    listAlertsV2:db1 listGroupsV2:db1 listReceiversV2:hook getStatusV2 saveSilenceV2 listSilencesV2:db1
    applyFolder listInhibitions:outage deleteInhibition changeManaged listManaged recordStream recordBatch recordQuery
    getRecording:finished listRecordings replayRecording getReplay:finished replayBatch replayQuery
    listReplays deleteReplay deleteRecording getConfig updateSection getSection updateElement
    getElement listServiceTests getServiceTest testService createUser updateUser getUser listUsers
    deleteUser getWriteToken rotateWriteToken
    getMetrics getStatistics setLogLevel reloadSideloads listStores rebuildStore
    postAlerts postAlertsToTopic endAlerts endEvent updateTask listTasks reloadTask";

struct Description(Json);

struct Operation<'a> {
    method: String,
    path: &'a str,
    /// The path's entry, and that of the method in it.
    path_item: &'a Json,
    own: &'a Json,
}

#[test]
fn the_description_has_each_route_with_its_permission() {
    let description = Description::read();
    let mut operations = description.operations();
    for line in read("routes.txt").lines() {
        let words: Vec<_> = line.split_whitespace().collect();
        let [needs, method, path] = words[..] else { panic!("{line}") };
        // A final slash changes nothing, or is an error.
        if path.starts_with("/ui") || path.ends_with('/') {
            continue;
        }
        let served = operations.extract_if(.., |_, operation| {
            operation.method == method && serves(path, operation.path)
        });
        let permissions: BTreeSet<_> = served
            .map(|(_, operation)| text(&operation.own["x-permission"]).replace('_', ""))
            .collect();
        assert_eq!(permissions, [needs.to_lowercase()].into(), "openapi.yaml needs: {line}");
    }
    assert!(operations.is_empty(), "these have no route: {:?}", operations.keys());
}

#[test]
fn each_example_gets_the_response_that_is_described() {
    let influxd = Influxd::start();
    let mut member = Member::prepare();
    let mut other = Member::prepare();
    influxd.query("CREATE DATABASE telegraf");
    influxd.write("telegraf", "cpu,host=db2 usage_idle=50");
    follow(&mut member, &influxd);
    member.set("[auth]", "enabled", "true").run();
    other.run();
    let description = Description::read();
    let operations = description.operations();
    let mut untried: BTreeSet<_> = operations.keys().copied().collect();
    let mut call = |member: &Member, step: &str, input: &[u8]| {
        let (name, awaited) = step.split_once(':').unwrap_or((step, ""));
        let (name, status) = name.split_once('=').unwrap_or((name, "2"));
        untried.remove(name);
        until(step, || {
            let response = description.call(member, &operations[name], input);
            assert!(response.status.to_string().starts_with(status), "{step}: {}", response.text());
            if response.text().contains(awaited) { Ok(response) } else { Err(response.text()) }
        })
    };
    for step in TOUR.split_whitespace() {
        call(&member, step, b"");
    }
    let silence = call(&member, "createSilence", b"").json();
    let backup = call(&member, "backUp", b"");
    let invitation = call(&other, "invite", b"");
    for (step, input) in [
        ("editSilence", text(&silence["id"]).as_bytes()),
        ("endSilence", text(&silence["id"]).as_bytes()),
        ("getSilenceV2", text(&silence["id"]).as_bytes()),
        ("expireSilenceV2", text(&silence["id"]).as_bytes()),
        ("confirm=409", b""),
        ("addMember", &invitation.body),
        ("getCluster:warm", b""),
        ("checkCluster:gossip", b""),
        ("getTask:members", b""),
        ("removeMember", other.id().as_bytes()),
        ("deleteHandler", b""),
        ("deleteTask", b""),
        ("deleteTemplate", b""),
        ("deleteTopic", b""),
        ("restore", &backup.body),
    ] {
        call(&member, step, input);
    }
    // The log has no end.
    assert_eq!(untried, ["followLog"].into(), "add the others to TOUR");
}

/// The method and path of every operation and every page. Parameters have the value `x`.
pub(crate) fn every_route() -> Vec<String> {
    let description = Description::read();
    let operations = description.operations().into_values();
    let api = operations.map(|operation| format!("{} {}", operation.method, operation.path));
    let routes = read("routes.txt");
    let pages = routes.lines().filter(|line| line.contains(" /ui"));
    let pages = pages.map(|line| line.split_whitespace().skip(1).collect::<Vec<_>>().join(" "));
    let fill_in = |route: String| {
        let parts = route.split('/').map(|part| if part.starts_with('{') { "x" } else { part });
        parts.collect::<Vec<_>>().join("/")
    };
    api.chain(pages).map(fill_in).collect()
}

impl Description {
    fn read() -> Self {
        Self(serde_yaml::from_str(&read("openapi.yaml")).expect("YAML"))
    }

    fn operations(&self) -> BTreeMap<&str, Operation<'_>> {
        let mut all = BTreeMap::new();
        for (path, path_item) in entries(&self.0["paths"]) {
            for (method, own) in entries(path_item).filter(|(key, _)| *key != "parameters") {
                let name = own["operationId"].as_str().expect("an operationId");
                let operation = Operation { method: method.to_uppercase(), path, path_item, own };
                assert!(all.insert(name, operation).is_none(), "{name} is used twice");
            }
        }
        all
    }

    fn resolve<'a>(&'a self, value: &'a Json) -> &'a Json {
        value["$ref"].as_str().map_or(value, |target| self.0.pointer(&target[1..]).expect(target))
    }

    /// Sends the examples of an operation, and checks them and the response. `input` is for the
    /// body, or the part of the path, that has no example.
    fn call(&self, member: &Member, operation: &Operation<'_>, input: &[u8]) -> Answer {
        let Operation { method, own, .. } = operation;
        let target = self.target(operation, input);
        let place = format!("{method} {target}");
        let body = match entries(&own["requestBody"]["content"]).next() {
            None => Vec::new(),
            Some((_, content)) if content["example"].is_null() => input.to_vec(),
            Some((_, content)) => {
                self.check(&content["schema"], &content["example"], &format!("{place}: example"));
                text(&content["example"]).into_bytes()
            }
        };
        let token =
            std::fs::read_to_string(member.data_dir().join("admin.token")).expect("a token");
        let login = format!("Bearer {}", token.trim());
        let headers = [("Authorization", &*login)];
        let response =
            http::request(member.http(), method, &target, &headers, &body).expect(&place);

        let place = format!("{place}: response {}", response.status);
        let error = if response.status >= 400 { own["responses"].get("default") } else { None };
        let described = own["responses"].get(response.status.to_string()).or(error).expect(&place);
        if let Some((kind, content)) = entries(&self.resolve(described)["content"]).next() {
            let sent = response.header("content-type").unwrap_or_default();
            assert!(sent.starts_with(kind), "{place} is {sent}: {}", response.text());
            if kind == "application/json" {
                self.check(&content["schema"], &response.json(), &place);
            }
        } else {
            assert_eq!(response.text(), "", "{place}");
        }
        response
    }

    /// The path and the query.
    fn target(&self, operation: &Operation<'_>, input: &[u8]) -> String {
        let mut path = operation.path.to_owned();
        let mut query = Vec::new();
        let all =
            items(&operation.path_item["parameters"]).chain(items(&operation.own["parameters"]));
        for parameter in all.map(|parameter| self.resolve(parameter)) {
            let name = text(&parameter["name"]);
            let example = parameter.get("example").map(|example| {
                self.check(&parameter["schema"], example, &name);
                text(example.get(0).unwrap_or(example)).replace(' ', "%20").replace('>', "%3E")
            });
            if parameter["in"] == "path" {
                let value = example.unwrap_or_else(|| String::from_utf8_lossy(input).into_owned());
                path = path.replace(&format!("{{{name}}}"), &value);
            } else {
                query.extend(example.map(|value| format!("{name}={value}")));
            }
        }
        format!("{path}?{}", query.join("&"))
    }

    /// Stricter than the standard: a field that the schema does not mention is an error.
    fn check(&self, schema: &Json, value: &Json, place: &str) {
        let schema = self.resolve(schema);
        let Some(kind) = schema["type"].as_str() else { return };
        let fits = match value {
            Json::Null => schema["nullable"] == true,
            Json::Bool(_) => kind == "boolean",
            Json::Number(number) => kind == "number" || (kind == "integer" && number.is_i64()),
            Json::String(text) => {
                kind == "string" && (schema["format"] != "date-time" || text.ends_with('Z'))
            }
            Json::Array(_) => kind == "array",
            Json::Object(fields) => {
                let mut required = items(&schema["required"]);
                kind == "object" && required.all(|name| fields.contains_key(&text(name)))
            }
        };
        let is_listed = schema["enum"].as_array().is_none_or(|values| values.contains(value));
        assert!(fits && is_listed, "{place}: {value} does not fit {schema}");
        for item in items(value) {
            self.check(&schema["items"], item, place);
        }
        for (name, field) in entries(value) {
            let place = format!("{place}/{name}");
            let own = schema["properties"].get(name).or(schema.get("additionalProperties"));
            let own = own.unwrap_or_else(|| panic!("{place} is missing from openapi.yaml"));
            self.check(own, field, &place);
        }
    }
}

/// True if a route has this path. `{*rest}` stands for one or more segments.
fn serves(route: &str, path: &str) -> bool {
    let mut segments = path.split('/');
    let begins_alike = route.split('/').all(|part| {
        segments.next().is_some_and(|segment| segment == part || part.starts_with('{'))
    });
    begins_alike && (segments.next().is_none() || route.contains("{*"))
}

fn read(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../daemon/server/web/src/api");
    std::fs::read_to_string(folder.join(name)).expect(name)
}

fn text(value: &Json) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn items(value: &Json) -> impl Iterator<Item = &Json> {
    value.as_array().into_iter().flatten()
}

fn entries(value: &Json) -> impl Iterator<Item = (&String, &Json)> {
    value.as_object().into_iter().flatten()
}
