//! `default`: sets fields that are missing or null, and tags that are missing or empty.
//!
//! Groups do not change, but the tags of a batch include the defaults.

use std::collections::BTreeMap;

use model::{Batch, BatchPoint, Str, Tags, Value};
use tick::{ArgType, Signature, Value as Argument};

use super::{Args, NodeDefinition, NodeKind, Property, RunningNode, StartContext};
use crate::graph::Out;
use crate::message::{GroupedPoint, PointView, extend_points};
use crate::plan::fingerprint::{hash, hash_value};
use crate::plan::total_input::{Change, Changes};

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |_| Ok(Box::new(Defaults::default())),
    ..NodeKind::new(Signature::method("default", &[]), "DefaultNode")
};

const PROPERTIES: &[Property<Defaults>] =
    &[Property::Custom(FIELD, Defaults::set_field), Property::Custom(TAG, Defaults::set_tag)];

pub(super) const FIELD: Signature = Signature::method("field", &[ArgType::String, ArgType::Any]);
pub(super) const TAG: Signature = Signature::method("tag", &[ArgType::String, ArgType::String]);

/// Default values by name. `sideload` uses them too.
#[derive(Default)]
pub(super) struct Defaults {
    fields: BTreeMap<Str, Argument>,
    pub(super) tags: BTreeMap<Str, Str>,
}

impl Defaults {
    pub(super) fn set_field(&mut self, args: Args<'_>) {
        self.fields.extend(args.0.get(1).map(|value| (args.str(0), value.clone())));
    }

    pub(super) fn set_tag(&mut self, args: Args<'_>) {
        self.tags.insert(args.str(0), args.str(1));
    }

    /// Converts the field defaults. Fails for a type that no field can have.
    pub(super) fn fields(&self) -> Result<Vec<(Str, Value)>, String> {
        let value = |name: &Str, argument: &Argument| match argument {
            Argument::Float(f) => Ok(Value::Float(*f)),
            Argument::Int(i) => Ok(Value::Int(*i)),
            Argument::String(s) => Ok(Value::Str(s.clone())),
            Argument::Bool(b) => Ok(Value::Bool(*b)),
            _ => Err(format!(
                "unsupported type {} for field {name:?}, field default values must be float,int,string or bool",
                argument.type_name()
            )),
        };
        self.fields
            .iter()
            .map(|(name, argument)| Ok((name.clone(), value(name, argument)?)))
            .collect()
    }
}

impl NodeDefinition for Defaults {
    fn validate(&self) -> Result<(), String> {
        self.fields().map(drop)
    }

    fn changes(&self) -> Option<Changes> {
        let change = |name: &Str, is_tag, fingerprint| Change {
            name: name.clone(),
            is_tag,
            fingerprint,
            reads: Vec::new(),
        };
        let fields = self.fields.iter().map(|(name, value)| change(name, false, hash_value(value)));
        let tags = self.tags.iter().map(|(name, text)| change(name, true, hash(text)));
        Some(Changes { each: fields.chain(tags).collect(), ..Changes::default() })
    }

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let fields = self.fields()?;
        let tags = self.tags.clone();
        Ok(Box::new(DefaultNode { fields, tags, fields_defaulted: 0, tags_defaulted: 0 }))
    }
}

struct DefaultNode {
    fields: Vec<(Str, Value)>,
    tags: BTreeMap<Str, Str>,
    fields_defaulted: i64,
    tags_defaulted: i64,
}

impl DefaultNode {
    fn fill(&mut self, point: PointView<'_>) -> BatchPoint {
        let mut fields = point.fields.clone();
        for (name, value) in &self.fields {
            // A join fills in null for the fields of a missing input.
            if fields.get(name).is_none_or(|value| *value == Value::Nil) {
                fields = fields.with(name.clone(), value.clone());
                self.fields_defaulted += 1;
            }
        }
        BatchPoint { fields, tags: self.fill_tags(point.tags), time: point.time }
    }

    fn fill_tags(&mut self, tags: &Tags) -> Tags {
        let mut tags = tags.clone();
        for (name, text) in &self.tags {
            if tags.get(name).is_none_or(|text| text.is_empty()) {
                tags = tags.with(name.clone(), text.clone());
                self.tags_defaulted += 1;
            }
        }
        tags
    }
}

impl RunningNode for DefaultNode {
    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        out.point(&point.with(self.fill(point.view())));
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let filled = extend_points(batch, out.allowance(), |point| self.fill(point));
        let Some(mut filled) = out.ok(filled) else { return };
        let tags = self.fill_tags(batch.group.tags());
        if !tags.is_same(batch.group.tags()) {
            filled.group = batch.group.showing(tags);
        }
        out.batch(&filled);
    }

    fn counters(&self) -> Vec<(&'static str, i64)> {
        vec![("fields_defaulted", self.fields_defaulted), ("tags_defaulted", self.tags_defaulted)]
    }
}
