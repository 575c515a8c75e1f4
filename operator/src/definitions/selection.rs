//! Decides which resources a cluster gets, and under which IDs. The rules that separate teams are
//! here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Management, Owner};
use client::Dbrp;
use client::managed::{DefinitionKey, DefinitionKind, ManagedChange, ManagedTask};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::ResourceExt as _;
use kube::core::{Selector, SelectorExt as _};
use serde_json::Value;

use super::Labels;
use super::resource::{Definition, DefinitionSpec, handler_spec, rule_fields, task_overrides};
use super::status::{DefinitionReason, Verdict};
use crate::context::Options;
use crate::crd::{KapacitorCluster, SecretKeyRef};

/// Maximum size of the definitions of one other namespace. Members share 12 MiB in all.
const NAMESPACE_BYTES: usize = 1 << 20;

/// The label that Kubernetes gives each namespace. An operator that watches only some namespaces
/// knows no other.
pub(super) const NAME_LABEL: &str = "kubernetes.io/metadata.name";

/// The fields of a cluster that select resources.
pub(crate) struct Selection {
    namespace: String,
    labels: Selector,
    /// `None` selects no other namespace.
    namespaces: Option<Selector>,
    /// False if the operator's chart does not allow the cluster to select other namespaces.
    is_shared: bool,
    databases: BTreeMap<String, Vec<String>>,
    /// The name of an entry of `spec.influxdb`, by namespace.
    influxdbs: BTreeMap<String, String>,
    limit: usize,
    /// The watched namespaces whose resources the operator has not been allowed to list.
    pub(super) unreadable: BTreeSet<String>,
    /// A mistake in these fields. Nothing is changed then, so that it deletes no tasks.
    pub(crate) mistake: Option<String>,
}

/// A selected resource.
pub(super) struct Entry {
    pub(super) definition: Arc<Definition>,
    pub(super) key: DefinitionKey,
    prefix: String,
    /// The InfluxDB of its namespace.
    pub(super) influxdb: Option<String>,
    /// The ID and the resource of a task's template.
    template: Option<(String, Arc<Definition>)>,
    /// Changes whenever the definition must be sent again.
    pub(super) revision: String,
    /// The reason why the definition cannot be sent.
    pub(super) obstacle: Option<Verdict>,
    /// False until the resource and its template are checked. Until then, its status stays as it
    /// is.
    pub(super) is_checked: bool,
}

impl Selection {
    pub(crate) fn from_cluster(cluster: &KapacitorCluster, options: &Options) -> Self {
        let spec = &cluster.spec;
        let namespace = cluster.namespace().unwrap_or_default();
        let mut mistake = None;
        let mut parse = |field: &str, selector: LabelSelector| {
            let parsed = parse_selector(selector);
            if let Err(error) = &parsed {
                mistake = Some(format!("spec.{field}: {error}"));
            }
            parsed.ok()
        };
        let labels =
            spec.task_selector.clone().and_then(|selector| parse("taskSelector", selector));
        let labels = labels.unwrap_or_default();
        let namespaces = spec
            .namespace_selector
            .clone()
            .and_then(|selector| parse("namespaceSelector", selector));

        // The tasks of a namespace that the operator does not see would be deleted.
        let watched = &options.namespaces;
        if !watched.is_empty()
            && spec
                .namespace_selector
                .as_ref()
                .is_some_and(|selector| !names_only(selector, watched))
        {
            mistake = Some(format!(
                "spec.namespaceSelector must select namespaces by the {NAME_LABEL} label, and \
                 only those in the operator chart's watchNamespaces: {}",
                watched.join(", ")
            ));
        }

        // Otherwise any team could create a cluster that receives the Secrets of all others.
        let is_shared = options.shared_cluster_namespaces.contains(&namespace);
        if !is_shared && namespaces.is_some() {
            mistake = Some(format!(
                "spec.namespaceSelector is not allowed: add {namespace} to \
                 sharedClusterNamespaces in the operator chart"
            ));
        }

        let mut influxdbs = BTreeMap::new();
        for influxdb in &spec.influxdb {
            for name in &influxdb.namespaces {
                let first = influxdbs.entry(name.clone()).or_insert_with(|| influxdb.name.clone());
                if *first != influxdb.name {
                    mistake = Some(format!(
                        "spec.influxdb: namespace {name} is in both {first} and {}: remove it from one",
                        influxdb.name
                    ));
                }
            }
        }

        let databases = spec.namespace_databases.clone();
        let limit = spec.namespace_limit as usize;
        let unreadable = BTreeSet::new();
        Self {
            namespace,
            labels,
            namespaces,
            is_shared,
            databases,
            influxdbs,
            limit,
            unreadable,
            mistake,
        }
    }

    pub(super) fn selects(
        &self,
        definition: &Definition,
        namespace_labels: impl FnOnce() -> Arc<Labels>,
    ) -> bool {
        (self.is_shared || definition.namespace == self.namespace)
            && self.asks_for(definition, namespace_labels)
    }

    /// True if the selectors match a resource, even if the cluster is not allowed to have it.
    pub(super) fn asks_for(
        &self,
        definition: &Definition,
        namespace_labels: impl FnOnce() -> Arc<Labels>,
    ) -> bool {
        let is_in_scope = definition.namespace == self.namespace
            || self
                .namespaces
                .as_ref()
                .is_some_and(|selector| selector.matches(&namespace_labels()));
        is_in_scope && self.labels.matches(&definition.labels)
    }

    /// True if the stream tasks of a namespace may get the points of a database. These arrive
    /// through the cluster's subscriptions, so InfluxDB cannot decide this.
    pub(super) fn may_stream(&self, namespace: &str, database: &str) -> bool {
        let lists = [namespace, "*"].into_iter().filter_map(|key| self.databases.get(key));
        namespace == self.namespace
            || lists.flatten().any(|allowed| allowed == database || allowed == "*")
    }

    /// True if the definition with this ID may belong to a resource that the operator cannot see.
    pub(super) fn may_have_unread_resource(&self, id: &str) -> bool {
        self.unreadable.iter().any(|namespace| id.starts_with(&self.prefix(namespace)))
    }

    /// The only InfluxDB that the tasks of another namespace may query and write to.
    fn influxdb(&self, namespace: &str) -> Option<String> {
        if namespace == self.namespace {
            return None;
        }
        self.influxdbs.get(namespace).or(self.influxdbs.get("*")).cloned()
    }

    fn prefix(&self, namespace: &str) -> String {
        if namespace == self.namespace { String::new() } else { format!("{namespace}.") }
    }

    /// Assigns IDs and finds obstacles. The cluster's namespace comes first, then the oldest
    /// resources, so that a new resource never displaces one that runs.
    pub(super) fn plan(&self, mut selected: Vec<Arc<Definition>>) -> Vec<Entry> {
        selected
            .sort_by_key(|definition| (definition.namespace != self.namespace, definition.created));
        let templates = selected
            .iter()
            .filter(|definition| matches!(definition.spec, DefinitionSpec::Template(_)));
        let templates: BTreeMap<_, _> =
            templates.map(|template| ((&*template.namespace, &*template.name), template)).collect();

        let mut taken = BTreeSet::new();
        let mut usage = BTreeMap::<&str, (usize, usize)>::new();
        let mut entries = Vec::new();
        for definition in &selected {
            let namespace = &*definition.namespace;
            let prefix = self.prefix(&definition.namespace);
            let (kind, topic, template) = match &definition.spec {
                DefinitionSpec::Template(_) => (DefinitionKind::Template, String::new(), None),
                DefinitionSpec::Task(task) => {
                    (DefinitionKind::Task, String::new(), task.template.as_deref())
                }
                DefinitionSpec::Handler(handler) => {
                    (DefinitionKind::Handler, format!("{prefix}{}", handler.topic), None)
                }
                DefinitionSpec::Inhibition(_) => (DefinitionKind::Inhibition, String::new(), None),
            };
            let key = DefinitionKey { kind, id: format!("{prefix}{}", definition.name), topic };

            // A template in the task's namespace takes precedence over one in the cluster's.
            let found = template.and_then(|name| {
                let places = [namespace, &*self.namespace];
                places.into_iter().find_map(|place| templates.get(&(place, name)).copied())
            });

            // The limits do not apply to the cluster's own namespace, which has no prefix.
            let (count, bytes) = usage.entry(namespace).or_default();
            *count += 1;
            *bytes += definition.bytes + found.map_or(0, |template| template.bytes);
            let obstacle = if !prefix.is_empty()
                && (*count > self.limit || *bytes > NAMESPACE_BYTES)
            {
                Some(DefinitionReason::LimitExceeded.because(format!(
                    "a namespace is limited to {} resources (spec.namespaceLimit) and {} MiB in \
                     total",
                    self.limit,
                    NAMESPACE_BYTES >> 20
                )))
            } else if taken.contains(&(kind, key.id.clone())) {
                let text = format!("a resource in namespace {} has the same ID", self.namespace);
                Some(DefinitionReason::Conflict.because(text))
            } else {
                taken.insert((kind, key.id.clone()));
                self.check(definition, template, found.map(|template| &**template)).err()
            };

            let is_checked = found
                .into_iter()
                .chain([definition])
                .all(|definition| definition.checked.get().is_some());
            let influxdb =
                if kind == DefinitionKind::Task { self.influxdb(namespace) } else { None };
            // A task must also be sent again when its template or its InfluxDB changes.
            let mut revision = definition.revision();
            revision.extend(found.map(|template| template.revision()));
            revision.extend(influxdb.iter().map(|name| format!("@{name}")));
            entries.push(Entry {
                definition: definition.clone(),
                key,
                prefix,
                influxdb,
                template: found.map(|template| {
                    (self.prefix(&template.namespace) + &template.name, template.clone())
                }),
                revision,
                obstacle,
                is_checked,
            });
        }
        entries
    }

    fn check(
        &self,
        definition: &Definition,
        template_name: Option<&str>,
        template: Option<&Definition>,
    ) -> Result<(), Verdict> {
        let unchecked = || DefinitionReason::Pending.because("waiting for validation");
        let needs = definition.checked.get().ok_or_else(unchecked)?.as_ref();
        let needs = needs.map_err(|mistake| DefinitionReason::InvalidSpec.because(mistake))?;
        let mut script_needs = needs;
        if let Some(name) = template_name {
            let waiting = |why| {
                DefinitionReason::MissingDependency
                    .because(format!("KapacitorTemplate {name} {why}"))
            };
            let template = template.ok_or_else(|| waiting("does not exist or is not selected"))?;
            let checked = template.checked.get().ok_or_else(unchecked)?;
            script_needs = checked.as_ref().map_err(|_| waiting("is invalid"))?;
        }
        let namespace = &definition.namespace;
        let mut databases = needs.databases.iter().chain(&script_needs.databases);
        match databases
            .find(|database| script_needs.is_stream && !self.may_stream(namespace, database))
        {
            None => Ok(()),
            Some(database) => Err(DefinitionReason::Forbidden.because(format!(
                "namespace {namespace} may not read database {database:?}: add it to the \
                 cluster's spec.namespaceDatabases"
            ))),
        }
    }
}

impl Entry {
    /// True if an earlier version may go on running while this one cannot be sent.
    pub(super) fn keeps_its_id(&self) -> bool {
        let reason = self.obstacle.as_ref().map(|obstacle| obstacle.reason);
        !matches!(reason, Some(DefinitionReason::LimitExceeded | DefinitionReason::Conflict))
    }

    /// The Secrets that an entry without an obstacle needs.
    pub(super) fn secrets(&self) -> &[SecretKeyRef] {
        match (self.definition.checked.get(), &self.obstacle) {
            (Some(Ok(needs)), None) => &needs.secrets,
            _ => &[],
        }
    }

    /// The request that defines an entry without an obstacle. `read` returns the values from
    /// Secrets.
    pub(super) fn change(&self, read: impl Fn(&SecretKeyRef) -> String) -> ManagedChange {
        let id = self.key.id.clone();
        let revision = self.revision.clone();
        let source = self.template.as_ref().map_or(&self.definition, |(_, template)| template);
        let script = source.spec.script().unwrap_or_default().to_owned();
        match &self.definition.spec {
            DefinitionSpec::Template(_) => ManagedChange::Template { id, revision, script },
            DefinitionSpec::Task(task) => ManagedChange::Task(ManagedTask {
                id,
                revision,
                script,
                prefix: self.prefix.clone(),
                influxdb: self.influxdb.clone(),
                template_id: self.template.as_ref().map_or_default(|(id, _)| id.clone()),
                vars: task.vars.as_object().cloned().unwrap_or_default(),
                overrides: task_overrides(task).expect("the task has been checked"),
                dbrps: task
                    .dbrps
                    .iter()
                    .map(|dbrp| Dbrp::new(dbrp.db.as_str(), dbrp.rp.as_str()))
                    .collect(),
                enabled: task.enabled,
            }),
            DefinitionSpec::Handler(handler) => {
                let mut secrets = Vec::new();
                let spec = handler_spec(handler, &id, &mut |reference| {
                    secrets.push(read(&reference));
                    read(&reference)
                });
                let mut spec = spec.expect("the handler has been checked");
                if matches!(&*spec.kind, "publish" | "aggregate") {
                    // Names of options are case-insensitive.
                    let targets = spec.options.iter_mut();
                    let targets =
                        targets.filter(|(name, _)| name.to_lowercase().starts_with("topic"));
                    targets.for_each(|(_, topics)| add_prefix(&self.prefix, topics));
                }
                spec.topic.clone_from(&self.key.topic);
                let management = Management { revision, ..Management::default() };
                spec.owner = Owner::Operator(Box::new(management));
                spec.secrets = secrets;
                ManagedChange::Handler(spec)
            }
            DefinitionSpec::Inhibition(rule) => {
                let prefix = self.prefix.clone();
                ManagedChange::Inhibition { id, revision, prefix, fields: rule_fields(rule) }
            }
        }
    }
}

/// Refuses keys and values that no label can have, as Kubernetes does. Such a selector would match
/// nothing, and so delete all tasks.
fn parse_selector(selector: LabelSelector) -> Result<Selector, String> {
    let labels = selector.match_labels.iter().flatten();
    let expressions = selector.match_expressions.iter().flatten();
    let mut keys = labels
        .clone()
        .map(|(key, _)| key)
        .chain(expressions.clone().map(|expression| &expression.key));
    let listed = expressions.flat_map(|expression| expression.values.iter().flatten());
    let mut values = labels.map(|(_, value)| value).chain(listed);
    let is_key = |key: &str| match key.split_once('/') {
        Some((prefix, name)) => prefix.split('.').all(is_label_name) && is_label_name(name),
        None => is_label_name(key),
    };
    let key = keys.find(|key| !is_key(key));
    if let Some(text) = key.or(values.find(|value| !value.is_empty() && !is_label_name(value))) {
        return Err(format!(
            "{text:?} is invalid in a label: use at most 63 letters and digits, with '-', '_' or '.' between them"
        ));
    }
    Selector::try_from(selector).map_err(|error| error.to_string())
}

fn is_label_name(text: &str) -> bool {
    let is_alphanumeric = |c: char| c.is_ascii_alphanumeric();
    text.len() <= 63
        && text.starts_with(is_alphanumeric)
        && text.ends_with(is_alphanumeric)
        && text.chars().all(|c| is_alphanumeric(c) || "-_.".contains(c))
}

/// True if a selector lists namespaces by their names, and all of them are among `namespaces`.
fn names_only(selector: &LabelSelector, namespaces: &[String]) -> bool {
    let labels = selector.match_labels.iter().flatten();
    let labels = labels.map(|(key, name)| key == NAME_LABEL && namespaces.contains(name));
    let expressions = selector.match_expressions.iter().flatten().map(|expression| {
        let mut names = expression.values.iter().flatten();
        expression.key == NAME_LABEL
            && expression.operator == "In"
            && names.all(|name| namespaces.contains(name))
    });
    labels.chain(expressions).reduce(|a, b| a && b).unwrap_or(false)
}

fn add_prefix(prefix: &str, topics: &mut Value) {
    match topics {
        Value::String(topic) => topic.insert_str(0, prefix),
        Value::Array(topics) => topics.iter_mut().for_each(|topic| add_prefix(prefix, topic)),
        _ => {}
    }
}
