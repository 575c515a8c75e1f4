//! `httpOut`: serves the last point or batch of each group at `GET …/tasks/ID/NAME`, and passes
//! data on.
//!
//! Groups are listed in order of appearance. Before any data arrives, `series` is `null`.

use model::{Batch, Group, Str};
use tick::{ArgType, Signature};

use super::{NodeDefinition, NodeKind, RunningNode, StartContext};
use crate::graph::Out;
use crate::group::Groups;
use crate::message::{GroupedPoint, Message};
use crate::plan::Ordering;
use crate::size::Allowance;
use crate::snapshot::saves;

pub(super) static KIND: NodeKind = NodeKind {
    label: "http_out",
    define: |args| Ok(Box::new(HttpOut { name: args.str(0) })),
    ..NodeKind::new(Signature::method("httpOut", &[ArgType::String]), "HTTPOutNode")
};

pub(crate) struct HttpOut {
    pub(crate) name: Str,
}

impl NodeDefinition for HttpOut {
    fn ordering(&self) -> Ordering {
        Ordering::Follows
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let allowance = Allowance::new(start.settings.max_result_bytes());
        Ok(Box::new(HttpOutNode { name: self.name.clone(), latest: Groups::default(), allowance }))
    }
}

struct HttpOutNode {
    name: Str,
    latest: Groups<Option<Message>>,
    /// The memory that one response may take.
    allowance: Allowance,
}

impl RunningNode for HttpOutNode {
    saves!(latest);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        *self.latest.entry(&point.group, || None) = Some(Message::Point(point.clone()));
        out.point(point);
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        *self.latest.entry(&batch.group, || None) = Some(Message::Batch(batch.clone()));
        out.batch(batch);
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.latest.delete(group, out);
    }

    fn cardinality(&self) -> usize {
        self.latest.len()
    }

    fn served(&self, name: &str) -> Option<String> {
        (*self.name == *name).then(|| {
            let latest = || self.latest.iter().filter_map(|(_, latest)| latest.as_ref());
            let mut allowance = self.allowance;
            if let Err(error) = allowance.spend(latest().map(Message::text_bytes).sum()) {
                return format!("{{\"series\":null,\"error\":\"{error}\"}}");
            }
            match latest().map(Message::to_json).reduce(|all, next| all + "," + &next) {
                Some(series) => format!("{{\"series\":[{series}]}}"),
                None => "{\"series\":null}".to_owned(),
            }
        })
    }
}
