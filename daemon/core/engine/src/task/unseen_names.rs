//! Finds a tag or field that a condition reads, but that no point has had. After `AND` or `OR`, such
//! a name causes no error until it decides the result. This is for display only, and isn't saved.

use model::Str;

use super::{NodeError, Task};
use crate::message::PointView;

/// The names that a node needs, and hasn't found in any point since the task started.
pub(crate) struct UnseenNames {
    /// Never empty.
    names: Vec<Str>,
    has_had_point: bool,
}

impl UnseenNames {
    pub(crate) fn new(names: Vec<Str>) -> Option<Box<Self>> {
        (!names.is_empty()).then(|| Box::new(Self { names, has_had_point: false }))
    }

    /// Removes the names that the point has. `unseen` becomes `None` with the last of them, which
    /// usually happens at the first point.
    #[cold]
    pub(crate) fn note(unseen: &mut Option<Box<Self>>, point: PointView<'_>) {
        let Some(own) = unseen else { return };
        own.has_had_point = true;
        own.names.retain(|name| point.fields.get(name).is_none() && point.tags.get(name).is_none());
        if own.names.is_empty() {
            *unseen = None;
        }
    }
}

impl Task {
    /// Describes the first name that a condition reads without testing it with `isPresent`, although
    /// none of the points at its node has had it. Nodes with `.quiet()` are ignored.
    pub fn unseen_name(&self) -> Option<NodeError> {
        self.graph.slots.iter().find_map(|slot| {
            let unseen = slot.info.unseen.as_ref().filter(|unseen| unseen.has_had_point)?;
            let text = format!(
                "{} reads {:?}, but none of its points has had such a tag or field; correct the \
                 name, or test it with isPresent",
                slot.info.name,
                unseen.names.first()?
            );
            Some(NodeError { line: slot.info.line, text })
        })
    }
}
