//! `k8sAutoscale`: sets the replica count of a Kubernetes resource from a lambda over each point.
//!
//! The count is read from the cluster, and read again after a while because others may change it.
//! Each change emits a point. Data from a window that has not filled yet changes nothing. A replay
//! makes no requests, and its count starts at `min`.

use std::collections::{BTreeMap, VecDeque};

use model::{Batch, BatchPoint, Duration, Fields, Group, Str, Tags, Time, Value};
use tick::limit::Work;
use tick::{Lambda, Signature};

use super::{
    Edge, NodeDefinition, NodeKind, Property, Provides, RunningNode, StartContext, ensure,
};
use crate::effect::{Answer, NodeRequest, Resource, Scale};
use crate::error_hints;
use crate::graph::{Out, Sending};
use crate::group::Groups;
use crate::lambda::{EvalError, Expected, Expression, FunctionState, LValue};
use crate::message::GroupedPoint;
use crate::plan::Ordering;
use crate::snapshot::codec::codec;
use crate::snapshot::saves;
use crate::task::DropReason;

/// The resources that can be scaled, as named in the Kubernetes API.
const KINDS: [&str; 4] = ["deployments", "replicasets", "statefulsets", "replicationcontrollers"];

/// How long a replica count or a failure is cached, by the wall clock.
const CACHE_TTL: Duration = Duration::from_secs(10);

const NO_REPLICAS: &str = "must provide a replicas lambda expression";

pub(super) static KIND: NodeKind = NodeKind {
    label: "k8s_autoscale",
    provides: Provides::Always(Edge::Stream),
    properties: &PROPERTIES,
    define: |_| {
        let tags = ["namespace", "kind", "resource"].map(Str::from);
        Ok(Box::new(K8sAutoscale {
            kind: KINDS[0].into(),
            min: 1,
            tags,
            ..K8sAutoscale::default()
        }))
    },
    ..NodeKind::new(Signature::method("k8sAutoscale", &[]), "K8sAutoscaleNode")
};

const PROPERTIES: &[Property<K8sAutoscale>] = &[
    Property::Text("cluster", |node| &mut node.cluster),
    Property::Text("namespace", |node| &mut node.namespace),
    Property::Text("kind", |node| &mut node.kind),
    Property::Text("resourceName", |node| &mut node.name),
    Property::Text("resourceNameTag", |node| &mut node.name_tag),
    Property::Lambda("replicas", |node| &mut node.replicas),
    Property::Text("currentField", |node| &mut node.current_field),
    Property::Int("min", |node| &mut node.min),
    Property::Int("max", |node| &mut node.max),
    Property::Duration("increaseCooldown", |node| &mut node.cooldown[INCREASE]),
    Property::Duration("decreaseCooldown", |node| &mut node.cooldown[DECREASE]),
    Property::Text("namespaceTag", |node| &mut node.tags[0]),
    Property::Text("kindTag", |node| &mut node.tags[1]),
    Property::Text("resourceTag", |node| &mut node.tags[2]),
];

/// Indexes of the arrays that have one element for each direction of a change.
const DECREASE: usize = 0;
const INCREASE: usize = 1;

#[derive(Clone, Default)]
pub(crate) struct K8sAutoscale {
    /// The `id` of a `[[kubernetes]]`; empty for the only one.
    pub(crate) cluster: Str,
    /// Empty for `default`.
    namespace: Str,
    kind: Str,
    name: Str,
    name_tag: Str,
    replicas: Option<Lambda>,
    /// The name by which the lambda refers to the current count; may be empty.
    current_field: Str,
    min: i64,
    /// 0 for no limit.
    max: i64,
    cooldown: [Duration; 2],
    /// The tags that hold namespace, kind and name in emitted points. Empty ones are omitted.
    tags: [Str; 3],
}

impl NodeDefinition for K8sAutoscale {
    fn ordering(&self) -> Ordering {
        Ordering::Follows
    }

    fn validate(&self) -> Result<(), String> {
        let Self { kind, min, max, .. } = self;
        let has_one_name = self.name.is_empty() != self.name_tag.is_empty();
        ensure(has_one_name, "must specify exactly one of ResourceName or ResourceNameTag")?;
        let error = format!("invalid Kind, must be one of {}, got {kind}", KINDS.join(", "));
        ensure(KINDS.contains(&&**kind), error)?;
        ensure(*min >= 1, format!("min must be >= 1, got {min}"))?;
        ensure(*max == 0 || max >= min, format!("max must be 0 or >= min, got {max}"))?;
        ensure(self.replicas.is_some(), NO_REPLICAS)
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let lambda = self.replicas.as_ref().ok_or(NO_REPLICAS)?;
        let replicas = Expression::compile(lambda, Expected::Int, start.settings)
            .map_err(|e| format!("invalid replicas expression: {e}"))?;
        let task = start.settings.task_id.clone();
        let is_replay = start.settings.replay.is_some();
        let definition = self.clone();
        let state = State::default();
        Ok(Box::new(K8sAutoscaleNode { definition, replicas, task, is_replay, state }))
    }
}

struct K8sAutoscaleNode {
    definition: K8sAutoscale,
    replicas: Expression,
    task: Str,
    is_replay: bool,
    state: State,
}

#[derive(Default)]
struct State {
    groups: Groups<FunctionState>,
    resources: BTreeMap<Resource, ResourceState>,
    /// Points of a batch that wait behind the open request.
    queue: VecDeque<GroupedPoint>,
    open: Option<OpenRequest>,
    changes: [i64; 2],
    cooldown_drops: i64,
}

#[derive(Clone, Default)]
struct ResourceState {
    /// `None` after a failure.
    replicas: Option<i64>,
    /// Wall-clock time at which the count was read or set.
    updated: Time,
    /// Event time of the last change.
    changed: [Option<Time>; 2],
}

codec!(Resource { namespace, kind, name });
codec!(ResourceState { replicas, updated, changed });

struct OpenRequest {
    point: GroupedPoint,
    resource: Resource,
    /// `None` if the request only reads.
    change: Option<Change>,
}

/// A change of a replica count.
#[derive(Clone, Copy)]
struct Change {
    old: i64,
    new: i64,
}

/// Names of resources and namespaces become part of a URL, so their form is checked.
fn is_valid_name(name: &str) -> bool {
    let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c);
    (1..=253).contains(&name.len()) && name.chars().all(fits) && !name.starts_with('.')
}

impl K8sAutoscaleNode {
    /// Handles queued points until one of them needs a request.
    fn run_queue(&mut self, out: &mut Out<'_>) {
        while self.state.open.is_none()
            && let Some(point) = self.state.queue.pop_front()
        {
            self.handle(point, out);
        }
    }

    fn handle(&mut self, point: GroupedPoint, out: &mut Out<'_>) {
        let K8sAutoscale { namespace, kind, name, name_tag, .. } = &self.definition;
        let name = match point.point.tags.get(name_tag) {
            Some(from_tag) if name.is_empty() => from_tag,
            _ => name,
        };
        let namespace = if namespace.is_empty() { "default".into() } else { namespace.clone() };
        if let Some(invalid) = [name, &namespace].into_iter().find(|name| !is_valid_name(name)) {
            out.error(format_args!("invalid resource or namespace name {invalid:?}"));
            return;
        }
        let resource = Resource { namespace, kind: kind.clone(), name: name.clone() };
        let known = self.state.resources.get(&resource);
        let is_fresh = |updated: Time| (updated..updated.plus(CACHE_TTL)).contains(&out.now());
        match known.filter(|known| is_fresh(known.updated)).map(|known| known.replicas) {
            Some(Some(current)) => self.decide(point, resource, current, out),
            // The failure has been reported already.
            Some(None) => {}
            None => self.request(OpenRequest { point, resource, change: None }, out),
        }
    }

    fn request(&mut self, request: OpenRequest, out: &mut Out<'_>) {
        let replicas = request.change.map(|change| change.new);
        if self.is_replay {
            let known =
                self.state.resources.get(&request.resource).and_then(|known| known.replicas);
            let count = replicas.or(known).unwrap_or(self.definition.min);
            self.complete(request, Answer::Replicas(Some(count)), out);
            return;
        }
        let task = self.task.clone();
        let cluster = self.definition.cluster.clone();
        let scale = Scale { task, cluster, resource: request.resource.clone(), replicas };
        self.state.open = Some(request);
        out.request(NodeRequest::Scale(Box::new(scale)));
    }

    /// Evaluates the lambda, and requests a change if it is needed and the cooldown has passed.
    fn decide(&mut self, point: GroupedPoint, resource: Resource, current: i64, out: &mut Out<'_>) {
        let K8sAutoscale { current_field, min, max, cooldown, .. } = &self.definition;
        let state = self.state.groups.entry(&point.group, FunctionState::default);
        let extra =
            (!current_field.is_empty()).then(|| (current_field.clone(), LValue::Int(current)));
        let view = point.view();
        let work = Work::default();
        let inputs = || -> Vec<Str> {
            self.replicas
                .references()
                .iter()
                .filter(|name| *name != current_field)
                .cloned()
                .collect()
        };
        let wanted =
            match self.replicas.evaluate(view, extra.as_slice(), out.script_now(), &work, state) {
                Ok(LValue::Int(wanted)) => Ok(wanted),
                Ok(other) => Err(format!("expected an int, got {}", other.kind())),
                Err(EvalError::FirstReading | EvalError::Unknown) => return,
                Err(_) if out.is_other_part(view, &inputs()) => return,
                Err(error) => {
                    Err(error_hints::for_lambda(&error, self.replicas.references(), view)
                        .to_string())
                }
            };
        let wanted = wanted.map_err(|e| format!("failed to evaluate the replicas expression: {e}"));
        let max = if *max > 0 { *max } else { i64::from(i32::MAX) };
        let wanted = out.ok(wanted).map_or(current, |wanted| wanted.min(max).max(*min));
        if wanted == current {
            return;
        }
        let direction = if wanted > current { INCREASE } else { DECREASE };
        let last = self.state.resources.get(&resource).and_then(|known| known.changed[direction]);
        let last = last.filter(|last| !out.is_ahead(*last));
        if last.is_some_and(|last| out.plausible(view.time) < last.plus(cooldown[direction])) {
            self.state.cooldown_drops += 1;
        } else {
            let change = Some(Change { old: current, new: wanted });
            self.request(OpenRequest { point, resource, change }, out);
        }
    }

    fn complete(&mut self, request: OpenRequest, answer: Answer, out: &mut Out<'_>) {
        let OpenRequest { point, resource, change } = request;
        let known = self.state.resources.entry(resource.clone()).or_default();
        known.updated = out.now();
        known.replicas = if let Answer::Replicas(count) = answer { count } else { None };
        if let Answer::Failed(why) = answer {
            let Resource { namespace, kind, name } = resource;
            let what = if change.is_some() { "set" } else { "read" };
            out.error(format_args!(
                "failed to {what} the scale of {namespace}/{kind}/{name}: {why}"
            ));
        } else if let Some(change) = change {
            let direction = if change.new > change.old { INCREASE } else { DECREASE };
            known.changed[direction] = Some(out.plausible(point.point.time));
            if known.replicas.is_some() {
                self.state.changes[direction] += 1;
                out.point(&self.event(&point, resource, change, out));
            } else {
                // Another member sets the count. Read the result next time.
                known.updated = Time(i64::MIN);
            }
        } else if let Some(current) = known.replicas {
            self.decide(point, resource, current, out);
        }
    }

    /// The point that reports a change.
    fn event(
        &self,
        cause: &GroupedPoint,
        resource: Resource,
        change: Change,
        out: &Out<'_>,
    ) -> GroupedPoint {
        let group = cause.group.tags().iter().filter(|(_, value)| !value.is_empty()).cloned();
        let own = self.definition.tags.iter().cloned().zip([
            resource.namespace,
            resource.kind,
            resource.name,
        ]);
        let tags: Tags = group.chain(own.filter(|(tag, _)| !tag.is_empty())).collect();
        let fields =
            vec![("old".into(), Value::Int(change.old)), ("new".into(), Value::Int(change.new))];
        let event =
            BatchPoint { fields: Fields::from_unsorted(fields), tags, time: cause.point.time };
        out.new_point(&cause.point.name, &cause.group, event)
    }
}

impl RunningNode for K8sAutoscaleNode {
    saves!(state.groups, state.resources);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        // A partial window shows only a fraction of the load, and an old point shows a past load.
        // Neither may scale the resource.
        if out.is_partial() || out.sending() == Sending::Nothing {
            return;
        }
        if out.is_backlog() || out.sending().is_gap() {
            out.count_dropped(DropReason::Past, point.view());
            return;
        }
        self.state.queue.push_back(point.clone());
        self.run_queue(out);
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        for point in &*batch.points {
            self.point(&out.new_point(&batch.name, &batch.group, point.clone()), out);
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.state.groups.remove(group);
        out.delete_group(group);
    }

    fn answer(&mut self, answer: Answer, out: &mut Out<'_>) {
        if let Some(request) = self.state.open.take() {
            self.complete(request, answer, out);
        }
        self.run_queue(out);
    }

    fn cardinality(&self) -> usize {
        self.state.groups.len()
    }

    fn counters(&self) -> Vec<(&'static str, i64)> {
        vec![
            ("cooldown_drops", self.state.cooldown_drops),
            ("decrease_events", self.state.changes[DECREASE]),
            ("increase_events", self.state.changes[INCREASE]),
        ]
    }
}
