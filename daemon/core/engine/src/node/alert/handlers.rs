//! Handlers written in a script. Each becomes a handler spec on the node's anonymous topic.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use alert::HandlerSpec;
use model::Str;
use receiver::{Action, HandlerKind, KINDS, post};
use serde_json::{Map, Value};
use tick::Signature;

use super::PROPERTIES;
use crate::node::{Args, Properties as _, ensure};
use crate::task::Settings;

/// Returns the properties of an alert node, including the methods that add handlers. For a handler,
/// its own properties come first.
pub(super) fn properties(handler: Option<&str>) -> &'static [&'static [Signature]] {
    static TABLES: LazyLock<BTreeMap<&str, [&[Signature]; 2]>> = LazyLock::new(|| {
        let mut node = PROPERTIES.signatures();
        node.extend(KINDS.iter().filter_map(|kind| Some(kind.script.as_ref()?.method)));
        let node = &*node.leak();
        let handlers = KINDS.iter().map(|kind| {
            let own: Vec<_> = kind.options.iter().filter_map(|option| option.script).collect();
            (kind.name, [&*own.leak(), node])
        });
        handlers.chain([("", [&[], node])]).collect()
    });
    &TABLES[handler.unwrap_or_default()]
}

#[derive(Clone)]
pub(crate) struct InlineHandler {
    pub(crate) kind: &'static HandlerKind,
    pub(crate) options: Map<String, Value>,
}

impl InlineHandler {
    /// Creates the handler that `.name(args)` adds. The last parameter gets all remaining
    /// arguments.
    pub(super) fn new(name: &str, args: Args<'_>) -> Result<Self, String> {
        let mut scripts = KINDS.iter().filter_map(|kind| Some((*kind, kind.script.as_ref()?)));
        let found = scripts.find(|(_, script)| script.method.name == name);
        let (kind, script) = found.ok_or_else(|| format!("unknown handler {name:?}"))?;
        let mut options = Map::new();
        for (i, name) in script.arguments.iter().enumerate().take(args.0.len()) {
            let values =
                if i + 1 == script.arguments.len() { &args.0[i..] } else { &args.0[i..=i] };
            if let Some(option) = kind.options.iter().find(|option| option.name == *name) {
                option.set(&mut options, values);
            }
        }
        Ok(Self { kind, options })
    }

    /// Sets a property. Returns false if the handler has no such property.
    pub(super) fn set(&mut self, name: &str, args: Args<'_>) -> bool {
        let option = self
            .kind
            .options
            .iter()
            .find(|option| option.script.is_some_and(|signature| signature.name == name));
        let Some(option) = option else { return false };
        option.set(&mut self.options, args.0);
        true
    }

    /// Rejects a reserved header and stand-ins for secrets. All else is checked when the task starts.
    pub(super) fn validate(&self) -> Result<(), String> {
        alert::refuse_placeholders(self.kind.name, &self.options)
            .map_err(|error| format!("invalid {}: {error}", self.kind.name))?;
        let mut headers =
            self.options.get("headers").and_then(Value::as_object).into_iter().flatten();
        let error = format!("invalid {}: cannot set 'authenticate' header", self.kind.name);
        ensure(!headers.any(|(name, _)| name.eq_ignore_ascii_case("authenticate")), error)
    }

    /// See [`Action::check_new`]. Options that don't even parse keep the task from starting.
    pub(crate) fn check_new(&self) -> Result<(), String> {
        let Ok(action) = Action::parse(self.kind.name, &self.options) else { return Ok(()) };
        action.check_new().map_err(|error| format!("invalid {}: {error}", self.kind.name))
    }

    /// Returns its Go type and properties.
    pub(super) fn describe(&self) -> (&'static str, &'static [&'static [Signature]]) {
        let go_type = self.kind.script.as_ref().map_or("", |script| script.go_type);
        (go_type, properties(Some(self.kind.name)))
    }

    /// Checks the options against the configuration. The errors are the original's.
    fn check(&self, settings: &Settings) -> Result<(), String> {
        let action =
            Action::parse(self.kind.name, &self.options).map_err(|e| match self.kind.name {
                "log" => format!("failed to create log alert handler: {e}"),
                _ => e.to_string(),
            })?;
        let url = action.options.text("url");
        let cluster = action.options.text("cluster");
        match self.kind.name {
            _ if settings.sections.element(self.kind, &action.options).is_ok() => Ok(()),
            "post" if url.is_empty() => {
                Err(format!("failed to create HTTPPostService.Handler: {}", post::NO_URL))
            }
            "kafka" => Err(format!("failed to create kafka handler: unknown cluster {cluster:?}")),
            _ => Ok(()),
        }
    }
}

/// Returns the checked specs for a node's anonymous topic: the script's handlers, and the global
/// handlers of kinds that the script does not use. Disabled kinds are omitted. An id is the kind
/// and a number, so members that run the same script agree on it.
pub(super) fn specs(
    handlers: &[InlineHandler],
    topic: &Str,
    settings: &Settings,
) -> Result<Vec<HandlerSpec>, String> {
    let is_used = |name: &str| handlers.iter().any(|handler| handler.kind.name == name);
    let global = settings.sections.global().filter(|kind| !is_used(kind.name));
    let all = handlers
        .iter()
        .cloned()
        .chain(global.map(|kind| InlineHandler { kind, options: Map::new() }));
    let mut specs = Vec::new();
    let mut numbers = BTreeMap::new();
    for handler in all.filter(|handler| !settings.disabled_handlers.contains(handler.kind.name)) {
        handler.check(settings)?;
        let number = numbers.entry(handler.kind.name).and_modify(|n| *n += 1).or_insert(0);
        let topic = topic.to_string();
        let kind = handler.kind.name.to_owned();
        let options = handler.options;
        let id = format!("{kind}{number}");
        specs.push(HandlerSpec { id, topic, kind, options, ..HandlerSpec::default() });
    }
    Ok(specs)
}
