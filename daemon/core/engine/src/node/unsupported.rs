//! Nodes of the original that are not planned. A script that uses one is rejected with an
//! alternative.

use tick::{ArgType, Signature};

use super::{NodeKind, Placement};

pub(super) static KINDS: &[NodeKind] = &[
    NodeKind {
        placement: Placement::On(&["BatchNode"]),
        define: |_| Err(reject("write the query in InfluxQL: batch|query('SELECT …')")),
        ..NodeKind::new(Signature::method("queryFlux", &[ArgType::String]), "QueryFluxNode")
    },
    NodeKind {
        define: |_| {
            Err(reject("use |httpPost() to call a service that runs `docker service scale`"))
        },
        ..NodeKind::new(Signature::method("swarmAutoscale", &[]), "SwarmAutoscaleNode")
    },
    NodeKind {
        define: |_| Err(reject("use |httpPost() to call a service that resizes the group")),
        ..NodeKind::new(Signature::method("ec2Autoscale", &[]), "Ec2AutoscaleNode")
    },
];

fn reject(alternative: &str) -> String {
    format!("this node is not supported: {alternative}")
}
