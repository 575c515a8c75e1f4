//! The operator has a rival, or is killed.

use crate::cluster::Cluster;
use crate::namespace::Namespace;
use crate::operator::Operator;

const ONE: &str = "{replicas: 1, storage: {size: 64Mi}}";

#[test]
fn two_leaders_do_no_harm() {
    let namespace = Namespace::new("rival");
    let operator = Operator::install(&namespace, &["replicas=1"]);
    let cluster = Cluster::apply(&namespace, ONE);
    cluster.await_sync(1);
    operator.start_rival();
    cluster.scale(3);
    cluster.await_sync(3);
    let id = cluster.cluster_id(3);
    let ids = cluster.member_ids(3);
    cluster.scale(2);
    cluster.await_sync(2);
    cluster.await_recorded(2);
    assert_eq!(cluster.cluster_id(2), id);
    let stay = cluster.member_ids(2);
    assert!(stay.iter().all(|(ordinal, id)| ids[ordinal] == *id), "{ids:?} {stay:?}");
    cluster.await_claims(2);
}

#[test]
fn the_leader_is_killed_in_a_removal_and_the_standby_finishes_it() {
    let namespace = Namespace::new("leader");
    let operator = Operator::install(&namespace, &["replicas=2"]);
    let cluster = Cluster::apply(&namespace, "{replicas: 3, storage: {size: 64Mi}}");
    cluster.await_sync(3);
    let leader = operator.leader().expect("a pod of the operator leads");
    cluster.scale(1);
    cluster.await_event("MemberRemoved");
    namespace.kubectl(&["delete", "pod", &leader, "--grace-period=0", "--force"]);
    cluster.await_sync(1);
    cluster.await_recorded(1);
    cluster.await_claims(1);
    cluster.scale(2);
    cluster.await_sync(2);
    let now = operator.leader().expect("another pod leads");
    assert_ne!(now, leader);
    cluster.await_claims(2);
}
