//! `sideload`: sets fields and tags to values from files, which the host reads and watches.
//!
//! Each item of `order` is a path template over the point's tags; the first file that has the key
//! wins. Values are converted to the type of their default. The default applies if no file has the
//! key or the conversion fails.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::unescape_variables;
use model::{Batch, BatchPoint, Str, Tags, Value};
use template::{Mode, Object, Template};
use tick::Signature;

use super::default::{Defaults, FIELD, TAG};
use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext};
use crate::graph::Out;
use crate::message::{GroupedPoint, PointView, extend_points};
use crate::task::Sideload;

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |_| Ok(Box::new(SideloadDefinition::default())),
    ..NodeKind::new(Signature::method("sideload", &[]), "SideloadNode")
};

const PROPERTIES: &[Property<SideloadDefinition>] = &[
    Property::Text("source", |node| &mut node.source),
    Property::Texts("order", |node| &mut node.order),
    Property::Custom(FIELD, |node, args| node.defaults.set_field(args)),
    Property::Custom(TAG, |node, args| node.defaults.set_tag(args)),
];

#[derive(Default)]
pub(crate) struct SideloadDefinition {
    pub(crate) source: Str,
    order: Vec<Str>,
    defaults: Defaults,
}

impl NodeDefinition for SideloadDefinition {
    fn needs_configuration(&self) -> bool {
        true
    }

    fn validate(&self) -> Result<(), String> {
        unescape(&self.source)?;
        self.order.iter().try_for_each(|path| unescape(path).map(drop))?;
        self.defaults.validate()
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let source = start.settings.sideloads.open(&unescape(&self.source)?)?;
        let order =
            self.order.iter().map(|path| Template::parse("order", &unescape(path)?, Mode::Text));
        let order = order.collect::<Result<_, _>>()?;
        let fields = self.defaults.fields()?;
        let tags = self.defaults.tags.clone();
        Ok(Box::new(SideloadNode { source, order, fields, tags }))
    }
}

/// Unescapes `$${NAME}`, and fails on `${NAME}`.
fn unescape(text: &str) -> Result<String, String> {
    let error = "sideload doesn't expand ${NAME}: use a var, name an [[httppost]] endpoint as \
                 the source if its URL has a secret, or write $${NAME} for the literal text";
    unescape_variables(text).ok_or_else(|| error.to_owned())
}

struct SideloadNode {
    source: Arc<dyn Sideload>,
    order: Vec<Template>,
    fields: Vec<(Str, Value)>,
    tags: BTreeMap<Str, Str>,
}

/// The data of the `order` templates.
struct TagData<'a>(&'a Tags);

impl Object for TagData<'_> {
    fn fields(&self) -> &'static [&'static str] {
        &[]
    }

    fn field(&self, name: &str) -> Option<template::Value> {
        Some(template::Value::Str(self.0.get(name).cloned().unwrap_or_default()))
    }
}

impl SideloadNode {
    fn paths(&self, tags: &Tags, out: &mut Out<'_>) -> Vec<String> {
        self.order.iter().filter_map(|path| out.ok(path.render(&TagData(tags)))).collect()
    }

    /// Returns the value of a key, converted to the type of its default.
    fn find(&self, paths: &[String], key: &Str, default: &Value, out: &mut Out<'_>) -> Value {
        let found = paths.iter().find_map(|path| self.source.value(path, key));
        let converted = found.and_then(|found| {
            let is = found.kind();
            let wanted = default.kind();
            let error =
                format_args!("cannot convert {key:?} from {is} to {wanted}: using the default");
            out.ok(convert(&found, default).ok_or(error))
        });
        converted.unwrap_or_else(|| default.clone())
    }

    fn load(&self, point: PointView<'_>, out: &mut Out<'_>) -> BatchPoint {
        let paths = self.paths(point.tags, out);
        let mut fields = point.fields.clone();
        for (key, default) in &self.fields {
            fields = fields.with(key.clone(), self.find(&paths, key, default, out));
        }
        BatchPoint { fields, tags: self.load_tags(&paths, point.tags, out), time: point.time }
    }

    fn load_tags(&self, paths: &[String], tags: &Tags, out: &mut Out<'_>) -> Tags {
        self.tags.iter().fold(tags.clone(), |tags, (key, default)| {
            match self.find(paths, key, &Value::Str(default.clone()), out) {
                Value::Str(text) => tags.with(key.clone(), text),
                _ => tags,
            }
        })
    }
}

/// Converts a value to the type of `like`, if possible.
fn convert(value: &Value, like: &Value) -> Option<Value> {
    Some(match (like, value) {
        (Value::Int(_), Value::Float(f)) if f.fract() == 0.0 && f.abs() < 9e18 => {
            (*f as i64).into()
        }
        (Value::Int(_), Value::Str(text)) => Value::Int(text.parse().ok()?),
        (Value::Float(_), Value::Int(n)) => Value::Float(*n as f64),
        (Value::Float(_), Value::Str(text)) => Value::Float(text.parse().ok()?),
        (Value::Bool(_), Value::Str(text)) => Value::Bool(match &**text {
            "1" | "t" | "T" | "true" | "TRUE" | "True" => true,
            "0" | "f" | "F" | "false" | "FALSE" | "False" => false,
            word => model::yaml_boolean(word)?,
        }),
        (Value::Str(_), Value::Int(n)) => Value::Str(n.to_string().into()),
        (Value::Str(_), Value::Float(f)) => Value::Str(f.to_string().into()),
        (Value::Str(_), Value::Bool(b)) => Value::Str(b.to_string().into()),
        _ if value.kind() == like.kind() => value.clone(),
        _ => return None,
    })
}

impl RunningNode for SideloadNode {
    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let loaded = self.load(point.view(), out);
        out.point(&point.with(loaded));
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let paths = self.paths(batch.group.tags(), out);
        let group = batch.group.showing(self.load_tags(&paths, batch.group.tags(), out));
        let loaded = extend_points(batch, out.allowance(), |point| self.load(point, out));
        let Some(loaded) = out.ok(loaded) else { return };
        out.batch(&Batch { group, ..loaded });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_take_the_type_of_their_default_if_they_fit() {
        let text = |text: &str| Value::Str(text.into());
        let int = Value::Int(0);
        let float = Value::Float(0.0);
        let bool = Value::Bool(false);
        for (value, like, wanted) in [
            (Value::Float(3.0), &int, Some(Value::Int(3))),
            (Value::Float(2.5), &int, None),
            (text("12"), &int, Some(Value::Int(12))),
            (Value::Int(25), &float, Some(Value::Float(25.0))),
            (text("7.5"), &float, Some(Value::Float(7.5))),
            (text("many"), &float, None),
            (text("true"), &bool, Some(Value::Bool(true))),
            (text("yes"), &bool, Some(Value::Bool(true))),
            (text("Off"), &bool, Some(Value::Bool(false))),
            (text("no"), &text(""), Some(text("no"))),
            (Value::Int(1), &bool, None),
            (Value::Int(7), &text(""), Some(text("7"))),
            (Value::Float(2.5), &text(""), Some(text("2.5"))),
        ] {
            assert_eq!(convert(&value, like), wanted, "{value:?} as {like:?}");
        }
    }
}
