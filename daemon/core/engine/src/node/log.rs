//! `log`: writes each point or batch to the daemon's log and passes it on.

use model::{Batch, Str};
use tick::Signature;

use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext};
use crate::effect::{LogEntry, LogLevel};
use crate::graph::Out;
use crate::message::GroupedPoint;

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |_| Ok(Box::new(Log::default())),
    ..NodeKind::new(Signature::method("log", &[]), "LogNode")
};

const PROPERTIES: &[Property<Log>] = &[
    Property::Text("level", |node| &mut node.level),
    Property::Text("prefix", |node| &mut node.prefix),
];

#[derive(Default)]
struct Log {
    level: Str,
    prefix: Str,
}

impl NodeDefinition for Log {
    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let level = match self.level.to_uppercase().as_str() {
            "DEBUG" => LogLevel::Debug,
            "WARN" => LogLevel::Warn,
            "ERROR" => LogLevel::Error,
            _ => LogLevel::Info,
        };
        Ok(Box::new(LogNode { level, prefix: self.prefix.clone() }))
    }
}

struct LogNode {
    level: LogLevel,
    prefix: Str,
}

impl RunningNode for LogNode {
    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let entry = LogEntry::Point(point.point.clone(), point.group.clone());
        out.log(self.level, self.prefix.clone(), entry);
        out.point(point);
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        if out.can_render(batch) {
            out.log(self.level, self.prefix.clone(), LogEntry::Batch(batch.clone()));
        }
        out.batch(batch);
    }
}
