//! Without InfluxDB, members that lose their input and another member report that once.

use super::*;

const ISOLATED: &str = "InfluxDB:from1 for task 't'";

fn raised_by(cluster: &Cluster, host: usize) -> Vec<&str> {
    let own = cluster.raised.iter().filter(|(by, _)| *by == host);
    let mut ids: Vec<_> = own.map(|(_, id)| id.as_str()).collect();
    ids.dedup();
    ids
}

#[test]
fn no_host_is_reported_on_the_side_of_a_partition_that_the_writers_do_not_reach() {
    for (cut, writable) in [([(0, 1), (0, 2)], &[1, 2][..]), ([(0, 2), (1, 2)], &[2])] {
        let mut cluster = Cluster::start(3);
        cluster.cut = cut.into();
        cluster.write(90, writable);
        assert_eq!((raised_by(&cluster, 0), raised_by(&cluster, 2)), (vec![ISOLATED], vec![]));
    }
}

#[test]
fn hosts_are_reported_if_they_fall_silent_long_before_or_after_a_member() {
    let mut cluster = Cluster::start(3);
    cluster.hosts[2].is_dead = true;
    cluster.write(20, &[0, 1]);
    cluster.run(10 * SECOND);
    assert_eq!(raised_by(&cluster, 0), ["silent"]);

    cluster.hosts[1].is_dead = true;
    cluster.run(10 * SECOND);
    assert_eq!(raised_by(&cluster, 0), ["silent"]);
}
