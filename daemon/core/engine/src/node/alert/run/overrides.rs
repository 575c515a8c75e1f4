//! Gives each group the conditions, timers and texts of the override that matches it.
//!
//! The state of an alert doesn't record its override. So when an edit moves a group to another one,
//! its alert goes on as after any change of a threshold.

use std::sync::Arc;

use model::{Group, Tags};

use super::Evaluator;
use crate::group::Groups;
use crate::node::StartContext;
use crate::node::alert::Alert;
use crate::node::alert::conditions::Conditions;
use crate::node::alert::keep_for::Keeping;
use crate::node::alert::pending::Delay;
use crate::node::alert::templates::Templates;
use crate::overrides::{VariantIndex, Variants};
use crate::size::Measurement;
use crate::snapshot::codec::{Codec as _, plain_codec};

pub(super) struct Overrides {
    variants: Arc<Variants<Alert>>,
    /// One for each of the `variants`.
    compiled: Box<[Compiled]>,
    /// Caches the variant of each group, so that a point costs the same with any number of
    /// overrides. It isn't saved.
    groups: Groups<Option<VariantIndex>>,
}

plain_codec!(VariantIndex);

struct Compiled {
    conditions: Conditions,
    /// `None` if the variant has the node's own texts.
    templates: Option<Box<Templates>>,
}

impl Overrides {
    pub(super) fn compile(
        own: &Alert,
        start: &StartContext<'_>,
    ) -> Result<Option<Box<Self>>, String> {
        let Some(variants) = own.variants.clone() else { return Ok(None) };
        let compile = |variant: &Alert| {
            // A `deadman` gets its default texts only when it starts.
            let message = variant.message.as_ref().or(own.message.as_ref()).cloned();
            let variant = &Alert { message, ..variant.clone() };
            let templates = (!variant.has_same_texts(own))
                .then(|| Templates::parse(variant, &start.settings.zone));
            Ok(Compiled {
                conditions: Conditions::start(variant, start)?,
                templates: templates.transpose()?.map(Box::new),
            })
        };
        let compiled = variants.all.iter().map(compile).collect::<Result<_, String>>()?;
        Ok(Some(Box::new(Self { variants, compiled, groups: Groups::default() })))
    }

    /// Call this for each point or batch.
    #[inline]
    pub(super) fn note_group(&mut self, group: &Group) {
        self.groups.entry(group, || self.variants.table.variant_for(group.tags()));
    }

    pub(super) fn remove(&mut self, group: &Group) {
        self.groups.remove(group);
    }

    pub(super) fn drop_cache(&mut self) {
        self.groups = Groups::default();
    }

    pub(super) fn measure(&self, measurement: &mut Measurement) {
        self.groups.measure(measurement);
    }

    #[inline]
    fn index(&self, group: &Group) -> Option<usize> {
        let cached = self.groups.get(group).copied();
        cached.unwrap_or_else(|| self.variants.table.variant_for(group.tags())).map(usize::from)
    }

    /// Returns `None` if no override matches the group.
    #[inline]
    pub(super) fn conditions(&self, group: &Group) -> Option<&Conditions> {
        Some(&self.compiled[self.index(group)?].conditions)
    }
}

impl Evaluator {
    /// The definition that applies to a group. Only what an override can change is valid in it.
    #[inline]
    pub(super) fn alert_for(&self, group: &Group) -> &Alert {
        let overrides = self.overrides.as_ref();
        overrides.and_then(|all| Some(&all.variants.all[all.index(group)?])).unwrap_or(&self.alert)
    }

    /// Like [`Self::alert_for`], for the tags of a point.
    pub(super) fn alert_for_tags(&self, tags: &Tags) -> &Alert {
        let (alert, _) = self.alert.for_tags(tags);
        alert
    }

    pub(super) fn conditions_for(&self, group: &Group) -> &Conditions {
        self.overrides.as_ref().and_then(|all| all.conditions(group)).unwrap_or(&self.conditions)
    }

    /// The templates of all texts but the ID.
    pub(super) fn templates_for(&self, group: &Group) -> &Templates {
        let overrides = self.overrides.as_ref();
        let own = overrides.and_then(|all| all.compiled[all.index(group)?].templates.as_deref());
        own.unwrap_or(&self.templates)
    }

    #[inline]
    pub(in crate::node::alert) fn delay_for(&self, group: &Group) -> Option<Delay> {
        let is_used = self.delay.as_ref()?.is_used;
        Some(Delay { duration: self.alert_for(group).delay?, is_used })
    }

    pub(super) fn keeping_for(&self, group: &Group) -> Option<Keeping> {
        let is_used = self.keeping.as_ref()?.is_used;
        Some(Keeping { duration: self.alert_for(group).keep?, is_used })
    }
}
