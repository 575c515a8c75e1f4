//! `alert`: determines the level of each group and raises events on its topics.
//!
//! **Start with [`run::life_cycle`]**, which shows how an alert goes from OK to firing and back.
//!
//! This file has the node's definition, which holds the properties that a script sets. [`run`] has
//! the running node, which is built from these parts:
//!
//! | Module | Responsibility |
//! |---|---|
//! | [`conditions`] | Gives each point a level |
//! | [`pending`], [`keep_for`], [`expiry`] | The timers of `.for()`, `.keepFor()` and `.expire()` |
//! | [`level_tracker`] | Flapping, `.stateChangesOnly()`, and the level that the topics have |
//! | [`templates`], [`shared_tags`] | The texts of an event, and the tags that it gains |
//! | [`handlers`], [`output_fields`] | Inline handlers, and additions to the forwarded data |
//! | [`states`] | The state of each alert ID |
//! | [`inhibition`], [`judged_values`], [`last_data`] | Parts of that state |
//!
//! A `deadman` has the same definition, but runs as a [`DeadmanNode`].

mod conditions;
mod expiry;
mod handlers;
mod id_pattern;
mod inhibition;
mod judged_values;
mod keep_for;
mod last_data;
mod level_tracker;
mod output_fields;
mod pending;
pub(super) mod repeats;
mod resets;
mod run;
mod shared_tags;
mod states;
mod templates;

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{Level, MAX_ANNOTATIONS};
use model::{Duration, Str, Tags};
use tick::ast::ExprKind;
use tick::{ArgType, Lambda, Shape, Signature};

use self::handlers::InlineHandler;
pub use self::judged_values::{JudgedField, JudgedValues};
pub(crate) use self::judged_values::{describe as describe_condition, thresholds};
use self::output_fields::Additions;
pub(crate) use self::repeats::{Repeats, SharedRepeats};
pub use self::resets::TimerReset;
pub use self::run::inspect::{HeldAlert, Hold};
pub(crate) use self::run::{AlertNode, WatchedGroups};
use super::deadman::{Deadman, DeadmanNode};
use super::{Args, NodeDefinition, NodeKind, Property, RunningNode, StartContext, ensure};
use crate::overrides::Variants;
use crate::plan::needed_names::needed_by;
use crate::plan::{AlertOptions, Condition, Lookback, Ordering, fingerprint, is_always_true};

pub(super) static KIND: NodeKind = NodeKind {
    define: |_| Ok(Box::new(Alert::new())),
    // The builder calls `Alert::call` and `Alert::describe` instead of using a property table.
    ..NodeKind::new(Signature::method("alert", &[]), "AlertNode")
};

/// The node's own properties. They can also be called on each of its handlers.
const PROPERTIES: &[Property<Alert>] = &[
    Property::Lambda("info", |node| &mut node.conditions[0]),
    Property::Lambda("warn", |node| &mut node.conditions[1]),
    Property::Lambda("crit", |node| &mut node.conditions[2]),
    Property::Lambda("infoReset", |node| &mut node.resets[0]),
    Property::Lambda("warnReset", |node| &mut node.resets[1]),
    Property::Lambda("critReset", |node| &mut node.resets[2]),
    Property::Custom(Signature::method("for", &[ArgType::Duration]), |node, args| {
        node.delay = Some(args.duration(0));
        node.state_changes_only = true;
    }),
    Property::Custom(Signature::method("keepFor", &[ArgType::Duration]), |node, args| {
        node.keep = Some(args.duration(0));
        node.state_changes_only = true;
    }),
    Property::Custom(Signature::method("expire", &[ArgType::Duration]), |node, args| {
        node.expire = Some(args.duration(0)).filter(|limit| limit.0 != 0);
    }),
    Property::Text("id", |node| node.id.get_or_insert_default()),
    Property::Text("message", |node| node.message.get_or_insert_default()),
    Property::Text("details", |node| node.details.get_or_insert_default()),
    Property::Custom(Signature::method("annotation", &[ArgType::String; 2]), |node, args| {
        node.annotations.insert(args.str(0), args.str(1));
    }),
    Property::Text("topic", |node| &mut node.topic),
    Property::Text("category", |node| &mut node.category),
    Property::Custom(
        Signature::variadic("inhibit", &[ArgType::String], ArgType::String),
        |node, args| {
            let added = alert::Inhibit { category: args.str(0), tags: args.strs(1) };
            node.inhibits = node.inhibits.iter().cloned().chain([added]).collect();
        },
    ),
    Property::Int("history", |node| &mut node.kept_levels),
    Property::Custom(Signature::method("flapping", &[ArgType::Float; 2]), |node, args| {
        node.flapping = true;
        node.flap_low = args.float(0);
        node.flap_high = args.float(1);
    }),
    Property::Float("flapLow", |node| &mut node.flap_low),
    Property::Float("flapHigh", |node| &mut node.flap_high),
    Property::Custom(
        Signature::variadic("stateChangesOnly", &[], ArgType::Duration),
        |node, args| {
            node.state_changes_only = true;
            // As in the original, more than one interval counts as none.
            if args.0.len() == 1 {
                node.interval = args.duration(0);
            }
        },
    ),
    Property::Duration("stateChangesOnlyDuration", |node| &mut node.interval),
    Property::Flag("noRecoveries", |node| &mut node.no_recoveries),
    Property::Flag("all", |node| &mut node.all),
    Property::Text("levelTag", |node| &mut node.additions.get_or_insert_default().level_tag),
    Property::Text("idTag", |node| &mut node.additions.get_or_insert_default().id_tag),
    Property::Text("levelField", |node| &mut node.additions.get_or_insert_default().level_field),
    Property::Text("messageField", |node| {
        &mut node.additions.get_or_insert_default().message_field
    }),
    Property::Text("idField", |node| &mut node.additions.get_or_insert_default().id_field),
    Property::Text("durationField", |node| {
        &mut node.additions.get_or_insert_default().duration_field
    }),
];

/// The default number of levels kept for flapping detection.
const DEFAULT_KEPT_LEVELS: i64 = 21;

/// The object that a property call on an alert node applies to.
#[derive(Clone, Copy)]
pub(crate) enum AlertPart {
    Node,
    /// The node under the Go type that the original's methods return.
    Data,
    Handler(usize),
}

/// Where an alert node sends its events, and its part in inhibition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlertOutline {
    /// `alert2`
    pub node: Str,
    /// Its named topic.
    pub topic: Option<Str>,
    pub category: Str,
    pub inhibits: Arc<[alert::Inhibit]>,
}

#[derive(Clone, Default)]
pub(crate) struct Alert {
    /// Conditions and reset conditions for INFO, WARNING and CRITICAL.
    pub(crate) conditions: [Option<Lambda>; 3],
    resets: [Option<Lambda>; 3],
    /// `.for()`
    delay: Option<Duration>,
    /// `.keepFor()`
    keep: Option<Duration>,
    /// `.expire()`; never zero.
    pub(crate) expire: Option<Duration>,
    /// Templates; `None` selects the default.
    pub(crate) id: Option<Str>,
    pub(super) message: Option<Str>,
    details: Option<Str>,
    /// Templates, by name.
    annotations: BTreeMap<Str, Str>,
    /// The named topic; may be empty.
    pub(crate) topic: Str,
    pub(crate) category: Str,
    inhibits: Arc<[alert::Inhibit]>,
    kept_levels: i64,
    flapping: bool,
    flap_low: f64,
    flap_high: f64,
    state_changes_only: bool,
    /// With `state_changes_only`: fire again after this long. Zero means never.
    interval: Duration,
    no_recoveries: bool,
    all: bool,
    additions: Option<Box<Additions>>,
    pub(crate) handlers: Vec<InlineHandler>,
    /// Set if a `deadman` call has created this alert.
    deadman: Option<Deadman>,
    /// What the node is with the vars of overrides. `None` if none of them changes it.
    pub(crate) variants: Option<Arc<Variants<Self>>>,
}

impl Alert {
    /// The node with the task's own vars, and then each of its variants.
    pub(crate) fn with_variants(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.variants.iter().flat_map(|variants| &variants.all))
    }

    /// The variant for a series with these tags, and the label of the override that selects it.
    pub(crate) fn for_tags(&self, tags: &Tags) -> (&Self, Option<&Str>) {
        let found = self.variants.as_ref().and_then(|variants| {
            let entry = variants.table.first_match(tags)?;
            Some((&variants.all[usize::from(entry.variant)], Some(&entry.label)))
        });
        found.unwrap_or((self, None))
    }

    /// Finds the errors in all that an override can change.
    pub(crate) fn check_variant(&self) -> Result<(), String> {
        self.validate()?;
        self.check_templates()?;
        let settings = crate::Settings::new(Str::default(), Vec::new());
        conditions::Conditions::compile(self, &settings).map(drop)
    }

    pub(crate) fn has_same_handlers(&self, other: &Self) -> bool {
        self.handlers.iter().zip(&other.handlers).all(|(own, other)| own.options == other.options)
    }

    fn has_same_texts(&self, other: &Self) -> bool {
        self.message == other.message
            && self.details == other.details
            && self.annotations == other.annotations
    }

    /// The conditions, and then the reset conditions.
    pub(crate) fn lambdas(&self) -> impl Iterator<Item = &Lambda> {
        self.conditions.iter().chain(&self.resets).flatten()
    }

    /// The tags in its ID, in which an empty name stands for all. `None` if the template is invalid.
    pub(crate) fn id_tags(&self) -> Option<Box<[String]>> {
        Some(templates::Templates::parse(self, &jiff::tz::TimeZone::UTC).ok()?.id_tags)
    }

    /// Puts `prefix` before the names that tasks share: the topic and the categories.
    pub(crate) fn add_prefix(&mut self, prefix: &str) {
        // Without a prefix, `inhibit('')` would reach every alert that has no category.
        let inhibited = Arc::make_mut(&mut self.inhibits).iter_mut().map(|call| &mut call.category);
        let own = [&mut self.topic, &mut self.category].into_iter().filter(|name| !name.is_empty());
        for name in inhibited.chain(own) {
            *name = format!("{prefix}{name}").into();
        }
    }

    pub(crate) fn uses_inhibition(&self) -> bool {
        !self.inhibits.is_empty() || !self.category.is_empty()
    }

    pub(crate) fn has_condition(&self) -> bool {
        self.conditions.iter().any(Option::is_some)
    }

    /// True if the alert has a topic or a handler, or inhibits other alerts.
    pub(crate) fn has_effect(&self) -> bool {
        !self.topic.is_empty() || !self.handlers.is_empty() || !self.inhibits.is_empty()
    }

    pub(crate) fn inhibits_on_points(&self) -> bool {
        !self.inhibits.is_empty() && !self.is_deadman()
    }

    /// True if no point can end the alert, as with `crit(lambda: TRUE)`.
    pub(crate) fn is_endless(&self) -> bool {
        self.conditions.iter().flatten().any(|condition| is_always_true(&condition.expr))
    }

    pub(crate) fn check_templates(&self) -> Result<(), String> {
        templates::Templates::parse(self, &jiff::tz::TimeZone::UTC).map(drop)
    }

    /// Advice for a template that names a field which alerts do not have, or cannot read its tag.
    pub(crate) fn template_mistake(&self) -> Option<String> {
        let templates = templates::Templates::parse(self, &jiff::tz::TimeZone::UTC).ok()?;
        templates.check_fields().err().or_else(|| templates.dotted_tag())
    }

    pub(crate) fn outline(&self, node: Str) -> AlertOutline {
        AlertOutline {
            node,
            topic: Some(self.topic.clone()).filter(|topic| !topic.is_empty()),
            category: self.category.clone(),
            inhibits: Arc::clone(&self.inhibits),
        }
    }

    pub(crate) fn options(&self) -> AlertOptions {
        let by_level = |lambdas: &[Option<Lambda>; 3]| {
            let all = Level::ALL[1..].iter().zip(lambdas).rev();
            all.filter_map(|(level, lambda)| {
                Some((*level, Condition::from_lambda(lambda.as_ref()?)))
            })
            .collect()
        };
        AlertOptions {
            conditions: by_level(&self.conditions),
            resets: by_level(&self.resets),
            delay: self.delay,
            keep: self.keep,
            needs_all: self.all,
            topic: Some(self.topic.clone()).filter(|topic| !topic.is_empty()),
            deadman: self.deadman_interval(),
            overridden_by: None,
        }
    }

    /// A key that is equal for nodes that give the same data the same alert id: the template, and
    /// whether this is a `deadman`. Its default id names a node, but a firing alert keeps that name.
    pub(crate) fn id_template(&self) -> (Option<&Str>, bool) {
        (self.id.as_ref(), self.is_deadman())
    }

    pub(crate) fn id_has_measurement(&self) -> bool {
        !self.is_deadman() && self.id.as_ref().is_none_or(|id| id.contains(".Name"))
    }

    /// The fields and tags that the condition of each level refers to.
    pub(crate) fn judged_fields(&self) -> [Vec<&str>; 3] {
        self.conditions.each_ref().map(|condition| {
            let parts = condition.iter().flat_map(|lambda| lambda.expr.walk());
            let names = parts.filter_map(|expr| match &expr.kind {
                ExprKind::Reference(name) => Some(&**name),
                _ => None,
            });
            names.collect()
        })
    }

    /// The longer of `.for()` and `.keepFor()`.
    pub(crate) fn longest_wait(&self) -> Duration {
        self.with_variants()
            .filter_map(|alert| alert.delay.max(alert.keep))
            .max()
            .unwrap_or_default()
    }

    /// True if one point can set a level that lasts, and that isn't sent again for each point.
    pub(crate) fn reports_states(&self, settings: &crate::Settings) -> bool {
        (self.state_changes_only || settings.sections.state_changes_only()) && !self.is_endless()
    }

    /// True if the same points raise the same levels as in `other`.
    pub(crate) fn judges_like(&self, other: &Self) -> bool {
        let texts = |alert: &Self| {
            let texts = alert.conditions.each_ref().map(|own| own.as_ref().map(Lambda::to_string));
            (alert.delay, texts)
        };
        self.with_variants().map(texts).eq(other.with_variants().map(texts))
            && self.choices().eq(other.choices())
    }

    /// The label and the variant of each override.
    fn choices(&self) -> impl Iterator<Item = (&Str, u16)> {
        let entries = self.variants.iter().flat_map(|variants| variants.table.entries());
        entries.map(|entry| (&entry.label, entry.variant))
    }

    /// True if the conditions of each group make the same [calls](Self::function_calls) as in `other`.
    pub(crate) fn calls_like(&self, other: &Self) -> bool {
        let all = || self.with_variants().map(Self::function_calls);
        let others = || other.with_variants().map(Self::function_calls);
        let own = self.function_calls();
        all().chain(others()).all(|calls| calls == own)
            || (all().eq(others()) && self.choices().eq(other.choices()))
    }

    /// True if a condition may hold for a low value, such as a count of zero.
    pub(crate) fn has_lower_limit(&self) -> bool {
        use tick::ast::BinaryOp::{Equal, Less, LessEqual, NotEqual};
        let conditions = self.with_variants().flat_map(|alert| &alert.conditions).flatten();
        let mut parts = conditions.flat_map(|lambda| lambda.expr.walk());
        parts.any(|expr| {
            matches!(expr.kind, ExprKind::Binary { op: Less | LessEqual | Equal | NotEqual, .. })
        })
    }

    /// The numbers that its conditions compare a field with.
    pub(crate) fn thresholds(&self, field: &str) -> Vec<f64> {
        let lambdas = self.with_variants().flat_map(Self::lambdas);
        lambdas.flat_map(|lambda| thresholds(&lambda.expr, field)).collect()
    }

    /// A hash of the function calls in each condition, and then in each reset condition. A
    /// condition keeps its state over an edit if its hash stays the same.
    pub(crate) fn function_calls(&self) -> Vec<Option<u64>> {
        let lambdas = self.conditions.iter().chain(&self.resets);
        lambdas.map(|lambda| lambda.as_ref().map(fingerprint::hash_calls)).collect()
    }

    fn new() -> Self {
        Self { kept_levels: DEFAULT_KEPT_LEVELS, ..Self::default() }
    }

    /// The alert of a `deadman`, which is CRITICAL while `is_dead` holds.
    pub(super) fn for_deadman(deadman: Deadman, is_dead: Lambda) -> Self {
        Self { conditions: [None, None, Some(is_dead)], deadman: Some(deadman), ..Self::new() }
    }

    /// Another alert for the same receivers, which sends an event when `critical` changes.
    pub(super) fn with_same_receivers(&self, critical: Lambda, id: Str, message: Str) -> Self {
        Self {
            conditions: [None, None, Some(critical)],
            id: Some(id),
            message: Some(message),
            state_changes_only: true,
            topic: self.topic.clone(),
            handlers: self.handlers.clone(),
            no_recoveries: self.no_recoveries,
            additions: self.additions.clone(),
            ..Self::new()
        }
    }

    pub(crate) fn is_deadman(&self) -> bool {
        self.deadman.is_some()
    }

    /// The tags in its ID, if groups that agree on them share one level.
    pub(crate) fn shared_id_tags(&self) -> Option<Box<[String]>> {
        if !self.state_changes_only || self.is_deadman() {
            return None;
        }
        let templates = templates::Templates::parse(self, &jiff::tz::TimeZone::UTC).ok()?;
        (!templates.id_has_group).then_some(templates.id_tags)
    }

    fn deadman_interval(&self) -> Option<Duration> {
        self.deadman.as_ref().map(|deadman| deadman.interval)
    }

    /// The condition for CRITICAL, if the other levels have none.
    pub(super) fn only_critical(&self) -> Option<&Lambda> {
        match &self.conditions {
            [None, None, critical] => critical.as_ref(),
            _ => None,
        }
    }

    /// Sets a property or adds a handler. Returns the part that the next call applies to.
    pub(crate) fn call(
        &mut self,
        part: AlertPart,
        name: &str,
        args: Args<'_>,
    ) -> Result<AlertPart, String> {
        if let AlertPart::Handler(i) = part
            && self.handlers[i].set(name, args)
        {
            return Ok(part);
        }
        let Some(property) = PROPERTIES.iter().find(|property| property.signature().name == name)
        else {
            self.handlers.push(InlineHandler::new(name, args)?);
            return Ok(AlertPart::Handler(self.handlers.len() - 1));
        };
        let is_repeated =
            (name == "for" && self.delay.is_some()) || (name == "keepFor" && self.keep.is_some());
        let advice = "use a second |alert() for a different duration";
        let error = format_args!(
            "{name} applies to all levels, so it can only be set once per alert: {advice}"
        );
        ensure(!is_repeated, error)?;
        property.set(self, args);
        // As in the original, setting a field stays on the handler, and a method returns to the
        // node.
        Ok(if let Shape::Field(_) = property.signature().shape { part } else { AlertPart::Data })
    }

    /// Returns the Go type and the properties of a part.
    pub(crate) fn describe(
        &self,
        part: AlertPart,
    ) -> (&'static str, &'static [&'static [Signature]]) {
        match part {
            AlertPart::Node => (KIND.go_type, handlers::properties(None)),
            AlertPart::Data => ("AlertNodeData", handlers::properties(None)),
            AlertPart::Handler(i) => self.handlers[i].describe(),
        }
    }
}

impl NodeDefinition for Alert {
    fn ordering(&self) -> Ordering {
        Ordering::Follows
    }

    fn needed_names(&self) -> Vec<Str> {
        needed_by(self.lambdas())
    }

    fn needs_configuration(&self) -> bool {
        !self.handlers.is_empty()
    }

    fn lookback(&self) -> Lookback {
        let longest = self.with_variants().filter_map(|alert| alert.delay).max();
        longest.filter(|delay| delay.0 > 0).map_or(Lookback::None, Lookback::Condition)
    }

    fn validate(&self) -> Result<(), String> {
        for (name, time) in [("for", self.delay), ("keepFor", self.keep), ("expire", self.expire)] {
            let error = format_args!("the duration of {name} must not be negative");
            ensure(time.is_none_or(|time| time.0 >= 0), error)?;
        }
        if !self.topic.is_empty() {
            // Handlers can be defined only for topics with such a name.
            model::check_name("topic ID", &self.topic, "-.:_")?;
        }
        if self.annotations.len() > MAX_ANNOTATIONS {
            return Err(format!("an alert may have at most {MAX_ANNOTATIONS} annotations"));
        }
        self.annotations
            .keys()
            .try_for_each(|name| model::check_name("annotation", name, "-._"))?;
        self.handlers.iter().try_for_each(InlineHandler::validate)
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(match &self.deadman {
            Some(deadman) => Box::new(DeadmanNode::start(deadman, self.clone(), start)?),
            None => Box::new(AlertNode::start(start.shared(), start)?),
        })
    }
}
