//! Sends a test alert with the options of a topic handler, and remembers the result.
//!
//! Each member keeps its own tests in memory, and asks the others for theirs.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::Duration;

use alert::{AlertGroup, Body, Details, Event, GroupedAlert, HandlerName, HandlerSpec, Level};
use dataplane::cluster::ask::ask_others;
use dataplane::output::deliver::secrets::redact;
use model::Time;
use notify::Handler;
use parking_lot::Mutex;
use platform::system::{audit, clock, panics};
use rpc::Question;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::App;

/// Asks a member for [`HandlerTests::own`].
pub const HANDLER_TESTS: &str = "handler-tests";

/// Time that another member has to respond.
const DEADLINE: Duration = Duration::from_secs(2);

/// Tests that a member remembers.
const MAX_TESTS: usize = 200;

const CAPTURE_RESPONSE: &str = "capture-response";

/// Characters of a reason that are remembered.
const MAX_REASON: usize = 500;

#[derive(Clone, Serialize, Deserialize)]
pub struct HandlerTest {
    /// The ID of the request that has asked for it.
    request: String,
    handler: HandlerName,
    /// A hash of the handler's kind and options at that time.
    version: u64,
    pub at: Time,
    pub author: String,
    pub result: TestResult,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TestResult {
    Running,
    /// The receiver has accepted the alert and its recovery.
    Passed,
    Failed(String),
}

/// The latest tests of this member, oldest first.
#[derive(Default)]
pub struct HandlerTests(Mutex<VecDeque<HandlerTest>>);

impl HandlerTest {
    /// False also if the handler's options have changed since the test.
    pub fn is_of(&self, spec: &HandlerSpec) -> bool {
        self.handler == spec.name() && self.version == version(spec)
    }
}

impl HandlerTests {
    pub fn own(&self) -> Vec<HandlerTest> {
        self.0.lock().iter().cloned().collect()
    }

    /// Adds a test, unless its request has one already. Returns the result of that one.
    fn begin(&self, test: HandlerTest) -> Option<TestResult> {
        let mut tests = self.0.lock();
        if let Some(earlier) = tests.iter().find(|earlier| earlier.request == test.request) {
            return Some(earlier.result.clone());
        }
        if tests.len() >= MAX_TESTS {
            tests.pop_front();
        }
        tests.push_back(test);
        None
    }

    fn finish(&self, request: &str, result: &TestResult) {
        let kept = match result {
            TestResult::Failed(why) => TestResult::Failed(why.chars().take(MAX_REASON).collect()),
            other => other.clone(),
        };
        if let Some(test) = self.0.lock().iter_mut().find(|test| test.request == request) {
            test.result = kept;
        }
    }
}

/// The tests of all members that respond, oldest first.
pub async fn read(app: &App) -> Vec<HandlerTest> {
    let question = Question { about: HANDLER_TESTS.into(), json: "null".into() };
    let answers = ask_others(&app.member, &app.dialer.caller, question, DEADLINE).await;
    let mut tests = app.handler_tests.own();
    for json in answers.into_iter().filter_map(|(_, answer)| answer.ok()) {
        tests.extend(serde_json::from_str::<Vec<HandlerTest>>(&json).unwrap_or_default());
    }
    tests.sort_by_key(|test| test.at);
    tests
}

/// Sends an alert and its recovery from this member, whatever the handler's `match` and timers say.
/// Each gets one attempt. If a member has already had this `request`, nothing is sent, and the
/// result is that of the first one.
pub async fn run(
    app: &Arc<App>,
    handler: Arc<Handler>,
    author: String,
    request: String,
) -> TestResult {
    if let Some(earlier) = read(app).await.into_iter().find(|test| test.request == request) {
        return earlier.result;
    }
    let name = handler.name();
    let test = HandlerTest {
        request: request.clone(),
        handler: name.clone(),
        version: version(handler.spec()),
        at: clock::now(),
        author: author.clone(),
        result: TestResult::Running,
    };
    if let Some(earlier) = app.handler_tests.begin(test) {
        return earlier;
    }
    audit::record("test", rpc::RegisterKey::handler(&name.topic, &name.handler));

    // The test goes on if the caller leaves, because the receiver must get the recovery.
    let app = Arc::clone(app);
    let sending = tokio::spawn(async move {
        let sent = panics::catch_async(Box::pin(send(&app, &handler, &author))).await;
        let result = match sent.map_err(|panic| panic.to_string()).flatten() {
            Ok(()) => TestResult::Passed,
            Err(why) => TestResult::Failed(why),
        };
        app.handler_tests.finish(&request, &result);
        result
    });
    sending.await.unwrap_or_else(|error| TestResult::Failed(error.to_string()))
}

fn version(spec: &HandlerSpec) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&spec.kind, json!(spec.options).to_string()).hash(&mut hasher);
    hasher.finish()
}

async fn send(app: &App, handler: &Handler, author: &str) -> Result<(), String> {
    let kind = &handler.spec().kind;
    if app.config.disabled_handlers.contains(&**kind) {
        return Err(format!("handler kind {kind:?} is disabled on this member"));
    }
    let name = handler.name();
    let text = format!("This is a test alert for handler {name}, sent by {author}.");
    attempt(app, handler, Level::Critical, text).await?;
    let text = format!("The test alert for handler {name} has ended.");
    let recovery = attempt(app, handler, Level::Ok, text).await;
    recovery.map_err(|why| format!("the receiver accepted the alert, but not its recovery: {why}"))
}

async fn attempt(app: &App, handler: &Handler, level: Level, text: String) -> Result<(), String> {
    let mut body = Body::from_rows("kapacitor-test", "test", clock::now(), Vec::new());
    body.level = level;
    body.details = Details::from_plain_text(&text);
    body.message = text.into();
    let mut event = Event::new(handler.name().topic, Arc::new(body));
    if level == Level::Ok {
        event.previous = Level::Critical;
    }
    if handler.policy().is_some() {
        let alert = GroupedAlert::new(Arc::new(event.clone()));
        event.group = Some(Arc::new(AlertGroup { alerts: vec![alert], ..AlertGroup::default() }));
    }
    let action = handler.action();
    // Whoever tests a handler wants to know the receiver's reason, which `post` omits by default.
    let mut options = action.options.clone();
    if action.kind.options.iter().any(|option| option.name == CAPTURE_RESPONSE) {
        options.0.insert(CAPTURE_RESPONSE.to_owned(), true.into());
    }
    let privileged = handler.spec().privileged;
    let event = Arc::new(event);
    let outcome = app.services.attempt(action.kind, &options, &event, privileged).await;
    outcome.error().map_or(Ok(()), |text| Err(redact(handler.spec(), text)))
}
