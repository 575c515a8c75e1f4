//! Records what each node does with the data of one series. Only the copy of a task that
//! `kapacitor explain` runs has a trace.

use std::fmt;
use std::sync::Arc;

use model::{BatchPoint, Tags};
use tick::Lambda;

use crate::message::{MessageRef, PointView, views};

pub(crate) struct Trace {
    series: Tags,
    /// For each node: true if its data stands for a whole group, whatever tags a point has.
    is_combined: Vec<bool>,
    /// The last message belonged to the series, so an error does, too.
    is_following: bool,
    pub(crate) nodes: Vec<NodeTrace>,
}

/// What one node has done with the series.
#[derive(Clone, Default)]
pub struct NodeTrace {
    /// The last point that it has passed on, by itself or in a batch.
    pub output: Option<BatchPoint>,
    /// The number of the message that `tests` and `error` belong to.
    message: u64,
    tests: Vec<Test>,
    pub error: Option<String>,
}

/// The result of a condition. For a batch, it is that of the last point with the greatest result.
#[derive(Clone)]
pub struct Test {
    condition: Lambda,
    pub point: BatchPoint,
    /// `None` after an error, and while `rate` lacks readings.
    pub result: Option<bool>,
    /// Other points of the batch had another result.
    pub is_mixed: bool,
}

/// True unless a tag has a value in both, and those differ.
pub fn tags_agree(a: &Tags, b: &Tags) -> bool {
    a.iter().all(|(name, value)| {
        value.is_empty() || b.get(name).is_none_or(|other| other.is_empty() || other == value)
    })
}

impl NodeTrace {
    /// Returns `None` if the condition was not evaluated for the last message.
    pub fn test_of(&self, condition: &Lambda) -> Option<&Test> {
        self.tests.iter().find(|test| test.is_of(condition))
    }
}

impl Test {
    fn is_of(&self, condition: &Lambda) -> bool {
        Arc::ptr_eq(&self.condition.expr, &condition.expr)
    }
}

/// A node, and the number of the message that it is handling.
#[derive(Clone, Copy)]
pub(crate) struct Visit {
    pub(crate) node: usize,
    pub(crate) message: u64,
}

impl Trace {
    pub(crate) fn new(series: Tags, is_combined: Vec<bool>) -> Self {
        let nodes = vec![NodeTrace::default(); is_combined.len()];
        Self { series, is_combined, is_following: false, nodes }
    }

    #[cold]
    pub(crate) fn note_output(&mut self, visit: Visit, message: MessageRef<'_>) {
        let point = match message {
            MessageRef::Point(point) => Some(point.view()),
            MessageRef::Batch(batch) => views(batch).last(),
            MessageRef::Barrier(..) | MessageRef::DeleteGroup(_) => None,
        };
        if let Some(point) = point.filter(|point| self.follow(visit, *point)) {
            self.node(visit).output = Some(point.to_batch_point());
        }
    }

    #[cold]
    pub(crate) fn note_test(
        &mut self,
        visit: Visit,
        condition: &Lambda,
        point: PointView<'_>,
        result: Option<bool>,
    ) {
        if !self.follow(visit, point) {
            return;
        }
        let point = point.to_batch_point();
        let tests = &mut self.node(visit).tests;
        match tests.iter_mut().find(|test| test.is_of(condition)) {
            Some(test) => {
                test.is_mixed |= test.result != result;
                if result >= test.result {
                    test.point = point;
                    test.result = result;
                }
            }
            None => {
                tests.push(Test { condition: condition.clone(), point, result, is_mixed: false });
            }
        }
    }

    #[cold]
    pub(crate) fn note_error(&mut self, visit: Visit, error: &dyn fmt::Display) {
        if self.is_following {
            self.node(visit).error.get_or_insert_with(|| error.to_string());
        }
    }

    /// Returns true if the point belongs to the series.
    fn follow(&mut self, visit: Visit, point: PointView<'_>) -> bool {
        let tags = if self.is_combined[visit.node] { point.group.tags() } else { point.tags };
        self.is_following = tags_agree(tags, &self.series);
        self.is_following
    }

    fn node(&mut self, Visit { node, message }: Visit) -> &mut NodeTrace {
        let node = &mut self.nodes[node];
        if node.message != message {
            *node = NodeTrace { message, output: node.output.take(), ..NodeTrace::default() };
        }
        node
    }
}
