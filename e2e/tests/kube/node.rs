//! A further node of the Kubernetes, which belongs to one test.

use std::sync::atomic::{AtomicU8, Ordering};

use crate::kubectl::run;
use crate::namespace::must;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/kube/node.sh");

static NEXT: AtomicU8 = AtomicU8::new(2);

/// A node that is removed at the end. It runs only pods with its [`Node::toleration`].
pub(crate) struct Node {
    number: u8,
    pub(crate) name: String,
}

impl Node {
    pub(crate) fn add() -> Self {
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let node = Self { number, name: format!("node{number}") };
        must(node.script("add"));
        node
    }

    pub(crate) fn toleration(&self) -> String {
        format!("{{key: e2e/node, value: {}}}", self.name)
    }

    /// Drops all packets to and from the node. Its pods keep running.
    pub(crate) fn cut(&self) {
        must(self.script("cut"));
    }

    pub(crate) fn heal(&self) {
        must(self.script("heal"));
    }

    fn script(&self, verb: &str) -> Result<String, String> {
        run(SCRIPT, &[verb, &self.number.to_string()], "")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.script("remove");
    }
}
