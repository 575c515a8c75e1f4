//! Handlers written in a script. Each becomes a handler spec of the node's anonymous topic.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use alert::HandlerSpec;
use alert::handler::{Action, HandlerKind, KINDS, Parameter, post};
use model::Str;
use serde_json::{Map, Value};
use tick::Signature;

use super::PROPERTIES;
use crate::node::{Args, QUIET};
use crate::task::Settings;

/// The handler methods of an alert node.
pub(super) static METHODS: [Signature; COUNT] = {
    let mut methods = [Signature::method("", &[]); COUNT];
    let (mut at, mut kind) = (0, 0);
    while kind < KINDS.len() {
        if let Some(script) = &KINDS[kind].script {
            methods[at] = script.method;
            at += 1;
        }
        kind += 1;
    }
    methods
};

/// How many kinds scripts can call.
const COUNT: usize = {
    let (mut count, mut kind) = (0, 0);
    while kind < KINDS.len() {
        count += KINDS[kind].script.is_some() as usize;
        kind += 1;
    }
    count
};

/// What a script may call on a handler, by the name of its kind: its own properties, then the node's.
static DESCRIBED: LazyLock<BTreeMap<&str, [&[Signature]; 4]>> = LazyLock::new(|| {
    static OWN: LazyLock<BTreeMap<&str, Vec<Signature>>> = LazyLock::new(|| {
        let own =
            |kind: &HandlerKind| kind.options.iter().filter_map(|option| option.script).collect();
        KINDS.iter().map(|kind| (kind.name, own(kind))).collect()
    });
    OWN.iter().map(|(name, own)| (*name, [&**own, PROPERTIES, &METHODS, QUIET])).collect()
});

/// One handler of a script.
#[derive(Clone, Debug)]
pub(super) struct Inline {
    kind: &'static HandlerKind,
    options: Map<String, Value>,
}

impl Inline {
    /// The handler that `.name(args)` adds.
    pub(super) fn new(name: &str, args: &Args<'_>) -> Result<Self, String> {
        let called =
            |kind: &&HandlerKind| kind.script.as_ref().is_some_and(|s| s.method.name == name);
        let kind = KINDS.iter().copied().find(called);
        let kind = kind.ok_or_else(|| format!("no handler {name:?}"))?;
        let mut handler = Self::of(kind);
        let mut rest = args.all();
        let names = kind.script.iter().flat_map(|script| script.arguments);
        for (at, name) in names.enumerate() {
            let last = at + 1 == kind.script.as_ref().map_or(0, |script| script.arguments.len());
            let (own, others) = rest.split_at(if last { rest.len() } else { rest.len().min(1) });
            let option = kind.options.iter().find(|option| option.name == *name);
            if let Some(option) = option.filter(|_| !own.is_empty()) {
                option.set(&mut handler.options, own);
            }
            rest = others;
        }
        Ok(handler)
    }

    /// A handler with nothing set.
    pub(super) fn of(kind: &'static HandlerKind) -> Self {
        Self { kind, options: Map::new() }
    }

    fn property(&self, name: &str) -> Option<&'static Parameter> {
        self.kind.options.iter().find(|option| option.script.is_some_and(|call| call.name == name))
    }

    /// Whether the property is the handler's, not the node's.
    pub(super) fn owns(&self, name: &str) -> bool {
        self.property(name).is_some()
    }

    /// Sets a property of the handler.
    pub(super) fn set(&mut self, name: &str, args: &Args<'_>) {
        if let Some(option) = self.property(name) {
            option.set(&mut self.options, args.all());
        }
    }

    /// What is wrong with it as it is defined. The rest is found when the task starts.
    pub(super) fn validate(&self) -> Result<(), String> {
        let headers = self.options.get("headers").and_then(Value::as_object);
        if headers.into_iter().flatten().any(|(name, _)| name.eq_ignore_ascii_case("authenticate"))
        {
            return Err(format!("invalid {}: cannot set 'authenticate' header", self.kind.name));
        }
        Ok(())
    }

    /// Its kind and what is set of it.
    pub(super) fn parts(&self) -> (&'static str, Value) {
        (self.kind.name, self.options.clone().into())
    }

    /// Go type and properties.
    pub(super) fn describe(&self) -> (&'static str, &'static [&'static [Signature]]) {
        let go_type = self.kind.script.as_ref().map_or("", |script| script.go_type);
        (go_type, &DESCRIBED[self.kind.name])
    }
}

/// The specs of a node's handlers under the anonymous topic, checked: those of the script, and the global ones of
/// kinds that it does not name. Ids are kind and number, so that members that run the same script agree. Kinds that
/// are switched off are left out.
pub(super) fn specs(
    handlers: &[Inline],
    topic: &Str,
    settings: &Settings,
) -> Result<Vec<HandlerSpec>, String> {
    let mut numbers: BTreeMap<&str, usize> = BTreeMap::new();
    let mut specs = Vec::with_capacity(handlers.len());
    let named = |kind: &HandlerKind| handlers.iter().any(|handler| handler.kind.name == kind.name);
    let global = settings.sections.global().filter(|kind| !named(kind)).map(Inline::of);
    for Inline { kind, options } in handlers.iter().cloned().chain(global) {
        let number = numbers.entry(kind.name).or_default();
        let id = format!("{}{number}", kind.name);
        *number += 1;
        if settings.disabled_handlers.contains(kind.name) {
            continue;
        }
        let action = Action::parse(kind.name, &options).map_err(|error| match kind.name {
            "log" => format!("failed to create log alert handler: {error}"),
            _ => error.to_string(),
        })?;
        if settings.sections.element(kind, &action.options).is_err() {
            let text = |name| action.options.text(name);
            match kind.name {
                "post" if text("url").is_empty() => {
                    let text = post::NO_URL;
                    return Err(format!("failed to create HTTPPostService.Handler: {text}"));
                }
                "kafka" => {
                    let cluster = text("cluster");
                    return Err(format!(
                        "failed to create kafka handler: unknown cluster {cluster:?}"
                    ));
                }
                _ => {}
            }
        }
        let (topic, kind) = (topic.to_string(), kind.name.to_owned());
        let matching = String::new();
        specs.push(HandlerSpec { id, topic, kind, options, matching, privileged: false });
    }
    Ok(specs)
}
