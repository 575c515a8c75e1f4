//! The audit trail: one line in the log for each change, and for each read of secrets.
//!
//! The code that makes a change records it. It need not know who asked: each request runs on behalf
//! of an [`Actor`]. A line never contains a value that may be secret.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::IpAddr;
use std::sync::Arc;

use notify::Silence;
use rpc::RegisterKey;
use serde_json::{Map, Value as Json};

use super::logging::AUDIT;

/// Fields of a definition that change as a result of others.
const BOOKKEEPING: [&str; 4] = ["modified", "modified-by", "last-enabled", "has-run"];

tokio::task_local! {
    static ACTOR: Arc<Actor>;
}

/// The one who has asked for a change.
#[derive(Debug)]
pub struct Actor {
    /// Empty without a valid login.
    pub user: String,
    /// `user`, `token`, `none` or `failed`; `internal` outside of requests.
    pub login: &'static str,
    /// The user of a login that has failed; empty if there is no such user.
    pub claimed: Option<String>,
    pub address: Option<IpAddr>,
}

/// Records what the current actor has done.
pub fn record(verb: &str, object: impl Display) {
    Actor::current().record(verb, &object, None);
}

/// Records that the current actor is shown these definitions, which may hold the keys of receivers.
/// A list takes one line, because tools ask for it again and again.
pub fn record_read(keys: impl IntoIterator<Item = RegisterKey>) {
    let names: Vec<String> = keys.into_iter().map(|key| key.to_string()).collect();
    if !names.is_empty() {
        record("read", names.join(", "));
    }
}

impl Actor {
    /// The sender of the request that is being handled, or else the member itself.
    pub fn current() -> Arc<Self> {
        ACTOR.try_with(Arc::clone).unwrap_or_else(|_| {
            Arc::new(Self { user: String::new(), login: "internal", claimed: None, address: None })
        })
    }

    /// Runs work on behalf of this actor. That does not extend to what the work spawns.
    pub fn run<Work: Future>(self: Arc<Self>, work: Work) -> impl Future<Output = Work::Output> {
        ACTOR.scope(self, work)
    }

    pub fn record(&self, verb: &str, object: &dyn Display, detail: Option<&str>) {
        let Self { user, login, claimed, address } = self;
        let address = address.map(tracing::field::display);
        tracing::info!(
            target: AUDIT, service = AUDIT, user, login, claimed, address, verb, %object, detail,
            "audit"
        );
    }

    /// Records the difference between two versions of a definition, if any. Each is JSON, or `None`
    /// if the definition does not exist.
    pub fn record_change(&self, key: &RegisterKey, before: Option<&str>, after: Option<&str>) {
        if let Some((verb, detail)) = describe(key, before, after) {
            self.record(verb, key, detail.as_deref());
        }
    }
}

/// The verb and the detail of a change.
fn describe(
    key: &RegisterKey,
    before: Option<&str>,
    after: Option<&str>,
) -> Option<(&'static str, Option<String>)> {
    match (key, before, after) {
        _ if before == after => None,
        (_, _, None) => Some(("delete", None)),
        (RegisterKey::Silence { .. }, _, Some(after)) => {
            let silence = serde_json::from_str::<Silence>(after).ok();
            let verb = match (before, &silence) {
                (None, _) => "create",
                (Some(_), Some(silence)) if silence.end > super::clock::now() => "change",
                (Some(_), _) => "end",
            };
            let scope =
                silence.map(|silence| format!("{} until {}", silence.selector, silence.end));
            Some((verb, scope))
        }
        (RegisterKey::User { .. }, _, Some(after)) => Some(describe_user(before, after)),
        (_, None, Some(_)) => Some(("create", None)),
        (_, Some(before), Some(after)) => describe_edit(before, after),
    }
}

/// The detail has the rights that the user has now.
fn describe_user(before: Option<&str>, after: &str) -> (&'static str, Option<String>) {
    let parse = |json: &str| serde_json::from_str::<Json>(json).unwrap_or_default();
    let after = parse(after);
    let rights = if after["kind"] == "admin" { &after["kind"] } else { &after["permissions"] };
    let mut detail = rights.to_string().replace('"', "");
    let Some(before) = before else { return ("create", Some(detail)) };
    if parse(before)["hash"] != after["hash"] {
        detail.push_str(", new password");
    }
    ("change", Some(detail))
}

/// The detail has the names of the changed fields, and never their values.
fn describe_edit(before: &str, after: &str) -> Option<(&'static str, Option<String>)> {
    let [before, after] = [before, after]
        .map(|json| serde_json::from_str::<Map<String, Json>>(json).unwrap_or_default());
    let names = before.keys().chain(after.keys());
    let changed: BTreeSet<String> = names
        .filter(|name| before.get(*name) != after.get(*name))
        .map(|name| name.replace('_', "-"))
        .filter(|name| !BOOKKEEPING.contains(&name.as_str()))
        .collect();
    let new_status = if changed.contains("status") { after.get("status") } else { None };
    let verb = match new_status.and_then(Json::as_str) {
        _ if changed.is_empty() => return None,
        Some("enabled") => "enable",
        Some("disabled") => "disable",
        _ => "change",
    };
    Some((verb, Some(Vec::from_iter(changed).join(","))))
}
